//! The choices that a request makes: its purpose, its options and its decisions.

pub mod decisions;
pub mod emergency;
pub mod options;

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The purpose for which a request makes its plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Intent {
    /// Shows it.
    Preview,
    /// Writes it to a plan file.
    Save,
    /// Submits it for review.
    Review,
    /// Starts it.
    Run,
}

impl Intent {
    /// The intent of a request that has the option `simulate`.
    pub fn of_simulation(simulate: bool) -> Self {
        if simulate { Self::Preview } else { Self::Run }
    }

    /// Whether the guards go on after a refusal that stops the request. Otherwise they would call plugins and write to
    /// the audit log for a change that cannot happen.
    pub(crate) fn lists_all_obstacles(self) -> bool {
        matches!(self, Self::Preview | Self::Save)
    }
}

/// The questions to providers that not everybody may ask, by their keys.
pub type AskedQuestions = BTreeMap<String, Asked>;

/// How a question was asked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Asked {
    /// For a caller who may apply the plan.
    Freely,
    /// In the sandbox of sent code.
    Confined,
}

/// The objects that a plan reads. Data sources are read in any case.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Refresh {
    /// Every object of its stacks.
    #[default]
    All,
    /// Those that it would change, those that the changes refer to, and those whose stored state is in doubt.
    Changed,
    /// None. Such a plan is only a preview.
    None,
}

impl Refresh {
    /// The name that users write.
    pub fn name(self) -> &'static str {
        match self {
            Self::All => "all",
            Self::Changed => "changed",
            Self::None => "none",
        }
    }

    /// The mode with this name.
    pub fn from_name(name: &str) -> Option<Self> {
        [Self::All, Self::Changed, Self::None].into_iter().find(|mode| mode.name() == name)
    }
}
