//! The values that a row was sent from the resources of other stacks.

use crate::records::from_rows::expression;
use crate::records::stacks::outputs::resolved;
use formwork_core_model::{
    Digest, Expr, InstanceKey, Json, Operand, Path, ProjectId, Ref, RefTarget, Row, Segment, StackId, Stored,
    Visibility, digest_of, digest_of_part, references_in, same, secret_digest_at,
};
use formwork_engine_core::shown_by;
use formwork_forma_model::extract::{Observed, ObservedLeaf};
use formwork_forma_model::{Annotations, stack_id};
use formwork_planner::{IgnoredChanges, referred_operand};

/// A value in a row's properties that was made from references.
pub(super) struct SentValue {
    pub(super) path: Path,
    declared: Expr,
    sent: Stored,
}

/// The values of a row that follow references. Those that are set once or whose changes are ignored do not.
pub(super) fn sent_values(row: &Row, project: &ProjectId) -> Vec<SentValue> {
    let mut values = Vec::new();
    let Some(object) = row.current.as_ref().filter(|_| !row.references.is_empty()) else { return values };
    let ignored =
        IgnoredChanges::from_metadata(row.declared_metadata()).map(|ignored| ignored.paths_in(&object.sent));
    Annotations::of_row(row).restored(&object.sent, project).for_each_leaf(&mut |path, leaf| {
        let follows = !matches!(leaf, ObservedLeaf::Secret | ObservedLeaf::Once(_));
        let is_ignored = ignored.iter().flatten().any(|ignored| ignored.contains(path));
        if let Some(sent) = object.sent.at(path).filter(|_| follows && !is_ignored) {
            let declared = expression(&Observed::Leaf(leaf.clone()));
            values.push(SentValue { path: path.clone(), declared, sent });
        }
    });
    values
}

impl SentValue {
    pub(super) fn references(&self) -> Vec<Ref> {
        references_in(&self.declared).cloned().collect()
    }

    /// The value that it would be sent now, or the digest of that, if it is certainly not the one that was sent. It is null
    /// if a resource is gone. `referred` has the rows that `row` refers to.
    pub(super) fn newer(&self, row: &Row, referred: &[&Row], key: &InstanceKey) -> Option<Json> {
        let source = |reference: &Ref| referred.iter().copied().find(|other| is_bound(row, reference, other));
        let references = self.references();
        let sources: Vec<&Row> = references.iter().map(source).collect::<Option<_>>()?;
        if sources.iter().any(|source| source.intent.is_some()) {
            return None;
        }
        if sources.iter().any(|source| source.current.is_none()) {
            return Some(Json::Null);
        }
        if let Stored::Leaf(leaf) = &self.sent
            && let Some(sent) = leaf.digest()
        {
            let digests = secret_digests(sources.first()?, references.first()?, key);
            return digests
                .first()
                .filter(|now| now.key_id == sent.key_id && !digests.contains(&sent))
                .map(|now| serde_json::json!(now));
        }
        let operand =
            |reference: &Ref| source(reference).map_or(Operand::Pending, |row| clear_value(row, reference));
        resolved(&self.declared, &operand).filter(|now| !same(now, &self.sent.comparable()))
    }
}

/// The value of a reference to a row, as an apply would send it, unless it is secret.
fn clear_value(row: &Row, reference: &Ref) -> Operand {
    match shown_by(row, reference) {
        Some(value) => Operand::Known(value),
        None => referred_operand(row, &Ref { visibility: Visibility::Clear, ..reference.clone() }),
    }
}

/// The digests that an apply may record for a secret of a row. Which one depends on how its provider reports the secret.
fn secret_digests(row: &Row, reference: &Ref, key: &InstanceKey) -> Vec<Digest> {
    let mut digests = Vec::new();
    if let Operand::Known(value) = clear_value(row, reference) {
        digests.push(digest_of(key, &value));
    }
    if let Some((object, path)) = row.current.as_ref().zip(reference.path.property()) {
        let wholes =
            secret_digest_at(&object.echo, &path, key).into_iter().chain(row.secret_fingerprint(key, &path));
        let part = reference.json.as_ref();
        digests.extend(wholes.map(|whole| part.map_or(whole, |part| digest_of_part(key, whole, part))));
    }
    digests
}

/// Whether a reference of `row` leads to `other`, which may have been renamed since.
pub(super) fn is_bound(row: &Row, reference: &Ref, other: &Row) -> bool {
    if let Some(id) = row.referent(&reference.to) {
        return *id == other.id;
    }
    let RefTarget::Resource { type_name, label, .. } = &reference.to else { return false };
    row.references.contains(&other.id)
        && other.label == *label
        && type_name.as_ref().is_none_or(|name| *name == other.type_name)
        && named_stack(reference).is_none_or(|stack| stack == other.stack)
}

/// The stack that a reference names, if any.
pub(super) fn named_stack(reference: &Ref) -> Option<StackId> {
    let RefTarget::Resource { stack: Some(stack), .. } = &reference.to else { return None };
    Some(stack_id(&stack.project, &stack.name))
}

/// A referenced value of a row, as messages name it.
pub(super) fn value_name(row: &Row, reference: &Ref) -> String {
    reference.path.property().map_or_else(|| row.label.to_string(), |path| format!("{}.{path}", row.label))
}

/// Whether one path lies at or below the other. A reference spells the index of a list as a key.
pub(super) fn overlaps(left: &Path, right: &Path) -> bool {
    let is_same = |(left, right): (&Segment, &Segment)| {
        left == right || left.position().is_some_and(|index| right.position() == Some(index))
    };
    left.segments().iter().zip(right.segments()).all(is_same)
}
