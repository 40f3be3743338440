//! `admin prune`: deletes old history from the ledger.

use super::{place, print, try_lock};
use crate::args::PruneHistory;
use crate::context::context;
use crate::error::OperatorError;
use crate::ui::text::counted;
use formwork_client::session::stores;
use formwork_config::{Database, Settings};
use formwork_platform::PlatformDeletionRules;
use formwork_platform::pruning::{DELIVERY, FIRING, USAGE_EVENT};
use formwork_store::admin::{Access, Prune, Pruned};

/// Deletes the history that is older than the given age, or only counts it, and then shrinks a SQLite file if it can.
pub(super) fn prune(settings: &Settings, arguments: &PruneHistory) -> Result<(), OperatorError> {
    let PruneHistory { older_than, audit, usage, deliveries, dry_run } = *arguments;
    let failed = OperatorError::ledger(format!("prune {}", place(settings)));
    stores::check_files(&context(), settings)?;
    let mut object_types = Vec::new();
    if usage {
        object_types.push(USAGE_EVENT);
    }
    if deliveries {
        object_types.extend([DELIVERY, FIRING]);
    }
    let run = |access, dry_run| {
        let prune = Prune { older_than_millis: older_than, audit, object_types: &object_types, dry_run };
        stores::ledger(settings, access)?
            .and_then(|mut ledger| ledger.prune(prune, &PlatformDeletionRules))
            .map_err(&failed)
    };
    // Reading first reports a missing ledger without creating one.
    let found = run(Access::Read, true)?;
    let pruned = if dry_run { found } else { run(Access::Write, false)? };
    let mut parts = vec![counted(pruned.operations, "operation"), counted(pruned.saved_plans, "saved plan")];
    if pruned.input_files > 0 {
        parts.push(counted(pruned.input_files, "input file"));
    }
    if audit {
        parts.push(counted(pruned.audit_records, "audit record"));
    }
    if usage {
        parts.push(counted(pruned.objects_of(USAGE_EVENT), "usage event"));
    }
    if deliveries {
        let noun = if pruned.objects_of(DELIVERY) == 1 { "delivery" } else { "deliveries" };
        parts.extend([
            format!("{} webhook {noun}", pruned.objects_of(DELIVERY)),
            counted(pruned.objects_of(FIRING), "trigger firing"),
        ]);
    }
    print(&format!("{} {}.", if dry_run { "Would delete" } else { "Deleted" }, parts.join(", ")));
    if !matches!(settings.database, Database::Sqlite(_)) || dry_run || pruned == Pruned::default() {
        return Ok(());
    }
    // Only a vacuum shrinks the SQLite file, and it needs the ledger to itself.
    match try_lock(settings)? {
        Ok(_lock) => stores::ledger(settings, Access::Write)?
            .and_then(|mut ledger| ledger.erase_remains())
            .map_err(&failed)?,
        Err(_) => print("The ledger is in use, so its file keeps its size; new records reuse the space."),
    }
    Ok(())
}
