//! The life cycle of a custom type through the binary, with a replaced object that cannot be deleted.

use crate::handlers::world::{World, one};

#[test]
fn a_plan_and_a_teardown_report_an_old_object_that_does_not_go() {
    let world = World::new();
    let id = world.deployed(&one("a", "whatsapp"));
    world.hold("chan_1");
    world.update(&id, &one("a", "discord")).ok();
    let plan = ["plan-formation", "--formation-id", &id, "--template-file", "template.json"];
    let planned = world.home.run(&plan).ok();
    assert!(planned.stderr.contains("1 to clean up"), "{}", planned.stderr);
    world.hold("chan_1");
    let gone = world.home.run(&["delete-formation", &id]).ok();
    assert_eq!(gone.json()["error"]["code"], "FORMATION_REPLACE_CLEANUP_FAILED");
    assert!(gone.stderr.contains("chan_1 (Chan). Delete them by hand."), "{}", gone.stderr);
    assert_eq!(world.channels(), ["chan_1"]);
}
