//! The parts of a command's work, and their names.

use formwork_engine::progress::Phase as ServerPhase;

/// A part of the work of this process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Phase {
    /// Parsing the command line, and finding the project.
    StartUp,
    /// Evaluating a forma's properties, since a flag may be one of them.
    Properties,
    /// Finding a server, or opening the store and the plugins.
    Opening,
    Evaluating,
    /// Expanding charts and manifests.
    #[cfg_attr(not(feature = "kubernetes"), allow(dead_code, reason = "there are no charts"))]
    Expanding,
    /// Waiting for a response. The server's own phases divide it further.
    Requesting,
    /// Running the plans of Terraform roots on their own backends.
    #[cfg_attr(not(feature = "terraform"), allow(dead_code, reason = "there are no roots"))]
    PlanningRoots,
    /// Printing a plan.
    Printing,
    WaitingForUser,
    WaitingForLock,
    /// Following an operation.
    Applying,
    /// Stopping the plugins, and closing the store.
    Closing,
    /// Everything else, such as encoding requests and decoding responses.
    Other,
}

impl Phase {
    /// The words of the status line; `None` for a phase that is brief, or uses the terminal itself.
    pub(super) fn status(self) -> Option<&'static str> {
        match self {
            Self::Opening => Some("opening the state"),
            Self::Evaluating => Some("evaluating"),
            Self::Expanding => Some("rendering charts and manifests"),
            Self::Requesting => Some("working"),
            Self::PlanningRoots => Some("planning the roots"),
            _ => None,
        }
    }

    /// The name of its row in the timings.
    pub(super) fn title(self) -> &'static str {
        match self {
            Self::StartUp => "start-up",
            Self::Properties => "finding the forma's flags",
            Self::Opening => "opening the state",
            Self::Evaluating => "evaluation",
            Self::Expanding => "charts and manifests",
            Self::Requesting => "other request time",
            Self::PlanningRoots => "the roots' plans",
            Self::Printing => "printing the plan",
            Self::WaitingForUser => "waiting for you",
            Self::WaitingForLock => "waiting for a lock",
            Self::Applying => "applying",
            Self::Closing => "shutdown",
            Self::Other => "other",
        }
    }
}

/// The names of one of the server's phases.
pub(super) struct ServerPhaseNames {
    pub(super) phase: ServerPhase,
    /// The words of the status line.
    pub(super) status: &'static str,
    /// The name of its row in the timings.
    pub(super) title: &'static str,
}

/// The server's phases that have a row of their own, in the order of the rows.
pub(super) const SERVER_PHASES: [ServerPhaseNames; 7] = [
    ServerPhaseNames {
        phase: ServerPhase::LoadingState,
        status: "loading the state",
        title: "loading state",
    },
    ServerPhaseNames {
        phase: ServerPhase::Connecting,
        status: "connecting to targets",
        title: "connecting to targets",
    },
    ServerPhaseNames { phase: ServerPhase::Reading, status: "reading", title: "reads" },
    ServerPhaseNames { phase: ServerPhase::Asking, status: "asking providers", title: "providers' plans" },
    ServerPhaseNames { phase: ServerPhase::Planning, status: "planning", title: "planning" },
    ServerPhaseNames { phase: ServerPhase::Checking, status: "checking the plan", title: "safety check" },
    ServerPhaseNames {
        phase: ServerPhase::Starting,
        status: "starting the operation",
        title: "starting the operation",
    },
];
