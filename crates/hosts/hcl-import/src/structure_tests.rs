//! Translations of data sources, other states, paths, files and comments, for a made-up provider.

use super::*;
use formwork_plugin_terraform::schema::{Attribute, AttributeKind, Type};
use serde_json::json;

/// A root module, and its surroundings.
#[derive(Default)]
struct Root<'r> {
    files: &'r [(&'r str, &'r str)],
    /// The blocks in the state, each with its address and the attributes of its only instance.
    objects: &'r [(&'r str, Json)],
    stacks: &'r [(&'r str, Json)],
    taken_files: &'r [&'r str],
}

fn class(module: &str) -> Class {
    let of = |kind: Type| Attribute { optional: true, ..Attribute::new(AttributeKind::Plain(kind)) };
    let attributes = [
        ("id", Attribute { optional: false, computed: true, ..of(Type::String) }),
        ("name", of(Type::String)),
        ("names", of(Type::List(Type::String.into()))),
        ("password", Attribute { sensitive: true, ..of(Type::String) }),
    ];
    let attributes = attributes.map(|(name, attribute)| (name.to_owned(), attribute)).into();
    let block = Block { attributes, ..Block::default() };
    Class { import: format!("@tfx/{module}.pkl"), name: "Box".to_owned(), block }
}

impl Root<'_> {
    fn draft(&self) -> Draft {
        let files = self.files.iter().map(|(name, text)| ((*name).to_owned(), (*text).to_owned())).collect();
        let configuration = Configuration::parse(&files).expect("HCL");
        let resource = |(address, attributes): &(&str, Json)| {
            let mode = if address.starts_with("data.") { "data" } else { "managed" };
            let (kind, name) = address.trim_start_matches("data.").split_once('.').expect("an address");
            json!({"mode": mode, "type": kind, "name": name, "provider": "provider.x", "instances": [{"attributes": attributes}]})
        };
        let resources: Vec<Json> = self.objects.iter().map(resource).collect();
        let target = Target {
            label: "s-x".to_owned(),
            plugin: "tfx".to_owned(),
            block: Block::default(),
            settings: json!({"workingDirectory": "/checkout/tf"}).as_object().cloned(),
        };
        let stack = |(label, outputs): &(&str, Json)| {
            ((*label).to_owned(), outputs.as_object().cloned().expect("outputs"))
        };
        let source = Source {
            configuration: &configuration,
            state: &StateFile::parse(&json!({"version": 4, "resources": resources}).to_string())
                .expect("a state"),
            excluded: &[],
            stack: "s",
            variables: &assigned_values(&configuration, &|_| None, &[]).expect("values"),
            classes: &[("x_box".to_owned(), class("box")), ("data.x_box".to_owned(), class("found"))].into(),
            targets: &[("x".to_owned(), target)].into(),
            modules: &BTreeMap::new(),
            directory: "/checkout/tf",
            relative_directory: "../tf",
            workspace: "staging",
            stacks: &self.stacks.iter().map(stack).collect(),
            taken_files: &self.taken_files.iter().map(|name| (*name).to_owned()).collect(),
        };
        translate(&source, &Corrections::default()).expect("a draft")
    }
}

/// Translates a `main.tf` whose state has the box `a`.
fn with_box(hcl: &str) -> Draft {
    Root { files: &[("main.tf", hcl)], objects: &[("x_box.a", json!({"name": "old"}))], ..Root::default() }
        .draft()
}

#[track_caller]
fn assert_has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "no `{part}` in:\n{text}");
    }
}

fn causes(draft: &Draft) -> Vec<(usize, Cause)> {
    draft.warnings.iter().map(|warning| (warning.line, warning.cause)).collect()
}

#[test]
fn a_data_source_is_declared_even_if_nothing_uses_it() {
    let draft = with_box(
        "data \"x_box\" \"used\" {}\ndata \"x_box\" \"idle\" { count = 2 }\nresource \"x_box\" \"a\" { name = data.x_box.used.id }\n",
    );
    assert_has(&draft.text, &["name = dataXBoxUsed.res.id", "\ndataXBoxUsed\n...dataXBoxIdle\n"]);
    assert!(!draft.has_lookups() && draft.warnings.is_empty(), "{}", draft.text);
}

