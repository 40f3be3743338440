//! The wire type of a revision: the template and the parameters of one successful deploy of a formation.

use crate::Time;
use formwork_model::Json;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The template and parameters of a successful deploy.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct FormationRevision {
    /// The formation.
    pub formation_id: String,
    /// Counts the formation's successful deploys, from 1.
    pub revision: u64,
    /// The operation that applied it.
    pub operation_id: String,
    /// Who began that.
    pub actor: String,
    /// When it ended.
    pub created_at: Time,
    /// The parameters it was applied with; `no_echo` ones read `***`.
    #[schema(required, value_type = Option<Object>)]
    pub resolved_parameters: Option<Json>,
    /// The template, expressions as written, credentials masked; absent in lists.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Object>)]
    pub template: Option<Json>,
}
