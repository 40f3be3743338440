//! The core's own types.
//!
//! This crate is not published. It defines the types that only the core uses, and re-exports those of `formwork-model`, which
//! the core shares with plugins.
//!
//! **Architecture invariant:** no I/O, no clock and no randomness.
//!
//! # Terms
//!
//! - A *row* is the state's record of one resource.
//! - A *deposed* object has been replaced, but not yet deleted.
//! - A *group* is one resource that stands for many objects, such as a call of a Terraform module.
//! - A *generator* is a resource whose secret value Formwork generates at random, or *draws*.
//! - A step's patch is its list of property changes.
//! - A *slot* is a named place for one secret of an operation or a row.
//! - The *ledger* is the SQLite or PostgreSQL database that holds the state, the history and the users.
//! - A *tombstone* is the row of a deleted resource. To *forget* an object is to remove it from the state without
//!   deleting it.
//! - A *sealed* value is encrypted with the instance key. A *digest* is the keyed hash by which a secret is compared.
//! - *Private bytes* are a plugin's own opaque state for an object. They are stored encrypted.
//! - A *place* is the account, cluster, server or directory that a target leads to. The plugin reports its id, the
//!   scope.
//! - A *tier* is an object's rank in the order in which its target's objects are created.
//! - A *hook* is a job, such as a Helm `pre-upgrade` hook, that a step runs besides its own change.
//! - A *spelling* is one of the properties through which an object's content, such as a file's text, can be declared.
//! - A row's *texts* are the declarations of its strings that contain references.

mod attachments;
mod co_owned;
pub mod credentials;
mod desired;
mod diagnostic;
mod diagnostic_detail;
mod duration;
mod edits;
pub mod escaping;
mod expr;
mod formula;
pub mod generator;
pub mod group;
mod hints;
mod hooks;
mod identity;
mod input_file;
mod inputs;
mod journal;
pub mod json;
mod lifecycle;
mod masked;
mod metadata;
mod moves;
mod omitted_secrets;
mod pinned_type;
mod plan;
pub mod provider_work;
mod recorded;
pub mod report;
pub mod reserved;
mod resource_kind;
pub mod restore;
mod row;
pub mod setting_names;
mod shorten;
mod stack_order;
mod step_inputs;
pub mod target;
pub mod target_config;
mod type_rules;
mod unknown_type;
pub mod wording;

pub use attachments::{Overwrites, PlanAttachments};
pub use co_owned::CoOwned;
pub use desired::{
    Dependency, Desired, GainedSafeguard, PlanOverrides, ResourceDesired, StackDesired, stricter,
};
pub use diagnostic::{Diagnostic, Diagnostics, Subject};
pub use diagnostic_detail::DiagnosticDetail;
pub use duration::parse_duration;
pub use edits::{EditRole, EditSource};
pub use expr::{Expr, ExprLeaf, Part, references_in};
pub use formula::Formula;
pub use group::{InnerAction as ObjectAction, ObjectChange};
pub use hints::{
    ConflictHint, ContentAttribute, ContentHint, ContentNames, CoverageHint, DefaultHint, DependentFate,
    DependentHint, DiscoveryHints, ExtractFact, ExtractHint, HidingSetting, HostCase, HostSetting,
    HostSettingKind, HostUse, InlineParts, PartForm, PartHint, PluginHints, SqlFact, StatedLink,
    link_of_parent, link_of_part,
};
pub use hooks::{Hook, HookQuery, StepHooks};
pub use identity::{Comparison, Evidence, Place, Sameness, Setting, TargetAddress, usual_spelling};
pub use input_file::{FileContent, InputFile};
pub use inputs::{BoundRef, InputLeaf, InputPart, Inputs};
pub use journal::{Attempt, Entry, IntentKind, JOURNAL_VERSION, JournalEntry, Outcome};
pub use lifecycle::Lifecycle;
pub use masked::{has_mask, is_masked};
pub use metadata::{Metadata, RowMetadata};
pub use moves::MoveSource;
pub use omitted_secrets::{
    digests_in, is_digest, omits_secret, omitted_secrets, secret_digest_at, secret_paths_of,
};
pub use pinned_type::PinnedType;
pub use plan::{
    Action, BaseRow, Cause, CauseKind, CauseLink, Condition, Guard, PLAN_FORMAT, Patch, PatchOp, Plan,
    PlannedStack, RowRef, RowState, Step, Undo, fingerprint,
};
pub use recorded::{RecordedValues, with_value};
pub use resource_kind::ResourceKind;
pub use row::{Certainty, Lookup, Object, OpenIntent, Row, RowObject, TargetRev, UniqueValue};
pub use setting_names::SettingRole;
pub use shorten::shortened;
pub use stack_order::{Barrier, StackOrder};
pub use type_rules::{Catalog, CheckContext, TypeRules};
pub use unknown_type::UnknownType;

// The types that the core shares with plugins and with clients of the API.
pub use formwork_model::comparison;
pub use formwork_model::{
    ActorId, Amend, Amendment, CHANGED_SECRETS, Children, ClientToken, Concurrency, ConfigKey, ConfigShape,
    DeletionPolicy, Digest, Discovery, DriftedProperty, EdgeKind, ErrorCode, Event, EventAction, EventStatus,
    EventSubject, Failure, Fence, FieldHint, FindingCode, FormationName, FormulaError, Function, Generation,
    INPUT_DEPTH, IamActions, ImmutableRule, IndexBy, InstanceKey, Json, Kind, Label, Leaf, ListParameter,
    LookupRule, Matching, Members, Mode, NameProblem, NativeId, NestedHints, NestedKey, NotAPath, NotHex,
    OMITTED_SECRETS, Observation, OnFailure, Operand, OperationErrorCode, OperationId, OperationKind,
    OperationRecord, OperationStatus, OwnerId, Ownership, Parent, Path, PathPattern, PlanHash, Planned,
    PlannedLeaf, ProjectId, PropertySchema, REAPED, Ref, RefPath, RefTarget, Related, ReplaceOrder,
    Replacement, RetryRule, RowId, RowStatus, STORED_DEPTH, Schema, Sealed, Secret, SecretKeeping,
    SecretSlots, Segment, Selector, Severity, SlotId, SourceFile, SourceMap, SourceNode, SourceRange, Span,
    StackId, StackKey, StepId, Stored, StoredLeaf, Suggest, TARGET_STACK, TARGET_TYPE, TargetName, Term,
    TextAt, TextPiece, Tier, Timestamp, Tree, TypeAbilities, TypeCapabilities, TypeName, Unabsorbed,
    Unreadable, UpdateMethod, Visibility, WriteOnlyRule, amend, as_text, canonical, canonical_bytes, depth,
    digest_of, digest_of_part, digest_of_text, is_storable, is_target_stack, mask, name_problem, read_stored,
    same, sha256_hex, string_bytes, target_stack, with_error_codes,
};
