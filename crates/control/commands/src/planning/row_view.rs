//! The rows as the planner of a restore sees them.

use formwork_core_model::restore::Reinstatement;
use formwork_core_model::{Action, Label, Plan, Row, RowId, StackId};
use std::collections::BTreeMap;

/// The differences between the stored rows and those that a restore is planned from.
#[derive(Debug, Default)]
pub struct RowView {
    /// The rows that the restore changes, each with the replacements that it deletes.
    pub(crate) changed: BTreeMap<RowId, Vec<Reinstatement>>,
    /// The replaced objects that rows get back.
    pub(crate) reinstated: BTreeMap<RowId, Reinstatement>,
    /// The rows that give up their labels, which other rows may have or get, as when a list has shifted. The planner pairs
    /// by label first, so it sees [masks](mask_of) instead.
    pub(crate) masked: BTreeMap<RowId, Address>,
}

/// The stack and the label of a row.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Address {
    stack: StackId,
    label: Label,
}

impl Address {
    pub(crate) fn from_row(row: &Row) -> Self {
        Self { stack: row.stack.clone(), label: row.label.clone() }
    }
}

/// A label that only this row has.
pub(crate) fn mask_of(row: &RowId) -> Label {
    row.as_str().into()
}

impl RowView {
    /// Adjusts the stored rows for the planner. Any plan settles the open calls of its stacks and deletes their deposed objects,
    /// so those that do not concern the restore are hidden.
    pub(crate) fn adjust(&self, rows: &mut [Row]) {
        self.reinstate(rows);
        for row in rows {
            let replacements = self.changed.get(&row.id);
            row.deposed.retain(|object| replacements.into_iter().flatten().any(|new| new.is_of(object)));
            if replacements.is_none() {
                row.intent = None;
            }
            if self.masked.contains_key(&row.id) {
                row.label = mask_of(&row.id);
            }
        }
    }

    /// Puts the real labels into a plan that was made from the adjusted rows.
    pub(crate) fn unmask(&self, plan: &mut Plan) {
        let real: BTreeMap<Label, &Label> =
            self.masked.iter().map(|(id, address)| (mask_of(id), &address.label)).collect();
        let unmask = |label: &mut Label| {
            if let Some(real) = real.get(&*label) {
                label.clone_from(real);
            }
        };
        for step in &mut plan.steps {
            unmask(&mut step.label);
            if let Action::Rename { from } = &mut step.action {
                unmask(from);
            }
            let Some((id, address)) = step.row.existing().and_then(|id| self.masked.get_key_value(id)) else {
                continue;
            };
            for link in &mut step.cause.0 {
                link.text = link.text.replace(mask_of(id).as_str(), address.label.as_str());
            }
        }
        // A base is a precondition of the plan. A new row may share its label with a masked one that is about
        // to leave.
        for base in &mut plan.bases {
            unmask(&mut base.label);
            if base.row.is_none() {
                let address = Address { stack: base.stack.clone(), label: base.label.clone() };
                let name_conflicts = self.masked.iter().filter(|(_, other)| **other == address);
                base.beside.extend(name_conflicts.map(|(id, _)| id.clone()));
            }
        }
    }

    /// Makes the stored rows those that the restore's first step finds.
    pub(crate) fn reinstate(&self, rows: &mut [Row]) {
        for row in rows {
            if let Some(object) = self.reinstated.get(&row.id) {
                object.apply_to(row);
            }
        }
    }
}
