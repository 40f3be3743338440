//! Text that records share: large strings, and the chunks that describe unchanged resources.
//!
//! A packed record is `#`, a line with its [`Header`], and its text unless that is in chunks. In the text, `@` and
//! the number of a blob stand for a large string. Packing loses nothing. Only pruning deletes blobs.
//!
//! The members with a target's properties are private, and are encrypted. In chunks they are a blob like a large string.
//! Elsewhere they are in the header, and `!` stands for them.

use super::relative::{absolute, chunks, relative, tokens};
use super::{Cipher, SqlTables, decode, params, unreadable};
use crate::StoreError;
use base64::{Engine as _, prelude::BASE64_STANDARD};
use flate2::Compression;
use flate2::read::{DeflateDecoder, DeflateEncoder};
use formwork_core_model::{STORED_DEPTH, Unreadable};
use formwork_store_core::backend::StoreResult;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::io::{self, Read as _};

/// The length in bytes from which a string is stored once.
const LARGE: usize = 4 << 10;

/// The text in the step, the object or the open call of a target that precedes its properties.
pub(super) const OF_TARGET: &str = r#""type_name":"target""#;

/// The members with which those properties may begin. All later members are private too.
const FIRST_PRIVATE: [&str; 5] = [r#""sent""#, r#""inputs""#, r#""before""#, r#""after""#, r#""patch""#];

const CHUNK: &str = "SELECT body FROM blobs WHERE id = $1";
/// An encrypted part, or a large string unless it is longer than a limit.
const VALUE: &str = "SELECT CASE WHEN CAST(octet_length(body) AS BIGINT) <= $1 OR substr(body, 1, 1) = 'v' \
                     THEN body END FROM blobs WHERE id = $2";

/// The tables whose column `body` may be packed.
pub(super) const PACKED: [&str; 5] = ["rows", "plans", "journal", "events", "history"];

/// The parts of a record that are stored as shared blobs.
#[derive(Clone, Copy, Debug)]
pub(super) enum Sharing<'a> {
    /// The large strings that are blobs already. A row adds none, since it is overwritten and would leave them behind.
    Known,
    /// All large strings.
    Values,
    /// All of it, in chunks. It belongs to the operation with this id.
    Whole(&'a str),
    /// None, because all of it is private.
    Private,
}

/// The list of the blobs that a packed record consists of.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Header {
    /// The blobs of its large strings.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    values: BTreeSet<u64>,
    /// The blobs of its text, in order.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    chunks: Vec<u64>,
    /// The arguments of [`absolute`].
    #[serde(skip_serializing_if = "String::is_empty")]
    name: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    first: Vec<i64>,
    /// The encrypted parts of its text, in order.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    private: Vec<String>,
}

/// Whether a stored record has a header.
pub(super) fn is_packed(body: &str) -> bool {
    body.starts_with('#')
}

/// Splits a packed record into its header and its text; `None` if it is damaged.
fn split(body: &str) -> Option<(Header, &str)> {
    let (header, text) = body.strip_prefix('#')?.split_once('\n')?;
    Some((serde_json::from_str(header).ok()?, text))
}

/// The blobs that a packed record refers to; `None` if it is damaged.
pub(super) fn blobs_of(body: &str) -> Option<impl Iterator<Item = u64> + use<>> {
    split(body).map(|(header, _)| header.values.into_iter().chain(header.chunks))
}

/// A part of a record that may be stored outside its text.
#[derive(Clone, Copy)]
enum Part<'a> {
    Large(&'a str),
    Private(&'a str),
}

/// Writes JSON, and offers each part to `replace` as soon as it ends, so that the text never holds two.
/// Fails beyond [`STORED_DEPTH`], which spares a large record a second pass.
struct Extractor<'a, F> {
    out: &'a RefCell<Vec<u8>>,
    start: usize,
    depth: usize,
    /// Whether it looks for private members.
    has_key: bool,
    /// Whether the last type that was named is that of targets.
    is_in_target: bool,
    /// Where the private members of an open object begin, and its depth.
    private: Option<(usize, usize)>,
    replace: F,
}

