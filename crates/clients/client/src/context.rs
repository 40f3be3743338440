//! The link between the library and the program that uses it: the program's choices, and the events that it receives.

use crate::error::{LoadError, Overrun, ProjectError, SessionError};
use crate::locked_providers::versions_near;
use crate::named_state::NamedState;
use crate::project_file::{Project, nearest_project};
use formwork_api::PluginSchema;
use formwork_config::{DataDir, EvalLimits, LogLevel};
use formwork_core_model::{Diagnostics, SourceMap};
use formwork_forma::Expander;
use formwork_plugin_host::BuiltInPlugins;
use parking_lot::Mutex;
use pkl_project::PackageId;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::sync::Arc;

pub use formwork_control::RollbackDelete;

/// Reads a variable file of a root module; `None` if Terraform reads it itself.
type ReadRootValues =
    fn(&Context, &Path) -> Result<Option<serde_json::Map<String, serde_json::Value>>, LoadError>;

/// The result of a large asynchronous function. The box keeps its code in this crate, so it is compiled only once.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// Creates the expander for one forma, given its project's directory and the command that evaluates it.
pub type NewExpander = fn(&Context, &Path, &str) -> Arc<dyn Expander>;

/// Installs a local module as its files are now, given its project's directory and its name there. Returns its checksum.
pub type InstallEdited = fn(&Path, &str) -> Result<String, Box<dyn std::error::Error + Send + Sync>>;

/// The choices of the calling program. All other configuration comes from the process's environment.
///
/// A context and its clones share a CI job's login and the schemas that they download. A program that runs for long should
/// therefore create a new context for each task.
#[derive(Clone)]
pub struct Context {
    /// The profile to connect with. `None` leaves the choice to the environment and the configuration file.
    pub profile: Option<String>,
    /// The project that the program works in, which may name the state and variable files. If it could not be
    /// [selected](Project::select), every call that depends on it fails with that error.
    pub project: Result<Option<Arc<Project>>, ProjectError>,
    /// The file or directory that the program works on. The lock file of its Pkl project chooses the versions of
    /// providers; without one, that of the working directory's does.
    pub subject: Option<PathBuf>,
    /// The versions of providers that are used in place of the locked ones, by the names of their plugins.
    pub provider_overrides: BTreeMap<String, String>,
    /// The limits for evaluating a forma. They override those of the environment and the project.
    pub eval_limits: EvalLimits,
    /// The limits on what evaluations may reach, if they must be harmless.
    pub confinement: Option<crate::confinement::Confinement>,
    /// Whether Terraform modules may get this process's environment variables. An editor withholds them.
    pub shares_variables: bool,
    /// Lists the plugins that are compiled into the program, with the directories for their files.
    pub built_in: fn(&DataDir) -> BuiltInPlugins,
    /// Creates the expander for the sources of a forma. Without one, a forma with a source is an error.
    pub sources: Option<NewExpander>,
    /// The files of the web console, which an agent serves.
    pub console: Option<formwork_server::ConsoleFiles>,
    /// Writes a stack as a Terraform configuration, for a server in this process.
    pub exporter: Option<formwork_server::Exporter>,
    /// Writes a plan in Terraform's format, for a server in this process.
    pub plan_exporter: Option<formwork_server::PlanExporter>,
    /// Checks the modules that callers send to a server in this process. Without it, the server takes none.
    pub check_package: Option<formwork_control::CheckPackage>,
    /// Installs an edited local module. Without it, such a module is an error.
    pub install_edited: Option<InstallEdited>,
    /// Packages a Terraform root module. Without it, a forma with one is an error.
    pub describe_root: Option<crate::roots::DescribeRoot>,
    /// The values of the ephemeral variables of root modules, which its sessions send with their requests.
    pub ephemeral: crate::ephemeral::SuppliedValues,
    /// The variables of the forma that is being evaluated, for its root modules.
    pub(crate) given: crate::roots::GivenVariables,
    /// Reads their files. A forma's evaluator sets it, since a file in Pkl needs another such evaluator.
    pub(crate) read_root_values: Option<ReadRootValues>,
    pub(crate) observer: Arc<dyn Observer>,
    /// The complete schemas that were downloaded, by plugin and requested version. One is often needed twice, and a
    /// provider's is large.
    pub(crate) downloaded: Arc<Mutex<BTreeMap<String, Arc<PluginSchema>>>>,
    /// The logins that a CI job's token was exchanged for.
    pub(crate) job_logins: crate::job_logins::JobLogins,
    /// The variables that came through pipes.
    pub(crate) pipes: crate::pipes::Pipes,
    /// The source of the answers to lookups.
    pub(crate) lookups: crate::lookups::Lookups,
}

