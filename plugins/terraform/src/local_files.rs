//! Tells apart the cases in which the provider `local` reports a file as gone: somebody has deleted it, somebody has
//! edited it, or this checkout never had it.

use crate::directory::Directory;
use crate::object::StoredObject;
use crate::object_names::{FILENAME, usual_type};
use base64::prelude::{BASE64_STANDARD, Engine};
use formwork_model::{Json, OMITTED_SECRETS, sha256_hex};
use serde_json::json;
use std::path::Path;

/// The member of a read's prior properties that asks what is left of an object, and of the response that says so.
pub(crate) const REMAINS: &str = "$remains";
/// The output that marks a difference as nobody's change.
pub(crate) const UNWRITTEN: &str = "$unwritten";
/// The largest file that is read, in bytes.
const MAX_BYTES: u64 = 1 << 20;

/// The path of an object, if it is such a file.
pub(crate) fn path_of<'a>(provider_type: &str, attributes: &'a Json) -> Option<&'a str> {
    attributes[FILENAME].as_str().filter(|_| usual_type(provider_type) == "local_file")
}

/// What is left of a file that is reported as gone; `None` if it was deleted. `prior` has its public properties.
pub(crate) fn remains(
    provider_type: &str,
    stored: &StoredObject,
    directory: &Path,
    prior: &Json,
) -> Option<Json> {
    let file = path_of(provider_type, &stored.state)?;
    if stored.directory.as_ref().is_some_and(|before| Directory::of(directory).never_had(file, before)) {
        return Some(json!({ REMAINS: true, UNWRITTEN: true }));
    }
    let path = directory.join(file);
    path.symlink_metadata().ok().filter(|found| found.is_file() && found.len() <= MAX_BYTES)?;
    // This process may read more than the provider, so it shows no file outside the working directory.
    let is_inside = path.canonicalize().ok()?.starts_with(directory.canonicalize().ok()?);
    let bytes = std::fs::read(path).ok()?;
    let encoded = BASE64_STANDARD.encode(&bytes);
    let mut remains = json!({ REMAINS: true });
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
