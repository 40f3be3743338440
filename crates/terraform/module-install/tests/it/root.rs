//! The packages of root modules.

use crate::{call, calls, directory, write};
use formwork_module_install::{Bundle, Fetcher, ModuleError, RootOptions, check_packed};
use formwork_plugin_terraform::module::packed;
use std::path::Path;

async fn bundle(root: &Path) -> Result<Bundle, ModuleError> {
    let options = RootOptions { directory: root.to_owned(), ..RootOptions::default() };
    Ok(Fetcher::default().bundle_root(root, ".", options).await?.0)
}

async fn files(root: &Path) -> Vec<String> {
    bundle(root).await.expect("a bundle").files.files.into_keys().collect()
}

#[tokio::test]
async fn a_package_has_the_modules_and_the_files_that_the_code_names() {
    let top = directory(&[
        ("prod/main.tf", &call("app", "../app")),
        ("prod/policy.tf", r#"locals { policy = file("../policies/${var.name}.json") }"#),
        ("prod/notes.txt", ""),
        ("app/main.tf", r#"locals { script = templatefile("${path.module}/init.sh", {}) }"#),
        ("app/init.sh", ""),
        ("policies/read.json", ""),
        ("dev/main.tf", ""),
    ]);
    assert_eq!(
        files(&top.path().join("prod")).await,
        [
            "main/app/init.sh",
            "main/app/main.tf",
            "main/policies/read.json",
            "main/prod/main.tf",
            "main/prod/policy.tf"
        ]
    );
}

#[tokio::test]
async fn a_whole_directory_comes_without_states_variable_files_and_the_project() {
    let top = directory(&[
        ("main.tf", r#"locals { all = fileset(path.module, "**") }"#),
        ("site/index.html", ""),
        ("pulled.json", r#"{"version": 4, "terraform_version": "1.9.0", "serial": 3}"#),
    ]);
    for name in [
        "env/prod.tfvars",
        "terraform.tfstate",
        ".env",
        ".ssh/key",
        "gha-creds-1.json",
        "main.pkl",
        "formwork.lock",
        ".formwork-schemas/a",
    ] {
        write(top.path(), &[(name, "")]);
    }
    assert_eq!(files(top.path()).await, ["main/main.tf", "main/site/index.html"]);
}

#[tokio::test]
async fn a_file_outside_the_repository_is_not_packaged() {
    let top = directory(&[
        ("repo/.git/HEAD", ""),
        ("repo/main.tf", r#"locals { key = file("../key") }"#),
        ("key", ""),
    ]);
    assert_eq!(files(&top.path().join("repo")).await, ["main/main.tf"]);
}

#[tokio::test]
async fn without_git_no_path_or_link_leads_out_of_the_project() {
    let top =
        directory(&[("own/main.tf", r#"locals { keys = [file("../key"), file("link")] }"#), ("key", "{}")]);
    let root = top.path().join("own");
    std::os::unix::fs::symlink("../key", root.join("link")).expect("linked");
    assert_eq!(files(&root).await, ["main/.formwork-left-out", "main/main.tf"]);

    std::os::unix::fs::symlink("../key", root.join("key.tf.json")).expect("linked");
    assert!(bundle(&root).await.expect_err("refused").to_string().contains("outside the repository"));
}

#[tokio::test]
async fn a_module_that_terraform_installed_serves_until_its_source_changes() {
    let list = r#"{"Modules": [{"Key": "net", "Source": "git::https://github.com/acme/net.git//vpc?ref=v1", "Dir": ".terraform/modules/net/vpc"}]}"#;
    let top = directory(&[
        ("main.tf", &call("net", "github.com/acme/net//vpc?ref=v1")),
        (".terraform/modules/modules.json", list),
        (".terraform/modules/net/vpc/main.tf", ""),
    ]);
    assert_eq!(calls(&bundle(top.path()).await.expect("a bundle")), [("net", "1/vpc")]);

    write(top.path(), &[("main.tf", &call("net", "github.com/acme/net//vpc?ref=v2"))]);
    assert!(bundle(top.path()).await.expect_err("v1 does not serve").to_string().contains("not downloaded"));
}

#[tokio::test]
async fn a_server_takes_a_root_that_configures_a_provider() {
    let top = directory(&[("main.tf", r#"provider "aws" { region = "eu-west-1" }"#)]);
    let root = bundle(top.path()).await.expect("a bundle");
    let document = packed::pack(&root.manifest, &root.files).to_string().into_bytes();
    assert_eq!(check_packed(&document, &root.checksum()).as_ref(), Ok(&document));
}

#[tokio::test]
async fn a_path_that_git_ignores_is_packaged_only_by_name() {
    let top = directory(&[
        ("main.tf", r#"locals { all = [fileset(path.module, "**"), file("ca.pem"), fileset("dist", "*")] }"#),
        (".gitignore", "*.pem\ndist/\n*.tfvars\n"),
        ("ca.pem", ""),
        ("key.pem", ""),
        ("prod.tfvars", ""),
        ("dist/app.js", ""),
    ]);
    let init = std::process::Command::new("git").arg("init").current_dir(top.path()).output();
    assert!(init.expect("git runs").status.success());
    let packaged = bundle(top.path()).await.expect("a bundle").files.files;
    let names = ["main/ca.pem", "main/dist/app.js", "main/key.pem"];
    assert_eq!(names.map(|name| packaged.contains_key(name)), [true, true, false]);
    assert_eq!(packaged["main/.formwork-left-out"].content, b"./key.pem");
}

#[tokio::test]
async fn a_listed_directory_that_lacks_likely_credentials_is_marked_incomplete() {
    let top = directory(&[
        ("main.tf", r#"locals { all = [fileset("site", "**"), "site/.env.example"] }"#),
        ("site/.env", ""),
        ("site/.env.example", ""),
    ]);
    let packaged = bundle(top.path()).await.expect("a bundle").files.files;
    assert!(packaged.contains_key("main/site/.env.example"));
    assert_eq!(packaged["main/.formwork-left-out"].content, b"./site/.env");
}

#[tokio::test]
async fn a_private_file_among_data_is_noted_as_missing_until_the_code_names_it() {
    for (expression, name) in [
        (r#"fileset(path.module, "floors/*")"#, "floors/first.plan"),
        (r#"fileexists("env/.env.${var.name}")"#, "env/.env.prod"),
        (r#"fileset("floors", "*")"#, "floors/first.plan"),
    ] {
        let top = directory(&[("main.tf", &format!("locals {{ a = {expression} }}")), (name, "")]);
        assert_eq!(files(top.path()).await, ["main/.formwork-left-out", "main/main.tf"]);
        write(top.path(), &[("named.tf", &format!("locals {{ b = \"{name}\" }}"))]);
        assert!(files(top.path()).await.contains(&format!("main/{name}")), "{name}");
    }
}
