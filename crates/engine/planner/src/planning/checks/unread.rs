//! Warns of a declared value that can be neither read nor changed, and that an existing object was never sent.

use super::Checks;
use crate::change::{ChangeDecision, DeclaredProperties, ExistingObject, has_unread, taken_as_given};
use crate::planning::case::DeclaredResource;
use crate::planning::cause::declaration_place;
use formwork_core_model::{Diagnostic, ErrorCode, ExprLeaf};

impl Checks<'_, '_> {
    /// Warns of each such value. An import describes an object that exists, so it gets a warning only for a reference.
    pub(crate) fn warn_taken_as_given(
        &mut self,
        case: &DeclaredResource<'_, '_>,
        existing: &ExistingObject<'_>,
        properties: &DeclaredProperties<'_>,
        decision: &ChangeDecision,
    ) {
        let stays = matches!(
            decision,
            ChangeDecision::Record | ChangeDecision::Update { .. } | ChangeDecision::Undetermined { .. }
        );
        if !stays || case.node.abilities.plans || !has_unread(case.schema) {
            return;
        }
        let resource = case.resource();
        for path in taken_as_given(existing, properties) {
            let mut is_reference = false;
            resource.properties.for_each_leaf(&mut |at, leaf| {
                is_reference |= (path.contains(at) || at.contains(&path))
                    && matches!(leaf, ExprLeaf::Ref(_) | ExprLeaf::Template(_) | ExprLeaf::Formula(..));
            });
            if case.adopts && !is_reference {
                continue;
            }
            let text = format!(
                "`{}.{path}` can be neither read nor changed, so the object is assumed to have this value",
                resource.label
            );
            let at = resource.properties_path.join(&path);
            let warning = Diagnostic::warning(ErrorCode::ImmutableProperty, at, text)
                .at(declaration_place(self.index, resource))
                .hint("if it has another, replace the resource, as with `--replace`");
            self.found.push(warning);
        }
    }
}
