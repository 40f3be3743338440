//! Closes the gaps between the contents of files, which `quick` compares, and their times, which Cargo compares.

use super::changes::Record;
use crate::TaskError;
use crate::sources::Hashes;
use std::fs::{File, Metadata};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// An editor that saves by renaming a new file does so within this time.
const SAVING: Duration = Duration::from_millis(100);

/// Makes Cargo notice each file that was put in place with an older time, as by `mv` or `cp -p`. `passed` is the last pass.
pub(super) fn touch_restored(root: &Path, files: &Hashes, passed: Option<&Record>) -> Result<(), TaskError> {
    for (file, hash) in files {
        let path = root.join(file);
        let touch = || {
            let metadata = path.metadata()?;
            let modified = metadata.modified()?;
            // Moving a directory changes no time of its files. They are then different, yet older than the last pass.
            let came_with_directory = passed.is_some_and(|passed| {
                passed.files.get(file) != Some(hash) && Some(modified) < passed.hashed_at
            });
            if came_with_directory || modified + SAVING < status_changed(&metadata) {
                File::open(&path)?.set_modified(SystemTime::now())?;
            }
            Ok(())
        };
        touch().map_err(TaskError::file(&path))?;
    }
    Ok(())
}

/// Clears the hash of each file that was written or removed since `started`, because it is unknown which version was tested.
pub(super) fn forget_edited(root: &Path, files: &mut Hashes, started: SystemTime) {
    for (file, hash) in files {
        if !root.join(file).metadata().is_ok_and(|metadata| status_changed(&metadata) <= started) {
            hash.clear();
        }
    }
}

/// The time of the last write or rename. Unlike the time of modification, no program can set it.
fn status_changed(metadata: &Metadata) -> SystemTime {
    let seconds = Duration::from_secs(metadata.ctime().unsigned_abs());
    UNIX_EPOCH + seconds + Duration::from_nanos(metadata.ctime_nsec().unsigned_abs())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hashes(names: [&str; 2]) -> Hashes {
        names.map(|name| (name.to_owned(), "hash".to_owned())).into()
    }

    #[test]
    fn only_a_file_with_an_older_time_than_its_arrival_is_touched() {
        let root = tempfile::tempdir().unwrap();
        let modified = |name| root.path().join(name).metadata().unwrap().modified().unwrap();
        File::create(root.path().join("restored")).unwrap().set_modified(UNIX_EPOCH).unwrap();
        File::create(root.path().join("edited")).unwrap();
        let edited = modified("edited");

        touch_restored(root.path(), &hashes(["restored", "edited"]), None).unwrap();

        assert!(modified("restored") >= edited);
        assert_eq!(modified("edited"), edited);
    }

    #[test]
    fn a_changed_file_that_is_older_than_the_last_pass_is_touched() {
        let root = tempfile::tempdir().unwrap();
        let modified = |name| root.path().join(name).metadata().unwrap().modified().unwrap();
        let names = ["moved", "same"];
        for name in names {
            File::create(root.path().join(name)).unwrap();
        }
        let same = modified("same");
        let hashed_at = SystemTime::now();
        let mut passed = Record { files: hashes(names), hashed_at: Some(hashed_at), ..Record::default() };
        passed.files.insert("moved".to_owned(), "other".to_owned());

        touch_restored(root.path(), &hashes(names), Some(&passed)).unwrap();

        assert!(modified("moved") >= hashed_at);
        assert_eq!(modified("same"), same);
    }

    #[test]
    fn a_file_that_is_written_or_removed_during_a_run_is_not_recorded_as_tested() {
        let root = tempfile::tempdir().unwrap();
        File::create(root.path().join("present")).unwrap();
        for (started, expected) in [(UNIX_EPOCH, ["", ""]), (SystemTime::now(), ["hash", ""])] {
            let mut files = hashes(["present", "removed"]);
            forget_edited(root.path(), &mut files, started);
            assert_eq!(files.values().collect::<Vec<_>>(), expected);
        }
    }
}
