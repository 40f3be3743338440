//! Withholds the constants and the variables that may be secret.
//!
//! Terraform marks no constant, and a credential often lacks `sensitive`. So a value stays only if the plan's objects or outputs
//! show it anyway. That also covers write-only arguments, providers' settings, scripts and blocks without instances.

use super::values::{WITHHELD, is_placeholder};
use formwork_core_model::setting_names::is_secret_in_code;
use formwork_model::{Json, as_text};
use formwork_secret::has_secret_form;
use serde_json::Map;
use std::collections::HashSet;

const CONSTANT: &str = "constant_value";
/// The settings of providers that are public although no object may show them. Cost estimates need them.
const PLACES: [&str; 3] = ["region", "location", "zone"];

/// The values that a plan's objects and outputs show.
#[derive(Default)]
pub(super) struct ShownValues {
    /// For each scalar of an object: its type, its name, the keys that lead to the scalar, and the scalar as text.
    arguments: HashSet<Vec<String>>,
    /// All keys and scalars, one in each line.
    text: String,
}

impl ShownValues {
    /// Takes the elements of `resource_changes` and the members of `output_changes`, with their placeholders.
    pub(super) fn from_objects(objects: &[Json], outputs: &Map<String, Json>) -> Self {
        let mut shown = Self::default();
        let mut words = HashSet::new();
        for object in objects {
            shown.arguments.extend(scalars(&object["change"]["after"], &owner(object)));
        }
        let of_outputs: Vec<Vec<String>> =
            outputs.values().flat_map(|change| scalars(&change["after"], &[])).collect();
        words.extend(shown.arguments.iter().flat_map(|path| &path[2..]));
        words.extend(of_outputs.iter().flatten());
        shown.text = words.into_iter().map(String::as_str).collect::<Vec<_>>().join("\n");
        shown
    }

    /// Withholds the constants of the member `configuration`.
    pub(super) fn filter_configuration(&self, configuration: &mut Json) {
        for (key, part) in members(configuration) {
            match key.as_str() {
                "root_module" => self.filter_module(part),
                _ => self.filter_any(key, part),
            }
        }
    }

    /// Withholds the values of a root's variables. `declared` has their declarations.
    pub(super) fn filter_variables(&self, variables: &mut Json, declared: &Json) {
        for (name, variable) in members(variables) {
            if let Some(value) = variable.get_mut("value") {
                self.filter_value(name, &declared[name], value);
            }
        }
    }

    fn filter_value(&self, name: &str, declaration: &Json, value: &mut Json) {
        if !value.is_null() && (is_sensitive(declaration) || !self.shows(name, value)) {
            *value = WITHHELD.into();
        }
    }

    fn filter_module(&self, module: &mut Json) {
        for (key, part) in members(module) {
            match key.as_str() {
                "resources" => {
                    part.as_array_mut().into_iter().flatten().for_each(|block| self.filter_resource(block));
                }
                "module_calls" => members(part).for_each(|(_, call)| self.filter_call(call)),
                "variables" => {
                    for (name, variable) in members(part) {
                        let declaration = variable.clone();
                        if let Some(default) = variable.get_mut("default") {
                            self.filter_value(name, &declaration, default);
                        }
                    }
                }
                "outputs" => {
                    for (name, output) in members(part) {
                        let is_secret = is_sensitive(output);
                        if let Some(expression) = output.get_mut("expression") {
                            retain_constant(expression, |value| !is_secret && self.shows(name, value));
                        }
                    }
                }
                _ => self.filter_any(key, part),
            }
        }
    }

    fn filter_resource(&self, resource: &mut Json) {
        let mut path = owner(resource);
        for (key, part) in members(resource) {
            match key.as_str() {
                "expressions" => self.filter_arguments(part, &mut path),
                _ => self.filter_any(key, part),
            }
        }
    }

