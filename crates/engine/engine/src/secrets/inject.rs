//! Fills the secret slots of a request just before it is sent, and removes secrets from the prior properties that are
//! sent with it.

use formwork_core_model::{
    Json, Path, Planned, PlannedLeaf, Secret, SecretSlots, Segment, SlotId, Stored, StoredLeaf, Tree, as_text,
};
use formwork_engine_core::{SecretFill, SecretPiece};
use std::collections::BTreeMap;
use std::convert::Infallible;

/// A slot whose plaintext is unavailable.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the plaintext of slot `{0}` is not available")]
pub(crate) struct EmptySlot(pub(crate) SlotId);

/// Returns the value with its secrets in plaintext.
pub(crate) fn fill<'a>(
    stored: &Stored,
    fills: &[SecretFill],
    plaintext: &impl Fn(&SlotId) -> Option<&'a Secret<Json>>,
) -> Result<Secret<Json>, EmptySlot> {
    let mut values: BTreeMap<&Path, Json> = BTreeMap::new();
    for fill in fills {
        values.insert(&fill.path, join(&fill.pieces, plaintext)?);
    }
    let Ok(filled) = stored.try_map::<Infallible, Infallible>(&mut |path, leaf| {
        Ok(match leaf {
            StoredLeaf::Resolved { sent, .. } => {
                Some(Tree::Plain(values.remove(path).unwrap_or_else(|| sent.clone())))
            }
            StoredLeaf::Sealed { .. } | StoredLeaf::Digest(_) | StoredLeaf::Held { .. } => {
                values.remove(path).map(Tree::Plain)
            }
        })
    });
    let mut filled = filled.and_then(Tree::into_plain).unwrap_or_default();
    // The remaining fills have no leaf in the stored form.
    for (path, value) in values {
        put(&mut filled, path, value);
    }
    Ok(Secret::new(filled))
}

/// Returns the value without its secrets, for use as prior properties.
pub(crate) fn without_secrets(stored: &Stored) -> Json {
    let Ok(plain) = stored.try_map::<Infallible, Infallible>(&mut |_, leaf| {
        Ok(match leaf {
            StoredLeaf::Resolved { sent, .. } => Some(Tree::Plain(sent.clone())),
            StoredLeaf::Sealed { .. } | StoredLeaf::Digest(_) | StoredLeaf::Held { .. } => None,
        })
    });
    plain.and_then(Tree::into_plain).unwrap_or_default()
}

/// Planned properties with their secrets in plaintext, and null for each value that is not known.
pub(crate) struct FilledProperties {
    pub(crate) value: Secret<Json>,
    pub(crate) unknown_paths: Vec<Path>,
    pub(crate) secret_paths: Vec<Path>,
}

impl FilledProperties {
    /// Gives each secret or unknown value the plaintext that `find` has for it.
    pub(crate) fn new(planned: &Planned, find: impl Fn(&Path, &PlannedLeaf) -> Option<Json>) -> Self {
        let mut unknown_paths = Vec::new();
        let mut secret_paths = Vec::new();
        let Ok(filled) = planned.try_map::<Infallible, Infallible>(&mut |path, leaf| {
            let known = find(path, leaf);
            let paths = if known.is_some() { &mut secret_paths } else { &mut unknown_paths };
            paths.push(path.clone());
            Ok(Some(Tree::Plain(known.unwrap_or_default())))
        });
        let value = Secret::new(filled.and_then(Tree::into_plain).unwrap_or_default());
        Self { value, unknown_paths, secret_paths }
    }

    /// Takes the plaintexts from the slots that are named after their digests.
    pub(crate) fn from_slots(planned: &Planned, slots: &SecretSlots) -> Self {
        Self::new(planned, |_, leaf| match leaf {
            PlannedLeaf::Secret(digest) | PlannedLeaf::Kept(digest) => {
                Some(slots.get(&SlotId::new(digest.short()))?.expose().clone())
            }
            PlannedLeaf::Unknown { .. } => None,
        })
    }
}

