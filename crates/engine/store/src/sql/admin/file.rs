//! The file of a backup: lines of JSON, compressed with gzip.
//!
//! The first line is the header. Each table follows as a line with its name and columns, and an array for each record.
//! The last line has the BLAKE3 hash of all lines before it.

use super::AdminError;
use super::layout::{Record, Table, tables_of};
use crate::sql::schema::KNOWN_FORMAT;
use flate2::Compression;
use flate2::bufread::GzDecoder;
use flate2::write::GzEncoder;
use formwork_core_model::{Json, Timestamp};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::BTreeMap;
use std::io::{self, BufRead as _, BufReader, BufWriter, Read, Write};

/// The version of the file's own layout.
pub(super) const LAYOUT: u32 = 1;

/// The most bytes of a record's line, and of the header's.
const LONGEST_LINE: u64 = 1 << 30;
const LONGEST_HEADER: u64 = 4 << 10;

/// The header of a backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupHeader {
    pub(super) formwork_backup: u32,
    /// The version of Formwork that wrote it.
    pub version: String,
    /// The store format of its tables.
    pub format: u32,
    /// When its snapshot was taken.
    pub created_at: Timestamp,
    /// The id of the instance key that its secrets are encrypted with.
    pub key_id: Option<String>,
    /// The number of operations that were running.
    pub running: usize,
}

/// The contents of a backup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BackupSummary {
    /// Its header.
    pub header: BackupHeader,
    /// The number of records of each table.
    pub tables: BTreeMap<String, u64>,
}

/// The line that begins a table.
fn heading(table: &Table) -> Json {
    json!({ "table": table.name, "columns": table.column_names() })
}

/// The last line, with the hash of all lines before it.
fn ending(hash: &blake3::Hasher) -> Json {
    json!({ "blake3": hash.finalize().to_hex().as_str() })
}

/// Writes a backup.
pub(super) struct Writer<W: Write> {
    out: BufWriter<GzEncoder<W>>,
    hash: blake3::Hasher,
}

impl<W: Write> Writer<W> {
    pub(super) fn new(out: W) -> Self {
        let out = BufWriter::with_capacity(64 << 10, GzEncoder::new(out, Compression::fast()));
        Self { out, hash: blake3::Hasher::new() }
    }

    pub(super) fn table(&mut self, table: &Table) -> Result<(), AdminError> {
        self.line(&heading(table))
    }

    pub(super) fn line(&mut self, value: &impl Serialize) -> Result<(), AdminError> {
        let mut line = serde_json::to_vec(value).map_err(|error| AdminError::Write(error.into()))?;
        line.push(b'\n');
        if line.len() as u64 > LONGEST_LINE {
            return Err(AdminError::Write(io::Error::other("a record is larger than the limit of 1 GiB")));
        }
        self.hash.update(&line);
        self.out.write_all(&line).map_err(AdminError::Write)
    }

    pub(super) fn finish(mut self) -> Result<(), AdminError> {
        self.line(&ending(&self.hash))?;
        let compressed = self.out.into_inner().map_err(io::IntoInnerError::into_error);
        compressed.and_then(GzEncoder::finish).and_then(|mut out| out.flush()).map_err(AdminError::Write)
    }
}

/// Reads a backup, and checks it on the way.
pub(super) struct Reader<R: Read> {
    input: BufReader<GzDecoder<BufReader<R>>>,
    /// The hash of the lines before the current one.
    hash: blake3::Hasher,
    line: Vec<u8>,
    pub(super) header: BackupHeader,
}

fn damaged(why: impl Into<String>) -> AdminError {
    AdminError::Damaged(why.into())
}

/// Classifies a failed read. An error of the operating system is reported as it is; any other comes from the
/// decompressor, and means that the backup is damaged.
fn unreadable(error: io::Error) -> AdminError {
    match error.kind() {
        _ if error.raw_os_error().is_some() => AdminError::Read(error),
        io::ErrorKind::UnexpectedEof => damaged("it ends too early"),
        _ => damaged("its compressed data is corrupt"),
    }
}

