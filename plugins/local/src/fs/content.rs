//! A file's content, which is declared as text, as Base64 or as a secret. The file does not show which, so the plugin
//! stores a note where that matters.

use crate::confined::{FILE_NOTES, FilePath, OpenFile, Root};
use crate::fault::Fault;
use crate::fields::{Fields, text};
use crate::records::{Record, RecordStore};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use formwork_model::{CHANGED_SECRETS, Json, OMITTED_SECRETS, Secret, sha256_hex};
use formwork_secret::sha256_of_stream;
use serde_json::{Map, json};
use std::fs::File;
use std::io::Read as _;

/// The largest content that is declared or shown, in bytes: it must fit into a response in any encoding.
pub(super) const MAX_CONTENT_BYTES: u64 = 2 << 20;
/// The largest file of which a digest is made, in bytes: more takes longer than a call has.
const MAX_DIGESTED_BYTES: u64 = 256 << 20;

/// How content is declared. Each form has its own property.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ContentForm {
    /// As text.
    Text,
    /// As bytes.
    Base64,
    /// As text that is never shown.
    Secret,
}

/// Declared content.
pub(super) struct Content {
    pub(super) form: ContentForm,
    pub(super) bytes: Secret<Vec<u8>>,
}

impl ContentForm {
    pub(super) const ALL: [Self; 3] = [Self::Text, Self::Base64, Self::Secret];

    /// The name of the property that declares content in this form.
    pub(super) fn property(self) -> &'static str {
        match self {
            Self::Text => "content",
            Self::Base64 => "contentBase64",
            Self::Secret => "secretContent",
        }
    }

    /// The form in the prior properties.
    fn known_to(prior: Option<&Json>) -> Option<Self> {
        let prior = prior?.as_object()?;
        Self::ALL.into_iter().find(|form| prior.contains_key(form.property()))
    }
}

impl Content {
    /// Reads the content from whichever of the three properties is declared.
    pub(super) fn declared(fields: &mut Fields<'_>) -> Option<Self> {
        let mut declared: Vec<(ContentForm, Secret<Vec<u8>>)> = Vec::new();
        // A property that is set but invalid has its own problem, and must not also be reported as missing.
        let mut was_wrong = false;
        for form in ContentForm::ALL {
            let mut is_there = false;
            let bytes = fields.optional(form.property(), |value| {
                is_there = true;
                bytes_of(form, value)
            });
            was_wrong |= is_there && bytes.is_none();
            declared.extend(bytes.map(|bytes| (form, bytes)));
        }
        if declared.len() > 1 {
            fields.report(
                "content",
                "conflicts with `contentBase64` and `secretContent`: declare only one of the three",
            );
        } else if declared.is_empty() && !was_wrong && fields.is_whole() {
            fields.report("content", "is required unless `contentBase64` or `secretContent` is set");
        }
        declared.pop().map(|(form, bytes)| Self { form, bytes })
    }

    /// Whether the file alone does not tell how it was declared.
    fn needs_note(&self) -> bool {
        match self.form {
            ContentForm::Text => false,
            ContentForm::Base64 => std::str::from_utf8(self.bytes.expose()).is_ok(),
            ContentForm::Secret => true,
        }
    }
}

/// Decodes declared content, and checks its size.
fn bytes_of(form: ContentForm, value: &Json) -> Result<Secret<Vec<u8>>, String> {
    let text = text(value)?;
    let bytes = match form {
        ContentForm::Text | ContentForm::Secret => text.as_bytes().to_vec(),
        ContentForm::Base64 => STANDARD
            .decode(text)
            .map_err(|_| "must be padded Base64 (RFC 4648, section 4) on one line".to_owned())?,
    };
    let bytes = Secret::new(bytes);
    if bytes.expose().len() as u64 > MAX_CONTENT_BYTES {
        return Err(format!("must have at most {MAX_CONTENT_BYTES} bytes"));
    }
    Ok(bytes)
}

/// The record of one file.
pub(super) struct Note {
    pub(super) form: ContentForm,
    /// The SHA-256 digests that a secret content may have. Null if they are not known.
    digests: Secret<Json>,
}

impl Note {
    /// The SHA-256 of a secret file, if it has another content than the one that was written.
    fn changed_digest(&self, found: OpenFile) -> Result<Option<Json>, Fault> {
        let Some(digests) = self.digests.expose().as_array() else { return Ok(None) };
        let OpenFile { mut file, status } = found;
        let digest = if status.size > MAX_CONTENT_BYTES { Json::Null } else { digest_of(&mut file)?.into() };
        Ok(Some(digest).filter(|digest| !digests.contains(digest)))
    }
}

/// The notes about files: which are secret, and which texts were declared as bytes. Everything else is read from the
/// file itself.
pub(super) struct FileNotes<'a>(RecordStore<'a>);

impl<'a> FileNotes<'a> {
    pub(super) fn new(root: &'a Root) -> Self {
        Self(RecordStore::new(root, FILE_NOTES))
    }

    /// The note about a file, if it has one.
    pub(super) fn get(&self, path: &FilePath) -> Result<Option<Note>, Fault> {
        let Some(record) = self.0.get(&id_of(path))? else { return Ok(None) };
        Ok(ContentForm::known_to(Some(&record.outputs)).map(|form| Note { form, digests: record.secrets }))
    }

