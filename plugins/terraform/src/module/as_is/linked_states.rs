//! Gives a root's `terraform_remote_state` the outputs of a stack in place of the state that was imported into it.
//!
//! Each linked stack becomes a state file in the workspace, and an override file points the data sources at those. The program
//! itself compares an instance's settings with the [spellings](formwork_hcl::StateConfig::spelling) that the client has linked,
//! so any other instance reads what its code says.

use crate::module::call::Call;
use crate::module::stored::CallState;
use crate::schema::Type;
use crate::value::state_json;
use formwork_core_model::group::LINKED_STATES;
use formwork_hcl::{Configuration, REMOTE_STATE, StateConfig, TopLevelBlock, literal, locating_settings};
use formwork_model::{Json, Path, Segment};
use serde_json::{Map, json};
use std::collections::BTreeSet;
use std::fmt::Write as _;

/// The override file. Its name makes the program read it after the user's own.
pub const OVERRIDE_FILE: &str = "zzz_formwork_override.tf";
/// The members of a link: the spellings of its state, its outputs, and their types.
const SPELLINGS: &str = "spellings";
const OUTPUTS: &str = "outputs";
const TYPES: &str = "types";

/// Outputs that stand for a state.
pub struct LinkedState {
    spellings: Vec<String>,
    /// The path of its file in the workspace.
    pub file: String,
    /// The text of that file, which may be secret.
    pub text: String,
}

impl LinkedState {
    /// A state with some outputs, in the form of a state file's. `number` tells it from the others of a root.
    pub fn new(number: usize, mut spellings: Vec<String>, outputs: &Map<String, Json>) -> Self {
        // A spelling is written into code.
        spellings.retain(|own| own.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == ':'));
        let document = json!({
            "version": 4, "terraform_version": "1.0.0", "serial": 1, "lineage": "linked", "outputs": outputs, "resources": [],
        });
        Self { spellings, file: format!(".terraform/linked-{number}.tfstate"), text: document.to_string() }
    }
}

/// The links of a call. `stored` has the types with which the root has last read its outputs.
pub(super) fn of_call(call: &Call, stored: &CallState) -> Vec<LinkedState> {
    let Some(links) = call.properties[LINKED_STATES].as_object() else { return Vec::new() };
    let state = stored.document();
    let mut all = Vec::new();
    for (stack, link) in links {
        let mut outputs = Map::new();
        // A state has no null outputs, so that `defaults` apply to them.
        for (name, value) in link[OUTPUTS].as_object().into_iter().flatten().filter(|(_, own)| !own.is_null())
        {
            let last = reads_in(&state).map(|read| &read["outputs"]["type"][1][name]);
            let mut known = std::iter::once(&link[TYPES][name]).chain(last);
            let kind = known
                .find(|kind| has_type(value, kind))
                .cloned()
                .unwrap_or_else(|| Type::from_literal(value).to_json());
            let is_secret =
                call.is_secret_at(&Path::of([LINKED_STATES, stack.as_str(), OUTPUTS, name.as_str()]));
            outputs.insert(name.clone(), json!({ "value": value, "type": kind, "sensitive": is_secret }));
        }
        let spellings = link[SPELLINGS].as_array().into_iter().flatten().filter_map(Json::as_str);
        all.push(LinkedState::new(all.len(), spellings.map(str::to_owned).collect(), &outputs));
    }
    all
}

/// Gives each unknown output of a call's links the value that `earlier` finds for its path and its link, or else none.
pub(super) fn fill_unknown(call: &mut Call, earlier: impl Fn(&Path, &Json) -> Option<Json>) {
    let links = Path::of([LINKED_STATES]);
    let (own, others): (Vec<Path>, Vec<Path>) = call.unknown.drain(..).partition(|path| links.contains(path));
    call.unknown = others;
    for path in own {
        let [_, Segment::Key(stack), _, Segment::Key(name)] = path.segments() else { continue };
        let value = earlier(&path, &call.properties[LINKED_STATES][&**stack]).unwrap_or_default();
        call.properties[LINKED_STATES][&**stack][OUTPUTS][&**name] = value;
        // Only secret outputs are references.
        if !call.secret.contains(&path) {
            call.secret.push(path);
        }
    }
}

/// Adds the links of the last apply that a call lacks. Their stacks may have been destroyed first.
pub(super) fn keep_applied(call: &mut Call, applied: &Call) {
    for (stack, link) in applied.properties[LINKED_STATES].as_object().into_iter().flatten() {
        if call.properties[LINKED_STATES][stack].is_null() {
            call.properties[LINKED_STATES][stack] = link.clone();
            let own = Path::of([LINKED_STATES, stack.as_str()]);
            call.secret.extend(applied.secret.iter().filter(|path| own.contains(path)).cloned());
        }
    }
}

