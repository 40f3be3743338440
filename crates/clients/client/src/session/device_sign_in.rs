//! Signs a person in through a browser, which may be on another machine (RFC 8628).

use super::remote::Remote;
use crate::context::BoxFuture;
use formwork_api::{Client, ClientError, DevicePoll, IssuedLogin};
use formwork_core_model::Secret;
use std::time::Duration;
use tokio::time::Instant;

/// The limits on the pause between two polls, whatever the server says.
const MIN_INTERVAL: Duration = Duration::from_millis(100);
const MAX_INTERVAL: Duration = Duration::from_secs(60);
/// The increase of that pause when the server asks for one.
const SLOWER: Duration = Duration::from_secs(5);
/// The longest wait for a person, whatever the server says.
const MAX_WAIT: Duration = Duration::from_mins(30);

/// A sign-in that waits for a person.
pub struct DeviceSignIn {
    /// The page that the person opens. It comes from the server, so clean it before writing it to a terminal.
    pub address: String,
    /// The code that the person types there. The same applies.
    pub user_code: String,
    client: Client,
    device_code: Secret<String>,
    interval: Duration,
    deadline: Instant,
}

impl DeviceSignIn {
    /// Starts a sign-in at a server. No existing token is sent.
    ///
    /// # Errors
    /// The server cannot be reached, or has no sign-on.
    pub fn start(server: &Remote) -> BoxFuture<'_, Result<Self, ClientError>> {
        Box::pin(async move {
            let client = server.client.clone().with_bearer(None);
            let started = client.start_device_sign_in().await?;
            Ok(Self {
                address: started.verification_uri,
                user_code: started.user_code,
                client,
                device_code: Secret::new(started.device_code),
                interval: Duration::from_secs(started.interval).clamp(MIN_INTERVAL, MAX_INTERVAL),
                deadline: Instant::now() + Duration::from_secs(started.expires_in).min(MAX_WAIT),
            })
        })
    }

    /// Waits until the person has confirmed. Returns `None` if the code expires first. It goes on polling while the
    /// server is briefly unavailable.
    ///
    /// # Errors
    /// The sign-in was refused, or the server was still unavailable when the code expired.
    pub fn finish(mut self) -> BoxFuture<'static, Result<Option<IssuedLogin>, ClientError>> {
        Box::pin(async move {
            loop {
                tokio::time::sleep(self.interval).await;
                let polled = self.client.poll_device_sign_in(&self.device_code).await;
                let is_over = Instant::now() >= self.deadline;
                match polled {
                    Ok(DevicePoll::Done(login)) => return Ok(Some(login)),
                    Err(error) if is_over || !is_temporary(&error) => return Err(error),
                    _ if is_over => return Ok(None),
                    Ok(DevicePoll::Pending) => {}
                    Ok(DevicePoll::SlowDown) | Err(_) => {
                        self.interval = (self.interval + SLOWER).min(MAX_INTERVAL);
                    }
                }
            }
        })
    }
}

/// Whether a poll is worth repeating: the server was unreachable, limited the rate, or had a gateway error.
fn is_temporary(error: &ClientError) -> bool {
    error.api().is_none_or(|error| matches!(error.status, 429 | 502..=504))
}
