//! Eval runs, and the releases that they gate.

use super::id_of;
use crate::world::World;
use formwork_model::Json;
use formwork_scripted_provider::Reply;
use serde_json::json;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

impl World {
    /// An eval of an agent with one item for each question, which must all pass.
    async fn eval(&self, agent: &str, questions: &[&str], scorers: Json) -> String {
        let name = formwork_platform::records::new_id("n");
        let dataset = self.create("/datasets", json!({ "name": name })).await;
        for question in questions {
            let item = json!({ "input": [{ "role": "user", "content": question }], "expected_output": "You said: a" });
            self.create(&format!("/datasets/{dataset}/items"), item).await;
        }
        let eval = json!({ "name": name, "agent_id": agent, "dataset_id": dataset, "scorers": scorers, "pass_threshold": 1 });
        self.create("/evals", eval).await
    }

    async fn run_eval(&self, eval: &str, body: Json) -> Json {
        self.post(&format!("/evals/{eval}/runs"), body).await.ok()
    }
}

#[tokio::test]
async fn an_item_in_error_keeps_a_run_from_passing_although_all_others_pass() {
    let world = World::new().await;
    world.provider.respond(|seen| match &*seen.last_user_text() {
        "broken" => Reply::error(400, "no"),
        _ => Reply::text("fine"),
    });
    let scorers = json!([{ "type": "contains", "value": "fine" }]);
    let eval = world.eval(&world.agent(json!({})).await, &["a", "broken"], scorers).await;
    let run = world.run_eval(&eval, json!({ "wait": true })).await;
    assert_eq!(json!([run["passed"], run["aggregate_scores"]["pass_rate"]]), json!([false, 1.0]), "{run}");
}

#[tokio::test]
async fn a_failed_generation_is_an_error_and_not_a_zero() {
    let world = World::new().await;
    world.provider.respond(|seen| match &*seen.last_user_text() {
        "broken" => Reply::error(400, "no"),
        text => Reply::text(format!("You said: {text}")),
    });
    let agent = world.agent(json!({})).await;
    let scorers = json!([{ "type": "exact_match" }, { "type": "contains", "value": "SAID" }]);
    let eval = world.eval(&agent, &["a", "b", "broken"], scorers).await;
    let run = world.run_eval(&eval, json!({ "wait": true })).await;
    let summary =
        ["status", "passed", "item_count", "completed_count", "errored_count"].map(|name| &run[name]);
    assert_eq!(json!(summary), json!(["completed", false, 3, 2, 1]), "{run}");
    let scorers = json!({ "contains": { "mean": 1.0, "pass_rate": 1.0 }, "exact_match": { "mean": 0.5, "pass_rate": 0.5 } });
    assert_eq!(
        run["aggregate_scores"],
        json!({ "scorers": scorers, "pass_rate": 0.5, "scored_item_count": 2 })
    );
    let results = world.get(&format!("/evals/{eval}/runs/{}/results", id_of(&run))).await;
    let broken = results["data"]
        .as_array()
        .expect("results")
        .iter()
        .find(|result| result["input"][0]["content"] == "broken");
    let broken = broken.expect("a result");
    assert!(broken["error"].as_str().is_some_and(|error| error.starts_with("AI_PROVIDER_ERROR")), "{broken}");
    assert!(broken["generation_id"].is_string());

    let again = world.run_eval(&eval, json!({ "wait": true, "baseline_run_id": run["id"] })).await;
    assert_eq!(again["aggregate_scores"]["baseline"]["compared_item_count"], 2);
    for wrong in [json!({ "agent_version": 9 }), json!({ "baseline_run_id": agent })] {
        world.post(&format!("/evals/{eval}/runs"), wrong).await.refused(400, "VALIDATION_FAILED");
    }
    world.send("DELETE", &format!("/evals/{eval}"), Json::Null).await.ok();
    assert_eq!(world.get("/eval-results").await["total"], 0);
}

