//! Resources that change their stack or their target.

use super::provider::{NAMED, RESOURCE};
use super::{Site, assert_says, declare, forma, net, reference, resource, shown_as, target, template};
use crate::effects::with;
use formwork_control::{ApplyForma, ShownAction};
use formwork_core_model::{Json, OnFailure, OperationStatus};
use formwork_store::{SqliteOptions, SqliteStore, SystemClock};
use serde_json::json;
use std::sync::Arc;

fn data() -> Json {
    declare(NAMED, "data", json!({ "value": "x" }))
}

/// A site with the resource `data` of the stack `net`, in the cloud `a`.
async fn site_with_data() -> Site {
    let site = Site::new().await;
    site.converge(net("a", &[data()])).await;
    site
}

/// Runs an apply that starts and fails, and returns the codes of its failed steps.
async fn failures(site: &Site, request: ApplyForma) -> Vec<String> {
    let operation = site.control.formae.apply(&site.admin, request).await.unwrap().operation.unwrap();
    site.assert_ends(&operation, OperationStatus::Failed).await;
    let events = site.control.operations.progress(&site.admin, &operation, 0, 100).await.unwrap().1;
    let of_steps = events.into_iter().filter(|event| event.subject.is_some());
    of_steps.filter_map(|event| Some(event.failure?.code)).collect()
}

#[tokio::test(start_paused = true)]
async fn a_patch_that_moves_a_resource_keeps_what_it_does_not_name() {
    let site = Site::new().await;
    let here = [target("here", "a")];
    site.converge(forma("second", &here, &[resource("other")])).await;
    let protected =
        with(declare(NAMED, "data", json!({ "value": "x", "tier": "low" })), "/Protect", true.into());
    site.converge(forma("first", &here, &[protected])).await;

    let moved = with(declare(NAMED, "data", json!({ "tier": "high" })), "/Alias", "first/data".into());
    let patch = forma("second", &here, &[moved]);
    site.run(site.patch_request(patch.clone())).await.unwrap();
    assert_eq!(site.cloud("a").value("data", "value"), "x");
    assert_eq!(site.stacks().await, ["second"]);
    assert_says(&site.destroy_declared(patch).await.unwrap_err(), "`data` is protected");
}

#[tokio::test(start_paused = true)]
async fn a_move_between_targets_with_one_address_has_no_warning() {
    let site = site_with_data().await;
    let renamed = forma("net", &[target("renamed", "a")], &[data()]);
    let planned = site.plan(site.request(renamed.clone())).await;
    assert_eq!(shown_as(&planned, ShownAction::Move), ["data"]);
    assert!(planned.warnings.is_empty(), "{:?}", planned.warnings);
    assert!(planned.changes.iter().all(|change| change.details.warnings.is_empty()));
    site.converge(renamed).await;
}

#[tokio::test(start_paused = true)]
async fn a_target_in_another_place_gets_new_objects_even_if_it_has_the_same_ids() {
    let site = site_with_data().await;
    site.cloud("b").insert(NAMED, json!({ "name": "data", "value": "theirs" })).unwrap();
    let request = site.request(forma("net", &[target("there", "b")], &[data()]));
    assert_eq!(failures(&site, request).await, ["ALREADY_EXISTS"]);
    assert_eq!(site.cloud("a").value("data", "value"), "x");
}

#[tokio::test(start_paused = true)]
async fn a_rollback_undoes_every_stack_and_keeps_the_target_that_resources_moved_to() {
    let site = site_with_data().await;
    site.cloud("a").insert(NAMED, json!({ "name": "taken", "value": "theirs" })).unwrap();
    let referring =
        |label| declare(NAMED, label, json!({ "value": reference(NAMED, "net", "data", "name") }));
    let targets = [target("new", "link")];
    let resources = [data(), referring("made"), with(referring("taken"), "/Stack", "more".into())];
    let failing =
        with(forma("net", &targets, &resources), "/Stacks", json!([{ "Label": "net" }, { "Label": "more" }]));
    failures(&site, ApplyForma { on_failure: OnFailure::RollBack, ..site.request(failing) }).await;
    assert_eq!(site.cloud("a").names(), ["data", "taken"]);
    site.assert_unchanged(site.request(forma("net", &targets, &[data()]))).await;
}

#[tokio::test(start_paused = true)]
async fn a_template_keeps_its_objects_when_its_target_is_renamed_or_readdressed() {
    let site = Site::new().await;
    let resources = [("Data", NAMED, json!({ "name": "data", "value": "x" }))];
    let formation = site.deploy("site", template("Old", "a", &resources)).await;
    for (target, directory) in [("Old", "link"), ("New", "a")] {
        site.redeploy(&formation, template(target, directory, &resources)).await;
        assert_eq!(site.cloud("a").effects, ["create data"], "{target}");
    }
}

/// No character of a label acts as a wildcard, as `_` and `%` do in SQL.
#[tokio::test]
async fn labels_are_taken_as_they_are() {
    let directory = tempfile::tempdir().unwrap();
    let store = SqliteStore::open(directory.path().join("ledger"), &SqliteOptions::default()).unwrap();
    let site = Site::over(Arc::new(store), Arc::new(SystemClock)).await;
    site.apply(net("a", &[resource("a_b"), resource("axb")])).await.unwrap();

    let renamed = with(declare(RESOURCE, "a%", json!({ "name": "a_b" })), "/Alias", "a_b".into());
    site.apply(net("a", &[renamed, resource("axb")])).await.unwrap();

    assert_eq!(site.cloud("a").names(), ["a_b", "axb"]);
    assert_eq!(site.cloud("a").effects.len(), 2, "it is renamed, and the other one is not touched");
}
