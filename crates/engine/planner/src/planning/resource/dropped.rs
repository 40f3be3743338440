//! The properties that a source has stopped declaring, and that no update removes by itself.
//!
//! In a reconciled forma, one whose default is in its schema returns to that. Any other keeps its value, which is drift from
//! then on.

use super::ResourcePlanner;
use crate::PatchMark;
use crate::change::{ChangeDecision, DeclaredProperties, ExistingObject, View, is_private};
use crate::planning::case::DeclaredResource;
use formwork_core_model::{
    FieldHint, Json, NestedHints, Ownership, Path, PlannedLeaf, RecordedValues, Row, Stored, StoredLeaf,
    Subject,
};
use std::sync::Arc;

/// The default permissions of secret content.
const PRIVATE_MODE: &str = "0600";

/// The defaults that an update sends once, by the names of their properties.
pub(super) type Defaults = Vec<(Arc<str>, Json)>;

impl ResourcePlanner<'_, '_, '_> {
    /// The known defaults of the properties that a forma has dropped.
    pub(super) fn restored_defaults(
        &self,
        case: &DeclaredResource<'_, '_>,
        row: &Row,
        existing: &ExistingObject<'_>,
        declared: &DeclaredProperties<'_>,
    ) -> Defaults {
        let sent = &existing.object.sent;
        let mut defaults = Defaults::new();
        for (name, _) in View::of(sent).members() {
            let default = case.schema.property(name).and_then(|property| property.default.clone());
            if member(declared, name).is_none() {
                defaults.extend(default.map(|default| (Arc::from(name), default)));
            }
        }
        if defaults.is_empty() {
            return defaults;
        }
        // A patch counts live values as sent although no source has declared them.
        let is_patched = PatchMark::from_metadata(row.declared_metadata()).is_some();
        let is_reconciled = self.index.stack(case.node.stack).ownership == Ownership::Full;
        if is_patched || !is_reconciled || !may_drop(case) {
            return Defaults::new();
        }
        let ignored = case.node.ignored.as_ref().map_or_default(|ignored| ignored.paths_in(sent));
        defaults.retain(|(name, _)| !ignored.contains(&Path::of([name])));

        let is_secret = |leaf: &PlannedLeaf| !matches!(leaf, PlannedLeaf::Unknown { secret: false, .. });
        let has_secret = View::of(sent).has_secret() || declared.to_planned().leaves().any(is_secret);
        let contents = self.index.request.hints.contents(&case.resource().type_name);
        for (name, default) in &mut defaults {
            if has_secret && contents.iter().any(|content| content.mode.as_deref() == Some(&**name)) {
                *default = PRIVATE_MODE.into();
            }
        }
        defaults
    }
}

/// The values that a step records in place of its own, if any. The restored `defaults` do not count as declared, and the values
/// that stay leave the baseline of drift.
pub(super) fn record(
    case: &DeclaredResource<'_, '_>,
    existing: &ExistingObject<'_>,
    properties: &DeclaredProperties<'_>,
    defaults: &Defaults,
    decision: &ChangeDecision,
) -> Option<Box<RecordedValues>> {
    if !may_drop(case) || existing.ownership == Ownership::Additive {
        return None;
    }
    let mut recorded = case.resource().handling.recorded.clone().unwrap_or_default();
    recorded.sent.extend(defaults.iter().map(|(name, _)| (Path::of([name]), None)));
    let patch = match decision {
        ChangeDecision::Replace { .. } => return (!defaults.is_empty()).then_some(recorded),
        ChangeDecision::NoOp | ChangeDecision::Record => &[][..],
        ChangeDecision::Update { patch } | ChangeDecision::Undetermined { patch, .. } => patch,
    };
    let plans = case.node.abilities.plans;
    let keeps_all =
        existing.ownership != Ownership::Full && !plans && !has_outputs(case, &existing.object.sent);
    for (name, sent) in View::of(&existing.object.sent).members() {
        let Some(property) = case.schema.property(name) else { continue };
        let within = property.within.as_deref();
        for path in staying_in(name, &property.hint, within, sent, member(properties, name), keeps_all) {
            if patch.iter().all(|change| !change.path.contains(&path) && !path.contains(&change.path)) {
                let default = property.default.clone().unwrap_or_default();
                recorded.baseline.push((path, Stored::Plain(default)));
            }
        }
    }
    (*recorded != RecordedValues::default()).then_some(recorded)
}

/// Whether a declaration is the next version of the one that was sent. An import has no earlier one, and a declaration that
/// is rebuilt from a row, as in a rollback, brings its own earlier values.
fn may_drop(case: &DeclaredResource<'_, '_>) -> bool {
    // After a failed import, the sent properties of a provider's object are still those of the read.
    let is_half_imported =
        case.node.abilities.plans && case.object().is_some_and(|object| object.sent == object.echo);
    case.capabilities.read
        && !case.adopts
        && !is_half_imported
        && Subject::at(&case.resource().path).is_none()
}

/// Whether the sent properties include outputs, and so are those that an import has read.
fn has_outputs(case: &DeclaredResource<'_, '_>, sent: &Stored) -> bool {
    View::of(sent).members().any(|(name, _)| case.schema.property(name).is_none())
}

fn member<'p>(properties: &'p DeclaredProperties<'_>, name: &str) -> Option<View<'p, PlannedLeaf>> {
    properties.0.iter().find(|(own, _)| **own == *name).map(|(_, member)| member.view())
}

/// The paths in the member `name` that were sent, are not declared, and keep their values. They begin with that name.
fn staying_in(
    name: &str,
    hint: &FieldHint,
    within: Option<&NestedHints>,
    sent: View<'_, StoredLeaf>,
    declared: Option<View<'_, PlannedLeaf>>,
    keeps_all: bool,
) -> Vec<Path> {
    if hint.create_only || is_private(hint) || sent.is_hidden() || matches!(sent, View::Json(Json::Null)) {
        return Vec::new();
    }
    match (declared, within) {
        (None, _) if hint.has_provider_default || keeps_all => vec![Path::of([name])],
        (Some(declared), Some(within)) if declared.member_count().is_some() && !within.named.is_empty() => {
            let mut staying = Vec::new();
            for (inner, sent) in sent.members() {
                let key = within.key(inner);
                let declared = declared.member(inner);
                staying.extend(staying_in(inner, &key.hint, Some(&key.within), sent, declared, false));
            }
            staying.iter().map(|path| Path::of([name]).join(path)).collect()
        }
        _ => Vec::new(),
    }
}
