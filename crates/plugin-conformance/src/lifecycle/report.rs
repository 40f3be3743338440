//! The phases of a scenario, and the report of their results.

use super::Scenario;
use crate::conformance::Verdict;
use serde::Serialize;
use std::fmt;

/// A phase of a scenario.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Phase {
    /// The template is deployed.
    Create,
    /// The creates return the declared properties.
    Verify,
    /// Deploying the same again would change nothing.
    ReApply,
    /// Reading the live objects shows no drift.
    Sync,
    /// An unmanaged object is discovered, and no managed one is.
    Discover,
    /// The variant is deployed in place.
    Update,
    /// The variant is deployed by replacing.
    Replace,
    /// An object that is deleted outside Formwork is detected and recreated.
    OutOfBandDelete,
    /// All objects are deleted.
    Destroy,
}

impl Phase {
    /// All phases, in the order in which they are reported.
    pub const ALL: [Self; 9] = [
        Self::Create,
        Self::Verify,
        Self::ReApply,
        Self::Sync,
        Self::Discover,
        Self::Update,
        Self::Replace,
        Self::OutOfBandDelete,
        Self::Destroy,
    ];

    /// The expected behaviour, in a sentence.
    pub fn sentence(self) -> &'static str {
        match self {
            Self::Create => "the template is deployed",
            Self::Verify => "the creates return the declared properties",
            Self::ReApply => "deploying the same again changes nothing",
            Self::Sync => "nothing drifts by itself",
            Self::Discover => "unmanaged objects are discovered, and managed ones are not",
            Self::Update => "a change in place keeps the object",
            Self::Replace => "a change that cannot be made in place replaces the object",
            Self::OutOfBandDelete => "an object deleted outside Formwork is detected and recreated",
            Self::Destroy => "nothing is left",
        }
    }
}

/// The result of a phase.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PhaseFinding {
    /// The phase.
    pub phase: Phase,
    /// Its result.
    pub verdict: Verdict,
}

/// The results of a scenario's phases.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScenarioReport {
    /// The scenario's name.
    pub name: String,
    /// One finding for each phase, in their order.
    pub findings: Vec<PhaseFinding>,
}

impl ScenarioReport {
    /// A report without findings.
    pub fn new(scenario: &Scenario) -> Self {
        Self { name: scenario.name.clone(), findings: Vec::new() }
    }

    /// Whether no phase is broken.
    pub fn is_conformant(&self) -> bool {
        self.broken().next().is_none()
    }

    /// The phases that are broken.
    pub fn broken(&self) -> impl Iterator<Item = &PhaseFinding> {
        self.findings.iter().filter(|finding| matches!(finding.verdict, Verdict::Broken { .. }))
    }
}

impl fmt::Display for ScenarioReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for PhaseFinding { phase, verdict } in &self.findings {
            verdict.write_line(f, &self.name, phase.sentence())?;
        }
        Ok(())
    }
}
