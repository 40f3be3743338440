//! The workspace as Cargo describes it, and the rules for its shape.

pub(crate) mod features;
mod layers;
mod modules;
mod profiles;
mod rust_version;

use crate::{TaskError, output, root};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::path::{Path, PathBuf};

/// The crate that unifies the features of third-party dependencies.
const HACK: &str = "workspace-hack";

/// A member of the workspace.
#[derive(Debug, Deserialize)]
pub(crate) struct Member {
    name: String,
    manifest_path: PathBuf,
    dependencies: Vec<Dependency>,
    #[serde(default)]
    targets: Vec<Target>,
}

/// A library, program or test program of a member.
#[derive(Debug, Deserialize)]
struct Target {
    doctest: bool,
}

impl Member {
    /// The package's name.
    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    /// Whether `cargo test` runs the examples in its documentation.
    pub(crate) fn has_doc_tests(&self) -> bool {
        self.targets.iter().any(|target| target.doctest)
    }

    /// The package's directory.
    pub(crate) fn directory(&self) -> &Path {
        self.manifest_path.parent().unwrap_or(&self.manifest_path)
    }
}

/// A dependency as a member's manifest declares it.
#[derive(Debug, Deserialize)]
struct Dependency {
    name: String,
    /// `dev`, `build`, or none for a normal dependency.
    kind: Option<String>,
    /// The platforms that it is limited to.
    target: Option<String>,
    features: Vec<String>,
    /// Set for members of the workspace.
    path: Option<String>,
}

/// The innermost member whose directory holds a file.
pub(crate) fn owner<'m>(file: &Path, members: &'m [Member]) -> Option<&'m Member> {
    let around = members.iter().filter(|member| file.starts_with(member.directory()));
    around.max_by_key(|member| member.directory().as_os_str().len())
}

/// Reads the members from `cargo metadata`.
pub(crate) fn members() -> Result<Vec<Member>, TaskError> {
    packages(&["--no-deps"])
}

/// Reads the packages from `cargo metadata`.
pub(crate) fn packages<P: DeserializeOwned>(options: &[&str]) -> Result<Vec<P>, TaskError> {
    #[derive(Deserialize)]
    struct Metadata<P> {
        packages: Vec<P>,
    }
    let text = output("cargo", &[&["metadata", "--format-version", "1"], options].concat())?;
    serde_json::from_str::<Metadata<P>>(&text)
        .map(|metadata| metadata.packages)
        .map_err(|error| TaskError::Failed { command: "cargo metadata".into(), stderr: error.to_string() })
}

/// Checks the layers of the crates, the imports between modules, the features of each member,
/// the profiles, and the minimum Rust version.
pub(crate) fn check() -> Result<(), TaskError> {
    let members = members()?;
    let mut problems = layers::problems(&members);
    problems.extend(modules::problems(&root()));
    problems.extend(features::problems(&members)?);
    problems.extend(profiles::problems(&members)?);
    problems.extend(rust_version::problems()?);
    if problems.is_empty() { Ok(()) } else { Err(TaskError::Workspace(problems)) }
}
