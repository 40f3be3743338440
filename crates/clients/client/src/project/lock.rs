//! `formwork.lock`: the plugins of a project, their versions, and the checksums of its plugins, providers, modules and
//! charts.

use super::charts::LockedChart;
use super::modules::{self, LockedModule};
use crate::error::SchemaError;
use formwork_plugin_host::{InstalledSchema, PublishedArchives};
use serde::de::{IgnoredAny, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::{fmt, io};

pub use crate::locked_providers::{FILE, LockedProvider, Provenance, ProviderOrigin};

/// The names of two entries among the plugins of a lock up to 0.5.0, which hold only a text.
const TEXT_ENTRIES: [&str; 2] = ["(archives)", "(charts)"];

/// The content of `formwork.lock`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lock {
    #[serde(deserialize_with = "plugins")]
    plugins: BTreeMap<String, LockedPlugin>,
    #[serde(default, deserialize_with = "modules::entries", skip_serializing_if = "BTreeMap::is_empty")]
    modules: BTreeMap<String, LockedModule>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    charts: BTreeMap<String, LockedChart>,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    roots: BTreeSet<String>,
}

/// A plugin in the lock file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LockedPlugin {
    /// The exact version.
    pub version: String,
    /// Set if the plugin is that of a Terraform or OpenTofu provider.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub provider: Option<LockedProvider>,
    /// Its archives by platform, if it was installed from one.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub archives: PublishedArchives,
    /// The digest of its schema, if it has no archives and is neither built in nor a provider's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub schema: Option<String>,
}

impl LockedPlugin {
    /// An entry with only a version.
    pub fn of_version(version: String) -> Self {
        Self { version, provider: None, archives: PublishedArchives::new(), schema: None }
    }

    /// Whether a schema is that of the locked plugin.
    pub fn admits_schema(&self, schema: &InstalledSchema) -> bool {
        let provenance = schema.index.as_ref().and_then(Provenance::from_index);
        self.admits(&schema.version, provenance.as_ref())
            && schema.origin.satisfies(&self.archives)
            && (self.schema.is_none() || self.schema == schema.digest)
    }

    /// Whether an installed plugin has the locked version, and a provider's the locked package.
    pub fn admits(&self, version: &str, provenance: Option<&Provenance>) -> bool {
        let has_package =
            |locked: &LockedProvider| provenance.is_some_and(|installed| installed.is_in(&locked.hashes));
        self.version == version && self.provider.as_ref().is_none_or(has_package)
    }
}

