#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use super::*;
use crate::{Awaited, Waiting};
use formwork_core_model::{Json, ProjectId};
use serde_json::json;

const THING: &str = "MEM::Store::Thing";

fn schema(identifier: &str) -> Json {
    json!({
        "Identifier": identifier, "Fields": ["name"], "Hints": {}, "Discoverable": true,
        "Extractable": true, "Portable": false, "Parent": "", "ParentMappings": [],
    })
}

/// A stack with one resource, at the target `here`.
fn document(stack: &str) -> Json {
    let token = json!({ "$value": "hush", "$visibility": "Opaque", "$strategy": "Update" });
    json!({
        "Stacks": [{ "Label": stack }],
        "Targets": [{ "Label": "here", "Namespace": "MEM", "Config": { "Token": token } }],
        "Schemas": { THING: schema("name") },
        "Resources": [{ "Label": "it", "Type": THING, "Stack": stack, "Target": "here", "Properties": {} }],
    })
}

fn read(document: Json) -> Result<Forma, wire::WireError> {
    wire::from_json(document, &ProjectId::from("p"))
}

/// A forma whose file has its stack, its target, its resource and its outputs on the lines 1 to 4.
fn file(name: &str, document: Json) -> (String, Forma, Vec<Arc<str>>) {
    let at = |start, end| SourceNode { span: Span { file: 0, start, end }, ..SourceNode::default() };
    let list = |node| SourceNode { children: Children::Array(vec![node]), ..at(0, 0) };
    let members = [
        ("Stacks", list(at(0, 5))),
        ("Targets", list(at(6, 20))),
        ("Resources", list(at(21, 29))),
        ("Outputs", at(30, 37)),
    ];
    let children = object(members.into_iter().map(|(key, node)| (Arc::from(key), node)));
    let files = vec![SourceFile::new(name, "stack\ntoken = \"hush\"\nresource\noutputs\n")];
    let source_map = Arc::new(SourceMap { files, root: SourceNode { children, ..at(0, 0) } });
    (name.to_owned(), Forma { source_map, ..read(document).unwrap() }, Vec::new())
}

fn merge(first: Json, second: Json) -> Result<Forma, MergeError> {
    Forma::merge(vec![file("a.pkl", first), file("b.pkl", second)])
}

/// A forma as a server reads it.
fn sent(forma: &Forma) -> Forma {
    let source_map = Arc::new(wire::Places::from_source_map(&forma.source_map).into_map().unwrap());
    Forma { source_map, ..read(wire::write(forma)).unwrap() }
}

/// The message of the only conflict, with its two locations.
fn only_conflict(error: &MergeError) -> String {
    assert_eq!(error.diagnostics.error_count(), 1);
    let found = error.diagnostics.iter().next().unwrap();
    format!("{} ({}, {})", found.message, found.related[0].place, found.place.as_ref().unwrap())
}

#[test]
fn each_declaration_keeps_its_file_and_line_on_the_server() {
    let mut second = document("b");
    second["Outputs"] = json!({ "port": 5432 });
    let forma = sent(&merge(document("a"), second).unwrap());
    let place = |path: &Path| forma.source_map.place(path).unwrap().to_string();
    assert_eq!(place(&forma.resources[0].path), "a.pkl:3:1");
    assert_eq!(place(&forma.resources[1].path), "b.pkl:3:1");
    assert_eq!(place(&forma.stacks[1].path), "b.pkl:1:1");
    let output = forma.all_outputs().next().unwrap();
    assert_eq!((output.stack, place(&output.path).as_str()), (Some("b"), "b.pkl:4:1"));
    assert_eq!(forma.source_map.place(&Path::root()), None);
}

#[test]
fn a_target_that_is_declared_alike_is_kept_once_and_masked_in_both_files() {
    let forma = merge(document("a"), document("b")).unwrap();
    assert_eq!(forma.targets.len(), 1);
    assert!(forma.redacted_source().files.iter().all(|file| !file.text.contains("hush")));
}

#[test]
fn a_target_that_differs_is_an_error_with_both_lines() {
    let mut second = document("b");
    second["Targets"][0]["Config"]["Token"]["$value"] = json!("other");
    let error = merge(document("a"), second).unwrap_err();
    assert_eq!(
        only_conflict(&error),
        "`a.pkl` and `b.pkl` declare the target `here` differently (a.pkl:2:1, b.pkl:2:1)"
    );
    assert!(error.map.files.iter().all(|file| !file.text.contains("hush")));
}

