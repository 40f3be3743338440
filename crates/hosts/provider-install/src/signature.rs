//! The detached OpenPGP signature of a release's checksums.

use crate::brainpool::{self, WithBrainpool};
use pgp::composed::{Deserializable as _, DetachedSignature, SignedPublicKey, SignedPublicSubKey};
use pgp::crypto::hash::HashAlgorithm;
use pgp::packet::{Signature, SignatureType};
use pgp::types::{
    EcdsaPublicParams, ExpirationDuration, KeyDetails, Mpi, PublicParams, SignatureBytes, Timestamp,
    VerifyingKey,
};

/// The most signatures of one file that are tried.
const MAX_SIGNATURES: usize = 16;
/// The high and the low half of the order of secp256k1 (SEC 2, section 2.4.1).
const SECP256K1_ORDER: (u128, u128) =
    (0xffff_ffff_ffff_ffff_ffff_ffff_ffff_fffe, 0xbaae_dce6_af48_a03b_bfd2_5e8c_d036_4141);

/// The key that made a valid signature.
#[derive(Clone, Debug)]
pub(crate) struct Signer {
    /// The fingerprint of the primary key, in hex.
    pub(crate) fingerprint: String,
    /// Whether the key has expired. Releases outlive their keys, so this is not an error.
    pub(crate) is_expired: bool,
}

/// Why a signature was not verified.
#[derive(Debug)]
pub(crate) enum Unverified {
    /// It is wrong, for this reason.
    Wrong(String),
    /// It names a key on this curve, which the library does not have.
    Curve(String),
}

/// Finds the armored key that signed `content`. One good signature in the file is enough.
///
/// # Errors
/// The reason why there is none.
pub(crate) fn verify<'a>(
    keys: impl Iterator<Item = &'a str>,
    signatures: &[u8],
    content: &[u8],
) -> Result<Signer, Unverified> {
    let wrong = |reason: &str| Unverified::Wrong(reason.to_owned());
    let parsed = DetachedSignature::from_reader_many(signatures).into_iter().flat_map(|(parsed, _)| parsed);
    let signatures: Vec<Signature> =
        parsed.take(MAX_SIGNATURES).flatten().map(|detached| detached.signature).collect();
    if signatures.is_empty() {
        return Err(wrong("the signature is not an OpenPGP signature"));
    }
    let keys: Vec<SignedPublicKey> = keys
        .filter_map(|key| SignedPublicKey::from_string_many(key).ok())
        .flat_map(|(parsed, _)| parsed.flatten())
        .collect();
    if keys.is_empty() {
        return Err(wrong("the registry's signing key is not an OpenPGP key"));
    }
    let mut fault = None;
    for signature in &signatures {
        match signer(&keys, signature, content) {
            Ok(Some(signer)) => return Ok(signer),
            Ok(None) => {}
            Err(reason) => fault = Some(Unverified::Wrong(reason)),
        }
    }
    let curve = || {
        let of_key = |key: &SignedPublicKey| {
            let of_subkey =
                || key.public_subkeys.iter().find_map(|subkey| missing_curve(subkey, &signatures));
            missing_curve(key, &signatures).or_else(of_subkey)
        };
        keys.iter().find_map(of_key).map(Unverified::Curve)
    };
    Err(fault.or_else(curve).unwrap_or_else(|| wrong("the checksums are not signed by the provider's key")))
}

/// The curve of a key that one of the signatures names, if the library does not have it.
fn missing_curve(key: &impl KeyDetails, signatures: &[Signature]) -> Option<String> {
    let PublicParams::ECDSA(EcdsaPublicParams::Unsupported { curve, .. }) = key.public_params() else {
        return None;
    };
    let fingerprint = key.fingerprint();
    let names_key = |signature: &Signature| {
        signature.issuer_fingerprint().contains(&&fingerprint)
            || signature.issuer_key_id().contains(&&key.legacy_key_id())
    };
    (!brainpool::CURVES.contains(curve) && signatures.iter().any(names_key)).then(|| curve.to_string())
}

/// Whether a key made a signature.
fn has_signed(key: &impl VerifyingKey, signature: &Signature, content: &[u8]) -> bool {
    let is_secp256k1 =
        matches!(key.public_params(), PublicParams::ECDSA(EcdsaPublicParams::Secp256k1 { .. }));
    signature.verify(&WithBrainpool(key), content).is_ok()
        || is_secp256k1 && mirrored(signature).is_some_and(|mirror| mirror.verify(key, content).is_ok())
}

