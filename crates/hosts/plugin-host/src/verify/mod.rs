//! Verifies a plugin's manifest and schema, reporting every mistake with its source location.
//!
//! [`Plugins::load`](crate::Plugins::load) stops at the first mistake, since one is enough to make a plugin
//! unusable. Plugin authors want to see them all, so here each fact is evaluated separately.

mod facts;
mod imports;
mod judge;
mod manifest;

use crate::installed::{MANIFEST, SCHEMA};
use crate::packages::PackageSource;
use crate::pkl;
use crate::tree::{self, WalkError};
use formwork_forma::versions::{Pitfall, pitfalls};
use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

/// The file name of the in-memory module that gathers the facts. It is evaluated as if it were in the
/// schema's directory, but is not part of the schema.
const FACTS_MODULE: &str = "formwork-facts.pkl";

/// The result of verifying a plugin's files.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Verified {
    /// The types that the schema declares, sorted.
    pub types: Vec<String>,
    /// Errors that keep the plugin, or one of its types, from working; sorted by location.
    pub mistakes: Vec<Mistake>,
    /// Likely errors with which the plugin still works; sorted by location.
    pub warnings: Vec<Mistake>,
}

/// The errors and warnings found so far.
#[derive(Default)]
struct Findings {
    errors: BTreeSet<Mistake>,
    warnings: BTreeSet<Mistake>,
}

/// A problem in a plugin's files.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Mistake {
    /// The file, relative to the plugin's directory.
    pub file: String,
    /// Line and column, counted from one, if known.
    pub place: Option<(u32, u32)>,
    /// A human-readable description.
    pub message: String,
}

/// Why verification could not run.
#[derive(Debug, thiserror::Error)]
pub enum VerifyError {
    /// There is no plugin.
    #[error("`{}` is not a plugin directory: it has neither `{MANIFEST}` nor `{SCHEMA}`", .0.display())]
    NoPlugin(PathBuf),
    /// A directory can't be read.
    #[error("`{}` cannot be read", path.display())]
    Read {
        /// The directory.
        path: PathBuf,
        /// The cause.
        #[source]
        source: io::Error,
    },
    /// The schema is too large.
    #[error("the schema has more than {0}")]
    TooLarge(&'static str),
}

/// Verifies the manifest and schema in a plugin's source directory or installed directory. No process is
/// started.
///
/// # Errors
/// [`VerifyError`] if the directory is not a plugin, cannot be read or is too large. Problems in the files
/// are returned as [`Mistake`]s instead.
pub fn verify(directory: &Path, packages: &PackageSource) -> Result<Verified, VerifyError> {
    let read = |source| VerifyError::Read { path: directory.to_owned(), source };
    let directory = fs::canonicalize(directory).map_err(read)?;
    let has_manifest = directory.join(MANIFEST).is_file();
    let has_schema = directory.join(SCHEMA).is_dir();
    if !has_manifest && !has_schema {
        return Err(VerifyError::NoPlugin(directory));
    }
    let mut found = Findings::default();
    let root = Root::new(&directory);
    let namespace = manifest::check(&root, &mut found);
    let types = if has_schema {
        check_schema(&root, packages, namespace.as_deref(), &mut found)?
    } else {
        found.errors.insert(Mistake::of_file(SCHEMA, "the schema directory is missing"));
        Vec::new()
    };
    let Findings { errors, warnings } = found;
    Ok(Verified { types, mistakes: errors.into_iter().collect(), warnings: warnings.into_iter().collect() })
}

/// Checks the schema, and returns the types that it declares.
fn check_schema(
    root: &Root,
    packages: &PackageSource,
    namespace: Option<&str>,
    found: &mut Findings,
) -> Result<Vec<String>, VerifyError> {
    let schema = root.directory.join(SCHEMA);
    let modules = modules(&schema)?;
    let mut failures = BTreeSet::new();
    let facts = facts::gather(root, packages, &modules, &mut failures);
    // Loading the schema decides whether a failed evaluation matters; the facts give each failure its location.
    match pkl::describe(&schema, packages) {
        Ok(_) => found.warnings.extend(failures),
        Err(reason) if failures.is_empty() => _ = found.errors.insert(Mistake::of_file(SCHEMA, reason)),
        Err(_) => found.errors.extend(failures),
    }
    imports::check(root, &modules, &mut found.errors);
    found.warnings.extend(pitfalls(modules.iter().map(String::as_str)).iter().map(of_layout));
    judge::judge(&facts, namespace, found);
    let types = facts.types();
    if types.is_empty() && found.errors.is_empty() {
        let message = "the schema declares no type: none of its classes has a `ResourceHint`";
        found.errors.insert(Mistake::of_file(SCHEMA, message));
    }
    Ok(types)
}

/// Converts a problem with the layout of the modules to a mistake.
fn of_layout(pitfall: &Pitfall) -> Mistake {
    let within = match pitfall {
        Pitfall::RootCollision { root, .. } => root,
        Pitfall::VersionName { directory, .. } => directory,
    };
    Mistake::of_file(&format!("{SCHEMA}/{within}"), pitfall.to_string())
}

impl Mistake {
    /// A mistake in a file as a whole, without a line.
    fn of_file(file: &str, message: impl Into<String>) -> Self {
        Self { file: file.to_owned(), place: None, message: message.into() }
    }
}

/// The plugin's directory, to which source locations are relative.
struct Root {
    directory: PathBuf,
    uri: String,
}

impl Root {
    fn new(directory: &Path) -> Self {
        Self { directory: directory.to_owned(), uri: pkl::directory_uri(directory) }
    }

