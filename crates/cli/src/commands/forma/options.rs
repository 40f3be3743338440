//! The options that every request to plan or apply has, and the query parameters that carry them.

use super::refresh::RefreshOption;
use crate::args::FormaDecisions;
use formwork_client::project::id::Source;

/// The options of one request. The server reads them into a struct of the same name.
pub(super) struct RequestOptions<'a> {
    /// `--adopt` and `--discard`, which settle creates whose outcome is unknown.
    pub(super) decisions: &'a FormaDecisions,
    /// The project and the file that the request comes from. A template has none.
    pub(super) source: Source,
    /// `--take-over`.
    pub(super) take_over: bool,
    pub(super) refresh: RefreshOption,
    /// `--on-failure restore`. A server that does not know it rejects the query.
    pub(super) restores: bool,
}

impl RequestOptions<'_> {
    /// The query parameters for the options that shape a plan. Each route has its own form for the decisions.
    pub(super) fn query(&self) -> Vec<(&str, &str)> {
        let mut query = self.refresh.query();
        if let Some(project) = &self.source.project {
            query.push(("source_project", project.as_str()));
        }
        if self.take_over {
            query.push(("take_over", "true"));
        }
        if self.restores {
            query.push(("on_failure", "restore"));
        }
        query
    }
}
