//! `pipeline` tools: other tools in order, each with a mapping over what came before.

use super::definition::Step;
use super::{Arguments, Scope, Tool};
use crate::{Code, Error, Result, Runtime, logic};
use formwork_model::{Json, ProjectId};
use serde_json::json;
use std::collections::BTreeSet;

/// How deep pipelines may call pipelines.
const DEEPEST: u32 = 5;

impl Tool {
    /// The tools that a pipeline's steps reach, at any depth. Their order is part of the stored [`Self::destination`].
    pub(crate) async fn step_tools(&self, runtime: &Runtime, project: &ProjectId) -> Result<Vec<Self>> {
        let mut reached = Vec::new();
        let mut open = Vec::new();
        // Pipelines may form a cycle.
        let mut seen = BTreeSet::new();
        loop {
            for step in &reached.last().unwrap_or(self).definition().pipeline.steps {
                match &step.tool_id {
                    None => open.push(Self::inline(&step.tool)?),
                    Some(id) if seen.insert(id.clone()) => {
                        if let Some(record) = runtime.find(project, "tool", id).await? {
                            open.push(Self::from_record(runtime, &record)?);
                        }
                    }
                    Some(_) => {}
                }
            }
            let Some(next) = open.pop() else { return Ok(reached) };
            reached.push(next);
        }
    }
}

/// Runs the steps in order. Returns the pipeline's `output` mapping, or without one the last step's result.
pub(super) async fn call(scope: &Scope<'_>, tool: &Tool, arguments: Arguments) -> Result<Json> {
    if scope.pipelines >= DEEPEST {
        return Err(Error::new(
            Code::PipelineDepthExceeded,
            format!("Pipelines can be nested {DEEPEST} deep at most"),
        ));
    }
    let pipeline = &tool.definition().pipeline;
    // Mappings read the pipeline's arguments as `input`, and earlier results as `steps.<id>`.
    let mut data = json!({ "input": arguments, "steps": {} });
    let mut last = Json::Null;
    for step in &pipeline.steps {
        let id = step.id.as_str();
        let idempotency_key = scope.idempotency_key.as_ref().map(|key| format!("{key}:{id}"));
        let inner = Scope { pipelines: scope.pipelines + 1, idempotency_key, ..scope.clone() };
        last = run(&inner, tool, step, &data).await.map_err(|error| {
            if error.is(Code::PipelineDepthExceeded) {
                return error;
            }
            let cause = error.to_json();
            let message =
                format!("The pipeline step `{id}` failed: {}", cause["message"].as_str().unwrap_or_default());
            let failed = Error::new(Code::PipelineStepFailed, message).transient(error.transient);
            failed.with("step_id", id).with("cause", cause)
        })?;
        data["steps"][id] = last.clone();
    }
    if pipeline.output.is_null() { Ok(last) } else { logic::map(&pipeline.output, &data) }
}

/// Calls one step's stored or inline tool, with the step's input mapping applied to `data`.
async fn run(scope: &Scope<'_>, pipeline: &Tool, step: &Step, data: &Json) -> Result<Json> {
    let tool = match &step.tool_id {
        Some(id) => Tool::load(scope.runtime, scope.project, id).await?,
        None => Tool { secrets: pipeline.secrets.clone(), ..Tool::inline(&step.tool)? },
    };
    tool.call(scope, step.action.as_deref(), logic::map(&step.input, data)?).await
}
