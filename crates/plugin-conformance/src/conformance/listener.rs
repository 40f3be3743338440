//! Scans the output of a plugin's process for a secret, as the output arrives.

use formwork_secret::{Redactor, Secret};
use std::borrow::Cow;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// How many bytes of earlier output are scanned again with each chunk: more than the longest encoding of a secret.
const KEPT: usize = 8 << 10;
/// How much is shown around a secret, in characters on either side.
const AROUND: usize = 100;
/// The placeholder for a secret in a redacted text.
const REDACTED: &str = "(secret)";
/// The default time to wait, after a call has returned, for the process's output to arrive.
const ON_ITS_WAY: Duration = Duration::from_millis(300);

/// Scans a plugin's output for a secret, in any encoding that a [`Redactor`] finds. It keeps only the text around the
/// first occurrence.
#[derive(Clone, Debug)]
pub struct Listener {
    listening: Arc<Mutex<Listening>>,
    on_its_way: Duration,
}

/// The secret to look for, and the redacted text around it once it has been seen.
#[derive(Debug, Default)]
struct Listening {
    secrets: Redactor,
    heard: Option<String>,
}

impl Default for Listener {
    fn default() -> Self {
        Self::hearing_within(ON_ITS_WAY)
    }
}

impl Listener {
    /// A listener for output that arrives at most `on_its_way` after it was written.
    pub fn hearing_within(on_its_way: Duration) -> Self {
        Self { listening: Arc::default(), on_its_way }
    }

    /// Creates the scanner for one output stream.
    pub fn ear(&self) -> Ear {
        Ear { listener: self.clone(), last: Vec::new() }
    }

    /// Starts looking for this secret, in place of any earlier one.
    pub(super) fn listen_for(&self, secret: &Secret<String>) {
        let mut secrets = Redactor::new();
        secrets.add(secret);
        *self.listening() = Listening { secrets, heard: None };
    }

    /// Waits for pending output and stops looking. Returns the redacted text around the secret, if it appeared.
    pub(super) async fn heard(&self) -> Option<String> {
        if !self.on_its_way.is_zero() {
            tokio::time::sleep(self.on_its_way).await;
        }
        std::mem::take(&mut *self.listening()).heard
    }

    fn listening(&self) -> MutexGuard<'_, Listening> {
        self.listening.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Scans one output stream, chunk by chunk.
#[derive(Debug)]
pub struct Ear {
    listener: Listener,
    /// The end of the output so far, since a secret may span chunks.
    last: Vec<u8>,
}

impl Ear {
    /// Scans the next chunk of output.
    pub fn hear(&mut self, written: &[u8]) {
        let mut listening = self.listener.listening();
        if listening.secrets.is_empty() {
            return self.last.clear();
        }
        self.last.extend_from_slice(written);
        if listening.heard.is_none() {
            let text = String::from_utf8_lossy(&self.last);
            // The redactor allocates only if it has found the secret.
            if let Cow::Owned(redacted) = listening.secrets.redact(&text) {
                listening.heard = Some(around(&redacted));
            }
        }
        self.last.drain(..self.last.len().saturating_sub(KEPT));
    }
}

/// The line with the first redacted secret, cut to [`AROUND`] characters on either side.
fn around(redacted: &str) -> String {
    let line = redacted.lines().find(|line| line.contains(REDACTED)).unwrap_or_default();
    let (before, after) = line.split_once(REDACTED).unwrap_or((line, ""));
    let begin = before.char_indices().rev().nth(AROUND - 1).map_or(0, |(at, _)| at);
    let end = after.char_indices().nth(AROUND).map_or(after.len(), |(at, _)| at);
    format!("{}{REDACTED}{}", &before[begin..], &after[..end])
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECRET: &str = "correct \"horse\" ü";

    async fn heard(pieces: &[&[u8]]) -> Option<String> {
        let listener = Listener::hearing_within(Duration::ZERO);
        let mut ear = listener.ear();
        ear.hear(SECRET.as_bytes());
        listener.listen_for(&Secret::new(SECRET.to_owned()));
        for piece in pieces {
            ear.hear(piece);
        }
        listener.heard().await
    }

    #[tokio::test]
    async fn a_secret_is_heard_in_every_spelling_and_never_shown() {
        use base64::{Engine as _, prelude::BASE64_STANDARD};
        let spellings = [
            SECRET.to_owned(),
            serde_json::to_string(SECRET).expect("a text"),
            BASE64_STANDARD.encode(SECRET),
            formwork_secret::hex(SECRET.as_bytes()),
        ];
        for spelling in spellings {
            let line = format!("INFO one\nWARN login with {spelling} failed\n");
            let shown = heard(&[line.as_bytes()]).await.expect("it is heard");
            assert!(shown.starts_with("WARN login with ") && shown.ends_with(" failed"), "{shown}");
            assert!(!shown.contains("horse") && shown.contains(REDACTED), "{shown}");
        }
    }

    #[tokio::test]
    async fn a_secret_in_pieces_is_heard_and_one_from_before_is_not() {
        let (begin, end) = SECRET.as_bytes().split_at(5);
        let much = vec![b'x'; 100_000];
        assert!(heard(&[&much, begin, end]).await.is_some());
        assert_eq!(heard(&[begin, b"\n", end, &much]).await, None);
    }

    #[tokio::test]
    async fn only_what_is_near_is_shown() {
        let far = "f".repeat(1_000);
        let shown = heard(&[format!("{far}{SECRET}{far}").as_bytes()]).await.expect("it is heard");
        assert_eq!(shown.chars().count(), 2 * AROUND + REDACTED.len());
    }
}
