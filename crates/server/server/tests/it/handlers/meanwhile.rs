//! Concurrent changes between the authorisation of a deploy and the execution of its step.

use super::text;
use super::world::World;
use formwork_core_model::Json;
use formwork_example_handler::Deed;
use serde_json::json;
use std::time::Duration;
use tokio::time::{sleep, timeout};

fn template(name: &str, content: &str) -> Json {
    json!({ "resources": {
        "Chan": { "type": "channel", "properties": { "name": name, "kind": "sms" } },
        "Doc": {
            "type": "document",
            "depends_on": ["Chan"],
            "properties": { "content": content, "tags": { "team": "red" } },
        },
    } })
}

/// Who may change what has a tag may not give that tag back to what it was taken from meanwhile: a step
/// does what was decided to what was looked at, or nothing.
#[tokio::test]
async fn a_tag_that_is_taken_away_before_the_step_is_not_put_back() {
    let world = World::new().await;
    let id = world.api.deployed(&template("a", "first")).await;
    let formation = world.api.formation(&id).await;
    let rows = formation["resources"].as_array().expect("rows");
    let row = rows.iter().find(|row| row["logical_id"] == "Doc").expect("a document");
    let document = format!("/documents/{}", text(row, "physical_resource_id"));
    world.misbehave("update", true, Deed::Hold("update".into()));
    let retag = async {
        while !world.changes_asked().iter().any(|asked| asked.starts_with("update")) {
            sleep(Duration::from_millis(20)).await;
        }
        world.api.send("PATCH", &document, Some(json!({ "tags": { "team": "blue" } }))).await.ok();
        world.handler.release("update");
    };
    let next = template("b", "second");
    let (updated, retagged) =
        tokio::join!(world.api.update(&id, &next), timeout(Duration::from_mins(1), retag));
    retagged.expect("the first step runs");
    assert_eq!(updated.failed()["error"]["code"], "DRIFTED");
    let shown = world.api.get(&document).await;
    assert_eq!((&shown["tags"], &shown["content"]), (&json!({ "team": "blue" }), &json!("first")));
}
