//! The small real providers: random, local, postgresql, and kubernetes for protocol 6.

use super::support::{Rig, Row, context, message, paths};
use formwork_model::{OperationErrorCode, Path, Secret};
use formwork_plugin::{EXISTED, ImportSource, ResourcePlugin};
use formwork_rig::{Cluster, TestPostgres, forward_to};
use serde_json::json;

const PASSWORD: &str = "TF::Password::Password";
const FILE: &str = "TF::File::File";

#[tokio::test]
async fn a_sensitive_output_is_given_only_to_an_unredacted_read() {
    let Some(rig) = Rig::real("random", &[], json!({})).await else { return };
    let declared = json!({"length": 20, "depends_on": ["x"]});
    let creation =
        rig.ask(PASSWORD, None, &declared, &[Path::of(["depends_on"]).index(0)]).await.expect("an opinion");
    let result =
        creation.changes.iter().find(|change| change.path == Path::of(["result"])).expect("an output");
    assert!(result.unknown && result.secret);

    let row = rig.create(PASSWORD, &declared).await;
    assert!(row.id.as_str().starts_with("none~"), "{}", row.id);
    assert_eq!(row.properties.get("result"), None);
    let open = rig.try_read(&row, false).await.result.resource_properties.expect("properties");
    assert_eq!(open["result"].as_str().map(str::len), Some(20));

    assert_eq!(rig.plan(&row, &declared).await.changes, []);
    assert_eq!(paths(&rig.plan(&row, &json!({"length": 21})).await), "length !length");
    assert_eq!(paths(&rig.plan(&row, &json!({"length": 21, "lifecycle": ["length"]})).await), "");
    let refused = rig.try_update(&row, &json!({"length": 21})).await.result;
    assert!(message(&refused).contains("now wants to replace the object because of `length`"), "{refused:?}");
    assert_eq!(rig.declaration(PASSWORD, row.known()).await.1, json!({"length": 20}));
    let stateless = rig.try_read(&Row { private: None, ..row.clone() }, true).await.result;
    assert!(stateless.status_message.is_some_and(|message| message.contains("is not stored")));
    rig.delete(&row).await;
    rig.bridge.shut_down().await;
}

#[tokio::test]
async fn problems_point_at_the_property() {
    let Some(rig) = Rig::real("random", &[], json!({})).await else { return };
    for (declared, expected) in [
        (json!({}), "length: is required"),
        (json!({"length": "long"}), "length: must be a number"),
        (
            json!({"length": 0}),
            "length: Invalid Attribute Value: Attribute length value must be at least 1, got: 0",
        ),
        (json!({"length": 8, "result": "x"}), "result: is set by the provider and cannot be declared"),
        (json!({"length": 8, "lenght": 8}), "lenght: is not an attribute of this type"),
        (
            json!({"length": 8, "lifecycle": ["size"]}),
            "lifecycle[0]: names `size`, which is not an attribute",
        ),
    ] {
        let problems = rig.ask(PASSWORD, None, &declared, &[]).await.expect("an opinion").problems;
        assert_eq!(format!("{}: {}", problems[0].path, problems[0].message), expected);
    }
    rig.bridge.shut_down().await;
}

#[tokio::test]
async fn an_old_state_is_upgraded_and_a_newer_one_refused() {
    let Some(rig) = Rig::real("random", &[], json!({})).await else { return };
    // Version 0 has neither `bcrypt_hash` nor `numeric`.
    let attributes = json!({
        "id": "none", "keepers": null, "length": 8, "lower": true, "min_lower": 0, "min_numeric": 0, "min_special": 0,
        "min_upper": 0, "number": true, "override_special": null, "result": "hunter22", "special": true, "upper": true,
    });
    let instance = |version: u8| {
        ImportSource::TerraformState(Secret::new(
            json!({"schema_version": version, "attributes": attributes}),
        ))
    };
    let (row, _) = rig.declaration(PASSWORD, instance(0)).await;
    let open = rig.try_read(&row, false).await.result.resource_properties.expect("properties");
    assert_eq!((&open["result"], &open["numeric"]), (&json!("hunter22"), &json!(true)));
    assert_eq!(rig.declaration(PASSWORD, instance(0)).await.0.id, row.id);

    let other_build = row.edited(|stored| stored["hash"] = json!("h1:other"));
    assert_eq!(rig.plan(&other_build, &json!({"length": 8})).await.changes, []);
    let newer = row.edited(|stored| stored["version"] = json!("99.0.0"));
    let refused = rig.try_read(&newer, true).await.result;
    assert!(refused.error_code.is_some() && refused.resource_properties.is_none(), "{refused:?}");
    let error = rig.import(PASSWORD, instance(99)).await.expect_err("too new").to_string();
    assert!(error.contains("has schema version 99") && error.contains("provider upgrade"), "{error}");
    rig.bridge.shut_down().await;
}

