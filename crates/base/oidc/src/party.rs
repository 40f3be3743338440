//! The client of OpenID Connect providers: its four requests (discovery, keys, code exchange, `UserInfo`), and the
//! cache of the first two.

use crate::address::endpoint_of;
use crate::discovery::Discovery;
use crate::flow::{Attempt, Registration, tokens_of, user_info_request};
use crate::keys::Keys;
use crate::token::{Expected, Refusal, TokenClaims, Unverified};
use crate::{PublicUrl, is_acceptable_issuer};
use formwork_http::{Client, Limits, Method, Proxies, Request, Roots, Url, with_causes};
use formwork_model::{Secret, Timestamp};
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The path to which a provider sends the browser back.
const CALLBACK: &str = "/auth/callback";
/// How long the discovery document and the keys may take together, and how long any other request may take.
const TIMEOUT: Duration = Duration::from_secs(8);
const MOST_BYTES: usize = 1 << 20;
/// The least time between two fetches that replace cached keys.
const REFETCH_MILLIS: i64 = 60 * 1_000;
/// How long keys are used before they are fetched again, so that a withdrawn key stops working.
const FRESH_MILLIS: i64 = 15 * 60 * 1_000;
/// How long keys are used at most while the provider cannot be reached.
const STALE_MILLIS: i64 = 24 * 60 * 60 * 1_000;

/// The reason why a sign-in failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OidcError {
    /// The token failed a check.
    #[error("The token was refused: {0}.")]
    Refused(#[from] Refusal),
    /// The provider did not accept the code.
    #[error("The identity provider did not accept the sign-in ({0}).")]
    CodeRejected(String),
    /// The provider cannot be reached, or its documents cannot be used.
    #[error("The identity provider cannot be used: {0}.")]
    Unavailable(String),
}

/// The result of redeeming a code.
#[derive(Debug)]
pub struct Redeemed {
    /// The verified claims of the ID token.
    pub claims: TokenClaims,
    issuer: String,
    access_token: Option<Secret<String>>,
}

/// The server as a client of identity providers.
#[derive(Debug)]
pub struct RelyingParty {
    public_url: PublicUrl,
    client: Client,
    /// Only issuers that an admin has configured get here. One request at a time fetches for each.
    issuers: Mutex<HashMap<String, Arc<tokio::sync::Mutex<Cache>>>>,
}

/// The documents of one issuer.
#[derive(Debug)]
struct IssuerDocuments {
    discovery: Discovery,
    keys: Keys,
    at: Timestamp,
}

#[derive(Debug, Default)]
struct Cache {
    published: Option<Arc<IssuerDocuments>>,
    /// When cached documents were last fetched again, successfully or not.
    refetched: Option<Timestamp>,
    /// The latest failure. The requests that waited for it share it.
    failure: Option<(Instant, String)>,
}

impl RelyingParty {
    /// A client that trusts the system's certificate authorities.
    pub fn new(public_url: PublicUrl, proxies: Proxies) -> Self {
        let client = Client::new(proxies.except_loopback(), Roots::default());
        Self { public_url, client, issuers: Mutex::default() }
    }

    /// The server's own address.
    pub fn public_url(&self) -> &PublicUrl {
        &self.public_url
    }

