//! Evaluates the Pkl files of a plugin, its manifest and its schema, and formats their errors.

use crate::layout;
use crate::packages::{self, PackageSource};
use formwork_forma::extract::{self, ClassShape, ExtractError, PackageDescriptor, SchemaPackage};
use formwork_forma::versions::Narrowing;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_encode};
use pkl_core::reader::file_path;
use pkl_core::{ErrorCode, ModuleSource, from_tree};
use serde::de::DeserializeOwned;
use std::path::Path;

/// The largest manifest, in bytes.
pub(crate) const LARGEST_MANIFEST: u64 = 1 << 20;

/// Evaluates the manifest at `path`.
///
/// # Errors
/// A message that explains why it cannot be evaluated.
pub(crate) fn manifest<T: DeserializeOwned>(path: &Path) -> Result<T, String> {
    // Reject pipes and oversized files before the evaluator reads them.
    crate::inspect::read_file(path, LARGEST_MANIFEST).map_err(|error| error.to_string())?;
    let module = ModuleSource::file(path).map_err(|error| error.to_string())?;
    let evaluator = packages::standalone(path.parent().unwrap_or(path));
    let tree = evaluator.evaluate_module(&module).map_err(|error| evaluation_message(&error))?;
    from_tree(&tree).map_err(|error| error.to_string())
}

/// Describes the types and target configurations of the schema in a directory.
///
/// # Errors
/// A message that explains why it cannot be evaluated.
pub(crate) fn describe(directory: &Path, source: &PackageSource) -> Result<PackageDescriptor, String> {
    extract::describe(&source.evaluator(directory), &package(directory))
        .map_err(|error| extract_message(&error))
}

/// Like [`describe`], but only for the modules that `narrowing` selects.
///
/// # Errors
/// A message that explains why they cannot be evaluated.
pub(crate) fn describe_within(
    directory: &Path,
    source: &PackageSource,
    narrowing: &Narrowing,
) -> Result<PackageDescriptor, String> {
    let narrowing = &layout::fit(directory, narrowing);
    let described = extract::describe_within(&source.evaluator(directory), &package(directory), narrowing);
    described.map_err(|error| extract_message(&error))
}

/// Returns the shapes of a schema's classes, from which Pkl source for resources is generated.
///
/// # Errors
/// A message that explains why it cannot be evaluated.
pub(crate) fn shapes(
    directory: &Path,
    source: &PackageSource,
    narrowing: &Narrowing,
) -> Result<Vec<ClassShape>, String> {
    let narrowing = &layout::fit(directory, narrowing);
    extract::shapes(&source.evaluator(directory), &package(directory), narrowing)
        .map_err(|error| extract_message(&error))
}

/// The URI of the package that the schema in a directory is published as, if it is.
///
/// # Errors
/// A message that explains why its project cannot be evaluated.
pub(crate) fn published(directory: &Path) -> Result<Option<String>, String> {
    Ok(packages::project(directory)?.package.map(|package| package.uri))
}

/// Locates the schema in a directory, and the built-in `@formae`, for the code that describes schemas.
fn package(directory: &Path) -> SchemaPackage {
    SchemaPackage { directory: directory_uri(directory), formae: "formae:/".to_owned() }
}

/// Formats a failure to describe a schema as one line.
fn extract_message(error: &ExtractError) -> String {
    match error {
        ExtractError::Evaluate(error) => evaluation_message(error),
        ExtractError::Shape { .. } => crate::launch::chain(error),
    }
}

/// Formats an evaluation error as one line, with its location in the plugin's own files.
fn evaluation_message(error: &pkl_core::Error) -> String {
    let message = error.message.trim();
    let place = error.trace.iter().map(|frame| &frame.place).find(|place| place.uri.starts_with("file:"));
    let place =
        place.and_then(|place| Some(format!(" ({}:{})", file_path(&place.uri)?.display(), place.line)));
    let text = message.lines().collect::<Vec<_>>().join(" ");
    let shown = crate::escape::shown(&format!("{text}{}", place.unwrap_or_default()), 1000);
    // An unknown name may come from a newer `@formae` than the built-in one.
    match error.code {
        ErrorCode::UnknownType | ErrorCode::UnknownProperty | ErrorCode::UnknownMethod => {
            format!("{shown} {}", formwork_forma::package::version_note())
        }
        _ => shown,
    }
}

/// The URI of a directory, with a slash at its end.
pub(crate) fn directory_uri(directory: &Path) -> String {
    const ENCODED: &AsciiSet =
        &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~').remove(b'/');
    format!("file://{}/", percent_encode(directory.as_os_str().as_encoded_bytes(), ENCODED))
}
