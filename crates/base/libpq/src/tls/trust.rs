//! Verifies a PostgreSQL server's certificate by libpq's rules, and classifies the reasons for rejecting one.

use super::certificate::Certificate;
use super::{Authorities, TlsError, Trust};
use std::sync::Arc;
use tokio_rustls::rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use tokio_rustls::rustls::client::{WebPkiServerVerifier, verify_server_name};
use tokio_rustls::rustls::crypto::{
    CryptoProvider, WebPkiSupportedAlgorithms, verify_tls13_signature_with_raw_key,
};
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{
    CertificateDer, CertificateRevocationListDer, ServerName, SubjectPublicKeyInfoDer, UnixTime,
};
use tokio_rustls::rustls::server::ParsedCertificate;
use tokio_rustls::rustls::{
    CertificateError, DigitallySignedStruct, Error, PeerMisbehaved, RootCertStore, SignatureScheme,
};

/// Checks a server as a [`Trust`] says. In every mode the server must hold its certificate's key.
#[derive(Debug)]
pub(super) struct Verifier {
    /// The standard checks; `None` if any certificate is accepted.
    chain: Option<Arc<WebPkiServerVerifier>>,
    checks_name: bool,
    accepts_legacy: bool,
    checks_revocation: bool,
    /// The certificates that were given as authorities. A server that presents one of them needs no issuer.
    pinned: Vec<CertificateDer<'static>>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl Verifier {
    /// Creates the verifier with the authorities and revocation lists of `trust`. With `None`, any certificate is
    /// accepted.
    pub(super) fn from_trust(trust: Option<&Trust>, provider: Arc<CryptoProvider>) -> Result<Self, TlsError> {
        let mut verifier = Self {
            chain: None,
            checks_name: trust.is_some_and(|trust| trust.checks_name),
            accepts_legacy: trust.is_some_and(|trust| trust.accepts_legacy),
            checks_revocation: trust.is_some_and(|trust| trust.revoked.is_some()),
            pinned: Vec::new(),
            algorithms: provider.signature_verification_algorithms,
        };
        let Some(trust) = trust else { return Ok(verifier) };
        let wrong = |error: &dyn std::fmt::Display| TlsError::Authority(error.to_string());
        let mut roots = RootCertStore::empty();
        match &trust.authorities {
            Authorities::System => {
                roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
            }
            Authorities::Pem(pem) => {
                for certificate in CertificateDer::pem_slice_iter(pem.as_bytes()) {
                    let certificate = certificate.map_err(|error| wrong(&error))?;
                    roots.add(certificate.clone()).map_err(|error| wrong(&error))?;
                    verifier.pinned.push(certificate);
                }
            }
        }
        if roots.is_empty() {
            return Err(TlsError::NoAuthority);
        }
        let revoked = CertificateRevocationListDer::pem_slice_iter(
            trust.revoked.as_deref().unwrap_or_default().as_bytes(),
        );
        let revoked: Vec<_> = revoked.collect::<Result<_, _>>().map_err(|error| wrong(&error))?;
        if verifier.checks_revocation && revoked.is_empty() {
            return Err(wrong(&"the file of revocations has no list in PEM"));
        }
        let chain = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider);
        let chain = chain.with_crls(revoked).enforce_revocation_expiration().build();
        verifier.chain = Some(chain.map_err(|error| wrong(&error))?);
        Ok(verifier)
    }

    /// Checks an X.509 version 1 certificate, which the TLS library does not read. It must be pinned, or be signed
    /// directly by a pinned one. Returns whether it is.
    fn trusts_version_1(&self, der: &CertificateDer<'_>, now: UnixTime) -> Result<bool, Error> {
        // Revocation lists are not consulted here, so the certificate cannot be trusted if they must be.
        if self.checks_revocation {
            return Ok(false);
        }
        let Some(certificate) = Certificate::parse(der) else {
            return Ok(false);
        };
        let (from, until) = certificate.validity().ok_or(CertificateError::BadEncoding)?;
        match now.as_secs() {
            now if now < from => return Err(CertificateError::NotValidYet.into()),
            now if now > until => return Err(CertificateError::Expired.into()),
            _ => {}
        }
        let signed_by = |authority: &CertificateDer<'_>| {
            let anchor = webpki::anchor_from_trusted_cert(authority).ok()?;
            let key = webpki::spki_for_anchor(&anchor);
            let key = webpki::RawPublicKeyEntity::try_from(&key).ok()?;
            let mut fitting = self
                .algorithms
                .all
                .iter()
                .filter(|algorithm| *algorithm.signature_alg_id() == *certificate.algorithm);
            let is_issuer = *anchor.subject == *certificate.issuer && anchor.name_constraints.is_none();
            Some(
                is_issuer
                    && fitting.any(|algorithm| {
                        key.verify_signature(*algorithm, &certificate.signed, certificate.signature).is_ok()
                    }),
            )
        };
        Ok(self
            .pinned
            .iter()
            .any(|pinned| pinned.as_ref() == der.as_ref() || signed_by(pinned) == Some(true)))
    }

    /// Checks that a certificate is for this host. If legacy certificates are accepted, the common name counts for one
    /// without a subjectAltName.
    fn check_name(&self, der: &CertificateDer<'_>, name: &ServerName<'_>) -> Result<(), Error> {
        let checked = ParsedCertificate::try_from(der).and_then(|parsed| verify_server_name(&parsed, name));
        let has_no_alt_name = checked
            .as_ref()
            .err()
            .and_then(Rejection::of_certificate)
            .is_some_and(|rejection| matches!(rejection, Rejection::NoAltName | Rejection::Version1));
        if !(self.accepts_legacy && has_no_alt_name) {
            return checked;
        }
        if Certificate::parse(der).is_some_and(|certificate| certificate.has_common_name(&name.to_str())) {
            return Ok(());
        }
        Err(CertificateError::NotValidForNameContext { expected: name.to_owned(), presented: Vec::new() }
            .into())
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
            Expired, ExpiredContext, NotValidForName, NotValidForNameContext, NotValidYet,
            NotValidYetContext, Revoked,
        };
        let Some(chain) = &self.chain else { return Ok(ServerCertVerified::assertion()) };
        // The standard checks take the dates first, then the chain, then the name.
        let verdict = chain.verify_server_cert(end_entity, intermediates, server_name, ocsp_response, now);
        let Err(error @ Error::InvalidCertificate(problem)) = &verdict else { return verdict };
        // A wrong name therefore means that the dates and the chain are good. The name is checked below, if the mode
        // asks.
        let is_trusted = match problem {
            Expired | ExpiredContext { .. } | NotValidYet | NotValidYetContext { .. } | Revoked => false,
            NotValidForName | NotValidForNameContext { .. } => true,
            _ if self.accepts_legacy && Rejection::of_certificate(error) == Some(Rejection::Version1) => {
                self.trusts_version_1(end_entity, now)?
            }
            _ => self.pinned.iter().any(|pinned| pinned.as_ref() == end_entity.as_ref()),
        };
        if !is_trusted {
            return verdict;
        }
        if self.checks_name {
            self.check_name(end_entity, server_name)?;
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

/// Why TLS to a server failed, where the library's own message does not say what to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rejection {
    /// No trusted authority signed it.
    UnknownIssuer,
    /// It has no subjectAltName.
    NoAltName,
    /// It is X.509 version 1.
    Version1,
    /// It is an authority's, as self-signed certificates usually are.
    SelfSigned,
    /// It is for other hosts.
    OtherName,
    /// It has expired.
    Expired,
    /// The server has no TLS at all.
    NoTls,
}

