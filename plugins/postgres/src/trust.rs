//! Which server certificates a target trusts.

use crate::failure::Failure;
use crate::target::{Target, TlsMode};
use std::sync::Arc;
use tokio_rustls::rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use tokio_rustls::rustls::client::{WebPkiServerVerifier, verify_server_name};
use tokio_rustls::rustls::crypto::{
    CryptoProvider, WebPkiSupportedAlgorithms, verify_tls13_signature_with_raw_key,
};
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName, SubjectPublicKeyInfoDer, UnixTime};
use tokio_rustls::rustls::server::ParsedCertificate;
use tokio_rustls::rustls::{
    CertificateError, DigitallySignedStruct, Error, PeerMisbehaved, RootCertStore, SignatureScheme,
};

/// Checks a server as the target's `sslMode` says. In every mode the server must hold its certificate's key.
#[derive(Debug)]
pub(crate) struct Verifier {
    /// The standard checks; `None` if any certificate is accepted.
    chain: Option<Arc<WebPkiServerVerifier>>,
    checks_name: bool,
    /// The certificates of `caCertificate`. A server that presents one of them needs no issuer.
    pinned: Vec<CertificateDer<'static>>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl Verifier {
    pub(crate) fn of(target: &Target, provider: Arc<CryptoProvider>) -> Result<Self, Failure> {
        let algorithms = provider.signature_verification_algorithms;
        if matches!(target.tls, TlsMode::Disable | TlsMode::Require) {
            return Ok(Self { chain: None, checks_name: false, pinned: Vec::new(), algorithms });
        }
        let wrong = |error: &dyn std::fmt::Display| {
            Failure::invalid(format!("the target's `CaCertificate` is invalid: {error}"))
        };
        let pem = target.authority.as_deref().unwrap_or_default();
        let pinned: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem.as_bytes()).collect();
        let pinned = pinned.map_err(|error| wrong(&error))?;
        let mut roots = RootCertStore::empty();
        for certificate in &pinned {
            roots.add(certificate.clone()).map_err(|error| wrong(&error))?;
        }
        if target.authority.is_none() {
            roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
        }
        if roots.is_empty() {
            let message = "no certificate authority is available to verify the server: set one in \
                 the target's `CaCertificate`";
            return Err(Failure::invalid(message));
        }
        let chain = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider).build();
        let chain = Some(chain.map_err(|error| wrong(&error))?);
        Ok(Self { chain, checks_name: target.tls == TlsMode::VerifyFull, pinned, algorithms })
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
        use CertificateError::{
            Expired, ExpiredContext, NotValidForName, NotValidForNameContext, NotValidYet, NotValidYetContext,
        };
        let Some(chain) = &self.chain else { return Ok(ServerCertVerified::assertion()) };
        // The standard checks take the dates first, then the chain, then the name.
        let verdict = chain.verify_server_cert(end_entity, intermediates, server_name, ocsp_response, now);
        let Err(Error::InvalidCertificate(problem)) = &verdict else { return verdict };
        let is_trusted = match problem {
            Expired | ExpiredContext { .. } | NotValidYet | NotValidYetContext { .. } => false,
            NotValidForName | NotValidForNameContext { .. } => true,
            _ => self.pinned.iter().any(|pinned| pinned.as_ref() == end_entity.as_ref()),
        };
        if !is_trusted {
            return verdict;
        }
        if self.checks_name {
            verify_server_name(&ParsedCertificate::try_from(end_entity)?, server_name)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let key = public_key(certificate)?;
        let key = webpki::RawPublicKeyEntity::try_from(&key).map_err(|_| CertificateError::BadEncoding)?;
        let offered = self.algorithms.mapping.iter().find(|(scheme, _)| *scheme == signed.scheme);
        let (_, candidates) = offered.ok_or(PeerMisbehaved::SignedHandshakeWithUnadvertisedSigScheme)?;
        // In TLS 1.2 a scheme does not name the curve, so several algorithms may fit it.
        if candidates
            .iter()
            .any(|algorithm| key.verify_signature(*algorithm, message, signed.signature()).is_ok())
        {
            return Ok(HandshakeSignatureValid::assertion());
        }
        Err(CertificateError::BadSignature.into())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature_with_raw_key(message, &public_key(certificate)?, signed, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

/// The key of a certificate. It is parsed as a trust anchor because only that parser reads X.509 version 1.
fn public_key(certificate: &CertificateDer<'_>) -> Result<SubjectPublicKeyInfoDer<'static>, Error> {
    let parsed = webpki::anchor_from_trusted_cert(certificate).map_err(|_| CertificateError::BadEncoding)?;
    Ok(webpki::spki_for_anchor(&parsed))
}

/// Why a certificate was rejected and what to do, where the library's own message does not say.
pub(crate) fn advice(error: &Error) -> Option<&'static str> {
    let Error::InvalidCertificate(problem) = error else { return None };
    match problem {
        CertificateError::UnknownIssuer => Some(
            "no trusted authority signed the server's certificate. Put its authority, or the certificate itself, \
             in the target's `caCertificate`",
        ),
        CertificateError::NotValidForNameContext { presented, .. } if presented.is_empty() => Some(
            "the server's certificate has no subjectAltName, and its common name is not used. Reissue it with \
             the host as a subjectAltName, or set `sslMode` to `verify-ca`",
        ),
        CertificateError::Other(other) => match other.0.downcast_ref::<webpki::Error>()? {
            webpki::Error::UnsupportedCertVersion => Some(
                "the server's certificate is X.509 version 1, whose issuer and host name cannot be checked. \
                 Reissue it with a subjectAltName, or put it in the target's `caCertificate` and set `sslMode` to \
                 `verify-ca`",
            ),
            webpki::Error::CaUsedAsEndEntity => Some(
                "the server's certificate is a CA certificate, as self-signed ones usually are. To trust \
                 it, put it in the target's `caCertificate`",
            ),
            _ => None,
        },
        _ => None,
    }
}
