//! The options that every request to plan or apply has, and the query parameters that carry them.

use super::refresh::RefreshOption;
use crate::args::{FormaDecisions, MaybeForma};
use crate::context::context;
use crate::error::CommandError;
use formwork_api::view::decode;
use formwork_client::forma::{EarlierFile, FormaInput};
use formwork_client::project::Project;
use formwork_client::project::id::Source;
use std::cell::Cell;

/// The options of one request. The server reads them into a struct of the same name.
pub(super) struct RequestOptions<'a> {
    /// `--adopt` and `--discard`, which settle creates whose outcome is unknown.
    pub(super) decisions: &'a FormaDecisions,
    pub(super) source: RequestSource<'a>,
    /// `--take-over`.
    pub(super) take_over: bool,
    pub(super) refresh: RefreshOption,
    /// `--on-failure restore`.
    pub(super) restores: bool,
}

impl<'a> RequestOptions<'a> {
    /// The options of a command that has no flags for the refresh or for a restore.
    pub(super) fn new(decisions: &'a FormaDecisions, source: RequestSource<'a>, take_over: bool) -> Self {
        Self { decisions, source, take_over, refresh: RefreshOption::default(), restores: false }
    }

    /// The query parameters for the options that shape a plan. Each route has its own form for the decisions.
    pub(super) fn query(&self) -> Vec<(&str, &str)> {
        let mut query = self.refresh.query();
        if self.source.project.is_some() || self.source.file.is_some() {
            query.push(("source_project", self.source.project.as_deref().unwrap_or_default()));
        }
        if self.source.has_moved.get() {
            query.push(("source_moved", "true"));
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

/// The project and the file that a request comes from.
#[derive(Default)]
pub(super) struct RequestSource<'a> {
    project: Option<String>,
    pub(super) file: Option<String>,
    /// The arguments that name its forma and its variables, if it has one.
    given: Option<&'a MaybeForma>,
    has_moved: Cell<bool>,
}

impl<'a> RequestSource<'a> {
    pub(super) fn new(Source { project, file }: Source, given: Option<&'a MaybeForma>) -> Self {
        Self { project, file, given, has_moved: Cell::new(false) }
    }

    /// Whether to repeat a request that was refused as coming from a second file, because the first no longer declares the
    /// stack. Later requests then say so.
    pub(super) fn finds_moved(&self, error: &CommandError) -> bool {
        let (CommandError::Refused { error, .. }, Some(given)) = (error, self.given) else { return false };
        let listed = error.body.meta.as_ref().and_then(|meta| meta.get("earlier_files"));
        let earlier: Vec<EarlierFile> = listed.and_then(|listed| decode(listed).ok()).unwrap_or_default();
        !earlier.is_empty()
            && earlier.iter().all(|earlier| has_given_up(earlier, given))
            && !self.has_moved.replace(true)
    }
}

/// Whether an earlier file no longer declares its stack, with the variables of this command.
pub(super) fn has_given_up(earlier: &EarlierFile, given: &MaybeForma) -> bool {
    let context = context();
    let of_project = context.project().ok().flatten().map(Project::path);
    let Some(file) = given.file.as_deref().or(of_project) else { return false };
    let input = FormaInput {
        file,
        var_files: &given.var_files.paths,
        properties: &given.property,
        command: "apply",
        mode: "reconcile",
    };
    earlier.has_given_up_stack(&context, &input)
}
