//! An object that only holds the secret gets it after the services have accepted it.

use super::*;

/// A stack whose thing `file` only holds the secret.
fn with_file(label: &str, things: &[(&str, Json)]) -> Json {
    let mut declared = stack(label, things);
    let mut resources = declared["Resources"].as_array_mut().unwrap().iter_mut();
    resources.find(|resource| resource["Label"] == "file").unwrap()["HoldsOnlySecret"] = true.into();
    declared
}

async fn world_of(declared: &Json) -> World {
    let (world, _) = world_with_store().await;
    world.apply(declared.clone()).await.unwrap();
    world
}

/// Makes the next update of `role` fail, and runs a request that would send it a new value.
async fn fail_role(world: &World, way: &str, declared: &Json) {
    fail_update(world, "role");
    let ended = match way {
        "rotate" => rotate(world).await.unwrap(),
        "server" => {
            let actions = check(world, &mut RotationTimers::default()).await;
            status(world, actions[0].outcome.as_ref().unwrap()).await
        }
        _ => {
            let request = world.request(declared.clone());
            let applied = world.control.formae.apply(&world.admin, request).await.unwrap();
            status(world, &applied.operation.unwrap()).await
        }
    };
    assert_eq!(ended, OperationStatus::Failed, "{way}");
}

#[tokio::test(start_paused = true)]
async fn a_holder_keeps_the_earlier_value_for_as_long_as_a_service_refuses_the_new_one() {
    let declared = add_generator(with_file("a", &[("file", generated()), ("role", generated())]), &hourly());
    for way in ["rotate", "server", "apply"] {
        let world = world_of(&declared).await;
        let first = password(&world);
        sleep(61 * MINUTE).await;
        // On a server and in an apply, the second attempt draws nothing.
        for _ in 0..2 {
            fail_role(&world, way, &declared).await;
            assert_eq!(password(&world), first, "{way}");
        }
        check(&world, &mut RotationTimers::default()).await;
        assert_ne!(password(&world), first, "{way}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_apply_of_the_holders_own_stack_does_not_publish_a_refused_value() {
    let world = world_of(&add_generator(stack("a", &[("role", generated())]), &json!({}))).await;
    let own = with_file("b", &[("file", generated())]);
    world.apply(own.clone()).await.unwrap();
    let first = password(&world);
    for way in ["rotate", "apply"] {
        fail_role(&world, way, &own).await;
        assert_eq!(password(&world), first, "{way}");
    }
    world.apply(own).await.unwrap();
    assert_ne!(password(&world), first);
}

#[tokio::test(start_paused = true)]
async fn a_service_that_reads_from_the_holder_comes_after_it_and_is_listed_with_its_value() {
    let things = [("file", generated()), ("reader", secret_of(THING, "file")), ("role", generated())];
    let world = world_of(&add_generator(with_file("a", &things), &json!({}))).await;
    fail_update(&world, "file");
    assert_eq!(rotate(&world).await.unwrap(), OperationStatus::Failed);
    let listed = world.control.formae.generators(&world.admin, None, None).await.unwrap().remove(0);
    let users: Vec<_> = listed.users.iter().map(|user| (user.label.as_str(), user.has_older_value)).collect();
    assert_eq!(users, [("file", true), ("reader", true), ("role", false)]);

    let first = value(&world, "reader");
    assert_eq!(rotate(&world).await.unwrap(), OperationStatus::Succeeded);
    assert_ne!(password(&world), first);
}

#[tokio::test(start_paused = true)]
async fn a_holder_gets_the_first_value_only_once_a_new_service_has_accepted_it() {
    let declared = add_generator(with_file("a", &[("file", generated()), ("role", generated())]), &json!({}));
    for has_file in [true, false] {
        let (world, _) = world_with_store().await;
        if has_file {
            world.apply(with_file("a", &[("file", json!("by hand"))])).await.unwrap();
        }
        let refusal = How::Refuse(OperationErrorCode::AlreadyExists, "no".to_owned());
        world.provider.next(Operation::Create, "role", refusal);
        let applied =
            world.control.formae.apply(&world.admin, world.request(declared.clone())).await.unwrap();
        assert_eq!(status(&world, &applied.operation.unwrap()).await, OperationStatus::Failed);
        let published: Vec<_> = world.provider.names().iter().map(|name| value(&world, name)).collect();
        assert_eq!(published, if has_file { vec!["by hand"] } else { Vec::new() });

        world.apply(declared.clone()).await.unwrap();
        assert_eq!(value(&world, "file"), value(&world, "role"));
    }
}
