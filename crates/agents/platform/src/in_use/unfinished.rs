//! Lists the unfinished work of a project without reading its history. Unfinished records have a *mark*: a link in the
//! store's index, by which they can be listed.

use crate::automation::queue::{self, Kind};
use crate::marks::{PAUSED, UNFINISHED_RUN, marked};
use crate::registry;
use crate::rewrite::rewrite;
use crate::types::queued::is_unfinished_run;
use formwork_core_model::{InstanceKey, ProjectId};
use formwork_store_core::{DomainError, DomainTx, Link, ListQuery, NewObject, StoredObject};
use serde_json::json;

/// The id and type of the object which says that the records of earlier releases have their marks.
const INDEXED: &str = "unfinished_work_index";
const PAGE: usize = 200;

/// A type with its mark, and the test for the records that have it.
type MarkedType = (&'static str, &'static str, fn(&StoredObject) -> bool);

/// The types whose records had no mark in earlier releases.
const MARKED: [MarkedType; 2] = [
    ("orchestration_run", UNFINISHED_RUN, is_unfinished_run),
    ("generation", PAUSED, |generation| generation.doc["system"].get(PAUSED).is_some()),
];

fn query(type_name: &str, project: Option<&ProjectId>, linked: Option<Link>) -> ListQuery {
    let projects = project.cloned().into_iter().collect();
    ListQuery { type_name: type_name.to_owned(), projects, linked, limit: PAGE, offset: 0 }
}

/// Reads all pages of a query, and returns the objects that pass a test.
fn select(
    tx: &mut dyn DomainTx,
    mut query: ListQuery,
    keeps: fn(&StoredObject) -> bool,
) -> Result<Vec<StoredObject>, DomainError> {
    let mut kept = Vec::new();
    loop {
        let page = tx.list(&query)?.items;
        let is_last = page.len() < query.limit;
        query.offset += page.len();
        kept.extend(page.into_iter().filter(keeps));
        if is_last {
            return Ok(kept);
        }
    }
}

/// Adds the marks to records that earlier releases stored, once. It does nothing while they fit one page, since
/// [`all`] can then read every run and generation cheaply.
pub(crate) fn index(tx: &mut dyn DomainTx, key: &InstanceKey) -> Result<(), DomainError> {
    if tx.get(INDEXED)?.is_some() {
        return Ok(());
    }
    let mut stored = 0;
    for (type_name, ..) in MARKED {
        stored += tx.list(&ListQuery { limit: 1, ..query(type_name, None, None) })?.total;
    }
    if stored <= PAGE {
        return Ok(());
    }
    for (type_name, _, is_unfinished) in MARKED {
        for record in select(tx, query(type_name, None, None), is_unfinished)? {
            // A rewrite derives the links again, and the mark is one of them.
            rewrite(tx, registry::catalog(), key, &record, |_| {})?;
        }
    }
    let id = INDEXED.to_owned();
    let type_name = INDEXED.to_owned();
    tx.insert(NewObject { id, type_name, project: None, doc: json!({}), keys: Vec::new(), links: Vec::new() })
        .map(drop)
}

/// The runs, paused generations, pending approvals, queued firings and open tasks of a project.
pub(super) fn all(tx: &mut dyn DomainTx, project: &ProjectId) -> Result<Vec<StoredObject>, DomainError> {
    let within = |type_name: &str, linked: Option<Link>| query(type_name, Some(project), linked);
    let mark = |member: &str| marked("", member, 0).linked;
    let is_indexed = tx.get(INDEXED)?.is_some();
    let mut all = Vec::new();
    for (type_name, member, is_unfinished) in MARKED {
        // Until old records have their marks, all records are scanned.
        let link = if is_indexed { mark(member) } else { None };
        all.extend(select(tx, within(type_name, link), is_unfinished)?);
    }
    all.extend(select(tx, within("approval", mark(PAUSED)), |_| true)?);
    for kind in [Kind::EvalRun, Kind::Firing] {
        for entry in queue::of_kind(tx, kind)? {
            let record = tx.get(&entry.record)?.filter(|record| record.project.as_ref() == Some(project));
            // The deletes of a destroy or a rollback cause events, whose firings must not keep it from ending.
            all.extend(record.filter(|record| record.doc["properties"]["source"] != "event"));
        }
    }
    for workflow in select(tx, within("workflow", None), |_| true)? {
        let open = Link { field: "open_in".to_owned(), to: workflow.id };
        all.extend(select(tx, within("task", Some(open)), |_| true)?);
    }
    Ok(all)
}
