//! Rules judge every plan before it starts. The evaluator is a stand-in, so these tests are about the paths of plans.

use crate::Paused;
use crate::effects::{allow, site, with};
use crate::world::{Cloud, FRAGILE_RULE_LOADS, Sealed as _, World, forma};
use formwork_control::{
    ApplyForma, ApplyPlanFile, ControlError, DestroyForma, DestroySelector, Principal, Proposal,
    RequestOptions, RuleChecks, Submission,
};
use formwork_core_model::{ErrorCode, Json};
use formwork_store::{MemOptions, MemStore, Store as _};
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use tokio::time::Instant;

fn valued(stack: &str, value: &str) -> Json {
    with(site(stack), "/Resources/0/Properties/value", value.into())
}

fn code<T: std::fmt::Debug>(result: Result<T, ControlError>) -> Option<ErrorCode> {
    result.unwrap_err().diagnostics[0].precise_code
}

impl World {
    async fn store_rule(&self, name: &str, source: &str) {
        self.control.rules.store(&self.admin, None, name, source.to_owned()).await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn a_stored_rule_stops_an_apply_an_earlier_plan_file_and_a_review() {
    let world = World::with(Cloud::default(), site("a")).await;
    let formae = &world.control.formae;
    let admin = &world.admin;
    let request = world.request(valued("a", "public"));
    let (_, text) = formae.seal_plan(admin, &request).await.sealed();
    world.store_rule("private", "public").await;

    let violated = Some(ErrorCode::RuleViolated);
    let planned = formae.plan(admin, &request).await.unwrap();
    assert!(planned.refusals[0].message.contains("`private` rejects `a0`"), "{:?}", planned.refusals);
    assert_eq!(code(formae.apply(admin, request.clone()).await), violated);
    let file = ApplyPlanFile { project_id: None, text, simulate: false, options: RequestOptions::default() };
    assert_eq!(code(formae.apply_plan_file(admin, file).await), violated);
    let submission = Submission {
        proposal: Proposal::Apply(request),
        plan_hash: None,
        environment: None,
        source: String::new(),
    };
    assert_eq!(code(world.control.reviews.submit(admin, submission, |_| Json::Null).await), violated);
    assert_eq!(world.cloud().objects.values().next().unwrap()["value"], "declared");

    world.apply(valued("a", "other")).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_rejected_plan_is_shown_and_gets_no_plan_file() {
    let world = World::with(Cloud::default(), site("a")).await;
    world.store_rule("private", "public").await;
    let request = world.request(valued("a", "public"));
    let (planned, text) = world.control.formae.seal_plan(&world.admin, &request).await.unwrap();
    assert_eq!((planned.refusals.len(), text), (1, None));
}

#[tokio::test(start_paused = true)]
async fn a_plan_and_its_file_count_the_rules_and_their_changes_under_the_same_hash() {
    let world = World::with(Cloud::default(), site("a")).await;
    let formae = &world.control.formae;
    let request = world.request(valued("a", "other"));
    let unchecked = formae.plan(&world.admin, &request).await.unwrap();
    assert_eq!(unchecked.rule_checks, None);

    world.store_rule("one", "public").await;
    world.store_rule("two", "open").await;
    let (planned, text) = formae.seal_plan(&world.admin, &request).await.sealed();
    assert_eq!(planned.rule_checks, Some(RuleChecks { rules: 2, changes: 1 }));
    assert_eq!(planned.hash, unchecked.hash);
    assert_eq!(formae.show_plan_file(&world.admin, &text).await.unwrap().rule_checks, planned.rule_checks);
}

#[tokio::test(start_paused = true)]
async fn a_rule_gets_the_last_read_properties_in_a_destroy_too() {
    let world = World::with(Cloud::default(), site("a")).await;
    world.store_rule("live", "keep precious").await;
    world.put("a0", "precious");
    world.sync().await;
    let what = DestroySelector::Stack("a".to_owned());
    let request = DestroyForma { project_id: None, what, simulate: true, options: RequestOptions::default() };
    let planned = world.control.formae.destroy(&world.admin, &request).await.unwrap().planned;
    assert!(planned.refusals[0].message.contains("`live` rejects `a0`"), "{:?}", planned.refusals);
}

#[tokio::test(start_paused = true)]
async fn a_request_adds_rules_and_cannot_replace_a_stored_one() {
    let world = World::with(Cloud::default(), site("a")).await;
    world.store_rule("same", "one").await;
    let project_rules = BTreeMap::from([("same".to_owned(), "two".to_owned())]).into();
    let options = RequestOptions { project_rules, ..RequestOptions::default() };
    for value in ["one", "two"] {
        let request = ApplyForma { options: options.clone(), ..world.request(valued("a", value)) };
        assert_eq!(
            code(world.control.formae.apply(&world.admin, request).await),
            Some(ErrorCode::RuleViolated)
        );
    }
    world.apply(valued("a", "two")).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_rule_gets_a_mark_for_an_unknown_value_and_for_a_secret() {
    let world = World::with(Cloud::default(), site("a")).await;
    let secret = json!({ "$value": "hush-hush", "$visibility": "Opaque", "$strategy": "Update" });
    let mut declared = with(forma("b", 2), "/Resources/0/Properties/value", secret);
    declared["Resources"][1]["Properties"]["uses"]["$property"] = "computed".into();
    for mark in [r#""value":{"h":"secret"}"#, r#""uses":{"h":"unknown"}"#] {
        world.store_rule("marks", mark).await;
        assert_eq!(code(world.apply(declared.clone()).await), Some(ErrorCode::RuleViolated), "{mark}");
    }
    world.store_rule("marks", "hush").await;
    let planned = world.control.formae.plan(&world.admin, &world.request(declared)).await;
    assert!(planned.unwrap().refusals.is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_rule_that_no_longer_loads_stops_plans_until_an_admin_removes_it() {
    let world = World::with(Cloud::default(), site("a")).await;
    world.store_rule("old", "fragile").await;
    FRAGILE_RULE_LOADS.store(false, Ordering::SeqCst);
    assert_eq!(code(world.apply(valued("a", "new")).await), Some(ErrorCode::RuleUndecided));

    let rules = &world.control.rules;
    let user = world.developer(&[allow("rules:*", "rule:*")]);
    assert_eq!(rules.list(&user, None).await.unwrap().len(), 1);
    assert_eq!(rules.remove(&user, None, "old").await.unwrap_err().code, ErrorCode::Forbidden);
    assert_eq!(rules.store(&user, None, "old", "x".to_owned()).await.unwrap_err().code, ErrorCode::Forbidden);
    rules.remove(&world.admin, None, "old").await.unwrap();
    world.apply(valued("a", "new")).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_replay_counts_only_the_operations_whose_plans_the_caller_may_see() {
    let world = World::with(Cloud::default(), site("a-dev")).await;
    for (stack, value) in [("a-dev", "public"), ("prod", "public"), ("prod", "other")] {
        world.apply(valued(stack, value)).await.unwrap();
    }
    let replay = async |principal: &Principal, limit| {
        let found = world.control.rules.replay(principal, None, "private", "public", limit).await?;
        let stacks = found.found.into_iter().flat_map(|operation| operation.stacks).collect::<Vec<_>>();
        Ok::<_, ControlError>((found.stopped, found.operations, found.more, stacks.join(" ")))
    };
    assert_eq!(replay(&world.admin, 9).await.unwrap(), (2, 4, false, "prod a-dev".to_owned()));
    assert_eq!(replay(&world.admin, 2).await.unwrap(), (1, 2, true, "prod".to_owned()));
    let user = world.developer(&[allow("rules:TestRule", "rule:*"), allow("stacks:ListStacks", "stack:*")]);
    assert_eq!(replay(&user, 2).await.unwrap(), (1, 2, false, "a-dev".to_owned()));
    assert_eq!(replay(&world.developer(&[]), 9).await.unwrap_err().code, ErrorCode::Forbidden);
}

#[tokio::test(start_paused = true)]
async fn rules_belong_to_their_project_and_are_deleted_with_it() {
    let clock = Arc::new(Paused(Instant::now()));
    let records = Arc::new(MemStore::new(MemOptions { clock: clock.clone(), ..MemOptions::default() }));
    let world = World::over(records.clone(), clock, Cloud::default()).await;
    let rules = &world.control.rules;
    let admin = &world.admin;
    let other = world.control.projects.create(admin, "other").await.unwrap().id;
    let store = async |name| rules.store(admin, Some(&other), name, "public".to_owned()).await;
    assert_eq!(store("a b").await.unwrap_err().code, ErrorCode::ValidationFailed);
    store("private").await.unwrap();
    world.apply(valued("a", "public")).await.unwrap();
    let id = format!("rules_{other}");
    assert!(records.reader().object(&id).await.unwrap().is_some());
    world.control.projects.delete(admin, &other).await.unwrap();
    assert!(records.reader().object(&id).await.unwrap().is_none());
    assert_eq!(rules.list(admin, Some(&other)).await.unwrap_err().code, ErrorCode::ResourceNotFound);
    assert_eq!(store("private").await.unwrap_err().code, ErrorCode::ResourceNotFound);
}
