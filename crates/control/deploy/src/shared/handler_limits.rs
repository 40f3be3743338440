//! Concurrency limits for calls to handlers and plugins from requests that deploy nothing, such as validate and
//! plan.
//!
//! A handler is an external server, so the calls of each caller and of all callers are limited, and so is the
//! number of waiting requests.

use formwork_core_model::{ActorId, ErrorCode};
use formwork_engine::Requester;
use formwork_services::error::ControlError;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::Arc;
use tokio::sync::Semaphore;

/// The maximum number of concurrent calls, in total and per caller.
const MAX_CALLS: usize = 32;
const MAX_CALLS_PER_CALLER: usize = 8;
/// The maximum number of concurrent batches of reads, in total and per caller. Each batch makes several calls.
const MAX_READ_BATCHES: usize = 8;
const MAX_READ_BATCHES_PER_CALLER: usize = 2;
/// The maximum number of requests per caller, including those that are waiting.
const MAX_REQUESTS_PER_CALLER: usize = 32;

/// The concurrency limits of all callers.
#[derive(Debug)]
pub(crate) struct HandlerLimits {
    global: Quota,
    callers: Mutex<HashMap<ActorId, Caller>>,
}

/// How many calls and reads may run at once.
#[derive(Clone, Debug)]
struct Quota {
    calls: Arc<Semaphore>,
    read_batches: Arc<Semaphore>,
}

#[derive(Debug)]
struct Caller {
    share: Quota,
    requests: usize,
}

impl Quota {
    fn new(calls: usize, read_batches: usize) -> Self {
        Self { calls: Arc::new(Semaphore::new(calls)), read_batches: Arc::new(Semaphore::new(read_batches)) }
    }
}

impl Default for HandlerLimits {
    fn default() -> Self {
        Self { global: Quota::new(MAX_CALLS, MAX_READ_BATCHES), callers: Mutex::default() }
    }
}

impl HandlerLimits {
    /// Takes a request slot for a caller, which is the owner of the credential.
    ///
    /// # Errors
    /// `RATE_LIMITED` if the caller has too many requests.
    pub(crate) fn enter(self: &Arc<Self>, who: &ActorId) -> Result<RequestSlot, ControlError> {
        let mut callers = self.callers.lock();
        let caller = callers.entry(who.clone()).or_insert_with(|| Caller {
            share: Quota::new(MAX_CALLS_PER_CALLER, MAX_READ_BATCHES_PER_CALLER),
            requests: 0,
        });
        if caller.requests >= MAX_REQUESTS_PER_CALLER {
            return Err(ControlError::new(
                ErrorCode::HandlersBusy,
                format!(
                    "{MAX_REQUESTS_PER_CALLER} of your requests are already waiting for handlers. Try again later."
                ),
            )
            .with_meta(serde_json::json!({ "retry_after_seconds": 1 })));
        }
        caller.requests += 1;
        Ok(RequestSlot { handler_limits: Arc::clone(self), who: who.clone(), share: caller.share.clone() })
    }
}

/// The slot of one request. Dropping it frees the slot.
#[derive(Debug)]
pub(crate) struct RequestSlot {
    handler_limits: Arc<HandlerLimits>,
    who: ActorId,
    share: Quota,
}

impl RequestSlot {
    /// Makes a call to a handler once the limits allow it.
    pub(crate) async fn call<T>(&self, call: impl Future<Output = T>) -> T {
        // Take the caller's own permit first, so that waiting for it blocks no other caller. The semaphores are
        // never closed.
        let _turn = Requester::turn().await;
        let _own = self.share.calls.acquire().await;
        let _global = self.handler_limits.global.calls.acquire().await;
        call.await
    }

    /// Runs a batch of reads once the limits allow it.
    pub(crate) async fn read_batch<T>(&self, reads: impl Future<Output = T>) -> T {
        let _own = self.share.read_batches.acquire().await;
        let _global = self.handler_limits.global.read_batches.acquire().await;
        reads.await
    }
}

impl Drop for RequestSlot {
    fn drop(&mut self) {
        let mut callers = self.handler_limits.callers.lock();
        let Some(caller) = callers.get_mut(&self.who) else { return };
        caller.requests -= 1;
        if caller.requests == 0 {
            callers.remove(&self.who);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::ErrorCode;
    use futures_util::future::join_all;
    use std::sync::atomic::{AtomicUsize, Ordering};

    /// The peak concurrency when each of these callers makes `calls` calls.
    async fn at_once(callers: &[&str], calls: usize) -> usize {
        let handler_limits = Arc::new(HandlerLimits::default());
        let running = AtomicUsize::new(0);
        let most = AtomicUsize::new(0);
        let slots: Vec<_> =
            callers.iter().map(|who| handler_limits.enter(&(*who).into()).expect("there is room")).collect();
        let call = || async {
            most.fetch_max(running.fetch_add(1, Ordering::SeqCst) + 1, Ordering::SeqCst);
            tokio::task::yield_now().await;
            running.fetch_sub(1, Ordering::SeqCst);
        };
        join_all(slots.iter().flat_map(|slot| (0..calls).map(|_| slot.call(call())))).await;
        most.load(Ordering::SeqCst)
    }

    #[tokio::test]
    async fn one_caller_and_all_together_are_bounded() {
        assert_eq!(at_once(&["ada"], 100).await, MAX_CALLS_PER_CALLER);
        assert_eq!(
            at_once(&["ada", "ada"], 100).await,
            MAX_CALLS_PER_CALLER,
            "however many requests it makes"
        );
        assert_eq!(at_once(&["a", "b", "c", "d", "e", "f", "g"], 100).await, MAX_CALLS);
    }

    #[test]
    fn requests_are_bounded_and_forgotten() {
        let handler_limits = Arc::new(HandlerLimits::default());
        let who = ActorId::from("ada");
        let slots: Vec<_> =
            (0..MAX_REQUESTS_PER_CALLER).map(|_| handler_limits.enter(&who).expect("one of them")).collect();
        assert_eq!(handler_limits.enter(&who).expect_err("too many").code, ErrorCode::RateLimited);
        assert!(handler_limits.enter(&"bob".into()).is_ok(), "somebody else");
        drop(slots);
        assert!(handler_limits.callers.lock().is_empty());
        assert!(handler_limits.enter(&who).is_ok());
    }
}
