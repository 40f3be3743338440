//! Whether what a plugin's process writes has a secret in it, listened to while it writes.

use formwork_secret::{Redactor, Secret};
use std::borrow::Cow;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// How much of what came before is looked at again, in bytes: more than the longest spelling of a secret takes.
const KEPT: usize = 8 << 10;
/// How much is shown around a secret, in characters on either side.
const AROUND: usize = 100;
/// The placeholder for a secret in a redacted text.
const REDACTED: &str = "(secret)";
/// How long a process has, after it answered, until what it wrote before is here.
const ON_ITS_WAY: Duration = Duration::from_millis(300);

/// Hears what a plugin's process writes, as it writes it, and knows whether one of some secrets was in it, in any
/// spelling that a [`Redactor`] finds. It keeps nothing of what it hears but the words around the first secret.
#[derive(Clone, Debug)]
pub struct Listener {
    listening: Arc<Mutex<Listening>>,
    on_its_way: Duration,
}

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
    /// Hears what is written at most so long after it was.
    pub fn hearing_within(on_its_way: Duration) -> Self {
        Self { listening: Arc::default(), on_its_way }
    }

    /// For one stream that is written to.
    pub fn ear(&self) -> Ear {
        Ear { listener: self.clone(), last: Vec::new() }
    }

    /// Listens for a secret from now on, and for no other.
    pub(super) fn listen_for(&self, secret: &Secret<String>) {
        let mut secrets = Redactor::new();
        secrets.add(secret);
        *self.listening() = Listening { secrets, heard: None };
    }

    /// The words around the secret, without it, if it was written by now. Nothing is listened for after that.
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

/// Hears one stream, piece by piece.
#[derive(Debug)]
pub struct Ear {
    listener: Listener,
    /// The end of what was heard: a secret may come in pieces.
    last: Vec<u8>,
}

impl Ear {
    /// Hears what was written next.
    pub fn hear(&mut self, written: &[u8]) {
        let mut listening = self.listener.listening();
        if listening.secrets.is_empty() {
            return self.last.clear();
        }
        self.last.extend_from_slice(written);
        if listening.heard.is_none() {
            let text = String::from_utf8_lossy(&self.last);
            if let Cow::Owned(redacted) = listening.secrets.redact(&text) {
                listening.heard = Some(around(&redacted));
            }
        }
        self.last.drain(..self.last.len().saturating_sub(KEPT));
    }
}

/// The line in which a secret was, as far as it is near.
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
