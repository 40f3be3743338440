//! The differences between the stacks of the two front ends, as the deploy pipeline needs to know them. Also finds
//! formations by name.

use crate::planning::generators::lost_objects;
use crate::records::formations::{FormationRecord, live_names};
use crate::records::stacks::policies::users_of;
use crate::records::stacks::settings::SettingChange;
use crate::records::stacks::{STACK, StackDoc, StackRecord, all_stacks, stack_ids, stacks_with};
use async_trait::async_trait;
use formwork_core_model::{Json, Plan, PlannedStack, ProjectId, StackId, Step};
use formwork_forma_model::{Annotations, is_forma_stack, stack_id};
use formwork_services::error::ControlError;
use formwork_services::records::stack_users::StackUser;
use formwork_services::request::environment::EnvironmentName;
use formwork_services::services::conventions::{StackConventions, StackOrigin};
use formwork_services::types::catalog::TypeCatalog;
use formwork_store_core::{KeyRange, ObjectWrite, Reader, Record as _, STACK_LABEL_KEY, StackFacet};
use std::collections::{BTreeMap, BTreeSet};

/// Stacks of formae share the targets of their project and can refer to each other. A formation stands alone.
pub struct FrontEndConventions;

#[async_trait]
impl StackConventions for FrontEndConventions {
    fn shares_targets(&self, stack: &StackId) -> bool {
        is_forma_stack(stack)
    }

    /// Whether this is the placeholder in the plan of a formation that has no id or name yet.
    fn is_unnamed(&self, stack: &PlannedStack) -> bool {
        // The plan of a review has the name already.
        stack.id.as_str() == crate::template::PLACEHOLDER_ID && &*stack.key.name == crate::template::UNNAMED
    }

    async fn stacks_sharing_targets(
        &self,
        reader: &dyn Reader,
        project: &ProjectId,
    ) -> Result<Vec<StackId>, ControlError> {
        stack_ids(reader, project).await
    }

    async fn stack_origins(
        &self,
        reader: &dyn Reader,
        project: &ProjectId,
    ) -> Result<BTreeMap<StackId, StackOrigin>, ControlError> {
        let stacks = all_stacks(reader, project).await?.into_iter();
        let origin =
            |doc: StackDoc| StackOrigin { project: doc.source_project, environment: doc.source_environment };
        Ok(stacks.map(|record| (record.id, origin(record.doc))).collect())
    }

    async fn environments_by_name(
        &self,
        reader: &dyn Reader,
        stacks: BTreeMap<StackId, String>,
    ) -> Result<BTreeMap<String, EnvironmentName>, ControlError> {
        let ids: Vec<String> = stacks.keys().map(ToString::to_string).collect();
        let mut of_formations = BTreeMap::new();
        let mut of_stacks = BTreeMap::new();
        for object in reader.objects_by_id(&ids).await?.into_values() {
            if object.type_name == STACK {
                let doc = StackDoc::decode(object)?.doc;
                of_stacks.extend(doc.source_environment.map(|environment| (doc.label, environment)));
            } else {
                let doc = FormationRecord::decode(object)?.doc;
                of_formations.extend(doc.environment.map(|environment| (doc.name, environment)));
            }
        }
        // A stack comes before a formation of the same name.
        of_formations.append(&mut of_stacks);
        Ok(of_formations)
    }

    async fn stack_names(
        &self,
        reader: &dyn Reader,
        project: &ProjectId,
    ) -> Result<BTreeMap<StackId, String>, ControlError> {
        let mut names = self.formation_names(reader, project).await?;
        let labels = reader.key_range(KeyRange::all(project, STACK, STACK_LABEL_KEY)).await?;
        names.extend(labels.into_iter().map(|(label, id)| (id.into(), label)));
        Ok(names)
    }

    async fn formation_names(
        &self,
        reader: &dyn Reader,
        project: &ProjectId,
    ) -> Result<BTreeMap<StackId, String>, ControlError> {
        let names = reader.key_range(live_names(project)).await?;
        Ok(names.into_iter().map(|(name, id)| (id.into(), name)).collect())
    }

