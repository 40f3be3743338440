//! The operator's settings for confining providers and modules, and for code that callers send.

use crate::host::{entries, paths};
use crate::plugins::{is_private_variable, matching};
use crate::settings::parse_switch;
use crate::{ConfigError, Environment, name};
use formwork_secret::Secret;
use serde::Deserialize;
use serde::de::Error as _;
use std::collections::BTreeMap;
use std::path::PathBuf;

/// The variable with which tests confine a command as a server. It is not for users, so the reference omits it.
const TEST_COMMANDS: &str = "FORMWORK_TEST_CONFINED";

/// The variable with which tests limit Landlock to a version. A server warns of it, and treats it as the kernel's.
const TEST_LANDLOCK: &str = "FORMWORK_TEST_LANDLOCK";

/// A risk of sent code that the operator can accept.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Risk {
    /// It runs with a target's credentials before anybody has approved it.
    UnreviewedCode,
    /// It can connect to the machine's Unix sockets.
    HostSockets,
    /// It can signal the user's other processes.
    Signals,
    /// It can call a plugin that ignores its key.
    OlderPlugins,
}

impl Risk {
    const ALL: [Self; 4] = [Self::UnreviewedCode, Self::HostSockets, Self::Signals, Self::OlderPlugins];

    /// Its name in `FORMWORK_ACCEPTED_RISKS`.
    pub fn name(self) -> &'static str {
        match self {
            Self::UnreviewedCode => "unreviewed-code",
            Self::HostSockets => "host-sockets",
            Self::Signals => "signals",
            Self::OlderPlugins => "older-plugins",
        }
    }
}

/// The longest value of a variable in a grant.
const MAX_VALUE_BYTES: usize = 64 << 10;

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
    /// The risks of that code which the operator accepts.
    pub accepted_risks: Vec<Risk>,
    /// The latest version of Landlock to use, in a test.
    pub landlock_limit: Option<u8>,
    /// Whether a command without a server is confined too, for a test that kills it.
    pub includes_commands: bool,
}

impl ConfinementSettings {
    pub(crate) fn read(environment: &Environment) -> Result<Self, ConfigError> {
        let mode = environment.parsed(name::CONFINEMENT, |text| match text {
            "auto" => Ok(ConfinementMode::Auto),
            "required" => Ok(ConfinementMode::Required),
            "off" => Ok(ConfinementMode::Off),
            _ => Err("`auto`, `required` or `off`"),
        })?;
        let accepts_code = environment.parsed(name::SENT_CODE, parse_switch)?.unwrap_or(false);
        let mut accepted_risks = Vec::new();
        for entry in entries(environment, name::ACCEPTED_RISKS)? {
            let Some(risk) = Risk::ALL.into_iter().find(|risk| risk.name() == entry) else {
                let expected = "`unreviewed-code`, `host-sockets`, `signals` or `older-plugins`";
                let value = entry.to_owned();
                return Err(ConfigError::InvalidVariable { name: name::ACCEPTED_RISKS, value, expected });
            };
            accepted_risks.push(risk);
        }
        let landlock_limit = environment.parsed(TEST_LANDLOCK, |text| {
            text.parse::<u8>().ok().filter(|version| *version > 0).ok_or("a version of Landlock, such as `3`")
        })?;
        Ok(Self {
            mode: mode.unwrap_or(ConfinementMode::Auto),
            private_paths: paths(
                environment,
                name::PRIVATE_PATHS,
                &[],
                "comma-separated absolute paths without `..`",
            )?,
            accepts_code,
            accepted_risks,
            landlock_limit,
            includes_commands: environment.is_set(TEST_COMMANDS),
        })
    }
}

/// The parts of the server that sent code may use at one target.
#[derive(Clone, Debug, Default)]
pub struct TargetGrant {
    /// The server's variables that it gets.
    pub environment: BTreeMap<String, Secret<String>>,
    /// Its own variables, which take precedence, and are masked.
    pub values: BTreeMap<String, Secret<String>>,
    /// The files and directories that it may read.
    pub read: Vec<PathBuf>,
    /// Those that it may also change.
    pub write: Vec<PathBuf>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct WrittenGrant {
    environment: Vec<String>,
    /// It has no type here, since the error for a wrong one would quote the value.
    values: serde_json::Value,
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
            let WrittenGrant { environment: names, values, read, write } = written;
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
            all.insert(target, Self { environment, values: granted_values(values)?, read, write });
        }
        Ok(all)
    }
}

/// Reads the `values` of a grant. No error quotes one.
fn granted_values(written: serde_json::Value) -> serde_json::Result<BTreeMap<String, Secret<String>>> {
    let members = match written {
        serde_json::Value::Null => return Ok(BTreeMap::new()),
        serde_json::Value::Object(members) => members,
        _ => return Err(serde_json::Error::custom("`values` must be an object of strings, by variable")),
    };
    let mut values = BTreeMap::new();
    for (name, value) in members {
        if name.is_empty()
            || !name.chars().all(|letter| letter.is_ascii_alphanumeric() || matches!(letter, '_' | '-'))
        {
            return Err(serde_json::Error::custom(
                "a name in `values` may have only letters, digits, `_` and `-`",
            ));
        }
        if is_private_variable(&name) {
            return Err(serde_json::Error::custom(format!("the variable `{name}` cannot be granted")));
        }
        let Some(text) = value.as_str().filter(|text| text.len() <= MAX_VALUE_BYTES && !text.contains('\0'))
        else {
            let message = format!("the value of `{name}` must be a string of at most 64 KiB, without NUL");
            return Err(serde_json::Error::custom(message));
        };
        values.insert(name, Secret::new(text.to_owned()));
    }
    Ok(values)
}
