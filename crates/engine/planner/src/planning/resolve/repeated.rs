//! Resolves a reference to a declared value that the creation of a new object repeats.
//!
//! A provider returns the values that it was given, unless it normalises them. So a resource that only
//! copies such a value, even a name, need not follow its source, and must not be replaced with it.

use super::{Resolver, descend};
use crate::change::View;
use crate::planning::consult::ReferenceValues;
use formwork_core_model::json::any_part;
use formwork_core_model::{Action, Json, Ref, RefPath, ResourceKind, digest_of, digests_in};
use formwork_rules::is_in_id;

impl Resolver<'_, '_> {
    /// The referenced value of a resource's new object, if it is declared and the provider has returned it before.
    pub(super) fn repeated_value(&self, node: u32, reference: &Ref) -> Option<Json> {
        if reference.path == RefPath::NativeId {
            let (object, _) = self.index.object_of(node)?;
            let is_known = self.planned_outcomes[node as usize]?.keeps_id && !self.must_follow(node);
            return is_known.then(|| object.native_id.as_str().into());
        }
        let value = self.declared_value(node, reference)?;
        let plans = self.index.node(node).abilities.plans;
        (self.was_returned(node, reference, &value) || plans && self.was_copied(&value)).then_some(value)
    }

    /// Whether the referenced resource's old object has a value.
    fn was_returned(&self, node: u32, reference: &Ref, value: &Json) -> bool {
        let old = self.index.object_of(node).zip(reference.path.property());
        let old = old.and_then(|((_, answered), path)| descend(View::of(answered), path.segments()));
        matches!(old, Some(View::Json(old)) if old == value)
    }

    /// Whether the referring object has a value. This needs no old object, so it also holds for a new label or type.
    fn was_copied(&self, value: &Json) -> bool {
        let Some(previous) = self.previous else { return false };
        let digest = digest_of(self.index.request.key, value);
        digests_in(previous).any(|stored| stored == digest) || occurs_in(value, &previous.comparable())
    }

    /// The referenced value as its resource's step sends it.
    fn declared_value(&self, node: u32, reference: &Ref) -> Option<Json> {
        let step = self.last_step(node)?;
        let path = reference.path.property()?;
        let value = step.after.as_ref()?.at(&path)?.into_plain()?;
        let is_known = if step.may_replace() {
            !(self.index.may_be_name(node, &path, &value) && self.must_follow(node))
        } else {
            step.action == Action::Create && self.index.node(node).abilities.plans
        };
        is_known.then_some(value)
    }

    /// Whether a group takes the name of an object that another group replaces, and so [must follow](Self::must_follow) it.
    pub(super) fn links_groups_by_name(&self, node: u32, reference: &Ref) -> bool {
        let step = self.last_step(node);
        self.values != ReferenceValues::Present
            && step.is_some_and(|step| self.index.names_replaced_in_group(node, step, reference, true))
            && self.index.request.catalog.kind_of(&self.resource.type_name) == ResourceKind::Group
    }

    /// Whether the referring resource must follow a replaced object even under the same name, which therefore counts as
    /// unknown. A target that names an object may lead into it. A group thereby shows the objects that may be lost, and its run gets
    /// the real name.
    fn must_follow(&self, node: u32) -> bool {
        let kind = self.index.request.catalog.kind_of(&self.resource.type_name);
        matches!(kind, ResourceKind::Target | ResourceKind::Group)
            || self.index.lies_inside(self.stack, self.resource, node)
    }
}

/// Whether a value is a part of a document, or of one of its strings.
fn occurs_in(value: &Json, document: &Json) -> bool {
    any_part(document, &|part| {
        value == part || value.as_str().zip(part.as_str()).is_some_and(|(value, text)| is_in_id(value, text))
    })
}
