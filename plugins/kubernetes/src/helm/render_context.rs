//! What a chart sees of its release and of the cluster's objects, and the questions with which the client finds that
//! out. No I/O.
//!
//! A release records its render context, so that an unchanged chart is rendered again exactly as it was applied.

use super::generated_values::Entry;
use super::generated_values::copies::{Source, is_encoded, replaced};
use super::inspections::Inspection;
use crate::kinds;
use crate::object::text;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use formwork_core_model::{Json, Path, Segment};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::BTreeSet;

/// The data source that answers a [`Query`] for anyone who may plan. Objects have placeholders for their contents.
pub(crate) const OUTLINE: &str = "K8S::Target::Outline";
/// The same for a caller who may apply. Only Secrets and the objects that may have Formwork's secrets have placeholders.
pub(crate) const CONTENTS: &str = "K8S::Target::Contents";
/// One whole object, for a caller who may reveal the secrets of its stack. Its message has the object's `type` and `id`.
pub(crate) const VALUES: &str = "K8S::Target::Values";
/// The only argument and the only attribute of all three: JSON in a string, which no layer between reads or reorders.
pub(crate) const MESSAGE: &str = "message";
/// Takes the place of a [`Recorded`] in a phase that was rendered without the record which its release has.
pub(crate) const UNREAD: &str = "?";

/// The circumstances of a rendering. The default is an installation whose `lookup` finds nothing.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts, not states")]
pub struct RenderContext {
    /// The number of revisions before this one.
    pub(crate) upgrades: u64,
    /// Whether `.Release.IsInstall` is true all the same, so that the chart generates its values.
    pub(crate) hides_upgrade: bool,
    pub(crate) answers: Vec<Answer>,
    /// Whether a `lookup` without an answer ends the rendering, instead of finding nothing.
    pub(crate) is_open: bool,
    /// Whether `fail` does nothing, since the chart would object to the values that are hidden from it.
    pub(crate) ignores_fail: bool,
    pub(crate) checks: Checks,
    /// Whether `lookup` does not find values of the release that the caller may not reveal.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) lacks_values: bool,
    /// In a record of release 0.4.0, the values in the release's own objects that `lookup` did not find.
    pub(crate) pinned: Vec<Source>,
    pub(crate) recording: Recording,
    /// The values that the chart gets in place of their placeholders. They are never recorded.
    #[serde(skip)]
    pub(crate) real: Vec<FieldValue>,
    /// The way to repeat a rendering that had such values.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) derivation: Option<Derivation>,
}

/// The text of a field in a looked-up object.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct FieldValue {
    pub(crate) object: Address,
    pub(crate) pointer: String,
    pub(crate) value: String,
}

impl FieldValue {
    pub(crate) fn is_encoded(&self) -> bool {
        is_encoded(&self.object, &self.pointer)
    }

    /// The same field with other contents.
    pub(crate) fn holding(&self, text: &str) -> Self {
        Self {
            value: if self.is_encoded() { STANDARD.encode(text) } else { text.to_owned() },
            ..self.clone()
        }
    }

    pub(crate) fn has(&self, source: &Source) -> bool {
        self.object == source.object && self.pointer == source.pointer
    }
}

/// All that a release records of a rendering with real values; see `derived.rs`.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Derivation {
    /// The values of its baseline. Without any, that had the placeholders.
    pub(crate) guesses: Vec<FieldValue>,
    /// Its generated and derived fields.
    pub(crate) places: Vec<Place>,
    /// The values that it has read, and then those that it copies.
    pub(crate) sources: Vec<Source>,
}

#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Place {
    /// The position of its object.
    pub(crate) object: usize,
    pub(crate) path: Path,
    pub(crate) is_json: bool,
    pub(crate) is_derived: bool,
    /// See [`RenderContext::keeps_edit`].
    pub(crate) keeps_edit: bool,
}

/// Whether an [`Inspection`] of a placeholder ends a rendering. No output of an unchecked one is applied.
#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Checks {
    #[default]
    On,
    Off,
}

/// What the release's first phase says of a render context.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Recording {
    #[default]
    Nothing,
    Whole,
    /// [`UNREAD`].
    Unread,
}

impl RenderContext {
    /// The objects that `lookup` finds.
    pub(crate) fn found(&self) -> impl Iterator<Item = &Found> {
        self.answers.iter().flat_map(|answer| &answer.found)
    }

