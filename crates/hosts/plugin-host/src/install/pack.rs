//! Packs a plugin for publishing. An archive's bytes depend only on the names and contents of its files.

use super::origin::sha256_of;
use super::release::{PLATFORMS, Release, platform_of_program, this_platform};
use super::{SetupError, assemble, cannot};
use crate::staged::Source;
use crate::tree;
use flate2::Compression;
use flate2::write::GzEncoder;
use formwork_files::{Draft, Flush, Mode};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read as _, Write};
use std::path::{Path, PathBuf};

/// The files that [`pack`] wrote.
#[derive(Debug)]
pub struct Packed {
    /// The plugin's name and version.
    pub release: Release,
    /// The archives, by platform.
    pub archives: BTreeMap<String, PackedArchive>,
    /// The file with the checksums of all archives of this version in the directory, earlier ones included.
    pub sums: PathBuf,
}

/// One archive that [`pack`] wrote.
#[derive(Debug)]
pub struct PackedArchive {
    /// The archive.
    pub path: PathBuf,
    /// The program in it.
    pub program: PathBuf,
    /// Its checksum, in hex.
    pub sha256: String,
}

/// Writes an archive for each program into `output`, and the file of checksums. Without programs, the one that an
/// installation would find is packed. `platform` overrides the one that a program's header names.
///
/// # Errors
/// [`SetupError`].
pub fn pack(
    path: &Path,
    programs: &[PathBuf],
    platform: Option<&str>,
    output: &Path,
) -> Result<Packed, SetupError> {
    let first = Source::find(path, programs.first().map(PathBuf::as_path))?;
    let release = Release { name: first.name.clone(), version: first.version.clone() };
    let mut sources = vec![first];
    for program in programs.iter().skip(1) {
        sources.push(Source::find(path, Some(program))?);
    }
    let mut by_platform = BTreeMap::new();
    for source in sources {
        let platform = match platform {
            Some(platform) => platform.to_owned(),
            None => platform_of(&source.program)?,
        };
        if by_platform.insert(platform.clone(), source).is_some() {
            return Err(SetupError::SamePlatform { platform });
        }
    }
    fs::create_dir_all(output).map_err(cannot("create", output))?;
    let mut archives = BTreeMap::new();
    for (platform, source) in by_platform {
        let path = output.join(release.archive_file(&platform));
        write_archive(&source, &path)?;
        let sha256 = sha256_of(&path).map_err(cannot("read", &path))?;
        archives.insert(platform, PackedArchive { path, program: source.program, sha256 });
    }
    let sums = write_sums(&release, output)?;
    Ok(Packed { release, archives, sums })
}

/// The platform in a program's header. A script counts as this machine's.
fn platform_of(program: &Path) -> Result<String, SetupError> {
    let mut head = Vec::new();
    File::open(program)
        .and_then(|file| file.take(20).read_to_end(&mut head))
        .map_err(cannot("read", program))?;
    match platform_of_program(&head) {
        Some(platform) => Ok(platform.to_owned()),
        None if head.starts_with(b"#!") => Ok(this_platform()),
        None => Err(SetupError::UnknownPlatform { program: program.to_owned() }),
    }
}

/// Writes the files that an installation would copy into an archive, atomically.
fn write_archive(source: &Source, path: &Path) -> Result<(), SetupError> {
    let scratch = tempfile::tempdir().map_err(cannot("write", path))?;
    assemble(source, scratch.path())?;
    let mut files = tree::files(scratch.path())?;
    files.sort();
    let mut draft = Draft::beside(path, Mode::Masked(0o666)).map_err(cannot("write", path))?;
    compress(scratch.path(), &files, &source.name, &mut draft).map_err(cannot("write", path))?;
    draft.publish(path, Flush::Nothing).map(drop).map_err(cannot("write", path))
}

/// Writes these files of `directory` as a `.tar.gz`, with no time or owner, and with fixed modes.
fn compress(directory: &Path, files: &[PathBuf], program: &str, to: impl Write) -> io::Result<()> {
    let mut archive = tar::Builder::new(GzEncoder::new(to, Compression::default()));
    for name in files {
        let file = File::open(directory.join(name))?;
        let mut header = tar::Header::new_gnu();
        header.set_entry_type(tar::EntryType::Regular);
        header.set_size(file.metadata()?.len());
        header.set_mode(if name == Path::new(program) { 0o755 } else { 0o644 });
        header.set_mtime(0);
        header.set_uid(0);
        header.set_gid(0);
        archive.append_data(&mut header, name, file)?;
    }
    archive.into_inner()?.finish()?.flush()
}

/// Writes the checksums of the release's archives in `directory`, and returns the file's path.
fn write_sums(release: &Release, directory: &Path) -> Result<PathBuf, SetupError> {
    let mut sums = BTreeMap::new();
    for platform in PLATFORMS {
        let archive = directory.join(release.archive_file(platform));
        if archive.is_file() {
            sums.insert(platform.to_owned(), sha256_of(&archive).map_err(cannot("read", &archive))?);
        }
    }
    let path = directory.join(release.sums_file());
    formwork_files::rewrite(&path, release.format_sums(&sums).as_bytes()).map_err(cannot("write", &path))?;
    Ok(path)
}
