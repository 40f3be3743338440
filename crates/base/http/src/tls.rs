//! The certificate authorities that servers are checked against.

use crate::verify::{Leaves, Verifier};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use tokio_rustls::rustls::client::WebPkiServerVerifier;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::{self, PemObject as _};
use tokio_rustls::rustls::{ClientConfig, RootCertStore, crypto::ring};

/// Trusted certificate authorities.
///
/// The default is the system's, or those in `SSL_CERT_FILE` and `SSL_CERT_DIR`. Reading them takes
/// milliseconds, so it happens at the first `https:` request, once for all clones.
#[derive(Clone, Debug, Default)]
pub struct Roots(Arc<OnceLock<ClientConfig>>);

/// A file of certificate authorities cannot be read.
#[derive(Debug, thiserror::Error)]
#[error("cannot read the CA certificates at `{}`", path.display())]
pub struct RootsError {
    /// The file or directory.
    pub path: PathBuf,
    /// The reason.
    pub source: pem::Error,
}

impl Roots {
    /// The authorities in these PEM files and directories of PEM files, and no others.
    pub fn read(paths: &[PathBuf]) -> Result<Self, RootsError> {
        let mut certificates = Vec::new();
        for path in paths {
            certificates.extend(certificates_at(path)?);
        }
        Ok(Self(Arc::new(config_trusting(certificates, Leaves::NeedIssuer).into())))
    }

    /// Like [`read`](Self::read) for one path, which must hold a certificate.
    pub fn read_one(path: &Path) -> Result<Self, RootsError> {
        let certificates = certificates_at(path)?;
        if certificates.is_empty() {
            let reason = io::Error::new(io::ErrorKind::InvalidData, "found no `-----BEGIN CERTIFICATE-----`");
            return Err(RootsError { path: path.to_owned(), source: pem::Error::Io(reason) });
        }
        Ok(Self(Arc::new(config_trusting(certificates, Leaves::NeedIssuer).into())))
    }

    /// These certificates, in DER, and no others. As for kubectl, one may be a server's own without its issuer's.
    pub fn of_kubeconfig(certificates: &[Vec<u8>]) -> Self {
        let certificates = certificates.iter().cloned().map(CertificateDer::from).collect();
        Self(Arc::new(config_trusting(certificates, Leaves::StandAlone).into()))
    }

    /// The settings of a TLS client that trusts them, and has no certificate of its own.
    pub fn config(&self) -> ClientConfig {
        self.0.get_or_init(|| config_trusting(system_certificates(), Leaves::NeedIssuer)).clone()
    }

    #[cfg(test)]
    pub(crate) fn are_loaded(&self) -> bool {
        self.0.get().is_some()
    }
}

/// The configuration for a connection without TLS. `reqwest` needs one even then, and its own would
/// read the system's certificates.
pub(crate) fn unused_config() -> ClientConfig {
    config_trusting(Vec::new(), Leaves::NeedIssuer)
}

/// A client configuration that trusts only these certificates.
fn config_trusting(certificates: Vec<CertificateDer<'static>>, leaves: Leaves) -> ClientConfig {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(certificates.iter().cloned());
    let roots = Arc::new(roots);
    #[expect(deprecated, reason = "ring has no post-quantum key exchange, but builds in seconds")]
    let provider = Arc::new(ring::default_provider());
    let builder = ClientConfig::builder_with_provider(Arc::clone(&provider))
        .with_safe_default_protocol_versions()
        .expect("the provider has cipher suites for the default protocol versions");
    let builder = match WebPkiServerVerifier::builder_with_provider(Arc::clone(&roots), provider).build() {
        Ok(standard) => builder.dangerous().with_custom_certificate_verifier(Arc::new(Verifier {
            standard,
            trusted: certificates,
            leaves,
        })),
        // There is no authority, so every server is rejected.
        Err(_) => builder.with_root_certificates(roots),
    };
    builder.with_no_client_auth()
}

/// Reads the certificates in a PEM file, or in all files of a directory.
fn certificates_at(path: &Path) -> Result<Vec<CertificateDer<'static>>, RootsError> {
    let failed = |source| RootsError { path: path.to_owned(), source };
    let mut certificates = Vec::new();
    for file in files(path).map_err(pem::Error::Io).map_err(failed)? {
        for certificate in CertificateDer::pem_file_iter(file).map_err(failed)? {
            certificates.push(certificate.map_err(failed)?);
        }
    }
    Ok(certificates)
}

fn system_certificates() -> Vec<CertificateDer<'static>> {
    let found = rustls_native_certs::load_native_certs();
    for error in &found.errors {
        tracing::warn!(%error, "cannot read some of the system's CA certificates");
    }
    if found.certs.is_empty() {
        tracing::warn!("found no CA certificates, so no HTTPS server is trusted; set `SSL_CERT_FILE`");
    }
    found.certs
}

/// The file itself, or the files in the directory.
fn files(path: &Path) -> io::Result<Vec<PathBuf>> {
    if !path.is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    let mut files = Vec::new();
    for entry in std::fs::read_dir(path)? {
        let path = entry?.path();
        if path.is_file() {
            files.push(path);
        }
    }
    files.sort();
    Ok(files)
}