    /// The address at which a person signs in.
    pub fn authorization_url<'a>(
        &'a self,
        registration: &'a Registration,
        attempt: &'a Attempt,
        now: Timestamp,
    ) -> BoxFuture<'a, Result<String, OidcError>> {
        Box::pin(async move {
            let published = self.published(&registration.issuer, None, now).await?;
            let endpoint = published.discovery.authorization.clone().ok_or_else(not_for_people)?;
            Ok(registration.authorization_url(endpoint, &self.public_url.join(CALLBACK), attempt).into())
        })
    }

    /// Redeems the code of a callback, and verifies the ID token. `named_issuer` is the callback's
    /// `iss` (RFC 9207): the code of another provider must not be sent to this one.
    pub fn redeem<'a>(
        &'a self,
        registration: &'a Registration,
        attempt: &'a Attempt,
        code: &'a str,
        named_issuer: Option<&'a str>,
        now: Timestamp,
    ) -> BoxFuture<'a, Result<Redeemed, OidcError>> {
        Box::pin(async move {
            let issuer = registration.issuer.as_str();
            let published = self.published(issuer, None, now).await?;
            // The callback must name this issuer, and may omit it only if the provider does not promise to send it.
            if named_issuer.map_or(published.discovery.names_itself, |named| named != issuer) {
                return Err(Refusal::Issuer.into());
            }
            let callback = self.public_url.join(CALLBACK);
            let request = registration.code_request(&published.discovery, &callback, attempt, code);
            let limits = Limits { deadline: Instant::now() + TIMEOUT, max_body: MOST_BYTES };
            let answer = self.client.exchange(request.ok_or_else(not_for_people)?, limits).await;
            let answer = answer.map_err(|error| OidcError::Unavailable(with_causes(&error)))?;
            if answer.status().is_server_error() {
                return Err(OidcError::Unavailable(format!("it answered with HTTP {}", answer.status())));
            }
            let tokens = tokens_of(answer.status().is_success(), answer.body());
            let tokens = tokens.map_err(OidcError::CodeRejected)?;
            let expected =
                Expected { issuer, audience: &registration.client_id, nonce: Some(&attempt.nonce) };
            let claims = self.verify(Unverified::parse(tokens.id.expose())?, &expected, now).await?;
            Ok(Redeemed { claims, issuer: issuer.to_owned(), access_token: tokens.access })
        })
    }

    /// The claims that the provider's `UserInfo` endpoint has of the same person; `None` if it has no such endpoint.
    pub fn user_info<'a>(
        &'a self,
        redeemed: &'a Redeemed,
        now: Timestamp,
    ) -> BoxFuture<'a, Result<Option<TokenClaims>, OidcError>> {
        Box::pin(async move {
            let published = self.published(&redeemed.issuer, None, now).await?;
            let Some(address) = &published.discovery.user_info else { return Ok(None) };
            let unusable = |problem: &str| {
                OidcError::Unavailable(format!(
                    "its ID token lacks a claim that a sign-on rule tests, and its UserInfo endpoint {problem}"
                ))
            };
            let endpoint =
                endpoint_of(&redeemed.issuer, address).ok_or_else(|| unusable("does not use HTTPS"))?;
            let request = redeemed.access_token.as_ref().and_then(|token| user_info_request(endpoint, token));
            let request = request.ok_or_else(|| unusable("needs an access token, which it did not issue"))?;
            let limits = Limits { deadline: Instant::now() + TIMEOUT, max_body: MOST_BYTES };
            let answer = self.client.exchange(request, limits).await;
            let answer =
                answer.map_err(|error| unusable(&format!("cannot be read: {}", with_causes(&error))))?;
            if !answer.status().is_success() {
                return Err(unusable(&format!("answered with HTTP {}", answer.status())));
            }
            let claims: TokenClaims = serde_json::from_slice(answer.body()).map_err(|_| {
                unusable("did not answer with plain JSON; turn off the signing of its answers")
            })?;
            // The access token may have been exchanged for another person's (OpenID Connect Core 1.0, section 5.3.2).
            if claims.get("sub") != redeemed.claims.get("sub") {
                return Err(Refusal::OtherSubject.into());
            }
            Ok(Some(claims))
        })
    }

    /// Returns the verified claims of a CI job's token, whose audience must be the public URL.
    pub fn verify_job<'a>(
        &'a self,
        issuer: &'a str,
        token: Unverified<'a>,
        now: Timestamp,
    ) -> BoxFuture<'a, Result<TokenClaims, OidcError>> {
        Box::pin(async move {
            self.verify(token, &Expected { issuer, audience: &self.public_url.join(""), nonce: None }, now)
                .await
        })
    }

    /// Verifies a token with its issuer's keys, which are fetched if necessary.
    async fn verify(
        &self,
        token: Unverified<'_>,
        expected: &Expected<'_>,
        now: Timestamp,
    ) -> Result<TokenClaims, OidcError> {
        let published = self.published(expected.issuer, token.key_id.as_deref(), now).await?;
        Ok(token.verify(&published.keys, expected, now)?)
    }

    /// Returns an issuer's discovery document and keys. Cached ones are fetched again, at most once a minute, if they
    /// are old or lack `key_id`.
    async fn published(
        &self,
        issuer: &str,
        key_id: Option<&str>,
        now: Timestamp,
    ) -> Result<Arc<IssuerDocuments>, OidcError> {
        let asked = Instant::now();
        let shared = {
            let mut issuers = self.issuers.lock();
            Arc::clone(issuers.entry(issuer.to_owned()).or_default())
        };
        // The lock is held during the fetch, so concurrent requests for one issuer wait for a single fetch.
        let mut cache = shared.lock().await;
        let is_within = |since: Timestamp, millis: i64| (now.0 - since.0).abs() < millis;
        let has_key = |known: &IssuerDocuments| key_id.is_none_or(|id| known.keys.has(id));
        let known = cache.published.clone().filter(|known| is_within(known.at, STALE_MILLIS));
        if let Some(known) = &known {
            let is_good = has_key(known) && is_within(known.at, FRESH_MILLIS);
            if is_good || cache.refetched.is_some_and(|last| is_within(last, REFETCH_MILLIS)) {
                return Ok(Arc::clone(known));
            }
            cache.refetched = Some(now);
        } else if let Some((_, reason)) = cache.failure.as_ref().filter(|(ended, _)| *ended > asked) {
            // A fetch failed while this request waited for the lock, so share its error.
            return Err(OidcError::Unavailable(reason.clone()));
        }
        match self.fetch(issuer, now).await {
            Ok(published) => Ok(Arc::clone(cache.published.insert(Arc::new(published)))),
            Err(reason) => {
                tracing::warn!(issuer, reason, "cannot fetch the keys of an identity provider");
                cache.failure = Some((Instant::now(), reason.clone()));
                // While the provider is unreachable, cached keys stay usable for up to `STALE_MILLIS`.
                known.filter(|known| has_key(known)).ok_or(OidcError::Unavailable(reason))
            }
        }
    }

    /// Downloads an issuer's discovery document and then its keys, within one deadline.
    async fn fetch(&self, issuer: &str, now: Timestamp) -> Result<IssuerDocuments, String> {
        let deadline = Instant::now() + TIMEOUT;
        let address = if is_acceptable_issuer(issuer) { Discovery::address(issuer) } else { None };
        let document = self.get(address.ok_or("its issuer does not use HTTPS")?, deadline).await?;
        let discovery = Discovery::parse(issuer, &document)?;
        let keys = Keys::parse(&self.get(discovery.keys.clone(), deadline).await?);
        Ok(IssuerDocuments {
            keys: keys.ok_or("its `jwks_uri` does not return a key set")?,
            discovery,
            at: now,
        })
    }

    /// Downloads a document, and fails for any status but success.
    async fn get(&self, url: Url, deadline: Instant) -> Result<Vec<u8>, String> {
        let request = Request::new(Method::GET, url.clone());
        let limits = Limits { deadline, max_body: MOST_BYTES };
        match self.client.exchange(request, limits).await {
            Ok(answer) if answer.status().is_success() => Ok(answer.into_body().into()),
            Ok(answer) => Err(format!("`{url}` answered with HTTP {}", answer.status())),
            Err(error) => Err(format!("`{url}` cannot be read: {}", with_causes(&error))),
        }
    }
}

/// The error for a provider that has no authorisation or token endpoint.
fn not_for_people() -> OidcError {
    OidcError::Unavailable("its discovery document has no endpoints for signing in people".to_owned())
}
