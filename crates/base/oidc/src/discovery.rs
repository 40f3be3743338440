//! An issuer's discovery document (OpenID Connect Discovery 1.0).

use crate::address::endpoint_of;
use formwork_http::{Url, parse_url};
use serde::Deserialize;

/// The parts of the document that are used.
#[derive(Clone, Debug)]
pub(crate) struct Discovery {
    pub(crate) keys: Url,
    /// An issuer of job tokens has none.
    pub(crate) authorization: Option<Url>,
    /// An issuer of job tokens has none.
    pub(crate) token: Option<Url>,
    /// The `UserInfo` endpoint, as it is written. It is checked only when it is needed.
    pub(crate) user_info: Option<String>,
    /// Whether the client secret goes into the body, because the provider does not accept it in a header.
    pub(crate) secret_in_body: bool,
    /// Whether the provider names itself in each callback (RFC 9207).
    pub(crate) names_itself: bool,
}

#[derive(Deserialize)]
struct Document {
    issuer: String,
    jwks_uri: String,
    authorization_endpoint: Option<String>,
    token_endpoint: Option<String>,
    userinfo_endpoint: Option<String>,
    token_endpoint_auth_methods_supported: Option<Vec<String>>,
    authorization_response_iss_parameter_supported: Option<bool>,
}

impl Discovery {
    /// The address of an issuer's document.
    pub(crate) fn address(issuer: &str) -> Option<Url> {
        parse_url(&format!("{}/.well-known/openid-configuration", issuer.trim_end_matches('/')))
    }

    /// Parses the document of this issuer. The error completes the sentence "The provider cannot be used: …".
    pub(crate) fn parse(issuer: &str, bytes: &[u8]) -> Result<Self, String> {
        let document: Document = serde_json::from_slice(bytes)
            .map_err(|_| "its discovery document is not JSON with `issuer` and `jwks_uri`".to_owned())?;
        if document.issuer != issuer {
            let named = crate::token::excerpt(&document.issuer);
            return Err(format!(
                "its discovery document names the issuer `{named}`, which must match exactly"
            ));
        }
        let endpoint = |text: &str| {
            endpoint_of(issuer, text).ok_or("its discovery document names an address that does not use HTTPS")
        };
        let methods = document.token_endpoint_auth_methods_supported.unwrap_or_default();
        let accepts = |method: &str| methods.iter().any(|known| known == method);
        Ok(Self {
            keys: endpoint(&document.jwks_uri)?,
            authorization: document.authorization_endpoint.as_deref().map(endpoint).transpose()?,
            token: document.token_endpoint.as_deref().map(endpoint).transpose()?,
            user_info: document.userinfo_endpoint,
            secret_in_body: accepts("client_secret_post") && !accepts("client_secret_basic"),
            names_itself: document.authorization_response_iss_parameter_supported == Some(true),
        })
    }
}
