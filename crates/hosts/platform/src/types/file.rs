//! `file`: the metadata of a file. Its bytes, if it was uploaded with any, are in a separate object; a
//! document's text is stored in the document, whose backing file is one of these.

use crate::definition::{Act, Definition, Dependents, Extra, PlatformType, WriteContext};
use crate::document::FILE_DOCUMENT;
use crate::findings::{Findings, Refusal};
use crate::node::{GAP, Node};
use crate::route::{RestRoute, UpdateMode};
use crate::tags;
use crate::types::integer;
use formwork_core_model::{ErrorCode, ImmutableRule, Json, Kind, Path, PropertySchema};
use formwork_store_core::{DomainError, DomainTx, StoredObject, UniqueKey};
use serde_json::{Map, json};

pub(crate) struct File;

const PATH: &str = "path";

static ROUTE: RestRoute = RestRoute {
    type_name: "file",
    path: "/files",
    id_param: "file_id",
    module: "files",
    create: Some("CreateFile"),
    list: "ListFiles",
    get: "GetFile",
    update: Some("UpdateFileMetadata"),
    delete: Some("DeleteFile"),
    gated_as: &[
        ("ListFiles", "files:GetFile"),
        ("GetFileTags", "files:GetFile"),
        ("ReplaceFileTags", "files:UpdateFileMetadata"),
        ("MergeFileTags", "files:UpdateFileMetadata"),
    ],
    update_modes: &[UpdateMode::Patch],
    update_suffix: "/metadata",
    actions: &tags::actions(["GetFileTags", "ReplaceFileTags", "MergeFileTags"]),
    ..RestRoute::USUAL
};

static DEPENDENTS: [Dependents; 1] =
    [Dependents::blocking("document", &["file_id"], ErrorCode::FileHasDependents, "documentCount")];

static EXTRAS: [Extra; 1] = [Extra::new(PATH, "string")];

impl PlatformType for File {
    /// Describes the type: its names, properties, routes, and the objects that depend on it.
    fn define(&self) -> Definition {
        let text = |doc: &'static str| PropertySchema::new(Kind::String, doc).nullable();
        Definition {
            title: "file",
            noun: "File",
            id_prefix: "file",
            doc: "A file's metadata.",
            properties: vec![
                ("prefix", text("The directory that contains it.").default("/")),
                ("filename", text("Its own name; with the directory it is unique.")),
                ("content_type", text("Its media type; cannot change.").create_only()),
                ("size", integer("How many bytes it has; cannot change.").nullable().create_only()),
                ("metadata", text("Anything else about it, as JSON text.")),
            ],
            // A path belongs to one file at a time, so the old one must go before the new one can
            // have it.
            on_immutable: ImmutableRule::ReplaceDeleteFirst,
            srn_type: "file",
            dependents: &DEPENDENTS,
            extra_fields: &EXTRAS,
            // Directory and name form a unique key, so they cannot be secret.
            non_secret_properties: &["prefix", "filename"],
            // These name the object, so they must not contain invisible characters.
            name_properties: &["prefix", "filename"],
            // Adds `tags`, which the REST API accepts and templates cannot declare.
            rest_properties: vec![("tags", tags::property())],
            ..Definition::usual(&ROUTE)
        }
    }

    /// Reads, replaces or merges the tags.
    fn run_action(&self, tx: &mut dyn DomainTx, act: Act<'_>) -> Result<Json, DomainError> {
        tags::act(tx, &act)
    }