    /// Whether it has contents that a caller who may only plan is not shown.
    pub(crate) fn is_private(&self) -> bool {
        self.found().any(|found| found.is_private)
    }

    /// The values that have placeholders.
    pub(crate) fn sources(&self) -> impl Iterator<Item = &Source> {
        self.found().flat_map(|found| &found.sources)
    }

    /// Those that have [real](Self::real) values, with these.
    pub(crate) fn revealed(&self) -> impl Iterator<Item = (&Source, Vec<u8>)> {
        self.sources().filter_map(|source| {
            Some((source, source.value_of(&self.real.iter().find(|real| real.has(source))?.value)?))
        })
    }

    /// The same with these values in place of their placeholders.
    pub(crate) fn with(&self, values: &[FieldValue]) -> Self {
        let mut changed = self.clone();
        for found in changed.answers.iter_mut().flat_map(|answer| &mut answer.found) {
            let address = Address::from_object(&found.object);
            for own in values.iter().filter(|value| value.object == address) {
                if let Some(field) = found.object.pointer_mut(&own.pointer) {
                    *field = own.value.as_str().into();
                }
                found.sources.retain(|source| !own.has(source));
            }
        }
        changed
    }

    /// Whether someone has changed a field of a rendered object by hand, and the chart only puts that value back, so that
    /// the change is not drift.
    pub(crate) fn keeps_edit(&self, object: &Json, path: &Path) -> bool {
        let [Segment::Key(field), Segment::Key(key)] = path.segments() else { return false };
        let value = text(&object[&**field][&**key]);
        let as_data = if &**field == "stringData" { STANDARD.encode(value) } else { value.to_owned() };
        let unsigned =
            |text: &str| replaced(text, &mut |occurrence| Some(occurrence.placeholder.clone().into()));
        self.found().any(|found| {
            Address::from_object(&found.object).is_same_object(&Address::from_object(object))
                && found.edited.iter().any(|edited| edited.as_str() == &**key)
                && unsigned(text(&found.object["data"][&**key])) == unsigned(&as_data)
        })
    }

    /// The text for the `rendering` of the release's first phase.
    pub(super) fn record(&self, fingerprint: &str) -> String {
        match self.recording {
            Recording::Nothing => String::new(),
            Recording::Unread => UNREAD.to_owned(),
            Recording::Whole => {
                let render_context = Self { is_open: false, ..self.clone() };
                // The text is a secret, so without the encoding its names would be masked in messages.
                STANDARD.encode(
                    json!(Recorded { render_context, fingerprint: fingerprint.to_owned() }).to_string(),
                )
            }
        }
    }
}

/// The render context that a release was last applied in.
#[derive(Serialize, Deserialize)]
pub(crate) struct Recorded {
    #[serde(rename = "situation")]
    pub(crate) render_context: RenderContext,
    /// See [`Digests::fingerprint`].
    pub(crate) fingerprint: String,
}

impl Recorded {
    /// Reads the `rendering` of a phase; `None` if that records no render context.
    pub(crate) fn parse(rendering: &str) -> Option<Self> {
        serde_json::from_slice(&STANDARD.decode(rendering).ok()?).ok()
    }
}

/// The arguments of a `lookup`. Without a name, it asks for a list.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Address {
    pub(crate) api_version: String,
    pub(crate) kind: String,
    pub(crate) namespace: String,
    pub(crate) name: String,
}

impl Address {
    pub(crate) fn from_object(object: &Json) -> Self {
        Self {
            api_version: text(&object["apiVersion"]).to_owned(),
            kind: text(&object["kind"]).to_owned(),
            namespace: text(&object["metadata"]["namespace"]).to_owned(),
            name: text(&object["metadata"]["name"]).to_owned(),
        }
    }

    /// Whether both are of one object. A manifest may name a namespace for a kind that has none.
    pub(crate) fn is_same_object(&self, other: &Self) -> bool {
        let has_no_namespace = self.namespace.is_empty() || other.namespace.is_empty();
        self.kind == other.kind
            && self.name == other.name
            && (has_no_namespace || self.namespace == other.namespace)
    }

    /// The type of a resource for the object, and its id.
    pub(crate) fn type_and_id(&self) -> (String, String) {
        let Self { api_version, kind, namespace, name } = self;
        match kinds::by_manifest(api_version, kind).map(|known| known.type_name.as_str().to_owned()) {
            Some(type_name) if namespace.is_empty() => (type_name, name.clone()),
            Some(type_name) => (type_name, format!("{namespace}/{name}")),
            None => (kinds::CUSTOM_RESOURCE.to_owned(), format!("{api_version}/{kind}/{namespace}/{name}")),
        }
    }

