//! Generators share the rows and the reads of their request.

use super::*;

/// The stack `a` with some plain things, and with hourly generators that have one user each.
fn with_generators(plain: usize, generators: usize) -> Json {
    let mut things: Vec<(String, Json)> =
        (0..plain).map(|at| (format!("plain{at}"), "text".into())).collect();
    things.extend(
        (0..generators).map(|at| (format!("user{at}"), secret_of(PASSWORD, &format!("password{at}")))),
    );
    let named: Vec<(&str, Json)> =
        things.iter().map(|(name, value)| (name.as_str(), value.clone())).collect();
    let mut declared = stack("a", &named);
    for at in 0..generators {
        declared = add_generator(declared, &hourly());
        declared["Resources"][things.len() + at]["Label"] = format!("password{at}").into();
    }
    declared
}

/// The reads and rows that an unchanged plan and the list of generators take from the store.
async fn store_reads(plain: usize, generators: usize) -> [u64; 2] {
    let (world, store) = world_with_store().await;
    world.apply(with_generators(plain, generators)).await.unwrap();
    let formae = &world.control.formae;
    let at_first = store.reads();
    formae.plan(&world.admin, &world.request(with_generators(plain, generators))).await.unwrap();
    let after_plan = store.reads();
    let listed = formae.generators(&world.admin, None, None).await.unwrap();
    assert_eq!(listed.len(), generators);
    assert!(listed.iter().all(|one| one.users.len() == 1 && one.obstacles == Some(Vec::new())), "{listed:?}");
    [after_plan - at_first, store.reads() - after_plan]
}

#[tokio::test(start_paused = true)]
async fn other_rows_are_loaded_as_often_for_many_generators_as_for_one() {
    let mut added = Vec::new();
    for generators in [1, 10] {
        let without = Box::pin(store_reads(0, generators)).await;
        let with = Box::pin(store_reads(50, generators)).await;
        added.push([with[0] - without[0], with[1] - without[1]]);
    }
    assert_eq!(added[0], added[1]);
}

#[tokio::test(start_paused = true)]
async fn a_plan_with_twenty_due_rotations_reads_each_object_once() {
    let (world, _) = world_with_store().await;
    let declared = with_generators(30, 20);
    world.apply(declared.clone()).await.unwrap();
    world.apply(stack("b", &[("far", secret_of(PASSWORD, "password0"))])).await.unwrap();
    let values = || (0..20).map(|at| value(&world, &format!("user{at}"))).collect::<Vec<_>>();
    let earlier = values();
    sleep(61 * MINUTE).await;

    let before = world.provider.calls(Operation::Read);
    world.control.formae.plan(&world.admin, &world.request(declared.clone())).await.unwrap();
    assert_eq!(world.provider.calls(Operation::Read) - before, 30 + 20 + 1);

    world.apply(declared).await.unwrap();
    assert!(values().iter().zip(&earlier).all(|(now, earlier)| now != earlier));
    assert_eq!(value(&world, "far"), value(&world, "user0"));
}

/// A write would wait for the lock of the database.
#[tokio::test(start_paused = true)]
async fn a_plan_that_deletes_a_generator_only_reads() {
    let (world, store) = world_with_store().await;
    world.apply(with_generators(1, 2)).await.unwrap();
    let before = store.writes();
    world.control.formae.plan(&world.admin, &world.request(with_generators(1, 1))).await.unwrap();
    assert_eq!(store.writes(), before);
}
