//! The AWS provider on an emulator. It is one test, because fetching the schema takes seconds.

use super::support::{Rig, Row, context, message, paths};
use crate::object::StoredObject;
use crate::state_file::DELEGATED_KEY;
use formwork_model::{Json, OperationErrorCode, Path, Secret};
use formwork_plugin::{ImportSource, ListRequest, OperationStatus, ResourcePlugin};
use formwork_rig::{Moto, or_skip};
use serde_json::json;

const ROLE: &str = "TF::Iam::Role";

#[tokio::test]
async fn aws_on_an_emulator() {
    let Some(moto) = or_skip(Moto::start()) else { return };
    let target = json!({"region": "us-east-1", "skip_metadata_api_check": "true", "s3_use_path_style": true, "max_retries": 2});
    let Some(mut rig) = Rig::real("aws", &moto.variables(), target).await else { return };
    assert_eq!(
        rig.data("TF::DataSource::CallerIdentity", json!({})).await.properties.expose()["account_id"],
        "123456789012"
    );
    the_deepest_schema_loads(&rig).await;
    the_provider_decides_what_replaces(&rig).await;
    an_unknown_secret_replaces_its_version(&rig).await;
    an_ignored_digest_replaces_nothing(&rig).await;
    an_import_declares_no_digest_and_no_generated_name(&rig).await;
    an_import_keeps_the_version_of_a_write_only_value(&rig).await;
    a_respelled_policy_is_no_change_and_listed_ids_match(&rig).await;
    an_import_by_id_keeps_routes_and_plans_no_change_of_a_secret(&rig).await;
    what_a_failed_create_leaves_is_tainted(&rig).await;
    copies_of_a_secret_stay_hidden(&mut rig).await;
    assert_eq!(rig.scope().await, "aws:123456789012 > us-east-1");
    rig.target["skip_requesting_account_id"] = json!(true);
    assert_eq!(rig.scope().await, "address:{}");
    rig.bridge.shut_down().await;
}

async fn an_import_by_id_keeps_routes_and_plans_no_change_of_a_secret(rig: &Rig) {
    let by_id = |row: &Row| ImportSource::Id(row.properties["id"].as_str().expect("an id").to_owned());
    let secret = rig.create("TF::Secretsmanager::Secret", &json!({"name": "imported"})).await;
    let (_, declared) = rig.declaration("TF::Secretsmanager::Secret", by_id(&secret)).await;
    assert_eq!(declared["recovery_window_in_days"], Json::Null);

    let network = rig.create("TF::Vpc::Vpc", &json!({"cidr_block": "10.9.0.0/16"})).await;
    let mut properties = json!({"vpc_id": network.properties["id"]});
    let gateway = rig.create("TF::Internet::Gateway", &properties).await;
    properties["route"] = json!([{"cidr_block": "0.0.0.0/0", "gateway_id": gateway.properties["id"]}]);
    let table = rig.create("TF::Route::Table", &properties).await;
    let (_, declared) = rig.declaration("TF::Route::Table", by_id(&table)).await;
    assert_eq!(declared["route"][0]["gateway_id"], gateway.properties["id"]);
}

async fn the_deepest_schema_loads(rig: &Rig) {
    let opinion = rig.ask("TF::Wafv2::WebAclRule", None, &json!({}), &[]).await.expect("an opinion");
    assert!(opinion.problems.iter().any(|problem| problem.message == "is required"));
}

async fn an_unknown_secret_replaces_its_version(rig: &Rig) {
    const VERSION: &str = "TF::Secretsmanager::SecretVersion";
    let secret = rig.create("TF::Secretsmanager::Secret", &json!({"name": "login"})).await;
    let declared = |value: Json| json!({"secret_id": secret.properties["id"], "secret_string": value});
    let row = rig.create(VERSION, &declared("the first login".into())).await;
    let unknown = [Path::of(["secret_string"])];
    let opinion = rig.ask(VERSION, Some(&row), &declared(Json::Null), &unknown).await.expect("an opinion");
    assert_eq!(opinion.replace_paths, unknown);
}

