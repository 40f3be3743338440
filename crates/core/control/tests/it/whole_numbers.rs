//! A `Number` variable that earlier releases read as `3.0` deletes nothing by being `3`.

use crate::world::{Cloud, World, forma};
use formwork_control::{ApplyForma, ControlError, RequestSource};
use formwork_core_model::Json;
use serde_json::json;

/// A forma with the variable `n`, and one resource with this label and name.
fn numbered(number: Json, label: &str, name: &str) -> Json {
    let mut declared = forma("a", 1);
    declared["Properties"] = json!({ "n": { "Flag": "n", "Type": "Float" } });
    declared["Properties"]["n"]["Value"] = number;
    declared["Resources"][0]["Label"] = label.into();
    declared["Resources"][0]["Properties"]["name"] = name.into();
    declared
}

fn assert_refused(error: &ControlError, other_way: &str) {
    let hint = error.diagnostics[0].hint.as_deref().unwrap();
    assert!(hint.contains("-p n=3.0") && hint.contains(other_way), "{error:?}");
}

#[tokio::test(start_paused = true)]
async fn a_label_that_loses_its_point_is_not_deleted() {
    let old = numbered(json!(3.0), "db-3.0", "db-3.0");
    let world = World::with(Cloud::default(), old.clone()).await;
    let mut new = numbered(json!(3), "db-3", "db-3");
    new["Resources"][0]["Properties"]["value"] = "other".into();
    let planned = world.control.formae().plan(&world.admin, &world.request(new.clone())).await.unwrap();
    assert_eq!(planned.refusals.len(), 1);
    assert_refused(&world.apply(new).await.unwrap_err(), "formwork destroy --query");
    world.apply(old).await.unwrap();
    assert!(world.cloud().objects.keys().all(|name| name.as_str() == "db-3.0"));

    world.apply(numbered(json!(4), "db-4", "db-4")).await.unwrap();
    assert!(world.cloud().objects.keys().all(|name| name.as_str() == "db-4"));
}

#[tokio::test(start_paused = true)]
async fn a_stack_whose_label_loses_its_point_is_not_created_again() {
    let world = World::with(Cloud::default(), forma("other", 1)).await;
    let apply = async |number: Json, stack: &str| {
        let mut declared = numbered(number, "db", stack);
        declared["Stacks"][0]["Label"] = stack.into();
        declared["Resources"][0]["Stack"] = stack.into();
        let mut request: ApplyForma = world.request(declared);
        request.options.source = RequestSource::new(None, Some("/main.pkl".to_owned())).unwrap();
        world.control.formae().apply(&world.admin, request).await
    };
    world.succeeds(&apply(json!(3.0), "shop-3.0").await.unwrap().operation.unwrap()).await;
    assert_refused(&apply(json!(3), "shop-3").await.unwrap_err(), "alias");
    world.succeeds(&apply(json!(4), "shop-4").await.unwrap().operation.unwrap()).await;
}

#[tokio::test(start_paused = true)]
async fn a_rejected_plan_is_shown_and_gets_no_plan_file() {
    let world = World::with(Cloud::default(), numbered(json!(3.0), "db-3.0", "db-3.0")).await;
    let mut new = numbered(json!(3), "db-3", "db-3");
    new["Resources"][0]["Properties"]["value"] = "other".into();
    let (planned, text) = world.control.formae().seal_plan(&world.admin, &world.request(new)).await.unwrap();
    assert_eq!((planned.refusals.len(), text), (1, None));
}
