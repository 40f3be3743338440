//! Refuses declarations that name one of Formwork's own files in an attribute that holds a path.
//!
//! This catches mistakes early, and also without a server. It confines nothing; [a server does](crate::confinement).

use crate::failure::Failure;
use formwork_core_model::setting_names::holds_local_path;
use formwork_model::{Json, Path};
use formwork_plugin::{HostPaths, PropertyProblem};

/// Checks a resource's properties or a target's configuration. Relative paths start from `directory`.
pub(crate) fn check(host: &HostPaths, directory: &std::path::Path, declared: &Json) -> Result<(), Failure> {
    let mut problems = Vec::new();
    let mut pending = vec![(Path::root(), false, declared)];
    while let Some((path, is_path, value)) = pending.pop() {
        match value {
            Json::Object(members) => pending.extend(
                members.iter().map(|(key, member)| (path.key(key.as_str()), holds_local_path(key), member)),
            ),
            Json::Array(items) => {
                pending.extend(items.iter().enumerate().map(|(at, item)| (path.index(at), is_path, item)));
            }
            Json::String(text) if is_path && host.is_private(&directory.join(text)) => {
                tracing::debug!(target: "formwork::inference", path = path.to_string(), "a setting leads to a private file");
                let message = "belongs to Formwork's own data directory, keys or configuration, which no target \
                               can reach";
                problems.push(PropertyProblem { path, message: message.to_owned() });
            }
            _ => {}
        }
    }
    if problems.is_empty() { Ok(()) } else { Err(Failure::Rejected(problems)) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn only_an_attribute_that_holds_a_path_is_refused() {
        let home = tempfile::tempdir().expect("a directory");
        let data = home.path().join("data");
        std::fs::create_dir(&data).expect("made");
        std::os::unix::fs::symlink(&data, home.path().join("link")).expect("linked");
        let host = HostPaths::new(vec![data.clone()], Vec::new());
        let refused = |declared| check(&host, home.path(), &declared).is_err();
        assert!(refused(json!({ "filename": data.join("admin.token") })));
        assert!(refused(json!({ "filename": "link/new/file" })));
        assert!(refused(json!({ "block": [{ "credentials_files": ["other", "./data/../data/key"] }] })));
        assert!(!refused(json!({ "filename": "database", "mount_path": data, "tags": { "Name": "data" } })));
    }
}
