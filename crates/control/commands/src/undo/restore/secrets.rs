//! The secrets in a restore. The history has only their digests, so their plaintexts are collected before the apply.

use super::Restorer;
use crate::planning::generators::texts::properties_with_texts;
use crate::planning::local_files::{LocalFiles, Resend};
use crate::records::from_rows::{by_id, rebuild_declaration};
use crate::undo::secrets::{EarlierSecrets, drifted_secret, is_unchanged, own_secrets, text_at};
use formwork_core_model::restore::LastSteps;
use formwork_core_model::{
    Action, Catalog as _, Json, Observation, Path, Planned, PlannedLeaf, Row, RowId, Secret, Step, StepId,
    Stored, digest_of,
};
use formwork_deploy::authorise::AuthorisedCaller;
use formwork_deploy::prepare::PreparedPlan;
use formwork_forma_model::wire;
use formwork_services::error::ControlError;
use std::collections::{BTreeMap, HashMap};

/// For each step, a clause for each secret or file that could not be sent again.
pub(super) type LostInputs = BTreeMap<StepId, Vec<String>>;

impl Restorer {
    /// Collects the secrets that a plan's updates and early deletes replace: from the request, the state or a read.
    pub(super) async fn earlier_secrets(
        &self,
        caller: &AuthorisedCaller,
        prepared: &PreparedPlan,
    ) -> Result<(EarlierSecrets, LostInputs), ControlError> {
        let plan = &*prepared.plan;
        let last = LastSteps::from_plan(plan);
        let rows: HashMap<&RowId, &Row> = prepared.rows.iter().map(|row| (&row.id, row)).collect();
        let declared: BTreeMap<String, &Secret<Json>> = prepared
            .secrets
            .values()
            .map(|value| (digest_of(&self.services.key, value.expose()).hex(), value))
            .collect();
        let mut known = by_id(&prepared.rows);
        let mut secrets = EarlierSecrets::default();
        let mut lost_inputs = LostInputs::new();
        let mut resends = Vec::new();
        for step in &plan.steps {
            if last.contains(step) || !matches!(step.action, Action::Update | Action::Delete { .. }) {
                continue;
            }
            let Some(row) = step.row.existing().and_then(|id| rows.get(id).copied()) else { continue };
            let Some(object) = &row.current else { continue };
            resends.push(Resend { step, earlier: row, later: step.after.as_ref().map(Planned::masked) });
            let Some(resource) = rebuild_declaration(&self.services, &plan.project, row, &mut known).await?
            else {
                continue;
            };
            let mut replaced = own_secrets(&resource.properties, &object.sent);
            let kept_texts = row.texts_kept_by(&step.metadata);
            replaced.retain(|(path, _)| !kept_texts.contains(path));
            let mut wanted = Vec::new();
            if let Some(Observation::Present { properties, .. }) = prepared.observed.get(&row.id) {
                wanted.extend(
                    replaced.iter().filter_map(|(path, _)| drifted_secret(&object.echo, properties, path)),
                );
            }
            // The history will lack the secrets that are written in a text.
            let with_texts =
                properties_with_texts(&self.services, &plan.project, row, row, &resource.properties, &known)
                    .await?;
            for (path, digest) in &replaced {
                if let Some(text) = text_at(&with_texts, path) {
                    secrets.texts.insert(digest.hex(), Secret::new(wire::write_value(&text)));
                }
            }
            replaced.retain(|(_, digest)| !secrets.texts.contains_key(&digest.hex()));
            // The request may still declare the same value.
            for (_, digest) in &replaced {
                if let Some(value) = declared.get(&digest.hex()) {
                    secrets.plaintexts.insert(digest.hex(), Secret::clone(value));
                }
            }
            replaced.retain(|(path, digest)| {
                !secrets.plaintexts.contains_key(&digest.hex())
                    && !is_unchanged(step.after.as_ref(), path, *digest, &self.services.key)
            });
            // Look for the other changed secrets in the state, or read them from the provider.
            wanted.extend(replaced.iter().map(|(_, digest)| *digest));
            if !wanted.is_empty() {
                let found = self.pipeline.observer.sent_secrets(caller, &plan.project, row, wanted).await;
                secrets.plaintexts.extend(found.into_iter().map(|(digest, value)| (digest.hex(), value)));
            }
            replaced.retain(|(_, digest)| !secrets.plaintexts.contains_key(&digest.hex()));
            let mut lost: Vec<Path> = replaced.into_iter().map(|(path, _)| path).collect();
            lost.extend(self.added_write_only(step, &object.sent));
            let clause = |path: &Path| {
                format!(
                    "the present value of the secret `{path}` cannot be read, so it could not be sent again"
                )
            };
            lost_inputs.insert(step.id, lost.iter().map(clause).collect());
        }
        let files = LocalFiles::new(&self.planner, plan, &prepared.rows);
        for (resend, file) in files.changed(&resends).await {
            let clause = format!("`{}` has changed, and its earlier content is not stored", file.name);
            lost_inputs.entry(resend.step.id).or_default().push(clause);
        }
        Ok((secrets, lost_inputs))
    }

    /// The write-only secrets that an update adds. No declaration from the past takes one away.
    fn added_write_only(&self, step: &Step, sent: &Stored) -> Vec<Path> {
        let Some(rules) = self.services.catalog.get(&step.type_name) else { return Vec::new() };
        let mut added = Vec::new();
        for (name, value) in step.after.as_ref().and_then(Planned::members).unwrap_or_default() {
            let path = Path::of([&name]);
            if rules.schema().property(&name).is_some_and(|property| property.hint.write_only)
                && matches!(value, Planned::Leaf(PlannedLeaf::Secret(_)))
                && sent.at(&path).is_none()
            {
                added.push(path);
            }
        }
        added
    }
}
