//! `admin restore`: fills an empty ledger from a backup.
//!
//! The backup may be out of date, so its automation is paused and its unfinished operations are not continued.

use super::backup::{STDIO_PATH, format_summary};
use super::{local_settings, lock, place, print};
use crate::args::Global;
use crate::context::context;
use crate::error::{CommandError, OperatorError};
use crate::session::Session;
use crate::ui::hint;
use formwork_client::error::SessionError;
use formwork_client::session::restored::{self, PausedWork};
use formwork_client::session::{DataLock, Need, keys, stores};
use formwork_config::Settings;
use formwork_core_model::{InstanceKey, OperationId};
use formwork_store::admin::{
    self, Access, AdminError, LaterAccess, LostRestriction, Restored, Restriction, Revocations,
};
use std::fmt::Write as _;
use std::fs::File;
use std::io::{self, Seek as _};
use std::path::{Path, PathBuf};

/// The maximum number of paused items that are listed by name.
const MAX_LISTED: usize = 20;

/// Restores the backup, pauses its automation and settles its unfinished operations. `later` is a more recent backup,
/// whose revocations of credentials are kept.
pub(super) async fn run(
    global: &Global,
    file: PathBuf,
    key_file: Option<PathBuf>,
    later: Option<PathBuf>,
) -> Result<(), CommandError> {
    let restore = move |settings: &Settings| {
        restore_into_empty_ledger(settings, &file, key_file.as_deref(), later.as_deref())
    };
    let (done, data_lock) = stores::blocking(&local_settings()?, restore).await?;
    match &done.revocations {
        Some(revocations) => print(&format_revocations(revocations)),
        None => print(
            "warning: users, tokens, API keys and passwords are as in the backup. Those that were revoked or changed since \
             work again: revoke them again.\n\
             warning: requirements of approval, stored rules, policies and `protect` flags are as in the backup too. \
             Set the later ones again; `--revocations-from` lists them.",
        ),
    }
    match done.outdated_reviews {
        0 => {}
        1 => print("1 open review is outdated. If its change is still wanted, submit it again."),
        count => {
            print(&format!("{count} open reviews are outdated. Submit those again that are still wanted."));
        }
    }
    // The data directory stays locked until the automation is paused.
    let paused = restored::pause(&context(), &local_settings()?).await?;
    drop(data_lock);
    if !paused.is_empty() {
        print(&hint::with_profile(&format_paused(&paused)));
    }
    if !done.unfinished.is_empty() {
        // Connecting starts recovery, which settles the unfinished operations by reading their resources.
        Session::connect(global, Need::Write).await?.leave().await;
        let ids: Vec<&str> = done.unfinished.iter().map(OperationId::as_str).collect();
        print(&format!(
            "Running operations were settled by reading, and not continued: {}. Plan again to see what is left.",
            ids.join(", ")
        ));
    }
    Ok(())
}

fn format_revocations(Revocations { revoked, changed, lost }: &Revocations) -> String {
    let mut text = format!(
        "{} users, tokens, API keys and logins stay revoked. Passwords are as in the later backup.",
        revoked.len()
    );
    if !changed.is_empty() {
        let ids = formwork_diagnostics::clean(&changed.join(", "));
        let _ = write!(
            text,
            "\nwarning: the later changes to these permissions are lost. Make them again: {ids}"
        );
    }
    if !lost.is_empty() {
        text.push_str(
            "\nwarning: these later restrictions are lost. Set them again before you start a server:",
        );
        for restriction in lost {
            let _ = write!(text, "\n  {}", formwork_diagnostics::clean(&format_lost(restriction)));
        }
    }
    hint::with_profile(&text)
}

/// Names a lost restriction, and says how to set it again.
fn format_lost(LostRestriction { project, name, restriction }: &LostRestriction) -> String {
    match restriction {
        Restriction::Approval(required) => {
            let mut flags = format!("--stack {}", crate::ui::text::shell_word(name));
            if let Some(approvers) = required.approvers {
                let _ = write!(flags, " --approvers {approvers}");
            }
            if required.allow_self {
                flags.push_str(" --allow-self");
            }
            if let Some(covers) = &required.covers {
                let _ = write!(flags, " --covers {covers}");
            }
            if !required.allow_own_updates {
                flags.push_str(" --forbid-own-updates");
            }
            format!("approval for `{name}`: run `formwork review require {flags} --project-id {project}`")
        }
        Restriction::Rule(_) => {
            format!("the rule `{name}`: run `formwork rules add FILE --project-id {project}`")
        }
        Restriction::Safeguard(flag) => format!("`{flag}` on `{name}` in {project}: apply its source"),
        Restriction::Guardrail(id) => format!("the guardrail `{id}` on `{name}`"),
        Restriction::Object { type_name, .. } => format!("the {type_name} `{name}` in {project}"),
    }
}

