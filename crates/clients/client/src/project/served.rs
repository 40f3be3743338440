//! The schemas of plugins that only the configured server has.

use crate::context::Context;
use crate::error::SchemaError;
use crate::session::remote::Remote;
use formwork_api::{Client, ClientError, PluginSchema};
use formwork_plugin_host::{InstalledSchema, PluginIndex, PluginOrigin};
use serde::Deserialize as _;
use std::fs;
use std::path::{Component, Path};
use std::sync::Arc;

/// Downloads a plugin's schema from the configured server, in `version` if the server has that. The files are left out
/// if they have this `digest`. Returns `None` if there is no server, or it has no such plugin.
///
/// # Errors
/// The request to the server fails.
pub fn download(
    context: &Context,
    name: &str,
    version: Option<&str>,
    digest: Option<&str>,
) -> Result<Option<Arc<PluginSchema>>, SchemaError> {
    let mut downloaded = context.downloaded.lock();
    let key = format!("{name} {}", version.unwrap_or_default());
    if let Some(known) = downloaded.get(&key) {
        return Ok(Some(Arc::clone(known)));
    }
    // The name is used as a directory name, so it must not be a path.
    if name.is_empty() || !name.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_".contains(letter))
    {
        return Ok(None);
    }
    let remote = Remote::configured(context).map_err(|error| SchemaError::Lookup(Box::new(error)))?;
    let Some(remote) = remote else { return Ok(None) };
    let versions = version.map(|version| (name.to_owned(), version.to_owned())).into_iter().collect();
    let remote = remote.with_provider_versions(&versions);
    let query = digest.map(|digest| ("digest", digest));
    let schema: Arc<PluginSchema> = match remote
        .get(&format!("/plugins/{}/schema", Client::segment(name)), query.as_slice())
    {
        Ok(schema) => Arc::new(schema),
        Err(ClientError::Api(error)) if error.status == 404 => return Ok(None),
        Err(source) => return Err(SchemaError::Server { name: name.to_owned(), source: Box::new(source) }),
    };
    // Only a complete schema is cached: the next caller may have no copy of the files.
    if !schema.files.is_empty() {
        downloaded.insert(key, Arc::clone(&schema));
    }
    Ok(Some(schema))
}

/// Writes a downloaded schema into a temporary directory, where it stands in for an installed one.
///
/// # Errors
/// A path leads out of the directory, or a file cannot be written.
pub(super) fn unpack(name: &str, schema: &PluginSchema) -> Result<InstalledSchema, SchemaError> {
    let malformed = || SchemaError::Malformed { name: name.to_owned() };
    let index = schema.index.as_ref().map(PluginIndex::deserialize).transpose().map_err(|_| malformed())?;
    let scratch = tempfile::tempdir().map_err(SchemaError::writing(&std::env::temp_dir()))?;
    let directory = scratch.path().to_owned();
    for (path, text) in &schema.files {
        let is_plain =
            |part| matches!(part, Component::Normal(name) if !name.as_encoded_bytes().starts_with(b"."));
        if !Path::new(path).components().all(is_plain) {
            return Err(malformed());
        }
        let path = directory.join(path);
        let written =
            fs::create_dir_all(path.parent().unwrap_or(&directory)).and_then(|()| fs::write(&path, text));
        written.map_err(SchemaError::writing(&path))?;
    }
    let name = name.to_owned();
    let version = schema.version.clone();
    Ok(InstalledSchema {
        name,
        version,
        directory,
        scratch: vec![scratch],
        index,
        origin: PluginOrigin::Server,
        digest: schema.schema_digest.clone(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_file_of_a_server_leads_out_or_is_hidden() {
        let unpacked = |path: &str| {
            let mut schema = PluginSchema::default();
            schema.files.insert(path.to_owned(), "a = 1".to_owned());
            unpack("a", &schema)
        };
        assert!(unpacked("v1/a.pkl").expect("unpacked").directory.join("v1/a.pkl").is_file());
        let outside = tempfile::tempdir().expect("a directory");
        let absolute = outside.path().join("a.pkl").display().to_string();
        for path in ["../a.pkl", "v1/../../a.pkl", ".git/config", ".digest", &absolute] {
            assert!(matches!(unpacked(path), Err(SchemaError::Malformed { .. })), "{path}");
        }
    }
}