impl<'a, F: FnMut(Part<'_>) -> io::Result<Option<String>>> Extractor<'a, F> {
    fn new(out: &'a RefCell<Vec<u8>>, has_key: bool, replace: F) -> Self {
        Self { out, start: 0, depth: 0, has_key, is_in_target: false, private: None, replace }
    }

    /// Offers the text from `start` on, and writes the token that stands for it.
    fn offer(&mut self, start: usize, part: fn(&str) -> Part<'_>) -> io::Result<()> {
        let mut out = self.out.borrow_mut();
        if let Some(token) = (self.replace)(part(str::from_utf8(&out[start..]).map_err(io::Error::other)?))? {
            out.truncate(start);
            out.extend_from_slice(token.as_bytes());
        }
        Ok(())
    }

    fn descend(&mut self) -> io::Result<()> {
        self.depth += 1;
        if self.depth > STORED_DEPTH { Err(io::Error::other(Unreadable::TooDeep)) } else { Ok(()) }
    }
}

impl<F: FnMut(Part<'_>) -> io::Result<Option<String>>> serde_json::ser::Formatter for Extractor<'_, F> {
    fn begin_array<W: ?Sized + io::Write>(&mut self, writer: &mut W) -> io::Result<()> {
        self.descend()?;
        writer.write_all(b"[")
    }

    fn end_array<W: ?Sized + io::Write>(&mut self, writer: &mut W) -> io::Result<()> {
        self.depth -= 1;
        writer.write_all(b"]")
    }

    fn begin_object<W: ?Sized + io::Write>(&mut self, writer: &mut W) -> io::Result<()> {
        self.descend()?;
        writer.write_all(b"{")
    }

    fn end_object<W: ?Sized + io::Write>(&mut self, writer: &mut W) -> io::Result<()> {
        if let Some((start, _)) = self.private.take_if(|(_, depth)| *depth == self.depth) {
            self.offer(start, |members| Part::Private(members))?;
        }
        self.depth -= 1;
        writer.write_all(b"}")
    }

    fn end_object_key<W: ?Sized + io::Write>(&mut self, _: &mut W) -> io::Result<()> {
        let is_written = |name: &&str| self.out.borrow()[self.start..] == *name.as_bytes();
        if self.is_in_target && self.private.is_none() && FIRST_PRIVATE.iter().any(is_written) {
            self.private = Some((self.start, self.depth));
        }
        Ok(())
    }

    fn begin_string<W: ?Sized + io::Write>(&mut self, writer: &mut W) -> io::Result<()> {
        self.start = self.out.borrow().len();
        writer.write_all(b"\"")
    }

    fn end_string<W: ?Sized + io::Write>(&mut self, writer: &mut W) -> io::Result<()> {
        writer.write_all(b"\"")?;
        if self.private.is_some() {
            return Ok(());
        }
        let out = self.out.borrow();
        if self.has_key && out[..self.start].ends_with(br#""type_name":"#) {
            self.is_in_target = out.ends_with(OF_TARGET.as_bytes());
        }
        let is_large = out.len() - self.start >= LARGE;
        drop(out);
        if is_large { self.offer(self.start, |string| Part::Large(string)) } else { Ok(()) }
    }
}

/// The writer that an [`Extractor`] looks into.
struct Output<'a>(&'a RefCell<Vec<u8>>);