#[tokio::test]
async fn a_judge_and_a_tool_score() {
    let world = World::new().await;
    world.provider.script([Reply::text("fine"), Reply::text(r#"{"score": 0.8, "reasoning": "close"}"#)]);
    world.provider.serve("/score", |seen| {
        Reply::json(200, &json!({ "score": 0.25, "passed": seen.body["output"] == "fine" }))
    });
    let provider = world.ai_provider().await;
    let scorers = json!([
        { "type": "llm_judge", "prompt": "Is {{output}} good?", "pass_threshold": 0.7, "ai_provider_id": provider },
        { "type": "tool", "name": "own", "tool_id": world.tool_at("/score").await },
    ]);
    let eval = world.eval(&world.agent(json!({ "ai_provider_id": provider })).await, &["a"], scorers).await;
    world.run_eval(&eval, json!({ "wait": true })).await;
    let expected = json!([
        { "scorer": "llm_judge", "score": 0.8, "passed": true, "reasoning": "close" },
        { "scorer": "own", "score": 0.25, "passed": true },
    ]);
    let result = &world.get("/eval-results").await["data"][0];
    assert_eq!(result["scores"], expected, "{result}");
    assert_eq!(world.provider.model_calls()[1].last_user_text(), "Is fine good?");
}

#[tokio::test]
async fn a_purge_takes_an_answer_out_of_its_eval_result_its_deliveries_and_its_firings() {
    let world = World::new().await;
    world.webhook_at("/hook", &["agents.generation.completed"]).await;
    world.provider.serve("/t", |_| Reply::json(200, &json!({})));
    let on_completed = json!({ "event_pattern": "agents.generation.completed" });
    world.trigger("event", "tool", &world.tool_at("/t").await, on_completed).await;
    let verdict = || Reply::text(r#"{"score": 1, "reasoning": "top secret"}"#);
    world.provider.script([Reply::text("top secret"), verdict()]);
    let provider = world.ai_provider().await;
    let judge = json!({ "type": "llm_judge", "prompt": "{{output}}", "pass_threshold": 0.7, "ai_provider_id": provider });
    let agent = world.agent(json!({ "ai_provider_id": provider })).await;
    let eval = world.eval(&agent, &["a"], json!([judge])).await;
    world.run_eval(&eval, json!({ "wait": true })).await;
    let has_answer = async |path: &str| world.get(path).await.to_string().contains("top secret");
    assert!(has_answer("/eval-results").await && has_answer("/webhook-deliveries").await);

    let purge_latest = async || {
        let page = world.get("/generations").await;
        let mut all = page["data"].as_array().expect("a page").iter();
        let generation =
            id_of(all.find(|one| one["content_redacted_at"].is_null()).expect("one with content"));
        world.send("DELETE", &format!("/generations/{generation}/content"), Json::Null).await.ok();
    };
    purge_latest().await;
    assert!(!has_answer("/eval-results").await && !has_answer("/webhook-deliveries").await);
    assert_eq!(world.get("/eval-results").await["data"][0]["passed"], true);

    // The event's firing had not run yet.
    world.take_up_work();
    world.until("/trigger-firings?status=succeeded", |page| page["total"] == 1).await;
    assert!(!world.provider.requests_to("/t")[0].text.contains("top secret"));

    // One firing asks for an answer, and another is told of it.
    world.provider.script([Reply::text("top secret")]);
    let asking = world.trigger("manual", "agent", &agent, json!({ "input": { "message": "a" } })).await;
    assert_eq!(world.fire(&asking, json!({})).await.ok()["result"]["output"], "top secret");
    world.until("/trigger-firings?status=succeeded", |page| page["total"] == 3).await;
    assert!(has_answer("/trigger-firings").await);
    purge_latest().await;
    assert!(!has_answer("/trigger-firings").await);

    // A purge while the judge thinks comes before the result.
    world.provider.script([Reply::text("top secret"), verdict().after(Duration::from_secs(1))]);
    tokio::join!(world.run_eval(&eval, json!({ "wait": true })), async {
        world.until("/projects", |_| world.provider.model_calls().len() >= 5).await;
        purge_latest().await;
    });
    assert!(!has_answer("/eval-results").await);
}

#[tokio::test]
async fn a_firing_keeps_no_answer_of_an_agent_that_keeps_no_content() {
    let world = World::new().await;
    world.take_up_work();
    world.provider.script([Reply::text("top secret")]);
    let agent = world.agent(json!({ "trace_content_mode": "none" })).await;
    let asking = world.trigger("manual", "agent", &agent, json!({ "input": { "message": "a" } })).await;
    assert_eq!(world.fire(&asking, json!({})).await.ok()["status"], "succeeded");
    assert!(!world.get("/trigger-firings").await.to_string().contains("top secret"));
}

#[tokio::test]
async fn the_error_of_a_generation_without_content_leaves_only_its_code_in_firings_and_eval_results() {
    for mode in ["full", "none"] {
        let world = World::new().await;
        world.take_up_work();
        world.provider.respond(|_| Reply::error(400, "top secret"));
        let agent = world.agent(json!({ "trace_content_mode": mode })).await;
        let asking = world.trigger("manual", "agent", &agent, json!({ "input": { "message": "a" } })).await;
        world.fire(&asking, json!({})).await.ok();
        let eval = world.eval(&agent, &["a"], json!([{ "type": "exact_match" }])).await;
        world.run_eval(&eval, json!({ "wait": true })).await;
        let errors = async || {
            let firing = world.get("/trigger-firings").await["data"][0]["error"].take();
            (firing, world.get("/eval-results").await["data"][0]["error"].take())
        };
        if mode == "full" {
            let (firing, result) = errors().await;
            assert!([firing, result].iter().all(|error| error.to_string().contains("top secret")));
            for generation in world.get("/generations").await["data"].as_array().expect("a page") {
                let path = format!("/generations/{}/content", id_of(generation));
                world.send("DELETE", &path, Json::Null).await.ok();
            }
        }
        let (firing, result) = errors().await;
        assert!(!firing.to_string().contains("top secret"), "{mode}: {firing}");
        assert!(result.is_string() && result == firing["code"], "{mode}: {result}, {firing}");
    }
}

#[tokio::test]
async fn similarity_is_scored_with_the_servers_embedding_model() {
    let plain = World::new().await;
    let url = plain.provider.base_url();
    let variables =
        [("EMBEDDING_PROVIDER", "openai"), ("EMBEDDING_MODEL", "m"), ("EMBEDDING_BASE_URL", &*url)];
    let embedding = World::over(plain.runtime.store.clone(), plain.provider.clone(), &variables).await;
    let scorers = json!([{ "type": "embedding_similarity", "pass_threshold": 0.99 }]);
    let eval = plain.eval(&plain.agent(json!({})).await, &["a", "something else"], scorers).await;
    assert_eq!(plain.run_eval(&eval, json!({ "wait": true })).await["errored_count"], 2);
    let run = embedding.run_eval(&eval, json!({ "wait": true })).await;
    assert_eq!(run["aggregate_scores"]["pass_rate"], 0.5, "{run}");
}

#[tokio::test]
async fn a_run_that_is_taken_over_keeps_its_results() {
    let world = World::new().await;
    let is_first = AtomicBool::new(true);
    world.provider.respond(move |seen| {
        let hangs = seen.last_user_text() == "slow" && is_first.swap(false, Ordering::SeqCst);
        Reply::text("x").after(Duration::from_secs(if hangs { 600 } else { 0 }))
    });
    let scorers = json!([{ "type": "contains", "value": "x" }]);
    let eval = world.eval(&world.agent(json!({})).await, &["quick", "slow"], scorers).await;
    world.take_up_work();
    let run = world.run_eval(&eval, json!({})).await;
    let path = format!("/evals/{eval}/runs/{}", id_of(&run));
    world.until(&path, |run| run["completed_count"] == 1 && world.provider.model_calls().len() == 2).await;
    world.make_due(id_of(&run)).await;
    let ended = world.until(&path, |run| run["status"] == "completed").await;
    assert_eq!((&ended["completed_count"], world.provider.model_calls().len()), (&json!(2), 3));
}

#[tokio::test]
async fn ending_a_release_makes_one_version_current() {
    let world = World::new().await;
    let agent = world.agent(json!({ "instructions": "one" })).await;
    world.send("PATCH", &format!("/agents/{agent}"), json!({ "instructions": "two" })).await.ok();
    let path = format!("/agents/{agent}/release");
    world.post(&format!("{path}/abort"), Json::Null).await.refused(409, "NO_ACTIVE_RELEASE");
    let release = json!({ "stable_version": 1, "canary_version": 2, "canary_percent": 10 });
    let foreign = world.eval(&world.agent(json!({})).await, &["a"], json!([{ "type": "exact_match" }])).await;
    for (name, wrong) in
        [("canary_version", json!(3)), ("canary_percent", json!(101)), ("promotion_gate", json!(foreign))]
    {
        let mut release = release.clone();
        release[name] = wrong;
        world.send("PUT", &path, release).await.refused(400, "VALIDATION_FAILED");
    }
    world
        .keyed(&["agents:UpdateAgent"])
        .await
        .0
        .send("PUT", &path, release.clone())
        .await
        .refused(403, "FORBIDDEN");
    assert_eq!(world.send("PUT", &path, release).await.ok()["active_release"]["canary_percent"], 10);
    let aborted = world.post(&format!("{path}/abort"), Json::Null).await.ok();
    assert_eq!(
        json!([aborted["instructions"], aborted["version"], aborted["active_release"]]),
        json!(["one", 3, null])
    );
}

#[tokio::test]
async fn the_latest_finished_run_decides_a_promotion() {
    let world = World::new().await;
    let agent = world.agent(json!({ "instructions": "one" })).await;
    world.send("PATCH", &format!("/agents/{agent}"), json!({ "instructions": "two" })).await.ok();
    let eval = world.eval(&agent, &["a"], json!([{ "type": "exact_match" }])).await;
    let path = format!("/agents/{agent}/release");
    let release =
        json!({ "stable_version": 1, "canary_version": 2, "canary_percent": 10, "promotion_gate": eval });
    world.send("PUT", &path, release).await.ok();
    let run = async || world.run_eval(&eval, json!({ "wait": true, "agent_version": 2 })).await;
    assert_eq!(run().await["passed"], true);
    world.provider.script([Reply::text("wrong")]);
    assert_eq!(run().await["passed"], false);
    world.post(&format!("{path}/promote"), Json::Null).await.refused(409, "PROMOTION_GATE_UNMET");
    run().await;
    world.post(&format!("{path}/promote"), Json::Null).await.ok();
}
