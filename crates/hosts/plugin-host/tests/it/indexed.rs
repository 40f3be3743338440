//! Plugins with an index, as the provider bridge's generator makes them.

use formwork_core_model::Catalog as _;
use formwork_forma::Schemas as _;
use formwork_forma::extract::{self, SchemaPackage};
use formwork_forma::versions::Narrowing;
use formwork_plugin_host::{
    GeneratedPlugin, HostOptions, IndexedServer, PackageSource, Plugins, ResourcePlugin, verify,
};
use formwork_plugin_terraform::generate::generate;
use formwork_plugin_terraform::installed::{Installed, Settings};
use serde_json::{Value, json};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tempfile::TempDir;

/// The SHA-256 of an empty file.
const EMPTY: &str = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";
const ODD: &str = "TFDEMO::Odd::String";
const DEEP: &str = "TFDEMO::Deep::Rule";

#[expect(clippy::needless_pass_by_value, reason = "callers write the types out")]
fn optional(value_type: Value) -> Value {
    json!({ "kind": { "plain": value_type }, "optional": true })
}

/// A type with every name and text that could break the generated source.
fn odd() -> Value {
    let hostile = "x\"\\(throw(\"ran\"))\n}\r`";
    let mut attributes = json!({
        "ipv_6": optional(json!("number")),
        "3d": optional(json!(["tuple", ["string"]])),
        "listing": optional(json!(["map", ["object", { "mapping": ["list", "bool"], "keep_stored": "string" }]])),
        "any": { "kind": { "plain": "dynamic" }, "optional": true, "sensitive": true },
        hostile: { "kind": { "plain": "string" }, "optional": true, "description": hostile },
        "old": { "kind": { "plain": "bool" }, "optional": true, "deprecated": true, "deprecation_message": hostile },
        "keys": { "kind": { "plain": ["list", "string"] }, "computed": true, "sensitive": true },
    });
    for name in
        ["ipv6", "type", "label", "res", "opaque", "class", "read", "self", "formae", "base", "references"]
    {
        attributes[name] = optional(json!("string"));
    }
    json!({ "block": { "description": hostile, "attributes": attributes } })
}

/// A type with 2,046 nested paths, and one nested secret.
fn deep() -> Value {
    let mut block = json!({});
    for _ in 0..10 {
        let nested = json!({ "nesting": "list", "block": block });
        block = json!({ "blocks": { "and": nested, "or": nested } });
    }
    let secret = json!({ "kind": { "plain": "string" }, "optional": true, "sensitive": true });
    let login = json!({ "attributes": { "password": secret, "user": optional(json!("string")) } });
    block["blocks"]["login"] = json!({ "nesting": "single", "block": login });
    json!({ "block": block })
}

/// A directory of plugins with `tfdemo`, and that plugin's directory.
fn install() -> (TempDir, PathBuf) {
    let plugins = tempfile::tempdir().expect("a directory");
    let directory = plugins.path().join("tfdemo/v1.0.0");
    let settings: Settings = serde_json::from_value(json!({
        "address": "registry.opentofu.org/acme/demo", "version": "1.0.0", "hash": "", "binary": "program",
        "plugin": "tfdemo", "namespace": "TFDEMO",
    }))
    .expect("settings");
    let schema = serde_json::from_value(json!({
        "provider": odd()["block"],
        "resources": { "demo_odd_string": odd(), "demo_deep_rule": deep() },
        "data_sources": { "demo_mapping": odd() },
        "capabilities": {},
    }));
    let schema = schema.expect("a schema");
    let generated = generate(&settings, &schema);
    Installed::write(&directory, settings, &schema).expect("written");
    fs::write(directory.join("program"), "").expect("written");
    let plugin = GeneratedPlugin {
        server: "terraform".to_owned(),
        manifest: generated.manifest,
        files: generated.files,
        types: generated.types.into_iter().map(|(_, descriptor)| descriptor).collect(),
        config: generated.config,
        environment: Vec::new(),
        program: ("program".into(), EMPTY.to_owned()),
        provenance: Value::Null,
    };
    plugin.write(&directory).expect("written");
    (plugins, directory)
}

