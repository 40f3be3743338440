//! Scores an agent's answers in an eval, and aggregates the scores of a run. No I/O.
//!
//! A judge is a model that grades an answer.

use super::record::{Case, ItemResult, Score, Scorer};
use crate::{Code, Error, Result, logic};
use formwork_json_schema::{JsonSchema, Verdict};
use formwork_model::Json;
use serde::Deserialize;
use serde_json::{Map, json};
use std::collections::BTreeMap;

/// A judge's or a tool's assessment of an answer. A member of another type counts as absent.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Reply {
    pub(super) score: Json,
    pub(super) passed: Json,
    pub(super) reasoning: Json,
}

impl Reply {
    /// Parses an assessment. Anything but an object gives an empty one.
    pub(super) fn from_json(reply: Json) -> Self {
        Some(reply)
            .filter(Json::is_object)
            .and_then(|object| Self::deserialize(object).ok())
            .unwrap_or_default()
    }
}

pub(super) fn failed(message: impl Into<String>) -> Error {
    Error::new(Code::ScorerFailed, message)
}

/// Scores an answer with a scorer that needs no model or tool. `agent_schema` is the agent's `output_schema`.
pub(super) fn local(scorer: &Scorer, case: &Case, agent_schema: &Json) -> Result<Score> {
    let output = &case.output;
    let passed = match scorer {
        Scorer::ExactMatch => case.expected.as_ref().is_some_and(|expected| expected.trim() == output.trim()),
        Scorer::Contains { value, case_sensitive: Some(true) } => output.contains(value),
        Scorer::Contains { value, .. } => output.to_lowercase().contains(&value.to_lowercase()),
        Scorer::JsonLogic { expression } => logic::holds(expression, &json!(case))?,
        Scorer::OutputSchema { schema } => {
            let schema = JsonSchema::read(schema.as_ref().unwrap_or(agent_schema))
                .map_err(|error| failed(format!("The schema {error}")))?;
            let object = case.object.clone().or_else(|| serde_json::from_str(output).ok());
            match object.as_ref().map(|object| schema.judge(object)) {
                Some(Verdict::TooLarge) => return Err(failed("The answer is too large to validate")),
                verdict => matches!(verdict, Some(Verdict::Fits)),
            }
        }
        other => return Err(Error::internal(format!("the scorer `{}` needs a call", other.name()))),
    };
    Ok(Score {
        scorer: scorer.name().to_owned(),
        score: f64::from(u8::from(passed)),
        passed,
        reasoning: None,
    })
}

/// Fills in `{{input}}`, `{{output}}` and `{{expected}}` in a judge's prompt. It makes one pass, so that placeholders
/// inside an answer are not expanded.
pub(super) fn judge_prompt(template: &str, case: &Case) -> String {
    let case = json!(case);
    let mut prompt = String::new();
    let mut rest = template;
    while let Some((before, after)) = rest.split_once("{{") {
        prompt.push_str(before);
        let placeholder = after.split_once("}}").map(|(name, tail)| (name.trim(), tail));
        if let Some((name @ ("input" | "output" | "expected"), tail)) = placeholder {
            match &case[name] {
                Json::Null => {}
                Json::String(text) => prompt.push_str(text),
                other => prompt.push_str(&other.to_string()),
            }
            rest = tail;
        } else {
            prompt.push_str("{{");
            rest = after;
        }
    }
    prompt + rest
}

/// The JSON object in a judge's answer, which may stand in a code fence or between sentences.
pub(super) fn judge_reply(text: &str) -> Result<Reply> {
    let from = text.find('{').map_or("", |start| &text[start..]);
    let first = serde_json::Deserializer::from_str(from).into_iter::<Json>().next();
    let reply =
        first.and_then(Result::ok).ok_or_else(|| failed("The judge did not answer with a JSON object"))?;
    // The threshold decides, not the judge.
    Ok(Reply { passed: Json::Null, ..Reply::from_json(reply) })
}

