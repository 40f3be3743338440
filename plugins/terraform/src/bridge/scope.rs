//! Finds the scope of a target: the id of the account or cluster behind it.
//!
//! The protocol cannot name the account behind a configuration, and a region or host alone is no such name. Some
//! providers have data sources that can. They are read through the configured provider, so it makes no difference
//! whether a setting comes from the target, the environment or a file. A process is asked once, unless its
//! credentials can change while it runs.

use super::Bridge;
use crate::failure::Failure;
use crate::installed::Settings;
use crate::naming::TypeKind;
use crate::type_facts::{FACTS, FixedCredentials, ScopeProbe, ScopeRecipe};
use crate::value::Value;
use formwork_core_model::{Place, TargetAddress, Tree};
use formwork_model::module_call::is_state_only;
use formwork_model::{Json, Secret};
use formwork_plugin::{DataRequest, Scope};
use std::ffi::OsString;

impl Bridge {
    /// The scope of a target; empty if it cannot be determined.
    pub(crate) async fn scope_of(&self, config: &Secret<Json>) -> Result<Scope, Failure> {
        let block = self.provider_block()?;
        let provider = self.settings().provider_name();
        // All targets are one place if the provider has no configuration, or keeps its objects only in the state.
        let has_no_settings = block.attributes.is_empty() && block.blocks.is_empty();
        if has_no_settings && self.target(config)?.directory.is_none()
            || is_state_only(&format!("{provider}_"))
        {
            return Ok(Scope::only_place(provider));
        }
        let Some(recipe) = self.scope_recipe() else {
            return Ok(Scope::default());
        };
        let target = self.target(config)?;
        if recipe.unless.as_deref().is_some_and(|key| *target.config.get(key) == Value::Bool(true)) {
            return Ok(Scope::default());
        }
        let environment = &self.0.options.environment;
        let is_fixed = recipe
            .fixed_by
            .as_ref()
            .is_some_and(|sources| has_fixed_credentials(sources, &target.config, environment));
        if !is_fixed {
            return self.read_scope(recipe, config).await;
        }
        let process = self.process(&target).await?;
        if let Some(scope) = process.scope.get() {
            return Ok(scope.clone());
        }
        let scope = self.read_scope(recipe, config).await?;
        Ok(process.scope.get_or_init(|| scope).clone())
    }

    /// Reads the data sources of a recipe.
    async fn read_scope(&self, recipe: &ScopeRecipe, config: &Secret<Json>) -> Result<Scope, Failure> {
        let provider = self.settings().provider_name();
        let mut scope = Scope::default();
        for probe in &recipe.parts {
            let Some(value) = self.probe(probe, config).await? else { return Ok(Scope::default()) };
            scope =
                if scope.is_empty() { Scope::new(format!("{provider}:{value}")) } else { scope.part(&value) };
        }
        Ok(scope)
    }

    fn scope_recipe(&self) -> Option<&'static ScopeRecipe> {
        FACTS.scopes.for_type(&format!("{}_", self.settings().provider_name()))
    }

    /// The address that the provider's objects record. It is empty for a provider whose targets have scopes.
    pub(super) fn address_in_variables(&self) -> TargetAddress {
        if self.scope_recipe().is_some() {
            return TargetAddress::default();
        }
        address_in(self.settings(), &self.0.options.environment, &Json::Null)
    }

    /// Reads a value; `None` if this version of the provider, or the target, does not have it.
    async fn probe(&self, probe: &ScopeProbe, config: &Secret<Json>) -> Result<Option<String>, Failure> {
        let Some(entry) = self.0.installed.provider_entry(TypeKind::DataSource, &probe.data_source) else {
            return Ok(None);
        };
        let arguments = Secret::new(probe.arguments.clone());
        let request = DataRequest::new(entry.names.type_name.as_str().into(), config.clone(), arguments);
        let result = match self.read_data_source(&request).await {
            Err(failure @ Failure::Rejected(_)) => {
                let message = failure.to_string();
                if probe.undisclosed.iter().any(|words| message.to_lowercase().contains(words)) {
                    return Ok(None);
                }
                let name = &probe.data_source;
                return Err(Failure::rejected(format!(
                    "cannot identify the target with `{name}`: {message}"
                )));
            }
            result => result?,
        };
        let properties = result.properties.expose();
        let mut values = probe.value.iter().filter_map(|pointer| properties.pointer(pointer)?.as_str());
        Ok(values.find(|value| !value.is_empty()).map(str::to_owned))
    }
}

/// A scope or, if it is empty, the address in the provider's variables, which Formwork then checks in its place.
pub(crate) fn or_address(
    scope: Scope,
    settings: &Settings,
    environment: &[(OsString, OsString)],
    config: &Secret<Json>,
) -> Scope {
    if scope.is_empty() {
        Scope::new(address_in(settings, environment, config.expose()).to_scope())
    } else {
        scope
    }
}

/// The address in a provider's own variables, as far as `config` leaves it to them.
fn address_in(settings: &Settings, environment: &[(OsString, OsString)], config: &Json) -> TargetAddress {
    let prefixes = settings.environment.iter().filter_map(|pattern| pattern.strip_suffix('*'));
    let prefixes: Vec<&str> = prefixes.filter(|prefix| !prefix.is_empty()).collect();
    let variables = environment.iter().filter_map(|(name, value)| {
        let name = name.to_str()?;
        let value = value.to_str().filter(|value| !value.is_empty())?;
        Some((prefixes.iter().find_map(|prefix| name.strip_prefix(prefix))?, value))
    });
    TargetAddress::of_variables(variables, &Place::configured(None, &Tree::Plain(config.clone())).address())
}

/// Whether a provider with this configuration and environment takes its credentials from one of the `sources`.
fn has_fixed_credentials(
    sources: &FixedCredentials,
    config: &Value,
    environment: &[(OsString, OsString)],
) -> bool {
    let is_configured = |key: &String| !config.get(key).is_zero();
    let is_exported = |wanted: &String| {
        environment.iter().any(|(name, value)| name == wanted.as_str() && !value.is_empty())
    };
    sources.settings.iter().any(is_configured)
        || sources.variables.iter().any(is_exported) && !sources.overridden_by.iter().any(is_configured)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_access_key_fixes_the_account_and_a_profile_does_not() {
        let sources =
            FACTS.scopes.for_type("aws_").and_then(|recipe| recipe.fixed_by.as_ref()).expect("a fact");
        for (setting, variable, is_fixed) in [
            ("access_key", "AWS_PROFILE", true),
            ("region", "AWS_ACCESS_KEY_ID", true),
            ("profile", "AWS_ACCESS_KEY_ID", false),
            ("region", "AWS_PROFILE", false),
        ] {
            let config = Value::Map([(setting.to_owned(), Value::String("set".to_owned()))].into());
            let environment = [(OsString::from(variable), OsString::from("set"))];
            assert_eq!(
                has_fixed_credentials(sources, &config, &environment),
                is_fixed,
                "{setting}, {variable}"
            );
        }
    }
}
