//! The providers of a run, as the program sees them: sockets of this process, named in `TF_REATTACH_PROVIDERS`.
//!
//! On its own, the program starts each provider up to three times in a run, and decodes its whole schema. The proxy answers
//! with the part of a stored schema that the run needs, and passes the other calls to a running provider.
//!
//! **Architecture invariant:** a process serves several runs only if they belong to one operation, or are observations of one
//! request and project, and give it the same configuration, variables and working directory. In an operation, a run of
//! sent code or of a root has processes of its own.

mod attachment;
mod peers;
mod processes;
mod schemas;
#[cfg(test)]
mod tests;
mod upstreams;
mod versions;

pub(super) use processes::Lifetime;
pub(super) use schemas::Schemas;

use super::root::{NeededProvider, Root};
use super::sent::SentCode;
use super::{caller, workspace};
use crate::confinement;
use crate::failure::Failure;
use crate::naming::WORKING_DIRECTORY_KEY;
use crate::provider::caller::{Caller, CommonDirectory, END_POLL_INTERVAL, HostOperation};
use crate::provider::pool::digest;
use crate::provider::writers::{HeldLock, WriteLock};
use crate::provider::{Launch, SocketDirectory};
use crate::wire::Protocol;
use attachment::Route;
use formwork_core_model::reserved::REQUEST;
use formwork_model::{Json, OperationId, ProjectId, Secret};
use formwork_plugin::CallContext;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use peers::Peers;
use processes::Processes;
use serde_json::{Map, json};
use std::collections::{BTreeSet, HashMap};
use std::ffi::OsString;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use tokio::net::UnixListener;
use tokio::task::JoinSet;
use upstreams::Upstreams;

/// The runs with which a run may share its providers.
#[derive(Clone)]
pub(super) enum Sharing {
    /// None.
    Alone,
    /// The other runs of an operation, and its plain resources. They rely on one login, and on the locks in one process.
    Operation(OperationId),
    /// The other observations of a request. The next logs in again, since a profile or a context may have been switched.
    Request { project: ProjectId, request: u64 },
}

impl Sharing {
    /// The sharing for a call of the host: within its operation, or else with the runs of the same request.
    pub(super) fn from_context(context: &CallContext, config: &Secret<Json>) -> Self {
        if let Some(operation) = &context.operation {
            return Self::Operation(operation.clone());
        }
        let request = config.expose()[REQUEST].as_u64().unwrap_or_default();
        Self::Request { project: context.project.clone(), request }
    }

    /// The sharing for an apply or a destroy, which never gets the processes of observations.
    pub(super) fn of_change(context: &CallContext) -> Self {
        context.operation.clone().map_or(Self::Alone, Self::Operation)
    }

    /// The operation, if there is one. `directory` is the plugin's own.
    fn operation(&self, directory: &Path) -> Option<HostOperation> {
        let Self::Operation(id) = self else { return None };
        Some(CommonDirectory::above(directory).operation(id.clone()))
    }

    /// The caller for whom a target's scope is asked.
    pub(super) fn caller(&self, directory: &Path) -> Caller {
        self.operation(directory).map_or_default(Caller::of_operation)
    }
}

type ProcessesByOperation = Mutex<HashMap<OperationId, Arc<Processes>>>;

/// The source of proxies, with the processes that they share.
pub(super) struct Proxies {
    lifetime: Lifetime,
    max_processes: usize,
    /// The processes of observations.
    shared: Mutex<Option<Arc<Processes>>>,
    of_operations: Arc<ProcessesByOperation>,
}

/// The providers of one run. It stops listening when it is dropped.
pub(super) struct Proxy {
    /// The way to each provider, by its address.
    entries: Map<String, Json>,
    /// Whether it serves code that was sent.
    is_strict: bool,
    processes: Arc<Processes>,
    /// The runs that have the same processes.
    sharing: Sharing,
    upstreams: Vec<Arc<Upstreams>>,
    has_failed: Arc<AtomicBool>,
    _listeners: JoinSet<()>,
    pub(super) sockets: SocketDirectory,
    pub(super) peers: Arc<Peers>,
}

