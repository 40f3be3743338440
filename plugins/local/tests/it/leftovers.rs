//! Temporary files that a killed process left behind.

use crate::support::{FILE, ID, Site, context};
use formwork_model::Secret;
use formwork_plugin::{CallContext, ReadRequest, ResourcePlugin as _};
use serde_json::json;
use std::fs;

const LEFT: &str = ".formwork-0123456789abcdef.tmp";

#[tokio::test]
async fn the_read_of_a_recovery_removes_them_and_that_of_a_plan_does_not() {
    let site = Site::new();
    fs::write(site.path(LEFT), "secret").unwrap();
    site.read(FILE, "a").await;
    assert!(site.path(LEFT).exists());
    let request = ReadRequest {
        resource_type: FILE.into(),
        native_id: "a".into(),
        target_config: Secret::new(site.config()),
        redact_sensitive: true,
        prior_properties: None,
    };
    site.plugin
        .read(&CallContext { operation: Some("op_1".into()), ..context(None) }, request)
        .await
        .unwrap();
    assert!(!site.path(LEFT).exists());
}

#[tokio::test]
async fn those_among_the_records_are_removed() {
    let site = Site::new();
    let shelf = site.path(".formwork/passwords");
    fs::create_dir_all(&shelf).unwrap();
    fs::set_permissions(site.path(".formwork"), std::os::unix::fs::PermissionsExt::from_mode(0o700)).unwrap();
    fs::write(shelf.join(LEFT), "secret").unwrap();
    site.delete(ID, "0123").await;
    assert!(!shelf.join(LEFT).exists());
}

#[tokio::test]
async fn a_file_that_another_process_is_writing_stays_until_that_one_is_gone() {
    let site = Site::new();
    let writer = fs::File::create(site.path(LEFT)).unwrap();
    rustix::fs::flock(&writer, rustix::fs::FlockOperation::LockExclusive).unwrap();
    site.made(FILE, json!({ "path": "a", "content": "" })).await;
    assert!(site.path(LEFT).exists());
    rustix::fs::flock(&writer, rustix::fs::FlockOperation::Unlock).unwrap();
    site.delete(FILE, "a").await;
    assert_eq!(fs::read_dir(site.path("")).unwrap().count(), 0);
}
