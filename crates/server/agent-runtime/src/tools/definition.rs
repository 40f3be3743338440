//! The properties of a tool.

use super::{Arguments, template};
use crate::{Error, Result};
use formwork_model::{Json, Secret};
use formwork_secret::{Wipe, for_each_text};
use serde::Deserialize;
use std::collections::BTreeSet;

/// How a tool is run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Kind {
    #[default]
    Http,
    Builtin,
    Mcp,
    Pipeline,
    Client,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Definition {
    pub(crate) name: String,
    #[serde(rename = "type")]
    pub(crate) kind: Kind,
    pub(crate) guardrail_ids: Vec<String>,
    pub(super) description: String,
    /// A JSON Schema, or null.
    pub(super) parameters: Json,
    pub(super) execute: Target,
    pub(super) mcp: Target,
    pub(super) actions: Option<Vec<String>>,
    pub(super) denied_actions: Vec<String>,
    pub(super) context_keys: Option<Vec<String>>,
    pub(super) preset_parameters: Arguments,
    pub(super) pipeline: Pipeline,
    /// A mapping, or null.
    pub(super) output_mapping: Json,
}

/// Where requests go: `execute` or `mcp`.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Target {
    pub(super) url: Option<String>,
    pub(super) method: Option<String>,
    headers: Option<Arguments>,
    pub(super) body_mode: Option<BodyMode>,
    /// It is parsed once its secret tokens are filled in.
    pub(super) auth: Json,
}

#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum BodyMode {
    Json,
    Multipart,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Pipeline {
    pub(super) steps: Vec<Step>,
    /// A mapping, or null.
    pub(super) output: Json,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Step {
    pub(super) id: String,
    pub(super) tool_id: Option<String>,
    /// The properties of an inline tool, or null.
    pub(super) tool: Json,
    pub(super) action: Option<String>,
    /// A mapping.
    pub(super) input: Json,
}

impl Definition {
    /// Reads decrypted properties. The error quotes none of them.
    pub(super) fn read(properties: &Json) -> Result<Secret<Self>> {
        let present = Secret::new(crate::records::present(properties));
        let read = serde_path_to_error::deserialize(present.expose());
        read.map(Secret::new)
            .map_err(|error| Error::invalid(format!("A tool's `{}` is not valid", error.path())))
    }

    /// The keys, in lower case, that the tool takes with `{{context:…}}`.
    pub(crate) fn taken_context_keys(&self) -> BTreeSet<String> {
        let headers = self.execute.headers.iter().chain(&self.mcp.headers).flat_map(Arguments::values);
        let mut keys = BTreeSet::new();
        for value in headers.chain(self.preset_parameters.values()).chain([&self.execute.auth]) {
            for_each_text(value, &mut |text| keys.extend(template::context_keys(text)));
        }
        keys
    }

    /// Whether one of the actions of a `builtin` or `mcp` tool may be called.
    pub(super) fn allows(&self, action: &str) -> bool {
        let has = |list: &[String]| list.iter().any(|known| known == action);
        match self.kind {
            Kind::Mcp => self.actions.as_deref().is_none_or(has) && !has(&self.denied_actions),
            _ => self.actions.as_deref().is_some_and(has),
        }
    }
}

impl Target {
    pub(super) fn headers(&self) -> impl Iterator<Item = (&str, &str)> {
        self.headers.iter().flatten().filter_map(|(name, value)| Some((name.as_str(), value.as_str()?)))
    }
}

impl Wipe for Definition {
    fn wipe(&mut self) {
        for target in [&mut self.execute, &mut self.mcp] {
            target.url.iter_mut().for_each(Wipe::wipe);
            target.headers.iter_mut().flat_map(Arguments::values_mut).for_each(Wipe::wipe);
            target.auth.wipe();
        }
        self.preset_parameters.values_mut().for_each(Wipe::wipe);
        for step in &mut self.pipeline.steps {
            step.tool.wipe();
            step.input.wipe();
        }
    }
}