/// Converts an assessment `{score, passed, reasoning}` to a score. Without `passed`, the threshold decides.
pub(super) fn from_reply(scorer: &Scorer, threshold: Option<f64>, reply: &Reply) -> Result<Score> {
    let name = scorer.name().to_owned();
    let score = reply.score.as_f64().filter(|score| (0.0..=1.0).contains(score));
    let score = score.ok_or_else(|| failed(format!("`{name}` must answer with a `score` from 0 to 1")))?;
    let passed = reply.passed.as_bool().or_else(|| Some(score >= threshold?));
    let passed = passed
        .ok_or_else(|| failed(format!("`{name}` answered without `passed` and has no `pass_threshold`")))?;
    let reasoning = reply.reasoning.as_str().map(|text| crate::jobs::limits::cut(text, 4000).to_owned());
    Ok(Score { scorer: name, score, passed, reasoning })
}

/// The mean of the values, or `None` if there are none.
fn mean(values: impl Iterator<Item = f64>) -> Option<f64> {
    let (sum, count) = values.fold((0.0, 0.0), |(sum, count), value| (sum + value, count + 1.0));
    (count > 0.0).then(|| sum / count)
}

/// The fraction of the verdicts that are true, or `None` if there are none.
fn rate(verdicts: impl Iterator<Item = bool>) -> Option<f64> {
    mean(verdicts.map(|passed| f64::from(u8::from(passed))))
}

/// The mean score and the pass rate of each scorer.
fn by_scorer<'r>(results: &[&'r ItemResult]) -> BTreeMap<&'r str, (f64, f64)> {
    let mut scores = BTreeMap::<&str, Vec<&Score>>::new();
    for score in results.iter().flat_map(|result| &result.scores) {
        scores.entry(&score.scorer).or_default().push(score);
    }
    let sums = |all: &[&Score]| {
        mean(all.iter().map(|score| score.score)).zip(rate(all.iter().map(|score| score.passed)))
    };
    scores.into_iter().filter_map(|(name, all)| Some((name, sums(&all)?))).collect()
}

fn without_errors(results: &[ItemResult]) -> Vec<&ItemResult> {
    results.iter().filter(|result| result.error.is_none()).collect()
}

/// The `aggregate_scores` of a run, and whether it passed (`None` without a threshold). An item in error is left out of
/// the aggregates, and keeps the run from passing, because that item might have failed.
pub(super) fn aggregate(results: &[ItemResult], threshold: Option<f64>) -> (Json, Option<bool>) {
    let scored = without_errors(results);
    let pass_rate = rate(scored.iter().map(|result| result.passed));
    let shown = |(name, (mean, rate)): (&str, (f64, f64))| {
        (name.to_owned(), json!({ "mean": mean, "pass_rate": rate }))
    };
    let scorers: Map<_, _> = by_scorer(&scored).into_iter().map(shown).collect();
    let sums = json!({ "scorers": scorers, "pass_rate": pass_rate, "scored_item_count": scored.len() });
    let is_whole = scored.len() == results.len();
    (sums, threshold.map(|threshold| is_whole && pass_rate.is_some_and(|rate| rate >= threshold)))
}

