//! The allowlists of modules and resources: regular expressions that match at the start of a URI.

use crate::error::EvalError;
use pkl_core::reader::Allowed;

/// The URI prefixes of the resources that are allowed by default. `libext:` calls built-in functions, `tfvars:` reads
/// files of the project, `tfroot:` a Terraform root module, and `lookup:` asks the server.
const RESOURCES: [&str; 11] = [
    "prop:",
    "env:",
    "file:",
    "modulepath:",
    "package:",
    "projectpackage:",
    "https:",
    "libext:",
    "tfvars:",
    "tfroot:",
    "lookup:",
];

/// The allowlist of modules. The default allows all.
///
/// # Errors
/// A pattern is invalid.
pub(super) fn modules(patterns: Option<&[String]>) -> Result<Allowed, EvalError> {
    patterns.map_or(Ok(Allowed::All), |patterns| allowed("--allowed-modules", patterns))
}

/// The allowlist of resources. The default includes `schemes`, which are those of the external readers.
///
/// # Errors
/// A pattern is invalid.
pub(super) fn resources<'a>(
    patterns: Option<&[String]>,
    schemes: impl Iterator<Item = &'a String>,
) -> Result<Allowed, EvalError> {
    if let Some(patterns) = patterns {
        allowed("--allowed-resources", patterns)
    } else {
        let external = schemes.map(|scheme| format!("{scheme}:"));
        Ok(Allowed::Prefixes(RESOURCES.map(str::to_owned).into_iter().chain(external).collect()))
    }
}

/// Compiles the patterns of an allowlist. `flag` names the option in an error.
fn allowed(flag: &'static str, patterns: &[String]) -> Result<Allowed, EvalError> {
    Allowed::patterns(patterns).map_err(|source| EvalError::Pattern { flag, source })
}
