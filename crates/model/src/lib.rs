//! The data types that Formwork shares with plugins and clients of its API.
//!
//! A value has one type for each phase, so that phases cannot be confused: [`Planned`] is a value in a plan, and [`Stored`]
//! one in the state.
//!
//! **Architecture invariant:** no I/O, no clock, no randomness, no async runtime in this crate or
//! below it. Time and ids come in as values.
//!
//! # Terms
//!
//! - A *stack* is a group of resources that are applied together.
//! - A row is the state's record of one resource.
//! - A deposed object has been replaced, but not yet deleted.
//! - A *hint* is a schema's statement on how a value is compared and updated, such as that it is a set.
//! - A *finding* is a coded fact about a planned resource that Formwork acts on.
//! - A *parcel* carries objects from one resource to another while they are moved. Only their plugin reads it.

mod abilities;
mod amendment;
mod codes;
#[doc(hidden)]
pub mod comparison;
mod depth;
mod diagnostic_parts;
mod event;
mod finding;
mod formula;
mod ids;
mod json;
mod members;
mod modes;
pub mod module_call;
pub mod module_edit;
mod name;
mod operation;
mod path;
mod path_pattern;
mod readiness;
mod reference;
mod registry;
mod retry_advice;
mod row_status;
mod schema;
mod source;
mod suggest;
mod tier;
mod tree;
mod types;
mod value;

pub use abilities::TypeAbilities;
pub use amendment::{Amend, Amendment, DriftedProperty, Unabsorbed, amend};
pub use codes::OperationErrorCode;
pub use depth::{INPUT_DEPTH, STORED_DEPTH, Unreadable, depth, is_storable, read_stored};
pub use diagnostic_parts::{Related, Severity};
pub use event::{Event, EventAction, EventStatus, EventSubject};
pub use finding::FindingCode;
pub use formula::{Formula, FormulaError, Function, Operand, Term};
pub use ids::{
    ActorId, ClientToken, Fence, FormationName, Generation, Label, NativeId, NotHex, OperationId, OwnerId,
    PlanHash, ProjectId, RowId, SlotId, StackId, StackKey, StepId, TargetName, Timestamp, TypeName,
};
pub use json::{Json, canonical, canonical_bytes, same, sha256_hex, string_bytes};
pub use members::Members;
pub use modes::{DeletionPolicy, EdgeKind, Matching, Mode, OnFailure, Ownership, ReplaceOrder};
pub use module_call::MODULE_TYPE;
pub use name::{NameProblem, name_problem};
pub use operation::{Failure, OperationKind, OperationRecord, OperationStatus};
pub use path::{Path, Segment};
pub use path_pattern::{NotAPath, PathPattern, Selector};
pub use reference::{Ref, RefPath, RefTarget, Visibility};
pub use registry::ErrorCode;
pub use row_status::RowStatus;
pub use schema::{FieldHint, IndexBy, Kind, NestedHints, NestedKey, PropertySchema, Schema, UpdateMethod};
pub use source::{Children, SourceFile, SourceMap, SourceNode, SourceRange, Span};
pub use suggest::Suggest;
pub use tier::{TextAt, Tier};
pub use tree::{Leaf, Tree};
pub use types::{
    CHANGED_SECRETS, Concurrency, ConfigKey, ConfigShape, Discovery, IamActions, ImmutableRule,
    ListParameter, LookupRule, OMITTED_SECRETS, Observation, Parent, REAPED, Replacement, RetryRule,
    SecretKeeping, TARGET_STACK, TARGET_TYPE, TypeCapabilities, WriteOnlyRule, is_target_stack, target_stack,
};
pub use value::{
    Planned, PlannedLeaf, SecretSlots, Stored, StoredLeaf, TextPiece, as_text, digest_of, digest_of_part,
    digest_of_text, mask,
};

pub use formwork_secret::{Digest, InstanceKey, Sealed, Secret};
