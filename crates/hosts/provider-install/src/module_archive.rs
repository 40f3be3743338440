//! Unpacks the archive of a module. Unlike a provider's, it may be a tar archive, and may have links.

use crate::archive::{self, checked, refused, too_many};
use crate::links::Links;
use flate2::bufread::GzDecoder;
use std::fs;
use std::io::{self, Cursor, Read};
use std::path::Path;

/// The most bytes that a tar archive unpacks to.
const MAX_BYTES: u64 = 512 << 20;
/// The most entries of a tar archive. It may hold a whole repository, of which a package is only a part.
const MAX_ENTRIES: usize = 50_000;
/// The most memory for reading xz, in KiB. Its highest preset needs 65 MiB, but a header can ask for 4 GiB.
const MAX_XZ_MEMORY: u32 = 256 << 10;

/// The format of an archive.
#[derive(Clone, Copy)]
pub(crate) enum Format {
    Zip,
    TarGzip,
    TarXz,
    TarBzip2,
}

impl Format {
    /// The format that the first bytes announce.
    pub(crate) fn detect(content: &[u8]) -> Option<Self> {
        match content {
            [b'P', b'K', ..] => Some(Self::Zip),
            [0x1f, 0x8b, ..] => Some(Self::TarGzip),
            [0xfd, b'7', b'z', b'X', b'Z', 0, ..] => Some(Self::TarXz),
            [b'B', b'Z', b'h', ..] => Some(Self::TarBzip2),
            _ => None,
        }
    }

    /// Unpacks an archive of this format into an empty directory.
    pub(crate) fn unpack(self, content: &[u8], directory: &Path) -> io::Result<()> {
        let mut links = Links::default();
        let mut tar = |stream: &mut dyn Read| untar(stream, directory, &mut links);
        match self {
            Self::TarGzip => tar(&mut GzipMembers(GzDecoder::new(content)))?,
            Self::TarXz => tar(&mut lzma_rust2::XzReader::new_mem_limit(content, true, MAX_XZ_MEMORY))?,
            Self::TarBzip2 => tar(&mut bzip2::read::MultiBzDecoder::new(content))?,
            Self::Zip => {
                archive::unzip_with(Cursor::new(content), content.len() as u64, directory, Some(&mut links))?;
            }
        }
        links.create(directory)
    }
}

/// Reads every member of a gzip file. Unlike `MultiGzDecoder`, it accepts the zeros with which some programs pad one.
struct GzipMembers<'a>(GzDecoder<&'a [u8]>);

impl Read for GzipMembers<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            let count = self.0.read(buffer)?;
            let rest = *self.0.get_ref();
            if count > 0 || buffer.is_empty() || !matches!(Format::detect(rest), Some(Format::TarGzip)) {
                return Ok(count);
            }
            self.0 = GzDecoder::new(rest);
        }
    }
}

/// Unpacks a tar stream, within the limits on size and entries. Symbolic links are only added to `links`.
fn untar(stream: &mut dyn Read, directory: &Path, links: &mut Links) -> io::Result<()> {
    let too_large = || io::Error::other("it unpacks to more than 512 MiB");
    let mut archive = tar::Archive::new(stream.take(MAX_BYTES));
    for (index, entry) in archive.entries()?.enumerate() {
        let mut entry = entry?;
        if index == MAX_ENTRIES {
            return Err(too_many(MAX_ENTRIES));
        } else if entry.raw_file_position().saturating_add(entry.size()) > MAX_BYTES {
            return Err(too_large());
        }
        write_entry(&mut entry, directory, links)?;
    }
    // An archive that is cut off between two entries would pass for a whole one.
    let mut rest = archive.into_inner();
    io::copy(&mut rest, &mut io::sink())?;
    if rest.limit() == 0 { Err(too_large()) } else { Ok(()) }
}

/// Writes one file or hard link of a tar archive, or adds a symbolic link to `links`. Directories are skipped.
fn write_entry(entry: &mut tar::Entry<'_, impl Read>, directory: &Path, links: &mut Links) -> io::Result<()> {
    let kind = entry.header().entry_type();
    let written = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
    // Old archives mark a directory only by its name.
    if kind.is_dir() || kind.is_pax_global_extensions() || kind.is_file() && written.ends_with('/') {
        return Ok(());
    }
    // As for `tar`, an absolute name starts at the top of the package.
    let name = checked(written.trim_start_matches('/'))?;
    let path = directory.join(&name);
    let target = entry.link_name_bytes().unwrap_or_default().into_owned();
    if kind.is_symlink() {
        return links.add(name, target.as_slice());
    }
    if kind.is_hard_link() {
        // Only the archive's own files are in the directory yet.
        let original = checked(&String::from_utf8_lossy(&target)).map(|target| directory.join(target));
        let original = original.ok().filter(|original| original.is_file());
        let original = original.ok_or_else(|| refused(&name, "is a link to no file of the package"))?;
        if original != path {
            make_room(&path)?;
            fs::hard_link(original, path)?;
        }
        return Ok(());
    }
    if !kind.is_file() {
        return Err(refused(&name, "is not a file of the package"));
    }
    make_room(&path)?;
    let is_program = entry.header().mode().is_ok_and(|mode| mode & 0o100 != 0);
    let copied = io::copy(entry, &mut archive::create(&path, is_program)?)?;
    if copied == entry.size() { Ok(()) } else { Err(refused(&name, "is cut off")) }
}

/// Removes the file of an earlier entry with the same name. Writing to it would also change its hard links.
fn make_room(path: &Path) -> io::Result<()> {
    if path.is_file() { fs::remove_file(path) } else { fs::create_dir_all(path.parent().unwrap_or(path)) }
}
