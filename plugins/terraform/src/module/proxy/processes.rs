//! The providers' processes behind proxies. Each is configured once, and later runs get the same answer.

use crate::calls::Target;
use crate::failure::Failure;
use crate::module::runner::LONGEST_CALL;
use crate::module::watchdog::Watchdog;
use crate::provider::pool::{Key, Pool, PoolLimits};
use crate::provider::{Launch, Process};
use crate::schema::Capabilities;
use crate::wire::Method;
use crate::wire::messages::{Diagnostic, DiagnosticsResponse};
use parking_lot::Mutex;
use prost::Message as _;
use prost::bytes::Bytes;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::RwLock;
use tonic::Status;

/// The times after which a process gets no new runs.
#[derive(Clone, Copy)]
pub(in crate::module) struct Lifetime {
    /// The time without a run.
    pub(super) idle: Duration,
    /// The time since its start.
    pub(super) longest: Duration,
}

/// Enough to bridge the runs of one command. Providers expect to live for one plan, and cache logins and lookups that long.
impl Default for Lifetime {
    fn default() -> Self {
        Self { idle: Duration::from_secs(5), longest: Duration::from_secs(60) }
    }
}

impl Lifetime {
    /// For processes that end with their run or their operation.
    pub(super) const UNLIMITED: Self = Self { idle: Duration::MAX, longest: Duration::MAX };
}

/// The state of a process's one configuration.
#[derive(Default)]
pub(super) enum Login {
    #[default]
    Unsent,
    /// The run that sent it ended first, or the provider did.
    Unanswered,
    Answered {
        request: Bytes,
        response: Bytes,
    },
}

/// A process with its configuration.
pub(super) struct RunningProvider {
    pub(super) process: Arc<Process>,
    /// Calls that need no configuration hold it for reading: providers do not expect one while they are being configured.
    pub(super) login: Arc<RwLock<Login>>,
}

/// The login of a process that may have ended.
struct ProcessLogin {
    process: Weak<Process>,
    login: Arc<RwLock<Login>>,
}

/// A set of processes. They are killed when it is dropped, or when the plugin dies.
pub(super) struct Processes {
    pool: Pool,
    logins: Mutex<Vec<ProcessLogin>>,
    watchdog: Mutex<Option<Watchdog>>,
    /// Whether the processes that they have started end with them.
    ends_group: AtomicBool,
    /// The process group to start them in.
    pub(super) group: i32,
}

impl Processes {
    pub(super) fn new(lifetime: Lifetime, max_processes: usize) -> std::io::Result<Arc<Self>> {
        let watchdog = Watchdog::start()?;
        Ok(Arc::new(Self {
            pool: Pool::new(PoolLimits { idle: lifetime.idle, renew_after: lifetime.longest, max_processes }),
            ends_group: AtomicBool::new(false),
            logins: Mutex::default(),
            group: watchdog.group,
            watchdog: Mutex::new(Some(watchdog)),
        }))
    }

    /// The process with a key, which is started if necessary.
    pub(super) async fn get(
        &self,
        key: Key,
        launch: &Launch,
        capabilities: Capabilities,
    ) -> Result<RunningProvider, Failure> {
        let start = || {
            let launch = launch.clone();
            async move { Target::start_process(&launch, capabilities, LONGEST_CALL).await.map(Arc::new) }
        };
        let process = self.pool.get(key, start).await?;
        let mut logins = self.logins.lock();
        logins.retain(|known| known.process.strong_count() > 0);
        if let Some(known) = logins.iter().find(|known| known.process.as_ptr() == Arc::as_ptr(&process)) {
            return Ok(RunningProvider { process, login: Arc::clone(&known.login) });
        }
        let login: Arc<RwLock<Login>> = Arc::default();
        logins.push(ProcessLogin { process: Arc::downgrade(&process), login: Arc::clone(&login) });
        Ok(RunningProvider { process, login })
    }

    /// Makes the shutdown kill the processes that they have started, which otherwise may go on.
    pub(super) fn end_with_group(&self) {
        self.ends_group.store(true, Ordering::SeqCst);
    }

    /// Ends the processes.
    pub(super) async fn shut_down(&self) {
        if self.ends_group.load(Ordering::SeqCst) {
            return self.kill().await;
        }
        self.pool.shut_down().await;
        let watchdog = self.watchdog.lock().take();
        if let Some(watchdog) = watchdog {
            watchdog.release().await;
        }
    }

    /// Kills the processes, and those that they started.
    async fn kill(&self) {
        let watchdog = self.watchdog.lock().take();
        if let Some(watchdog) = watchdog {
            watchdog.kill().await;
        }
        self.pool.shut_down().await;
    }
}

impl RunningProvider {
    /// The provider's response to a configuration; `None` if the process has another.
    pub(super) async fn configure(&self, wanted: &Bytes) -> Result<Option<Bytes>, Status> {
        let mut login = self.login.write().await;
        match &*login {
            Login::Unsent => {}
            Login::Unanswered => {
                self.process.retire();
                return Err(Status::unavailable("the provider did not answer its configuration"));
            }
            Login::Answered { request, response } => return Ok((request == wanted).then(|| response.clone())),
        }
        *login = Login::Unanswered;
        let path = Method::Configure.path(self.process.protocol());
        let exchanged = self.process.connection().exchange(&path, wanted.clone()).await;
        let response = exchanged.inspect_err(|_| self.process.retire())?;
        let decoded = DiagnosticsResponse::decode(response.clone());
        let is_accepted = decoded.is_ok_and(|decoded| !decoded.diagnostics.iter().any(Diagnostic::is_error));
        if !is_accepted {
            // The next run logs in again.
            self.process.retire();
        }
        *login = Login::Answered { request: wanted.clone(), response: response.clone() };
        Ok(Some(response))
    }
}