    /// Checks the file name, media type, size, metadata and tags.
    fn check(&self, properties: Node<'_>, findings: &mut Findings) {
        if properties.member("filename").and_then(Node::text).is_some_and(|name| name.contains('/')) {
            let message = "`filename` must be a name without `/`: directories stand in `prefix`";
            findings.error(ErrorCode::InvalidValue, Path::of(["filename"]), message);
        }
        let content_type = properties.member("content_type").and_then(Node::known_text);
        let is_seen = |letter: char| letter == ' ' || letter == GAP || letter.is_ascii_graphic();
        if content_type.is_some_and(|text| !text.chars().all(is_seen)) {
            let message = "`content_type` must be printable ASCII: it is sent as a header";
            findings.error(ErrorCode::InvalidValue, Path::of(["content_type"]), message);
        }
        super::check_least(properties, "size", 0, &Path::root(), findings);
        let metadata = properties.member("metadata").and_then(Node::text);
        if metadata.is_some_and(|text| serde_json::from_str::<serde::de::IgnoredAny>(text).is_err()) {
            let message = "`metadata` must be JSON text";
            findings.error(ErrorCode::InvalidValue, Path::of(["metadata"]), message);
        }
        tags::check(properties, findings);
    }

    /// Makes the path unique in the project.
    fn build_unique_keys(&self, properties: &Json) -> Vec<UniqueKey> {
        path_of(properties).map(path_key).into_iter().collect()
    }

    /// Stores the full path. Refuses to move a file that backs a document, since the document sets its path.
    fn prepare_write(
        &self,
        _tx: &mut dyn DomainTx,
        context: &mut WriteContext<'_>,
    ) -> Result<(), DomainError> {
        let document = context.system.get(FILE_DOCUMENT).and_then(Json::as_str);
        if let Some(document) = document
            && (context.changes("prefix") || context.changes("filename"))
        {
            let message =
                format!("The file belongs to document '{document}': change the document's path instead");
            return Err(Refusal::invalid(message).into());
        }
        put_path(context.system, path_of(context.after).as_deref());
        Ok(())
    }

    /// Deletes the file's bytes.
    fn clean_up_after_delete(&self, tx: &mut dyn DomainTx, object: &StoredObject) -> Result<(), DomainError> {
        delete_bytes(tx, object)
    }
}

/// Notes the path in a file's system part.
pub(super) fn put_path(system: &mut Map<String, Json>, path: Option<&str>) {
    system.insert(PATH.to_owned(), json!(path));
}

/// The unique key of a file's path in its project.
pub(super) fn path_key(path: String) -> UniqueKey {
    UniqueKey { key: PATH.to_owned(), value: path }
}

/// The path that directory and name make; a file without a name has none.
pub(super) fn path_of(properties: &Json) -> Option<String> {
    let text = |name: &str| properties.get(name).and_then(Json::as_str);
    let filename = text("filename").filter(|name| !name.is_empty())?;
    let directory = text("prefix").unwrap_or_default().trim_matches('/');
    Some(if directory.is_empty() { format!("/{filename}") } else { format!("/{directory}/{filename}") })
}

/// A path as the directory and the name that make it.
pub(super) fn parts_of(path: &str) -> (String, String) {
    let (directory, filename) = path.rsplit_once('/').unwrap_or(("", path));
    (format!("{directory}/"), filename.to_owned())
}

/// Deletes the object that holds a file's bytes, if there is one.
///
/// # Errors
/// A fault of the store.
fn delete_bytes(tx: &mut dyn DomainTx, file: &StoredObject) -> Result<(), DomainError> {
    let id = content_id(&file.id);
    match tx.get(&id)? {
        Some(_) => tx.delete(&id).map(drop),
        None => Ok(()),
    }
}

/// The id of the object that holds a file's bytes.
pub(crate) fn content_id(file: &str) -> String {
    format!("{file}.content")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn directory_and_name_make_one_path_however_they_are_written() {
        for (prefix, filename, path) in [
            (json!(null), "a.txt", "/a.txt"),
            (json!("/"), "a.txt", "/a.txt"),
            (json!("docs"), "a.txt", "/docs/a.txt"),
            (json!("/docs/en/"), "a.txt", "/docs/en/a.txt"),
        ] {
            let made = path_of(&json!({ "prefix": prefix, "filename": filename }));
            assert_eq!(made.as_deref(), Some(path));
            let (prefix, filename) = parts_of(path);
            assert_eq!(path_of(&json!({ "prefix": prefix, "filename": filename })).as_deref(), Some(path));
        }
        assert_eq!(path_of(&json!({ "prefix": "/docs" })), None);
    }
}
