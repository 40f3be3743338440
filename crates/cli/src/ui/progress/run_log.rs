//! Shows the log of a module's run below its step: the objects in progress, the output of scripts, and warnings.

use super::screen::Line;
use super::{Mode, Progress, RunningStep, active_key};
use formwork_api::OperationEvent;
use formwork_core_model::EventStatus;
use formwork_core_model::group::{LogKind, LogLine};
use formwork_diagnostics::clean;
use formwork_model::MODULE_TYPE;
use std::time::Instant;

/// The line of a log that an event carries, if it has one.
pub(super) fn line_of(event: &OperationEvent) -> Option<LogLine> {
    if event.status != EventStatus::Waiting || event.resource_type.as_deref() != Some(MODULE_TYPE) {
        return None;
    }
    LogLine::from_note(event.note.as_deref()?)
}

/// The start of the keys of a call's objects among the running steps.
fn objects_key(event: &OperationEvent, label: &str) -> String {
    active_key(event, &format!("in {label:?} "))
}

impl Progress {
    /// Shows a line in the log of the call `label`.
    pub(super) fn log_line(&mut self, event: &OperationEvent, label: &str, line: &LogLine) {
        let is_progress = !matches!(line.kind, LogKind::LastOutput | LogKind::Warning);
        if line.text.is_empty() || is_progress && self.mode == Mode::Failures {
            return;
        }
        let key = objects_key(event, label) + &line.text;
        let (action, address) = line.text.split_once(' ').unwrap_or_default();
        let subject = clean(&format!("{action} {label}/{address}"));
        match line.kind {
            LogKind::Began => {
                if self.mode == Mode::Plain {
                    self.print_marked("  …", self.style.active, &subject);
                }
                self.active.insert(
                    key,
                    RunningStep { line: subject, since: Instant::now(), attempt: 1, note: None },
                );
            }
            LogKind::Done => {
                self.active.shift_remove(&key);
                self.print_marked("  ✓", self.style.done, &subject);
            }
            LogKind::Failed => {
                self.active.shift_remove(&key);
                self.print_marked("  ✗", self.style.error, &subject);
            }
            LogKind::Output => self.say(&Line::plain(clean(&format!("    {label}/{}", line.text)))),
            LogKind::LastOutput => {
                self.print_marked("  |", self.style.error, &clean(&format!("{label}/{}", line.text)));
            }
            LogKind::Warning => {
                self.print_marked(
                    "warning:",
                    self.style.warning,
                    &clean(&format!("`{label}`: {}", line.text)),
                );
            }
        }
    }

    /// Stops showing the objects of a call whose step has ended. A run that was killed has not reported their ends.
    pub(super) fn end_log(&mut self, event: &OperationEvent, label: &str) {
        if event.resource_type.as_deref() == Some(MODULE_TYPE) {
            let start = objects_key(event, label);
            self.active.retain(|key, _| !key.starts_with(&start));
        }
    }
}
