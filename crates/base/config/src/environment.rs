//! The environment as a value, so that the code which reads it can be tested.

use crate::{ConfigError, name};
use formwork_secret::Secret;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fmt;
use std::path::PathBuf;

/// The aliases of a server's variables, each with the name that overrides it.
const ALIASES: [(&str, &str); 3] = [
    (name::SOAT_ADMIN_USERNAME, name::ADMIN_USERNAME),
    (name::SOAT_ADMIN_PASSWORD, name::ADMIN_PASSWORD),
    (name::SOAT_TOOL_CALL_TIMEOUT, name::TOOL_CALL_TIMEOUT),
];

/// A set of environment variables. An empty variable counts as unset.
#[derive(Clone, Default)]
pub struct Environment(BTreeMap<OsString, OsString>);

impl Environment {
    /// The variables of this process.
    pub fn from_process() -> Self {
        Self(std::env::vars_os().collect())
    }

    /// The name to read in place of `variable`. If that is the `SOAT_` alias of a server's variable whose `FORMWORK_`
    /// name is set, it is that name; otherwise it is `variable` itself.
    pub fn preferred<'n>(&self, variable: &'n str) -> &'n str {
        match ALIASES.into_iter().find(|(alias, _)| *alias == variable) {
            Some((_, own)) if self.is_set(own) => own,
            _ => variable,
        }
    }

    /// The text of a variable.
    ///
    /// # Errors
    /// [`ConfigError::NotText`] when it is not UTF-8.
    pub fn text(&self, name: &'static str) -> Result<Option<&str>, ConfigError> {
        let Some(value) = self.get(name) else { return Ok(None) };
        value.to_str().map(Some).ok_or(ConfigError::NotText { name })
    }

    /// The path in a variable, whatever its bytes.
    pub fn path(&self, name: &str) -> Option<PathBuf> {
        self.get(name).map(PathBuf::from)
    }

    /// The directory of the user's settings for Formwork.
    pub(crate) fn config_directory(&self) -> Option<PathBuf> {
        let base = self.path(name::XDG_CONFIG_HOME).filter(|path| path.is_absolute());
        Some(base.or_else(|| Some(self.path(name::HOME)?.join(".config")))?.join("formwork"))
    }

    /// The value of a variable, as a secret; `None` if it is unset or is not UTF-8.
    pub fn secret(&self, name: &str) -> Option<Secret<String>> {
        self.get(name).and_then(|value| value.to_str()).map(|value| Secret::new(value.to_owned()))
    }

    /// The names of the variables that have a value.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.0.iter().filter(|(_, value)| !value.is_empty()).filter_map(|(name, _)| name.to_str())
    }

    /// Whether a variable has a value.
    pub fn is_set(&self, name: &str) -> bool {
        self.get(name).is_some()
    }

    /// Whether a variable is `1` or `true`.
    ///
    /// # Errors
    /// [`ConfigError::InvalidVariable`] for any value other than those, `0` and `false`.
    pub fn flag(&self, name: &'static str) -> Result<bool, ConfigError> {
        let flag = self.parsed(name, |text| match text {
            "1" | "true" => Ok(true),
            "0" | "false" => Ok(false),
            _ => Err("`1`, `true`, `0` or `false`"),
        })?;
        Ok(flag.unwrap_or(false))
    }

    /// Parses a variable, if it is set. The error of `parse` describes the valid values.
    pub(crate) fn parsed<T>(
        &self,
        name: &'static str,
        parse: impl FnOnce(&str) -> Result<T, &'static str>,
    ) -> Result<Option<T>, ConfigError> {
        let Some(text) = self.text(name)? else { return Ok(None) };
        let invalid = |expected| ConfigError::InvalidVariable { name, value: text.to_owned(), expected };
        parse(text).map(Some).map_err(invalid)
    }

    fn get(&self, name: &str) -> Option<&OsString> {
        self.0.get(std::ffi::OsStr::new(name)).filter(|value| !value.is_empty())
    }
}

impl<K: Into<OsString>, V: Into<OsString>> FromIterator<(K, V)> for Environment {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(pairs: I) -> Self {
        Self(pairs.into_iter().map(|(name, value)| (name.into(), value.into())).collect())
    }
}

/// Names only: values may be secrets.
impl fmt::Debug for Environment {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_set().entries(self.0.keys()).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::ffi::OsStringExt;

    #[test]
    fn an_empty_variable_is_unset() {
        let environment = Environment::from_iter([("FORMWORK_URL", "")]);
        assert!(!environment.is_set("FORMWORK_URL"));
        assert!(matches!(environment.text("FORMWORK_URL"), Ok(None)));
    }

    #[test]
    fn a_formwork_name_overrides_its_alias() {
        for (alias, own) in ALIASES {
            assert_eq!(alias.replace("SOAT_", "FORMWORK_"), own);
            assert_eq!(Environment::from_iter([(alias, "1"), (own, "2")]).preferred(alias), own);
            assert_eq!(Environment::from_iter([(alias, "1"), (own, "")]).preferred(alias), alias);
        }
    }

    #[test]
    fn a_value_that_is_no_text_is_an_error_but_still_a_path() {
        let environment = Environment::from_iter([("HOME", OsString::from_vec(vec![b'/', 0xff]))]);
        assert!(matches!(environment.text("HOME"), Err(ConfigError::NotText { name: "HOME" })));
        assert!(environment.path("HOME").is_some());
    }

    #[test]
    fn a_variable_that_a_file_names_is_secret() {
        let environment = Environment::from_iter([("HANDLER_SECRET", "canary"), ("EMPTY", "")]);
        let secret = environment.secret("HANDLER_SECRET").expect("it is set");
        assert_eq!(secret.expose(), "canary");
        assert!(environment.secret("EMPTY").is_none());
        assert!(environment.secret("NOWHERE").is_none());
    }

    #[test]
    fn a_flag_is_a_yes_or_a_no_and_nothing_else() {
        let flag = |value: &str| Environment::from_iter([("PURGE_DRY_RUN", value)]).flag("PURGE_DRY_RUN");
        for yes in ["1", "true"] {
            assert!(matches!(flag(yes), Ok(true)), "{yes}");
        }
        for no in ["", "0", "false"] {
            assert!(matches!(flag(no), Ok(false)), "{no}");
        }
        assert!(matches!(flag("maybe"), Err(ConfigError::InvalidVariable { .. })));
    }

    #[test]
    fn printing_an_environment_shows_no_values() {
        let environment = Environment::from_iter([("FORMWORK_TOKEN", "sk_canary")]);
        assert_eq!(format!("{environment:?}"), r#"{"FORMWORK_TOKEN"}"#);
    }
}
