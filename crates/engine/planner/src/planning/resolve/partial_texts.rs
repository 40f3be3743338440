//! Finds the known text around the unknown and secret parts of strings.
//!
//! If a string is only unknown, its text is safe to show: it will be shown in full once it is known. If it is secret, its
//! text may be the secret itself: a forma can declare a whole string secret, and that leaves no trace in its parts. A
//! template cannot, so the text of its `sub` is shown unless the property is secret.

use super::{RefValue, Resolver, SecretSource};
use crate::graph::narrow;
use crate::opinion::Opinion;
use crate::planning::case::DeclaredResource;
use crate::planning::draft::PlanDraft;
use crate::planning::request_index::Referent;
use crate::{PartialText, ReferenceNames, TextPart};
use formwork_core_model::{
    Diagnostics, Expr, ExprLeaf, Formula, InputLeaf, InputPart, Json, Matching, Operand, Path, Planned,
    PlannedLeaf, Ref, Step, Visibility, as_text,
};
use rustc_hash::FxHashMap;
use std::cell::RefCell;

/// Stands in a formula's preview for a part that is not known. A text that has this noncharacter is not shown.
const GAP: char = '\u{fdd0}';

/// The partly known strings of all declared resources, in the order of their rows.
pub(crate) fn partial_texts(
    draft: &PlanDraft<'_, '_>,
    foreseen: &FxHashMap<u32, &Opinion>,
) -> Vec<PartialText> {
    let mut texts = Vec::new();
    let mut unreported = Diagnostics::default();
    let names = ReferenceNames::from_steps(&draft.steps);
    for index in 0..narrow(draft.index.nodes.len()) {
        if let Some(step) = draft.last_step(index)
            && step.inputs.is_some()
            && let Some(case) = DeclaredResource::new(draft.index, index)
        {
            let resolver = Resolver::new(draft, foreseen, &case, None, SecretSource::Lost, &mut unreported);
            resolver.add_partial_texts(step, &names, &mut texts);
        }
    }
    texts.sort_by(|left, right| left.row.cmp(&right.row));
    texts
}

impl Resolver<'_, '_> {
    /// Appends the partly known strings among the inputs of the resource's step.
    fn add_partial_texts(&self, step: &Step, names: &ReferenceNames<'_>, texts: &mut Vec<PartialText>) {
        let Some(inputs) = &step.inputs else { return };
        let Some(after) = &step.after else { return };

        inputs.for_each_leaf(&mut |path, leaf| {
            let Some(Planned::Leaf(planned)) = after.at(path) else { return };
            let parts = match leaf {
                InputLeaf::Ref(bound) => self.shown_reference(&bound.reference, &planned, names),
                InputLeaf::Template(_) | InputLeaf::Formula(..) => {
                    self.shown_parts(leaf, &planned, path, names).or_else(|| whole_secret(&planned))
                }
                InputLeaf::Secret { .. } | InputLeaf::Kept(_) => None,
            };
            texts.extend(parts.map(|parts| PartialText { row: step.row.clone(), path: path.clone(), parts }));
        });
    }

    /// The one part of an unknown reference, if more can be shown than its usual name.
    fn shown_reference(
        &self,
        reference: &Ref,
        planned: &PlannedLeaf,
        names: &ReferenceNames<'_>,
    ) -> Option<Vec<TextPart>> {
        let PlannedLeaf::Unknown { secret, .. } = planned else { return None };
        if !secret && let Some(Json::String(text)) = self.expected(reference) {
            return Some(vec![TextPart::Text(text)]);
        }
        let name = names.name(reference);
        (name != reference.to_string()).then(|| vec![TextPart::Unknown(name)])
    }

    /// The declared value behind an unknown reference to a provider's new object or data source. The steps treat it as
    /// unknown, since that is how an attachment follows a replaced object of the same name.
    fn expected(&self, reference: &Ref) -> Option<Json> {
        let mut stack = self.stack;
        let mut reference = reference.clone();
        // The declared value may be a reference itself. References have no cycles.
        loop {
            let Referent::Node(index) = self.index.find(stack, &reference.to) else { return None };
            let node = self.index.node(index);
            let step = self.last_step(index)?;
            let repeats_inputs = node.abilities.plans || node.abilities.data_source;
            if !repeats_inputs || reference.json.is_some() {
                return None;
            }
            let path = reference.path.property()?;
            match (step.after.as_ref()?.at(&path)?, node.resource.properties.at(&path)?) {
                (Planned::Plain(value @ (Json::String(_) | Json::Number(_) | Json::Bool(_))), _) => {
                    return Some(value);
                }
                (
                    Planned::Leaf(PlannedLeaf::Unknown { secret: false, .. }),
                    Expr::Leaf(ExprLeaf::Ref(next)),
                ) => {
                    stack = node.stack;
                    reference = next;
                }
                _ => return None,
            }
        }
    }