/// The provider stores a digest of `user_data`, and would digest that again.
async fn an_ignored_digest_replaces_nothing(rig: &Rig) {
    let declared = |user_data: &str, ignored: Json| json!({"name": "web", "image_id": "ami-12c6146b", "instance_type": "t3.micro", "user_data": user_data, "lifecycle": ignored});
    let row = rig.create("TF::Launch::Configuration", &declared("one", json!([]))).await;
    for ignored in ["user_data", "all"] {
        assert_eq!(paths(&rig.plan(&row, &declared("two", json!([ignored]))).await), "", "{ignored}");
    }
    assert_eq!(rig.plan(&row, &declared("two", json!([]))).await.replace_paths, [Path::of(["user_data"])]);
}

/// The object of a row as an instance of a Terraform state, with the members that other resources declare.
fn in_state(row: &Row, delegated: &[&str]) -> ImportSource {
    let stored = StoredObject::parse(row.private.as_ref().expect("private bytes")).expect("a state");
    let instance = json!({"schema_version": stored.schema_version, "attributes": stored.state, DELEGATED_KEY: delegated});
    ImportSource::TerraformState(Secret::new(instance))
}

async fn an_import_declares_no_digest_and_no_generated_name(rig: &Rig) {
    let kind = "TF::Launch::Configuration";
    let script =
        json!({"name": "boot", "image_id": "ami-12c6146b", "instance_type": "t3.micro", "user_data": "one"});
    let row = rig.create(kind, &script).await;
    let imported = rig.import(kind, in_state(&row, &[])).await.expect("an answer").expect("it exists");
    let declared = imported.declaration.expect("asked for").into_exposed();
    assert_eq!((&declared["user_data"], &declared["lifecycle"]), (&Json::Null, &json!(["user_data"])));
    assert!(
        matches!(&imported.warnings[..], [only] if only.contains("digest of `user_data`")),
        "{:?}",
        imported.warnings
    );
    assert_eq!(paths(&rig.plan(&row, &declared).await), "");

    let rule = json!({"from_port": 22, "to_port": 22, "protocol": "tcp", "cidr_blocks": ["0.0.0.0/0"]});
    let group = json!({"name_prefix": "web-", "timeouts": {"delete": "45m"}, "ingress": [rule]});
    let row = rig.create("TF::Security::Group", &group).await;
    let (_, declared) = rig.declaration("TF::Security::Group", in_state(&row, &["ingress"])).await;
    let found = ["name", "name_prefix", "timeouts", "ingress"].map(|key| declared[key].clone());
    assert_eq!(found, [Json::Null, json!("web-"), json!({"delete": "45m"}), Json::Null]);
}

async fn an_import_keeps_the_version_of_a_write_only_value(rig: &Rig) {
    let kind = "TF::Ssm::Parameter";
    let whole =
        json!({"name": "/key", "type": "SecureString", "value_wo": "open sesame", "value_wo_version": 1});
    let created = rig.create(kind, &whole).await;
    let (row, mut declared) = rig.declaration(kind, in_state(&created, &[])).await;
    assert_eq!(
        ["value", "value_wo", "value_wo_version"].map(|key| declared[key].clone()),
        [Json::Null, Json::Null, json!(1)]
    );
    declared["value_wo_version"] = json!(2);
    let refused = rig.try_update(&row, &declared).await.result;
    assert!(message(&refused).contains("without the write-only value `value_wo`"), "{refused:?}");
}

async fn the_provider_decides_what_replaces(rig: &Rig) {
    let vpc =
        |tenancy| json!({"cidr_block": "10.0.0.0/16", "instance_tenancy": tenancy, "tags": {"Name": "a"}});
    let dedicated = rig.create("TF::Vpc::Vpc", &vpc("dedicated")).await;
    let shared = rig.create("TF::Vpc::Vpc", &vpc("default")).await;
    assert_eq!(rig.read(&shared).await.expect("it exists").properties, shared.properties);
    assert_eq!(rig.plan(&shared, &vpc("default")).await.changes, []);
    assert_eq!(paths(&rig.plan(&dedicated, &vpc("default")).await), "instance_tenancy");
    assert_eq!(rig.plan(&shared, &vpc("dedicated")).await.replace_paths, [Path::of(["instance_tenancy"])]);
    let retagged =
        json!({"cidr_block": "10.0.0.0/16", "tags": {"Name": "b", "Team": "c"}, "lifecycle": ["tags.Name"]});
    assert_eq!(paths(&rig.plan(&shared, &retagged).await), "tags.Team tags_all.Team");

    let rule = json!({"from_port": 80, "to_port": 80, "protocol": "tcp", "cidr_blocks": ["0.0.0.0/0"]});
    let group = |vpc_id: &Json| json!({"name": "web", "vpc_id": vpc_id, "ingress": [rule]});
    let unknown = rig
        .ask("TF::Security::Group", None, &group(&Json::Null), &[Path::of(["vpc_id"])])
        .await
        .expect("an opinion");
    assert!(unknown.changes.iter().any(|change| change.path == Path::of(["vpc_id"]) && change.unknown));
    let declared = group(&shared.properties["id"]);
    let row = rig.create("TF::Security::Group", &declared).await;
    assert_eq!(rig.plan(&row, &declared).await.changes, []);
    assert_eq!(rig.declaration("TF::Security::Group", row.known()).await.1, declared);
    for row in [row, dedicated, shared] {
        rig.delete(&row).await;
        assert!(rig.read(&row).await.is_none());
    }
}

