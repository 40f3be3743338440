//! The reserved keys. They begin with `$`, so that they cannot collide with the names of properties.
//!
//! Plugins and stored records have these spellings, so none may change. The keys of an evaluated forma, such as `$res` and
//! `$ref`, are part of that format, which `formwork-forma-model` defines.

// The keys that the plugin SDK defines.
pub use formwork_model::module_call::{
    ACTION, APPROVED, DECIDED, DECLARED_AT, FORCED_BY, MOVED_FROM, ON_DESTROY, PLANNED, READS, UNSAVED,
};
pub use formwork_model::module_edit::{EDIT, EXISTING, PARCEL, REQUESTED};
pub use formwork_model::{CHANGED_SECRETS, OMITTED_SECRETS, TARGET_STACK};

// Members that the engine adds to a target's configuration for one call.

/// The code that a client has sent, which the plugin host delivers.
pub const CODE: &str = "$code";
/// The target's label, by which the operator grants variables and files to code that was sent.
pub const TARGET: &str = "$target";
/// The target's label, for a call whose provider must be confined as sent code is. Beside a target's `config`, it asks for that.
pub const CONFINED: &str = "$confined";
/// The most calls that a module's run makes at once. The slot in which an operation keeps it has the same name.
pub const PARALLELISM: &str = "$parallelism";
/// The chosen versions of providers, by the names of their plugins.
pub const PROVIDERS: &str = "$providers";
/// The number that tells one request from another. Only the calls of one request share a provider's login. All background
/// work has one number.
pub const REQUEST: &str = "$request";
/// The number of the planning that a call belongs to, which its operation keeps. It is 0 for background work.
pub const PLANNING: &str = "$planning";
/// The present declaration of a root module, for a request that has only the stored one.
pub const DECLARED: &str = "$declared";
/// The [values](crate::group::EphemeralValues) of ephemeral variables that the request has for the target's root modules.
pub const EPHEMERAL: &str = "$ephemeral";
/// Tells a delete of [`leaves_objects`](crate::StepHooks::leaves_objects). A delete has no properties to carry that.
pub const LEAVES_OBJECTS: &str = "$leaves_objects";
/// Tells a call of an undo to [put back](crate::Step::puts_back) what earlier writes have replaced.
pub const UNDO: &str = "$undo";
/// The member of [`UNDO`] which tells a delete to fail if its object holds data.
pub const IF_EMPTY: &str = "$ifEmpty";
/// Tells the cancel of a module's run that the run is still polled, and may take its time to stop.
pub const GRACEFUL: &str = "$graceful";

// Members of other requests to a plugin.

/// The list parameter that names the wanted objects to a type that `reads_by_list`.
pub const NATIVE_IDS: &str = "$nativeIds";
/// The type of a list of the objects that a plugin cannot manage. The properties of each entry are a `kind`, such as
/// `view`, a `count` and some `names`.
pub const UNSUPPORTED: &str = "$unsupported";
/// The member of a read's prior properties that asks for the remains of an object, and of the response that has them.
pub const REMAINS: &str = "$remains";
/// The member of a question's prior properties that asks for a [report](crate::report), and the path of the change that has it.
pub const REPORT: &str = "$report";
/// The member of a question's prior properties that asks only whether the object of a create exists.
pub const FIND_EXISTING: &str = "$findExisting";
/// The member beside it which says that the plan has just been shown, so that its answer still holds.
pub const AS_SHOWN: &str = "$asShown";
/// The member of an update's prior properties with the entries of [`ADDED`] that it must remove.
pub const REMOVED: &str = "$removed";
/// The member of a create's properties that says which existing objects it [may overwrite](crate::Overwrites).
pub const OVERWRITES: &str = "$overwrites";
/// The member of a write's properties with the paths of private copies, by the [properties](crate::PluginHints::add_upload)
/// whose files they stand for.
pub const COPIES: &str = "$copies";

// Outputs that a plugin reports with an object.

