//! Keeps the state of a root that does not exist: one that was destroyed, or that `import --new` has announced.
//!
//! Its readers then wait for it instead of reading the retired backend, and it may be created although its code has a
//! backend. A root that is removed from the state leaves no such record, since its state is Terraform's again.

use super::origin::Origin;
use super::root_states::{self, RecordedState};
use super::settings::SettingChange;
use super::{RecordChanges, StackRecord, stack_labels};
use formwork_core_model::group::is_module_call;
use formwork_core_model::{Action, ProjectId};
use formwork_deploy::terraform::absent_root_id;
use formwork_engine::Ending;
use formwork_forma_model::{Forma, RootState, stack_id};
use formwork_services::records::damaged::reported;
use formwork_store_core::{
    Link, ObjectWrite, Original, Reader, Record, StoreError, StoredObject, StoredRecord,
};
use serde::{Deserialize, Serialize};

/// The object type of the records.
pub const TYPE: &str = "absent_root";

/// The record of such a root.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct AbsentRoot {
    pub(super) stack: String,
    pub(super) label: String,
    pub(super) state: RecordedState,
    /// The id of the project of formae that declares it.
    pub(super) source_project: Option<String>,
}

impl Record for AbsentRoot {
    const TYPE: &'static str = TYPE;

    fn links(&self) -> Vec<Link> {
        root_states::links([&self.state])
    }
}

/// The records of those of these roots that are absent.
pub(super) async fn among(
    reader: &dyn Reader,
    project: &ProjectId,
    roots: &[RootState],
) -> Result<Vec<StoredRecord<AbsentRoot>>, StoreError> {
    if roots.is_empty() {
        return Ok(Vec::new());
    }
    let ids: Vec<String> =
        roots.iter().map(|root| absent_root_id(&stack_id(project, &root.stack), &root.label)).collect();
    Ok(reader.objects_by_id(&ids).await?.into_values().map(AbsentRoot::decode).filter_map(reported).collect())
}

/// Adds the records of the roots that a forma says are new. Only its own stacks count, for which its caller is authorised.
pub(super) fn announce(
    forma: &Forma,
    origin: &Origin,
    project: &ProjectId,
    known: &[StoredRecord<AbsentRoot>],
    changes: &mut RecordChanges,
) {
    let new = forma.root_states.iter().filter(|root| root.is_new);
    for root in new.filter(|root| stack_labels(forma).contains(&root.stack)) {
        let id = absent_root_id(&stack_id(project, &root.stack), &root.label);
        let RootState { stack, label, .. } = root.clone();
        let source_project = origin.project().map(str::to_owned);
        let doc = AbsentRoot { stack, label, state: root.into(), source_project };
        let original = known.iter().find(|known| known.id == id).map(|known| &known.original);
        changes.writes.push(doc.write(&id, Some(project), original));
        let (kind, after) = ("state".to_owned(), Some("new".into()));
        let (stack, name) = (Some(doc.stack), doc.label);
        changes.settings.push(SettingChange { kind, stack, name, after, ..SettingChange::default() });
    }
}

/// The writes for the roots of a stack, given as its record, that the ending operation has deleted or created.
pub async fn ending_writes(
    reader: &dyn Reader,
    stack: &StoredObject,
    ending: &Ending<'_>,
) -> Result<Vec<ObjectWrite>, StoreError> {
    let mut writes = Vec::new();
    let steps = ending.plan.steps.iter().filter(|step| step.stack.as_str() == stack.id);
    for step in steps.filter(|step| is_module_call(&step.type_name)) {
        let id = absent_root_id(&step.stack, step.label.as_str());
        let exists = (ending.rows)(&step.row).is_some_and(|row| row.current.is_some());
        if exists && matches!(step.action, Action::Create | Action::Adopt { .. } | Action::Resolve) {
            writes.push(ObjectWrite::Delete { id });
        } else if !exists
            && step.action == (Action::Delete { replacing: false })
            && let Some(StackRecord { mut doc, .. }) = reported(StackRecord::decode(stack.clone()))
            && let Some((label, state)) = doc.root_states.remove_entry(step.label.as_str())
        {
            let original = reader.object(&id).await?.map(Original::from);
            let root = AbsentRoot { stack: doc.label, label, state, source_project: doc.source_project };
            writes.push(root.write(&id, Some(&ending.plan.project), original.as_ref()));
        }
    }
    Ok(writes)
}
