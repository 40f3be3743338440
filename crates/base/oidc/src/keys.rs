//! An issuer's public keys (RFC 7517).

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use formwork_model::Json;
use jsonwebtoken::{Algorithm, DecodingKey};

/// The most keys of one issuer. A token without a key id is tried against each.
const MOST_KEYS: usize = 100;
/// The fewest bytes of an RSA modulus (RFC 7518 §3.3).
const LEAST_RSA_BYTES: usize = 256;

/// The keys with which an issuer signs.
#[derive(Clone, Debug)]
pub(crate) struct Keys(Vec<Key>);

#[derive(Clone, Debug)]
struct Key {
    id: Option<String>,
    /// The one algorithm that it is for, if the issuer says so.
    algorithm: Option<Algorithm>,
    public: DecodingKey,
}

impl Keys {
    /// Parses a key set. Keys that are symmetric, too short, for encryption or of an unknown kind are skipped.
    pub(crate) fn parse(bytes: &[u8]) -> Option<Self> {
        let set: Json = serde_json::from_slice(bytes).ok()?;
        Some(Self(set["keys"].as_array()?.iter().filter_map(Key::parse).take(MOST_KEYS).collect()))
    }

    /// Whether a key has this id.
    pub(crate) fn has(&self, id: &str) -> bool {
        self.0.iter().any(|key| key.id.as_deref() == Some(id))
    }

    /// The keys that may have made a signature.
    pub(crate) fn candidates(&self, id: Option<&str>, algorithm: Algorithm) -> Vec<&DecodingKey> {
        let fits = |key: &&Key| {
            id.is_none_or(|id| key.id.as_deref() == Some(id))
                && key.public.family() == algorithm.family()
                && key.algorithm.is_none_or(|only| only == algorithm)
        };
        self.0.iter().filter(fits).map(|key| &key.public).collect()
    }
}

impl Key {
    /// Parses one JSON Web Key. `None` if it cannot be used to verify signatures.
    fn parse(key: &Json) -> Option<Self> {
        if key["use"].as_str().is_some_and(|purpose| purpose != "sig") {
            return None;
        }
        let bytes = |member: &str| URL_SAFE_NO_PAD.decode(key[member].as_str()?.trim_end_matches('=')).ok();
        let public = match key["kty"].as_str()? {
            "RSA" => {
                let modulus = bytes("n").filter(|modulus| modulus.len() >= LEAST_RSA_BYTES)?;
                DecodingKey::from_rsa_raw_components(&modulus, &bytes("e")?)
            }
            "EC" => DecodingKey::from_ec_components(key["x"].as_str()?, key["y"].as_str()?).ok()?,
            // The library panics on a shorter key.
            "OKP" if key["crv"] == "Ed25519" => {
                DecodingKey::from_ed_der(&bytes("x").filter(|x| x.len() == 32)?)
            }
            _ => return None,
        };
        let algorithm = key["alg"].as_str().map(str::parse).transpose().ok()?;
        Some(Self { id: key["kid"].as_str().map(str::to_owned), algorithm, public })
    }
}