    pub(crate) fn is_of_secret(&self) -> bool {
        self.api_version == "v1" && self.kind == "Secret"
    }

    /// The object or the list, as messages name it.
    pub(crate) fn shown(&self) -> String {
        if self.name.is_empty() {
            format!("the objects of the kind {}", self.kind)
        } else {
            format!("{} `{}`", self.kind, self.name)
        }
    }
}

/// The result of a `lookup`.
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Answer {
    pub(crate) address: Address,
    pub(crate) found: Vec<Found>,
    /// Whether the target's credentials may not read it.
    pub(crate) is_denied: bool,
}

/// A live object, with placeholders for the values that may be secret.
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Found {
    pub(crate) object: Json,
    /// The values that the placeholders are for.
    pub(crate) sources: Vec<Source>,
    /// The keys of its `data` that someone other than Formwork has written last.
    pub(crate) edited: Vec<String>,
    /// Whether Formwork has applied it.
    pub(crate) is_applied: bool,
    /// Whether [`CONTENTS`] would show more of it.
    pub(crate) has_more: bool,
    /// Whether [`OUTLINE`] would show less of it.
    #[serde(default)]
    pub(crate) is_private: bool,
    /// The pointers of the sources that are as Formwork has written them, and so as the state has them.
    #[serde(default)]
    pub(crate) unchanged: Vec<String>,
}

/// A question to the plugin.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Query {
    /// Asks for a [`History`].
    History(ReleaseName),
    /// Asks whether the release was applied with these digests. The answer is null if its records cannot tell.
    IsApplied(ReleaseName, Digests),
    /// Asks for an [`Answer`] to each.
    Objects(Vec<Address>),
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct ReleaseName {
    pub(crate) namespace: String,
    pub(crate) name: String,
}

/// The cluster's records of a release.
#[derive(Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct History {
    pub(crate) standing: Standing,
    /// The number of its latest revision.
    pub(crate) revision: u64,
    /// The render context of that revision, if that is recorded.
    #[serde(rename = "situation")]
    pub(crate) render_context: Option<RenderContext>,
    /// Whether that is left out because it is [private](RenderContext::is_private).
    pub(crate) is_withheld: bool,
    /// The requests to regenerate that have been honoured.
    pub(crate) requests: BTreeSet<String>,
    /// Whether someone has changed a value since the release copied it.
    pub(crate) has_outdated_copies: bool,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Standing {
    #[default]
    Absent,
    /// Helm has the release.
    OfHelm,
    /// Its installation has begun, and can start again.
    Unfinished,
    Installed,
}

/// The identity of a rendering. The digests cover secrets, so the plugin compares them and never returns one.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Digests {
    /// Covers the chart's version, its values, its revision's number and all that it renders.
    pub(crate) fingerprint: String,
    /// For a release without a recorded render context: the chart's name and version, the revision of its phases, and the
    /// patterns of its generated fields.
    pub(crate) chart: String,
    pub(crate) revision: String,
    pub(crate) patterns: String,
    /// Covers the objects without their generated fields. It stays in the client.
    #[serde(skip)]
    pub(crate) objects: String,
}

/// What a rendering has shown besides its documents.
#[derive(Clone, Default)]
pub struct Outcome {
    /// The `lookup` at which the rendering of an open render context has ended, without documents.
    pub(crate) unanswered: Option<Address>,
    /// The template and the line of that call.
    pub(crate) asked_at: String,
    /// The need for a real value at which it has ended instead.
    pub(crate) inspection: Option<Inspection>,
    pub(crate) digests: Digests,
    /// The chart's objects and hooks.
    pub(crate) objects: Vec<Address>,
    /// Their generated and copied fields.
    pub(crate) entries: Vec<Entry>,
}

impl Outcome {
    /// Whether the rendering has ended early.
    pub(crate) fn is_question(&self) -> bool {
        self.unanswered.is_some() || self.inspection.is_some()
    }

    pub(crate) fn copies(&self, source: &Source) -> bool {
        self.entries.iter().any(|entry| entry.sources().contains(source))
    }

    pub(crate) fn has(&self, address: &Address) -> bool {
        self.objects.iter().any(|own| own.is_same_object(address))
    }
}
