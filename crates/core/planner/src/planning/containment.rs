//! Resources inside a parent that is deleted and created again under the same name.
//!
//! Their reference to the parent does not change, so the change rule sees no difference, but they are lost with it.

use super::case::DeclaredResource;
use super::draft::PlanDraft;
use super::edges::dotted;
use super::request_index::Referent;
use formwork_core_model::{Expr, ExprLeaf, Label, LookupRule, TypeCapabilities};

/// Whether a type's objects are identified by declared values, so that a replacement can have the old one's identity.
pub(super) fn has_natural_key(capabilities: &TypeCapabilities) -> bool {
    matches!(capabilities.lookup, LookupRule::ByNativeId(_) | LookupRule::ByUnique(_))
}

impl PlanDraft<'_, '_> {
    /// The label of a resource's parent, if the plan deletes that parent and then creates it again.
    pub(super) fn recreated_parent(&self, case: &DeclaredResource<'_, '_>) -> Option<Label> {
        let world = self.world;
        // No replacement in the plan deletes first.
        if !self.any_goes_first {
            return None;
        }
        let parent = world.kind(case.node.kind).rules.as_deref()?.parent()?;
        // The parent is the resource that one of the type's linking properties refers to.
        parent.list_parameters.iter().find_map(|mapping| {
            let Expr::Leaf(ExprLeaf::Ref(reference)) =
                case.resource().properties.at(&dotted(&mapping.parameter))?
            else {
                return None;
            };
            let Referent::Node(index) = world.find(case.node.stack, &reference.to) else { return None };
            let node = world.node(index);
            let outcome = self.planned_outcomes[index as usize]?;
            let is_recreated = outcome.replaced && outcome.goes_first;
            (is_recreated && world.kind(node.kind).capabilities().is_some_and(has_natural_key))
                .then(|| node.resource.label.clone())
        })
    }
}