impl Context {
    /// Creates a context with no profile, no project, no limits of its own and no built-in plugins.
    pub fn new(observer: Arc<dyn Observer>) -> Self {
        Self {
            profile: None,
            project: Ok(None),
            subject: None,
            provider_overrides: BTreeMap::new(),
            eval_limits: EvalLimits::default(),
            confinement: None,
            shares_variables: true,
            built_in: |_| BuiltInPlugins::default(),
            sources: None,
            console: None,
            exporter: None,
            plan_exporter: None,
            check_package: None,
            install_edited: None,
            describe_root: None,
            ephemeral: crate::ephemeral::SuppliedValues::default(),
            given: crate::roots::GivenVariables::default(),
            read_root_values: None,
            observer,
            downloaded: Arc::default(),
            job_logins: crate::job_logins::JobLogins::default(),
            pipes: crate::pipes::Pipes::default(),
            lookups: crate::lookups::Lookups::default(),
        }
    }

    /// The same context, in which formae get these answers to their lookups.
    #[must_use]
    pub fn with_lookups(self, lookups: &crate::lookups::Lookups) -> Self {
        Self { lookups: lookups.clone(), ..self }
    }

    /// The same context, whose events go to another observer.
    #[must_use]
    pub fn with_observer(self, observer: Arc<dyn Observer>) -> Self {
        Self { observer, ..self }
    }

    /// The project that the program works in, if any.
    ///
    /// # Errors
    /// It could not be selected.
    pub fn project(&self) -> Result<Option<&Project>, ProjectError> {
        self.project.as_ref().map(Option::as_deref).map_err(Clone::clone)
    }

    /// The versions of providers that the program's requests ask for, by the names of their plugins. A lock file that
    /// cannot be read names none; evaluating a forma reports it.
    pub fn provider_versions(&self) -> BTreeMap<String, String> {
        let mut versions = self.pkl_project().and_then(|root| versions_near(&root)).unwrap_or_default();
        versions.extend(self.provider_overrides.clone());
        versions
    }

    /// The directory of the subject's Pkl project, or else of the working directory's.
    pub fn pkl_project(&self) -> Option<PathBuf> {
        let of_subject = self.subject.as_ref().and_then(|path| nearest_project(&path.canonicalize().ok()?));
        of_subject.or_else(|| nearest_project(&std::env::current_dir().ok()?))
    }

    /// The same context with the project of a directory, if that is one below its own, in the same environment.
    #[must_use]
    pub fn of_project_at(self, directory: &Path) -> Self {
        match self.project().ok().flatten().map(|own| own.inner(directory)) {
            Some(Ok(Some(inner))) => Self { project: Ok(Some(Arc::new(inner))), ..self },
            _ => self,
        }
    }

    /// The name of the selected environment.
    pub fn environment(&self) -> Option<&str> {
        self.project().ok()??.environment()
    }

    /// The variable files of the selected environment, followed by these, which override them.
    pub fn var_files(&self, given: &[PathBuf]) -> Vec<PathBuf> {
        [self.project().ok().flatten().map_or(&[][..], Project::var_files), given].concat()
    }

    /// Whether evaluations are previews, which must neither write to a project nor ask a server.
    pub(crate) fn is_preview(&self) -> bool {
        self.confinement.as_ref().is_some_and(|confinement| confinement.is_preview)
    }

    /// Passes a notice to the program's observer.
    pub(crate) fn notify(&self, notice: Notice<'_>) {
        self.observer.notice(notice);
    }
}