/// The directory with the records of sockets, in this plugin's own or in a bridge's.
pub(super) fn records(directory: &Path) -> PathBuf {
    directory.join("processes")
}

impl Proxies {
    pub(super) fn new(lifetime: Lifetime, max_processes: usize) -> Self {
        Self { lifetime, max_processes, shared: Mutex::default(), of_operations: Arc::default() }
    }

    /// A proxy for a run; `None` if the program has to start the providers itself. `directory` is the plugin's own.
    pub(super) fn open<'a>(
        &'a self,
        root: &'a Root,
        sharing: &'a Sharing,
        directory: &'a Path,
    ) -> BoxFuture<'a, Option<Proxy>> {
        Box::pin(async move {
            if root.providers.is_empty() {
                return None;
            }
            // The program skips this check for a provider that it does not start, so it is left to report a mismatch.
            if root.checks_versions && !versions::are_met(root) {
                tracing::info!(
                    "a module's run starts its own providers: their versions may not meet its constraints"
                );
                return None;
            }
            let opened = self.try_open(root, sharing, directory).await;
            opened
                .inspect_err(|failure| tracing::info!("a module's run starts its own providers: {failure}"))
                .ok()
        })
    }

    /// Opens a socket for each provider of the run, and starts serving it.
    async fn try_open(&self, root: &Root, sharing: &Sharing, directory: &Path) -> Result<Proxy, Failure> {
        let unusable = |error: std::io::Error| Failure::Unavailable(error.to_string());
        let operation = sharing.operation(directory);
        // Sent code has other rights. A root has its own directory, so no other run could use the processes that it left.
        let is_apart = operation.is_some() && (root.sent.is_some() || root.as_is.is_some());
        let sharing = if is_apart { Sharing::Alone } else { sharing.clone() };
        let processes = self.processes(&sharing, directory).map_err(unusable)?;
        let records = records(directory);
        let sockets = SocketDirectory::create(Some(&records)).map_err(unusable)?;
        let has_failed = Arc::new(AtomicBool::new(false));
        let mut all_upstreams = Vec::new();
        let words = root.words();
        let peers = Arc::new(Peers::default());
        let mut listeners = JoinSet::new();
        let mut entries = Map::new();
        for (index, needed) in root.providers.iter().enumerate() {
            let installed = &needed.provider.installed;
            let mut environment = variables(&root.providers, root.sent.as_deref());
            environment.extend(caller::for_provider(root, needed, &environment));
            let launch = Launch {
                environment,
                sandbox: root.sandbox(),
                directory: Some(needed.directory.clone()),
                records: Some(records.clone()),
                process_group: Some(processes.group),
                ..Launch::new(installed.binary(), installed.settings.provider_name())
            };
            // The stored schema must not depend on a run's other providers, on its caller's shell, or on code that was sent.
            let alone = Launch {
                environment: variables(std::slice::from_ref(needed), None),
                sandbox: confinement::sandbox(),
                directory: if root.sent.is_some() { None } else { launch.directory.clone() },
                ..launch.clone()
            };
            let load = || Schemas::load(directory, &installed.settings, &alone);
            let schemas = needed.provider.schemas.get_or_try_init(load).await?.narrowed(&words)?;
            let socket = sockets.path().join(index.to_string());
            let listener = UnixListener::bind(&socket).map_err(unusable)?;
            // With `Test`, the program never shuts the provider down or kills the process.
            let entry = json!({
                "Protocol": "grpc",
                "ProtocolVersion": if schemas.protocol() == Protocol::V5 { 5 } else { 6 },
                "Test": true,
                "Addr": { "Network": "unix", "String": socket.to_string_lossy() },
            });
            entries.insert(needed.address.clone(), entry);
            let may_borrow = !is_apart
                && !needed.provider.is_bare()
                && has_only_own_variables(needed, root)
                && is_in_declared_checkout(needed);
            let upstreams = Arc::new(Upstreams::new(needed, operation.clone(), may_borrow, root.parallelism));
            all_upstreams.push(Arc::clone(&upstreams));
            let route = Route {
                processes: Arc::clone(&processes),
                family: family(&sharing, root, needed, &launch),
                // The first of a root's configurations gets the process that has validated them.
                sole_configuration: if root.as_is.is_some() {
                    Some("root".to_owned())
                } else {
                    needed.sole_configuration()
                },
                may_have_several: root.as_is.is_some() || needed.sole_configuration().is_none(),
                capabilities: installed.index.capabilities,
                has_failed: Arc::clone(&has_failed),
                recorder: root.recorder.clone(),
                provider: needed.provider.short(),
                upstreams,
                launch,
                schemas,
            };
            listeners.spawn(Arc::new(route).listen(listener, Arc::clone(&peers)));
        }
        Ok(Proxy {
            entries,
            is_strict: root.sent.is_some(),
            processes,
            sharing,
            upstreams: all_upstreams,
            has_failed,
            _listeners: listeners,
            sockets,
            peers,
        })
    }

    /// The set of processes for a run.
    fn processes(&self, sharing: &Sharing, directory: &Path) -> std::io::Result<Arc<Processes>> {
        if matches!(sharing, Sharing::Alone) {
            return Processes::new(Lifetime::UNLIMITED, usize::MAX);
        }
        if let Some(operation) = sharing.operation(directory) {
            return self.processes_of(operation);
        }
        let mut shared = self.shared.lock();
        if let Some(processes) = &*shared {
            return Ok(Arc::clone(processes));
        }
        let processes = Processes::new(self.lifetime, self.max_processes)?;
        *shared = Some(Arc::clone(&processes));
        Ok(processes)
    }

    /// The processes of an operation, which stay until it ends.
    fn processes_of(&self, operation: HostOperation) -> std::io::Result<Arc<Processes>> {
        let mut all = self.of_operations.lock();
        if let Some(processes) = all.get(&operation.id) {
            return Ok(Arc::clone(processes));
        }
        let processes = Processes::new(Lifetime::UNLIMITED, usize::MAX)?;
        all.insert(operation.id.clone(), Arc::clone(&processes));
        tokio::spawn(end_after(operation, Arc::downgrade(&self.of_operations)));
        Ok(processes)
    }

    /// Gives later observations new processes, since a provider may have cached objects that another process has changed. The old
    /// ones end with their last run.
    pub(super) fn renew(&self) {
        *self.shared.lock() = None;
    }

    pub(super) async fn shut_down(&self) {
        let mut all: Vec<_> = std::mem::take(&mut *self.of_operations.lock()).into_values().collect();
        all.extend(self.shared.lock().take());
        for processes in all {
            processes.shut_down().await;
        }
    }
}

