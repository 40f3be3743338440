//! `--refresh`: its default, and how it is sent.

use crate::args::FormaApply;
use crate::context::context;
use crate::error::CommandError;
use crate::session::Session;
use formwork_client::project::{Project, Refresh};
use std::cell::Cell;

const PARAMETER: &str = "refresh";

/// Selects the resources that the server reads before it plans. The default is all of them.
#[derive(Default)]
pub(super) struct RefreshOption {
    /// A `Cell`, because it changes while the request is borrowed.
    mode: Cell<Refresh>,
    /// Whether the request is the apply of a source. No other takes a mode.
    is_adjustable: bool,
    /// The logical ids of a template's `--force=ID` with commas between them, or `*` for a plain `--force`. A forma carries
    /// its own.
    forced: String,
}

impl RefreshOption {
    /// The flag, or else the project's default.
    ///
    /// # Errors
    /// The mode is `none`, and the command does more than show a plan.
    pub(super) fn from_arguments(session: &Session, arguments: &FormaApply) -> Result<Self, CommandError> {
        // A saved plan has made its reads.
        if arguments.plan.is_some() {
            return Ok(Self::default());
        }
        let of_project = context().project()?.map_or_default(Project::refresh);
        // A plain `--force` asks to overwrite all drift, which only reading everything finds.
        let mode =
            arguments.refresh().unwrap_or(if arguments.forces_all() { Refresh::All } else { of_project });
        let only_shows = arguments.simulate && arguments.plan_out.is_none() && !arguments.submit;
        if mode != Refresh::None || only_shows {
            return Ok(Self { mode: Cell::new(mode), is_adjustable: true, forced: String::new() });
        }
        // A coding assistant's plans are always saved, and it cannot pass `--refresh`, so everything is read.
        if session.supervision().is_some() {
            return Ok(Self::default());
        }
        let source = if arguments.refresh().is_some() {
            "`--refresh none`"
        } else {
            r#"`"refresh": "none"` in formwork.json"#
        };
        Err(CommandError::Argument(format!(
            "{source} only previews: its plan cannot be applied, saved or submitted. Pass `--refresh changed` or \
             `--refresh all`"
        )))
    }

    /// Also reads the resources of a template whose drift may be overwritten.
    pub(super) fn with_forced(self, arguments: &FormaApply) -> Self {
        let forced = if arguments.forces_all() { "*".to_owned() } else { arguments.forced().join(",") };
        Self { forced, ..self }
    }

    fn reads_all(&self) -> bool {
        self.mode.get() == Refresh::All
    }

    /// Switches from reading everything to reading what changes, if the request can. Returns whether it has.
    pub(super) fn narrow(&self) -> bool {
        let narrows = self.is_adjustable && self.reads_all();
        if narrows {
            self.mode.set(Refresh::Changed);
        }
        narrows
    }

    /// Undoes [`Self::narrow`].
    pub(super) fn widen(&self) {
        self.mode.set(Refresh::All);
    }

    /// The query parameters. There are none for `all`, which is the default.
    pub(super) fn query(&self) -> Vec<(&str, &str)> {
        let mut query = Vec::new();
        if !self.reads_all() {
            query.push((PARAMETER, self.mode.get().name()));
            if !self.forced.is_empty() {
                query.push(("refresh_resources", self.forced.as_str()));
            }
        }
        query
    }
}
