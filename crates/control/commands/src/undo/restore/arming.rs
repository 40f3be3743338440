//! Prepares an apply for its restore: warns of the steps that cannot be undone, and keeps the facts that it will overwrite.

use super::records::EarlierRecords;
use super::{Restorer, limits};
use crate::formae::RestoreOnFailure;
use crate::start::AppliedForma;
use crate::undo::before::Before;
use crate::undo::secrets::EarlierSecrets;
use async_trait::async_trait;
use formwork_core_model::restore::RestoreRole;
use formwork_core_model::{Action, ErrorCode, InstanceKey, Json, ProjectId, Row, RowId, Secret};
use formwork_deploy::authorise::AuthorisedCaller;
use formwork_deploy::prepare::PreparedPlan;
use formwork_deploy::shared::request::Intent;
use formwork_deploy::shared::request::options::RequestOptions;
use formwork_deploy::shared::restore::RestoreNote;
use formwork_services::error::ControlError;
use formwork_services::request::environment::EnvironmentName;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The facts from before an apply that neither the state nor the history has.
pub(super) struct RestoreInputs {
    pub(super) secrets: EarlierSecrets,
    /// The objects that the apply may change.
    pub(super) before: BTreeMap<RowId, Before>,
    pub(super) records: EarlierRecords,
    /// The rows of the data sources that the apply reads again.
    pub(super) data_sources: Vec<Row>,
    /// The options of the apply that hold for its restore too.
    pub(super) options: RequestOptions,
}

/// [`RestoreInputs`] as they are encrypted.
#[derive(Serialize, Deserialize)]
struct StoredInputs {
    secrets: BTreeMap<String, Json>,
    #[serde(default)]
    texts: BTreeMap<String, Json>,
    #[serde(default)]
    before: BTreeMap<RowId, Before>,
    records: EarlierRecords,
    data_sources: Vec<Row>,
    environment: Option<EnvironmentName>,
    project_rules: BTreeMap<String, String>,
}

impl RestoreInputs {
    /// Decrypts the inputs from the note that an apply has stored for its restore.
    pub(super) fn open(key: &InstanceKey, note: &RestoreNote) -> Result<Self, ControlError> {
        let unreadable =
            || ControlError::new(ErrorCode::SecretNotDecryptable, "Its record cannot be decrypted.");
        let opened = key.open(&associated_data(&note.project), &note.inputs).map_err(|_| unreadable())?;
        let stored: StoredInputs = serde_json::from_slice(opened.expose()).map_err(|_| unreadable())?;
        let concealed = |all: BTreeMap<String, Json>| -> BTreeMap<String, Secret<Json>> {
            all.into_iter().map(|(digest, value)| (digest, Secret::new(value))).collect()
        };
        Ok(Self {
            secrets: EarlierSecrets { plaintexts: concealed(stored.secrets), texts: concealed(stored.texts) },
            before: stored.before,
            records: stored.records,
            data_sources: stored.data_sources,
            options: RequestOptions {
                environment: stored.environment,
                project_rules: Arc::new(stored.project_rules),
                ..RequestOptions::default()
            },
        })
    }
}

#[async_trait]
impl RestoreOnFailure for Restorer {
    async fn arm(
        &self,
        caller: &AuthorisedCaller,
        prepared: &mut PreparedPlan,
        options: &RequestOptions,
        intent: Intent,
    ) -> Result<(), ControlError> {
        if prepared.plan.restore != Some(RestoreRole::Apply) {
            return Ok(());
        }
        let (secrets, lost_inputs) = self.earlier_secrets(caller, prepared).await?;
        let warnings = limits::warnings(prepared, &self.services.catalog, &lost_inputs);
        prepared.warnings.extend(warnings);
        if intent == Intent::Run {
            let exposed = |all: BTreeMap<String, Secret<Json>>| -> BTreeMap<String, Json> {
                all.into_iter().map(|(digest, value)| (digest, value.expose().clone())).collect()
            };
            let records = EarlierRecords::before(&*self.services.reader, prepared).await?;
            let stored = StoredInputs {
                secrets: exposed(secrets.plaintexts),
                texts: exposed(secrets.texts),
                before: Before::all(prepared),
                records,
                data_sources: data_sources(prepared),
                environment: options.environment.clone(),
                project_rules: BTreeMap::clone(&options.project_rules),
            };
            let plaintext = Secret::new(serde_json::json!(stored).to_string());
            let bound_to = associated_data(&prepared.plan.project);
            prepared.restore_inputs = Some(self.services.key.seal(&bound_to, plaintext.expose().as_bytes()));
        }
        Ok(())
    }

    fn attend_started(self: Arc<Self>, applied: &AppliedForma) {
        if let Some(apply) = &applied.operation
            && applied.planned.plan.restore == Some(RestoreRole::Apply)
        {
            self.attend(apply);
        }
    }
}

/// The present rows of the data sources that a plan reads again.
fn data_sources(prepared: &PreparedPlan) -> Vec<Row> {
    let reads = prepared.plan.steps.iter().filter(|step| step.action == Action::Read && step.has_inputs());
    let read: BTreeSet<&RowId> = reads.filter_map(|step| step.row.existing()).collect();
    prepared.rows.iter().filter(|row| row.current.is_some() && read.contains(&row.id)).cloned().collect()
}

fn associated_data(project: &ProjectId) -> Vec<u8> {
    format!("restore-inputs:{project}").into_bytes()
}
