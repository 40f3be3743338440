//! Binds a plan file to the environment (such as `prod`) and the state (the server or database) that it was made for.
//!
//! The server cannot check this itself: two states may share an encryption key, and two environments may share a state.
//!
//! The scope is a line of JSON before the plan. Versions that do not know it reject the file.

use crate::context::context;
use crate::error::CommandError;
use crate::session::Session;
use serde::{Deserialize, Serialize};
use serde_json::json;

/// The only member of the first line.
const MARK: &str = "formwork_plan_scope";

/// The environment and the state of a command.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Scope {
    environment: Option<String>,
    /// The address of the server or the database; `None` for a machine's own state.
    state: Option<String>,
}

impl Scope {
    fn from_session(session: &Session) -> Self {
        Self {
            environment: context().environment().map(str::to_owned),
            state: session.address().map(str::to_owned),
        }
    }

    fn describe_environment(&self) -> String {
        self.environment
            .as_ref()
            .map_or_else(|| "no environment".to_owned(), |name| format!("the environment `{name}`"))
    }

    fn describe_state(&self) -> String {
        self.state
            .as_ref()
            .map_or_else(|| "a machine's own state".to_owned(), |address| format!("the state at `{address}`"))
    }
}

/// The text of a plan file. It has a scope if the project has an environment or names its state.
pub(super) fn with_header(session: &Session, plan: &str) -> String {
    let context = context();
    let project = context.project().ok().flatten();
    if project
        .is_some_and(|project| project.environment().is_some() || matches!(project.state(), Ok(Some(_))))
    {
        format!("{}\n{plan}", json!({ MARK: Scope::from_session(session) }))
    } else {
        plan.to_owned()
    }
}

/// Checks a plan file's scope, and returns the plan without it. If no environment is selected, as in a CI job that has
/// only the file, the plan's own is accepted.
///
/// # Errors
/// It was made for another environment or another state.
pub(super) fn checked(session: &Session, mut text: String) -> Result<String, CommandError> {
    let now = Scope::from_session(session);
    let has_header = text.starts_with(&format!("{{\"{MARK}\""));
    let end = if has_header { text.find('\n') } else { None };
    let made = match end {
        Some(end) => {
            let header: serde_json::Value =
                serde_json::from_str(text.drain(..=end).as_str()).unwrap_or_default();
            Scope::deserialize(&header[MARK]).map_err(|_| {
                CommandError::Argument("the plan was edited or damaged; save a new one".to_owned())
            })?
        }
        // A file without a header has no environment, and is accepted for any state.
        None => Scope { environment: None, state: now.state.clone() },
    };
    let (made, now) = if now.environment.is_some() && made.environment != now.environment {
        (made.describe_environment(), now.describe_environment())
    } else if made.state != now.state {
        (made.describe_state(), now.describe_state())
    } else {
        return Ok(text);
    };
    Err(CommandError::Argument(format!(
        "the plan was made for {made}, and this command uses {now}. Apply it in the project and the environment that it \
         was made for, or save a new one"
    )))
}
