//! Renaming a stack, and the warnings about stacks and resources that a forma leaves behind.

use crate::world::{Cloud, World, forma};
use formwork_control::{
    ApplyForma, DestroyForma, DestroySelector, InventoryQuery, RequestOptions, RequestSource, Synchronize,
};
use formwork_core_model::{Diagnostic, ErrorCode, Json, Mode, OperationErrorCode};
use formwork_forma_model::{SourceInputs, wire};
use serde_json::json;
use std::collections::BTreeMap;
use std::time::Duration;

/// The resources `a0`, `a1`, … in a stack with another label.
fn in_stack(label: &str, alias: Option<&str>, count: usize) -> Json {
    let text = forma("a", count).to_string().replace(r#""a""#, &format!("{label:?}"));
    let mut document: Json = serde_json::from_str(&text).unwrap();
    document["Stacks"][0]["Alias"] = json!(alias);
    document
}

/// A request from `main.pkl`, evaluated with these variables.
fn from_file(file: &str) -> RequestOptions {
    let source = RequestSource::new(Some("shop".to_owned()), Some(file.to_owned())).unwrap();
    RequestOptions { source, ..RequestOptions::default() }
}

fn with_variables(world: &World, document: Json, variables: &[(&str, &str)]) -> ApplyForma {
    let mut forma = wire::from_json(document, &world.project).unwrap();
    let given: BTreeMap<_, _> =
        variables.iter().map(|(name, value)| ((*name).into(), (*value).into())).collect();
    forma.inputs = Some(SourceInputs::from_forma(&forma, &given));
    let options = from_file("main.pkl");
    ApplyForma { options, ..World::reconciling(forma) }
}

/// Applies a request, and returns the messages of its warnings about stacks that stay behind.
async fn left_behind(world: &World, request: ApplyForma) -> Vec<String> {
    let applied = world.control.formae.apply(&world.admin, request).await.unwrap();
    if let Some(operation) = &applied.operation {
        world.succeeds(operation).await;
    }
    messages(&applied.planned.warnings, ErrorCode::StackLeftBehind)
}

fn messages(warnings: &[Diagnostic], code: ErrorCode) -> Vec<String> {
    warnings
        .iter()
        .filter(|warning| warning.precise_code == Some(code))
        .map(|warning| warning.message.clone())
        .collect()
}

async fn stacks(world: &World) -> Vec<String> {
    let found = world.control.inventory.stacks(&world.admin, &InventoryQuery::default()).await.unwrap();
    found.iter().map(|stack| format!("{}:{}", stack.label, stack.resources)).collect()
}

#[tokio::test(start_paused = true)]
async fn an_alias_moves_a_stack_with_its_settings_and_does_not_extend_its_ttl() {
    let ttl = json!([{ "Type": "ttl", "TTLSeconds": 60, "OnDependents": "abort" }]);
    let mut old = in_stack("old", None, 3);
    old["Stacks"][0]["Policies"] = ttl.clone();
    old["Stacks"][0]["Description"] = json!("kept");
    let world = World::with(Cloud::default(), old).await;
    let mut other = forma("b", 1);
    other["Outputs"] = json!({ "name": {
        "$res": true, "$label": "a0", "$type": "MEM::Test::Thing", "$stack": "old", "$property": "name",
    } });
    world.apply(other).await.unwrap();
    tokio::time::advance(Duration::from_secs(61)).await;

    let mut new = in_stack("new", Some("old"), 2);
    new["Stacks"][0]["Policies"] = ttl;
    let planned = world.control.formae.plan(&world.admin, &world.request(new.clone())).await.unwrap();
    let mut actions: Vec<_> =
        planned.changes.iter().map(|change| (&*change.logical_id, change.action)).collect();
    actions.sort_unstable();
    assert_eq!(actions, [("a0", "update"), ("a1", "update"), ("a2", "delete")]);
    assert_eq!(
        planned
            .settings
            .iter()
            .map(|setting| &*setting.kind)
            .filter(|kind| *kind != "output")
            .collect::<Vec<_>>(),
        ["label"]
    );
    world.apply(new.clone()).await.unwrap();
    assert_eq!(stacks(&world).await, ["b:1", "new:2"]);
    assert_eq!(world.cloud().objects.len(), 3);
    assert_eq!(world.control.state.outputs(&world.admin, None).await.unwrap()[0].outputs["name"], "a0");

    // The alias has done its work, even if the old label is used again.
    let mut reused = forma("old", 1);
    reused["Stacks"][0]["Description"] = json!("another");
    world.apply(reused).await.unwrap();
    assert!(!world.control.formae.plan(&world.admin, &world.request(new)).await.unwrap().changes_anything());
    let expired = world.control.stack_policies.check_ttl(&world.admin, None).await.unwrap();
    assert_eq!(expired.iter().map(|action| &*action.stack).collect::<Vec<_>>(), ["new"]);
}

#[tokio::test(start_paused = true)]
async fn a_rename_that_fails_halfway_is_finished_by_the_next_apply() {
    let world = World::with(Cloud::default(), in_stack("old", None, 2)).await;
    let new = in_stack("new", Some("old"), 1);
    let refusal = formwork_scripted_plugin::How::Refuse(OperationErrorCode::AccessDenied, "not now".into());
    world.provider.next(formwork_plugin::Operation::Delete, "a1", refusal);

    let applied = world.control.formae.apply(&world.admin, world.request(new.clone())).await.unwrap();
    world.control.operations.wait(&applied.operation.unwrap()).await.unwrap();
    assert_eq!(stacks(&world).await, ["new:1", "old:1"]);
    world.apply(new).await.unwrap();
    assert_eq!(stacks(&world).await, ["new:1"]);
}

#[tokio::test(start_paused = true)]
async fn an_alias_for_the_stack_of_another_file_is_a_warning_and_deletes_nothing() {
    let world = World::with(Cloud::default(), forma("b", 1)).await;
    left_behind(&world, with_variables(&world, in_stack("old", None, 2), &[])).await;
    for (file, count) in [("main.pkl", 0), ("other.pkl", 1)] {
        let options = from_file(file);
        let request = ApplyForma { options, ..world.request(in_stack("new", Some("old"), 2)) };
        let planned = world.control.formae.plan(&world.admin, &request).await.unwrap();
        assert_eq!(messages(&planned.warnings, ErrorCode::StackAppliedElsewhere).len(), count, "{file}");
        let request =
            ApplyForma { options: from_file(file), ..world.request(in_stack("new", Some("old"), 1)) };
        assert_eq!(world.control.formae.plan(&world.admin, &request).await.is_ok(), count == 0, "{file}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_alias_merges_no_stacks_and_renames_no_part_of_one() {
    let world = World::with(Cloud::default(), in_stack("old", None, 2)).await;
    world.apply(forma("b", 1)).await.unwrap();
    let mut merging = forma("b", 1);
    merging["Stacks"][0]["Alias"] = json!("old");
    for conflicting in [merging, in_stack("old", Some("old"), 2)] {
        let error = world.apply(conflicting).await.unwrap_err();
        assert_eq!(error.diagnostics[0].precise_code, Some(ErrorCode::AliasConflict), "{error:?}");
    }
    let whole = in_stack("new", Some("old"), 2);
    let selected = |flag: &str| {
        let mut document = whole.clone();
        document["Selection"] = json!({ flag: ["a1"] });
        world.request(document)
    };
    let patch = ApplyForma { mode: Mode::Patch, ..world.request(whole.clone()) };
    for partial in [selected("Only"), selected("Exclude"), patch] {
        let error = world.control.formae.apply(&world.admin, partial).await.unwrap_err();
        assert!(error.message.contains("partial apply"), "{error:?}");
    }
    assert_eq!(stacks(&world).await, ["b:1", "old:2"]);
}

#[tokio::test(start_paused = true)]
async fn a_stack_is_reported_as_left_behind_unless_it_is_another_environment() {
    let world = World::with(Cloud::default(), forma("a", 0)).await;
    let apply = async |label: &str, variables: &[(&str, &str)]| {
        left_behind(&world, with_variables(&world, forma(label, 1), variables)).await
    };
    assert!(apply("site-dev-", &[("env", "dev"), ("version", "1")]).await.is_empty());
    assert!(apply("site-prod-", &[("env", "prod"), ("version", "1")]).await.is_empty());
    assert!(apply("live", &[("env", "eu")]).await.is_empty());
    let warning = "The stack `site-dev-` was last applied from this file, which no longer declares it. It keeps its 1 \
                   resource: `site-dev-0`";
    // With other variables, a rename is recognised once. With the same ones, it is reported on every apply.
    assert_eq!(apply("web-dev-", &[("env", "dev"), ("version", "2")]).await, [warning]);
    assert!(apply("web-dev-", &[("env", "dev"), ("version", "2")]).await.is_empty());
    assert_eq!(apply("web-dev-", &[("env", "dev"), ("version", "1")]).await, [warning]);
}

/// A world with the stack `old`, which `main.pkl` has applied with three resources.
async fn three_applied() -> World {
    let world = World::with(Cloud::default(), forma("a", 0)).await;
    let mut applied = in_stack("old", None, 3);
    applied["Resources"][2]["Properties"]["uses"] = json!("nothing");
    left_behind(&world, with_variables(&world, applied, &[])).await;
    world
}

/// Destroys the forma of a request, and returns the precise codes of the warnings.
async fn destroy(world: &World, ApplyForma { forma, options, .. }: ApplyForma) -> Vec<ErrorCode> {
    let request =
        DestroyForma { project_id: None, what: DestroySelector::Declared(forma), simulate: false, options };
    let destroyed = world.control.formae.destroy(&world.admin, &request).await.unwrap();
    if let Some(operation) = &destroyed.operation {
        world.succeeds(operation).await;
    }
    destroyed.planned.warnings.iter().filter_map(|warning| warning.precise_code).collect()
}

#[tokio::test(start_paused = true)]
async fn a_destroy_deletes_what_its_file_has_dropped_and_can_be_repeated() {
    for declared in [2, 0] {
        let world = three_applied().await;
        for _ in 0..2 {
            let mut document = in_stack("old", None, declared);
            document["Targets"] = json!([]);
            assert_eq!(destroy(&world, with_variables(&world, document, &[])).await, []);
            assert!(world.provider.names().is_empty());
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_destroy_is_incomplete_if_it_leaves_a_relabelled_stack_or_the_resources_of_other_variables() {
    let world = three_applied().await;
    let relabelled = with_variables(&world, in_stack("new", None, 3), &[]);
    assert_eq!(destroy(&world, relabelled).await, [ErrorCode::DestroyIncomplete]);
    assert_eq!(world.provider.names().len(), 3);

    let fewer = with_variables(&world, in_stack("old", None, 2), &[("count", "2")]);
    assert_eq!(destroy(&world, fewer).await, [ErrorCode::DestroyIncomplete]);
    assert_eq!(world.provider.names(), ["a2"]);
}

#[tokio::test(start_paused = true)]
async fn a_destroy_is_incomplete_if_it_leaves_what_a_renamed_file_has_dropped() {
    let world = three_applied().await;
    let mut options = from_file("site.pkl");
    options.source.has_moved = true;
    let renamed = ApplyForma { options, ..with_variables(&world, in_stack("old", None, 2), &[]) };
    assert!(destroy(&world, renamed).await.contains(&ErrorCode::DestroyIncomplete));

    // A repetition deletes nothing, so no refusal makes the client look at the earlier file.
    let mut document = in_stack("old", None, 2);
    document["Selection"] = json!({ "Inherited": ["old"] });
    let repeated = ApplyForma { options: from_file("site.pkl"), ..with_variables(&world, document, &[]) };
    assert!(destroy(&world, repeated).await.contains(&ErrorCode::DestroyIncomplete));
    assert_eq!(world.provider.names(), ["a2"]);
}

#[tokio::test(start_paused = true)]
async fn a_destroy_is_incomplete_if_what_its_file_has_dropped_may_have_moved() {
    let world = three_applied().await;
    let mut document = in_stack("old", None, 2);
    document["Selection"] = json!({ "Exclude": ["old/*"] });
    assert_eq!(destroy(&world, with_variables(&world, document, &[])).await, [ErrorCode::DestroyIncomplete]);
    assert_eq!(world.provider.names(), ["a2"]);
}

#[tokio::test(start_paused = true)]
async fn a_destroy_of_named_resources_deletes_no_dropped_one() {
    let world = three_applied().await;
    let mut document = in_stack("old", None, 2);
    document["Selection"] = json!({ "Only": ["a1"], "Destroy": true });
    assert_eq!(destroy(&world, with_variables(&world, document, &[])).await, []);
    assert_eq!(world.provider.names(), ["a0", "a2"]);
}

#[tokio::test(start_paused = true)]
async fn a_destroy_only_names_the_resources_of_a_patch_or_of_another_file() {
    for (mode, selection) in [(Mode::Patch, json!({})), (Mode::Reconcile, json!({ "Only": ["a3"] }))] {
        let world = three_applied().await;
        let mut other = in_stack("old", None, 4);
        other["Resources"] = json!([other["Resources"][3]]);
        other["Resources"][0]["Properties"]["uses"] = json!("nothing");
        other["Selection"] = selection;
        let request =
            ApplyForma { mode, options: from_file("other.pkl"), ..with_variables(&world, other, &[]) };
        left_behind(&world, request).await;

        let own = with_variables(&world, in_stack("old", None, 2), &[]);
        assert_eq!(destroy(&world, own).await, [ErrorCode::ResourcesRemain]);
        assert_eq!(world.provider.names(), ["a3"]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_destroy_only_names_a_resource_that_a_patch_has_moved_into_its_stack() {
    let world = three_applied().await;
    for (mode, stack) in [(Mode::Reconcile, "other"), (Mode::Patch, "old")] {
        let mut other = in_stack(stack, None, 4);
        other["Resources"] = json!([other["Resources"][3]]);
        other["Resources"][0]["Properties"]["uses"] = json!("nothing");
        if mode == Mode::Patch {
            other["Resources"][0]["Alias"] = json!("other/a3");
        }
        let request =
            ApplyForma { mode, options: from_file("other.pkl"), ..with_variables(&world, other, &[]) };
        left_behind(&world, request).await;
    }
    let own = with_variables(&world, in_stack("old", None, 3), &[]);
    assert_eq!(destroy(&world, own).await, [ErrorCode::ResourcesRemain]);
    assert_eq!(world.provider.names(), ["a3"]);
}

#[tokio::test(start_paused = true)]
async fn a_query_fails_for_a_stack_that_never_existed_but_not_for_a_destroyed_one_or_a_pattern() {
    let world = three_applied().await;
    let not_found = Err(ErrorCode::ResourceNotFound);
    for (query, expected, left) in [
        ("stack:old stack:odl", not_found, 3),
        ("stack:o* -stack:odl", not_found, 3),
        ("stack:pr-*", Ok(()), 3),
        ("stack:old", Ok(()), 0),
        ("stack:old", Ok(()), 0),
    ] {
        let sync = Synchronize { query: Some(query.to_owned()), ..Synchronize::default() };
        let synced = world.control.sync.synchronize(&world.admin, &sync).await;
        assert_eq!(synced.map(drop).map_err(|error| error.code), expected, "{query}");

        let what = DestroySelector::Found(query.to_owned());
        let request =
            DestroyForma { project_id: None, what, simulate: false, options: RequestOptions::default() };
        let destroyed = world.control.formae.destroy(&world.admin, &request).await;
        if let Some(operation) = destroyed.as_ref().ok().and_then(|destroyed| destroyed.operation.as_ref()) {
            world.succeeds(operation).await;
        }
        assert_eq!(destroyed.map(drop).map_err(|error| error.code), expected, "{query}");
        assert_eq!(world.provider.names().len(), left, "{query}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_sync_takes_a_stack_that_the_caller_may_not_see_for_a_missing_one() {
    let world = three_applied().await;
    let all = json!({ "effect": "Allow", "action": ["stacks:*"], "resource": ["srn:*:stack:*"] });
    let deny = json!({ "effect": "Deny", "action": ["stacks:*"], "resource": ["srn:*:stack:old"] });
    let caller = world.caller("dev", &[all, deny]);
    for label in ["old", "odl"] {
        let sync = Synchronize { query: Some(format!("stack:{label}")), ..Synchronize::default() };
        let synced = world.control.sync.synchronize(&caller, &sync).await;
        assert_eq!(synced.map(drop).map_err(|error| error.code), Err(ErrorCode::ResourceNotFound), "{label}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_destroy_answers_alike_for_a_hidden_and_a_missing_stack() {
    let world = three_applied().await;
    let own = json!({ "effect": "Allow", "action": ["stacks:*"], "resource": ["srn:*:stack:dev-*"] });
    let caller = world.caller("dev", &[own]);
    for query in ["stack:NAME", "stack:NAME label:none", "stack:dev-* -stack:NAME"] {
        let mut answers = Vec::new();
        for label in ["old", "odl"] {
            let what = DestroySelector::Found(query.replace("NAME", label));
            let request =
                DestroyForma { project_id: None, what, simulate: false, options: RequestOptions::default() };
            let error = world.control.formae.destroy(&caller, &request).await.map(drop).unwrap_err();
            answers.push((error.code, error.message.replace(label, "NAME")));
        }
        assert_eq!(answers[0], answers[1], "{query}");
        assert_eq!(answers[0].0, ErrorCode::Forbidden, "{query}");
    }
}
