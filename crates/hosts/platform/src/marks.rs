//! Members of the system part that mark the state of a record, and the links by which marked records are
//! listed.

use formwork_core_model::Json;
use formwork_store_core::{Link, ListQuery};
use serde_json::Map;

/// In the system part of a generation or trace: when its content was purged, or withheld from the start.
pub const PURGED: &str = "content_purged_at";
/// In the system part of a delivery, an event's firing or an eval result: the generation whose content it repeats.
pub(crate) const COPY_OF: &str = "copy_of";
/// In the system part of a generation: it is there while a process runs it.
pub const RUNNING: &str = "running";
/// In the system part of a generation or approval that waits: the encrypted state to go on from.
pub const PAUSED: &str = "paused";
/// In the system part of a running generation: the encrypted tool calls that its session gets if the process
/// dies.
pub const UNFINISHED: &str = "unfinished_reply";
/// The mark by which orchestration runs that have not ended are listed.
pub(crate) const UNFINISHED_RUN: &str = "unfinished";

/// The link (index entry) that lists an object under a mark, if its system part has that member.
pub(crate) fn marks(system: &Map<String, Json>, member: &str) -> Option<Link> {
    system.contains_key(member).then(|| mark(member))
}

/// The link that lists an object under a mark.
pub(crate) fn mark(member: &str) -> Link {
    Link { field: member.to_owned(), to: member.to_owned() }
}

/// The link by which a purge finds the copies of a generation's content. It is not to the id itself, since a copy does not
/// keep its generation in use.
pub(crate) fn copy_link(generation: &str) -> Link {
    Link { field: COPY_OF.to_owned(), to: format!("content:{generation}") }
}

/// That link, if a system part has [`COPY_OF`].
pub(crate) fn copy_links(system: &Map<String, Json>) -> Vec<Link> {
    system.get(COPY_OF).and_then(Json::as_str).map(copy_link).into_iter().collect()
}

/// The query for [`RUNNING`] generations or [`PAUSED`] approvals, in all projects.
pub fn marked(type_name: &str, member: &str, limit: usize) -> ListQuery {
    ListQuery::of_type(type_name).linked(mark(member)).page(limit, 0)
}
