//! The drift outside a declaration that a provider's plan would undo.
//!
//! A provider that plans resets many attributes that the declaration leaves out, and leaves others to itself or to other
//! resources. Its schema does not say which.

use super::declared::{is_empty, observed_as_declared, without_ignored};
use super::drift::drift;
use super::kept::keeps_changes;
use super::rule::is_private;
use super::undeclared::UndeclaredChange;
use formwork_core_model::group::inner_path;
use formwork_core_model::{
    Amend, Amendment, DriftedProperty, Json, Object, PatchOp, Path, Planned, Schema, Segment, Stored, Tree,
    TypeCapabilities, mask, same,
};
use std::sync::Arc;

/// The properties with changes that [`drift`] does not report and that a patch reverts, each with the edits that would keep
/// them. A change that the declaration itself asks for is not among them.
pub fn reverted_properties(
    schema: &Schema,
    capabilities: &TypeCapabilities,
    object: &Object,
    observed: &Stored,
    patch: &[PatchOp],
    declared: &Planned,
) -> Vec<DriftedProperty> {
    let Some([before, live]) = states(object, observed) else { return Vec::new() };
    let as_declared = observed_as_declared(object, observed);
    let reported = drift(schema, capabilities, object, &as_declared, Some(&object.sent));
    let sent = object.sent.comparable();
    let shown = declared.masked();
    // The user did not ask for a change if the declared value at its path is still the one that was sent.
    let is_unasked = |change: &&PatchOp| {
        let now = declared.at(&change.path).map_or(Some(Json::Null), |value| value.comparable());
        change.after.as_ref().is_none_or(Planned::is_known)
            && now.is_some_and(|now| same(&now, change.path.get(&sent).unwrap_or(&Json::Null)))
    };
    let mut reverted = Vec::new();
    for (name, property) in &schema.properties {
        let path = Path::root().key(Arc::clone(name));
        let is_reported = reported.iter().any(|change| change.path == path);
        if is_private(&property.hint) || is_reported || !differs(&before, &live, &path) {
            continue;
        }
        let is_changed =
            |change: &&PatchOp| path.contains(&change.path) && differs(&before, &live, &change.path);
        let changes = patch.iter().filter(is_changed).filter(is_unasked);
        let mut amendments: Vec<_> = changes.map(|change| amendment(&shown, &live, &change.path)).collect();
        amendments.dedup();
        if !amendments.is_empty() {
            reverted.push(DriftedProperty { name: Arc::clone(name), conflict: false, amendments });
        }
    }
    reverted
}

/// The edit that declares the live value at a path, together with the blocks around it that are not declared yet.
fn amendment(declared: &Json, live: &Json, path: &Path) -> Amendment {
    let segments = path.segments();
    let mut prefixes = (1..=segments.len()).map(|length| segments[..length].iter().cloned().collect());
    let missing: Option<Path> = prefixes.find(|prefix: &Path| prefix.get(declared).is_none());
    let at = missing.clone().unwrap_or_else(|| path.clone());
    let op = match at.get(live).map(|live| without(live, is_blank)) {
        Some(live) if missing.is_some() => Amend::Add(live),
        Some(live) => Amend::Replace(live),
        None => Amend::Remove,
    };
    Amendment { path: at, op }
}

impl UndeclaredChange {
    /// The value that some properties have for it. An added item may be anywhere in their list, and is known by its name.
    pub fn value_in<L: Clone>(&self, properties: &Tree<L>) -> Option<Tree<L>> {
        let Some((Segment::Index(_), list)) = self.path.segments().split_last() else {
            return properties.at(&self.path);
        };
        let list = properties.at(&list.iter().cloned().collect())?;
        let is_counterpart = |item: &Tree<L>| match self.is.get("name") {
            Some(name) => item.at(&Path::of(["name"])).is_some_and(|own| own.as_plain() == Some(name)),
            None => item.as_plain() == Some(&self.is),
        };
        (0..).map_while(|index| list.child(&Segment::Index(index))).find(is_counterpart)
    }

    /// The live value as a source would declare it.
    pub fn declarable(&self) -> Json {
        without(&self.is, is_blank)
    }

    /// The earlier value as a source would declare it.
    pub fn declarable_baseline(&self) -> Json {
        without(&self.was, is_blank)
    }

    /// Whether a value that is declared at its path has the change.
    pub fn is_kept_by(&self, declared: &Planned) -> bool {
        keeps_changes(&self.declarable_baseline(), &self.declarable(), &without(&declared.masked(), is_blank))
    }
}

/// The objects of a group whose `changes` a patch reverts. No edit of a group's inputs is known to keep them.
pub fn reverted_objects(changes: &[UndeclaredChange], patch: &[PatchOp]) -> Vec<DriftedProperty> {
    let is_reverted = |change: &&UndeclaredChange| {
        let is_gone = inner_path(&change.path).is_some_and(|(_, within)| within.is_empty());
        let mut known = patch.iter().filter(|planned| planned.after.as_ref().is_none_or(Planned::is_known));
        known.any(|planned| {
            let within = planned.path.segments().strip_prefix(change.path.segments());
            within.is_some_and(|within| {
                is_gone
                    || change.is == mask()
                    || differs(&change.was, &change.is, &within.iter().cloned().collect())
            })
        })
    };
    let addresses = changes.iter().filter(is_reverted).filter_map(|change| inner_path(&change.path));
    let distinct: std::collections::BTreeSet<&str> = addresses.map(|(address, _)| address).collect();
    let object =
        |address: &str| DriftedProperty { name: address.into(), conflict: false, amendments: Vec::new() };
    distinct.into_iter().map(object).collect()
}

