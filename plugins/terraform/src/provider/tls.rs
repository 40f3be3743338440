//! Mutual TLS with a provider, as in go-plugin. Each side trusts exactly one certificate: ours is in the provider's
//! environment, and the provider's is in its handshake line. Our key never leaves this process.

use p521::ecdsa::signature::Verifier as _;
use p521::ecdsa::{Signature, VerifyingKey};
use std::io;
use std::sync::Arc;
use tokio::net::UnixStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_rustls::rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use tokio_rustls::rustls::crypto::{self, WebPkiSupportedAlgorithms};
use tokio_rustls::rustls::pki_types::{
    AlgorithmIdentifier, CertificateDer, InvalidSignature, PrivatePkcs8KeyDer, ServerName,
    SignatureVerificationAlgorithm, UnixTime, alg_id,
};
use tokio_rustls::rustls::{CertificateError, ClientConfig, DigitallySignedStruct, Error, SignatureScheme};

/// The name in the certificates of both sides.
const HOST: &str = "localhost";

/// The signatures of go-plugin's keys, which ring cannot verify.
static P521_ONLY: WebPkiSupportedAlgorithms = WebPkiSupportedAlgorithms {
    all: &[&P521Sha512],
    mapping: &[(SignatureScheme::ECDSA_NISTP521_SHA512, &[&P521Sha512])],
};

/// Our key and certificate for one process.
pub(super) struct ClientIdentity(rcgen::CertifiedKey<rcgen::KeyPair>);

impl ClientIdentity {
    pub(super) fn generate() -> Result<Self, rcgen::Error> {
        // Each start of a provider waits for this key, and the library's default curve is slower.
        let signing_key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
        let cert = rcgen::CertificateParams::new([HOST.to_owned()])?.self_signed(&signing_key)?;
        Ok(Self(rcgen::CertifiedKey { cert, signing_key }))
    }

    /// The value of `PLUGIN_CLIENT_CERT`. It is not a secret.
    pub(super) fn certificate_pem(&self) -> String {
        self.0.cert.pem()
    }

    /// Starts TLS with the provider that has announced this certificate, in DER.
    pub(super) async fn connect(
        &self,
        stream: UnixStream,
        certificate: Vec<u8>,
    ) -> io::Result<TlsStream<UnixStream>> {
        let config = self.config(certificate).map_err(io::Error::other)?;
        let name = ServerName::try_from(HOST).map_err(io::Error::other)?;
        // The state of a handshake is large, and would be part of every future that may start a provider.
        Box::pin(TlsConnector::from(Arc::new(config)).connect(name, stream)).await
    }

    fn config(&self, certificate: Vec<u8>) -> Result<ClientConfig, Error> {
        #[expect(deprecated, reason = "ring has no post-quantum key exchange, but builds in seconds")]
        let ring = Arc::new(crypto::ring::default_provider());
        let verifier = PinnedCertificate {
            certificate: certificate.into(),
            ring_algorithms: ring.signature_verification_algorithms,
        };
        let key = PrivatePkcs8KeyDer::from(self.0.signing_key.serialize_der());
        let mut config = ClientConfig::builder_with_provider(ring)
            .with_safe_default_protocol_versions()?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier))
            .with_client_auth_cert(vec![self.0.cert.der().clone()], key.into())?;
        config.alpn_protocols = vec![b"h2".to_vec()];
        Ok(config)
    }
}

/// Accepts only the holder of one certificate. The usual verifier rejects go-plugin's, which is marked as an authority.
#[derive(Debug)]
struct PinnedCertificate {
    certificate: CertificateDer<'static>,
    ring_algorithms: WebPkiSupportedAlgorithms,
}

impl PinnedCertificate {
    fn algorithms(&self, scheme: SignatureScheme) -> &WebPkiSupportedAlgorithms {
        if scheme == SignatureScheme::ECDSA_NISTP521_SHA512 { &P521_ONLY } else { &self.ring_algorithms }
    }
}

impl ServerCertVerifier for PinnedCertificate {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _name: &ServerName<'_>,
        _ocsp_response: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if *certificate == self.certificate {
            Ok(ServerCertVerified::assertion())
        } else {
            Err(CertificateError::UnknownIssuer.into())
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        crypto::verify_tls12_signature(message, certificate, signed, self.algorithms(signed.scheme))
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        crypto::verify_tls13_signature(message, certificate, signed, self.algorithms(signed.scheme))
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        // P-521 must come first. A provider from before Go 1.13 uses TLS 1.2, and signs with the hash of the first
        // ECDSA scheme, whatever its curve.
        [P521_ONLY.supported_schemes(), self.ring_algorithms.supported_schemes()].concat()
    }
}

/// ECDSA on the curve P-521, with SHA-512.
#[derive(Debug)]
struct P521Sha512;

impl SignatureVerificationAlgorithm for P521Sha512 {
    fn verify_signature(&self, key: &[u8], message: &[u8], signature: &[u8]) -> Result<(), InvalidSignature> {
        let key = VerifyingKey::from_sec1_bytes(key).map_err(|_| InvalidSignature)?;
        let signature = Signature::from_der(signature).map_err(|_| InvalidSignature)?;
        key.verify(message, &signature).map_err(|_| InvalidSignature)
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        alg_id::ECDSA_P521
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        alg_id::ECDSA_SHA512
    }
}
