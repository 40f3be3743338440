//! Finds the known text around the unknown and secret parts of strings.
//!
//! If a string is only unknown, its text is safe to show: it will be shown in full once it is known. If it is secret, its
//! text may be the secret itself, so it is shown only where it is certain that the secret is in another part.

use super::{RefValue, Resolver, SecretSource};
use crate::planning::case::Case;
use crate::planning::consult::Values;
use crate::planning::draft::Draft;
use crate::planning::request_index::Seen;
use crate::{PartialText, TextPart};
use formwork_model::{
    Diagnostics, Formula, InputLeaf, InputPart, Json, Matching, Operand, Path, Planned, PlannedLeaf, Ref,
    Step, Visibility, as_text,
};
use std::cell::RefCell;

/// Stands in a formula's preview for a part that is not known. It is a noncharacter, which texts do not contain.
const GAP: char = '\u{fdd0}';
/// Begins the name of an operand that is secret.
const SECRET: char = '\u{fdd1}';

impl Draft<'_, '_> {
    /// The partly known strings of all declared resources, in the order of their rows.
    pub(crate) fn partial_texts(&self) -> Vec<PartialText> {
        let mut texts = Vec::new();
        for (outcome, index) in self.planned_outcomes.iter().zip(0..) {
            if let Some(step) = outcome.and_then(|outcome| self.steps.get(outcome.step.index())) {
                self.add_partial_texts(index, step, &mut texts);
            }
        }
        texts.sort_by(|left, right| left.row.cmp(&right.row));
        texts
    }

    fn add_partial_texts(&self, index: u32, step: &Step, texts: &mut Vec<PartialText>) {
        let (Some(inputs), Some(after)) = (&step.inputs, &step.after) else { return };
        let node = self.world.node(index);
        let entry = self.world.kind(node.kind);
        let (Some(schema), Some(capabilities)) = (entry.schema(), entry.capabilities()) else { return };
        let case = Case { index, node, schema, capabilities, row: None, seen: Seen::NotRead, adopts: false };
        let resolver = Resolver {
            world: self.world,
            planned_outcomes: &self.planned_outcomes,
            foreseen: &self.consultation.foreseen,
            values: Values::Planned,
            sources: None,
            stack: node.stack,
            resource: node.resource,
            secrecy: self.world.secrecy(&case, None),
            has_private: entry.has_private,
            previous: None,
            keeping: SecretSource::Lost,
            found: &mut Diagnostics::default(),
        };
        inputs.for_each_leaf(&mut |path, leaf| {
            if let InputLeaf::Template(parts) = leaf
                && let Some(Planned::Leaf(planned)) = after.at(path)
                && let Some(parts) = resolver.shown_parts(parts, &planned, path)
            {
                texts.push(PartialText { row: step.row.clone(), path: path.clone(), parts });
            }
        });
    }
}

impl Resolver<'_, '_> {
    /// The parts of a string as they may be shown; `None` if nothing may.
    fn shown_parts(&self, parts: &[InputPart], planned: &PlannedLeaf, path: &Path) -> Option<Vec<TextPart>> {
        let (awaited, is_secret): (&[Ref], bool) = match planned {
            PlannedLeaf::Unknown { from, secret } => (from, *secret),
            PlannedLeaf::Secret(_) => (&[], true),
            PlannedLeaf::Kept(_) => return None,
        };
        if is_secret && !self.has_public_text(parts, path) {
            return None;
        }
        let shown = match Formula::of_inputs(parts) {
            Some((formula, operands)) => {
                previewed(&formula, operands.iter().map(|part| self.operand(part, awaited)).collect())?
            }
            None => joined(parts.iter().map(|part| match self.operand(part, awaited) {
                Ok(value) => TextPart::Text(as_text(&value)),
                Err(gap) => gap,
            })),
        };
        // If no part is secret, the string is secret for another reason, such as the form that it is stored in.
        (!is_secret || shown.iter().any(|part| matches!(part, TextPart::Secret(_)))).then_some(shown)
    }

    /// Whether the text of a secret string is certainly not a secret itself. Its property must not be secret. A template
    /// has no other way to make text secret. A forma can wrap a whole string, which makes all its references secret.
    fn has_public_text(&self, parts: &[InputPart], path: &Path) -> bool {
        let is_clear = |part: &InputPart| matches!(part, InputPart::Ref(bound) if bound.reference.visibility == Visibility::Clear);
        let is_template = self.world.stack(self.stack).matching == Matching::Label;
        !self.secrecy.hides_strings(path) && (is_template || parts.iter().any(is_clear))
    }

    /// The value of a part, or the marker that stands for it.
    fn operand(&self, part: &InputPart, awaited: &[Ref]) -> Result<Json, TextPart> {
        let reference: &Ref = match part {
            InputPart::Text(text) => return Ok(Json::from(&**text)),
            InputPart::Secret { .. } => return Err(TextPart::Secret(String::new())),
            InputPart::Ref(bound) => &bound.reference,
        };
        if reference.visibility == Visibility::Opaque {
            return Err(TextPart::Secret(reference.to_string()));
        }
        match self.known(reference) {
            RefValue::Secret(_) => Err(TextPart::Secret(reference.to_string())),
            RefValue::Value(value) if !awaited.contains(reference) => Ok(value),
            RefValue::Value(_) | RefValue::Unknown => Err(TextPart::Unknown(reference.to_string())),
        }
    }
}

/// The parts of a formula's result; `None` if that is not a string.
fn previewed(formula: &Formula, operands: Vec<Result<Json, TextPart>>) -> Option<Vec<TextPart>> {
    let name = |operand: &Result<Json, TextPart>| match operand {
        Err(TextPart::Secret(name)) => format!("{SECRET}{name}"),
        Err(TextPart::Unknown(name) | TextPart::Text(name)) => name.clone(),
        Ok(value) => value.to_string(),
    };
    let names: Vec<String> = operands.iter().map(name).collect();
    let operands: Vec<Operand> =
        operands.into_iter().map(|operand| operand.map_or(Operand::Pending, Operand::Known)).collect();
    let gaps = RefCell::new(Vec::new());
    let mark = |description: &str| {
        let mut gaps = gaps.borrow_mut();
        gaps.push(match description.strip_prefix(SECRET) {
            Some(name) => TextPart::Secret(name.replace(SECRET, "")),
            None if description.contains(SECRET) => TextPart::Secret(String::new()),
            None => TextPart::Unknown(description.to_owned()),
        });
        format!("{GAP}{}{GAP}", gaps.len() - 1)
    };
    let preview = formula.preview(&operands, &|at| names.get(at).cloned().unwrap_or_default(), &mark);
    let gaps = gaps.into_inner();
    let part = |(at, piece): (usize, &str)| match at % 2 {
        0 => Some(TextPart::Text(piece.to_owned())),
        _ => gaps.get(piece.parse::<usize>().ok()?).cloned(),
    };
    preview.as_str()?.split(GAP).enumerate().map(part).collect::<Option<Vec<_>>>().map(joined)
}

/// The parts, with neighbouring texts joined and empty ones left out.
fn joined(parts: impl IntoIterator<Item = TextPart>) -> Vec<TextPart> {
    let mut all = Vec::new();
    for part in parts {
        match (all.last_mut(), part) {
            (_, TextPart::Text(text)) if text.is_empty() => {}
            (Some(TextPart::Text(last)), TextPart::Text(text)) => last.push_str(&text),
            (_, part) => all.push(part),
        }
    }
    all
}
