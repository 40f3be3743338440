//! Rebuilds the declarations from which an undo is planned.

use super::adjustment::{Adjustment, Adjustments};
use super::change::{Change, Changes, UndoAction};
use super::{Extent, Undoer, secrets, values};
use crate::planning::generators::texts::properties_with_texts;
use crate::records::from_rows::{by_id, rebuild_declaration, without_former_references};
use formwork_core_model::{Catalog as _, Label, PlanOverrides, ResourceDesired, Row, StackId, Subject};
use formwork_forma_model::Annotations;
use formwork_planner::can_rename;
use formwork_services::error::ControlError;
use std::collections::BTreeMap;

/// The declarations of each stack. Each has the path of its present row.
pub(super) type Declarations = BTreeMap<StackId, Vec<ResourceDesired>>;

impl Undoer<'_> {
    /// Declares each returning resource as it was. `None` if one lacks a secret, and so has to stay.
    pub(super) async fn declare(
        &self,
        changes: &mut Changes,
    ) -> Result<Option<(Declarations, Adjustments)>, ControlError> {
        let services = &self.planner.services;
        let (ids, rows): (Vec<_>, Vec<Row>) =
            changes.iter().filter_map(|(id, change)| Some((id.clone(), self.declared_row(change)?))).unzip();
        // References resolve against the earlier rows wherever there are any.
        let mut known = by_id(&rows);
        let stated = secrets::stated(changes);
        let mut declarations = Declarations::new();
        let mut adjustments = Adjustments::new();
        let mut has_left = false;
        for (id, row) in ids.into_iter().zip(&rows) {
            let rebuilt = rebuild_declaration(services, self.project, row, &mut known).await?;
            let (Some(mut resource), Some(object), Some(change)) =
                (rebuilt, &row.current, changes.get_mut(&id))
            else {
                continue;
            };
            let adjustment = if change.intended == UndoAction::Return {
                resource.path = Subject::rebuilt_path(&id);
                resource.properties_path = resource.path.key("properties");
                resource.properties = without_former_references(&resource.properties, row, &known);
                resource.alias = self.alias(change, row);
                resource.handling = PlanOverrides {
                    order: Annotations::of_row(row).replace_order,
                    unordered: true,
                    rewrites: change.applied.rewrites,
                    ..PlanOverrides::default()
                };
                let adjustment = values::return_values(&mut resource, change, object, &services.catalog);
                let with_texts = properties_with_texts(
                    services,
                    self.project,
                    row,
                    &change.now,
                    &resource.properties,
                    &known,
                )
                .await?;
                if let Some(reason) = self.return_secrets(&mut resource, change, &stated, &with_texts) {
                    has_left |= change.leave(reason);
                }
                adjustment
            } else {
                Adjustment::new(&resource, object.clone())
            };
            adjustments.insert(id, adjustment);
            declarations.entry(row.stack.clone()).or_default().push(resource);
        }
        for resources in declarations.values_mut() {
            resources.sort_by(|a, b| {
                (&a.type_name, &a.label, &a.target).cmp(&(&b.type_name, &b.label, &b.target))
            });
        }
        Ok((!has_left).then_some((declarations, adjustments)))
    }

    /// The row from which a resource is declared, if it is.
    fn declared_row(&self, change: &Change) -> Option<Row> {
        if self.extent == Extent::Stack && !change.is_undone() {
            return Some(change.now.clone());
        }
        change.destination()
    }

    /// The alias that pairs a declaration with its row, whatever the names are. If the object would be replaced anyway, a row
    /// that has the earlier name is the better match.
    fn alias(&self, change: &Change, destination: &Row) -> Option<Label> {
        let now = &change.now;
        now.current.as_ref()?;
        let rules = self.planner.services.catalog.get(&destination.type_name);
        let may_rename = rules
            .is_some_and(|rules| rules.abilities().plans || can_rename(rules.schema(), rules.capabilities()));
        (may_rename || now.label != destination.label).then(|| now.label.clone())
    }
}
