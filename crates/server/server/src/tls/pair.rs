//! Reads and checks a certificate and its key.

use formwork_secret::Secret;
use std::fs::{self, File};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::{self, ServerConfig};

/// The most bytes of either file.
const MAX_FILE: u64 = 1 << 20;

/// Why a certificate and its key cannot be used. No variant quotes a file, since either may hold the key.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// A file cannot be read.
    #[error("cannot read the TLS {what} `{}`", path.display())]
    Read {
        /// `certificate` or `key`.
        what: &'static str,
        /// The file.
        path: PathBuf,
        /// The reason.
        source: io::Error,
    },
    /// The certificate's file is not PEM, has no certificate, or is cut off.
    #[error("`{}` does not hold a complete PEM certificate chain", .0.display())]
    NoCertificate(PathBuf),
    /// The server's own certificate cannot be parsed.
    #[error("the first certificate in `{}` is not a valid X.509 version 3 certificate", .0.display())]
    InvalidCertificate(PathBuf),
    /// The key's file is not PEM, has no key, or is cut off.
    #[error("`{}` does not hold a complete PEM private key", .0.display())]
    NoKey(PathBuf),
    /// The key has a passphrase.
    #[error("the TLS key `{}` is encrypted", .0.display())]
    EncryptedKey(PathBuf),
    /// The key's algorithm or size is not supported.
    #[error("the TLS key `{}` is damaged or of an unsupported type", .0.display())]
    UnsupportedKey(PathBuf),
    /// The key is another certificate's.
    #[error("the TLS key `{}` does not match the first certificate in `{}`", key.display(), certificate.display())]
    Mismatch {
        /// The certificate's file.
        certificate: PathBuf,
        /// The key's file.
        key: PathBuf,
    },
}

impl TlsError {
    /// The remedy, to print after `hint:`.
    pub fn hint(&self) -> Option<&'static str> {
        Some(match self {
            Self::Read { .. } => return None,
            Self::NoCertificate(_) => "`--tls-cert` needs a file with `-----BEGIN CERTIFICATE-----`",
            Self::InvalidCertificate(_) => "issue it again, with a `subjectAltName` extension",
            Self::NoKey(_) => "`--tls-key` needs a file with `-----BEGIN PRIVATE KEY-----`",
            Self::EncryptedKey(_) => "remove the passphrase with `openssl pkey -in KEY -out NEW_KEY`",
            Self::UnsupportedKey(_) => {
                "use RSA with 2048 to 4096 bits, ECDSA with P-256 or P-384, or Ed25519"
            }
            Self::Mismatch { .. } => {
                "the server's own certificate must come first, before the intermediate ones"
            }
        })
    }
}

/// Where a certificate and its key are. They may be one file.
#[derive(Clone, Debug)]
pub(super) struct Files {
    pub(super) certificate: PathBuf,
    pub(super) key: PathBuf,
}

/// The contents of the files.
pub(super) struct Pair {
    certificate: Secret<Vec<u8>>,
    key: Secret<Vec<u8>>,
}

impl Pair {
    /// A hash of both files, only to detect that they have changed.
    pub(super) fn digest(&self) -> u64 {
        let mut hasher = DefaultHasher::new();
        (self.certificate.expose(), self.key.expose()).hash(&mut hasher);
        hasher.finish()
    }
}

impl Files {
    pub(super) fn read(&self) -> Result<Pair, TlsError> {
        let file = |what, path: &Path| {
            read(path).map_err(|source| TlsError::Read { what, path: path.to_owned(), source })
        };
        Ok(Pair { certificate: file("certificate", &self.certificate)?, key: file("key", &self.key)? })
    }

    /// Parses the chain and the key into a server configuration, and checks that they belong together.
    pub(super) fn config(&self, pair: &Pair) -> Result<ServerConfig, TlsError> {
        let Self { certificate, key } = self.clone();
        let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pair.certificate.expose()).collect();
        let Some(chain) = chain.ok().filter(|chain| !chain.is_empty()) else {
            return Err(TlsError::NoCertificate(certificate));
        };
        let Ok(private) = PrivateKeyDer::from_pem_slice(pair.key.expose()) else {
            let is_encrypted = pair.key.expose().windows(9).any(|word| word == b"ENCRYPTED");
            return Err(if is_encrypted { TlsError::EncryptedKey(key) } else { TlsError::NoKey(key) });
        };
        #[expect(deprecated, reason = "ring has no post-quantum key exchange, but builds in seconds")]
        let config = ServerConfig::builder_with_provider(Arc::new(ring::default_provider()))
            .with_safe_default_protocol_versions()
            .expect("the provider has cipher suites for the default protocol versions")
            .with_no_client_auth()
            .with_single_cert(chain, private);
        config.map_err(|error| match error {
            rustls::Error::InconsistentKeys(_) => TlsError::Mismatch { certificate, key },
            rustls::Error::InvalidCertificate(_) => TlsError::InvalidCertificate(certificate),
            _ => TlsError::UnsupportedKey(key),
        })
    }
}

/// Reads a regular file of at most `MAX_FILE` bytes.
fn read(path: &Path) -> io::Result<Secret<Vec<u8>>> {
    // A pipe could be read only once, and opening one may block for ever.
    let found = fs::metadata(path)?;
    if !found.is_file() {
        return Err(io::Error::other("it is not a regular file"));
    }
    if found.len() > MAX_FILE {
        return Err(io::Error::other(format!("it is larger than {MAX_FILE} bytes")));
    }
    let mut bytes = Vec::new();
    File::open(path)?.take(MAX_FILE).read_to_end(&mut bytes)?;
    Ok(Secret::new(bytes))
}
