//! No root reaches Formwork's own files, and a list shows no private content.

use crate::support::{DIRECTORY, FILE, PASSWORD, SYMLINK, Site, refused};
use formwork_plugin::{HostPaths, OperationErrorCode::AccessDenied};
use formwork_plugin_local::LocalPlugin;
use serde_json::json;
use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;

/// A root on a host whose private paths are `data`, `etc/plugins.json` and `var/keys/tls.key`, and which shares `shared`.
fn site(home: &Path, root: &str) -> Site {
    let private = ["data", "etc/plugins.json", "var/keys/tls.key"].map(|path| home.join(path));
    let mut site = Site::at(&home.join(root));
    site.plugin = LocalPlugin::new().on_host(HostPaths::new(private.into(), vec![home.join("shared")]));
    site
}

fn home() -> tempfile::TempDir {
    let home = tempfile::tempdir().unwrap();
    let path = |path: &str| home.path().join(path);
    for directory in ["data/inner", "etc", "shared/app", "disk/keys"] {
        fs::create_dir_all(path(directory)).unwrap();
    }
    for file in ["data/admin.token", "disk/keys/tls.key"] {
        fs::write(path(file), "canary").unwrap();
    }
    fs::hard_link(path("disk/keys/tls.key"), path("copy")).unwrap();
    for (to, link) in [("data", "alias"), ("disk", "var"), ("etc", "shared/out"), ("shared/app", "shared/in")]
    {
        symlink(path(to), path(link)).unwrap();
    }
    home
}

#[tokio::test]
async fn a_root_is_neither_private_nor_outside_its_shared_directory() {
    let home = home();
    let file = json!({ "path": "new", "content": "x" });
    for root in ["data", "data/inner", "alias", "alias/./inner", "shared/out"] {
        refused(site(home.path(), root).create(FILE, file.clone()).await, AccessDenied);
    }
    site(home.path(), "shared/in").made(FILE, file).await;
}

#[tokio::test]
async fn a_root_above_the_private_files_does_not_reach_them() {
    let home = home();
    let site = site(home.path(), "");
    for id in ["data/admin.token", "disk/keys/tls.key", "copy"] {
        assert_eq!(site.read(FILE, id).await.error_code, Some(AccessDenied), "{id}");
        refused(site.delete(FILE, id).await, AccessDenied);
    }
    for path in ["data/new", "etc/plugins.json"] {
        refused(site.create(FILE, json!({ "path": path, "content": "x" })).await, AccessDenied);
    }
    refused(
        site.update(DIRECTORY, &"data".into(), json!({ "path": "data", "mode": "0777" })).await,
        AccessDenied,
    );
    refused(
        site.update(SYMLINK, &"var".into(), json!({ "path": "var", "pointsTo": "etc" })).await,
        AccessDenied,
    );
    refused(site.delete(SYMLINK, "var").await, AccessDenied);
    site.made(FILE, json!({ "path": "etc/other", "content": "x" })).await;
    assert_eq!(site.ids(FILE, &[]).await, ["etc/other"]);
    assert!(!site.ids(DIRECTORY, &[]).await.iter().any(|id| id.starts_with("data")));
}

#[tokio::test]
async fn records_are_still_kept_if_their_directory_is_the_data_directory() {
    let mut site = Site::new();
    site.plugin = LocalPlugin::new().on_host(HostPaths::new(vec![site.path(".formwork")], Vec::new()));
    let (id, _) = site.made(PASSWORD, json!({ "length": 16 })).await;
    assert_eq!(site.ids(PASSWORD, &[]).await, [id.to_string()]);
}

#[tokio::test]
async fn a_list_has_no_private_content_and_nothing_of_a_nested_root_with_secrets() {
    let site = Site::new();
    site.made(DIRECTORY, json!({ "path": "closed", "mode": "0700" })).await;
    site.made(DIRECTORY, json!({ "path": "nested" })).await;
    for (path, mode) in [("closed/file", "0644"), ("open", "0644"), ("own", "0600")] {
        site.made(FILE, json!({ "path": path, "content": "canary", "mode": mode })).await;
    }
    let secret = json!({ "path": "secret", "secretContent": "canary", "mode": "0644" });
    Site::at(&site.path("nested")).made(FILE, secret).await;
    let page = site.list(FILE, None, 100, &[]).await.unwrap();
    assert_eq!(json!(page.native_ids), json!(["closed/file", "open", "own"]));
    assert_eq!(json!(page.resource_properties.keys().collect::<Vec<_>>()), json!(["closed/file", "own"]));
    assert!(
        page.resource_properties
            .values()
            .all(|properties| properties.get("content").is_none() && properties.get("sha256").is_none())
    );
}
