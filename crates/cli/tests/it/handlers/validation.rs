//! An invalid declaration is reported before anything changes: first by the schema, then by the handler.

use crate::golden;
use crate::handlers::world::World;

const WRONG: &str = "\
resources:
  Chan:
    type: channel
    properties:
      name: ''
      knd: sms
      agent_id: 7
      hours:
        from: 24
        until: 9
";

const UNKNOWN_KIND: &str = "\
parameters:
  Kind: { type: string }
resources:
  First:
    type: channel
    properties: { name: a, kind: pigeon }
  Second:
    type: channel
    properties: { name: b, kind: { param: Kind }, agent_id: { ref: First } }
";

#[test]
fn a_custom_type_is_checked_like_a_built_in_one_and_deeper() {
    let world = World::new();
    world.home.write("t.yaml", WRONG);
    golden!(
        "schema errors",
        world.home.run(&["validate-formation", "--template-file", "t.yaml"]).exits(1).shown()
    );
    assert!(world.asked().is_empty(), "a handler is asked only about what is valid so far");
}

#[test]
fn a_handlers_errors_have_their_place_in_the_template() {
    let world = World::new();
    world.home.write("t.yaml", UNKNOWN_KIND);
    let validate = ["validate-formation", "--template-file", "t.yaml"];
    golden!("handler errors", world.home.run(&validate).exits(1).shown());
    assert_eq!(world.asked(), ["validate", "validate"]);
    // They are asked side by side, so in any order.
    let told = world.handler.seen();
    let partly = told.iter().any(|seen| seen.properties == ["name"]);
    assert!(partly, "what is not known yet is left out: {told:?}");
    let parameters = ["--parameter", "Kind=smoke"];
    let create = ["create-formation", "--name", "s", "--template-file", "t.yaml"];
    let ran = world.home.run(&[&create[..], &parameters].concat()).exits(1);
    golden!("handler errors of a deploy", ran.shown());
    assert_eq!(world.home.json(&["list-formations"])["total"], 0);
    assert!(world.channels().is_empty());
}
