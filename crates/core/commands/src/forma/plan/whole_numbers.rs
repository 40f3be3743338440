//! Rejects a plan that loses data because a `Number` variable is `3`, where releases up to 0.2.0 made it `3.0`.
//!
//! With the same source and the same variables, an object named `db-3.0` would otherwise be replaced by `db-3`. The server
//! sees only the evaluated forma, so it goes by the values that the plan changes, and by the variables in the history.

use super::losses::{ValueSources, destroying_steps, is_removal};
use super::stack_labels;
use crate::forma::{FormaStacks, Origin};
use formwork_core_model::{
    Action, Diagnostic, DiagnosticCode, Json, Path, Plan, ProjectId, Row, RowId, Step,
};
use formwork_deploy::describe::changes::PlanChange;
use formwork_deploy::prepare::PreparedPlan;
use formwork_deploy::shared::history::{HistorySubject, Provenance, read_entry};
use formwork_deploy::shared::steps::key_of;
use formwork_forma_model::{Forma, VariableView, stack_id};
use formwork_rules::shell_word;
use formwork_services::error::ControlError;
use formwork_store_core::{HistoryKey, Reader};
use std::collections::{BTreeMap, BTreeSet};

/// How many of a stack's latest operations are searched for one with variables.
const MAX_OPERATIONS: usize = 50;
/// The fewest differing characters that count as a digest.
const MIN_DIGEST: usize = 4;

/// A variable of the type `Number` with a whole value.
pub(in crate::forma) struct WholeNumber<'f> {
    flag: &'f str,
    value: i64,
}

impl<'f> WholeNumber<'f> {
    /// Those of a forma. `Number` is listed as `Float`, whose own values always have a point.
    pub(in crate::forma) fn all(forma: &'f Forma) -> Vec<Self> {
        let mut all = Vec::new();
        for (name, property) in forma.all_properties() {
            let variable = VariableView(property);
            if let Some(value) = variable.value().as_i64()
                && variable.is_float()
            {
                all.push(Self { flag: variable.flag().unwrap_or(name), value });
            }
        }
        all
    }

    /// The value as earlier releases formatted it, such as `3.0`.
    fn with_point(&self) -> String {
        format!("{}.0", self.value)
    }

    /// Whether it may have turned an old text into a new one. `recorded` is its value in the stack's last apply.
    fn may_explain(&self, old: &str, new: &str, recorded: Option<&Json>) -> bool {
        let with_point = self.with_point();
        let has_lost_point = old.len() > new.len() && without_points(old) == without_points(new);
        if has_lost_point && old.matches(&with_point).count() > new.matches(&with_point).count() {
            return true;
        }
        let recorded = recorded.and_then(Json::as_number).map(ToString::to_string);
        if recorded.as_ref() == Some(&with_point) {
            // It has certainly changed, and a function can hide how.
            return has_lost_point || looks_computed(old, new);
        }
        // The text may have the result of a calculation.
        has_lost_point && recorded.is_none()
    }
}

/// Searches a plan for the effects of a forma's whole numbers.
pub(super) struct NumberCheck<'a> {
    pub(super) numbers: &'a [WholeNumber<'a>],
    pub(super) stacks: &'a FormaStacks,
    pub(super) reader: &'a dyn Reader,
}

