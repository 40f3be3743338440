//! The differences between a configuration and its translation.

use std::fmt;

/// The kind of a difference. Its [name](Self::name) is stable, so that scripts can count warnings.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cause {
    /// A function has no translation.
    Function,
    /// A template has no translation.
    Template,
    /// Another expression has no translation.
    Expression,
    /// A calculation needs a value that only an apply gives.
    KnownAfterApply,
    /// A translation does not evaluate.
    EvaluationFailed,
    /// A translation gives a result that differs from the state.
    DiffersFromState,
    /// A data source cannot be declared.
    DataSource,
    /// No stack has the outputs of another state.
    RemoteState,
    /// A value is secret, or no state has it.
    Secret,
    /// A validation or a condition is left out.
    Validation,
    /// A provisioner is left out.
    Provisioner,
    /// A setting of `lifecycle` has no counterpart.
    Lifecycle,
    /// A resource is not imported.
    NotImported,
    /// A module and a resource depend on each other.
    Cycle,
    /// A module reads the name of the workspace.
    Workspace,
    /// A provider's setting does not follow its expression.
    Provider,
}

impl Cause {
    /// Its name in messages.
    pub fn name(self) -> &'static str {
        match self {
            Self::Function => "function",
            Self::Template => "template",
            Self::Expression => "expression",
            Self::KnownAfterApply => "known-after-apply",
            Self::EvaluationFailed => "evaluation-failed",
            Self::DiffersFromState => "differs-from-state",
            Self::DataSource => "data-source",
            Self::RemoteState => "remote-state",
            Self::Secret => "secret",
            Self::Validation => "validation",
            Self::Provisioner => "provisioner",
            Self::Lifecycle => "lifecycle",
            Self::NotImported => "not-imported",
            Self::Cycle => "cycle",
            Self::Workspace => "workspace",
            Self::Provider => "provider",
        }
    }
}

/// A part of a configuration that is replaced by its value, or left out.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Warning {
    /// The configuration file.
    pub file: String,
    /// The line, counted from 1.
    pub line: usize,
    /// The kind of the difference.
    pub cause: Cause,
    /// The difference and its reason. It quotes no value.
    pub message: String,
}

impl fmt::Display for Warning {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}:{}: {} [{}]", self.file, self.line, self.message, self.cause.name())
    }
}