    async fn names_of(
        &self,
        reader: &dyn Reader,
        project: &ProjectId,
        stacks: BTreeSet<StackId>,
    ) -> Result<BTreeMap<StackId, String>, ControlError> {
        let mut names = BTreeMap::new();
        if !stacks.iter().all(is_forma_stack) {
            names = self.formation_names(reader, project).await?;
            names.retain(|id, _| stacks.contains(id));
        }
        let ids: Vec<String> =
            stacks.iter().filter(|id| is_forma_stack(id)).map(ToString::to_string).collect();
        for object in reader.objects_by_id(&ids).await?.into_values() {
            let record = StackRecord::decode(object)?;
            names.insert(record.id, record.doc.label);
        }
        Ok(names)
    }

    async fn stacks_called(
        &self,
        reader: &dyn Reader,
        project: &ProjectId,
        names: BTreeSet<String>,
    ) -> Result<BTreeMap<StackId, String>, ControlError> {
        let mut found = self.formation_names(reader, project).await?;
        found.retain(|_, name| names.contains(name));
        let ids = names.iter().map(|name| stack_id(project, name)).collect();
        found.append(&mut self.names_of(reader, project, ids).await?);
        Ok(found)
    }

    async fn stack_label(
        &self,
        reader: &dyn Reader,
        stack: &StackId,
    ) -> Result<Option<String>, ControlError> {
        Ok(StackDoc::load(reader, stack.as_str()).await?.map(|record| record.doc.label))
    }

    fn lost_objects(&self, plan: &Plan, step: &Step, catalog: &TypeCatalog) -> Vec<String> {
        lost_objects(plan, step, catalog)
    }

    fn stack_id(&self, project: &ProjectId, name: &str) -> StackId {
        stack_id(project, name)
    }

    /// The labels of the stacks that use a named policy which the plan changes.
    async fn stacks_with_changed_policies(
        &self,
        reader: &dyn Reader,
        plan: &Plan,
    ) -> Result<Vec<String>, ControlError> {
        let mut changed = SettingChange::of_plan(plan);
        // A setting that belongs to no stack is a named policy.
        changed.retain(|change| change.stack.is_none());
        if changed.is_empty() {
            return Ok(Vec::new());
        }
        let stacks = stacks_with(reader, &plan.project, StackFacet::HasPolicies).await?;

        Ok(changed.iter().flat_map(|change| users_of(&change.name, &stacks)).map(str::to_owned).collect())
    }

    async fn stack_users(
        &self,
        reader: &dyn Reader,
        plan: &Plan,
        records: &[ObjectWrite],
        inside: &BTreeSet<StackId>,
    ) -> Result<Vec<StackUser>, ControlError> {
        crate::records::upstream::stack_users(reader, plan, records, inside).await
    }

    /// The old and the new label of each stack that the plan renames.
    fn renamed_stacks(&self, plan: &Plan) -> Vec<(String, String)> {
        let renames = SettingChange::of_plan(plan).into_iter().filter(|change| change.kind == "label");
        renames.filter_map(|change| Some((change.before?.as_str()?.to_owned(), change.stack?))).collect()
    }

    /// Omits a forma's record of how it wrote its values, which is encoded.
    fn shown_metadata(&self, stack: &StackId, metadata: &Json) -> Option<Json> {
        let mut metadata = metadata.clone();
        if is_forma_stack(stack) {
            let members = metadata.as_object_mut()?;
            members.shift_remove("Values");
            members.shift_remove(formwork_core_model::reserved::PATCH);
            return (!members.is_empty()).then_some(metadata);
        }
        Some(metadata)
    }

    /// From a forma resource's old and new metadata, the ways of writing its values that differ.
    fn changed_forms(&self, stack: &StackId, metadata: [Option<&Json>; 2]) -> [Option<Json>; 2] {
        if is_forma_stack(stack) { Annotations::changed_forms(metadata) } else { [None, None] }
    }
}
