//! A generator with a new label keeps its value.

use super::*;

/// The stack `a`, with a generator for each user.
fn pairs(users_and_generators: &[(&str, &str)]) -> Json {
    let users: Vec<_> = users_and_generators
        .iter()
        .map(|(user, generator)| (*user, secret_of(PASSWORD, generator)))
        .collect();
    let mut declared = stack("a", &users);
    for (_, generator) in users_and_generators {
        declared = add_generator(declared, &json!({}));
        declared["Resources"].as_array_mut().unwrap().last_mut().unwrap()["Label"] = (*generator).into();
    }
    declared
}

#[tokio::test(start_paused = true)]
async fn a_new_label_keeps_the_value_and_the_users_of_other_stacks() {
    let world = applied(&json!({})).await;
    world.apply(pairs(&[("role", "password")])).await.unwrap();
    rotate(&world).await.unwrap();
    let before = password(&world);
    world.apply(pairs(&[("role", "renamed")])).await.unwrap();
    assert_eq!(password(&world), before);
    assert_eq!(value(&world, "far"), before);
    assert!(is_up_to_date(&world, pairs(&[("role", "renamed")])).await);
}

#[tokio::test(start_paused = true)]
async fn generators_with_equal_settings_are_told_apart_by_their_users() {
    let (world, _) = world_with_store().await;
    world.apply(pairs(&[("one", "p"), ("two", "q")])).await.unwrap();
    world.apply(pairs(&[("one", "z"), ("two", "y")])).await.unwrap();
    assert_eq!(world.provider.calls(Operation::Update), 0);
}

#[tokio::test(start_paused = true)]
async fn a_new_service_does_not_inherit_the_password_of_a_removed_one() {
    let (world, _) = world_with_store().await;
    world.apply(pairs(&[("old", "p")])).await.unwrap();
    let before = value(&world, "old");
    let applied =
        world.control.formae().apply(&world.admin, world.request(pairs(&[("new", "q")]))).await.unwrap();
    world.succeeds(&applied.operation.unwrap()).await;
    assert_ne!(value(&world, "new"), before);
    let mut hints = applied.planned.warnings.iter().filter_map(|warning| warning.hint.as_ref());
    assert!(hints.any(|hint| hint.contains("alias = \"a/p\"")));
}

#[tokio::test(start_paused = true)]
async fn a_user_that_gets_another_generator_is_listed_once() {
    let (world, _) = world_with_store().await;
    world.apply(pairs(&[("one", "password")])).await.unwrap();
    let request = world.request(add_generator(pairs(&[("one", "second")]), &json!({})));
    let mut changes = world.control.formae().plan(&world.admin, &request).await.unwrap().changes;
    changes.retain(|change| change.logical_id == "one" && !change.details.shown_action.is_unchanged());
    assert_eq!(changes.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_new_label_with_new_settings_reaches_the_users_of_other_stacks() {
    let world = applied(&json!({})).await;
    world.apply(pairs(&[("role", "password")])).await.unwrap();
    let before = password(&world);
    let mut edited = pairs(&[("role", "renamed")]);
    edited["Resources"].as_array_mut().unwrap().last_mut().unwrap()["Properties"]["length"] = json!(21);
    world.apply(edited).await.unwrap();
    assert_ne!(password(&world), before);
    assert_eq!(value(&world, "far"), password(&world));
}
