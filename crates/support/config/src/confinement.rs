//! The operator's settings for confining providers and modules, and for code that callers send.

use crate::host::{entries, paths};
use crate::plugins::{is_private_variable, matching};
use crate::{ConfigError, Environment, name};
use formwork_secret::Secret;
use serde::Deserialize;
use serde::de::Error as _;
use std::collections::BTreeMap;
use std::path::PathBuf;

/// The risk that code runs with a target's credentials before anybody has approved it.
const UNREVIEWED_CODE: &str = "unreviewed-code";

/// The variable with which tests confine a command as a server. It is not for users, so the reference omits it.
const TEST_COMMANDS: &str = "FORMWORK_TEST_CONFINED";

/// Whether a server confines providers and modules.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConfinementMode {
    /// If the kernel can.
    Auto,
    /// It does not start otherwise.
    Required,
    /// Never.
    Off,
}

/// The settings of a server's confinement.
#[derive(Clone, Debug)]
pub struct ConfinementSettings {
    /// Whether it confines.
    pub mode: ConfinementMode,
    /// The operator's additions to Formwork's own files.
    pub private_paths: Vec<PathBuf>,
    /// Whether callers can send code.
    pub accepts_code: bool,
    /// Whether they can although a stack requires approval.
    pub accepts_unreviewed_code: bool,
    /// Whether a command without a server is confined too, for a test that kills it.
    pub includes_commands: bool,
}

impl ConfinementSettings {
    pub(crate) fn read(environment: &Environment) -> Result<Self, ConfigError> {
        let invalid = |name, value: &str, expected| ConfigError::InvalidVariable {
            name,
            value: value.to_owned(),
            expected,
        };
        let mode = match environment.text(name::CONFINEMENT)? {
            None | Some("auto") => ConfinementMode::Auto,
            Some("required") => ConfinementMode::Required,
            Some("off") => ConfinementMode::Off,
            Some(other) => return Err(invalid(name::CONFINEMENT, other, "`auto`, `required` or `off`")),
        };
        let accepts_code = match environment.text(name::SENT_CODE)? {
            None | Some("off") => false,
            Some("on") => true,
            Some(other) => return Err(invalid(name::SENT_CODE, other, "`on` or `off`")),
        };
        let risks = entries(environment, name::ACCEPTED_RISKS)?;
        if let Some(other) = risks.iter().find(|risk| **risk != UNREVIEWED_CODE) {
            return Err(invalid(name::ACCEPTED_RISKS, other, "`unreviewed-code`"));
        }
        Ok(Self {
            mode,
            private_paths: paths(
                environment,
                name::PRIVATE_PATHS,
                &[],
                "comma-separated absolute paths without `..`",
            )?,
            accepts_code,
            accepts_unreviewed_code: risks.contains(&UNREVIEWED_CODE),
            includes_commands: environment.is_set(TEST_COMMANDS),
        })
    }
}

/// The parts of the server that sent code may use at one target.
#[derive(Clone, Debug, Default)]
pub struct TargetGrant {
    /// Its variables.
    pub environment: BTreeMap<String, Secret<String>>,
    /// The files and directories that it may read.
    pub read: Vec<PathBuf>,
    /// Those that it may also change.
    pub write: Vec<PathBuf>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct WrittenGrant {
    environment: Vec<String>,
    read: Vec<PathBuf>,
    write: Vec<PathBuf>,
}

impl TargetGrant {
    /// Reads the `grants` of `plugins.json`. The variables that they name get their values from `environment`.
    pub(crate) fn parse_all(
        value: serde_json::Value,
        environment: &Environment,
    ) -> serde_json::Result<BTreeMap<String, Self>> {
        let mut all = BTreeMap::new();
        for (target, written) in serde_json::from_value::<BTreeMap<String, WrittenGrant>>(value)? {
            let WrittenGrant { environment: names, read, write } = written;
            if let Some(path) = read.iter().chain(&write).find(|path| path.is_relative()) {
                return Err(serde_json::Error::custom(format!(
                    "`{}` is not an absolute path",
                    path.display()
                )));
            }
            if let Some(name) = names.iter().find(|name| is_private_variable(name)) {
                return Err(serde_json::Error::custom(format!("the variable `{name}` cannot be granted")));
            }
            let environment = names.iter().flat_map(|pattern| matching(pattern, environment)).collect();
            all.insert(target, Self { environment, read, write });
        }
        Ok(all)
    }
}