#[test]
fn a_data_source_that_feeds_a_loop_is_looked_up_with_those_that_it_uses() {
    let draft = with_box(
        r#"data "x_box" "first" {}
        data "x_box" "second" { name = data.x_box.first.id }
        resource "x_box" "a" {}
        resource "x_box" "b" {
          for_each = toset(data.x_box.second.names)
          name     = each.value
        }"#,
    );
    assert_has(&draft.text, &["lookup.data(x, dataXBoxSecond)", "name = xBoxFirst.id", "xBoxSecond.names"]);
    assert!(draft.warnings.is_empty() && !draft.text.contains("dependsOn"), "{}", draft.text);
}

#[test]
fn a_data_source_is_not_looked_up_if_it_needs_a_resource_or_that_would_not_help() {
    let draft = with_box(
        r#"data "x_box" "late" { name = x_box.a.id }
        data "x_box" "early" {}
        resource "x_box" "a" { name = uuidv5("dns", data.x_box.early.id) }
        resource "x_box" "b" { for_each = toset(data.x_box.late.names) }"#,
    );
    assert!(!draft.has_lookups(), "{}", draft.text);
    assert_eq!(draft.warnings.iter().map(|warning| warning.line).collect::<Vec<_>>(), [3, 4]);
    assert_has(&draft.text, &["dependsOn { dataXBoxEarly }"]);
}

#[test]
fn a_data_source_that_cannot_be_declared_has_a_warning_and_so_has_each_use() {
    for block in [r#"data "x_box" "d" { password = "hunter2" }"#, r#"data "x_box" "d" { removed = 1 }"#] {
        let draft = with_box(&format!("{block}\nresource \"x_box\" \"a\" {{ name = data.x_box.d.id }}\n"));
        assert_eq!(causes(&draft), [(1, Cause::DataSource), (2, Cause::DataSource)]);
        assert!(draft.refusals.is_empty() && !draft.text.contains("hunter2"), "{}", draft.text);
    }
}

fn reading_network(stacks: &[(&str, Json)]) -> Draft {
    let hcl = r#"data "terraform_remote_state" "net" { backend = "local" }
        resource "x_box" "a" { name = data.terraform_remote_state.net.outputs.vpc }"#;
    let outputs =
        json!({"value": {"vpc": "vpc-0a1b2c3d", "region": "west", "db_password": "hunter2"}, "type": []});
    let objects = [("x_box.a", json!({})), ("data.terraform_remote_state.net", json!({"outputs": outputs}))];
    Root { files: &[("main.tf", hcl)], objects: &objects, stacks, ..Root::default() }.draft()
}

#[test]
fn another_state_is_the_one_stack_that_has_its_outputs() {
    let same = json!({"vpc": "vpc-0a1b2c3d", "region": "west"});
    let found =
        reading_network(&[("dev", json!({"vpc": "vpc-4e5f6a7b", "region": "west"})), ("prod", same.clone())]);
    assert_has(&found.text, &["local net = lookup.stack(\"prod\").outputs", "name = net.vpc"]);
    assert_eq!(causes(&found), []);

    let hidden = reading_network(&[("prod", json!({"vpc": null, "region": "west"}))]);
    assert!(!hidden.text.contains("vpc-0a1b2c3d") && !hidden.has_lookups(), "{}", hidden.text);

    let unrelated = [("other", json!({"region": "west"}))];
    for stacks in [&[][..], &unrelated, &[("one", same.clone()), ("other", same)]] {
        let draft = reading_network(stacks);
        assert_has(&draft.text, &["net_vpc: String\n", "name = properties.net_vpc"]);
        assert_eq!(causes(&draft), [(1, Cause::RemoteState)]);
        assert!(!draft.text.contains("hunter2"), "{}", draft.text);
    }
}

