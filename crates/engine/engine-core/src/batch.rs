//! The output of an operation: records to commit, and actions to start afterwards.

use crate::CallId;
use formwork_core_model::{
    ClientToken, Event, Failure, IntentKind, JournalEntry, Json, Label, Lookup, NativeId, OperationStatus,
    Path, Row, RowId, Schema, SlotId, StackId, StepId, Stored, TargetRev, Timestamp, TypeName,
};
use indexmap::{IndexMap, IndexSet};
use rustc_hash::FxHashMap;
use std::collections::BTreeMap;
use std::collections::hash_map::Entry;
use std::sync::Arc;

/// The result of one or more inputs. The entries, rows and events must be committed in one transaction, and
/// the actions may start only after that.
#[derive(Debug, Default)]
#[must_use = "a batch that is dropped loses facts"]
pub struct Batch {
    /// The new journal entries.
    pub entries: Vec<JournalEntry>,
    /// The changed rows, with the entries applied.
    pub rows: Vec<Row>,
    /// The progress events for users.
    pub events: Vec<Event>,
    then: Vec<Act>,
    /// The index of each row in `rows`; filled by the first [`merge`](Self::merge).
    row_indices: FxHashMap<RowId, usize>,
}

/// An action for the driver to start. Each carries all the data that it needs.
#[derive(Clone, Debug, PartialEq)]
pub enum Act {
    /// Call the provider to create, update or delete an object.
    Call(Box<Call>),
    /// Poll the status of an unfinished call.
    Poll(PollCall),
    /// Read an object.
    Read(ReadCall),
    /// Ask the provider what an update would change, or read a data source.
    Ask(Box<crate::AskCall>),
    /// Look up the object of a create whose outcome is unknown.
    Find(Box<LookupCall>),
    /// Find the other rows that have an object which is about to be deleted.
    FindOwners(crate::OwnerQuery),
    /// Find out whether the deletes have damaged an object that stays.
    CheckSurvivingObjects,
    /// Find the changes that the writes have made to other resources' objects.
    ReadSideEffects,
    /// Request a permit to make a call.
    RequestPermit(PermitRequest),
    /// Start a timer.
    SetTimer(Timer),
    /// Stop waiting for a call.
    CancelCall(CallId),
    /// Mark the operation as finished and release its leases. This is always the last action, and its journal
    /// entry is in the same batch.
    Finish {
        /// Succeeded or failed.
        status: OperationStatus,
        /// Why it failed.
        failure: Option<Failure>,
    },
}

/// A request for the status of an unfinished call.
#[derive(Clone, Debug, PartialEq)]
pub struct PollCall {
    /// The call to poll.
    pub id: CallId,
    /// The type.
    pub type_name: TypeName,
    /// The target.
    pub target: TargetRev,
    /// The provider's id for the request.
    pub request_id: String,
    /// The call's object, if it is known.
    pub native_id: Option<NativeId>,
    /// The time at which to stop waiting for the answer.
    pub deadline: Timestamp,
}

/// A request for a permit to make a call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PermitRequest {
    /// The step.
    pub step: StepId,
    /// Forward or undo.
    pub kind: IntentKind,
    /// The type to call.
    pub type_name: TypeName,
}

/// A call to a provider.
#[derive(Clone, Debug, PartialEq)]
pub struct Call {
    /// The call's id.
    pub id: CallId,
    /// The row.
    pub row: RowId,
    /// The row's label.
    pub label: Label,
    /// The row's stack.
    pub stack: StackId,
    /// The type.
    pub type_name: TypeName,
    /// The target.
    pub target: TargetRev,
    /// The idempotency token, by which the provider recognises a repeated call.
    pub token: ClientToken,
    /// No effect may begin after this. The driver starts the call only if its lease outlives it.
    pub not_after: Timestamp,
    /// The request.
    pub kind: CallKind,
}

