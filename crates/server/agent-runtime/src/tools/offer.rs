//! An agent's tools as its model sees them.

use super::{Arguments, Kind, Scope, Tool, builtin, mcp};
use crate::models::ToolSpec;
use crate::{Error, Result};
use formwork_json_schema::JsonSchema;
use formwork_model::{ErrorCode, Json, sha256_hex};
use serde_json::json;
use std::sync::Arc;

/// The longest name that providers accept.
const LONGEST_NAME: usize = 64;

/// One thing that a model can call.
pub(crate) struct Offer {
    /// The name, description and schema that the model is shown.
    pub(crate) spec: ToolSpec,
    /// `name` or `name_action` as declared, which rules may use instead of the name that was made fit for providers.
    pub(crate) declared: String,
    /// `None` for the agent's own `write_memory`.
    pub(crate) tool: Option<Arc<Tool>>,
    pub(crate) action: Option<String>,
}

impl Offer {
    /// Whether a rule's `tool_name` means this one.
    pub(crate) fn is(&self, name: &str) -> bool {
        self.spec.name == name || self.declared == name
    }

    /// The id of its tool, if that is a stored one.
    pub(crate) fn tool_id(&self) -> Option<&String> {
        self.tool.as_ref()?.id.as_ref()
    }

    /// Whether the tool's declared arguments are all preset, or there are none, so that the model has nothing to
    /// choose.
    pub(crate) fn is_complete(&self) -> bool {
        let schema = &self.spec.parameters;
        let is_declared = self.tool.as_ref().is_some_and(|tool| {
            self.action.is_some() || tool.definition().parameters["properties"].is_object()
        });
        is_declared && schema["properties"].as_object().is_some_and(serde_json::Map::is_empty)
    }

    /// Checks a model's or an approver's arguments against the tool's `parameters`, which guardrails rely on. The
    /// actions of `builtin` and `mcp` tools check their own.
    pub(crate) fn check(&self, arguments: &Json) -> Result<()> {
        if self.action.is_some() {
            return Ok(());
        }
        let Some(tool) = &self.tool else { return Ok(()) };
        let Some(mut members) = arguments.as_object().cloned() else { return Ok(()) };
        members.retain(|name, _| !tool.definition().preset_parameters.contains_key(name));
        check_arguments(&self.spec.name, &self.spec.parameters, &members.into())
    }

    /// Adds the offers of a tool, and a warning for each that is left out. An `mcp` tool's server is asked for its
    /// actions.
    pub(crate) async fn add(
        offers: &mut Vec<Self>,
        warnings: &mut Vec<String>,
        scope: &Scope<'_>,
        tool: Tool,
    ) -> Result<()> {
        let tool = Arc::new(tool);
        let definition = tool.definition();
        let description = definition.description.as_str();
        let mut warn = |error: Error| {
            warnings.push(format!("`{}` was not offered in full: {}", tool.name(), error.message));
        };
        let actions: Vec<ToolSpec> = match tool.kind() {
            Kind::Builtin => {
                let specs =
                    definition.actions.iter().flatten().map(|action| builtin::spec(scope.runtime, action));
                specs.filter_map(|spec| spec.map_err(&mut warn).ok()).collect()
            }
            Kind::Mcp => {
                let mut secrets = tool.secrets.clone();
                match scope.in_time(&tool, Box::pin(mcp::list(scope, definition, &mut secrets))).await {
                    // A deleted secret is permanent, so the agent runs without the tool. Other errors may be temporary,
                    // and fail the generation.
                    Err(error) if error.code == ErrorCode::SecretNotFound.as_str() => {
                        warn(error);
                        Vec::new()
                    }
                    listed => listed.map_err(|error| error.redacted(&secrets))?,
                }
            }
            Kind::Http | Kind::Pipeline | Kind::Client => {
                let parameters = visible(definition.parameters.clone(), &definition.preset_parameters);
                let spec = ToolSpec {
                    name: tool.name().to_owned(),
                    description: description.to_owned(),
                    parameters,
                };
                Self::push(offers, spec, Some(tool.clone()), None);
                return Ok(());
            }
        };
        for action in actions {
            let spec = ToolSpec {
                name: format!("{}_{}", tool.name(), action.name),
                description: format!("{description}\n{}", action.description).trim().to_owned(),
                parameters: visible(action.parameters, &definition.preset_parameters),
            };
            Self::push(offers, spec, Some(tool.clone()), Some(action.name));
        }
        Ok(())
    }

    /// Adds an offer under a name that providers accept and no other offer has.
    pub(crate) fn push(
        offers: &mut Vec<Self>,
        mut spec: ToolSpec,
        tool: Option<Arc<Tool>>,
        action: Option<String>,
    ) {
        let declared = std::mem::take(&mut spec.name);
        spec.name = fit(&declared);
        let mut number = 1;
        while offers.iter().any(|offer| offer.spec.name == spec.name) {
            number += 1;
            spec.name = fit(&format!("{declared}_{number}"));
        }
        offers.push(Self { spec, declared, tool, action });
    }
}

/// Fails if arguments do not follow a schema. One that cannot be read demands nothing.
pub(crate) fn check_arguments(tool: &str, schema: &Json, arguments: &Json) -> Result<()> {
    match JsonSchema::read(schema).ok().and_then(|schema| crate::schema::faults(&schema, arguments)) {
        Some(faults) => Err(Error::invalid(format!(
            "The arguments do not follow the `parameters` of `{tool}`, so it did not run: {faults}"
        ))),
        None => Ok(()),
    }
}

/// Converts a name to at most 64 letters, digits, `_` and `-`. One that is empty or too long ends in a hash.
fn fit(name: &str) -> String {
    let fitted: String =
        name.chars().map(|c| if c.is_ascii_alphanumeric() || c == '-' { c } else { '_' }).collect();
    if (1..=LONGEST_NAME).contains(&fitted.len()) {
        return fitted;
    }
    format!("{}_{}", &fitted[..fitted.len().min(LONGEST_NAME - 9)], &sha256_hex(name.as_bytes())[..8])
}

/// The schema of an object, without the arguments that are preset.
pub(super) fn visible(schema: Json, presets: &Arguments) -> Json {
    let mut schema = if schema.is_object() { schema } else { json!({}) };
    schema["type"] = json!("object");
    let mut properties = schema["properties"].as_object().cloned().unwrap_or_default();
    properties.retain(|name, _| !presets.contains_key(name));
    schema["properties"] = properties.into();
    if let Some(required) = schema.get_mut("required").and_then(Json::as_array_mut) {
        required.retain(|name| name.as_str().is_none_or(|name| !presets.contains_key(name)));
    }
    schema
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_fit_the_providers_and_stay_apart() {
        let mut offers = Vec::new();
        let long = "x".repeat(70);
        for name in ["get weather", "get_weather", "poem-read_get-document", &long, &long] {
            let spec = ToolSpec { name: name.to_owned(), description: String::new(), parameters: json!({}) };
            Offer::push(&mut offers, spec, None, None);
        }
        let names: Vec<&str> = offers.iter().map(|offer| offer.spec.name.as_str()).collect();
        assert_eq!(names[..3], ["get_weather", "get_weather_2", "poem-read_get-document"]);
        assert!(names[3] != names[4] && names[3].len() == 64 && names[4].len() == 64, "{names:?}");
        assert!(offers[0].is("get weather"));
    }
}
