//! Round trips: resources that are written as a forma and evaluated again are unchanged.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod cases;
mod checked;
mod ids;
mod random;
use crate::schemas;
mod undeclarable;
mod world;

use cases::{cloud_thing, config_map, definition, label, secret_map};
use formwork_core_model::{ListParameter, Parent, TypeName};
use formwork_forma::extract::write::{
    FoundPolicy, FoundResource, FoundStack, Loss, Parents, SecretsAs, Split,
};
use proptest::prelude::*;
use serde_json::json;
use world::{World, reference, resource};

fn config() -> ProptestConfig {
    ProptestConfig { cases: 12, failure_persistence: None, max_shrink_iters: 60, ..ProptestConfig::default() }
}

/// Asserts that a package's own forma survives a round trip in each layout.
fn comes_back(package: &'static str) {
    let world = World::of_forma(package);
    for split in [Split::None, Split::Stack, Split::Type] {
        world.comes_back(split);
    }
}

/// Extraction preserves groups, reaping settings, nested configurations, the visibility of references and the options
/// of values.
#[test]
fn the_forma_of_a_cloud_comes_back() {
    comes_back("cloud");
}

#[test]
fn the_forma_of_a_cluster_comes_back() {
    comes_back("cluster");
}

#[test]
fn the_forma_of_a_vault_comes_back() {
    comes_back("vault");
}

#[test]
fn the_official_evaluator_reads_what_is_written() {
    for package in ["cloud", "cluster", "vault"] {
        let world = World::of_forma(package);
        for split in [Split::None, Split::Type] {
            world.is_the_same_to_the_official_evaluator(split);
        }
    }
}

#[test]
fn a_forma_is_written_as_a_person_would() {
    let written = |package: &'static str, secrets: SecretsAs| {
        let mut world = World::of_forma(package);
        world.secrets = secrets;
        "@formae/".clone_into(&mut world.formae);
        world.shapes.prefix = format!("@{package}/");
        world.text()
    };
    golden(&written("cloud", SecretsAs::Kept), include_str!("../../extract/cloud.expected"), "cloud");
    golden(&written("cluster", SecretsAs::Kept), include_str!("../../extract/cluster.expected"), "cluster");
    golden(&written("vault", SecretsAs::Asked), include_str!("../../extract/vault.expected"), "vault");
}

/// Compares with a golden file, which `UPDATE_GOLDEN=1` rewrites.
fn golden(text: &str, expected: &str, name: &str) {
    if std::env::var_os("UPDATE_GOLDEN").is_some() {
        let path = format!("{}/tests/extract/{name}.expected", env!("CARGO_MANIFEST_DIR"));
        std::fs::write(path, text).unwrap();
        return;
    }
    assert!(text == expected, "{name} is written otherwise:\n{text}");
}

#[test]
fn the_same_world_in_another_order_gives_the_same_text() {
    let mut world = World::of_forma("cluster");
    let first = world.written(Split::Stack);
    world.resources.reverse();
    world.targets.reverse();
    world.stacks.reverse();
    assert_eq!(world.written(Split::Stack), first);
}

#[test]
fn secrets_are_asked_for_by_flags_that_the_reports_name() {
    let mut world = World::of_forma("vault");
    world.secrets = SecretsAs::Asked;
    let written = world.written(Split::None);
    let flags: Vec<String> = written
        .reports
        .iter()
        .filter_map(|report| match &report.loss {
            Loss::Secret { flag } => flag.clone(),
            _ => None,
        })
        .collect();
    assert_eq!(flags.len(), 3, "{:#?}", written.reports);
    world.given = flags.into_iter().map(|flag| (flag, "given".to_owned())).collect();
    world.comes_back(Split::None);
}

