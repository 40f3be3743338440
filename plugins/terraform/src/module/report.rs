//! Converts the program's plan of a call or a root to a [report](formwork_core_model::report), with the module's own
//! addresses.

use super::call::Call;
use super::root::{PENDING, VALUE};
use super::runner::{ModulePlan, ResolvedCall, Runner, SHOW};
use super::secrecy::{Secrecy, marks_of};
use super::stored::public_texts;
use super::workspace::Workspace;
use super::{CALL, clear_text, inner_address};
use crate::failure::Failure;
use crate::json::{is_blank, numbers_and_texts};
use crate::schema::Block;
use crate::secrets::Secrets;
use crate::value::properties::Shape;
use formwork_core_model::json::edit_scalars;
use formwork_core_model::report::{conceal, for_each_value, unknown};
use formwork_core_model::reserved::{PUBLIC_TEXTS, REPORT};
use formwork_model::{Json, Path, as_text, mask};
use formwork_plugin::PropertyChange;
use formwork_secret::MIN_SECRET_BYTES;
use serde_json::{Map, json};
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

/// The members of an element of `resource_changes` that are copied. A later version may add one that has values.
const COPIED: [&str; 7] = ["mode", "type", "name", "index", "provider_name", "deposed", "action_reason"];

impl Runner {
    /// The change that carries the report of a plan. The program shows the plan once more, since most plans need no report.
    pub(super) async fn report(
        &self,
        resolved: &ResolvedCall,
        call: &Call,
        planned: &ModulePlan,
    ) -> Result<PropertyChange, Failure> {
        let root = self.root(resolved, Some((self.module(resolved, call)?, call))).await?;
        let workspace = Workspace::new(self.journal()?.directory(), &root, &planned.state, &planned.file)?;
        let mut plan = Json::Null;
        self.run_read_only(resolved, &root, &workspace, &SHOW, |document| plan = document).await?;
        let providers = self.0.providers.in_versions(&resolved.stored.providers);
        let block_of = |object: &Json| {
            let [provider, kind] =
                ["provider_name", "type"].map(|key| object[key].as_str().unwrap_or_default());
            if object["mode"] == "data" {
                providers.data_block_of(provider, kind).map(Arc::new)
            } else {
                providers.block_of(provider, kind)
            }
        };
        let is_secret_output = |name: &str| {
            [&resolved.stored.outputs, &planned.outputs]
                .iter()
                .any(|all| all.get(name).is_some_and(|found| found.is_secret))
        };
        let literals = root.module.as_ref().map(|module| clear_text::all(module, call, &planned.secrets));
        let facts = ReportInputs {
            is_root: call.workspace().is_some(),
            secrets: &planned.secrets,
            literals: literals.unwrap_or_default(),
            block_of: &block_of,
            is_secret_output: &is_secret_output,
        };
        Ok(PropertyChange::new(Path::of([REPORT]), None, Some(facts.report(&plan))))
    }
}

/// The facts about a plan's secrets that the program does not have.
struct ReportInputs<'a> {
    is_root: bool,
    secrets: &'a Secrets,
    /// The texts and numbers that the source has in the clear.
    literals: BTreeSet<String>,
    /// The schema of an element of `resource_changes`.
    block_of: &'a dyn Fn(&Json) -> Option<Arc<Block>>,
    is_secret_output: &'a dyn Fn(&str) -> bool,
}

