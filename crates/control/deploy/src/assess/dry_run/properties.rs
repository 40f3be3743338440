//! Resolves the properties that a step sends in a dry run.

use super::Script;
use crate::shared::omitted::{ignores_all_of, ignores_part_of};
use formwork_core_model::{
    Action, BoundRef, InputLeaf, InputPart, Inputs, Json, Ownership, Path, Planned, RefPath, Secret, Segment,
    Step, as_text,
};
use formwork_planner::select_part;
use formwork_platform::DryRunWrite;
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::convert::Infallible;
use std::sync::Arc;

impl Script {
    /// The request of a step, and the properties that it leaves out because their values are not known.
    pub(super) fn properties_of(&self, step: &Step) -> (DryRunWrite, BTreeSet<Arc<str>>) {
        let mut unknown: BTreeSet<Arc<str>> = BTreeSet::new();
        let mut secret_paths = Vec::new();
        let mut kept_paths = Vec::new();
        let inputs = step.whole_inputs().map_or_else(Inputs::empty_object, Cow::into_owned);
        let Ok(resolved) = inputs.try_map::<InputLeaf, Infallible>(&mut |path, leaf| {
            if matches!(leaf, InputLeaf::Kept(_)) {
                kept_paths.push(path.clone());
                return Ok(None);
            }
            let planned = step.after.as_ref().and_then(|after| after.at(path)).and_then(Planned::into_plain);
            let value = self.value_of(leaf, planned);
            if let (None, Some(Segment::Key(name))) = (&value, path.segments().first()) {
                unknown.insert(Arc::clone(name));
            }
            if leaf.slots().next().is_some() {
                secret_paths.push(path.clone());
            }
            Ok(value.map(Inputs::Plain))
        });
        let mut members = match resolved.and_then(Inputs::into_plain) {
            Some(Json::Object(members)) => members,
            _ => serde_json::Map::new(),
        };
        let mut removed = Vec::new();
        let mut left_out = unknown.clone();
        if step.action == Action::Update {
            removed = self.removed(step, &inputs);
            // The run sends the live values at ignored paths, which is the same as omitting a whole property.
            let lifecycle = step.metadata.lifecycle();
            let names = members.keys().chain(&removed).map(|name| Arc::<str>::from(name.as_str()));
            left_out.extend(names.filter(|name| ignores_part_of(lifecycle, name)));
            unknown = left_out.iter().filter(|name| !ignores_all_of(lifecycle, name)).cloned().collect();
        }
        members.retain(|name, _| !left_out.contains(name.as_str()));
        removed.retain(|name| !left_out.contains(name.as_str()));
        let is_sent = |path: &Path| !matches!(path.segments().first(), Some(Segment::Key(name)) if left_out.contains(name));
        secret_paths.retain(is_sent);
        kept_paths.retain(is_sent);
        let properties = Secret::new(Json::Object(members));
        (DryRunWrite { properties, secret_paths, kept_paths, removed }, unknown)
    }

    /// The properties that an update clears: those that were sent before, are not declared now, and have neither a
    /// provider default nor the create-only hint. Only a declaration with full ownership, as in Pkl, clears any.
    fn removed(&self, step: &Step, inputs: &Inputs) -> Vec<String> {
        let (Some(object), Some(pinned)) =
            (self.objects.get(&step.row), self.plan.types.get(&step.type_name))
        else {
            return Vec::new();
        };
        if self.plan.ownership(step) != Ownership::Full {
            return Vec::new();
        }
        let mut removed = Vec::new();
        for name in &object.sent {
            let Some(property) = pinned.schema.property(name) else { continue };
            let stays = property.hint.has_provider_default || property.hint.create_only;
            if !stays && inputs.at(&Path::of([name])).is_none() {
                removed.push(name.to_string());
            }
        }
        removed
    }

    /// The value of a leaf. `planned` is the one that the plan knows.
    fn value_of(&self, leaf: &InputLeaf, planned: Option<Json>) -> Option<Json> {
        match leaf {
            InputLeaf::Ref(_) | InputLeaf::Template(_)
                if leaf.references().any(|bound| self.is_gone(bound)) =>
            {
                None
            }
            InputLeaf::Ref(bound) => self.referred(bound).or(planned),
            InputLeaf::Secret { slot, .. } => self.secrets.get(slot).map(|secret| secret.expose().clone()),
            InputLeaf::Template(parts) => {
                let text: Option<String> = parts.iter().map(|part| self.text_of(part)).collect();
                text.map(Json::from).or(planned)
            }
            InputLeaf::Formula(..) | InputLeaf::Kept(_) => planned,
        }
    }

    /// The text of one part of an interpolated string; `None` if it is not known.
    fn text_of(&self, part: &InputPart) -> Option<String> {
        match part {
            InputPart::Text(text) => Some(text.to_string()),
            InputPart::Ref(bound) => self.referred(bound).map(|value| as_text(&value)),
            InputPart::Secret { slot, .. } => self.secrets.get(slot).map(|secret| as_text(secret.expose())),
        }
    }

    /// Whether a reference is to a platform object that does not exist at this point of the dry run.
    fn is_gone(&self, bound: &BoundRef) -> bool {
        self.objects.get(&bound.row).is_some_and(|object| object.id.is_none())
    }

    /// The value of a reference to an object of the platform.
    fn referred(&self, bound: &BoundRef) -> Option<Json> {
        let object = self.objects.get(&bound.row)?;
        let value = match &bound.reference.path {
            RefPath::NativeId => Json::from(object.id.as_deref()?),
            _ if object.is_inexact => return None,
            RefPath::Property(path) => path.get(object.properties.as_ref()?)?.clone(),
            RefPath::Output(name) => object.properties.as_ref()?.get(&**name)?.clone(),
        };
        select_part(value, bound.reference.json.as_ref())
    }
}
