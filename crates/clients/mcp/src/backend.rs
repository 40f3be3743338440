//! The jobs that the MCP tools leave to the program which embeds the server, and their replies.

use crate::Failure;
use formwork_api::Detail;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::PathBuf;

/// The `State` that a backend gives to a command whose process has died.
pub const INTERRUPTED: &str = "Interrupted";

/// Runs jobs with the routes, permissions and checks of the CLI.
pub trait Backend: Send + Sync + 'static {
    /// Runs one job for the MCP client of this name. The call blocks, and several may run at once.
    ///
    /// # Errors
    /// The job's error.
    fn run(&self, client: &str, job: Job) -> Result<Reply, Failure>;
}

/// One piece of work. It has no `Debug`, since it may hold secrets.
#[derive(Serialize, Deserialize)]
pub enum Job {
    /// Restores the project's schemas. The reply is a [`Schemas`].
    Schemas,
    /// The reply is the page of this error code.
    Explain(String),
    /// The reply is the list of the responses.
    Read(Vec<Get>),
    /// Checks a source as `formwork validate` does.
    Validate(Source),
    /// Plans a source and saves the plan. The reply is a [`SavedPlan`].
    Plan(PlanJob),
    /// The reply is a drift report. With a source, its member `absorb` has the edits that would absorb the drift.
    Drift {
        /// The source to compare with.
        source: Option<Source>,
        /// The only stack or formation to check.
        stack: Option<String>,
    },
    /// Checks that the plan file with this text can still be applied. The reply is a `FormaAnswer`.
    Preview(String),
    /// Applies the plan file with this text. The reply is a `FormaAnswer`, and the operation goes on after it.
    Start(String),
    /// Sends the [`SavedPlan::submission`] of a plan. The reply is the review, with its `url` if it has one.
    Submit(Value),
    /// Waits for an operation to end. The reply is its `CommandStatuses`, whether it has ended or not.
    Operation {
        /// Its id.
        id: String,
        /// The longest wait.
        seconds: u64,
    },
}

/// A `GET` request.
#[derive(Debug, Serialize, Deserialize)]
pub struct Get {
    /// The route, below `/api/v1`.
    pub path: String,
    /// The query, without the project.
    pub query: Vec<(String, String)>,
    /// Whether the route takes the project's id.
    pub is_in_project: bool,
    /// Whether the response is null if the caller may not read it.
    pub is_optional: bool,
    /// The stack that the assistant has named, if the query does not have it.
    pub stack: Option<String>,
}

impl Get {
    /// A request in the project. Parameters without a value are left out.
    pub(crate) fn new(path: impl Into<String>, query: &[(&str, Option<&str>)]) -> Self {
        let query = query.iter().filter_map(|(name, value)| Some(((*name).to_owned(), (*value)?.to_owned())));
        Self {
            path: path.into(),
            query: query.collect(),
            is_in_project: true,
            is_optional: false,
            stack: None,
        }
    }

    /// The same request, for a list in which this stack is looked for.
    pub(crate) fn for_stack(self, stack: &str) -> Self {
        Self { stack: Some(stack.to_owned()), ..self }
    }

    /// The same request, whose response is null instead of an error if the caller may not read it.
    pub(crate) fn optional(self) -> Self {
        Self { is_optional: true, ..self }
    }
}

/// A forma or a template, with the values of its variables.
#[derive(Serialize, Deserialize)]
pub struct Source {
    /// Its path as the assistant gave it. The backend must check that it is in the project.
    pub file: String,
    /// The values, as `-p` takes them.
    pub variables: Vec<(String, String)>,
    /// The names of those that are lists or objects. The backend must check that their types take those.
    pub collections: Vec<String>,
}

/// A request for a plan.
#[derive(Serialize, Deserialize)]
pub struct PlanJob {
    /// The id that the plan will have, which can name its file.
    pub id: String,
    /// The source.
    pub source: Source,
    /// For a template: the name of its formation.
    pub formation: Option<String>,
    /// Whether to plan the deletion of its resources.
    pub destroy: bool,
    /// Whether resources that it does not declare stay.
    pub patch: bool,
    /// Whether the plan may overwrite drift.
    pub overwrite_drift: bool,
}

/// The result of a job.
#[derive(Serialize, Deserialize)]
pub struct Reply {
    /// The document that the job describes.
    pub body: Value,
    /// The warnings that are not part of it.
    pub warnings: Vec<Detail>,
}

impl Reply {
    pub(crate) fn decode<T: DeserializeOwned>(self) -> Result<T, Failure> {
        serde_json::from_value(self.body).map_err(|_| Failure::unexpected())
    }
}

/// The packages that a project's formae can import.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Schemas {
    /// The directory of each, by the name that imports use. `None` for one that is not a directory of this machine.
    pub packages: BTreeMap<String, Option<PathBuf>>,
}

/// A plan that was made.
#[derive(Serialize, Deserialize)]
pub struct SavedPlan {
    /// The plan as a `FormaAnswer`.
    pub answer: Value,
    /// The text of its plan file; `None` if it would be refused.
    pub text: Option<String>,
    /// The command with which a person applies that file, if there is one.
    pub command: Option<String>,
    /// The backend's request for its review, if one of its stacks requires that. It may hold secrets.
    pub submission: Option<Value>,
}