    /// The parts of a string as they may be shown; `None` if nothing may.
    fn shown_parts(
        &self,
        leaf: &InputLeaf,
        planned: &PlannedLeaf,
        path: &Path,
        names: &ReferenceNames<'_>,
    ) -> Option<Vec<TextPart>> {
        let (awaited, is_secret): (&[Ref], bool) = match planned {
            PlannedLeaf::Unknown { from, secret } => (from, *secret),
            PlannedLeaf::Secret(_) => (&[], true),
            PlannedLeaf::Kept(_) => return None,
        };
        let parts = match leaf {
            InputLeaf::Template(parts) => parts,
            InputLeaf::Formula(formula, operands) if !is_secret => {
                return self.previewed(formula, operands, awaited, names);
            }
            _ => return None,
        };
        let is_template = self.index.stack(self.stack).matching == Matching::Label;
        if is_secret && (!is_template || self.secrecy.hides_strings(path)) {
            return None;
        }
        let shown = joined(parts.iter().map(|part| self.shown_part(part, awaited, names)));
        // If no part is secret, the string is secret for another reason, such as the form that it is stored in.
        (!is_secret || shown.iter().any(|part| matches!(part, TextPart::Secret(_)))).then_some(shown)
    }

    /// One part of a string for display: its text, or the reference that gives an unknown or secret value.
    fn shown_part(&self, part: &InputPart, awaited: &[Ref], names: &ReferenceNames<'_>) -> TextPart {
        let reference: &Ref = match part {
            InputPart::Text(text) => return TextPart::Text(text.to_string()),
            InputPart::Secret { .. } => return TextPart::Secret(String::new()),
            InputPart::Ref(bound) => &bound.reference,
        };
        match (reference.visibility, self.known(reference)) {
            (Visibility::Opaque, _) | (_, RefValue::Secret(_)) => TextPart::Secret(names.name(reference)),
            (_, RefValue::Value(value)) if !awaited.contains(reference) => TextPart::Text(as_text(&value)),
            _ => match self.expected(reference) {
                Some(value) => TextPart::Text(as_text(&value)),
                None => TextPart::Unknown(names.name(reference)),
            },
        }
    }

    /// The parts of the result of a formula that has no secret; `None` if that is not a string.
    fn previewed(
        &self,
        formula: &Formula,
        parts: &[InputPart],
        awaited: &[Ref],
        names: &ReferenceNames<'_>,
    ) -> Option<Vec<TextPart>> {
        let references = parts.iter().map(|part| match part {
            InputPart::Ref(bound) => Some(&*bound.reference),
            InputPart::Text(_) | InputPart::Secret { .. } => None,
        });
        let references: Vec<&Ref> = references.collect::<Option<_>>()?;
        let operand = |reference: &&Ref| match self.known(reference).or_else(|| self.null_output(reference)) {
            _ if awaited.contains(*reference) => {
                self.expected(reference).map_or(Operand::Pending, Operand::Known)
            }
            RefValue::Value(value) => Operand::Known(value),
            RefValue::Secret(_) => Operand::Pending,
            RefValue::Unknown => Operand::Missing,
        };
        let operands: Vec<Operand> = references.iter().map(operand).collect();
        // The preview has `GAP`, a number and `GAP` for each unknown part. Splitting it at `GAP` therefore gives
        // text and numbers in turn.
        let gaps = RefCell::new(Vec::new());
        let mark = |description: &str| {
            let mut gaps = gaps.borrow_mut();
            gaps.push(TextPart::Unknown(description.to_owned()));
            format!("{GAP}{}{GAP}", gaps.len() - 1)
        };
        let name = |at: usize| references.get(at).map_or_default(|reference| names.name(reference));
        let preview = formula.preview(&operands, &name, &mark);
        let pieces = preview.as_str()?.split(GAP);
        let gaps = gaps.into_inner();
        if pieces.clone().count() != 2 * gaps.len() + 1 {
            return None;
        }
        let part = |(at, piece): (usize, &str)| match at % 2 {
            0 => Some(TextPart::Text(piece.to_owned())),
            _ => gaps.get(piece.parse::<usize>().ok()?).cloned(),
        };
        pieces.enumerate().map(part).collect::<Option<Vec<_>>>().map(joined)
    }
}

/// The one part of an unknown string that will be secret. Without it, a plan would read as if a reference were all of it.
fn whole_secret(planned: &PlannedLeaf) -> Option<Vec<TextPart>> {
    matches!(planned, PlannedLeaf::Unknown { secret: true, .. })
        .then(|| vec![TextPart::Secret(String::new())])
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
