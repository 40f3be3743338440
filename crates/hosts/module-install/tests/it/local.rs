//! Local modules, and the store.

use crate::{call, calls, directory, of_project, variables, write};
use formwork_module_install::{Bundle, Fetcher, Store};
use std::fs;
use std::os::unix::fs::symlink;

#[tokio::test]
async fn a_module_takes_along_the_directories_that_it_calls_and_no_other() {
    let requires =
        |version: &str| format!("terraform {{\n required_providers {{\n random = \"{version}\"\n }}\n}}\n");
    let app = call("shared", "../shared") + &requires(">= 3");
    let shared = call("inner", "./inner") + &requires("< 4");
    let files = [
        ("modules/app/main.tf", app.as_str()),
        ("modules/app/terraform.tfstate", "secret"),
        ("modules/app/terraform.tfstate.1700000000.backup", "secret"),
        ("modules/app/.terraform/large", ""),
        ("modules/shared/main.tf", shared.as_str()),
        ("modules/shared/inner/main.tf", "resource \"tls_private_key\" \"a\" {}"),
        ("modules/unrelated/main.tf", ""),
    ];
    let project = directory(&files);
    let clone = directory(&files);
    let bundle = of_project(project.path(), "./modules/app").await.expect("read");
    let names: Vec<&String> = bundle.files.files.keys().collect();
    assert_eq!(names, ["main/app/main.tf", "main/shared/inner/main.tf", "main/shared/main.tf"]);
    assert_eq!(calls(&bundle), [("shared", "main/shared"), ("shared.inner", "main/shared/inner")]);
    assert_eq!(bundle.local.as_ref().expect("local").directories, ["./modules/app", "./modules/shared"]);
    let constraints = serde_json::json!({ "hashicorp/random": ["< 4", ">= 3"], "hashicorp/tls": [] });
    assert_eq!(serde_json::json!(bundle.constraints), constraints);

    write(clone.path(), &[("modules/app/main.tf~", "an editor's backup")]);
    assert_eq!(of_project(clone.path(), "./modules/app").await.expect("read").checksum(), bundle.checksum());
    write(clone.path(), &[("modules/shared/policy.json", "{}")]);
    assert_ne!(of_project(clone.path(), "./modules/app").await.expect("read").checksum(), bundle.checksum());
}

#[tokio::test]
async fn links_are_copied_and_loops_end() {
    let project = directory(&[("common.tf", "variable \"linked\" {}"), ("app/main.tf", "")]);
    for (target, name) in [("../common.tf", "common.tf"), (".", "again"), ("missing", "dangling")] {
        symlink(target, project.path().join("app").join(name)).expect("linked");
    }
    let bundle = of_project(project.path(), "./app").await.expect("read");
    assert_eq!((variables(&bundle), bundle.files.files.len()), (vec!["linked"], 2));
}

