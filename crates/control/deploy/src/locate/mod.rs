//! Finds the rows of an object or a target, and the cluster, server or account that a target leads to.

mod addresses;
pub mod displacement;
pub mod place_records;
pub mod places;
pub(crate) mod redirected;
pub mod relocations;
pub mod scopes;

use formwork_core_model::{
    Catalog as _, NativeId, ProjectId, ResourceKind, Row, StackId, TargetName, TargetRev, TypeName,
};
use formwork_engine::{Engine, ObserveRequest, Share};
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use formwork_store_core::{OwnedObject, Store, UseFilter};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Finds the rows of an object or a target, and the cluster, server or account that a target leads to.
pub struct Locator {
    pub(crate) services: Arc<Services>,
    pub(crate) store: Arc<dyn Store>,
    pub(crate) engine: Arc<Engine>,
}

impl Locator {
    /// Builds the request to read rows whose targets are among `all`.
    pub fn observing(
        &self,
        principal: &Principal,
        project: &ProjectId,
        rows: Vec<Row>,
        all: &[Row],
        share: Share,
    ) -> ObserveRequest {
        ObserveRequest {
            project: project.clone(),
            actor: principal.actor.clone(),
            trace: principal.trace.clone(),
            rows,
            targets: all.iter().filter(|row| row.is_target()).cloned().collect(),
            types: self.services.catalog.clone(),
            share,
        }
    }

    /// Whether the type of a row supports reads. An unknown type counts as readable, so that the read reports
    /// it.
    pub fn can_be_read(&self, row: &Row) -> bool {
        let catalog = &self.services.catalog;
        catalog
            .get(&row.type_name)
            .is_none_or(|rules| rules.capabilities().read && !rules.abilities().data_source)
    }

    /// Whether a row holds the values of a data source, and has no object that could drift.
    pub fn is_data_source(&self, row: &Row) -> bool {
        self.services.catalog.kind_of(&row.type_name) == ResourceKind::DataSource
    }

    /// The stacks that have, or may have, an object at one of these shared targets, ordered by label.
    pub async fn stacks_at(
        &self,
        project: &ProjectId,
        targets: Vec<TargetName>,
    ) -> Result<Vec<StackId>, ControlError> {
        let uses = self.services.reader.target_uses(project, UseFilter::Targets(targets)).await?;
        let by_label: BTreeMap<_, _> =
            uses.into_iter().filter_map(|used| Some((used.label?, used.stack))).collect();
        Ok(by_label.into_values().collect())
    }

    /// The rows of all stacks that are deployed to a shared target.
    pub async fn rows_at(&self, project: &ProjectId, target: &Row) -> Result<Vec<Row>, ControlError> {
        let stacks = self.stacks_at(project, vec![target.label.as_str().into()]).await?;
        let mut rows = self.services.reader.rows_of_stacks(&stacks).await?;
        rows.retain(|row| row.is_at(target.label.as_str()));
        Ok(rows)
    }

    /// The rows of the stacks that share a project's targets.
    pub async fn rows_of(&self, project: &ProjectId) -> Result<Vec<Row>, ControlError> {
        let stacks =
            self.services.conventions.stacks_sharing_targets(&*self.services.reader, project).await?;
        Ok(self.services.reader.rows_of_stacks(&stacks).await?)
    }

    /// The rows of all stacks that manage an object.
    pub async fn owners(&self, type_name: &TypeName, native_id: &NativeId) -> Result<Vec<Row>, ControlError> {
        let object = OwnedObject { native_id: native_id.clone(), type_name: type_name.clone() };
        let mut owners = Vec::new();
        for row in self.services.reader.owners(&object).await? {
            // The index also has rows that only claimed the object and may never have adopted it.
            owners.extend(self.services.reader.row(&row).await?.filter(|row| row.has(type_name, native_id)));
        }
        Ok(owners)
    }

    /// Why a row prevents the replacement of its target: its type is not portable, or its state is unknown.
    /// `leaves` means that the plan deletes or moves its object first.
    pub fn why_stuck(&self, row: &Row, target: &str, leaves: bool) -> Option<&'static str> {
        let is_there = |at: &TargetRev| at.name.as_str() == target;
        if row.intent.as_ref().is_some_and(|intent| is_there(&intent.target)) {
            return Some("has a call whose outcome is unknown: apply once more first");
        }
        if row.deposed.iter().any(|object| is_there(&object.target)) {
            return Some("has an old object there that could not be deleted: apply once more first");
        }
        let object = row.current.as_ref().filter(|object| is_there(&object.target) && !leaves)?;
        let portable = self.services.catalog.get(&object.type_name).is_some_and(|rules| rules.portable());
        (!portable).then_some("is not portable")
    }
}
