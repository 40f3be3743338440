//! Arguments of `rules`.

use super::StateScope;
use clap::Subcommand;
use std::path::PathBuf;

#[derive(Debug, Subcommand)]
pub(crate) enum Rules {
    /// List the stored rules, and those in the project's `rules` folder
    List {
        #[command(flatten)]
        scope: StateScope,
    },
    /// Print the text of a stored rule
    Show {
        /// The rule's name
        name: String,
        #[command(flatten)]
        scope: StateScope,
    },
    /// Store a rule, so that every plan must pass it; only an admin may
    Add {
        /// The rule's file, whose name is the rule's. A stored rule of that name is replaced
        file: PathBuf,
        #[command(flatten)]
        scope: StateScope,
    },
    /// Remove a stored rule; only an admin may
    Remove {
        /// The rule's name
        name: String,
        #[command(flatten)]
        scope: StateScope,
    },
    /// Show which past operations a rule would have stopped
    Test {
        /// The files of the rules; by default, those in the project's `rules` folder
        #[arg(value_name = "FILE")]
        files: Vec<PathBuf>,
        /// The number of operations to test, newest first
        #[arg(long, value_name = "N", default_value_t = 1000, value_parser = clap::value_parser!(u32).range(1..=10_000))]
        limit: u32,
        #[command(flatten)]
        scope: StateScope,
    },
}

impl Rules {
    pub(crate) fn scope(&self) -> &StateScope {
        let (Self::List { scope }
        | Self::Show { scope, .. }
        | Self::Add { scope, .. }
        | Self::Remove { scope, .. }
        | Self::Test { scope, .. }) = self;
        scope
    }

    /// Whether the command changes nothing.
    pub(crate) fn only_reads(&self) -> bool {
        !matches!(self, Self::Add { .. } | Self::Remove { .. })
    }
}
