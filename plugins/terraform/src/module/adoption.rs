//! Extracts the objects of one module call from a Terraform state, so that Formwork can import them.

use super::CALL;
use crate::state_file::{ProviderConfig, selects, without_keys};
use formwork_model::{Json, Secret};
use serde_json::json;
use std::collections::BTreeMap;

/// The part of a state that belongs to one module instance, such as `module.net["eu"]`, in the form in which a call adopts
/// it. `None` if it has no managed object.
///
/// A state names the root module's provider configurations. `passed` has the module's own name for each that differs.
pub fn instance_of_call(
    state: &Json,
    address: &str,
    passed: &BTreeMap<String, String>,
) -> Option<Secret<Json>> {
    // Dependencies are written without keys.
    let unkeyed = without_keys(address);
    // Readdresses a managed resource of the call under `CALL`, and drops its dependencies outside the call.
    let moved = |resource: &Json| {
        let rest = resource["module"].as_str()?.strip_prefix(address)?;
        if !(rest.is_empty() || rest.starts_with('.')) || resource["mode"] != "managed" {
            return None;
        }
        let mut resource = resource.clone();
        resource["module"] = format!("{CALL}{rest}").into();
        let config = resource["provider"].as_str().and_then(ProviderConfig::parse);
        if let Some(config) = config
            && let Some(own) = passed.get(&config.to_string())
        {
            let alias = own.find('.').map_or("", |at| &own[at..]);
            resource["provider"] = format!("provider[\"{}\"]{alias}", config.source).into();
        }
        for instance in resource["instances"].as_array_mut()? {
            let named = instance["dependencies"].as_array().into_iter().flatten().filter_map(Json::as_str);
            let inner = named.filter(|name| selects(&unkeyed, name));
            let inner: Json = inner.map(|name| format!("{CALL}{}", &name[unkeyed.len()..])).collect();
            instance.as_object_mut()?.insert("dependencies".to_owned(), inner);
        }
        Some(resource).filter(|resource| !resource["instances"][0].is_null())
    };
    let resources: Vec<Json> = state["resources"].as_array()?.iter().filter_map(moved).collect();
    (!resources.is_empty()).then(|| {
        Secret::new(json!({ "address": address, "lineage": state["lineage"], "resources": resources }))
    })
}

/// A whole state, in the form in which a root module adopts it.
pub fn instance_of_root(state: &Json) -> Secret<Json> {
    Secret::new(json!({
        "address": "",
        "lineage": state["lineage"],
        "serial": state["serial"],
        "outputs": state["outputs"],
        "resources": state["resources"].as_array().cloned().unwrap_or_default(),
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_objects_and_dependencies_of_one_instance_are_taken() {
        let resource = |module: &str| {
            let dependencies = ["module.net.a_b.c", "module.network.a_b.c", "a_b.root"];
            json!({ "module": module, "mode": "managed", "instances": [{ "dependencies": dependencies }] })
        };
        let modules = [r#"module.net["eu"]"#, r#"module.net["eu"].module.sub[0]"#, r#"module.net["us"]"#];
        let state = json!({ "resources": modules.map(resource) });
        let found =
            instance_of_call(&state, modules[0], &BTreeMap::new()).expect("it has objects").into_exposed();
        let taken = |module| json!({ "module": module, "mode": "managed", "instances": [{ "dependencies": ["module.this.a_b.c"] }] });
        assert_eq!(found["resources"], json!([taken("module.this"), taken("module.this.module.sub[0]")]));
        assert!(instance_of_call(&state, "module.net", &BTreeMap::new()).is_none());
    }

    #[test]
    fn a_provider_gets_the_name_that_it_has_in_the_module() {
        let provider = |alias: &str| format!("provider[\"example.com/a/b\"]{alias}");
        let resource = |alias: &str| json!({ "module": "module.m", "mode": "managed", "provider": provider(alias), "instances": [{}] });
        let state = json!({ "resources": [resource(""), resource(".west")] });
        let passed =
            [("b", "b.replica"), ("b.west", "b")].map(|(root, own)| (root.to_owned(), own.to_owned()));
        let found =
            instance_of_call(&state, "module.m", &passed.into()).expect("it has objects").into_exposed();
        assert_eq!(found["resources"][0]["provider"], provider(".replica"));
        assert_eq!(found["resources"][1]["provider"], provider(""));
    }
}
