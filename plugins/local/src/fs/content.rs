//! What is in a file, and in which of three ways it is declared.

use crate::confined::{FILE_NOTES, FilePath, Found, Root};
use crate::fault::Fault;
use crate::fields::{Fields, text};
use crate::records::{Record, Shelf};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use formwork_model::{CHANGED_SECRETS, Json, Secret, sha256_hex};
use serde_json::{Map, json};
use sha2::{Digest as _, Sha256};
use std::fs::File;
use std::io::Read as _;

/// The largest content that is declared or shown, in bytes: it must fit into an answer, however it is
/// spelled there.
pub(super) const MOST: u64 = 2 << 20;
/// The largest file of which a digest is made, in bytes: more takes longer than a call has.
const MOST_DIGESTED: u64 = 256 << 20;

/// How content is declared: the property it stands in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Spelling {
    /// As text.
    Text,
    /// As bytes.
    Base64,
    /// As text that nobody may see.
    Secret,
}

/// Declared content.
pub(super) struct Content {
    pub(super) spelling: Spelling,
    pub(super) bytes: Secret<Vec<u8>>,
}

impl Spelling {
    pub(super) const ALL: [Self; 3] = [Self::Text, Self::Base64, Self::Secret];

    pub(super) fn property(self) -> &'static str {
        match self {
            Self::Text => "content",
            Self::Base64 => "contentBase64",
            Self::Secret => "secretContent",
        }
    }

    /// Which one a caller knew.
    fn known_to(prior: Option<&Json>) -> Option<Self> {
        let prior = prior?.as_object()?;
        Self::ALL.into_iter().find(|spelling| prior.contains_key(spelling.property()))
    }
}

impl Content {
    /// The one of the three that is declared.
    pub(super) fn declared(fields: &mut Fields<'_>) -> Option<Self> {
        let mut declared: Vec<(Spelling, Secret<Vec<u8>>)> = Vec::new();
        let mut was_wrong = false;
        for spelling in Spelling::ALL {
            let mut is_there = false;
            let bytes = fields.optional(spelling.property(), |value| {
                is_there = true;
                bytes_of(spelling, value)
            });
            was_wrong |= is_there && bytes.is_none();
            declared.extend(bytes.map(|bytes| (spelling, bytes)));
        }
        if declared.len() > 1 {
            fields.report(
                "content",
                "conflicts with `contentBase64` and `secretContent`: declare only one of the three",
            );
        } else if declared.is_empty() && !was_wrong && fields.is_whole() {
            fields.report("content", "is required unless `contentBase64` or `secretContent` is set");
        }
        declared.pop().map(|(spelling, bytes)| Self { spelling, bytes })
    }

    /// Whether the file alone does not tell how it was declared.
    fn needs_note(&self) -> bool {
        match self.spelling {
            Spelling::Text => false,
            Spelling::Base64 => std::str::from_utf8(self.bytes.expose()).is_ok(),
            Spelling::Secret => true,
        }
    }
}

fn bytes_of(spelling: Spelling, value: &Json) -> Result<Secret<Vec<u8>>, String> {
    let text = text(value)?;
    let bytes = match spelling {
        Spelling::Text | Spelling::Secret => text.as_bytes().to_vec(),
        Spelling::Base64 => STANDARD
            .decode(text)
            .map_err(|_| "must be padded Base64 (RFC 4648, section 4) on one line".to_owned())?,
    };
    let bytes = Secret::new(bytes);
    if bytes.expose().len() as u64 > MOST {
        return Err(format!("must have at most {MOST} bytes"));
    }
    Ok(bytes)
}

/// The record of one file.
pub(super) struct Note {
    spelling: Spelling,
    /// The SHA-256 digests that a secret content may have. Null if they are not known.
    digests: Secret<Json>,
}

impl Note {
    /// Whether a secret file has another content than the one that was written.
    fn is_changed(&self, found: Found) -> Result<bool, Fault> {
        let Some(digests) = self.digests.expose().as_array() else { return Ok(false) };
        let Found { mut file, status } = found;
        Ok(status.size > MOST || !digests.contains(&digest_of(&mut file)?.into()))
    }
}

/// What must be remembered of files: which are secret, and which texts were declared as bytes. Anything
/// else is seen from the file.
pub(super) struct Spellings<'a>(Shelf<'a>);

impl<'a> Spellings<'a> {
    pub(super) fn new(root: &'a Root) -> Self {
        Self(Shelf::new(root, FILE_NOTES))
    }

    /// What is remembered of a file.
    pub(super) fn get(&self, path: &FilePath) -> Result<Option<Note>, Fault> {
        let Some(record) = self.0.get(&id_of(path))? else { return Ok(None) };
        Ok(Spelling::known_to(Some(&record.outputs))
            .map(|spelling| Note { spelling, digests: record.secrets }))
    }