#[tokio::test]
async fn a_module_that_cannot_run_is_refused() {
    for (text, expected) in [
        (call("again", "./"), "it calls itself"),
        (call("gone", "./gone"), "`./gone` has no `.tf` files"),
        (call("up", "../"), "the project is inside it"),
        (call("fixed", "/opt/module"), "is an absolute path"),
        ("provider \"aws\" { region = \"a\" }".to_owned(), "configures the provider `aws` itself"),
        ("variable {".to_owned(), "`main.tf`, line 1"),
    ] {
        let project = directory(&[("app/main.tf", &text)]);
        let error = of_project(project.path(), "./app").await.expect_err(&text).to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[tokio::test]
async fn a_damaged_copy_is_noticed_and_repaired() {
    let project = directory(&[("app/main.tf", "variable \"a\" {}")]);
    let bundle = of_project(project.path(), "./app").await.expect("read");
    let checksum = bundle.checksum();
    let path = project.path().join("store");
    let store = Store::new(path.clone(), "class.pkl");
    assert!(store.install(&bundle).expect("installed") && !store.install(&bundle).expect("installed"));
    write(&path.join(&checksum), &[("files/main/main.tf", "")]);
    assert!(store.intact(&checksum).is_none());
    assert!(store.install(&bundle).expect("repaired"));
    assert_eq!(variables(&store.intact(&checksum).expect("intact")), ["a"]);
    assert_eq!(store.list(), [(checksum.clone(), bundle.manifest.clone())]);
    store.uninstall(&checksum).expect("removed");
    assert_eq!(fs::read_dir(path).expect("listed").count(), 0);
}

#[tokio::test]
async fn an_empty_provider_block_gets_its_callers_configuration_or_is_refused() {
    let blocks = "provider \"aws\" {}\nprovider \"aws\" { alias = \"east\" }\n";
    let calling =
        |passed: &str| format!("module \"a\" {{\n source = \"./a\"\n providers = {{ {passed} }}\n}}\n");
    let project =
        directory(&[("app/a/main.tf", blocks), ("app/main.tf", &calling("aws = aws, aws.east = aws"))]);
    let own = of_project(project.path(), "./app/a").await.expect("read").manifest.providers;
    assert!(own[0].has_placeholder && own[0].aliases == ["east"], "{own:?}");
    let inherited = of_project(project.path(), "./app").await.expect("read").manifest.providers;
    assert!(!inherited[0].has_placeholder && inherited[0].aliases.is_empty(), "{inherited:?}");
    for text in [calling("aws = aws"), calling("aws = aws, aws.east = aws") + &call("b", "./a")] {
        write(project.path(), &[("app/main.tf", &text)]);
        let error = of_project(project.path(), "./app").await.expect_err(&text).to_string();
        assert_eq!(error, "the module `./a` configures the provider `aws` itself");
    }
}

#[tokio::test]
async fn prevent_destroy_is_found_at_any_depth_and_in_both_syntaxes() {
    let resource = |name: &str, value: bool| {
        format!(
            "resource \"terraform_data\" \"{name}\" {{\n  lifecycle {{ prevent_destroy = {value} }}\n}}\n"
        )
    };
    let main = resource("on", true) + &resource("off", false) + &call("db", "./db");
    let json =
        r#"{"resource": {"terraform_data": {"a": {"lifecycle": {"prevent_destroy": true}}, "b": {}}}}"#;
    let project = directory(&[("app/main.tf", main.as_str()), ("app/db/main.tf.json", json)]);
    let bundle = of_project(project.path(), "./app").await.expect("read");
    assert_eq!(bundle.manifest.protected, ["terraform_data.on", "module.db.terraform_data.a"]);
}

#[tokio::test]
async fn each_spelling_of_a_providers_address_is_kept() {
    let inner = "terraform {\n required_providers {\n random = { source = \"registry.terraform.io/hashicorp/random\" }\n }\n}\n";
    let main = call("a", "./inner") + &call("b", "./inner") + "resource \"random_id\" \"a\" {}";
    let project = directory(&[("app/main.tf", &main), ("app/inner/main.tf", inner)]);
    let providers = of_project(project.path(), "./app").await.expect("read").manifest.providers;
    assert_eq!((providers.len(), providers[0].source.as_str()), (1, "hashicorp/random"));
    assert_eq!(providers[0].other_sources, ["registry.terraform.io/hashicorp/random"]);
}

#[tokio::test]
async fn the_inputs_of_a_call_decide_the_sources_inside_it() {
    let main = "locals { to = \"./choice\" }\nmodule \"a\" { source = local.to }\n\
                module \"b\" {\n source = local.to\n size = \"large\"\n}\n";
    let choice = call("sized", "../../${var.size}") + "variable \"size\" { default = \"small\" }";
    let project = directory(&[
        ("modules/app/main.tf", main),
        ("modules/app/choice/main.tf", &choice),
        ("modules/small/main.tf", ""),
        ("modules/large/main.tf", ""),
    ]);
    let bundle = of_project(project.path(), "./modules/app").await.expect("read");
    assert_eq!(calls(&bundle)[2..], [("a.sized", "main/small"), ("b.sized", "main/large")]);
    assert_eq!(bundle.manifest.calls[3].source, "../../large");
}

#[tokio::test]
async fn each_program_has_a_manifest_of_the_files_that_it_reads() {
    let twin =
        call("old", "./old") + "variable \"b\" {}\noutput \"both\" {\n value = 1\n sensitive = true\n}";
    let project = directory(&[
        ("app/main.tofu", "variable \"a\" {}\noutput \"both\" { value = 1 }\noutput \"more\" { value = 2 }"),
        ("app/main.tf", &twin),
        ("app/old/main.tf", "resource \"random_id\" \"a\" {}"),
    ]);
    let bundle = of_project(project.path(), "./app").await.expect("read");
    assert_eq!((bundle.manifest.outputs.len(), calls(&bundle).len()), (2, 0));
    let other = &serde_json::json!(bundle.manifest)["terraform"]["usable"];
    assert_eq!(other["outputs"], serde_json::json!([{ "name": "both", "sensitive": true }]));
    assert_eq!(other["calls"][0]["directory"], "main/old");
    assert!(bundle.constraints.contains_key("hashicorp/random"));
    assert_eq!(variables(&bundle), ["a", "b"]);
    assert!(bundle.outputs[0].sensitive && bundle.variables.iter().all(|variable| !variable.is_required));

    fs::remove_file(project.path().join("app/main.tf")).expect("removed");
    let manifest = of_project(project.path(), "./app").await.expect("read").manifest;
    assert_eq!(serde_json::json!(manifest)["terraform"]["unusable"], "`./app` has no `.tf` files");
}

#[tokio::test]
async fn a_call_may_go_further_up_than_it_needs_to() {
    let main = call("other", "../../modules/other");
    let project =
        directory(&[("modules/app/main.tf", &main), ("modules/other/main.tf", ""), ("notes.txt", "")]);
    let bundle = of_project(project.path(), "./modules/app").await.expect("read");
    assert_eq!((calls(&bundle), bundle.files.files.len()), (vec![("other", "main/modules/other")], 2));
}

#[tokio::test]
async fn a_link_out_of_the_repository_is_followed_only_as_it_is_locked() {
    for (name, target, is_inside) in [
        ("app/link", "repo/shared/main.tf", true),
        ("app/link", "repo/shared", true),
        ("called", "repo/shared", true),
        ("app/link", "other/main.tf", false),
        ("app/link", "other", false),
        ("app/link", "repo/.git/config", false),
        ("called", "other", false),
        ("app", "other", false),
    ] {
        let machine =
            directory(&[("repo/.git/config", ""), ("repo/shared/main.tf", ""), ("other/main.tf", "")]);
        let project = machine.path().join("repo/project");
        match name {
            "app" => write(&project, &[("PklProject", "")]),
            "called" => write(&project, &[("app/main.tf", &call("a", "../called"))]),
            _ => write(&project, &[("app/main.tf", "")]),
        }
        symlink(machine.path().join(target), project.join(name)).expect("linked");
        let read = |locked: String| {
            let fetcher = Fetcher { locked: Some(locked), ..Fetcher::default() };
            fetcher.bundle_offline(&project, "./app", Bundle::default())
        };
        match read("an earlier checksum".to_owned()) {
            Ok(_) => assert!(is_inside, "{name} to {target}"),
            Err(error) => assert!(!is_inside && error.to_string().contains(target), "{error}"),
        }
        read(of_project(&project, "./app").await.expect("added").checksum()).expect("locked");
    }
}
