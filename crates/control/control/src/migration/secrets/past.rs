//! Conceals the copies of secrets in plans, journals, history entries, messages and the outcomes of calls.
//!
//! They get the form that they have in today's records, so the history, blame and rollbacks treat them like any other secret.

use super::ClearSecrets;
use super::shapes::{find_paths, find_strings};
use formwork_core_model::{
    InputLeaf, Json, Object, OpenIntent, Patch, Path, Planned, PlannedLeaf, Row, Step, Stored, StoredLeaf,
    mask,
};
use serde_json::{from_value, json};

/// The places of the texts in a record that may quote a value.
const MESSAGES: [&str; 4] =
    ["/failure/message", "/note", "/entry/failure/message", "/entry/outcome/failure/message"];

/// A shorter value may occur in a message by chance.
const SHORTEST_QUOTE: usize = 6;

/// The platform's types that have credentials.
const WITH_CREDENTIALS: [&str; 4] = ["agent", "ai_provider", "tool", "webhook"];

impl ClearSecrets {
    pub(super) fn conceal_plan(&mut self, plan: &mut Json) -> bool {
        let mut has_changed = false;
        for stored in plan.get_mut("steps").and_then(Json::as_array_mut).into_iter().flatten() {
            let Ok(mut step) = from_value::<Step>(stored.clone()) else { continue };
            if self.conceal_step(&mut step) {
                *stored = json!(step);
                has_changed = true;
            }
        }
        has_changed
    }

    fn conceal_step(&mut self, step: &mut Step) -> bool {
        let sides = step.before.iter().map(Stored::masked).chain(step.after.iter().map(Planned::masked));
        let paths: Vec<Path> = sides.flat_map(|side| self.find_paths(&step.type_name, &side)).collect();
        let mut has_changed = self.conceal_change(step.before.as_mut(), step.after.as_mut(), &paths);
        if let Some(inputs) = &mut step.inputs {
            has_changed |= self.conceal_at(inputs, &paths, InputLeaf::Kept);
        }
        let Patch::Final(patch) = &mut step.patch else { return has_changed };
        for change in patch {
            let rests = paths.iter().filter_map(|path| path.segments().strip_prefix(change.path.segments()));
            let below: Vec<Path> = rests.map(|rest| rest.iter().cloned().collect()).collect();
            has_changed |= self.conceal_change(change.before.as_mut(), change.after.as_mut(), &below);
        }
        has_changed
    }

    fn conceal_change(
        &mut self,
        before: Option<&mut Stored>,
        after: Option<&mut Planned>,
        paths: &[Path],
    ) -> bool {
        let in_before = before.is_some_and(|before| self.conceal_at(before, paths, StoredLeaf::Digest));
        let in_after = after.is_some_and(|after| self.conceal_at(after, paths, PlannedLeaf::Secret));
        in_before || in_after
    }

    pub(super) fn conceal_journal_entry(&mut self, entry: &mut Json) -> bool {
        let mut has_changed = self.redact_messages(entry);
        if let Some(stored) = entry.pointer_mut("/entry/intent")
            && let Ok(mut intent) = from_value::<OpenIntent>(stored.clone())
            && self.conceal_intent(&mut intent)
        {
            *stored = json!(intent);
            has_changed = true;
        }
        if let Some(stored) = entry.pointer_mut("/entry/outcome/object")
            && let Ok(mut object) = from_value::<Object>(stored.clone())
            && self.conceal_object(&mut object)
        {
            *stored = json!(object);
            has_changed = true;
        }
        has_changed
    }

    /// Conceals the earlier rows of a stack, the earlier values of a property, or the variables of an operation.
    pub(super) fn conceal_history_entry(&mut self, entry: &mut Json) -> bool {
        let mut has_changed = false;
        for stored in entry.get_mut("rows").and_then(Json::as_array_mut).into_iter().flatten() {
            let Ok(mut row) = from_value::<Row>(stored.clone()) else { continue };
            if self.conceal_objects(&mut row) {
                *stored = json!(row);
                has_changed = true;
            }
        }
        for member in ["before", "live"] {
            let Some(stored) = entry.get_mut(member) else { continue };
            let Ok(mut value) = from_value::<Stored>(stored.clone()) else { continue };
            let paths = self.find_copies(&value.masked());
            if self.conceal_at(&mut value, &paths, StoredLeaf::Digest) {
                *stored = json!(value);
                has_changed = true;
            }
        }
        if let Some(variables) = entry.get_mut("variables") {
            let paths = self.find_copies(variables);
            has_changed |= mask_at(variables, &paths);
        }
        has_changed
    }

