//! A create whose outcome is not known: a person decides, and no second object comes of it.

use crate::common::{Ran, text, wait_for};
use crate::handlers::world::{World, one};
use formwork_example_handler::Deed;

/// A world in which a create was never answered; and its formation.
pub(crate) fn in_doubt(act: bool) -> (World, String) {
    let world = World::new();
    world.misbehave("create", act, Deed::Hang);
    let failed = world.with_timeout(5, || world.create("s", &one("a", "sms"))).exits(1).json();
    assert_eq!(failed["error"]["code"], "FORMATION_HANDLER_FAILED");
    assert!(text(&failed["error"], "message").starts_with("Whether `Chan` was created is not known: "));
    let id = text(&failed, "id").to_owned();
    (world, id)
}

/// Decides, as soon as the call can no longer take effect.
pub(crate) fn decide(world: &World, arguments: &[&str]) -> Ran {
    let mut last = None;
    wait_for("the decision to be allowed", || {
        let ran = world.home.run(arguments);
        let allowed = ran.code == Some(0);
        last = Some(ran);
        allowed
    });
    last.expect("it ran")
}

fn create_keys(world: &World) -> Vec<String> {
    let creates = world.handler.seen().into_iter().filter(|seen| seen.operation == "create");
    creates.map(|seen| seen.key).collect()
}

#[test]
fn a_teardown_can_discard_what_was_never_made() {
    let (world, id) = in_doubt(false);
    decide(&world, &["delete-formation", &id, "--discard", "Chan"]);
    assert!(world.channels().is_empty());
    assert_eq!(create_keys(&world).len(), 1, "what a person decided is not asked again");
}
