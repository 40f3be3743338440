//! ECDSA on the Brainpool curves (RFC 5639), whose keys the OpenPGP library reads but cannot verify with.

use ecdsa::signature::hazmat::PrehashVerifier as _;
use pgp::crypto::ecc_curve::ECCCurve;
use pgp::crypto::hash::HashAlgorithm;
use pgp::crypto::public_key::PublicKeyAlgorithm;
use pgp::ser::Serialize;
use pgp::types::{
    EcdsaPublicParams, Fingerprint, KeyDetails, KeyId, KeyVersion, PublicParams, SignatureBytes, Timestamp,
    VerifyingKey,
};
use std::io::Write;

/// The curves that [`WithBrainpool`] adds.
pub(crate) const CURVES: [ECCCurve; 2] = [ECCCurve::BrainpoolP256r1, ECCCurve::BrainpoolP384r1];

/// A key that also verifies if it is on one of the [`CURVES`].
#[derive(Debug)]
pub(crate) struct WithBrainpool<'k, K>(pub(crate) &'k K);

/// Verifies a signature with a key on one of the [`CURVES`]; `None` unless it is valid. As in RFC 9580, the digest must
/// be at least as long as the curve's order.
fn check(key: &PublicParams, digest: &[u8], signature: &SignatureBytes) -> Option<()> {
    let PublicParams::ECDSA(EcdsaPublicParams::Unsupported { curve, opaque }) = key else { return None };
    let SignatureBytes::Mpis(numbers) = signature else { return None };
    // The point follows its length.
    let point = opaque.get(2..)?;
    // Joins `r` and `s`, each padded with leading zeros to the size of the curve.
    let padded = |size: usize| {
        let mut both = Vec::new();
        for number in numbers {
            both.resize(both.len() + size.checked_sub(number.len())?, 0_u8);
            both.extend_from_slice(number.as_ref());
        }
        (digest.len() >= size).then_some(both)
    };
    match curve {
        ECCCurve::BrainpoolP256r1 => {
            let signature = bp256::r1::ecdsa::Signature::from_slice(&padded(32)?).ok()?;
            let key = ecdsa::VerifyingKey::<bp256::BrainpoolP256r1>::from_sec1_bytes(point).ok()?;
            key.verify_prehash(digest, &signature).ok()
        }
        ECCCurve::BrainpoolP384r1 => {
            let signature = bp384::r1::ecdsa::Signature::from_slice(&padded(48)?).ok()?;
            let key = ecdsa::VerifyingKey::<bp384::BrainpoolP384r1>::from_sec1_bytes(point).ok()?;
            key.verify_prehash(digest, &signature).ok()
        }
        _ => None,
    }
}

impl<K: VerifyingKey> VerifyingKey for WithBrainpool<'_, K> {
    fn verify(
        &self,
        hash: HashAlgorithm,
        digest: &[u8],
        signature: &SignatureBytes,
    ) -> pgp::errors::Result<()> {
        check(self.0.public_params(), digest, signature)
            .map_or_else(|| self.0.verify(hash, digest, signature), Ok)
    }
}

impl<K: KeyDetails> KeyDetails for WithBrainpool<'_, K> {
    fn version(&self) -> KeyVersion {
        self.0.version()
    }

    fn legacy_key_id(&self) -> KeyId {
        self.0.legacy_key_id()
    }

    fn fingerprint(&self) -> Fingerprint {
        self.0.fingerprint()
    }

    fn algorithm(&self) -> PublicKeyAlgorithm {
        self.0.algorithm()
    }

    fn created_at(&self) -> Timestamp {
        self.0.created_at()
    }

    fn legacy_v3_expiration_days(&self) -> Option<u16> {
        self.0.legacy_v3_expiration_days()
    }

    fn public_params(&self) -> &PublicParams {
        self.0.public_params()
    }
}

impl<K: Serialize> Serialize for WithBrainpool<'_, K> {
    fn to_writer<W: Write>(&self, writer: &mut W) -> pgp::errors::Result<()> {
        self.0.to_writer(writer)
    }

    fn write_len(&self) -> usize {
        self.0.write_len()
    }
}