impl ReportInputs<'_> {
    /// The report for the output of `show -json`, in the form that a call's has.
    fn report(&self, plan: &Json) -> Json {
        let mut versions = HashMap::new();
        for values in [&plan["prior_state"]["values"], &plan["planned_values"]] {
            add_schema_versions(&values["root_module"], &mut versions);
        }
        let listed = plan["resource_changes"].as_array().into_iter().flatten();
        let listed: Vec<&Json> = listed.filter(|object| object["address"] != PENDING).collect();
        let mut secrets = self.secrets.clone();
        let mut objects = Vec::new();
        let mut passed_on = Vec::new();
        for object in listed {
            let (mut reported, mut marked) = self.object(object);
            reported["schema_version"] = versions.get(&type_of(object)).copied().unwrap_or_default().into();
            secrets.add_all(marked.iter().filter_map(Json::as_str));
            // A provider repeats a value without its mark, and a number or a short text is found only as a whole. One that
            // the source has in the clear, such as a port, is no sign of a copy.
            marked.retain(|scalar| {
                scalar.as_str().is_none_or(|text| text.len() < MIN_SECRET_BYTES)
                    && !self.literals.contains(&*as_text(scalar))
            });
            mask_equal(&mut reported["change"], &marked);
            if object["type"] == "terraform_data" {
                passed_on.extend(marked);
            }
            objects.push(reported);
        }
        for object in &mut objects {
            mask_equal(&mut object["change"], &passed_on);
        }
        let configuration = &plan["configuration"];
        let mut report = json!({
            "terraform_version": plan["terraform_version"],
            "resource_changes": objects,
            "provider_config": configuration["provider_config"],
            "module": configuration["root_module"]["module_calls"]["this"]["module"],
        });
        if self.is_root {
            report["module"] = configuration["root_module"].clone();
            report["variables"] = plan["variables"].clone();
            // The search below finds no number and no short text.
            let has_whole = self.secrets.whole_texts().next().is_some();
            for variable in report["variables"].as_object_mut().into_iter().flat_map(Map::values_mut) {
                if has_whole && super::stored::contains_secret(self.secrets, &variable["value"]) {
                    variable["value"] = mask();
                }
            }
            report["output_changes"] = self.outputs(plan).into();
        }
        let redactor = secrets.redactor();
        let is_secret = |text: &str| redactor.redact(text) != text && !secrets.are_public_in(text);
        let mut public = Vec::new();
        for_each_value(&mut report, &mut |value| {
            conceal(value, &is_secret);
            public.extend(public_texts(&secrets, [&*value]));
        });
        report[PUBLIC_TEXTS] = public.into();
        report
    }

    /// An element of `resource_changes`, and the scalars in it that the configuration has marked as sensitive.
    ///
    /// A schema's marks do not count among those: a public value may well be stored in a sensitive attribute.
    fn object(&self, object: &Json) -> (Json, Vec<Json>) {
        let mut reported = Map::new();
        for key in ["address", "previous_address", "module_address"] {
            if let Some(address) = object[key].as_str().filter(|address| *address != CALL) {
                reported.insert(key.to_owned(), inner_address(address).into());
            }
        }
        reported.extend(COPIED.iter().filter_map(|key| Some(((*key).to_owned(), object.get(key)?.clone()))));
        let block = (self.block_of)(object);
        let shape = block.as_deref().map_or(Shape::Plain, Shape::Object);
        let mut marked = Vec::new();
        let mut change = masked_change(&object["change"], shape, &mut marked);
        self.mask_as_planned(object, block.as_deref(), &mut change);
        reported.insert("change".to_owned(), change);
        (reported.into(), marked)
    }

    /// Masks the parts of an object's change that the shown plan hides.
    fn mask_as_planned(&self, object: &Json, block: Option<&Block>, masked: &mut Json) {
        let change = &object["change"];
        for name in super::changes::keys([&change["before"], &change["after"]]) {
            let secrecy = Secrecy { secrets: self.secrets, block, name, marks: marks_of(object, name) };
            let found = secrecy.redact([&change["before"][name], &change["after"][name]]);
            for (side, marks) in ["before", "after"].into_iter().zip(&found) {
                if let Some(value) = masked[side].get_mut(name) {
                    mask_marked(value, marks);
                }
            }
        }
    }

    fn outputs(&self, plan: &Json) -> Map<String, Json> {
        let mut outputs = Map::new();
        for (name, change) in plan["output_changes"].as_object().into_iter().flatten() {
            let Some(name) = name.strip_prefix(VALUE) else { continue };
            let shape = if (self.is_secret_output)(name) { Shape::Secret } else { Shape::Plain };
            outputs.insert(name.to_owned(), masked_change(change, shape, &mut Vec::new()));
        }
        outputs
    }
}

fn type_of(object: &Json) -> [&str; 3] {
    ["provider_name", "mode", "type"].map(|key| object[key].as_str().unwrap_or_default())
}

fn add_schema_versions<'p>(module: &'p Json, versions: &mut HashMap<[&'p str; 3], u64>) {
    for object in module["resources"].as_array().into_iter().flatten() {
        versions.insert(type_of(object), object["schema_version"].as_u64().unwrap_or_default());
    }
    for child in module["child_modules"].as_array().into_iter().flatten() {
        add_schema_versions(child, versions);
    }
}

/// A change with placeholders in its values. A mark counts for both sides, since a value may become sensitive or cease to be.
fn masked_change(change: &Json, shape: Shape<'_>, marked: &mut Vec<Json>) -> Json {
    let marks = [&change["before_sensitive"], &change["after_sensitive"]];
    let before = Part { value: &change["before"], unknown: &Json::Null, marks };
    let after = Part { value: &change["after"], unknown: &change["after_unknown"], marks };
    let mut masked = json!({
        "actions": change["actions"],
        "before": before.masked(shape, marked),
        "after": after.masked(shape, marked),
    });
    for key in ["replace_paths", "importing"] {
        if let Some(value) = change.get(key) {
            masked[key] = value.clone();
        }
    }
    masked
}

/// A part of a value, with the program's marks for it.
#[derive(Clone, Copy)]
struct Part<'p> {
    value: &'p Json,
    unknown: &'p Json,
    marks: [&'p Json; 2],
}

