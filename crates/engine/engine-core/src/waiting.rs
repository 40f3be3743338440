//! Describes the steps in progress, for heartbeats and progress displays.

use formwork_core_model::{Action, Label, StepId, Timestamp, TypeName};

/// A step that is in progress.
#[derive(Clone, Debug, PartialEq)]
pub struct Waiting {
    /// The step.
    pub step: StepId,
    /// The row's label.
    pub label: Label,
    /// The type that is called.
    pub type_name: TypeName,
    /// The step's action.
    pub action: Action,
    /// Whether the step is being undone.
    pub undo: bool,
    /// The attempt, from 1.
    pub attempt: u32,
    /// The time at which the step started.
    pub since: Timestamp,
    /// The reason for the wait.
    pub on: WaitsFor,
}

/// The reason why a step in progress is waiting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WaitsFor {
    /// It needs a permit to call.
    Permit,
    /// A read or a lookup is in flight.
    Read,
    /// A call is in flight, which the provider may start no later than this.
    Answer(Timestamp),
    /// The provider has accepted the call. Polling stops at this time.
    Provider(Timestamp),
    /// The next attempt is due at this time.
    Retry(Timestamp),
    /// An unknown outcome can be resolved from this time on.
    Resolution(Timestamp),
}
