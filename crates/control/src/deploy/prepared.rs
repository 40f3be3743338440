//! Completes the planner's output, and checks that a plan is the one that was approved.

use super::{Assessor, Clearance, Consent, FinishedPlan, PreparedPlan};
use crate::ControlError;
use formwork_core_model::{
    InputLeaf, InputPart, Json, Observation, Plan, PlanHash, Row, RowId, Secret, SecretSlots, SlotId, Step,
    WireCode,
};
use formwork_planner::PlanOutput;
use std::collections::{BTreeMap, BTreeSet};

impl Assessor {
    /// Completes the output of the planner with the stored secrets that the plan sends again, and checks it.
    ///
    /// # Errors
    /// `SECRET_NOT_DECRYPTABLE`, and those of [`check`](Self::check).
    pub(crate) async fn prepare(
        &self,
        p: &Clearance,
        output: PlanOutput,
        rows: Vec<Row>,
        observed: BTreeMap<RowId, Observation>,
        consent: &Consent,
    ) -> Result<PreparedPlan, ControlError> {
        let PlanOutput { plan, mut secrets, warnings, partial_texts } = output;
        self.add_row_secrets(&plan, &rows, &mut secrets).await?;
        let (hash, warnings) = (plan.hash(), warnings.iter().cloned().collect());
        let finished = FinishedPlan { plan: plan.into(), hash, secrets, rows, observed, warnings };
        let mut prepared = self.check(p, finished, consent).await?;
        prepared.partial_texts = partial_texts;
        Ok(prepared)
    }

    /// Rejects a plan other than the approved one. If the approved plan was saved, the error names the first
    /// difference.
    pub(crate) async fn demand_hash(
        &self,
        prepared: &PreparedPlan,
        approved: Option<PlanHash>,
    ) -> Result<(), ControlError> {
        let Some(approved) = approved.filter(|approved| *approved != prepared.hash) else { return Ok(()) };
        let difference = self.first_difference(approved, &prepared.plan).await;
        let difference = difference.unwrap_or_else(|| {
            "The template, its parameters, the ledger or the live state changed.".to_owned()
        });
        Err(ControlError::new(
            WireCode::PlanOutdated,
            format!("The plan is not the one that was approved. {difference} Plan again."),
        )
        .with_meta(serde_json::json!({ "approved": approved, "planned": prepared.hash })))
    }

    /// Describes the first step in which a plan differs from the saved, approved one.
    async fn first_difference(&self, approved: PlanHash, planned: &Plan) -> Option<String> {
        let saved = self.reader.saved_plan(&approved).await.ok()??;
        let (old, new) = (&saved.plan.steps, &planned.steps);
        let differs = |index: &usize| old.get(*index).map(Step::whole) != new.get(*index).map(Step::whole);
        let position = (0..old.len().max(new.len())).find(differs)?;
        let words = |step: Option<&Step>| {
            step.map_or_else(
                || "nothing".to_owned(),
                |step| format!("{} `{}`", step.action.name(), step.label),
            )
        };
        Some(format!(
            "The first step that differs: the approved plan has {}, the new one has {}.",
            words(old.get(position)),
            words(new.get(position))
        ))
    }

    /// Adds the plaintexts of the secrets that rows store and that the plan sends again.
    async fn add_row_secrets(
        &self,
        plan: &Plan,
        rows: &[Row],
        secrets: &mut SecretSlots,
    ) -> Result<(), ControlError> {
        let mut wanted = wanted_slots(plan);
        wanted.retain(|slot| !secrets.contains_key(slot));
        if wanted.is_empty() {
            return Ok(());
        }
        for row in rows {
            for (slot, sealed) in self.reader.row_slots(&row.id).await? {
                if wanted.remove(&slot) {
                    let aad = format!("row:{}:{slot}", row.id);
                    secrets.insert(slot, open_json(&self.key, aad.as_bytes(), &sealed)?);
                }
            }
        }
        Ok(())
    }
}

fn open_json(
    key: &formwork_core_model::InstanceKey,
    aad: &[u8],
    sealed: &formwork_core_model::Sealed,
) -> Result<Secret<Json>, ControlError> {
    let refused = || {
        ControlError::new(
            WireCode::SecretNotDecryptable,
            "A stored secret cannot be decrypted with this instance key.",
        )
    };
    let opened = key.open(aad, sealed).map_err(|_| refused())?;
    serde_json::from_slice(opened.expose()).map(Secret::new).map_err(|_| refused())
}

/// The slots that a plan's inputs name.
fn wanted_slots(plan: &Plan) -> BTreeSet<SlotId> {
    let mut wanted = BTreeSet::new();
    for inputs in plan.steps.iter().filter_map(|step| step.inputs.as_ref()) {
        inputs.for_each_leaf(&mut |_, leaf| match leaf {
            InputLeaf::Secret { slot, .. } => {
                wanted.insert(slot.clone());
            }
            InputLeaf::Template(parts) => wanted.extend(parts.iter().filter_map(|part| match part {
                InputPart::Secret { slot, .. } => Some(slot.clone()),
                _ => None,
            })),
            InputLeaf::Ref(_) | InputLeaf::Kept(_) => {}
        });
    }
    wanted
}
