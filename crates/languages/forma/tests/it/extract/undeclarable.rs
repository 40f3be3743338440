//! The parts of a discovered object that its plugin cannot declare.

use super::world::{World, resource};
use formwork_forma::extract::write::{FoundResource, Split};
use serde_json::json;

#[test]
fn each_part_is_named_in_a_comment_and_in_a_report() {
    let properties = json!({ "Mode": "Enabled", "$undeclarable": ["the rule `a`", "the trigger `b`"] });
    let mut world = World::empty("cloud");
    world.resources =
        vec![FoundResource { stack: None, ..resource("thing", "CLOUD::STORAGE::Thing1", properties) }];
    let written = world.written(Split::None);
    let text = &written.files[0].text;
    let comments =
        "// Cannot be declared: the rule `a`.\n// Cannot be declared: the trigger `b`.\nlocal thing";
    assert!(text.contains(comments) && !text.contains("$undeclarable"), "{text}");
    let reports = written.reports.iter().filter(|report| report.label == "thing");
    let messages: Vec<&str> = reports.map(|report| report.message.as_str()).collect();
    assert_eq!(messages, ["the code cannot declare the rule `a`; the trigger `b`"]);
}
