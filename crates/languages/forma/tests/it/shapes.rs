//! The class shapes that the writer gets for schema packages in the styles of real ones.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use crate::schemas;

use formwork_forma::extract::{self, ClassShape, ExtractError, MemberShape, SchemaPackage};
use formwork_forma::versions::Narrowing;
use pkl_core::reader::FileReader;
use pkl_core::{Evaluator, ModuleSource};
use pkl_corpus::Oracle;
use serde_json::json;

fn package(name: &str) -> schemas::Package {
    let package = schemas::all().into_iter().find(|package| package.name == name).unwrap();
    assert!(package.forma().exists());
    package
}

fn evaluator() -> Evaluator {
    let builder = Evaluator::builder().files(FileReader::new()).properties([("pkl.outputFormat", "json")]);
    formwork_forma::library::add_to(builder).build()
}

fn shapes_of(package: &schemas::Package, narrowing: &Narrowing) -> Result<Vec<ClassShape>, ExtractError> {
    let evaluator = evaluator();
    let directory = format!("file://{}/", package.path().display());
    extract::shapes(&evaluator, &SchemaPackage { directory, formae: schemas::formae() }, narrowing)
}

fn shapes(name: &str, narrowing: &Narrowing) -> Vec<ClassShape> {
    shapes_of(&package(name), narrowing).unwrap()
}

#[test]
fn the_official_evaluator_tells_the_same() {
    let Some(binary) = pkl_corpus::named_oracle() else { return };
    let oracle = Oracle::at(&binary).unwrap();
    for (name, narrowing) in [("vault", Narrowing::none()), ("cluster", Narrowing::to("v1.34"))] {
        let package = package(name);
        let evaluator = evaluator();
        let directory = format!("file://{}/", package.path().display());
        let schema_package = SchemaPackage { directory, formae: schemas::formae() };
        let program = extract::writer_program(&evaluator, &schema_package, &narrowing).unwrap();
        let ModuleSource::Text { text, .. } = program else { panic!("the program is a text") };
        let path = package.path().join("writer");
        std::fs::write(&path, text).unwrap();
        let ours = evaluator.output_bytes(&ModuleSource::file(&path).unwrap()).unwrap();
        let official = oracle.evaluate_as(&path, "json").unwrap();
        let errors = String::from_utf8_lossy(&official.stderr);
        assert!(official.status.success(), "{name}: {errors}");
        assert_eq!(String::from_utf8_lossy(&ours), String::from_utf8_lossy(&official.stdout), "{name}");
    }
}

#[test]
fn a_narrowed_package_is_read_without_the_files_of_other_versions() {
    let package = package("cluster");
    std::fs::write(package.path().join("v1.33/core.pkl"), "this is no module").unwrap();
    assert!(shapes_of(&package, &Narrowing::to("v1.34")).is_ok());
    assert!(shapes_of(&package, &Narrowing::to("v1.33")).is_err(), "the file is one that would be read");
}

#[test]
fn a_narrowed_package_includes_the_directories_that_all_versions_share() {
    let package = package("cluster");
    for (directory, class) in [("helm", "Release"), ("volumes/cloud", "Disk")] {
        std::fs::create_dir_all(package.path().join(directory)).unwrap();
        let text = format!(
            "import \"{}formae.pkl\"\n\
             @formae.ResourceHint {{ type = \"CLUSTER::Shared::{class}\"; identifier = \"name\" }}\n\
             class {class} extends formae.Resource {{\n@formae.FieldHint\nname: String?\n}}\n",
            schemas::formae()
        );
        std::fs::write(package.path().join(directory).join("shared.pkl"), text).unwrap();
    }
    let shapes = shapes_of(&package, &Narrowing::to("v1.34")).unwrap();
    assert_eq!((&*class(&shapes, "Release").name, &*class(&shapes, "Disk").name), ("Release", "Disk"));
}

fn class<'a>(shapes: &'a [ClassShape], name: &str) -> &'a ClassShape {
    shapes.iter().find(|class| class.name == name).unwrap_or_else(|| panic!("there is no {name}"))
}

fn member<'a>(class: &'a ClassShape, name: &str) -> &'a MemberShape {
    class.members.iter().find(|member| member.name == name).unwrap_or_else(|| panic!("there is no {name}"))
}

#[test]
fn a_cloud_is_told_with_its_defaults_references_and_transformations() {
    let shapes = shapes("cloud", &Narrowing::none());
    let thing = class(&shapes, "Thing1");
    assert_eq!(thing.module.as_deref(), Some("storage/thing1.pkl"));
    let mode = member(thing, "mode");
    assert!(mode.has_default && mode.default == json!("Enabled"));
    assert_eq!(member(thing, "tags").sent, "capitalizedMembers");
    assert_eq!(member(thing, "document").sent, "json");
    assert!(member(thing, "password").opaque && member(thing, "settings").amendable);
    let names: Vec<&str> = thing.references.iter().map(|reference| reference.property.as_str()).collect();
    assert_eq!(names, ["Id", "Arn", "Endpoints"]);
    let config = class(&shapes, "Config");
    let source = |key: &str| config.sources.iter().find(|source| source.key == key).unwrap();
    assert_eq!(
        (&*source("Region").members, source("Region").prefix.as_deref()),
        (&["region".to_owned()][..], Some(""))
    );
    assert_eq!(
        (&*source("Endpoint").members, &source("Endpoint").prefix),
        (&["region".to_owned()][..], &None)
    );
    assert_eq!(source("Endpoint").bare, json!("https://north-1.cloud.example"));
    assert!(source("Type").members.is_empty() && source("Type").bare == json!("CLOUD"));
}

#[test]
fn a_narrowed_cluster_is_told_without_other_versions() {
    let shapes = shapes("cluster", &Narrowing::to("v1.34"));
    assert_eq!(shapes.iter().filter(|class| class.name == "Pod").count(), 1);
    let map = class(&shapes, "ConfigMap");
    assert_eq!(member(map, "binaryData").sent, "base64");
    assert_eq!(member(class(&shapes, "Container"), "env").sent, "pairs name value");
    assert!(class(&shapes, "Auth").is_abstract);
    let source = |key: &str| {
        let config = class(&shapes, "Config");
        config.sources.iter().find(|source| source.key == key).unwrap_or_else(|| panic!("no {key}")).clone()
    };
    let version = source("ApiVersion");
    assert_eq!((&*version.members[0], version.prefix.as_deref()), ("clusterVersion", Some("v")));
    assert_eq!(
        (&*source("Server").members, source("Server").suffix.as_deref()),
        (&["server".to_owned()][..], Some(""))
    );
    assert_eq!(
        (&*source("Auth").members, source("Auth").prefix.as_deref()),
        (&["auth".to_owned()][..], Some(""))
    );
    assert_eq!(source("Seconds").bare, json!(0));
}

#[test]
fn a_vault_is_told_with_its_secrets() {
    let shapes = shapes("vault", &Narrowing::none());
    assert!(member(class(&shapes, "SecretMap"), "data").opaque);
    assert!(!class(&shapes, "Value").references.is_empty());
}
