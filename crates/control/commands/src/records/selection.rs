//! Limits a request to the stacks and formations of the environment that its client has selected.
//!
//! An environment reads the stacks that it may change without `--take-over`: those that no other environment and no other
//! project owns. Naming a stack of another project reaches it. Naming one of another environment is an error.
//!
//! A *project* here is a directory of Pkl files, and an *environment* is one of its sets of variables, such as `prod`.

use super::formations::{FormationRecord, FormationStatus, live_formations};
use super::stacks::{STACK, StackDoc, StackRecord, all_stacks};
use formwork_access::authorise;
use formwork_access::operations::stacks_of;
use formwork_access::stacks::{LIST, stack_request};
use formwork_core_model::{OperationRecord, ProjectId, StackId, is_target_stack};
use formwork_deploy::shared::history::{HistorySubject, Provenance, read_entry};
use formwork_identity::{ClientReport, EnvironmentSelection, Principal};
use formwork_services::error::ControlError;
use formwork_services::query::Query;
use formwork_store_core::{Reader, UseFilter};
use std::collections::{BTreeMap, BTreeSet};

/// The project and the environment that a stack, a formation, an operation or a review belongs to.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Owner {
    pub project: Option<String>,
    pub environment: Option<String>,
}

impl Owner {
    fn of_formation(record: &FormationRecord) -> Self {
        let environment = record.doc.environment.as_ref().map(ToString::to_string);
        Self { project: record.doc.source_project.clone(), environment }
    }

    fn is_other_project(&self, selection: &EnvironmentSelection) -> bool {
        self.project.is_some() && selection.project.is_some() && self.project != selection.project
    }

    /// Its environment, if that is another one of the selected project.
    fn other_environment(&self, selection: &EnvironmentSelection) -> Option<&str> {
        if self.is_other_project(selection) {
            return None;
        }
        self.environment.as_deref().filter(|name| *name != selection.environment)
    }

    /// Whether it belongs to neither another project nor another environment.
    pub(crate) fn is_in(&self, selection: &EnvironmentSelection) -> bool {
        !self.is_other_project(selection) && self.other_environment(selection).is_none()
    }

    /// Whether the caller's lists include the items of this owner.
    pub fn is_selected_by(&self, principal: &Principal) -> bool {
        principal.via.selection.as_deref().is_none_or(|selection| self.is_in(selection))
    }

    /// Fails if this owner is another environment. `noun` and `name` identify the item in the error.
    fn check_environment(
        &self,
        selection: &EnvironmentSelection,
        noun: &str,
        name: &str,
    ) -> Result<(), ControlError> {
        let Some(other) = self.other_environment(selection) else { return Ok(()) };
        Err(ControlError::validation(format!(
            "The {noun} `{name}` belongs to the environment `{other}`, not to `{}`. Pass `--environment {other}`.",
            selection.environment
        )))
    }
}

