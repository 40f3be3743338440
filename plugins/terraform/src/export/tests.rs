//! Exports of hand-made stacks, without a provider. The CLI's tests have both programs plan a real one.

use super::installed::{Catalog, Provider};
use super::syntax::{Expression, Piece};
use super::writer::write;
use crate::naming::{TypeKind, TypeNames};
use crate::schema::{Attribute, AttributeKind, Block, NestedBlock, Nesting, Type};
use formwork_forma_model::export::{
    Computation, Declaration, DeclaredLeaf, Export, Reference, SnapshotObject, SnapshotResource,
    SnapshotTarget, StackSnapshot,
};
use formwork_model::{DeletionPolicy, Function, Json, Path, ReplaceOrder, Secret, Term};
use serde_json::json;

const THING: &str = "TFX::Thing::Thing";

fn block(attributes: &[(&str, Json)]) -> Block {
    let attribute = |(name, kind): &(&str, Json)| {
        let kind = AttributeKind::Plain(Type::from_json(kind).expect("a type"));
        (
            (*name).to_owned(),
            Attribute { optional: true, sensitive: *name == "password", ..Attribute::new(kind) },
        )
    };
    Block { attributes: attributes.iter().map(attribute).collect(), ..Block::default() }
}

fn catalog() -> Catalog {
    let text = || json!("string");
    let mut thing =
        block(&[("id", text()), ("text", text()), ("password", text()), ("tags", json!(["map", "string"]))]);
    for (name, nesting, max_items) in
        [("rule", Nesting::Set, 0), ("check", Nesting::List, 1), ("step", Nesting::List, 0)]
    {
        let inner = block(&[("name", text()), ("value", text())]);
        thing.blocks.insert(name.to_owned(), NestedBlock { nesting, block: inner, min_items: 0, max_items });
    }
    let names = TypeNames {
        kind: TypeKind::Resource,
        provider_type: "x_thing".to_owned(),
        type_name: THING.to_owned(),
        module: String::new(),
    };
    let provider = Provider {
        source: "acme/x".to_owned(),
        version: "1.2.3".to_owned(),
        namespace: "TFX".to_owned(),
        block: block(&[("region", text()), ("api_token", text())]),
        types: [(THING.to_owned(), (names, thing))].into(),
    };
    Catalog { providers: vec![provider], ..Catalog::default() }
}

fn object(state: &Json) -> SnapshotObject {
    let stored = json!({ "format": 1, "address": "registry.opentofu.org/acme/x", "hash": "h1:", "schema_version": 2,
        "state": state, "private": "e30=", "identity": { "id": "i" }, "identity_version": 1 });
    let private = Some(Secret::new(stored.to_string().into_bytes()));
    SnapshotObject {
        type_name: THING.to_owned(),
        target: "east".to_owned(),
        private,
        ..SnapshotObject::default()
    }
}

fn members(members: Vec<(&str, Declaration)>) -> Declaration {
    Declaration::object(members.into_iter().map(|(key, member)| (key.into(), member)).collect())
}

fn thing(label: &str, declaration: Declaration, state: &Json) -> SnapshotResource {
    let current = Some(object(state));
    SnapshotResource {
        label: label.to_owned(),
        type_name: THING.to_owned(),
        current,
        declaration,
        ..SnapshotResource::default()
    }
}

/// A resource that refers to the first one.
fn dependent(declaration: Declaration, state: &Json) -> SnapshotResource {
    SnapshotResource { references: vec![0], ..thing("b", declaration, state) }
}

/// A computation on one property of the first resource.
fn computed(term: Term, path: Path, sent: Option<&str>) -> Declaration {
    let operand = Reference {
        name: format!("s/a.{path}"),
        resource: Some(0),
        path: Some(path),
        ..Reference::default()
    };
    let computation =
        Computation { term, operands: vec![operand], sent: sent.map(Json::from), is_secret: sent.is_none() };
    Declaration::Leaf(DeclaredLeaf::Computed(computation))
}

fn unstored() -> Declaration {
    Declaration::Leaf(DeclaredLeaf::Secret { value: None, digest: None })
}

