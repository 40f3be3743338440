//! Plans a resource with `ignoreChanges`. The rule itself is [`IgnoredChanges`](crate::IgnoredChanges).

use super::case::DeclaredResource;
use super::request_index::{ReadResult, RequestIndex};
use super::resource::PendingChange;
use crate::change::{ChangeDecision, DeclaredProperties, ExistingObject, decide};
use formwork_core_model::{CHANGED_SECRETS, Certainty, Object, Ownership, PatchOp, Path, Planned, Stored};

/// For each resource whose observation differs at ignored paths: the index of its node, and the observation
/// with those differences undone.
pub(super) fn observations_without_ignored(index: &RequestIndex<'_>) -> Vec<(usize, Stored)> {
    let quiet = index.nodes.iter().enumerate().filter_map(|(at, node)| {
        let ignored = node.ignored.as_ref()?;
        let (object, seen) = index.row_object(node.row?)?;
        // An update that keeps an ignored secret reports its change too, so the echo may contain that report.
        let quiet = (*seen != object.echo || seen.at(&Path::of([CHANGED_SECRETS])).is_some())
            .then(|| ignored.as_answered(index.kind(node.kind).schema(), seen, &object.echo))?;
        (quiet != *seen).then_some((at, quiet))
    });
    quiet.collect()
}

impl<'a> RequestIndex<'a> {
    /// Plans with [`observations_without_ignored`] from here on, so references do not see the ignored changes either.
    pub(super) fn use_observations(&mut self, quiet: &'a [(usize, Stored)]) {
        for (at, properties) in quiet {
            let Some(row) = self.nodes[*at].row else { continue };
            if let ReadResult::Present(live) =
                std::mem::replace(&mut self.seen[row], ReadResult::Present(properties))
            {
                self.nodes[*at].live = Some(live);
            }
        }
    }
}

impl<'a> DeclaredResource<'_, 'a> {
    /// The observed properties, with the ignored changes.
    pub(super) fn live(&self) -> Option<&'a Stored> {
        self.observed().map(|observed| self.node.live.unwrap_or(observed))
    }

    /// The declared properties with the ignored values as they were last sent; `None` if nothing is ignored.
    pub(super) fn as_sent(
        &self,
        declared: &DeclaredProperties<'_>,
        object: &Object,
    ) -> Option<DeclaredProperties<'a>> {
        let ignored = self.node.ignored.as_ref()?;
        Some(DeclaredProperties::owning(&ignored.planned_as_sent(
            self.schema,
            &declared.to_planned(),
            &object.sent,
        )))
    }

    /// Decides between an update, a replacement and nothing, disregarding the ignored paths.
    pub(super) fn decide(
        &self,
        existing: &ExistingObject<'_>,
        declared: &DeclaredProperties<'_>,
    ) -> ChangeDecision {
        match self.as_sent(declared, existing.object) {
            Some(compared) => decide(existing, &compared),
            None => decide(existing, declared),
        }
    }

    /// The properties of an update as its provider would be sent them now.
    pub(super) fn as_updated(&self, declared: Planned, object: &Object) -> Planned {
        let Some(ignored) = &self.node.ignored else { return declared };
        let as_sent = ignored.planned_as_sent(self.schema, &declared, &object.sent);
        ignored.planned_with_live(self.schema, &as_sent, self.live().unwrap_or(&object.echo))
    }

    /// Gives a replacement the declared values, and returns the changes that this adds to its patch.
    pub(super) fn stop_ignoring(&self, change: &mut PendingChange<'a>, patch: &[PatchOp]) -> Vec<PatchOp> {
        let Some(declared) = change.declared.take() else { return Vec::new() };
        change.properties = declared;
        let existing = self.existing(change.object, Ownership::DeclaredOnly);
        let existing = ExistingObject { observed: self.live(), certainty: Certainty::Certain, ..existing };
        let all = decide(&existing, &change.properties).into_patch();
        // Add only the properties that the patch lacks. They are neither drift nor a reason for the replacement.
        let is_new = |change: &PatchOp| {
            patch.iter().all(|known| known.path.segments().first() != change.path.segments().first())
        };
        all.into_iter()
            .filter(is_new)
            .map(|change| PatchOp { drift: false, immutable: false, ..change })
            .collect()
    }
}
