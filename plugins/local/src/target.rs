//! The configuration of a target: one directory.

use crate::confined::Root;
use crate::fault::Fault;
use crate::fields::{self, text};
use formwork_model::{Json, sha256_hex};
use formwork_plugin::{HostPaths, Scope};
use std::sync::Arc;

/// The `Type` in a target's configuration.
const TYPE: &str = "LOCAL";

/// Opens the root that a target's configuration names.
///
/// # Errors
/// `INVALID_REQUEST` if the configuration is not one, or the root not a directory; `ACCESS_DENIED` if the host
/// does not allow the root.
pub(crate) fn root_of(config: &Json, host: &Arc<HostPaths>) -> Result<Root, Fault> {
    Root::open(configured_root(config)?, host)
}

/// The scope of a target: a hash of its root's path with all links resolved. Inode numbers would not do, because a
/// file system reuses them.
///
/// # Errors
/// `INVALID_REQUEST` if the configuration is invalid or the root does not exist.
pub(crate) fn scope_of(config: &Json) -> Result<Scope, Fault> {
    let root = std::fs::canonicalize(configured_root(config)?)
        .map_err(|error| Fault::invalid(format!("cannot resolve the target's root: {error}")))?;
    Ok(Scope::new(sha256_hex(root.as_os_str().as_encoded_bytes())))
}

/// Why nothing may be deleted at a target: its root has not changed since it was made, so it never had the objects.
/// They are probably on a volume that is not mounted, and a delete would only lose track of them.
pub(crate) fn refusal_to_delete(config: &Json) -> Option<String> {
    let root = configured_root(config).ok()?;
    let metadata = std::fs::metadata(root).ok()?;
    let is_unused = metadata.modified().ok()? <= metadata.created().ok()?
        && std::fs::read_dir(root).ok()?.next().is_none();
    is_unused.then(|| {
        format!(
            "the target's root `{root}` has always been empty, like a mount point without its volume. Mount that and try \
             again. If the files are gone for good, first create any file in that directory"
        )
    })
}

/// Checks a target's configuration, and returns its `Root`.
fn configured_root(config: &Json) -> Result<&str, Fault> {
    fields::read("the target's configuration", config, |fields| {
        fields.optional("Type", |value| match text(value)? {
            found if found.eq_ignore_ascii_case(TYPE) => Ok(()),
            _ => Err(format!("must be `{TYPE}`")),
        });
        fields.required("Root", root_path)
    })
}

/// Parses `Root`: an absolute path without `..`.
fn root_path(value: &Json) -> Result<&str, String> {
    let path = text(value)?;
    if !path.starts_with('/') || path.contains('\0') {
        return Err("must be the absolute path of a directory".to_owned());
    }
    if path.split('/').any(|name| name == "..") {
        return Err("must not contain `..`".to_owned());
    }
    Ok(path)
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_plugin::OperationErrorCode;
    use serde_json::json;

    #[test]
    fn every_path_to_a_directory_has_its_scope() {
        let directory = tempfile::tempdir().unwrap();
        let path = |name: &str| format!("{}/{name}", directory.path().display());
        std::fs::create_dir(path("a")).unwrap();
        std::fs::create_dir(path("b")).unwrap();
        std::os::unix::fs::symlink(path("a"), path("link")).unwrap();
        let scope = |name: &str| scope_of(&json!({ "Root": path(name) })).ok();
        assert!(scope("a").is_some_and(|scope| !scope.is_empty()));
        assert_eq!([scope("a/"), scope("./a"), scope("link")], [scope("a"), scope("a"), scope("a")]);
        assert_ne!(scope("b"), scope("a"));
        assert_eq!(scope("missing"), None);
    }

    #[test]
    fn only_a_directory_that_is_there_is_a_root() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().to_str().unwrap();
        let root_of = |config: &Json| root_of(config, &Arc::default());
        assert!(root_of(&json!({"Type": "LOCAL", "Root": path})).is_ok());
        assert!(root_of(&json!({"Root": path})).is_ok());
        for (config, says) in [
            (json!({}), "`Root` is required"),
            (json!({"Root": "relative"}), "absolute"),
            (json!({"Root": "/a/../b"}), "`..`"),
            (json!({"Root": 1}), "must be a string"),
            (json!({"Root": path, "root": path}), "did you mean `Root`?"),
            (json!({"Root": path, "Type": "AWS"}), "must be `LOCAL`"),
            (json!({"Root": format!("{path}/gone")}), "create it first"),
            (json!("text"), "must be an object"),
            (json!(null), "must be an object"),
        ] {
            let fault = root_of(&config).err().unwrap();
            assert_eq!(fault.code, OperationErrorCode::InvalidRequest, "{config}");
            assert!(fault.message.contains(says), "{config}: {}", fault.message);
        }
    }
}