impl Lock {
    /// The lock of these installed schemas. It keeps the entries of `old` that admit them, with their checksums of
    /// other platforms.
    pub fn from_schemas<'a>(schemas: impl Iterator<Item = &'a InstalledSchema>, old: &Self) -> Self {
        let entry = |schema: &InstalledSchema| {
            let provenance = schema.index.as_ref().and_then(Provenance::from_index);
            let kept = old.entry(&schema.name).filter(|locked| locked.admits_schema(schema));
            let archives = match kept {
                Some(locked) if !locked.archives.is_empty() => locked.archives.clone(),
                _ => schema.origin.published(),
            };
            let provider = kept
                .and_then(|locked| locked.provider.clone())
                .or(provenance.map(|installed| installed.provider));
            let digest = schema.digest.clone().filter(|_| archives.is_empty());
            (
                schema.name.clone(),
                LockedPlugin { version: schema.version.clone(), provider, archives, schema: digest },
            )
        };
        let plugins = schemas.filter(|schema| !old.is_module_package(&schema.name));
        Self { plugins: plugins.map(entry).collect(), ..old.without_plugins() }
    }

    /// The same modules and charts, with no plugin locked.
    #[must_use]
    pub fn without_plugins(&self) -> Self {
        Self { plugins: BTreeMap::new(), ..self.clone() }
    }

    /// The Helm charts, each by its address and the version that a forma asks for.
    pub fn charts(&self) -> &BTreeMap<String, LockedChart> {
        &self.charts
    }

    /// The Helm charts, for changing them.
    pub fn charts_mut(&mut self) -> &mut BTreeMap<String, LockedChart> {
        &mut self.charts
    }

    /// The directories of the Terraform root modules, relative to the project. Their lock files choose its providers.
    pub fn roots(&self) -> &BTreeSet<String> {
        &self.roots
    }

    /// The directories of the root modules, for changing them.
    pub fn roots_mut(&mut self) -> &mut BTreeSet<String> {
        &mut self.roots
    }

    /// The modules, by their names.
    pub fn modules(&self) -> &BTreeMap<String, LockedModule> {
        &self.modules
    }

    /// The Terraform modules, for changing them.
    pub fn modules_mut(&mut self) -> &mut BTreeMap<String, LockedModule> {
        &mut self.modules
    }

    /// Whether the dependency of this name is the package of the modules, and not a plugin's schema.
    pub fn is_module_package(&self, name: &str) -> bool {
        name == modules::PACKAGE && !self.modules.is_empty()
    }

    /// The same lock with these entries added or replaced.
    #[must_use]
    pub fn with(mut self, entries: &[(String, LockedPlugin)]) -> Self {
        self.plugins.extend(entries.iter().cloned());
        self
    }

    /// The entry of a plugin.
    pub fn entry(&self, name: &str) -> Option<&LockedPlugin> {
        self.plugins.get(name)
    }

    /// All entries, by the plugins' names.
    pub fn entries(&self) -> impl Iterator<Item = (&str, &LockedPlugin)> {
        self.plugins.iter().map(|(name, entry)| (name.as_str(), entry))
    }

    /// Reads the lock of the project in `root`, if it has one.
    ///
    /// # Errors
    /// The file cannot be read or parsed.
    pub fn read(root: &Path) -> Result<Option<Self>, SchemaError> {
        let path = root.join(FILE);
        let text = match formwork_diagnostics::text::read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            read => read.map_err(SchemaError::reading(&path))?,
        };
        serde_json::from_str(&text).map(Some).map_err(|source| {
            let mistake = formwork_diagnostics::json_mistake(&text, source.line(), source.column());
            let mistake = if source.is_syntax() { mistake } else { None };
            SchemaError::InvalidLock { path, mistake, source }
        })
    }

    /// Writes the lock of the project in `root`.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn write(&self, root: &Path) -> Result<(), SchemaError> {
        let path = root.join(FILE);
        let text = format!("{:#}\n", serde_json::json!(self));
        formwork_files::rewrite(&path, text.as_bytes()).map_err(SchemaError::writing(&path))
    }

    /// The locked versions of providers, by the names of their plugins.
    pub fn provider_versions(&self) -> BTreeMap<String, String> {
        let providers = self.entries().filter(|(_, entry)| entry.provider.is_some());
        providers.map(|(name, entry)| (name.to_owned(), entry.version.clone())).collect()
    }

    /// The locked versions of the other plugins, by their names.
    pub(super) fn plugin_versions(&self) -> BTreeMap<String, String> {
        let plugins = self.entries().filter(|(_, entry)| entry.provider.is_none());
        plugins.map(|(name, entry)| (name.to_owned(), entry.version.clone())).collect()
    }

    /// The locked version of a plugin.
    pub fn version(&self, name: &str) -> Option<&str> {
        self.plugins.get(name).map(|plugin| plugin.version.as_str())
    }
}

