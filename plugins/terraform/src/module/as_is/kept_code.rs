//! Keeps the applied configuration of a root with its state.
//!
//! Only that configures its providers, so a read or a destroy without a source needs it. Another machine with the same database has only
//! the version in its own checkout. A server stores the code that it was sent by itself.

use crate::module::manifest::{FILES, MANIFEST_FILE};
use crate::module::root::Module;
use crate::module::workspace::RunDirectory;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use formwork_hcl::{Links, Package};
use std::io::{self, Cursor, Write as _};
use std::path::Path;
use zip::write::SimpleFileOptions;
use zip::{ZipArchive, ZipWriter};

/// The largest archive, in bytes. It travels in each message with the state.
const MAX_BYTES: usize = 1 << 20;
/// The largest file beside the configuration that it includes, in bytes. That is enough for templates and scripts.
const MAX_FILE_BYTES: usize = 32 << 10;

/// A root's manifest and configuration as a zip archive in Base64, with its small files if those fit.
pub(super) fn pack(module: &Module) -> Option<String> {
    let package = Package::read(&module.files, Links::Inside).ok()?;
    let mut archives =
        [MAX_FILE_BYTES, 0].into_iter().filter_map(|limit| archive(module, &package, limit).ok());
    archives.find(|bytes| bytes.len() <= MAX_BYTES).map(|bytes| STANDARD.encode(bytes))
}

fn archive(module: &Module, package: &Package, limit: usize) -> io::Result<Vec<u8>> {
    let mut archive = ZipWriter::new(Cursor::new(Vec::new()));
    archive.start_file(MANIFEST_FILE, SimpleFileOptions::default())?;
    archive.write_all(&std::fs::read(module.files.with_file_name(MANIFEST_FILE))?)?;
    for (name, file) in &package.files {
        let path = module.files.join(name);
        if file.content.len() < limit
            || module.sources.iter().any(|source| source.directory.join(&source.name) == path)
        {
            let options =
                SimpleFileOptions::default().unix_permissions(if file.is_program { 0o700 } else { 0o600 });
            archive.start_file(format!("{FILES}/{name}"), options)?;
            archive.write_all(&file.content)?;
        }
    }
    Ok(archive.finish()?.into_inner())
}

/// Unpacks it into a new directory in `parent`, which then has it as the directory of installed modules would.
pub(super) fn unpack(packed: &str, checksum: &str, parent: &Path) -> io::Result<RunDirectory> {
    let directory = RunDirectory::create(parent)?;
    let bytes = STANDARD.decode(packed).map_err(io::Error::other)?;
    ZipArchive::new(Cursor::new(bytes))?.extract(directory.path().join(checksum))?;
    Ok(directory)
}
