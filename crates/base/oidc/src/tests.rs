//! The checks of a token, and the cache of keys. The code flow is tested through the server, against a real provider.

use crate::keys::Keys;
use crate::token::Expected;
use crate::{OidcError, PublicUrl, Refusal, RelyingParty, Unverified};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use formwork_http::Proxies;
use formwork_model::{Json, Timestamp};
use formwork_test_server::{Response, Server};
use jsonwebtoken::{Algorithm, EncodingKey, Header};
use serde_json::json;
use std::sync::{Arc, Mutex};

const SECONDS: i64 = 1_750_000_000;
const NOW: Timestamp = Timestamp(SECONDS * 1_000);
const ISSUER: &str = "https://id.example";
const OURS: &str = "https://formwork.example";

struct Signer(&'static str, rcgen::KeyPair);

impl Signer {
    fn new(id: &'static str) -> Self {
        Self(id, rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key"))
    }

    fn public(&self) -> Json {
        let (x, y) = self.1.public_key_raw()[1..].split_at(32);
        let [x, y] = [x, y].map(|part| URL_SAFE_NO_PAD.encode(part));
        json!({ "kty": "EC", "crv": "P-256", "kid": self.0, "x": x, "y": y })
    }

    fn sign(&self, claims: &Json) -> String {
        let header = Header { kid: Some(self.0.to_owned()), ..Header::new(Algorithm::ES256) };
        jsonwebtoken::encode(&header, claims, &EncodingKey::from_ec_der(self.1.serialized_der()))
            .expect("signed")
    }
}

fn claims(changes: &Json) -> Json {
    let mut claims = json!({ "iss": ISSUER, "aud": OURS, "sub": "ada", "nonce": "n", "exp": SECONDS + 300 });
    let members = claims.as_object_mut().expect("an object");
    members.extend(changes.as_object().expect("an object").clone());
    members.retain(|_, value| !value.is_null());
    claims
}

fn check(token: &str, keys: &[Json], nonce: Option<&str>) -> Result<(), Refusal> {
    let keys = Keys::parse(json!({ "keys": keys }).to_string().as_bytes()).expect("a key set");
    Unverified::parse(token)?
        .verify(&keys, &Expected { issuer: ISSUER, audience: OURS, nonce }, NOW)
        .map(drop)
}

#[test]
fn each_claim_is_checked() {
    let signer = Signer::new("k");
    let audience = || Err(Refusal::Audience(OURS.to_owned()));
    for (changes, expected) in [
        (json!({}), Ok(())),
        (json!({ "iss": "https://id.example/" }), Err(Refusal::Issuer)),
        (json!({ "iss": [ISSUER] }), Err(Refusal::Issuer)),
        (json!({ "aud": null }), audience()),
        (json!({ "aud": [OURS, "other"] }), audience()),
        (json!({ "aud": [OURS, "other"], "azp": OURS }), Ok(())),
        (json!({ "aud": "other", "azp": OURS }), audience()),
        (json!({ "azp": "other" }), audience()),
        (json!({ "exp": SECONDS - 60 }), Ok(())),
        (json!({ "exp": SECONDS - 61 }), Err(Refusal::Expired)),
        (json!({ "exp": null }), Err(Refusal::Expired)),
        (json!({ "nbf": SECONDS + 60 }), Ok(())),
        (json!({ "nbf": SECONDS + 61 }), Err(Refusal::Early)),
        (json!({ "iat": SECONDS + 61 }), Err(Refusal::Early)),
        (json!({ "nonce": null }), Err(Refusal::Nonce)),
        (json!({ "sub": "" }), Err(Refusal::Subject)),
    ] {
        assert_eq!(
            check(&signer.sign(&claims(&changes)), &[signer.public()], Some("n")),
            expected,
            "{changes}"
        );
    }
    let for_job = |audience: String| {
        check(&signer.sign(&claims(&json!({ "aud": audience }))), &[signer.public()], None).is_ok()
    };
    assert!(for_job(format!("{OURS}/")) && !for_job(format!("{OURS}.other")));
}

#[test]
fn only_a_published_signing_key_is_believed() {
    let signer = Signer::new("k");
    let valid = claims(&json!({}));
    let token = signer.sign(&valid);
    assert_eq!(check(&token, &[Signer::new("k").public()], None), Err(Refusal::Signature));
    for (member, value) in [("kid", "other"), ("use", "enc"), ("alg", "ES384")] {
        let mut key = signer.public();
        key[member] = value.into();
        assert_eq!(check(&token, &[key], None), Err(Refusal::UnknownKey), "{member}");
    }
    let unusable = json!({ "kty": "OKP", "crv": "Ed25519", "kid": "k", "x": "AAAA" });
    assert_eq!(check(&token, &[unusable, json!(7), signer.public()], None), Ok(()));

    let shared = json!({ "kty": "oct", "k": URL_SAFE_NO_PAD.encode("secret") });
    let symmetric = jsonwebtoken::encode(
        &Header::default(),
        &valid,
        &EncodingKey::from_secret(b"secret").expect("a key"),
    );
    assert_eq!(check(&symmetric.expect("signed"), &[shared], None), Err(Refusal::Algorithm));
    let [header, payload] =
        [json!({ "alg": "none" }), valid].map(|part| URL_SAFE_NO_PAD.encode(part.to_string()));
    assert_eq!(check(&format!("{header}.{payload}."), &[signer.public()], None), Err(Refusal::Malformed));
}

/// An issuer whose keys can be replaced. Without any, it is down.
struct Issuer {
    server: Server,
    keys: Arc<Mutex<Vec<Json>>>,
    party: RelyingParty,
}

impl Issuer {
    fn start() -> Self {
        let keys: Arc<Mutex<Vec<Json>>> = Arc::default();
        let published = Arc::clone(&keys);
        let server = Server::answering(move |request| {
            let url = format!("http://{}", request.header("host").unwrap_or_default());
            let keys = published.lock().expect("not poisoned");
            let both = json!({ "issuer": url, "jwks_uri": format!("{url}/keys"), "keys": *keys });
            if keys.is_empty() { Response::new(503, "") } else { Response::json(both.to_string()) }
        });
        Self {
            server,
            keys,
            party: RelyingParty::new(PublicUrl::parse(OURS).expect("valid"), Proxies::default()),
        }
    }

    fn publish(&self, signers: &[&Signer]) {
        *self.keys.lock().expect("not poisoned") = signers.iter().map(|signer| signer.public()).collect();
    }

    /// The outcome of a token some seconds from now, and the number of requests that it caused.
    async fn verify(&self, signer: &Signer, after: i64) -> (Result<(), OidcError>, usize) {
        let token = signer.sign(&claims(&json!({ "iss": self.server.url(), "exp": SECONDS + after })));
        let token = Unverified::parse(&token).expect("well formed");
        let outcome =
            self.party.verify_job(self.server.url(), token, Timestamp((SECONDS + after) * 1_000)).await;
        (outcome.map(drop), self.server.take_requests().len())
    }
}

#[tokio::test]
async fn an_unknown_key_is_fetched_at_most_once_a_minute() {
    let issuer = Issuer::start();
    let [first, second, third] = ["1", "2", "3"].map(Signer::new);
    issuer.publish(&[&first]);
    assert_eq!(issuer.verify(&first, 0).await, (Ok(()), 2));
    assert_eq!(issuer.verify(&first, 1).await, (Ok(()), 0));
    issuer.publish(&[&second]);
    assert_eq!(issuer.verify(&second, 2).await, (Ok(()), 2));
    issuer.publish(&[&third]);
    assert_eq!(issuer.verify(&third, 61).await, (Err(Refusal::UnknownKey.into()), 0));
    assert_eq!(issuer.verify(&third, 62).await, (Ok(()), 2));
}

#[tokio::test]
async fn a_withdrawn_key_stops_working_and_a_cached_one_outlasts_an_outage_for_a_day() {
    let issuer = Issuer::start();
    let [first, second] = ["1", "2"].map(Signer::new);
    assert!(matches!(issuer.verify(&first, 0).await, (Err(OidcError::Unavailable(_)), 1)));
    issuer.publish(&[&first]);
    assert_eq!(issuer.verify(&first, 0).await, (Ok(()), 2));
    issuer.publish(&[&second]);
    assert_eq!(issuer.verify(&first, 900).await, (Err(Refusal::UnknownKey.into()), 2));
    issuer.publish(&[]);
    assert_eq!(issuer.verify(&second, 3_600).await, (Ok(()), 1));
    assert_eq!(issuer.verify(&second, 3_601).await, (Ok(()), 0));
    assert!(matches!(issuer.verify(&second, 900 + 86_400).await, (Err(OidcError::Unavailable(_)), 1)));
}

#[tokio::test]
async fn the_discovery_document_must_name_the_issuer_exactly() {
    let issuer = Issuer::start();
    let signer = Signer::new("k");
    issuer.publish(&[&signer]);
    let misspelt = format!("{}/", issuer.server.url());
    let token = signer.sign(&claims(&json!({ "iss": misspelt })));
    let outcome =
        issuer.party.verify_job(&misspelt, Unverified::parse(&token).expect("well formed"), NOW).await;
    let message = outcome.expect_err("another issuer").to_string();
    assert!(message.contains(&format!("names the issuer `{}`", issuer.server.url())), "{message}");
}
