//! The outputs that a plan gives the stacks of a merged forma, and the lookups that are answered with them.

use super::{Scene, forma, to};
use crate::world::World;
use formwork_control::ApplyForma;
use formwork_core_model::{ErrorCode, Json};
use formwork_forma_model::{Forma, wire};
use serde_json::json;

impl Scene {
    /// The stack `s` with outputs of its resource `a`, and a second file that has looked up these values of them.
    fn with_consumer(&self, resources: &Json, looked_up: &Json) -> ApplyForma {
        let mut upstream = forma(resources);
        let outputs = json!({ "value": to("a", "value"), "id": to("a", "id"), "token": to("a", "token") });
        upstream["Stacks"][0]["Outputs"] = outputs;
        let mut consumer = forma(&json!({ "b": { "name": "b" } }));
        consumer["Stacks"][0]["Label"] = "app".into();
        consumer["Resources"][0]["Stack"] = "app".into();
        consumer["Lookups"] = json!([{ "Kind": "stack", "Name": "s", "Values": looked_up }]);
        let files = [("s.pkl", upstream), ("app.pkl", consumer)];
        let read = |(name, file): (&str, Json)| {
            (name.to_owned(), wire::from_json(file, &self.project).unwrap(), Vec::new())
        };
        World::reconciling(Forma::merge(files.into_iter().map(read).collect()).unwrap())
    }
}

fn thing(value: &str, zone: &str) -> Json {
    json!({ "a": { "name": "a", "value": value, "zone": zone } })
}

fn outputs(value: &str, id: &Json) -> Json {
    json!({ "value": value, "id": id, "token": { "$secret": 0 } })
}

#[tokio::test(start_paused = true)]
async fn an_output_has_its_planned_value_unless_it_is_secret_or_unknown() {
    let scene = Scene::with(&thing("one", "a")).await;
    for (resources, expected, changes) in [
        (thing("one", "a"), outputs("one", &json!("id-1")), false),
        (thing("two", "a"), outputs("two", &json!("id-1")), true),
        (thing("two", "b"), outputs("two", &json!({ "$unknown": 0 })), true),
    ] {
        let request = scene.with_consumer(&resources, &json!({}));
        let planned = scene.control.formae.plan_outputs(&scene.admin, &request).await.unwrap();
        assert_eq!(planned.outputs["s"], expected, "{resources}");
        assert_eq!(planned.changed_resources.contains_key("s"), changes, "{resources}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_plan_accepts_only_the_lookups_that_agree_with_its_outputs() {
    let scene = Scene::with(&thing("one", "a")).await;
    let unknown = json!({ "$unknown": 0 });
    for (looked_up, agrees) in [
        (outputs("two", &unknown), true),
        (outputs("one", &unknown), false),
        (outputs("two", &json!("id-1")), false),
        (json!({ "value": "two" }), false),
    ] {
        let request = scene.with_consumer(&thing("two", "b"), &looked_up);
        let planned = scene.control.formae.plan(&scene.admin, &request).await;
        let code = planned.err().map(|error| error.diagnostics[0].precise_code);
        assert_eq!(code, (!agrees).then_some(Some(ErrorCode::LookupTooEarly)), "{looked_up}");
    }
}