    /// The relative path of a URI's file; `None` for a file outside this directory, and for [`FACTS_MODULE`].
    fn file(&self, uri: &str) -> Option<String> {
        let file = pkl_core::reader::percent_decode(uri.strip_prefix(&self.uri)?);
        let is_facts_module =
            file.strip_prefix(SCHEMA).is_some_and(|within| within.strip_prefix('/') == Some(FACTS_MODULE));
        (!is_facts_module).then_some(file)
    }

    /// Converts an evaluation error to a mistake at the innermost frame in the plugin's own files, or else in
    /// the file `otherwise`.
    fn mistake(&self, otherwise: &str, error: &pkl_core::Error) -> Mistake {
        let own = error.trace.iter().find_map(|frame| Some((self.file(&frame.place.uri)?, &frame.place)));
        let lines = error.message.trim().lines().chain(error.hint.iter().flat_map(|hint| hint.lines()));
        let message = crate::escape::shown(&lines.collect::<Vec<_>>().join(" "), 1000);
        match own {
            Some((file, place)) => Mistake { file, place: Some((place.line, place.column)), message },
            None => Mistake::of_file(otherwise, message),
        }
    }
}

/// The modules below a directory, by their paths in it, sorted. Links are not followed.
fn modules(directory: &Path) -> Result<Vec<String>, VerifyError> {
    let mut found = Vec::new();
    tree::walk(directory, &mut |within, _, kind| {
        // A path that is not UTF-8 cannot be imported.
        let Some(module) = within.to_str().filter(|_| kind.is_file()) else { return Ok(()) };
        if within.extension().is_some_and(|ending| ending == "pkl") {
            if found.len() == tree::MAX_FILES {
                return Err(VerifyError::TooLarge("20,000 modules"));
            }
            found.push(module.to_owned());
        }
        Ok(())
    })?;
    found.sort_unstable();
    Ok(found)
}

impl From<WalkError> for VerifyError {
    fn from(error: WalkError) -> Self {
        match error {
            WalkError::Read { path, source } => Self::Read { path, source },
            WalkError::TooDeep => Self::TooLarge(tree::TOO_DEEP),
        }
    }
}
