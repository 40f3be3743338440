//! Registries, archives and git.

use crate::{call, calls, directory, of_project, variables, write};
use formwork_module_install::{Bundle, Fetcher, ModuleError};
use formwork_rig::has_programs;
use formwork_test_server::{Response, Server};
use serde_json::json;
use std::io::{Cursor, Write as _};
use std::path::Path;
use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering};

pub(crate) fn git(repository: &Path, line: &str) -> String {
    let mut command = Command::new("git");
    command.args(["-c", "user.name=a", "-c", "user.email=a@example.com"]).args(line.split(' '));
    let ran =
        command.env("GIT_CONFIG_GLOBAL", "/dev/null").current_dir(repository).output().expect("git runs");
    assert!(ran.status.success(), "{ran:?}");
    String::from_utf8_lossy(&ran.stdout).trim().to_owned()
}

pub(crate) fn commit(repository: &Path, files: &[(&str, &str)]) -> String {
    write(repository, files);
    for line in ["init -q -b main", "add -A", "commit -q -m change"] {
        git(repository, line);
    }
    git(repository, "rev-parse HEAD")
}

/// Serves a repository's files, from which git can fetch a commit by its id.
pub(crate) fn serve_repository(repository: &Path) -> Server {
    git(repository, "update-server-info");
    let repository = repository.to_owned();
    Server::answering(move |request| {
        let path = request.target().split('?').next().unwrap_or_default().trim_start_matches('/');
        std::fs::read(repository.join(path)).map_or_else(|_| Response::new(404, ""), Response::ok)
    })
}

fn archive(files: &[(&str, &str)]) -> Vec<u8> {
    let mut builder =
        tar::Builder::new(flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast()));
    builder.append_dir_all("top-1a2b", directory(files).path()).expect("added");
    builder.into_inner().expect("finished").finish().expect("finished")
}

pub(crate) fn zipped(files: &[(&str, &str)]) -> Vec<u8> {
    let mut writer = zip::ZipWriter::new(Cursor::new(Vec::new()));
    for (name, text) in files {
        writer.start_file(*name, zip::write::SimpleFileOptions::default()).expect("started");
        writer.write_all(text.as_bytes()).expect("written");
    }
    writer.finish().expect("finished").into_inner()
}

/// `acme/net/aws` is an archive that Terraform's header names, and `acme/tags/aws` is at `location`, as OpenTofu says it.
pub(crate) fn registry(location: String) -> Server {
    let child = "module \"tags\" {\n source = \"acme/tags/aws\"\n version = \"~> 1.0\"\n}\n";
    let net = archive(&[("main.tf", "variable \"top\" {}"), ("modules/a/main.tf", child)]);
    let versions = ["1.10.0", "1.2.0", "2.0.0-rc1", "latest"].map(|version| json!({ "version": version }));
    Server::answering(move |request| match request.target() {
        "/.well-known/terraform.json" => Response::json(json!({ "modules.v1": "/v1/" }).to_string()),
        "/v1/acme/net/aws/versions" | "/v1/acme/tags/aws/versions" => {
            Response::json(json!({ "modules": [{ "versions": versions }] }).to_string())
        }
        "/v1/acme/tags/aws/1.10.0/download" => Response::json(json!({ "location": location }).to_string()),
        "/v1/acme/net/aws/1.10.0/download" | "/v1/acme/net/aws/1.2.0/download" => {
            Response::new(204, "").header("X-Terraform-Get", "/net//*?archive=tar.gz")
        }
        "/net" => Response::ok(net.clone()),
        "/cut" => Response::ok(net[..net.len() - 6].to_vec()),
        _ => Response::new(404, ""),
    })
}

pub(crate) fn through(registry: &Server) -> Fetcher {
    Fetcher { registry: Some(registry.url().parse().expect("a URL")), ..Fetcher::default() }
}

pub(crate) async fn fetch(
    fetcher: &Fetcher,
    source: &str,
    version: Option<&str>,
) -> Result<Bundle, ModuleError> {
    fetcher.bundle(Path::new("."), source, version).await
}