fn role(name: &str) -> Json {
    let statement = json!({"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": {"Service": "lambda.amazonaws.com"}});
    json!({"name": name, "assume_role_policy": json!({"Version": "2012-10-17", "Statement": [statement]}).to_string()})
}

async fn a_respelled_policy_is_no_change_and_listed_ids_match(rig: &Rig) {
    let mut rows = Vec::new();
    for name in ["a", "b", "c"] {
        rows.push(rig.create(ROLE, &role(name)).await);
    }
    let mut respelled = role("a");
    respelled["assume_role_policy"] =
        json!(respelled["assume_role_policy"].as_str().map(|policy| policy.replace(',', ", ")));
    assert_eq!(rig.plan(&rows[0], &respelled).await.changes, []);
    assert_eq!(rows[0].id.as_str(), r#"{"account_id":"123456789012","name":"a"}"#);

    let list = |page_token| {
        let list_parameters = std::collections::BTreeMap::new();
        let request = ListRequest {
            resource_type: ROLE.into(),
            target_config: rig.config(),
            page_token,
            page_size: 2,
            list_parameters,
        };
        async { rig.bridge.list(&context(0, 1), request).await.expect("a page") }
    };
    let first = list(None).await;
    let second = list(first.next_page_token).await;
    assert_eq!(second.next_page_token, None);
    assert_eq!(
        [first.native_ids, second.native_ids].concat(),
        rows.iter().map(|row| row.id.clone()).collect::<Vec<_>>()
    );
    let discovered = Row { private: None, ..rows[1].clone() };
    assert_eq!(rig.read(&discovered).await.expect("it exists").properties["name"], "b");
    assert!(
        rig.import(ROLE, ImportSource::Identity(json!({"name": "nobody"})))
            .await
            .expect("an answer")
            .is_none()
    );
}

async fn what_a_failed_create_leaves_is_tainted(rig: &Rig) {
    let mut broken = role("half");
    broken["managed_policy_arns"] = json!(["arn:aws:iam::123456789012:policy/missing"]);
    let answer = rig.try_create(ROLE, &broken).await;
    assert_eq!(answer.result.operation_status, OperationStatus::Failure);
    rig.delete(&Row::from_answer(ROLE, answer)).await;

    // A role that was there before is somebody else's.
    let taken = rig.try_create(ROLE, &role("a")).await.result;
    assert_eq!(
        (taken.error_code, taken.native_id),
        (Some(OperationErrorCode::AlreadyExists), Some("a".into()))
    );
    let declared = role("twin");
    let (one, other) = tokio::join!(rig.try_create(ROLE, &declared), rig.try_create(ROLE, &declared));
    let codes = [one, other].map(|answer| answer.result.error_code);
    assert!(codes.contains(&None) && codes.contains(&Some(OperationErrorCode::AlreadyExists)), "{codes:?}");
}

async fn copies_of_a_secret_stay_hidden(rig: &mut Rig) {
    rig.secret_paths = vec![Path::of(["tags", "Token"])];
    let declared = json!({"name": "alerts", "tags": {"Token": "open sesame", "Team": "a"}});
    let creation = rig.ask("TF::Sns::Topic", None, &declared, &[]).await.expect("an opinion");
    let row = rig.create("TF::Sns::Topic", &declared).await;
    let fresh = rig.read(&row).await.expect("it exists");
    assert_eq!(fresh.properties["tags_all"], json!({"Team": "a"}));
    assert!(!format!("{creation:?}{}{}", row.properties, fresh.properties).contains("sesame"));
}