impl NumberCheck<'_> {
    /// The error for the deletes and replacements that may be caused by one of these variables. `--replace` allows one.
    pub(super) async fn losses(
        &self,
        forma: &Forma,
        prepared: &PreparedPlan,
        changes: &[PlanChange],
    ) -> Result<Option<ControlError>, ControlError> {
        let plan = &*prepared.plan;
        let mut destroying = destroying_steps(plan, changes);
        let consent = prepared.overwrite_consent.as_ref();
        let is_asked_for =
            |step: &Step| consent.is_some_and(|consent| consent.replaced.contains(&key_of(step)));
        destroying.retain(|step| !is_asked_for(step));
        if destroying.is_empty() {
            return Ok(None);
        }
        let declared: BTreeSet<_> =
            stack_labels(forma).iter().map(|label| stack_id(&plan.project, label)).collect();
        let mut recorded = BTreeMap::new();
        for stack in plan.stacks.iter().filter(|stack| declared.contains(&stack.id)) {
            recorded.insert(&stack.id, self.last_variables(&plan.project, &stack.key.name).await?);
        }
        let rows: BTreeMap<&RowId, &Row> = prepared.rows.iter().map(|row| (&row.id, row)).collect();
        let sources = ValueSources::of(plan);
        let creates = Creates::of(plan);
        let mut reported = BTreeSet::new();
        let mut errors = Vec::new();
        for step in destroying {
            let Some(variables) = recorded.get(&step.stack) else { continue };
            // Collect the old and new strings of this step and of the steps that pass values to it.
            let mut texts = Vec::new();
            for cause in sources.behind(vec![&step.row]) {
                let row = cause.row.existing().and_then(|id| rows.get(id));
                if let Some(row) = row
                    && !is_asked_for(cause)
                {
                    add_changed_texts(cause, row, &creates, &mut texts);
                }
            }
            let is_suspect = |number: &&WholeNumber<'_>| {
                texts.iter().any(|(old, new)| number.may_explain(old, new, variables.get(number.flag)))
            };
            let suspects: Vec<_> = self.numbers.iter().filter(is_suspect).collect();
            if !suspects.is_empty() && reported.insert(&step.row) {
                errors.push(loss_error(plan, step, &suspects));
            }
        }
        Ok(refusal(errors))
    }

    /// The error for a new stack whose label is that of one from the same file, apart from such a point. Its resources
    /// would be created again, empty.
    pub(super) async fn relabelled_stacks(
        &self,
        forma: &Forma,
        origin: &Origin,
        plan: &Plan,
    ) -> Result<Option<ControlError>, ControlError> {
        let mut errors = Vec::new();
        for stack in forma.stacks.iter().filter(|stack| stack.alias.is_none()) {
            if !has_digit(&stack.label)
                || self.stacks.known_stack(&plan.project, &stack.label).await?.record.is_some()
            {
                continue;
            }
            for record in origin.applied_stacks(self.reader, &plan.project).await? {
                let old = &record.doc.label;
                let suspects: Vec<_> = self
                    .numbers
                    .iter()
                    .filter(|number| number.may_explain(old, &stack.label, None))
                    .collect();
                if suspects.is_empty() {
                    continue;
                }
                let loss = format!("The stack `{}` would be created beside `{old}`", stack.label);
                let other_way = format!("To rename the stack, give it `alias = \"{old}\"`");
                let place = forma.source_map.place(&stack.path);
                errors.push(diagnostic(&loss, &suspects, &other_way).at(place));
            }
        }
        Ok(refusal(errors))
    }

    /// The variables of a stack's last operation that had any. A state edit or a destroy has none.
    async fn last_variables(
        &self,
        project: &ProjectId,
        stack: &str,
    ) -> Result<BTreeMap<String, Json>, ControlError> {
        for found in self.reader.history(&HistoryKey::of_stack(project, stack), None, MAX_OPERATIONS).await? {
            let operation = found.operation?;
            let entry = self.reader.history_of(&operation.id, &HistorySubject::About(project).key()).await?;
            let variables = entry.map(read_entry::<Provenance>).transpose()?.unwrap_or_default().variables;
            if !variables.is_empty() {
                return Ok(variables);
            }
        }
        Ok(BTreeMap::new())
    }
}

/// The creates of a plan, each with its label [without points](without_points).
struct Creates<'p>(Vec<(String, &'p Step)>);

impl<'p> Creates<'p> {
    fn of(plan: &'p Plan) -> Self {
        let creates = plan.steps.iter().filter(|step| step.action == Action::Create);
        Self(creates.map(|step| (without_points(step.label.as_str()), step)).collect())
    }

    /// The create that may stand for a removed resource, under a label or at a target with another number.
    fn successor(&self, removal: &Step) -> Option<&'p Step> {
        let label = without_points(removal.label.as_str());
        let of_type = || self.0.iter().filter(|(_, step)| step.type_name == removal.type_name);
        let found = of_type().find(|(other, _)| *other == label);
        found.or_else(|| of_type().find(|(other, _)| has_digit(other))).map(|(_, step)| *step)
    }
}

/// Adds the texts that a step changes, each with the one that takes its place.
fn add_changed_texts(step: &Step, row: &Row, creates: &Creates<'_>, texts: &mut Vec<(String, String)>) {
    let Some(object) = &row.current else { return };
    let successor = if is_removal(step) { creates.successor(step) } else { Some(step) };
    let Some(successor) = successor else { return };
    let old = serde_json::json!([row.label, object.target.name]);
    add_differences(&old, &serde_json::json!([successor.label, successor.target.name]), texts);
    if let Some(after) = &step.after {
        add_differences(&object.sent.masked(), &after.masked(), texts);
    }
}

/// Whether two texts differ as two digests do, or by a `0` whose point was replaced, as in `db-3-0`.
fn looks_computed(old: &str, new: &str) -> bool {
    // Strip the common prefix and suffix.
    let mut old = old.as_bytes();
    let mut new = new.as_bytes();
    while !old.is_empty() && old.first() == new.first() {
        old = &old[1..];
        new = &new[1..];
    }
    while !old.is_empty() && old.last() == new.last() {
        old = &old[..old.len() - 1];
        new = &new[..new.len() - 1];
    }
    if new.is_empty() {
        return old.iter().filter(|byte| byte.is_ascii_alphanumeric()).eq(b"0");
    }
    let is_digest = |part: &[u8]| part.len() >= MIN_DIGEST && part.iter().all(u8::is_ascii_hexdigit);
    old.len() == new.len() && is_digest(old) && is_digest(new)
}

