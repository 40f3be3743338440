use super::values::WITHHELD;
use super::*;
use crate::export::installed::Provider;
use crate::naming::TypeNames;
use formwork_core_model::report::unknown;
use formwork_forma_model::plan_export::{ExistingObject, Expression, Operands, PlannedAction};
use formwork_model::{Path, mask};
use serde_json::json;

/// The document for a plan, with the provider `acme/cloud`, whose one type is `cloud_disk`.
fn written(resources: Vec<PlannedResource>) -> Json {
    let text = json!({ "kind": { "plain": "string" }, "optional": true });
    let block = json!({
        "attributes": {
            "id": { "kind": { "plain": "string" }, "computed": true },
            "zone": text,
            "password": { "kind": { "plain": "string" }, "optional": true, "sensitive": true },
        },
        "blocks": { "backup": { "nesting": "list", "max_items": 1, "block": { "attributes": { "to": text } } } },
    });
    let names = TypeNames {
        kind: TypeKind::Resource,
        provider_type: "cloud_disk".to_owned(),
        type_name: "CLOUD::Disk".to_owned(),
        module: String::new(),
    };
    let provider = Provider {
        source: "acme/cloud".to_owned(),
        version: "1.0.0".to_owned(),
        namespace: "CLOUD".to_owned(),
        block: Block::default(),
        types: [("CLOUD::Disk".to_owned(), (names, serde_json::from_value(block).expect("a schema")))].into(),
    };
    let catalog = Catalog { providers: vec![provider], ..Catalog::default() };
    document::write(&Layout::new(&PlanSnapshot { resources, ..PlanSnapshot::default() }, &catalog))
}

fn resource(label: &str, type_name: &str, actions: &[PlannedAction]) -> PlannedResource {
    PlannedResource {
        stack: "shop".to_owned(),
        label: label.to_owned(),
        type_name: type_name.to_owned(),
        actions: actions.to_vec(),
        ..PlannedResource::default()
    }
}

fn root(label: &str, report: Json) -> PlannedResource {
    PlannedResource {
        is_root: true,
        reports: vec![Secret::new(report)],
        declaration: Some(json!({ "source": "git::https://token@git.example/m?ref=v1&sshkey=abc" }).into()),
        ..resource(label, MODULE_TYPE, &[PlannedAction::Update])
    }
}

fn created_disk(after: &Json) -> Json {
    let change = json!({ "actions": ["create"], "before": null, "after": after });
    json!({ "address": "cloud_disk.a", "mode": "managed", "type": "cloud_disk", "name": "a", "change": change })
}

#[test]
fn resources_in_pkl_have_changes_values_and_references() {
    let change = json!({ "before": null, "after": { "id": unknown(false), "password": mask(), "zone": "a", "backup": [] } });
    let data = PlannedResource {
        reports: vec![Secret::new(
            json!({ "resource_changes": [{ "schema_version": 2, "change": change }] }),
        )],
        declaration: Some(json!({ "zone": "a", "password": "hunter22" }).into()),
        ..resource("data disk", "CLOUD::Disk", &[PlannedAction::Create])
    };
    let to = Expression::object([("to".into(), Expression::Leaf(Operands(vec![(0, Path::root())])))].into());
    let unasked = PlannedResource {
        sent: json!({ "backup": { "to": unknown(false) } }),
        declaration: Some(Expression::object([("backup".into(), to)].into())),
        ..resource("copy", "CLOUD::Disk", &[PlannedAction::Create])
    };
    let stored = json!({ "id": "d-1", "password": "hunter22" });
    let kept = PlannedResource { stored: stored.clone(), ..resource("kept", "CLOUD::Disk", &[]) };
    let old = PlannedResource { stored, ..resource("old", "CLOUD::Disk", &[PlannedAction::Delete]) };
    let document = written(vec![data, unasked, kept, old, resource("notes", "LOCAL::File", &[])]);
    assert!(!document.to_string().contains("hunter22"));
    let changes = document["resource_changes"].as_array().expect("a list");
    let listed: Json =
        changes.iter().map(|object| json!([object["address"], object["change"]["actions"][0]])).collect();
    let expected = [("copy", "create"), ("data_disk", "create"), ("kept", "no-op"), ("old", "delete")];
    assert_eq!(listed, json!(expected.map(|(name, action)| (format!("cloud_disk.{name}"), action))));
    assert_eq!(changes[0]["change"]["after_unknown"], json!({ "id": true, "backup": [{ "to": true }] }));
    let kept = &document["planned_values"]["root_module"]["resources"][2];
    assert_eq!(kept["values"], json!({ "id": "d-1", "password": WITHHELD, "zone": null, "backup": [] }));
    assert_eq!(kept["sensitive_values"], json!({ "password": true, "backup": [] }));
    assert_eq!(
        document["configuration"]["root_module"]["resources"][0]["expressions"]["backup"][0]["to"]["references"],
        json!(["cloud_disk.data_disk.id", "cloud_disk.data_disk"])
    );
    assert_eq!(
        document["formwork"]["notes"][1],
        "`shop/notes` is left out: `LOCAL::File` is not a Terraform provider's type"
    );
}

