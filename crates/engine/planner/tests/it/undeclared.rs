//! The drift of values that no declaration has.

use formwork_core_model::{
    FieldHint, Json, Kind, NestedHints, PluginHints, PropertySchema, Row, Schema, TypeCapabilities,
};
use formwork_planner::{DriftRules, OwnObjects, undeclared_changes};
use serde_json::json;

const GROUP: &str = "AWS::EC2::SecurityGroup";
const MODULE: &str = "TEST::Module::Call";

fn row(stack: &str, type_name: &str, sent: &Json, echo: &Json) -> Row {
    let object = json!({
        "native_id": echo["id"].as_str().unwrap_or("id"), "type_name": type_name, "target": { "name": stack, "revision": 0 },
        "deletion_policy": "delete", "sent": { "p": sent }, "echo": { "p": echo }, "certainty": "certain",
    });
    let mut row = Row::new(type_name.into(), stack.into(), "label".into(), type_name.into(), 0);
    row.current = serde_json::from_value(object).expect("an object");
    row
}

fn own(stack: &str, type_name: &str, properties: &Json) -> Row {
    row(stack, type_name, properties, properties)
}

/// The expected value of each change, by its path. All keys of the read are settable, except `size`.
fn drift(row: &Row, live: &Json, others: &[Row]) -> Json {
    let property = |name: &String| {
        let hint =
            FieldHint { has_provider_default: true, write_only: name == "password", ..FieldHint::default() };
        let within = Some(Box::<NestedHints>::default());
        (name.as_str().into(), PropertySchema { hint, within, ..PropertySchema::new(Kind::Any, "") })
    };
    let names =
        live.as_object().expect("properties").keys().filter(|name| *name != "size" && !name.starts_with('$'));
    let schema = Schema {
        type_name: row.type_name.clone(),
        doc: "".into(),
        properties: names.map(property).collect(),
    };
    let mut hints = PluginHints::default();
    hints.add_complete_reads("BUILTIN");
    let rules = DriftRules {
        schema: &schema,
        capabilities: &TypeCapabilities::of_plugin(),
        hints: &hints,
        plans: !row.type_name.as_str().starts_with("BUILTIN"),
        is_group: row.type_name.as_str() == MODULE,
    };
    let changes = undeclared_changes(&rules, row, &live.clone().into(), &OwnObjects::new(others));
    changes.into_iter().map(|change| (change.path.to_string(), change.was)).collect()
}

fn permission(port: u16, ranges: &[&str]) -> Json {
    json!({ "from_port": port, "to_port": port, "protocol": "tcp", "cidr_blocks": ranges })
}

fn rule(direction: &str, port: u16, range: &str) -> Json {
    json!({
        "id": format!("rule-{port}"), "security_group_id": "sg-1", "type": direction,
        "from_port": port, "to_port": port, "ip_protocol": "tcp", "cidr_ipv4": range,
    })
}

#[test]
fn a_port_that_is_opened_by_hand_is_drift_beside_the_stacks_own_rules() {
    let state = |ingress: &[Json]| json!({ "id": "sg-1", "name": "web", "ingress": ingress });
    let group = row("shop", GROUP, &json!({ "name": "web" }), &state(&[]));
    let rules = [
        own("other", "AWS::EC2::SecurityGroupIngressRule", &rule("ingress", 22, "10.0.0.0/8")),
        own("shop", "AWS::EC2::Rule", &rule("egress", 443, "0.0.0.0/0")),
    ];
    let ssh = permission(22, &["10.0.0.0/8"]);
    assert_eq!(drift(&group, &state(std::slice::from_ref(&ssh)), &rules), json!({}));
    for opened in [
        vec![ssh.clone(), permission(3306, &["10.0.0.0/8"])],
        vec![ssh.clone(), permission(443, &["0.0.0.0/0"])],
        vec![permission(22, &["0.0.0.0/0", "10.0.0.0/8"])],
    ] {
        assert_eq!(drift(&group, &state(&opened), &rules), json!({ "ingress": [ssh] }), "{opened:?}");
    }
}

