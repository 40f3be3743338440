//! Concurrency limits for calls to handlers and plugins from requests that deploy nothing, such as validate and
//! plan.
//!
//! A handler is an external server, so the calls of each caller and of all callers are limited, and so is the
//! number of waiting requests.

use crate::ControlError;
use formwork_model::{ActorId, ErrorCode};
use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use tokio::sync::Semaphore;

/// The most calls at once, and the most of one caller.
const CALLS: usize = 32;
const CALLS_EACH: usize = 8;
/// The most formations that are looked at at once, and the most of one caller. Each look makes
/// several calls.
const LOOKS: usize = 8;
const LOOKS_EACH: usize = 2;
/// The most requests of one caller that take turns, waiting ones included.
const REQUESTS_EACH: usize = 32;

/// The concurrency limits of all callers.
#[derive(Debug)]
pub(crate) struct HandlerLimits {
    of_all: Quota,
    callers: Mutex<HashMap<ActorId, Caller>>,
}

/// How many calls and reads may run at once.
#[derive(Clone, Debug)]
struct Quota {
    calls: Arc<Semaphore>,
    looks: Arc<Semaphore>,
}

#[derive(Debug)]
struct Caller {
    share: Quota,
    requests: usize,
}

impl Quota {
    fn new(calls: usize, looks: usize) -> Self {
        Self { calls: Arc::new(Semaphore::new(calls)), looks: Arc::new(Semaphore::new(looks)) }
    }
}

impl Default for HandlerLimits {
    fn default() -> Self {
        Self { of_all: Quota::new(CALLS, LOOKS), callers: Mutex::default() }
    }
}

impl HandlerLimits {
    /// A request's place among those of its caller: whoever stands behind the credential.
    ///
    /// # Errors
    /// `RATE_LIMITED` if the caller has too many.
    pub(crate) fn enter(self: &Arc<Self>, who: &ActorId) -> Result<RequestSlot, ControlError> {
        let mut callers = self.callers.lock().unwrap_or_else(PoisonError::into_inner);
        let caller = callers
            .entry(who.clone())
            .or_insert_with(|| Caller { share: Quota::new(CALLS_EACH, LOOKS_EACH), requests: 0 });
        if caller.requests >= REQUESTS_EACH {
            return Err(ControlError::of(
                ErrorCode::HandlersBusy,
                format!(
                    "{REQUESTS_EACH} of your requests are already waiting for handlers. Try again later."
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
    /// Makes a call to a handler when it is its turn.
    pub(crate) async fn call<T>(&self, call: impl Future<Output = T>) -> T {
        // One's own turn first: who waits for it holds nothing that others wait for. Neither is ever
        // closed.
        let _own = self.share.calls.acquire().await;
        let _of_all = self.handler_limits.of_all.calls.acquire().await;
        call.await
    }

    /// Looks at a formation's objects when it is its turn.
    pub(crate) async fn look<T>(&self, look: impl Future<Output = T>) -> T {
        let _own = self.share.looks.acquire().await;
        let _of_all = self.handler_limits.of_all.looks.acquire().await;
        look.await
    }
}

impl Drop for RequestSlot {
    fn drop(&mut self) {
        let mut callers = self.handler_limits.callers.lock().unwrap_or_else(PoisonError::into_inner);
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
    use formwork_model::WireCode;
    use futures_util::future::join_all;
    use std::sync::atomic::{AtomicUsize, Ordering};

    /// How many of so many calls for each of these callers run at once, at most.
    async fn at_once(callers: &[&str], calls: usize) -> usize {
        let handler_limits = Arc::new(HandlerLimits::default());
        let (running, most) = (AtomicUsize::new(0), AtomicUsize::new(0));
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
        assert_eq!(at_once(&["ada"], 100).await, CALLS_EACH);
        assert_eq!(at_once(&["ada", "ada"], 100).await, CALLS_EACH, "however many requests it makes");
        assert_eq!(at_once(&["a", "b", "c", "d", "e", "f", "g"], 100).await, CALLS);
    }

    #[test]
    fn requests_are_bounded_and_forgotten() {
        let handler_limits = Arc::new(HandlerLimits::default());
        let who = ActorId::from("ada");
        let slots: Vec<_> =
            (0..REQUESTS_EACH).map(|_| handler_limits.enter(&who).expect("one of them")).collect();
        assert_eq!(handler_limits.enter(&who).expect_err("too many").code, WireCode::RateLimited);
        assert!(handler_limits.enter(&"bob".into()).is_ok(), "somebody else");
        drop(slots);
        assert!(handler_limits.callers.lock().expect("no panic").is_empty());
        assert!(handler_limits.enter(&who).is_ok());
    }
}
