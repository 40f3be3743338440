//! The same upgrades, removal, random edits and failing upgrades of a chart, with Formwork and with Helm.
//!
//! Helm's cluster is the judge. `values`, `words`, `generated`, `remedy` and `judge` are pure. `testing/README.md`
//! describes the method.

mod chart;
mod generated;
mod hooks;
mod judge;
mod remedy;
mod report;
mod side;
mod trial;
mod values;
mod words;

pub use report::Report;

use formwork_rig::Cluster;
use std::path::Path;
use trial::Trial;

/// The minor version of Kubernetes that the clusters must have.
pub const MINOR: u8 = 34;

/// The places in which the two tools install a chart.
#[derive(Clone, Copy, Debug)]
pub enum Clusters<'a> {
    /// An otherwise unused cluster for each tool. Objects of all kinds and namespaces are compared.
    Own {
        /// Helm's cluster.
        helm: &'a Cluster,
        /// Formwork's cluster.
        formwork: &'a Cluster,
    },
    /// Two namespaces of a cluster that other tests use too. The chart must stay in its namespace, and not name it.
    Shared {
        /// The cluster.
        cluster: &'a Cluster,
        /// Helm's namespace.
        helm: &'static str,
        /// Formwork's namespace.
        formwork: &'static str,
    },
}

/// The cause of a failed upgrade.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Failure {
    /// A `pre-upgrade` Job fails.
    PreUpgradeHook,
    /// The API server rejects a new object, although a dry run accepts it.
    RejectedObject,
    /// A Deployment's new pod never becomes ready.
    UnreadyWorkload,
    /// A `post-upgrade` Job fails.
    PostUpgradeHook,
}

impl Failure {
    /// Every kind.
    pub const ALL: [Self; 4] =
        [Self::PreUpgradeHook, Self::RejectedObject, Self::UnreadyWorkload, Self::PostUpgradeHook];

    /// Its name in `failure.yaml`.
    fn name(self) -> &'static str {
        match self {
            Self::PreUpgradeHook => "pre-upgrade",
            Self::RejectedObject => "rejected",
            Self::UnreadyWorkload => "unready",
            Self::PostUpgradeHook => "post-upgrade",
        }
    }
}

/// The settings of a comparison.
#[derive(Clone, Copy)]
pub struct Comparison<'a> {
    /// The binary.
    pub formwork: &'a Path,
    /// The clusters, which are left as they were found.
    pub clusters: Clusters<'a>,
    /// The major version of the Helm that judges, and with which Formwork renders.
    pub helm_version: u8,
    /// The seed of the edits.
    pub seed: u64,
    /// The number of edits that Helm must accept.
    pub edits: usize,
    /// The upgrades that fail.
    pub failures: &'a [Failure],
    /// Gets a line for each step.
    pub log: &'a dyn Fn(&str),
}

impl Comparison<'_> {
    /// Compares the tools on the chart in a directory, or on its versions in `DIRECTORY/VERSION`.
    /// The file `DIRECTORY.yaml`, if there is one, has the first values, and `DIRECTORY/VERSION.yaml` those from an upgrade on.
    pub fn run(&self, directory: &Path) -> Report {
        let mut report = Report { chart: directory.display().to_string(), ..Report::default() };
        if let Err(error) = Trial::run(*self, directory, &mut report) {
            report.faults.push(format!("The comparison ended early: {error}"));
        }
        report
    }
}
