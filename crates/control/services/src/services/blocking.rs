//! Runs CPU-heavy work, such as parsing a template, without blocking other requests. A [`BlockingPool`] runs at most
//! one job per processor.

use crate::error::ControlError;
use formwork_core_model::ErrorCode;
use formwork_engine::versions::VersionChoice;
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::sync::{Semaphore, oneshot};

/// Limits how many CPU-heavy jobs run at once.
#[derive(Debug)]
pub struct BlockingPool(Semaphore);

impl Default for BlockingPool {
    fn default() -> Self {
        Self(Semaphore::new(std::thread::available_parallelism().map_or(1, usize::from)))
    }
}

impl BlockingPool {
    /// Waits for a free slot, then runs `work` without blocking other tasks.
    pub async fn run<T>(&self, work: impl FnOnce() -> T) -> T {
        let _place = self.0.acquire().await;
        match Handle::current().runtime_flavor() {
            RuntimeFlavor::MultiThread => tokio::task::block_in_place(work),
            // A single-threaded runtime serves one command, so there are no other requests to block.
            _ => work(),
        }
    }
}

/// Runs `work` on one of tokio's blocking threads.
///
/// # Errors
/// `INTERNAL_ERROR` if it panics or the runtime shuts down first.
pub async fn spawn<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, ControlError> {
    let (sender, receiver) = oneshot::channel();
    let versions = VersionChoice::current();
    spawn_boxed(Box::new(move || drop(sender.send(versions.enter(work))))).await?;
    receiver.await.map_err(|error| stopped(&error))
}

/// Not generic, so that tokio's task machinery is compiled once for all callers.
async fn spawn_boxed(work: Box<dyn FnOnce() + Send>) -> Result<(), ControlError> {
    tokio::task::spawn_blocking(work).await.map_err(|error| stopped(&error))
}

fn stopped(error: &dyn std::error::Error) -> ControlError {
    ControlError::new(ErrorCode::InternalError, error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::time::Duration;

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn others_are_answered_while_something_is_read() {
        let (ask, asked) = std::sync::mpsc::channel();
        let (answer, answered) = std::sync::mpsc::channel();
        let pool = tokio::spawn(async move {
            let ask_and_wait = move || {
                ask.send(()).expect("somebody listens");
                answered.recv_timeout(Duration::from_secs(120)).is_ok()
            };
            BlockingPool::default().run(ask_and_wait).await
        });
        asked.recv_timeout(Duration::from_secs(120)).expect("it began");
        tokio::spawn(async move { answer.send(()) });
        assert!(pool.await.expect("it ends"), "the only worker was held up");
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn no_more_is_read_at_once_than_there_are_processors() {
        let pool = Arc::new(BlockingPool(Semaphore::new(2)));
        let now = Arc::new(AtomicUsize::new(0));
        let most = Arc::new(AtomicUsize::new(0));
        let tasks: Vec<_> = (0..8)
            .map(|_| {
                let pool = pool.clone();
                let now = now.clone();
                let most = most.clone();
                tokio::spawn(async move {
                    let work = || {
                        most.fetch_max(now.fetch_add(1, Ordering::SeqCst) + 1, Ordering::SeqCst);
                        std::thread::sleep(Duration::from_millis(5));
                        now.fetch_sub(1, Ordering::SeqCst);
                    };
                    pool.run(work).await;
                })
            })
            .collect();
        for task in tasks {
            task.await.expect("it ends");
        }
        assert!((1..=2).contains(&most.load(Ordering::SeqCst)));
    }
}
