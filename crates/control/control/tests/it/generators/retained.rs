//! A generator is removed together with resources whose objects stay.

use super::*;
use formwork_control::{DestroyForma, DestroySelector, ForgetResources};

/// The stack `a`, with a generator and three things, of which one is retained.
fn retaining(label: &str) -> Json {
    let things = [("role", generated()), ("url", connection_string()), ("plain", json!("x"))];
    let mut declared = add_generator(stack("a", &things), &hourly());
    let position = things.iter().position(|(name, _)| *name == label).unwrap();
    declared["Resources"][position]["Retain"] = json!(true);
    declared
}

/// Destroys the stack `a`, and returns the warnings.
async fn destroy(world: &World) -> Vec<String> {
    let what = DestroySelector::Stack("a".to_owned());
    let request =
        DestroyForma { project_id: None, what, simulate: false, options: RequestOptions::default() };
    let destroyed = world.control.formae.destroy(&world.admin, &request).await.unwrap();
    if let Some(operation) = &destroyed.operation {
        world.succeeds(operation).await;
    }
    destroyed.planned.warnings.into_iter().map(|warning| warning.message).collect()
}

/// The value that a new user of the generator gets.
async fn value_of_new_user(world: &World) -> String {
    world.apply(add_generator(stack("a", &[("new", generated())]), &json!({}))).await.unwrap();
    value(world, "new")
}

#[tokio::test(start_paused = true)]
async fn a_destroy_keeps_a_generator_only_if_a_retained_object_has_its_value() {
    for (retained, stays) in [("role", true), ("url", true), ("plain", false)] {
        let (world, _) = world_with_store().await;
        world.apply(retaining(retained)).await.unwrap();
        let password = value(&world, "role");
        let named = format!("`password` is kept, because `{retained}` stays and uses it");
        assert_eq!(destroy(&world).await.contains(&named), stays, "{retained}");
        assert_eq!(world.provider.names(), [retained]);
        destroy(&world).await;
        assert_eq!(value_of_new_user(&world).await == password, stays, "{retained}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_kept_generator_survives_later_applies_and_its_schedule() {
    let (world, _) = world_with_store().await;
    world.apply(retaining("role")).await.unwrap();
    let password = value(&world, "role");
    let without = stack("a", &[("other", json!("y"))]);
    world.apply(without.clone()).await.unwrap();
    assert!(is_up_to_date(&world, without).await);
    sleep(120 * MINUTE).await;
    assert!(check(&world, &mut RotationTimers::default()).await.is_empty());
    assert_eq!(value_of_new_user(&world).await, password);
}

#[tokio::test(start_paused = true)]
async fn state_rm_deletes_a_kept_generator() {
    let (world, _) = world_with_store().await;
    world.apply(retaining("role")).await.unwrap();
    let password = value(&world, "role");
    destroy(&world).await;
    let resources = vec!["password".to_owned()];
    let request =
        ForgetResources { project_id: None, resources, simulate: false, options: RequestOptions::default() };
    let forgotten = world.control.state.forget_resources(&world.admin, &request).await.unwrap();
    world.succeeds(&forgotten.operation.unwrap()).await;
    assert_ne!(value_of_new_user(&world).await, password);
}
