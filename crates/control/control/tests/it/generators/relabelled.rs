//! A generator with a new label keeps its value if its users agree.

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

/// The stack `a`, whose generator has a new label and an alias.
fn aliased() -> Json {
    let mut declared = pairs(&[("role", "renamed")]);
    declared["Resources"][1]["Alias"] = json!("password");
    declared
}

#[tokio::test(start_paused = true)]
async fn a_generator_that_another_stack_uses_moves_only_with_an_alias() {
    let world = applied(&json!({})).await;
    world.apply(pairs(&[("role", "password")])).await.unwrap();
    rotate(&world).await.unwrap();
    let before = password(&world);
    let refused = world.apply(pairs(&[("role", "renamed")])).await.unwrap_err();
    assert_eq!(refused.diagnostics[0].precise_code, Some(ErrorCode::AmbiguousRename));
    world.apply(aliased()).await.unwrap();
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
        world.control.formae.apply(&world.admin, world.request(pairs(&[("new", "q")]))).await.unwrap();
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
    let mut changes = world.control.formae.plan(&world.admin, &request).await.unwrap().changes;
    changes.retain(|change| change.logical_id == "one" && !change.details.shown_action.is_unchanged());
    assert_eq!(changes.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_new_label_with_new_settings_reaches_the_users_of_other_stacks() {
    let world = applied(&json!({})).await;
    world.apply(pairs(&[("role", "password")])).await.unwrap();
    let before = password(&world);
    let mut edited = aliased();
    edited["Resources"].as_array_mut().unwrap().last_mut().unwrap()["Properties"]["length"] = json!(21);
    world.apply(edited).await.unwrap();
    assert_ne!(password(&world), before);
    assert_eq!(value(&world, "far"), password(&world));
}

/// The stack `a`, with a generator that no resource uses.
fn unused(generator: &str) -> Json {
    let mut declared = pairs(&[("role", generator)]);
    declared["Resources"][0]["Properties"]["value"] = json!("literal");
    declared
}

#[tokio::test(start_paused = true)]
async fn a_generator_without_users_needs_a_decision_except_in_a_rollback() {
    let (world, _) = world_with_store().await;
    let formae = &world.control.formae;
    let first = formae.apply(&world.admin, world.request(unused("p"))).await.unwrap().operation.unwrap();
    world.succeeds(&first).await;
    let mut edited = unused("q");
    let refused = world.apply(edited.clone()).await.unwrap_err();
    assert_eq!(refused.diagnostics[0].precise_code, Some(ErrorCode::AmbiguousRename));

    edited["Resources"][1]["Distinct"] = json!(true);
    world.apply(edited).await.unwrap();
    let plan = formae.roll_back(&world.admin, &rollback_to(first)).await.unwrap().planned.plan;
    assert!(plan.steps.iter().any(|step| step.action == Action::Create && step.label.as_str() == "p"));
}

#[tokio::test(start_paused = true)]
async fn a_partial_apply_takes_only_a_generator_that_has_left_the_forma() {
    let (world, _) = world_with_store().await;
    world.apply(pairs(&[("one", "p"), ("two", "q")])).await.unwrap();
    let mut edited = pairs(&[("one", "renamed"), ("two", "q"), ("three", "r")]);
    edited["Selection"] = json!({ "Only": ["one", "three"] });
    world.apply(edited).await.unwrap();
    assert_eq!(world.provider.calls(Operation::Update), 0);
    assert_ne!(value(&world, "three"), value(&world, "two"));
}

#[tokio::test(start_paused = true)]
async fn a_generator_changes_its_stack_only_with_its_users() {
    for (user, generator, is_kept) in [("old", "p", true), ("old", "q", true), ("new", "p", false)] {
        let (world, _) = world_with_store().await;
        let mut first = pairs(&[("old", "p")]);
        let anchor = stack("a", &[("anchor", json!(1))])["Resources"][0].clone();
        first["Resources"].as_array_mut().unwrap().push(anchor.clone());
        world.apply(first).await.unwrap();
        let before = value(&world, "old");

        let mut edited = pairs(&[(user, generator)]);
        edited["Stacks"] = json!([{ "Label": "a" }, { "Label": "b" }]);
        edited["Resources"][0]["Properties"]["value"]["$stack"] = json!("b");
        edited["Resources"][1]["Stack"] = json!("b");
        edited["Resources"].as_array_mut().unwrap().push(anchor);
        world.apply(edited).await.unwrap();
        assert_eq!(value(&world, user) == before, is_kept, "{user} with {generator}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_excluded_user_still_counts() {
    let (world, _) = world_with_store().await;
    let mut first = pairs(&[("app", "p")]);
    let contractor = pairs(&[("contractor", "p")])["Resources"][0].clone();
    first["Resources"].as_array_mut().unwrap().push(contractor);
    world.apply(first).await.unwrap();
    let mut edited = pairs(&[("app", "q")]);
    edited["Selection"] = json!({ "Exclude": ["contractor"] });
    let refused = world.apply(edited).await.unwrap_err();
    assert_eq!(refused.diagnostics[0].precise_code, Some(ErrorCode::AmbiguousRename));
}

/// The stack `a`, whose one resource has a generator's value in the text `ACCOUNT:PASSWORD`.
fn in_text(account: &str, generator: &str) -> Json {
    let Expr::Leaf(ExprLeaf::Ref(reference)) =
        wire::read_value(secret_of(PASSWORD, generator), &"any".into()).unwrap()
    else {
        panic!("it is a reference")
    };
    let parts = vec![Part::Text(format!("{account}:").into()), Part::Ref(reference)];
    let mut declared = pairs(&[("logins", generator)]);
    declared["Resources"][0]["Properties"]["value"] =
        wire::write_value(&Expr::Leaf(ExprLeaf::Template(parts)));
    declared
}

#[tokio::test(start_paused = true)]
async fn a_password_inside_a_text_moves_only_if_the_text_stays() {
    let (world, _) = world_with_store().await;
    world.apply(in_text("contractor", "p")).await.unwrap();
    let refused = world.apply(in_text("payroll", "q")).await.unwrap_err();
    assert_eq!(refused.diagnostics[0].precise_code, Some(ErrorCode::AmbiguousRename));

    world.apply(in_text("contractor", "q")).await.unwrap();
    assert_eq!(world.provider.calls(Operation::Update), 0);
}
