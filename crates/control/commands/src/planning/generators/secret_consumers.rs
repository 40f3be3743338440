//! Finds the resources that use a generated value, directly or through the secrets of others, in any stack.
//!
//! They are the generator's secret consumers. One is behind if it has an older value.

use super::readers::{has_earlier_value, readers_of, waiting_groups};
use super::{key_of_row, referent};
use crate::planning::common::keyed_resources;
use crate::planning::{FormaPlanInput, FormaPlanner};
use formwork_core_model::generator::draws_again;
use formwork_core_model::{Action, Catalog as _, Plan, Planned, ProjectId, Row, RowId, same};
use formwork_deploy::authorise::AuthorisedCaller;
use formwork_deploy::shared::secrets::users::with_users;
use formwork_deploy::shared::steps::ResourceKey;
use formwork_planner::{Opinions, plan_with};
use formwork_services::error::ControlError;
use std::collections::{BTreeMap, BTreeSet};

/// The rows that must get a new value, and that are not yet in the plan or its cascade.
///
/// # Errors
/// `VALIDATION_FAILED` if `--exclude` names one of them.
pub(crate) async fn new_secret_consumers(
    planner: &FormaPlanner,
    input: &mut FormaPlanInput,
    plan: &Plan,
) -> Result<Vec<Row>, ControlError> {
    let mut sources = input.rotations.behind.clone();
    if !sources.is_empty() {
        let groups = waiting_groups(planner, &plan.project, sources.clone()).await?;
        sources.extend(groups);
    }
    for step in plan.steps.iter().filter(|step| draws_again(step)) {
        let Some(generator) = step.row.existing() else { continue };
        if sources.insert(generator.clone()) && !input.rotations.readers.contains_key(generator) {
            let readers = readers_of(planner, &plan.project, generator, &step.label).await?;
            input.rotations.readers.insert(generator.clone(), readers);
        }
    }
    if sources.is_empty() {
        return Ok(Vec::new());
    }
    let readers = input.rotations.readers.values().flatten();
    sources.extend(readers.filter(|reader| reader.is_linked).map(|reader| reader.row.id.clone()));
    let mut secret_consumers = with_users(&planner.services, &plan.project, sources).await?;
    if let Some(row) = input.skips.hidden_rows().find(|row| secret_consumers.contains_key(&row.id)) {
        return Err(ControlError::validation(format!(
            "Cannot exclude `{}`: it uses a generated value that the plan changes. Exclude the generator too, or neither.",
            row.label
        )));
    }
    // A cleanup is planned for an undeclared row too, and gives its current object nothing.
    let steps = plan.steps.iter().filter(|step| !matches!(step.action, Action::Cleanup { .. }));
    let planned: BTreeSet<&RowId> = steps.filter_map(|step| step.row.existing()).collect();
    secret_consumers.retain(|id, _| !planned.contains(id) && !input.cascade.has(id));
    input.rotations.secret_consumers.extend(secret_consumers.keys().cloned());
    Ok(secret_consumers.into_values().collect())
}

impl FormaPlanner {
    /// The rows that use a generator but still hold an older value of it. They are found by planning from the state alone.
    pub(crate) async fn rows_behind(
        &self,
        caller: &AuthorisedCaller,
        project: &ProjectId,
        generator: &Row,
    ) -> Result<BTreeSet<RowId>, ControlError> {
        let mut users = with_users(&self.services, project, BTreeSet::from([generator.id.clone()])).await?;
        let sources: BTreeSet<ResourceKey> = users.values().map(key_of_row).collect();
        users.remove(&generator.id);
        if users.is_empty() {
            return Ok(BTreeSet::new());
        }
        // Plan the users as they are stored, without reading or asking any provider.
        let mut input = self.input_from_rows(caller, project, users.values().cloned().collect()).await?;
        self.prepare_generated(&mut input).await?;
        let opinions = Opinions { trusted: users.keys().cloned().collect(), ..Opinions::default() };
        let round = plan_with(&input.request(self), &opinions);

        // A provider that plans is asked exactly if its declaration differs from what it was sent.
        let mut planned: BTreeMap<&RowId, &Planned> = BTreeMap::new();
        for step in round.result.iter().flat_map(|output| &output.plan.steps) {
            planned.extend(step.row.existing().zip(step.after.as_ref()));
        }
        for question in &round.questions {
            if let Some(row) = &question.properties.row {
                planned.entry(row).or_insert(&question.properties.planned);
            }
        }
        let rows: BTreeMap<ResourceKey, &Row> = users.values().map(|row| (key_of_row(row), row)).collect();
        // A row is behind if a secret that is bound to the generator is planned with another value than was
        // sent.
        let mut behind = BTreeSet::new();
        for row in users.values().filter(|row| self.services.catalog.abilities_of(&row.type_name).data_source)
        {
            if has_earlier_value(self, row, &generator.id).await? {
                behind.insert(row.id.clone());
            }
        }
        for (key, resource) in keyed_resources(&input.desired) {
            let Some(row) = rows.get(&key) else { continue };
            let (Some(object), Some(after)) = (&row.current, planned.get(&row.id)) else { continue };
            resource.properties.for_each_leaf(&mut |path, leaf| {
                let mut referents =
                    leaf.references().into_iter().filter_map(|reference| referent(&key.0, reference));
                let is_bound = referents.any(|source| sources.contains(&source));
                // An unknown value comes from another user, which is behind itself or has changed otherwise.
                let secret = after.at(path).filter(|value| value.as_plain().is_none());
                let values = secret.and_then(|secret| secret.comparable()).zip(object.sent.at(path));
                if is_bound && values.is_some_and(|(new, sent)| !same(&new, &sent.comparable())) {
                    behind.insert(row.id.clone());
                }
            });
        }
        Ok(behind)
    }
}