/// Whether a request names a stack or a formation: by itself, at the start of an address, or in its query.
fn is_named(selection: &EnvironmentSelection, in_query: &[&str], name: &str) -> bool {
    let rest = selection.named.as_deref().and_then(|named| named.strip_prefix(name));
    in_query.contains(&name) || rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// Whether a request covers a stack. `in_query` are the stacks that its query names.
///
/// # Errors
/// `VALIDATION_FAILED` if it names the stack, which belongs to another environment.
pub fn covers_stack(
    principal: &Principal,
    stack: &StackDoc,
    in_query: &[&str],
) -> Result<bool, ControlError> {
    let Some(selection) = principal.via.selection.as_deref() else { return Ok(true) };
    if is_named(selection, in_query, &stack.label) {
        return check_stack_environment(principal, stack).map(|()| true);
    }
    Ok(stack.owner().is_in(selection))
}

/// The same for a formation.
pub fn covers_formation(
    principal: &Principal,
    formation: &FormationRecord,
    in_query: &[&str],
) -> Result<bool, ControlError> {
    let Some(selection) = principal.via.selection.as_deref() else { return Ok(true) };
    if is_named(selection, in_query, &formation.doc.name) {
        check_formation_environment(principal, formation)?;
        return Ok(Owner::of_formation(formation).other_environment(selection).is_none());
    }
    Ok(Owner::of_formation(formation).is_in(selection))
}

/// Whether a list of formations has this one. One that is named stays, so that the request for it says why it fails.
pub(crate) fn lists_formation(principal: &Principal, formation: &FormationRecord) -> bool {
    covers_formation(principal, formation, &[]).unwrap_or(true)
}

/// Fails if a stack belongs to another environment. The caller must be allowed to know of it.
pub fn check_stack_environment(principal: &Principal, stack: &StackDoc) -> Result<(), ControlError> {
    let Some(selection) = principal.via.selection.as_deref() else { return Ok(()) };
    stack.owner().check_environment(selection, "stack", &stack.label)
}

/// Fails if a formation that the caller may read belongs to another environment.
pub(crate) fn check_formation_environment(
    principal: &Principal,
    formation: &FormationRecord,
) -> Result<(), ControlError> {
    let Some(selection) = principal.via.selection.as_deref() else { return Ok(()) };
    if !authorise::may(principal, &formation.access_request("formations:GetFormation")) {
        return Ok(());
    }
    Owner::of_formation(formation).check_environment(selection, "formation", &formation.doc.name)
}

/// The labels of the targets at which only stacks outside the selection have resources.
pub async fn targets_of_others(
    reader: &dyn Reader,
    principal: &Principal,
    project: &ProjectId,
) -> Result<BTreeSet<String>, ControlError> {
    let Some(selection) = principal.via.selection.as_deref() else { return Ok(BTreeSet::new()) };
    let mut own = BTreeSet::new();
    let mut others = BTreeSet::new();
    let mut stacks = all_stacks(reader, project).await?;
    let ids = stacks.iter().map(|stack| stack.id.clone()).collect();
    stacks.retain(|stack| stack.doc.owner().is_in(selection) || is_named(selection, &[], &stack.doc.label));
    let selected: BTreeSet<&StackId> = stacks.iter().map(|stack| &stack.id).collect();
    for used in reader.target_uses(project, UseFilter::Stacks(ids)).await? {
        let targets = if selected.contains(&used.stack) { &mut own } else { &mut others };
        targets.insert(used.at.target.to_string());
    }
    Ok(&others - &own)
}

/// Tells which operations of a tenant a request covers. An operation belongs where its stacks belong today. Once they are
/// gone, it belongs where it was started.
pub struct SelectedOperations<'a> {
    reader: &'a dyn Reader,
    selection: Option<&'a EnvironmentSelection>,
    in_query: Vec<&'a str>,
    owners: BTreeMap<StackId, Owner>,
}

impl<'a> SelectedOperations<'a> {
    /// Loads the owners of a tenant's stacks and formations, if the request selects an environment.
    ///
    /// # Errors
    /// `VALIDATION_FAILED` if the request names a stack or a formation of another environment.
    pub async fn load(
        reader: &'a dyn Reader,
        principal: &'a Principal,
        project: &ProjectId,
        query: &'a Query,
    ) -> Result<Self, ControlError> {
        let selection = principal.via.selection.as_deref();
        let in_query = query.only("stack").unwrap_or_default();
        let mut owners = BTreeMap::new();
        if selection.is_some() {
            for stack in all_stacks(reader, project).await? {
                if authorise::may(principal, &stack_request(LIST, project, &stack.doc.label)) {
                    // Called only for its error, which must not reveal a stack that the caller may not list.
                    covers_stack(principal, &stack.doc, &in_query)?;
                }
                owners.insert(stack.id, stack.doc.owner());
            }
            for formation in live_formations(reader, project).await? {
                covers_formation(principal, &formation, &in_query)?;
                owners.insert(formation.id.clone(), Owner::of_formation(&formation));
            }
        }
        Ok(Self { reader, selection, in_query, owners })
    }

    /// Whether an operation belongs to the selection, or to another project whose stack the request names.
    pub async fn covers(&self, record: &OperationRecord) -> Result<bool, ControlError> {
        let Some(selection) = self.selection else { return Ok(true) };
        let has_named = stacks_of(record).any(|name| is_named(selection, &self.in_query, name));
        let owners = self.owners_of(record).await?;
        Ok(owners
            .iter()
            .any(|owner| owner.is_in(selection) || has_named && owner.is_other_project(selection)))
    }

    /// Those of some operations that the request covers.
    pub(crate) async fn among(
        &self,
        records: Vec<OperationRecord>,
    ) -> Result<Vec<OperationRecord>, ControlError> {
        let mut covered = Vec::new();
        for record in records {
            if self.covers(&record).await? {
                covered.push(record);
            }
        }
        Ok(covered)
    }

