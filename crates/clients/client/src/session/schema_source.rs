//! Gives the schemas of this machine's plugins to clients that lack the plugins.

use formwork_api::PluginSchema;
use formwork_plugin_host::{PluginIndex, Plugins};
use formwork_server::SchemaSource;
use serde_json::json;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::{fmt, fs, io};
use walkdir::{DirEntry, WalkDir};

/// The maximum total size of a schema's files.
const MAX_SCHEMA: u64 = 128 << 20;

/// The source from which the server reads the schemas of its plugins.
pub(super) struct InstalledSchemas(pub(super) Arc<Plugins>);

impl fmt::Debug for InstalledSchemas {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("InstalledSchemas")
    }
}

impl SchemaSource for InstalledSchemas {
    /// Reads a plugin's schema, in `version` if that is installed. The files are left out if they have this `digest`.
    fn read(
        &self,
        name: &str,
        version: Option<&str>,
        digest: Option<&str>,
    ) -> io::Result<Option<PluginSchema>> {
        let plugin = self.0.all().iter().find(|plugin| plugin.name == name);
        let plugin = plugin.and_then(|plugin| plugin.in_version(version?)).or(plugin);
        let Some((plugin, directory)) = plugin.and_then(|plugin| Some((plugin, plugin.files()?))) else {
            return Ok(None);
        };
        let root = formwork_plugin_host::schema_directory(&directory);
        if !root.join(pkl_project::PROJECT_FILE).is_file() {
            return Ok(None);
        }
        let mut schema = PluginSchema {
            version: plugin.version.clone(),
            namespace: plugin.namespace.clone(),
            target_configs: plugin.target_configs().iter().map(|config| json!(config)).collect(),
            ..Default::default()
        };
        let index = PluginIndex::read(&directory).map_err(|error| io::Error::other(error.to_string()))?;
        // A client that sends the current digest has the files already.
        if index.as_ref().is_none_or(|index| Some(index.digest.as_str()) != digest) {
            schema.files = texts(&root, MAX_SCHEMA)?;
        }
        schema.schema_digest = formwork_plugin_host::schema_digest(&directory).filter(|_| !plugin.built_in);
        schema.index = index.map(|index| json!(index));
        Ok(Some(schema))
    }
}

/// The UTF-8 files below a directory. Links and hidden files are left out: they may be or lead to something else.
fn texts(root: &Path, limit: u64) -> io::Result<BTreeMap<String, String>> {
    let mut files = BTreeMap::new();
    let mut size = 0;
    let is_visible = |entry: &DirEntry| entry.file_name().to_str().is_some_and(|name| !name.starts_with('.'));
    for entry in WalkDir::new(root).min_depth(1).into_iter().filter_entry(is_visible) {
        let entry =
            entry.map_err(|error| error.into_io_error().expect("only a followed link can form a loop"))?;
        if entry.file_type().is_file() {
            size += entry.path().symlink_metadata()?.len();
            if size > limit {
                return Err(io::Error::other(format!("the schema is larger than {limit} bytes")));
            }
            let path = entry.path();
            if let Ok(text) = String::from_utf8(fs::read(path)?) {
                files.insert(path.strip_prefix(root).unwrap_or(path).display().to_string(), text);
            }
        }
    }
    Ok(files)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_schemas_own_files_are_read() {
        let directory = tempfile::tempdir().expect("a directory");
        let root = directory.path().join("schema");
        fs::create_dir_all(root.join("v1")).expect("created");
        for path in ["schema/a.pkl", "schema/v1/b.pkl", "schema/.env", "key"] {
            fs::write(directory.path().join(path), "12345").expect("written");
        }
        std::os::unix::fs::symlink("../key", root.join("link.pkl")).expect("linked");
        assert_eq!(texts(&root, 10).expect("read").into_keys().collect::<Vec<_>>(), ["a.pkl", "v1/b.pkl"]);
        assert!(texts(&root, 9).is_err());
    }
}
