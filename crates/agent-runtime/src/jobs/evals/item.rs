//! One item of an eval run: a generation, then each scorer.

use super::scoring::{self, Score};
use crate::generation::{self, Request};
use crate::jobs::{ask, call_tool, needs_client, starter};
use crate::models::{self, Binding, Message, Prompt};
use crate::tools::Invocation;
use crate::usage::Attribution;
use crate::{Caller, Error, Record, Result, Runtime, knowledge};
use formwork_model::{Json, Secret};
use serde_json::json;

const JUDGE: &str = "You grade an answer. Reply with one JSON object and nothing else: \
    {\"score\": <a number from 0 to 1>, \"reasoning\": \"<why>\"}";

/// What all items of a run have in common.
pub(super) struct Setting {
    pub(super) run: Record,
    pub(super) agent: Record,
    /// The properties of the eval.
    pub(super) eval: Secret<Json>,
    /// The `output_schema` of the version that is tested, or null.
    pub(super) output_schema: Json,
    /// Whether answers may be stored.
    pub(super) keeps_content: bool,
}

/// The properties of an item's result. A failure is a result too.
pub(super) async fn result(runtime: &Runtime, setting: &Setting, item: &Record) -> Result<Json> {
    let shown = item.shown()?;
    let mut result = json!({
        "eval_id": setting.run.get("eval_id"),
        "eval_run_id": setting.run.id,
        "dataset_item_id": item.id,
        "input": shown["input"].as_array(),
        "expected_output": shown["expected_output"].as_str(),
    });
    match score(runtime, setting, item, &mut result).await {
        Ok(scores) => {
            result["passed"] = json!(scores.iter().all(|score| score.passed));
            result["scores"] = json!(scores);
        }
        Err(error) => {
            if result["generation_id"].is_null() {
                result["generation_id"] = error.meta["generation_id"].clone();
            }
            let message = error.to_json()["message"].take();
            result["error"] = json!(format!("{}: {}", error.code, message.as_str().unwrap_or_default()));
            result["passed"] = json!(false);
            result["scores"] = json!([]);
        }
    }
    Ok(result)
}

async fn score(runtime: &Runtime, setting: &Setting, item: &Record, result: &mut Json) -> Result<Vec<Score>> {
    let Setting { run, agent, .. } = setting;
    if item.doc.get("sealed").is_some() {
        return Err(Error::invalid("The item holds a secret, which is never sent to a model or a scorer"));
    }
    let caller = starter(runtime, run).await?;
    let key = format!("{}:{}", run.id, item.id);
    let request = Request {
        messages: generation::read_messages(runtime, &caller, &run.project, item.get("input")).await?,
        agent_version: run.system("agent_version").as_u64(),
        idempotency_key: Some(key.clone()),
        // Test cases are not facts to remember.
        extract: Some(false),
        ..Request::default()
    };
    let outcome = ask(runtime, &caller, agent, request).await?;
    result["generation_id"] = json!(outcome.generation_id);
    if !outcome.pending.is_empty() {
        return Err(needs_client(&outcome));
    }
    if setting.keeps_content {
        result["output"] = json!(outcome.content);
    }
    let mut case = json!({
        "input": item.get("input"),
        "output": outcome.content,
        "expected": item.get("expected_output"),
        "item": { "metadata": item.get("metadata") },
    });
    if let Some(object) = outcome.object {
        case["object"] = object;
    }
    let mut scores = Vec::new();
    for (index, scorer) in setting.eval.expose()["scorers"].as_array().into_iter().flatten().enumerate() {
        let mut score =
            one(runtime, &caller, setting, (scorer, format!("{key}:scorer:{index}")), &case).await?;
        // Reasons quote the answer.
        score.reasoning = score.reasoning.filter(|_| setting.keeps_content);
        scores.push(score);
    }
    Ok(scores)
}

async fn one(
    runtime: &Runtime,
    caller: &Caller,
    setting: &Setting,
    (scorer, key): (&Json, String),
    case: &Json,
) -> Result<Score> {
    let project = &setting.run.project;
    let reply = match scorer["type"].as_str() {
        Some("llm_judge") => {
            let question = scoring::judge_prompt(scorer["prompt"].as_str().unwrap_or_default(), case);
            let prompt = Prompt {
                instructions: Some(JUDGE.to_owned()),
                messages: vec![Message::user(question)],
                ..Prompt::default()
            };
            let (attribution, binding) = (Attribution::new(caller, project), Binding::of(scorer));
            let answer = Box::pin(models::complete(runtime, &attribution, &binding, &prompt, None)).await?;
            scoring::judge_reply(&answer.content)?
        }
        Some("tool") => {
            let mut input = scorer["preset_parameters"].as_object().cloned().unwrap_or_default();
            input.extend(case.as_object().cloned().unwrap_or_default());
            let action = scorer["action"].as_str().map(str::to_owned);
            let call = Invocation { action, input: input.into(), idempotency_key: Some(key) };
            call_tool(runtime, caller, (project, scorer["tool_id"].as_str().unwrap_or_default()), call)
                .await?
        }
        Some("embedding_similarity") => {
            let expected = case["expected"].as_str();
            let expected = expected.ok_or_else(|| scoring::failed("The item has no `expected_output`"))?;
            let output = case["output"].as_str().unwrap_or_default();
            let cosine = Box::pin(knowledge::similarity(runtime, output, expected)).await?;
            json!({ "score": cosine.clamp(0.0, 1.0) })
        }
        _ => return scoring::local(scorer, case, &setting.output_schema),
    };
    scoring::from_reply(scorer, &reply)
}
