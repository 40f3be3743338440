//! Converts the output of `show -json` into changes without secrets. Nothing here does I/O.

use crate::drift::Drift;
use crate::masking::{self, is_alike, keys, marked, marks_at, repeating};
use crate::root::Root;
use crate::secret_flow::{Flow, Paths, below, parts_at};
use crate::{Failure, invalid};
use formwork_api::{PropertyChange, ShownAction, SourcePlace};
use formwork_rules::ObjectAddress;
use formwork_secret::{Redactor, Secret, for_each_text};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// The type of the changes of outputs, and the start of their addresses.
pub(crate) const OUTPUT: &str = "output";

/// The plan of one root. The members that a plan file has contain no secret.
#[derive(Default, Serialize, Deserialize)]
pub struct RootPlan {
    /// The root's path in the repository.
    pub name: String,
    /// The changes of its objects and outputs.
    pub changes: Vec<Change>,
    /// The type of each other object, by its address.
    pub unchanged: BTreeMap<String, String>,
    /// The objects that differ from its state.
    pub drift: Vec<Drift>,
    /// The addresses of the [edited](crate::drift::edited) objects.
    #[serde(skip)]
    pub(crate) edited: BTreeSet<String>,
    /// The program's warnings, and those of Formwork.
    #[serde(skip)]
    pub warnings: Vec<String>,
    /// The problems of the reads that only the plan has revealed.
    #[serde(skip)]
    pub unresolved: Vec<String>,
    /// The addresses that keep drifted objects out of the plan: as `-exclude`, or else as `-target`.
    pub(crate) limits: Vec<String>,
    /// In a plan file, the digest of the root's code.
    pub(crate) digest: String,
    /// The outputs after the apply, as a state has them; `None` for one that is not known yet.
    #[serde(skip)]
    pub(crate) outputs: BTreeMap<String, Option<Secret<String>>>,
    /// The secret strings in its outputs before the apply. Its code may no longer have those.
    #[serde(skip)]
    pub(crate) old_secrets: Vec<Secret<String>>,
}

/// The change of an object or an output.
#[derive(Serialize, Deserialize)]
pub struct Change {
    /// Its address in the root.
    pub address: String,
    /// Its type.
    pub type_name: String,
    /// The action on it.
    pub action: ShownAction,
    /// Its earlier address.
    pub moved_from: Option<String>,
    /// The id of the existing object, unless that may tell a secret.
    pub id: Option<String>,
    /// Whether it is replaced because its creation has failed.
    pub is_tainted: bool,
    /// The attributes that differ. An output has only `value`.
    pub properties: Vec<PropertyChange>,
    /// Its block.
    pub place: Option<SourcePlace>,
    /// In a plan file, the digest of the members above and of `exact`.
    pub(crate) digest: String,
    /// All that it does, with its secrets.
    #[serde(skip)]
    pub(crate) exact: Option<Secret<String>>,
    #[serde(skip)]
    pub(crate) has_secret: bool,
}

impl Change {
    /// The name of the output that it changes.
    pub fn output(&self) -> Option<&str> {
        self.address.strip_prefix("output.").filter(|_| self.type_name == OUTPUT)
    }
}

/// The elements of an array; none for any other value.
pub(crate) fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

/// The objects, outputs and invoked actions of a plan by their addresses, all in the form of its `resource_changes`.
pub(crate) fn entries(plan: &mut Value) -> BTreeMap<String, Value> {
    let objects = plan["resource_changes"].as_array_mut().map_or_default(std::mem::take);
    let mut all: Vec<Value> = objects.into_iter().filter(|entry| entry["mode"] == "managed").collect();
    for (name, change) in plan["output_changes"].as_object().into_iter().flatten() {
        let sides = ["before", "after", "after_unknown", "before_sensitive", "after_sensitive"];
        let mut wrapped: Value =
            sides.into_iter().map(|side| (side, json!({ "value": change[side] }))).collect();
        wrapped["actions"] = change["actions"].clone();
        all.push(json!({ "address": format!("{OUTPUT}.{name}"), "type": OUTPUT, "change": wrapped }));
    }
    for (at, action) in items(&plan["action_invocations"]).enumerate() {
        let change = json!({
            "actions": ["invoke"], "after": action["config_values"], "after_unknown": action["config_unknown"],
            "after_sensitive": action["config_sensitive"],
        });
        let address = format!("{} #{}", action["address"].as_str().unwrap_or_default(), at + 1);
        all.push(json!({ "address": address, "type": action["type"], "change": change }));
    }
    all.into_iter().map(|entry| (address_of(&entry), entry)).collect()
}

