//! Finds the unfinished rotations of a stack's generators. No provider is called.

use crate::formae::Formae;
use crate::records::stacks::name_of_stack;
use crate::records::upstream::ChangedUpstream;
use formwork_core_model::generator::{generation, is_generator};
use formwork_core_model::{ProjectId, Row};
use formwork_deploy::authorise::AuthorisedCaller;
use formwork_services::error::ControlError;
use formwork_services::services::loaded;
use futures_util::future::BoxFuture;

/// The generators among a stack's `rows` whose last rotation has not reached all their users, in any stack.
///
/// # Errors
/// The store fails.
pub fn unfinished_rotations<'a>(
    formae: &'a Formae,
    caller: &'a AuthorisedCaller,
    project: &'a ProjectId,
    rows: &'a [Row],
) -> BoxFuture<'a, Result<Vec<ChangedUpstream>, ControlError>> {
    Box::pin(loaded::afresh(async move {
        let mut unfinished = Vec::new();
        for generator in rows {
            if !was_rotated(generator) {
                continue;
            }
            let behind = match Box::pin(formae.planner.rows_behind(caller, project, generator)).await {
                // Its users cannot be planned from the state, which `inventory generators` lists as an obstacle.
                Err(error) if !error.diagnostics.is_empty() => continue,
                behind => behind?,
            };
            if !behind.is_empty() {
                unfinished.push(ChangedUpstream {
                    name: Some(name_of_stack(&formae.services, &generator.stack).await?),
                    is_formation: false,
                    is_uncertain: false,
                    values: [format!("{}.value", generator.label)].into(),
                });
            }
        }
        Ok(unfinished)
    }))
}

fn was_rotated(row: &Row) -> bool {
    let draws = row.current.as_ref().and_then(|object| generation(&object.sent));
    is_generator(&row.type_name) && draws > Some(1)
}
