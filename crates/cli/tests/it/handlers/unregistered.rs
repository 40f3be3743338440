//! A formation whose custom type is no longer registered.

use crate::common::text;
use crate::handlers::world::{World, one};
use serde_json::json;

#[test]
fn a_teardown_is_refused_before_its_first_delete() {
    let world = World::new();
    let mut template = one("support", "sms");
    template["resources"]["Notes"] = json!({ "type": "memory", "properties": { "name": "notes" } });
    let id = world.deployed(&template);
    world.home.write("types.json", json!({ "resource_types": [] }).to_string());

    let refused = world.home.run(&["delete-formation", "--formation-id", &id]);
    assert_ne!(refused.code, Some(0));
    let said = format!("{}{}", refused.stdout, refused.stderr);
    assert!(said.contains("its type `channel` is not registered"), "{said}");
    assert_eq!(text(&world.home.json(&["get-formation", &id]), "status"), "active");
    assert_eq!(world.home.json(&["list-memories"])["data"].as_array().map(Vec::len), Some(1));
}
