//! Asks the cluster and the state about a release.

use super::Fallible;
use crate::helm::generated_values::copies::Source;
use crate::helm::phase;
use crate::helm::render_context::{
    Address, Answer, CONTENTS, Found, History, MESSAGE, OUTLINE, Query, ReleaseName, Standing, VALUES,
};
use crate::kinds;
use crate::object::items;
use crate::sources::error;
use crate::sources::leaves::{Leaves, is_marker};
use formwork_core_model::{Json, mask};
use formwork_forma_model::expansion::{Expanded, SourceCall, StoredResource, TargetAnswer, TargetReader};
use serde::de::DeserializeOwned;
use serde_json::json;
use std::cell::OnceCell;

/// The annotations with which Helm marks the objects of a release.
pub(super) const RELEASE_NAME: &str = "meta.helm.sh/release-name";
const RELEASE_NAMESPACE: &str = "meta.helm.sh/release-namespace";

/// How much of an object to ask for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Depth {
    /// As much as a caller who may only plan can see.
    Outline,
    /// As much as this caller can see.
    Contents,
}

/// The way to ask about one release.
pub(super) struct Observer<'a> {
    call: &'a SourceCall<'a>,
    reader: &'a dyn TargetReader,
    release: &'a ReleaseName,
    stored: OnceCell<Vec<StoredResource>>,
}

impl<'a> Observer<'a> {
    pub(super) fn new(
        call: &'a SourceCall<'a>,
        reader: &'a dyn TargetReader,
        release: &'a ReleaseName,
    ) -> Self {
        Self { call, reader, release, stored: OnceCell::new() }
    }

    /// The chart's label.
    pub(super) fn label(&self) -> &str {
        self.call.label
    }

    fn ask<T: DeserializeOwned>(&self, type_name: &str, query: &Query) -> Result<T, String> {
        self.send(type_name, &json!(query).to_string().into())
    }

    /// The real text of a field, or the reason why this caller does not get it.
    pub(super) fn reveal(&self, source: &Source) -> Result<String, String> {
        let (type_name, id) = source.object.type_and_id();
        let live: Json = self.send(VALUES, &json!({"type": type_name, "id": id}))?;
        let value = live.pointer(&source.pointer).and_then(Json::as_str);
        let value = value.filter(|value| source.value_of(value).is_some());
        value.map(str::to_owned).ok_or_else(|| "it has just changed".to_owned())
    }

    fn send<T: DeserializeOwned>(&self, type_name: &str, message: &Json) -> Result<T, String> {
        match self.reader.look_up(self.call, type_name, json!({ MESSAGE: message })) {
            TargetAnswer::Values(values) => {
                serde_json::from_str(values[MESSAGE].as_str().unwrap_or_default())
                    .map_err(|_| "the server's answer cannot be read".to_owned())
            }
            TargetAnswer::Failed(reason) => Err(reason),
            TargetAnswer::Unsupported => Err("the server has refused the lookup".to_owned()),
        }
    }

    pub(super) fn history(&self) -> Result<History, String> {
        let query = Query::History(self.release.clone());
        let history: History = self.ask(OUTLINE, &query)?;
        Ok(if history.is_withheld { self.ask(CONTENTS, &query).unwrap_or(history) } else { history })
    }

    /// Asks a cluster that has answered before, so that a guess would be wrong.
    pub(super) fn require<T: DeserializeOwned>(&self, query: &Query) -> Fallible<T> {
        self.ask(OUTLINE, query).map_err(|reason| {
            let asked = match query {
                Query::Objects(all) => all.iter().map(Address::shown).collect::<Vec<_>>().join(", "),
                _ => "its release".to_owned(),
            };
            let message = format!("The chart `{}` cannot read {asked}: {reason}", self.label());
            vec![error("", message)]
        })
    }

    /// Looks objects up.
    pub(super) fn look_up(
        &self,
        addresses: Vec<Address>,
        standing: Standing,
        depth: Depth,
    ) -> Fallible<Vec<Answer>> {
        let query = Query::Objects(addresses);
        let mut answers: Vec<Answer> = self.require(&query)?;
        if depth == Depth::Contents
            && answers.iter().flat_map(|answer| &answer.found).any(|found| found.has_more)
        {
            answers = self.ask(CONTENTS, &query).unwrap_or(answers);
        }
        for found in answers.iter_mut().flat_map(|answer| &mut answer.found) {
            self.complete(found, standing);
        }
        Ok(answers)
    }

