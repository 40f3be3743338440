//! Stores and loads private bytes.
//!
//! A row stores them in a slot that is named after the object, encrypted like its other slots. They are written in
//! the commit that writes the row, and wiped in the commit that removes the object from it. They never enter the
//! journal.

use crate::Registry;
use crate::calls::answer::RawResponse;
use crate::shared::Shared;
use crate::slots::{RowSlotsError, SlotError, of_row};
use formwork_core_model::group::{READS, REQUESTED, Requested};
use formwork_core_model::{
    Action, Failure, InstanceKey, Json, NativeId, Object, Plan, PlanAttachments, Row, RowId, Secret, SlotId,
    Step, TargetName, TargetRev, TypeAbilities, TypeName, sha256_hex,
};
use formwork_planner::{GroupReads, QuestionKey, data_id};
use formwork_plugin::{
    CallContext, PluginError, Private, ReadRequest, ReadResult, ResourcePlugin, WithPrivate,
};
use formwork_store_core::{RowSlot, StoreError};
use parking_lot::Mutex;
use std::collections::{BTreeSet, HashMap};

/// The name prefix of slots with private bytes. No digest begins with it.
const PREFIX: &str = "private:";

/// Whether a slot holds private bytes, and not a secret value.
pub(crate) fn is_private(slot: &SlotId) -> bool {
    slot.as_str().starts_with(PREFIX)
}

/// The slot of an object in its row. The target is not part of the name, so the bytes move with the row.
fn slot_of(type_name: &TypeName, native_id: &NativeId) -> SlotId {
    let digest = sha256_hex(format!("{type_name}\0{native_id}").as_bytes());
    SlotId::new(format!("{PREFIX}{}", &digest[..32]))
}

/// Puts the reads that a group's plan is to repeat into its target's configuration. A forma cannot declare any.
pub(crate) fn send_reads(config: &mut Secret<Json>, reads: Option<&Secret<Json>>) {
    let Some(mut members) = config.expose().as_object().cloned() else { return };
    members.shift_remove(READS);
    members.extend(reads.map(|reads| (READS.to_owned(), reads.expose().clone())));
    *config = Secret::new(members.into());
}

/// Adds requests to the configuration of a group's target.
pub(crate) fn with_requests(mut config: Secret<Json>, requested: Option<&Requested>) -> Secret<Json> {
    if let Some(requested) = requested {
        set_member(&mut config, REQUESTED, serde_json::json!(requested));
    }
    config
}

/// Sets a reserved member of a configuration or of properties.
pub(crate) fn set_member(object: &mut Secret<Json>, name: &str, value: Json) {
    let mut members = object.expose().as_object().cloned().unwrap_or_default();
    members.insert(name.to_owned(), value);
    *object = Secret::new(members.into());
}

/// The object that a step adds to its row without a call that would return private bytes.
fn adopted_object(step: &Step, plan: &Plan) -> Option<NativeId> {
    match (&step.action, &step.before) {
        (Action::Adopt { native_id }, _) => Some(native_id.clone()),
        (Action::Record, Some(values)) if plan.is_data_source(&step.type_name) => Some(data_id(values)),
        _ => None,
    }
}

/// The private bytes that reads and imports returned during one planning. That planning's questions use them
/// instead of the stored ones. They are stored only when a step runs.
#[derive(Debug, Default)]
pub struct FreshPrivate {
    objects: Mutex<HashMap<(TypeName, TargetName, NativeId), Private>>,
    /// The reads of groups in the approved plan that this planning repeats.
    shown_reads: Mutex<HashMap<QuestionKey, GroupReads>>,
}

impl FreshPrivate {
    /// Records an object's bytes.
    pub fn insert(&self, type_name: &TypeName, target: &TargetName, native_id: &NativeId, private: Private) {
        self.objects.lock().insert((type_name.clone(), target.clone(), native_id.clone()), private);
    }

    /// Forgets an object's bytes, so that a question gets the stored ones.
    pub fn remove(&self, object: &Object) {
        let key = (object.type_name.clone(), object.target.name.clone(), object.native_id.clone());
        self.objects.lock().remove(&key);
    }