    /// Writes a file, and remembers what is needed of it: before, so that a secret is never shown as
    /// anything else, or after, if what was there before is a secret and what comes is none. What is
    /// remembered of a file that never came harms nothing.
    pub(super) fn around(
        &self,
        path: &FilePath,
        content: &Content,
        write: impl FnOnce() -> Result<(), Fault>,
    ) -> Result<(), Fault> {
        let before = self.get(path)?;
        let is_secret = content.spelling == Spelling::Secret;
        let discloses = !is_secret && before.as_ref().is_some_and(|note| note.spelling == Spelling::Secret);
        let digest = if is_secret { json!([sha256_hex(content.bytes.expose())]) } else { Json::Null };
        // Until the write has succeeded, the file may have either content.
        let either = match before.as_ref().map(|note| note.digests.expose()) {
            None => digest.clone(),
            Some(Json::Array(earlier)) if is_secret => {
                earlier.iter().filter(|earlier| **earlier != digest[0]).chain([&digest[0]]).cloned().collect()
            }
            Some(_) => Json::Null,
        };
        let is_final = !discloses && either == digest;
        if !discloses && content.needs_note() {
            self.note(path, content.spelling, either)?;
        }
        write()?;
        if !content.needs_note() {
            return self.forget(path).map_err(Fault::after_effect);
        }
        if is_final { Ok(()) } else { self.note(path, content.spelling, digest).map_err(Fault::after_effect) }
    }

    fn note(&self, path: &FilePath, spelling: Spelling, digests: Json) -> Result<(), Fault> {
        self.0.put(
            &id_of(path),
            &Record {
                declared: json!({ "path": path.as_str() }),
                outputs: json!({ spelling.property(): true }),
                secrets: Secret::new(digests),
            },
        )
    }

    /// Forgets a file.
    pub(super) fn forget(&self, path: &FilePath) -> Result<(), Fault> {
        self.0.remove(&id_of(path)).map(drop)
    }
}

fn id_of(path: &FilePath) -> String {
    sha256_hex(path.as_str().as_bytes())
}

/// Adds what is shown of a file's content. Of a secret nothing is, not even a digest or a length, which
/// tell much of a short one: only whether it has changed.
pub(super) fn show(
    found: Found,
    note: Option<&Note>,
    prior: Option<&Json>,
    shown: &mut Map<String, Json>,
) -> Result<(), Fault> {
    if let Some(note) = note.filter(|note| note.spelling == Spelling::Secret) {
        if note.is_changed(found)? {
            shown.insert(CHANGED_SECRETS.to_owned(), json!({ Spelling::Secret.property(): true }));
        }
        return Ok(());
    }
    if prior.is_some_and(was_secret) {
        return Ok(());
    }
    let noted = note.map(|note| note.spelling);
    let Found { mut file, status } = found;
    let size = status.size;
    shown.insert("size".to_owned(), size.into());
    if size > MOST {
        if size <= MOST_DIGESTED {
            shown.insert("sha256".to_owned(), digest_of(&mut file)?.into());
        }
        return Ok(());
    }
    let mut bytes = Vec::new();
    file.take(MOST + 1).read_to_end(&mut bytes).map_err(|error| Fault::io(&error, "read the file"))?;
    shown.insert("sha256".to_owned(), sha256_hex(&bytes).into());
    let wanted = noted.or_else(|| Spelling::known_to(prior)).unwrap_or(Spelling::Text);
    let (spelling, value) = match (wanted, String::from_utf8(bytes)) {
        (Spelling::Base64, Ok(text)) => (Spelling::Base64, STANDARD.encode(text)),
        (wanted, Ok(text)) => (wanted, text),
        (_, Err(not_text)) => (Spelling::Base64, STANDARD.encode(not_text.as_bytes())),
    };
    shown.insert(spelling.property().to_owned(), value.into());
    Ok(())
}

/// Whether properties are the answer for a secret file: it has the attributes, and nothing about the content. That
/// keeps the secret if the file's record has been deleted.
fn was_secret(prior: &Json) -> bool {
    let has = |name: &str| prior.get(name).is_some();
    ["mode", "owner", "group"].into_iter().all(has)
        && !has("size")
        && Spelling::known_to(Some(prior)).is_none()
}

fn digest_of(file: &mut File) -> Result<String, Fault> {
    let mut digest = Sha256::new();
    let mut chunk = vec![0; 64 << 10];
    let mut file = file.take(MOST_DIGESTED);
    loop {
        match file.read(&mut chunk).map_err(|error| Fault::io(&error, "read the file"))? {
            0 => return Ok(formwork_secret::hex(&digest.finalize())),
            length => digest.update(&chunk[..length]),
        }
    }
}
