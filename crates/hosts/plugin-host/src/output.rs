//! Logs a plugin process's output line by line, at the level that each line names, and keeps the last lines
//! for error messages.

use crate::escape::shown;
use crate::options::OutputObserver;
use crate::redact::LogRedactor;
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::io::{AsyncRead, AsyncReadExt as _};
use tracing::Level;

/// The length at which a logged line is truncated, in characters.
const LONGEST_LINE: usize = 4096;
/// The maximum number of lines logged per second. Further lines are only counted.
const LINES_PER_SECOND: u32 = 200;
/// The number of last lines that are kept, and the length at which each is truncated.
const LAST_LINES: usize = 4;
const LAST_LINE: usize = 300;

/// One of a process's output streams.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stream {
    Output,
    Error,
}

/// The last lines that a process wrote to its standard error.
#[derive(Clone, Debug, Default)]
pub(crate) struct StderrTail(Arc<Mutex<VecDeque<String>>>);

impl StderrTail {
    /// Appends a line, dropping the oldest if necessary.
    fn add(&self, line: &str) {
        let mut lines = self.0.lock();
        if lines.len() == LAST_LINES {
            lines.pop_front();
        }
        lines.push_back(shown(line, LAST_LINE));
    }

    /// Formats the lines as a suffix for an error message; empty if there are none.
    pub(crate) fn quoted(&self) -> String {
        let lines = self.0.lock();
        let said: Vec<&str> = lines.iter().map(String::as_str).collect();
        if said.is_empty() { String::new() } else { format!("; it wrote: {}", said.join(" / ")) }
    }
}

/// The plugin that writes the output, and the destinations of that output.
#[derive(Clone)]
pub(crate) struct Writer {
    /// The plugin's name.
    pub(crate) plugin: Arc<str>,
    pub(crate) last: StderrTail,
    /// Removes secrets from the output.
    pub(crate) log_redactor: LogRedactor,
    /// An observer of the unredacted output.
    pub(crate) output_observer: Option<OutputObserver>,
}

/// Logs one stream of a process until it is closed.
pub(crate) async fn log(writer: Writer, stream: Stream, mut from: impl AsyncRead + Unpin) {
    let mut lines = Lines::default();
    let mut limiter = LineLimiter::new(Instant::now());
    let mut hearing = writer.output_observer.as_ref().map(OutputObserver::stream);
    let mut chunk = [0; 4096];
    loop {
        let read = match from.read(&mut chunk).await {
            Ok(0) | Err(_) => break,
            Ok(read) => read,
        };
        if let Some(hear) = &mut hearing {
            hear(&chunk[..read]);
        }
        lines.feed(&chunk[..read], &mut |line, whole| log_line(&writer, stream, line, whole, &mut limiter));
    }
    lines.end(&mut |line, whole| log_line(&writer, stream, line, whole, &mut limiter));
}

/// Redacts a line, and logs it unless the rate limit is exceeded. `whole` is false if the line was truncated.
fn log_line(writer: &Writer, stream: Stream, line: &str, whole: bool, limiter: &mut LineLimiter) {
    if line.trim().is_empty() {
        return;
    }
    let plugin = &*writer.plugin;
    let line = writer.log_redactor.clean(line, whole);
    // A debug log that was asked for must be complete, and stay out of the errors that callers get.
    let is_wanted = tracing::enabled!(Level::DEBUG) && level(&line, stream) == Level::DEBUG;
    // Before the rate limit, so that an error message has the last lines even after a flood of output.
    if stream == Stream::Error && !is_wanted {
        writer.last.add(&line);
    }
    let allowed = if is_wanted { Allowed::Yes { left_out: 0 } } else { limiter.allow(Instant::now()) };
    match allowed {
        Allowed::No => return,
        Allowed::Yes { left_out: 0 } => {}
        Allowed::Yes { left_out } => tracing::warn!(plugin, left_out, "the plugin wrote too much output"),
    }
    let line = shown(&line, LONGEST_LINE);
    match level(&line, stream) {
        Level::ERROR => tracing::error!(plugin, "{line}"),
        Level::WARN => tracing::warn!(plugin, "{line}"),
        Level::INFO => tracing::info!(plugin, "{line}"),
        Level::DEBUG => tracing::debug!(plugin, "{line}"),
        Level::TRACE => tracing::trace!(plugin, "{line}"),
    }
}

/// The level that one of a line's first words names, as in `2026-01-01T00:00:00Z  INFO mycloud: …` and
/// `[warn] …`. The default is `Warn` for standard error and `Info` for standard output.
fn level(line: &str, stream: Stream) -> Level {
    let named = |word: &str| {
        let word = word.trim_matches(|letter: char| !letter.is_ascii_alphabetic());
        Some(match word.to_ascii_lowercase().as_str() {
            "error" | "fatal" | "panic" => Level::ERROR,
            "warn" | "warning" => Level::WARN,
            "info" => Level::INFO,
            "debug" => Level::DEBUG,
            "trace" => Level::TRACE,
            _ => return None,
        })
    };
    let usual = if stream == Stream::Error { Level::WARN } else { Level::INFO };
    line.split_whitespace().take(3).find_map(named).unwrap_or(usual)
}

