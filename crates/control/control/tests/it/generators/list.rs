//! The list of generators.

use super::*;
use crate::effects::allow;
use formwork_api::FormaGenerator;
use formwork_control::Principal;

async fn listed(world: &World, caller: &Principal) -> FormaGenerator {
    world.control.formae.generators(caller, None, None).await.unwrap().remove(0)
}

#[tokio::test(start_paused = true)]
async fn it_has_the_rotations_and_the_users_that_one_has_not_reached() {
    let world = applied(&hourly()).await;
    fail_update(&world, "far");
    rotate(&world).await.unwrap();
    let generator = listed(&world, &world.admin).await;
    assert_eq!(generator.generation, 2);
    assert_eq!(generator.next_rotation, Some(generator.last_rotation.unwrap().0.plus(3_600_000).into()));
    let users: Vec<_> =
        generator.users.iter().map(|user| (user.label.as_str(), user.has_older_value)).collect();
    assert_eq!(users, [("copy", false), ("role", false), ("url", false), ("far", true)]);
    assert_eq!(generator.obstacles, Some(Vec::new()));
}

#[tokio::test(start_paused = true)]
async fn drift_reports_a_rotation_until_it_has_reached_every_user() {
    let world = applied(&hourly()).await;
    let behind = async || {
        let report = world.control.drift_reports.project(&world.admin, Some(&world.project)).await.unwrap();
        let stacks = report.stacks.into_iter().filter(formwork_control::StackDrift::has_drifted);
        stacks.map(|stack| (stack.stack, stack.behind.len())).collect::<Vec<_>>()
    };
    fail_update(&world, "far");
    rotate(&world).await.unwrap();
    assert_eq!(behind().await, [("a".to_owned(), 1), ("b".to_owned(), 1)]);
    rotate(&world).await.unwrap();
    assert_eq!(behind().await, []);
}

#[tokio::test(start_paused = true)]
async fn no_user_has_an_older_value_before_the_first_rotation() {
    let (world, _) = world_with_store().await;
    let part = |reference: Json| match wire::read_value(reference, &world.project).unwrap() {
        Expr::Leaf(ExprLeaf::Ref(reference)) => Part::Ref(reference),
        _ => panic!("it is a reference"),
    };
    let name = json!({ "$res": true, "$label": "role", "$type": THING, "$stack": "a", "$property": "value" });
    let text = wire::write_value(&Expr::Leaf(ExprLeaf::Template(vec![part(name), part(generated())])));
    let named =
        |name: &str| add_generator(stack("a", &[("role", name.into()), ("url", text.clone())]), &json!({}));
    world.apply(named("app")).await.unwrap();
    fail_update(&world, "url");
    let request = world.request(named("api"));
    let applied = world.control.formae.apply(&world.admin, request).await.unwrap();
    world.control.operations.wait(&applied.operation.unwrap()).await.unwrap();
    let generator = listed(&world, &world.admin).await;
    let users: Vec<_> =
        generator.users.iter().map(|user| (user.label.as_str(), user.has_older_value)).collect();
    assert_eq!(users, [("url", false)]);
}

#[tokio::test(start_paused = true)]
async fn drift_is_an_obstacle() {
    let world = applied(&hourly()).await;
    world.cloud().objects.get_mut(&NativeId::from("far")).unwrap()["name"] = "edited".into();
    assert!(listed(&world, &world.admin).await.obstacles.unwrap()[0].contains("the drift of `far`"));
}

#[tokio::test(start_paused = true)]
async fn a_caller_learns_nothing_of_other_stacks_and_causes_no_read() {
    let world = applied(&hourly()).await;
    let reads = world.provider.calls(Operation::Read);
    let generator = listed(&world, &world.developer(&[allow("stacks:ListStacks", "stack:a")])).await;
    assert_eq!((generator.users.len(), generator.hidden_users, generator.obstacles), (3, 1, None));
    assert_eq!(world.provider.calls(Operation::Read), reads);
    assert!(world.control.formae.generators(&world.developer(&[]), None, None).await.unwrap().is_empty());
}
