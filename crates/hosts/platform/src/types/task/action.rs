//! The `on_enter` of a workflow state: the work that starts when a task enters it, its retries and its transitions.

use super::state::Work;
use formwork_core_model::Json;
use serde::Deserialize;
use std::time::Duration;

/// The longest pause between two attempts.
const LONGEST_PAUSE: Duration = Duration::from_hours(30 * 24);

/// The work that entering a state starts, and where the task goes afterwards.
#[derive(Deserialize)]
pub struct Action {
    /// The work.
    pub dispatch: Dispatch,
    /// How often it is tried.
    pub retry: Option<Retry>,
    /// The transitions for its result. The first that matches is taken.
    pub on_complete: Option<Vec<Route>>,
    on_failure: Option<Fallback>,
}

/// The work of an action.
#[derive(Deserialize)]
pub struct Dispatch {
    /// The agent, orchestration or tool that it starts.
    #[serde(flatten)]
    pub target: Target,
    /// Its input, as expressions over `task`; or null.
    #[serde(default)]
    pub input_mapping: Json,
    /// Members to write to the payload, as expressions over `task` and `result`; or null.
    #[serde(default)]
    pub payload_writes: Json,
}

/// The object that an action starts.
#[derive(Clone, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum Target {
    /// An agent.
    Agent {
        /// Its id.
        agent_id: String,
    },
    /// An orchestration.
    Orchestration {
        /// Its id.
        orchestration_id: String,
    },
    /// A tool.
    Tool {
        /// Its id.
        tool_id: String,
        /// The action of a `builtin` or `mcp` tool.
        operation_id: Option<String>,
    },
}

impl Target {
    /// The kind of work that it does.
    pub fn work(&self) -> Work {
        match self {
            Self::Agent { .. } => Work::Generation,
            Self::Orchestration { .. } => Work::OrchestrationRun,
            Self::Tool { .. } => Work::ToolCall,
        }
    }
}

/// How often failed work is tried, and how long the pauses are.
#[derive(Clone, Copy, Deserialize)]
pub struct Retry {
    /// A whole number, which may be written as `3.0`.
    max_attempts: Option<f64>,
    backoff_seconds: Option<f64>,
    backoff_multiplier: Option<f64>,
}

impl Retry {
    /// The number of attempts, the first included.
    pub fn attempts(&self) -> u32 {
        (1..=10).rfind(|number| f64::from(*number) <= self.max_attempts.unwrap_or(1.0)).unwrap_or(1)
    }

    /// The pause after an attempt failed; `None` after the last.
    pub fn pause_after(&self, attempt: u32) -> Option<Duration> {
        let factor = self.backoff_multiplier.unwrap_or(1.0).powf(f64::from(attempt.saturating_sub(1)));
        let pause = Duration::try_from_secs_f64(self.backoff_seconds.unwrap_or(0.0) * factor);
        (attempt < self.attempts()).then(|| pause.unwrap_or(LONGEST_PAUSE).min(LONGEST_PAUSE))
    }
}

/// A transition for a result.
#[derive(Deserialize)]
pub struct Route {
    /// The condition, over `task` and `result`. Without one, the route always matches.
    pub when: Option<Json>,
    /// The transition.
    pub transition: String,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Fallback {
    Name(String),
    Object { transition: String },
}

impl Action {
    /// The transition to take when the last attempt has failed.
    pub fn on_failure(&self) -> Option<&str> {
        self.on_failure.as_ref().map(|(Fallback::Name(name) | Fallback::Object { transition: name })| &**name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_grow_by_the_multiplier_and_end_with_the_attempts() {
        let retry =
            Retry { max_attempts: Some(4.0), backoff_seconds: Some(5.0), backoff_multiplier: Some(2.0) };
        let seconds = [1, 2, 3, 4].map(|attempt| retry.pause_after(attempt).map(|pause| pause.as_secs()));
        assert_eq!(seconds, [Some(5), Some(10), Some(20), None]);
        assert_eq!(Retry { backoff_seconds: Some(1e300), ..retry }.pause_after(3), Some(LONGEST_PAUSE));
    }
}