pub(crate) fn address_of(entry: &Value) -> String {
    let address = entry["address"].as_str().unwrap_or_default();
    entry["deposed"].as_str().map_or_else(|| address.to_owned(), |key| format!("{address} (deposed {key})"))
}

/// The key of the module at an address: the names of the calls that lead to it.
pub(crate) fn module_key(address: &str) -> String {
    let calls = ObjectAddress::parse(address).unwrap_or_default().modules;
    calls.into_iter().map(|call| call.name).collect::<Vec<_>>().join(".")
}

/// The outputs that a root's state has after the apply of a plan.
pub(crate) fn planned_outputs(plan: &Value) -> BTreeMap<String, Option<Secret<String>>> {
    // A limited plan leaves some outputs as they are.
    let [kept, planned] = [&plan["prior_state"]["values"]["outputs"], &plan["planned_values"]["outputs"]];
    let mut outputs = BTreeMap::new();
    for name in keys([kept, planned]) {
        let (output, change) = (planned.get(name).unwrap_or(&kept[name]), &plan["output_changes"][name]);
        if !marked(&change["after_unknown"]).is_empty() {
            outputs.insert(name.to_owned(), None);
        } else if !output["value"].is_null() && (change.is_null() || !change["after"].is_null()) {
            outputs.insert(name.to_owned(), Some(Secret::new(output.to_string())));
        }
    }
    outputs
}

/// Knows the secrets of one plan of a root.
pub(crate) struct Reader<'a> {
    pub(crate) root: &'a Root,
    pub(crate) flow: Flow,
    pub(crate) secrets: Redactor,
}

