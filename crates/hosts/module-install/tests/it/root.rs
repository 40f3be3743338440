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
async fn a_secret_file_that_the_root_writes_is_packaged_only_if_it_reads_that() {
    let code = r#"
        resource "local_sensitive_file" "a" { filename = "${path.module}/written" }
        resource "local_sensitive_file" "b" { filename = "read" }
        locals { all = [fileset(path.module, "*"), file("read")] }"#;
    let top = directory(&[("main.tf", code), ("written", ""), ("read", ""), ("other", "")]);
    assert_eq!(files(top.path()).await, ["main/main.tf", "main/other", "main/read"]);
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

fn git(directory: &Path, line: &str) {
    let ran = std::process::Command::new("git").args(line.split(' ')).current_dir(directory).output();
    assert!(ran.expect("git runs").status.success());
}

#[tokio::test]
async fn an_ignored_path_that_its_archive_excludes_is_not_missed() {
    let archive = |excludes: &str| {
        format!(
            "data \"archive_file\" \"a\" {{\n source_dir = \"${{path.module}}/src\"\n excludes = [\"{excludes}\"]\n}}\n"
        )
    };
    let top =
        directory(&[(".gitignore", "__pycache__/\n"), ("src/app.py", ""), ("src/__pycache__/app.pyc", "")]);
    git(top.path(), "init");
    for (excludes, is_missed) in [("__pycache__", false), ("**/*.pyc", false), ("*.pyc", true)] {
        write(top.path(), &[("main.tf", &archive(excludes))]);
        let has_list = files(top.path()).await.contains(&"main/.formwork-left-out".to_owned());
        assert_eq!(has_list, is_missed, "{excludes}");
    }
}

const SCRIPTED: &str = "resource \"a\" \"b\" {\n provisioner \"local-exec\" { command = \"make >log\" }\n}\n";

#[tokio::test]
async fn a_checkout_differs_in_its_code_but_not_in_its_logs() {
    let committed = [("main.tf", SCRIPTED), ("Makefile", "all:")];
    let top = directory(&committed);
    git(top.path(), "init");
    git(top.path(), "add .");
    let untracked = [("new.sh", "true"), ("log", "")];
    write(top.path(), &untracked);
    let planned = bundle(top.path()).await.expect("a bundle");
    for (file, differs) in [
        ("log", false),
        ("other", false),
        ("main.tf", true),
        ("Makefile", true),
        ("new.sh", true),
        ("more.tf", true),
    ] {
        write(top.path(), &[committed, untracked].concat());
        write(top.path(), &[(file, "# edited")]);
        assert_eq!(planned.difference_from(top.path()).as_deref(), differs.then_some(file));
    }
}

#[tokio::test]
async fn a_tracked_file_may_differ_only_if_the_root_writes_it() {
    let root = "resource \"local_file\" \"a\" { filename = \"out.txt\" }\nresource \"a\" \"c\" { filename = \"app.zip\" }\n";
    let top = directory(&[("main.tf", SCRIPTED), ("files.tf", root), ("out.txt", ""), ("app.zip", "")]);
    git(top.path(), "init");
    git(top.path(), "add .");
    let planned = bundle(top.path()).await.expect("a bundle");
    write(top.path(), &[("out.txt", "other")]);
    assert_eq!(planned.difference_from(top.path()), None);
    write(top.path(), &[("app.zip", "other")]);
    assert_eq!(planned.difference_from(top.path()).as_deref(), Some("app.zip"));
}

#[tokio::test]
async fn a_planned_package_is_rebuilt_without_the_files_of_a_later_job() {
    let top = directory(&[("main.tf", SCRIPTED), ("Makefile", "all:"), (".gitignore", "build\n")]);
    git(top.path(), "init");
    git(top.path(), "add .");
    let planned = bundle(top.path()).await.expect("a bundle").checksum();
    write(top.path(), &[("log", "applying"), ("build/app", "")]);
    assert!(bundle(top.path()).await.expect("a bundle").narrowed_to(&planned, top.path()).is_some());

    write(top.path(), &[("Makefile", "other:")]);
    assert!(bundle(top.path()).await.expect("a bundle").narrowed_to(&planned, top.path()).is_none());
}

#[tokio::test]
async fn a_saved_package_is_rebuilt_without_the_files_of_the_job_that_planned() {
    let committed = [("main.tf", SCRIPTED), ("Makefile", "all:"), (".gitignore", "build\n")];
    let [first, next] = [directory(&committed), directory(&committed)];
    for clone in [&first, &next] {
        git(clone.path(), "init");
        git(clone.path(), "add .");
        write(clone.path(), &[("generated.sh", "true")]);
    }
    write(first.path(), &[("plan.txt", "planning"), ("build/app", "")]);
    write(next.path(), &[("apply.txt", "applying")]);
    let mut planned = bundle(first.path()).await.expect("a bundle");
    planned.drop_untracked(first.path());
    assert!(planned.files.files.contains_key("main/generated.sh"));
    let rebuilt = bundle(next.path()).await.expect("a bundle");
    assert!(rebuilt.narrowed_to(&planned.checksum(), next.path()).is_some());
}

#[tokio::test]
async fn a_fresh_clone_at_the_same_path_gets_the_present_remote_module() {
    let remote = directory(&[]);
    git(remote.path(), "init -b main");
    let publish = |text: &str| {
        write(remote.path(), &[("main.tf", text)]);
        git(remote.path(), "add .");
        git(remote.path(), "-c user.name=test -c user.email=test@example.invalid commit -m edit");
    };
    let root = call("net", &format!("git::file://{}?ref=main", remote.path().display()));
    let top = directory(&[("main.tf", &root)]);
    let downloaded = async || {
        let options =
            RootOptions { directory: top.path().to_owned(), may_download: true, ..RootOptions::default() };
        let (mut bundle, _) =
            Fetcher::default().bundle_root(top.path(), ".", options).await.expect("a bundle");
        bundle.files.files.remove("1/main.tf").expect("the module").content
    };
    publish("# old");
    assert_eq!(downloaded().await, b"# old");
    publish("# new");
    assert_eq!(downloaded().await, b"# old");

    std::fs::remove_dir_all(top.path()).expect("removed");
    write(top.path(), &[("main.tf", &root)]);
    assert_eq!(downloaded().await, b"# new");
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
