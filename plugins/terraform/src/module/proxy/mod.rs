//! The providers of a run, as the program sees them: sockets of this process, named in `TF_REATTACH_PROVIDERS`.
//!
//! On its own, the program starts each provider up to three times in a run, and decodes its whole schema. The proxy answers
//! with the part of a stored schema that the run needs, and passes the other calls to a running provider.
//!
//! **Architecture invariant:** a process serves several runs only if they are observations of one request and project, and give it
//! the same configuration, variables and working directory. A run of an operation has processes of its own.

mod attachment;
mod peers;
mod processes;
mod schemas;
#[cfg(test)]
mod tests;
mod versions;

pub(super) use processes::Lifetime;
pub(super) use schemas::Schemas;

use super::root::{NeededProvider, Root};
use super::sent::SentCode;
use super::workspace;
use crate::confinement;
use crate::failure::Failure;
use crate::provider::pool::lock;
use crate::provider::{Launch, SocketDirectory};
use crate::wire::Protocol;
use attachment::Route;
use formwork_core_model::reserved::REQUEST;
use formwork_model::{Json, ProjectId, Secret};
use formwork_plugin::CallContext;
use peers::Peers;
use processes::{Processes, digest};
use serde_json::{Map, json};
use std::ffi::OsString;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use tokio::net::UnixListener;
use tokio::task::JoinSet;

/// The runs with which a run may share its providers.
#[derive(Clone)]
pub(super) enum Sharing {
    /// None. A crash or a stop then hits no other run, and the provider has cached nothing from before an earlier step.
    Alone,
    /// The other observations of a request. The next logs in again, since a profile or a context may have been switched.
    Request { project: ProjectId, request: u64 },
}

impl Sharing {
    /// The sharing for a call of the host: none during an operation, otherwise with the runs of the same request.
    pub(super) fn of(context: &CallContext, config: &Secret<Json>) -> Self {
        if context.operation.is_some() {
            return Self::Alone;
        }
        let request = config.expose()[REQUEST].as_u64().unwrap_or_default();
        Self::Request { project: context.project.clone(), request }
    }
}

/// The source of proxies, with the processes that they share.
pub(super) struct Proxies {
    lifetime: Lifetime,
    shared: Mutex<Option<Arc<Processes>>>,
}

/// The providers of one run. It stops listening when it is dropped.
pub(super) struct Proxy {
    /// The way to each provider, by its address.
    entries: Map<String, Json>,
    /// Whether it serves code that was sent.
    is_strict: bool,
    /// The processes, unless they are shared.
    own: Option<Arc<Processes>>,
    has_failed: Arc<AtomicBool>,
    _listeners: JoinSet<()>,
    pub(super) sockets: SocketDirectory,
    pub(super) peers: Arc<Peers>,
}

/// The directory with the records of sockets, in the plugin's own.
pub(super) fn records(directory: &Path) -> PathBuf {
    directory.join("processes")
}

impl Proxies {
    pub(super) fn new(lifetime: Lifetime) -> Self {
        Self { lifetime, shared: Mutex::default() }
    }

    /// A proxy for a run; `None` if the program has to start the providers itself. `directory` is the plugin's own.
    pub(super) async fn open(&self, root: &Root, sharing: &Sharing, directory: &Path) -> Option<Proxy> {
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
    }

    /// Opens a socket for each provider of the run, and starts serving it.
    async fn try_open(&self, root: &Root, sharing: &Sharing, directory: &Path) -> Result<Proxy, Failure> {
        let unusable = |error: std::io::Error| Failure::Unavailable(error.to_string());
        let processes = self.processes(sharing).map_err(unusable)?;
        let records = records(directory);
        let sockets = SocketDirectory::create(Some(&records)).map_err(unusable)?;
        let has_failed = Arc::new(AtomicBool::new(false));
        let is_shared = matches!(sharing, Sharing::Request { .. });
        let words = root.words();
        let peers = Arc::new(Peers::default());
        let mut listeners = JoinSet::new();
        let mut entries = Map::new();
        for (index, needed) in root.providers.iter().enumerate() {
            let installed = &needed.provider.installed;
            let launch = Launch {
                environment: variables(&root.providers, root.sent.as_deref()),
                sandbox: root.sandbox(),
                directory: Some(needed.directory.clone()),
                records: Some(records.clone()),
                process_group: Some(processes.group),
                ..Launch::new(installed.binary(), installed.settings.provider_name())
            };
            // The stored schema must not depend on which other providers a run has, or on code that was sent.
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
            let route = Route {
                processes: Arc::clone(&processes),
                family: family(sharing, root, needed, &launch),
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
                is_shared,
                launch,
                schemas,
            };
            listeners.spawn(Arc::new(route).listen(listener, Arc::clone(&peers)));
        }
        Ok(Proxy {
            entries,
            is_strict: root.sent.is_some(),
            own: if is_shared { None } else { Some(processes) },
            has_failed,
            _listeners: listeners,
            sockets,
            peers,
        })
    }

    /// The set of processes for a run: a new one if it runs alone, otherwise the shared one.
    fn processes(&self, sharing: &Sharing) -> std::io::Result<Arc<Processes>> {
        if matches!(sharing, Sharing::Alone) {
            return Processes::new(self.lifetime);
        }
        let mut shared = lock(&self.shared);
        if let Some(processes) = &*shared {
            return Ok(Arc::clone(processes));
        }
        let processes = Processes::new(self.lifetime)?;
        *shared = Some(Arc::clone(&processes));
        Ok(processes)
    }

    /// Gives later runs new processes, since a provider may have cached objects that another process has changed. The old
    /// ones end with their last run.
    pub(super) fn renew(&self) {
        *lock(&self.shared) = None;
    }

    pub(super) async fn shut_down(&self) {
        let shared = lock(&self.shared).take();
        if let Some(processes) = shared {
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

    /// Ends the run's own providers. After sent code, or a run that was not orderly, all that they started ends too.
    pub(super) async fn close(self, is_orderly: bool) {
        match &self.own {
            Some(processes) if is_orderly && !self.is_strict => processes.shut_down().await,
            Some(processes) => processes.kill().await,
            None => {}
        }
    }
}

/// The variables that the program would pass to these providers. Its settings file is empty, and differs for each run.
fn variables(providers: &[NeededProvider], sent: Option<&SentCode>) -> Vec<(OsString, OsString)> {
    workspace::environment(providers, sent, Path::new("/dev/null"))
}

/// The digest of all that runs must have in common to share a process, apart from its configuration.
fn family(sharing: &Sharing, root: &Root, needed: &NeededProvider, launch: &Launch) -> [u8; 32] {
    let owner = match sharing {
        Sharing::Alone => String::new(),
        Sharing::Request { project, request } => format!("{request} {}", project.as_str()),
    };
    // A process stays in its directory when another takes the path, as a fresh checkout does.
    let inode = needed.directory.metadata().map(|found| found.ino()).unwrap_or_default().to_le_bytes();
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
