//! The facts that a plan assumed, a change of which makes it outdated. The guard `assumptions` checks them.

use crate::shared::history::confirmations::LatestConfirmations;
use formwork_core_model::{ErrorCode, Json, RowId, StepId};
use formwork_services::error::ControlError;
use formwork_store_core::ObjectWrite;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The assumptions of a saved plan or a review, by kind. Its steps add the rows and objects that they change, as they saw them,
/// and the plan adds its [files](formwork_core_model::InputFile).
///
/// They are no part of the plan's hash. Those that are not stored here are derived when the plan is opened.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Assumptions {
    /// The number of the project's latest operation when planning began, or 0. `None` unless the plan was saved.
    pub after_operation: Option<u64>,
    /// The latest confirmations of the stacks that it changes.
    pub confirmations: LatestConfirmations,
    /// The rows that it uses, with their revisions.
    #[serde(rename = "used")]
    pub rows: BTreeMap<RowId, u64>,
    /// The objects that a review depends on.
    #[serde(skip)]
    pub objects: ObjectFingerprints,
    /// The lookups of outputs with their answers, as the wire has them.
    #[serde(skip)]
    pub outputs: Vec<Json>,
    /// The reads of data sources, if it can lose data.
    pub reads: Vec<AssumedRead>,
}

/// A read of a data source with its answer. It may hold credentials, so it is stored only encrypted.
#[derive(Clone, Serialize, Deserialize)]
pub struct AssumedRead {
    pub type_name: String,
    pub target: Json,
    pub arguments: Json,
    pub take_over: bool,
    /// The attributes that count; `None` for all.
    pub attributes: Option<BTreeSet<String>>,
    pub values: Json,
}

impl std::fmt::Debug for AssumedRead {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(&self.type_name)
    }
}

/// The state of an object, as far as a review depends on it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Fingerprint {
    Absent,
    /// It exists, without drift that counts.
    Present,
    /// It exists, and this is the digest of its drift or of its properties.
    Digest(String),
}

/// The fingerprints of the objects that steps do not compare themselves: those of a destroy, which is planned without reads,
/// those inside a module, and those without a row. They are taken at the submission, so older drift never outdates a review.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ObjectFingerprints {
    /// Those of the objects that rows have.
    pub(crate) owned: BTreeMap<StepId, Fingerprint>,
    /// Those of the objects that steps create or import.
    pub(crate) unowned: BTreeMap<StepId, Fingerprint>,
    /// The names of those steps, by which another plan of the same changes has them.
    pub(crate) names: BTreeMap<StepId, String>,
}

impl ObjectFingerprints {
    /// The fingerprints in a form that does not depend on the numbers of the steps.
    pub fn by_name(&self) -> Json {
        let fingerprints = |id: &StepId| serde_json::json!([self.owned.get(id), self.unowned.get(id)]);
        Json::Object(self.names.iter().map(|(id, name)| (name.clone(), fingerprints(id))).collect())
    }
}

/// The error for a record that changed between planning and starting. `subject` begins the sentence.
pub fn outdated(subject: &str) -> ControlError {
    let message = format!("{subject} changed while the deploy was being prepared. Try again.");
    ControlError::new(ErrorCode::PlanOutdated, message)
}

/// The id of the record that a write depends on, with its expected version: `None` if it must not exist.
pub fn expected_version(write: &ObjectWrite) -> Option<(&str, Option<u64>)> {
    match write {
        ObjectWrite::Insert(object) => Some((&object.id, None)),
        ObjectWrite::Update(change) if change.expected_version.is_some() => {
            Some((&change.id, change.expected_version))
        }
        ObjectWrite::Update(_) | ObjectWrite::Delete { .. } => None,
    }
}
