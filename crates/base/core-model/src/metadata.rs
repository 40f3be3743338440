//! The metadata of a declaration, a step or a row.
//!
//! A row stores each fact as a field. A step stores one JSON value, which its plan's hash covers: the annotations,
//! followed by a reserved member for each fact that the core adds. A template's author can write such a member too. One
//! that the core would have written differently stays among the annotations, so that the value keeps its bytes.
//!
//! Annotations are free-form JSON, and the options are `dependsOn` and `ignoreChanges`.

use crate::reserved::{DEPENDS_ON, DISTINCT, FILES, IGNORE_CHANGES};
use crate::{Digest, Json, Lifecycle, PathPattern, RefTarget, SlotId, TargetName};
use serde::ser::SerializeMap as _;
use serde::{Deserialize, Serialize, Serializer};
use serde_json::json;
use std::collections::BTreeMap;

/// The hashes of plans cover this member without a dollar sign.
const TEXTS: &str = "SecretTexts";

/// The annotations and options of a declaration.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(from = "Option<Json>")]
pub struct Metadata {
    annotations: Option<Json>,
    lifecycle: Lifecycle,
    /// The short digest that names its [texts](Self::texts_slot).
    texts_digest: Option<Box<str>>,
    /// The keyed digests of the local files that were sent, by the JSON pointers of the properties that name them. They are no
    /// part of the declaration, so another content is no change by itself.
    pub files: BTreeMap<String, String>,
}

impl Metadata {
    /// Metadata in the form in which it is stored: the options are sorted, and each occurs once. Annotations that are
    /// not an object leave no room for options.
    pub fn new(mut annotations: Option<Json>, mut lifecycle: Lifecycle) -> Self {
        match &mut annotations {
            None | Some(Json::Null) if !lifecycle.is_empty() => annotations = None,
            Some(Json::Object(members)) => {
                let was_empty = members.is_empty();
                members.retain(|key, _| key != DEPENDS_ON && key != IGNORE_CHANGES);
                // Beside options, an empty object cannot be told from no annotations.
                if members.is_empty() && !(was_empty && lifecycle.is_empty()) {
                    annotations = None;
                }
            }
            _ => lifecycle = Lifecycle::default(),
        }
        lifecycle.sort();
        Self { annotations, lifecycle, texts_digest: None, files: BTreeMap::new() }
    }

    /// A copy with other options.
    #[must_use]
    pub fn with_lifecycle(&self, lifecycle: Lifecycle) -> Self {
        Self {
            texts_digest: self.texts_digest.clone(),
            files: self.files.clone(),
            ..Self::new(self.annotations.clone(), lifecycle)
        }
    }

    /// Sets or removes one member of the annotations.
    pub fn set_annotation(&mut self, key: &str, value: Option<Json>) {
        let annotations = self.annotations.get_or_insert_with(|| json!({}));
        let Some(members) = annotations.as_object_mut() else { return };
        members.shift_remove(key);
        members.extend(value.map(|value| (key.to_owned(), value)));
        if members.is_empty() {
            self.annotations = None;
        }
    }

    /// The value that a template's author wrote, or that the forma front end keeps about a declaration.
    pub fn annotations(&self) -> Option<&Json> {
        self.annotations.as_ref()
    }

    /// Whether the source says that the resource shares its object with no other, whatever their ids and names suggest.
    pub fn is_distinct(&self) -> bool {
        self.annotations.as_ref().is_some_and(|annotations| annotations[DISTINCT] == true)
    }

    /// The `dependsOn` and `ignoreChanges` of the declaration.
    pub fn lifecycle(&self) -> &Lifecycle {
        &self.lifecycle
    }

    /// The slot with a row's texts: the declarations of its strings that contain references.
    ///
    /// A row that uses a generated value keeps them, because its properties have only the digest of a secret
    /// string. A rotation could not build the string again from that digest.
    pub fn texts_slot(&self) -> Option<SlotId> {
        let digest = self.texts_digest.as_ref()?;
        // The prefix keeps the slot from counting as a secret to redact: it also has labels and names of types.
        Some(SlotId::new(format!("private:texts:{digest}")))
    }

    /// Sets or removes the digest that names its [texts](Self::texts_slot).
    pub fn set_texts(&mut self, digest: Option<Digest>) {
        self.texts_digest = digest.map(|digest| digest.short().into());
    }

    /// Whether it has no annotations, options, texts or files.
    pub fn is_empty(&self) -> bool {
        self.annotations.is_none()
            && self.lifecycle.is_empty()
            && self.texts_digest.is_none()
            && self.files.is_empty()
    }
}

/// Writes the annotations and the reserved members as one value.
impl Serialize for Metadata {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if self.lifecycle.is_empty() && self.texts_digest.is_none() && self.files.is_empty() {
            return self.annotations.serialize(serializer);
        }
        let own = self.annotations.as_ref().and_then(Json::as_object);
        // An annotation with a reserved name takes precedence, so that no key is written twice.
        let is_free = |key| own.is_none_or(|own| !own.contains_key(key));
        let mut members = serializer.serialize_map(None)?;
        for (key, value) in own.into_iter().flatten() {
            members.serialize_entry(key, value)?;
        }
        if self.texts_digest.is_some() && is_free(TEXTS) {
            members.serialize_entry(TEXTS, &self.texts_digest)?;
        }
        let Lifecycle { depends_on, ignore_changes } = &self.lifecycle;
        if !depends_on.is_empty() && is_free(DEPENDS_ON) {
            members.serialize_entry(DEPENDS_ON, depends_on)?;
        }
        if !ignore_changes.is_empty() && is_free(IGNORE_CHANGES) {
            members.serialize_entry(IGNORE_CHANGES, &texts(ignore_changes))?;
        }
        if !self.files.is_empty() && is_free(FILES) {
            members.serialize_entry(FILES, &self.files)?;
        }
        members.end()
    }
}