#[tokio::test]
async fn a_registry_gives_the_newest_release_and_the_modules_that_it_calls() {
    if !has_programs(&["git"]) {
        return;
    }
    let tags = directory(&[]);
    let id = commit(tags.path(), &[("src/main.tf", "resource \"random_id\" \"a\" {}")]);
    let host = serve_repository(tags.path());
    let server = registry(format!("git::{}//src?ref={id}", host.at("/.git")));
    let mut fetcher = through(&server);
    let bundle = fetch(&fetcher, "acme/net/aws//modules/a", None).await.expect("fetched");
    assert_eq!(bundle.manifest.directory, "main/top-1a2b/modules/a");
    assert_eq!(calls(&bundle), [("tags", "1/src")]);
    assert_eq!(bundle.manifest.calls[0].version.as_deref(), Some("1.10.0"));
    assert_eq!(bundle.manifest.providers[0].source, "hashicorp/random");
    assert_eq!(
        json!(bundle.pins),
        json!({ "acme/net/aws//modules/a": "1.10.0", "acme/tags/aws@~> 1.0": "1.10.0" })
    );

    fetcher.pins.insert("acme/net/aws@1".to_owned(), "1.2.0".to_owned());
    let pinned = fetch(&fetcher, "acme/net/aws", Some("1")).await.expect("fetched");
    assert_eq!((pinned.manifest.version.as_deref(), variables(&pinned)), (Some("1.2.0"), vec!["top"]));
}