/// The request of a call. Secrets are placeholders, which the driver fills in.
#[derive(Clone, Debug, PartialEq)]
#[expect(clippy::large_enum_variant, reason = "a call is boxed as a whole")]
pub enum CallKind {
    /// Create an object.
    Create {
        /// Its properties.
        properties: Stored,
        /// The secrets to insert into the properties.
        secrets: Vec<SecretFill>,
    },
    /// Update an object.
    Update {
        /// The object's id.
        native_id: NativeId,
        /// Its properties before the update.
        prior: Stored,
        /// The properties that the provider certainly has from the last write, and any others that the update may remove.
        sent: Stored,
        /// The properties that were last sent, for the earlier values of the write-only ones.
        written: Stored,
        /// Whether that write is known to be the last that took effect.
        is_certain: bool,
        /// Its type's schema.
        schema: Arc<Schema>,
        /// Its desired properties.
        desired: Stored,
        /// The secrets to insert into the desired properties.
        secrets: Vec<SecretFill>,
        /// The paths of secrets that are not sent, because the provider keeps its own copy.
        kept: Vec<Path>,
    },
    /// Delete an object.
    Delete {
        /// The object's id.
        native_id: NativeId,
    },
}

/// A secret to be put into a call just before it is made.
#[derive(Clone, Debug, PartialEq)]
pub struct SecretFill {
    /// Its path in the properties.
    pub path: Path,
    /// The pieces of the value, in order. A single slot is the slot's value itself; several pieces are
    /// concatenated into a string.
    pub pieces: Vec<SecretPiece>,
}

/// A piece of a [`SecretFill`].
#[derive(Clone, Debug, PartialEq)]
pub enum SecretPiece {
    /// Literal text, including resolved references.
    Text(String),
    /// The value of a reference that is plaintext at its source, and secret only at this path.
    Shown(String),
    /// The plaintext of a slot.
    Slot(SlotId),
    /// A secret that only an object's provider knows. The driver fetches it just before the call, and keeps
    /// it only for that call.
    Output(Box<SecretOutput>),
    /// The first piece of a computed value, with the name of each operand that is a reference. The other pieces are the
    /// operands.
    Formula(Box<(formwork_core_model::Formula, Vec<Option<String>>)>),
    /// An operand that is not secret.
    Operand(formwork_core_model::Operand),
}

/// A secret property of an object, which its provider returns only on request.
#[derive(Clone, Debug, PartialEq)]
pub struct SecretOutput {
    /// The author's name for the resource.
    pub label: Label,
    /// The row.
    pub row: RowId,
    /// The row's stack.
    pub stack: StackId,
    /// The type.
    pub type_name: TypeName,
    /// The object.
    pub native_id: NativeId,
    /// The object's target.
    pub target: TargetRev,
    /// The path of the secret among its properties.
    pub path: Path,
    /// The part to select, if the secret is itself JSON.
    pub json: Option<Path>,
    /// The row and slot that hold the sent value, for a provider that never returns it.
    pub sealed: Option<(RowId, SlotId)>,
}

/// A read of an object.
#[derive(Clone, Debug, PartialEq)]
pub struct ReadCall {
    /// The step.
    pub step: StepId,
    /// The type.
    pub type_name: TypeName,
    /// The target.
    pub target: TargetRev,
    /// The object's id.
    pub native_id: NativeId,
    /// Its last known properties, which are passed to the provider.
    pub prior: Option<Stored>,
    /// The time at which to stop waiting.
    pub deadline: Timestamp,
}

/// The values that identify the parent object in a list call (the schema's `listParam`). Without them, the list may
/// omit the parent's children.
#[derive(Clone, Debug, PartialEq)]
pub enum ListParameters {
    /// The value of every parameter; empty for a type without a parent.
    Known(BTreeMap<String, Json>),
    /// The sent properties have no plaintext value for this parameter.
    Missing(Arc<str>),
}

/// A search for an object whose create has no known outcome.
#[derive(Clone, Debug, PartialEq)]
pub struct LookupCall {
    /// The step.
    pub step: StepId,
    /// The row.
    pub row: RowId,
    /// The type.
    pub type_name: TypeName,
    /// The target.
    pub target: TargetRev,
    /// The way to identify the object.
    pub lookup: Lookup,
    /// The properties that the create sent.
    pub sent: Stored,
    /// The type's schema, for comparing properties.
    pub schema: Option<Arc<Schema>>,
    /// The values that identify the object's parent in a list call.
    pub list_parameters: ListParameters,
    /// The id of the row's object, if that was gone before the call. An object with this id is then a new
    /// one, even though a row owns the id.
    pub gone: Option<NativeId>,
    /// The time at which to stop waiting.
    pub deadline: Timestamp,
}

