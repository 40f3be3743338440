//! Resolves a formula as far as its operands are known at plan time.
//!
//! A formula is a computation, such as `split`, on references and secrets. A secret is known here only by its digest.

use super::dangling::is_never_reported;
use super::foreseen::Prediction;
use super::{RefValue, Resolver, descend, subtree};
use crate::change::View;
use crate::opinion::Piece;
use crate::planning::request_index::Referent;
use formwork_core_model::{
    Digest, ErrorCode, Formula, FormulaError, INPUT_DEPTH, Json, Operand, Part, Path, Planned, PlannedLeaf,
    Ref, Secret, Visibility, depth, digest_of, digests_in,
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
    /// The planned value of a formula: its result, the digest of a secret result, or unknown. Reports a formula
    /// that fails.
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
            // The result depends on secret operands, so it is planned as a digest.
            Ok(None) => {
                formula.digest(self.index.request.key, &values, &digests).map_err(failed).map(|digest| {
                    let digest = self.stated_digest(formula, parts, digest).unwrap_or(digest);
                    self.note_source(digest, || self.formula_pieces(formula, parts, &values));
                    Planned::Leaf(PlannedLeaf::Secret(digest))
                })
            }
        };
        planned.unwrap_or_else(|message| {
            self.found.push(self.index.property_error(self.resource, path, ErrorCode::InvalidValue, message));
            // Unknown, so that a provider is not asked about a value that nobody declared.
            Planned::Leaf(PlannedLeaf::Unknown { from: Vec::new(), secret: is_hidden })
        })
    }

    /// The digest of a formula's result, if all its operands are secrets that the source states.
    ///
    /// If those operands cease to be secret, the formula becomes a literal, and only this digest shows that the
    /// value is the same. Returns `None` if the value was stored with `of_parts`, the digest of its parts,
    /// which it then keeps.
    fn stated_digest(&self, formula: &Formula, parts: &[Part], of_parts: Digest) -> Option<Digest> {
        let operand = |part: &Part| match part {
            Part::Secret(secret) => Some(Operand::Known(secret.expose().clone())),
            Part::Text(_) | Part::Ref(_) => None,
        };
        let operands: Vec<Operand> = parts.iter().map(operand).collect::<Option<_>>()?;
        if self.previous.into_iter().flat_map(digests_in).any(|stored| stored == of_parts) {
            return None;
        }
        Some(digest_of(self.index.request.key, &formula.evaluate(&operands).ok()??))
    }

    /// A formula's result, as a digest if an operand or the property at `path` is secret.
    fn computed_value(&self, value: Json, is_secret: bool, path: &Path) -> Planned {
        let is_hidden = match &value {
            Json::Null => false,
            Json::String(_) => is_secret || self.secrecy.hides_template(path, Some(&value)),
            _ => is_secret || self.secrecy.hides_reference(path, Some(&value)),
        };
        if is_hidden { self.secret(&value) } else { Planned::Plain(value) }
    }

    /// Resolves each operand to a known value, a pending one (secret or not yet known), or a missing one.
    fn operands(&self, parts: &[Part]) -> Operands {
        let mut found = Operands::default();
        for part in parts {
            let value = match part {
                Part::Text(text) => RefValue::Value(Json::from(&**text)),
                Part::Secret(secret) => RefValue::Secret(digest_of(self.index.request.key, secret.expose())),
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
        if is_never_reported(self.index, self.stack, reference) {
            return true;
        }
        let Some(path) = reference.path.property() else { return false };
        let (there, read) = match self.index.find(self.stack, &reference.to) {
            Referent::Node(node) => {
                let stays = self.outcome(node).is_some_and(|outcome| outcome.settled)
                    || matches!(self.foresee(node, reference), Prediction::Unchanged);
                let read = self.foreseen.get(&node).and_then(|opinion| opinion.values.as_ref());
                (if stays { self.index.object_of(node) } else { None }, read)
            }
            Referent::Row(row) => (self.index.row_object(row), None),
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
                // It is missing unless it was sent, or may lie inside a secret.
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
