//! Resolves references from providers' opinions, and records the sources of the secrets in a question.
//!
//! A question asks a provider for its opinion.

use super::{RefValue, Resolver, descend, select, subtree};
use crate::change::View;
use crate::opinion::{Piece, SecretSource, data_id, is_null_output, is_within, overlap};
use crate::planning::consult::ReferenceValues;
use crate::planning::draft::{NativeIdEffect, PlannedOutcome};
use crate::planning::request_index::Referent;
use formwork_core_model::{Digest, Json, Part, Path, Ref, Secret, Step, Stored, StoredLeaf};
use std::cell::RefCell;

/// The pieces of each secret in a declaration.
pub(crate) type Sources = RefCell<Vec<(Digest, Vec<Piece>)>>;

/// A provider's prediction for the value of a reference.
pub(super) enum Prediction {
    /// Its value after the step, which may be unknown.
    Value(RefValue),
    /// The update leaves it as it is.
    Unchanged,
    /// No opinion covers it.
    Nothing,
}

impl Resolver<'_, '_> {
    /// The planned outcome of a declared resource. With [`ReferenceValues::Present`], the resource is treated as
    /// unchanged.
    pub(super) fn outcome(&self, node: u32) -> Option<PlannedOutcome> {
        let outcome = self.planned_outcomes[node as usize]?;
        Some(match self.values {
            ReferenceValues::Planned | ReferenceValues::DummyValue => outcome,
            ReferenceValues::Present => {
                PlannedOutcome { identity: NativeIdEffect::Stays, settled: true, ..outcome }
            }
        })
    }

    /// The last step that is planned for a resource so far.
    pub(super) fn last_step(&self, node: u32) -> Option<&Step> {
        self.steps.get(self.planned_outcomes[node as usize]?.step.index())
    }

    /// The value that a reference will have, according to its provider's opinion on the resource `node`.
    pub(super) fn foresee(&self, node: u32, reference: &Ref) -> Prediction {
        let Some(opinion) = self.foreseen.get(&node) else { return Prediction::Nothing };
        let json = reference.json.as_ref();
        // A data source was read while planning, so its values are known.
        if let Some(values) = &opinion.values {
            let Some(path) = reference.path.property() else {
                return Prediction::Value(select(data_id(values).as_str().into(), json));
            };
            return Prediction::Value(match descend(View::of(values), path.segments()) {
                Some(View::Json(value)) => select(value.clone(), json),
                Some(View::Digest(digest)) => RefValue::Secret(self.part(digest, reference)),
                None if self.is_inside_stored_secret(node, values, &path) => return Prediction::Unchanged,
                Some(_) => self.with_secret_part(reference, values),
                None => RefValue::Unknown,
            });
        }
        // Otherwise the opinion is a plan. It counts for an update in place, and for the outputs of a new group.
        let stays = self.planned_outcomes[node as usize]
            .is_some_and(|outcome| outcome.identity == NativeIdEffect::Stays);
        let Some(path) = reference.path.property() else { return Prediction::Nothing };
        if self.values != ReferenceValues::Planned || !(stays || self.is_new_output(node, &path)) {
            return Prediction::Nothing;
        }
        let Some(change) = opinion.changes.iter().find(|change| overlap(&change.path, &path)) else {
            return if stays { Prediction::Unchanged } else { Prediction::Nothing };
        };
        if let Some(planned) = self.planned_secret(node, reference) {
            return Prediction::Value(RefValue::Secret(self.part(planned.fingerprint, reference)));
        }
        let after =
            if !change.unknown && is_within(&path, &change.path) { change.after.as_ref() } else { None };
        let rest: Path = path.segments().iter().skip(change.path.segments().len()).cloned().collect();
        Prediction::Value(
            after
                .and_then(|after| rest.get(after))
                .map_or(RefValue::Unknown, |value| select(value.clone(), json)),
        )
    }

    /// Whether a reference names a secret output that its resource's step leaves as it is.
    pub(super) fn is_left_unchanged(&self, outcome: PlannedOutcome, reference: &Ref) -> bool {
        let step = self.steps.get(outcome.step.index());
        step.zip(reference.path.property()).is_some_and(|(step, path)| step.unchanged.contains(&path))
    }

