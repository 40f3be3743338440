//! Plans a resource in which a value becomes secret, or ceases to be.

use super::ResourcePlanner;
use crate::change::{
    ChangeDecision, DeclaredProperties, ExistingObject, is_create_only, newly_secret, with_declared_secrecy,
    with_fixed_secrecy, with_values,
};
use crate::planning::case::DeclaredResource;
use crate::planning::draft::SecrecyChanges;
use crate::planning::resolve::{Resolver, SecretSource};
use formwork_core_model::{
    Diagnostics, Object, PatchOp, Path, Planned, PlannedLeaf, SecretKeeping, Segment, Stored, StoredLeaf,
    same,
};
use rustc_hash::FxHashMap;
use std::sync::Arc;

impl<'a> ResourcePlanner<'_, '_, 'a> {
    /// The object with a digest for each ignored value that its declaration makes secret; `None` if there is none.
    pub(super) fn with_ignored_secrets(
        &mut self,
        case: &DeclaredResource<'_, 'a>,
        properties: &DeclaredProperties<'_>,
        object: &Object,
    ) -> Option<Object> {
        let request = self.index.request;
        let ignored = case.node.ignored.as_ref()?;
        let secrets = ignored.newly_secret(case.schema, &properties.to_planned(), &object.sent, request.key);
        if secrets.is_empty() {
            return None;
        }
        let paths = &mut self.draft.secrecy_changes.entry(case.index).or_default().paths;
        paths.extend(secrets.iter().map(|(path, _)| path.clone()));
        for content in request.hints.contents(&object.type_name) {
            if content.spelling_paths().iter().any(|spelling| paths.contains(spelling)) {
                paths.extend(content.checksum_paths());
            }
        }
        Some(Object { sent: with_values(&object.sent, &secrets), ..object.clone() })
    }

    /// The decision without the changes of create-only values that differ only in their secrecy. Also notes the values that
    /// become secret, for the resources that refer to them.
    pub(super) fn without_secrecy_changes(
        &mut self,
        case: &DeclaredResource<'_, 'a>,
        existing: &ExistingObject<'_>,
        properties: &DeclaredProperties<'_>,
        decision: ChangeDecision,
    ) -> ChangeDecision {
        let Some(patch) = decision.patch() else { return decision };
        let object = existing.object;
        let declared = case.as_sent(properties, object).as_ref().unwrap_or(properties).to_planned();
        // A provider that keeps the secrets itself has to be sent them.
        let is_decisive =
            case.capabilities.secrets == SecretKeeping::Ledger && patch.iter().any(|change| change.immutable);
        let mut sent = None;
        if is_decisive {
            let computed = self.with_computed_secrecy(case, object, &declared);
            let base = computed.as_ref().unwrap_or(object);
            sent = with_fixed_secrecy(case.schema, base, &declared, self.index.request.key)
                .or(computed.map(|computed| computed.sent));
        }
        self.note_secrecy_changes(case, object, &declared, patch);
        // Decide again as if the create-only values had been sent with their new secrecy. If nothing else differs,
        // the state still has to record that secrecy.
        let Some(sent) = sent else { return decision };
        let object = Object { sent, ..object.clone() };
        match case.decide(&ExistingObject { object: &object, ..*existing }, properties) {
            ChangeDecision::NoOp => ChangeDecision::Record,
            decision => decision,
        }
    }

    /// Records which of a resource's values become secret, and which differ only in their secrecy, for the
    /// resources that refer to it.
    fn note_secrecy_changes(
        &mut self,
        case: &DeclaredResource<'_, 'a>,
        object: &Object,
        declared: &Planned,
        patch: &[PatchOp],
    ) {
        if declared.as_plain().is_some() && object.sent.as_plain().is_some() {
            return;
        }
        let request = self.index.request;
        let paths = newly_secret(&object.sent, declared);
        let sent = with_declared_secrecy(object, declared, request.key);
        if paths.is_empty() && sent.comparable() == object.sent.comparable() {
            return;
        }
        let marking = self.draft.secrecy_changes.entry(case.index).or_default();
        for (name, value) in declared.members().unwrap_or_default() {
            let both = value.comparable().zip(sent.child(&Segment::Key(Arc::clone(&name))));
            if both.is_some_and(|(value, sent)| same(&value, &sent.comparable())) {
                marking.unchanged.push((name, value));
            }
        }
        // A create-only value is only recorded, and so is any that a provider plans. Their checksums stay as they are.
        let is_updated = |path: &Path| {
            let mut updates = patch.iter().filter(|change| !change.immutable && !case.node.abilities.plans);
            paths.contains(path) && updates.any(|change| change.path == *path)
        };
        for content in request.hints.contents(&object.type_name) {
            if let Some(spelling) = content.spelling_paths().into_iter().find(is_updated) {
                marking.paths.extend(content.checksum_paths());
                marking
                    .checksums
                    .extend(content.checksum_paths().into_iter().map(|sum| (sum, spelling.clone())));
            }
        }
        marking.paths.extend(paths);
    }

    /// The object with the declared form of each create-only value that a reference, text or formula still yields; `None` if
    /// there is none.
    fn with_computed_secrecy(
        &self,
        case: &DeclaredResource<'_, 'a>,
        object: &Object,
        declared: &Planned,
    ) -> Option<Object> {
        if declared.as_plain().is_some() && object.sent.as_plain().is_some() {
            return None;
        }
        // The values that this plan conceals are still at hand, so they are resolved as they are stored.
        let unconcealed = self
            .draft
            .secrecy_changes
            .iter()
            .map(|(node, marking)| (*node, SecrecyChanges { paths: Vec::new(), ..marking.clone() }));
        let unconcealed: FxHashMap<u32, SecrecyChanges> = unconcealed.collect();
        let previous = case.object().map(|object| &object.sent);
        let foreseen = self.provider_round.foreseen();
        let mut unreported = Diagnostics::default();
        let mut resolver =
            Resolver::new(self.draft, foreseen, case, previous, SecretSource::MustSend, &mut unreported);
        resolver.marked = &unconcealed;
        let mut unchanged = Vec::new();
        case.resource().properties.for_each_leaf(&mut |path, leaf| {
            let value = match (declared.at(path), object.sent.at(path)) {
                (Some(Planned::Leaf(PlannedLeaf::Secret(digest))), _) => {
                    Stored::Leaf(StoredLeaf::Digest(digest))
                }
                (Some(Planned::Plain(value)), Some(Stored::Leaf(sent))) if sent.digest().is_some() => {
                    Stored::Plain(value)
                }
                _ => return,
            };
            if is_create_only(case.schema, path) && resolver.yields_sent(leaf, path, object) {
                unchanged.push((path.clone(), value));
            }
        });
        let sent = with_values(&object.sent, &unchanged);
        (sent.comparable() != object.sent.comparable()).then(|| Object { sent, ..object.clone() })
    }
}