#[test]
fn an_unused_output_is_not_written_and_a_stack_with_common_values_is_in_doubt() {
    let hcl = r#"data "terraform_remote_state" "net" {}
        locals { net = data.terraform_remote_state.net.outputs }
        resource "x_box" "a" { name = local.net.range }"#;
    let outputs = json!({"value": {"range": "10.0.0.0/16", "admin": "hunter2"}, "type": []});
    let objects = [("x_box.a", json!({})), ("data.terraform_remote_state.net", json!({"outputs": outputs}))];
    let root = Root { files: &[("main.tf", hcl)], objects: &objects, ..Root::default() };
    let alone = root.draft();
    assert!(alone.text.contains("net_range") && !alone.text.contains("net_admin"), "{}", alone.text);

    for (label, warnings) in [("net", 0), ("dev", 1)] {
        let stacks = [(label, outputs["value"].clone())];
        let draft = Root { stacks: &stacks, ..root }.draft();
        assert!(draft.has_lookups() && draft.warnings.len() == warnings, "{:?}", draft.warnings);
    }
}

#[test]
fn an_output_of_a_state_that_no_stack_has_is_not_written() {
    for expression in ["local.pin", "\"${local.pin} ${timestamp()}\""] {
        let hcl = format!(
            "data \"terraform_remote_state\" \"db\" {{}}\n\
             locals {{ pin = data.terraform_remote_state.db.outputs.pin }}\n\
             resource \"x_box\" \"a\" {{ name = {expression} }}\n"
        );
        let outputs = json!({"value": {"pin": "hunter2"}, "type": []});
        let objects = [
            ("x_box.a", json!({"name": "hunter2 today"})),
            ("data.terraform_remote_state.db", json!({"outputs": outputs})),
        ];
        let draft = Root { files: &[("main.tf", &hcl)], objects: &objects, ..Root::default() }.draft();
        assert!(!draft.text.contains("hunter2"), "{}", draft.text);
    }
}

#[test]
fn an_output_that_differs_from_the_states_is_a_correction() {
    let mut draft = with_box("resource \"x_box\" \"a\" {}\n");
    draft.outputs.insert("zones".to_owned(), json!(["a", "b"]));
    let differs = |value: Json| {
        draft.learn_from_outputs(&[("zones".to_owned(), value)].into(), &mut Corrections::default())
    };
    assert_eq!([json!(["a", null]), json!(["b", "a"]), json!(["a"])].map(differs), [false, true, true]);
}

#[test]
fn only_the_public_outputs_of_a_workspace_are_written() {
    let hcl = r#"data "tfe_outputs" "net" {}
        resource "x_box" "a" { name = data.tfe_outputs.net.values.vpc }
        resource "x_box" "b" { name = data.tfe_outputs.net.values.pin }"#;
    let workspace = json!({
        "values": {"value": {"vpc": "vpc-0a1b2c3d", "pin": "hunter2"}, "type": []},
        "nonsensitive_values": {"value": {"vpc": "vpc-0a1b2c3d"}, "type": []},
    });
    let objects = [
        ("x_box.a", json!({})),
        ("x_box.b", json!({"name": "hunter2"})),
        ("data.tfe_outputs.net", workspace),
    ];
    let draft = Root { files: &[("main.tf", hcl)], objects: &objects, ..Root::default() }.draft();
    assert_has(&draft.text, &["name = properties.net_vpc"]);
    assert!(!draft.text.contains("hunter2"), "{}", draft.text);
    assert_eq!(causes(&draft), [(1, Cause::RemoteState), (3, Cause::Secret)]);
}

#[test]
fn a_reference_may_begin_with_resource() {
    let draft = with_box("resource \"x_box\" \"a\" {}\noutput \"id\" { value = resource.x_box.a.id }\n");
    assert_has(&draft.text, &["id = xBoxA.res.id"]);
}

