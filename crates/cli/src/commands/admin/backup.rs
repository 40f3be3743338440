//! `admin backup`, `admin verify` and `admin restore`.

use super::{counted, lock, open, place, print};
use crate::context::context;
use crate::error::OperatorError;
use formwork_api::Time;
use formwork_client::error::SessionError;
use formwork_client::session::{keys, stores};
use formwork_config::Settings;
use formwork_files::{Draft, Flush, Mode};
use formwork_model::InstanceKey;
use formwork_store::admin::{self, Access, AdminError, BackupSummary};
use std::fs::File;
use std::io::{self, IsTerminal as _, Seek as _};
use std::path::Path;

/// The name of standard input or output.
const STANDARD: &str = "-";

pub(super) fn backup(settings: &Settings, path: &Path, as_is: bool) -> Result<(), OperatorError> {
    match stores::check_files(&context(), settings) {
        Err(problem) if as_is => {
            print(&format!("warning: {problem}. The backup will lack recent changes, and may be empty."));
        }
        checked => checked?,
    }
    let failed = OperatorError::ledger(format!("back up {}", place(settings)));
    let mut ledger = open(settings, Access::Read).map_err(&failed)?;
    let report = |summary: &BackupSummary, to: &str| {
        let key = key_note(settings, summary.header.key_id.as_deref());
        format!("Backed up {} to {to}.\n{}\n{key}", place(settings), format_summary(summary))
    };
    if path == Path::new(STANDARD) {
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
    if !may_replace(path) {
        return Err(OperatorError::Occupied { path: path.to_owned() });
    }
    let unwritable = OperatorError::file("write", path);
    let draft = Draft::beside(path, Mode::Private).map_err(&unwritable)?;
    let summary = ledger.backup(draft.as_file()).map_err(failed)?;
    draft.publish(path, Flush::ContentsAndName).map_err(unwritable)?;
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

/// Whether a path is unused, or holds an empty file or an earlier backup. A typo must not overwrite the ledger or its
/// key.
fn may_replace(path: &Path) -> bool {
    let Ok(found) = path.metadata() else { return true };
    // Checked first, since opening a named pipe would block.
    found.is_file()
        && (found.len() == 0 || File::open(path).is_ok_and(|file| admin::read_header(file).is_ok()))
}

pub(super) fn verify(path: &Path) -> Result<(), OperatorError> {
    let summary = if path == Path::new(STANDARD) {
        admin::verify(io::stdin().lock())
    } else {
        admin::verify(File::open(path).map_err(OperatorError::file("read", path))?)
    };
    let summary = summary.map_err(OperatorError::ledger(format!("verify `{}`", path.display())))?;
    print(&format!("The backup is complete.\n{}", format_summary(&summary)));
    Ok(())
}

/// Restores a backup into an empty ledger. Returns whether the backup has operations that were running.
pub(super) fn restore(
    settings: &Settings,
    path: &Path,
    key_file: Option<&Path>,
) -> Result<bool, OperatorError> {
    let failed = OperatorError::ledger(format!("restore `{}` into {}", path.display(), place(settings)));
    let unreadable = OperatorError::file("read", path);
    let mut file = open_seekable(path).map_err(&unreadable)?;
    // Check the backup, the ledger and the key before writing anything.
    let header = admin::verify(&file).map_err(&failed)?.header;
    file.rewind().map_err(unreadable)?;
    match open(settings, Access::Read).and_then(|mut ledger| ledger.require_empty()) {
        Ok(()) | Err(AdminError::NoLedger) => {}
        Err(error) => return Err(failed(error)),
    }
    let missing_key = header.key_id.map(|id| key_to_install(settings, id, key_file)).transpose()?.flatten();
    let _lock = lock(settings)?;
    if let Some(key) = missing_key {
        let path = settings.data_dir.instance_key();
        keys::write(&path, &key).map_err(OperatorError::file("write", &path))?;
    }
    let restored =
        open(settings, Access::Write).and_then(|mut ledger| ledger.restore(&file)).map_err(failed)?;
    print(&format!("Restored into {}.\n{}", place(settings), format_summary(&restored.summary)));
    Ok(!restored.unfinished.is_empty())
}

/// Opens the backup so that it can be read twice. Piped input is copied to a temporary file.
fn open_seekable(path: &Path) -> io::Result<File> {
    let mut input: Box<dyn io::Read> = if path == Path::new(STANDARD) {
        Box::new(io::stdin())
    } else {
        let file = File::open(path)?;
        if file.metadata()?.is_file() {
            return Ok(file);
        }
        Box::new(file)
    };
    let mut copy = tempfile::tempfile()?;
    io::copy(&mut input, &mut copy)?;
    copy.rewind().map(|()| copy)
}

/// Checks that the backup's key is available. Returns the key if it must be written to the data directory.
fn key_to_install(
    settings: &Settings,
    id: String,
    key_file: Option<&Path>,
) -> Result<Option<InstanceKey>, OperatorError> {
    let own = keys::configured(settings)?;
    let given = key_file.map(|path| match InstanceKey::load(path).map_err(SessionError::Key)? {
        Some(key) => Ok((key, format!("`{}`", path.display()))),
        None => Err(OperatorError::file("read", path)(io::ErrorKind::NotFound.into())),
    });
    let given = given.transpose()?;
    let found = own.clone().map(|key| (key, keys::place(settings))).into_iter().chain(given.clone());
    let problem = match found.map(|(key, place)| (key.id(), place)).find(|(found, _)| found.to_string() != id)
    {
        Some((found, place)) => format!("but {place} holds the key {found}"),
        None if own.is_some() => return Ok(None),
        None if given.is_some() => return Ok(given.map(|(key, _)| key)),
        None => format!("which is not in {}", keys::place(settings)),
    };
    Err(OperatorError::BackupKey { id, problem })
}

fn format_summary(BackupSummary { header, tables }: &BackupSummary) -> String {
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