#[test]
fn a_policy_must_be_the_same_in_all_files() {
    let with_policy = |stack, seconds: u32| {
        let mut declared = document(stack);
        declared["Policies"] = json!([{ "Label": "brief", "Type": "ttl", "TTLSeconds": seconds }]);
        declared
    };
    assert_eq!(merge(with_policy("a", 5), with_policy("b", 5)).unwrap().policies.len(), 1);
    let error = merge(with_policy("a", 5), with_policy("b", 6)).unwrap_err();
    assert!(only_conflict(&error).contains("declare the policy `brief` differently"));
}

#[test]
fn a_file_may_not_add_resources_to_the_stack_of_another() {
    let mut second = document("a");
    second["Stacks"] = json!([]);
    second["KnownStacks"] = json!(["a"]);
    assert_eq!(
        only_conflict(&merge(document("a"), second).unwrap_err()),
        "The stack `a` is in both `a.pkl` and `b.pkl` (a.pkl:1:1, b.pkl:3:1)"
    );
}

#[test]
fn a_stack_or_target_that_another_file_declares_need_not_exist() {
    let mut second = document("b");
    second["Targets"] = json!([]);
    second["KnownStacks"] = json!(["a", "older"]);
    second["KnownTargets"] = json!(["here"]);
    let forma = merge(document("a"), second).unwrap();
    assert_eq!(forma.known_stacks.iter().map(|known| &*known.label).collect::<Vec<_>>(), ["older"]);
    assert!(forma.known_targets.is_empty());
}

#[test]
fn each_file_keeps_its_lookups_and_its_schemas() {
    let lookup = |name| json!({ "Kind": "stack", "Name": name, "Values": {} });
    let mut first = document("a");
    first["Lookups"] = json!([lookup("dns")]);
    let mut second = document("b");
    second["Lookups"] = json!([lookup("vpc"), lookup("dns")]);
    second["Schemas"][THING] = schema("id");
    let forma = sent(&merge(first, second).unwrap());
    let names = |stack| forma.lookups_of(stack).iter().map(|own| own.name.clone()).collect::<Vec<_>>();
    assert_eq!(names("a"), ["dns"]);
    assert_eq!(names("b"), ["vpc", "dns"]);
    assert_eq!(forma.lookups.len(), 2);
    let identifier = |at: usize| json!(forma.resources[at].schema.schema)["Identifier"].clone();
    assert_eq!([identifier(0), identifier(1)], ["name", "id"]);
}

#[test]
fn the_files_that_wait_reach_the_server() {
    let mut forma = merge(document("a"), document("b")).unwrap();
    let waits_for = vec![Awaited { stack: "b".to_owned(), output: Some("port".to_owned()), resource: None }];
    forma.waiting.push(Waiting {
        source: "c.pkl".to_owned(),
        stacks: vec!["c".to_owned()],
        waits_for,
        chart: None,
    });
    assert_eq!(sent(&forma).composition(), forma.composition());
    assert_eq!(forma.composition().waiting_files(), ["c.pkl"]);
}

#[test]
fn the_texts_among_the_schemas_of_a_saved_forma_are_skipped() {
    let written = wire::write(&merge(document("a"), document("b")).unwrap());
    let mut saved = written.clone();
    for name in ["$requires", "$merged", "$waiting"] {
        assert!(written["Schemas"].get(name).is_none());
        saved["Schemas"][name] = "a newer Formwork".into();
    }
    assert_eq!(wire::write(&read(saved).unwrap()), written);
}

#[test]
fn parts_that_do_not_match_the_forma_are_refused() {
    let written = wire::write(&merge(document("a"), document("b")).unwrap());
    for (member, value, expected) in [
        ("Stacks", json!([]), "the stack `b` must belong to exactly one part"),
        ("Stacks", json!(["a", "b"]), "the stack `a` must belong to exactly one part"),
        ("Lookups", json!([0]), "there is no lookup 0"),
    ] {
        let mut wrong = written.clone();
        wrong["Parts"][1][member] = value;
        let error = read(wrong).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}
