//! Unpacks the archive of a plugin. Only regular files are written, and only below the destination.

use super::{SetupError, write_file};
use crate::escape::shown;
use crate::installed::{MANIFEST, SCHEMA};
use crate::staged::{Source, StageError};
use flate2::read::MultiGzDecoder;
use std::fs::{self, File};
use std::io::{self, BufReader, Read};
use std::path::{Component, Path, PathBuf};

/// The maximum number of entries in an archive.
const MAX_ENTRIES: usize = 100_000;
/// The maximum unpacked size of an archive, in bytes.
const MAX_BYTES: u64 = 4 << 30;

/// The format of an archive.
#[derive(Clone, Copy, Debug)]
pub(super) enum Format {
    Tar,
    TarGzip,
    Zip,
}

impl Format {
    /// Recognises an archive by its first bytes; `None` for a directory or any other file.
    pub(super) fn detect(path: &Path) -> io::Result<Option<Self>> {
        if !fs::metadata(path)?.is_file() {
            return Ok(None);
        }
        let mut head = Vec::new();
        // Tar's magic string is the furthest from the start, at bytes 257 to 261.
        File::open(path)?.take(262).read_to_end(&mut head)?;
        Ok(match head.as_slice() {
            [0x1f, 0x8b, ..] => Some(Self::TarGzip),
            [b'P', b'K', 3, 4, ..] => Some(Self::Zip),
            head if head.get(257..) == Some(b"ustar".as_slice()) => Some(Self::Tar),
            _ => None,
        })
    }
}

/// Unpacks an archive and finds the plugin in it.
pub(super) fn unpack(
    path: &Path,
    format: Format,
    destination: &Path,
    program: Option<&Path>,
) -> Result<Source, SetupError> {
    let failed = |reason: String| SetupError::Archive { path: path.to_owned(), reason };
    let mut unpacker = Unpacker { destination, entries_left: MAX_ENTRIES, bytes_left: MAX_BYTES };
    let unpacked = File::open(path).map(BufReader::new).and_then(|file| match format {
        Format::Tar => unpacker.tar(file),
        Format::TarGzip => unpacker.tar(MultiGzDecoder::new(file)),
        Format::Zip => unpacker.zip(file),
    });
    unpacked.map_err(|error| failed(shown(&error.to_string(), 300)))?;
    let root = plugin_root(destination).ok_or_else(|| failed(format!("it has no `{MANIFEST}`")))?;
    // These two errors are reworded to name the archive, and not the temporary directory.
    Source::find_within(&root, program).map_err(|error| match error {
        StageError::NoProgram { name, .. } => {
            failed(format!("it has neither `{name}` nor `bin/{name}`: name the program with `--program`"))
        }
        StageError::Manifest { reason, .. } => failed(format!("its manifest is invalid: {reason}")),
        other => other.into(),
    })
}

/// The directory with the manifest: the top, or the first below a chain of single directories.
fn plugin_root(top: &Path) -> Option<PathBuf> {
    let only_directory = |parent: &PathBuf| {
        let paths = fs::read_dir(parent).ok()?.flatten().map(|entry| entry.path());
        let mut directories = paths.filter(|path| path.is_dir() && !path.ends_with("__MACOSX"));
        let first = directories.next()?;
        directories.next().is_none().then_some(first)
    };
    std::iter::successors(Some(top.to_owned()), only_directory).find(|path| path.join(MANIFEST).is_file())
}

/// Writes an archive's entries, within limits on their number and total size.
struct Unpacker<'a> {
    destination: &'a Path,
    entries_left: usize,
    bytes_left: u64,
}

impl Unpacker<'_> {
    /// Unpacks an uncompressed tar stream.
    fn tar(&mut self, archive: impl Read) -> io::Result<()> {
        // The limit also bounds the headers and the entries that are skipped.
        let mut archive = tar::Archive::new(archive.take(MAX_BYTES));
        for entry in archive.entries()? {
            let mut entry = entry?;
            let name = entry.path()?.into_owned();
            let kind = entry.header().entry_type();
            if !kind.is_dir() {
                self.entry(&name, kind.is_file() || kind.is_gnu_sparse(), &mut entry)?;
            }
        }
        // The checksum of gzip comes after the last entry.
        io::copy(&mut archive.into_inner(), &mut io::sink()).map(drop)
    }

    /// Unpacks a zip file.
    fn zip(&mut self, archive: BufReader<File>) -> io::Result<()> {
        let mut archive = zip::ZipArchive::new(archive).map_err(io::Error::other)?;
        for index in 0..archive.len() {
            let mut entry = archive.by_index(index).map_err(io::Error::other)?;
            let name = PathBuf::from(String::from_utf8_lossy(entry.name_raw()).as_ref());
            if !entry.is_dir() {
                self.entry(&name, !entry.is_symlink(), &mut entry)?;
            }
        }
        Ok(())
    }

    /// Writes a regular file. A link is skipped, unless the schema would be incomplete without it.
    fn entry(&mut self, name: &Path, is_file: bool, content: &mut impl Read) -> io::Result<()> {
        let refuse = |why: &str| Err(io::Error::other(format!("its entry `{}` {why}", name.display())));
        if !name.components().all(|part| matches!(part, Component::Normal(_) | Component::CurDir)) {
            return refuse("leads out of the archive");
        }
        let too_many = || io::Error::other(format!("it has more than {MAX_ENTRIES} files"));
        self.entries_left = self.entries_left.checked_sub(1).ok_or_else(too_many)?;
        if !is_file {
            let is_needed = name.ancestors().any(|above| above.ends_with(SCHEMA));
            return if is_needed { refuse("is not a regular file") } else { Ok(()) };
        }
        // Reading one byte more than is allowed detects an excess without trusting the entry's header.
        let size = write_file(&self.destination.join(name), &mut content.take(self.bytes_left + 1))?;
        let too_large = || io::Error::other("it unpacks to more than 4 GiB");
        self.bytes_left = self.bytes_left.checked_sub(size).ok_or_else(too_large)?;
        Ok(())
    }
}
