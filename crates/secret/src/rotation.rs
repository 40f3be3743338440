//! Replacing an instance key.
//!
//! A sealed value is bound to a place that only its writer knows, and a digest cannot be made again without its
//! plaintext. So neither is recomputed. Each sealed value is encrypted once more under the new key, and the new key
//! inherits the subkeys that the values inside and the digests were made with. The old key alone then opens nothing.

use zeroize::Zeroizing;

use crate::key::{KEY_LENGTH, Lineage};
use crate::{InstanceKey, KeyId, OpenError, Sealed, Secret};

/// The associated data with which an inheritance is sealed.
const INHERITANCE: &[u8] = b"formwork/v1/inheritance";

impl InstanceKey {
    /// The subkeys that a successor needs, encrypted for it. Store this with the values that were rewrapped.
    pub fn bequeath(&self, successor: &Self) -> Sealed {
        let Lineage { digest_id, digest, token, earlier } = self.lineage();
        let own = (self.id(), self.sealing_key());
        let sealing: Vec<_> = earlier.iter().map(|(id, key)| (*id, &**key)).chain([own]).collect();
        // The layout is the token subkey, and then pairs of id and subkey: first for digests, then for sealing.
        let size = KEY_LENGTH + (1 + sealing.len()) * (KeyId::LENGTH + KEY_LENGTH);
        let mut bytes = Zeroizing::new(Vec::with_capacity(size));
        bytes.extend_from_slice(&**token);
        for (id, key) in [(*digest_id, &**digest)].into_iter().chain(sealing) {
            bytes.extend_from_slice(&id.to_bytes());
            bytes.extend_from_slice(key);
        }
        successor.seal(INHERITANCE, &bytes)
    }

    /// This key with the subkeys that its predecessor [encrypted for it](Self::bequeath). It makes the same
    /// digests and tokens as its predecessor, and opens the values that were [rewrapped](Self::rewrap) for it.
    ///
    /// # Errors
    /// The inheritance is for another key, or damaged.
    pub fn inherit(&self, inheritance: &Sealed) -> Result<Self, OpenError> {
        let bytes = self.open_own(INHERITANCE, inheritance)?;
        let (token, mut rest) = bytes.expose().split_first_chunk::<KEY_LENGTH>().ok_or(OpenError::Corrupt)?;
        let (digest_id, digest) = take_subkey(&mut rest)?;
        let mut earlier = Vec::new();
        while !rest.is_empty() {
            earlier.push(take_subkey(&mut rest)?);
        }
        Ok(self.with_lineage(Lineage { digest_id, digest, token: Zeroizing::new(*token), earlier }))
    }

    /// Whether a key is this one or one that it has replaced.
    pub fn descends_from(&self, id: KeyId) -> bool {
        id == self.id() || self.lineage().earlier.iter().any(|(earlier, _)| *earlier == id)
    }

    /// A sealed value, encrypted for a successor, which opens it with the same `aad` as before. A value is never more
    /// than two layers deep. Returns `None` for a value of an unrelated key.
    pub fn rewrap(&self, sealed: &Sealed, successor: &Self) -> Option<Sealed> {
        let innermost = self.unwrapped(sealed);
        let innermost = innermost.as_ref().unwrap_or(sealed);
        let is_ours = self.descends_from(sealed.key_id()?);
        is_ours.then(|| {
            Sealed::new(successor.id(), successor.wrapping_key(), b"", innermost.as_str().as_bytes())
        })
    }

    /// The value inside a rewrapped one.
    fn unwrapped(&self, sealed: &Sealed) -> Option<Sealed> {
        let inner = sealed.open(self.id(), self.wrapping_key(), b"").ok()?;
        Sealed::parse(std::str::from_utf8(inner.expose()).ok()?).ok()
    }

    /// Opens a value that a predecessor sealed. One that is not rewrapped is accepted too: a server that was left
    /// running during the rotation may have written it.
    pub(crate) fn open_inherited(&self, aad: &[u8], sealed: &Sealed) -> Option<Secret<Vec<u8>>> {
        let earlier = &self.lineage().earlier;
        if earlier.is_empty() {
            return None;
        }
        let innermost = self.unwrapped(sealed);
        let innermost = innermost.as_ref().unwrap_or(sealed);
        let named = innermost.key_id()?;
        let (id, key) = earlier.iter().find(|(id, _)| *id == named)?;
        innermost.open(*id, key, aad).ok()
    }
}

/// Reads one key id and its subkey from the front of the bytes.
fn take_subkey(bytes: &mut &[u8]) -> Result<(KeyId, Zeroizing<[u8; KEY_LENGTH]>), OpenError> {
    let (id, rest) = bytes.split_first_chunk().ok_or(OpenError::Corrupt)?;
    let (key, rest) = rest.split_first_chunk().ok_or(OpenError::Corrupt)?;
    *bytes = rest;
    Ok((KeyId::from_bytes(*id), Zeroizing::new(*key)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rotated(old: &InstanceKey, byte: u8) -> InstanceKey {
        let new = InstanceKey::from_bytes([byte; 32]);
        new.inherit(&old.bequeath(&new)).expect("its own inheritance")
    }

    #[test]
    fn a_rewrapped_value_opens_only_with_the_newest_key_and_in_its_place() {
        let first = InstanceKey::from_bytes([1; 32]);
        let second = rotated(&first, 2);
        let third = rotated(&second, 3);
        let once = first.rewrap(&first.seal(b"place", b"value"), &second).expect("ours");
        let twice = second.rewrap(&once, &third).expect("ours");
        assert_eq!(second.open(b"place", &once).expect("opens").expose(), b"value");
        assert_eq!(third.open(b"place", &twice).expect("opens").expose(), b"value");
        assert_eq!(once.as_str().len(), twice.as_str().len());
        assert_eq!(third.open(b"other", &twice).err(), Some(OpenError::Corrupt));
        assert!(first.open(b"place", &once).is_err() && second.open(b"place", &twice).is_err());
        assert!(third.open_own(b"place", &twice).is_err());
        assert!(third.open_own(b"place", &first.seal(b"place", b"value")).is_err());
        assert_eq!(first.rewrap(&InstanceKey::from_bytes([9; 32]).seal(b"", b""), &second), None);
    }

    #[test]
    fn digests_and_tokens_stay_and_signatures_change() {
        let first = InstanceKey::from_bytes([1; 32]);
        let third = rotated(&rotated(&first, 2), 3);
        assert_eq!(third.digest(b"value"), first.digest(b"value"));
        assert_eq!((third.digest_id(), third.token(&[b"call"])), (first.id(), first.token(&[b"call"])));
        assert_eq!(first.signing_key(b"login"), first.token(&[b"login"]));
        assert_ne!(third.signing_key(b"login"), first.signing_key(b"login"));
        assert!(third.descends_from(first.id()) && !first.descends_from(third.id()));
        assert!(first.inherit(&first.bequeath(&third)).is_err());
    }
}
