//! Removes the secrets that a plugin has seen from its log output.

use formwork_core_model::{Json, Path};
use formwork_secret::{Redactor, Secret, for_each_text};
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;

/// The maximum number and total size of the remembered secrets. A plugin mostly logs its current or recent
/// work, so the oldest can be forgotten.
const MAX_SECRETS: usize = 256;
const MAX_BYTES: usize = 16 << 20;
/// The maximum factor by which an encoded form of a secret (escaped twice) is longer than the secret.
const MAX_EXPANSION: usize = 8;

/// Redacts the secrets that were most recently exchanged with a plugin's processes.
///
/// Like [`Redactor`], this is best effort: it misses secrets shorter than six bytes, and secrets that the plugin
/// writes in an encoding of its own.
#[derive(Clone, Default)]
pub(crate) struct LogRedactor(Arc<Mutex<RecentSecrets>>);

#[derive(Default)]
struct RecentSecrets {
    latest: VecDeque<Secret<String>>,
    /// Their total size in bytes.
    bytes: usize,
    /// A redactor for all of them, rebuilt on first use after a secret is added.
    redactor: Option<Arc<Redactor>>,
}

impl LogRedactor {
    /// Remembers the strings at these paths in the properties that are sent to a plugin.
    pub(crate) fn learn_at(&self, paths: &[Path], told: &Json) {
        if paths.is_empty() {
            return;
        }
        let mut known = self.0.lock();
        for secret in paths.iter().filter_map(|path| path.get(told)) {
            for_each_text(secret, &mut |text| known.remember(text));
        }
    }

    /// Remembers every string in a secret.
    pub(crate) fn learn(&self, secret: &Json) {
        let mut known = self.0.lock();
        for_each_text(secret, &mut |text| known.remember(text));
    }

    /// Redacts a line. If `whole` is false, the line was truncated and may end with the start of a secret, so
    /// its end is removed too.
    pub(crate) fn clean(&self, line: &str, whole: bool) -> String {
        let (redactor, longest) = {
            let mut known = self.0.lock();
            (known.redactor(), known.latest.iter().map(|secret| secret.expose().len()).max().unwrap_or(0))
        };
        let mut clean = redactor.redact(line).into_owned();
        if !whole {
            // Cut off as much as the longest secret could take up when encoded, at a character boundary.
            let kept = clean.len().saturating_sub(MAX_EXPANSION * longest);
            clean.truncate(clean.floor_char_boundary(kept));
            clean.push('…');
        }
        clean
    }
}

impl RecentSecrets {
    /// Adds a secret as the most recent, and evicts the oldest beyond the limits. The newest is always kept.
    fn remember(&mut self, text: &str) {
        if let Some(known) = self.latest.iter().position(|known| known.expose() == text) {
            // Move a repeated secret to the most recent position.
            let known = self.latest.remove(known);
            self.latest.extend(known);
            return;
        }
        self.latest.push_back(Secret::new(text.to_owned()));
        self.bytes += text.len();
        while self.latest.len() > MAX_SECRETS || (self.bytes > MAX_BYTES && self.latest.len() > 1) {
            let forgotten = self.latest.pop_front();
            self.bytes -= forgotten.map_or(0, |secret| secret.expose().len());
        }
        self.redactor = None;
    }

    /// The redactor for the current secrets, built if necessary.
    fn redactor(&mut self) -> Arc<Redactor> {
        let latest = &self.latest;
        let made = self.redactor.get_or_insert_with(|| {
            let mut redactor = Redactor::new();
            for secret in latest {
                redactor.add(secret);
                // Output is redacted line by line, so each line of a multi-line secret must match on its own.
                if secret.expose().trim_end().contains('\n') {
                    secret.expose().lines().for_each(|line| redactor.add(&Secret::new(line.to_owned())));
                }
            }
            Arc::new(redactor)
        });
        Arc::clone(made)
    }
}

impl fmt::Debug for LogRedactor {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("LogRedactor(…)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_line_does_not_repeat_what_the_plugin_was_told() {
        let log_redactor = LogRedactor::default();
        let told = json!({"name": "app", "password": "correct horse", "keys": ["first key", "2nd key"]});
        log_redactor.learn_at(&[Path::of(["password"]), Path::of(["keys"])], &told);
        let line = log_redactor.clean("app: `correct horse` and correct%20horse, first key, 2nd key", true);
        assert_eq!(line, "app: `(secret)` and (secret), (secret), (secret)");
    }

    #[test]
    fn of_a_secret_of_many_lines_none_is_repeated() {
        let log_redactor = LogRedactor::default();
        log_redactor
            .learn(&json!("-----BEGIN KEY-----\nMIIEvQIBADANBg\nkqhkiG9w0BAQEF\n-----END KEY-----\n"));
        assert_eq!(log_redactor.clean("WARN kqhkiG9w0BAQEF", true), "WARN (secret)");
    }

    #[test]
    fn a_secret_of_very_many_lines_is_one_secret() {
        let log_redactor = LogRedactor::default();
        log_redactor.learn(&json!("correct horse"));
        let lines: Vec<String> = (0..1_000).map(|line| format!("line {line} of the secret")).collect();
        log_redactor.learn(&json!(lines.join("\n")));
        assert_eq!(log_redactor.clean("correct horse: line 999 of the secret", true), "(secret): (secret)");
    }

    #[test]
    fn where_a_line_was_cut_no_beginning_of_a_secret_stands() {
        let log_redactor = LogRedactor::default();
        log_redactor.learn(&json!("correct horse battery staple"));
        let cut = format!("{}correct horse bat", "x".repeat(1_000));
        let shown = log_redactor.clean(&cut, false);
        assert!(shown.starts_with("xxx") && shown.ends_with('…') && !shown.contains("correct"), "{shown}");
        assert_eq!(log_redactor.clean("correct horse bat", true), "correct horse bat", "a part is none");
    }

    #[test]
    fn the_latest_are_remembered() {
        let log_redactor = LogRedactor::default();
        for number in 0..=MAX_SECRETS {
            log_redactor.learn(&json!(format!("secret number {number};")));
            log_redactor.learn(&json!("told with each call"));
        }
        assert_eq!(
            log_redactor.clean("secret number 0; told with each call", true),
            "secret number 0; (secret)"
        );
        assert_eq!(log_redactor.clean("secret number 256;", true), "(secret)");
        assert_eq!(log_redactor.0.lock().latest.len(), MAX_SECRETS);
    }
}