#[tokio::test]
async fn a_missing_or_damaged_release_is_an_error() {
    let server = registry("/cut".to_owned());
    for (source, version, expected) in [
        ("acme/net/aws", Some("3"), "cannot find the module acme/net/aws 3 in the registry"),
        ("acme/other/aws", None, "cannot find the module acme/other/aws in the registry"),
        ("acme/net/aws//modules", None, "has no `.tf` files"),
        ("acme/tags/aws", None, "cannot unpack"),
    ] {
        let error = fetch(&through(&server), source, version).await.expect_err(source).to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[tokio::test]
async fn a_branch_stays_at_its_pinned_commit() {
    if !has_programs(&["git"]) {
        return;
    }
    let repository = directory(&[]);
    let first = commit(repository.path(), &[("main.tf", "variable \"one\" {}")]);
    git(repository.path(), "tag -a v1 -m v1");
    let source = format!("git::file://{}", repository.path().display());
    let before = fetch(&Fetcher::default(), &source, Some("main")).await.expect("fetched");
    assert_eq!(before.pins[&format!("{source}@main")], first);
    commit(repository.path(), &[("main.tf", "variable \"two\" {}")]);
    let pinned = Fetcher { pins: before.pins.clone(), ..Fetcher::default() };
    assert_eq!(fetch(&pinned, &source, Some("main")).await.expect("fetched").checksum(), before.checksum());
    git(repository.path(), "tag v1+2#3 v1");
    for (version, expected) in [
        (None, "two"),
        (Some("origin/main"), "two"),
        (Some("v1"), "one"),
        (Some("v1+2#3"), "one"),
        (Some(&first[..8]), "one"),
    ] {
        assert_eq!(
            variables(&fetch(&Fetcher::default(), &source, version).await.expect("fetched")),
            [expected]
        );
    }
    assert!(matches!(fetch(&pinned, &source, Some("v9")).await, Err(ModuleError::Git { .. })));
}

#[tokio::test]
async fn a_package_reaches_no_file_outside_itself() {
    if !has_programs(&["git"]) {
        return;
    }
    let repository = directory(&[]);
    let outside = directory(&[("notes.txt", "mine")]);
    let source = format!("git::file://{}", repository.path().display());
    commit(repository.path(), &[("main.tf", &call("up", "../other"))]);
    let error = fetch(&Fetcher::default(), &source, None).await.expect_err("a call").to_string();
    assert!(error.contains("is outside its package"), "{error}");
    std::os::unix::fs::symlink(outside.path().join("notes.txt"), repository.path().join("link"))
        .expect("linked");
    commit(repository.path(), &[("main.tf", "")]);
    let error = fetch(&Fetcher::default(), &source, None).await.expect_err("a link").to_string();
    assert!(error.contains("leads out of the package"), "{error}");
}

#[tokio::test]
async fn a_link_does_not_copy_the_repositorys_settings() {
    if !has_programs(&["git"]) {
        return;
    }
    let repository = directory(&[]);
    std::os::unix::fs::symlink(".git/config", repository.path().join("link")).expect("linked");
    commit(repository.path(), &[("main.tf", "")]);
    let source = format!("git::file://{}", repository.path().display());
    let bundle = fetch(&Fetcher::default(), &source, None).await.expect("fetched");
    assert_eq!(bundle.files.files.keys().collect::<Vec<_>>(), ["main/main.tf"]);
}

#[tokio::test]
async fn an_archive_writes_no_file_outside_itself() {
    let outside = directory(&[]);
    let mut builder =
        tar::Builder::new(flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast()));
    let mut header = tar::Header::new_gnu();
    header.set_size(0);
    header.set_mode(0o644);
    header.set_entry_type(tar::EntryType::Symlink);
    builder.append_link(&mut header, "link", outside.path()).expect("added");
    builder.append_dir_all("link", directory(&[("main.tf", "")]).path()).expect("added");
    let through_link = builder.into_inner().expect("finished").finish().expect("finished");
    let absolute = outside.path().join("main.tf").display().to_string();
    for content in [through_link, zipped(&[("../main.tf", "")]), zipped(&[(&absolute, "")])] {
        let server = Server::scripted(vec![Response::ok(content)]);
        let error = fetch(&Fetcher::default(), &server.at("/a"), None).await.expect_err("it escapes");
        assert!(error.to_string().contains("cannot unpack"), "{error}");
    }
    assert_eq!(std::fs::read_dir(outside.path()).expect("listed").count(), 0);
}

#[tokio::test]
async fn a_called_archive_stays_pinned_while_its_caller_is_edited() {
    let served = AtomicUsize::new(0);
    let server = Server::answering(move |_| {
        let is_replaced = served.fetch_add(1, Ordering::Relaxed) > 1;
        Response::ok(zipped(&[("main.tf", if is_replaced { "# Changed" } else { "" })]))
    });
    let text = call("tags", &server.at("/tags.zip"));
    let project = directory(&[("app/main.tf", &text)]);
    let first = of_project(project.path(), "./app").await.expect("fetched");
    write(project.path(), &[("app/more.tf", "")]);
    let pinned = Fetcher { checksums: first.checksums, ..Fetcher::default() };
    pinned.bundle(project.path(), "./app", None).await.expect("it is unchanged");
    let again = pinned.bundle(project.path(), "./app", None).await;
    assert!(matches!(again, Err(ModuleError::Changed { address, .. }) if address.ends_with("/tags.zip")));
}

#[tokio::test]
async fn no_error_shows_the_login_of_a_download() {
    if !has_programs(&["git"]) {
        return;
    }
    let host = Server::answering(|_| Response::new(404, ""));
    let url = |login: &str| host.at("/tags").replace("://", &format!("://{login}@"));
    for location in [
        format!("git::{}", url("hunter2")),
        format!("git::{}?ref=-", url("me:hunter2")),
        format!("hg::{}", url("me:hunter2")),
        format!("{}?signature=hunter2", url("me:hunter2")),
    ] {
        let server = registry(location);
        let error = fetch(&through(&server), "acme/tags/aws", None).await.expect_err("it is missing");
        let error = format!("{error} {error:?}");
        assert!(error.contains("/tags") && !error.contains("hunter2"), "{error}");
    }
}

#[tokio::test]
async fn a_call_with_a_constraint_of_one_part_takes_a_later_major_version_unless_it_is_pinned() {
    let server = registry(String::new());
    let project =
        directory(&[("app/main.tf", "module \"a\" {\n source = \"acme/net/aws\"\n version = \"~> 0\"\n}\n")]);
    let mut fetcher = through(&server);
    let newest = fetcher.bundle(project.path(), "./app", None).await.expect("fetched");
    assert_eq!(newest.pins["acme/net/aws@~> 0"], "1.10.0");
    fetcher.pins.insert("acme/net/aws@~> 0".to_owned(), "1.2.0".to_owned());
    assert_eq!(fetcher.bundle(project.path(), "./app", None).await.expect("fetched").pins, fetcher.pins);
}

#[tokio::test]
async fn a_package_that_only_terraform_calls_does_not_change_a_locked_module() {
    let server = Server::answering(|_| Response::ok(zipped(&[("main.tf", "")])));
    let project =
        directory(&[("app/main.tofu", ""), ("app/main.tf", &call("tags", &server.at("/tags.zip")))]);
    let mut bundle = of_project(project.path(), "./app").await.expect("fetched");
    assert!(bundle.files.files.remove("1/main.tf").is_some());
    let fetcher = Fetcher { locked: Some(bundle.checksum()), ..Fetcher::default() };
    let again = fetcher.bundle(project.path(), "./app", None).await.expect("fetched");
    assert_eq!(again.checksum(), bundle.checksum());
    assert!(json!(again.manifest)["terraform"]["unusable"].is_string(), "{:?}", again.manifest);
}
