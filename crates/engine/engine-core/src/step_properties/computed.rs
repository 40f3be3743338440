//! Resolves a formula. One with a secret is left to the driver, which has the plaintexts.
//!
//! A formula is an expression over references, whose values are known only during the operation.

use super::{Resolver, Unresolved};
use crate::{SecretFill, SecretPiece};
use formwork_core_model::{
    BoundRef, Digest, Formula, FormulaError, INPUT_DEPTH, InputPart, Json, Operand, Path, Planned,
    PlannedLeaf, Ref, Stored, StoredLeaf, Visibility, depth,
};

impl Resolver<'_, '_> {
    /// Evaluates a formula at `path`. A plaintext result is returned as it is. For a secret one, adds a fill from which
    /// the driver computes it, and returns its digest.
    pub(super) fn computed(
        &self,
        formula: Formula,
        parts: &[InputPart],
        path: &Path,
        fills: &mut Vec<SecretFill>,
    ) -> Result<Stored, Unresolved> {
        let mut digests = Vec::new();
        let pieces =
            parts.iter().map(|part| self.piece(part, &mut digests)).collect::<Result<Vec<_>, _>>()?;
        let operand = |piece: &SecretPiece| match piece {
            SecretPiece::Operand(operand) => operand.clone(),
            _ => Operand::Pending,
        };
        let operands: Vec<Operand> = pieces.iter().map(operand).collect();
        let is_opaque = |reference: &Ref| reference.visibility == Visibility::Opaque;
        let has_secret = !digests.is_empty() || parts.iter().filter_map(reference).any(is_opaque);
        let names = FormulaError::names(parts.iter().map(reference));
        let failed = |error: FormulaError| {
            let is_secret = has_secret || self.is_private(path, true);
            Unresolved::NotComputed(error.message(&format!("`{path}`"), &names, is_secret))
        };
        let digest = match formula.evaluate(&operands).map_err(failed)? {
            Some(value) if path.segments().len() + depth(&value) > INPUT_DEPTH => {
                return Err(Unresolved::NotComputed(format!(
                    "`{path}` is nested too deeply: properties can have at most {INPUT_DEPTH} levels"
                )));
            }
            Some(value) if value.is_null() || !(has_secret || self.is_private(path, value.is_string())) => {
                return Ok(Stored::Plain(value));
            }
            Some(value) => formwork_core_model::digest_of(self.key, &value),
            // The planner's digest, so that the next plan finds no change.
            None => match self.after.and_then(|after| after.at(path)) {
                Some(Planned::Leaf(PlannedLeaf::Secret(digest))) => digest,
                _ => formula.digest(self.key, &operands, &digests).map_err(failed)?,
            },
        };
        let pieces = std::iter::once(SecretPiece::Formula(Box::new((formula, names)))).chain(pieces);
        fills.push(SecretFill { path: path.clone(), pieces: pieces.collect() });
        Ok(Stored::Leaf(StoredLeaf::Digest(digest)))
    }

    /// The source of one operand. The digest of a secret is added to `digests`.
    fn piece(&self, part: &InputPart, digests: &mut Vec<Digest>) -> Result<SecretPiece, Unresolved> {
        let bound = match part {
            InputPart::Text(text) => return Ok(SecretPiece::Operand(Operand::Known(Json::from(&**text)))),
            InputPart::Secret { slot, digest } => {
                digests.push(*digest);
                return Ok(SecretPiece::Slot(slot.clone()));
            }
            InputPart::Ref(bound) => bound,
        };
        let unresolved = match self.value(bound, None) {
            Ok(value) => return Ok(SecretPiece::Operand(Operand::Known(value))),
            Err(unresolved) => unresolved,
        };
        match (self.secret_output(bound), unresolved) {
            (Some((output, digest)), _) => {
                digests.push(digest);
                Ok(SecretPiece::Output(Box::new(output)))
            }
            (None, Unresolved::Missing(_)) if self.has_object(bound) => {
                Ok(SecretPiece::Operand(Operand::Missing))
            }
            (None, unresolved) => Err(unresolved),
        }
    }

    /// Whether the referenced resource exists. A formula's default stands in for a missing property, never for a
    /// missing resource.
    fn has_object(&self, bound: &BoundRef) -> bool {
        (self.rows)(&bound.row).is_some_and(|row| row.current.is_some())
    }
}

fn reference(part: &InputPart) -> Option<&Ref> {
    if let InputPart::Ref(bound) = part { Some(&bound.reference) } else { None }
}