impl Proxy {
    /// The value of `TF_REATTACH_PROVIDERS` for a program in a process group.
    pub(super) fn reattach(&self, group: i32) -> String {
        // The program takes a provider for dead if it cannot send it the signal 0. A confined one can signal only itself,
        // and its id is not known yet, so it is given its group.
        let id = if confinement::policy().is_some() { -i64::from(group) } else { std::process::id().into() };
        let mut entries = self.entries.clone();
        for entry in entries.values_mut() {
            entry["Pid"] = id.into();
        }
        Json::Object(entries).to_string()
    }

    /// Whether a call went unanswered, because its provider did not start or has died.
    pub(super) fn has_failed(&self) -> bool {
        self.has_failed.load(Ordering::SeqCst)
    }

    /// Waits until no change of the run can go on, and ends its own providers. After sent code, or a run that was not
    /// orderly, all that the providers have started ends with them.
    pub(super) async fn close(self, is_orderly: bool) {
        if !is_orderly || self.is_strict {
            self.processes.end_with_group();
        }
        if matches!(self.sharing, Sharing::Alone) {
            self.processes.shut_down().await;
        }
        Upstreams::end_all(&self.upstreams).await;
    }
}

/// Ends an operation's processes once it has ended, and its runs have too.
async fn end_after(operation: HostOperation, all: Weak<ProcessesByOperation>) {
    let ended = loop {
        tokio::time::sleep(END_POLL_INTERVAL).await;
        let Some(shared) = all.upgrade() else { return };
        let mut all = shared.lock();
        let is_used = all.get(&operation.id).is_some_and(|processes| Arc::strong_count(processes) > 1);
        if !is_used && !operation.is_running() {
            break all.remove(&operation.id);
        }
    };
    if let Some(processes) = ended {
        processes.shut_down().await;
    }
}