/// Builds a secret from its pieces. A single slot keeps its JSON type; anything else is concatenated to a string.
fn join<'a>(
    pieces: &[SecretPiece],
    plaintext: &impl Fn(&SlotId) -> Option<&'a Secret<Json>>,
) -> Result<Json, EmptySlot> {
    let of_slot = |slot: &SlotId| plaintext(slot).ok_or_else(|| EmptySlot(slot.clone()));
    if let [SecretPiece::Slot(slot)] = pieces {
        return Ok(of_slot(slot)?.expose().clone());
    }
    let mut text = String::new();
    for piece in pieces {
        match piece {
            SecretPiece::Text(part) | SecretPiece::Shown(part) => text.push_str(part),
            SecretPiece::Slot(slot) => text.push_str(&as_text(of_slot(slot)?.expose())),
            // Provider-held secrets should have been fetched into slots before this point.
            SecretPiece::Output(output) => return Err(EmptySlot(SlotId::from(output.label.as_str()))),
            // So should the results of formulas.
            SecretPiece::Formula(_) | SecretPiece::Operand(_) => return Err(EmptySlot("formula".into())),
        }
    }
    Ok(Json::String(text))
}

/// Inserts a value at a path where the stored form has no leaf, creating intermediate objects.
fn put(into: &mut Json, path: &Path, value: Json) {
    let mut place = into;
    for segment in path.segments() {
        place = match segment {
            Segment::Key(key) => {
                if !place.is_object() {
                    *place = Json::Object(serde_json::Map::new());
                }
                let Json::Object(members) = place else { return };
                members.entry(&**key).or_insert(Json::Null)
            }
            Segment::Index(index) => match place.get_mut(*index) {
                Some(item) => item,
                None => return,
            },
        };
    }
    *place = value;
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::{InstanceKey, Ref, SecretSlots, digest_of};
    use serde_json::json;

    fn leaf(slot: &str) -> Stored {
        let digest = digest_of(&InstanceKey::from_bytes([7; 32]), &json!("x"));
        Stored::Leaf(StoredLeaf::Sealed { slot: slot.into(), digest })
    }

    fn stored() -> Stored {
        let resolved = StoredLeaf::Resolved { reference: Ref::native_id("Db").into(), sent: json!("db-1") };
        Stored::object(
            [
                ("name".into(), Stored::Plain(json!("n"))),
                ("db".into(), Stored::Leaf(resolved)),
                ("password".into(), leaf("a")),
                ("urls".into(), Stored::array(vec![leaf("a"), leaf("b")])),
            ]
            .into_iter()
            .collect(),
        )
    }

    fn slots() -> SecretSlots {
        [("a".into(), Secret::new(json!("hunter2"))), ("n".into(), Secret::new(json!({"deep": 1})))]
            .into_iter()
            .collect()
    }

    fn fill_of(path: Path, pieces: Vec<SecretPiece>) -> SecretFill {
        SecretFill { path, pieces }
    }

    #[test]
    fn secrets_are_put_in_whole_or_joined_as_text_and_unfilled_ones_are_left_out() {
        let slots = slots();
        let fills = [
            fill_of(Path::of(["password"]), vec![SecretPiece::Slot("n".into())]),
            fill_of(
                Path::of(["urls"]).index(1),
                vec![SecretPiece::Text("u:".into()), SecretPiece::Slot("a".into())],
            ),
            fill_of(Path::of(["extra", "token"]), vec![SecretPiece::Slot("a".into())]),
        ];
        let filled = fill(&stored(), &fills, &|slot| slots.get(slot)).expect("all slots are there");
        assert_eq!(
            filled.expose(),
            &json!({
                "name": "n", "db": "db-1", "password": {"deep": 1}, "urls": ["u:hunter2"],
                "extra": {"token": "hunter2"},
            })
        );
    }

    #[test]
    fn a_slot_without_plaintext_is_named() {
        let fills = [fill_of(Path::of(["password"]), vec![SecretPiece::Slot("gone".into())])];
        let slots = slots();
        let error = fill(&stored(), &fills, &|slot| slots.get(slot)).expect_err("it is not there");
        assert_eq!(error, EmptySlot("gone".into()));
    }

    #[test]
    fn what_it_was_has_no_secret() {
        assert_eq!(without_secrets(&stored()), json!({"name": "n", "db": "db-1", "urls": []}));
    }
}
