//! Scores and their sums. No I/O.

use crate::{Error, Result, logic};
use formwork_json_schema::{JsonSchema, Verdict};
use formwork_model::Json;
use serde::{Deserialize, Serialize};
use serde_json::{Map, json};
use std::collections::BTreeMap;

/// One scorer's verdict on one answer.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[allow(clippy::struct_field_names, reason = "the names that results show")]
pub(super) struct Score {
    pub(super) scorer: String,
    pub(super) score: f64,
    pub(super) passed: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) reasoning: Option<String>,
}

/// What sums are made of: a stored result.
#[derive(Clone, Debug, Deserialize)]
pub(super) struct Scored {
    pub(super) dataset_item_id: String,
    pub(super) scores: Vec<Score>,
    pub(super) passed: bool,
    #[serde(default)]
    pub(super) error: Option<String>,
}

pub(super) fn failed(message: impl Into<String>) -> Error {
    Error::new(422, "SCORER_FAILED", message)
}

/// What results call a scorer: its `name` if it is a tool, else its type.
fn name_of(scorer: &Json) -> String {
    scorer["name"].as_str().or(scorer["type"].as_str()).unwrap_or_default().to_owned()
}

/// The verdict of a scorer that calls nothing. `case` has `input`, `output`, `object`, `expected` and `item`;
/// `agent_schema` is the agent's `output_schema`.
pub(super) fn local(scorer: &Json, case: &Json, agent_schema: &Json) -> Result<Score> {
    let output = case["output"].as_str().unwrap_or_default();
    let passed = match scorer["type"].as_str().unwrap_or_default() {
        "exact_match" => case["expected"].as_str().is_some_and(|expected| expected.trim() == output.trim()),
        "contains" => {
            let value = scorer["value"].as_str().unwrap_or_default();
            if scorer["case_sensitive"] == true {
                output.contains(value)
            } else {
                output.to_lowercase().contains(&value.to_lowercase())
            }
        }
        "json_logic" => logic::holds(&scorer["expression"], case)?,
        "output_schema" => {
            let schema = scorer.get("schema").filter(|schema| !schema.is_null()).unwrap_or(agent_schema);
            let schema = JsonSchema::read(schema).map_err(|error| failed(format!("The schema {error}")))?;
            let object = case.get("object").cloned().or_else(|| serde_json::from_str(output).ok());
            match object.as_ref().map(|object| schema.judge(object)) {
                Some(Verdict::TooLarge) => return Err(failed("The answer is too large to validate")),
                verdict => matches!(verdict, Some(Verdict::Fits)),
            }
        }
        other => return Err(Error::unsupported(format!("Scorers of type `{other}` do not run"))),
    };
    Ok(Score { scorer: name_of(scorer), score: f64::from(u8::from(passed)), passed, reasoning: None })
}

/// Fills in a judge's prompt in one pass, so that an answer cannot bring placeholders of its own.
pub(super) fn judge_prompt(template: &str, case: &Json) -> String {
    let (mut prompt, mut rest) = (String::new(), template);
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
pub(super) fn judge_reply(text: &str) -> Result<Json> {
    let from = text.find('{').map_or("", |start| &text[start..]);
    let first = serde_json::Deserializer::from_str(from).into_iter::<Json>().next();
    let mut reply =
        first.and_then(Result::ok).ok_or_else(|| failed("The judge did not answer with a JSON object"))?;
    // The threshold decides, not the judge.
    reply["passed"] = Json::Null;
    Ok(reply)
}

/// The verdict in a reply `{score, passed, reasoning}`. Without `passed`, the scorer's threshold decides.
pub(super) fn from_reply(scorer: &Json, reply: &Json) -> Result<Score> {
    let name = name_of(scorer);
    let score = reply["score"].as_f64().filter(|score| (0.0..=1.0).contains(score));
    let score = score.ok_or_else(|| failed(format!("`{name}` must answer with a `score` from 0 to 1")))?;
    let passed = reply["passed"].as_bool().or_else(|| Some(score >= scorer["pass_threshold"].as_f64()?));
    let passed = passed
        .ok_or_else(|| failed(format!("`{name}` answered without `passed` and has no `pass_threshold`")))?;
    let reasoning = reply["reasoning"].as_str().map(|text| crate::jobs::limits::cut(text, 4000).to_owned());
    Ok(Score { scorer: name, score, passed, reasoning })
}

/// The mean of some numbers; `None` of none.
fn mean(values: impl Iterator<Item = f64>) -> Option<f64> {
    let (sum, count) = values.fold((0.0, 0.0), |(sum, count), value| (sum + value, count + 1.0));
    (count > 0.0).then(|| sum / count)
}

fn rate(verdicts: impl Iterator<Item = bool>) -> Option<f64> {
    mean(verdicts.map(|passed| f64::from(u8::from(passed))))
}

/// The mean score and the pass rate of each scorer.
fn by_scorer<'r>(results: &[&'r Scored]) -> BTreeMap<&'r str, (f64, f64)> {
    let mut scores = BTreeMap::<&str, Vec<&Score>>::new();
    for score in results.iter().flat_map(|result| &result.scores) {
        scores.entry(&score.scorer).or_default().push(score);
    }
    let sums = |all: &[&Score]| mean(all.iter().map(|it| it.score)).zip(rate(all.iter().map(|it| it.passed)));
    scores.into_iter().filter_map(|(name, all)| Some((name, sums(&all)?))).collect()
}

