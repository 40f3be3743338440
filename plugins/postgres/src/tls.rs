//! A target's TLS settings, and the advice for a certificate that they reject.

use crate::failure::Failure;
use crate::target::{Target, TlsMode};
use formwork_libpq::{Authorities, Rejection, Tls, TlsError, TlsOptions, Trust};

/// The TLS settings of a target; unused if its mode is `disable`.
pub(crate) fn settings(target: &Target) -> Result<Tls, Failure> {
    let trust = matches!(target.tls, TlsMode::VerifyCa | TlsMode::VerifyFull).then(|| Trust {
        authorities: target.authority.clone().map_or(Authorities::System, Authorities::Pem),
        checks_name: target.tls == TlsMode::VerifyFull,
        accepts_legacy: false,
        revoked: None,
    });
    Tls::new(&TlsOptions { trust, ..TlsOptions::default() }).map_err(|error| {
        Failure::invalid(match error {
            TlsError::Authority(error) => format!("the target's `CaCertificate` is invalid: {error}"),
            TlsError::NoAuthority => {
                "no certificate authority is available to verify the server: set one in \
                 the target's `CaCertificate`"
                    .to_owned()
            }
            other => other.to_string(),
        })
    })
}

/// Why TLS failed, unless the library says so, and what to do.
pub(crate) fn advice(rejection: Rejection) -> &'static str {
    match rejection {
        Rejection::UnknownIssuer => {
            "no trusted authority signed the server's certificate. Put its authority, or the certificate itself, \
             in the target's `caCertificate`, or set `sslMode = \"require\"`, which checks no certificate"
        }
        Rejection::NoAltName => {
            "the server's certificate has no subjectAltName, and its common name is not used. Reissue it with \
             the host as a subjectAltName, or set `sslMode` to `verify-ca`"
        }
        Rejection::Version1 => {
            "the server's certificate is X.509 version 1, whose issuer and host name cannot be checked. \
                 Reissue it with a subjectAltName, or put it in the target's `caCertificate` and set `sslMode` to \
                 `verify-ca`"
        }
        Rejection::SelfSigned => {
            "the server's certificate is a CA certificate, as self-signed ones usually are. To trust \
                 it, put it in the target's `caCertificate`, or set `sslMode = \"require\"`, which checks no certificate"
        }
        Rejection::OtherName => {
            "Set the target's `host` to a name in the certificate, or set `sslMode = \"verify-ca\"`, which checks only \
             the issuer"
        }
        Rejection::Expired => {
            "Renew the certificate, or set `sslMode = \"require\"`, which checks no certificate"
        }
        Rejection::NoTls => {
            "For a server on this machine or on a network that you trust, set `sslMode = \"disable\"` in the target's \
             configuration (`SslMode: disable` in a template)"
        }
    }
}
