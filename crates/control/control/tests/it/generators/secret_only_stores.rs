//! A rotation replaces the objects that hold only the secret, and no others.

use super::*;

fn holder() -> Json {
    let mut declared = far_and_fixed();
    declared["Resources"][0]["HoldsOnlySecret"] = true.into();
    declared
}

async fn with_holder(declared: Json) -> World {
    let (world, _) = world_with_store().await;
    world.apply(with_generator(&hourly())).await.unwrap();
    world.apply(declared).await.unwrap();
    world
}

#[tokio::test(start_paused = true)]
async fn a_holder_of_another_stack_is_replaced_on_request_on_schedule_and_by_an_apply() {
    let world = with_holder(holder()).await;
    for way in ["rotate", "server", "apply"] {
        let before = password(&world);
        sleep(61 * MINUTE).await;
        match way {
            "rotate" => assert_eq!(rotate(&world).await.unwrap(), OperationStatus::Succeeded),
            "server" => assert!(check(&world, &mut RotationTimers::default()).await[0].outcome.is_ok()),
            _ => world.apply(with_generator(&hourly())).await.unwrap(),
        }
        let after = password(&world);
        assert_ne!(after, before, "{way}");
        assert_eq!(world.cloud().objects[&NativeId::from("far")]["fixed"], after);
        assert!(is_up_to_date(&world, holder()).await);
    }
}

#[tokio::test(start_paused = true)]
async fn a_protected_holder_is_refused_before_any_user_changes() {
    let mut protected = holder();
    protected["Resources"][0]["Protect"] = true.into();
    let world = with_holder(protected).await;
    let error = rotate(&world).await.unwrap_err();
    assert!(error.diagnostics[0].message.contains("is protected"), "{error:?}");
    assert_eq!(world.provider.calls(Operation::Update), 0);
}