impl Reader<'_> {
    /// The parts of an object that the program or the code marks as secret, before or after its change.
    pub(crate) fn marked_parts(&self, entry: &Value) -> Paths {
        let address = ObjectAddress::parse(&address_of(entry)).and_then(|address| address.resource);
        let key = module_key(entry["module_address"].as_str().unwrap_or_default());
        let mut parts = address.map_or_default(|own| self.flow.of_object(&key, &own.name, own.key.is_some()));
        if entry["type"] == OUTPUT {
            parts = below("value", parts);
        }
        parts.extend(
            ["before_sensitive", "after_sensitive"].iter().flat_map(|side| marked(&entry["change"][side])),
        );
        if entry["type"] == "terraform_data" {
            parts.extend(below("output", parts_at(&parts, &[Some("input".into())])));
        }
        parts
    }

    /// The same, with the parts that repeat a secret. A secret on one side hides the other, which may be its old value.
    pub(crate) fn secret_parts(&self, entry: &Value) -> Paths {
        let mut parts = self.marked_parts(entry);
        parts.extend(
            ["before", "after"].iter().flat_map(|side| repeating(&entry["change"][side], &self.secrets)),
        );
        parts
    }

    /// The secret strings in a root's outputs before the apply, also those that it only passes on.
    pub(crate) fn old_secrets(&self, entries: &BTreeMap<String, Value>) -> Vec<Secret<String>> {
        let mut texts = Vec::new();
        for entry in entries.values().filter(|entry| entry["type"] == OUTPUT) {
            for part in masking::secret_values(&entry["change"]["before"], &self.secret_parts(entry)) {
                for_each_text(part, &mut |text| texts.push(Secret::new(text.to_owned())));
            }
        }
        texts
    }

    /// The id of an existing object. That of one with secrets may be their checksum, and a random value is its own id.
    pub(crate) fn id(entry: &Value, secret: &Paths) -> Option<String> {
        let is_public = secret.is_empty() && !entry["type"].as_str()?.starts_with("random_");
        entry["change"]["before"]["id"].as_str().filter(|_| is_public).map(str::to_owned)
    }

    pub(crate) fn place(&self, entry: &Value) -> Option<SourcePlace> {
        let key = module_key(entry["module_address"].as_str().unwrap_or_default());
        self.root.place(&key, entry["type"].as_str()?, entry["name"].as_str()?)
    }

    /// The change of one entry; `None` if nothing happens to it.
    pub(crate) fn change(&self, entry: &Value) -> Result<Option<Change>, Failure> {
        let Some(action) = action_of(entry)? else { return Ok(None) };
        let change = &entry["change"];
        let secret = self.secret_parts(entry);
        let mut exact = Map::new();
        let mut properties = Vec::new();
        let sets_values =
            !matches!(action, ShownAction::Delete | ShownAction::Forget) || entry["type"] == OUTPUT;
        for name in keys([&change["before"], &change["after"], &change["after_unknown"]])
            .into_iter()
            .filter(|_| sets_values)
        {
            let unknown = marks_at(&change["after_unknown"], name);
            let forces = items(&change["replace_paths"]).any(|steps| steps[0] == name);
            // The old value of a computed attribute may change at each read, or be the checksum of a secret.
            let is_computed = *unknown == true && !forces;
            let (before, after) = (&change["before"][name], &change["after"][name]);
            let is_known = marked(unknown).is_empty();
            if !is_known || before != after {
                exact.insert(name.to_owned(), json!([(!is_computed).then_some(before), after, unknown]));
            }
            if is_known && is_alike(before, after) && entry["type"] != OUTPUT
                || is_computed && action == ShownAction::Replace
            {
                continue;
            }
            let mut parts = parts_at(&secret, &[Some(name.to_owned())]);
            parts.extend((is_computed && !secret.is_empty()).then(Vec::new));
            let mut seen = Vec::new();
            let mut property = PropertyChange::plain(name, None, None);
            property.before =
                Some(masking::shown(before, &parts, &Value::Null, &mut seen)).filter(|own| !own.is_null());
            property.after =
                Some(masking::shown(after, &parts, unknown, &mut seen)).filter(|own| !own.is_null());
            property.forces_replacement.extend(forces.then(|| name.to_owned()));
            properties.push(property);
        }
        let raw_address = address_of(entry);
        let address = self.secrets.redact(&raw_address).into_owned();
        let identity =
            json!([raw_address, entry["previous_address"], change["before"]["id"], change["importing"]]);
        Ok(Some(Change {
            has_secret: address != raw_address
                || !secret.is_empty()
                || change["before"]["id"].as_str() != Self::id(entry, &secret).as_deref(),
            exact: Some(Secret::new(json!([change["actions"], identity, exact]).to_string())),
            type_name: entry["type"].as_str().unwrap_or_default().to_owned(),
            moved_from: entry["previous_address"].as_str().map(|old| self.secrets.redact(old).into_owned()),
            id: Self::id(entry, &secret),
            is_tainted: entry["action_reason"] == "replace_because_tainted",
            place: self.place(entry),
            digest: String::new(),
            address,
            action,
            properties,
        }))
    }
}

fn action_of(entry: &Value) -> Result<Option<ShownAction>, Failure> {
    let actions: Vec<&str> = items(&entry["change"]["actions"]).filter_map(Value::as_str).collect();
    let is_import = !entry["change"]["importing"].is_null();
    Ok(Some(match actions[..] {
        ["no-op"] if is_import => ShownAction::Adopt,
        ["no-op"] if entry["previous_address"].is_string() => ShownAction::Move,
        ["no-op"] => return Ok(None),
        ["update"] if is_import => ShownAction::Overwrite,
        [action @ ("create" | "update" | "delete" | "forget" | "invoke")] => action.into(),
        ["delete" | "forget", "create"] | ["create", "delete" | "forget"] => ShownAction::Replace,
        _ => {
            let actions = actions.join(", ");
            return Err(invalid(format!(
                "the program plans `{actions}`, which this version of Formwork does not know"
            )));
        }
    }))
}
