//! The limits on a command that `formwork mcp` runs for a coding assistant. Each forma is checked before it is planned,
//! and the plan is handed to the MCP server instead of being printed.

#![cfg_attr(not(feature = "mcp"), allow(dead_code, reason = "only `mcp` supervises"))]

use crate::error::CommandError;
use formwork_api::Detail;
use formwork_core_model::ErrorCode;
use parking_lot::Mutex;
use serde_json::Value;
use std::cell::RefCell;
use std::sync::Arc;

/// Checks a forma in JSON. The error is a clause that says why it is refused.
pub(crate) type Check = Arc<dyn Fn(&Value) -> Result<(), String> + Send + Sync>;

/// The warnings of a command, from any thread.
#[derive(Clone, Default)]
pub(crate) struct Warnings(Arc<Mutex<Vec<Detail>>>);

impl Warnings {
    /// Adds warnings, except those that are already there: a forma may be evaluated more than once.
    pub(crate) fn add(&self, warnings: impl IntoIterator<Item = Detail>) {
        let mut all = self.0.lock();
        let new: Vec<Detail> = warnings.into_iter().filter(|warning| !all.contains(warning)).collect();
        all.extend(new);
    }

    pub(crate) fn take(&self) -> Vec<Detail> {
        std::mem::take(&mut self.0.lock())
    }
}

/// The check that a supervised command must pass, and the places for its results.
pub(crate) struct Supervision {
    pub(crate) check: Check,
    pub(crate) warnings: Warnings,
    pub(crate) plan: RefCell<Option<CapturedPlan>>,
}

/// A plan that was saved and not shown.
pub(crate) struct CapturedPlan {
    /// The server's response.
    pub(crate) answer: Value,
    /// The text of its plan file; `None` if it would be refused.
    pub(crate) text: Option<String>,
    /// The request for its review, if a stack requires one.
    pub(crate) review: Option<ReviewRequest>,
}

/// A request to `POST /reviews`.
#[derive(serde::Serialize, serde::Deserialize)]
pub(crate) struct ReviewRequest {
    pub(crate) body: Value,
    pub(crate) query: Vec<(String, String)>,
}

impl ReviewRequest {
    pub(crate) fn query(&self) -> Vec<(&str, &str)> {
        self.query.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect()
    }
}

impl Supervision {
    /// Fails if a forma in JSON may not be planned.
    pub(crate) fn check_allowed(&self, forma: &Value) -> Result<(), CommandError> {
        (self.check)(forma).map_err(|reason| forbidden(&reason))
    }
}

/// The error for something that an assistant may not do.
pub(crate) fn forbidden(reason: &str) -> CommandError {
    CommandError::ForPerson {
        code: ErrorCode::Forbidden,
        message: format!("Refused for an assistant: {reason}."),
    }
}