/// The value that a state has read for the output at a path, from the state that a link stands for.
pub(super) fn last_read(state: &Json, link: &Json, path: &Path) -> Option<Json> {
    let Some(Segment::Key(name)) = path.segments().last() else { return None };
    let is_linked = |read: &&Json| {
        let text = |key: &str| read[key].as_str().unwrap_or_default();
        let setting = |key: &str| Some(read["config"]["value"][key].clone());
        let config = StateConfig::new(text("backend"), text("workspace"), setting);
        let spellings = link[SPELLINGS].as_array();
        config.zip(spellings).is_some_and(|(config, all)| all.contains(&config.spelling().into()))
    };
    Some(reads_in(state).find(is_linked)?["outputs"]["value"][&**name].clone())
}

/// The attributes of each remote state in a state.
fn reads_in(state: &Json) -> impl Iterator<Item = &Json> {
    let reads = state["resources"].as_array().into_iter().flatten().filter(|own| own["type"] == REMOTE_STATE);
    reads.filter_map(|read| read["instances"].as_array()).flatten().map(|instance| &instance["attributes"])
}

/// The paths of the links' values that a plan compares. The types only follow the outputs.
pub(in crate::module) fn compared_paths(calls: [&Call; 2]) -> Vec<Path> {
    let mut paths = BTreeSet::new();
    for (stack, link) in calls.iter().filter_map(|call| call.properties[LINKED_STATES].as_object()).flatten()
    {
        let own = Path::of([LINKED_STATES, stack.as_str()]);
        let names = link[OUTPUTS].as_object().into_iter().flat_map(Map::keys);
        paths.extend(names.map(|name| own.key(OUTPUTS).key(name.as_str())));
        paths.insert(own.key(SPELLINGS));
    }
    paths.into_iter().collect()
}

/// The types of a root's outputs that their values do not show, such as sets. That of a secret object would name its keys.
pub(in crate::module) fn output_types(stored: &CallState) -> Map<String, Json> {
    let mut types = Map::new();
    if stored.root_call().is_none() {
        return types;
    }
    let state = stored.document();
    for (name, output) in &stored.outputs {
        let kind = &state["outputs"][format!("{}{name}", crate::module::root::VALUE)]["type"];
        let shows_keys = output.is_secret && kind.to_string().contains("object");
        if !kind.is_null() && !shows_keys && *kind != Type::from_literal(&output.value).to_json() {
            types.insert(name.clone(), kind.clone());
        }
    }
    types
}

/// Whether a value can have a type without being converted.
fn has_type(value: &Json, kind: &Json) -> bool {
    let Ok(kind) = Type::from_json(kind) else { return false };
    let Ok(read) = state_json::decode(value, &kind) else { return false };
    matches!(kind, Type::Set(_)) || formwork_model::same(&state_json::encode(&read, &kind), value)
}

/// The override file of a module; empty if it reads no state.
pub fn overrides(configuration: &Configuration, links: &[LinkedState]) -> String {
    let mut text = String::new();
    for block in configuration.remote_states() {
        let argument = |name: &str| native_text(block, name);
        let (backend, workspace, config) = (argument("backend"), argument("workspace"), argument("config"));
        let mut conditions = String::new();
        let mut linked = [String::new(), String::new(), String::new()];
        for link in links {
            for (kind, digest) in link.spellings.iter().filter_map(|spelling| spelling.split_once(':')) {
                let settings = locating_settings(kind).iter().map(|name| setting(&config, name));
                let lines: Vec<String> =
                    [or_empty(&backend), or_empty(&workspace)].into_iter().chain(settings).collect();
                _ = write!(conditions, "sha256(join(\"\\n\", [{}])) == \"{digest}\", ", lines.join(", "));
                linked[0] += "\"local\", ";
                linked[1] += "\"default\", ";
                _ = write!(linked[2], "{{ path = \"{}\" }}, ", link.file);
            }
        }
        _ = writeln!(text, "data \"{REMOTE_STATE}\" \"{}\" {{", block.label(1).unwrap_or_default());
        let arguments = [("backend", &backend), ("workspace", &workspace), ("config", &config)];
        for ((name, own), linked) in arguments.into_iter().zip(linked) {
            _ = writeln!(text, "  {name} = [{linked}{own}][index([{conditions}true], true)]");
        }
        text += "}\n";
    }
    text
}

