//! Finds the restrictions that a later backup has and a restored one lacks. No I/O.
//!
//! They are reported and not copied, since they may depend on approvers, providers and objects that are lost too.

use super::layout::{Record, Table};
use formwork_core_model::Json;
use formwork_store_core::RecordNames;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};

/// A restriction that a restore has removed or weakened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LostRestriction {
    /// The id of its project; empty if it has none.
    pub project: String,
    /// The name of the stack, rule or resource, or else the id of the object.
    pub name: String,
    /// The restriction, as the later backup has it.
    pub restriction: Restriction,
}

/// A setting that stops changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Restriction {
    /// A stack's requirement of approval.
    Approval(RequiredApproval),
    /// A stored rule, with its text.
    Rule(String),
    /// The flag `protect` or `retain` of a stack or a resource.
    Safeguard(&'static str),
    /// The use of the guardrail with this id.
    Guardrail(String),
    /// An object that limits agents, such as a quota, or one whose record cannot be read.
    Object {
        /// Its type.
        type_name: String,
        /// Its record.
        text: String,
    },
}

/// The settings of a requirement of approval.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct RequiredApproval {
    /// Whether the submitter may approve.
    pub allow_self: bool,
    /// The number of approvers, if there are several.
    pub approvers: Option<u32>,
    /// `place` or `objects`, if one was chosen.
    pub covers: Option<String>,
    /// Whether it leaves other guarded stacks' updates to their approvers.
    #[serde(default)]
    pub allow_own_updates: bool,
}

impl Restriction {
    /// Whether it stops all that the other one does.
    fn includes(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Approval(own), Self::Approval(other)) => {
                (other.allow_self || !own.allow_self)
                    && (other.allow_own_updates || !own.allow_own_updates)
                    && own.approvers >= other.approvers
                    && (own.covers == other.covers || own.covers.as_deref() == Some("place"))
            }
            _ => self == other,
        }
    }
}

/// The restrictions in a backup.
#[derive(Default)]
pub(super) struct Restrictions {
    /// Those in objects, by the object's id and their key in it.
    of_objects: BTreeMap<(String, String), LostRestriction>,
    /// The resources that have a safeguard, by the ids of their rows.
    of_rows: BTreeMap<String, SafeguardedRow>,
    row_ids: BTreeSet<String>,
    /// The project and the name of each stack and formation, by its id.
    stacks: BTreeMap<String, (String, String)>,
}

struct SafeguardedRow {
    stack: String,
    label: String,
    flag: &'static str,
}

impl Restrictions {
    /// Adds those of one record.
    pub(super) fn note(&mut self, table: &Table, record: &Record) {
        let text = |name: &str| table.value(record, name).as_str().unwrap_or_default();
        if table.name == "objects" {
            self.note_object(text("type"), text("id"), text("project"), text("doc"));
        } else if table.name == "rows" {
            self.row_ids.insert(text("id").to_owned());
            if let Some(flag) = safeguard_in(text("body")) {
                let row =
                    SafeguardedRow { stack: text("stack").to_owned(), label: text("label").to_owned(), flag };
                self.of_rows.insert(text("id").to_owned(), row);
            }
        }
    }

    fn note_object(&mut self, type_name: &str, id: &str, project: &str, text: &str) {
        let doc = || serde_json::from_str::<Json>(text).unwrap_or_default();
        let whole = || Restriction::Object { type_name: type_name.to_owned(), text: text.to_owned() };
        let mut add = |key: &str, name: &str, restriction: Restriction| {
            let found = LostRestriction { project: project.to_owned(), name: name.to_owned(), restriction };
            self.of_objects.insert((id.to_owned(), key.to_owned()), found);
        };
        match type_name {
            "approval_requirements" => {
                let stacks = BTreeMap::<String, RequiredApproval>::deserialize(&doc()["stacks"]);
                let Ok(stacks) = stacks else { return add("", id, whole()) };
                for (stack, required) in stacks {
                    add(&stack, &stack, Restriction::Approval(required));
                }
            }
            "plan_rules" => {
                let doc = doc();
                let Some(rules) = doc["rules"].as_object() else { return add("", id, whole()) };
                for (name, rule) in rules {
                    add(
                        name,
                        name,
                        Restriction::Rule(rule["source"].as_str().unwrap_or_default().to_owned()),
                    );
                }
            }
            "forma_stack" | "formation" => {
                let doc = doc();
                let name = RecordNames::deserialize(&doc).unwrap_or_default().stack().unwrap_or(id);
                for (key, flag) in [("Protect", "protect"), ("Retain", "retain")] {
                    if doc["safeguards"][key] == true {
                        add(flag, name, Restriction::Safeguard(flag));
                    }
                }
                self.stacks.insert(id.to_owned(), (project.to_owned(), name.to_owned()));
            }
            "project" | "agent" | "tool" => {
                let doc = doc();
                let used = &doc.get("properties").unwrap_or(&doc)["guardrail_ids"];
                for guardrail in used.as_array().into_iter().flatten().filter_map(Json::as_str) {
                    add(guardrail, id, Restriction::Guardrail(guardrail.to_owned()));
                }
            }
            "quota" | "guardrail" => add("", id, whole()),
            _ => {}
        }
    }

    /// Those of these that the restored backup lacks, or has in a weaker form.
    pub(super) fn lost_in(&self, restored: &Self) -> Vec<LostRestriction> {
        let mut lost = Vec::new();
        let mut reported = BTreeSet::new();
        for (key, later) in &self.of_objects {
            if !restored.of_objects.get(key).is_some_and(|kept| kept.restriction.includes(&later.restriction))
            {
                reported.insert((key.0.as_str(), key.1.as_str()));
                lost.push(later.clone());
            }
        }
        for (id, later) in &self.of_rows {
            let is_kept =
                restored.of_rows.get(id).is_some_and(|kept| [later.flag, "protect"].contains(&kept.flag));
            // No plan can delete an object whose row is lost too. A stack's flag stands for those of its resources.
            if is_kept
                || !restored.row_ids.contains(id)
                || reported.contains(&(later.stack.as_str(), later.flag))
            {
                continue;
            }
            let (project, stack) = self.stacks.get(&later.stack).cloned().unwrap_or_default();
            let name = format!("{stack}/{}", later.label);
            lost.push(LostRestriction { project, name, restriction: Restriction::Safeguard(later.flag) });
        }
        lost
    }
}

/// The safeguard of a row's object. A packed row cannot be parsed without its blobs, but the policy of its current
/// object precedes all properties.
fn safeguard_in(body: &str) -> Option<&'static str> {
    let (_, policy) = body.split_once(r#""deletion_policy":""#)?;
    ["protect", "retain"].into_iter().find(|flag| policy.starts_with(*flag))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn requiring(allow_self: bool, approvers: u32, covers: &str) -> Restrictions {
        let required = json!({ "allow_self": allow_self, "approvers": approvers, "covers": covers });
        let mut all = Restrictions::default();
        all.note_object(
            "approval_requirements",
            "id",
            "",
            &json!({ "stacks": { "prod": required } }).to_string(),
        );
        all
    }

    #[test]
    fn a_requirement_is_lost_if_any_of_its_settings_is_weaker() {
        let strict = requiring(false, 3, "place");
        for weak in [
            requiring(true, 3, "place"),
            requiring(false, 2, "place"),
            requiring(false, 3, "objects"),
            Restrictions::default(),
        ] {
            assert_eq!(strict.lost_in(&weak).len(), 1);
            assert_eq!(weak.lost_in(&strict), []);
        }
    }
}
