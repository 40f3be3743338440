//! The files that the package of a local module leaves out.

use crate::{call, directory, of_project, write};
use formwork_module_install::ModuleError;
use std::path::Path;

async fn files(project: &Path) -> Vec<String> {
    of_project(project, "./app").await.expect("a bundle").files.below("main").files.into_keys().collect()
}

#[tokio::test]
async fn private_files_are_named_and_do_not_change_the_checksum() {
    let project = directory(&[
        ("app/main.tf", r#"locals { ca = file("${path.module}/ca.pem") }"#),
        ("app/ca.pem", "# Issuer\n-----BEGIN CERTIFICATE-----"),
        ("app/.env.example", ""),
        ("app/credentials/cache.key.js", ""),
    ]);
    let before = of_project(project.path(), "./app").await.expect("a bundle");
    assert_eq!(before.files.files.len(), 4);
    let app = project.path().join("app");
    write(
        &app,
        &[
            (".env", ""),
            (".ssh/a", ""),
            ("a.tfvars", ""),
            ("b.json", r#"{"key": "-----BEGIN PRIVATE KEY-----"}"#),
            ("deploy", "-----BEGIN EC PRIVATE KEY-----"),
        ],
    );
    std::os::unix::fs::symlink(".env", app.join("link")).expect("linked");

    let after = of_project(project.path(), "./app").await.expect("a bundle");

    assert_eq!(after.checksum(), before.checksum());
    let names = [".env", ".ssh", "a.tfvars", "b.json", "deploy", "link"].map(|name| format!("./app/{name}"));
    assert_eq!(after.local.expect("local").left_out, names);
}

#[tokio::test]
async fn a_module_that_may_read_a_private_file_is_refused_until_that_is_settled() {
    for expression in [
        r#"file("${path.module}/../keys/a.key")"#,
        r#"file("${path.module}/../keys/${var.name}.key")"#,
        r#"fileset("${path.module}/..", "**")"#,
        r#"fileset(path.module, "../keys/*")"#,
        r#"fileset("${dirname(path.module)}/keys", "*")"#,
    ] {
        let project = directory(&[
            ("app/main.tf", &call("inner", "./inner")),
            ("app/inner/main.tf", &format!("locals {{ a = {expression} }}")),
            ("app/keys/a.key", ""),
        ]);
        let error = of_project(project.path(), "./app").await.expect_err(expression);
        assert!(matches!(error, ModuleError::PrivateFiles { .. }), "{error}");
        for (line, is_included) in [("keys/a.key\n", true), ("keys/", true), ("!keys/a.key", false)] {
            write(project.path(), &[("app/.formwork-include", line)]);
            assert_eq!(files(project.path()).await.contains(&"keys/a.key".to_owned()), is_included, "{line}");
        }
    }
}

#[tokio::test]
async fn a_file_that_git_ignores_is_packaged_only_if_it_is_code_or_the_code_names_it() {
    let project = directory(&[
        (".gitignore", "*.yaml\ndist/\ngenerated.tf\n"),
        ("app/main.tf", r#"locals { code = "${path.module}/dist/app.zip" }"#),
        ("app/generated.tf", ""),
        ("app/dist/app.zip", ""),
        ("app/logins.yaml", ""),
    ]);
    let init = std::process::Command::new("git").arg("init").current_dir(project.path()).output();
    assert!(init.expect("git runs").status.success());
    assert_eq!(files(project.path()).await, ["dist/app.zip", "generated.tf", "main.tf"]);
}
