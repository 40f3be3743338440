//! The journal: an operation's write-ahead log. Each entry is durable before anything acts on it. It serves only for
//! recovery; users see [`Event`](crate::Event)s.
//!
//! An intent records that a provider call is about to be made. Applying the entries to a row (`engine_core::fold`)
//! must give the row that the store holds.

use crate::{
    ActorId, Failure, NativeId, Object, OpenIntent, OperationId, OperationStatus, PlanHash, RowId, StepId,
    Timestamp,
};
use serde::{Deserialize, Serialize};

/// The version of the entries' shape. A fixture of each released version must resume.
pub const JOURNAL_VERSION: u16 = 1;

/// One fact, in its operation's order.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct JournalEntry {
    /// [`JOURNAL_VERSION`] when it was written.
    pub version: u16,
    /// The operation.
    pub operation: OperationId,
    /// Its number in the operation, from 0, without gaps.
    pub sequence: u64,
    /// The time at which it was recorded.
    pub at: Timestamp,
    /// The fact.
    pub entry: Entry,
}

/// Which of a step's calls an entry is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Attempt {
    /// The step.
    pub step: StepId,
    /// Forward, or its undo.
    pub kind: IntentKind,
    /// From 1.
    pub number: u32,
}

/// The kind of effect that an intent is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum IntentKind {
    /// Creates an object.
    Create,
    /// Changes the current object.
    Update,
    /// Deletes the current object.
    Delete,
    /// Deletes a deposed object: one that a replacement has superseded.
    Cleanup,
    /// Deletes what a create of the same operation made.
    Undo,
}

/// The content of a journal entry.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "fact")]
pub enum Entry {
    /// The operation began. Part of the store's `begin`.
    Started {
        /// The plan it carries out.
        plan: PlanHash,
        /// Who asked for it.
        actor: ActorId,
        /// The seed for the jitter of retry delays.
        seed: u64,
        /// The ids of the plan's new rows: the n-th is `RowRef::New(n)`'s.
        minted: Vec<RowId>,
    },
    /// A call is about to be made. Durable before it is.
    Intent {
        /// On which row.
        row: RowId,
        /// The call: it stays on the row until it is settled.
        intent: Box<OpenIntent>,
    },
    /// The provider works on it; it will be polled.
    Accepted {
        /// Which call.
        attempt: Attempt,
        /// The id to poll with.
        request_id: String,
        /// The object, if the provider named it already.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        native_id: Option<NativeId>,
        /// When to poll next.
        poll_at: Timestamp,
        /// When to give up.
        deadline: Timestamp,
    },
    /// The call certainly had no effect, or is idempotent; it will be made again.
    RetryAt {
        /// Which call failed.
        attempt: Attempt,
        /// When the next attempt is due.
        at: Timestamp,
        /// How it failed.
        failure: Failure,
        /// Whether the call may have had an effect all the same: a delete that is made once more.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        in_doubt: bool,
    },
    /// Whether the call had an effect is not known; it will be looked for.
    Ambiguous {
        /// Which call.
        attempt: Attempt,
        /// Not before this: the effect may still appear until then.
        resolve_at: Timestamp,
        /// How it failed.
        failure: Failure,
    },
    /// A step, or its undo, is over.
    Settled {
        /// Which step.
        step: StepId,
        /// Forward or undo; `None` for a step without a call.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        kind: Option<IntentKind>,
        /// The row, if it has one by now.
        row: RowId,
        /// How it ended.
        outcome: Outcome,
    },
    /// A step failed under `OnFailure::RollBack`: nothing new starts, undos follow once what is in
    /// flight has ended.
    RollbackStarted {
        /// The step that failed; `None` after a cancel.
        step: Option<StepId>,
        /// Why.
        failure: Failure,
    },
    /// Someone asked to stop.
    CancelRequested {
        /// Whether undos are given up too.
        force: bool,
    },
    /// A restore has given a row its replaced object back.
    Reinstated {
        /// The row and the object.
        object: crate::restore::Reinstatement,
    },
    /// The writes of other resources have changed a row's object.
    Affected {
        /// The row.
        row: RowId,
        /// The new values of those properties, which become part of its response.
        values: crate::Stored,
    },
    /// The operation is over.
    Finished {
        /// Succeeded or failed.
        status: OperationStatus,
        /// Why it failed.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        failure: Option<Failure>,
    },
}

/// How a step, or its undo, ended.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "as")]
pub enum Outcome {
    /// The effect happened: the row has this object now.
    Present {
        /// The object.
        object: Box<Object>,
        /// Whether an older object was deposed by it (a replacement, planned or discovered).
        deposes: bool,
    },
    /// The effect happened: the object is gone (deleted, cleaned up, undone, or was gone already).
    Absent {
        /// Which object.
        native_id: NativeId,
    },
    /// The object is left alone on purpose (retained); the row no longer stands for it, except after
    /// a rollback that was skipped.
    Kept {
        /// Which object.
        native_id: NativeId,
    },
    /// No effect was needed.
    NoOp,
    /// Nothing was created, because the object already exists. The plan has a fallback step for this case.
    Collided {
        /// The provider's answer.
        failure: Failure,
    },
    /// The observed or declared values were recorded in the state, without a provider call.
    Recorded {
        /// The object as it is now known.
        object: Option<Box<Object>>,
    },
    /// The row was dropped without an effect.
    Forgotten,
    /// Nothing happened at the provider.
    Failed {
        /// Why.
        failure: Failure,
    },
    /// A create failed and left an object behind.
    Partial {
        /// The object, tainted.
        object: Box<Object>,
        /// Why.
        failure: Failure,
    },
    /// An update failed and may have changed the object.
    Uncertain {
        /// Why.
        failure: Failure,
    },
    /// Whether an object was created is not known and can't be found out here; the intent stays on
    /// the row, and the next plan begins with it.
    Unknown {
        /// Why.
        failure: Failure,
    },
    /// It was not begun, because of another step.
    Skipped {
        /// Why.
        failure: Failure,
    },
}

impl Outcome {
    /// Whether steps that depend on it may go on.
    pub fn is_success(&self) -> bool {
        matches!(
            self,
            Self::Present { .. }
                | Self::Absent { .. }
                | Self::Kept { .. }
                | Self::NoOp
                | Self::Collided { .. }
                | Self::Recorded { .. }
                | Self::Forgotten
        )
    }

    /// Why it failed.
    pub fn failure(&self) -> Option<&Failure> {
        match self {
            Self::Failed { failure }
            | Self::Partial { failure, .. }
            | Self::Uncertain { failure }
            | Self::Unknown { failure }
            | Self::Skipped { failure } => Some(failure),
            _ => None,
        }
    }
}
