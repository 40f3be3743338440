//! A generator is removed together with resources whose objects stay.

use super::*;

#[tokio::test(start_paused = true)]
async fn removing_a_generator_warns_only_if_a_retained_object_has_its_value() {
    for (retained, expected) in [(0, 1), (1, 1), (2, 0)] {
        let (world, _) = world_with_store().await;
        let things = [("role", generated()), ("url", connection_string()), ("plain", json!("x"))];
        let mut declared = add_generator(stack("a", &things), &json!({}));
        declared["Resources"][retained]["Retain"] = json!(true);
        world.apply(declared).await.unwrap();
        let request = world.request(stack("a", &[("other", json!("y"))]));
        let warnings = world.control.formae().plan(&world.admin, &request).await.unwrap().warnings;
        let found =
            warnings.iter().filter(|warning| warning.message.contains("stays in use by the retained"));
        assert_eq!(found.count(), expected, "{}", things[retained].0);
    }
}