/// Reads the form that a step stores.
impl From<Option<Json>> for Metadata {
    fn from(mut annotations: Option<Json>) -> Self {
        let member = |key| annotations.as_ref()?.get(key);
        let depends_on = member(DEPENDS_ON).and_then(|listed| Vec::<RefTarget>::deserialize(listed).ok());
        let ignored = member(IGNORE_CHANGES).and_then(Json::as_array).into_iter().flatten();
        let lifecycle = Lifecycle {
            depends_on: depends_on.unwrap_or_default(),
            ignore_changes: ignored.filter_map(|text| text.as_str()?.parse().ok()).collect(),
        };
        // Any other value under this name is an author's annotation.
        let is_digest = |text: &&str| text.len() == 32 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
        let texts_digest = member(TEXTS).and_then(Json::as_str).filter(is_digest).map(Box::from);
        let files = member(FILES).and_then(|files| BTreeMap::<String, String>::deserialize(files).ok());
        let files = files.unwrap_or_default();
        // The reserved members are removed in the reverse of the order in which `serialize` appends them.
        if !files.is_empty() {
            remove_last(&mut annotations, FILES, &json!(files));
        }
        if !lifecycle.ignore_changes.is_empty() {
            remove_last(&mut annotations, IGNORE_CHANGES, &texts(&lifecycle.ignore_changes));
        }
        if !lifecycle.depends_on.is_empty() {
            remove_last(&mut annotations, DEPENDS_ON, &json!(lifecycle.depends_on));
        }
        if texts_digest.is_some() {
            remove_last(&mut annotations, TEXTS, &json!(texts_digest));
        }
        Self { annotations, lifecycle, texts_digest, files }
    }
}

/// The metadata of a row: the declared one, and the trace of its moves.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(from = "RowFields", into = "RowFields")]
pub struct RowMetadata {
    pub(crate) declared: Metadata,
    /// The target that the row had before its first move.
    pub(crate) first_target: Option<TargetName>,
    /// See [`Row::is_provisional`](crate::Row::is_provisional).
    pub(crate) is_provisional: bool,
}

/// The members of a stored row that hold its [`RowMetadata`].
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct RowFields {
    /// All the others in one value, up to release 0.5.0. Such rows are also in sealed records, which are not migrated.
    #[serde(skip_serializing)]
    metadata: Option<Json>,
    #[serde(skip_serializing_if = "Option::is_none")]
    annotations: Option<Json>,
    #[serde(skip_serializing_if = "Option::is_none")]
    texts_digest: Option<Box<str>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    depends_on: Vec<RefTarget>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    ignore_changes: Vec<String>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    files: BTreeMap<String, String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    first_target: Option<TargetName>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    is_provisional: bool,
}

impl From<RowMetadata> for RowFields {
    fn from(RowMetadata { declared, first_target, is_provisional }: RowMetadata) -> Self {
        let Metadata { annotations, lifecycle, texts_digest, files } = declared;
        Self {
            metadata: None,
            annotations,
            texts_digest,
            depends_on: lifecycle.depends_on,
            ignore_changes: lifecycle.ignore_changes.iter().map(ToString::to_string).collect(),
            files,
            first_target,
            is_provisional,
        }
    }
}

impl From<RowFields> for RowMetadata {
    fn from(fields: RowFields) -> Self {
        if fields.metadata.is_some() {
            return unpack(fields.metadata);
        }
        let RowFields { annotations, texts_digest, files, first_target, is_provisional, .. } = fields;
        let ignore_changes = fields.ignore_changes.iter().filter_map(|text| text.parse().ok()).collect();
        let lifecycle = Lifecycle::new(fields.depends_on, ignore_changes);
        Self {
            declared: Metadata { annotations, lifecycle, texts_digest, files },
            first_target,
            is_provisional,
        }
    }
}

/// Reads the one value of an earlier release's row: that of a step, followed by two more members.
fn unpack(mut stored: Option<Json>) -> RowMetadata {
    const FIRST_TARGET: &str = "$first_target";
    const PROVISIONAL: &str = "$provisional";
    let is_provisional = stored.as_ref().is_some_and(|stored| stored[PROVISIONAL] == true);
    if is_provisional {
        remove_last(&mut stored, PROVISIONAL, &Json::Bool(true));
    }
    let name = stored.as_ref().and_then(|stored| stored.get(FIRST_TARGET)?.as_str());
    let first_target = name.map(TargetName::from);
    if first_target.is_some() {
        remove_last(&mut stored, FIRST_TARGET, &json!(first_target));
    }
    RowMetadata { declared: stored.into(), first_target, is_provisional }
}

fn texts(patterns: &[PathPattern]) -> Json {
    patterns.iter().map(ToString::to_string).collect()
}

/// Removes the last member of an object if it has this key and value, and the object if that was its only member.
fn remove_last(stored: &mut Option<Json>, key: &str, value: &Json) {
    let Some(members) = stored.as_mut().and_then(Json::as_object_mut) else { return };
    if members.iter().next_back().is_some_and(|(last_key, last_value)| last_key == key && last_value == value)
    {
        members.shift_remove(key);
        if members.is_empty() {
            *stored = None;
        }
    }
}
