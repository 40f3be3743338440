//! The TLS settings of a cluster. They accept the certificates that kubectl accepts.

use crate::failure::{Cause, Failure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use formwork_core_model::Secret;
use formwork_http::Roots;
use kube::Config;
use kube::client::ConfigExt as _;
use kube::config::AuthInfo;
use std::sync::Arc;
use tokio_rustls::rustls::crypto::ring::sign::any_supported_type;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::sign::{CertifiedKey, SingleCertAndKey};
use tokio_rustls::rustls::{ClientConfig, Error, InconsistentKeys};

/// A client certificate and its key, in PEM.
pub(super) type Identity = (Vec<u8>, Secret<Vec<u8>>);

/// The client certificate that a kubeconfig's user has or names.
pub(super) fn identity_of(user: &AuthInfo) -> Result<Option<Identity>, Failure> {
    let written = Secret::new(serde_json::to_value(user).unwrap_or_default());
    // Inline data, under `KEY-data`, takes precedence over a file, under `KEY`.
    let load = |key: &str| {
        let text = |key: &str| written.expose()[key].as_str().filter(|value| !value.is_empty());
        let loaded = match (text(&format!("{key}-data")), text(key)) {
            (Some(data), _) => {
                STANDARD.decode(data.trim()).map_err(|_| format!("`{key}-data` is not base64"))
            }
            (None, Some(file)) => {
                std::fs::read(file).map_err(|error| format!("cannot read `{file}`: {error}"))
            }
            (None, None) => return Ok(None),
        };
        loaded.map(Some).map_err(|reason| unusable(&reason))
    };
    match (load("client-certificate")?, load("client-key")?) {
        (Some(certificate), Some(key)) => Ok(Some((certificate, Secret::new(key)))),
        (None, None) => Ok(None),
        _ => Err(unusable("the user needs both a certificate and its key")),
    }
}

/// Builds the TLS configuration: how the server is verified, and the client certificate, if there is one.
pub(super) fn settings(config: &Config, identity: Option<&Identity>) -> Result<ClientConfig, Failure> {
    let mut settings = match &config.root_cert {
        Some(authorities) if !config.accept_invalid_certs => Roots::of_kubeconfig(authorities).config(),
        _ => {
            // `kube` sets up only the verification of the server. The client certificate is added below.
            let mut anonymous = config.clone();
            anonymous.auth_info = AuthInfo::default();
            let settings = anonymous.rustls_client_config();
            settings.map_err(|error| Failure::new(Cause::Target, format!("cannot set up TLS: {error}")))?
        }
    };
    if let Some(identity) = identity {
        settings.client_auth_cert_resolver = Arc::new(SingleCertAndKey::from(certified(identity)?));
    }
    Ok(settings)
}

/// Parses a client certificate and its key, and checks that they belong together.
fn certified((certificate, key): &Identity) -> Result<CertifiedKey, Failure> {
    let chain = CertificateDer::pem_slice_iter(certificate).collect::<Result<Vec<_>, _>>().ok();
    let chain =
        chain.filter(|chain| !chain.is_empty()).ok_or_else(|| unusable("it is not a certificate in PEM"))?;
    let key = PrivateKeyDer::from_pem_slice(key.expose()).ok().and_then(|key| any_supported_type(&key).ok());
    let key =
        key.ok_or_else(|| unusable("its key is not an unencrypted RSA, P-256, P-384 or Ed25519 key in PEM"))?;
    let certified = CertifiedKey::new(chain, key);
    // The library cannot read X.509 version 1, which the server accepts. The server then checks the pair.
    if certified.keys_match() == Err(Error::InconsistentKeys(InconsistentKeys::KeyMismatch)) {
        return Err(unusable("the key belongs to another certificate"));
    }
    Ok(certified)
}

fn unusable(reason: &str) -> Failure {
    Failure::new(Cause::Target, format!("cannot use the client certificate: {reason}"))
}
