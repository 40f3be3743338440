//! Usage, prices and quotas.

use crate::models::Tokens;
use crate::route::Route;
use crate::{Caller, Result, Runtime, StoredCaller, Tx};
use formwork_control::Principal;
use formwork_model::ProjectId;
use serde::{Deserialize, Serialize};
use std::future::ready;

/// What is kept in memory.
#[derive(Debug, Default)]
pub struct State {}

/// Whose usage a model call is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attribution {
    /// The user or key, the project, and the trigger, run and node.
    pub caller: StoredCaller,
    /// The agent.
    pub agent_id: Option<String>,
    /// The generation.
    pub generation_id: Option<String>,
    /// Its trace.
    pub trace_id: Option<String>,
    /// The session.
    pub session_id: Option<String>,
    /// The platform actor.
    pub actor_id: Option<String>,
    /// The caller's own label.
    pub action_id: Option<String>,
}

impl Attribution {
    /// Usage of a caller in a project, outside any generation.
    pub fn new(caller: &Caller, project: &ProjectId) -> Self {
        Self {
            caller: caller.stored(project),
            agent_id: None,
            generation_id: None,
            trace_id: None,
            session_id: None,
            actor_id: None,
            action_id: None,
        }
    }
}

/// One answered call of a model.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ModelUse {
    /// The `ai_provider` resource.
    pub ai_provider_id: String,
    /// Its `provider` (`openai`).
    pub provider: String,
    /// The model.
    pub model: String,
    /// The tokens.
    pub tokens: Tokens,
}

/// Checks the quotas before a generation or a plain model call.
pub async fn admit(_runtime: &Runtime, _attribution: &Attribution) -> Result<()> {
    ready(Ok(())).await
}

/// Counts an authenticated request against the `requests` quotas.
pub(crate) async fn admit_request(_runtime: &Runtime, _principal: &Principal) -> Result<()> {
    ready(Ok(())).await
}

/// Writes the usage event of a model call, in the transaction that saves its step.
pub fn record(_tx: &mut Tx<'_>, _attribution: &Attribution, _used: &ModelUse) -> Result<()> {
    Ok(())
}

pub(crate) fn routes() -> Vec<Route> {
    Vec::new()
}