fn stack(resources: Vec<SnapshotResource>) -> StackSnapshot {
    let target = |label: &str| SnapshotTarget {
        label: label.to_owned(),
        namespace: "TFX".to_owned(),
        config: json!({ "region": label, "api_token": format!("TOKEN-{label}"), "workingDirectory": "work" })
            .into(),
    };
    StackSnapshot {
        label: "s".to_owned(),
        resources,
        targets: vec![target("east"), target("west")],
        ..StackSnapshot::default()
    }
}

fn exported(stack: &StackSnapshot) -> Export {
    write(stack, &catalog()).expect("it is exported")
}

fn file(export: &Export, path: &str) -> String {
    let file = export.files.iter().find(|file| file.path == path).expect(path);
    String::from_utf8(file.content.expose().clone()).expect("it is text")
}

fn state(export: &Export) -> Json {
    serde_json::from_str(&file(export, "terraform.tfstate")).expect("it is JSON")
}

#[track_caller]
fn assert_has(text: &str, part: &str) {
    assert!(text.contains(part), "no `{part}` in:\n{text}");
}

#[test]
fn text_stays_text() {
    for (text, code) in [
        ("${a} %{b} \"\\\n", r#""$${a} %%{b} \"\\\n""#),
        ("$${a} %%{b} $5 100%", r#""\u0024$${a} \u0025%%{b} $5 100%""#),
        ("\u{1b}\u{202e}é", r#""\u001b\u202eé""#),
    ] {
        assert_eq!(Expression::text(text).inline(), code);
    }
    let pieces =
        vec![Piece::Text("$".into()), Piece::Text("{$".into()), Piece::Value(Expression::Code("a".into()))];
    assert_eq!(Expression::template(pieces).inline(), r#""$${\u0024${a}""#);
    assert_eq!(Expression::literal(&json!({ "for": 1, "a.b": [] })).inline(), r#"{ "for" = 1, "a.b" = [] }"#);
}

#[test]
fn a_resource_has_its_settings_and_its_providers_own_record() {
    let declared = json!({ "text": "one\n  two\n", "id": "i", "check": { "name": "c" },
        "lifecycle": ["tags.Owner", "check.name", "step[*].value"] });
    let mut first = thing(r#"x_thing.web["a b"]"#, declared.into(), &json!({ "id": "i", "step": [{}, {}] }));
    first.replace_order = Some(ReplaceOrder::CreateFirst);
    first.current =
        first.current.map(|object| SnapshotObject { deletion_policy: DeletionPolicy::Protect, ..object });
    let mut second = thing("web_a_b", json!({}).into(), &json!({}));
    second.references = vec![0];
    second.current =
        second.current.map(|object| SnapshotObject { target: "west".to_owned(), is_tainted: true, ..object });
    second.deposed = vec![SnapshotObject { target: "west".to_owned(), ..object(&json!({ "id": "old" })) }];
    let export = exported(&stack(vec![first, second]));
    let expected = r#"resource "x_thing" "web_a_b_2" {
  id = "i"

  text = <<-EOT
    one
      two
  EOT

  check {
    name = "c"
  }

  lifecycle {
    create_before_destroy = true
    prevent_destroy       = true
    ignore_changes        = [check[0].name, step[0].value, step[1].value, tags["Owner"]]
  }
}

resource "x_thing" "web_a_b" {
  provider = x.west

  depends_on = [x_thing.web_a_b_2]
}
"#;
    assert_eq!(file(&export, "main.tf"), expected);
    let second = &state(&export)["resources"][1];
    assert_eq!(second["provider"], r#"provider["registry.terraform.io/acme/x"].west"#);
    let instance = json!({ "schema_version": 2, "status": "tainted", "attributes": {}, "identity_schema_version": 1,
        "identity": { "id": "i" }, "private": "e30=", "dependencies": ["x_thing.web_a_b_2"],
        "sensitive_attributes": [[{ "type": "get_attr", "value": "password" }]] });
    assert_eq!(second["instances"][0], instance);
    assert_eq!(second["instances"][1]["deposed"], "00000001");
    assert_eq!(export.notes.len(), 3, "{:?}", export.notes);
}

#[test]
fn a_computation_is_written_only_in_a_form_that_gives_the_same_value() {
    let source =
        json!({ "id": "a,b,", "check": [{ "name": "c" }], "rule": [{ "name": "r" }, { "name": "s" }] });
    let literal = |text: &str| Term::Literal(text.into());
    let object = |text: &str| Term::Call(Function::Object, vec![literal(text), Term::Operand(0)]);
    let id = || Path::of(["id"]);
    for (term, path, code) in [
        (Term::Operand(0), Path::of(["check", "name"]), "x_thing.a.check[0].name"),
        (
            Term::Operand(0),
            Path::of(["rule", "1", "name"]),
            r#"one([for item in x_thing.a.rule : item if item.name == "s"]).name"#,
        ),
        (Term::Call(Function::Text, vec![literal("${"), Term::Operand(0)]), id(), r#""$${${x_thing.a.id}""#),
        (Term::Call(Function::Json, vec![object("k")]), id(), "jsonencode({\n    k = x_thing.a.id\n  })"),
        (Term::Call(Function::Json, vec![object("<")]), id(), r#""{\"<\":${jsonencode(x_thing.a.id)}}""#),
        (Term::Call(Function::Yaml, vec![object("k")]), id(), r#""k: ${jsonencode(x_thing.a.id)}\n""#),
        (
            Term::Call(Function::ReplaceAll, vec![Term::Operand(0), literal("/a/"), literal("")]),
            id(),
            r#""sent""#,
        ),
    ] {
        let declared = members(vec![("text", computed(term, path, Some("sent")))]);
        let export =
            exported(&stack(vec![thing("a", json!({}).into(), &source), dependent(declared, &json!({}))]));
        let main = file(&export, "main.tf");
        assert_has(&main, &format!("  text = {code}\n"));
        let is_frozen = code == r#""sent""#;
        assert_eq!(main.contains("depends_on"), is_frozen);
        assert_eq!(export.notes.len(), usize::from(is_frozen));
    }
}

#[test]
fn secrets_are_only_in_secret_files_and_their_paths_are_sensitive_in_the_state() {
    let first = thing("a", json!({ "password": "STATED" }).into(), &json!({ "password": "GENERATED" }));
    let rule = |name: &str| members(vec![("name", json!(name).into()), ("value", unstored())]);
    let held = computed(Term::Operand(0), Path::of(["password"]), None);
    let declared = members(vec![
        ("text", unstored()),
        ("password", unstored()),
        ("tags", members(vec![("held", held)])),
        ("rule", Declaration::array(vec![rule("z"), rule("a")])),
    ]);
    let rules = json!([{ "name": "a", "value": "OF-A" }, { "name": "z", "value": "OF-Z" }]);
    let second = dependent(
        declared,
        &json!({ "text": "FRAME%:GENERATED@", "tags": { "held": "GENERATED" }, "rule": rules }),
    );
    let export = exported(&stack(vec![first, second]));
    for public in export.files.iter().filter(|file| !file.is_secret) {
        let text = file(&export, &public.path) + &export.notes.join("\n");
        assert!(
            ["STATED", "GENERATED", "FRAME", "OF-", "TOKEN"].iter().all(|secret| !text.contains(secret)),
            "{text}"
        );
    }
    assert_has(&file(&export, "main.tf"), "= format(var.b_text_format, x_thing.a.password)");
    let values = file(&export, "secrets.auto.tfvars").replace(' ', "");
    for line in
        [r#"b_text_format="FRAME%%:%[1]s@""#, r#"b_rule_0_value="OF-Z""#, r#"x_west_api_token="TOKEN-west""#]
    {
        assert_has(&values, line);
    }
    assert_has(&export.notes.join("\n"), "the variable `b_password` (password of x_thing.b) has no value");
    let step = |name: &str| json!({ "type": "get_attr", "value": name });
    let key = json!({ "type": "index", "value": { "value": "held", "type": "string" } });
    let marks = json!([[step("password")], [step("rule")], [step("tags"), key], [step("text")]]);
    assert_eq!(state(&export)["resources"][1]["instances"][0]["sensitive_attributes"], marks);
}

#[test]
fn a_resource_of_another_plugin_is_named_and_its_value_becomes_a_variable() {
    let other = SnapshotResource {
        label: "a".to_owned(),
        type_name: "OTHER::A::B".to_owned(),
        ..SnapshotResource::default()
    };
    let declared = members(vec![("text", computed(Term::Operand(0), Path::of(["hex"]), Some("beef")))]);
    let export = exported(&stack(vec![other, dependent(declared, &json!({}))]));
    assert_has(&file(&export, "main.tf"), "text = var.s_a_hex\n");
    assert_has(&file(&export, "variables.tf"), "default     = \"beef\"\n");
    assert_has(&export.notes[0], "`a` is not exported");
}

#[test]
fn an_output_has_the_type_that_its_expression_gives() {
    let mut stack = stack(vec![thing("a", json!({}).into(), &json!({ "tags": { "k": "v" } }))]);
    let part = |name: &str| computed(Term::Operand(0), Path::of([name]), Some(""));
    stack.outputs =
        vec![("all of it".to_owned(), members(vec![("tags", part("tags")), ("text", part("text"))]))];
    let kind = json!(["object", { "tags": ["map", "string"], "text": "string" }]);
    let expected = json!({ "all_of_it": { "value": { "tags": { "k": "v" }, "text": null }, "type": kind } });
    assert_eq!(state(&exported(&stack))["outputs"], expected);
}

#[test]
fn a_change_whose_outcome_is_unknown_refuses_the_export() {
    let created = SnapshotResource {
        current: None,
        is_unsettled: true,
        ..thing("a", Declaration::default(), &json!({}))
    };
    assert_has(&write(&stack(vec![created]), &catalog()).expect_err("it is refused"), "`a` is not known");
}

#[test]
fn a_resource_that_was_moved_and_not_declared_is_named() {
    let moved = SnapshotResource { is_provisional: true, ..thing("a", json!({}).into(), &json!({})) };
    assert_has(&exported(&stack(vec![moved])).notes[0], "`a` was not applied since `state mv`");
}

#[test]
fn a_secret_document_in_an_output_keeps_its_references() {
    let mut stack = stack(vec![thing("a", json!({}).into(), &json!({ "password": "GENERATED" }))]);
    let object = Term::Call(Function::Object, vec![Term::Operand(1), Term::Operand(0)]);
    let mut document = computed(Term::Call(Function::Json, vec![object]), Path::of(["password"]), None);
    if let Declaration::Leaf(DeclaredLeaf::Computed(computation)) = &mut document {
        let value = Some(Secret::new(json!("KEY")));
        computation.operands.push(Reference { value, is_secret: true, ..Reference::default() });
    }
    stack.outputs = vec![("o".to_owned(), document)];
    let export = exported(&stack);
    assert_has(&file(&export, "outputs.tf"), "format(var.o_value_format, x_thing.a.password)");
    assert_has(&file(&export, "secrets.auto.tfvars"), r#""{\"KEY\":\"%[1]s\"}""#);
}

#[test]
fn an_imported_stack_has_a_second_state_with_its_original_addresses() {
    let labels = [r#"x_thing.web["a.b"]"#, r#"x_thing.web["c"]"#, "module.net[0].x_thing.gate", "added"];
    let mut resources = labels.map(|label| thing(label, json!({}).into(), &json!({})));
    resources[2].references = vec![0, 3];
    let export = exported(&stack(resources.into()));
    let state: Json = serde_json::from_str(&file(&export, "original-addresses.tfstate")).expect("it is JSON");
    let [gate, web] = &state["resources"].as_array().expect("a list")[..] else { panic!("{state:#}") };
    assert_eq!([&gate["module"], &gate["name"], &web["name"]], ["module.net[0]", "gate", "web"]);
    assert_eq!(gate["instances"][0]["dependencies"], json!(["x_thing.web"]));
    assert_eq!([0, 1].map(|at| &web["instances"][at]["index_key"]), ["a.b", "c"]);
    assert_has(&export.notes.concat(), "`added` is not in");
}