    /// Makes a question about a group reuse the reads of the approved plan.
    pub fn repeat_reads(&self, question: QuestionKey, reads: GroupReads) {
        self.shown_reads.lock().insert(question, reads);
    }

    /// The reads that [`repeat_reads`](Self::repeat_reads) has set for a question.
    pub(crate) fn shown_reads(&self, question: QuestionKey) -> Option<GroupReads> {
        self.shown_reads.lock().get(&question).cloned()
    }

    /// The bytes of an object, if there are any.
    pub fn get(&self, type_name: &TypeName, target: &TargetName, native_id: &NativeId) -> Option<Private> {
        self.objects.lock().get(&(type_name.clone(), target.clone(), native_id.clone())).cloned()
    }

    /// Hands over the bytes of the objects that a plan adopts, and of the data sources that it records.
    pub fn hand_over(&self, plan: &Plan, attachments: &mut PlanAttachments) {
        for step in &plan.steps {
            let private =
                adopted_object(step, plan).and_then(|id| self.get(&step.type_name, &step.target.name, &id));
            if let Some(private) = private {
                attachments.private_bytes.insert(step.id, Secret::new(private.expose().to_vec()));
            }
        }
    }
}

impl Shared {
    /// Like [`stored_private`](Self::stored_private), but without a read if the type has no private bytes.
    pub(crate) async fn private_of(
        &self,
        plugin: &dyn ResourcePlugin,
        row: &RowId,
        type_name: &TypeName,
        native_id: &NativeId,
    ) -> Result<Option<Private>, Failure> {
        if !plugin.abilities(type_name).keeps_private() {
            return Ok(None);
        }
        Ok(self.stored_private(row, type_name, native_id).await?)
    }

    /// Loads the private bytes that a row stores for an object.
    ///
    /// # Errors
    /// The store cannot be read, or they cannot be decrypted.
    pub(crate) async fn stored_private(
        &self,
        row: &RowId,
        type_name: &TypeName,
        native_id: &NativeId,
    ) -> Result<Option<Private>, RowSlotsError> {
        let slots = self.store.reader().row_slots(row).await.map_err(|error| {
            tracing::warn!(%error, %row, "cannot read the private bytes of a row");
            RowSlotsError::Unread
        })?;
        let slot = slot_of(type_name, native_id);
        let Some((_, sealed)) = slots.iter().find(|(name, _)| *name == slot) else { return Ok(None) };
        let opened = self.key.open(of_row(row, &slot).as_bytes(), sealed);
        Ok(Some(Private::new(opened.map_err(|source| SlotError::Sealed { slot, source })?.into_exposed())))
    }

    /// Loads the private bytes of all objects of a row. Those that cannot be decrypted are left to the call that needs them.
    pub(crate) async fn all_private(&self, row: &RowId) -> Result<Vec<Private>, StoreError> {
        let slots = self.store.reader().row_slots(row).await?;
        let private = slots.iter().filter(|(slot, _)| is_private(slot));
        let opened =
            private.filter_map(|(slot, sealed)| self.key.open(of_row(row, slot).as_bytes(), sealed).ok());
        Ok(opened.map(|bytes| Private::new(bytes.into_exposed())).collect())
    }
}

/// Reads an object. The private bytes of a data source are its values, so its plugin is not called.
pub(crate) async fn read(
    plugin: &dyn ResourcePlugin,
    context: &CallContext,
    request: ReadRequest,
    private: Option<Private>,
) -> Result<WithPrivate<ReadResult>, PluginError> {
    if !plugin.abilities(&request.resource_type).data_source {
        return plugin.read_with_private(context, request, private).await;
    }
    let values = match private {
        Some(private) if !request.redact_sensitive => serde_json::from_slice(private.expose()).ok(),
        _ => request.prior_properties,
    };
    Ok(ReadResult::present(request.resource_type, request.native_id, values.unwrap_or_default()).into())
}

/// Separates a response from the private bytes that came with it.
pub(crate) fn split<T>(raw: RawResponse<WithPrivate<T>>) -> (RawResponse<T>, Option<Private>) {
    match raw {
        RawResponse::Answer(Ok(answer)) => (RawResponse::Answer(Ok(answer.result)), answer.private),
        RawResponse::Answer(Err(error)) => (RawResponse::Answer(Err(error)), None),
        RawResponse::Deadline => (RawResponse::Deadline, None),
    }
}

