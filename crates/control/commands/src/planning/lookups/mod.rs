//! Lookups: data sources and outputs that a forma reads while the client evaluates it.
//!
//! The client asks for each one, and sends the answers back with the forma. A plan is made from the evaluated forma
//! alone, so it cannot differ from the one that was shown. A saved plan repeats lookups only to find out that it is outdated.
//!
//! | file | job |
//! |---|---|
//! | `data.rs`, `outputs.rs` | answer a lookup |
//! | `planned.rs` | the outputs that a plan gives its stacks, for the lookups between the parts of a merged forma |
//! | `capabilities.rs` | the lookup that sources make of their targets, and the safeguard for its failure |
//! | `revealed.rs` | the right of a source to read an object's secrets |
//! | `assumed.rs`, `answers.rs` | repeat the lookups of a saved plan, and compare the answers |
//! | `values.rs` | the form in which values leave the server |
//! | `checks.rs` | the checks of the lookups of a plan |

mod answers;
mod assumed;
mod capabilities;
pub(crate) mod checks;
mod data;
pub mod outputs;
mod planned;
mod revealed;
mod values;

pub(crate) use assumed::assumed_outputs;
pub(crate) use capabilities::{check_no_loss_by_guess, check_no_loss_by_sight};
pub use data::DataLookups;
pub use outputs::WantedOutputs;
pub use planned::PlannedOutputs;
pub(crate) use planned::{OutputForecast, watched_references};

use formwork_core_model::{Diagnostic, ErrorCode, Json, Path, ProjectId, Secret};
use formwork_forma_model::{Lookup, LookupKind};
use formwork_services::error::ControlError;

/// A request for one lookup.
#[derive(Clone, Debug)]
pub struct LookUp {
    /// The project.
    pub project_id: Option<ProjectId>,
    /// Its source.
    pub kind: LookupKind,
    /// The type of the data source, or the name of the stack or formation.
    pub name: String,
    /// For a data source: the label of a stored target, or a declaration as in a forma in JSON.
    pub target: Secret<Json>,
    /// The properties of the data source; or the names of the wanted outputs, null for all.
    pub arguments: Secret<Json>,
    /// Whether the target may lead to another place than the one that has its resources.
    pub take_over: bool,
}

/// The error for a lookup without a complete answer.
pub fn failed(asked: &Lookup, why: &str, hint: &str) -> ControlError {
    error(ErrorCode::EvaluationFailed, ErrorCode::LookupFailed, asked, why, hint)
}

/// The error for a lookup that depends on something which is still to be created or changed.
pub fn too_early(asked: &Lookup, why: &str, hint: &str) -> ControlError {
    error(ErrorCode::UnknownReference, ErrorCode::LookupTooEarly, asked, why, hint)
}

fn error(code: ErrorCode, precise: ErrorCode, asked: &Lookup, why: &str, hint: &str) -> ControlError {
    let error = Diagnostic::error(code, Path::root(), format!("Cannot look up {asked}: {why}"));
    ControlError::validation("Nothing was changed.").with_diagnostics([error.refined(precise).hint(hint)])
}