#[test]
fn an_attachment_accounts_for_its_policy_only_where_its_name_is_valid() {
    let state =
        |policies: &[&str]| json!({ "id": "worker", "name": "worker", "managed_policy_arns": policies });
    let role = row("prod", "AWS::IAM::Role", &json!({ "name": "worker" }), &state(&[]));
    let attachment = |stack, policy: &str| {
        own(stack, "AWS::IAM::Attachment", &json!({ "role": "worker", "policy_arn": policy }))
    };
    let others = [attachment("prod", "arn:logs"), attachment("dev", "arn:admin")];
    assert_eq!(drift(&role, &state(&["arn:logs"]), &others), json!({}));
    assert_eq!(
        drift(&role, &state(&["arn:admin", "arn:logs"]), &others),
        json!({ "managed_policy_arns": ["arn:logs"] })
    );
}

#[test]
fn a_resource_that_is_named_after_a_property_accounts_for_all_of_it() {
    let state = |enabled: bool| json!({ "id": "logs", "versioning": { "enabled": enabled } });
    let bucket = row("shop", "AWS::S3::Bucket", &json!({}), &state(false));
    let versioning =
        own("shop", "AWS::S3::BucketVersioning", &json!({ "bucket": "logs", "status": "Enabled" }));
    assert_eq!(drift(&bucket, &state(true), &[versioning]), json!({}));
    assert_eq!(drift(&bucket, &state(true), &[]), json!({ "versioning": { "enabled": false } }));
}

#[test]
fn a_changed_default_is_drift() {
    let file = row(
        "s",
        "BUILTIN::File",
        &json!({}),
        &json!({ "mode": "0600", "owner": "app", "connectionLimit": -1 }),
    );
    let live = json!({ "mode": "0666", "owner": "eve", "connectionLimit": 0, "validUntil": "2030" });
    assert_eq!(
        drift(&file, &live, &[]),
        json!({ "mode": "0600", "owner": "app", "connectionLimit": -1, "validUntil": null })
    );
    let mount = row("s", "VAULT::Mount", &json!({}), &json!({ "max_lease_ttl_seconds": 0 }));
    assert_eq!(
        drift(&mount, &json!({ "max_lease_ttl_seconds": 9 }), &[]),
        json!({ "max_lease_ttl_seconds": 0 })
    );
}

#[test]
fn another_form_of_a_value_is_no_drift() {
    let echo = json!({ "zones": ["a", "b"], "policy": r#"{"a": 1, "b": 2}"#, "size": 1, "password": "old" });
    let mut live = json!({
        "zones": ["b", "a"], "policy": r#"{"b":2,"a":1}"#, "size": 2, "password": "new", "tags": {}, "public": false,
        "region": "west", "$unwatched": { "": ["region"] },
    });
    assert_eq!(drift(&row("s", GROUP, &json!({}), &echo), &live, &[]), json!({}));
    live["zones"] = json!(["a"]);
    assert_eq!(drift(&row("s", GROUP, &json!({}), &echo), &live, &[]), json!({ "zones": ["a", "b"] }));
}

#[test]
fn the_objects_of_a_group_follow_the_same_rule() {
    let state = |ingress: &[Json], count: u8| {
        json!({
            "resources": {
                "firewall.web": { "id": "sg-1", "ingress": ingress, "rule_count": count, "note": count },
                "firewall_rule.ssh": rule("ingress", 22, "10.0.0.0/8"),
            },
            "$unwatched": { "firewall.web": ["rule_count", "note"] },
        })
    };
    let call = row("shop", MODULE, &json!({}), &state(&[], 0));
    let ssh = permission(22, &["10.0.0.0/8"]);
    assert_eq!(drift(&call, &state(std::slice::from_ref(&ssh), 1), &[]), json!({}));
    let found = drift(&call, &state(&[ssh.clone(), permission(80, &["0.0.0.0/0"])], 2), &[]);
    assert_eq!(found.as_object().expect("changes").values().collect::<Vec<_>>(), [&json!([ssh])]);
}
