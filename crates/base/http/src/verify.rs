//! Checks a server's certificate, and names the common reasons for a failed handshake.

use std::io;
use std::sync::Arc;
use tokio_rustls::rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use tokio_rustls::rustls::client::{WebPkiServerVerifier, verify_server_name};
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use tokio_rustls::rustls::server::ParsedCertificate;
use tokio_rustls::rustls::{CertificateError, DigitallySignedStruct, Error, InvalidMessage, SignatureScheme};

/// The standard checks, with one addition: a server may present one of the trusted certificates itself.
///
/// `openssl req -x509` marks a self-signed certificate as an authority. curl and Go accept that from a server if it is
/// trusted, and `webpki` does not.
#[derive(Debug)]
pub(crate) struct Verifier {
    pub(crate) standard: Arc<WebPkiServerVerifier>,
    pub(crate) trusted: Vec<CertificateDer<'static>>,
    pub(crate) leaves: Leaves,
}

/// Whether a trusted server certificate that is not a CA certificate also needs a trusted issuer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Leaves {
    NeedIssuer,
    StandAlone,
}

impl Verifier {
    /// Whether a verification problem may be overlooked if the server's certificate is itself a trusted one. That skips
    /// no other check: `webpki` reports either problem only within the period of validity, and an unknown issuer only
    /// for a certificate that is meant for servers.
    fn excuses(&self, problem: &CertificateError) -> bool {
        match problem {
            CertificateError::Other(other) => {
                matches!(other.0.downcast_ref(), Some(webpki::Error::CaUsedAsEndEntity))
            }
            CertificateError::UnknownIssuer => self.leaves == Leaves::StandAlone,
            _ => false,
        }
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        match self.standard.verify_server_cert(end_entity, intermediates, server_name, ocsp_response, now) {
            Err(Error::InvalidCertificate(problem)) if self.excuses(&problem) => {
                if !self.trusted.iter().any(|trusted| trusted.as_ref() == end_entity.as_ref()) {
                    return Err(CertificateError::UnknownIssuer.into());
                }
                verify_server_name(&ParsedCertificate::try_from(end_entity)?, server_name)?;
                Ok(ServerCertVerified::assertion())
            }
            verdict => verdict,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.standard.verify_tls12_signature(message, certificate, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.standard.verify_tls13_signature(message, certificate, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.standard.supported_verify_schemes()
    }
}

/// A common reason for a failed TLS handshake.
#[derive(Clone, Debug, thiserror::Error)]
pub enum TlsFailure {
    /// The response is not TLS at all.
    #[error("the server does not use TLS on this port")]
    NotTls,
    /// No trusted authority signed the certificate.
    #[error("{0}")]
    Untrusted(String),
    /// The certificate is for other names.
    #[error("{0}")]
    WrongName(String),
    /// The certificate has expired, or is not valid yet.
    #[error("{0}")]
    OutOfDate(String),
}

impl TlsFailure {
    /// The reason in the source of an [`Error::Connect`](crate::Error::Connect), if it is one of these.
    pub fn from_error(error: &io::Error) -> Option<Self> {
        // The TLS error may be wrapped in further I/O errors, or have been classified already.
        let inner = error.get_ref()?;
        if let Some(known) = inner.downcast_ref::<Self>() {
            return Some(known.clone());
        }
        if let Some(nested) = inner.downcast_ref::<io::Error>() {
            return Self::from_error(nested);
        }
        if let Some(crate::Error::Connect { source, .. }) = inner.downcast_ref() {
            return Self::from_error(source);
        }
        let error = inner.downcast_ref::<Error>()?;
        let Error::InvalidCertificate(reason) = error else {
            return matches!(error, Error::InvalidMessage(InvalidMessage::InvalidContentType))
                .then_some(Self::NotTls);
        };
        let kind = match reason {
            CertificateError::UnknownIssuer | CertificateError::BadSignature => Self::Untrusted,
            CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. } => {
                Self::WrongName
            }
            CertificateError::Expired
            | CertificateError::ExpiredContext { .. }
            | CertificateError::NotValidYet
            | CertificateError::NotValidYetContext { .. } => Self::OutOfDate,
            _ => return None,
        };
        Some(kind(error.to_string()))
    }
}
