//! Finds the unmanaged objects that have changed since they were discovered. Their code would revert the change.
//!
//! The code keeps the discovered values, because only discovery knows which of them to conceal.

use super::{ExtractInput, Extractor};
use formwork_core_model::{Catalog as _, Object, Observation, ProjectId, Row, RowId, Stored, target_stack};
use formwork_deploy::authorise::{Effects, Purpose};
use formwork_deploy::shared::provisional_rows::provisional_row;
use formwork_forma_model::extract::Loss;
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use std::collections::BTreeMap;

impl Extractor {
    /// Reads the objects again, reports those that differ, and leaves out those that are gone. `discovered` has their
    /// stored properties, by their positions in the input. An object that cannot be read is extracted as it was discovered.
    pub(super) async fn report_changed(
        &self,
        principal: &Principal,
        project: &ProjectId,
        mut discovered: BTreeMap<usize, Stored>,
        input: &mut ExtractInput,
    ) {
        // A provider that imports is asked for the present declaration anyway.
        discovered.retain(|position, _| {
            let rules = self.services.catalog.get(&input.resources[*position].type_name);
            rules.is_some_and(|rules| !rules.abilities().imports)
        });
        let stack = target_stack(project);
        let id = |position: usize| RowId::from(position.to_string());
        let probe = |&position: &usize| {
            let found = &input.resources[position];
            let native_id = found.native_id.clone()?;
            Some(provisional_row(
                id(position),
                &stack,
                &found.type_name,
                &found.label,
                &found.target,
                native_id,
            ))
        };
        let probes: Vec<Row> = discovered.keys().filter_map(probe).collect();
        if probes.is_empty() {
            return;
        }
        let Ok(seen) = self.read_unmanaged(principal, project, &probes).await else { return };
        let mut objects: BTreeMap<RowId, Object> =
            probes.into_iter().filter_map(|row| Some((row.id, row.current?))).collect();

        for (position, resource) in std::mem::take(&mut input.resources).into_iter().enumerate() {
            let row = id(position);
            match (seen.get(&row), objects.remove(&row).zip(discovered.remove(&position))) {
                (Some(Observation::Gone { .. }), _) => {
                    input.reports.push(resource.report(String::new(), Loss::Gone, "it no longer exists"));
                    continue;
                }
                (Some(Observation::Present { properties, .. }), Some((object, earlier))) => {
                    let object = Object { sent: earlier.clone(), echo: earlier, ..object };
                    let changed = self.changed_properties(&object, properties);
                    if !changed.is_empty() {
                        let message = format!(
                            "`{}` changed after it was discovered, and adopting it would revert that. Run `formwork discover`, and extract it again",
                            changed.join("`, `")
                        );
                        input.reports.push(resource.report(String::new(), Loss::Differs, message));
                    }
                }
                _ => {}
            }
            input.resources.push(resource);
        }
    }

    async fn read_unmanaged(
        &self,
        principal: &Principal,
        project: &ProjectId,
        probes: &[Row],
    ) -> Result<BTreeMap<RowId, Observation>, ControlError> {
        let mut effects = Effects::default();
        for target in probes.iter().filter_map(Row::target) {
            effects.add_use(target.as_str());
        }
        let caller = self.pipeline.authoriser.authorise(principal, project, Purpose::List, effects).await?;
        let targets = self.services.reader.rows(&target_stack(project)).await?;
        self.pipeline.observer.observe(&caller, project, probes, &targets).await
    }

    /// The names of the properties that differ from the discovered ones. Discovery stores no secrets and no contents.
    fn changed_properties(&self, discovered: &Object, live: &Stored) -> Vec<String> {
        let Some(rules) = self.services.catalog.get(&discovered.type_name) else { return Vec::new() };
        let contents = self.services.catalog.hints().contents(&discovered.type_name);
        let mut names = Vec::new();
        for change in formwork_planner::drift(rules.schema(), rules.capabilities(), discovered, live, None) {
            let name = change.path.to_string();
            let is_content = contents.iter().any(|content| content.property_paths().contains(&change.path));
            let is_public = [&discovered.echo, live]
                .iter()
                .all(|state| state.at(&change.path).is_none_or(|value| value.as_plain().is_some()));
            if is_public && !is_content && rules.schema().property(&name).is_some() {
                names.push(name);
            }
        }
        names
    }
}
