//! Finds the changes outside Formwork that a root's plan would undo. Nothing here does I/O.

use crate::changes::{OUTPUT, Reader, address_of, items};
use crate::masking::{is_alike, keys, marks_at};
use crate::secret_flow::parts_at;
use formwork_api::SourcePlace;
use formwork_core_model::mask;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// An object that differs from its state.
#[derive(Serialize, Deserialize)]
pub struct Drift {
    /// Its address in the root.
    pub address: String,
    /// Its type.
    pub type_name: String,
    /// Its id, unless that may tell a secret.
    pub id: Option<String>,
    /// Its block.
    pub place: Option<SourcePlace>,
    /// Whether it no longer exists, and the plan creates it.
    pub is_gone: bool,
    /// The values that the plan changes again, each with its `path`, and what it `was` and `is`.
    pub undone: Vec<Value>,
    /// The other values, which the code does not set or already has.
    #[serde(skip)]
    pub others: Vec<Value>,
    /// Whether the user allows the plan to undo it.
    pub is_forced: bool,
}

impl Drift {
    /// Whether the plan undoes a change of it.
    pub fn is_undone(&self) -> bool {
        self.is_gone || !self.undone.is_empty()
    }

    /// Whether that stops an apply.
    pub fn stops(&self) -> bool {
        self.is_undone() && !self.is_forced
    }
}

/// The drift of a plan whose `entries` were taken from it. `top` is the top of the repository.
pub(crate) fn find(
    plan: &Value,
    entries: &BTreeMap<String, Value>,
    reader: &Reader<'_>,
    top: &Path,
) -> Vec<Drift> {
    let mut found = Vec::new();
    for drifted in items(&plan["resource_drift"]) {
        let address = address_of(drifted);
        let Some(entry) = entries.get(&address).filter(|entry| entry["change"]["after"].is_object()) else {
            continue;
        };
        let (was, is) = (&drifted["change"]["before"], &drifted["change"]["after"]);
        if is.is_null() && is_unwritten_file(drifted, &reader.root.directory, top) {
            continue;
        }
        let secret = &reader.secret_parts(drifted) | &reader.secret_parts(entry);
        let described = |path: &Vec<String>| {
            let steps: Vec<_> = path.iter().cloned().map(Some).collect();
            // A computed value may be the checksum of a secret.
            let is_hidden =
                !parts_at(&secret, &steps).is_empty() || !secret.is_empty() && !sets_anew(entry, is, path);
            let [was, is] = [was, is].map(|side| if is_hidden { mask() } else { at(side, path).clone() });
            json!({ "path": format!("/{}", reader.secrets.redact(&path.join("/"))), "was": was, "is": is })
        };
        let changed = if is.is_null() { Vec::new() } else { differences(was, is, &[]) };
        let (undone, others): (Vec<_>, Vec<_>) =
            changed.into_iter().partition(|path| sets_anew(entry, is, path));
        found.push(Drift {
            address: reader.secrets.redact(&address).into_owned(),
            type_name: drifted["type"].as_str().unwrap_or_default().to_owned(),
            id: Reader::id(drifted, &secret),
            place: reader.place(drifted),
            is_gone: is.is_null(),
            undone: undone.iter().map(described).collect(),
            others: others.iter().map(described).collect(),
            is_forced: false,
        });
    }
    found
}

/// The addresses of the objects whose changes do more than undo drift, or follow a value that is not known yet.
pub(crate) fn edited(plan: &Value, entries: &BTreeMap<String, Value>) -> BTreeSet<String> {
    let applied: BTreeMap<String, &Value> = items(&plan["resource_drift"])
        .map(|drifted| (address_of(drifted), &drifted["change"]["before"]))
        .collect();
    let mut edited = BTreeSet::new();
    for (address, entry) in entries {
        let change = &entry["change"];
        // An action only follows the change of an object.
        if entry["type"] == OUTPUT || change["actions"][0] == "invoke" {
            continue;
        }
        let is = &change["before"];
        let was = applied.get(address).copied().unwrap_or(is);
        let is_new = was.is_null() || entry["previous_address"].is_string() || !change["importing"].is_null();
        let (planned, unknown) = (&change["after"], &change["after_unknown"]);
        let is_edit = |path: &Vec<String>| {
            !may_equal(at(planned, path), at(unknown, path), at(was, path)) && sets_anew(entry, is, path)
        };
        if is_new || differences(was, planned, &[]).iter().any(is_edit) {
            edited.insert(address.clone());
        }
    }
    edited
}

/// Whether a planned value equals another in all but its `unknown` parts.
fn may_equal(planned: &Value, unknown: &Value, other: &Value) -> bool {
    match (planned, other) {
        _ if *unknown == true => true,
        (Value::Array(items), Value::Array(others)) if items.len() == others.len() => {
            (0..items.len()).all(|index| may_equal(&items[index], &unknown[index], &others[index]))
        }
        (Value::Object(_), Value::Object(_)) => {
            keys([planned, other]).into_iter().all(|key| may_equal(&planned[key], &unknown[key], &other[key]))
        }
        _ => is_alike(planned, other),
    }
}

/// Whether the entry of an object gives a path a known value that differs from the `live` one.
fn sets_anew(entry: &Value, live: &Value, path: &[String]) -> bool {
    let change = &entry["change"];
    *at(&change["after_unknown"], path) != true && !is_alike(at(&change["after"], path), at(live, path))
}

/// Whether an object is a file in the repository that is missing, as it is in every new clone.
fn is_unwritten_file(drifted: &Value, directory: &Path, top: &Path) -> bool {
    let file = drifted["change"]["before"]["filename"]
        .as_str()
        .map(|name| formwork_hcl::lexical(&directory.join(name)));
    ["local_file", "local_sensitive_file"].iter().any(|kind| drifted["type"] == *kind)
        && file.is_some_and(|file| file.starts_with(top) && !file.exists())
}

/// The paths at which two values differ. A list is one value, unless it has one block.
fn differences(old: &Value, new: &Value, path: &[String]) -> Vec<Vec<String>> {
    let is_block = |value: &Value| value[0].is_object() && value[1].is_null();
    let names = match (old, new) {
        _ if is_alike(old, new) => return Vec::new(),
        (Value::Object(_), Value::Object(_)) => keys([old, new]),
        _ if is_block(old) && is_block(new) => ["0"].into(),
        _ => return vec![path.to_vec()],
    };
    let below = |name: &str| {
        let step = [name.to_owned()];
        differences(at(old, &step), at(new, &step), &[path, &step].concat())
    };
    names.into_iter().flat_map(below).collect()
}

/// The part of a value, or of its marks, at such a path.
fn at<'v>(value: &'v Value, path: &[String]) -> &'v Value {
    path.iter().fold(value, |value, step| if value.is_array() { &value[0] } else { marks_at(value, step) })
}