    /// The paths of the strings that were concealed elsewhere.
    fn find_copies(&self, value: &Json) -> Vec<Path> {
        find_strings(value, &Path::root(), &|_, text| self.plaintexts.contains(text))
    }

    pub(super) fn redact_messages(&self, record: &mut Json) -> bool {
        let mut has_changed = false;
        for pointer in MESSAGES {
            if let Some(Json::String(message)) = record.pointer_mut(pointer) {
                has_changed |= self.redact(message);
            }
        }
        has_changed
    }

    pub(super) fn redact(&self, message: &mut String) -> bool {
        let mut has_changed = false;
        for plaintext in &self.plaintexts {
            if plaintext.len() >= SHORTEST_QUOTE && message.contains(plaintext.as_str()) {
                *message = message.replace(plaintext.as_str(), "(secret)");
                has_changed = true;
            }
        }
        has_changed
    }
}

/// Masks the credentials in the platform's answer to a deploy's call or to a REST request. Neither names its type.
pub(super) fn conceal_outcome(outcome: &mut Json) -> bool {
    let pointer = if outcome.get("native_id").is_some() { "/properties" } else { "" };
    let Some(properties) = outcome.pointer_mut(pointer) else { return false };
    let paths: Vec<Path> =
        WITH_CREDENTIALS.into_iter().flat_map(|name| find_paths(&name.into(), None, properties)).collect();
    mask_at(properties, &paths)
}

/// Masks the string at each path.
fn mask_at(value: &mut Json, paths: &[Path]) -> bool {
    let mut has_changed = false;
    for path in paths {
        if let Some(secret) = path.get_mut(value).filter(|found| found.is_string()) {
            *secret = mask();
            has_changed = true;
        }
    }
    has_changed
}

#[cfg(test)]
mod tests {
    use super::super::tests::{URL, clear_secrets, row_with};
    use super::*;
    use formwork_core_model::TargetRev;

    fn webhook(url: &str) -> Json {
        json!({ "name": "chat", "url": url, "format": "slack" })
    }

    #[test]
    fn a_plan_loses_a_credential_that_no_row_has_any_longer() {
        let change = json!({ "path": Path::of(["url"]), "before": { "p": URL }, "after": { "p": "https://new.invalid/b" } });
        let after = json!({ "p": webhook("https://new.invalid/b") });
        let step = json!({
            "id": 0, "row": { "new": 0 }, "stack": "s", "label": "Chat", "type_name": "webhook",
            "action": { "do": "update" }, "target": TargetRev::default(), "cause": [],
            "before": { "p": webhook(URL) }, "after": after, "inputs": after, "patch": { "final": [change] },
        });
        let mut plan = json!({ "steps": [step] });
        assert!(clear_secrets().conceal_plan(&mut plan));
        assert!(!plan.to_string().contains(".invalid"), "{plan}");
        let step: Step = from_value(plan["steps"][0].clone()).expect("a step");
        assert_eq!(
            step.after.expect("planned").masked(),
            json!({ "name": "chat", "url": mask(), "format": "slack" })
        );
    }

    #[test]
    fn the_history_and_messages_lose_the_credential_of_an_earlier_row() {
        let mut secrets = clear_secrets();
        let row = row_with("webhook", &Stored::Plain(webhook(URL)), &Stored::empty_object());
        let entries = [
            json!({ "rows": [row] }),
            json!({ "step": 0, "before": { "p": URL } }),
            json!({ "variables": { "Url": URL } }),
        ];
        for mut entry in entries {
            assert!(secrets.conceal_history_entry(&mut entry));
            assert!(!entry.to_string().contains(URL), "{entry}");
        }
        assert!(!secrets.conceal_history_entry(&mut json!({ "step": 0, "before": { "p": "chat" } })));

        let mut event = json!({ "failure": { "message": format!("`{URL}` is not valid") } });
        assert!(secrets.redact_messages(&mut event));
        assert_eq!(event["failure"]["message"], "`(secret)` is not valid");
    }
}
