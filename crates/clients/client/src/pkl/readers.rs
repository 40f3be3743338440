//! External readers: their processes and their environment.

use crate::settings::effective::Effective;
use crate::settings::environment;
use pkl_core::EvaluatorBuilder;
use pkl_external::{Command, ExternalReader, Process};
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::sync::Arc;
use std::time::Duration;

/// The time limit for a reader's response, unless the limit for modules is lower.
const MAX_RESPONSE_TIME: Duration = Duration::from_secs(60);

/// The variables that a reader inherits: those that it needs to find programs and to use the user's locale. Any others
/// may be secret.
const INHERITED_VARIABLES: [&str; 9] =
    ["HOME", "LANG", "LANGUAGE", "LOGNAME", "PATH", "SHELL", "TMPDIR", "TZ", "USER"];

/// Adds the external readers of the settings. They take precedence over the built-in readers.
pub(super) fn add_to(mut builder: EvaluatorBuilder, settings: &Effective) -> EvaluatorBuilder {
    let mut processes = Processes { settings, running: BTreeMap::new() };
    for (scheme, command) in &settings.module_readers {
        builder = builder.module_reader(ExternalReader::new(scheme, processes.get_or_start(command)));
    }
    for (scheme, command) in &settings.resource_readers {
        builder = builder.resource_reader(ExternalReader::new(scheme, processes.get_or_start(command)));
    }
    builder
}

/// The readers' processes. Schemes with the same command share one.
struct Processes<'a> {
    settings: &'a Effective,
    running: BTreeMap<Command, Arc<Process>>,
}

impl Processes<'_> {
    /// The process for a command, which is created at the first request.
    fn get_or_start(&mut self, command: &Command) -> Arc<Process> {
        let settings = self.settings;
        let process = self.running.entry(command.clone()).or_insert_with(|| {
            let timeout =
                settings.timeout.map_or(MAX_RESPONSE_TIME, |timeout| timeout.min(MAX_RESPONSE_TIME));
            Arc::new(Process::new(command.clone(), environment(settings), timeout))
        });
        Arc::clone(process)
    }
}

/// A reader's environment: the inherited variables, and those that the settings give to modules.
fn environment(settings: &Effective) -> BTreeMap<OsString, OsString> {
    let is_needed = |name: &OsString| {
        name.to_str().is_some_and(|name| INHERITED_VARIABLES.contains(&name) || name.starts_with("LC_"))
    };
    let given = settings.environment.iter().flatten().map(|(name, value)| (name.into(), value.into()));
    environment::all().filter(|(name, _)| is_needed(name)).chain(given).collect()
}