    /// Calls `write`, and updates the file's note. The note is written first, so that a secret is never shown as
    /// anything else. If plain content replaces a secret, the note changes only afterwards. A note about a file whose
    /// write failed is harmless.
    pub(super) fn write_with_note(
        &self,
        path: &FilePath,
        content: &Content,
        write: impl FnOnce() -> Result<(), Fault>,
    ) -> Result<(), Fault> {
        let before = self.get(path)?;
        let is_secret = content.form == ContentForm::Secret;
        // Whether plain content replaces a secret.
        let discloses = !is_secret && before.as_ref().is_some_and(|note| note.form == ContentForm::Secret);
        let digest = if is_secret { json!([sha256_hex(content.bytes.expose())]) } else { Json::Null };
        // Until the write has succeeded, the file may have either content.
        let either = match before.as_ref().map(|note| note.digests.expose()) {
            None => digest.clone(),
            Some(Json::Array(earlier)) if is_secret => {
                earlier.iter().filter(|earlier| **earlier != digest[0]).chain([&digest[0]]).cloned().collect()
            }
            Some(_) => Json::Null,
        };
        // Whether the note that is written before the file is already the final one.
        let is_final = !discloses && either == digest;
        if !discloses && content.needs_note() {
            self.note(path, content.form, either)?;
        }
        write()?;
        if !content.needs_note() {
            return self.forget(path).map_err(Fault::after_effect);
        }
        if is_final { Ok(()) } else { self.note(path, content.form, digest).map_err(Fault::after_effect) }
    }

    /// Stores the note about a file.
    fn note(&self, path: &FilePath, form: ContentForm, digests: Json) -> Result<(), Fault> {
        self.0.put(
            &id_of(path),
            &Record {
                declared: json!({ "path": path.as_str() }),
                outputs: json!({ form.property(): true }),
                secrets: Secret::new(digests),
            },
        )
    }

    /// Forgets a file.
    pub(super) fn forget(&self, path: &FilePath) -> Result<(), Fault> {
        self.0.remove(&id_of(path)).map(drop)
    }
}

/// The id of a file's note: the digest of its path.
fn id_of(path: &FilePath) -> String {
    sha256_hex(path.as_str().as_bytes())
}

/// Adds a file's content, size and digest to its properties. For a secret file it adds only whether the content has
/// changed, since a digest or a length reveals much about a short secret.
pub(super) fn show(
    found: OpenFile,
    note: Option<&Note>,
    prior: Option<&Json>,
    shown: &mut Map<String, Json>,
) -> Result<(), Fault> {
    if let Some(note) = note.filter(|note| note.form == ContentForm::Secret) {
        if let Some(digest) = note.changed_digest(found)? {
            // Formwork conceals this stand-in. It shows whether the source has the new content already.
            if prior.is_some_and(was_secret) {
                shown.insert(OMITTED_SECRETS.to_owned(), json!({ ContentForm::Secret.property(): digest }));
            }
            shown.insert(CHANGED_SECRETS.to_owned(), json!({ ContentForm::Secret.property(): true }));
        }
        return Ok(());
    }
    if prior.is_some_and(was_secret) {
        return Ok(());
    }
    let noted = note.map(|note| note.form);
    let OpenFile { mut file, status } = found;
    let size = status.size;
    shown.insert("size".to_owned(), size.into());
    // A large file is shown without its content, and a very large one without a digest too.
    if size > MAX_CONTENT_BYTES {
        if size <= MAX_DIGESTED_BYTES {
            shown.insert("sha256".to_owned(), digest_of(&mut file)?.into());
        }
        return Ok(());
    }
    let mut bytes = Vec::new();
    file.take(MAX_CONTENT_BYTES + 1)
        .read_to_end(&mut bytes)
        .map_err(|error| Fault::io(&error, "read the file"))?;
    shown.insert("sha256".to_owned(), sha256_hex(&bytes).into());
    // Show the content in the form that it was declared in. Bytes that are not UTF-8 can only be Base64.
    let wanted = noted.or_else(|| ContentForm::known_to(prior)).unwrap_or(ContentForm::Text);
    let (form, value) = match (wanted, String::from_utf8(bytes)) {
        (ContentForm::Base64, Ok(text)) => (ContentForm::Base64, STANDARD.encode(text)),
        (wanted, Ok(text)) => (wanted, text),
        (_, Err(not_text)) => (ContentForm::Base64, STANDARD.encode(not_text.as_bytes())),
    };
    shown.insert(form.property().to_owned(), value.into());
    Ok(())
}

/// Whether properties are the answer for a secret file: it has the attributes, and nothing about the content. That
/// keeps the secret if the file's record has been deleted.
fn was_secret(prior: &Json) -> bool {
    let has = |name: &str| prior.get(name).is_some();
    ["mode", "owner", "group"].into_iter().all(has)
        && !has("size")
        && ContentForm::known_to(Some(prior)).is_none()
}

/// The SHA-256 of a file, in hexadecimal. At most [`MAX_DIGESTED_BYTES`] are read.
fn digest_of(file: &mut File) -> Result<String, Fault> {
    sha256_of_stream(file.take(MAX_DIGESTED_BYTES)).map_err(|error| Fault::io(&error, "read the file"))
}
