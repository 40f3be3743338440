//! A provider's answers about its schema, as it encoded them. A large provider takes over a second and half a gigabyte to
//! build them, so they are kept in a file.

use crate::failure::Failure;
use crate::installed::Settings;
use crate::module::runner::LONGEST_CALL;
use crate::provider::pool::digest;
use crate::provider::{Launch, Process};
use crate::wire::messages::Diagnostic;
use crate::wire::schema::IdentitySchemasResponse;
use crate::wire::{Method, Protocol};
use formwork_core_model::setting_names::mentions_credential;
use formwork_files::{Flush, Mode};
use formwork_secret::hex;
use prost::Message;
use prost::bytes::Bytes;
use std::collections::HashSet;
use std::fs;
use std::path::Path;
use tonic::{Code, Status};

/// The fields of a schema that map names to types: resources, data sources, ephemeral resources, lists and actions.
const TYPE_FIELDS: [usize; 5] = [2, 3, 8, 9, 11];
/// The one such field of the identities' schemas.
const IDENTITY_FIELDS: [usize; 1] = [1];
/// The wire type of a field that has a length, as all fields of these two messages do.
const DELIMITED: usize = 2;

/// The variables that differ between shells, and that no schema depends on.
const USUAL_VARIABLES: [&str; 4] = ["HOME", "LANG", "PATH", "TMPDIR"];
/// How many files are kept for one provider, so that a user who switches between profiles finds each.
const MAX_FILES: usize = 4;

/// The answers, and the layout of their file.
#[derive(Clone, Message)]
pub(in crate::module) struct Schemas {
    #[prost(bytes = "bytes", tag = "1")]
    pub(super) provider: Bytes,
    /// `None` if the provider lacks that call.
    #[prost(bytes = "bytes", optional, tag = "2")]
    pub(super) identities: Option<Bytes>,
    #[prost(bool, tag = "3")]
    has_protocol_5: bool,
    /// The [`origin`] of the answers. It comes last, so a file that was cut short lacks it.
    #[prost(bytes = "vec", tag = "4")]
    origin: Vec<u8>,
}

/// The part of a schema that says whether it is whole.
#[derive(Message)]
struct SchemaDiagnostics {
    #[prost(message, repeated, tag = "4")]
    diagnostics: Vec<Diagnostic>,
}

/// The key of a map's entry.
#[derive(Message)]
struct Entry {
    #[prost(string, tag = "1")]
    name: String,
}

impl Schemas {
    /// The answers from their file in `directory`, or else from the provider.
    pub(super) async fn load(
        directory: &Path,
        settings: &Settings,
        launch: &Launch,
    ) -> Result<Self, Failure> {
        let directory = directory.join("schemas").join(&settings.plugin);
        let origin = origin(settings, launch);
        let path = directory.join(hex(&origin));
        let stored =
            tokio::fs::read(&path).await.ok().and_then(|bytes| Self::decode(Bytes::from(bytes)).ok());
        if let Some(stored) = stored.filter(|stored| stored.origin == origin) {
            return Ok(stored);
        }
        let process =
            Process::start(launch).await.map_err(|error| Failure::Unavailable(error.to_string()))?;
        let fetched = tokio::time::timeout(LONGEST_CALL, Self::fetch(&process, origin)).await;
        process.shut_down().await;
        let schemas = fetched.ok().and_then(Result::ok).filter(Self::is_whole).ok_or_else(unreadable)?;
        if let Err(error) = schemas.store(&directory, &path) {
            tracing::info!("cannot keep a provider's schema in `{}`: {error}", path.display());
        }
        Ok(schemas)
    }

    /// Writes the file, and removes the oldest of the others.
    fn store(&self, directory: &Path, path: &Path) -> std::io::Result<()> {
        fs::create_dir_all(directory)?;
        let mut others: Vec<fs::DirEntry> = fs::read_dir(directory)?.flatten().collect();
        others.sort_by_cached_key(|entry| entry.metadata().and_then(|found| found.modified()).ok());
        for old in others.iter().rev().skip(MAX_FILES - 1) {
            let _ = fs::remove_file(old.path());
        }
        formwork_files::write(path, &self.encode_to_vec(), Mode::Private, Flush::Contents)
    }

