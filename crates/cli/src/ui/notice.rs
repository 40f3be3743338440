//! The text of the client library's notices.

use super::{error, hint, say, text};
use crate::ui::server_name::SERVER;
use formwork_client::context::{Notice, RollbackDelete};
use formwork_config::name;
use formwork_diagnostics::clean;

/// Prints a notice on stderr.
pub(crate) fn print(notice: Notice<'_>) {
    let line = match notice {
        Notice::Warnings { diagnostics, map } => return error::print_diagnostics(diagnostics, map),
        Notice::Recovering(operation) => format!("recovering operation {operation}, which was interrupted"),
        Notice::Waiting(line) => hint::with_profile(line),
        Notice::Recovered(operation) => format!("recovered operation {operation}"),
        Notice::RecoveredAsFailed { operation, reason } => {
            format!("recovered operation {operation}, which did not complete: {}", text::lines(reason))
        }
        Notice::LeftInterrupted(reason) => {
            warn(&reason.to_string());
            format!("hint: {}", clean(&hint::with_profile(&reason.hint().unwrap_or_default())))
        }
        Notice::PendingRollback { operation, deletes } => pending_deletes(operation, "rollback", deletes),
        Notice::PendingRestore { apply, deletes } => pending_deletes(apply, "restore", deletes),
        Notice::Restoring(apply) => {
            format!("restoring the state from before operation {apply}, which did not complete")
        }
        Notice::Restored(report) => {
            super::restore::render(&serde_json::from_value(serde_json::json!(report)).unwrap_or_default())
        }
        Notice::Settling(operation) => {
            format!("canceling operation {operation}, which was interrupted: no new step starts")
        }
        Notice::StillRunning => {
            "this process is still running an operation, and will exit when it ends".to_owned()
        }
        Notice::AgentsPaused(line) => format!("{SERVER}: {}", hint::with_profile(line)),
        Notice::SqliteAfterPostgres { ledger, marker } => format!(
            "warning: this data directory was used with PostgreSQL or a bucket, but `{}` is not set, so the ledger is `{}`. \
             Set the variable, or delete `{}` to use SQLite",
            name::DATABASE_URL,
            ledger.display(),
            marker.display()
        ),
        Notice::StateOverridden { state, used } => {
            let used = used.map_or_else(|| "a file of this machine".to_owned(), |used| format!("`{used}`"));
            return warn(&format!(
                "`formwork.json` names {state}, but a variable or a profile overrides it with {used}"
            ));
        }
        Notice::LockedPlugin(sentence) => return warn(sentence),
        Notice::WithoutState(reason) => {
            return warn(&format!(
                "checking without the project's state, so its stored stacks and targets are unknown: {reason}"
            ));
        }
        Notice::AdminTokenRenewed(file) => {
            return warn(&format!("the admin token was revoked, so `{}` now has a new one", file.display()));
        }
        Notice::AdminTokenRevoked(id) => {
            return warn(&format!(
                "this data directory has a new admin token, so `{id}` is revoked, with the keys and tokens that it \
                 created; `{program} list-api-keys` and `{program} list-tokens` show them as `orphaned`",
                program = hint::program()
            ));
        }
        Notice::Trace(line) => format!("pkl: {}", text::lines(line)),
        Notice::MirroredDependency(name) => {
            format!("pkl: the local dependency `{}` is served from a mirror", text::lines(name))
        }
        Notice::MirroredPackage(id) => format!(
            "pkl: package `{}` is served from a mirror, without verification",
            text::lines(&id.to_string())
        ),
        Notice::DamagedPackage(path) => format!(
            "pkl: `{}` in the package cache was damaged and has been downloaded again",
            text::lines(&path.display().to_string())
        ),
        Notice::IgnoredVariable { name, file, reason, near } => {
            let hint = near.map_or_default(|near| format!("; did you mean `{near}`?"));
            return warn(&format!("`{name}` in `{}` is ignored: {reason}{hint}", file.display()));
        }
        Notice::EmptyVariables(file) => {
            return warn(&format!("`{}` sets no variables", file.display()));
        }
        Notice::SuspectVariable(warning) => return warn(&format!("`--var-file`, {warning}")),
    };
    say(format_args!("{line}"));
}

/// Lists the objects that undoing an interrupted operation would delete. `undoing` is `rollback` or `restore`.
fn pending_deletes(operation: &str, undoing: &str, deletes: &[RollbackDelete]) -> String {
    let effect = if deletes.is_empty() { "return its changes" } else { "delete:" };
    let mut lines = vec![format!("operation {operation} was interrupted, and its {undoing} would {effect}")];
    for RollbackDelete { stack, type_name, label, native_id } in deletes {
        let object = native_id
            .as_ref()
            .map_or_else(|| "if it was created".to_owned(), |id| super::object_id::short(id.as_str()));
        lines.push(clean(&format!("  - {type_name} {stack}/{label} ({object})")));
    }
    lines.join("\n")
}

/// Prints a warning of one line on stderr.
pub(crate) fn warn(message: &str) {
    say(format_args!("warning: {}", clean(message)));
}
