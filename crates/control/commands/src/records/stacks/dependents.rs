//! Finds the stacks that look up or follow another one, without reading the rest. `Reader::inbound` finds those that refer
//! to it.

use super::{StackRecord, stacks_with};
use formwork_core_model::ProjectId;
use formwork_services::error::ControlError;
use formwork_store_core::{Reader, StackFacet};

/// The stacks that were applied with a lookup of this name, of any kind, ordered by label.
pub(crate) async fn looking_up(
    reader: &dyn Reader,
    project: &ProjectId,
    name: &str,
) -> Result<Vec<StackRecord>, ControlError> {
    stacks_with(reader, project, StackFacet::LooksUp(name)).await
}