/// A timer for the driver to run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Timer {
    /// Its purpose.
    pub key: TimerKey,
    /// The time at which it is due.
    pub at: Timestamp,
}

/// The purpose of a timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum TimerKey {
    /// The next attempt of a call.
    Retry(StepId, IntentKind),
    /// The next poll of a call.
    Poll(StepId, IntentKind),
    /// The earliest time at which an unknown outcome can be resolved.
    Resolve(StepId, IntentKind),
}

impl Batch {
    /// Removes and returns the permit requests. They call no provider, so they may be granted before the
    /// batch is durable; the result of a grant is committed and started like any other. One commit then
    /// covers both the end of a step and the intents of the steps that waited for it.
    pub fn take_permit_requests(&mut self) -> Vec<PermitRequest> {
        let taken = self.then.extract_if(.., |act| matches!(act, Act::RequestPermit(_)));
        taken
            .filter_map(|act| if let Act::RequestPermit(request) = act { Some(request) } else { None })
            .collect()
    }

    /// Whether there is nothing to store and nothing to start.
    pub fn is_empty(&self) -> bool {
        !self.has_records() && self.then.is_empty()
    }

    /// Whether there is something to store.
    pub fn has_records(&self) -> bool {
        !(self.entries.is_empty() && self.rows.is_empty() && self.events.is_empty())
    }

    /// The operation's result, if this batch ends it. The store closes the operation in the same transaction.
    pub fn finish(&self) -> Option<(OperationStatus, Option<&Failure>)> {
        self.then.iter().rev().find_map(|act| match act {
            Act::Finish { status, failure } => Some((*status, failure.as_ref())),
            _ => None,
        })
    }

    /// Appends a later batch, so that one commit covers both. A row that both change is stored once, in its
    /// later state.
    pub fn merge(&mut self, next: Self) {
        self.entries.extend(next.entries);
        // The index is built on first use.
        if self.row_indices.len() != self.rows.len() {
            let row_indices = self.rows.iter().enumerate().map(|(at, row)| (row.id.clone(), at));
            self.row_indices = row_indices.collect();
        }
        for row in next.rows {
            match self.row_indices.entry(row.id.clone()) {
                Entry::Occupied(place) => self.rows[*place.get()] = row,
                Entry::Vacant(place) => {
                    place.insert(self.rows.len());
                    self.rows.push(row);
                }
            }
        }
        self.events.extend(next.events);
        self.then.extend(next.then);
    }

    /// Makes the records durable with `commit`, and only then returns the actions.
    ///
    /// # Errors
    /// The commit's error. The actions are then discarded, and the caller must drop the operation and recover
    /// it from its journal.
    pub async fn after_commit<E, F>(self, commit: impl FnOnce(Records) -> F) -> Result<Vec<Act>, E>
    where
        F: Future<Output = Result<(), E>>,
    {
        let finish = self.finish().map(|(status, failure)| (status, failure.cloned()));
        if self.has_records() {
            let Self { entries, rows, events, .. } = self;
            commit(Records { entries, rows, events, finish }).await?;
        }
        Ok(self.then)
    }
}

/// The part of a batch that a commit must make durable.
#[derive(Debug)]
pub struct Records {
    /// The new journal entries.
    pub entries: Vec<JournalEntry>,
    /// The changed rows, with the entries applied.
    pub rows: Vec<Row>,
    /// The progress events for users.
    pub events: Vec<Event>,
    /// The operation's result, if the batch ends it.
    pub finish: Option<(OperationStatus, Option<Failure>)>,
}

/// A batch under construction. It lists changed rows by id, and copies each one once at the end.
#[derive(Debug, Default)]
pub(crate) struct Draft {
    pub(crate) entries: Vec<JournalEntry>,
    pub(crate) events: Vec<Event>,
    pub(crate) then: Vec<Act>,
    pub(crate) touched: IndexSet<RowId>,
}

impl Draft {
    /// Completes the batch with a copy of each changed row from `rows`.
    pub(crate) fn into_batch(self, rows: &IndexMap<RowId, Row>) -> Batch {
        let rows = self.touched.iter().filter_map(|id| rows.get(id).cloned()).collect();
        let Self { entries, events, then, .. } = self;
        Batch { entries, rows, events, then, row_indices: FxHashMap::default() }
    }
}
