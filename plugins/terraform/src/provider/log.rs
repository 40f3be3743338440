//! The file of `FORMWORK_PROVIDER_LOG`, which gets the logs of providers and of `tofu` or `terraform`.
//!
//! **Architecture invariant:** these lines are not redacted, so they go nowhere else. This process writes them, and a
//! confined program never gets the file.

use std::fs::{File, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;
use std::sync::LazyLock;
use tokio::io::{AsyncBufReadExt as _, AsyncRead, AsyncReadExt as _, BufReader};

/// The length at which a line is split, in bytes.
const LONGEST_LINE: u64 = 1 << 20;

static CURRENT: LazyLock<Option<ProviderLog>> = LazyLock::new(|| {
    let path = std::env::var("FORMWORK_PROVIDER_LOG").ok()?;
    // The host has checked the level, and always sets both variables.
    let level = std::env::var("FORMWORK_PROVIDER_LOG_LEVEL").ok()?;
    ProviderLog::open(Path::new(&path), &level)
        .inspect_err(|error| tracing::warn!("cannot open `{path}` for `FORMWORK_PROVIDER_LOG`: {error}"))
        .ok()
});

/// An open log.
pub(crate) struct ProviderLog {
    file: File,
    level: String,
}

impl ProviderLog {
    /// The log of this process, if the user has asked for one.
    pub(crate) fn current() -> Option<&'static Self> {
        CURRENT.as_ref()
    }

    fn open(path: &Path, level: &str) -> io::Result<Self> {
        let file = OpenOptions::new().append(true).create(true).mode(0o600).open(path)?;
        Ok(Self { file, level: level.to_ascii_uppercase() })
    }

    /// The value for `TF_LOG`.
    pub(crate) fn level(&self) -> &str {
        &self.level
    }

    /// Appends a line of a program. It is one write, because other processes append to the same file.
    pub(crate) fn append(&self, program: &str, line: &[u8]) {
        let line = format!("{program}: {}\n", String::from_utf8_lossy(line).trim_end());
        // A full disk must not fail the provider's call.
        let _ = (&self.file).write_all(line.as_bytes());
    }

    /// Appends the lines of a program's stream, until that ends.
    pub(crate) async fn copy(&self, program: &str, stream: impl AsyncRead + Unpin) {
        let mut reader = BufReader::new(stream);
        let mut line = Vec::new();
        while (&mut reader).take(LONGEST_LINE).read_until(b'\n', &mut line).await.is_ok_and(|count| count > 0)
        {
            self.append(program, &line);
            line.clear();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt as _;

    #[tokio::test]
    async fn programs_append_their_lines_to_one_private_file() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("log");
        ProviderLog::open(&path, "debug").unwrap().append("aws", b"one\n");
        ProviderLog::open(&path, "debug").unwrap().copy("tofu", b"two\nthree".as_slice()).await;
        assert_eq!(std::fs::read_to_string(&path).unwrap(), "aws: one\ntofu: two\ntofu: three\n");
        assert_eq!(path.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    }
}
