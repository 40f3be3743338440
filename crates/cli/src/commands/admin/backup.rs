//! `admin backup` and `admin verify`: writes a backup of the ledger, and checks one.

use super::{place, print};
use crate::context::context;
use crate::error::OperatorError;
use crate::ui::text::counted;
use formwork_api::Time;
use formwork_client::session::{keys, sandbox, stores};
use formwork_config::Settings;
use formwork_files::{Draft, Flush, Mode};
use formwork_store::admin::{self, Access, AdminError, BackupHeader, BackupSummary, Ledger, Loss};
use std::fs::File;
use std::io::{self, IsTerminal as _, Seek as _};
use std::path::Path;

/// The file name that stands for standard input or output.
pub(super) const STDIO_PATH: &str = "-";

/// Writes a backup to a file or to stdout. `as_is` accepts a SQLite file that is reported as incomplete or outdated.
/// `force` replaces an earlier backup even if it may hold data that this one lacks.
pub(super) fn backup(
    settings: &Settings,
    path: &Path,
    as_is: bool,
    force: bool,
) -> Result<(), OperatorError> {
    let is_partial = match stores::check_files(&context(), settings) {
        Err(problem) if as_is => {
            print(&format!("warning: {problem}. The backup will lack recent changes, and may be empty."));
            true
        }
        checked => checked.map(|()| false)?,
    };
    let failed = OperatorError::ledger(format!("back up {}", place(settings)));
    let mut ledger = stores::ledger(settings, Access::Read)?.map_err(&failed)?;
    let report = |summary: &BackupSummary, to: &str| {
        let key = key_note(settings, summary.header.key_id.as_deref());
        let is_unused =
            ["rows", "operations", "audit"].iter().all(|table| summary.tables.get(*table) == Some(&0));
        let unused = if is_unused { "\nwarning: nothing has been stored in this ledger yet" } else { "" };
        format!("Backed up {} to {to}.\n{}\n{key}{unused}", place(settings), format_summary(summary))
    };
    if path == Path::new(STDIO_PATH) {
        if io::stdout().is_terminal() {
            return Err(OperatorError::Terminal);
        }
        let summary = ledger.backup(io::stdout().lock()).map_err(failed)?;
        print(&report(&summary, "standard output"));
        return Ok(());
    }
    if path.is_dir() {
        return Err(OperatorError::Directory { path: path.to_owned() });
    }
    // Even `--force` overwrites only a backup, so the file is examined first.
    if let Some((file, header)) = earlier_backup(path)?
        && !force
    {
        let problem = if is_partial {
            Some("may have the changes that this copy lacks")
        } else {
            loss_by_replacing(&mut ledger, &file, &header).map_err(&failed)?
        };
        if let Some(problem) = problem {
            return Err(OperatorError::Irreplaceable { path: path.to_owned(), problem });
        }
    }
    if sandbox::is_open_to_running_programs(settings, path) {
        print(&format!(
            "warning: providers and modules that are running now can read `{}` until they end. To prevent that, add its \
             directory to `FORMWORK_PRIVATE_PATHS`, and restart the server.",
            path.display()
        ));
    }
    // The backup is written beside its destination and then renamed, so a failure leaves any earlier one intact.
    let unwritable = OperatorError::file("write", path);
    let draft = Draft::beside(path, Mode::Private).map_err(&unwritable)?;
    // If the list cannot be written, `keep_private` warns below.
    let _ = sandbox::keep_draft_private(&settings.data_dir, draft.as_file(), path);
    let summary = ledger.backup(draft.as_file()).map_err(failed)?;
    draft.publish(path, Flush::ContentsAndName).map_err(unwritable)?;
    super::keep_private(settings, path);
    print(&report(&summary, &format!("`{}`", path.display())));
    Ok(())
}

/// Describes where a backup's key is. This machine may lack the key, or may have missed a rotation.
fn key_note(settings: &Settings, needed: Option<&str>) -> String {
    let own = keys::configured(settings).ok().flatten().map(|key| key.id().to_string());
    let place = keys::place(settings);
    match needed.filter(|needed| own.as_deref() != Some(needed)) {
        None => format!(
            "The instance key is not in the backup. It is in {place}; keep a copy apart from the backup."
        ),
        Some(needed) => format!(
            "warning: a restore needs the instance key {needed}, which is not in the backup and not in {place}. \
             Copy it from a server that has it."
        ),
    }
}

/// The backup at a path, with its header; `None` if the path is unused or holds an empty file. Any other file is an
/// error: a typo must not overwrite the ledger or its key.
fn earlier_backup(path: &Path) -> Result<Option<(File, BackupHeader)>, OperatorError> {
    let unreadable = OperatorError::file("read", path);
    let occupied = || OperatorError::Occupied { path: path.to_owned() };
    match path.metadata() {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(unreadable(error)),
        // Checked first, since opening a named pipe would block.
        Ok(found) if !found.is_file() => Err(occupied()),
        Ok(found) if found.len() == 0 => Ok(None),
        Ok(_) => {
            let mut file = File::open(path).map_err(&unreadable)?;
            let header = admin::read_header(&file).map_err(|_| occupied())?;
            file.rewind().map_err(unreadable)?;
            Ok(Some((file, header)))
        }
    }
}

/// The reason why the ledger's backup must not replace an earlier one, if there is any.
fn loss_by_replacing(
    ledger: &mut Ledger,
    file: &File,
    header: &BackupHeader,
) -> Result<Option<&'static str>, AdminError> {
    Ok(match ledger.loss_by_replacing(file) {
        Ok(None) => None,
        Ok(Some(Loss::OtherLedger)) => Some("is of another ledger"),
        Ok(Some(Loss::LaterChanges)) => Some("may have changes that this ledger lacks"),
        // A damaged backup cannot be restored, so it may be replaced, if the key in its header is this ledger's.
        Err(AdminError::Damaged(_)) => {
            let is_ours = ledger.instance()?.map(|record| record.key_id) == header.key_id;
            (!is_ours).then_some("is damaged, and has another instance key")
        }
        Err(error) => return Err(error),
    })
}

/// Checks that a backup is complete and undamaged, and prints its summary.
pub(super) fn verify(path: &Path) -> Result<(), OperatorError> {
    let summary = if path == Path::new(STDIO_PATH) {
        admin::verify(io::stdin().lock())
    } else {
        admin::verify(File::open(path).map_err(OperatorError::file("read", path))?)
    };
    let summary = summary.map_err(OperatorError::ledger(format!("verify `{}`", path.display())))?;
    print(&format!("The backup is complete.\n{}", format_summary(&summary)));
    Ok(())
}

pub(super) fn format_summary(BackupSummary { header, tables }: &BackupSummary) -> String {
    let count = |table: &str| tables.get(table).copied().unwrap_or_default();
    let running = match header.running {
        0 => String::new(),
        running => format!(" ({running} running)"),
    };
    format!(
        "  taken     {} by Formwork {}, store format {}\n  contents  {}, {}{running}, {}\n  key       {}",
        Time(header.created_at),
        header.version,
        header.format,
        counted(count("rows"), "state record"),
        counted(count("operations"), "operation"),
        counted(count("objects"), "object"),
        header.key_id.as_deref().unwrap_or("none"),
    )
}
