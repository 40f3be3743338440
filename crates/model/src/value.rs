//! Values as a plan knows them, and as the state stores them.
//!
//! A digest is the keyed hash by which secrets are compared, and sealed means encrypted with the instance key.

use crate::{Digest, Json, Leaf, Path, Ref, RowId, Secret, SlotId, Tree};
use formwork_secret::InstanceKey;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A value as far as a plan knows it. It is safe to show and store.
pub type Planned = Tree<PlannedLeaf>;
/// A value as the state stores it, with no secret in plaintext.
pub type Stored = Tree<StoredLeaf>;

/// The plaintexts of an operation's secret inputs, by slot. In memory only; a store gets them sealed.
pub type SecretSlots = BTreeMap<SlotId, Secret<Json>>;

/// A placeholder for a value in a plan.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PlannedLeaf {
    /// Known only while the plan runs.
    Unknown {
        /// The references it waits for; none if the resource's own provider computes it.
        from: Vec<Ref>,
        /// Whether it will be secret.
        secret: bool,
    },
    /// Known and secret: only whether two are equal can be told.
    Secret(Digest),
    /// The provider's own copy is kept; nobody else holds the plaintext.
    Kept(Digest),
}

/// A placeholder for a value in the state.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StoredLeaf {
    /// A reference, with the value that it had when it was sent.
    Resolved {
        /// The reference as declared.
        reference: Arc<Ref>,
        /// Its value then.
        sent: Json,
    },
    /// A secret that the row keeps sealed, because it will be needed again.
    Sealed {
        /// Where the sealed plaintext is.
        slot: SlotId,
        /// The digest that it compares as.
        digest: Digest,
    },
    /// A secret whose type keeps its own copy.
    Digest(Digest),
    /// A secret of another resource, which is asked for it again each time that it is needed.
    Held {
        /// The reference as declared.
        reference: Arc<Ref>,
        /// The row that it was bound to.
        row: RowId,
        /// The digest that it compares as.
        digest: Digest,
    },
}

impl StoredLeaf {
    /// The digest that a secret compares as; `None` if the leaf is not secret.
    pub fn digest(&self) -> Option<Digest> {
        match self {
            Self::Resolved { .. } => None,
            Self::Sealed { digest, .. } | Self::Digest(digest) | Self::Held { digest, .. } => Some(*digest),
        }
    }
}

impl Leaf for PlannedLeaf {}
impl Leaf for StoredLeaf {}

impl Stored {
    /// The value as it compares: references as what they resolved to, secrets as their digest in
    /// a shape that no plain value has.
    pub fn comparable(&self) -> Json {
        self.to_json(&|leaf| match leaf {
            StoredLeaf::Resolved { sent, .. } => sent.clone(),
            StoredLeaf::Sealed { digest, .. }
            | StoredLeaf::Digest(digest)
            | StoredLeaf::Held { digest, .. } => digest_marker(*digest),
        })
    }

    /// The value as it may be shown: references resolved, and secrets as `{"no_echo": true}`.
    pub fn masked(&self) -> Json {
        self.to_json(&|leaf| match leaf {
            StoredLeaf::Resolved { sent, .. } => sent.clone(),
            StoredLeaf::Sealed { .. } | StoredLeaf::Digest(_) | StoredLeaf::Held { .. } => mask(),
        })
    }
}

impl Planned {
    /// Whether nothing in it is unknown.
    pub fn is_known(&self) -> bool {
        let mut known = true;
        self.for_each_leaf(&mut |_, leaf| known &= !matches!(leaf, PlannedLeaf::Unknown { .. }));
        known
    }

    /// The value as it compares, where all of it is known; the twin of [`Stored::comparable`].
    pub fn comparable(&self) -> Option<Json> {
        match self {
            Self::Plain(value) => Some(value.clone()),
            Self::Leaf(PlannedLeaf::Secret(digest) | PlannedLeaf::Kept(digest)) => {
                Some(digest_marker(*digest))
            }
            Self::Leaf(PlannedLeaf::Unknown { .. }) => None,
            Self::Array(items) => items.iter().map(Self::comparable).collect(),
            Self::Object(members) => members
                .iter()
                .map(|(key, member)| Some((key.to_string(), member.comparable()?)))
                .collect::<Option<_>>()
                .map(Json::Object),
        }
    }

    /// The value as it may be shown: secrets masked, an unknown as `{"ref": "Label"}`.
    pub fn masked(&self) -> Json {
        self.to_json(&|leaf| match leaf {
            PlannedLeaf::Secret(_) | PlannedLeaf::Kept(_) | PlannedLeaf::Unknown { secret: true, .. } => {
                mask()
            }
            PlannedLeaf::Unknown { from, .. } => match from.as_slice() {
                [only] => serde_json::json!({ "ref": only.to_string() }),
                several => {
                    serde_json::json!({ "ref": several.iter().map(ToString::to_string).collect::<Vec<_>>() })
                }
            },
        })
    }
}

/// The mask of a secret. It is deliberately an object, so that sending it back fails a string check.
pub fn mask() -> Json {
    serde_json::json!({ "no_echo": true })
}

/// How a secret compares: its digest, in an object that data cannot be mistaken for without
/// knowing the instance key.
pub(crate) fn digest_marker(digest: Digest) -> Json {
    serde_json::json!({ "\u{0}digest": serde_json::to_value(digest).unwrap_or_default() })
}

/// The digest that a secret value compares as.
pub fn digest_of(key: &InstanceKey, value: &Json) -> Digest {
    key.digest(&crate::canonical_bytes(value))
}

/// The digest that a part of a secret compares as, where the secret is known by its digest alone.
pub fn digest_of_part(key: &InstanceKey, whole: Digest, part: &Path) -> Digest {
    let shape = serde_json::json!({ "whole": whole, "part": part.to_string() });
    key.digest(&crate::canonical_bytes(&shape))
}

/// A piece of a text in which secrets are known by their digests alone.
#[derive(Clone, Debug, PartialEq)]
pub enum TextPiece {
    /// In the clear.
    Text(String),
    /// A secret.
    Secret(Digest),
}

/// The digest of a text that consists of plain pieces and secrets. Adjacent plain pieces count as one.
pub fn digest_of_text(key: &InstanceKey, pieces: impl IntoIterator<Item = TextPiece>) -> Digest {
    let mut shape: Vec<Json> = Vec::new();
    for piece in pieces {
        match (piece, shape.last_mut()) {
            (TextPiece::Text(text), Some(Json::String(last))) => last.push_str(&text),
            (TextPiece::Text(text), _) => shape.push(Json::String(text)),
            (TextPiece::Secret(digest), _) => shape.push(serde_json::json!({ "digest": digest })),
        }
    }
    key.digest(&crate::canonical_bytes(&Json::Array(shape)))
}

/// How a value reads inside a text: a string as it is, anything else as JSON.
pub fn as_text(value: &Json) -> String {
    match value {
        Json::String(text) => text.clone(),
        other => other.to_string(),
    }
}