/// The receiver of events that occur while a call is running. Its methods may be called on any thread.
pub trait Observer: Send + Sync {
    /// Receives information for the user. The call that caused it continues afterwards.
    fn notice(&self, notice: Notice<'_>);

    /// Receives the configured log level when this process is about to serve a data directory. The library logs
    /// through `tracing`, and installs no subscriber.
    fn start_logging(&self, _level: LogLevel) {}

    /// Is called at most once for an evaluation that is far past a limit and cannot be interrupted, such as one that is
    /// blocked in a read. Only ending the process stops it. If this returns, the evaluation continues unwatched.
    fn overrun(&self, _overrun: Overrun) {}

    /// Decides about the last [`Notice::PendingRollback`] or [`Notice::PendingRestore`]. It may block to ask the user.
    fn decide_rollback(&self) -> RollbackChoice {
        RollbackChoice::Postpone
    }

    /// Whether the command is a confirmed apply that asks for a restore if it fails, and so also for an interrupted one.
    fn confirms_restore(&self) -> bool {
        false
    }
}

/// The fate of the objects that an interrupted operation's rollback would delete.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RollbackChoice {
    /// The rollback deletes them.
    Delete,
    /// The operation ends, and they stay in the state.
    Keep,
    /// The operation stays interrupted, for a later command to decide.
    Postpone,
}

/// Information for the user that is not a call's result.
///
/// Strings may come from files and servers, so they must be cleaned before they are written to a terminal.
#[derive(Clone, Copy, Debug)]
pub enum Notice<'a> {
    /// This process has taken over the interrupted operation with this id.
    Recovering(&'a str),
    /// A step of that operation has to wait. The sentence says for what, and until when.
    Waiting(&'a str),
    /// The recovered operation with this id has ended.
    Recovered(&'a str),
    /// A recovered operation has ended without doing all that it planned.
    RecoveredAsFailed {
        /// Its id.
        operation: &'a str,
        /// The message of its failure.
        reason: &'a str,
    },
    /// An interrupted operation is not resumed, for this reason.
    LeftInterrupted(&'a SessionError),
    /// An interrupted operation is due to roll back.
    PendingRollback {
        /// Its id.
        operation: &'a str,
        /// The objects that the rollback would delete.
        deletes: &'a [RollbackDelete],
    },
    /// The restore of a failed apply was interrupted.
    PendingRestore {
        /// The apply's id.
        apply: &'a str,
        /// The objects that the restore would delete.
        deletes: &'a [RollbackDelete],
    },
    /// This process starts the restore of the failed apply with this id.
    Restoring(&'a str),
    /// An interrupted restore has ended.
    Restored(&'a formwork_control::RestoreReport),
    /// This process has taken over the interrupted operation with this id, only to end it as canceled.
    Settling(&'a str),
    /// The session cannot end yet, because this process is still running an operation.
    StillRunning,
    /// The runtime of deployed agents has paused work. The sentence says which.
    AgentsPaused(&'a str),
    /// A data directory that was used with PostgreSQL is being used with SQLite.
    SqliteAfterPostgres {
        /// The SQLite file.
        ledger: &'a Path,
        /// The file that records the earlier use.
        marker: &'a Path,
    },
    /// A variable or a profile overrides the state that the project names.
    StateOverridden {
        /// The project's state.
        state: &'a NamedState,
        /// The address that is used instead; `None` for a file of this machine.
        used: Option<&'a str>,
    },
    /// A file is checked without the project's state, for this reason.
    WithoutState(&'a str),
    /// A sentence on how the project's lock relates to a plugin that is installed, or that the server runs.
    LockedPlugin(&'a str),
    /// The data directory's admin token had been revoked. This file now has a new one.
    AdminTokenRenewed(&'a Path),
    /// The data directory has a new admin token, so the earlier one with this id was revoked.
    AdminTokenRevoked(&'a str),
    /// The output of Pkl's `trace`.
    Trace(&'a str),
    /// The built-in package is used in place of the local dependency with this name.
    MirroredDependency(&'a str),
    /// The built-in package is used in place of this one. It is reported only if the options are `verbose`.
    MirroredPackage(&'a PackageId),
    /// This file in the package cache was damaged, and has been downloaded again.
    DamagedPackage(&'a Path),
    /// The warnings about a forma that was evaluated successfully.
    Warnings {
        /// The warnings.
        diagnostics: &'a Diagnostics,
        /// The files that they refer to, with secrets masked.
        map: &'a SourceMap,
    },
    /// A variable in a variable file has no effect.
    IgnoredVariable {
        /// Its name.
        name: &'a str,
        /// The file that sets it.
        file: &'a Path,
        /// The reason, as a clause.
        reason: &'a str,
        /// A similar name that is declared.
        near: Option<&'a str>,
    },
    /// This variable file is empty, or has only comments.
    EmptyVariables(&'a Path),
    /// A value in a `.env` variable file may not be what its author meant. The sentence names its line.
    SuspectVariable(&'a str),
}