    /// The owners of an operation's stacks or, if those are gone, the one that it was started in.
    async fn owners_of(&self, record: &OperationRecord) -> Result<Vec<Owner>, ControlError> {
        let owners: Vec<Owner> = record.stacks.iter().filter_map(|id| self.owners.get(id)).cloned().collect();
        if !owners.is_empty() {
            return Ok(owners);
        }
        let mut owner = self.started_in(record).await?;
        // A policy starts its operations in no project.
        let stack = record.stacks.iter().find(|id| !is_target_stack(id));
        if owner == Owner::default()
            && let Some(stack) = stack
        {
            let first = self.reader.operations(stack, 1, 0).await?.items.pop();
            if let Some(first) = first {
                owner = self.started_in(&first).await?;
            }
        }
        Ok(vec![owner])
    }

    /// The project and the environment that an operation's client reported.
    pub async fn started_in(&self, record: &OperationRecord) -> Result<Owner, ControlError> {
        let entry = self.reader.history_of(&record.id, &HistorySubject::About(&record.project).key()).await?;
        // A damaged entry records no project, and must not break a list.
        let about = entry.and_then(|entry| read_entry::<Provenance>(entry).ok()).unwrap_or_default();
        let ClientReport { project, environment, .. } = about.report;
        Ok(Owner { project, environment })
    }
}

/// Fails if an operation that the caller has named by its id, and may follow, belongs to another environment.
pub(crate) async fn check_operation_environment(
    reader: &dyn Reader,
    principal: &Principal,
    record: &OperationRecord,
) -> Result<(), ControlError> {
    let Some(selection) = principal.via.selection.as_deref() else { return Ok(()) };
    let ids: Vec<String> = record.stacks.iter().map(ToString::to_string).collect();
    let mut owners = BTreeMap::new();
    for object in reader.objects_by_id(&ids).await?.into_values() {
        if object.type_name == STACK {
            let stack = StackRecord::decode(object)?;
            owners.insert(stack.id, stack.doc.owner());
            continue;
        }
        let formation = FormationRecord::decode(object)?;
        if formation.doc.status != FormationStatus::Deleted {
            owners.insert(formation.id.clone(), Owner::of_formation(&formation));
        }
    }
    let operations = SelectedOperations { reader, selection: Some(selection), in_query: Vec::new(), owners };
    let owners = operations.owners_of(record).await?;
    if owners.iter().any(|owner| owner.is_in(selection)) {
        return Ok(());
    }
    owners.iter().try_for_each(|owner| owner.check_environment(selection, "operation", record.id.as_str()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn dev(named: Option<&str>) -> EnvironmentSelection {
        EnvironmentSelection {
            project: Some("shop".to_owned()),
            environment: "dev".to_owned(),
            named: named.map(str::to_owned),
        }
    }

    #[test]
    fn an_environment_has_what_no_other_environment_or_project_owns() {
        for (project, environment, is_listed, may_be_named) in [
            (Some("shop"), Some("dev"), true, true),
            (None, Some("dev"), true, true),
            (Some("shop"), None, true, true),
            (None, None, true, true),
            (Some("shop"), Some("prod"), false, false),
            (None, Some("prod"), false, false),
            (Some("blog"), Some("dev"), false, true),
            (Some("blog"), Some("prod"), false, true),
            (Some("blog"), None, false, true),
        ] {
            let owner =
                Owner { project: project.map(str::to_owned), environment: environment.map(str::to_owned) };
            assert_eq!(owner.is_in(&dev(None)), is_listed, "{owner:?}");
            assert_eq!(
                owner.check_environment(&dev(None), "stack", "web").is_ok(),
                may_be_named,
                "{owner:?}"
            );
        }
    }

    #[test]
    fn a_stack_is_named_by_itself_by_an_address_or_by_a_query() {
        assert!(is_named(&dev(Some("web")), &[], "web"));
        assert!(is_named(&dev(Some("web/conf")), &[], "web"));
        assert!(is_named(&dev(None), &["web"], "web"));
        assert!(!is_named(&dev(Some("web-dev/conf")), &[], "web"));
        assert!(!is_named(&dev(None), &[], "web"));
    }
}
