//! Resolves a stack's outputs and metadata after its steps have run.

use crate::step_properties::{Rows, value_of};
use formwork_core_model::{
    Formula, InputLeaf, InputPart, Inputs, Json, Operand, PlannedStack, Row, RowRef, Tree, Visibility,
    as_text,
};
use formwork_planner::referred_operand;
use indexmap::IndexMap;
use std::convert::Infallible;
use std::sync::Arc;

/// The placeholder for a secret in outputs and metadata.
const HIDDEN: &str = "***";

/// A resolved value has no leaves.
#[derive(Clone, Debug)]
enum NoLeaf {}

impl formwork_core_model::Leaf for NoLeaf {}

/// Resolves a stack's outputs and metadata. Only outputs that resolve to a string are returned. Values that cannot be
/// resolved are omitted, and secrets appear as `***`.
pub fn resolve_outputs<'r>(
    stack: &PlannedStack,
    row: &dyn Fn(&RowRef) -> Option<&'r Row>,
) -> (IndexMap<Arc<str>, Json>, Option<Json>) {
    let outputs = stack.outputs.iter().filter_map(|(name, value)| {
        let value = resolve_masked(row, value)?;
        value.is_string().then(|| (name.clone(), value))
    });
    (outputs.collect(), stack.metadata.as_ref().and_then(|metadata| resolve_masked(row, metadata)))
}

/// Resolves a value for display, with secrets masked.
fn resolve_masked(rows: Rows<'_, '_>, inputs: &Inputs) -> Option<Json> {
    let resolved: Result<Option<Tree<NoLeaf>>, Infallible> = inputs.try_map(&mut |_, leaf| {
        Ok(match leaf {
            InputLeaf::Ref(bound) if bound.reference.visibility == Visibility::Opaque => Some(HIDDEN.into()),
            InputLeaf::Ref(bound) => value_of(rows, bound).ok(),
            InputLeaf::Template(parts) => template(rows, parts).map(Json::String),
            InputLeaf::Formula(formula, operands) => computed(rows, formula, operands),
            InputLeaf::Secret { .. } | InputLeaf::Kept(_) => Some(HIDDEN.into()),
        }
        .map(Tree::Plain))
    });
    let Ok(resolved) = resolved;
    resolved.and_then(Tree::into_plain)
}

/// Evaluates a formula over referenced values. The result is masked unless every operand is a plaintext reference.
fn computed(rows: Rows<'_, '_>, formula: &Formula, parts: &[InputPart]) -> Option<Json> {
    let operand = |part: &InputPart| match part {
        InputPart::Ref(bound) if bound.reference.visibility == Visibility::Clear => {
            Some(rows(&bound.row).map_or(Operand::Pending, |row| referred_operand(row, &bound.reference)))
        }
        _ => None,
    };
    match parts.iter().map(operand).collect::<Option<Vec<_>>>() {
        Some(operands) => formula.evaluate(&operands).ok()?,
        None => Some(HIDDEN.into()),
    }
}

/// Concatenates the parts of an interpolated string; `None` if a reference cannot be resolved.
fn template(rows: Rows<'_, '_>, parts: &[InputPart]) -> Option<String> {
    let mut text = String::new();
    for part in parts {
        match part {
            InputPart::Text(literal) => text.push_str(literal),
            InputPart::Ref(bound) if bound.reference.visibility == Visibility::Clear => {
                text.push_str(&as_text(&value_of(rows, bound).ok()?));
            }
            // A string that contains a secret is secret as a whole.
            InputPart::Ref(_) | InputPart::Secret { .. } => return Some(HIDDEN.to_owned()),
        }
    }
    Some(text)
}
