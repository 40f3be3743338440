//! The planner: turns the desired state, the stored rows and fresh observations into a [`Plan`].
//!
//! [`plan`] builds the whole plan. [`diff`] is the change rule behind it, which the engine applies again at
//! run time, and [`drift`] finds changes made outside Formwork. [`order`] sorts the dependency graph, and
//! front ends also use it for validation. [`check`] verifies a plan's invariants.
//!
//! For providers that take part in planning, [`plan_with`] accepts their [`Opinions`] and returns the
//! questions that are still unanswered.
//!
//! **Architecture invariant:** pure. No I/O, no clock, no randomness, no async runtime: the same
//! inputs give the same bytes, and a plan never calls a plugin.
//!
//! [`Plan`]: formwork_core_model::Plan
//!
//! # Terms
//!
//! - An object's `sent` has the properties of its last write, and its `echo` has the provider's response.
//! - The *change rule* decides between an update, a replacement and nothing.
//! - An *opinion* is a provider's answer to a question: its own plan or dry run for one resource, or the values of a
//!   data source.
//! - A *step guard* is a step's precondition: the check, just before its call, that the object is still as the plan saw it.
//! - The steps of a stack run in *waves*: each waits for all steps of the lower waves.
//! - A *base* is the revision of a row that a plan was made from.
//! - A *question* asks a provider to plan one change, or to read a data source.
//! - A *co-owned* collection is a list or map property to which other parties also add members, the *foreign* ones.
//!
//! The terms that many crates share, such as row and slot, are defined in `formwork_core_model`.

mod change;
mod check;
mod dummy_value_opinion;
mod findings;
mod graph;
mod moves;
mod object_name;
mod opinion;
mod partial_text;
mod planning;
mod provider_value;
mod reference_names;
mod request;
mod secrecy;
mod secret_index;

pub use change::{
    ChangeDecision, Comparison, Derivation, DerivationOperand, IgnoredChanges, Reread, baseline,
    changed_inner_secrets, changed_secrets, declared_fingerprint, diff, drift, is_create_only, is_same,
    is_seen_as, newly_secret, observed_as_declared, unabsorbed, until_ready, with_declared_secrecy,
    with_fixed_secrecy, with_values,
};
pub use change::{ContentChange, WrittenValues, changed_attributes, reverted_objects, reverted_properties};
pub use change::{DriftRules, OwnObjects, UndeclaredChange, differences, undeclared_changes};
pub use change::{PatchMark, PatchedProperty, without_defaults};
pub use change::{added_values, dropped_message, missing_properties, with_removals};
pub use change::{appeared, may_be_shared, shared_elements, unset_properties, with_appeared, without_shared};
pub use change::{
    baseline_in, baseline_marks, is_own_leftover, keep_baseline, with_baseline, without_baseline,
};
pub use change::{with_foreign, without_foreign, without_system_members};
pub use check::{PlanFault, check};
pub use findings::PluginFindings;
pub use graph::{GraphEdge, GraphNode, Order, order};
pub use moves::{LabelDecisions, Move, MoveFacts, referred_operand, referred_value};
pub use object_name::{ObjectName, with_plain_path};
pub use opinion::{
    GroupReads, Opinion, Opinions, Piece, ProviderChange, Question, QuestionKey, QuestionTarget,
    QuestionValue, Report, SecretOutputs, SecretSource, data_id, is_null_output,
};
pub use partial_text::{PartialText, TextPart};
pub use planning::{
    KeptDrift, ResourceKey, RowSkip, SkipReason, Skips, dropped_rows, key_of_row, with_dependents,
};
pub use planning::{
    RowEdit, RowMove, Upstreams, add_edit, adopted_certainty, can_rename, conceal_like, follow_moved,
    is_placeholder, name_hooks_again, order_stacks, plan_move, refers_to_replaced, renames_object,
    replaced_in_group, request_replacement,
};
pub use planning::{decide_new_labels, matched_rows, possible_moves, select_part};
pub use provider_value::ProviderValue;
pub use reference_names::ReferenceNames;
#[doc(hidden)]
pub use request::PlanOutput as Planning;
pub use request::{
    Import, ImportKey, Imports, KnownStacks, PlanOutput, PlanRequest, Round, WatchedValue, plan, plan_with,
};
pub use secrecy::{is_write_only, secret_paths};
pub use secret_index::{DigestsByKeys, SecretIndex};
