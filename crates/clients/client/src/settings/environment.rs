//! The values that evaluators and downloads take from the environment of the process.

use formwork_config::Environment;
use formwork_http::Proxies;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::{Path, PathBuf};

/// A path in `~/.pkl`, which all Pkl evaluators share.
pub(crate) fn shared(name: &str) -> Option<PathBuf> {
    let home = std::env::var_os("HOME").filter(|home| !home.is_empty())?;
    Some(Path::new(&home).join(".pkl").join(name))
}

/// Formwork's directory in the user's cache.
pub fn cache() -> Option<PathBuf> {
    let named = |name| std::env::var_os(name).map(PathBuf::from).filter(|path| path.is_absolute());
    let base = named("XDG_CACHE_HOME").or_else(|| named("HOME").map(|home| home.join(".cache")))?;
    Some(base.join("formwork"))
}

/// The variables that are valid Unicode. Modules read these by default.
pub(crate) fn texts() -> BTreeMap<String, String> {
    all().filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?))).collect()
}

/// All variables.
pub(crate) fn all() -> impl Iterator<Item = (OsString, OsString)> {
    std::env::vars_os()
}

/// The proxies that `HTTPS_PROXY` and its relatives name.
pub fn proxies(environment: &Environment) -> Proxies {
    Proxies::from_variables(|name| environment.secret(name).map(|value| value.expose().clone()))
}
