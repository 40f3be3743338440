//! The contents of a deleted directory.

use crate::support::{DIRECTORY, FILE, Site, context};
use formwork_model::Secret;
use formwork_plugin::{ContentsRequest, Fate, ManagedObject, ResourcePlugin as _};
use serde_json::json;

#[tokio::test]
async fn a_directory_contains_the_managed_paths_below_it_and_its_unmanaged_entries() {
    let site = Site::new();
    std::fs::create_dir_all(site.path("d/inner")).unwrap();
    for file in ["d/going", "d/stray", "d/inner/deep", "d2"] {
        std::fs::write(site.path(file), "").unwrap();
    }
    let object = |kind: &str, id: &str, fate| ManagedObject::new(kind.into(), Some(id.into()), fate);
    let mut planned = ManagedObject::new(FILE.into(), None, Fate::Remains);
    planned.desired_properties = json!({ "path": "d/new" });
    let objects = vec![
        object(DIRECTORY, "d", Fate::Deleted),
        object(FILE, "d/going", Fate::Deleted),
        object(DIRECTORY, "d/inner", Fate::Remains),
        object(FILE, "d/inner/deep", Fate::Remains),
        object(FILE, "d2", Fate::Remains),
        planned,
    ];
    let request = ContentsRequest::new(Secret::new(site.config()), objects);
    let found = site.plugin.list_contents(&context(None), request).await.unwrap();
    let [contents] = &found[..] else { panic!("{found:?}") };
    assert_eq!(contents.managed, [2, 3, 5]);
    assert!(contents.unmanaged == ["`d/stray`"] && contents.blocks, "{contents:?}");
}

#[tokio::test]
async fn nothing_is_deleted_at_a_root_that_never_had_a_file() {
    let site = Site::new();
    let mount_point = site.path("volume");
    std::fs::create_dir(&mount_point).unwrap();
    let Ok(created) = mount_point.metadata().unwrap().created() else {
        eprintln!("skipped: the file system does not record when a directory was made");
        return;
    };
    let refusals = async || {
        let objects = vec![ManagedObject::new(FILE.into(), Some("a".into()), Fate::Deleted)];
        let request = ContentsRequest::new(Secret::new(json!({ "Root": mount_point })), objects);
        let found = site.plugin.list_contents(&context(None), request).await.unwrap();
        found.into_iter().filter_map(|contents| contents.refusal).collect::<String>()
    };
    assert!(refusals().await.contains("like a mount point"));

    let later = created + std::time::Duration::from_secs(1);
    std::fs::File::open(&mount_point).unwrap().set_modified(later).unwrap();
    assert_eq!(refusals().await, "", "a root that was emptied by hand");
}
