//! The rules about stacks that differ between front ends, as the deploy pipeline needs them.
//!
//! There are two front ends. The stacks of a forma share the targets of their project. A formation is one stack, with
//! targets of its own.

use crate::error::ControlError;
use crate::records::stack_users::StackUser;
use crate::request::environment::EnvironmentName;
use crate::types::catalog::TypeCatalog;
use async_trait::async_trait;
use formwork_core_model::{Json, Plan, PlannedStack, ProjectId, StackId, Step};
use formwork_store_core::{ObjectWrite, Reader};
use std::collections::{BTreeMap, BTreeSet};

/// Where a stack was last applied from.
pub struct StackOrigin {
    /// The id of its project of formae, if that has one.
    pub project: Option<String>,
    /// Its environment, such as `prod`.
    pub environment: Option<EnvironmentName>,
}

/// Questions about any stack of a project, whichever front end created it.
#[async_trait]
pub trait StackConventions: Sync {
    /// Whether a stack uses the shared targets of its project instead of declaring its own.
    fn shares_targets(&self, stack: &StackId) -> bool;

    /// Whether a planned stack gets its name only when its plan is applied.
    fn is_unnamed(&self, stack: &PlannedStack) -> bool;

    /// The stacks of a project that use its shared targets.
    async fn stacks_sharing_targets(
        &self,
        reader: &dyn Reader,
        project: &ProjectId,
    ) -> Result<Vec<StackId>, ControlError>;

    /// The origins of those stacks.
    async fn stack_origins(
        &self,
        reader: &dyn Reader,
        project: &ProjectId,
    ) -> Result<BTreeMap<StackId, StackOrigin>, ControlError>;

    /// The environments of these stacks and formations, as far as they have one, by name.
    async fn environments_by_name(
        &self,
        reader: &dyn Reader,
        stacks: BTreeMap<StackId, String>,
    ) -> Result<BTreeMap<String, EnvironmentName>, ControlError>;

    /// The names of all stacks of a project, formations included. No record is read, but the list grows with the project.
    async fn stack_names(
        &self,
        reader: &dyn Reader,
        project: &ProjectId,
    ) -> Result<BTreeMap<StackId, String>, ControlError>;

    /// The names of a project's formations.
    async fn formation_names(
        &self,
        reader: &dyn Reader,
        project: &ProjectId,
    ) -> Result<BTreeMap<StackId, String>, ControlError>;

    /// The names of those of these stacks and formations that exist.
    async fn names_of(
        &self,
        reader: &dyn Reader,
        project: &ProjectId,
        stacks: BTreeSet<StackId>,
    ) -> Result<BTreeMap<StackId, String>, ControlError>;

    /// The stacks and formations that have one of these names.
    async fn stacks_called(
        &self,
        reader: &dyn Reader,
        project: &ProjectId,
        names: BTreeSet<String>,
    ) -> Result<BTreeMap<StackId, String>, ControlError>;

    /// The label of a forma's stack; `None` for any other.
    async fn stack_label(&self, reader: &dyn Reader, stack: &StackId)
    -> Result<Option<String>, ControlError>;

    /// The names of the objects that a step replaces or deletes in its group, unless they hold only a secret.
    fn lost_objects(&self, plan: &Plan, step: &Step, catalog: &TypeCatalog) -> Vec<String>;

    /// The id of the stack that a reference from another stack names.
    fn stack_id(&self, project: &ProjectId, name: &str) -> StackId;

    /// The stacks that use a shared policy which a plan changes, by name.
    async fn stacks_with_changed_policies(
        &self,
        reader: &dyn Reader,
        plan: &Plan,
    ) -> Result<Vec<String>, ControlError>;

    /// The stacks that use a value which a plan changes, whoever may see them, apart from those `inside` its request.
    /// `records` are the plan's writes to the front end's records.
    async fn stack_users(
        &self,
        reader: &dyn Reader,
        plan: &Plan,
        records: &[ObjectWrite],
        inside: &BTreeSet<StackId>,
    ) -> Result<Vec<StackUser>, ControlError>;

    /// The old and the new name of each stack that a plan renames.
    fn renamed_stacks(&self, plan: &Plan) -> Vec<(String, String)>;

    /// The part of a row's metadata that its author wrote.
    fn shown_metadata(&self, stack: &StackId, metadata: &Json) -> Option<Json>;

    /// The values that a row's old and new metadata declare in different ways, as people read them.
    fn changed_forms(&self, stack: &StackId, metadata: [Option<&Json>; 2]) -> [Option<Json>; 2];
}
