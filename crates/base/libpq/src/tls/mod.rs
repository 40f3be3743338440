//! TLS to a PostgreSQL server.

mod certificate;
mod files;
mod stream;
mod trust;

pub(crate) use files::TlsFiles;
pub use trust::Rejection;

use formwork_secret::Secret;
use std::error::Error;
use std::io;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::sign::{CertifiedKey, SingleCertAndKey};
use tokio_rustls::rustls::{self, ClientConfig, version};
use trust::Verifier;

/// How TLS is used.
#[derive(Clone, Debug)]
pub struct TlsOptions {
    /// Which servers are trusted; `None` accepts any certificate.
    pub trust: Option<Trust>,
    /// The client's certificate chain and its key, in PEM.
    pub identity: Option<(String, Secret<String>)>,
    /// The allowed versions, by their number after `1.`.
    pub versions: RangeInclusive<u8>,
    /// Whether the host's name is sent in the handshake.
    pub sends_name: bool,
    /// Whether PostgreSQL's protocol is named in the handshake, which direct negotiation requires.
    pub names_protocol: bool,
}

impl Default for TlsOptions {
    fn default() -> Self {
        Self { trust: None, identity: None, versions: 2..=3, sends_name: true, names_protocol: false }
    }
}

/// Which server certificates are trusted.
#[derive(Clone, Debug)]
pub struct Trust {
    /// Who must have signed them.
    pub authorities: Authorities,
    /// Whether they must be the host's.
    pub checks_name: bool,
    /// Whether X.509 version 1 is accepted, and the common name counts if there is no subjectAltName, as in libpq.
    pub accepts_legacy: bool,
    /// Revocation lists in PEM.
    pub revoked: Option<String>,
}

/// Certificate authorities.
#[derive(Clone, Debug)]
pub enum Authorities {
    /// Those of the operating system.
    System,
    /// These, in PEM. A server may also present one of them itself.
    Pem(String),
}

/// Why TLS can't be set up.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// The authorities or the revocation lists do not parse.
    #[error("`sslrootcert` or `sslcrl` is invalid: {0}")]
    Authority(String),
    /// No authority was found.
    #[error("`sslrootcert` has no certificate in PEM")]
    NoAuthority,
    /// The client's certificate or key can't be used.
    #[error("`sslcert` must be a certificate and `sslkey` its unencrypted key, both in PEM")]
    Identity,
    /// The library rejects the settings.
    #[error("cannot set up TLS: {0}")]
    Setup(rustls::Error),
}

/// Makes the TLS side of connections.
#[derive(Clone, Debug)]
pub struct Tls {
    config: Arc<ClientConfig>,
    used: Arc<AtomicBool>,
}

impl Tls {
    /// Prepares the handshakes of any number of connections.
    ///
    /// # Errors
    /// [`TlsError`].
    pub fn new(options: &TlsOptions) -> Result<Self, TlsError> {
        #[expect(deprecated, reason = "ring has no post-quantum key exchange, but builds in seconds")]
        let provider = Arc::new(ring::default_provider());
        let versions = [(3, &version::TLS13), (2, &version::TLS12)].into_iter();
        let versions: Vec<_> = versions
            .filter(|(minor, _)| options.versions.contains(minor))
            .map(|(_, version)| version)
            .collect();
        let builder = ClientConfig::builder_with_provider(provider.clone()).with_protocol_versions(&versions);
        let verifier = Arc::new(Verifier::from_trust(options.trust.as_ref(), provider)?);
        let builder =
            builder.map_err(TlsError::Setup)?.dangerous().with_custom_certificate_verifier(verifier);
        let mut config = match &options.identity {
            None => builder.with_no_client_auth(),
            Some((chain, key)) => {
                let identity = identity(chain, key).ok_or(TlsError::Identity)?;
                builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(identity)))
            }
        };
        config.enable_sni = options.sends_name;
        if options.names_protocol {
            config.alpn_protocols.push(b"postgresql".to_vec());
        }
        Ok(Self { config: Arc::new(config), used: Arc::default() })
    }

    /// Whether a server agreed to a handshake with it or with a clone of it.
    pub(crate) fn was_used(&self) -> bool {
        self.used.load(Ordering::Relaxed)
    }
}

/// Parses the client's certificate chain and key. Whether they belong together is left to the server, because the
/// library's own check would reject X.509 version 1.
fn identity(chain: &str, key: &Secret<String>) -> Option<CertifiedKey> {
    let chain: Vec<_> = CertificateDer::pem_slice_iter(chain.as_bytes()).collect::<Result<_, _>>().ok()?;
    let key = PrivateKeyDer::from_pem_slice(key.expose().as_bytes()).ok()?;
    let key = ring::sign::any_supported_type(&key).ok()?;
    (!chain.is_empty()).then(|| CertifiedKey::new(chain, key))
}

/// The failure of TLS behind an error, if there is one.
pub fn tls_error(error: &tokio_postgres::Error) -> Option<&rustls::Error> {
    let mut causes = std::iter::successors(error.source(), |&cause| cause.source());
    causes.find_map(|cause| match cause.downcast_ref::<io::Error>() {
        Some(io) => io.get_ref()?.downcast_ref(),
        None => cause.downcast_ref(),
    })
}
