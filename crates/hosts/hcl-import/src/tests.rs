//! Translations of small configurations for a made-up provider. The tests of the command line evaluate and apply others.

use super::*;
use formwork_plugin_terraform::schema::{Attribute, AttributeKind, NestedBlock, Nesting, Type};
use serde_json::json;

fn class() -> Class {
    let text = || Attribute { optional: true, ..Attribute::new(AttributeKind::Plain(Type::String)) };
    let attributes = [
        ("id", Attribute { optional: false, computed: true, ..text() }),
        ("name", text()),
        ("script", text()),
        ("password", Attribute { sensitive: true, ..text() }),
        ("token_wo", Attribute { write_only: true, ..text() }),
    ];
    let block = Block {
        attributes: attributes.map(|(name, attribute)| (name.to_owned(), attribute)).into(),
        ..Block::default()
    };
    Class { import: "@tfx/box/box.pkl".to_owned(), name: "Box".to_owned(), block }
}

/// The provider has the attributes of a box, also in the block `login`.
fn settings() -> Block {
    let mut block = class().block;
    for key in ["key_name", "key_secret"] {
        block.attributes.insert(key.to_owned(), block.attributes["name"].clone());
    }
    let login = NestedBlock { nesting: Nesting::List, block, min_items: 0, max_items: 1 };
    Block { blocks: [("login".to_owned(), login)].into(), ..class().block }
}

/// Translates a configuration whose state has these `x_box` resources, each with its instances.
fn draft(hcl: &str, boxes: &Json, corrections: &Corrections) -> Result<Draft, Vec<String>> {
    let parse =
        |text: &str| Configuration::parse(&[("main.tf".to_owned(), text.to_owned())].into()).expect("HCL");
    let resource = |(name, instances): (&String, &Json)| json!({"mode": "managed", "type": "x_box", "name": name, "provider": "provider.x", "instances": instances});
    let resources: Vec<Json> = boxes.as_object().expect("an object").iter().map(resource).collect();
    let configuration = parse(hcl);
    let called = parse(
        "variable \"size\" { default = 1 }\nvariable \"key\" { sensitive = true }\nvariable \"note\" { default = 1 }\noutput \"id\" { value = var.size }\n",
    );
    let module = Module {
        name: "shelf".to_owned(),
        variables: called.variables().expect("variables"),
        outputs: called.outputs().expect("outputs"),
        configuration: Some(called),
        providers: vec![("x".to_owned(), "x".to_owned())],
        uses_source_directory: false,
    };
    let target = Target {
        label: "s-x".to_owned(),
        plugin: "tfx".to_owned(),
        block: settings(),
        settings: Some(Map::new()),
    };
    let source = Source {
        configuration: &configuration,
        state: &StateFile::parse(&json!({"version": 4, "resources": resources}).to_string())
            .expect("a state"),
        excluded: &[],
        stack: "s",
        variables: &assigned_values(&configuration, &|_| None, &[]).expect("values"),
        classes: &[("x_box".to_owned(), class())].into(),
        targets: &[("x".to_owned(), target)].into(),
        modules: &[("shelf".to_owned(), module)].into(),
        directory: "/tf",
        relative_directory: "../tf",
        workspace: "default",
        stacks: &BTreeMap::new(),
        taken_files: &BTreeSet::new(),
    };
    translate(&source, corrections)
}

fn first(hcl: &str, boxes: &Json) -> Draft {
    draft(hcl, boxes, &Corrections::default()).expect("a draft")
}

#[track_caller]
fn assert_has(draft: &Draft, parts: &[&str]) {
    for part in parts {
        assert!(draft.text.contains(part), "no `{part}` in:\n{}", draft.text);
    }
}

