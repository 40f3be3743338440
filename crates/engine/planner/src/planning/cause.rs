//! Explains why a step is in a plan, as a chain from the effect back to the change that started it.

use super::case::DeclaredResource;
use super::draft::PlanDraft;
use super::request_index::{Referent, RequestIndex};
use crate::change::{awaited_by, hint, is_always_sent};
use formwork_core_model::generator::GENERATION;
use formwork_core_model::group::{OUTPUTS, RESOURCES, UNSAVED};
use formwork_core_model::{
    Cause, CauseKind, CauseLink, Certainty, PatchOp, Path, Planned, PlannedLeaf, REAPED, Ref,
    ResourceDesired, Row, SourceRange,
};

/// The most links that a cause copies from another step's cause. This keeps causes readable, and keeps the
/// plan's size from growing quadratically with a long chain of resources.
const MAX_INHERITED: usize = 4;

/// The source location of a resource's declaration.
pub(crate) fn declaration_place(index: &RequestIndex<'_>, resource: &ResourceDesired) -> Option<SourceRange> {
    // A resource that was rebuilt from its row is not in the source.
    if resource.handling.follows.is_some() {
        return None;
    }
    index.request.desired.source_map.key_place(&resource.path)
}

/// The source location of a resource's property.
pub(crate) fn property_place(
    index: &RequestIndex<'_>,
    resource: &ResourceDesired,
    path: &Path,
) -> Option<SourceRange> {
    if resource.handling.follows.is_some() {
        return None;
    }
    index.request.desired.source_map.place(&resource.properties_path.join(path))
}

/// A one-link cause at a resource's declaration. `what` continues a sentence that begins with the label.
pub(crate) fn cause_about(index: &RequestIndex<'_>, resource: &ResourceDesired, what: &str) -> Cause {
    Cause::new(format!("`{}` {what}", resource.label), declaration_place(index, resource))
}

/// The links of the changes that only the state records.
pub(crate) fn setting_links(amendments: Vec<String>, place: Option<&SourceRange>) -> Vec<CauseLink> {
    amendments
        .into_iter()
        .map(|text| CauseLink::new(text, place.cloned()).with_kind(CauseKind::Setting))
        .collect()
}

impl PlanDraft<'_, '_> {
    /// One link for each change to a resource, with its source location.
    pub(crate) fn change_links(&self, case: &DeclaredResource<'_, '_>, patch: &[PatchOp]) -> Vec<CauseLink> {
        let label = &case.resource().label;
        let mut links = Vec::with_capacity(patch.len());
        // A group's run saves what it did, so its outcome is known even if it failed.
        if case.node.is_group() && (case.is_unready() || case.certainty() == Certainty::Uncertain) {
            links
                .push(CauseLink::new(format!("the last apply of `{label}` failed or was interrupted"), None));
        } else if case.is_unready() {
            links.push(CauseLink::new(format!("`{label}` was not ready when the last apply ended"), None));
        } else if case.certainty() == Certainty::Uncertain {
            links.push(CauseLink::new(
                format!("the outcome of the last update of `{label}` is not known"),
                None,
            ));
        }
        let mut inherited = Vec::new();
        for operation in patch {
            if matches!(&operation.after, Some(Planned::Leaf(PlannedLeaf::Unknown { from, .. })) if from.is_empty())
            {
                // A value that the provider computes is a consequence, not a cause.
                continue;
            }
            if case.node.is_group()
                && [RESOURCES, OUTPUTS, UNSAVED].iter().any(|key| Path::of([*key]).contains(&operation.path))
            {
                // The changes inside a group are consequences too.
                continue;
            }
            let name = operation.path.to_string();
            let waits = unknown_refs(operation);
            let (kind, text) =
                if operation.after.is_none() && name == REAPED && case.row.is_some_and(Row::is_reaped) {
                    (CauseKind::Other, format!("`{label}` was reaped: its resources are managed again"))
                } else if name == GENERATION
                    && let Some(reason) = &case.resource().handling.draw_reason
                {
                    (CauseKind::Other, format!("`{label}` {reason}"))
                } else if operation.after.is_none() {
                    (CauseKind::Property, format!("`{label}.{name}` is no longer declared"))
                } else if is_always_sent(hint(case.schema, &name), case.capabilities) {
                    (CauseKind::Other, format!("`{label}.{name}` must always be sent"))
                } else if let Some(first) = waits.first() {
                    if inherited.is_empty() {
                        inherited = self.inherited(case, first);
                    }
                    (CauseKind::Reference, format!("`{label}.{name}` follows `{first}`"))
                } else if operation.drift && case.certainty() == Certainty::Certain {
                    (CauseKind::Drift, format!("`{label}.{name}` changed outside"))
                } else if operation.drift {
                    // After an uncertain write, a difference need not come from outside.
                    continue;
                } else if operation.before.is_none() {
                    (CauseKind::Property, format!("`{label}.{name}` is new"))
                } else {
                    (CauseKind::Property, format!("`{label}.{name}` changed"))
                };
            links.push(CauseLink::new(text, operation.place.clone()).with_kind(kind));
        }
        links.extend(inherited);
        links
    }

    /// The shortened cause of the step that a reference waits for: its first links and its root.
    fn inherited(&self, case: &DeclaredResource<'_, '_>, reference: &Ref) -> Vec<CauseLink> {
        let Referent::Node(node) = self.index.find(case.node.stack, &reference.to) else { return Vec::new() };
        let Some(step) = self.last_step(node) else { return Vec::new() };
        let Some((root, rest)) = step.cause.0.split_last() else { return Vec::new() };
        let shown = rest.iter().take(MAX_INHERITED - 1);
        shown.chain(std::iter::once(root)).map(|link| link.clone().with_kind(CauseKind::Upstream)).collect()
    }

    /// Fills in where each change was declared.
    pub(crate) fn locate(&self, resource: &ResourceDesired, patch: &mut [PatchOp]) {
        for operation in patch {
            if operation.after.is_some() {
                operation.place = property_place(self.index, resource, &operation.path);
            }
        }
    }
}

/// The references that the new value of a change waits for.
pub(crate) fn unknown_refs(operation: &PatchOp) -> Vec<&Ref> {
    operation.after.iter().flat_map(awaited_by).collect()
}
