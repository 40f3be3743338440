//! Keeps large [input files](crate::StoredFile) in objects of their own, which only a command that needs one downloads.
//!
//! Their documents are encrypted already. The copy has a reference in a document's place: the object's name, which is
//! made of the number of the entry that stored it and the hash of its bytes.

use super::copy::texts;
use super::error::{BucketError, BucketResult};
use super::service::{RUNTIME, Service};
use std::collections::HashSet;

const FOLDER: &str = "inputs";
/// The start of a reference. No JSON, name or id has it.
const REFERENCE: &str = "\u{1}";
/// The size from which a document is worth a request of its own.
const LARGE: usize = 64 << 10;

/// Whether a statement's parameter is a large document that consists of one encrypted value.
pub(super) fn is_large(sql: &str, text: &str) -> bool {
    let value = text.strip_prefix(r#"{"sealed":""#).and_then(|rest| rest.strip_suffix(r#""}"#));
    value.is_some_and(|value| value.len() >= LARGE && !value.contains('"'))
        && ["INSERT INTO objects ", "UPDATE objects "].iter().any(|write| sql.starts_with(write))
}

/// Uploads a document for the entry with a number, and returns its reference.
pub(super) fn upload(service: &Service, entry: u64, document: &str) -> BucketResult<String> {
    let name = format!("{FOLDER}/{entry}-{}", blake3::hash(document.as_bytes()));
    RUNTIME.block_on(service.put(&name, document.into()))?;
    Ok(format!("{REFERENCE}{name}"))
}

/// The name of the object that a text refers to, if it is a reference.
pub(super) fn name_in(text: &str) -> Option<&str> {
    text.strip_prefix(REFERENCE).filter(|name| name.starts_with(FOLDER))
}

/// Downloads a document, and checks it against the hash in its name.
pub(super) fn download(service: &Service, name: &str) -> BucketResult<String> {
    let bytes = RUNTIME.block_on(service.get(name))?.ok_or_else(|| BucketError::Missing(name.to_owned()))?;
    let is_intact = name.ends_with(blake3::hash(&bytes).to_hex().as_str());
    String::from_utf8(bytes).ok().filter(|_| is_intact).ok_or_else(|| BucketError::Damaged(name.to_owned()))
}

/// The names of the objects that a copy refers to.
pub(super) fn referenced(copy: &rusqlite::Connection) -> BucketResult<HashSet<String>> {
    let sql = "SELECT substr(doc, 2) FROM objects WHERE substr(doc, 1, 1) = $1";
    Ok(texts(copy, sql, [REFERENCE])?.into_iter().collect())
}

/// The objects that were stored for an entry up to `last`, and that the copy after it does not refer to. No later entry
/// can refer to them, since each write uploads its documents under its own number.
pub(super) async fn unused(
    service: &Service,
    last: u64,
    referenced: &HashSet<String>,
) -> BucketResult<Vec<String>> {
    let entry_of = |name: &str| name.split(['/', '-']).nth(1)?.parse::<u64>().ok();
    let mut names = service.list(FOLDER, None).await?;
    names.retain(|name| entry_of(name).is_some_and(|entry| entry <= last) && !referenced.contains(name));
    Ok(names)
}