#[test]
fn an_expression_without_a_translation_has_the_states_value_and_keeps_its_references() {
    let hcl =
        "resource \"x_box\" \"a\" {}\nresource \"x_box\" \"b\" {\n  name = uuidv5(\"dns\", x_box.a.id)\n}\n";
    let boxes = json!({"a": [{"attributes": {"id": "box-123456"}}], "b": [{"attributes": {"name": "in box-123456."}}]});
    let draft = first(hcl, &boxes);
    assert_has(&draft, &[r#"name = formae.embed("in \(xBoxA.res.id).")"#]);
    assert!(
        matches!(&draft.warnings[..], [only] if only.to_string().starts_with("main.tf:3: `name` of `x_box.b`")),
        "{:?}",
        draft.warnings
    );
}

#[test]
fn no_secret_and_no_digest_is_written() {
    let hcl = r#"
        variable "key" {
          sensitive = true
          default   = "hunter1"
        }
        resource "x_box" "a" {
          name     = "key=${var.key}"
          password = "hunter2"
          token_wo = "hunter3"
          script   = uuid()
        }"#;
    let digest = "a".repeat(40);
    let draft = first(
        hcl,
        &json!({"a": [{"attributes": {"name": "key=hunter1", "password": "hunter2", "script": digest}}]}),
    );
    assert!(!draft.text.contains("hunter") && !draft.text.contains(&digest), "{}", draft.text);
    assert_has(
        &draft,
        &[
            r#"name = "key=\(properties.key)""#,
            "password = formae.value(\"\")",
            "`tokenWo` is write-only",
            "ignoreChanges { \"script\" }",
        ],
    );
}

#[test]
fn a_value_or_a_loop_that_differs_from_the_state_is_replaced() {
    let hcl = "locals { n = 3 }\nresource \"x_box\" \"a\" {\n  count = local.n\n  name = \"new-${count.index}\"\n}\n";
    let instance = |at: u8| json!({"index_key": at, "attributes": {"name": format!("old-{at}")}});
    let boxes = json!({"a": [instance(0), instance(1)]});
    let mut corrections = Corrections::default();
    for count in [3, 2] {
        let evaluated = (0..count).map(|at| (format!("x_box.a[{at}]"), json!({"name": format!("new-{at}")})));
        let draft = draft(hcl, &boxes, &corrections).expect("a draft");
        assert_eq!(draft.learn_from_values(&evaluated.collect(), &mut corrections), count == 3);
    }
    assert!(corrections.learn_from_plan(|label, key| label == "x_box.a[1]" && key == "name"));
    assert_has(
        &draft(hcl, &boxes, &corrections).expect("a draft"),
        &["for (index in List(0, 1))", "// name = \"new-", "when (index == 1) {\nname = \"old-1\""],
    );
}

#[test]
fn an_input_without_a_translation_is_asked_for_and_then_refused() {
    let hcl = "module \"shelf\" {\n  source = \"./shelf\"\n  size = [1, sha512(3)]\n}\n";
    let question = first(hcl, &json!({})).questions.pop_first().expect("a question");
    assert!(question.contains("sha512(3)") && !question.contains('['), "{question}");
    let answered = |answer| {
        let corrections =
            Corrections { answers: [(question.clone(), answer)].into(), ..Corrections::default() };
        draft(hcl, &json!({}), &corrections).expect("a draft")
    };
    assert_has(&answered(ConsoleAnswer::Value(json!(8))), &["size = new Listing { 1; 8 }"]);
    let refused = answered(ConsoleAnswer::Secret);
    assert!(
        refused.refusals[0].starts_with("main.tf:3: cannot translate `size` of `module.shelf`"),
        "{:?}",
        refused.refusals
    );
    assert_has(&refused, &["size = throw("]);
}

#[test]
fn a_cycle_through_a_module_is_broken_at_its_input() {
    let hcl = "module \"shelf\" {\n  source = \"./shelf\"\n  size = x_box.a.id\n}\nresource \"x_box\" \"a\" { name = module.shelf.id }\n";
    let draft = first(hcl, &json!({"a": [{"attributes": {}}]}));
    assert_has(&draft, &["name = shelf.res.id"]);
    assert!(draft.questions.len() == 1 && !draft.text.contains("dependsOn"), "{}", draft.text);
}

#[test]
fn a_modules_output_is_secret_in_an_argument_that_the_state_marks_as_sensitive() {
    let hcl = "module \"shelf\" { source = \"./shelf\" }\nresource \"x_box\" \"a\" {\n  script = module.shelf.id\n  name = module.shelf.id\n}\n";
    let marks = json!([[{"type": "get_attr", "value": "script"}]]);
    let draft = first(hcl, &json!({"a": [{"attributes": {}, "sensitive_attributes": marks}]}));
    assert_has(&draft, &["script = shelf.res.id.opaque\n", "name = shelf.res.id\n"]);
}

#[test]
fn an_object_that_the_configuration_lacks_stops_the_import() {
    let boxes = json!({"a": [{"index_key": 0, "attributes": {}}], "b": [{"attributes": {}}]});
    let problems =
        draft("resource \"x_box\" \"a\" {}\n", &boxes, &Corrections::default()).err().expect("an error");
    assert_eq!(
        problems,
        ["x_box.a[0]", "x_box.b"]
            .map(|address| format!("`{address}` is in the state, but not in the configuration"))
    );
}

/// A state with the box `a`, and a box `b` with a password.
fn with_password(password: &str) -> Json {
    json!({"a": [{"attributes": {"id": "box-123456"}}], "b": [{"attributes": {"name": "shop", "password": password}}]})
}

#[test]
fn text_beside_a_reference_in_a_secret_is_written_only_if_it_is_an_address() {
    let translated = |expression: &str| {
        let hcl = format!(
            "variable \"plain\" {{ default = \"hunter2\" }}\nlocals {{ line = \"pin=hunter2 id=${{x_box.a.id}}\" }}\n\
             resource \"x_box\" \"a\" {{}}\nresource \"x_box\" \"b\" {{\n  password = {expression}\n}}\n"
        );
        first(&hcl, &with_password("unrelated"))
    };
    for expression in [
        r#""pin=hunter2 id=${x_box.a.id}""#,
        r#""pin=${var.plain} id=${x_box.a.id}""#,
        r#""db://app:hunter2@${x_box.a.id}/shop""#,
        r#"format("hunter2-%s", x_box.a.id)"#,
        r#"join(",", ["hunter2", x_box.a.id])"#,
        r#"replace(x_box.a.id, "box", "hunter2")"#,
        r#"jsonencode({ pin = "hunter2", id = x_box.a.id })"#,
        "base64encode(local.line)",
    ] {
        let draft = translated(expression);
        assert!(!draft.text.contains("hunter2"), "{}", draft.text);
        assert_has(&draft, &["password = formae.value(\"\")", "dependsOn { xBoxA }"]);
        assert!(
            draft.warnings.iter().any(|warning| warning.message.contains("may not follow")),
            "{expression}: {:?}",
            draft.warnings
        );
    }
    for expression in
        [r#""db://app:${x_box.a.id}@db/shop""#, r#"jsonencode({ user = "app", pin = x_box.a.id })"#]
    {
        assert_has(&translated(expression), &["app", "xBoxA.res.id"]);
    }
}

#[test]
fn a_variable_or_a_local_that_holds_a_secret_is_not_written_for_its_other_uses() {
    for (holder, name) in [
        ("variable \"db\" { default = { name = \"shop\", pin = \"hunter2\" } }", "var.db"),
        ("locals { db = { name = \"shop\", pin = \"hunter2\" } }", "local.db"),
        ("locals { db = { name = \"shop\", pin = \"pin=hunter2 id=${x_box.a.id}\" } }", "local.db"),
    ] {
        let hcl = format!(
            "{holder}\nresource \"x_box\" \"a\" {{}}\nresource \"x_box\" \"b\" {{\n  name = {name}.name\n  password = {name}.pin\n}}\n"
        );
        let stored = if holder.contains("id=") { "pin=hunter2 id=box-123456" } else { "hunter2" };
        let draft = first(&hcl, &with_password(stored));
        assert!(!draft.text.contains("hunter2"), "{}", draft.text);
        assert_has(&draft, &["name = \"shop\""]);
    }
}

#[test]
fn a_sensitive_input_is_a_secret_variable_or_is_refused() {
    let translated = |expression: &str| {
        let hcl = format!(
            "variable \"pin\" {{\n  sensitive = true\n  default = \"hunter1\"\n}}\nlocals {{ pin = \"hunter2\" }}\n\
             module \"shelf\" {{\n  source = \"./shelf\"\n  key = {expression}\n}}\n"
        );
        let draft = first(&hcl, &json!({}));
        assert!(!draft.text.contains("hunter"), "{}", draft.text);
        draft
    };
    assert_has(&translated("var.pin"), &["key = properties.pin"]);
    assert_has(&translated("local.pin"), &["key = properties.shelf_key"]);
    assert_has(&translated(r#""hunter3-${var.pin}""#), &["key = throw("]);
}

#[test]
fn a_value_from_the_state_rejects_other_variables_and_new_instances() {
    let hcl = r#"
        variable "names" { default = ["a"] }
        resource "x_box" "a" {
          count  = length(var.names)
          name   = var.names[count.index]
          script = sha512(var.names[count.index])
        }"#;
    let draft = first(hcl, &json!({"a": [{"index_key": 0, "attributes": {"name": "a", "script": "A"}}]}));
    assert_has(
        &draft,
        &[
            "when (properties.names != new Listing { \"a\" }) {\nthrow(",
            "when (!List(0).contains(index)) {\nscript = throw(",
        ],
    );
}

#[test]
fn a_value_made_from_all_instances_rejects_another_number_of_them() {
    let hcl = r#"
        variable "number" { default = 1 }
        resource "x_box" "a" { count = var.number }
        resource "x_box" "list" { script = sha512(join(",", x_box.a[*].id)) }"#;
    let boxes = json!({
        "a": [{"index_key": 0, "attributes": {"id": "box-123456"}}],
        "list": [{"attributes": {"script": "Box-123456"}}],
    });
    assert_has(&first(hcl, &boxes), &["when (properties.number != 1) {\nthrow("]);
}

#[test]
fn a_loop_over_a_resource_waits_for_it() {
    let hcl =
        "resource \"x_box\" \"a\" { count = 1 }\nresource \"x_box\" \"b\" { count = length(x_box.a) }\n";
    let one = json!([{"index_key": 0, "attributes": {}}]);
    assert_has(&first(hcl, &json!({"a": one, "b": one})), &["dependsOn { xBoxA }"]);
}

#[test]
fn a_move_that_is_not_applied_stops_the_import() {
    let hcl = "resource \"x_box\" \"a\" { for_each = { new = 1 } }\nmoved {\n  from = x_box.a[\"old\"]\n  to = x_box.a[\"new\"]\n}\n";
    let with = |key: &str| {
        draft(hcl, &json!({"a": [{"index_key": key, "attributes": {}}]}), &Corrections::default())
    };
    assert_eq!(
        with("old").err().expect("an error"),
        [r#"main.tf:2: this `moved` block has not been applied to `x_box.a["old"]`"#]
    );
    assert!(with("new").is_ok());
}

#[test]
fn a_value_that_the_provider_stores_in_its_own_form_keeps_its_translation() {
    let hcl = "variable \"tag\" { default = \"A\" }\nresource \"x_box\" \"a\" { name = var.tag }\n";
    let boxes = json!({"a": [{"attributes": {"name": "a"}}]});
    let mut corrections = Corrections::default();
    first(hcl, &boxes)
        .learn_from_values(&[("x_box.a".to_owned(), json!({"name": "A"}))].into(), &mut corrections);
    assert!(corrections.has_doubts());
    assert!(!corrections.learn_from_plan(|_, key| key == "script"));
    assert_has(&draft(hcl, &boxes, &corrections).expect("a draft"), &["\nname = properties.tag"]);
}

#[test]
fn a_frozen_value_pins_exactly_the_variables_that_can_reach_it() {
    for expression in ["var.used", "module.shelf.id", "x_box.a.name", "local.indirect"] {
        let hcl = format!(
            r#"
            variable "used" {{ default = "a" }}
            variable "other" {{ default = "b" }}
            locals {{ indirect = module.shelf.id }}
            module "shelf" {{
              source = "./shelf"
              size   = x_box.a.name
              note   = var.other
            }}
            resource "x_box" "a" {{
              name   = var.used
              script = var.other
            }}
            resource "x_box" "b" {{ name = sha512({expression}) }}"#
        );
        let draft = first(&hcl, &with_password(""));
        assert_has(&draft, &["when (properties.used != \"a\")"]);
        assert!(!draft.text.contains("`other` has changed"), "{}", draft.text);
    }
}

#[test]
fn a_frozen_value_pins_the_workspace_and_a_variable_that_nothing_else_uses() {
    let hcl = "variable \"n\" { default = 1 }\nresource \"x_box\" \"a\" { name = uuidv5(var.n, terraform.workspace) }\n";
    let draft = first(hcl, &json!({"a": [{"attributes": {"name": "A"}}]}));
    assert_has(&draft, &["when (properties.n != 1)", "when (properties.workspace != \"default\")"]);
}

#[test]
fn a_providers_address_is_not_dropped_with_its_secret() {
    for (setting, expected) in [
        ("login {\nname = \"db.example\"\npassword = \"hunter2\"\n}", "name = \"db.example\""),
        ("password = \"db://app:hunter2@db.example\"", "password = properties.provider_x_password"),
        ("login { password = \"db://app:hunter2@db.example\" }", "login = throw("),
        ("login {\nkey_name = \"a\"\nkey_secret = \"hunter2\"\n}", "keyName = \"a\""),
        (
            "login {\nkey_name = \"a\"\nkey_secret = \"hunter2\"\n}",
            "keySecret = properties.provider_x_key_secret",
        ),
    ] {
        let hcl = format!("provider \"x\" {{\n{setting}\n}}\nresource \"x_box\" \"a\" {{}}\n");
        let draft = first(&hcl, &json!({"a": [{"attributes": {}}]}));
        assert_has(&draft, &[expected]);
        assert!(!draft.text.contains("hunter2"), "{}", draft.text);
    }
}

#[test]
fn a_secret_variable_reaches_all_of_its_arguments_or_none() {
    let hcl = r#"
        variable "pin" {
          sensitive = true
          default   = "hunter1"
        }
        resource "x_box" "b" {
          name     = sha512(var.pin)
          password = var.pin
        }
        resource "x_box" "a" {}"#;
    let boxes = with_password("hunter1");
    let mut corrections = Corrections::default();
    assert!(first(hcl, &boxes).learn_from_values(&BTreeMap::new(), &mut corrections));
    let draft = draft(hcl, &boxes, &corrections).expect("a draft");
    assert!(!draft.text.contains("properties.pin"), "{}", draft.text);
}