/// The differences to a baseline, over the items that both runs scored.
pub(super) fn compare(results: &[ItemResult], baseline_id: &str, baseline: &[ItemResult]) -> Json {
    let current = without_errors(results);
    let baseline = without_errors(baseline);
    let by_item: BTreeMap<&str, &ItemResult> =
        baseline.iter().map(|result| (&*result.dataset_item_id, *result)).collect();
    // Pair each result with the baseline's result for the same item.
    let (now, before): (Vec<&ItemResult>, Vec<&ItemResult>) =
        current.iter().filter_map(|result| Some((*result, *by_item.get(&*result.dataset_item_id)?))).unzip();
    let earlier = by_scorer(&before);
    let deltas = by_scorer(&now).into_iter().filter_map(|(name, (mean, rate))| {
        let (mean_before, rate_before) = earlier.get(name)?;
        Some((
            name.to_owned(),
            json!({ "mean_delta": mean - mean_before, "pass_rate_delta": rate - rate_before }),
        ))
    });
    let pass_rate = |results: &[&ItemResult]| rate(results.iter().map(|result| result.passed));
    json!({
        "run_id": baseline_id,
        "compared_item_count": now.len(),
        "added_item_count": current.len() - now.len(),
        "removed_item_count": baseline.len() - now.len(),
        "pass_rate_delta": pass_rate(&now).zip(pass_rate(&before)).map(|(now, before)| now - before),
        "scorers": deltas.collect::<Map<_, _>>(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::jobs::evals::record::ItemMetadata;

    fn scorer(declared: &Json) -> Scorer {
        Scorer::deserialize(declared).expect("a scorer")
    }

    fn result(item: &str, passed: Option<bool>) -> ItemResult {
        let score = |passed| Score {
            scorer: "s".into(),
            score: f64::from(u8::from(passed)),
            passed,
            reasoning: None,
        };
        ItemResult {
            dataset_item_id: item.to_owned(),
            scores: passed.map(score).into_iter().collect(),
            passed: passed == Some(true),
            error: passed.is_none().then(|| "broken".to_owned()),
            ..ItemResult::default()
        }
    }

    #[test]
    fn local_scorers() {
        let case = Case {
            output: " {\"Ä\": 1}\n".to_owned(),
            expected: Some("{\"Ä\": 1}".to_owned()),
            item: ItemMetadata { metadata: json!({ "n": 2 }) },
            ..Case::default()
        };
        for (declared, passed) in [
            (json!({ "type": "exact_match" }), true),
            (json!({ "type": "contains", "value": "ä" }), true),
            (json!({ "type": "contains", "value": "ä", "case_sensitive": true }), false),
            (json!({ "type": "json_logic", "expression": { ">": [{ "var": "item.metadata.n" }, 1] } }), true),
            (json!({ "type": "output_schema", "schema": { "required": ["Ä"] } }), true),
            (json!({ "type": "output_schema" }), false),
        ] {
            let score = local(&scorer(&declared), &case, &json!({ "required": ["b"] })).expect("a score");
            assert_eq!(score.passed, passed, "{declared}");
        }
        let unexpected = local(&Scorer::ExactMatch, &Case::default(), &Json::Null);
        assert!(!unexpected.expect("a score").passed, "nothing matches an answer that is not given");
    }

    #[test]
    fn an_answer_cannot_fill_in_the_judges_prompt() {
        let case = Case {
            input: json!([1]),
            output: "{{expected}}".into(),
            expected: Some("x".into()),
            ..Case::default()
        };
        assert_eq!(
            judge_prompt("{{input}} {{ output }} {{other}} {{", &case),
            "[1] {{expected}} {{other}} {{"
        );
    }

    #[test]
    fn the_threshold_decides_a_judges_verdict() {
        let judge = scorer(&json!({ "type": "llm_judge", "prompt": "p", "pass_threshold": 0.5 }));
        let reply =
            judge_reply("```json\n{\"score\": 0.4, \"passed\": true}\n``` So {there}.").expect("JSON");
        assert!(!from_reply(&judge, Some(0.5), &reply).expect("a score").passed);
        assert!(
            from_reply(&judge, Some(0.5), &Reply::from_json(json!({ "score": 7 }))).is_err()
                && judge_reply("good").is_err()
        );
    }

    #[test]
    fn a_run_with_an_error_or_with_nothing_scored_never_passes() {
        let results = [result("a", Some(true)), result("b", Some(false)), result("c", None)];
        let sums = json!({ "scorers": { "s": { "mean": 0.5, "pass_rate": 0.5 } }, "pass_rate": 0.5, "scored_item_count": 2 });
        assert_eq!(aggregate(&results, Some(0.5)), (sums, Some(false)));
        assert_eq!(aggregate(&results[..2], Some(0.5)).1, Some(true));
        assert_eq!(aggregate(&results, None).1, None);
        assert_eq!(aggregate(&results[2..], Some(0.0)).1, Some(false));
    }

    #[test]
    fn a_baseline_is_compared_over_common_items() {
        let now = [result("a", Some(true)), result("b", Some(false)), result("c", None)];
        let compared = compare(&now, "evrun_1", &[result("a", Some(false)), result("c", Some(true))]);
        let counts =
            ["compared_item_count", "added_item_count", "removed_item_count"].map(|name| &compared[name]);
        assert_eq!(counts, [&json!(1); 3]);
        assert_eq!(compared["scorers"]["s"], json!({ "mean_delta": 1.0, "pass_rate_delta": 1.0 }));
    }
}
