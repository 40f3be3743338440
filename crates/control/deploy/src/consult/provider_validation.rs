//! Has Terraform providers validate declarations. They are started for that, but get no target and read nothing.

use super::provider_checks::{PendingDiagnostics, display_message, failed, gather, secrets_of};
use crate::consult::ProviderPlanner;
use formwork_core_model::target::config_path;
use formwork_core_model::{
    Catalog as _, Desired, Diagnostic, Diagnostics, ErrorCode, Expr, ExprLeaf, Json, Path, ResourceDesired,
    Secret,
};
use formwork_identity::Principal;
use formwork_plugin::{PropertyProblem, ResourcePlugin, ValidateRequest};
use formwork_services::error::ControlError;

impl ProviderPlanner {
    /// Asks Terraform providers to validate their resources, data sources and targets, and returns the problems. Call
    /// it only for valid declarations and an authorised caller.
    ///
    /// # Errors
    /// `FORBIDDEN` if the caller may not start one of the providers; a provider's failure to answer; `RATE_LIMITED`.
    pub async fn ask_providers(
        &self,
        principal: &Principal,
        desired: &Desired,
    ) -> Result<Diagnostics, ControlError> {
        self.versions.check_installed(desired.resources().map(|resource| &resource.type_name))?;
        let asked: Vec<_> = desired
            .resources()
            .filter_map(|resource| {
                Some((resource, self.services.catalog.provider_of(&namespace_of(resource)?)?))
            })
            .collect();
        for (resource, plugin) in &asked {
            self.host.check_host_to_validate(principal, resource, plugin.namespace()).await?;
        }
        let slot = self.handler_limits.enter(&principal.owner)?;
        let mut answers: Vec<PendingDiagnostics<'_>> = Vec::new();
        for (resource, plugin) in asked {
            answers.push(Box::pin(slot.call(self.validate_with_provider(&**plugin, resource))));
        }
        gather(answers, desired).await
    }

    /// Asks a provider to validate one resource, or a target's configuration, and returns its problems as diagnostics.
    async fn validate_with_provider(
        &self,
        plugin: &dyn ResourcePlugin,
        resource: &ResourceDesired,
    ) -> Result<Vec<Diagnostic>, ControlError> {
        let base = if resource.is_target() { config_path() } else { Path::root() };
        let (Some(declared), Some(rules)) =
            (resource.properties.at(&base), self.services.catalog.get(&resource.type_name))
        else {
            return Ok(Vec::new());
        };
        let declared = first_values(&declared);
        let (redactor, secret_paths) = secrets_of(&declared, rules.schema());
        let request = ValidateRequest {
            resource_type: resource.type_name.clone(),
            label: resource.label.clone(),
            properties: Secret::new(with_unknown(&declared)),
            secret_paths,
        };
        let problems = plugin.validate(request).await.map_err(|error| failed(error, resource, &redactor))?;
        // In a forma (a Pkl source), a target's configuration is under `Config`, not `config`.
        let is_of_forma = resource.is_target() && resource.properties_path == resource.path;
        let base = if is_of_forma { Path::of(["Config"]) } else { base };
        let diagnostic = |PropertyProblem { path, message }: PropertyProblem| {
            let label = &resource.label;
            let subject = if path.is_root() { label.to_string() } else { format!("{label}.{path}") };
            let message = display_message(&format!("`{subject}`: {message}"), &redactor);
            let path = resource.properties_path.join(&base).join(&path);
            Diagnostic::error(ErrorCode::InvalidValue, path, message)
        };
        Ok(problems.into_iter().map(diagnostic).collect())
    }
}

/// The plugin namespace of a resource: a target's `namespace` property, or else the first part of the type name.
fn namespace_of(resource: &ResourceDesired) -> Option<String> {
    if resource.is_target() {
        return resource.as_target().namespace().map(str::to_owned);
    }
    Some(resource.type_name.as_str().split_once("::")?.0.to_owned())
}

/// A declaration with the value that each `setOnce` has at its first apply.
fn first_values(declared: &Expr) -> Expr {
    declared.map_leaves(|_, leaf| match leaf {
        ExprLeaf::Once(value) => first_values(value),
        other => Expr::Leaf(other.clone()),
    })
}

/// Converts a declaration to JSON, with secrets in plaintext, and the marker for an unknown value in place of each
/// value that depends on the state.
fn with_unknown(declared: &Expr) -> Json {
    declared.to_json(&|leaf| match leaf {
        ExprLeaf::Secret(secret) => secret.expose().clone(),
        _ => ValidateRequest::UNKNOWN.into(),
    })
}