    /// Keeps the constants that an instance of the resource shows at the same place.
    fn filter_arguments(&self, part: &mut Json, path: &mut Vec<String>) {
        if part.get(CONSTANT).is_some() {
            retain_constant(part, |value| {
                scalars(value, path).iter().all(|found| self.arguments.contains(found))
            });
        } else if let Json::Array(blocks) = part {
            for block in blocks {
                self.filter_arguments(block, path);
            }
        } else {
            for (name, member) in members(part) {
                path.push(name.clone());
                self.filter_arguments(member, path);
                path.pop();
            }
        }
    }

    fn filter_call(&self, call: &mut Json) {
        let variables = call["module"]["variables"].clone();
        for (key, part) in members(call) {
            match key.as_str() {
                "module" => self.filter_module(part),
                "source" => *part = without_login(part.as_str().unwrap_or_default()).into(),
                "expressions" => {
                    for (name, argument) in members(part) {
                        retain_constant(argument, |value| {
                            !is_sensitive(&variables[name]) && self.shows(name, value)
                        });
                    }
                }
                _ => self.filter_any(key, part),
            }
        }
    }

    /// Withholds the constants in a part of any shape, which has this name.
    fn filter_any(&self, name: &str, part: &mut Json) {
        if part.get(CONSTANT).is_some() {
            retain_constant(part, |value| PLACES.contains(&name) || self.shows(name, value));
        } else if let Json::Array(items) = part {
            for item in items {
                self.filter_any(name, item);
            }
        } else {
            members(part).for_each(|(key, member)| self.filter_any(key, member));
        }
    }

    /// Whether every key, string and number of a value occurs in the plan, and nothing suggests a credential.
    fn shows(&self, name: &str, value: &Json) -> bool {
        let is_shown = |text: &str| self.text.contains(text) && !has_secret_form(text);
        match value {
            Json::Null | Json::Bool(_) => true,
            _ if is_secret_in_code(name) => false,
            Json::Array(items) => items.iter().all(|item| self.shows(name, item)),
            Json::Object(all) => all.iter().all(|(key, member)| is_shown(key) && self.shows(key, member)),
            Json::Number(_) | Json::String(_) => is_shown(&as_text(value)),
        }
    }
}

fn members(value: &mut Json) -> impl Iterator<Item = (&String, &mut Json)> {
    value.as_object_mut().into_iter().flatten()
}

/// The type and the name of an object or of its block.
fn owner(object: &Json) -> Vec<String> {
    ["type", "name"].map(|key| object[key].as_str().unwrap_or_default().to_owned()).into()
}

fn is_sensitive(declaration: &Json) -> bool {
    declaration["sensitive"] == true || declaration["ephemeral"] == true
}

/// Removes an expression's constant unless it passes a test. Terraform writes such an expression for a function's result.
fn retain_constant(expression: &mut Json, is_public: impl FnOnce(&Json) -> bool) {
    if let Json::Object(all) = expression
        && all.get(CONSTANT).is_some_and(|value| !is_public(value))
    {
        all.shift_remove(CONSTANT);
    }
}

/// The scalars of a value as text, each after `path` and the keys that lead to it.
fn scalars(value: &Json, path: &[String]) -> Vec<Vec<String>> {
    let below = |last: String| [path, &[last][..]].concat();
    match value {
        _ if value.is_null() || is_placeholder(value) => Vec::new(),
        Json::Array(items) => items.iter().flat_map(|item| scalars(item, path)).collect(),
        Json::Object(all) => {
            all.iter().flat_map(|(key, member)| scalars(member, &below(key.clone()))).collect()
        }
        _ => vec![below(as_text(value))],
    }
}

/// A module's source without the parts of a URL that may be credentials: the login, and all parameters but `ref`.
fn without_login(source: &str) -> String {
    let (address, query) = source.split_once('?').unwrap_or((source, ""));
    let mut shown = address.to_owned();
    if let Some((scheme, rest)) = address.split_once("://")
        && let Some((login, _)) = rest.split('/').next().and_then(|authority| authority.rsplit_once('@'))
        && login != "git"
    {
        shown = format!("{scheme}://{}", &rest[login.len() + 1..]);
    }
    match query.split('&').find(|parameter| parameter.starts_with("ref=")) {
        Some(revision) => format!("{shown}?{revision}"),
        None => shown,
    }
}