#[test]
fn no_secret_is_in_the_text() {
    let mut world = World::empty("vault");
    // A provider that returns a plain value for a property whose type marks it secret.
    world.resources.push(resource(
        "leaky",
        "VAULT::Secrets::Map",
        json!({ "path": "p", "data": { "a": "canary-1" }, "owners": [{ "name": "o", "token": "canary-2" }] }),
    ));
    for secrets in [SecretsAs::Asked, SecretsAs::Kept] {
        world.secrets = secrets;
        let written = world.written(Split::None);
        assert!(!written.files[0].text.contains("canary"), "{}", written.files[0].text);
        assert!(!format!("{:?}", written.reports).contains("canary"));
        let secrets =
            written.reports.iter().filter(|report| matches!(report.loss, Loss::Secret { .. })).count();
        assert_eq!(secrets, 2);
    }
}

/// This includes a resource whose type is not extractable.
#[test]
fn one_resource_that_cannot_be_written_is_reported_and_the_rest_comes_out() {
    let mut world = World::empty("cloud");
    world.resources = vec![
        resource("good", "CLOUD::STORAGE::Thing1", json!({ "ThingName": "n", "Mode": "Enabled" })),
        resource("part", "CLOUD::COMPUTE::Part0", json!({ "Size": "no number", "ThingId": "t" })),
        resource("strange", "CLOUD::NONE::Such", json!({})),
        resource("unextractable", "CLOUD::COMPUTE::Thing0", json!({})),
    ];
    world.resources[1].stack = None;
    let written = world.written(Split::None);
    let about_resources = written.reports.iter().filter(|report| report.type_name.is_some());
    let told: Vec<(&str, &str)> =
        about_resources.clone().map(|report| (report.label.as_str(), report.message.as_str())).collect();
    assert_eq!(
        told,
        [
            ("unextractable", "its schema marks its type as not extractable"),
            ("strange", "no schema has its type `CLOUD::NONE::Such`"),
            ("part", "its type does not accept this string"),
        ]
    );
    assert!(about_resources.clone().all(|report| report.loss == Loss::LeftOut));
    world.resources.truncate(1);
    world.comes_back(Split::None);
}

#[test]
fn what_refers_to_something_that_cannot_be_written_says_what_it_gave() {
    let mut world = World::empty("cloud");
    world.resources = vec![
        resource("bad", "CLOUD::COMPUTE::Part0", json!({ "ThingId": "t" })),
        reference(
            "user",
            "CLOUD::STORAGE::Thing1",
            "AttachedTo",
            "bad",
            "CLOUD::COMPUTE::Part0",
            "Id",
            Some("i-1"),
        ),
    ];
    let text = world.text();
    assert!(
        text.contains("attachedTo = new formae.Resolvable"),
        "it is in a stack that somebody has: {text}"
    );
    for found in &mut world.resources {
        found.stack = None;
    }
    let text = world.text();
    assert!(text.contains("attachedTo = \"i-1\""), "{text}");
    assert!(text.contains("which is not part of this extract"), "{text}");
}

#[test]
fn a_property_that_cannot_be_written_is_noted_and_reported() {
    let mut world = World::empty("cluster");
    world.resources = vec![resource(
        "m",
        "CLUSTER::Core::ConfigMap",
        json!({ "metadata": {}, "binaryData": { "a": "%%" } }),
    )];
    let written = world.written(Split::None);
    let report = written.reports.iter().find(|report| report.label == "m").unwrap();
    assert_eq!((&report.loss, &*report.path), (&Loss::PropertyLeftOut, "binaryData"));
    assert!(
        written.files[0]
            .text
            .contains("// `binaryData` keeps its stored value: its strings are not in base64")
    );
    world.resources[0].stack = None;
    assert!(world.text().contains("// `binaryData` is left out: its strings are not in base64"));
}

