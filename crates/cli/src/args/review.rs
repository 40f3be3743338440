//! Arguments of `review`.

use super::{FormaDecisions, FormaOutput, StateScope};
use clap::{Args, Subcommand};

#[derive(Debug, Subcommand)]
pub(crate) enum Review {
    /// List reviews, newest first
    List {
        /// Only those with this status
        #[arg(long, value_parser = ["pending", "approved", "rejected", "applied", "outdated"])]
        status: Option<String>,
        /// Only those that affect this stack or formation
        #[arg(long, value_name = "NAME")]
        stack: Option<String>,
        /// Only those that were submitted with this `--review-source`
        #[arg(long = "review-source", value_name = "KEY")]
        source: Option<String>,
        #[command(flatten)]
        page: super::Page,
        #[command(flatten)]
        scope: StateScope,
    },
    /// Show a review with its plan
    Show {
        #[command(flatten)]
        review: ReviewId,
        /// Show long values in full, and the properties of more than 50 new resources
        #[arg(long)]
        all_properties: bool,
    },
    /// Approve a review; this needs a person's login
    Approve(Verdict),
    /// Reject a review, or withdraw your own
    Reject(Verdict),
    /// Apply exactly the plan of an approved review
    Apply {
        #[command(flatten)]
        review: ReviewId,
        /// Show the plan and whether the review can be applied, and change nothing
        #[arg(long = "dry-run", alias = "simulate")]
        simulate: bool,
        #[command(flatten)]
        decisions: FormaDecisions,
    },
    /// Make a stack or formation require approval; without `--stack`, list those that do
    Require {
        /// The stack or formation
        #[arg(long, value_name = "NAME")]
        stack: Option<String>,
        /// Let the person who submitted a review approve it
        #[arg(long, requires = "stack")]
        allow_self: bool,
        /// The number of people who must approve; without it, the number stays, and is 1 at first
        #[arg(long, requires = "stack", value_name = "N", value_parser = clap::value_parser!(u32).range(1..=10))]
        approvers: Option<u32>,
        /// Guard its whole account, cluster or server (at first), or only its own objects and those inside them
        #[arg(long, requires = "stack", value_parser = ["place", "objects"])]
        covers: Option<String>,
        /// Also cover other guarded stacks' updates of their own objects
        #[arg(long, requires = "stack")]
        forbid_own_updates: bool,
        #[command(flatten)]
        scope: StateScope,
    },
    /// Submit a review that lifts a requirement
    Lift {
        /// The stack or formation
        #[arg(long, value_name = "NAME")]
        stack: String,
        /// Keep the requirement, and only allow self-approval
        #[arg(long)]
        allow_self: bool,
        /// Keep the requirement, and only lower the number of approvers to this
        #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=10))]
        approvers: Option<u32>,
        /// Keep the requirement, and only narrow it to the stack's own objects and those inside them
        #[arg(long, value_parser = ["objects"])]
        covers: Option<String>,
        /// Keep the requirement, and only leave other guarded stacks' updates of their own objects to their approvers
        #[arg(long)]
        allow_own_updates: bool,
        /// The reason, for reviewers
        #[arg(long, short, value_name = "TEXT", value_parser = super::lock_timeout::parse_message)]
        message: Option<String>,
        #[command(flatten)]
        scope: StateScope,
    },
}

#[derive(Debug, Args)]
pub(crate) struct ReviewId {
    /// The review's id
    #[arg(value_name = "REVIEW_ID")]
    pub(crate) id: String,
    #[command(flatten)]
    pub(crate) output: FormaOutput,
}

#[derive(Debug, Args)]
pub(crate) struct Verdict {
    #[command(flatten)]
    pub(crate) review: ReviewId,
    /// A comment for the submitter
    #[arg(long, value_name = "TEXT")]
    pub(crate) comment: Option<String>,
}

impl Review {
    pub(crate) fn output(&self) -> &FormaOutput {
        match self {
            Self::List { scope, .. } | Self::Require { scope, .. } | Self::Lift { scope, .. } => {
                &scope.output
            }
            Self::Show { review, .. }
            | Self::Apply { review, .. }
            | Self::Approve(Verdict { review, .. })
            | Self::Reject(Verdict { review, .. }) => &review.output,
        }
    }

    /// Whether the command changes nothing.
    pub(crate) fn only_reads(&self) -> bool {
        match self {
            Self::Require { stack, .. } => stack.is_none(),
            Self::Apply { simulate, .. } => *simulate,
            _ => matches!(self, Self::List { .. } | Self::Show { .. }),
        }
    }
}
