//! The providers' processes behind proxies.

use crate::calls::Target;
use crate::failure::Failure;
use crate::module::runner::LONGEST_CALL;
use crate::module::watchdog::Watchdog;
use crate::provider::pool::{Key, Pool, PoolLimits};
use crate::provider::{Launch, Process};
use crate::schema::Capabilities;
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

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

/// A set of processes. They are killed when it is dropped, or when the plugin dies.
pub(super) struct Processes {
    pool: Pool,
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
    ) -> Result<Arc<Process>, Failure> {
        let start = || {
            let launch = launch.clone();
            async move { Target::start_process(&launch, capabilities, LONGEST_CALL).await.map(Arc::new) }
        };
        self.pool.get(key, start).await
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
