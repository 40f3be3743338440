//! Checks the source of an agent's or chat's model: one that it names, its provider's default, or the one that its
//! project's default route picks.

use crate::findings::Refusal;
use crate::project::ProjectSettings;
use formwork_core_model::{Json, ProjectId};
use formwork_store_core::{DomainError, DomainTx};

/// Requires a source for the model: a route (the project's default if none is named), or a provider. A provider needs a
/// default model only if the properties name none. `who` is `An agent` or `A chat`, and `bindings` lists the properties
/// that can supply the model.
///
/// # Errors
/// A refusal if there is none, or a fault of the store.
pub(super) fn admit(
    tx: &mut dyn DomainTx,
    project: &ProjectId,
    properties: &Json,
    who: &str,
    bindings: &[&str],
) -> Result<(), DomainError> {
    let named = |name: &str| properties.get(name).and_then(Json::as_str);
    let refuse = |message: String| Err(Refusal::invalid(message).into());
    if named("model_route_id").is_some() {
        return Ok(());
    }
    let Some(provider) = named("ai_provider_id") else {
        if ProjectSettings::within(tx, project)?.default_model_route_id.is_some() {
            return Ok(());
        }
        let needs = bindings.iter().map(|name| format!("{} {name}", article(name)));
        let needs = needs.collect::<Vec<_>>().join(" or ");
        return refuse(format!("{who} needs {needs}: the project has no default model route to inherit."));
    };
    if named("model").is_some() {
        return Ok(());
    }
    // A provider that does not exist is reported by the check of references.
    let has_default =
        tx.get(provider)?.is_none_or(|stored| stored.doc["properties"]["default_model"].is_string());
    if has_default {
        return Ok(());
    }
    refuse(format!("{who} needs a model: the provider '{provider}' has no default_model."))
}

fn article(name: &str) -> &'static str {
    if name.starts_with("ai") { "an" } else { "a" }
}
