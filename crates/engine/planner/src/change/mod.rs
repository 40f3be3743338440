//! The change rule: decides what to do with an object, from its declaration, the last sent properties, the
//! provider's response and the observed state. Planning, the engine and drift detection all use it.

mod absorb;
mod added;
mod additive;
mod baseline;
mod changed_secrets;
mod content;
mod create_only;
mod declared;
mod drift;
mod dropped;
mod ignored;
mod kept;
mod marking;
pub(crate) mod newest;
mod omitted;
mod patches;
mod precondition;
mod properties;
pub(crate) mod provider;
mod recipe;
mod reverted;
mod rule;
mod shared;
mod side_effects;
mod undeclared;
mod unread;
mod unready;
mod untouched;

pub use absorb::unabsorbed;
pub(crate) use added::removing;
pub use added::{added_values, with_removals};
pub use baseline::{baseline_in, baseline_marks, is_own_leftover, with_baseline, without_baseline};
pub use changed_secrets::{changed_inner_secrets, changed_secrets};
pub use compare_hinted::{is_same, is_seen_as};
pub use content::ContentChange;
pub use declared::{declared_fingerprint, observed_as_declared};
pub use drift::drift;
pub use dropped::{dropped_message, missing_properties};
pub use ignored::IgnoredChanges;
pub use ignored::co_owned::{with_foreign, without_foreign, without_system_members};
pub use marking::{is_create_only, newly_secret, with_declared_secrecy, with_fixed_secrecy, with_values};
pub use omitted::{appeared, shared_elements, unset_properties, with_appeared};
pub use patches::{PatchMark, PatchedProperty, without_defaults};
pub use precondition::{Reread, baseline};
pub use recipe::{Derivation, DerivationOperand};
pub use reverted::{changed_attributes, reverted_objects, reverted_properties};
pub use shared::{OwnObjects, may_be_shared, without_shared};
pub use side_effects::WrittenValues;
pub use undeclared::{DriftRules, UndeclaredChange, differences, undeclared_changes};
pub use unready::until_ready;
pub use untouched::keep_baseline;

pub(crate) use additive::{Lifted, lift, merge};
pub(crate) use changed_secrets::outside_lists;
pub(crate) use patches::as_configured;
pub(crate) use properties::{DeclaredProperties, Member, awaited_by};
pub(crate) use rule::{
    CompareRules, ExistingObject, decide, hint, is_always_sent, is_private, merge_base, merged_into_existing,
};
pub(crate) use unread::{has_unread, taken_as_given};
pub(crate) use view::View;

use formwork_core_model::comparison::{compare, compare_hinted, view};
use formwork_core_model::{Object, Ownership, PatchOp, Path, Planned, Ref, Schema, Stored, TypeCapabilities};

/// The inputs of [`diff`].
#[derive(Clone, Copy, Debug)]
pub struct Comparison<'a> {
    /// The type's properties.
    pub schema: &'a Schema,
    /// The type's capabilities.
    pub capabilities: &'a TypeCapabilities,
    /// Which fields the declaration owns.
    pub ownership: Ownership,
    /// The desired properties. Secrets must be secret leaves rather than plain data, because only the digests
    /// of the sent ones are stored.
    pub desired: &'a Planned,
    /// The state's record of the object; `None` if there is no object.
    pub object: Option<&'a Object>,
    /// The freshly observed properties. Ignored for a type that cannot be read.
    pub observed: Option<&'a Stored>,
}

/// The decision of the change rule. A patch has one change per property, in order of declaration.
#[derive(Clone, Debug, PartialEq)]
pub enum ChangeDecision {
    /// Nothing to do.
    NoOp,
    /// The object already matches the declaration, although other values were sent or the last update's
    /// outcome was unknown. Only the state is updated; the provider is not called.
    Record,
    /// Update the object in place. This includes a change to a create-only property of a type that rejects
    /// such changes: the change is marked `immutable`, and the provider reports the error.
    Update {
        /// The changes. One that contains an unknown value is not certain.
        patch: Vec<PatchOp>,
    },
    /// It cannot change in place.
    Replace {
        /// The changes.
        patch: Vec<PatchOp>,
        /// The create-only properties that changed; empty for a tainted object.
        because: Vec<Path>,
    },
    /// Whether anything changes depends on values that are not known yet.
    Undetermined {
        /// The changes to make if those values differ from the previous ones.
        patch: Vec<PatchOp>,
        /// The references whose values are unknown.
        waits_for: Vec<Ref>,
        /// Whether it may then have to be replaced.
        may_replace: bool,
    },
}

impl ChangeDecision {
    /// Its changes; `None` if it calls no provider.
    pub(crate) fn patch(&self) -> Option<&[PatchOp]> {
        match self {
            Self::NoOp | Self::Record => None,
            Self::Update { patch } | Self::Replace { patch, .. } | Self::Undetermined { patch, .. } => {
                Some(patch)
            }
        }
    }

    /// Its changes; empty if it calls no provider.
    pub(crate) fn into_patch(self) -> Vec<PatchOp> {
        match self {
            Self::NoOp | Self::Record => Vec::new(),
            Self::Update { patch } | Self::Replace { patch, .. } | Self::Undetermined { patch, .. } => patch,
        }
    }
}

/// Decides whether an object needs an update, a replacement or nothing.
///
/// Without an object, the result is an update that adds every declared property.
///
/// Values are compared structurally, collections as the schema specifies, and secrets by digest. Only declared
/// properties count, except that [`Ownership::Full`] also removes those that were sent and are no longer declared,
/// and those that have [`appeared`].
/// Under [`Ownership::Additive`], objects and arrays keep their existing members. An object in an uncertain state is
/// never a no-op without an observation, and a tainted one is replaced.
pub fn diff(comparison: &Comparison<'_>) -> ChangeDecision {
    let Some(object) = comparison.object else {
        return rule::all_new(comparison.desired, comparison.schema);
    };
    let existing = ExistingObject::from_object(comparison, object);
    let properties = DeclaredProperties::from_properties(comparison.desired);
    if existing.ownership == Ownership::Additive {
        return decide(&existing, &merged_into_existing(&existing, properties));
    }
    decide(&existing, &properties)
}
