//! Validation in batches, and plugins that review nothing.

use crate::processes::world::{THING, World, context, hosted};
use formwork_core_model::Secret;
use formwork_plugin::{ChangeKind, PluginError, ReviewRequest, ValidateRequest};
use formwork_plugin_host::Plugins;
use serde_json::{Value, json};
use std::time::Duration;

const LONG: Duration = Duration::from_secs(60);

fn request(properties: Value) -> ValidateRequest {
    ValidateRequest {
        resource_type: THING.into(),
        label: "thing".into(),
        properties: Secret::new(properties),
        secret_paths: Vec::new(),
    }
}

#[tokio::test]
async fn each_request_of_a_batch_gets_its_own_answer_whatever_its_size() {
    let world = World::with("");
    let plugins = world.load().await;
    for padding in [String::new(), "x".repeat(2 << 20)] {
        let requests = [
            json!({ "problem": "a" }),
            json!({ "Do": "panic" }),
            json!({ "padding": padding }),
            json!({ "problem": "b" }),
        ];
        let answers = hosted(&plugins).validate_batch(requests.map(request).into()).await;
        let messages = answers.into_iter().map(|answer| match answer {
            Ok(problems) => problems.into_iter().map(|problem| problem.message).collect(),
            Err(PluginError::Lost { .. }) => "lost".to_owned(),
            Err(other) => panic!("{other}"),
        });
        assert_eq!(messages.collect::<Vec<String>>(), ["a", "lost", "", "b"]);
    }
    plugins.stop().await;
}

#[tokio::test]
async fn a_process_that_lacks_batches_is_asked_about_each_request() {
    let world = World::with("rude");
    let plugins = world.load().await;
    let requests = [json!({ "Do": "accept" }), json!({})];
    let answers = hosted(&plugins).validate_batch(requests.map(request).into()).await;
    assert!(matches!(answers.as_slice(), [Ok(_), Err(PluginError::Nonsense { .. })]), "{answers:?}");
    plugins.stop().await;
}

/// Validates a slow resource between two quick ones, and checks that only the slow one times out.
async fn assert_times_out_alone(behaviour: &str, slow: Value) {
    let quick = json!({ "Do": "accept" });
    let requests = [quick.clone(), slow, quick];
    let mut failures = Vec::new();
    // On a busy machine even the quick ones can miss the first limit.
    for limit in [3_000, 15_000] {
        let world = World::with(behaviour);
        let mut options = world.options();
        options.limits.validate = Duration::from_millis(limit);
        let plugins = Plugins::load(options).await;
        let answers = hosted(&plugins).validate_batch(requests.clone().map(request).into()).await;
        plugins.stop().await;
        if matches!(answers.as_slice(), [Ok(_), Err(PluginError::Deadline { millis, .. }), Ok(_)] if *millis == limit)
        {
            return;
        }
        failures.push(answers);
    }
    panic!("{failures:?}");
}

#[tokio::test]
async fn a_validation_that_never_ends_times_out_alone() {
    assert_times_out_alone("", json!({ "Do": "hang" })).await;
}

#[tokio::test]
async fn a_validation_that_blocks_its_thread_delays_no_other() {
    assert_times_out_alone("", json!({ "Do": "block" })).await;
}

#[tokio::test]
async fn a_batch_that_times_out_as_a_whole_is_repeated_in_single_calls() {
    assert_times_out_alone("rude", json!({ "Do": "hang" })).await;
}

#[tokio::test]
async fn only_a_plugin_that_says_it_never_objects_is_asked_no_more() {
    for (behaviour, expected) in [("", [1, 1]), ("uncritical", [1, 0])] {
        let world = World::with(behaviour);
        let plugins = world.load().await;
        for warnings in expected {
            let config = Secret::new(json!({}));
            let request = ReviewRequest::new(ChangeKind::Delete, THING.into(), "thing-1".into(), config);
            let review = hosted(&plugins).review_change(&context(LONG), request).await;
            assert_eq!(review.expect("a review").warnings.len(), warnings, "{behaviour}");
        }
        plugins.stop().await;
    }
}
