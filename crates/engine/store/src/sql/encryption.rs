//! Encrypts the parts of records that may hold a target's settings, whose meaning only its plugin knows.
//!
//! Nothing above the store sees this. Tables without the instance key, such as those of a backup or a restore, pass an
//! encrypted part on as it is.

use super::{decode, encode, unreadable};
use crate::{ENCRYPTED_MEMBERS, StoredObject};
use formwork_core_model::{InstanceKey, Json, Sealed};
use formwork_store_core::backend::StoreResult;
use serde::{Serialize, de::DeserializeOwned};
use serde_json::Map;
use std::borrow::Cow;

/// How an encrypted text begins. No JSON does. Its key's id and a dot follow, and then base64url.
pub(super) const SEALED: &str = "v1.";

/// The associated data of all parts. It names no record, since records share parts.
const PLACE: &[u8] = b"record";

/// The types of objects that may hold settings or the parameters for them, each with the members that stay readable. A
/// restore reads those without the key, or they are encrypted already.
pub(super) const PRIVATE_OBJECTS: [(&str, &[&str]); 6] = [
    ("approval_requirements", &["stacks"]),
    ("formation", &["name", "template"]),
    ("formation_revision", &["template"]),
    ("host_check", &[]),
    ("review_plan", &[]),
    ("review_request", &["sealed"]),
];

/// The instance key, if the tables have it.
#[derive(Clone, Debug, Default)]
pub(super) struct Cipher(pub(super) Option<InstanceKey>);

impl Cipher {
    pub(super) fn encrypt(&self, text: &str) -> String {
        match &self.0 {
            Some(key) => key.seal(PLACE, text.as_bytes()).as_str().to_owned(),
            None => text.to_owned(),
        }
    }

    /// The plaintext of a text that may be encrypted. `kind` and `id` name its record in errors.
    pub(super) fn decrypt<'t>(&self, kind: &str, id: &str, text: &'t str) -> StoreResult<Cow<'t, str>> {
        if !text.starts_with(SEALED) {
            return Ok(text.into());
        }
        let key = self.0.as_ref().ok_or_else(|| unreadable(kind, id, "it needs the instance key"))?;
        let opened = Sealed::parse(text).and_then(|sealed| key.open(PLACE, &sealed));
        let opened = opened.map_err(|error| unreadable(kind, id, &error))?;
        Ok(String::from_utf8_lossy(opened.expose()).into_owned().into())
    }

    /// A record's JSON, encrypted as a whole.
    pub(super) fn encode(&self, kind: &str, id: &str, record: &impl Serialize) -> StoreResult<String> {
        Ok(self.encrypt(&encode(kind, id, record)?))
    }

    /// The inverse of [`encode`](Self::encode).
    pub(super) fn decode<T: DeserializeOwned>(&self, kind: &str, id: &str, text: &str) -> StoreResult<T> {
        decode(kind, id, &self.decrypt(kind, id, text)?)
    }

    /// An object's document as it is stored.
    pub(super) fn encode_document(&self, object: &StoredObject) -> StoreResult<String> {
        let Some((readable, members)) = self.readable_members(&object.type_name).zip(object.doc.as_object())
        else {
            return encode("object", &object.id, &object.doc);
        };
        let (mut stored, private): (Map<_, _>, Map<_, _>) =
            members.clone().into_iter().partition(|(name, _)| readable.contains(&name.as_str()));
        stored.insert(ENCRYPTED_MEMBERS.to_owned(), self.encode("object", &object.id, &private)?.into());
        encode("object", &object.id, &stored)
    }

    /// The inverse of [`encode_document`](Self::encode_document).
    pub(super) fn decode_document(&self, type_name: &str, id: &str, text: &str) -> StoreResult<Json> {
        let mut document: Json = decode("object", id, text)?;
        if self.readable_members(type_name).is_some()
            && let Some(members) = document.as_object_mut()
            && let Some(private) = members.shift_remove(ENCRYPTED_MEMBERS)
        {
            members.extend(self.decode::<Map<_, _>>("object", id, private.as_str().unwrap_or_default())?);
        }
        Ok(document)
    }

    /// `None` if it encrypts nothing in objects of this type.
    fn readable_members(&self, type_name: &str) -> Option<&'static [&'static str]> {
        self.0.as_ref()?;
        PRIVATE_OBJECTS.into_iter().find(|(name, _)| *name == type_name).map(|(_, readable)| readable)
    }
}
