//! Saves a template's plan in a file, and adds to it the things that only the CLI knows: the template's file name, and
//! the resources of `--force`.

use super::selection::FORCED;
use crate::commands::answer::items;
use crate::error::CommandError;
use crate::ui::text::counted;
use formwork_api::{Client, Detail, stored_plans};
use formwork_client::error::FileError;
use formwork_core_model::{ErrorCode, TARGET_TYPE, sha256_hex};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::path::Path;

/// The member that distinguishes a template's plan file from a forma's. Its value is the checksum.
const MARK: &str = "formwork_template_plan";
/// The members of a target's change that have its settings.
const WITH_SETTINGS: [&str; 2] = ["diff", "properties"];

/// A template's saved plan. The server stores the plan with its secrets; the file holds only its hash and the part that
/// is displayed.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct SavedPlan {
    /// The formation's name.
    pub(super) name: String,
    /// The template's file.
    pub(super) file: String,
    pub(super) project_id: Option<String>,
    /// The flags that gave the parameters, without their values.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(super) variables: String,
    pub(super) force: bool,
    pub(super) answer: Value,
}

impl SavedPlan {
    /// Serialises the plan for its file, without the settings of targets.
    pub(super) fn to_text(&self) -> String {
        let mut content = json!(self);
        for change in target_changes(&mut content["answer"]).filter_map(Value::as_object_mut) {
            change.retain(|name, _| !WITH_SETTINGS.contains(&name.as_str()));
        }
        format!("{:#}\n", json!({ MARK: checksum(&content), "content": content }))
    }

    /// Reads the text of a plan file; `None` if it is not a template's.
    ///
    /// # Errors
    /// The file was edited or damaged.
    pub(super) fn parse(text: &str, path: &Path) -> Result<Option<Self>, CommandError> {
        if !text
            .trim_start_matches(|letter: char| letter == '{' || letter == '"' || letter.is_whitespace())
            .starts_with(MARK)
        {
            return Ok(None);
        }
        let file: Value = serde_json::from_str(text).unwrap_or_default();
        if let Ok(mut saved) = Self::deserialize(&file["content"])
            && file[MARK] == checksum(&file["content"])
        {
            if let Some(plan) = saved.answer.get_mut("plan") {
                stored_plans::complete(plan);
            }
            return Ok(Some(saved));
        }
        let problem = "the plan was edited or damaged; save a new one";
        Err(CommandError::from(FileError::invalid(path, problem.to_owned())))
    }

    /// The answer that was saved, with the settings of its targets, and the warnings and the checks of rules that the server
    /// has found since.
    pub(super) fn answer_after(&self, checked: &Value) -> Value {
        let mut answer = self.answer.clone();
        for change in target_changes(&mut answer).filter(|change| change.get("diff").is_none()) {
            let mut stored = checked["targets"].as_array().into_iter().flatten();
            let Some(stored) = stored.find(|stored| stored["logical_id"] == change["logical_id"]) else {
                continue;
            };
            for name in WITH_SETTINGS.into_iter().filter(|name| stored.get(name).is_some()) {
                change[name] = stored[name].clone();
            }
        }
        let mut found = json!({ "warnings": checked["warnings"] });
        locate_details(&mut found, "warnings", &self.file);
        for warning in items(&mut found, "warnings").map(Value::take) {
            let mut warnings: Vec<Value> = items(&mut answer["plan"], "warnings").map(Value::take).collect();
            // A new warning replaces its saved counterpart.
            warnings.retain(|saved| {
                let is_same = saved["message"] == warning["message"] && saved["path"] == warning["path"];
                // A warning about an emergency approval replaces the saved advice to submit the plan.
                !(is_same || is_about_approval(saved) && is_about_approval(&warning))
            });
            warnings.push(warning);
            answer["plan"]["warnings"] = warnings.into();
        }
        if let Some(checks) = checked.get("rule_checks") {
            answer["plan"]["rule_checks"] = checks.clone();
        }
        answer
    }

    /// The API route of the plan that the server has stored.
    pub(super) fn path(&self) -> String {
        format!("/plans/{}", Client::segment(self.answer["plan"]["plan_hash"].as_str().unwrap_or_default()))
    }
}

fn target_changes(answer: &mut Value) -> impl Iterator<Item = &mut Value> {
    items(&mut answer["plan"], "changes").filter(|change| change["resource_type"] == TARGET_TYPE)
}

fn is_about_approval(warning: &Value) -> bool {
    Detail::deserialize(warning)
        .is_ok_and(|warning| warning.precise_code() == Some(ErrorCode::NeedsApproval.as_str()))
}

fn checksum(content: &Value) -> String {
    sha256_hex(content.to_string().as_bytes())
}

/// Adds the template's file name, which the server does not know, to every source location of a plan.
pub(super) fn locate_plan(plan: &mut Value, file: &str) {
    locate_details(plan, "warnings", file);
    for meta in items(plan, "refusals").filter_map(|refusal| refusal.get_mut("meta")) {
        locate_details(meta, "details", file);
    }
    for change in items(plan, "changes") {
        locate(change.get_mut("place"), file);
        for list in ["properties", "settings", "cause"] {
            items(change, list).for_each(|item| locate(item.get_mut("place"), file));
        }
    }
}

