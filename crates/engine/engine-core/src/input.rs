//! The inputs of an operation.
//!
//! The driver reports the result of each I/O as an [`Input`].

use formwork_core_model::{Failure, IntentKind, NativeId, OperationErrorCode, RowId, StepId, Stored};

/// Identifies one attempt of a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CallId {
    /// The step.
    pub step: StepId,
    /// Forward or undo.
    pub kind: IntentKind,
    /// The attempt, from 1. A late answer to an earlier attempt may still count.
    pub attempt: u32,
}

/// An event that the driver passes to the operation, along with the current time.
#[derive(Clone, Debug)]
pub enum Input {
    /// A read has finished.
    ReadDone {
        /// The step.
        step: StepId,
        /// The result.
        answer: ReadAnswer,
    },
    /// A provider has answered a question.
    AskDone {
        /// The step.
        step: StepId,
        /// The answer.
        answer: crate::AskAnswer,
    },
    /// The provider sent a progress note for an unfinished call. The call's answer follows.
    Noted {
        /// The call.
        call: CallId,
        /// The text to show the user.
        note: String,
    },
    /// The provider sent new lines of a call's log. The call's answer follows.
    Logged {
        /// The call.
        call: CallId,
        /// The note of each line's event.
        notes: Vec<String>,
    },
    /// The lookup for a create with an unknown outcome has finished.
    LookupDone {
        /// The step.
        step: StepId,
        /// The result.
        found: LookupResult,
    },
    /// The search for the other owners of an object has finished.
    OwnersFound {
        /// The step.
        step: StepId,
        /// Forward or undo.
        kind: IntentKind,
        /// The owners, or why they could not be determined.
        found: Result<Vec<crate::OtherOwner>, Failure>,
    },
    /// The objects that stay have been read after the deletes. Has the failure if one was damaged.
    SurvivingObjectsChecked(Option<Failure>),
    /// The new values of the properties that the writes of other resources have changed, by row.
    SideEffectsRead(Vec<(RowId, Stored)>),
    /// A call may be made: concurrency and rate limit allow it.
    PermitGranted {
        /// The step.
        step: StepId,
        /// Forward or undo.
        kind: IntentKind,
    },
    /// A call, or a poll of its status, has finished.
    Answered {
        /// The call.
        call: CallId,
        /// The result.
        answer: Answer,
    },
    /// A timer is due.
    TimerDue(crate::TimerKey),
    /// A user canceled the operation.
    Cancel {
        /// Whether to stop at once and skip the rollback.
        force: bool,
    },
}

/// How a call ended, before it is classified.
#[derive(Clone, Debug, PartialEq)]
pub enum Answer {
    /// The call succeeded.
    Success {
        /// The object; a delete need not name it.
        native_id: Option<NativeId>,
        /// The object after the call, secrets as digests.
        properties: Option<Stored>,
    },
    /// The call is still in progress.
    InProgress {
        /// The provider's id for the request, to poll with.
        request_id: String,
        /// The object's id, if it is already known.
        native_id: Option<NativeId>,
    },
    /// The provider reported a failure.
    Failure {
        /// The protocol's code.
        code: OperationErrorCode,
        /// The failure to show the user.
        failure: Failure,
        /// The object that a failed create left behind.
        native_id: Option<NativeId>,
    },
    /// The plugin died, could not be reached, or sent an invalid response.
    Lost {
        /// The failure to show the user.
        failure: Failure,
        /// Whether the call certainly never left this process.
        unsent: bool,
    },
    /// No answer came in time.
    Deadline,
}

/// The result of a read.
#[derive(Clone, Debug, PartialEq)]
pub enum ReadAnswer {
    /// The object.
    Present {
        /// Its properties, secrets as digests.
        properties: Stored,
        /// Its [`fingerprint`](formwork_core_model::fingerprint) as the planner would compute it, for comparison
        /// with a guard. Secrets that only this operation knows of are therefore not masked in it.
        fingerprint: String,
    },
    /// It does not exist.
    Gone,
    /// The read failed.
    Failed {
        /// The protocol's code, if there is one.
        code: Option<OperationErrorCode>,
        /// The failure to show the user.
        failure: Failure,
    },
}

/// The result of a lookup.
#[derive(Clone, Debug, PartialEq)]
pub enum LookupResult {
    /// Nothing.
    Nothing,
    /// Exactly one object that no row owns and that is provably ours.
    One {
        /// Its id.
        native_id: NativeId,
        /// Its properties.
        properties: Stored,
    },
    /// An object that may or may not be ours.
    Unsure {
        /// A description of the match.
        detail: String,
    },
    /// The lookup failed.
    Failed {
        /// The failure to show the user.
        failure: Failure,
    },
}