impl<R: Read> Reader<R> {
    /// Reads the header.
    pub(super) fn new(input: R) -> Result<Self, AdminError> {
        let mut input = BufReader::new(input);
        // The first byte of gzip's magic number.
        if !input.fill_buf().map_err(AdminError::Read)?.starts_with(&[0x1f]) {
            return Err(AdminError::NotABackup);
        }
        let mut input = BufReader::new(GzDecoder::new(input));
        let mut line = Vec::new();
        input.by_ref().take(LONGEST_HEADER).read_until(b'\n', &mut line).map_err(unreadable)?;
        let first: Json = serde_json::from_slice(&line).map_err(|_| AdminError::NotABackup)?;
        let layout = first["formwork_backup"].as_u64().ok_or(AdminError::NotABackup)?;
        if layout > LAYOUT.into() || first["format"].as_u64() > Some(KNOWN_FORMAT.into()) {
            return Err(AdminError::Newer(first["version"].as_str().unwrap_or("unknown").to_owned()));
        }
        let header = BackupHeader::deserialize(first).ok().filter(|header| header.format > 0);
        let header = header.ok_or_else(|| damaged("its header is invalid"))?;
        Ok(Self { input, hash: blake3::Hasher::new(), line, header })
    }

    /// Adds the current line to the hash, and reads the next one.
    fn advance(&mut self) -> Result<(), AdminError> {
        self.hash.update(&self.line);
        self.line.clear();
        self.input.by_ref().take(LONGEST_LINE).read_until(b'\n', &mut self.line).map_err(unreadable)?;
        if self.line.ends_with(b"\n") { Ok(()) } else { Err(damaged("it ends too early")) }
    }

    /// Whether the current line is this JSON value.
    fn is_at(&self, expected: &Json) -> bool {
        serde_json::from_slice::<Json>(&self.line).is_ok_and(|found| found == *expected)
    }

    /// Passes each record with its table and its size in bytes, and `None` at the end of each table. The records count
    /// only if this succeeds: the hash comes last.
    pub(super) fn records(
        mut self,
        mut each: impl FnMut(&Table, Option<(Record, usize)>) -> Result<(), AdminError>,
    ) -> Result<BackupSummary, AdminError> {
        let mut tables = BTreeMap::new();
        self.advance()?;
        for table in tables_of(self.header.format)? {
            if !self.is_at(&heading(&table)) {
                return Err(damaged(format!("the table `{}` is missing", table.name)));
            }
            let mut count = 0;
            self.advance()?;
            while self.line.starts_with(b"[") {
                let record = serde_json::from_slice(&self.line).ok().filter(|record| table.fits(record));
                let record =
                    record.ok_or_else(|| damaged(format!("a record of `{}` is invalid", table.name)))?;
                each(&table, Some((record, self.line.len())))?;
                count += 1;
                self.advance()?;
            }
            each(&table, None)?;
            tables.insert(table.name, count);
        }
        if !self.is_at(&ending(&self.hash)) {
            return Err(damaged("its contents do not match its checksum"));
        }
        let has_more = !self.input.fill_buf().map_err(unreadable)?.is_empty();
        if has_more || !self.input.get_mut().get_mut().fill_buf().map_err(AdminError::Read)?.is_empty() {
            return Err(damaged("there is data after its end"));
        }
        Ok(BackupSummary { header: self.header, tables })
    }
}

/// Reads only the header of a backup.
///
/// # Errors
/// It is not a backup that this version can read.
pub fn read_header(input: impl Read) -> Result<BackupHeader, AdminError> {
    Reader::new(input).map(|reader| reader.header)
}

/// Reads a whole backup, and checks its tables, its records and its checksum.
///
/// # Errors
/// It is not a complete backup that this version can restore.
pub fn verify(input: impl Read) -> Result<BackupSummary, AdminError> {
    Reader::new(input)?.records(|_, _| Ok(()))
}
