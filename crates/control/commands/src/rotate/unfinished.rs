//! Finds the unfinished rotations that concern a stack. No provider is called.

use crate::formae::Formae;
use crate::records::stacks::name_of_stack;
use crate::records::upstream::ChangedUpstream;
use formwork_core_model::generator::{generation, is_generator};
use formwork_core_model::{ProjectId, Row, RowId};
use formwork_deploy::authorise::AuthorisedCaller;
use formwork_deploy::shared::secrets::users::with_users;
use formwork_services::error::ControlError;
use futures_util::future::BoxFuture;
use std::collections::BTreeSet;

impl Formae {
    /// The generators whose last rotation has not reached one of a stack's `rows`, and the stack's own generators whose last
    /// rotation has not reached all their users. Each is named with its stack.
    ///
    /// # Errors
    /// The store fails.
    pub fn unfinished_rotations<'a>(
        &'a self,
        caller: &'a AuthorisedCaller,
        project: &'a ProjectId,
        rows: &'a [Row],
    ) -> BoxFuture<'a, Result<Vec<ChangedUpstream>, ControlError>> {
        Box::pin(async move {
            let own: BTreeSet<&RowId> = rows.iter().map(|row| &row.id).collect();
            let mut generators: Vec<Row> = rows.iter().filter(|row| was_rotated(row)).cloned().collect();
            let lenders: BTreeSet<&RowId> = rows
                .iter()
                .flat_map(|row| row.references.iter().filter(move |id| row.takes_secret_of(id)))
                .collect();
            for id in lenders.difference(&own) {
                generators.extend(self.services.reader.row(id).await?.filter(was_rotated));
            }
            let mut unfinished = Vec::new();
            for generator in generators {
                let behind = match Box::pin(self.rotations.rows_behind(caller, project, &generator)).await {
                    // Its users cannot be planned from the state, which `inventory generators` lists as an obstacle.
                    Err(error) if !error.diagnostics.is_empty() => continue,
                    behind => with_users(&self.services, project, behind?).await?,
                };
                if behind.keys().any(|user| own.contains(user) || own.contains(&generator.id)) {
                    unfinished.push(ChangedUpstream {
                        name: Some(name_of_stack(&self.services, &generator.stack).await?),
                        is_formation: false,
                        is_uncertain: false,
                        values: [format!("{}.value", generator.label)].into(),
                    });
                }
            }
            Ok(unfinished)
        })
    }
}

fn was_rotated(row: &Row) -> bool {
    let draws = row.current.as_ref().and_then(|object| generation(&object.sent));
    is_generator(&row.type_name) && draws > Some(1)
}
