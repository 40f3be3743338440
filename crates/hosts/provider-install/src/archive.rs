//! Puts a package's files into a directory. Only regular files are written, and only below that directory.

use crate::links::Links;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Read, Seek};
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Component, Path};
use walkdir::WalkDir;

/// The most files and directories of a zip archive, or of an unpacked package.
const MAX_ENTRIES: usize = 20_000;
/// The most bytes of an unpacked package. The largest known provider has 1.4 GB.
const MAX_BYTES: u64 = 4 << 30;
/// The most bytes that one byte of an archive unpacks to. Programs shrink to about a tenth.
const MAX_RATIO: u64 = 100;
/// The size up to which that ratio does not matter.
const RATIO_EXEMPT_BYTES: u64 = 1 << 20;

/// The files that were written, by their paths in the package.
pub(crate) type Files = Vec<String>;

/// Unpacks a zip archive of `size` bytes, which may have no link.
pub(crate) fn unzip(archive: impl Read + Seek, size: u64, destination: &Path) -> io::Result<Files> {
    unzip_with(archive, size, destination, None)
}

/// Unpacks a zip archive of `size` bytes. Its symbolic links are added to `links`; without that list they are an
/// error.
pub(crate) fn unzip_with(
    archive: impl Read + Seek,
    size: u64,
    destination: &Path,
    mut links: Option<&mut Links>,
) -> io::Result<Files> {
    let mut archive = zip::ZipArchive::new(archive).map_err(io::Error::other)?;
    if archive.len() > MAX_ENTRIES {
        return Err(too_many(MAX_ENTRIES));
    }
    let most = size.saturating_mul(MAX_RATIO).clamp(RATIO_EXEMPT_BYTES, MAX_BYTES);
    let too_large = || io::Error::other(format!("its {size} bytes unpack to more than the limit of {most}"));
    let mut files = Files::new();
    let mut left = most;
    for index in 0..archive.len() {
        let entry = archive.by_index(index).map_err(io::Error::other)?;
        // Some programs on Windows separate the parts of a path with backslashes.
        let written = String::from_utf8_lossy(entry.name_raw()).replace('\\', "/");
        let name = checked(&written)?;
        if entry.is_symlink() {
            links.as_deref_mut().ok_or_else(|| refused(&name, "is a link"))?.add(name, entry)?;
        } else if entry.size() > left {
            return Err(too_large());
        } else if !written.ends_with('/') {
            let is_program = entry.unix_mode().is_some_and(|mode| mode & 0o100 != 0);
            let mut file = create(&destination.join(&name), is_program)?;
            // The size in the header may be a lie.
            left = left.checked_sub(io::copy(&mut entry.take(left + 1), &mut file)?).ok_or_else(too_large)?;
            files.push(name);
        }
    }
    Ok(files)
}

/// Copies an unpacked package. Links to files are followed, as in Terraform's plugin cache.
pub(crate) fn copy_directory(source: &Path, destination: &Path) -> io::Result<Files> {
    let mut files = Files::new();
    for (count, entry) in WalkDir::new(source).min_depth(1).into_iter().enumerate() {
        let entry =
            entry.map_err(|error| error.into_io_error().expect("only a followed link can form a loop"))?;
        if count == MAX_ENTRIES {
            return Err(too_many(MAX_ENTRIES));
        }
        if !entry.file_type().is_dir() {
            let path = entry.path();
            let name = checked(&path.strip_prefix(source).unwrap_or(path).to_string_lossy())?;
            link_or_copy(path, &destination.join(&name))?;
            files.push(name);
        }
    }
    Ok(files)
}

/// Shares a program with its mirror where possible, since it may be larger than a gigabyte.
fn link_or_copy(from: &Path, to: &Path) -> io::Result<()> {
    let from = fs::canonicalize(from)?;
    let found = fs::metadata(&from)?;
    let mode = found.permissions().mode();
    fs::create_dir_all(to.parent().unwrap_or(to))?;
    // Link only a file that its owner may run, and that is not writable by everyone.
    if found.is_file() && mode & 0o102 == 0o100 && fs::hard_link(&from, to).is_ok() {
        return Ok(());
    }
    copy_file(&from, to, mode & 0o100 != 0)
}

/// Copies a regular file.
pub(crate) fn copy_file(from: &Path, to: &Path, is_program: bool) -> io::Result<()> {
    // Opening a pipe would block.
    let found = fs::metadata(from)?;
    if !found.is_file() {
        return Err(io::Error::other(format!("`{}` is not a regular file", from.display())));
    } else if found.len() > MAX_BYTES {
        return Err(io::Error::other(format!("`{}` is larger than 4 GiB", from.display())));
    }
    io::copy(&mut File::open(from)?, &mut create(to, is_program)?).map(drop)
}

/// Creates a file and its directories. Fails if the file exists.
pub(crate) fn create(path: &Path, is_program: bool) -> io::Result<File> {
    fs::create_dir_all(path.parent().unwrap_or(path))?;
    OpenOptions::new().write(true).create_new(true).mode(if is_program { 0o755 } else { 0o644 }).open(path)
}

/// An entry's path without `.` parts, if it stays in the package.
pub(crate) fn checked(name: &str) -> io::Result<String> {
    let mut parts = Vec::new();
    for component in Path::new(name).components() {
        match component {
            Component::CurDir => {}
            Component::Normal(part) => parts.push(part.to_string_lossy()),
            _ => return Err(refused(name, "leads out of the package")),
        }
    }
    if name.contains('\\') {
        return Err(refused(name, "has a backslash in its name"));
    }
    // A line break would make the checksum of the files ambiguous.
    if name.contains(char::is_control) {
        return Err(refused(name, "has a control character"));
    }
    Ok(parts.join("/"))
}

/// The error for an entry that cannot be unpacked. `why` continues a sentence about the entry.
pub(crate) fn refused(name: &str, why: &str) -> io::Error {
    io::Error::other(format!("its entry `{}` {why}", name.escape_debug()))
}

/// The error for a package with more than `most` entries.
pub(crate) fn too_many(most: usize) -> io::Error {
    io::Error::other(format!("it has more than {most} files and directories"))
}