/// The new [lines](crate::group::LogLine) in the log of a module's run. It comes with any answer, and is not stored with the object.
pub const LOG: &str = "$log";
/// The strings in a response or an opinion that contain a secret only within text that a module's source has in the clear. In
/// an import's properties, the values of secret properties that are no secret in this object. It is not stored.
pub const PUBLIC_TEXTS: &str = "$publicTexts";
/// The [address](crate::TargetAddress) in the plugin's variables.
pub const TARGET_ADDRESS: &str = "$address";
/// In the declaration of an unmanaged object, repeats the warning that declaring it so would replace the object.
pub const REPLACEMENT: &str = "$replacement";
/// Lists the values that others have added to an object, and that its properties leave out. Each entry has a `path` and a
/// `value`. They are drift.
pub const ADDED: &str = "$added";
/// Names the objects that have changed since this one copied values from them, each with `true` for each of those fields.
pub const CHANGED_SOURCES: &str = "$changedSources";
/// Says that a create took over an object.
pub const EXISTED: &str = "$existed";
/// A plugin's record of what a write has replaced. If it is not an object, the plugin cannot put that back.
pub const REPLACED: &str = "$replaced";
/// The serial of the state that a root was imported from.
pub const IMPORTED_SERIAL: &str = "$importedSerial";
/// The Terraform types of a root's outputs, by name, where JSON does not show them.
pub const OUTPUT_TYPES: &str = "$outputTypes";
/// Marks a checkout's copy of a file that another checkout has written last.
pub const MAY_BE_STALE: &str = "$mayBeStale";
/// Names the parts of an object that differ from its other parts, so that the read's values hold only for some.
pub const MIXED: &str = "$mixed";
/// Says how far an object that covers others, as a grant on all tables does, has reached.
pub const NEWEST: &str = "$newest";
/// The marks of the secret outputs of a group that is not a module call.
pub const GROUP_SECRET_MARKS: &str = "$secretMarks";
/// Is `true` for a group whose plan follows from its declaration and its objects alone.
pub const SELF_CONTAINED: &str = "$selfContained";
/// The paths whose changes are no drift, by the address of their object, which is empty for a resource's own: outputs, those
/// that a group's code ignores, and the attributes that a newer provider has added.
pub const UNWATCHED: &str = "$unwatched";
/// The names of the attributes that a group's code sets, by address. Without it, all count as set.
pub const DECLARED_ATTRIBUTES: &str = "$declaredAttributes";
/// Lists, in words, the parts of an object that no declaration can bring back.
pub const UNDECLARABLE: &str = "$undeclarable";
/// Lists the names of the objects of its own type that a discovered object needs, and that no property names.
pub const REQUIRES: &str = "$requires";
/// Marks the differences that nobody has made, because Formwork never wrote there: a grant on all tables lacks a newer
/// table, or a new checkout lacks a file. It is `true` for all of them, or has `true` at their paths.
pub const UNWRITTEN: &str = "$unwritten";

/// The path of a problem that is only a warning, in the validation of a Terraform root.
pub const WARNING: &str = "$warning";

// Changes in the answer to a dry run.

/// The path of the change that says which hooks the write would run.
pub const ANNOUNCED_HOOKS: &str = "$hooks";
/// The path of the change that has a root's [summaries](crate::group::CodeChange).
pub const CODE_CHANGE: &str = "$codeChange";
/// The first key of a change that says that the write would leave the rest of the path as it is: a secret output, or a
/// property whose new declaration needs no write.
pub const UNCHANGED: &str = "$unchanged";

// Members of stored rows and plans.

/// In a stored response or observation: the baseline of each value that differs from it, by its JSON pointer. The attribute
/// itself has the live value, since references are resolved from it.
pub const BASELINE: &str = "$appliedContent";
/// In a group's read: the objects that its unfinished runs began to change, each with the attributes that it was left
/// with, or null.
pub const ATTEMPTED: &str = "$attempted";
/// In a patch: the step changes only some objects of its group.
pub const PARTIAL: &str = "$partial";
/// In metadata: the option `dependsOn`.
pub const DEPENDS_ON: &str = "$depends_on";
/// In metadata: the option `ignoreChanges`.
pub const IGNORE_CHANGES: &str = "$ignore_changes";
/// In metadata: the option `distinct`.
pub const DISTINCT: &str = "$distinct";
/// In metadata: the digests of the local files that were sent.
pub const FILES: &str = "$files";
/// In metadata: the changes that patches have made since the source was last applied.
pub const PATCH: &str = "$patch";
/// In a pinned schema: the property whose default is the type's abilities, and whose doc is its provider's version.
pub const PROVIDER: &str = "$provider";
/// In a pinned schema: the property that says that the type's objects have tiers.
pub const TIERS: &str = "$tiers";

// Names of slots and stacks.

/// The name under which the observations of a saved plan are encrypted.
pub const OBSERVED_SLOT: &str = "$observed";
/// The slot with the plan that an operation runs, if the stored one conceals live values.
pub const PLAN_SLOT: &str = "$plan";
/// The stack in which a lookup is planned.
pub const LOOKUP_STACK: &str = "$lookup";

// Placeholders in the values that the API shows.

/// The only key of an object that stands for a secret.
pub const SECRET_PLACEHOLDER: &str = "$secret";
/// The only key of an object that stands for a value which is known only during the apply.
pub const UNKNOWN_PLACEHOLDER: &str = "$unknown";