#[tokio::test]
async fn a_create_says_whether_its_file_existed() {
    let Some(rig) = Rig::real("local", &[], json!({"workingDirectory": "site"})).await else { return };
    let site = rig.home.path().join("site");
    std::fs::create_dir(&site).expect("a directory");
    std::fs::write(site.join("old"), "by hand").expect("a write");
    let mut context = context(0, 1);
    context.operation = Some("op_1".into());
    context.step = Some(formwork_model::StepId(0));
    let other = rig.try_create(FILE, &json!({"filename": "old", "content": "x"})).await.result;
    assert_eq!(other.error_code, Some(OperationErrorCode::AlreadyExists));
    for (filename, existed) in [("old", json!(true)), ("new/file", json!(null))] {
        let begun = rig.begin(&context, FILE, &json!({"filename": filename, "content": "by hand"})).await;
        assert_eq!(
            Row::from_answer(FILE, rig.finish(FILE, begun).await).properties[EXISTED],
            existed,
            "{filename}"
        );
    }
    rig.bridge.shut_down().await;
}

#[tokio::test]
async fn a_file_lives_in_the_working_directory_and_its_secret_content_stays_hidden() {
    let Some(mut rig) = Rig::real("local", &[], json!({"workingDirectory": "site"})).await else { return };
    let site = rig.home.path().join("site");
    std::fs::create_dir(&site).expect("a directory");
    rig.secret_paths = vec![Path::of(["content"])];
    let declared = json!({"filename": "a.txt", "content": "open sesame"});
    let row = rig.create(FILE, &declared).await;
    assert_eq!(std::fs::read_to_string(site.join("a.txt")).expect("the file"), "open sesame");
    assert_eq!(rig.read(&row).await.expect("it exists").properties, row.properties);
    let change = rig.plan(&row, &json!({"filename": "a.txt", "content": "open barley"})).await;
    assert_eq!(paths(&change), "content !content");
    assert!(!format!("{change:?}{}", row.properties).contains("open "));

    let data = rig.data("TF::DataSource::SensitiveFile", json!({"filename": "a.txt"})).await;
    assert_eq!(data.properties.expose()["content"], "open sesame");
    assert_eq!(data.secret_paths, [Path::of(["content"]), Path::of(["content_base64"])]);
    assert_eq!(rig.data("TF::DataSource::File", json!({"filename": "none"})).await.problems.len(), 1);

    std::fs::write(site.join("a.txt"), "edited").expect("a write");
    assert!(rig.read(&row).await.is_none());
    rig.delete(&row).await;
    assert!(!site.join("a.txt").exists());
    rig.bridge.shut_down().await;
}

#[tokio::test]
async fn a_relative_path_is_not_followed_from_another_directory() {
    let Some(mut rig) = Rig::real("local", &[], json!({})).await else { return };
    let declared = json!({"filename": "a.txt", "content": "same"});
    let relative = rig.create(FILE, &declared).await;
    let absolute =
        rig.create(FILE, &json!({"filename": rig.home.path().join("b.txt"), "content": "b"})).await;
    let sub = rig.home.path().join("sub");
    std::fs::create_dir(&sub).expect("a directory");
    std::fs::write(sub.join("a.txt"), "same").expect("a write");

    rig.target = json!({"workingDirectory": "sub"});
    let read = rig.try_read(&relative, true).await.result;
    assert_eq!(read.error_code, Some(OperationErrorCode::AlreadyExists), "{read:?}");
    let refused = rig.try_update(&relative, &declared).await.result;
    assert!(message(&refused).contains("Run `formwork` in the first directory"), "{refused:?}");
    assert!(rig.read(&absolute).await.is_some());

    std::fs::rename(rig.home.path().join("a.txt"), sub.join("a.txt")).expect("moved");
    assert!(rig.read(&relative).await.is_some());
    rig.bridge.shut_down().await;
}

