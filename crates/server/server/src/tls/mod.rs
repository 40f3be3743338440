//! TLS on a TCP listener: the handshake, and the reloading of the certificate.

mod pair;

pub use pair::TlsError;

use crate::protocol_errors;
use axum::http::StatusCode;
use pair::{Files, Pair};
use parking_lot::RwLock;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::server::TlsStream;

/// How long a client may take for its handshake.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// How often the files are read again.
const RELOAD: Duration = Duration::from_secs(1);
/// The first byte of a TLS connection: the content type `handshake` (RFC 8446 §5.1).
const HANDSHAKE: u8 = 22;
/// The most bytes of a plain request that are read and discarded, so that its client gets to read the error.
const MAX_DISCARDED: u64 = 64 << 20;

/// A certificate and its key, kept current with their files.
#[derive(Clone, Debug)]
pub struct Tls {
    files: Files,
    config: Arc<RwLock<Arc<ServerConfig>>>,
    /// The digest of the files when they were opened.
    first: u64,
}

impl Tls {
    /// Reads a PEM certificate chain, the server's own certificate first, and its PEM key.
    ///
    /// # Errors
    /// [`TlsError`].
    pub fn open(certificate: &Path, key: &Path) -> Result<Self, TlsError> {
        let files = Files { certificate: certificate.to_owned(), key: key.to_owned() };
        let pair = files.read()?;
        let config = Arc::new(RwLock::new(Arc::new(files.config(&pair)?)));
        Ok(Self { files, config, first: pair.digest() })
    }

    /// Reloads the files whenever they change, for ever. Contents are compared, not times, so renames and swapped
    /// links count too.
    pub(crate) async fn keep_current(&self) {
        let mut changes = Changes::since(Some(self.first));
        loop {
            tokio::time::sleep(RELOAD).await;
            let files = self.files.clone();
            let Ok(read) = tokio::task::spawn_blocking(move || files.read()).await else { continue };
            if !changes.has_settled_on(read.as_ref().ok().map(Pair::digest)) {
                continue;
            }
            match read.and_then(|pair| self.files.config(&pair)) {
                Ok(config) => {
                    *self.config.write() = Arc::new(config);
                    tracing::info!("reloaded the TLS certificate");
                }
                Err(error) => tracing::warn!(
                    error = &error as &dyn std::error::Error,
                    "cannot reload the TLS certificate; the previous one stays in use"
                ),
            }
        }
    }

    /// Completes the handshake within its time limit. A client that sends plain HTTP gets an error in plain HTTP.
    pub(crate) async fn accept(&self, mut stream: TcpStream) -> io::Result<TlsStream<TcpStream>> {
        let handshake = async {
            let mut first = [0];
            if stream.peek(&mut first).await? > 0 && first != [HANDSHAKE] {
                reject_plain(&mut stream).await?;
                return Err(io::Error::new(io::ErrorKind::InvalidData, "the client does not use TLS"));
            }
            let config = Arc::clone(&self.config.read());
            TlsAcceptor::from(config).accept(stream).await
        };
        tokio::time::timeout(HANDSHAKE_TIMEOUT, handshake).await?
    }
}

/// Answers a plain HTTP request with 400, and drains the connection.
async fn reject_plain(stream: &mut TcpStream) -> io::Result<()> {
    let message = "This port requires TLS: use an `https://` URL";
    stream
        .write_all(&protocol_errors::rejection(StatusCode::BAD_REQUEST, message).unwrap_or_default())
        .await?;
    stream.shutdown().await?;
    // Closing a socket with unread bytes resets the connection, and the client would lose the response.
    tokio::io::copy(&mut stream.take(MAX_DISCARDED), &mut tokio::io::sink()).await.map(drop)
}

/// Decides when changed files are loaded: once, and only after two readings agree. A chain that is cut off between
/// two certificates is valid PEM, so parsing alone cannot tell that it is still being written.
struct Changes {
    /// Digests of the contents; `None` where they cannot be read.
    handled: Option<u64>,
    previous: Option<u64>,
}

impl Changes {
    fn since(digest: Option<u64>) -> Self {
        Self { handled: digest, previous: digest }
    }

    /// Records a reading. Returns whether it equals the previous one and has not been handled yet.
    fn has_settled_on(&mut self, digest: Option<u64>) -> bool {
        let is_stable = std::mem::replace(&mut self.previous, digest) == digest;
        is_stable && std::mem::replace(&mut self.handled, digest) != digest
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_is_loaded_once_after_two_equal_readings() {
        let mut changes = Changes::since(Some(1));
        let readings = [Some(1), Some(2), Some(3), Some(3), Some(3), None, None, None, Some(3), Some(3)];
        let loaded = readings.map(|digest| changes.has_settled_on(digest));
        assert_eq!(loaded, [false, false, false, true, false, false, true, false, false, true]);
    }
}
