//! The environment, the directory and the limits with which a bridge runs its provider.

use formwork_core_model::provider_work::ON_SERVER;
use formwork_sandbox::Sandbox;
use rustix::process::{Resource, getrlimit};
use serde::Deserialize;
use std::ffi::OsString;
use std::num::{NonZeroU16, NonZeroU32};
use std::path::PathBuf;
use std::sync::LazyLock;
use std::time::Duration;

/// The default of [`Limits::call_timeout_seconds`]. The host is told no less, so that lowering it does not change a type's
/// capabilities.
const DEFAULT_CALL_TIMEOUT: Duration = Duration::from_secs(300);
const LONGEST_CALL: Duration = Duration::from_hours(6);
/// An hour less than the host follows a change, so that it sees the provider stop.
const LONGEST_CHANGE: Duration = Duration::from_hours(7 * 24 - 1);
/// The default caps on a server: of each provider's processes, and of those that modules' reads and plans share. One of the
/// AWS provider has about 130 MB of private memory.
const PROCESSES_OF_PROVIDER: usize = 8;
const PROCESSES_OF_MODULES: usize = 4;

/// The surroundings and limits of a bridge.
#[derive(Clone, Default)]
pub struct Options {
    /// The provider's environment.
    pub environment: Vec<(OsString, OsString)>,
    /// The directory in which the provider runs, and from which a relative `workingDirectory` starts.
    pub directory: Option<PathBuf>,
    /// The names of the variables that are set for Formwork, and that the provider does not get.
    pub withheld: Vec<String>,
    /// The provider's sandbox, in place of the server's usual one.
    pub sandbox: Option<Sandbox>,
    /// The limits.
    pub limits: Limits,
}

impl Options {
    /// The options of a plugin process: its environment without Formwork's variables, and the host's directory from `PWD`.
    pub(crate) fn of_this_process(limits: Limits) -> Self {
        let is_passed = |(name, _): &(OsString, OsString)| !name.as_encoded_bytes().starts_with(b"FORMWORK_");
        let withheld = std::env::var("FORMWORK_PLUGIN_WITHHELD").unwrap_or_default();
        Self {
            withheld: withheld.split_whitespace().map(str::to_owned).collect(),
            environment: std::env::vars_os().filter(is_passed).collect(),
            directory: std::env::var_os("PWD").map(PathBuf::from),
            sandbox: None,
            limits,
        }
    }
}

/// The limits that an operator can set as the plugin's `settings` in `plugins.json`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub struct Limits {
    /// How long a provider may take to start.
    pub start_timeout_seconds: NonZeroU32,
    /// How long a read, plan, import or list may take once the provider has got it.
    pub call_timeout_seconds: NonZeroU32,
    /// How long a create, update or delete may take before the provider is told to stop. By default the provider decides.
    pub apply_timeout_seconds: Option<NonZeroU32>,
    /// How long an unused provider keeps running.
    pub idle_seconds: NonZeroU32,
    /// How long a provider process gets new work before another is started, which logs in again. An operation keeps its own.
    pub renew_seconds: NonZeroU32,
    /// How many processes the provider has, unless operations and requests are using more. By default only a server has a cap.
    pub max_processes: Option<NonZeroU16>,
    /// How many changes one provider process applies at once, and how many other calls it gets at once. Below this,
    /// the host adapts to the service.
    pub parallelism: NonZeroU16,
}

impl Default for Limits {
    fn default() -> Self {
        let seconds = |count| NonZeroU32::new(count).unwrap_or(NonZeroU32::MIN);
        Self {
            start_timeout_seconds: seconds(60),
            call_timeout_seconds: seconds(300),
            apply_timeout_seconds: None,
            idle_seconds: seconds(300),
            renew_seconds: seconds(300),
            max_processes: None,
            parallelism: default_parallelism(),
        }
    }
}

impl Limits {
    pub(crate) fn process_cap(&self) -> usize {
        process_cap(self.max_processes, PROCESSES_OF_PROVIDER)
    }

    /// The time limit of a call other than an apply.
    pub(crate) fn call(&self) -> Duration {
        duration(self.call_timeout_seconds).min(LONGEST_CALL)
    }

    /// The limit of a call that the host is told. It is also how long a user must wait before deciding about an unknown create.
    pub(crate) fn announced_call(&self) -> Duration {
        self.call().max(DEFAULT_CALL_TIMEOUT)
    }

    /// The time limit of a create, update or delete.
    pub(crate) fn change(&self) -> Duration {
        self.apply_timeout_seconds.map_or(LONGEST_CHANGE, duration).min(LONGEST_CHANGE)
    }
}

/// The limits that an operator can set as the `settings` of the plugin that runs modules.
#[derive(Clone, Copy, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct ModuleLimits {
    /// How long a module's read or plan may take.
    pub(crate) call_timeout_seconds: Option<NonZeroU32>,
    /// How many providers' processes the reads and plans have, unless they are using more.
    max_processes: Option<NonZeroU16>,
}

impl ModuleLimits {
    pub(crate) fn process_cap(self) -> usize {
        process_cap(self.max_processes, PROCESSES_OF_MODULES)
    }
}

/// Whether a server runs this plugin, and not a single command.
pub(crate) fn is_on_server() -> bool {
    static IS_SET: LazyLock<bool> = LazyLock::new(|| std::env::var_os(ON_SERVER).is_some());
    *IS_SET
}

/// A command has no cap by default: it would start and log in to the same providers again for each of its phases.
fn process_cap(setting: Option<NonZeroU16>, on_server: usize) -> usize {
    match setting {
        Some(count) => count.get().into(),
        None if is_on_server() => on_server,
        None => usize::MAX,
    }
}

/// As many calls as the host makes at most, unless the provider could not open their connections.
fn default_parallelism() -> NonZeroU16 {
    let open_files = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    let calls = u16::try_from(open_files / 4).unwrap_or(u16::MAX).clamp(10, 256);
    NonZeroU16::new(calls).unwrap_or(NonZeroU16::MIN)
}

pub(crate) fn duration(seconds: NonZeroU32) -> Duration {
    Duration::from_secs(seconds.get().into())
}
