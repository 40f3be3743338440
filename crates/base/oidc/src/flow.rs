//! The messages of the authorisation code flow (RFC 6749 §4.1) with PKCE (RFC 7636).

use crate::discovery::Discovery;
use crate::token::excerpt;
use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use formwork_http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, HeaderValue};
use formwork_http::{Method, Request, Url};
use formwork_model::{Json, Secret};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use sha2::{Digest as _, Sha256};

/// The bytes that are escaped in a form.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// The server's registration at a provider of people.
#[derive(Debug)]
pub struct Registration {
    /// The issuer.
    pub issuer: String,
    /// The client id.
    pub client_id: String,
    /// The client secret; a public client has none.
    pub client_secret: Option<Secret<String>>,
    /// The scopes to request.
    pub scopes: Vec<String>,
}

/// The unguessable values of one sign-in.
#[derive(Debug)]
pub struct Attempt {
    /// Comes back in the callback.
    pub state: String,
    /// Comes back in the ID token.
    pub nonce: String,
    /// Proves that the code is redeemed by the party that asked for it: 43 to 128 unreserved characters.
    pub verifier: Secret<String>,
}

impl Registration {
    /// The address to which the browser is sent.
    pub(crate) fn authorization_url(&self, mut endpoint: Url, callback: &str, attempt: &Attempt) -> Url {
        endpoint.query_pairs_mut().extend_pairs([
            ("response_type", "code"),
            ("client_id", &self.client_id),
            ("redirect_uri", callback),
            ("scope", &self.scopes.join(" ")),
            ("state", &attempt.state),
            ("nonce", &attempt.nonce),
            ("code_challenge", &challenge(attempt.verifier.expose())),
            ("code_challenge_method", "S256"),
        ]);
        endpoint
    }

    /// The request that redeems a code. Returns `None` if the provider has no token endpoint.
    pub(crate) fn code_request(
        &self,
        discovery: &Discovery,
        callback: &str,
        attempt: &Attempt,
        code: &str,
    ) -> Option<Request> {
        let escaped = |text: &str| utf8_percent_encode(text, ESCAPED).to_string();
        let mut request = Request::new(Method::POST, discovery.token.clone()?);
        request.headers.insert(ACCEPT, HeaderValue::from_static("application/json"));
        request.headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/x-www-form-urlencoded"));
        let mut form = vec![
            ("grant_type", "authorization_code"),
            ("code", code),
            ("redirect_uri", callback),
            ("code_verifier", attempt.verifier.expose()),
        ];
        // Prefer HTTP Basic authentication. A public client, and one whose provider requires it, identifies itself in
        // the body.
        match self.client_secret.as_ref().map(|secret| secret.expose().as_str()) {
            Some(secret) if !discovery.secret_in_body => {
                let login = STANDARD.encode(format!("{}:{}", escaped(&self.client_id), escaped(secret)));
                let mut value = HeaderValue::try_from(format!("Basic {login}")).ok()?;
                value.set_sensitive(true);
                request.headers.insert(AUTHORIZATION, value);
            }
            secret => {
                form.push(("client_id", &self.client_id));
                form.extend(secret.map(|secret| ("client_secret", secret)));
            }
        }
        let pairs: Vec<_> =
            form.into_iter().map(|(name, value)| format!("{name}={}", escaped(value))).collect();
        request.body = pairs.join("&").into();
        Some(request)
    }
}

/// The tokens in the answer to a code.
pub(crate) struct Tokens {
    pub(crate) id: Secret<String>,
    pub(crate) access: Option<Secret<String>>,
}

/// Parses the token endpoint's response into its tokens, or the provider's error code. The error's description may
/// quote the request, and is dropped, as is any refresh token.
pub(crate) fn tokens_of(is_success: bool, body: &[u8]) -> Result<Tokens, String> {
    let answer: Json = serde_json::from_slice(body).unwrap_or_default();
    match (answer["id_token"].as_str(), answer["error"].as_str()) {
        (Some(token), _) if is_success => Ok(Tokens {
            id: Secret::new(token.to_owned()),
            access: answer["access_token"].as_str().map(|access| Secret::new(access.to_owned())),
        }),
        (_, Some(error)) => Err(excerpt(error)),
        _ => Err("no ID token".to_owned()),
    }
}

/// The request for a person's claims (OpenID Connect Core 1.0, section 5.3.1). Returns `None` if the token cannot be
/// in a header.
pub(crate) fn user_info_request(endpoint: Url, access_token: &Secret<String>) -> Option<Request> {
    let mut bearer = HeaderValue::try_from(format!("Bearer {}", access_token.expose())).ok()?;
    bearer.set_sensitive(true);
    let mut request = Request::new(Method::GET, endpoint);
    request.headers.insert(ACCEPT, HeaderValue::from_static("application/json"));
    request.headers.insert(AUTHORIZATION, bearer);
    Some(request)
}

/// The PKCE `S256` challenge for a verifier.
fn challenge(verifier: &str) -> String {
    URL_SAFE_NO_PAD.encode(Sha256::digest(verifier.as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn the_challenge_is_that_of_the_standard() {
        let verifier = "dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk";
        assert_eq!(challenge(verifier), "E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM");
    }

    #[test]
    fn the_secret_is_escaped_and_sent_in_the_one_place_that_the_provider_accepts() {
        let issuer = "https://id.example";
        let registration = Registration {
            issuer: issuer.to_owned(),
            client_id: "a:b".to_owned(),
            client_secret: Some(Secret::new("c&d".to_owned())),
            scopes: Vec::new(),
        };
        let attempt = Attempt { state: "s".into(), nonce: "n".into(), verifier: Secret::new("v".to_owned()) };
        let request = |method: &str| {
            let document = json!({
                "issuer": issuer, "jwks_uri": issuer, "token_endpoint": issuer,
                "token_endpoint_auth_methods_supported": [method],
            });
            let discovery = Discovery::parse(issuer, document.to_string().as_bytes()).expect("valid");
            registration.code_request(&discovery, "/cb", &attempt, "x&y=z").expect("it has the endpoint")
        };
        let common = "grant_type=authorization_code&code=x%26y%3Dz&redirect_uri=%2Fcb&code_verifier=v";
        let basic = request("client_secret_basic");
        assert_eq!(basic.headers[AUTHORIZATION], format!("Basic {}", STANDARD.encode("a%3Ab:c%26d")));
        assert_eq!(basic.body, common);
        let post = request("client_secret_post");
        assert_eq!(post.body, format!("{common}&client_id=a%3Ab&client_secret=c%26d"));
        assert!(!post.headers.contains_key(AUTHORIZATION));
    }
}
