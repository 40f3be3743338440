//! The configuration of a target, as the plugin that runs modules receives it.

use crate::concurrency::Requester;
use crate::versions::VersionChoice;
use formwork_core_model::Json;
use formwork_core_model::group::is_module_call;
use formwork_core_model::reserved::{EPHEMERAL, PARALLELISM, PLANNING, PROVIDERS, REQUEST, TARGET};
use formwork_plugin::ResourcePlugin;
use serde_json::json;

fn runs_modules(plugin: &dyn ResourcePlugin) -> bool {
    plugin.types().iter().any(|served| is_module_call(&served.name))
}

/// Whether a plugin runs Terraform's providers or modules, which a server can confine as it does sent code.
pub(crate) fn is_confinable(plugin: &dyn ResourcePlugin) -> bool {
    plugin.provider_version().is_some() || runs_modules(plugin)
}

/// A target's configuration in the form that a plugin reads. A module call may be on a provider's own target, and gets that in
/// the form of a target with several providers.
pub(crate) fn in_form_of(plugin: &dyn ResourcePlugin, namespace: &str, config: &Json) -> Json {
    if namespace.eq_ignore_ascii_case(plugin.namespace()) || !runs_modules(plugin) {
        config.clone()
    } else if namespace.is_empty() {
        json!({ "Targets": {} })
    } else {
        json!({ "Targets": { "": { "Namespace": namespace, "Config": config } } })
    }
}

/// Tells a module's run, which makes calls of its own, the request, its `--parallelism` and its provider versions.
pub(crate) fn add_request(plugin: &dyn ResourcePlugin, target: &str, config: &mut Json) {
    if !config["Targets"].is_object() || !runs_modules(plugin) {
        return;
    }
    let requester = Requester::current();
    config[REQUEST] = requester.id().into();
    config[TARGET] = target.into();
    config[PLANNING] = requester.planning().into();
    let ephemeral = requester.ephemeral_values(target);
    if !ephemeral.is_empty() {
        config[EPHEMERAL] = json!(ephemeral);
    }
    if let Some(calls) = requester.parallelism() {
        config[PARALLELISM] = calls.get().into();
    }
    let versions = VersionChoice::current().versions();
    if !versions.is_empty() {
        config[PROVIDERS] = json!(versions);
    }
}
