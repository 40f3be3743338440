//! Evaluates one dataset item of an eval run: runs the agent on its input, and then applies each scorer to the answer.

use super::record::{Case, Eval, Item, ItemMetadata, ItemResult, Score, Scorer};
use super::scoring::{self, Reply};
use crate::generation::{self, Request};
use crate::jobs::{ask, call_tool, ensure_needs_no_client, starter};
use crate::models::{self, Binding, Message, Prompt};
use crate::tools::Invocation;
use crate::usage::Attribution;
use crate::{Caller, Code, Error, Record, Result, Runtime, knowledge};
use formwork_model::{Json, Secret};
use serde_json::json;

const JUDGE: &str = "You grade an answer. Reply with one JSON object and nothing else: \
    {\"score\": <a number from 0 to 1>, \"reasoning\": \"<why>\"}";

/// The context that all items of a run share.
pub(super) struct RunContext {
    pub(super) run: Record,
    pub(super) agent: Record,
    pub(super) agent_version: Option<u64>,
    pub(super) eval_id: String,
    pub(super) eval: Secret<Eval>,
    /// The `output_schema` of the version that is tested, or null.
    pub(super) output_schema: Json,
    /// Whether answers may be stored.
    pub(super) keeps_content: bool,
}

/// Evaluates an item and returns its result. A failure of the agent or a scorer is recorded in the result.
pub(super) async fn result(runtime: &Runtime, setting: &RunContext, item: &Record) -> Result<ItemResult> {
    let shown: Item = item.parse(&item.shown()?)?;
    let mut result = ItemResult {
        eval_id: setting.eval_id.clone(),
        eval_run_id: setting.run.id.clone(),
        dataset_item_id: item.id.clone(),
        input: Some(shown.input).filter(Json::is_array),
        expected_output: shown.expected_output.as_str().map(str::to_owned),
        ..ItemResult::default()
    };
    match score(runtime, setting, item, &mut result).await {
        Ok(scores) => {
            result.passed = scores.iter().all(|score| score.passed);
            result.scores = scores;
        }
        Err(error) => {
            let failed = error.meta["generation_id"].as_str().map(str::to_owned);
            result.generation_id = result.generation_id.or(failed);
            let message = error.to_json()["message"].take();
            result.error = Some(format!("{}: {}", error.code, message.as_str().unwrap_or_default()));
        }
    }
    Ok(result)
}

/// Runs the agent on an item and scores its answer. Stores the generation's id and the answer in `result`.
async fn score(
    runtime: &Runtime,
    setting: &RunContext,
    item: &Record,
    result: &mut ItemResult,
) -> Result<Vec<Score>> {
    let RunContext { run, agent, .. } = setting;
    if item.doc.get("sealed").is_some() {
        return Err(Error::invalid("The item holds a secret, which is never sent to a model or a scorer"));
    }
    // Act as whoever started the run, with their current permissions.
    let caller = starter(runtime, run).await?;
    let key = format!("{}:{}", run.id, item.id);
    let Item { input, expected_output, metadata } = item.properties()?;
    let request = Request {
        messages: generation::read_messages(runtime, &caller, &run.project, &input).await?,
        agent_version: setting.agent_version,
        idempotency_key: Some(key.clone()),
        // Test cases are not facts to remember.
        extract: Some(false),
        ..Request::default()
    };
    let outcome = ask(runtime, &caller, agent, request).await?;
    result.generation_id = Some(outcome.generation_id.clone());
    ensure_needs_no_client(&outcome)?;
    result.output = setting.keeps_content.then(|| outcome.content.clone());
    if let Some(approval) = outcome.approvals.first() {
        let message =
            format!("The agent's call waits for the approval '{approval}', so its answer is not final.");
        return Err(Error::new(Code::GuardrailApprovalRequired, message));
    }
    let expected = expected_output.as_str().map(str::to_owned);
    let case = Case {
        input,
        output: outcome.content,
        expected,
        item: ItemMetadata { metadata },
        object: outcome.object,
    };
    let mut scores = Vec::new();
    for (index, scorer) in setting.eval.expose().scorers.iter().enumerate() {
        let mut score =
            run_scorer(runtime, &caller, setting, scorer, format!("{key}:scorer:{index}"), &case).await?;
        // Reasons quote the answer.
        if !setting.keeps_content {
            score.reasoning = None;
        }
        scores.push(score);
    }
    Ok(scores)
}

/// Applies one scorer to an answer. `key` is the idempotency key for a scorer that calls a tool.
async fn run_scorer(
    runtime: &Runtime,
    caller: &Caller,
    setting: &RunContext,
    scorer: &Scorer,
    key: String,
    case: &Case,
) -> Result<Score> {
    let project = &setting.run.project;
    let (threshold, reply) = match scorer {
        Scorer::LlmJudge { prompt, pass_threshold, ai_provider_id, model } => {
            let prompt = Prompt {
                instructions: Some(JUDGE.to_owned()),
                messages: vec![Message::user(scoring::judge_prompt(prompt, case))],
                ..Prompt::default()
            };
            let binding = Binding {
                ai_provider_id: ai_provider_id.clone(),
                model: model.clone(),
                ..Binding::default()
            };
            let attribution = Attribution::new(caller, project);
            let answer = Box::pin(models::complete(runtime, &attribution, &binding, &prompt, None)).await?;
            (Some(*pass_threshold), scoring::judge_reply(&answer.content)?)
        }
        Scorer::Tool { tool_id, action, preset_parameters, pass_threshold, .. } => {
            let mut input = preset_parameters.clone().unwrap_or_default();
            input.extend(json!(case).as_object().cloned().unwrap_or_default());
            let call = Invocation { action: action.clone(), input: input.into(), idempotency_key: Some(key) };
            (*pass_threshold, Reply::from_json(call_tool(runtime, caller, project, tool_id, call).await?))
        }
        Scorer::EmbeddingSimilarity { pass_threshold } => {
            let expected = case.expected.as_deref();
            let expected = expected.ok_or_else(|| scoring::failed("The item has no `expected_output`"))?;
            let cosine = Box::pin(knowledge::similarity(runtime, &case.output, expected)).await?;
            (Some(*pass_threshold), Reply { score: cosine.clamp(0.0, 1.0).into(), ..Reply::default() })
        }
        // The other scorers need no I/O.
        _ => return scoring::local(scorer, case, &setting.output_schema),
    };
    scoring::from_reply(scorer, threshold, &reply)
}
