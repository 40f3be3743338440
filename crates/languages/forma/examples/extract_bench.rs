//! Measures the time to write ten thousand resources as a forma.
//!
//! `cargo run --release -p formwork-forma --example extract_bench [RESOURCES]`

use formwork_core_model::{Json, Path, ProjectId, Ref, RefPath, RefTarget, StackKey, Visibility};
use formwork_forma::extract::ClassShape;
use formwork_forma::extract::write::{
    ExtractRequest, FoundResource, FoundStack, FoundTarget, ImportIds, Observed, ObservedLeaf, PackageShapes,
    SecretsAs, Split, write,
};
use indexmap::IndexMap;
use serde_json::json;
use std::sync::Arc;
use std::time::Instant;

/// The number of resource types.
const TYPES: usize = 50;

fn text() -> Json {
    json!({ "Alternatives": [alternative("text"), alternative("reference")] })
}

fn alternative(kind: &str) -> Json {
    json!({ "Kind": kind, "Class": null, "Literal": null, "Element": null })
}

fn member(name: &str, key: &str, takes: &Json) -> Json {
    json!({
        "Name": name, "Key": key, "Type": takes, "Opaque": false, "Required": false, "Settable": true,
        "Sent": "same", "Valued": false, "Amendable": true, "HasDefault": false, "Default": null,
    })
}

fn class(id: &str, name: &str, module: &str, type_name: Option<&str>, members: &[Json]) -> ClassShape {
    let references = json!([{ "Name": "id", "Property": "Id", "Kind": "value" }]);
    let references = if type_name.is_some() { references } else { json!([]) };
    let shape = json!({
        "Id": id, "Name": name, "Module": module, "Abstract": false, "Superclass": null, "Type": type_name,
        "Extractable": true, "Members": members, "References": references, "Sources": [],
    });
    serde_json::from_value(shape).expect("it is a class")
}

fn package() -> PackageShapes {
    let mut listed = alternative("object");
    listed["Class"] = json!("tag");
    let mut tags = alternative("listing");
    tags["Element"] = json!({ "Alternatives": [listed] });
    let mut labels = alternative("mapping");
    labels["Element"] = text();
    let tag = [member("key", "Key", &text()), member("value", "Value", &text())];
    let mut classes = vec![class("tag", "Tag", "cloud.pkl", None, &tag)];
    for number in 0..TYPES {
        let mut members: Vec<Json> = (0..12)
            .map(|index| member(&format!("field{index}"), &format!("Field{index}"), &text()))
            .collect();
        members.push(member("tags", "Tags", &json!({ "Alternatives": [tags] })));
        members.push(member("labels", "Labels", &json!({ "Alternatives": [labels] })));
        let name = format!("Thing{number}");
        let module = format!("service/thing{number}.pkl");
        classes.push(class(&name, &name, &module, Some(&format!("CLOUD::Service::{name}")), &members));
    }
    PackageShapes { name: "cloud".to_owned(), prefix: "@cloud/".to_owned(), classes }
}

fn resource(number: usize) -> FoundResource {
    let mut properties: IndexMap<Arc<str>, Observed> = (0..10)
        .map(|index| {
            (format!("Field{index}").into(), Observed::Plain(json!(format!("value {index} of {number}"))))
        })
        .collect();
    let tag = |index: usize| json!({ "Key": format!("key{index}"), "Value": format!("{number}") });
    properties.insert("Tags".into(), Observed::Plain((0..4).map(tag).collect()));
    properties.insert("Labels".into(), Observed::Plain(json!({ "app.example/name": "web", "tier": "1" })));
    properties.insert("Arn".into(), Observed::Plain(json!("read only")));
    if number > 0 {
        let to = number / 2;
        let target = RefTarget::Resource {
            stack: Some(StackKey { project: ProjectId::from("p"), name: stack(to) }),
            type_name: Some(type_name(to).into()),
            label: format!("resource-{to}").into(),
        };
        let path = RefPath::Property(Path::of(["Id"]));
        let to = Ref { to: target, path, json: None, visibility: Visibility::Clear };
        properties.insert("Field11".into(), Observed::Leaf(ObservedLeaf::Reference { to, gave: None }));
    }
    FoundResource {
        label: format!("resource-{number}").into(),
        type_name: type_name(number).into(),
        stack: Some(stack(number)),
        target: "north".into(),
        version: None,
        native_id: None,
        group: None,
        alias: None,
        replace_order: None,
        holds_only_secret: None,
        is_distinct: false,
        notes: Vec::new(),
        public_texts: Vec::new(),
        lifecycle: formwork_core_model::Lifecycle::default(),
        deletion_policy: formwork_core_model::DeletionPolicy::Delete,
        properties: Observed::object(properties),
    }
}

fn stack(number: usize) -> Arc<str> {
    format!("stack{}", number % 10).into()
}

fn type_name(number: usize) -> String {
    format!("CLOUD::Service::Thing{}", number % TYPES)
}

fn main() {
    let count = std::env::args().nth(1).and_then(|argument| argument.parse().ok()).unwrap_or(10_000);
    let packages = [package()];
    let resources: Vec<FoundResource> = (0..count).map(resource).collect();
    let described = |label| FoundStack { label, ..FoundStack::default() };
    let stacks: Vec<FoundStack> = (0..10).map(stack).map(described).collect();
    let target = FoundTarget {
        label: "north".into(),
        namespace: "CLOUD".into(),
        config: Observed::Plain(json!({ "Type": "CLOUD" })),
        discoverable: true,
        reaping: None,
        place: None,
    };
    for split in [Split::None, Split::Stack, Split::Type] {
        let began = Instant::now();
        let written = write(&ExtractRequest {
            packages: &packages,
            formae: "@formae/",
            stacks: &stacks,
            targets: std::slice::from_ref(&target),
            policies: &[],
            resources: &resources,
            new_stack: "my-stack",
            secrets: SecretsAs::Kept,
            split,
            import_ids: ImportIds::Never,
        });
        let bytes: usize = written.files.iter().map(|file| file.text.len()).sum();
        println!(
            "{count} resources, {split:?}: {} files, {bytes} bytes, {} reports, {:?}",
            written.files.len(),
            written.reports.len(),
            began.elapsed()
        );
    }
}
