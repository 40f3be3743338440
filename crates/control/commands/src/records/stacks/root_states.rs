//! Keeps the Terraform states that a stack's roots have taken the place of, and finds the roots of a state by an index.
//!
//! A record outlives the root's `backend` block, which users delete after an import. After a destroy it is an
//! [`AbsentRoot`].

use super::absent_roots::{self, AbsentRoot};
use super::{StackDoc, StackRecord};
use formwork_core_model::group::{CallView, is_root};
use formwork_core_model::reserved::OUTPUT_TYPES;
use formwork_core_model::{Object, Path, ProjectId, Row, Stored};
use formwork_deploy::authorise::{AuthorisedCaller, Effect};
use formwork_forma_model::{Forma, ImportedRoot, RootCandidate, RootState, StateQuestion, stack_id};
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use formwork_store_core::{Link, Record as _};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The most stacks that a question reads when it can only name examples.
const MAX_EXAMPLES: usize = 5;
/// The most stacks that it reads for one address, and the most candidates that it checks.
const MAX_MATCHES: usize = 200;

/// A [`RootState`] in the record of its stack.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RecordedState {
    backend: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    address: Option<String>,
    /// Whether the code alone has led to the address, so that the root also has the state which its code names now.
    #[serde(default)]
    follows_code: bool,
}

impl From<&RootState> for RecordedState {
    fn from(root: &RootState) -> Self {
        Self {
            backend: root.backend.clone(),
            address: root.address.clone(),
            follows_code: !root.is_overridden,
        }
    }
}

/// The states of a stack, by the labels of its roots.
pub(crate) type RecordedStates = BTreeMap<String, RecordedState>;

/// The link of the stacks with a state that is described by this text.
fn link_to(description: &str) -> Link {
    Link { field: "terraform_state".to_owned(), to: description.to_owned() }
}

const ANY_BACKEND: &str = "*";

fn without_key(backend: &str) -> String {
    format!("{backend}:?")
}

/// The links by which a stack is found from its states.
pub(super) fn links<'s>(states: impl IntoIterator<Item = &'s RecordedState>) -> Vec<Link> {
    let mut links = Vec::new();
    for RecordedState { backend, address, .. } in states {
        let exact = address.clone().unwrap_or_else(|| without_key(backend));
        links.extend([exact.as_str(), backend, ANY_BACKEND].map(link_to));
    }
    links.sort();
    links.dedup();
    links
}

/// Records the states of a stack's roots. A known address stays, unless the request imports that root again.
pub(super) fn record(forma: &Forma, stack: &str, states: &mut RecordedStates) {
    let declared: Vec<&RootState> =
        forma.root_states.iter().filter(|state| state.stack == stack && !state.is_new).collect();
    for root in &declared {
        let is_renamed = declared.len() == 1 && states.len() == 1 && is_gone(forma, stack, states);
        let known =
            if is_renamed { states.pop_first().map(|(_, own)| own) } else { states.remove(&root.label) };
        let mut adopted = forma.selection.adopt.iter();
        let is_imported = adopted.any(|own| own.stack == stack && own.label.as_str() == root.label);
        let new = RecordedState::from(*root);
        let kept = known.filter(|known| {
            // Without its `backend` block, a root seems to have a local state.
            let is_completed = known.address.is_none() && known.backend == new.backend;
            !is_imported && !is_completed
        });
        states.insert(root.label.clone(), kept.unwrap_or(new));
    }
}

/// Whether a forma declares none of the roots that a stack has recorded.
fn is_gone(forma: &Forma, stack: &str, states: &RecordedStates) -> bool {
    let mut own = forma.resources.iter().filter(|resource| *resource.stack == *stack);
    own.all(|resource| !states.contains_key(resource.label.as_str()))
}

/// The object of a row, if it is a root.
fn root_of(row: &Row) -> Option<&Object> {
    row.current.as_ref().filter(|object| is_root(&row.type_name, &object.sent))
}

/// The roots that have taken the place of a state, or else some that may have.
///
/// # Errors
/// The store fails.
pub async fn find_imported_root(
    services: &Services,
    caller: &AuthorisedCaller,
    project: &ProjectId,
    question: &StateQuestion,
) -> Result<Vec<ImportedRoot>, ControlError> {
    let mut roots = Vec::new();
    if let Some(address) = &question.address {
        roots = recorded_roots(services, project, question, address, MAX_MATCHES).await?;
    }
    for candidate in question.candidates.iter().take(MAX_MATCHES) {
        if roots.iter().all(|(stack, _)| *stack != candidate.stack) {
            let row = confirmed_root(services, project, question, candidate).await?;
            roots.extend(row.map(|row| (candidate.stack.clone(), row)));
        }
    }
    if roots.is_empty()
        && let Some(AbsentRoot { stack, label, .. }) = absent_root(services, project, question).await?
    {
        let hidden = ImportedRoot { is_match: true, ..ImportedRoot::default() };
        let shown = ImportedRoot { stack: Some(stack.clone()), label, is_absent: true, ..hidden.clone() };
        return Ok(vec![if caller.would_allow(Effect::Refer(stack)).await? { shown } else { hidden }]);
    }
    let is_match = !roots.is_empty();
    if !is_match {
        let description = match (&question.backend, &question.address) {
            (Some(backend), Some(_)) => without_key(backend),
            (Some(backend), None) => backend.clone(),
            (None, _) => ANY_BACKEND.to_owned(),
        };
        roots = recorded_roots(services, project, question, &description, MAX_EXAMPLES).await?;
    }
    let mut answers = Vec::new();
    for (stack, row) in roots {
        if !caller.would_allow(Effect::Refer(stack.clone())).await? {
            answers.push(ImportedRoot { is_match, ..ImportedRoot::default() });
            continue;
        }
        let types = root_of(&row).and_then(|object| object.echo.at(&Path::of([OUTPUT_TYPES])));
        let output_types = types.and_then(Stored::into_plain).unwrap_or_default();
        answers.push(ImportedRoot {
            stack: Some(stack),
            label: row.label.to_string(),
            is_match,
            is_absent: false,
            output_types,
        });
    }
    Ok(answers)
}