#[test]
fn the_workspace_is_a_variable_and_no_path_is_absolute() {
    let draft = with_box(
        r#"variable "workspace" { default = "taken" }
        resource "x_box" "a" {
          names = [terraform.workspace, var.workspace, path.cwd, abspath("src"), basename(abspath(path.root))]
        }"#,
    );
    assert_has(
        &draft.text,
        &[
            "workspace_2: String = \"staging\"",
            "paths.inCheckout(read(\"PklProject\"), \"../tf\")",
            "workingDirectory = sourceDirectory",
            "paths.resolve(sourceDirectory, \"src\")",
            "\"tf\"",
        ],
    );
    assert!(draft.warnings.is_empty() && !draft.text.contains("/checkout"), "{}", draft.text);
}

#[test]
fn files_that_use_each_other_reach_each_other_through_the_forma() {
    let draft = Root {
        files: &[
            ("main.tf", "resource \"x_box\" \"a\" { name = x_box.b.id }\nlocals { size = \"big\" }\n"),
            ("web app.tf", "resource \"x_box\" \"b\" { names = [local.size, var.zone] }\n"),
            ("outputs.tf", "output \"id\" { value = x_box.b.id }\n"),
            ("variables.tf", "variable \"zone\" { default = \"a\" }\n"),
            ("versions.tf", "terraform {}\n"),
        ],
        objects: &[("x_box.a", json!({})), ("x_box.b", json!({}))],
        taken_files: &["Outputs.pkl"],
        ..Root::default()
    }
    .draft();
    let names: Vec<&str> = draft.parts.iter().map(|part| part.name.as_str()).collect();
    assert_eq!(names, ["outputs-2.pkl", "variables.pkl", "web-app.pkl"]);
    assert_has(
        &draft.text,
        &[
            "properties: variables.Settings",
            "hidden webApp = (import(\"web-app.pkl\")) { main = module }",
            "hidden size = \"big\"",
            "name = webApp.xBoxB.res.id",
            "...webApp.resources",
            "...outputs2.outputs",
        ],
    );
    assert_has(&draft.parts[0].text, &["local webApp = main.webApp", "id = webApp.xBoxB.res.id"]);
    assert_has(&draft.parts[2].text, &["\nxBoxB = new", "main.size", "hidden properties = main.properties"]);
}

#[test]
fn comments_are_carried_over_unless_they_have_a_secret() {
    let draft = with_box(
        r#"# Of the variable
        variable "zone" { default = "a" }
        locals {
          # Of the local
          zone = var.zone
        }
        /* Of the
         * resource */
        resource "x_box" "a" {
          name = local.zone // Beside an argument
          names = [
            "a", # Inside a list
          ]
          # The password is hunter2-hunter2
          password = "hunter2-hunter2"
          # At the end
        }
        output "id" {
          description = "Of the output"
          value       = x_box.a.id
        }
        # After the last block"#,
    );
    let comments = [
        "Of the variable",
        "Of the local",
        "resource",
        "Beside an argument",
        "Inside a list",
        "At the end",
        "Of the output",
        "After the last block",
    ];
    for comment in comments {
        assert_has(&draft.text, &[&format!("// {comment}\n")]);
    }
    assert!(!draft.text.contains("hunter2"), "{}", draft.text);
}

#[test]
fn everything_that_stops_following_its_inputs_has_a_warning() {
    let draft = with_box(
        r#"variable "pin" { sensitive = true }
        variable "guard" { default = true }
        resource "terraform_data" "step" {}
        resource "x_box" "a" {
          password   = var.pin
          depends_on = [terraform_data.step]
          provisioner "local-exec" {}
          lifecycle {
            prevent_destroy      = var.guard
            replace_triggered_by = [terraform_data.step]
          }
        }"#,
    );
    assert_eq!(
        causes(&draft),
        [
            (3, Cause::NotImported),
            (5, Cause::Secret),
            (6, Cause::NotImported),
            (7, Cause::Provisioner),
            (9, Cause::Lifecycle),
            (10, Cause::Lifecycle),
        ]
    );
}
