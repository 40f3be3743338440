//! The secrets of a provider that leaves them out of its responses, and those that a data source returns (INV-39).

use super::{Scene, to};
use formwork_core_model::{ErrorCode, Json};
use serde_json::json;

const TOKEN: &str = "live-token-4711";

fn secret(value: &str) -> Json {
    json!({ "$value": value, "$visibility": "Opaque", "$strategy": "Update" })
}

impl Scene {
    async fn stores(&self, text: &str) -> bool {
        json!(self.rows().await).to_string().contains(text)
    }
}

#[tokio::test(start_paused = true)]
async fn a_secret_that_was_changed_by_hand_is_drift_until_it_is_declared() {
    let declared = |key, value| json!({ "a": { "name": "a", "value": value, "key": secret(key) } });
    let scene = Scene::with(&declared("placeholder", "1")).await;
    scene.provider.cloud().objects.values_mut().next().unwrap()["key"] = TOKEN.into();
    let refused =
        scene.control.formae.apply(&scene.admin, scene.request(&declared("placeholder", "1"))).await;
    assert_eq!(refused.unwrap_err().code, ErrorCode::Drifted);

    assert_eq!(scene.apply(&declared(TOKEN, "2")).await, None);
    assert_eq!(scene.object("a")["key"], TOKEN);
    assert!(scene.plan(&declared(TOKEN, "2")).await.unwrap().plan.is_no_op());
    assert!(!scene.stores(TOKEN).await);
}

#[tokio::test(start_paused = true)]
async fn a_secret_that_occurs_in_a_name_breaks_no_reference() {
    let declared = json!({
        "a": { "name": "/orders/queue", "key": secret("orders") },
        "b": { "name": "b", "value": to("a", "name"), "zone": to("a", "unset") },
    });
    let scene = Scene::with(&declared).await;
    assert_eq!(scene.object("b")["value"], "/orders/queue");
    let parameter = scene.rows().await.into_iter().find(|row| row.label.as_str() == "a").unwrap();
    assert_eq!(parameter.current.unwrap().echo.masked()["name"], "/orders/queue");
    assert!(scene.plan(&declared).await.unwrap().plan.is_no_op());
}

#[tokio::test(start_paused = true)]
async fn marking_writes_nothing_and_conceals_the_value_in_its_users_at_once() {
    let declared = |zone: Json| {
        json!({
            "a": { "name": "a", "zone": zone },
            "b": { "name": "b", "zone": to("a", "zone"), "key": to("a", "token") },
        })
    };
    let scene = Scene::with(&declared("north-1".into())).await;
    let marked = declared(secret("north-1"));
    let planned = scene.plan(&marked).await.unwrap();
    assert!(!json!(*planned.plan).to_string().contains("north-1"));
    assert_eq!(scene.apply(&marked).await, None);
    assert_eq!(scene.writes(), [""; 0]);
    assert!(!scene.stores("north-1").await);
    assert!(scene.plan(&marked).await.unwrap().plan.is_no_op());
}

#[tokio::test(start_paused = true)]
async fn a_secret_that_a_data_source_returns_stays_secret_whenever_it_is_read() {
    let mut declared = json!({ "a": { "name": "a", "key": secret(TOKEN) } });
    let scene = Scene::with(&json!({})).await;
    scene.provider.cloud().region = format!("x{TOKEN}x");
    declared["during"] = json!({ "name": to("a", "id") });
    declared["b"] = json!({ "name": "b", "value": to("during", "region") });
    assert_eq!(scene.apply(&declared).await, None);
    assert_eq!(scene.object("b")["value"], format!("x{TOKEN}x"));
    assert!(scene.plan(&declared).await.unwrap().plan.is_no_op());

    declared["data"] = json!({ "name": "read while planning" });
    assert_eq!(scene.apply(&declared).await, None);
    assert!(!scene.stores(TOKEN).await);
}

#[tokio::test(start_paused = true)]
async fn a_secret_that_is_changed_after_the_plan_is_not_overwritten() {
    let declared = |key| json!({ "a": { "name": "a", "key": secret(key) } });
    let scene = Scene::with(&declared("placeholder")).await;
    scene.provider.cloud().key_during_apply = Some(TOKEN);
    let failure = scene.apply(&declared("the next one")).await.unwrap();
    assert!(failure.contains("since the plan was made"), "{failure}");
    assert_eq!(scene.object("a")["key"], TOKEN);
}

#[tokio::test(start_paused = true)]
async fn the_users_of_a_secret_see_no_change_when_another_property_is_edited() {
    let declared = |value| {
        json!({
            "a": { "name": "a", "value": value, "key": secret(TOKEN) },
            "t": { "name": "t", "value": to("a", "key") },
        })
    };
    let scene = Scene::with(&declared("1")).await;
    assert_eq!(scene.apply(&declared("2")).await, None);
    assert_eq!(scene.writes(), ["update a"]);
    assert!(scene.plan(&declared("2")).await.unwrap().plan.is_no_op());
}
