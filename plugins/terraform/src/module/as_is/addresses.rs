//! Converts between a root's own addresses and outputs, and those of a call. Nothing here does I/O.

use crate::module::root::{IS_SECRET, VALUE};
use crate::module::{CALL, inner_address};
use formwork_model::Json;
use serde_json::json;

/// Gives a root's state the form of a call's.
pub(in crate::module) fn wrap_state(state: &mut Json) {
    for resource in elements(state, "/resources").filter(|resource| resource.is_object()) {
        let module =
            resource["module"].as_str().map_or_else(|| CALL.to_owned(), |own| format!("{CALL}.{own}"));
        resource["module"] = module.into();
        dependencies(resource).for_each(wrap);
    }
    wrap_outputs(state, "/outputs", |output| json!({ "value": output["sensitive"] == true, "type": "bool" }));
}

/// The reverse of [`wrap_state`].
pub(in crate::module) fn unwrap_state(state: &mut Json) {
    for resource in elements(state, "/resources") {
        dependencies(resource).for_each(unwrap);
        if resource["module"] != CALL {
            resource.get_mut("module").into_iter().for_each(unwrap);
        } else if let Some(members) = resource.as_object_mut() {
            members.shift_remove("module");
        }
    }
    if let Some(Json::Object(outputs)) = state.get_mut("outputs") {
        let all = std::mem::take(outputs).into_iter();
        outputs.extend(all.filter_map(|(name, output)| Some((name.strip_prefix(VALUE)?.to_owned(), output))));
    }
}

/// Gives an event, or the output of `show -json`, the form of a call's.
pub(in crate::module) fn wrap_document(document: &mut Json) {
    wrap_at(document, &["/hook/resource/addr"]);
    for change in elements(document, "/resource_changes") {
        wrap_at(change, &["/address", "/previous_address", "/module_address"]);
    }
    for invocation in elements(document, "/action_invocations") {
        wrap_at(invocation, &["/address", "/lifecycle_action_trigger/triggering_resource_address"]);
    }
    if let Some(module) = document.pointer_mut("/prior_state/values/root_module") {
        wrap_module(module);
    }
    wrap_outputs(document, "/output_changes", |change| json!({ "after": change["after_sensitive"] == true }));
}

/// An argument such as `-replace=ADDRESS`, with the root's own address.
pub(in crate::module) fn unwrap_argument(argument: &str) -> String {
    match argument.split_once('=') {
        Some((flag, address)) => format!("{flag}={}", inner_address(address)),
        None => argument.to_owned(),
    }
}

/// Gives the `import` blocks that Formwork adds the root's own addresses.
pub(super) fn unwrap_imports(configuration: &mut Json) {
    elements(configuration, "/import").filter_map(|block| block.get_mut("to")).for_each(unwrap);
}

fn wrap_module(module: &mut Json) {
    for resource in elements(module, "/resources") {
        wrap_at(resource, &["/address"]);
    }
    elements(module, "/child_modules").for_each(wrap_module);
}

/// Replaces each output by the two that a call has for it. `secrecy` builds the second.
fn wrap_outputs(document: &mut Json, pointer: &str, secrecy: fn(&Json) -> Json) {
    let Some(Json::Object(outputs)) = document.pointer_mut(pointer) else { return };
    for (name, output) in std::mem::take(outputs) {
        outputs.insert(format!("{IS_SECRET}{name}"), secrecy(&output));
        outputs.insert(format!("{VALUE}{name}"), output);
    }
}

fn wrap_at(document: &mut Json, pointers: &[&str]) {
    for pointer in pointers {
        if let Some(address) = document.pointer_mut(pointer) {
            wrap(address);
        }
    }
}

fn wrap(address: &mut Json) {
    if let Json::String(text) = address {
        *text = format!("{CALL}.{text}");
    }
}

fn unwrap(address: &mut Json) {
    if let Some(own) = address.as_str().map(inner_address) {
        *address = own.into();
    }
}

fn dependencies(resource: &mut Json) -> impl Iterator<Item = &mut Json> {
    elements(resource, "/instances").flat_map(|instance| elements(instance, "/dependencies"))
}

/// The elements of the list at a JSON pointer, if there is one.
pub(in crate::module) fn elements<'j>(
    document: &'j mut Json,
    pointer: &str,
) -> std::slice::IterMut<'j, Json> {
    document.pointer_mut(pointer).and_then(Json::as_array_mut).map_or_default(|items| items.iter_mut())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_state_comes_back_unchanged_even_if_it_uses_the_names_of_a_call() {
        let original = json!({
            "outputs": { "value_a": { "value": 1, "type": "number" }, "secret_a": { "value": 2, "sensitive": true } },
            "resources": [
                { "type": "a_b", "name": "c", "instances": [{ "dependencies": ["module.this.a_b.c"] }] },
                { "module": "module.this", "type": "a_b", "name": "c", "instances": [{}] },
            ],
        });
        let mut state = original.clone();
        wrap_state(&mut state);
        assert_eq!(state["resources"][1]["module"], "module.this.module.this");
        unwrap_state(&mut state);
        assert_eq!(state, original);
    }
}
