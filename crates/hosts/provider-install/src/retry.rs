//! Decides how long to wait for a server, and when to ask it again.

use formwork_http::{DownloadFailure, Error, StatusCode, TlsFailure};
use formwork_rules::Backoff;
use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How often a failed request is repeated.
const RETRIES: u32 = 3;
/// The longest `Retry-After` that is waited for.
const LONGEST_WAIT: Duration = Duration::from_secs(60);

/// The times to wait for a server.
#[derive(Clone, Copy, Debug)]
pub struct Patience {
    /// The pauses between attempts, unless the server asks for longer ones.
    pub pauses: Backoff,
    /// The longest time in which nothing arrives.
    pub silence: Duration,
    /// The time between two notices of a download's progress.
    pub progress: Duration,
}

impl Default for Patience {
    fn default() -> Self {
        Self {
            pauses: Backoff::from_millis(500, 4_000),
            silence: Duration::from_secs(60),
            progress: Duration::from_secs(5),
        }
    }
}

impl Patience {
    /// The pause before the next attempt, if there is to be one. `asked` is the server's `Retry-After`.
    pub(crate) fn pause(self, retries: u32, failure: &DownloadFailure, asked: Duration) -> Option<Duration> {
        (retries < RETRIES && is_transient(failure) && asked <= LONGEST_WAIT)
            .then(|| self.pauses.delay(retries).max(asked))
    }

    /// Awaits an exchange, unless it stalls. Each arrival of bytes wakes the task, so each wake restarts the clock.
    pub(crate) async fn watch<T>(self, exchange: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
        let mut exchange = pin!(exchange);
        let mut clock = pin!(sleep(self.silence));
        poll_fn(|context| {
            if let Poll::Ready(result) = exchange.as_mut().poll(context) {
                return Poll::Ready(result);
            }
            if Instant::now() < clock.deadline() {
                clock.as_mut().reset(Instant::now() + self.silence);
            }
            clock.as_mut().poll(context).map(|()| Err(Error::Timeout { connected: true }))
        })
        .await
    }
}

/// Whether another attempt may succeed: after a timeout, a rate limit, a server error or a connection failure other
/// than one of TLS.
fn is_transient(failure: &DownloadFailure) -> bool {
    match failure {
        DownloadFailure::Status(StatusCode::NOT_IMPLEMENTED) => false,
        DownloadFailure::Status(StatusCode::REQUEST_TIMEOUT | StatusCode::TOO_MANY_REQUESTS)
        | DownloadFailure::Request(Error::Timeout { .. } | Error::Broken(_)) => true,
        DownloadFailure::Status(status) => status.is_server_error(),
        DownloadFailure::Request(Error::Connect { source, .. }) => {
            source.get_ref().and_then(|cause| cause.downcast_ref::<TlsFailure>()).is_none()
        }
        _ => false,
    }
}
