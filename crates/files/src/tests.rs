use super::*;
use std::cell::RefCell;
use std::os::unix::fs::{MetadataExt as _, symlink};
use tempfile::TempDir;

thread_local! {
    /// The inodes that this thread has flushed, in order.
    static FLUSHED: RefCell<Vec<u64>> = const { RefCell::new(Vec::new()) };
}

pub(super) fn record_flush(file: &File) {
    FLUSHED.with_borrow_mut(|flushed| flushed.push(file.metadata().expect("an open file").ino()));
}

fn inode(path: &Path) -> u64 {
    path.metadata().expect("a file").ino()
}

fn scratch() -> (TempDir, PathBuf) {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("file");
    (directory, path)
}

fn count(directory: &TempDir) -> usize {
    fs::read_dir(directory.path()).expect("a listing").count()
}

fn mode(path: &Path) -> u32 {
    path.metadata().expect("a file").permissions().mode() & 0o7777
}

fn read(path: &Path) -> String {
    fs::read_to_string(path).expect("a file")
}

#[test]
fn a_write_replaces_the_file_and_leaves_no_draft() {
    let (directory, path) = scratch();
    for (text, flush) in [("long", Flush::Nothing), ("b", Flush::Contents), ("c", Flush::ContentsAndName)] {
        write(&path, text.as_bytes(), Mode::Private, flush).expect("written");
        assert_eq!((read(&path).as_str(), count(&directory)), (text, 1));
    }
}

#[test]
fn the_mode_is_the_callers_whatever_the_old_file_had() {
    let (directory, path) = scratch();
    let ordinary = directory.path().join("ordinary");
    fs::write(&ordinary, "").expect("written");
    for (chosen, expected) in
        [(Mode::Exact(0o666), 0o666), (Mode::Private, 0o600), (Mode::Masked(0o666), mode(&ordinary))]
    {
        write(&path, b"", chosen, Flush::Nothing).expect("written");
        assert_eq!(mode(&path), expected, "{chosen:?}");
    }
}

#[test]
fn a_private_draft_is_private_from_the_start_and_goes_when_dropped() {
    let (directory, path) = scratch();
    let drafts = [(); 2].map(|()| Draft::beside(&path, Mode::Private).expect("a draft"));
    assert_eq!((mode(&drafts[0].name.path), count(&directory)), (0o600, 2));
    drop(drafts);
    assert_eq!(count(&directory), 0);
}

#[test]
fn a_failed_write_leaves_no_draft() {
    let (directory, path) = scratch();
    fs::create_dir(&path).expect("created");
    assert!(write(&path, b"a", Mode::Private, Flush::Nothing).is_err());
    assert_eq!(count(&directory), 1);
}

#[test]
fn the_error_for_a_missing_directory_does_not_name_the_draft() {
    let (_directory, path) = scratch();
    let error = write(&path.join("below"), b"a", Mode::Private, Flush::Nothing).expect_err("no directory");
    assert_eq!(error.kind(), io::ErrorKind::NotFound);
    assert!(!error.to_string().contains(DRAFT_PREFIX), "{error}");
}

#[test]
fn the_first_file_stays_if_a_draft_may_not_replace_it() {
    let (directory, path) = scratch();
    for text in ["first", "second"] {
        let mut draft = Draft::beside(&path, Mode::Private).expect("a draft");
        draft.write_all(text.as_bytes()).expect("written");
        draft.publish_if_absent(&path, Flush::ContentsAndName).expect("no error");
        assert_eq!((read(&path).as_str(), count(&directory)), ("first", 1));
    }
}

#[test]
fn a_rewrite_keeps_a_link_and_the_mode_and_a_write_keeps_neither() {
    let (directory, path) = scratch();
    let link = directory.path().join("link");
    write(&path, b"old", Mode::Exact(0o640), Flush::Nothing).expect("written");
    symlink(&path, &link).expect("a link");

    rewrite(&link, b"new").expect("written");
    assert_eq!((link.is_symlink(), read(&path).as_str(), mode(&path)), (true, "new", 0o640));

    write(&link, b"secret", Mode::Private, Flush::Nothing).expect("written");
    assert_eq!((link.is_symlink(), read(&path).as_str(), mode(&link)), (false, "new", 0o600));
}

#[test]
fn a_rewrite_flushes_the_file_and_then_the_directory_that_has_it() {
    let (directory, path) = scratch();
    let (_other_directory, link) = scratch();
    fs::write(&path, "old").expect("written");
    symlink(&path, &link).expect("a link");

    rewrite(&link, b"new").expect("written");
    assert_eq!(FLUSHED.take(), [inode(&path), inode(directory.path())]);
}

#[test]
fn a_tree_is_flushed_from_its_files_upwards() {
    let (directory, inner) = scratch();
    let file = inner.join("file");
    fs::create_dir(&inner).expect("created");
    fs::write(&file, "text").expect("written");
    symlink("nowhere", inner.join("link")).expect("a link");

    flush_tree(directory.path()).expect("flushed");
    assert_eq!(FLUSHED.take(), [inode(&file), inode(&inner), inode(directory.path())]);
}

#[test]
fn an_overwrite_keeps_the_file_and_flushes_it() {
    let (directory, path) = scratch();
    fs::write(&path, "the old text").expect("written");
    let before = inode(&path);
    FLUSHED.take();
    overwrite(&path, b"new").expect("written");
    assert_eq!((read(&path).as_str(), inode(&path)), ("new", before));
    assert_eq!(FLUSHED.take(), [before, inode(directory.path())]);
    overwrite(Path::new("/dev/null"), b"new").expect("a device needs no flush");
}

#[test]
fn a_bare_name_is_in_the_current_directory() {
    assert_eq!(directory_of(Path::new("file")), Path::new("."));
}
