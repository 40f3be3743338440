//! A rotation stops if a patch has replaced the secret of one of its users.

use super::{
    add_generator, applied, connection_string, generated, password, rotate, stack, value, with_generator,
    world_with_store,
};
use crate::world::World;
use formwork_control::ApplyForma;
use formwork_core_model::{ErrorCode, Expr, ExprLeaf, Json, Mode, OperationStatus};
use formwork_forma_model::wire;
use serde_json::json;

async fn patch(world: &World, declared: Json) {
    let request = ApplyForma { mode: Mode::Patch, ..world.request(declared) };
    if let Some(operation) = world.control.formae.apply(&world.admin, request).await.unwrap().operation {
        world.succeeds(&operation).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_rotation_stops_before_any_change_until_the_patch_is_ended() {
    // The password in a text, through another resource, and in another stack.
    for (label, user) in [("a", "url"), ("a", "copy"), ("b", "far")] {
        let world = applied(&json!({})).await;
        let before = password(&world);
        patch(&world, stack(label, &[(user, json!("temporary"))])).await;

        let error = rotate(&world).await.unwrap_err();
        assert_eq!(error.code, ErrorCode::Drifted);
        assert!(error.message.contains(&format!("would not reach `{label}/{user}`")), "{}", error.message);
        assert_eq!(value(&world, "role"), before);

        let mut source =
            if label == "a" { with_generator(&json!({})) } else { stack("b", &[("far", generated())]) };
        source["Selection"] = json!({ "Force": [user] });
        world.apply(source).await.unwrap();
        assert_eq!(rotate(&world).await.unwrap(), OperationStatus::Succeeded);
        assert_ne!(password(&world), before);
    }
}

#[tokio::test(start_paused = true)]
async fn an_apply_that_draws_stops_for_a_patched_user_of_another_stack() {
    let world = applied(&json!({})).await;
    patch(&world, stack("b", &[("far", json!("temporary"))])).await;
    let mut replacing = with_generator(&json!({}));
    replacing["Selection"] = json!({ "Replace": ["password"] });
    assert_eq!(world.apply(replacing).await.unwrap_err().code, ErrorCode::Drifted);
}

#[tokio::test(start_paused = true)]
async fn a_patched_secret_that_no_rotation_would_reach_stops_none() {
    let text = wire::read_value(connection_string(), &"any".into()).unwrap();
    let once = wire::write_value(&Expr::Leaf(ExprLeaf::Once(Box::new(text))));
    let own = json!({ "$value": "a-secret-of-its-own", "$visibility": "Opaque", "$strategy": "Update" });
    for (secret, ignored) in [(own, json!([])), (once, json!([])), (generated(), json!(["value"]))] {
        let (world, _) = world_with_store().await;
        let mut declared = add_generator(stack("a", &[("other", secret), ("role", generated())]), &json!({}));
        declared["Resources"][0]["IgnoreChanges"] = ignored;
        world.apply(declared).await.unwrap();
        let before = value(&world, "role");
        patch(&world, stack("a", &[("other", json!("temporary"))])).await;

        assert_eq!(rotate(&world).await.unwrap(), OperationStatus::Succeeded);
        assert_ne!(value(&world, "role"), before);
    }
}