impl io::Write for Output<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.write_all(bytes).map(|()| bytes.len())
    }

    fn write_all(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.0.borrow_mut().extend_from_slice(bytes);
        Ok(())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl SqlTables<'_> {
    /// A record as it is stored: plain JSON if it shares nothing. A record that could not be read again is rejected
    /// (INV-18). `kind` and `id` name it in errors.
    pub(super) fn pack(
        &mut self,
        kind: &str,
        id: &str,
        record: &(impl Serialize + ?Sized),
        sharing: Sharing<'_>,
    ) -> StoreResult<String> {
        let out = RefCell::new(Vec::with_capacity(512));
        let mut header = Header::default();
        // The serialiser passes on only I/O errors, so an error of the store is kept here.
        let mut fault = None;
        let has_key = self.cipher.0.is_some();
        let replace = |part: Part<'_>| {
            self.put_part(part, sharing, &mut header).map_err(|error| {
                fault = Some(error);
                io::Error::from(io::ErrorKind::Other)
            })
        };
        let extractor = Extractor::new(&out, has_key, replace);
        let written = record.serialize(&mut serde_json::Serializer::with_formatter(Output(&out), extractor));
        written.map_err(|error| fault.unwrap_or_else(|| unreadable(kind, id, &error)))?;
        let mut text = String::from_utf8(out.into_inner()).map_err(|error| unreadable(kind, id, &error))?;
        match sharing {
            Sharing::Whole(operation) => {
                header.name = serde_json::Value::from(operation).to_string();
                let rewritten;
                (rewritten, header.first) = relative(&std::mem::take(&mut text), &header.name);
                let chunks = chunks(&rewritten);
                self.rehearse_sql(|tables| {
                    chunks.iter().try_for_each(|chunk| tables.find_blob(&hash('c', chunk)).map(drop))
                });
                header.chunks =
                    chunks.into_iter().map(|chunk| self.put_chunk(chunk)).collect::<StoreResult<_>>()?;
            }
            Sharing::Private if has_key => {
                header.private = vec![self.cipher.encrypt(&text)];
                "!".clone_into(&mut text);
            }
            _ if header.values.is_empty() && header.private.is_empty() => return Ok(text),
            _ => {}
        }
        let header = serde_json::to_string(&header).map_err(|error| unreadable(kind, id, &error))?;
        Ok(format!("#{header}\n{text}"))
    }

    /// Stores a part outside its record's text, and returns the token that stands for it; `None` if it stays there.
    fn put_part(
        &mut self,
        part: Part<'_>,
        sharing: Sharing<'_>,
        header: &mut Header,
    ) -> StoreResult<Option<String>> {
        let blob = match (part, sharing, &self.cipher.0) {
            (_, Sharing::Private, _) => None,
            (Part::Large(value), Sharing::Known, _) => self.find_blob(&hash('v', value))?,
            (Part::Large(value), ..) => Some(self.put_blob(&hash('v', value), |_| value.into())?),
            // The digest is keyed, so that it confirms no guess.
            (Part::Private(members), Sharing::Whole(_), Some(key)) => {
                let hash = format!("p{}", key.digest(members.as_bytes()).hex());
                Some(self.put_blob(&hash, |cipher| cipher.encrypt(members).into())?)
            }
            (Part::Private(members), ..) => {
                header.private.push(self.cipher.encrypt(members));
                return Ok(Some("!".to_owned()));
            }
        };
        header.values.extend(blob);
        Ok(blob.map(|blob| format!("@{blob}")))
    }

    /// Lets a distant database fetch the blobs of stored records in one round trip.
    pub(super) fn expect_blobs<'b>(&mut self, mut bodies: impl Iterator<Item = &'b str>, longest: usize) {
        self.rehearse_sql(|tables| {
            for (header, _) in bodies.by_ref().filter_map(split) {
                for chunk in header.chunks {
                    drop(tables.one(CHUNK, params![chunk], |_| Ok(())));
                }
                for value in header.values {
                    drop(tables.one(VALUE, params![longest, value], |_| Ok(())));
                }
            }
        });
    }

    /// A record from its stored form, packed or not.
    pub(super) fn unpack<T: DeserializeOwned>(&mut self, kind: &str, id: &str, body: &str) -> StoreResult<T> {
        if is_packed(body) { decode(kind, id, &self.expand(kind, id, body)?) } else { decode(kind, id, body) }
    }

    /// The JSON of a packed record.
    pub(super) fn expand(&mut self, kind: &str, id: &str, body: &str) -> StoreResult<String> {
        self.expand_up_to(kind, id, body, usize::MAX)
    }

    /// The JSON of a packed record, with an empty string in place of each that has more than `longest` bytes.
    pub(super) fn expand_up_to(
        &mut self,
        kind: &str,
        id: &str,
        body: &str,
        longest: usize,
    ) -> StoreResult<String> {
        let damaged = || unreadable(kind, id, "a blob that it refers to is missing or damaged");
        let (header, text) = split(body).ok_or_else(damaged)?;
        let mut text = text.to_owned();
        self.expect_blobs(std::iter::once(body), longest);
        // Reassemble the text from its chunks, and then put the large strings back.
        if !header.chunks.is_empty() {
            for chunk in &header.chunks {
                let inflated = self.one(CHUNK, params![*chunk], |row| {
                    let deflated = BASE64_STANDARD.decode(row.text(0)?).map_err(|_| damaged())?;
                    DeflateDecoder::new(deflated.as_slice()).read_to_string(&mut text).map_err(|_| damaged())
                })?;
                inflated.ok_or_else(damaged)?;
            }
            text = absolute(&text, &header.name, &header.first).ok_or_else(damaged)?;
        }
        if header.values.is_empty() && header.private.is_empty() {
            return Ok(text);
        }
        let cipher = self.cipher.clone();
        let mut private = header.private.iter();
        let mut whole = String::new();
        for token in tokens(&text) {
            if token == "!" {
                whole.push_str(&cipher.decrypt(kind, id, private.next().ok_or_else(damaged)?)?);
                continue;
            }
            let Some(blob) = token.strip_prefix('@') else {
                whole.push_str(token);
                continue;
            };
            let blob: u64 = blob.parse().map_err(|_| damaged())?;
            let found = self.one(VALUE, params![longest, blob], |row| {
                whole.push_str(&cipher.decrypt(kind, id, row.maybe_text(0)?.unwrap_or("\"\""))?);
                Ok(())
            })?;
            found.ok_or_else(damaged)?;
        }
        Ok(whole)
    }

    /// Stores a chunk compressed, unless it is stored already, and returns the id of its blob.
    fn put_chunk(&mut self, chunk: &str) -> StoreResult<u64> {
        let hash = hash('c', chunk);
        if let Some(found) = self.find_blob(&hash)? {
            return Ok(found);
        }
        let mut deflated = Vec::new();
        DeflateEncoder::new(chunk.as_bytes(), Compression::new(3))
            .read_to_end(&mut deflated)
            .map_err(|error| StoreError::Fault { doing: "compressing a record", source: Box::new(error) })?;
        self.insert_blob(&hash, &BASE64_STANDARD.encode(deflated))
    }

    /// The id of the blob with this hash, which is stored unless it exists.
    fn put_blob<'t>(&mut self, hash: &str, body: impl FnOnce(&Cipher) -> Cow<'t, str>) -> StoreResult<u64> {
        match self.find_blob(hash)? {
            Some(found) => Ok(found),
            None => self.insert_blob(hash, &body(&self.cipher)),
        }
    }

    fn find_blob(&mut self, hash: &str) -> StoreResult<Option<u64>> {
        if let Some(new) = self.new_blobs.get(hash) {
            return Ok(Some(*new));
        }
        self.one("SELECT id FROM blobs WHERE hash = $1", params![hash], |row| row.number(0))
    }

    fn insert_blob(&mut self, hash: &str, body: &str) -> StoreResult<u64> {
        let id = 1 + match self.last_blob {
            Some(last) => last,
            None => self.number("SELECT MAX(id) FROM blobs", &[])?,
        };
        // The job remembers its blobs, so the rehearsed searches for the others stay valid.
        self.tx.execute("INSERT INTO blobs (id, hash, body) VALUES ($1, $2, $3)", params![id, hash, body])?;
        self.new_blobs.insert(hash.to_owned(), id);
        self.last_blob = Some(id);
        Ok(id)
    }
}

/// The key of a blob. Its kind is part of it, because chunks are stored compressed and values are not.
fn hash(kind: char, text: &str) -> String {
    format!("{kind}{}", blake3::hash(text.as_bytes()).to_hex())
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::is_storable;
    use serde_json::json;

    #[test]
    fn exactly_the_records_that_can_be_read_again_are_written() {
        let mut record = json!("[{");
        for level in 0..STORED_DEPTH + 2 {
            record = if level % 2 == 0 { json!([{}, record]) } else { json!({ "a": [], "b": record }) };
            let out = RefCell::default();
            let extractor = Extractor::new(&out, false, |_: Part<'_>| Ok(None));
            let mut serializer = serde_json::Serializer::with_formatter(Output(&out), extractor);
            assert_eq!(record.serialize(&mut serializer).is_ok(), is_storable(&record.to_string()));
        }
    }
}
