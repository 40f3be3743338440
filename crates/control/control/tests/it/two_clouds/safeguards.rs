//! Inherited safeguards, the state of formations, and warnings about deletions that are probably unintended.

use super::provider::RESOURCE;
use super::{Site, assert_contains, assert_says, net, resource, shown_as, template, text_of, with_policy};
use crate::effects::with;
use formwork_control::{DestroySelector, ForgetResources, MoveResource, RequestOptions, ShownAction};
use serde_json::json;
use std::time::Duration;

/// INV-7.
#[tokio::test(start_paused = true)]
async fn a_stack_passes_its_safeguards_on_and_a_resource_can_override_them() {
    let site = Site::new().await;
    let resources = [resource("kept"), with(resource("scratch"), "/Retain", false.into())];
    site.apply(with(net("a", &resources), "/Stacks/0/Retain", true.into())).await.unwrap();
    let mut patch = net("a", &[resource("added")]);
    patch["Stacks"] = json!([]);
    patch["KnownStacks"] = json!(["net"]);
    site.run(site.patch_request(patch)).await.unwrap();
    let entries = async || site.control.state.entries(&site.admin, None, None, None).await.unwrap();
    let policies: Vec<_> = entries().await.into_iter().map(|entry| entry.deletion_policy).collect();
    assert_eq!(policies, ["retain", "retain", "delete"]);

    let planned = site.destroy(DestroySelector::Found("stack:net".to_owned())).await.unwrap();
    assert_eq!(shown_as(&planned, ShownAction::Delete), ["scratch"]);
    assert_eq!(shown_as(&planned, ShownAction::Forget).len(), 2);
    assert_eq!(site.cloud("a").names(), ["added", "kept"]);
    assert!(entries().await.is_empty());
}

#[tokio::test(start_paused = true)]
async fn the_state_of_a_formation_is_not_edited() {
    let site = Site::with_one().await;
    site.deploy("notes", template("There", "b", &[("kb", RESOURCE, json!({ "name": "kb" }))])).await;
    let state = &site.control.state;
    for (source, destination) in [("one", "notes/"), ("notes/kb", "net/")] {
        let request = MoveResource {
            project_id: None,
            source: source.to_owned(),
            destination: destination.to_owned(),
            simulate: false,
            options: RequestOptions::default(),
        };
        assert_says(&state.move_resource(&site.admin, &request).await.unwrap_err(), "`notes` is a formation");
    }
    let request = ForgetResources {
        project_id: None,
        resources: vec!["notes/kb".to_owned()],
        simulate: false,
        options: RequestOptions::default(),
    };
    assert_says(&state.forget_resources(&site.admin, &request).await.unwrap_err(), "`notes` is a formation");
}

#[tokio::test(start_paused = true)]
async fn an_alias_that_matches_nothing_gets_a_warning() {
    let site = Site::with_one().await;
    let misspelt = net("a", &[with(resource("two"), "/Alias", "oen".into())]);
    let warnings = text_of(&site.plan(site.request(misspelt)).await.warnings);
    assert_contains(&warnings, "its alias `oen` matches no resource, and `one` is deleted");
}

#[tokio::test(start_paused = true)]
async fn an_overdue_ttl_gets_a_warning() {
    let site = Site::with_one().await;
    let warnings = async |forma| text_of(&site.plan(site.request(forma)).await.warnings);
    let expiring = |seconds: u32| {
        let policy = json!({ "Type": "ttl", "TTLSeconds": seconds, "OnDependents": "abort" });
        with_policy(net("a", &[resource("one")]), &policy)
    };
    tokio::time::sleep(Duration::from_secs(2)).await;
    assert_contains(&warnings(expiring(1)).await, "has already run out");
    assert!(!warnings(expiring(3600)).await.contains("has already run out"));
}