/// Waits until no other process of the operation writes at a run's targets. A run without a proxy holds these locks from
/// start to end, since its writes cannot be seen.
pub(super) async fn lock_targets(
    root: &Root,
    sharing: &Sharing,
    directory: &Path,
) -> Result<Vec<HeldLock>, Failure> {
    let Some(operation) = sharing.operation(directory) else { return Ok(Vec::new()) };
    // Only the program knows the settings in the code's own `provider` blocks.
    let has_own_settings = root.as_is.is_some()
        || root.module.as_ref().is_some_and(|module| module.mentions(&["provider \"", "\"provider\""]));
    let mut wanted = BTreeSet::new();
    for needed in root.providers.iter().filter(|needed| !needed.provider.is_bare()) {
        let address = &needed.provider.installed.settings.address;
        if has_own_settings {
            wanted.insert(WriteLock::of_provider(&operation, address));
        } else {
            for target in needed.targets.values() {
                wanted.insert(WriteLock::new(&operation, address, &target.encoded));
            }
        }
    }
    let mut held = Vec::new();
    for write_lock in wanted {
        held.push(write_lock.acquire().await?);
    }
    Ok(held)
}

/// Whether a run gives a provider no variable that its bridge does not. It also gets those of this plugin and of the run's
/// other providers, which may be other credentials.
fn has_only_own_variables(needed: &NeededProvider, root: &Root) -> bool {
    // Formwork sets these for the program, and macOS sets the last in each process.
    let harmless =
        ["CHECKPOINT_DISABLE", "GOGC", "TF_CLI_CONFIG_FILE", "TF_IN_AUTOMATION", "__CF_USER_TEXT_ENCODING"];
    variables(&root.providers, None).iter().all(|variable| {
        needed.provider.environment.contains(variable) || harmless.iter().any(|name| variable.0 == *name)
    })
}

/// Whether a provider runs in the checkout that its target names, as its bridge's process does. A saved plan may name another.
fn is_in_declared_checkout(needed: &NeededProvider) -> bool {
    let mut declared =
        needed.targets.values().filter_map(|target| target.declared.expose()[WORKING_DIRECTORY_KEY].as_str());
    declared.all(|directory| !directory.starts_with('/') || Path::new(directory) == needed.directory)
}

/// The variables that the program would pass to these providers. Its settings file is empty, and differs for each run.
fn variables(providers: &[NeededProvider], sent: Option<&SentCode>) -> Vec<(OsString, OsString)> {
    workspace::environment(providers, sent, Path::new("/dev/null"))
}

/// The digest of all that runs must have in common to share a process, apart from its configuration.
fn family(sharing: &Sharing, root: &Root, needed: &NeededProvider, launch: &Launch) -> [u8; 32] {
    let owner = match sharing {
        Sharing::Alone | Sharing::Operation(_) => String::new(),
        Sharing::Request { project, request } => format!("{request} {}", project.as_str()),
    };
    // A process stays in its directory when another takes the path, as a fresh checkout does.
    let inode = needed.directory.metadata().map_or_default(|found| found.ino()).to_le_bytes();
    let mut parts = vec![
        inode.as_slice(),
        owner.as_bytes(),
        launch.binary.as_os_str().as_encoded_bytes(),
        needed.directory.as_os_str().as_encoded_bytes(),
    ];
    // Sent code has a sandbox for each target and checksum.
    parts.extend(root.sent.as_ref().map(|sent| sent.copy.as_os_str().as_encoded_bytes()));
    for (name, value) in &launch.environment {
        parts.extend([name.as_encoded_bytes(), value.as_encoded_bytes()]);
    }
    digest(&parts)
}
