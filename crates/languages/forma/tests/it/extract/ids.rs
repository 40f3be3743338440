//! The ids in unmanaged resources that become references, and those that stay literals.

use super::world::{World, resource};
use formwork_core_model::{Json, PluginHints, ProjectId};
use formwork_forma::extract::write::{FoundResource, Imports, LinkContext, Parents, link};
use serde_json::json;

pub(super) fn link_all(world: &mut World, parents: &Parents) {
    let context = LinkContext {
        project: &ProjectId::from("p"),
        parents,
        hints: &PluginHints::default(),
        imports: &Imports::default(),
        matches_ids: true,
        writes_documents: true,
    };
    link(&mut world.resources, std::slice::from_ref(&world.shapes), &context);
}

fn thing(label: &str, id: &str, mut properties: Json) -> FoundResource {
    properties["Mode"] = json!("Enabled");
    properties["Id"] = json!(id);
    FoundResource {
        stack: None,
        native_id: Some(id.into()),
        ..resource(label, "CLOUD::STORAGE::Thing1", properties)
    }
}

fn user_of(id: &str) -> FoundResource {
    thing("user", "thing-99", json!({ "AttachedTo": id }))
}

fn extracted(resources: Vec<FoundResource>) -> String {
    let mut world = World::empty("cloud");
    world.resources = resources;
    link_all(&mut world, &Parents::new());
    world.text()
}

#[test]
fn a_generated_id_or_arn_becomes_a_reference_at_any_depth() {
    let uses = json!({ "AttachedTo": "thing-01", "Settings": { "KMSKeyID": "arn:disk" } });
    let text = extracted(vec![
        thing("disk", "thing-01", json!({ "Arn": "arn:disk" })),
        thing("user", "thing-02", uses),
    ]);
    assert!(text.contains("attachedTo = disk.res.id") && text.contains("kmsKeyId = disk.res.arn"), "{text}");
}

#[test]
fn an_id_that_may_mean_something_else_stays_a_literal() {
    let plain = |label, id| thing(label, id, json!({}));
    for (id, mut resources) in [
        ("1234567", vec![plain("number", "1234567")]),
        ("default", vec![plain("word", "default")]),
        ("shop-01", vec![thing("chosen", "shop-01", json!({ "ThingName": "shop-01" }))]),
        ("thing-01", vec![plain("one", "thing-01"), plain("other", "thing-01")]),
        ("thing-01", vec![FoundResource { target: "far".into(), ..plain("far", "thing-01") }]),
        ("k6/k6", vec![thing("joined", "k6/k6", json!({ "ThingName": "k6" }))]),
        ("thing-99", Vec::new()),
    ] {
        resources.push(user_of(id));
        let text = extracted(resources);
        assert!(text.contains(&format!("attachedTo = \"{id}\"")), "{text}");
    }
}

#[test]
fn a_short_id_becomes_a_reference_in_a_property_that_is_named_after_its_type() {
    let mut world = World::empty("cloud");
    for class in &mut world.shapes.classes {
        if class.type_name.as_deref() == Some("CLOUD::STORAGE::Thing1") {
            class.type_name = Some("CLOUD::STORAGE::Thing".to_owned());
        }
    }
    let part = resource("part", "CLOUD::COMPUTE::Part0", json!({ "ThingId": "7", "Size": 1 }));
    world.resources = vec![
        FoundResource { type_name: "CLOUD::STORAGE::Thing".into(), ..thing("disk", "7", json!({})) },
        FoundResource { stack: None, native_id: Some("7".into()), ..part },
    ];
    link_all(&mut world, &Parents::new());
    assert!(world.text().contains("thingId = disk.res.id"), "{}", world.text());
}

#[test]
fn a_cycle_is_broken_at_the_same_place_in_any_order() {
    let disk = thing("disk", "thing-01", json!({ "AttachedTo": "thing-99" }));
    let text = extracted(vec![disk.clone(), user_of("thing-01")]);
    assert!(
        text.contains("attachedTo = user.res.id") && text.contains("attachedTo = \"thing-01\""),
        "{text}"
    );
    assert_eq!(extracted(vec![user_of("thing-01"), disk]), text);
}

#[test]
fn a_managed_resource_keeps_its_literal() {
    let managed = FoundResource { stack: Some("main".into()), ..user_of("thing-01") };
    let text = extracted(vec![thing("disk", "thing-01", json!({})), managed]);
    assert!(text.contains("attachedTo = \"thing-01\""), "{text}");
}

#[test]
fn an_owner_refers_to_the_role_of_that_name() {
    let mut world = World::empty("cloud");
    for class in &mut world.shapes.classes {
        if class.type_name.as_deref() == Some("CLOUD::STORAGE::Thing1") {
            class.type_name = Some("CLOUD::STORAGE::Role".to_owned());
        }
        for member in class.members.iter_mut().filter(|member| member.key == "ThingId") {
            member.key = "Owner".to_owned();
        }
    }
    let role = thing("app", "app", json!({ "ThingName": "app" }));
    let part = resource("part", "CLOUD::COMPUTE::Part0", json!({ "Owner": "app", "Size": 1 }));
    world.resources = vec![
        FoundResource { type_name: "CLOUD::STORAGE::Role".into(), ..role },
        FoundResource { stack: None, native_id: Some("7".into()), ..part },
    ];
    link_all(&mut world, &Parents::new());
    assert!(world.text().contains("thingId = app.res."), "{}", world.text());
}
