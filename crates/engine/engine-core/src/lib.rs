//! Executes one plan (an *operation*) as a state machine without I/O. The caller, or driver, feeds it [`Input`]s, and
//! gets back [`Batch`]es of journal records to commit and of actions to start.
//!
//! **Architecture invariant:** every record of a batch is durable before any action of that batch starts.
//! [`Batch::after_commit`] is the only way to get the actions, and it requires the commit.
//!
//! **Architecture invariant:** no clock, no randomness, no async runtime. Time comes in with each
//! [`Input`], jitter from a seed in the journal.
//!
//! # Terms
//!
//! - An object's `sent` has the properties of its last write, and its `echo` has the provider's response.
//! - A *track* is the progress of one step, or of its undo; a `TrackKey` identifies it. To *settle* a step or a track
//!   is to record its final outcome.
//! - An *undo* reverts one step in a rollback, by deleting the object that the step created.
//! - A *row generation* is a number that rises with each effect on the row's object. It is part of its idempotency tokens.
//! - A *cleanup* is the step that deletes a deposed object.
//! - A step is *idle* if it runs only when a value that it refers to has changed, and none has.
//! - A *permit* is the driver's permission to make a call, within its concurrency and rate limits.
//! - An *intent* is the journal's record of a call. It is written before the call is made, and stays open until the
//!   outcome is known.
//! - A call or its step is *in doubt* while one of its attempts may or may not have had an effect.
//! - A *receipt* is a local record of a call to a Terraform provider.
//! - A *leak* is an object whose delete has failed without failing the operation.
//! - A *fill* tells the driver how to build the secret at one path, just before the call.
//! - A *step permit* is one unit of the operation's own concurrency limit.
//! - A guard's *baseline* is the fingerprint of the object as the plan read it.
//! - A *state edit* changes rows without touching their objects.
//!
//! The terms that many crates share, such as row and slot, are defined in `formwork_core_model`.

mod answer;
mod backoff;
mod barriers;
mod batch;
mod call;
mod classify;
mod decision;
mod delete_guard;
mod durable_state;
mod edits;
mod events;
mod finish;
mod fold;
mod input;
mod interrupted;
mod last_steps;
mod limits;
mod live;
mod mentions;
mod needed;
mod one_owner;
mod operation;
mod outputs;
mod preconditions;
mod progress;
mod provider;
mod reading;
mod recovery;
mod reread;
mod restored;
mod retry;
mod rollback;
mod row_locks;
mod row_objects;
mod schedule;
mod side_effects;
mod spec;
mod stack_outcomes;
mod step_object;
mod step_outcome;
mod step_properties;
mod surviving_objects;
mod turns;
mod unknown_outcome;
mod unready;
mod values;
mod waiting;
mod wind_down;

pub use answer::NOT_READY;
pub use batch::{
    Act, Batch, Call, CallKind, ListParameters, LookupCall, PermitRequest, PollCall, ReadCall, Records,
    SecretFill, SecretOutput, SecretPiece, Timer, TimerKey,
};
pub use classify::{Class, classify};
pub use decision::{decision_names, is_decidable, needs_decision, shortest_name};
pub use fold::fold;
pub use input::{Answer, CallId, Input, LookupResult, ReadAnswer};
pub use limits::{Limits, TypeLimits};
pub use mentions::names;
pub use one_owner::{OtherOwner, OwnerQuery, may_be_shared};
pub use operation::Operation;
pub use outputs::resolve_outputs;
pub use provider::{AskAnswer, AskCall, is_in_scope};
pub use row_objects::object_for_step;
pub use spec::{Opening, OperationSpec, ReplayError};
pub use stack_outcomes::StackOutcome;
pub use step_properties::shown_by;
pub use surviving_objects::may_overlap;
pub use turns::namespace_of;
pub use values::omitted::adds_properties;
pub use waiting::{Waiting, WaitsFor};
pub use wind_down::PendingUndo;

#[cfg(test)]
mod classify_tests;
#[cfg(test)]
mod fold_tests;
#[cfg(test)]
mod step_properties_tests;