impl Rejection {
    /// The rejection that an error of a connection stands for.
    pub fn from_error(error: &tokio_postgres::Error) -> Option<Self> {
        // The library tells this case apart by nothing else; the tests of connections show that it still does.
        let cause = std::error::Error::source(error).map(ToString::to_string);
        if cause.as_deref() == Some("server does not support TLS") {
            return Some(Self::NoTls);
        }
        super::tls_error(error).and_then(Self::of_certificate)
    }

    /// Whether the library's own message is worth showing before the advice.
    pub fn has_clear_cause(self) -> bool {
        matches!(self, Self::OtherName | Self::Expired | Self::NoTls)
    }

    /// Classifies a certificate error of the TLS library.
    fn of_certificate(error: &Error) -> Option<Self> {
        let Error::InvalidCertificate(problem) = error else { return None };
        match problem {
            CertificateError::UnknownIssuer => Some(Self::UnknownIssuer),
            CertificateError::NotValidForNameContext { presented, .. } if presented.is_empty() => {
                Some(Self::NoAltName)
            }
            CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. } => {
                Some(Self::OtherName)
            }
            CertificateError::Expired | CertificateError::ExpiredContext { .. } => Some(Self::Expired),
            CertificateError::Other(other) => match other.0.downcast_ref::<webpki::Error>()? {
                webpki::Error::UnsupportedCertVersion => Some(Self::Version1),
                webpki::Error::CaUsedAsEndEntity => Some(Self::SelfSigned),
                _ => None,
            },
            _ => None,
        }
    }
}
