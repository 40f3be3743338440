//! A due rotation that cannot run blocks no other change.

use super::*;
use crate::effects::allow;
use formwork_control::{EnvironmentName, Principal};

fn edited() -> Json {
    let mut declared = with_generator(&hourly());
    declared["Resources"][0]["Properties"]["note"] = "edited".into();
    declared
}

/// Plans an unrelated edit once the rotation is due, and applies that plan by its hash. Returns the warning.
async fn postponed_for(world: &World, caller: &Principal, options: RequestOptions) -> String {
    let before = value(world, "role");
    sleep(61 * MINUTE).await;
    let mut request = world.request(edited());
    request.options = options;
    let formae = &world.control.formae;
    request.options.plan_hash = Some(formae.plan(caller, &request).await.unwrap().hash);
    let applied = formae.apply(caller, request).await.unwrap();
    world.succeeds(&applied.operation.unwrap()).await;
    assert_eq!(world.cloud().objects[&NativeId::from("role")]["note"], "edited");
    assert_eq!(value(world, "role"), before);
    let warning = applied.planned.warnings.iter().find(|warning| warning.message.contains("is postponed"));
    format!("{:?}", warning.unwrap())
}

async fn postponed(world: &World) -> String {
    postponed_for(world, &world.admin, RequestOptions::default()).await
}

#[tokio::test(start_paused = true)]
async fn a_user_in_another_environment_postpones_it_until_the_hint_is_followed() {
    let within = |name: &str| RequestOptions {
        environment: Some(EnvironmentName::new(name).unwrap()),
        ..RequestOptions::default()
    };
    let world = applied(&hourly()).await;
    let formae = &world.control.formae;
    let mut request = world.request(stack("c", &[("live", generated())]));
    request.options = within("prod");
    world.succeeds(&formae.apply(&world.admin, request).await.unwrap().operation.unwrap()).await;
    let warning = postponed_for(&world, &world.admin, within("shared")).await;
    assert!(warning.contains("formwork rotate a/password --take-over"), "{warning}");

    let before = password(&world);
    let request = Rotate { options: RequestOptions { take_over: true, ..within("shared") }, ..rotation() };
    world.succeeds(&formae.rotate(&world.admin, &request).await.unwrap().operation.unwrap()).await;
    assert_ne!(password(&world), before);
}

#[tokio::test(start_paused = true)]
async fn drift_in_another_stack_postpones_it() {
    let world = applied(&hourly()).await;
    world.cloud().objects.get_mut(&NativeId::from("far")).unwrap()["name"] = "edited".into();
    assert!(postponed(&world).await.contains("`far.name` was changed"));
}

#[tokio::test(start_paused = true)]
async fn another_stacks_approval_postpones_it() {
    let world = applied(&hourly()).await;
    world.control.reviews.require(&world.admin, None, "b", Requirement::default()).await.unwrap();
    assert!(postponed(&world).await.contains("--submit"));
}

#[tokio::test(start_paused = true)]
async fn a_stack_that_the_caller_may_not_apply_postpones_it() {
    for on_other in ["stacks:ListStacks", "stacks:PlanStack"] {
        let world = applied(&hourly()).await;
        let caller = world.developer(&[
            allow("stacks:*", "stack:a"),
            allow("targets:*", "target:*"),
            allow(on_other, "stack:b"),
        ]);
        assert!(
            postponed_for(&world, &caller, RequestOptions::default()).await.contains("resolve the following")
        );
    }
}

#[tokio::test(start_paused = true)]
async fn an_earlier_create_only_binding_blocks_neither_stack() {
    let world = applied(&json!({})).await;
    world.apply(far_and_fixed()).await.unwrap();
    world.apply(with_generator(&hourly())).await.unwrap();
    assert!(postponed(&world).await.contains("would replace `far`"));
    let mut other = far_and_fixed();
    other["Resources"][0]["Properties"]["note"] = "edited".into();
    world.apply(other).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn another_generator_of_the_forma_still_rotates() {
    let with_second = || {
        let mut declared = add_generator(with_generator(&hourly()), &hourly());
        declared["Resources"][4]["Label"] = "second".into();
        declared["Resources"][1]["Properties"]["value"] = secret_of(PASSWORD, "second");
        declared
    };
    let world = applied(&hourly()).await;
    world.apply(with_second()).await.unwrap();
    let [first, second] = ["role", "copy"].map(|name| value(&world, name));
    world.cloud().objects.get_mut(&NativeId::from("far")).unwrap()["name"] = "edited".into();
    sleep(61 * MINUTE).await;
    world.apply(with_second()).await.unwrap();
    assert_eq!(value(&world, "role"), first);
    assert_ne!(value(&world, "copy"), second);
}