/// Checks the logical ids of `--force=ID`. If they cover all drift, a warning says so, as the server's does for a
/// forma.
///
/// # Errors
/// An id that the plan does not have.
pub(super) fn accept_forced(answer: &mut Value, forced: &[String]) -> Result<(), CommandError> {
    let ids = |list: &Value| -> Vec<String> {
        let items = list.as_array().into_iter().flatten();
        items.filter_map(|item| item["logical_id"].as_str().map(str::to_owned)).collect()
    };
    let all = ids(&answer["plan"]["changes"]);
    let drifted = ids(&answer["drift"]);
    if let Some(unknown) = forced.iter().find(|id| !all.contains(id)) {
        return Err(CommandError::Argument(format!(
            "there is no resource `{unknown}` in the template (`--force`)"
        )));
    }
    if !drifted.is_empty() && drifted.iter().all(|id| forced.contains(id)) {
        let message = format!("This plan overwrites the drift of {}", counted(drifted.len(), "resource"));
        let mut warnings: Vec<Value> = items(&mut answer["plan"], "warnings").map(Value::take).collect();
        warnings.push(json!({ "path": FORCED, "code": "drifted", "message": message }));
        answer["plan"]["warnings"] = warnings.into();
    }
    Ok(())
}

/// Adds the template's file to the errors or warnings under a key.
pub(super) fn locate_details(parent: &mut Value, key: &str, file: &str) {
    for detail in items(parent, key) {
        items(detail, "related").for_each(|related| locate(Some(related), file));
        locate(Some(detail), file);
    }
}

/// Adds the file name to the details in an error's `meta`, and to those of its other refusals.
pub(super) fn locate_error(meta: &mut Value, file: &str) {
    locate_details(meta, "details", file);
    for other in items(meta, "other_refusals").filter_map(|refusal| refusal.get_mut("meta")) {
        locate_details(other, "details", file);
    }
}

/// Adds the file name to a source location that has a line but no file.
fn locate(place: Option<&mut Value>, file: &str) {
    if let Some(place) = place.and_then(Value::as_object_mut).filter(|place| place.contains_key("line")) {
        place.entry("file").or_insert_with(|| file.into());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_api::view::{Change, decode};
    use formwork_core_model::Diagnostic;

    #[test]
    fn the_present_warnings_replace_those_that_were_saved() {
        let warning = |message| {
            Diagnostic::warning(ErrorCode::ProtectedResource, formwork_core_model::Path::root(), message)
        };
        let sent = |warning: Diagnostic| json!(Detail::from(&warning));
        let [submit, emergency] =
            ["submit", "emergency"].map(|message| sent(warning(message).refined(ErrorCode::NeedsApproval)));
        let [old, rule] = ["old", "rule"].map(|message| sent(warning(message)));
        let saved = SavedPlan {
            name: "site".into(),
            file: "a.yaml".into(),
            project_id: None,
            variables: String::new(),
            force: false,
            answer: json!({ "plan": { "warnings": [submit, old, rule] } }),
        };
        assert_eq!(saved.answer_after(&json!({})), saved.answer);
        let answer = saved.answer_after(&json!({ "warnings": [emergency, rule] }));
        assert_eq!(answer["plan"]["warnings"], json!([old, emergency, rule]));
    }

    #[test]
    fn the_changes_in_a_file_of_an_early_release_are_completed() {
        let change = json!({ "logical_id": "A", "resource_type": "memory", "action": "delete" });
        let content = json!({ "name": "site", "file": "a.yaml", "force": false, "answer": { "plan": { "changes": [change] } } });
        let text = json!({ MARK: checksum(&content), "content": content }).to_string();
        let saved =
            SavedPlan::parse(&text, Path::new("the.plan")).expect("it is whole").expect("a template's");
        assert!(decode::<Change>(&saved.answer["plan"]["changes"][0]).expect("a change").effect.destroys);
    }

    #[test]
    fn a_plan_file_is_read_back_unless_it_was_changed() {
        let answer = json!({ "plan": { "plan_hash": "abc", "changes": [{ "shown_action": "create", "ratio": 0.1 }] } });
        let saved = SavedPlan {
            name: "site".into(),
            file: "a.yaml".into(),
            project_id: None,
            variables: String::new(),
            force: false,
            answer,
        };
        let text = saved.to_text();
        let parse = |text: &str| SavedPlan::parse(text, Path::new("the.plan"));
        assert_eq!(parse(&text.replace('\n', "\r\n")).expect("it is whole"), Some(saved));
        assert!(parse(&text.replace("site", "other")).is_err() && parse(&text[..text.len() / 2]).is_err());
        assert_eq!(parse(r#"{"formwork_plan": 1}"#).expect("it is a forma's"), None);
    }
}