    /// Whether a path leads into a secret of a data source, such as a sensitive map, and the stored values
    /// are current.
    fn is_inside_stored_secret(&self, node: u32, values: &Stored, path: &Path) -> bool {
        let segments = path.segments();
        let is_secret =
            |end: usize| matches!(descend(View::of(values), &segments[..end]), Some(View::Digest(_)));
        (1..segments.len()).any(is_secret)
            && self.index.object_of(node).is_some_and(|(object, _)| object.native_id == data_id(values))
    }

    /// Null, if the reference names an output of an unchanged resource that its provider omitted because it
    /// is null.
    pub(super) fn null_output(&self, reference: &Ref) -> RefValue {
        let Referent::Node(node) = self.index.find(self.stack, &reference.to) else {
            return RefValue::Unknown;
        };
        let stays = self.outcome(node).is_some_and(|outcome| outcome.settled)
            || matches!(self.foresee(node, reference), Prediction::Unchanged);
        if !stays {
            return RefValue::Unknown;
        }
        let read = self.foreseen.get(&node).and_then(|opinion| opinion.values.as_ref());
        let nothing = Stored::empty_object();
        let stored = self.index.object_of(node).map(|(object, answered)| (&object.sent, answered));
        let rules = self.index.kind(self.index.node(node).kind).rules.as_ref();
        let is_null = rules.zip(read.map(|values| (&nothing, values)).or(stored)).is_some_and(
            |(rules, (sent, answered))| {
                is_null_output(
                    rules.schema(),
                    rules.capabilities(),
                    rules.abilities(),
                    sent,
                    answered,
                    reference,
                )
            },
        );
        if is_null { RefValue::Value(Json::Null) } else { RefValue::Unknown }
    }

    /// Records how to obtain the plaintext of the secret with this digest, if sources are being collected.
    pub(super) fn note_source(&self, digest: Digest, pieces: impl FnOnce() -> Option<Vec<Piece>>) {
        if let Some(sources) = self.sources
            && let Some(pieces) = pieces()
        {
            sources.borrow_mut().push((digest, pieces));
        }
    }

    /// The pieces of a string that contains other resources' secrets.
    pub(super) fn text_pieces(&self, parts: &[Part]) -> Option<Vec<Piece>> {
        let value = |value: Json| Some(Piece::Value(Secret::new(value)));
        let pieces = parts.iter().map(|part| match part {
            Part::Text(text) => value(Json::from(&**text)),
            Part::Secret(secret) => Some(Piece::Value(secret.clone())),
            Part::Ref(reference) => match self.known(reference) {
                RefValue::Value(known) => value(known),
                RefValue::Secret(_) => self.lent(reference),
                RefValue::Unknown => None,
            },
        });
        // The empty piece makes the result a string even if it has only one part.
        pieces.chain([value(Json::from(""))]).collect()
    }

    /// Describes where the referenced secret of another resource can be fetched.
    pub(super) fn lent(&self, reference: &Ref) -> Option<Piece> {
        let index = self.index;
        let path = reference.path.property()?;
        let found = index.find(self.stack, &reference.to);
        let row = index.row_of(found);
        let (stack, label, object, read) = match found {
            Referent::Node(position) => {
                let node = index.node(position);
                let values = self.foreseen.get(&position).and_then(|opinion| opinion.values.as_ref());
                let read = values.map(|values| (node.resource, data_id(values)));
                (
                    &index.stack(node.stack).id,
                    &node.resource.label,
                    index.object_of(position).map(|(object, _)| object),
                    read,
                )
            }
            _ => row.map(|row| (&row.stack, &row.label, row.current.as_ref(), None))?,
        };
        // A data source that was just read is addressed by the id of its new values.
        let (type_name, native_id, target) = match read {
            Some((resource, id)) => (resource.type_name.clone(), id, resource.target.clone()?),
            None => object.map(|object| {
                (object.type_name.clone(), object.native_id.clone(), object.target.name.clone())
            })?,
        };
        let written = match object.and_then(|object| subtree(&object.sent, path.segments())) {
            Some(Stored::Leaf(StoredLeaf::Sealed { slot, .. })) => Some(slot),
            _ => None,
        };
        let planned =
            if let Referent::Node(node) = found { self.planned_secret(node, reference) } else { None };
        Some(Piece::Lent(Box::new(SecretSource {
            row: row.map(|row| row.id.clone()),
            stack: stack.clone(),
            label: label.clone(),
            type_name,
            native_id,
            target,
            path,
            json: reference.json.clone(),
            written,
            planned: planned.map(|planned| planned.value),
        })))
    }
}
