//! The story and the faults of a sequence.

use super::Provider;
use super::tofu::Outcome;
use crate::Error;
use crate::backend::Variables;
use crate::model::SECRET;
use crate::project::{Project, Ran};
use std::fmt;

/// The result of one sequence. It displays as the whole story, up to the first command with a fault.
#[derive(Debug, Default)]
pub struct Report {
    /// The seed that generated it.
    pub seed: u64,
    /// The ways in which Formwork did worse than OpenTofu; empty if it passed.
    pub faults: Vec<String>,
    /// How many applies of both tools were compared.
    pub compared: usize,
    /// How many values of OpenTofu's plans were looked for in Formwork's.
    pub values: usize,
    /// How many of those were arguments of data sources.
    pub arguments: usize,
    /// How many edits Formwork refused with a good reason.
    pub refusals: usize,
    /// The provider of a sequence on real servers.
    pub(super) provider: Option<Provider>,
    pub(super) story: Vec<String>,
}

impl Report {
    /// The command that plays this sequence again.
    pub fn reproduction(&self) -> String {
        let servers = self.provider.map_or_default(|provider| format!(" --servers {}", provider.name()));
        format!("cargo xtask sweep versus{servers} --seed {} --sequences 1", self.seed)
    }

    /// Runs a command and adds it to the story. It is a fault if it reveals the secret.
    pub(super) fn run_formwork(
        &mut self,
        project: &Project<'_>,
        line: &str,
        variables: &Variables,
    ) -> Result<Ran, Error> {
        let ran = project.run(line, variables, None)?;
        self.story.push(format!("$ formwork {line}"));
        self.story.extend(ran.transcript());
        if ran.printed(SECRET) {
            self.faults.push("the command printed the secret".to_owned());
        }
        let files = project.files_with(SECRET)?;
        self.faults.extend(files.iter().map(|file| format!("{} has the secret", file.display())));
        Ok(ran)
    }

    pub(super) fn tell_of_tofu(&mut self, command: &str, outcome: &Outcome) {
        self.story.push(format!("$ tofu {command}"));
        self.story.extend(outcome.changes.iter().chain(&outcome.errors).map(|line| format!("  | {line}")));
    }
}

impl fmt::Display for Report {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(formatter, "=== seed {}", self.seed)?;
        self.story.iter().try_for_each(|line| writeln!(formatter, "{line}"))?;
        self.faults.iter().try_for_each(|fault| writeln!(formatter, "FAULT: {fault}"))?;
        write!(formatter, "To reproduce: {}", self.reproduction())
    }
}