    /// Gives an object of the release Helm's annotations, by which charts recognise their own, and the values that
    /// the state shows anyway. Only such an object counts as edited.
    fn complete(&self, found: &mut Found, standing: Standing) {
        let address = Address::from_object(&found.object);
        let stored = self.stored().iter().find(|resource| address_of(resource).is_same_object(&address));
        // The state shows nothing of a chart that has a new label or stack.
        let may_be_own = self.stored().is_empty() && standing == Standing::Installed && found.is_applied;
        if stored.is_some() || may_be_own {
            let annotations = &mut found.object["metadata"]["annotations"];
            annotations[RELEASE_NAME] = self.release.name.as_str().into();
            annotations[RELEASE_NAMESPACE] = self.release.namespace.as_str().into();
        }
        let Some(stored) = stored.filter(|_| standing != Standing::OfHelm) else {
            found.edited.clear();
            return;
        };
        for source in found.sources.clone() {
            show(found, &source, &stored.properties);
        }
    }

    /// Shows a value of another resource of the stack, if the state has it in the clear. Returns whether it does.
    pub(super) fn show_from_stack(&self, found: &mut Found, source: &Source) -> bool {
        let Address { api_version, kind, .. } = &source.object;
        let built_in = kinds::by_manifest(api_version, kind);
        let type_name = built_in.map_or(kinds::CUSTOM_RESOURCE, |kind| kind.type_name.as_str());
        for properties in self.reader.stored(self.call, type_name, "").unwrap_or_default() {
            let resource = StoredResource { type_name: type_name.to_owned(), properties };
            if address_of(&resource).is_same_object(&source.object) {
                return show(found, source, &resource.properties);
            }
        }
        false
    }

    /// Whether a looked-up object belongs to the release.
    pub(super) fn is_own(&self, found: &Found) -> bool {
        let annotations = &found.object["metadata"]["annotations"];
        annotations[RELEASE_NAME] == self.release.name
            && annotations[RELEASE_NAMESPACE] == self.release.namespace
    }

    /// The chart's resources in the state; none if they cannot be listed.
    fn stored(&self) -> &[StoredResource] {
        self.stored.get_or_init(|| self.reader.own_resources(self.call).unwrap_or_default())
    }

    /// Whether the state says that the release has recorded a render context.
    pub(super) fn has_stored_render_context(&self) -> bool {
        let mut all = self.stored().iter().map(|resource| &resource.properties);
        all.any(|properties| phase::is_declared(properties) && !properties["spec"]["rendering"].is_null())
    }

    /// Whether the state has these resources and no others, as far as it shows. A namespace may be another source's.
    pub(super) fn has_stored(&self, resources: &[Expanded]) -> bool {
        let counts = |type_name: &str| kinds::by_type(type_name).is_none_or(|kind| kind.kind != "Namespace");
        let stored: Vec<&StoredResource> =
            self.stored().iter().filter(|old| counts(&old.type_name)).collect();
        let declared: Vec<&Expanded> =
            resources.iter().filter(|new| counts(new.schema.type_name.as_str())).collect();
        let is_stored = |new: &&Expanded| {
            let properties = Leaves::default().hide(new.properties.clone());
            stored.iter().any(|old| {
                old.type_name == new.schema.type_name.as_str()
                    && old.properties["metadata"]["name"] == properties["metadata"]["name"]
                    && (!new.ignore_changes.is_empty() || may_be_equal(&properties, &old.properties))
            })
        };
        stored.is_empty() || stored.len() == declared.len() && declared.iter().all(is_stored)
    }
}

/// Replaces a placeholder with the value that the stored properties have, if that is live and not secret.
fn show(found: &mut Found, source: &Source, stored: &Json) -> bool {
    let pointer = &source.pointer;
    let plain =
        stored.pointer(pointer).filter(|value| value.is_string() && found.unchanged.contains(pointer));
    let Some((plain, value)) = plain.zip(found.object.pointer_mut(pointer)) else { return false };
    value.clone_from(plain);
    found.sources.retain(|other| other.pointer != *pointer);
    found.unchanged.retain(|other| other != pointer);
    true
}

fn address_of(resource: &StoredResource) -> Address {
    let mut address = Address::from_object(&resource.properties);
    if let Some(kind) = kinds::by_type(&resource.type_name) {
        kind.kind.clone_into(&mut address.kind);
    }
    address
}

/// Whether a declared value and a stored one differ at most in their secrets and references.
fn may_be_equal(declared: &Json, stored: &Json) -> bool {
    match (declared, stored) {
        _ if declared == stored || declared.as_str().is_some_and(is_marker) || *stored == mask() => true,
        (Json::Array(_), Json::Array(_) | Json::Null) => {
            items(declared).len() == items(stored).len()
                && items(declared).iter().zip(items(stored)).all(|(new, old)| may_be_equal(new, old))
        }
        (Json::Object(members), Json::Object(_) | Json::Null) => {
            let mut keys =
                members.keys().chain(stored.as_object().into_iter().flat_map(serde_json::Map::keys));
            keys.all(|key| may_be_equal(&declared[key], &stored[key]))
        }
        _ => false,
    }
}
