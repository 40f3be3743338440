//! The formats of archives, and their links.

use crate::remote::fetch;
use crate::{directory, variables};
use formwork_module_install::{Bundle, Fetcher, ModuleError};
use formwork_test_server::{Response, Server};
use std::io::{Cursor, Read as _, Write as _};
use tar::EntryType::{self, Link, Regular, Symlink};

/// `main.tf` with the variable `a`, packed by `tar` and `xz`.
const XZ: &[u8] = include_bytes!("../fixtures/module.tar.xz");
const MAIN: Entry<'static> = (Regular, "main.tf", "variable \"a\" {}");

/// A kind, a name, and the content or the target.
type Entry<'a> = (EntryType, &'a str, &'a str);

fn tarred(entries: &[Entry<'_>]) -> Vec<u8> {
    let mut builder = tar::Builder::new(Vec::new());
    for &(kind, name, text) in entries {
        let mut header = tar::Header::new_gnu();
        header.set_entry_type(kind);
        header.set_mode(0o644);
        if kind == Regular {
            header.set_size(text.len() as u64);
            builder.append_data(&mut header, name, text.as_bytes()).expect("added");
        } else {
            header.set_size(0);
            builder.append_link(&mut header, name, text).expect("added");
        }
    }
    builder.into_inner().expect("finished")
}

fn bzipped(content: &[u8]) -> Vec<u8> {
    let mut packed = Vec::new();
    bzip2::read::BzEncoder::new(content, bzip2::Compression::fast())
        .read_to_end(&mut packed)
        .expect("packed");
    packed
}

/// The entries as a tar.bz2 and as a zip archive.
fn in_both_formats(entries: &[Entry<'_>]) -> [Vec<u8>; 2] {
    let mut writer = zip::ZipWriter::new(Cursor::new(Vec::new()));
    let options = zip::write::SimpleFileOptions::default();
    for &(kind, name, text) in entries {
        if kind == Regular {
            writer.start_file(name, options).expect("started");
            writer.write_all(text.as_bytes()).expect("written");
        } else {
            writer.add_symlink(name, text, options).expect("added");
        }
    }
    [bzipped(&tarred(entries)), writer.finish().expect("finished").into_inner()]
}

async fn unpack(content: Vec<u8>, subdirectory: &str) -> Result<Bundle, ModuleError> {
    let server = Server::scripted(vec![Response::ok(content)]);
    fetch(&Fetcher::default(), &server.at(&format!("/module{subdirectory}")), None).await
}

#[tokio::test]
async fn xz_and_bzip2_are_unpacked_only_if_they_are_whole() {
    let plain = tarred(&[MAIN]);
    let in_two_streams = [bzipped(&plain[..512]), bzipped(&plain[512..])].concat();
    for content in [XZ.to_vec(), in_two_streams] {
        let cut = content[..content.len() - 8].to_vec();
        assert_eq!(variables(&unpack(content, "").await.expect("unpacked")), ["a"]);
        let error = unpack(cut, "").await.expect_err("it is cut off").to_string();
        assert!(error.contains("cannot unpack"), "{error}");
    }
}

#[tokio::test]
async fn a_file_beyond_the_limit_is_not_unpacked() {
    let mut header = tar::Header::new_gnu();
    header.set_path("large").expect("a name");
    header.set_size(600 << 20);
    header.set_cksum();
    let error = unpack(bzipped(header.as_bytes()), "").await.expect_err("it is too large").to_string();
    assert!(error.contains("more than 512 MiB"), "{error}");
}

#[tokio::test]
async fn a_tar_archive_may_have_more_entries_than_a_package() {
    let mut directory = tar::Header::new_gnu();
    directory.set_path("other/").expect("a name");
    directory.set_entry_type(EntryType::Directory);
    directory.set_size(0);
    directory.set_cksum();
    // A gzip file may have several members, so each part is compressed only once.
    let gzipped = |content: &[u8]| {
        let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        encoder.write_all(content).expect("written");
        encoder.finish().expect("finished")
    };
    let thousand = gzipped(&directory.as_bytes().repeat(1_000));
    let content = [thousand.repeat(21), gzipped(&tarred(&[MAIN]))].concat();
    assert_eq!(variables(&unpack(content, "").await.expect("unpacked")), ["a"]);
}

#[tokio::test]
async fn links_inside_the_package_become_copies() {
    let entries = [
        (Symlink, "modules/a/main.tf", "../../alias/shared.tf"),
        (Symlink, "alias", "./common"),
        (Symlink, "dangling", "missing"),
        (Regular, "common/shared.tf", MAIN.2),
    ];
    for content in in_both_formats(&entries) {
        assert_eq!(variables(&unpack(content, "//modules/a").await.expect("unpacked")), ["a"]);
    }
    let hard = [(Regular, "text", MAIN.2), (Link, "main.tf", "text"), (Regular, "text", "later")];
    let bundle = unpack(bzipped(&tarred(&hard)), "").await.expect("unpacked");
    assert_eq!(variables(&bundle), ["a"]);
    assert_eq!(bundle.files.files["main/text"].content, b"later");
}

#[tokio::test]
async fn a_link_may_not_leave_the_package_or_be_written_through() {
    let outside = directory(&[("notes.txt", "mine")]);
    let path = outside.path().to_str().expect("text");
    let cases: [(&[Entry<'_>], &str); 7] = [
        (&[MAIN, (Symlink, "link", path)], "leads out"),
        (&[MAIN, (Symlink, "link", "../missing")], "leads out"),
        (&[MAIN, (Symlink, "a/up", ".."), (Symlink, "link", "a/up/..")], "leads out"),
        (&[MAIN, (Symlink, "link", path), (Regular, "link/notes.txt", "theirs")], "leads out"),
        (&[MAIN, (Symlink, "link", "."), (Regular, "link/more.tf", "")], "written through"),
        (&[MAIN, (Symlink, "link", "."), (Symlink, "link/inner", "main.tf")], "written through"),
        (&[MAIN, (Symlink, "a", "b"), (Symlink, "b", "a")], "in a loop"),
    ];
    for (entries, expected) in cases {
        for content in in_both_formats(entries) {
            let error = unpack(content, "").await.expect_err(expected).to_string();
            assert!(error.contains(expected), "{entries:?}: {error}");
        }
    }
    let absolute = format!("{path}/notes.txt");
    for target in [absolute.as_str(), "../notes.txt", "link/notes.txt"] {
        let entries = [(Symlink, "link", path), (Link, "hard", target), (Regular, "hard", "theirs")];
        let error = unpack(bzipped(&tarred(&entries)), "").await.expect_err(target).to_string();
        assert!(error.contains("is a link to no file of the package"), "{error}");
    }
    assert_eq!(std::fs::read_to_string(outside.path().join("notes.txt")).expect("read"), "mine");
}

#[tokio::test]
async fn every_member_of_a_gzip_file_is_read_and_its_padding_ignored() {
    let plain = tarred(&[(Regular, "first.tf", ""), MAIN]);
    let mut content = Vec::new();
    for part in [&plain[..512], &plain[512..]] {
        flate2::read::GzEncoder::new(part, flate2::Compression::fast())
            .read_to_end(&mut content)
            .expect("packed");
    }
    content.extend([0; 100]);
    assert_eq!(variables(&unpack(content, "").await.expect("unpacked")), ["a"]);
}