#[test]
fn a_root_keeps_its_addresses_unless_the_plan_has_more() {
    let report = json!({ "resource_changes": [created_disk(&json!({}))], "module": {} });
    let alone = written(vec![root("root", report.clone())]);
    assert_eq!(alone["complete"], true);
    assert_eq!(alone["planned_values"]["root_module"]["resources"][0]["address"], "cloud_disk.a");

    let both = written(vec![root("net", report.clone()), root("web", report)]);
    assert_eq!(both["resource_changes"][1]["address"], "module.web.cloud_disk.a");
    assert_eq!(both["planned_values"]["root_module"]["child_modules"][1]["address"], "module.web");
    assert_eq!(
        both["configuration"]["root_module"]["module_calls"]["web"]["source"],
        "git::https://git.example/m?ref=v1"
    );
}

#[test]
fn a_deleted_root_keeps_its_addresses() {
    let member = ExistingObject { stored: json!({ "id": "d-1" }), removal: Some(PlannedAction::Delete) };
    let deleted = PlannedResource {
        is_root: true,
        members: [("cloud_disk.a".to_owned(), member)].into(),
        ..resource("root", MODULE_TYPE, &[PlannedAction::Delete])
    };
    assert_eq!(written(vec![deleted])["resource_changes"][0]["address"], "cloud_disk.a");
}

#[test]
fn the_outputs_of_a_dropped_change_stay_as_they_are() {
    let outputs = json!({
        "edited": { "actions": ["update"], "before": "old", "after": "new" },
        "added": { "actions": ["create"], "before": null, "after": "new" },
    });
    let report = json!({ "resource_changes": [], "output_changes": outputs });
    let document = written(vec![PlannedResource { actions: Vec::new(), ..root("root", report) }]);
    assert_eq!(document["output_changes"]["edited"]["actions"], json!(["no-op"]));
    assert_eq!(
        document["planned_values"]["outputs"],
        json!({ "edited": { "sensitive": false, "value": "old" } })
    );
}

#[test]
fn only_constants_and_variables_that_the_objects_show_are_written() {
    let constant = |value: &str| json!({ "constant_value": value });
    let arguments =
        json!({ "zone": constant("admin"), "password": constant("admin"), "key_wo": constant("s3cret-1") });
    let report = json!({
        "resource_changes": [created_disk(&json!({ "zone": "admin", "password": mask(), "id": "app-prod" }))],
        "variables": { "stage": { "value": "prod" }, "login": { "value": "s3cret-2" }, "pin": { "value": "app" } },
        "provider_config": { "cloud": { "expressions": { "region": constant("north"), "dsn": constant("s3cret-3") } } },
        "module": {
            "resources": [
                { "type": "cloud_disk", "name": "a", "expressions": arguments,
                  "provisioners": [{ "type": "local-exec", "expressions": { "command": constant("login s3cret-4") } }] },
                { "type": "cloud_disk", "name": "none", "expressions": { "zone": constant("s3cret-5") } },
            ],
            "variables": { "pin": { "sensitive": true, "default": "app" } },
            "outputs": { "o": { "sensitive": true, "expression": constant("s3cret-6") } },
            "module_calls": { "m": {
                "expressions": { "a": constant("s3cret-7") },
                "module": { "variables": { "a": { "default": "s3cret-8" } } },
            } },
        },
    });
    let document = written(vec![root("root", report)]);
    assert!(!document.to_string().contains("s3cret"), "{document:#}");
    let values = ["stage", "pin"].map(|name| &document["variables"][name]["value"]);
    assert_eq!(values, ["prod", WITHHELD]);
    let configuration = &document["configuration"];
    let expected = json!({ "zone": constant("admin"), "password": {}, "key_wo": {} });
    assert_eq!(configuration["root_module"]["resources"][0]["expressions"], expected);
    assert_eq!(configuration["provider_config"]["cloud"]["expressions"]["region"], constant("north"));
}

#[test]
fn a_deleted_call_lists_its_objects_and_an_unplanned_one_is_named() {
    let member = ExistingObject { stored: json!({ "id": "d-1" }), removal: Some(PlannedAction::Delete) };
    let deleted = PlannedResource {
        members: [("module.in.cloud_disk.a[\"x.y\"]".to_owned(), member)].into(),
        ..resource("old", MODULE_TYPE, &[PlannedAction::Delete])
    };
    let document = written(vec![deleted, resource("new", MODULE_TYPE, &[PlannedAction::Create])]);
    assert_eq!(document["complete"], false);
    let object = &document["resource_changes"][0];
    assert_eq!(
        json!([
            object["module_address"],
            object["index"],
            object["provider_name"],
            object["change"]["actions"]
        ]),
        json!(["module.old.module.in", "x.y", "registry.terraform.io/acme/cloud", ["delete"]])
    );
    assert_eq!(
        document["formwork"]["notes"],
        json!(["the changes inside `shop/new` are left out: it can be planned only during the apply"])
    );
}