/// An expression for a value as a string, which is empty if the value is null or missing.
fn or_empty(expression: &str) -> String {
    // Terraform takes `format` of an untyped null for unknown.
    format!("try(coalesce(tostring({expression})), \"\")")
}

/// The same for a setting. A block may be written as an object, or as a list of one.
fn setting(config: &str, name: &str) -> String {
    match name.split_once('.') {
        Some((block, inner)) => or_empty(&format!("flatten([{config}.{block}])[0].{inner}")),
        None => or_empty(&format!("{config}.{name}")),
    }
}

/// An argument in the native syntax, in parentheses.
fn native_text(block: &TopLevelBlock, name: &str) -> String {
    let text = match block.attribute(name) {
        None => "null".to_owned(),
        Some(written) if block.is_json() => from_json(&literal(written).unwrap_or_default()),
        Some(written) => written.to_string(),
    };
    // A heredoc or a comment needs its line end.
    format!("({text}\n)")
}

/// The native form of a value in the JSON syntax, whose strings are templates.
fn from_json(value: &Json) -> String {
    match value {
        Json::String(template) if template.contains("${") => {
            let inner = template.strip_prefix("${").and_then(|rest| rest.strip_suffix('}'));
            match inner.filter(|inner| !inner.contains("${")) {
                Some(expression) => format!("({expression})"),
                None => format!("chomp(<<FORMWORK_TEMPLATE\n{template}\nFORMWORK_TEMPLATE\n)"),
            }
        }
        Json::Array(items) => format!("[{}]", items.iter().map(from_json).collect::<Vec<_>>().join(", ")),
        Json::Object(members) => {
            let entry = |(key, member): (&String, &Json)| format!("{} = {}", json!(key), from_json(member));
            format!("{{ {} }}", members.iter().map(entry).collect::<Vec<_>>().join(", "))
        }
        other => other.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outputs_of(link: &Json, secret: &[Path], state: &Json) -> Json {
        let call = Call::new(&json!({ LINKED_STATES: { "net": link } }), &[], secret);
        let mut stored = CallState::new();
        stored.state = state.to_string();
        serde_json::from_str::<Json>(&of_call(&call, &stored)[0].text).expect("JSON")["outputs"].take()
    }

    #[test]
    fn an_output_has_the_first_known_type_that_fits_it() {
        let link = json!({
            "outputs": { "zones": ["a"], "ids": ["b"], "port": "80", "gone": null },
            "types": { "zones": ["set", "string"], "port": "number" },
        });
        let read = json!({ "outputs": { "type": ["object", { "ids": ["list", "string"] }] } });
        let state = json!({ "resources": [{ "type": REMOTE_STATE, "instances": [{ "attributes": read }] }] });
        let outputs = outputs_of(&link, &[], &state);
        let types = ["zones", "ids", "port", "gone"].map(|name| outputs[name]["type"].clone());
        assert_eq!(types, [json!(["set", "string"]), json!(["list", "string"]), json!("string"), Json::Null]);
    }

    #[test]
    fn an_import_takes_a_secret_from_the_read_of_the_same_state() {
        let read = |file: &str| {
            let attributes = json!({
                "backend": "local", "config": { "value": { "path": file } }, "outputs": { "value": { "key": file } },
            });
            json!({ "attributes": attributes })
        };
        let state = json!({ "resources": [{ "type": REMOTE_STATE, "instances": [read("a"), read("b")] }] });
        let config = StateConfig::new("local", "", |name| Some(json!({ "path": "b" })[name].clone()));
        let link =
            json!({ "spellings": [config.expect("constants").spelling()], "outputs": { "key": null } });
        let path = Path::of([LINKED_STATES, "net", OUTPUTS, "key"]);
        let mut call =
            Call::new(&json!({ LINKED_STATES: { "net": link } }), std::slice::from_ref(&path), &[]);
        fill_unknown(&mut call, |path, link| last_read(&state, link, path));
        assert_eq!(path.get(&call.properties), Some(&json!("b")));
        assert!(call.unknown.is_empty() && call.is_secret_at(&path));
    }

    #[test]
    fn only_a_secret_output_is_sensitive() {
        let link = json!({ "outputs": { "host": "db", "password": "hidden" } });
        let outputs =
            outputs_of(&link, &[Path::of([LINKED_STATES, "net", OUTPUTS, "password"])], &Json::Null);
        assert_eq!([&outputs["host"]["sensitive"], &outputs["password"]["sensitive"]], [false, true]);
    }
}
