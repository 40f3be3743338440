//! Encrypts secrets for storage.
//!
//! A sealed value is encrypted with the instance key and bound to the record that it belongs to.

use std::fmt;

use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD};
use chacha20poly1305::{
    KeyInit, XChaCha20Poly1305, XNonce,
    aead::{Aead, Payload},
};
use serde::{Deserialize, Serialize};

use crate::{InstanceKey, KeyId, Secret, key::KEY_LENGTH, random_bytes};

const VERSION: u32 = 1;
const NONCE_LENGTH: usize = 24;
const TAG_LENGTH: usize = 16;

/// A sealed value as text: `v1.<key id>.<nonce and ciphertext in base64url>`.
///
/// Its length gives away the plaintext's; `Debug` shows nothing else of it.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String")]
pub struct Sealed(String);

/// Why a sealed value cannot be opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OpenError {
    /// It was sealed under another instance key.
    #[error("encrypted with instance key `{found}`, but this instance has key `{expected}`")]
    OtherKey {
        /// The key that was asked to open it.
        expected: KeyId,
        /// The key it names as its own.
        found: KeyId,
    },
    /// It was changed, cut, or belongs to another record.
    #[error("the encrypted value is damaged or belongs to another record")]
    Corrupt,
    /// A newer Formwork sealed it, in a form this one does not know.
    #[error("encrypted in format v{found}, but this version of Formwork supports only v{VERSION}")]
    Version {
        /// The form's number.
        found: u32,
    },
}

impl Sealed {
    /// A sealed value from its text. Only the form is checked; [`InstanceKey::open`] does the rest.
    ///
    /// # Errors
    /// [`OpenError::Version`] for a newer form, [`OpenError::Corrupt`] for anything that has none.
    pub fn parse(text: impl Into<String>) -> Result<Self, OpenError> {
        let text = text.into();
        Parts::of(&text)?;
        Ok(Self(text))
    }

    /// The text to store.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Encrypts a plaintext under a subkey, with a random nonce. The header and `aad` are authenticated too.
    pub(crate) fn new(id: KeyId, key: &[u8; KEY_LENGTH], aad: &[u8], plaintext: &[u8]) -> Self {
        let header = format!("v{VERSION}.{id}.");
        let nonce = random_bytes::<NONCE_LENGTH>();
        let bound = bound_data(&header, aad);
        let ciphertext = XChaCha20Poly1305::new(key.into())
            .encrypt(&XNonce::from(nonce), Payload { msg: plaintext, aad: &bound })
            .expect("a plaintext in memory is shorter than the 256 GiB the cipher takes");
        let body = BASE64_URL_SAFE_NO_PAD.encode([&nonce[..], &ciphertext].concat());
        Self(header + &body)
    }

    /// Decrypts the value with a subkey of the key `id`, and verifies its header and `aad`.
    pub(crate) fn open(
        &self,
        id: KeyId,
        key: &[u8; KEY_LENGTH],
        aad: &[u8],
    ) -> Result<Secret<Vec<u8>>, OpenError> {
        let parts = Parts::of(&self.0)?;
        if parts.key_id != id {
            return Err(OpenError::OtherKey { expected: id, found: parts.key_id });
        }
        let bound = bound_data(parts.header, aad);
        XChaCha20Poly1305::new(key.into())
            .decrypt(&XNonce::from(parts.nonce), Payload { msg: &parts.ciphertext, aad: &bound })
            .map(Secret::new)
            .map_err(|_| OpenError::Corrupt)
    }

    /// The key that it names as its own.
    pub(crate) fn key_id(&self) -> Option<KeyId> {
        self.0.split('.').nth(1)?.parse().ok()
    }
}

impl TryFrom<String> for Sealed {
    type Error = OpenError;

    fn try_from(text: String) -> Result<Self, OpenError> {
        Self::parse(text)
    }
}

impl fmt::Debug for Sealed {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Sealed({} bytes)", self.0.len())
    }
}

impl InstanceKey {
    /// Encrypts a value so that only this key, given the same `aad`, opens it again.
    ///
    /// `aad` says where the value belongs, such as a record's id and version: a blob moved to
    /// another record does not open. XChaCha20-Poly1305 with a random nonce.
    ///
    /// # Panics
    /// When the plaintext exceeds 256 GiB, or the operating system has no random source.
    pub fn seal(&self, aad: &[u8], plaintext: &[u8]) -> Sealed {
        Sealed::new(self.id(), self.sealing_key(), aad, plaintext)
    }

    /// The plaintext of what [`seal`](Self::seal) made with the same `aad`.
    ///
    /// # Errors
    /// [`OpenError::OtherKey`] when it names another key, [`OpenError::Corrupt`] when anything in
    /// it was changed or the `aad` differs.
    pub fn open(&self, aad: &[u8], sealed: &Sealed) -> Result<Secret<Vec<u8>>, OpenError> {
        self.open_own(aad, sealed).or_else(|error| self.open_inherited(aad, sealed).ok_or(error))
    }

    /// [`open`](Self::open) for a value that comes from outside the store: one that a replaced key sealed is rejected.
    ///
    /// # Errors
    /// As [`open`](Self::open).
    pub fn open_own(&self, aad: &[u8], sealed: &Sealed) -> Result<Secret<Vec<u8>>, OpenError> {
        sealed.open(self.id(), self.sealing_key(), aad)
    }
}

/// Builds the associated data, which the cipher authenticates besides the ciphertext. The header has a fixed length,
/// so two different pairs of header and `aad` never give the same bytes.
fn bound_data(header: &str, aad: &[u8]) -> Vec<u8> {
    [header.as_bytes(), aad].concat()
}

/// The parts of a sealed value's text.
struct Parts<'a> {
    /// The text up to and with the second dot, as it is spelled.
    header: &'a str,
    key_id: KeyId,
    nonce: [u8; NONCE_LENGTH],
    ciphertext: Vec<u8>,
}

impl<'a> Parts<'a> {
    fn of(text: &'a str) -> Result<Self, OpenError> {
        let (version, rest) = text.split_once('.').ok_or(OpenError::Corrupt)?;
        match version_number(version) {
            Some(VERSION) => {}
            Some(found) => return Err(OpenError::Version { found }),
            None => return Err(OpenError::Corrupt),
        }
        let (key_id, body) = rest.split_once('.').ok_or(OpenError::Corrupt)?;
        let header = &text[..text.len() - body.len()];
        let key_id = key_id.parse().map_err(|_| OpenError::Corrupt)?;
        let body = BASE64_URL_SAFE_NO_PAD.decode(body).map_err(|_| OpenError::Corrupt)?;
        let (nonce, ciphertext) = body.split_first_chunk().ok_or(OpenError::Corrupt)?;
        if ciphertext.len() < TAG_LENGTH {
            return Err(OpenError::Corrupt);
        }
        Ok(Self { header, key_id, nonce: *nonce, ciphertext: ciphertext.to_vec() })
    }
}

/// The number in `v<number>`, in its only spelling and of at most four digits, so that a text that
/// is no sealed value at all is not repeated in an error.
fn version_number(text: &str) -> Option<u32> {
    let digits = text.strip_prefix('v')?;
    let plain = matches!(digits.len(), 1..=4) && digits.bytes().all(|byte| byte.is_ascii_digit());
    if !plain || digits.starts_with('0') {
        return None;
    }
    digits.parse().ok()
}
