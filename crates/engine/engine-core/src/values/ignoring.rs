//! `ignoreChanges` during an operation. A step's inputs are the declaration, which a create or a replacement sends as it
//! is. An update compares with the values that were last sent, and sends the live ones.
//!
//! A kept secret is not sent, because the provider keeps its own copy.

use super::Values;
use crate::step_properties::{ResolvedProperties, as_planned, digest_part};
use crate::{SecretFill, SecretPiece};
use formwork_core_model::{Action, Digest, Path, PinnedType, Row, SecretKeeping, Step, Stored, StoredLeaf};
use formwork_planner::{IgnoredChanges, with_values};
use std::convert::Infallible;

/// The ignored changes of a step that leaves its object in place.
pub(crate) fn ignored_by(step: &Step) -> Option<IgnoredChanges> {
    match step.action {
        Action::Update | Action::Record => IgnoredChanges::from_metadata(&step.metadata),
        _ => None,
    }
}

impl Values<'_> {
    /// A step's resolved properties, with the ignored values as they were last sent. Ignored values that the step
    /// declares as secrets become secret.
    pub(crate) fn ignoring(&self, step: &Step, mut prepared: ResolvedProperties) -> ResolvedProperties {
        let Some((ignored, pinned)) = ignored_by(step).zip(self.progress.pinned(&step.type_name)) else {
            return prepared;
        };
        let Some(object) = self.progress.current(&step.row) else {
            return prepared;
        };
        let secrets = ignored.newly_secret(&pinned.schema, &as_planned(&prepared), &object.sent, self.key);
        let sent =
            ignored.stored_as_sent(&pinned.schema, &prepared.sent, &with_values(&object.sent, &secrets));
        prepared.same_values.retain(|(path, value)| sent.at(path).as_ref() == Some(value));
        prepared.same_values.extend(secrets);
        with_secrets_refilled(prepared, sent, &ignored, pinned)
    }

    /// The properties that an update sends: the ignored values are the live ones. A repeated call has no read of its own,
    /// and sends the values of the first.
    pub(crate) fn with_live_values(
        &self,
        step: &Step,
        row: &Row,
        prepared: ResolvedProperties,
    ) -> ResolvedProperties {
        let ignored = match step.action {
            Action::Resolve => IgnoredChanges::from_metadata(row.declared_metadata()),
            _ => ignored_by(step),
        };
        let Some(ignored) = ignored else { return prepared };
        let Some(pinned) = self.progress.pinned(&step.type_name) else { return prepared };
        let Some(object) = &row.current else { return prepared };
        let earlier = row.intent.as_ref().map(|intent| &intent.sent);
        let live = prepared.observed.as_ref().or(earlier).unwrap_or(&object.echo);
        let (sent, concealed) = ignored.with_live(&pinned.schema, &prepared.sent, live);
        let mut prepared = with_secrets_refilled(prepared, sent, &ignored, pinned);
        // The row records a secret that was changed outside, so that it differs once the path is no longer ignored.
        let Ok(sent) = prepared.sent.try_map::<_, Infallible>(&mut |path, leaf| {
            let live = concealed.iter().find(|(at, _)| at == path).map(|(_, digest)| *digest);
            let changed = live.filter(|live| leaf.digest().is_some_and(|own| own != *live));
            Ok(Some(Stored::Leaf(changed.map_or_else(|| leaf.clone(), StoredLeaf::Digest))))
        });
        prepared.sent = sent.unwrap_or_else(Stored::empty_object);
        for (path, _) in concealed {
            if !prepared.kept.contains(&path) {
                prepared.kept.push(path);
            }
        }
        prepared
    }

    /// An observation of a step's object, without the ignored changes.
    pub(crate) fn without_ignored_changes(&self, step: &Step, seen: &Stored) -> Option<Stored> {
        let object = self.progress.current(&step.row)?;
        let schema = self.progress.pinned(&step.type_name).map(|pinned| &*pinned.schema);
        Some(ignored_by(step)?.as_answered(schema, seen, &object.echo))
    }
}

/// `prepared` with other properties. Secrets are found again by their digests, since elements may have moved.
///
/// An ignored secret is kept. A plugin that does not store secrets may not know kept paths, and could take a missing value
/// for a removal. So it is also sent the last value or, if that is lost, the declared one.
fn with_secrets_refilled(
    prepared: ResolvedProperties,
    sent: Stored,
    ignored: &IgnoredChanges,
    pinned: &PinnedType,
) -> ResolvedProperties {
    let ignored = ignored.secrets_in(&pinned.schema, &sent);
    let has = |path: &Path, digest: Digest| digest_part(&prepared.sent, path) == Some(digest);
    let mut fills = Vec::new();
    let mut kept = Vec::new();
    sent.for_each_leaf(&mut |path, leaf| {
        let Some(digest) = leaf.digest() else { return };
        let is_ignored = ignored.contains(path);
        let here = prepared.fills.iter().find(|fill| fill.path == *path);
        let same = here.into_iter().chain(&prepared.fills).find(|fill| has(&fill.path, digest));
        // The source of the secret's plaintext; `None` leaves the value to the provider.
        let pieces = match leaf {
            _ if is_ignored && pinned.capabilities.secrets == SecretKeeping::Provider => None,
            StoredLeaf::Sealed { slot, .. } => Some(vec![SecretPiece::Slot(slot.clone())]),
            _ if !is_ignored && prepared.kept.contains(path) && has(path, digest) => None,
            _ => same.or(if is_ignored { here } else { None }).map(|fill| fill.pieces.clone()),
        };
        if is_ignored || pieces.is_none() {
            kept.push(path.clone());
        }
        fills.extend(pieces.map(|pieces| SecretFill { path: path.clone(), pieces }));
    });
    ResolvedProperties { sent, fills, kept, same_values: prepared.same_values, observed: prepared.observed }
}