fn without_errors(results: &[Scored]) -> Vec<&Scored> {
    results.iter().filter(|result| result.error.is_none()).collect()
}

/// The `aggregate_scores` of a run, and whether it passed. Items with errors count neither way.
pub(super) fn aggregate(results: &[Scored], threshold: Option<f64>) -> (Json, Option<bool>) {
    let scored = without_errors(results);
    let pass_rate = rate(scored.iter().map(|result| result.passed));
    let shown = |(name, (mean, rate)): (&str, (f64, f64))| {
        (name.to_owned(), json!({ "mean": mean, "pass_rate": rate }))
    };
    let scorers: Map<_, _> = by_scorer(&scored).into_iter().map(shown).collect();
    let sums = json!({ "scorers": scorers, "pass_rate": pass_rate, "scored_item_count": scored.len() });
    (sums, threshold.map(|threshold| pass_rate.is_some_and(|rate| rate >= threshold)))
}

/// The differences to a baseline, over the items that both runs scored.
pub(super) fn compare(results: &[Scored], baseline_id: &str, baseline: &[Scored]) -> Json {
    let (current, baseline) = (without_errors(results), without_errors(baseline));
    let by_item: BTreeMap<&str, &Scored> = baseline.iter().map(|it| (&*it.dataset_item_id, *it)).collect();
    let (now, before): (Vec<&Scored>, Vec<&Scored>) =
        current.iter().filter_map(|result| Some((*result, *by_item.get(&*result.dataset_item_id)?))).unzip();
    let earlier = by_scorer(&before);
    let deltas = by_scorer(&now).into_iter().filter_map(|(name, (mean, rate))| {
        let (mean_before, rate_before) = earlier.get(name)?;
        Some((
            name.to_owned(),
            json!({ "mean_delta": mean - mean_before, "pass_rate_delta": rate - rate_before }),
        ))
    });
    let pass_rate = |results: &[&Scored]| rate(results.iter().map(|result| result.passed));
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

    fn result(item: &str, passed: Option<bool>) -> Scored {
        let score = |passed| Score {
            scorer: "s".into(),
            score: f64::from(u8::from(passed)),
            passed,
            reasoning: None,
        };
        Scored {
            dataset_item_id: item.to_owned(),
            scores: passed.map(score).into_iter().collect(),
            passed: passed == Some(true),
            error: passed.is_none().then(|| "broken".to_owned()),
        }
    }

    #[test]
    fn local_scorers() {
        let case = json!({ "output": " {\"Ä\": 1}\n", "expected": "{\"Ä\": 1}", "item": { "metadata": { "n": 2 } } });
        for (scorer, passed) in [
            (json!({ "type": "exact_match" }), true),
            (json!({ "type": "contains", "value": "ä" }), true),
            (json!({ "type": "contains", "value": "ä", "case_sensitive": true }), false),
            (json!({ "type": "json_logic", "expression": { ">": [{ "var": "item.metadata.n" }, 1] } }), true),
            (json!({ "type": "output_schema", "schema": { "required": ["Ä"] } }), true),
            (json!({ "type": "output_schema" }), false),
        ] {
            let score = local(&scorer, &case, &json!({ "required": ["b"] })).expect("a score");
            assert_eq!(score.passed, passed, "{scorer}");
        }
        let unexpected = local(&json!({ "type": "exact_match" }), &json!({ "output": "" }), &Json::Null);
        assert!(!unexpected.expect("a score").passed, "nothing matches an answer that is not given");
    }

    #[test]
    fn an_answer_cannot_fill_in_the_judges_prompt() {
        let case = json!({ "input": [1], "output": "{{expected}}", "expected": "x" });
        assert_eq!(
            judge_prompt("{{input}} {{ output }} {{other}} {{", &case),
            "[1] {{expected}} {{other}} {{"
        );
    }

    #[test]
    fn the_threshold_decides_a_judges_verdict() {
        let judge = json!({ "type": "llm_judge", "pass_threshold": 0.5 });
        let reply =
            judge_reply("```json\n{\"score\": 0.4, \"passed\": true}\n``` So {there}.").expect("JSON");
        assert!(!from_reply(&judge, &reply).expect("a score").passed);
        assert!(from_reply(&judge, &json!({ "score": 7 })).is_err() && judge_reply("good").is_err());
    }

    #[test]
    fn errors_count_neither_way_and_nothing_scored_never_passes() {
        let results = [result("a", Some(true)), result("b", Some(false)), result("c", None)];
        let sums = json!({ "scorers": { "s": { "mean": 0.5, "pass_rate": 0.5 } }, "pass_rate": 0.5, "scored_item_count": 2 });
        assert_eq!(aggregate(&results, Some(0.5)), (sums, Some(true)));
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
