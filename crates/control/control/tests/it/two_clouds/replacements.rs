//! Replaced targets, the dependents of replaced resources, and the order of a replacement's steps.

use super::provider::{CHILD, NAMED, RESOURCE};
use super::{
    Site, assert_contains, assert_says, auto_reconciled, causes, declare, forma, name_of_one, net, reference,
    resource, shown_as, text_of, text_of_one, unchanged,
};
use crate::effects::with;
use formwork_control::{PolicyTimers, ShownAction, Synchronize};
use formwork_core_model::{ErrorCode, Json, OperationStatus};
use serde_json::json;
use std::time::Duration;

/// The stack `net` with another name for `one`, which replaces it.
fn replacing_one() -> Json {
    net("a", &[declare(RESOURCE, "one", json!({ "name": "other" }))])
}

/// A resource that is replaced whenever the source of its zone is.
fn linked(label: &str, zone: &Json) -> Json {
    declare(NAMED, label, json!({ "zone": zone }))
}

#[tokio::test(start_paused = true)]
async fn a_resource_that_is_removed_does_not_block_the_replacement_of_its_target() {
    let site = Site::new().await;
    let both = [resource("one"), declare(NAMED, "fixed", json!({}))];
    site.apply(net("a", &both)).await.unwrap();
    let refused = site.apply(net("b", &both)).await.unwrap_err();
    assert_says(&refused, "`net/TWO::Test::Named/fixed` is not portable");
    site.apply(net("b", &[resource("one")])).await.unwrap();
    assert!(site.cloud("a").names().is_empty());
    assert_eq!(site.cloud("b").names(), ["one"]);

    // In a patch the others stay declared as they are, and follow.
    site.apply(net("b", &[resource("one"), resource("two")])).await.unwrap();
    site.run(site.patch_request(net("a", &[resource("one")]))).await.unwrap();
    assert_eq!(site.cloud("a").names(), ["one", "two"]);
    assert!(site.cloud("b").names().is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_resource_is_still_portable_after_a_sync() {
    let site = Site::new().await;
    for cloud in ["a", "b"] {
        site.apply(net(cloud, &[resource("one")])).await.unwrap();
        let seen = site.control.sync.synchronize(&site.admin, &Synchronize::default()).await.unwrap();
        assert_eq!(seen.as_left, 1);
    }
    assert!(site.cloud("a").names().is_empty());
    assert_eq!(site.cloud("b").names(), ["one"]);
}

#[tokio::test(start_paused = true)]
async fn a_replacement_cascades_transitively_but_into_other_stacks_only_on_request() {
    let site = Site::with_one().await;
    let app = forma("app", &[], &[linked("kid", &name_of_one())]);
    let end = forma("end", &[], &[linked("grandkid", &reference(NAMED, "app", "kid", "zone"))]);
    site.apply(app.clone()).await.unwrap();
    site.apply(end.clone()).await.unwrap();
    let before = site.cloud("a").effects.clone();

    let planned = site.plan(site.request(replacing_one())).await;
    assert_contains(&text_of(&planned.warnings), "replace `end/TWO::Test::Named/grandkid`");
    let refused = site.apply(replacing_one()).await.unwrap_err();
    assert_says(&refused, "replace `app/TWO::Test::Named/kid`");
    assert_says(&refused, "replace `end/TWO::Test::Named/grandkid`");
    assert_eq!(site.cloud("a").effects, before);

    site.cascade(replacing_one()).await.unwrap();
    assert_eq!(site.cloud("a").names(), ["grandkid", "kid", "other"]);
    assert_eq!(site.cloud("a").value("grandkid", "zone"), "other");
    for (dependent, label) in [(app, "kid"), (end, "grandkid")] {
        assert_eq!(unchanged(&site.apply(dependent).await.unwrap()), [label]);
    }

    // A deletion without a replacement cascades to them.
    let without_one = net("a", &[resource("new")]);
    assert_says(&site.apply(without_one.clone()).await.unwrap_err(), "delete `app/TWO::Test::Named/kid`");
    site.cascade(without_one).await.unwrap();
    assert_eq!(site.cloud("a").names(), ["new"]);
}

/// A site whose stack `app` has a text with the name of `one` in it.
async fn embedding(visibility: &str) -> Site {
    let site = Site::with_one().await;
    let two = declare(RESOURCE, "two", json!({ "value": text_of_one(visibility) }));
    site.apply(forma("app", &[], &[two])).await.unwrap();
    assert_eq!(site.cloud("a").value("two", "value"), "of one");
    site
}

#[tokio::test(start_paused = true)]
async fn a_reference_in_a_text_follows_a_replacement() {
    for visibility in ["Clear", "Opaque"] {
        let site = embedding(visibility).await;
        site.cascade(replacing_one()).await.unwrap();
        assert_eq!(site.cloud("a").value("two", "value"), "of other", "{visibility}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_new_object_is_created_first_on_request_unless_its_id_is_taken() {
    let site = Site::new().await;
    let declared = |name: &str, zone: &str| {
        let resources =
            [declare(CHILD, "one", json!({ "name": name })), declare(NAMED, "two", json!({ "zone": zone }))];
        net("a", &resources.map(|resource| with(resource, "/ReplaceOrder", "createFirst".into())))
    };
    site.apply(declared("one", "x")).await.unwrap();
    site.apply(declared("uno", "x")).await.unwrap();
    assert_eq!(site.cloud("a").effects[2..], ["create uno", "delete one"]);

    // The name of `two` is its id, so the old object has to go first.
    let planned = site.apply(declared("uno", "y")).await.unwrap();
    assert_eq!(shown_as(&planned, ShownAction::Replace), ["two"]);
    assert_contains(&causes(&planned), "exists already");
    assert_eq!(site.cloud("a").effects[4..], ["delete two", "create two"]);
    assert_eq!(site.cloud("a").value("two", "zone"), "y");
    assert_eq!(unchanged(&site.apply(declared("uno", "y")).await.unwrap()), ["one", "two"]);
}

#[tokio::test(start_paused = true)]
async fn a_resource_that_has_not_changed_is_replaced_on_request() {
    let site = Site::new().await;
    let declared = net("a", &[declare(RESOURCE, "one", json!({ "password": "canary" })), resource("two")]);
    let replacing = |label: &str| with(declared.clone(), "/Selection", json!({ "Replace": [label] }));
    site.apply(declared.clone()).await.unwrap();
    let planned = site.apply(replacing("one")).await.unwrap();
    assert_eq!(shown_as(&planned, ShownAction::Replace), ["one"]);
    assert_eq!(unchanged(&planned), ["two"]);
    assert_contains(&causes(&planned), "`one` is replaced on request");
    assert_eq!(site.cloud("a").names(), ["one", "two"]);
    assert_eq!(site.cloud("a").effects.len(), 4);
    site.assert_unchanged(site.request(declared.clone())).await;
    assert_says(
        &site.apply(replacing("three")).await.unwrap_err(),
        "There is no resource `three` in the forma",
    );
}

#[tokio::test(start_paused = true)]
async fn auto_reconcile_replaces_nothing_that_another_stack_depends_on() {
    let site = Site::new().await;
    site.apply(auto_reconciled(net("a", &[resource("one")]))).await.unwrap();
    let app = forma("app", &[], &[linked("kid", &reference(RESOURCE, "net", "one", "id"))]);
    site.apply(app.clone()).await.unwrap();
    let id = site.cloud("a").id("one");
    site.cloud("a").edit("one", "name", "by hand");
    let before = site.cloud("a").effects.clone();

    let mut timers = PolicyTimers::default();
    let mut next_outcome = async || {
        for _ in 0..60 {
            tokio::time::sleep(Duration::from_secs(60)).await;
            if let Some(action) =
                site.control.stack_policies.act_on_policies(&mut timers).await.unwrap().pop()
            {
                return action.outcome;
            }
        }
        panic!("the policy has not acted for an hour");
    };
    assert_eq!(next_outcome().await.unwrap_err().code, ErrorCode::StillReferenced);
    assert_eq!(site.cloud("a").names(), ["by hand", "kid"]);
    assert_eq!(site.cloud("a").effects, before);

    site.destroy_declared(app).await.unwrap();
    site.assert_ends(&next_outcome().await.unwrap(), OperationStatus::Succeeded).await;
    assert_eq!(site.cloud("a").names(), ["one"]);
    assert_ne!(site.cloud("a").id("one"), id);
}
