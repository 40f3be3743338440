//! Encrypts and decrypts the secret slots of operations and rows, and tracks which rows store which slots.
//!
//! An operation's slot is encrypted under `operation:<id>:<slot>` and wiped when the operation ends. A row that will
//! need the plaintext again stores it under `row:<row>:<slot>`.
//!
//! To seal is to encrypt, and to open is to decrypt.

use crate::shared::Shared;
use formwork_core_model::reserved::PLAN_SLOT;
use formwork_core_model::{
    ErrorCode, Failure, InstanceKey, Json, OperationId, Plan, Row, RowId, Sealed, Secret, SecretSlots,
    SlotId, Stored, StoredLeaf, read_stored,
};
use formwork_secret::OpenError;
use formwork_store_core::RowSlot;
use std::collections::{BTreeMap, BTreeSet};

/// A sealed slot that can't be opened.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum SlotError {
    /// It is sealed under another key, or damaged.
    #[error("the slot `{slot}` cannot be decrypted")]
    Sealed {
        /// The slot.
        slot: SlotId,
        /// The cause.
        #[source]
        source: OpenError,
    },
    /// Its plaintext is not JSON.
    #[error("the slot `{slot}` does not hold a JSON value")]
    NotJson {
        /// The slot.
        slot: SlotId,
    },
}

/// Encrypts an operation's slots.
pub(crate) fn seal_all(
    key: &InstanceKey,
    operation: &OperationId,
    slots: &SecretSlots,
) -> Vec<(SlotId, Sealed)> {
    let seal = |(slot, value): (&SlotId, _)| (slot.clone(), seal(key, &of_operation(operation, slot), value));
    slots.iter().map(seal).collect()
}

/// Encrypts an operation's plan as one of its slots.
pub(crate) fn seal_plan(key: &InstanceKey, operation: &OperationId, plan: &Plan) -> (SlotId, Sealed) {
    let slot = SlotId::from(PLAN_SLOT);
    // As text, the plan may be nested as deeply as in the store.
    let text = Secret::new(Json::from(serde_json::json!(plan).to_string()));
    let sealed = seal(key, &of_operation(operation, &slot), &text);
    (slot, sealed)
}

/// Decrypts the plan among an operation's slots, if there is one.
pub(crate) fn open_plan(
    key: &InstanceKey,
    operation: &OperationId,
    sealed: &[(SlotId, Sealed)],
) -> Result<Option<Plan>, SlotError> {
    let Some((slot, sealed)) = sealed.iter().find(|(slot, _)| slot.as_str() == PLAN_SLOT) else {
        return Ok(None);
    };
    let text = open(key, &of_operation(operation, slot), slot, sealed)?;
    read_stored(text.expose().as_str().unwrap_or_default())
        .map(Some)
        .map_err(|_| SlotError::NotJson { slot: slot.clone() })
}

/// Decrypts an operation's slots, apart from its plan.
pub(crate) fn open_all(
    key: &InstanceKey,
    operation: &OperationId,
    sealed: &[(SlotId, Sealed)],
) -> Result<SecretSlots, SlotError> {
    let open = |(slot, sealed): &(SlotId, Sealed)| {
        Ok((slot.clone(), open(key, &of_operation(operation, slot), slot, sealed)?))
    };
    sealed.iter().filter(|(slot, _)| slot.as_str() != PLAN_SLOT).map(open).collect()
}

/// Decrypts one slot of a row.
fn open_row_slot(
    key: &InstanceKey,
    row: &RowId,
    slot: &SlotId,
    sealed: &Sealed,
) -> Result<Secret<Json>, SlotError> {
    open(key, &of_row(row, slot), slot, sealed)
}

impl Shared {
    /// Loads and decrypts the wanted slots of a row, except those with private bytes.
    ///
    /// # Errors
    /// If the store can't be read, or one of them can't be opened.
    pub(crate) async fn row_slots(
        &self,
        row: &RowId,
        wanted: impl Fn(&SlotId) -> bool,
    ) -> Result<SecretSlots, RowSlotsError> {
        let sealed = self.store.reader().row_slots(row).await.map_err(|error| {
            tracing::warn!(%error, %row, "the secrets of a row can't be read");
            RowSlotsError::Unread
        })?;
        let wanted = sealed.iter().filter(|(slot, _)| !crate::private::is_private(slot) && wanted(slot));
        wanted
            .map(|(slot, sealed)| Ok((slot.clone(), open_row_slot(&self.key, row, slot, sealed)?)))
            .collect()
    }
}

/// Why a row's slots could not be loaded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum RowSlotsError {
    /// The store could not be read. The cause is logged.
    #[error("the database that stores the state could not be read")]
    Unread,
    /// One of them can't be opened.
    #[error(transparent)]
    Slot(#[from] SlotError),
}

impl From<RowSlotsError> for Failure {
    fn from(error: RowSlotsError) -> Self {
        let code = match error {
            RowSlotsError::Unread => ErrorCode::InternalError,
            RowSlotsError::Slot(_) => ErrorCode::SecretNotDecryptable,
        };
        Self::new(code, error.to_string())
    }
}

/// The context to which the encryption of an operation's slot is bound.
fn of_operation(operation: &OperationId, slot: &SlotId) -> String {
    format!("operation:{operation}:{slot}")
}

/// The context to which the encryption of a row's slot is bound.
pub(crate) fn of_row(row: &RowId, slot: &SlotId) -> String {
    format!("row:{row}:{slot}")
}

fn seal(key: &InstanceKey, place: &str, value: &Secret<Json>) -> Sealed {
    let plaintext = Secret::new(value.expose().to_string());
    key.seal(place.as_bytes(), plaintext.expose().as_bytes())
}