#[test]
fn only_what_can_be_set_is_written_and_defaults_are_left_out() {
    let mut world = World::empty("cloud");
    let properties = json!({ "Id": "i-1", "Arn": "arn", "ThingName": "n", "Mode": "Enabled", "Settings": { "Status": "x" } });
    world.resources = vec![resource("a", "CLOUD::STORAGE::Thing1", properties)];
    let text = world.text();
    for absent in ["i-1", "arn", "mode", "Status"] {
        assert!(!text.contains(absent), "{absent} in {text}");
    }
    assert!(text.contains("thingName = \"n\""));
}

#[test]
fn a_string_of_several_lines_is_written_as_such_and_keeps_its_value() {
    let mut world = World::empty("cloud");
    let texts = [
        "server {\n  listen \"80\";\n}\n",
        "\n  indented\n\n   \n\ttab \r\nend  ",
        "\"\"\"\n\\(x) \\\n\"\"\"\"\"\na\"",
        "one line\n",
    ];
    for (number, text) in texts.into_iter().enumerate() {
        world.add(
            &format!("t{number}"),
            "CLOUD::STORAGE::Thing1",
            json!({ "ThingName": text, "Mode": "Enabled" }),
        );
    }
    world.in_stack("main");
    world.comes_back(Split::None);
    let text = world.text();
    assert!(text.contains("\"\"\"\n    server {\n      listen \"80\";\n    }\n"), "{text}");
    assert!(text.contains(r#"thingName = "one line\n""#), "{text}");
}

#[test]
fn a_union_chooses_the_class_whose_keys_fit() {
    let mut world = World::empty("cluster");
    let schema =
        json!({ "items": [{ "type": "string" }], "not": { "$ref": "#/a", "items": { "type": "int" } } });
    world.resources = vec![resource(
        "d",
        "CLUSTER::Extensions::Definition",
        json!({ "metadata": { "name": "d" }, "schema": schema }),
    )];
    world.comes_back(Split::None);
}

#[test]
fn things_that_nobody_is_in_charge_of_come_into_a_new_stack_with_labels_of_their_own() {
    let mut world = World::empty("cloud");
    for _ in 0..2 {
        let mut found = resource("same", "CLOUD::STORAGE::Thing1", json!({ "ThingName": "n" }));
        found.stack = Some("$unmanaged".into());
        world.resources.push(found);
    }
    let written = world.written(Split::None);
    let text = &written.files[0].text;
    assert!(text.contains("label = \"same\"") && text.contains("label = \"same_2\""), "{text}");
    assert!(text.contains("label = \"my-stack\""), "{text}");
    assert!(written.reports.iter().any(|report| report.loss == Loss::Renamed));
    assert_eq!(world.lowered(&written).resources.len(), 2);
}

#[test]
fn what_must_be_renamed_is_adopted_by_its_id_and_takes_no_other_label() {
    let mut world = World::empty("cloud");
    for (label, id, stack) in [("a", "i-1", None), ("a", "i-2", Some("my-stack")), ("a_2", "i-3", None)] {
        let found = resource(label, "CLOUD::STORAGE::Thing1", json!({}));
        world.resources.push(FoundResource {
            native_id: Some(id.into()),
            stack: stack.map(Into::into),
            ..found
        });
    }
    let lowered = world.lowered(&world.written(Split::None));
    let names: Vec<_> =
        lowered.resources.iter().map(|resource| (resource.label.as_str(), resource.alias.clone())).collect();
    assert_eq!(names, [("a", None), ("a_3", Some("i-1".into())), ("a_2", None)]);
}

#[test]
fn a_name_is_not_hidden_by_a_property_of_that_name() {
    let mut world = World::empty("cloud");
    world.add("settings", "CLOUD::STORAGE::Thing1", json!({ "Mode": "Disabled" }));
    world.resources.push(reference(
        "attachedTo",
        "CLOUD::STORAGE::Thing1",
        "AttachedTo",
        "settings",
        "CLOUD::STORAGE::Thing1",
        "Id",
        None,
    ));
    world.resources.push(reference(
        "b",
        "CLOUD::STORAGE::Thing1",
        "AttachedTo",
        "attachedTo",
        "CLOUD::STORAGE::Thing1",
        "Id",
        None,
    ));
    world.in_stack("main");
    world.comes_back(Split::None);
    let text = world.text();
    assert!(text.contains("attachedTo = attachedToThing1.res.id"), "{text}");
    assert!(text.contains("attachedTo = settings.res.id"), "only what is hidden is called otherwise: {text}");
}

#[test]
fn stacks_and_targets_that_are_not_given_are_named_as_existing() {
    let mut world = World::empty("cloud");
    let mut found = resource("a", "CLOUD::STORAGE::Thing1", json!({ "Mode": "Disabled" }));
    found.stack = Some("elsewhere".into());
    found.target = "another".into();
    world.resources.push(found);
    let lowered = world.lowered(&world.written(Split::Stack));
    assert_eq!(
        (&*lowered.resources[0].stack, lowered.resources[0].target.as_str()),
        ("elsewhere", "another")
    );
    assert_eq!((lowered.known_stacks.len(), lowered.known_targets.len()), (1, 1));
}

#[test]
fn policies_come_back() {
    let mut world = World::empty("cloud");
    let ttl = json!({ "Type": "ttl", "TTLSeconds": 3600, "OnDependents": "cascade" });
    let until = json!({ "Type": "ttl", "ExpiresAt": "2030-01-01T00:00:00Z", "OnDependents": "abort" });
    let shared = json!({ "Type": "auto-reconcile", "Label": "steady", "IntervalSeconds": 300 });
    world.policies = vec![FoundPolicy { label: "steady".into(), config: shared.clone() }];
    world.stacks[0].description = Some("What for.".to_owned());
    world.stacks[0].policies =
        Some(vec![ttl, json!({ "$ref": "policy://steady" }), json!({ "$ref": "policy://other" })]);
    world.stacks.push(FoundStack { label: "b".into(), policies: Some(vec![until]), ..FoundStack::default() });
    for split in [Split::None, Split::Stack] {
        let lowered = world.lowered(&world.written(split));
        assert_eq!(lowered.policies[0].config, shared);
        for stack in &world.stacks {
            let found = lowered.stacks.iter().find(|other| other.label == stack.label).unwrap();
            assert_eq!((&found.policies, &found.description), (&stack.policies, &stack.description));
        }
    }
}

#[test]
fn what_is_nested_too_deep_is_left_out() {
    let mut world = World::empty("cloud");
    let deep = |depth| (0..depth).fold(json!("x"), |inner, _| json!({ "a": inner }));
    for depth in [20, 90, 100, 110, 120] {
        let document = deep(depth).to_string();
        world.add(
            &format!("deep{depth}"),
            "CLOUD::STORAGE::Thing1",
            json!({ "Mode": "Disabled", "Document": document }),
        );
    }
    let written = world.written(Split::None);
    let lowered = world.lowered(&written);
    assert_eq!(lowered.resources.len(), 5, "{:#?}", written.reports);
}

#[test]
fn end_to_end_step_5_imports_are_aliased_without_versions_where_one_is_imported() {
    let text = World::of_forma("cluster").text();
    assert!(text.contains("import \"schema/v1.34/core.pkl\" as core\n"), "{text}");
    assert!(
        !text.contains("core_v1_34") && !text.contains("cluster/cluster.pkl"),
        "no phantom import: {text}"
    );
}

#[test]
fn end_to_end_step_6_the_text_evaluates_against_the_same_tree() {
    let world = World::of_forma("cluster");
    let lowered = world.lowered(&world.written(Split::None));
    let pod = TypeName::from("CLUSTER::Apps::Deployment");
    assert!(lowered.resources.iter().any(|resource| resource.type_name == pod));
}

/// A discovered resource refers to its parent if exactly one resource matches all identifying values.
#[test]
fn what_is_found_refers_to_what_it_is_part_of() {
    let mut world = World::empty("cloud");
    let found = |label: &str, type_name: &str, properties| {
        let mut found = resource(label, type_name, properties);
        found.stack = None;
        found
    };
    let part =
        |label: &str, of: &str| found(label, "CLOUD::COMPUTE::Part0", json!({ "ThingId": of, "Size": 1 }));
    let thing = |label: &str, id: &str| {
        let properties = json!({ "ThingName": label, "Mode": "Enabled", "Id": id });
        found(label, "CLOUD::STORAGE::Thing1", properties)
    };
    let elsewhere = FoundResource { target: "far".into(), ..thing("far", "t-far") };
    world.resources = vec![
        part("one", "t-1"),
        part("of-nothing", "t-0"),
        part("of-several", "t-2"),
        part("of-another-place", "t-far"),
        thing("first", "t-1"),
        thing("second", "t-2"),
        thing("second too", "t-2"),
        elsewhere,
    ];
    let parent = Parent {
        type_name: "CLOUD::STORAGE::Thing1".into(),
        list_parameters: vec![ListParameter { parent_property: "Id".into(), parameter: "ThingId".into() }],
    };
    let parents = Parents::from([(TypeName::from("CLOUD::COMPUTE::Part0"), parent)]);
    ids::link_all(&mut world, &parents);
    let text = world.text();
    let lines: Vec<&str> = text.lines().map(str::trim).filter(|line| line.starts_with("thingId")).collect();

    let [elsewhere, nothing, several, one] = lines[..] else { panic!("{text}") };
    assert_eq!(one, "thingId = first.res.id");
    assert_eq!(
        [nothing, several, elsewhere],
        ["thingId = \"t-0\"", "thingId = \"t-2\"", "thingId = \"t-far\""]
    );
}

proptest! {
    #![proptest_config(config())]

    #[test]
    fn random_clouds_come_back(things in prop::collection::vec((label(), cloud_thing()), 1..12)) {
        let mut world = World::empty("cloud");
        for (label, properties) in things {
            world.add(&label, "CLOUD::STORAGE::Thing1", properties);
        }
        world.comes_back(Split::None);
    }

    #[test]
    fn random_clusters_come_back(
        maps in prop::collection::vec((label(), config_map()), 0..8),
        definitions in prop::collection::vec((label(), definition()), 0..8),
    ) {
        let mut world = World::empty("cluster");
        for (label, properties) in maps {
            world.add(&label, "CLUSTER::Core::ConfigMap", properties);
        }
        for (label, properties) in definitions {
            world.add(&label, "CLUSTER::Extensions::Definition", properties);
        }
        world.comes_back(Split::Type);
    }

    #[test]
    fn random_references_come_back(edges in prop::collection::vec((0..6_usize, 0..6_usize, 0..5_usize), 1..12)) {
        let mut world = World::empty("cloud");
        for (from, to, property) in edges {
            let label = format!("thing{from}");
            let to = format!("thing{to}");
            if !world.resources.iter().any(|resource| resource.label.as_str() == to) {
                world.add(&to, "CLOUD::STORAGE::Thing1", json!({ "Mode": "Disabled" }));
            }
            let property = ["Id", "Arn", "Endpoints", "Endpoints.a\\.b", "Settings.Zone"][property];
            world.resources.retain(|resource| resource.label.as_str() != label);
            world.resources.push(reference(&label, "CLOUD::STORAGE::Thing1", "AttachedTo", &to, "CLOUD::STORAGE::Thing1", property, None));
        }
        // On the wire, references include their stacks.
        world.in_stack("main");
        world.comes_back(Split::None);
        world.comes_back(Split::Stack);
    }

    #[test]
    fn random_vaults_come_back(maps in prop::collection::vec((label(), secret_map()), 1..8)) {
        let mut world = World::empty("vault");
        for (label, properties) in maps {
            world.add(&label, "VAULT::Secrets::Map", properties);
        }
        world.comes_back(Split::Stack);
    }
}