/// The paths of all attributes that have changed since an object's last write, whether or not they are drift.
pub fn changed_attributes(object: &Object, observed: &Stored) -> Vec<Path> {
    let mut paths = Vec::new();
    if let Some([before, live]) = states(object, observed) {
        add_changed_attributes(&before, &live, Path::root(), &mut paths);
    }
    paths
}

fn add_changed_attributes(before: &Json, live: &Json, path: Path, paths: &mut Vec<Path>) {
    if let (Some(Json::Object(was)), Some(Json::Object(is))) = (path.get(before), path.get(live)) {
        let names = was.keys().chain(is.keys().filter(|name| !was.contains_key(*name)));
        // The other keys are marks for Formwork.
        for name in names.filter(|name| !name.starts_with('$')) {
            add_changed_attributes(before, live, path.key(name.as_str()), paths);
        }
    } else if differs(before, live, &path) {
        paths.push(path);
    }
}

/// The provider's response to the last write and the live state, without the ignored paths; `None` if nothing changed.
fn states(object: &Object, observed: &Stored) -> Option<[Json; 2]> {
    if *observed == object.echo {
        return None;
    }
    let sent = object.sent.comparable();
    Some([&object.echo, observed].map(|state| without_ignored(state.masked(), &sent)))
}

/// Whether two states differ at a path. As for declared values, null equals empty.
fn differs(before: &Json, live: &Json, path: &Path) -> bool {
    let [was, is] = [before, live].map(|state| without(path.get(state).unwrap_or(&Json::Null), is_empty));
    !(same(&was, &is) || is_empty(&was) && is_empty(&is))
}

/// Whether a value is null, or an empty string, array or object. `false` and `0` are not blank, because
/// they can override a default.
fn is_blank(value: &Json) -> bool {
    is_empty(value) && !value.is_boolean() && !value.is_number()
}

/// A value without the members that `is_dropped` selects, at any depth.
fn without(value: &Json, is_dropped: fn(&Json) -> bool) -> Json {
    match value {
        Json::Object(members) => {
            let members = members.iter().map(|(name, member)| (name.clone(), without(member, is_dropped)));
            Json::Object(members.filter(|(_, member)| !is_dropped(member)).collect())
        }
        Json::Array(items) => items.iter().map(|item| without(item, is_dropped)).collect(),
        _ => value.clone(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::{Certainty, DeletionPolicy, Kind, PlannedLeaf, PropertySchema, TargetRev};
    use serde_json::json;

    /// The edits for a patch that sets `path` to `after`, where `None` stands for a computed value.
    fn edits([sent, declared, echo, live]: [Json; 4], path: Path, after: Option<Json>) -> Json {
        let properties =
            ["days", "log", "lifecycle"].map(|name| (name.into(), PropertySchema::new(Kind::Any, "")));
        let schema = Schema { type_name: "T".into(), doc: "".into(), properties: properties.into() };
        let object = Object {
            native_id: "id".into(),
            type_name: "T".into(),
            target: TargetRev::default(),
            deletion_policy: DeletionPolicy::Delete,
            sent: sent.into(),
            echo: echo.into(),
            observed: None,
            drifted_since: None,
            kept_marks: std::collections::BTreeMap::new(),
            unset: Vec::new(),
            dropped: Vec::new(),
            certainty: Certainty::Certain,
        };
        let computed = Planned::Leaf(PlannedLeaf::Unknown { from: Vec::new(), secret: false });
        let after = Some(after.map_or(computed, Planned::Plain));
        let patch = [PatchOp { path, before: None, after, drift: false, immutable: false, place: None }];
        let capabilities = TypeCapabilities::of_plugin();
        let reverted =
            reverted_properties(&schema, &capabilities, &object, &live.into(), &patch, &declared.into());
        let shown = |amendment: Amendment| (amendment.path.to_string(), json!(amendment.op));
        reverted.into_iter().flat_map(|property| property.amendments).map(shown).collect()
    }

    #[test]
    fn only_a_change_that_the_provider_undoes_unasked_is_drift() {
        let days = |sent, declared, echo, after| {
            edits([sent, declared, echo, json!({ "days": 1 })], Path::of(["days"]), after)
        };
        let none = || json!({});
        let zero = || Some(json!(0));
        assert_eq!(days(none(), none(), none(), zero()), json!({ "days": { "op": "add", "value": 1 } }));
        assert_eq!(days(none(), none(), none(), None), none(), "the provider computes it");
        assert_eq!(days(none(), none(), json!({ "days": 1 }), zero()), none(), "it was not changed");
        assert_eq!(days(none(), json!({ "days": 0 }), none(), zero()), none(), "the source asks for it");
        assert_eq!(days(json!({ "lifecycle": ["days"] }), none(), none(), zero()), none(), "it was ignored");
    }

    #[test]
    fn a_default_inside_a_declared_block_can_drift() {
        let declared = || json!({ "log": { "to": "a" } });
        let state = |level| json!({ "log": { "to": "a", "level": level } });
        let states = [declared(), declared(), state("info"), state("debug")];
        assert_eq!(
            edits(states, Path::of(["log", "level"]), Some(json!("info"))),
            json!({ "log.level": { "op": "add", "value": "debug" } })
        );
    }
}