fn open(key: &InstanceKey, place: &str, slot: &SlotId, sealed: &Sealed) -> Result<Secret<Json>, SlotError> {
    let plaintext = key
        .open(place.as_bytes(), sealed)
        .map_err(|source| SlotError::Sealed { slot: slot.clone(), source })?;
    // The parser's message could quote the plaintext, so it is not kept.
    serde_json::from_slice(plaintext.expose())
        .map(Secret::new)
        .map_err(|_| SlotError::NotJson { slot: slot.clone() })
}

/// The secret slots that each row has in the store.
#[derive(Debug, Default)]
pub(crate) struct StoredSlots(BTreeMap<RowId, BTreeSet<SlotId>>);

impl StoredSlots {
    /// Finds the slots of stored rows. A stored row has exactly the slots that it mentions.
    pub(crate) fn from_rows<'a>(rows: impl IntoIterator<Item = &'a Row>) -> Self {
        let mut stored_slots = Self::default();
        for row in rows {
            stored_slots.set(&row.id, mentioned(row));
        }
        stored_slots
    }

    /// Returns the slot changes to commit with these rows, so that each has exactly the slots that it mentions.
    pub(crate) fn follow(&mut self, rows: &[Row], slots: &SecretSlots, key: &InstanceKey) -> Vec<RowSlot> {
        let mut changes = Vec::new();
        for row in rows {
            let now = mentioned(row);
            let before = self.0.get(&row.id).cloned().unwrap_or_default();
            if now == before {
                continue;
            }
            for slot in now.difference(&before) {
                let Some(value) = slots.get(slot) else {
                    tracing::error!(row = %row.id, slot = %slot, "a row refers to a missing secret slot");
                    continue;
                };
                let sealed = Some(seal(key, &of_row(&row.id, slot), value));
                changes.push(RowSlot { row: row.id.clone(), slot: slot.clone(), sealed });
            }
            let wiped = before.difference(&now);
            changes.extend(wiped.map(|slot| RowSlot {
                row: row.id.clone(),
                slot: slot.clone(),
                sealed: None,
            }));
            self.set(&row.id, now);
        }
        changes
    }

    fn set(&mut self, row: &RowId, slots: BTreeSet<SlotId>) {
        if slots.is_empty() {
            self.0.remove(row);
        } else {
            self.0.insert(row.clone(), slots);
        }
    }
}

/// The slots that a row's objects, its open intent and its metadata mention.
pub(crate) fn mentioned(row: &Row) -> BTreeSet<SlotId> {
    let mut slots = BTreeSet::new();
    let objects = row.current.iter().chain(&row.deposed).map(|object| &object.sent);
    for sent in objects.chain(row.intent.iter().map(|intent| &intent.sent)) {
        add_slots(sent, &mut slots);
    }
    if row.is_live() {
        slots.extend(row.declared_metadata().texts_slot());
    }
    slots
}

fn add_slots(stored: &Stored, slots: &mut BTreeSet<SlotId>) {
    stored.for_each_leaf(&mut |_, leaf| {
        if let StoredLeaf::Sealed { slot, .. } = leaf {
            slots.insert(slot.clone());
        }
    });
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::{Certainty, DeletionPolicy, Object, TargetRev, digest_of};
    use serde_json::json;

    fn key() -> InstanceKey {
        InstanceKey::from_bytes([7; 32])
    }

    fn slots() -> SecretSlots {
        [("s1".into(), Secret::new(json!("hunter2"))), ("s2".into(), Secret::new(json!([1])))]
            .into_iter()
            .collect()
    }

    fn row_with(sent: &[&str]) -> Row {
        let mut row = Row::new("row".into(), "stack".into(), "Label".into(), "T".into(), 0);
        let leaves = sent.iter().map(|slot| {
            let digest = digest_of(&key(), &json!("x"));
            ((*slot).into(), Stored::Leaf(StoredLeaf::Sealed { slot: (*slot).into(), digest }))
        });
        row.current = Some(Object {
            native_id: "n".into(),
            type_name: "T".into(),
            target: TargetRev::default(),
            deletion_policy: DeletionPolicy::Delete,
            sent: Stored::object(leaves.collect()),
            echo: Stored::default(),
            observed: None,
            drifted_since: None,
            kept_marks: BTreeMap::new(),
            unset: Vec::new(),
            dropped: Vec::new(),
            certainty: Certainty::Certain,
        });
        row
    }

    #[test]
    fn an_operations_slots_open_again_and_only_for_that_operation() {
        let sealed = seal_all(&key(), &"op".into(), &slots());
        let opened = open_all(&key(), &"op".into(), &sealed).expect("the same operation opens them");
        assert_eq!(opened[&SlotId::from("s2")].expose(), &json!([1]));
        assert!(open_all(&key(), &"other".into(), &sealed).is_err());
    }

    #[test]
    fn a_row_keeps_the_slots_it_mentions_and_wipes_the_others() {
        let mut stored_slots = StoredSlots::from_rows([&row_with(&[])]);
        let kept = stored_slots.follow(&[row_with(&["s1"])], &slots(), &key());
        let [RowSlot { slot, sealed: Some(sealed), .. }] = kept.as_slice() else { panic!("{kept:?}") };
        let opened = open_row_slot(&key(), &"row".into(), slot, sealed).expect("it opens for the row");
        assert_eq!(opened.expose(), &json!("hunter2"));
        assert!(stored_slots.follow(&[row_with(&["s1"])], &slots(), &key()).is_empty());
        let changed = stored_slots.follow(&[row_with(&["s2"])], &slots(), &key());
        let seen: Vec<_> =
            changed.iter().map(|change| (change.slot.as_str(), change.sealed.is_some())).collect();
        assert_eq!(seen, [("s2", true), ("s1", false)]);
    }
}