    /// Asks a running provider for its schema and for the schemas of its identities.
    async fn fetch(process: &Process, origin: Vec<u8>) -> Result<Self, Status> {
        let protocol = process.protocol();
        let connection = process.connection();
        let provider = connection.exchange(&Method::GetSchema.path(protocol), Bytes::new()).await?;
        let identities =
            match connection.exchange(&Method::GetIdentitySchemas.path(protocol), Bytes::new()).await {
                Ok(identities) => Some(identities),
                Err(status) if status.code() == Code::Unimplemented => None,
                Err(status) => return Err(status),
            };
        Ok(Self { provider, identities, has_protocol_5: protocol == Protocol::V5, origin })
    }

    /// Whether both answers can be decoded, and report no error.
    fn is_whole(&self) -> bool {
        let Ok(provider) = SchemaDiagnostics::decode(self.provider.clone()) else { return false };
        let Ok(identities) = IdentitySchemasResponse::decode(self.identities.clone().unwrap_or_default())
        else {
            return false;
        };
        !provider.diagnostics.iter().chain(&identities.diagnostics).any(Diagnostic::is_error)
    }

    pub(super) fn protocol(&self) -> Protocol {
        if self.has_protocol_5 { Protocol::V5 } else { Protocol::V6 }
    }

    /// The answers without the types whose names are not among `words`.
    pub(super) fn narrowed(&self, words: &HashSet<String>) -> Result<Self, Failure> {
        let provider = narrowed(&self.provider, &TYPE_FIELDS, words).ok_or_else(unreadable)?;
        let identities = match &self.identities {
            Some(identities) => Some(narrowed(identities, &IDENTITY_FIELDS, words).ok_or_else(unreadable)?),
            None => None,
        };
        Ok(Self { provider, identities, has_protocol_5: self.has_protocol_5, origin: Vec::new() })
    }
}

fn unreadable() -> Failure {
    Failure::Broken("cannot read the provider's schema".to_owned())
}

/// The digest of all that a schema depends on. A variable can switch types on, or make a setting optional. Of a credential
/// only its presence counts, because its value changes with each session.
fn origin(settings: &Settings, launch: &Launch) -> Vec<u8> {
    let mut parts = vec![settings.hash.as_bytes(), settings.version.as_bytes()];
    for (name, value) in &launch.environment {
        let text = name.to_string_lossy();
        if USUAL_VARIABLES.contains(&&*text) {
            continue;
        }
        let is_credential = (mentions_credential(&text) || text.contains("EXPIRATION")) && !value.is_empty();
        let value = if is_credential { "set".as_bytes() } else { value.as_encoded_bytes() };
        parts.extend([name.as_encoded_bytes(), value]);
    }
    digest(&parts).to_vec()
}

/// A message without those entries of `maps` whose keys are not among `words`. All other fields stay as they are, also those
/// of a later version of the protocol.
fn narrowed(message: &[u8], maps: &[usize], words: &HashSet<String>) -> Option<Bytes> {
    let mut kept = Vec::new();
    let mut rest = message;
    while !rest.is_empty() {
        let field = rest;
        // A field's key is encoded as a length is.
        let key = prost::decode_length_delimiter(&mut rest).ok()?;
        if key % 8 != DELIMITED {
            return None;
        }
        let length = prost::decode_length_delimiter(&mut rest).ok()?;
        let (value, after) = rest.split_at_checked(length)?;
        if !maps.contains(&(key / 8)) || words.contains(&Entry::decode(value).ok()?.name) {
            kept.extend_from_slice(&field[..field.len() - after.len()]);
        }
        rest = after;
    }
    Some(kept.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_types_that_are_not_named_leave_a_schema() {
        let field = |tag: u8, name: u8| vec![tag * 8 + 2, 3, 10, 1, name];
        let whole = [field(1, b'x'), field(2, b'a'), field(2, b'x'), field(3, b'x'), field(7, b'x')].concat();
        let words = HashSet::from(["a".to_owned()]);
        let kept = [field(1, b'x'), field(2, b'a'), field(7, b'x')].concat();
        assert_eq!(narrowed(&whole, &TYPE_FIELDS, &words), Some(kept.into()));
        assert_eq!(narrowed(&whole[..whole.len() - 1], &TYPE_FIELDS, &words), None);
    }
}
