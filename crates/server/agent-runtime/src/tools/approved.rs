//! Checks for an approved tool call: the tool still sends it to the same place, and edited arguments are valid.

use super::offer::{check_arguments, visible};
use super::{Kind, Tool, builtin};
use crate::{Code, Error, Result, Runtime};
use formwork_model::{Json, ProjectId, Secret};
use serde_json::json;

impl Tool {
    /// A keyed digest of where a call goes and what is sent beside its arguments, through all steps of a pipeline.
    /// Headers are left out, so that a credential can be rotated.
    pub(crate) async fn destination(&self, runtime: &Runtime, project: &ProjectId) -> Result<String> {
        let mut digest = [0; 32];
        let step_tools = self.step_tools(runtime, project).await?;
        for tool in std::iter::once(self).chain(&step_tools).map(Self::definition) {
            let steps = &tool.pipeline.steps;
            let calls: Json =
                steps.iter().map(|step| json!([step.tool_id, step.action, step.input])).collect();
            let execute = &tool.execute;
            let kind = format!("{:?}", tool.kind);
            let facts =
                json!([kind, execute.url, execute.method, tool.mcp.url, tool.preset_parameters, calls]);
            let facts = Secret::new(facts.to_string());
            digest = runtime.key.token(&[b"tool-destination", &digest, facts.expose().as_bytes()]);
        }
        Ok(formwork_secret::hex(&digest))
    }

    /// Fails unless the destination is still the one that an approval was asked for.
    pub(crate) async fn ensure_same_destination(
        &self,
        runtime: &Runtime,
        project: &ProjectId,
        asked: Option<&str>,
    ) -> Result<()> {
        if asked == Some(self.destination(runtime, project).await?.as_str()) {
            return Ok(());
        }
        let message = format!(
            "The URL, method, presets or steps of the tool `{}` changed while the call waited, so it did not run. \
             Reject the approval if it is pending, and ask again.",
            self.name()
        );
        Err(Error::new(Code::ApprovalOutdated, message))
    }

    /// Checks an approver's arguments. Those of an `mcp` tool are checked by its server.
    pub(crate) fn check(&self, runtime: &Runtime, action: Option<&str>, arguments: &Json) -> Result<()> {
        let presets = &self.definition().preset_parameters;
        let schema = match (self.kind(), action) {
            (Kind::Builtin, Some(action)) => builtin::spec(runtime, action)?.parameters,
            (Kind::Builtin | Kind::Mcp, _) => return Ok(()),
            _ => self.definition().parameters.clone(),
        };
        let mut members = arguments.as_object().cloned().unwrap_or_default();
        members.retain(|name, _| !presets.contains_key(name));
        check_arguments(self.name(), &visible(schema, presets), &members.into())
    }
}
