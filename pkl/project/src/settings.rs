//! A project's `evaluatorSettings`, which control how its modules are evaluated.

use indexmap::IndexMap;
use pkl_data::units::{Amount, DurationUnit, Unit as _};
use serde::Deserialize;
use std::time::Duration;

/// The settings of `pkl:EvaluatorSettings`. Those that are not set are `None`.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(rename_all = "camelCase", default)]
#[expect(missing_docs, reason = "the fields are those of `pkl:EvaluatorSettings`")]
pub struct Settings {
    pub external_properties: Option<IndexMap<String, String>>,
    pub env: Option<IndexMap<String, String>>,
    pub allowed_modules: Option<Vec<String>>,
    pub allowed_resources: Option<Vec<String>>,
    pub color: Option<String>,
    pub no_cache: Option<bool>,
    pub module_path: Option<Vec<String>>,
    pub timeout: Option<Time>,
    pub module_cache_dir: Option<String>,
    pub root_dir: Option<String>,
    pub http: Option<Http>,
    pub external_module_readers: Option<IndexMap<String, ExternalReader>>,
    pub external_resource_readers: Option<IndexMap<String, ExternalReader>>,
    pub trace_mode: Option<String>,
}

/// How requests are made.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(default)]
pub struct Http {
    /// The proxy that they go through.
    pub proxy: Option<Proxy>,
    /// Prefixes of URLs, each with its replacement.
    pub rewrites: Option<IndexMap<String, String>>,
    /// The headers that are sent, by a glob pattern of URLs and by name.
    pub headers: Option<IndexMap<String, IndexMap<String, HeaderValues>>>,
}

/// The values of a header. They are often credentials, so `Debug` hides them.
#[derive(Clone, PartialEq, Eq, Deserialize)]
#[serde(untagged)]
pub enum HeaderValues {
    /// One value.
    One(String),
    /// Any number of values.
    Many(Vec<String>),
}

impl std::fmt::Debug for HeaderValues {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("HeaderValues(..)")
    }
}

/// The proxy that requests go through.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Proxy {
    /// Its URL.
    pub address: Option<String>,
    /// The hosts that are reached without it.
    pub no_proxy: Vec<String>,
}

/// A process that reads modules or resources.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ExternalReader {
    /// The program.
    pub executable: String,
    /// Its arguments.
    #[serde(default)]
    pub arguments: Option<Vec<String>>,
    /// The directory that it runs in.
    #[serde(default)]
    pub working_dir: Option<String>,
}

/// A duration as Pkl has it.
#[derive(Clone, Debug, PartialEq, Deserialize)]
pub struct Time {
    value: f64,
    unit: String,
}

impl Time {
    /// The duration, if it isn't negative.
    pub fn duration(&self) -> Option<Duration> {
        let amount = Amount::new(self.value, DurationUnit::parse(&self.unit)?);
        Duration::try_from_secs_f64(amount.value_in(DurationUnit::Seconds)).ok()
    }
}
