//! Collections that others write to as well.

use crate::formae::round_trips::assert_unchanged;
use crate::planning::reach::resource;
use crate::secrets::write_only::world_with;
use serde_json::{Value, json};

const FIELDS: &str = "  @formae.FieldHint { coOwned = new formae.CoOwnership {} }
  labels: Mapping<String, String>?

  @formae.FieldHint { updateMethod = \"Atomic\"; preserveEmptyValues = true }
  spec: Dynamic?

  @formae.FieldHint
  token: (String | formae.ValueSource)?

  /// Spelled in small";

#[test]
fn foreign_members_are_no_drift_and_survive_updates_and_imports() {
    let world = world_with(&[("  /// Spelled in small", FIELDS)]);
    let write = |stack: &str, more: &str| {
        let fields = format!("token = \"canary-1\"; spec {{ empty = new Mapping {{}} }}; {more}");
        world.write("net.pkl", stack, &world.target("a", "token-1"), &resource("one", &fields));
    };
    let set_labels = |labels: Value| {
        let changes = [("labels".to_owned(), labels)].into_iter().collect();
        assert!(world.cloud("a").edit(&world.id("a", "one"), &changes).expect("it can be edited"));
    };
    write("net", "labels { [\"old\"] = \"1\" }");
    assert!(!world.apply("net.pkl", &[]).ok().shown().contains("canary-1"));
    assert_eq!(world.value("a", "one", "spec"), json!({ "empty": {} }));

    set_labels(json!({ "old": "1", "theirs": "2" }));
    assert_unchanged(&world.home, "net.pkl", &[]);
    write("net", "labels { [\"new\"] = \"3\" }");
    let applied = world.apply("net.pkl", &[]).ok().shown();
    assert!(!applied.contains("theirs"), "{applied}");
    assert_eq!(world.value("a", "one", "labels"), json!({ "new": "3", "theirs": "2" }));

    set_labels(json!({ "new": "edited", "theirs": "4" }));
    world.apply("net.pkl", &[]).exits(3);
    world.apply("net.pkl", &["--force"]).ok();
    assert_eq!(world.value("a", "one", "labels"), json!({ "new": "3", "theirs": "4" }));

    world.home.run(&["state", "rm", "net/one", "--yes"]).ok();
    let id = world.id("a", "one");
    write("net", &format!("labels {{ [\"last\"] = \"5\" }}; formwork {{ importId = \"{id}\" }}"));
    world.apply("net.pkl", &["--update-adopted"]).ok();
    assert_eq!(world.value("a", "one", "labels"), json!({ "last": "5", "new": "3", "theirs": "4" }));
}
