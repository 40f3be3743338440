//! The outputs that a group's plan knows before its step has run: those of a new group, secret ones, and those that it knows
//! in part.

use super::{Resolver, subtree};
use crate::opinion::is_within;
use crate::planning::consult::ReferenceValues;
use crate::planning::draft::NativeIdEffect;
use crate::planning::request_index::Referent;
use formwork_core_model::group::{OUTPUTS, is_group, secret_marks_property};
use formwork_core_model::{
    Digest, INPUT_DEPTH, Json, Path, Planned, PlannedLeaf, Ref, Secret, Segment, Visibility, depth,
};
use indexmap::IndexMap;
use serde_json::json;
use std::sync::Arc;

/// The value of a reference to a secret output after its group's update.
pub(super) struct PlannedSecret {
    pub(super) value: Secret<Json>,
    /// The digest by which the engine, and the next plan, will compare it.
    pub(super) fingerprint: Digest,
}

impl Resolver<'_, '_> {
    /// The new value of a secret output, for a resource whose provider plans. That provider may have the value already, as
    /// after a password has moved into the group, and would take an unknown one as a reason to replace its object.
    pub(super) fn planned_secret(&self, node: u32, reference: &Ref) -> Option<PlannedSecret> {
        let outputs = self.foreseen.get(&node)?.secret_outputs.as_ref()?;
        let path = reference.path.property()?;
        let [Segment::Key(first), Segment::Key(name), within @ ..] = path.segments() else { return None };
        let applies = **first == *OUTPUTS
            && self.values != ReferenceValues::Present
            && reference.visibility == Visibility::Opaque
            && self.index.abilities(&self.resource.type_name).plans
            && self.outcome(node)?.identity == NativeIdEffect::Stays;
        if !applies {
            return None;
        }
        let output = outputs.0.expose().get(&**name)?;
        let within: Path = within.iter().cloned().collect();
        let value = within.get(&output["value"]).filter(|value| !value.is_null())?;

        // Compute the digest from a copy of the row, with the fingerprint that the group will report after its update.
        let mut row = self.index.row_of(Referent::Node(node))?.clone();
        let object = row.current.as_mut()?;
        object.echo = json!({ secret_marks_property(&object.type_name): { &**name: output["mark"] } }).into();
        let fingerprint = row.secret_fingerprint(self.index.request.key, &path)?;
        Some(PlannedSecret { value: Secret::new(value.clone()), fingerprint })
    }

    /// Whether a path names an output of a new group, and this declaration may use its planned value.
    ///
    /// A target may not: its provider would be asked about a place that the group has yet to create.
    pub(super) fn is_new_output(&self, node: u32, path: &Path) -> bool {
        self.index.node(node).is_group()
            && self.index.object_of(node).is_none()
            && Path::of([OUTPUTS]).contains(path)
            && !self.resource.is_target()
    }

    /// The value of a reference from one group to an output of another, if only parts of it are unknown. A module can count
    /// the elements of such a list. `depth_of_use` is the depth of the reference in its declaration.
    pub(super) fn partly_known(&self, reference: &Ref, depth_of_use: usize) -> Option<Planned> {
        let Referent::Node(node) = self.index.find(self.stack, &reference.to) else { return None };
        let opinion = self.foreseen.get(&node)?;
        let path = reference.path.property()?;
        let own_type = &self.resource.type_name;
        let applies = self.values == ReferenceValues::Planned
            && reference.json.is_none()
            && is_group(own_type, self.index.abilities(own_type))
            && self.index.node(node).is_group()
            && Path::of([OUTPUTS]).contains(&path);
        if !applies {
            return None;
        }
        // The changes of an update leave out the parts that stay.
        let mut value = None;
        if let Some((_, answered)) = self.index.object_of(node) {
            if self.outcome(node)?.identity != NativeIdEffect::Stays {
                return None;
            }
            if let Some(stored) = subtree(answered, path.segments()) {
                let plain = stored.into_plain().filter(|plain| depth_of_use + depth(plain) <= INPUT_DEPTH)?;
                value = Some(Planned::Plain(plain));
            }
        }
        // Apply the planned changes to the stored value.
        let mut has_unknown = false;
        for change in opinion.changes.iter().filter(|change| is_within(&change.path, &path)) {
            let within = &change.path.segments()[path.segments().len()..];
            let after = change.after.clone().unwrap_or_default();
            if change.secret || depth_of_use + within.len() + depth(&after) > INPUT_DEPTH {
                return None;
            }
            has_unknown |= change.unknown;
            let part = if change.unknown {
                Planned::Leaf(PlannedLeaf::Unknown { from: vec![reference.clone()], secret: false })
            } else {
                Planned::Plain(after)
            };
            value = Some(with_part(value, within, part));
        }
        if has_unknown { value } else { None }
    }
}

/// A value with a part set. The elements of a list must come in their order.
fn with_part(value: Option<Planned>, path: &[Segment], part: Planned) -> Planned {
    let Some((first, rest)) = path.split_first() else { return part };
    let child = with_part(value.as_ref().and_then(|value| value.child(first)), rest, part);
    match first {
        Segment::Key(name) => {
            let members = value.and_then(|value| value.members()).unwrap_or_default();
            let mut members: IndexMap<_, _> = members.into_iter().collect();
            members.insert(Arc::clone(name), child);
            Planned::object(members)
        }
        Segment::Index(index) => {
            let mut items = value.and_then(|value| value.items()).unwrap_or_default();
            match items.get_mut(*index) {
                Some(item) => *item = child,
                None => items.push(child),
            }
            Planned::array(items)
        }
    }
}