/// The absent root that a question means. Of several that have had a state, it is the last.
async fn absent_root(
    services: &Services,
    project: &ProjectId,
    question: &StateQuestion,
) -> Result<Option<AbsentRoot>, ControlError> {
    if let Some(declared) = &question.declared {
        let mut found =
            absent_roots::among(&*services.reader, project, std::slice::from_ref(declared)).await?;
        // Another state may have objects.
        return Ok(found.pop().map(|record| record.doc).filter(|AbsentRoot { state, .. }| {
            state.backend == declared.backend && (!state.follows_code || state.address == declared.address)
        }));
    }
    let Some(address) = &question.address else { return Ok(None) };
    let query = AbsentRoot::query().in_project(project).linked(link_to(address));
    let all = AbsentRoot::list(&*services.reader, &query).await?.items.into_iter();
    Ok(all.map(|record| record.doc).rfind(|root| !is_elsewhere(question, root.source_project.as_ref())))
}

/// Whether the question is about a file in another repository than that of a project.
fn is_elsewhere(question: &StateQuestion, source_project: Option<&String>) -> bool {
    question.projects.as_ref().zip(source_project).is_some_and(|(projects, own)| !projects.contains(own))
}

/// The roots whose states have a [link](links) to this description, each with the label of its stack.
async fn recorded_roots(
    services: &Services,
    project: &ProjectId,
    question: &StateQuestion,
    description: &str,
    limit: usize,
) -> Result<Vec<(String, Row)>, ControlError> {
    let link = link_to(description);
    let query = StackDoc::query().in_project(project).linked(link.clone()).page(limit, 0);
    let mut roots = Vec::new();
    for StackRecord { id, doc, .. } in
        StackDoc::list(&*services.reader, &query).await?.map(StackRecord::from).items
    {
        if is_elsewhere(question, doc.source_project.as_ref()) {
            continue;
        }
        // After `state rm`, the state is Terraform's again.
        for row in services.reader.rows(&id).await?.into_iter().filter(|row| root_of(row).is_some()) {
            if links(doc.root_states.get(row.label.as_str())).contains(&link) {
                roots.push((doc.label.clone(), row));
            }
        }
    }
    Ok(roots)
}

/// The row of a candidate, if its stack has that root and no record says that `-backend-config` may have led to another
/// state. A record of a file says nothing, since the root may have moved within its repository.
async fn confirmed_root(
    services: &Services,
    project: &ProjectId,
    question: &StateQuestion,
    candidate: &RootCandidate,
) -> Result<Option<Row>, ControlError> {
    let id = stack_id(project, &candidate.stack);
    let record = StackDoc::load(&*services.reader, id.as_str()).await?;
    let Some(record) = record.filter(|own| own.doc.source_project.as_ref() == Some(&candidate.project))
    else {
        return Ok(None);
    };
    let is_meant = |row: &Row| {
        let recorded = record.doc.root_states.get(row.label.as_str()).filter(|own| !own.follows_code);
        let is_other = recorded.is_some_and(|own| {
            question.backend.as_ref() != Some(&own.backend) || own.address.is_some() && own.backend != "local"
        });
        let call = root_of(row).map(|object| CallView::new(&object.sent));
        !is_other
            && call.is_some_and(|call| {
                call.source() == Some(&candidate.source) && call.workspace() == Some(&candidate.workspace)
            })
    };
    Ok(services.reader.rows(&id).await?.into_iter().find(is_meant))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(states: &RecordedStates, label: &str, backend: &str, address: Option<&str>) -> RecordedStates {
        let root = RootState {
            stack: "net".to_owned(),
            label: label.to_owned(),
            backend: backend.to_owned(),
            address: address.map(str::to_owned),
            ..RootState::default()
        };
        let mut states = states.clone();
        record(&Forma { root_states: vec![root], ..Forma::default() }, "net", &mut states);
        states
    }

    #[test]
    fn a_state_is_remembered_after_its_backend_block_is_deleted() {
        for address in [Some("a"), None] {
            let imported = after(&RecordedStates::new(), "root", "s3", address);
            assert_eq!(after(&imported, "root", "local", Some("b")), imported);
        }
    }

    #[test]
    fn a_key_that_was_not_known_is_completed() {
        let partial = after(&RecordedStates::new(), "root", "s3", None);
        assert!(links(partial.values()).contains(&link_to("s3:?")));
        assert_eq!(links(after(&partial, "root", "s3", Some("a")).values()), ["*", "a", "s3"].map(link_to));
    }

    #[test]
    fn a_renamed_root_keeps_its_state() {
        let imported = after(&RecordedStates::new(), "root", "s3", Some("a"));
        let renamed = after(&imported, "main", "local", Some("b"));
        assert_eq!(renamed, [("main".to_owned(), imported["root"].clone())].into());
    }
}
