//! What the inventory, the history, the audit log and a sync report about stacks and formations.

use super::provider::RESOURCE;
use super::{Site, declare, forma, net, resource, template, text_of_one, with_policy};
use formwork_control::{
    CommandQuery, CommandView, DestroyForma, DestroySelector, HistoryFilter, InventoryQuery, RequestOptions,
    Synchronize, TemplateInput,
};
use formwork_core_model::OperationStatus;
use serde_json::json;

/// Two stacks at one target. `app` has the policy `soon`, and a resource that refers to one of `net`.
async fn two_stacks() -> Site {
    let site = Site::new().await;
    site.apply(net("a", &[resource("one"), resource("my bucket")])).await.unwrap();
    let copy = declare(RESOURCE, "copy", json!({ "name": text_of_one("Clear") }));
    let ttl = json!({ "Type": "ttl", "Label": "soon", "TTLSeconds": 3600, "OnDependents": "abort" });
    site.apply(with_policy(forma("app", &[], &[copy]), &ttl)).await.unwrap();
    site
}

fn asking(query: &str) -> InventoryQuery {
    InventoryQuery { project_id: None, query: Some(query.to_owned()) }
}

#[tokio::test(start_paused = true)]
async fn inventories_are_asked_by_queries() {
    let site = two_stacks().await;
    let inventory = &site.control.inventory;
    for (query, expected) in [
        ("stack:net", &["my bucket", "one"][..]),
        ("stack:app stack:net -label:one", &["copy", "my bucket"]),
        ("label:\"my bucket\"", &["my bucket"]),
        ("-stack:net", &["copy"]),
        ("label:*o*", &["copy", "one"]),
        ("target:here managed:true stack:a*", &["copy"]),
        ("managed:false", &[]),
        ("", &["copy", "my bucket", "one"]),
    ] {
        let found = inventory.resources(&site.admin, &asking(query)).await.unwrap();
        let labels: Vec<_> = found.into_iter().map(|listed| listed.resource.label).collect();
        assert_eq!(labels, expected, "{query}");
    }
    for (query, expected) in [("label:n*", ["net"]), ("policy:soon", ["app"])] {
        let found = inventory.stacks(&site.admin, &asking(query)).await.unwrap();
        let labels: Vec<_> = found.into_iter().map(|stack| stack.label).collect();
        assert_eq!(labels, expected, "{query}");
    }
    for (query, expected) in [("namespace:TWO discoverable:true", &["here"][..]), ("-label:here", &[])] {
        let found = inventory.targets(&site.admin, &asking(query)).await.unwrap();
        let labels: Vec<_> = found.into_iter().map(|target| target.label).collect();
        assert_eq!(labels, expected, "{query}");
    }
}

#[tokio::test(start_paused = true)]
async fn each_decision_on_a_stack_is_in_the_audit() {
    let site = two_stacks().await;
    let request = DestroyForma {
        project_id: None,
        what: DestroySelector::Found("label:one".to_owned()),
        simulate: false,
        options: RequestOptions { cascade: true, ..RequestOptions::default() },
    };
    let destroyed = site.control.formae.destroy(&site.admin, &request).await.unwrap();
    site.assert_ends(&destroyed.operation.unwrap(), OperationStatus::Succeeded).await;

    let log = site.control.audit_log.entries(&site.admin, None, 100, 0).await.unwrap().items;
    let mut subjects: Vec<_> = log
        .iter()
        .filter(|entry| entry.action == "stacks:DestroyStack")
        .map(|entry| (entry.subject.as_str(), entry.detail["operation_id"].is_string()))
        .collect();
    subjects.sort_unstable();
    assert_eq!(subjects, [("app", true), ("net", true)]);
}

/// Formations are deployed by operations too, so they are in the list of commands.
#[tokio::test(start_paused = true)]
async fn commands_on_formations_are_among_them() {
    let site = Site::new().await;
    let notes = json!({ "resources": { "Note": { "type": "memory", "properties": { "name": "n" } } } });
    let formation = site.deploy("notes", TemplateInput::Json(notes)).await;
    let deleted =
        site.control.formations.delete(&site.admin, &formation, &RequestOptions::default()).await.unwrap();
    site.assert_ends(&deleted.operation, OperationStatus::Succeeded).await;

    let query = CommandQuery::default();
    let listed =
        site.control.history.commands(&site.admin, &query, &HistoryFilter::default(), 10).await.unwrap();
    let commands: Vec<_> = listed.commands.iter().map(CommandView::command).collect();
    assert_eq!(commands, ["destroy", "apply"]);
    assert_eq!(Vec::from_iter(listed.commands[1].stacks.keys()), ["notes"]);
}

#[tokio::test(start_paused = true)]
async fn what_a_formation_has_at_its_own_target_is_seen() {
    let site = Site::new().await;
    let one = ("One", RESOURCE, json!({ "name": "one", "value": "mine" }));
    site.deploy("net", template("Here", "a", &[one])).await;
    site.cloud("a").edit("one", "value", "by hand");
    let seen = site.control.sync.synchronize(&site.admin, &Synchronize::default()).await.unwrap();
    assert_eq!((seen.changed, seen.failed), (1, 0));
    assert!(!seen.is_incomplete());
}