fn has_digit(text: &str) -> bool {
    text.contains(|letter: char| letter.is_ascii_digit())
}

/// Adds each pair of differing strings at the same path of two values. A removed key is paired with each added
/// one.
fn add_differences(old: &Json, new: &Json, texts: &mut Vec<(String, String)>) {
    match (old, new) {
        (Json::String(old), Json::String(new)) if old != new => texts.push((old.clone(), new.clone())),
        (Json::Array(old), Json::Array(new)) => {
            old.iter().zip(new).for_each(|(old, new)| add_differences(old, new, texts));
        }
        (Json::Object(old), Json::Object(new)) => {
            for (key, value) in old {
                if let Some(other) = new.get(key) {
                    add_differences(value, other, texts);
                } else {
                    let added = new.keys().filter(|other| !old.contains_key(*other));
                    texts.extend(added.map(|other| (key.clone(), other.clone())));
                }
            }
        }
        _ => {}
    }
}

/// A text without each `.0` that ends a number.
fn without_points(text: &str) -> String {
    let is_digit = |letter: char| letter.is_ascii_digit();
    let mut parts = text.split(".0");
    let mut result = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        if !result.ends_with(is_digit) || part.starts_with(is_digit) {
            result.push_str(".0");
        }
        result.push_str(part);
    }
    result
}

/// The error for one step that loses data, with the way to make that change on purpose.
fn loss_error(plan: &Plan, step: &Step, suspects: &[&WholeNumber<'_>]) -> Diagnostic {
    let stack = plan.stacks.iter().find(|stack| stack.id == step.stack).map_or("", |stack| &*stack.key.name);
    let label = &step.label;
    let error = if is_removal(step) {
        let query = shell_word(&format!("stack:\"{stack}\" label:\"{label}\""));
        let other_way = format!("To delete it, run `formwork destroy --query {query}` first");
        diagnostic(&format!("`{label}` would be removed"), suspects, &other_way)
    } else if step.action == Action::Update {
        let other_way =
            "To make the change, first take the part with the number out of the source, and apply that";
        diagnostic(&format!("`{label}` may lose data"), suspects, other_way)
    } else {
        let other_way =
            format!("To replace it, pass `--replace {}`", shell_word(&format!("{stack}/{label}")));
        diagnostic(&format!("`{label}` would be replaced"), suspects, &other_way)
    };
    error.at_step(step)
}

/// Builds an error that names the suspect variables and says how to avoid the `loss`. `other_way` says how to
/// accept it.
fn diagnostic(loss: &str, suspects: &[&WholeNumber<'_>], other_way: &str) -> Diagnostic {
    let mut values = Vec::new();
    let mut flags = Vec::new();
    for number in suspects {
        let old = number.with_point();
        values
            .push(format!("`{}` is `{}`, which earlier releases read as `{old}`", number.flag, number.value));
        flags.push(format!("-p {}", shell_word(&format!("{}={old}", number.flag))));
    }
    let message = format!("{loss}, possibly only because the variable {}", values.join(", and "));
    let hint =
        format!("to keep it, pass `{}`, or write that in the variable's file. {other_way}", flags.join(" "));
    Diagnostic::error(DiagnosticCode::BlockedDeletion, Path::root(), message).hint(hint)
}

/// Wraps the errors in one refusal; `None` if there are none.
fn refusal(errors: Vec<Diagnostic>) -> Option<ControlError> {
    if errors.is_empty() {
        return None;
    }
    Some(ControlError::validation("Nothing was changed.").with_diagnostics(errors))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_number_explains_a_lost_point_and_a_digest_once_it_has_certainly_changed() {
        let number = WholeNumber { flag: "n", value: 3 };
        for (old, new, recorded, expected) in [
            ("db-3.0", "db-3", None, true),
            ("db-3.0.sqlite", "db-3.sqlite", Some(json!(3)), true),
            ("10.0.3.0.0/24", "10.0.3.0/24", None, true),
            ("db-6.0", "db-6", None, true),
            ("db-6.0", "db-6", Some(json!(3)), false),
            ("db-3.05", "db-35", None, false),
            ("db-2.0", "db-3", Some(json!(2.0)), false),
            ("db-3", "db-3.0", None, false),
            ("a416ea84", "4e074085", Some(json!(3.0)), true),
            ("a416ea84", "4e074085", None, false),
            ("db-3-0-a", "db-3-a", Some(json!(3.0)), true),
            ("app-v1.txt", "app-v2.txt", Some(json!(3.0)), false),
            ("orders", "sales", Some(json!(3.0)), false),
        ] {
            assert_eq!(number.may_explain(old, new, recorded.as_ref()), expected, "{old} to {new}");
        }
    }
}
