//! Finds the references, texts and formulas that yield their last sent values, with other secrecy.

use super::Resolver;
use formwork_core_model::{
    BoundRef, InputLeaf, InputPart, Inputs, Json, Path, Ref, Stored, digest_of, digest_of_part, omits_secret,
};
use formwork_planner::{Derivation, DerivationOperand, is_create_only};

impl Resolver<'_, '_> {
    /// The values of `resolved` that differ from the last sent ones only because an operand's secrecy has changed.
    pub(super) fn same_values(&self, inputs: &Inputs, resolved: &Stored) -> Vec<(Path, Stored)> {
        let mut found = Vec::new();
        let Some(previous) = self.previous else { return found };
        if !super::has_secret(previous) && !super::has_secret(resolved) {
            return found;
        }
        inputs.for_each_leaf(&mut |path, leaf| {
            // The planner has already compared the values that it knew. Only create-only ones are compared again.
            let is_known =
                self.after.and_then(|after| after.at(path)).is_some_and(|planned| planned.is_known());
            if is_known && !is_create_only(self.schema, path) {
                return;
            }
            let Some((sent, value)) = previous.at(path).zip(resolved.at(path)) else { return };
            let is_public = !super::has_secret(&sent) && !super::has_secret(&value);
            if is_public || sent.comparable() == value.comparable() {
                return;
            }
            let of_parts =
                |parts: &[InputPart]| parts.iter().map(|part| self.derivation_operand(part)).collect();
            let (derivation, operands): (Derivation<'_>, Vec<DerivationOperand>) = match leaf {
                InputLeaf::Ref(bound) => (Derivation::Reference, vec![self.reference_operand(bound)]),
                InputLeaf::Template(parts) => (Derivation::Text, of_parts(parts)),
                InputLeaf::Formula(formula, parts) => (Derivation::Formula(formula), of_parts(parts)),
                InputLeaf::Secret { .. } | InputLeaf::Kept(_) => return,
            };
            if derivation.yields(&operands, &sent, None, self.key) {
                found.push((path.clone(), value));
            }
        });
        found
    }

    /// Describes one part of a string or formula: by its value if it is plaintext, and by its digest if it is secret.
    fn derivation_operand(&self, part: &InputPart) -> DerivationOperand {
        match part {
            InputPart::Text(text) => DerivationOperand::public(Json::from(&**text), None),
            InputPart::Secret { digest, .. } => DerivationOperand::secret(*digest, None),
            InputPart::Ref(bound) => self.reference_operand(bound),
        }
    }

    /// Describes the value of a reference in the same way, or as missing.
    fn reference_operand(&self, bound: &BoundRef) -> DerivationOperand {
        if let Ok(value) = self.value(bound, None) {
            let digest = bound.reference.json.as_ref().and_then(|part| {
                let reference = Ref { json: None, ..Ref::clone(&bound.reference) }.into();
                let whole = self.value(&BoundRef { row: bound.row.clone(), reference }, None).ok()?;
                Some(digest_of_part(self.key, digest_of(self.key, &whole), part))
            });
            return DerivationOperand::public(value, digest);
        }
        let Some((output, digest)) = self.secret_output(bound) else { return DerivationOperand::MISSING };
        // A collection with a secret member is recognised by its members.
        let object = (self.rows)(&bound.row).and_then(|row| row.current.as_ref());
        let collection = object
            .filter(|object| output.json.is_none() && !omits_secret(&object.echo, &output.path))
            .and_then(|object| object.echo.at(&output.path))
            .filter(|value| matches!(value, Stored::Array(_) | Stored::Object(_)));
        DerivationOperand::secret(digest, collection)
    }
}
