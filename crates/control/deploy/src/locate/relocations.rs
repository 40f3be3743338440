//! The facts that one request has gathered about its moves and the places of its targets.

use super::places::Places;
use formwork_core_model::{Desired, Row, RowId};
use formwork_planner::{Move, MoveFacts};
use std::collections::BTreeSet;

/// The results of one request's move checks. They are reused when the request plans more than once.
#[derive(Debug, Default)]
pub struct Relocations {
    pub facts: MoveFacts,
    /// The plan's moves. The list is complete only if rows may come from stacks or targets that the plan does not
    /// declare.
    pub moves: Vec<Move>,
    /// Whether an alias names another stack.
    pub names_stacks: bool,
    /// Whether the caller may connect to targets that are only declared, which requires permission to store them.
    pub may_connect: bool,
    /// Otherwise, the targets whose new settings it may use in the sandbox of the code that it may send there.
    pub confined: Vec<String>,
    /// The targets whose objects the user asserts to be at the new address (`--readdress`).
    pub readdress: BTreeSet<String>,
    /// The targets whose new address was checked.
    pub checked: BTreeSet<RowId>,
    /// Whether a target may lead to another place than before (`--take-over`).
    pub take_over: bool,
    /// Where the targets lead.
    pub places: Places,
}

impl Relocations {
    /// Whether any check is needed. Most requests use one target and do not change it.
    pub(crate) fn may_matter(&self, desired: &Desired, rows: &[Row]) -> bool {
        let counts =
            |row: &&Row| row.is_provisional() || row.target().is_some_and(|name| !name.as_str().is_empty());
        let stored = rows.iter().filter(counts).filter_map(Row::target);
        let mut targets = stored.chain(desired.resources().filter_map(|resource| resource.target.as_ref()));
        let first = targets.next();
        self.names_stacks
            || !self.facts.sources.is_empty()
            || targets.any(|target| Some(target) != first)
            || desired.resources().any(|resource| !resource.handling.fixed.is_empty())
    }
}
