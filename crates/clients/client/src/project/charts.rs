//! The Helm charts in a project's lock.

use serde::{Deserialize, Serialize};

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

#[cfg(test)]
mod tests {
    use super::super::lock::Lock;
    use super::*;

    #[test]
    fn charts_survive_a_new_lock() {
        let root = tempfile::tempdir().expect("a directory");
        let chart = serde_json::json!({"chart": "a/b", "version": "1.0.0", "digest": "sha256:00"});
        let mut lock = Lock::default();
        lock.charts_mut().insert("a/b".to_owned(), LockedChart::deserialize(chart).expect("valid"));
        Lock::from_schemas(std::iter::empty(), &lock).write(root.path()).expect("written");
        assert_eq!(Lock::read(root.path()).expect("read"), Some(lock));
    }
}
