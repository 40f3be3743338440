//! Write-only values. They are null in every state, so only a record of their digests shows whether one is new.

use super::{Value, msgpack, nested};
use crate::schema::{Block, Nesting};
use formwork_model::Path;
use formwork_secret::hex;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;

/// The write-only values that an object was last sent.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct SentDigests {
    /// By the provider's path. A value that is removed from the declaration stays here, as it does in the object.
    digests: BTreeMap<String, String>,
    /// Whether the record began with the object. An imported one may have values that it lacks.
    is_complete: bool,
}

impl SentDigests {
    /// The record of an object that is not created yet.
    pub(crate) fn nothing() -> Self {
        Self { digests: BTreeMap::new(), is_complete: true }
    }
}

/// How a declared value compares with the one that was sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Novelty {
    Same,
    /// It differs, or is not known yet.
    New,
    /// There is nothing to compare it with.
    Unrecorded,
}

/// The write-only values of a configuration, by the provider's paths.
pub(crate) struct WriteOnly(Vec<(Path, Value)>);

impl WriteOnly {
    pub(crate) fn from_config(block: &Block, config: &Value) -> Self {
        let mut found = Self(Vec::new());
        found.collect(block, config, &Path::root());
        found
    }

    /// Adds the write-only values of the object at `at`, and of those nested in it.
    fn collect(&mut self, block: &Block, object: &Value, at: &Path) {
        for (name, member) in object.members().filter(|(_, member)| !member.is_null()) {
            if block.attributes.get(name).is_some_and(|attribute| attribute.write_only) {
                self.0.push((at.key(name.as_str()), member.clone()));
            } else if let Some(inner) = nested(block, name) {
                let at = at.key(name.as_str());
                match inner.nesting {
                    Nesting::Single | Nesting::Group => self.collect(&inner.block, member, &at),
                    Nesting::List | Nesting::Set => {
                        for (index, element) in member.elements().iter().enumerate() {
                            self.collect(&inner.block, element, &at.index(index));
                        }
                    }
                    Nesting::Map => {
                        for (key, entry) in member.members() {
                            self.collect(&inner.block, entry, &at.key(key.as_str()));
                        }
                    }
                }
            }
        }
    }

    /// The novelty of the value that has this path at or in it; `None` if there is no such value.
    pub(crate) fn novelty_at(&self, path: &Path, sent: &SentDigests) -> Option<Novelty> {
        self.0.iter().find(|(own, _)| own.contains(path)).map(|(own, value)| novelty(own, value, sent))
    }

    /// Whether any known value is new, compared with those that were sent.
    pub(crate) fn has_changed(&self, sent: &SentDigests) -> bool {
        self.0.iter().any(|(path, value)| value.is_known() && novelty(path, value, sent) == Novelty::New)
    }

    /// The record after these values were sent.
    pub(crate) fn added_to(&self, mut sent: SentDigests) -> SentDigests {
        sent.digests.extend(self.0.iter().map(|(path, value)| (path.to_string(), digest(value))));
        sent
    }

    /// The one digest of all values, which is all that earlier releases recorded.
    pub(crate) fn joint_digest(&self) -> Option<String> {
        let all = Value::List(self.0.iter().map(|(_, value)| value.clone()).collect());
        (!all.is_empty() && all.is_known()).then(|| digest(&all))
    }
}

/// Compares one value with the digest that was recorded for its path.
fn novelty(path: &Path, value: &Value, sent: &SentDigests) -> Novelty {
    match sent.digests.get(&path.to_string()) {
        Some(before) if value.is_known() && *before == digest(value) => Novelty::Same,
        None if !sent.is_complete => Novelty::Unrecorded,
        _ => Novelty::New,
    }
}

fn digest(value: &Value) -> String {
    hex(&Sha256::digest(msgpack::encode(value, &value.implied_type())))
}