/// The private bytes of one operation that are not stored yet.
#[derive(Debug, Default)]
pub(crate) struct PendingPrivate(Mutex<HashMap<(RowId, SlotId), Private>>);

impl PendingPrivate {
    /// Collects the bytes that were handed over for objects that are not in their rows yet.
    pub(crate) fn from_attachments<'r>(
        plan: &Plan,
        attachments: &PlanAttachments,
        row_of: impl Fn(&Step) -> Option<&'r Row>,
    ) -> Self {
        let pending = Self::default();
        for step in &plan.steps {
            let edited = attachments.edited.get(&step.id).map(|object| object.native_id.clone());
            let is_edit = edited.is_some();
            let Some(native_id) = edited.or_else(|| adopted_object(step, plan)) else { continue };
            if let Some(bytes) = attachments.private_bytes.get(&step.id)
                && let Some(row) = row_of(step)
                && (is_edit || !row.has(&step.type_name, &native_id))
            {
                pending.put(&row.id, &step.type_name, &native_id, Private::new(bytes.expose().clone()));
            }
        }
        pending
    }

    pub(crate) fn put(&self, row: &RowId, type_name: &TypeName, native_id: &NativeId, private: Private) {
        self.0.lock().insert((row.clone(), slot_of(type_name, native_id)), private);
    }

    pub(crate) fn get(&self, row: &RowId, type_name: &TypeName, native_id: &NativeId) -> Option<Private> {
        self.0.lock().get(&(row.clone(), slot_of(type_name, native_id))).cloned()
    }
}

/// The slots in which the rows of one operation may have private bytes.
#[derive(Debug, Default)]
pub(crate) struct PrivateSlots(HashMap<RowId, BTreeSet<SlotId>>);

impl PrivateSlots {
    /// Finds the slots of rows as they are in the store.
    pub(crate) fn from_rows<'r>(rows: impl Iterator<Item = &'r Row>, registry: &Registry) -> Self {
        let slots = rows.map(|row| (row.id.clone(), slots_of(row, registry)));
        Self(slots.filter(|(_, slots)| !slots.is_empty()).collect())
    }

    /// Returns the slot changes to commit with these rows: new bytes for their objects, and removals for objects
    /// that they no longer have.
    pub(crate) fn follow(
        &mut self,
        rows: &[Row],
        pending: &PendingPrivate,
        registry: &Registry,
        key: &InstanceKey,
    ) -> Vec<RowSlot> {
        let mut changes = Vec::new();
        let mut pending = pending.0.lock();
        for row in rows {
            let now = slots_of(row, registry);
            let before = self.0.remove(&row.id).unwrap_or_default();
            for slot in now.union(&before) {
                let private = pending.remove(&(row.id.clone(), slot.clone()));
                // New bytes are stored, unchanged ones stay, and `None` wipes the slot of an object that the row has
                // lost.
                let sealed = match (now.contains(slot), private) {
                    (true, Some(private)) => {
                        Some(key.seal(of_row(&row.id, slot).as_bytes(), private.expose()))
                    }
                    (true, None) => continue,
                    (false, _) => None,
                };
                changes.push(RowSlot { row: row.id.clone(), slot: slot.clone(), sealed });
            }
            if !now.is_empty() {
                self.0.insert(row.id.clone(), now);
            }
        }
        changes
    }
}

/// The slots of a row's objects. An object whose plugin is missing may have one too.
fn slots_of(row: &Row, registry: &Registry) -> BTreeSet<SlotId> {
    let may_have = |object: &&Object| match registry.abilities(&object.type_name) {
        Some(abilities) => abilities.keeps_private(),
        None => object.target != TargetRev::default(),
    };
    let objects = row.current.iter().chain(&row.deposed).filter(may_have);
    // A plugin may save its state during a create, before the row has an object.
    let running = row
        .intent
        .iter()
        .filter(|intent| registry.abilities(&intent.type_name).is_none_or(TypeAbilities::keeps_private));
    let running = running.filter_map(|intent| Some(slot_of(&intent.type_name, intent.native_id.as_ref()?)));
    objects.map(|object| slot_of(&object.type_name, &object.native_id)).chain(running).collect()
}
