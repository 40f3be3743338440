//! Verifies an OpenID Connect token, of a person or a CI job: its algorithm, signature, issuer, audience, times and
//! nonce.

use crate::keys::Keys;
use formwork_model::{Json, Timestamp};
use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::{Algorithm, AlgorithmFamily, Validation};

/// How far the issuer's clock may differ from ours.
const LEEWAY_SECONDS: i64 = 60;
/// The most bytes of a token. Five thousand groups fit.
const MOST_BYTES: usize = 256 << 10;
/// The most bytes of a subject (OpenID Connect Core 1.0, section 2). Jobs may have longer ones.
const MOST_SUBJECT_BYTES: usize = 255;
/// The most characters of outside text in a message.
const EXCERPT: usize = 200;

/// The claims of a token.
pub type TokenClaims = serde_json::Map<String, Json>;

/// The check that a token failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// It cannot be parsed, or has no signature.
    #[error("it is not a signed JSON Web Token")]
    Malformed,
    /// Its algorithm is symmetric.
    #[error("its algorithm is not one with public keys")]
    Algorithm,
    /// The issuer publishes no key for it.
    #[error("its issuer publishes no key with its key id and algorithm")]
    UnknownKey,
    /// The signature is wrong.
    #[error("its signature is wrong")]
    Signature,
    /// It is from another issuer.
    #[error("its issuer is not a configured identity provider")]
    Issuer,
    /// It is for someone else.
    #[error("its audience must be `{0}`")]
    Audience(String),
    /// It has expired, or never does.
    #[error("it has expired, or has no expiry")]
    Expired,
    /// Its `nbf` or `iat` is in the future.
    #[error("it is not valid yet; check the server's clock")]
    Early,
    /// It belongs to another sign-in.
    #[error("its nonce is not that of this sign-in")]
    Nonce,
    /// It names nobody.
    #[error("its subject is missing or too long")]
    Subject,
    /// The `UserInfo` endpoint describes another person.
    #[error("its subject is not the one that the provider's UserInfo endpoint names")]
    OtherSubject,
}

/// The values that a token must have.
pub(crate) struct Expected<'a> {
    pub(crate) issuer: &'a str,
    pub(crate) audience: &'a str,
    /// The nonce of a person's sign-in; `None` for a job.
    pub(crate) nonce: Option<&'a str>,
}

/// A token that is well formed, of which nothing is believed yet.
pub struct Unverified<'a> {
    text: &'a str,
    algorithm: Algorithm,
    pub(crate) key_id: Option<String>,
    claims: TokenClaims,
}

impl<'a> Unverified<'a> {
    /// Parses a token and checks its algorithm.
    pub fn parse(text: &'a str) -> Result<Self, Refusal> {
        if text.len() > MOST_BYTES {
            return Err(Refusal::Malformed);
        }
        let parsed = jsonwebtoken::dangerous::insecure_decode(text).map_err(|_| Refusal::Malformed)?;
        let algorithm = parsed.header.alg;
        if algorithm.family() == AlgorithmFamily::Hmac {
            return Err(Refusal::Algorithm);
        }
        Ok(Self { text, algorithm, key_id: parsed.header.kid, claims: parsed.claims })
    }

    /// A claim that the token asserts, for choosing the provider that verifies it or for counting its failures.
    pub fn asserted(&self, claim: &str) -> Option<&str> {
        self.claims.get(claim)?.as_str()
    }

    /// Returns the claims if all checks pass.
    pub(crate) fn verify(
        self,
        keys: &Keys,
        expected: &Expected<'_>,
        now: Timestamp,
    ) -> Result<TokenClaims, Refusal> {
        self.check_signature(keys)?;
        if self.asserted("iss") != Some(expected.issuer) {
            return Err(Refusal::Issuer);
        }
        if !self.is_for(expected) {
            return Err(Refusal::Audience(expected.audience.to_owned()));
        }
        self.check_times(now.0.div_euclid(1_000))?;
        // Only a person's sign-in has a nonce, and only there is the subject checked.
        if let Some(nonce) = expected.nonce {
            if self.asserted("nonce") != Some(nonce) {
                return Err(Refusal::Nonce);
            }
            if !self.asserted("sub").is_some_and(|subject| (1..=MOST_SUBJECT_BYTES).contains(&subject.len()))
            {
                return Err(Refusal::Subject);
            }
        }
        Ok(self.claims)
    }

    /// Verifies the signature with each candidate key. The library's checks of claims are turned off, because it would
    /// read the system's clock and accept a list of issuers.
    fn check_signature(&self, keys: &Keys) -> Result<(), Refusal> {
        let mut validation = Validation::new(self.algorithm);
        validation.required_spec_claims.clear();
        validation.validate_exp = false;
        validation.validate_aud = false;
        let mut refusal = Refusal::UnknownKey;
        for key in keys.candidates(self.key_id.as_deref(), self.algorithm) {
            refusal = match jsonwebtoken::decode::<serde::de::IgnoredAny>(self.text, key, &validation) {
                Ok(_) => return Ok(()),
                Err(error) if matches!(error.kind(), ErrorKind::InvalidToken) => Refusal::Malformed,
                Err(_) => Refusal::Signature,
            };
        }
        Err(refusal)
    }

    /// Checks the audience. A person's token must also have been issued to this client (`azp`), and not merely list it
    /// (OpenID Connect Core 1.0, section 3.1.3.7). A job's audience is a URL, which may end in a slash.
    fn is_for(&self, expected: &Expected<'_>) -> bool {
        let audiences = match self.claims.get("aud") {
            Some(Json::Array(several)) => several.as_slice(),
            Some(one) => std::slice::from_ref(one),
            None => &[],
        };
        let mut named = audiences.iter().filter_map(Json::as_str);
        if expected.nonce.is_none() {
            return named.any(|audience| audience.strip_suffix('/').unwrap_or(audience) == expected.audience);
        }
        let is_ours = self.claims.get("azp").map_or(audiences.len() == 1, |party| party == expected.audience);
        is_ours && named.any(|audience| audience == expected.audience)
    }

    /// Checks `exp`, which is required, and `nbf` and `iat` against `now`, in seconds.
    fn check_times(&self, now: i64) -> Result<(), Refusal> {
        #[expect(clippy::cast_possible_truncation, reason = "a time may have a fraction; the cast saturates")]
        let seconds = |value: &Json| value.as_f64().map(|seconds| seconds as i64);
        if self.claims.get("exp").and_then(seconds).is_none_or(|expiry| expiry < now - LEEWAY_SECONDS) {
            return Err(Refusal::Expired);
        }
        let mut starts = ["nbf", "iat"].into_iter().filter_map(|name| self.claims.get(name));
        if starts.any(|start| seconds(start).is_none_or(|start| start > now + LEEWAY_SECONDS)) {
            return Err(Refusal::Early);
        }
        Ok(())
    }
}

/// The start of a text from outside, in printable ASCII, for a message or a log.
pub(crate) fn excerpt(text: &str) -> String {
    let printable = |character: char| if matches!(character, ' '..='~') { character } else { '?' };
    text.chars().take(EXCERPT).map(printable).collect()
}
