//! The indexes and the batched reads, in memory.

use super::MemTables;
use crate::backend::{IndexTables, ObjectTables as _, OperationTables as _, RecordTables as _};
use crate::backend::{RowTables as _, StoreResult};
use crate::{
    HistoryKey, KeyRange, STACK_LABEL_KEY, StoredObject, TargetUse, TypeAtTarget, UniqueKey, UseFilter,
};
use formwork_core_model::{
    Event, OperationId, OperationRecord, ProjectId, Row, StackId, TargetName, TypeName,
};
use std::collections::{BTreeMap, BTreeSet};

impl IndexTables for MemTables<'_> {
    fn add_use(&mut self, stack: &StackId, at: &TypeAtTarget) -> StoreResult<()> {
        let key = (stack.clone(), at.clone());
        let rows = self.state.stack_targets.get(&key).copied().unwrap_or_default();
        self.state.stack_targets.insert(key, rows + 1);
        Ok(())
    }

    fn remove_use(&mut self, stack: &StackId, at: &TypeAtTarget) -> StoreResult<()> {
        let key = (stack.clone(), at.clone());
        match self.state.stack_targets.get(&key).copied() {
            Some(rows) if rows > 1 => self.state.stack_targets.insert(key, rows - 1),
            _ => _ = self.state.stack_targets.remove(&key),
        }
        Ok(())
    }

    fn target_uses(&mut self, project: &ProjectId, filter: &UseFilter) -> StoreResult<Vec<TargetUse>> {
        let values = filter.values();
        let mut found = Vec::new();
        for ((stack, at), rows) in self.state.stack_targets.iter() {
            let value = match filter {
                UseFilter::Targets(_) => at.target.as_str(),
                UseFilter::Types(_) => at.type_name.as_str(),
                UseFilter::Stacks(_) => stack.as_str(),
            };
            if values.binary_search(&value).is_ok()
                && let Some(record) = self.state.objects.get(stack.as_str())
                && record.object.project.as_ref() == Some(project)
            {
                let label = record.keys.iter().find(|key| key.key == STACK_LABEL_KEY);
                let label = label.map(|key| key.value.clone());
                found.push(TargetUse { stack: stack.clone(), label, at: at.clone(), rows: *rows });
            }
        }
        Ok(found)
    }

    fn used_types(&mut self) -> StoreResult<Vec<TypeName>> {
        let types = self.state.stack_targets.iter().map(|((_, at), _)| &at.type_name);
        Ok(types.collect::<BTreeSet<_>>().into_iter().cloned().collect())
    }

    fn used_targets(&mut self) -> StoreResult<Vec<TargetName>> {
        let targets = self.state.stack_targets.iter().map(|((_, at), _)| &at.target);
        Ok(targets.collect::<BTreeSet<_>>().into_iter().cloned().collect())
    }

    fn key_range(&mut self, range: &KeyRange) -> StoreResult<Vec<(String, String)>> {
        let first = UniqueKey { key: range.key.clone(), value: range.from.clone() };
        let keys = self.state.keys.range((range.project.to_string(), range.type_name.clone(), first)..);
        let wanted = keys.take_while(|((project, type_name, key), _)| {
            project == range.project.as_str() && *type_name == range.type_name && key.key == range.key
        });
        Ok(wanted.take(range.limit).map(|((.., key), id)| (key.value.clone(), id.clone())).collect())
    }

    fn objects_by_id(&mut self, ids: &[String]) -> StoreResult<Vec<StoredObject>> {
        ids.iter().filter_map(|id| self.object(id).transpose()).collect()
    }

    fn rows_of_stacks(&mut self, stacks: &[StackId]) -> StoreResult<Vec<Row>> {
        let mut rows = Vec::new();
        for stack in stacks {
            rows.extend(self.rows(stack)?);
        }
        Ok(rows)
    }

    fn newest_operations(
        &mut self,
        keys: &[HistoryKey],
    ) -> StoreResult<BTreeMap<HistoryKey, OperationRecord>> {
        let mut found = BTreeMap::new();
        for key in keys {
            if let Some(entry) = self.history(key, None, 1)?.pop() {
                found.insert(key.clone(), entry.operation?);
            }
        }
        Ok(found)
    }

    fn first_events(&mut self, operations: &[OperationId]) -> StoreResult<Vec<Event>> {
        let mut events = Vec::new();
        for operation in operations {
            events.extend(self.events(operation, 0, 1)?);
        }
        Ok(events)
    }
}
