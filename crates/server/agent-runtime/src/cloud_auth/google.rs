//! Access tokens of Google service accounts (RFC 7523).

use super::{failed, secret};
use crate::egress::{self, Outbound};
use crate::{Result, Runtime};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use formwork_http::{Method, Url};
use formwork_model::{Secret, Timestamp};
use formwork_secret::Redactor;
use jsonwebtoken::{Algorithm, EncodingKey, Header};
use parking_lot::{Mutex, MutexGuard};
use rsa::pkcs1::EncodeRsaPrivateKey as _;
use rsa::pkcs8::DecodePrivateKey as _;
use serde::Deserialize;
use serde_json::json;
use sha2::{Digest as _, Sha256};
use std::collections::HashMap;

const TOKEN_URI: &str = "https://oauth2.googleapis.com/token";
const GRANT: &str = "grant_type=urn%3Aietf%3Aparams%3Aoauth%3Agrant-type%3Ajwt-bearer";
/// The longest life of an assertion and of a cached token, in seconds.
const MAX_LIFETIME_SECONDS: u64 = 3600;
/// A token is renewed this many seconds before it expires.
const RENEWAL_MARGIN_SECONDS: u64 = 300;
const MOST_CACHED: usize = 1024;

type Cached = HashMap<[u8; 32], (Secret<String>, Timestamp)>;

/// Access tokens with the time at which each must be renewed. The cache key is a digest that includes the private key,
/// so knowing an account's name is not enough to get its token.
#[derive(Default)]
struct Cache(Mutex<Cached>);

impl Cache {
    /// Locks the runtime's token cache.
    fn lock(runtime: &Runtime) -> MutexGuard<'_, Cached> {
        runtime.state::<Self>().0.lock()
    }
}

/// The key file of a service account.
#[derive(Debug, Deserialize)]
pub struct ServiceAccount {
    /// The project that the account is in.
    pub project_id: Option<String>,
    client_email: String,
    #[serde(deserialize_with = "secret")]
    private_key: Secret<String>,
    private_key_id: Option<String>,
    token_uri: Option<String>,
}

#[derive(Deserialize)]
struct TokenResponse {
    #[serde(deserialize_with = "secret")]
    access_token: Secret<String>,
    expires_in: Option<u64>,
}

impl ServiceAccount {
    /// Reads the text of a key file. The error quotes none of it.
    pub fn parse(file: &Secret<String>) -> Result<Self> {
        serde_json::from_str(file.expose()).map_err(|_| {
            failed(
                "The credentials are not the key file of a Google service account, with `client_email` and \
                 `private_key`. Store the whole JSON file in the secret.",
            )
        })
    }

    /// Sets a request's `authorization` header to a cached or new access token for the space-separated `scopes`. Adds
    /// the credentials to `secrets`, for redaction.
    pub async fn authorise(
        &self,
        runtime: &Runtime,
        request: Outbound,
        scopes: &str,
        secrets: &mut Redactor,
    ) -> Result<Outbound> {
        secrets.add(&self.private_key);
        let parts = [self.private_key.expose().as_str(), &self.client_email, self.token_uri(), scopes];
        // Each part is hashed separately, so that the boundaries between parts are unambiguous.
        let digest = |all: Sha256, part: &str| all.chain_update(Sha256::digest(part));
        let key: [u8; 32] = parts.into_iter().fold(Sha256::new(), digest).finalize().into();
        let now = runtime.now();
        let copy = |token: &Secret<String>| Secret::new(token.expose().clone());
        let cached =
            Cache::lock(runtime).get(&key).filter(|(_, until)| now < *until).map(|(token, _)| copy(token));
        let token = if let Some(token) = cached {
            token
        } else {
            let granted = Box::pin(self.exchange(runtime, scopes, secrets)).await;
            let TokenResponse { access_token, expires_in } =
                granted.map_err(|error| error.redacted(secrets))?;
            let seconds = expires_in
                .unwrap_or(MAX_LIFETIME_SECONDS)
                .min(MAX_LIFETIME_SECONDS)
                .saturating_sub(RENEWAL_MARGIN_SECONDS);
            let mut cache = Cache::lock(runtime);
            // Evict expired tokens. If the cache is still full, the new token is used without being cached.
            cache.retain(|_, (_, until)| now < *until);
            if cache.len() < MOST_CACHED {
                cache.insert(key, (copy(&access_token), now.plus(seconds * 1000)));
            }
            access_token
        };
        secrets.add(&token);
        request.header("authorization", Secret::new(format!("Bearer {}", token.expose())).expose())
    }

    fn token_uri(&self) -> &str {
        self.token_uri.as_deref().filter(|uri| !uri.is_empty()).unwrap_or(TOKEN_URI)
    }

    /// Signs the JWT that is exchanged for an access token. `None` if the private key is unusable.
    fn assertion(&self, scopes: &str, now: Timestamp) -> Option<Secret<String>> {
        let pem = self.private_key.expose();
        let lines = pem.lines().map(str::trim).filter(|line| !line.starts_with("-----"));
        let der = Secret::new(STANDARD.decode(Secret::new(lines.collect::<String>()).expose()).ok()?);
        // Google writes PKCS #8, and the signer reads PKCS #1.
        let key = match rsa::PrivateKey::from_pkcs8_der(der.expose()) {
            Ok(key) => EncodingKey::from_rsa_der(key.to_pkcs1_der().ok()?.as_bytes()),
            Err(_) => EncodingKey::from_rsa_der(der.expose()),
        };
        let issued = now.since(Timestamp(0)) / 1000;
        let claims = json!({
            "iss": self.client_email, "scope": scopes, "aud": self.token_uri(), "iat": issued, "exp": issued + MAX_LIFETIME_SECONDS,
        });
        let header = Header { kid: self.private_key_id.clone(), ..Header::new(Algorithm::RS256) };
        jsonwebtoken::encode(&header, &claims, &key).ok().map(Secret::new)
    }

    /// Requests an access token from the account's token endpoint.
    async fn exchange(
        &self,
        runtime: &Runtime,
        scopes: &str,
        secrets: &mut Redactor,
    ) -> Result<TokenResponse> {
        let url = Url::parse(self.token_uri())
            .map_err(|_| failed("The `token_uri` of the Google service account is not a URL"))?;
        let assertion = self.assertion(scopes, runtime.now()).ok_or_else(|| {
            failed("The `private_key` of the Google service account is not an RSA key in PEM format")
        })?;
        secrets.add(&assertion);
        let body = format!("{GRANT}&assertion={}", assertion.expose()).into();
        // A redirect would take the assertion to another host.
        let request = Outbound {
            body,
            max_body: 64 << 10,
            follows_redirects: false,
            ..Outbound::new(Method::POST, url)
        };
        let request = request.header("content-type", "application/x-www-form-urlencoded")?;
        let answer = runtime.egress.send(request).await?;
        let status = answer.status.as_u16();
        if answer.status.is_success() {
            let granted = serde_json::from_slice(&answer.body);
            return granted.map_err(|_| failed("Google's token endpoint answered without an `access_token`"));
        }
        let said = egress::cleaned(secrets, &String::from_utf8_lossy(&answer.body));
        let said = egress::excerpt(said.trim(), 500);
        let error = failed(format!("Google gave the service account no token: HTTP {status}: {said}"));
        Err(error.with("upstream_status", status).transient(matches!(status, 408 | 429 | 500..)))
    }
}
