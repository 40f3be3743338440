//! A server's certificate.

use crate::connection::Stream;
use std::io;
use std::net::TcpStream;
use std::sync::Arc;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::{ServerConfig, ServerConnection, StreamOwned, crypto::ring};

/// A certificate with its private key.
#[derive(Clone, Debug)]
pub struct Certificate {
    config: Arc<ServerConfig>,
    pem: String,
}

impl Certificate {
    /// Issues a new self-signed certificate for the name `localhost`.
    pub fn for_localhost() -> Self {
        let issued = rcgen::generate_simple_self_signed(["localhost".to_owned()]).expect("the name is valid");
        Self::from_pem(&issued.cert.pem(), &issued.signing_key.serialize_pem())
    }

    /// Reads a certificate and its key. Panics unless they are valid and belong together.
    pub fn from_pem(certificate: &str, key: &str) -> Self {
        let chain = vec![CertificateDer::from_pem_slice(certificate.as_bytes()).expect("a PEM certificate")];
        let key = PrivateKeyDer::from_pem_slice(key.as_bytes()).expect("a PEM key");
        let config = ServerConfig::builder_with_provider(Arc::new(ring::default_provider()))
            .with_safe_default_protocol_versions()
            .and_then(|builder| builder.with_no_client_auth().with_single_cert(chain, key))
            .expect("the key belongs to the certificate");
        Self { config: Arc::new(config), pem: certificate.to_owned() }
    }

    /// The certificate as PEM text, for a client to trust.
    pub fn pem(&self) -> &str {
        &self.pem
    }

    pub(crate) fn secure<'a>(&self, socket: &'a TcpStream) -> io::Result<Box<dyn Stream + 'a>> {
        let connection = ServerConnection::new(Arc::clone(&self.config)).map_err(io::Error::other)?;
        Ok(Box::new(StreamOwned::new(connection, socket)))
    }
}