/// Splits chunks into lines, buffering only as much of each line as can be logged.
#[derive(Default)]
struct Lines {
    kept: Vec<u8>,
    /// Whether the current line was truncated.
    cut: bool,
}

impl Lines {
    /// Passes each line that `chunk` completes to `tell`, with whether the line is whole, and buffers the rest.
    fn feed(&mut self, mut chunk: &[u8], tell: &mut dyn FnMut(&str, bool)) {
        while let Some(end) = chunk.iter().position(|byte| *byte == b'\n') {
            self.keep(&chunk[..end]);
            self.end(tell);
            chunk = &chunk[end + 1..];
        }
        self.keep(chunk);
    }

    /// Appends bytes to the current line, up to the length limit.
    fn keep(&mut self, bytes: &[u8]) {
        // Keep one character more than is logged (at up to four bytes each), so that the truncation is
        // marked.
        let room = (4 * (LONGEST_LINE + 1)).saturating_sub(self.kept.len());
        self.cut |= bytes.len() > room;
        self.kept.extend_from_slice(&bytes[..bytes.len().min(room)]);
    }

    /// Passes the current line to `tell`, and starts the next.
    fn end(&mut self, tell: &mut dyn FnMut(&str, bool)) {
        tell(&String::from_utf8_lossy(&self.kept), !self.cut);
        self.kept.clear();
        self.cut = false;
    }
}

/// A rate limiter for logged lines.
struct LineLimiter {
    since: Instant,
    logged: u32,
    left_out: u64,
}

/// Whether a line may be logged. `left_out` counts the lines that were dropped since the last one that was logged.
enum Allowed {
    Yes { left_out: u64 },
    No,
}

impl LineLimiter {
    fn new(now: Instant) -> Self {
        Self { since: now, logged: 0, left_out: 0 }
    }

    /// Counts a line against the limit of the current second.
    fn allow(&mut self, now: Instant) -> Allowed {
        if now.duration_since(self.since) >= Duration::from_secs(1) {
            self.since = now;
            self.logged = 0;
        }
        if self.logged == LINES_PER_SECOND {
            self.left_out += 1;
            return Allowed::No;
        }
        self.logged += 1;
        Allowed::Yes { left_out: std::mem::take(&mut self.left_out) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_is_logged_at_the_level_that_it_names() {
        for (line, expected) in [
            ("2026-01-01T00:00:00Z  INFO mycloud: started", Level::INFO),
            ("\"1700000000000000000\" [debug] text", Level::DEBUG),
            ("ERROR cannot listen", Level::ERROR),
            ("warning: deprecated", Level::WARN),
            ("thread 'main' panicked at src/main.rs:1", Level::WARN),
            ("it says in the end: error", Level::WARN),
        ] {
            assert_eq!(level(line, Stream::Error), expected, "{line}");
        }
        assert_eq!(level("hello", Stream::Output), Level::INFO);
    }

    #[test]
    fn lines_are_whole_whatever_the_chunks_are_and_never_too_long() {
        let mut told = Vec::new();
        let mut lines = Lines::default();
        let long = vec![b'x'; 50_000];
        for chunk in [&b"one\ntw"[..], b"o\n", &long, b"\nlast"] {
            lines.feed(chunk, &mut |line, whole| told.push((line.to_owned(), whole)));
        }
        lines.end(&mut |line, whole| told.push((line.to_owned(), whole)));
        let whole: Vec<bool> = told.iter().map(|(_, whole)| *whole).collect();
        assert_eq!(whole, [true, true, false, true]);
        let told: Vec<&str> = told.iter().map(|(line, _)| line.as_str()).collect();
        assert_eq!((told[0], told[1], told[3]), ("one", "two", "last"));
        assert!(told[2].len() < 20_000 && shown(told[2], LONGEST_LINE).ends_with('…'));
    }

    #[test]
    fn what_is_too_much_is_counted_and_said_once() {
        let start = Instant::now();
        let mut limiter = LineLimiter::new(start);
        let logged = (0..1000).filter(|_| matches!(limiter.allow(start), Allowed::Yes { .. })).count();
        assert_eq!(logged, LINES_PER_SECOND as usize);
        let later = start + Duration::from_secs(1);
        assert!(matches!(limiter.allow(later), Allowed::Yes { left_out: 800 }));
        assert!(matches!(limiter.allow(later), Allowed::Yes { left_out: 0 }));
    }

    #[test]
    fn stderr_tail_are_the_last_lines_and_fit_to_show() {
        let last = StderrTail::default();
        assert_eq!(last.quoted(), "");
        for line in 0..10 {
            last.add(&format!("line {line}\u{7}"));
        }
        assert_eq!(last.quoted(), r"; it wrote: line 6\u{7} / line 7\u{7} / line 8\u{7} / line 9\u{7}");
    }
}