impl Part<'_> {
    fn below<I: serde_json::value::Index + Copy>(self, index: I) -> Self {
        Self {
            value: &self.value[index],
            unknown: &self.unknown[index],
            marks: self.marks.map(|marks| &marks[index]),
        }
    }

    /// The value with placeholders. Adds the scalars that only the configuration makes sensitive to `marked`.
    fn masked(self, shape: Shape<'_>, marked: &mut Vec<Json>) -> Json {
        let is_by_schema = matches!(shape, Shape::Secret);
        let is_secret = is_by_schema || self.marks.iter().any(|marks| **marks == true);
        if *self.unknown == true {
            return unknown(is_secret);
        }
        if is_secret && !is_blank(self.value) {
            if !is_by_schema {
                marked.extend(
                    numbers_and_texts(self.value).into_iter().filter(|scalar| !is_blank(scalar)).cloned(),
                );
            }
            return mask();
        }
        match self.value {
            Json::Array(items) => {
                (0..items.len()).map(|index| self.below(index).masked(shape.element(), marked)).collect()
            }
            // The unknown keys of a sensitive map are secret too.
            Json::Object(_) if is_secret && super::changes::has_any_mark(self.unknown) => unknown(true),
            Json::Object(_) => super::changes::keys([self.value, self.unknown])
                .into_iter()
                .map(|key| (key, self.below(key).masked(shape.member(key), marked)))
                .collect(),
            other => other.clone(),
        }
    }
}

/// Masks the parts of a value that have a mark.
fn mask_marked(value: &mut Json, marks: &Json) {
    match value {
        _ if *marks == true => *value = mask(),
        Json::Array(items) => {
            for (at, item) in items.iter_mut().enumerate() {
                mask_marked(item, &marks[at]);
            }
        }
        Json::Object(members) => {
            for (key, member) in members {
                mask_marked(member, &marks[key]);
            }
        }
        _ => {}
    }
}

/// Masks the scalars of a change that equal one of these secrets.
fn mask_equal(change: &mut Json, secrets: &[Json]) {
    if secrets.is_empty() {
        return;
    }
    for side in ["before", "after"] {
        edit_scalars(&mut change[side], &|scalar| {
            if secrets.contains(scalar) {
                *scalar = mask();
            }
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The `change` of each object in the report of a plan.
    fn reported(changes: &[(&str, Json)]) -> Vec<Json> {
        let object = |(kind, change): &(&str, Json)| json!({ "address": format!("{CALL}.{kind}.a"), "type": kind, "change": change });
        let plan = json!({ "resource_changes": changes.iter().map(object).collect::<Json>() });
        let mut secrets = Secrets::default();
        secrets.add("stored-token");
        secrets.add("ada");
        secrets.set_public(vec!["0.0.0.0/0".to_owned()]);
        let facts = ReportInputs {
            is_root: true,
            secrets: &secrets,
            literals: ["22", "tcp", "ada", "0.0.0.0/0"].map(str::to_owned).into(),
            block_of: &|_| None,
            is_secret_output: &|_| false,
        };
        let report = facts.report(&plan);
        report["resource_changes"]
            .as_array()
            .into_iter()
            .flatten()
            .map(|object| object["change"].clone())
            .collect()
    }

    #[test]
    fn a_value_that_becomes_sensitive_is_masked_before_too_and_its_neighbours_stay() {
        let change = json!({
            "before": { "tags": { "pin": "old", "team": "web" } },
            "after": { "tags": { "pin": "new", "team": "web" } },
            "after_unknown": { "id": true },
            "after_sensitive": { "tags": { "pin": true } },
        });
        let found = reported(&[("a_b", change)]);
        let tags = json!({ "pin": mask(), "team": "web" });
        assert_eq!(found[0]["before"], json!({ "tags": tags }));
        assert_eq!(found[0]["after"], json!({ "id": unknown(false), "tags": tags }));
    }

    #[test]
    fn a_value_that_the_source_has_in_the_clear_is_not_taken_for_a_copy() {
        let rule = json!({ "port": 22, "protocol": "tcp", "from": "0.0.0.0/0" });
        let change = json!({
            "after": { "input": [rule, "123"], "open": rule, "copy": "123" },
            "after_sensitive": { "input": true },
        });
        let found = reported(&[("terraform_data", change), ("a_b", json!({ "after": rule }))]);
        assert_eq!(found[0]["after"], json!({ "input": mask(), "open": rule, "copy": mask() }));
        assert_eq!(found[1]["after"], rule);
    }

    #[test]
    fn a_short_secret_beside_another_is_masked_as_in_the_plan() {
        let change = json!({ "after": { "login": ["ada", "stored-token"], "name": "ada" } });
        assert_eq!(
            reported(&[("a_b", change)])[0]["after"],
            json!({ "login": [mask(), mask()], "name": "ada" })
        );
    }

    #[test]
    fn copies_that_have_lost_their_mark_are_masked() {
        let marked =
            json!({ "after": { "input": [4711, "hunter22"] }, "after_sensitive": { "input": true } });
        let copies = json!({ "after": { "pin": 4711, "url": "db://u:hunter22@h", "old": "c3RvcmVkLXRva2Vu", "port": 80 } });
        let found = reported(&[("a_b", copies), ("terraform_data", marked)]);
        assert_eq!(found[0]["after"], json!({ "pin": mask(), "url": mask(), "old": mask(), "port": 80 }));
    }
}