fn inspect(directory: &Path, settings: Option<&str>) -> Result<Box<dyn ResourcePlugin>, String> {
    Ok(Box::new(formwork_plugin_terraform::open(directory, settings).map_err(|error| error.to_string())?))
}

/// The host has no program, so nothing here can start a process.
async fn load(plugins: &TempDir) -> Arc<Plugins> {
    let mut options = HostOptions::new(plugins.path());
    options.directories.push(plugins.path().to_owned());
    options.built_in.servers.push(IndexedServer {
        name: "terraform",
        inspect,
        written_by: formwork_plugin_terraform::written_by,
        add_hints: formwork_plugin_terraform::add_hints,
    });
    Plugins::load(options).await
}

async fn fault(plugins: &TempDir) -> Option<String> {
    load(plugins).await.get(&ODD.into()).expect("it is known").unavailable().map(str::to_owned)
}

#[tokio::test]
async fn the_index_says_what_the_modules_say() {
    let (plugins, directory) = install();
    let verified = verify(&directory, &PackageSource::default()).expect("verified");
    assert_eq!((verified.types.len(), verified.mistakes, verified.warnings), (3, vec![], vec![]));

    let schemas = load(&plugins).await.schemas();
    let evaluator = schemas.evaluator(&["tfdemo".to_owned()]).build();
    let package = format!("file://{}/schema/pkl/", directory.display());
    let package = SchemaPackage { directory: package, formae: "formae:/".to_owned() };
    let mut evaluated = extract::describe(&evaluator, &package).expect("evaluated").resources;
    evaluated.sort_by(|left, right| left.type_name.cmp(&right.type_name));
    let indexed = schemas.types("TFDEMO", &Narrowing::none()).expect("read");
    assert_eq!(indexed, evaluated);
    let deep = indexed.iter().find(|descriptor| descriptor.type_name == DEEP).expect("it is indexed");
    assert_eq!(deep.schema.fields, ["and", "login", "login.password", "or", "depends_on", "lifecycle"]);
}

#[tokio::test]
async fn loading_reads_only_the_summary_and_a_type_needs_no_module() {
    let (plugins, directory) = install();
    fs::rename(directory.join("index"), directory.join("away")).expect("renamed");
    let loaded = load(&plugins).await;
    assert_eq!((loaded.all()[0].type_count(), loaded.all()[0].faults.len()), (3, 0));
    fs::rename(directory.join("away"), directory.join("index")).expect("renamed");

    fs::write(directory.join("schema/pkl/deep/rule.pkl"), "not Pkl").expect("written");
    let rules = loaded.get(&DEEP.into()).expect("it is known");
    assert!(
        rules.unavailable().is_none()
            && rules.abilities().plans
            && rules.schema().property("login").is_some()
    );
    assert!(loaded.get(&"TFDEMO::No::Such".into()).is_none());
    let shapes = |name| loaded.schemas().shapes("TFDEMO", &Narrowing::none().of_types([name]));
    assert!(shapes(ODD).is_ok() && shapes(DEEP).is_err());
}

#[tokio::test]
async fn a_changed_program_or_a_damaged_index_makes_the_types_unavailable() {
    let (plugins, directory) = install();
    let program = directory.join("program");
    fs::File::create(&program).and_then(|file| file.set_modified(std::time::UNIX_EPOCH)).expect("touched");
    assert_eq!(fault(&plugins).await, None, "only its time has changed");
    for name in [
        "program",
        "index/types.json",
        "index/descriptors.jsonl",
        "formwork-index.json",
        "provider/index.json",
    ] {
        let path = directory.join(name);
        let before = fs::read(&path).expect("read");
        fs::write(&path, "{").expect("written");
        let fault = fault(&plugins).await.expect("it is unavailable");
        assert!(
            fault.contains(&format!("{name}` is damaged")) && fault.contains("formwork provider"),
            "{fault}"
        );
        fs::write(&path, before).expect("written");
    }
}
