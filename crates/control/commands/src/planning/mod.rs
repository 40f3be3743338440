//! Plans a desired state against the rows of all its stacks, for any verb.
//!
//! `load.rs` loads the rows and reads their objects, and `desired_state.rs` plans them with their cascades. The remaining
//! submodules hold the options and the checks that several verbs share.

pub mod api_versions;
pub(crate) mod cascade;
pub(crate) mod checks;
pub(crate) mod common;
mod deletion;
pub(crate) mod desired_state;
pub(crate) mod drift;
pub(crate) mod empty_stacks;
pub(crate) mod forced;
pub(crate) mod generators;
mod inner_replacements;
pub mod kept_reads;
pub(crate) mod left_behind;
mod load;
pub(crate) mod local_files;
pub mod lookups;
pub(crate) mod losses;
pub(crate) mod notes;
pub(crate) mod object_requests;
pub(crate) mod only;
pub mod options;
mod rollbacks;
pub(crate) mod row_view;
pub(crate) mod safeguards;
pub(crate) mod secret_settings;
pub(crate) mod selection;
pub(crate) mod shared_targets;
mod skips;
pub(crate) mod stored_credentials;
pub(crate) mod takeovers;
pub(crate) mod targets;
pub(crate) mod terraform;
pub(crate) mod validate;

pub use common::lower_forma;

use cascade::Cascade;
use common::request_from_rows;
use formwork_core_model::{
    Desired, Observation, OperationKind, Ref, RefTarget, Row, RowId, StackId, StackKey, TARGET_STACK,
    references_in, target_stack,
};
use formwork_deploy::consult::ProviderPlanCache;
use formwork_deploy::locate::relocations::Relocations;
use formwork_deploy::pipeline::Pipeline;
use formwork_deploy::prepare::consent::RequestScope;
use formwork_deploy::shared::outdated::outdated;
use formwork_forma_model::stack_id;
use formwork_planner::{Imports, KnownStacks, PlanRequest, Skips};
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use generators::Rotations;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Inputs for planning a desired state. They grow as planning finds more stacks and rows that it needs.
pub struct FormaPlanInput {
    pub kind: OperationKind,
    pub desired: Desired,
    pub rows: Vec<Row>,
    pub known: KnownStacks,
    pub observed: BTreeMap<RowId, Observation>,
    pub imports: Imports,
    pub cascade: Cascade,
    pub relocations: Relocations,
    pub provider_plan_cache: ProviderPlanCache,
    pub skips: Skips,
    pub rotations: Rotations,
    /// The stacks and targets that the request names.
    pub scope: RequestScope,
    pub sources: SourceRows,
    /// For a restore: the differences between the stored rows and those that it is planned from.
    pub view: Option<row_view::RowView>,
    /// For an undo: the rows that leave the state and keep their objects.
    pub released: BTreeSet<RowId>,
    /// The references whose planned values are wanted.
    pub watched: Vec<Ref>,
    /// For the preview of a template: whether the properties that use a parameter without a value are left out.
    pub is_incomplete: bool,
    /// For a plan that only answers a question about its cascade, and never runs: whether unrelated rows are left out.
    pub is_narrow: bool,
    pub kept_reads: Arc<kept_reads::KeptReads>,
}

impl FormaPlanInput {
    pub fn new(desired: Desired) -> Self {
        Self {
            kind: OperationKind::Update,
            desired,
            rows: Vec::new(),
            known: KnownStacks::new(),
            observed: BTreeMap::new(),
            imports: Imports::new(),
            cascade: Cascade::default(),
            relocations: Relocations::default(),
            provider_plan_cache: ProviderPlanCache::default(),
            skips: Skips::default(),
            rotations: Rotations::default(),
            scope: RequestScope::default(),
            sources: SourceRows::default(),
            view: None,
            released: BTreeSet::new(),
            watched: Vec::new(),
            is_incomplete: false,
            is_narrow: false,
            kept_reads: Arc::default(),
        }
    }

    /// Borrows these inputs as a request to the planner.
    pub(crate) fn request<'a>(&'a self, planner: &'a FormaPlanner) -> PlanRequest<'a> {
        PlanRequest {
            kind: self.kind,
            known: &self.known,
            going: &self.cascade.going,
            released: &self.released,
            skips: &self.skips,
            moves: &self.relocations.facts,
            observations: &self.observed,
            imports: &self.imports,
            watched: &self.watched,
            incomplete: self.is_incomplete,
            ..request_from_rows(&self.desired, &self.rows, &planner.services.catalog, &planner.services.key)
        }
    }
}

/// The stacks that a request refers to and does not declare, by name; the project's targets are one of them.
pub fn referred(desired: &Desired) -> KnownStacks {
    let declared: BTreeSet<&StackKey> = desired.stacks.iter().map(|stack| &stack.key).collect();
    let targets = StackKey::new(desired.project.clone(), TARGET_STACK);
    let mut known = KnownStacks::new();
    if !declared.contains(&targets) {
        known.insert(targets, target_stack(&desired.project));
    }
    let mut add = |to: &RefTarget| {
        if let RefTarget::Resource { stack: Some(key), .. } = to
            && !declared.contains(key)
        {
            known.insert(key.clone(), stack_id(&desired.project, &key.name));
        }
    };
    for resource in desired.resources() {
        references_in(&resource.properties).for_each(|reference| add(&reference.to));
        resource.dependencies().for_each(|(on, _)| add(&on));
    }
    known
}

/// Loads and plans a desired state with its cascades. Every command that applies a forma or a template calls it.
pub struct FormaPlanner {
    pub(crate) services: Arc<Services>,
    pub(crate) pipeline: Arc<Pipeline>,
}

impl FormaPlanner {
    pub fn new(services: &Arc<Services>, pipeline: &Arc<Pipeline>) -> Self {
        Self { services: services.clone(), pipeline: pipeline.clone() }
    }
}

/// The rows from which a desired state was worked out.
///
/// Planning loads the rows several times, and the engine compares only the last of them with the store. A declaration
/// from an earlier load would undo the operation that came between.
#[derive(Debug, Default)]
pub struct SourceRows {
    revisions: BTreeMap<RowId, u64>,
    /// The stacks of which a new row counts as a change too, since the plan would delete it.
    whole_stacks: BTreeSet<StackId>,
}

impl SourceRows {
    /// Adds rows. One that is known keeps its first revision.
    pub fn add<'r>(&mut self, rows: impl IntoIterator<Item = &'r Row>) {
        for row in rows {
            self.revisions.entry(row.id.clone()).or_insert(row.revision);
        }
    }

    /// Adds all rows of a stack that is reconciled.
    pub(crate) fn add_whole_stack(&mut self, stack: &StackId, rows: &[Row]) {
        self.whole_stacks.insert(stack.clone());
        self.add(rows);
    }

    /// Compares them with the `loaded` rows of the desired stacks.
    ///
    /// # Errors
    /// `PLAN_OUTDATED`.
    fn check_unchanged(&self, loaded: &[Row]) -> Result<(), ControlError> {
        let is_source =
            |row: &&Row| self.revisions.contains_key(&row.id) || self.whole_stacks.contains(&row.stack);
        let now: BTreeMap<RowId, u64> =
            loaded.iter().filter(is_source).map(|row| (row.id.clone(), row.revision)).collect();
        if now == self.revisions { Ok(()) } else { Err(outdated("A stack")) }
    }
}
