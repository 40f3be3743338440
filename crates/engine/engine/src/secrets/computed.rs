//! Computes the formulas that have secrets, once their plaintexts are at hand.
//!
//! A formula is an expression over references.

use formwork_core_model::{ErrorCode, Failure, Formula, Json, Operand, Path, Secret, SecretSlots, SlotId};
use formwork_engine_core::{SecretFill, SecretPiece};

/// Begins each literal of a document that a forma marks as secret as a whole. Such a literal is often an ordinary word,
/// so only the result is redacted.
const SEALED_LITERAL: &str = "formwork-sealed-literal:";

fn is_sealed_literal(operand: &Operand) -> bool {
    matches!(operand, Operand::Known(Json::String(text)) if text.starts_with(SEALED_LITERAL))
}

/// A computed secret.
pub(crate) struct Computed {
    pub(crate) value: Secret<Json>,
    /// The forms that its secrets take inside it, which are redacted too.
    pub(crate) traces: Secret<Json>,
}

/// Evaluates a formula. Each operand comes with whether it is secret.
pub(crate) fn evaluate(
    formula: &Formula,
    operands: Vec<(Operand, bool)>,
    subject: &str,
    names: &[Option<String>],
) -> Result<Computed, Failure> {
    let (operands, secret): (Vec<Operand>, Vec<bool>) = operands.into_iter().unzip();
    match formula.evaluate(&operands) {
        Ok(Some(value)) => {
            let is_traced = |at: usize| secret.get(at) == Some(&true) && !is_sealed_literal(&operands[at]);
            let traces = formula.traces(&operands, &is_traced);
            Ok(Computed { value: Secret::new(value), traces })
        }
        Ok(None) => {
            let message = format!("the plaintext of a secret in {subject} is needed, but is not available");
            Err(Failure::new(ErrorCode::SecretUnavailable, message))
        }
        Err(error) => Err(Failure::new(ErrorCode::ValidationFailed, error.message(subject, names, true))),
    }
}

/// The slot for the traces of the value at a path. Its name cannot collide with a slot of an operation or a row.
pub(crate) fn traces_slot(path: &Path) -> SlotId {
    SlotId::from(format!("traces:{}", path.pointer()))
}

/// Replaces each formula in `fills` by a slot of `own` with its result. `slots` are the operation's.
pub(crate) fn compute(
    fills: &mut [SecretFill],
    slots: &SecretSlots,
    own: &mut SecretSlots,
) -> Result<(), Failure> {
    for SecretFill { path, pieces } in fills {
        let [SecretPiece::Formula(formula), operands @ ..] = pieces.as_slice() else { continue };
        let operand = |piece: &SecretPiece| match piece {
            SecretPiece::Operand(operand) => (operand.clone(), false),
            SecretPiece::Slot(slot) => {
                let plaintext = slots.get(slot).or_else(|| own.get(slot));
                (plaintext.map_or(Operand::Pending, |secret| Operand::Known(secret.expose().clone())), true)
            }
            _ => (Operand::Pending, true),
        };
        let (formula, names) = &**formula;
        let computed =
            evaluate(formula, operands.iter().map(operand).collect(), &format!("`{path}`"), names)?;
        let slot = SlotId::from(format!("computed:{}", path.pointer()));
        own.insert(slot.clone(), computed.value);
        own.insert(traces_slot(path), computed.traces);
        *pieces = vec![SecretPiece::Slot(slot)];
    }
    Ok(())
}
