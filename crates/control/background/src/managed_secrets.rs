//! The digests of the secrets in a project's state, for one run of discovery. An object may be reachable through several
//! targets, so each target's scan needs those of all stacks.

use crate::activity::Activity;
use formwork_core_model::{Digest, Path, PluginHints, ProjectId, Row, StackId, TypeName, is_target_stack};
use formwork_deploy::locate::Locator;
use formwork_deploy::shared::secrets::former_secrets::managed_digests;
use formwork_forma_model::is_forma_stack;
use formwork_services::error::ControlError;
use formwork_store_core::Reader;
use std::collections::{BTreeMap, BTreeSet};

/// The most operations since the last scan whose stacks are read singly. After more, all stacks are read again.
const MAX_OPERATIONS: usize = 50;

/// The digests, and the moment up to which they are complete.
#[derive(Default)]
pub(crate) struct ManagedSecrets {
    pub(crate) digests: BTreeMap<TypeName, BTreeSet<(Path, Digest)>>,
    read_at: Option<Activity>,
}

impl ManagedSecrets {
    /// Reads all stacks the first time, and afterwards those that an operation may have changed.
    pub(crate) async fn update(
        &mut self,
        reader: &dyn Reader,
        locator: &Locator,
        project: &ProjectId,
        hints: &PluginHints,
    ) -> Result<(), ControlError> {
        let now = Activity::new(reader, project).await?;
        let rows: Vec<Row> = match self.changed_stacks(reader, project, &now).await? {
            Some(stacks) => reader.rows_of_stacks(&stacks).await?,
            None => locator.rows_of(project).await?,
        };
        for (type_name, digests) in managed_digests(&rows, hints) {
            self.digests.entry(type_name.clone()).or_default().extend(digests);
        }
        self.read_at = Some(now);
        Ok(())
    }

    /// The stacks of the operations that were open at the last read or began after it; `None` if they are not known.
    async fn changed_stacks(
        &self,
        reader: &dyn Reader,
        project: &ProjectId,
        now: &Activity,
    ) -> Result<Option<Vec<StackId>>, ControlError> {
        let Some(before) = &self.read_at else { return Ok(None) };
        let mut records = Vec::new();
        for id in &before.open {
            records.push(reader.operation(id).await.ok().flatten());
        }
        if now.latest != before.latest {
            let mut latest = reader.latest_operations(project, None, MAX_OPERATIONS).await?;
            latest.retain(|(number, _)| *number > before.latest);
            if latest.len() == MAX_OPERATIONS {
                return Ok(None);
            }
            records.extend(latest.into_iter().map(|(_, record)| record.ok()));
        }
        let Some(records) = records.into_iter().collect::<Option<Vec<_>>>() else { return Ok(None) };
        let stacks = records.into_iter().flat_map(|record| record.stacks);
        Ok(Some(stacks.filter(|stack| is_forma_stack(stack) && !is_target_stack(stack)).collect()))
    }
}
