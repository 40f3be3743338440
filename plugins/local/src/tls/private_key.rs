//! The resource type `LOCAL::TLS::PrivateKey`: an ECDSA, RSA or Ed25519 key, which is generated once and stored.

use super::failed;
use crate::fault::Fault;
use crate::fields::{self, Extent, Fields, one_of, whole};
use crate::kept::{GeneratedValues, Generator, keepers};
use crate::local_type::LocalContext;
use crate::records::RecordStore;
use formwork_model::{Json, Secret, sha256_hex};
use formwork_plugin::PropertyProblem;
use rand_chacha::ChaCha20Rng;
use rand_chacha::rand_core::SeedableRng as _;
use rcgen::{KeyPair, PublicKeyData as _};
use rsa::pkcs8::{EncodePrivateKey as _, LineEnding};
use serde_json::Map;

/// The sizes of RSA keys.
const SIZES: [u64; 3] = [2_048, 3_072, 4_096];

/// The header before the 32 bytes of an Ed25519 key in PKCS #8 (RFC 8410, section 7).
const ED25519_BEGIN: [u8; 16] =
    [0x30, 0x2e, 0x02, 0x01, 0x00, 0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x04, 0x22, 0x04, 0x20];

pub(crate) struct PrivateKeyGenerator;

#[derive(Clone, Copy)]
enum Algorithm {
    Rsa(usize),
    P256,
    P384,
    Ed25519,
}

struct DeclaredKey {
    algorithm: Algorithm,
    /// The defaults of the properties that were not declared.
    defaults: Map<String, Json>,
}

/// Parses the properties of a key, and collects the defaults of those that are not declared.
fn declared(fields: &mut Fields<'_>) -> Option<DeclaredKey> {
    let mut defaults = Map::new();
    let name = fields.optional("algorithm", |value| one_of(value, &["ECDSA", "RSA", "ED25519"]));
    let curve = fields.optional("curve", |value| one_of(value, &["P-256", "P-384"]));
    let size = fields.optional("rsaBits", rsa_size);
    fields.optional("keepers", keepers);
    if name.is_none() {
        defaults.insert("algorithm".to_owned(), "ECDSA".into());
    }
    let name = name.unwrap_or("ECDSA");
    if curve.is_some() && name != "ECDSA" {
        fields.report("curve", "is for `ECDSA` only");
    }
    if size.is_some() && name != "RSA" {
        fields.report("rsaBits", "is for `RSA` only");
    }
    // Only the defaults that apply to the chosen algorithm are recorded.
    let algorithm = match name {
        "RSA" => {
            if size.is_none() {
                defaults.insert("rsaBits".to_owned(), SIZES[1].into());
            }
            Algorithm::Rsa(usize::try_from(size.unwrap_or(SIZES[1])).ok()?)
        }
        "ED25519" => Algorithm::Ed25519,
        _ => {
            if curve.is_none() {
                defaults.insert("curve".to_owned(), "P-256".into());
            }
            if curve == Some("P-384") { Algorithm::P384 } else { Algorithm::P256 }
        }
    };
    Some(DeclaredKey { algorithm, defaults })
}

fn rsa_size(value: &Json) -> Result<u64, String> {
    let wrong = || "must be 2048, 3072 or 4096".to_owned();
    whole(value, SIZES[0], SIZES[2]).ok().filter(|size| SIZES.contains(size)).ok_or_else(wrong)
}

fn generate(algorithm: Algorithm) -> Result<KeyPair, Fault> {
    let pair = match algorithm {
        Algorithm::P256 => KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256),
        Algorithm::P384 => KeyPair::generate_for(&rcgen::PKCS_ECDSA_P384_SHA384),
        Algorithm::Ed25519 => return ed25519(),
        Algorithm::Rsa(bits) => return rsa(bits),
    };
    pair.map_err(|error| failed("generate a key", &error))
}

/// Generates an RSA key with the `rsa` crate. `rcgen` signs with RSA keys, but does not generate them.
fn rsa(bits: usize) -> Result<KeyPair, Fault> {
    let mut random = ChaCha20Rng::from_seed(formwork_secret::random_bytes());
    let key = rsa::PrivateKey::new(&mut random, bits).map_err(|error| failed("generate a key", &error))?;
    let pem = key.to_pkcs8_pem(LineEnding::LF).map_err(|error| failed("write a key", &error))?;
    read(&pem)
}

/// Generates an Ed25519 key in the form that all readers accept. `rcgen` would write it together with its public key
/// (RFC 5958), which OpenSSL and others reject.
fn ed25519() -> Result<KeyPair, Fault> {
    let der = Secret::new([&ED25519_BEGIN[..], &formwork_secret::random_bytes::<32>()].concat());
    KeyPair::try_from(der.expose().as_slice()).map_err(|error| failed("generate a key", &error))
}

/// Parses a private key in PEM.
fn read(pem: &str) -> Result<KeyPair, Fault> {
    KeyPair::from_pem(pem).map_err(|error| failed("read a key", &error))
}

impl Generator for PrivateKeyGenerator {
    const NOUN: &'static str = "private key";
    const DIRECTORY: &'static str = "private-keys";
    const PREFIX: &'static str = "key";
    const CHANGES: bool = false;
    const OUTPUTS: &'static [&'static str] = &["publicKeyPem", "publicKeySha256"];
    const SECRETS: &'static [&'static str] = &["privateKeyPem"];

    fn problems(&self, properties: &Json, extent: Extent) -> Vec<PropertyProblem> {
        fields::problems(properties, extent, declared)
    }

    /// Generates a key pair. The private key is the only secret output.
    fn make(&self, _: &LocalContext, properties: &Json) -> Result<GeneratedValues, Fault> {
        let DeclaredKey { algorithm, defaults: mut outputs } =
            fields::read("a private key", properties, declared)?;
        let pair = generate(algorithm)?;
        outputs.insert("publicKeyPem".to_owned(), pair.public_key_pem().into());
        let digest = sha256_hex(&pair.subject_public_key_info());
        outputs.insert("publicKeySha256".to_owned(), digest.into());
        let mut secrets = Map::new();
        secrets.insert("privateKeyPem".to_owned(), pair.serialize_pem().into());
        Ok(GeneratedValues { outputs, secrets })
    }
}

/// A key that was made before, by its id.
///
/// # Errors
/// `INVALID_REQUEST` if there is none.
pub(super) fn find(context: &LocalContext, id: &str) -> Result<KeyPair, Fault> {
    let record = RecordStore::new(&context.root, PrivateKeyGenerator::DIRECTORY).get(id)?;
    let pem = record.and_then(|record| {
        record.secrets.expose().get("privateKeyPem")?.as_str().map(|pem| Secret::new(pem.to_owned()))
    });
    let missing = || {
        Fault::invalid(format!("`keyId` does not refer to a `LOCAL::TLS::PrivateKey` of this target: `{id}`"))
    };
    read(pem.ok_or_else(missing)?.expose())
}