/// Reads the plugins of a lock, without the [`TEXT_ENTRIES`].
fn plugins<'de, D: Deserializer<'de>>(from: D) -> Result<BTreeMap<String, LockedPlugin>, D::Error> {
    struct Plugins;

    impl<'de> Visitor<'de> for Plugins {
        type Value = BTreeMap<String, LockedPlugin>;

        fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
            formatter.write_str("a map")
        }

        fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Self::Value, A::Error> {
            let mut plugins = BTreeMap::new();
            while let Some(name) = entries.next_key::<String>()? {
                if TEXT_ENTRIES.contains(&name.as_str()) {
                    entries.next_value::<IgnoredAny>()?;
                } else {
                    plugins.insert(name, entries.next_value()?);
                }
            }
            Ok(plugins)
        }
    }

    from.deserialize_map(Plugins)
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_plugin_host::{PluginOrigin, PublishedArchive};
    use std::fs;

    fn archives(platform: &str, sha256: &str) -> PublishedArchives {
        let archive = PublishedArchive { url: "https://example.com/a".to_owned(), sha256: sha256.to_owned() };
        [(platform.to_owned(), archive)].into()
    }

    /// The lock that follows `old` if version 1.0.0 of the plugin `a` has this origin.
    fn lock_of(origin: PluginOrigin, old: &Lock) -> Lock {
        Lock::from_schemas(std::iter::once(&schema_of(origin, "first")), old)
    }

    fn schema_of(origin: PluginOrigin, digest: &str) -> InstalledSchema {
        InstalledSchema {
            name: "a".to_owned(),
            version: "1.0.0".to_owned(),
            directory: "a".into(),
            scratch: Vec::new(),
            index: None,
            origin,
            digest: Some(digest.to_owned()),
        }
    }

    fn downloaded(platform: &str) -> PluginOrigin {
        PluginOrigin::Archive { sha256: "01".to_owned(), published: archives(platform, "01") }
    }

    #[test]
    fn archives_are_kept_until_another_build_is_accepted() {
        let pinned = lock_of(downloaded("linux_amd64"), &Lock::default());
        assert_eq!(pinned.plugins["a"].archives, archives("linux_amd64", "01"));
        assert_eq!(lock_of(downloaded("darwin_arm64"), &pinned), pinned);
        assert_eq!(lock_of(PluginOrigin::Server, &pinned), pinned);
        assert!(lock_of(PluginOrigin::Unverified, &pinned).plugins["a"].archives.is_empty());
    }

    #[test]
    fn a_plugin_without_an_archive_is_locked_by_its_schema() {
        let pinned = lock_of(PluginOrigin::Unverified, &Lock::default());
        for origin in [PluginOrigin::Unverified, PluginOrigin::Server, downloaded("linux_amd64")] {
            assert!(pinned.plugins["a"].admits_schema(&schema_of(origin.clone(), "first")));
            assert!(!pinned.plugins["a"].admits_schema(&schema_of(origin, "second")));
        }
    }

    #[test]
    fn the_text_entries_of_an_earlier_lock_are_skipped_and_not_written() {
        let root = tempfile::tempdir().expect("a directory");
        let lock = lock_of(downloaded("linux_amd64"), &Lock::default());
        let mut earlier = serde_json::json!(lock);
        earlier["plugins"]["(archives)"] = "This lock has checksums of plugins".into();
        earlier["plugins"]["(charts)"] = "This lock has Helm charts".into();
        fs::write(root.path().join(FILE), earlier.to_string()).expect("written");
        assert_eq!(Lock::read(root.path()).expect("read").as_ref(), Some(&lock));
        lock.write(root.path()).expect("written");
        assert!(!fs::read_to_string(root.path().join(FILE)).expect("read").contains('('));
    }

    #[test]
    fn a_lock_is_read_back_as_editors_save_it() {
        let root = tempfile::tempdir().expect("a directory");
        assert_eq!(Lock::read(root.path()).expect("read"), None);
        let lock = Lock::default().with(
            &[("postgres", "0.2.0"), ("local", "0.1.0")]
                .map(|(name, version)| (name.to_owned(), LockedPlugin::of_version(version.to_owned()))),
        );
        lock.write(root.path()).expect("written");
        let text = fs::read_to_string(root.path().join(FILE)).expect("read");
        assert!(text.find("local") < text.find("postgres"), "{text}");
        fs::write(root.path().join(FILE), format!("\u{feff}{}", text.replace('\n', "\r\n")))
            .expect("written");
        assert_eq!(Lock::read(root.path()).expect("read"), Some(lock));
        fs::write(root.path().join(FILE), "<<<<<<< HEAD\n").expect("written");
        assert!(matches!(Lock::read(root.path()), Err(SchemaError::InvalidLock { .. })));
    }
}
