//! A complete test run of a plugin. It checks the contracts for each type that the author's scenarios declare, and then
//! deploys the scenarios themselves.

use crate::bench::{Bench, BenchError};
use crate::contracts::{Attempt, TrialTools, attempts};
use crate::scenarios::ScenarioError;
use crate::served::Served;
use formwork_core_model::{Catalog, PluginHints, TypeName};
use formwork_plugin::ResourcePlugin;
use formwork_plugin_conformance::conformance::{Listener, Report};
use formwork_plugin_conformance::lifecycle::{Scenario, ScenarioReport, run_into};
use futures_util::future::BoxFuture;
use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

/// How long one call of the contracts may take, if the whole trial has time for it.
const PATIENCE: Duration = Duration::from_secs(60);

/// A plugin to test, with its scenarios.
pub struct Trial {
    catalog: Arc<dyn Catalog>,
    hints: Arc<PluginHints>,
    served: Served,
    scenarios: Vec<Scenario>,
    attempts: Vec<Attempt>,
    listener: Option<Listener>,
}

/// The results of a trial.
#[derive(Clone, Debug, Default)]
pub struct TrialReport {
    /// The contracts.
    pub contracts: Report,
    /// The scenarios, in their order.
    pub scenarios: Vec<ScenarioReport>,
    /// The types that no scenario declares.
    pub untried: Vec<TypeName>,
    /// The time limit, if it was exceeded. Objects that the plugin had created by then may still exist.
    pub overdue: Option<Duration>,
}

impl Trial {
    /// Prepares a trial of the types of a catalogue. `served` lists each plugin with its types.
    ///
    /// # Errors
    /// [`ScenarioError`] if a resource's `metadata.contracts` is invalid.
    pub fn new(
        catalog: Arc<dyn Catalog>,
        served: Vec<(Arc<dyn ResourcePlugin>, Vec<TypeName>)>,
        scenarios: Vec<Scenario>,
    ) -> Result<Self, ScenarioError> {
        let attempts = attempts(&scenarios)?;
        Ok(Self {
            catalog,
            hints: Arc::default(),
            served: Served(served),
            scenarios,
            attempts,
            listener: None,
        })
    }

    /// Deploys the scenarios with the hints that the plugin declares.
    #[must_use]
    pub fn with_hints(mut self, hints: PluginHints) -> Self {
        self.hints = Arc::new(hints);
        self
    }

    /// Also checks that no secret appears in the processes' output, which `listener` receives.
    #[must_use]
    pub fn overhearing(mut self, listener: Listener) -> Self {
        self.listener = Some(listener);
        self
    }

    /// Runs the trial for at most `limit`, even if the plugin hangs.
    ///
    /// # Errors
    /// [`BenchError`] if the test bench cannot be set up.
    pub fn run(&self, limit: Duration) -> BoxFuture<'_, Result<TrialReport, BenchError>> {
        Box::pin(async move {
            let mut report = TrialReport { untried: self.untried(), ..TrialReport::default() };
            match tokio::time::timeout(limit, self.run_into(limit, &mut report)).await {
                Ok(run) => run?,
                Err(_) => report.overdue = Some(limit),
            }
            Ok(report)
        })
    }

    /// Runs all tests. Results go into `report` as they come, so that they survive a timeout.
    async fn run_into(&self, limit: Duration, report: &mut TrialReport) -> Result<(), BenchError> {
        let patience = PATIENCE.min(limit / 2);
        for attempt in &self.attempts {
            let tools = TrialTools { catalog: &*self.catalog, patience, listener: self.listener.as_ref() };
            attempt.run(&self.served, &tools, &mut report.contracts).await;
        }
        for scenario in &self.scenarios {
            report.scenarios.push(ScenarioReport::new(scenario));
            let Some(into) = report.scenarios.last_mut() else { continue };
            // Each scenario starts with an empty store.
            let bench =
                Bench::open(Arc::clone(&self.catalog), Arc::clone(&self.hints), self.served.0.clone())
                    .await?;
            run_into(&bench, scenario, into).await;
        }
        Ok(())
    }

    /// The served types that no scenario declares.
    fn untried(&self) -> Vec<TypeName> {
        let tried: BTreeSet<&str> = self.attempts.iter().map(Attempt::type_name).collect();
        let served = self.served.0.iter().flat_map(|(_, types)| types);
        served.filter(|name| !tried.contains(name.as_str())).cloned().collect()
    }
}

impl TrialReport {
    /// Whether the plugin does what it must, and in time.
    pub fn is_passed(&self) -> bool {
        self.overdue.is_none()
            && self.contracts.is_conformant()
            && self.scenarios.iter().all(ScenarioReport::is_conformant)
    }

    /// How many contracts and phases are broken.
    pub fn broken(&self) -> usize {
        let phases = self.scenarios.iter().map(|scenario| scenario.broken().count());
        self.contracts.broken().count() + phases.sum::<usize>()
    }
}

impl fmt::Display for TrialReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.contracts)?;
        for scenario in &self.scenarios {
            write!(f, "{scenario}")?;
        }
        for type_name in &self.untried {
            writeln!(f, "skipped    {type_name}: no scenario declares one")?;
        }
        Ok(())
    }
}
