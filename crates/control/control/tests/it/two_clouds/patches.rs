//! A patch or a policy leaves everything that it does not declare unchanged.

use super::provider::RESOURCE;
use super::{
    Site, assert_contains, auto_reconciled, declare, forma, name_of_one, net, resource, text_of, text_of_one,
};
use crate::effects::with;
use formwork_control::PlannedForma;
use formwork_core_model::{ErrorCode, Expr, ExprLeaf, OperationStatus};
use formwork_forma_model::wire;
use serde_json::json;

/// Patches the tier of `two` in the stack `app`, and asserts that the patch has nothing left to do.
async fn patch_tier(site: &Site) -> PlannedForma {
    let patch = forma("app", &[], &[declare(RESOURCE, "two", json!({ "tier": "gold" }))]);
    let planned = site.run(site.patch_request(patch.clone())).await.unwrap();
    site.assert_unchanged(site.patch_request(patch)).await;
    planned
}

#[tokio::test(start_paused = true)]
async fn a_patch_keeps_the_references_secrets_and_drift_that_it_does_not_name() {
    let site = Site::with_one().await;
    let properties = json!({ "value": name_of_one(), "password": "hush-hush", "region": "north" });
    site.apply(forma("app", &[], &[declare(RESOURCE, "two", properties)])).await.unwrap();
    site.cloud("a").edit("two", "region", "south");
    let warnings = text_of(&patch_tier(&site).await.warnings);
    assert_contains(&warnings, "`two.region` was changed out of band; this patch keeps the change");
    let live = ["tier", "value", "password", "region"].map(|name| site.cloud("a").value("two", name));
    assert_eq!(live, ["gold", "one", "hush-hush", "south"]);
    let refused = site.destroy_declared(net("a", &[resource("one")])).await.unwrap_err();
    assert_eq!(refused.code, ErrorCode::StillReferenced);
}

#[tokio::test(start_paused = true)]
async fn a_text_keeps_its_references_through_a_rename_a_patch_and_a_policy() {
    let site = Site::with_one().await;
    let two = declare(RESOURCE, "two", json!({ "value": text_of_one("Clear") }));
    site.apply(auto_reconciled(forma("app", &[], &[two]))).await.unwrap();
    let first = with(declare(RESOURCE, "first", json!({ "name": "one" })), "/Alias", "one".into());
    let renamed = forma("net", &[], &[first]);
    site.apply(renamed.clone()).await.unwrap();
    patch_tier(&site).await;
    assert_eq!(site.control.stack_policies.reconcile(&site.admin, None, "app").await.unwrap(), None);
    assert_eq!(site.destroy_declared(renamed).await.unwrap_err().code, ErrorCode::StillReferenced);
}

#[tokio::test(start_paused = true)]
async fn a_secret_that_is_not_stored_does_not_keep_a_policy_from_restoring_the_rest() {
    let site = Site::with_one().await;
    // The state has the declaration of a secret text, unless that is set only once.
    let text = wire::read_value(text_of_one("Opaque"), &"any".into()).unwrap();
    let once = wire::write_value(&Expr::Leaf(ExprLeaf::Once(Box::new(text))));
    let lost = declare(RESOURCE, "lost", json!({ "value": once }));
    let two = declare(RESOURCE, "two", json!({ "value": text_of_one("Opaque") }));
    site.apply(auto_reconciled(forma("app", &[], &[lost, two]))).await.unwrap();
    for name in ["lost", "two"] {
        let id = site.cloud("a").id(name);
        site.cloud("a").remove(&id);
    }
    let operation = site.control.stack_policies.reconcile(&site.admin, None, "app").await.unwrap();
    site.assert_ends(&operation.unwrap(), OperationStatus::Succeeded).await;
    assert_eq!(site.cloud("a").names(), ["one", "two"]);
}

#[tokio::test(start_paused = true)]
async fn a_patch_leaves_alone_what_it_does_not_name() {
    let site = Site::new().await;
    let valued = |label: &str, value: u32| declare(RESOURCE, label, json!({ "value": value }));
    site.apply(net("a", &[valued("one", 1), valued("two", 1)])).await.unwrap();
    for patched in [valued("three", 3), valued("one", 9)] {
        site.run(site.patch_request(net("a", &[patched]))).await.unwrap();
        assert_eq!(site.cloud("a").names(), ["one", "three", "two"]);
    }
}
