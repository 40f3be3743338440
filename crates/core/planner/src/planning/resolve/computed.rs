//! Resolves a formula as far as its operands are known at plan time.

use super::foreseen::{Prediction, property};
use super::{RefValue, Resolver, descend, subtree};
use crate::change::View;
use crate::opinion::Piece;
use crate::planning::request_index::Referent;
use formwork_core_model::{
    Diagnostic, DiagnosticCode, Digest, Formula, FormulaError, INPUT_DEPTH, Json, Operand, Part, Path,
    Planned, PlannedLeaf, Ref, Secret, Visibility, depth, digest_of,
};

/// The operands of a formula.
#[derive(Default)]
struct Operands {
    values: Vec<Operand>,
    /// The digests of the secrets, which count as pending.
    digests: Vec<Digest>,
    /// The references whose values are known only when the plan runs.
    unknown: Vec<Ref>,
    is_secret: bool,
}

impl Resolver<'_, '_> {
    pub(super) fn computed(&mut self, formula: &Formula, parts: &[Part], path: &Path) -> Planned {
        let Operands { values, digests, unknown, is_secret } = self.operands(parts);
        let is_hidden = is_secret || self.secrecy.hides_template(path, None);
        let subject = || format!("`{}.{path}`", self.resource.label);
        let failed = |error: FormulaError| {
            let references = parts.iter().map(|part| if let Part::Ref(to) = part { Some(to) } else { None });
            error.message(&subject(), &FormulaError::names(references), is_hidden)
        };
        let planned = match formula.evaluate(&values) {
            Err(error) => Err(failed(error)),
            // The step computes the value again, so it is planned only if none of its operands can change.
            Ok(_) if !unknown.is_empty() => {
                Ok(Planned::Leaf(PlannedLeaf::Unknown { from: unknown, secret: is_hidden }))
            }
            Ok(Some(value)) if path.segments().len() + depth(&value) > INPUT_DEPTH => Err(format!(
                "{} is nested too deeply: properties can have at most {INPUT_DEPTH} levels",
                subject()
            )),
            Ok(Some(value)) => Ok(self.computed_value(value, is_secret, path)),
            Ok(None) => {
                formula.digest(self.world.request.key, &values, &digests).map_err(failed).map(|digest| {
                    let digest = self.stated_digest(formula, parts, digest).unwrap_or(digest);
                    self.note_source(digest, || self.formula_pieces(formula, parts, &values));
                    Planned::Leaf(PlannedLeaf::Secret(digest))
                })
            }
        };
        planned.unwrap_or_else(|message| {
            let full = self.resource.properties_path.join(path);
            let place = self.world.request.desired.source_map.place(&full);
            self.found.push(Diagnostic::error(DiagnosticCode::InvalidValue, full, message).at(place));
            // Unknown, so that a provider is not asked about a value that nobody declared.
            Planned::Leaf(PlannedLeaf::Unknown { from: Vec::new(), secret: is_hidden })
        })
    }

    /// The digest of the value of a formula whose operands are all secrets of the source. Without its marks it is a literal,
    /// which only that digest recognises. A value that was stored with the digest of its parts keeps that.
    fn stated_digest(&self, formula: &Formula, parts: &[Part], of_parts: Digest) -> Option<Digest> {
        let operand = |part: &Part| match part {
            Part::Secret(secret) => Some(Operand::Known(secret.expose().clone())),
            Part::Text(_) | Part::Ref(_) => None,
        };
        let operands: Vec<Operand> = parts.iter().map(operand).collect::<Option<_>>()?;
        let mut is_stored = false;
        if let Some(previous) = self.previous {
            previous.for_each_leaf(&mut |_, leaf| is_stored |= leaf.digest() == Some(of_parts));
        }
        if is_stored {
            return None;
        }
        Some(digest_of(self.world.request.key, &formula.evaluate(&operands).ok()??))
    }

    fn computed_value(&self, value: Json, is_secret: bool, path: &Path) -> Planned {
        let is_hidden = match &value {
            Json::Null => false,
            Json::String(_) => is_secret || self.secrecy.hides_template(path, Some(&value)),
            _ => is_secret || self.secrecy.hides_reference(path, Some(&value)),
        };
        if is_hidden { self.secret(&value) } else { Planned::Plain(value) }
    }

    fn operands(&self, parts: &[Part]) -> Operands {
        let mut found = Operands::default();
        for part in parts {
            let value = match part {
                Part::Text(text) => RefValue::Value(Json::from(&**text)),
                Part::Secret(secret) => RefValue::Secret(digest_of(self.world.request.key, secret.expose())),
                Part::Ref(reference) => {
                    found.is_secret |= reference.visibility == Visibility::Opaque;
                    self.known(reference).or_else(|| self.null_output(reference))
                }
            };
            found.values.push(match (value, part) {
                (RefValue::Value(value), _) => Operand::Known(value),
                (RefValue::Secret(digest), _) => {
                    found.is_secret = true;
                    found.digests.push(digest);
                    Operand::Pending
                }
                (RefValue::Unknown, Part::Ref(reference)) if !self.is_missing(reference) => {
                    if !found.unknown.contains(reference) {
                        found.unknown.push(reference.clone());
                    }
                    Operand::Pending
                }
                (RefValue::Unknown, _) => Operand::Missing,
            });
        }
        found
    }

    /// Whether a reference without a known value will have none when the plan runs either.
    pub(super) fn is_missing(&self, reference: &Ref) -> bool {
        if self.world.is_never_reported(self.stack, reference) {
            return true;
        }
        let Some(path) = property(reference) else { return false };
        let (there, read) = match self.world.find(self.stack, &reference.to) {
            Referent::Node(node) => {
                let stays = self.outcome(node).is_some_and(|outcome| outcome.settled)
                    || matches!(self.foresee(node, reference), Prediction::Unchanged);
                let read = self.foreseen.get(&node).and_then(|opinion| opinion.values.as_ref());
                (if stays { self.world.object_of(node) } else { None }, read)
            }
            Referent::Row(row) => (self.world.row_object(row), None),
            Referent::Nothing | Referent::Several => return false,
        };
        let segments = path.segments();
        let Some(answered) = read.or(there.map(|(_, answered)| answered)) else { return false };
        let at = |end: usize| descend(View::of(answered), &segments[..end]);
        match at(segments.len()) {
            // The value is there, so the part that the reference selects from it is not.
            Some(View::Json(_)) => true,
            Some(_) => false,
            None => {
                there.is_none_or(|(object, _)| subtree(&object.sent, segments).is_none())
                    && !(1..segments.len()).any(|end| matches!(at(end), Some(View::Digest(_))))
            }
        }
    }

    /// A formula and the sources of its operands, for a question to the provider.
    fn formula_pieces(&self, formula: &Formula, parts: &[Part], values: &[Operand]) -> Option<Vec<Piece>> {
        let operands = parts.iter().zip(values).map(|pair| match pair {
            (Part::Secret(secret), _) => Some(Piece::Value(Secret::clone(secret))),
            (Part::Ref(reference), Operand::Pending) => self.lent(reference),
            (_, operand) => Some(Piece::Operand(operand.clone())),
        });
        std::iter::once(Some(Piece::Formula(formula.clone()))).chain(operands).collect()
    }
}