#[tokio::test]
async fn a_role_is_renamed_in_place_and_a_write_only_password_is_never_stored() {
    const ROLE: &str = "TF::Role::Role";
    let Some(server) = TestPostgres::shared() else { return };
    let count = |name: &'static str| async move {
        let query = format!("SELECT count(*)::text FROM pg_roles WHERE rolname = '{name}'");
        tokio::task::spawn_blocking(move || server.ask("postgres", &query)).await.expect("a query")
    };
    let port = forward_to(server.directory().join(".s.PGSQL.5432")).expect("a port");
    let target = json!({"host": "127.0.0.1", "port": port, "username": "postgres", "sslmode": "disable"});
    let Some(rig) = Rig::real("postgresql", &[], target).await else { return };
    let declared = |name, password, version| json!({"name": name, "login": true, "password_wo": password, "password_wo_version": version});
    let row = rig.create(ROLE, &declared("before", "first secret", "1")).await;
    assert!(
        !String::from_utf8_lossy(row.private.as_ref().expect("private bytes").expose())
            .contains("first secret")
    );
    assert_eq!(
        rig.plan(&row, &declared("before", "first secret", "1")).await,
        formwork_plugin::Opinion::default()
    );
    let ignored = rig.plan(&row, &declared("before", "second secret", "1")).await;
    assert!(ignored.changes.is_empty() && ignored.warnings[0].contains("write-only"), "{ignored:?}");

    let renamed = declared("after", "second secret", "2");
    assert_eq!(paths(&rig.plan(&row, &renamed).await), "name password_wo_version");
    let updated: Row = rig.update(&row, &renamed).await;
    assert_eq!((count("before").await, count("after").await), ("0".to_owned(), "1".to_owned()));
    assert_eq!(updated.id, row.id);
    assert_eq!(rig.plan(&updated, &renamed).await.changes, []);
    assert_eq!(
        rig.declaration(ROLE, ImportSource::Id("after".to_owned())).await.1,
        json!({"login": true, "name": "after"})
    );

    rig.delete(&updated).await;
    rig.delete(&updated).await;
    assert_eq!(count("after").await, "0");
    rig.bridge.shut_down().await;
}

#[tokio::test]
async fn protocol_6_manages_typed_and_dynamic_kubernetes_objects() {
    const MAP: &str = "TF::Config::MapV1";
    const MANIFEST: &str = "TF::Manifest::Manifest";
    let Some(cluster) = Cluster::shared(34) else { return };
    let Some(rig) = Rig::real("kubernetes", &[], json!({"config_path": cluster.kubeconfig()})).await else {
        return;
    };
    let system = cluster.get("default", "namespace/kube-system").expect("it exists");
    assert_eq!(rig.scope().await.strip_prefix("kubernetes:"), system["metadata"]["uid"].as_str());
    let value = |name| cluster.kubectl(&["get", "configmap", name, "-o", "jsonpath={.data.a}"]).ok();

    let typed = |name, a| json!({"metadata": {"name": name, "labels": {"x.y/z": "1"}}, "data": {"a": a}});
    let row = rig.create(MAP, &typed("typed", "1")).await;
    assert_eq!(row.properties["metadata"]["namespace"], "default");
    assert_eq!(rig.plan(&row, &typed("typed", "1")).await.changes, []);
    assert_eq!(paths(&rig.plan(&row, &typed("typed", "2")).await), "data.a");
    assert!(paths(&rig.plan(&row, &typed("other", "1")).await).ends_with("!metadata.name"));
    let row = rig.update(&row, &typed("typed", "2")).await;
    assert_eq!(value("typed").as_deref(), Some("2"));
    let (imported, declaration) = rig.declaration(MAP, ImportSource::Id("default/typed".to_owned())).await;
    assert_eq!((imported.id, declaration), (row.id.clone(), typed("typed", "2")));
    rig.delete(&row).await;

    let dynamic = |a| {
        let metadata = json!({"name": "dynamic", "namespace": "default"});
        json!({"manifest": {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"a": a}}})
    };
    let row = rig.create(MANIFEST, &dynamic("1")).await;
    assert_eq!(rig.plan(&row, &dynamic("1")).await.changes, []);
    assert_eq!(paths(&rig.plan(&row, &dynamic("2")).await), "manifest.data.a object.data.a");
    let row = rig.update(&row, &dynamic("2")).await;
    assert_eq!(value("dynamic").as_deref(), Some("2"));
    rig.delete(&row).await;
    assert_eq!((value("typed"), value("dynamic")), (None, None));
    rig.bridge.shut_down().await;
}
