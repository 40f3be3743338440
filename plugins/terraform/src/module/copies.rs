//! Prunes the copies of sent code that `path.module` names.
//!
//! A module may write beside its own files, and a stack may manage the result. So only the copied files are deleted. Their
//! list is beside the copy, where no run can change it, and its time is that of the copy's last use.

use formwork_sandbox::Sandbox;
use parking_lot::Mutex;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

/// The ending of a target's directory of copies.
pub(super) const COPIES: &str = "modules";
/// The ending of a copy's list.
const LIST: &str = "files";
/// A run makes its copy again, but another call may have a path into it from an output.
const KEPT_FOR: Duration = Duration::from_hours(90 * 24);

/// Keeps a copy from being pruned while it comes into use.
static LISTS: Mutex<()> = Mutex::new(());

/// Records the files that are about to be copied.
pub(super) fn record(copy: &Path, files: &[String]) -> io::Result<()> {
    let _lists = LISTS.lock();
    fs::write(copy.with_extension(LIST), files.join("\0"))
}

/// Notes that a call still has a copy's code.
pub(super) fn keep(copy: &Path) {
    let _lists = LISTS.lock();
    // Only a module that uses `path.module` has a list.
    let _ = File::open(copy.with_extension(LIST)).and_then(|list| list.set_modified(SystemTime::now()));
}

/// Deletes a managed file from one of a target's `copies`, which the code of a later version cannot change. A file
/// that came with the module is left for pruning, since a run may need it. Returns whether the file was in a copy.
pub(super) fn delete_managed(copies: &Path, file: &Path, sandbox: &Sandbox) -> io::Result<bool> {
    let (Some(directory), Some(name)) = (file.parent(), file.file_name()) else { return Ok(false) };
    let file = directory.canonicalize()?.join(name);
    let copies = copies.canonicalize()?;
    let Some(copy) = file.ancestors().skip(1).find(|above| above.parent() == Some(copies.as_path())) else {
        return Ok(false);
    };
    let _lists = LISTS.lock();
    let copied = match fs::read_to_string(copy.with_extension(LIST)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => String::new(),
        read => read?,
    };
    if !copied.split('\0').any(|name| copy.join(name) == file) {
        sandbox.clone().writing(copy).run(|| fs::remove_file(&file))?;
    }
    Ok(true)
}

/// Deletes the unused copies of all targets in `parent`. Their code may have left links, so a `sandbox` limits each.
pub(super) fn prune(parent: &Path, sandbox: &Sandbox) {
    let _lists = LISTS.lock();
    for list in entries(parent, COPIES).iter().flat_map(|copies| entries(copies, LIST)) {
        let used = list.metadata().and_then(|found| found.modified());
        if used.is_ok_and(|time| time.elapsed().is_ok_and(|age| age > KEPT_FOR))
            && let Err(error) = delete(&list, sandbox)
        {
            tracing::warn!("cannot delete the files that `{}` lists: {error}", list.display());
        }
    }
}

fn delete(list: &Path, sandbox: &Sandbox) -> io::Result<()> {
    let copy = list.with_extension("");
    let files = fs::read_to_string(list)?;
    sandbox.clone().writing(&copy).run(|| {
        for file in files.split('\0').map(|name| copy.join(name)) {
            // The module may have removed or replaced it.
            let _ = fs::remove_file(&file);
            let _ = file.ancestors().skip(1).take_while(|above| *above != copy).try_for_each(fs::remove_dir);
        }
        Ok(())
    })?;
    fs::remove_file(list)
}

/// The entries of a directory that have an ending.
fn entries(directory: &Path, ending: &str) -> Vec<PathBuf> {
    let all = fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path());
    all.filter(|path| path.extension().is_some_and(|found| found == ending)).collect()
}
