//! Shared test support: a small notation for requests, a catalog, and plans as text.
#![allow(dead_code, unreachable_pub, missing_docs, reason = "each test file uses a part of it")]

pub mod catalog;
pub mod ledger;
pub mod notation;
pub mod render;
pub mod table;

use formwork_core_model::{
    Desired, Diagnostics, InstanceKey, Observation, OperationKind, PluginHints, Row, RowId,
};
use formwork_planner::{Imports, MoveFacts, PlanOutput, PlanRequest, Skips, check, plan};
use std::collections::{BTreeMap, BTreeSet};

static NO_ROWS: BTreeSet<RowId> = BTreeSet::new();

/// The key of all tests.
pub fn key() -> InstanceKey {
    InstanceKey::from_bytes([7; 32])
}

/// A request that owns its parts.
pub struct Request {
    pub kind: OperationKind,
    pub desired: Desired,
    pub rows: Vec<Row>,
    pub going: BTreeSet<RowId>,
    pub skips: Skips,
    pub moves: MoveFacts,
    pub observations: BTreeMap<RowId, Observation>,
    pub imports: Imports,
    pub incomplete: bool,
}

impl Request {
    /// Calls a function of the planner with this request.
    pub fn with<T>(&self, call: impl FnOnce(&PlanRequest<'_>) -> T) -> T {
        call(&PlanRequest {
            kind: self.kind,
            desired: &self.desired,
            rows: &self.rows,
            known: &BTreeMap::new(),
            going: &self.going,
            released: &NO_ROWS,
            skips: &self.skips,
            moves: &self.moves,
            observations: &self.observations,
            imports: &self.imports,
            catalog: &catalog::TestCatalog::new(),
            hints: &PluginHints::default(),
            key: &key(),
            incomplete: self.incomplete,
            watched: &[],
        })
    }

    /// The plan, checked by the plan checker.
    pub fn plan(&self) -> Result<PlanOutput, Diagnostics> {
        let planning = self.with(plan)?;
        assert_eq!(check(&planning.plan), Ok(()), "the checker accepts every plan");
        Ok(planning)
    }
}
