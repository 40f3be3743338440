//! Programs and filesystem mirrors, and what any archive may hold.

use crate::{ARCHIVE, OF_ARCHIVE, OF_FILES, failure, fetch, find, locked};
use formwork_provider_install::{ProviderRelease, Source, Trust, Web, platform};
use std::fs;
use std::io::{Cursor, Write as _};
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};
use tempfile::TempDir;
use zip::ZipWriter;
use zip::write::SimpleFileOptions;

const PROGRAM: &str = "terraform-provider-demo_v1.2.0";

fn put(path: PathBuf, content: &[u8]) -> PathBuf {
    fs::create_dir_all(path.parent().expect("a parent")).expect("created");
    fs::write(&path, content).expect("written");
    path
}

fn add_archive(mirror: &Path, host: &str, version: &str, content: &[u8]) {
    put(
        mirror.join(format!("{host}/acme/demo/terraform-provider-demo_{version}_{}.zip", platform())),
        content,
    );
}

fn packed(content: &[u8]) -> (TempDir, Source) {
    let mirror = tempfile::tempdir().expect("a directory");
    add_archive(mirror.path(), "registry.opentofu.org", "1.2.0", content);
    let source = Source::Directory(mirror.path().to_owned());
    (mirror, source)
}

fn zipped(fill: impl FnOnce(&mut ZipWriter<Cursor<Vec<u8>>>)) -> Vec<u8> {
    let mut archive = ZipWriter::new(Cursor::new(Vec::new()));
    fill(&mut archive);
    archive.finish().expect("finished").into_inner()
}

fn with_file(name: &str, content: &[u8]) -> Vec<u8> {
    zipped(|archive| {
        archive.start_file(name, SimpleFileOptions::default()).expect("started");
        archive.write_all(content).expect("written");
    })
}

#[tokio::test]
async fn both_layouts_have_the_same_checksum() {
    let (_mirror, source) = packed(ARCHIVE);
    let package = fetch(source, &Trust::default()).await.expect("fetched");
    assert_eq!(Vec::from_iter(&package.hashes), [OF_FILES, OF_ARCHIVE]);

    let cache = tempfile::tempdir().expect("a directory");
    let mirror = tempfile::tempdir().expect("a directory");
    put(cache.path().join("LICENSE"), b"A test fixture.\n");
    let original = put(cache.path().join(PROGRAM), b"#!/bin/sh\n");
    let version = mirror.path().join("registry.terraform.io/acme/demo/1.2.0");
    fs::create_dir_all(&version).expect("created");
    symlink(cache.path(), version.join(platform())).expect("linked");
    let package =
        fetch(Source::Directory(mirror.path().to_owned()), &locked(OF_FILES)).await.expect("fetched");
    assert_eq!(package.program, Path::new(PROGRAM));
    assert_eq!(
        original.metadata().expect("it exists").permissions().mode() & 0o111,
        0,
        "the mirror is unchanged"
    );
}

#[tokio::test]
async fn the_first_source_with_an_acceptable_version_gives_its_highest() {
    let first = tempfile::tempdir().expect("a directory");
    let second = tempfile::tempdir().expect("a directory");
    for version in ["1.9.0", "1.10.0", "3.0.0-beta"] {
        add_archive(first.path(), "registry.terraform.io", version, ARCHIVE);
    }
    put(first.path().join("registry.terraform.io/acme/demo/1.11.0/plan9_mips/terraform-provider-demo"), b"");
    add_archive(second.path(), "registry.opentofu.org", "2.0.0", ARCHIVE);
    let sources = [&first, &second].map(|directory| Source::Directory(directory.path().to_owned()));
    let found = async |constraint| find(&sources, constraint).await.map(|found| found.to_string());
    assert_eq!(found("latest").await.expect("found"), "registry.terraform.io/acme/demo 1.10.0");
    assert_eq!(found("2").await.expect("found"), "registry.opentofu.org/acme/demo 2.0.0");
    assert!(found("4").await.expect_err("missing").to_string().starts_with("cannot find acme/demo 4 for"));
}

#[tokio::test]
async fn a_program_is_copied_and_its_name_gives_its_version() {
    let directory = tempfile::tempdir().expect("a directory");
    let address = "acme/demo".parse().expect("an address");
    for (name, version, copy) in [(PROGRAM, "1.2.0", PROGRAM), ("a.out", "0.0.0", "terraform-provider-demo")]
    {
        let found = ProviderRelease::program(&put(directory.path().join(name), b"x"), &address, None);
        let into = directory.path().join(version);
        let package = found.fetch(&Web::default(), &Trust::default(), &into).await.expect("fetched");
        assert_eq!(
            (found.version.to_string().as_str(), package.program.as_path()),
            (version, Path::new(copy))
        );
        assert_ne!(into.join(copy).metadata().expect("it exists").permissions().mode() & 0o100, 0);
    }
}

#[tokio::test]
async fn a_package_must_have_a_locked_checksum() {
    let (_mirror, source) = packed(ARCHIVE);
    assert!(fetch(source.clone(), &locked(OF_ARCHIVE)).await.is_ok());
    assert!(failure(source, &locked("h1:other")).await.ends_with("which is not in `formwork.lock`"));
}

#[tokio::test]
async fn a_backslash_separates_the_parts_of_a_name_in_a_zip() {
    let mut hashes = Vec::new();
    for name in ["docs/a.txt", "docs\\a.txt"] {
        let archive = zipped(|archive| {
            for entry in [PROGRAM, name] {
                archive.start_file(entry, SimpleFileOptions::default()).expect("started");
                archive.write_all(b"x").expect("written");
            }
        });
        let (_mirror, source) = packed(&archive);
        let package = fetch(source, &Trust::default()).await.expect("fetched");
        hashes.push(package.hashes.iter().find(|hash| hash.starts_with("h1:")).cloned().expect("a checksum"));
    }
    assert_eq!(hashes[0], hashes[1]);
}

#[tokio::test]
async fn a_bad_archive_is_one_error_and_writes_nothing_outside() {
    let link = zipped(|archive| {
        archive.add_symlink(PROGRAM, "../outside", SimpleFileOptions::default()).expect("added");
    });
    let many = zipped(|archive| {
        (0..=20_000).for_each(|number| {
            archive.add_directory(number.to_string(), SimpleFileOptions::default()).expect("added");
        });
    });
    let bomb = with_file(PROGRAM, &vec![0; 4 << 20]);
    // The same, with a small size in both of its headers.
    let size = (4_u32 << 20).to_le_bytes();
    let mut liar = bomb.clone();
    let directory = liar.windows(4).rposition(|window| window == b"PK\x01\x02").expect("a central directory");
    for at in [22, directory + 24] {
        assert_eq!(liar[at..at + 4], size);
        liar[at..at + 4].copy_from_slice(&10_u32.to_le_bytes());
    }
    for (archive, expected) in [
        (with_file("../outside", b"x"), "leads out of the package"),
        (with_file("a/../../outside", b"x"), "leads out of the package"),
        (with_file("..\\outside", b"x"), "leads out of the package"),
        (with_file("a\nb", b"x"), "has a control character"),
        (with_file("terraform-provider-demos", b"x"), "it has no program `terraform-provider-demo`"),
        (link, "is a link"),
        (many, "more than 20000 files"),
        (bomb, "unpack to more than the limit"),
        (liar, "cannot unpack"),
        (ARCHIVE[..100].to_vec(), "cannot unpack"),
    ] {
        let (_mirror, source) = packed(&archive);
        let error = failure(source, &Trust::default()).await;
        assert!(error.contains(expected), "{expected}: {error}");
    }
}