/// The ECDSA signature `(r, n - s)` on secp256k1, which is valid exactly if `(r, s)` is. GnuPG writes either, and the
/// library accepts only the one with the smaller `s`.
fn mirrored(signature: &Signature) -> Option<Signature> {
    let SignatureBytes::Mpis(numbers) = signature.signature()? else { return None };
    let [r, s] = numbers.as_slice() else { return None };
    let mut padded = [0; 32];
    padded.get_mut(32_usize.checked_sub(s.len())?..)?.copy_from_slice(s.as_ref());
    let half = |at: usize| padded[at..at + 16].try_into().ok().map(u128::from_be_bytes);
    let (low, borrow) = SECP256K1_ORDER.1.overflowing_sub(half(16)?);
    let high = SECP256K1_ORDER.0.checked_sub(half(0)?)?.checked_sub(u128::from(borrow))?;
    let other = Mpi::from_slice(&[high.to_be_bytes(), low.to_be_bytes()].concat());
    let numbers = SignatureBytes::Mpis(vec![r.clone(), other]);
    Signature::from_config(signature.config()?.clone(), signature.signed_hash_value()?, numbers).ok()
}

/// Whether the primary key vouches for a subkey, and a subkey for signing agrees (RFC 9580, section 5.2.1.8).
fn is_bound(subkey: &SignedPublicSubKey, key: &SignedPublicKey) -> bool {
    let primary = WithBrainpool(&key.primary_key);
    let own = WithBrainpool(&subkey.key);
    let holds = |binding: &Signature| {
        let is_for_signing =
            binding.typ() == Some(SignatureType::SubkeyBinding) && binding.key_flags().sign();
        let agrees = |embedded: &Signature| embedded.verify_primary_key_binding(&own, &primary).is_ok();
        binding.verify_subkey_binding(&primary, &own).is_ok()
            && (!is_for_signing || binding.embedded_signature().is_some_and(agrees))
    };
    !subkey.signatures.is_empty() && subkey.signatures.iter().all(holds)
}

/// The key that made one signature, if any did.
fn signer(keys: &[SignedPublicKey], signature: &Signature, content: &[u8]) -> Result<Option<Signer>, String> {
    if !matches!(signature.typ(), Some(SignatureType::Binary | SignatureType::Text)) {
        return Err("the signature is not that of a document".to_owned());
    } else if signature.hash_alg() == Some(HashAlgorithm::Md5) {
        return Err("the signature uses MD5".to_owned());
    }
    for key in keys {
        let subkey = (key.public_subkeys.iter())
            .find(|subkey| has_signed(*subkey, signature, content) && is_bound(subkey, key));
        if subkey.is_none() && !has_signed(key, signature, content) {
            continue;
        }
        let fingerprint = key.fingerprint().to_string().to_ascii_uppercase();
        let mut of_subkey = subkey.iter().flat_map(|subkey| &subkey.signatures);
        if !key.details.revocation_signatures.is_empty()
            || of_subkey.any(|binding| binding.typ() == Some(SignatureType::SubkeyRevocation))
        {
            return Err(format!("the key {fingerprint} is revoked"));
        }
        let of_users = key.details.users.iter().flat_map(|user| &user.signatures);
        let is_expired = has_expired(key, of_users.chain(&key.details.direct_signatures))
            || subkey.is_some_and(|subkey| has_expired(subkey, subkey.signatures.iter()));
        return Ok(Some(Signer { fingerprint, is_expired }));
    }
    Ok(None)
}

/// Whether the newest of a key's certifications gives it a lifetime that is over.
fn has_expired<'a>(key: &impl KeyDetails, certifications: impl Iterator<Item = &'a Signature>) -> bool {
    let newest = certifications.max_by_key(|certification| certification.created().map(Timestamp::as_secs));
    let lifetime = newest.and_then(Signature::key_expiration_time).and_then(ExpirationDuration::as_secs);
    lifetime.is_some_and(|seconds| {
        key.created_at().as_secs().saturating_add(seconds) < Timestamp::now().as_secs()
    })
}
