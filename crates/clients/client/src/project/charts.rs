//! The Helm charts in a project's lock.

use super::lock::{ARCHIVES_MARKER, LockedPlugin};
use serde::de::{IgnoredAny, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};
use std::collections::BTreeMap;
use std::fmt;

/// The name of a dummy entry among the plugins of a lock that has charts. An older Formwork that does not support
/// charts fails to parse the entry, and quotes its text. Without the entry, it would rewrite the lock without the
/// charts.
pub(super) const MARKER: &str = "(charts)";
pub(super) const MARKER_TEXT: &str = "This lock has Helm charts, and needs a Formwork that supports them";

/// A chart from a repository or a registry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct LockedChart {
    /// Its name in the repository, or its whole reference.
    pub chart: String,
    /// The URL of its repository.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repository: Option<String>,
    /// The version or range that the forma asks for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub constraint: Option<String>,
    /// Whether its registry is reached without TLS.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub plain_http: bool,
    /// The exact version.
    pub version: String,
    /// The digest of its archive.
    pub digest: String,
}

/// Reads the plugins of a lock, without [`MARKER`] and [`ARCHIVES_MARKER`].
pub(super) fn plugins<'de, D: Deserializer<'de>>(
    from: D,
) -> Result<BTreeMap<String, LockedPlugin>, D::Error> {
    struct Plugins;

    impl<'de> Visitor<'de> for Plugins {
        type Value = BTreeMap<String, LockedPlugin>;

        fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
            formatter.write_str("a map")
        }

        fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Self::Value, A::Error> {
            let mut plugins = BTreeMap::new();
            while let Some(name) = entries.next_key::<String>()? {
                if name == MARKER || name == ARCHIVES_MARKER {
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
    use super::super::lock::{FILE, Lock};
    use super::*;

    #[test]
    fn charts_survive_a_new_lock_and_stop_a_reader_that_would_drop_them() {
        let root = tempfile::tempdir().expect("a directory");
        let chart = serde_json::json!({"chart": "a/b", "version": "1.0.0", "digest": "sha256:00"});
        let mut lock = Lock::default();
        lock.charts_mut().insert("a/b".to_owned(), LockedChart::deserialize(chart).expect("valid"));
        Lock::of(std::iter::empty(), &lock).write(root.path()).expect("written");
        assert_eq!(Lock::read(root.path()).expect("read"), Some(lock));
        let text = std::fs::read_to_string(root.path().join(FILE)).expect("read");
        let older = serde_json::from_str::<BTreeMap<String, BTreeMap<String, LockedPlugin>>>(&text);
        assert!(older.expect_err("it is unreadable").to_string().contains(MARKER_TEXT));
    }
}