/// Lists the automation that the restore has paused, and says how to resume it.
fn format_paused(paused: &[PausedWork]) -> String {
    let mut text = format!("Paused until an admin decides: {}.\n", restored::summary(paused));
    for work in paused.iter().take(MAX_LISTED) {
        let name = work.details.get("name").and_then(|name| name.as_str());
        let name = name.map_or_default(|name| format!("  {}", formwork_diagnostics::clean(name)));
        let _ = writeln!(text, "  {:<17}  {}{name}", work.kind, work.id);
    }
    if paused.len() > MAX_LISTED {
        let _ = writeln!(text, "  and {} more", paused.len() - MAX_LISTED);
    }
    text.push_str(
        "They may have changed or ended since the backup. Apply your current source and check `formwork \
         list-paused-automation`,\nthen run `formwork resume-automation` or `formwork discard-automation`.",
    );
    if paused.iter().any(|work| work.details.get("rotations").is_some()) {
        text.push_str(
            "\nwarning: a generator that has drawn since the backup has an outdated value, which no plan shows. List them \
             with `formwork state list`, and run `formwork rotate` for each.",
        );
    }
    text
}

/// Restores a backup into an empty ledger. Returns the data directory's lock too.
fn restore_into_empty_ledger(
    settings: &Settings,
    path: &Path,
    key_file: Option<&Path>,
    later: Option<&Path>,
) -> Result<(Restored, DataLock), OperatorError> {
    let failed = OperatorError::ledger(format!("restore `{}` into {}", path.display(), place(settings)));
    let unreadable = OperatorError::file("read", path);
    let mut file = open_seekable(path).map_err(&unreadable)?;
    // Check the backup, the ledger and the key before writing anything.
    let header = admin::verify(&file).map_err(&failed)?.header;
    file.rewind().map_err(unreadable)?;
    let later = later.map(read_later).transpose()?;
    match stores::ledger(settings, Access::Read)?.and_then(|mut ledger| ledger.require_empty()) {
        Ok(()) | Err(AdminError::NoLedger) => {}
        Err(error) => return Err(failed(error)),
    }
    let missing_key = header.key_id.map(|id| key_to_install(settings, id, key_file)).transpose()?.flatten();
    let data_lock = lock(settings)?;
    // This directory's admin token must not take the place of one in the backup.
    settings.data_dir.ensure_id().map_err(SessionError::Config)?;
    if let Some(key) = missing_key {
        let path = settings.data_dir.instance_key();
        keys::write(&path, &key).map_err(OperatorError::file("write", &path))?;
    }
    let restored = stores::ledger(settings, Access::Write)?
        .and_then(|mut ledger| ledger.restore(&file, later.as_ref()))
        .map_err(failed)?;
    print(&format!("Restored into {}.\n{}", place(settings), format_summary(&restored.summary)));
    Ok((restored, data_lock))
}

/// Reads the revocations from the later backup that `--revocations-from` names.
fn read_later(path: &Path) -> Result<LaterAccess, OperatorError> {
    let file = File::open(path).map_err(OperatorError::file("read", path))?;
    LaterAccess::read(file).map_err(OperatorError::ledger(format!("read `{}`", path.display())))
}

/// Opens the backup so that it can be read twice. Piped input is copied to a temporary file.
fn open_seekable(path: &Path) -> io::Result<File> {
    let mut input: Box<dyn io::Read> = if path == Path::new(STDIO_PATH) {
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
    // Both the configured key and the one from `--key-file`, as far as they exist, must be the backup's.
    let candidates = own.clone().map(|key| (key, keys::place(settings))).into_iter().chain(given.clone());
    let wrong_key =
        candidates.map(|(key, place)| (key.id(), place)).find(|(found, _)| found.to_string() != id);
    let problem = match wrong_key {
        Some((found, place)) => format!("but {place} holds the key {found}"),
        None if own.is_some() => return Ok(None),
        None if given.is_some() => return Ok(given.map(|(key, _)| key)),
        None => format!("which is not in {}", keys::place(settings)),
    };
    Err(OperatorError::BackupKey { id, problem })
}
