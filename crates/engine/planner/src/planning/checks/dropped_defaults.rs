//! The properties with a provider's default that a forma has stopped declaring. Omitting one does not reset it.

use super::Checks;
use crate::change::{ChangeDecision, DeclaredProperties, ExistingObject, View, is_private};
use crate::planning::case::DeclaredResource;
use crate::planning::cause::declaration_place;
use formwork_core_model::{
    Diagnostic, ErrorCode, FieldHint, Json, Matching, NestedHints, Ownership, Path, PlannedLeaf, StoredLeaf,
    Subject,
};

impl Checks<'_, '_> {
    /// Warns of each such property whose live value stays. The state then records the omission, so the warning is given once.
    pub(crate) fn note_dropped_defaults(
        &mut self,
        case: &DeclaredResource<'_, '_>,
        existing: &ExistingObject<'_>,
        properties: &DeclaredProperties<'_>,
        decision: ChangeDecision,
    ) -> ChangeDecision {
        let resource = case.resource();
        // Templates, rollbacks and restores have warnings of their own.
        let is_of_forma = self.index.stack(case.node.stack).matching != Matching::Label
            && Subject::at(&resource.path).is_none();
        if !is_of_forma || case.adopts || existing.ownership != Ownership::Full {
            return decision;
        }
        let patch = match &decision {
            ChangeDecision::Replace { .. } => return decision,
            ChangeDecision::NoOp | ChangeDecision::Record => &[][..],
            ChangeDecision::Update { patch } | ChangeDecision::Undetermined { patch, .. } => patch,
        };
        let mut dropped = Vec::new();
        for (name, sent) in View::of(&existing.object.sent).members() {
            let Some(property) = case.schema.property(name) else { continue };
            let declared =
                properties.0.iter().find(|(own, _)| **own == *name).map(|(_, member)| member.view());
            dropped.extend(dropped_in(name, &property.hint, property.within.as_deref(), sent, declared));
        }
        dropped.retain(|path| {
            patch.iter().all(|change| !change.path.contains(path) && !path.contains(&change.path))
        });
        for path in &dropped {
            let message =
                format!("`{}.{path}` is no longer declared, but its live value stays", resource.label);
            let warning = Diagnostic::warning(ErrorCode::MissingProperty, resource.path.clone(), message);
            let hint =
                "to reset it, declare the value that it should have, or run `formwork rollback --to ID`";
            self.found.push(warning.at(declaration_place(self.index, resource)).hint(hint));
        }
        if decision == ChangeDecision::NoOp && !dropped.is_empty() {
            ChangeDecision::Record
        } else {
            decision
        }
    }
}

/// The paths of the dropped defaults in the member `name`, which begin with that name.
fn dropped_in(
    name: &str,
    hint: &FieldHint,
    within: Option<&NestedHints>,
    sent: View<'_, StoredLeaf>,
    declared: Option<View<'_, PlannedLeaf>>,
) -> Vec<Path> {
    if hint.create_only || is_private(hint) || sent.is_hidden() || matches!(sent, View::Json(Json::Null)) {
        return Vec::new();
    }
    match (declared, within) {
        (None, _) if hint.has_provider_default => vec![Path::of([name])],
        (Some(declared), Some(within)) if declared.member_count().is_some() && !within.named.is_empty() => {
            let mut dropped = Vec::new();
            for (inner, sent) in sent.members() {
                let key = within.key(inner);
                dropped.extend(dropped_in(inner, &key.hint, Some(&key.within), sent, declared.member(inner)));
            }
            dropped.iter().map(|path| Path::of([name]).join(path)).collect()
        }
        _ => Vec::new(),
    }
}
