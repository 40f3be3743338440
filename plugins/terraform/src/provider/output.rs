//! A provider's standard error. It must be drained or the provider blocks, and only the [`ProviderLog`] may have it:
//! providers print secrets there. Otherwise only a panic and the words of a failed start are kept.

use super::ProviderLog;
use parking_lot::Mutex;
use std::sync::Arc;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, BufReader};

/// The longest line that is kept, in bytes. A longer one is dropped whole, since a secret that is cut cannot be redacted.
const LONGEST_LINE: u64 = 16 * 1024;
const MAX_LINES: usize = 12;

#[derive(Clone, Default)]
pub(super) struct Output(Arc<Mutex<KeptLines>>);

#[derive(Default)]
struct KeptLines {
    first: Vec<String>,
    panic: Vec<String>,
}

impl Output {
    /// Reads to the end of the stream.
    pub(super) async fn drain(self, provider: String, stream: impl AsyncRead + Unpin) {
        let mut reader = BufReader::new(stream);
        let mut line = Vec::new();
        let mut in_long_line = false;
        while (&mut reader).take(LONGEST_LINE).read_until(b'\n', &mut line).await.is_ok_and(|count| count > 0)
        {
            if let Some(log) = ProviderLog::current() {
                log.append(&provider, &line);
            }
            let is_cut = line.len() as u64 == LONGEST_LINE && !line.ends_with(b"\n");
            if !is_cut && !in_long_line {
                self.keep(&line);
            }
            in_long_line = is_cut;
            line.clear();
        }
    }

    /// Keeps a line if it is among the first, or part of a panic, up to [`MAX_LINES`] of each.
    fn keep(&self, line: &[u8]) {
        // The provider's own log is JSON, one object a line.
        if line.starts_with(b"{") {
            return;
        }
        let mut kept = self.0.lock();
        let is_panic =
            !kept.panic.is_empty() || line.starts_with(b"panic: ") || line.starts_with(b"fatal error: ");
        let lines = if is_panic { &mut kept.panic } else { &mut kept.first };
        if lines.len() < MAX_LINES {
            lines.push(String::from_utf8_lossy(line).into_owned());
        }
    }

    /// The start of a panic, not yet redacted; empty if there was none.
    pub(super) fn panic(&self) -> String {
        self.0.lock().panic.concat()
    }

    /// The first lines. Show them only for a process that was sent nothing.
    pub(super) fn first_lines(&self) -> String {
        let kept = self.0.lock();
        kept.first.concat() + &kept.panic.concat()
    }
}
