//! The workspace as Cargo describes it, and the rules for its shape.

pub(crate) mod features;
pub(crate) mod layers;

use crate::{TaskError, output};
use serde::Deserialize;

/// The crate that unifies the features of third-party dependencies.
const HACK: &str = "workspace-hack";

/// A member of the workspace.
#[derive(Debug, Deserialize)]
pub(crate) struct Member {
    name: String,
    manifest_path: std::path::PathBuf,
    dependencies: Vec<Dependency>,
}

/// A dependency as a member's manifest declares it.
#[derive(Debug, Deserialize)]
struct Dependency {
    name: String,
    /// `dev`, `build`, or none for a normal dependency.
    kind: Option<String>,
    features: Vec<String>,
    /// Set for members of the workspace.
    path: Option<String>,
}

/// Reads the members from `cargo metadata`.
pub(crate) fn members() -> Result<Vec<Member>, TaskError> {
    #[derive(Deserialize)]
    struct Metadata {
        packages: Vec<Member>,
    }
    let text = output("cargo", &["metadata", "--no-deps", "--format-version", "1"])?;
    serde_json::from_str::<Metadata>(&text)
        .map(|metadata| metadata.packages)
        .map_err(|error| TaskError::Failed { command: "cargo metadata".into(), stderr: error.to_string() })
}

/// Checks the dependency table and that features are the same for each member as for the workspace.
pub(crate) fn check() -> Result<(), TaskError> {
    let members = members()?;
    let mut problems = layers::problems(&members);
    problems.extend(features::problems(&members)?);
    if problems.is_empty() { Ok(()) } else { Err(TaskError::Workspace(problems)) }
}
