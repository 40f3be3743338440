//! A run's state: writing a path of it, and checking it against `state_schema`.

use crate::{Code, Error, Result};
use formwork_json_schema::{Faults, JsonSchema, Verdict};
use formwork_model::Json;
use serde_json::json;

/// The members of the state that the run writes itself.
const OWN: [&str; 2] = ["input", "nodes"];
/// Keywords that a later node may still satisfy.
const INCOMPLETE: [&str; 4] = ["required", "dependentRequired", "dependencies", "minProperties"];
/// Keywords that a later node may still satisfy, if they apply to the state as a whole.
const COMBINED: [&str; 3] = ["anyOf", "oneOf", "not"];

/// The names in a path, which may begin with `state.`.
pub(super) fn names(path: &str) -> Vec<&str> {
    path.strip_prefix("state.").unwrap_or(path).split('.').collect()
}

/// Sets the value at a path, and replaces anything on the way that is not an object with one.
pub(super) fn write(mut place: &mut Json, names: &[&str], value: Json) {
    for name in names {
        if !place.is_object() {
            *place = json!({});
        }
        place = &mut place[*name];
    }
    *place = value;
}

/// An orchestration's compiled `state_schema`.
pub(super) struct StateSchema {
    schema: JsonSchema,
    /// Those of [`OWN`] that the schema does not name, and so does not see.
    hidden: Vec<&'static str>,
}

impl StateSchema {
    /// Compiles a `state_schema`.
    pub(super) fn read(schema: &Json) -> Result<Self> {
        let is_named = |name: &str| {
            let required = schema["required"].as_array();
            schema["properties"].get(name).is_some() || required.is_some_and(|all| all.contains(&json!(name)))
        };
        let hidden = OWN.into_iter().filter(|name| !is_named(name)).collect();
        let schema = JsonSchema::read(schema)
            .map_err(|error| Error::invalid(format!("The orchestration's `state_schema` {error}")))?;
        Ok(Self { schema, hidden })
    }

    /// Checks a state. Until the run ends, members may be missing. The error quotes no value.
    pub(super) fn check(&self, state: &Json, is_final: bool) -> Result<()> {
        let members = state.as_object().into_iter().flatten();
        let seen = members.filter(|(name, _)| !self.hidden.contains(&name.as_str()));
        let seen = Json::Object(seen.map(|(name, value)| (name.clone(), value.clone())).collect());
        let mut problems = Vec::new();
        match self.schema.judge(&seen) {
            Verdict::Fits => {}
            Verdict::TooLarge | Verdict::Unfit(Faults::Untold) => {
                if is_final {
                    problems.push("it is too large to check".to_owned());
                }
            }
            Verdict::Unfit(Faults::Told(faults)) => {
                for fault in &faults {
                    let keyword = fault.schema_path().as_str().rsplit('/').next().unwrap_or_default();
                    let path = fault.instance_path().as_str();
                    // A later node may still fix these faults, so they count only in the final check.
                    let may_heal =
                        INCOMPLETE.contains(&keyword) || (path.is_empty() && COMBINED.contains(&keyword));
                    if is_final || !may_heal {
                        problems.push(format!("state{path}: {}", fault.masked()));
                    }
                }
            }
        }
        if problems.is_empty() {
            return Ok(());
        }
        problems.truncate(10);
        let message = format!("The state does not match `state_schema`: {}", problems.join("; "));
        Err(Error::new(Code::OrchestrationStateInvalid, message))
    }
}
