//! Tells apart the cases in which the provider `local` reports a file as gone: somebody has deleted it, somebody has
//! edited it, or this checkout never had it. Also notices a delete that failed, which that provider never reports.

use crate::directory::Directory;
use crate::object::StoredObject;
use crate::object_names::{FILENAME, usual_type};
use crate::value::Value;
use base64::prelude::{BASE64_STANDARD, Engine};
use formwork_core_model::reserved::{MAY_BE_STALE, REMAINS, UNWRITTEN};
use formwork_model::{Json, OMITTED_SECRETS, sha256_hex};
use serde_json::json;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

/// The largest file that is read, in bytes.
const MAX_BYTES: u64 = 1 << 20;

/// The path of an object, if it is such a file.
pub(crate) fn path_of<'a>(provider_type: &str, attributes: &'a Json) -> Option<&'a str> {
    attributes[FILENAME].as_str().filter(|_| usual_type(provider_type) == "local_file")
}

/// A file as it was before a delete.
pub(crate) struct SeenFile {
    pub(crate) path: PathBuf,
    version: (u64, i64, i64),
}

impl SeenFile {
    /// `None` if there is no file.
    pub(crate) fn at(path: PathBuf) -> Option<Self> {
        Some(Self { version: version_of(&path)?, path })
    }

    /// Whether it is still there. A file that something has written since is another one.
    pub(crate) fn is_untouched(&self) -> bool {
        version_of(&self.path) == Some(self.version)
    }
}

fn version_of(path: &Path) -> Option<(u64, i64, i64)> {
    let found = path.symlink_metadata().ok().filter(|found| found.is_file() || found.is_symlink())?;
    Some((found.ino(), found.ctime(), found.ctime_nsec()))
}

/// Whether a file is in the checkout, and has the content that a configuration declares.
pub(crate) fn is_checked_out_as(directory: &Path, filename: &str, config: &Value) -> bool {
    // This process may read more than the provider, so it compares no file outside the working directory.
    let content_of = |name: &str| {
        let path = directory.join(name).canonicalize().ok().filter(|path| path.is_file())?;
        let is_inside = path.starts_with(Path::new(".").join(directory).canonicalize().ok()?);
        if is_inside { std::fs::read(path).ok() } else { None }
    };
    let text = |name| config.get(name).as_str();
    let declared = (text("content").or(text("sensitive_content")).map(Vec::from))
        .or_else(|| BASE64_STANDARD.decode(text("content_base64")?).ok())
        .or_else(|| content_of(text("source")?));
    declared.is_some() && declared == content_of(filename)
}

/// The message for files that a delete has left.
pub(crate) fn not_deleted(files: &[&SeenFile], is_strict: bool) -> String {
    let obstacle =
        files.iter().find_map(|file| crate::confinement::policy()?.obstacle_in(file.path.parent()?));
    let cause = match obstacle {
        Some(protected) => format!(
            " The server confines providers and modules: they cannot delete a file there, because `{}` is protected.",
            protected.display()
        ),
        None if is_strict => " Code that was sent needs a `write` grant of the directory.".to_owned(),
        None => String::new(),
    };
    let named: Vec<String> = files.iter().map(|file| format!("the file `{}`", file.path.display())).collect();
    format!(
        "the provider reported no error, but did not delete {}.{cause} Delete it yourself, and try again",
        named.join(", ")
    )
}

/// What is left of a file that is reported as gone; `None` if it was deleted. `prior` has its public properties.
pub(crate) fn remains(
    provider_type: &str,
    stored: &StoredObject,
    directory: &Path,
    prior: &Json,
) -> Option<Json> {
    let file = path_of(provider_type, &stored.state)?;
    if stored.directory.as_ref().is_some_and(|before| Directory::from_path(directory).never_had(file, before))
    {
        return Some(json!({ REMAINS: true, UNWRITTEN: true }));
    }
    let path = directory.join(file);
    path.symlink_metadata().ok().filter(|found| found.is_file() && found.len() <= MAX_BYTES)?;
    // This process may read more than the provider, so it shows no file outside the working directory.
    let is_inside = path.canonicalize().ok()?.starts_with(directory.canonicalize().ok()?);
    let bytes = std::fs::read(path).ok()?;
    let encoded = BASE64_STANDARD.encode(&bytes);
    let may_be_stale = stored
        .directory
        .as_ref()
        .is_none_or(|before| Directory::from_path(directory).has_own_copy(file, before));
    let mut remains = json!({ REMAINS: true, MAY_BE_STALE: may_be_stale });
    for (name, value) in
        [("content", &bytes[..]), ("sensitive_content", &bytes), ("content_base64", encoded.as_bytes())]
    {
        remains[OMITTED_SECRETS][name] = sha256_hex(value).into();
        if is_inside
            && prior[name].is_string()
            && let Ok(text) = str::from_utf8(value)
        {
            remains[name] = text.into();
        }
    }
    Some(remains)
}
