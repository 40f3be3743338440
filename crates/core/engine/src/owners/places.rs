//! Decides whether two objects are in the same place by comparing their targets.

use super::evidence::Likeness;
use super::names::{NameExtent, NamedObject, described};
use super::{ObjectToDelete, OwnerSearch, RowObject};
use crate::calls::rate::Share;
use crate::targets::target_row;
use crate::{Endpoint, ScopeRecord};
use formwork_core_model::{
    Json, Label, Object, Observation, Path, PinnedType, ProjectId, Row, RowId, StackId, TargetAddress,
    TargetName, is_digest, same, target_stack, usual_spelling,
};
use formwork_plugin::{EXISTED, Scope};
use formwork_rules::{is_place_key, without_id_suffix};
use formwork_store_core::StoreError;
use std::collections::BTreeMap;

/// The relation of two places.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PlaceRelation {
    Same,
    /// They share some objects, as the regions of an account do.
    Overlapping,
    Apart,
    Unknown,
}

/// An object that is created or deleted, which is compared with one of the same name.
pub(super) struct ComparedObject<'a> {
    pub(super) stack: &'a StackId,
    pub(super) subject: NamedObject,
    /// Its target, if the store does not have that in this form yet.
    pub(super) endpoint: Option<&'a Endpoint>,
    /// Whether the search may connect to that endpoint.
    pub(super) may_connect: bool,
}

/// The targets and scopes that a search has looked up.
#[derive(Default)]
pub(super) struct KnownTargets {
    rows: BTreeMap<(StackId, TargetName), RowId>,
    /// By the target's row and its revision.
    scopes: BTreeMap<(RowId, u64), Scope>,
    /// Those of the targets that are only declared, by label.
    declared_scopes: BTreeMap<Label, Scope>,
}

impl OwnerSearch {
    /// The relation of the place of an object being deleted to that of an object of `project`. `is_open` says whether the
    /// search may connect to that one's target.
    pub(super) async fn relation(
        &self,
        deleted: &ObjectToDelete<'_>,
        other: RowObject<'_>,
        is_open: bool,
        project: &ProjectId,
    ) -> Result<PlaceRelation, StoreError> {
        let own = deleted.held;
        let plans = deleted.pinned.abilities.plans;
        let is_foreign = *project != self.plan.project;
        let name = &own.object.target.name;
        let shares_name = *name == other.object.target.name;
        if !is_foreign && shares_name && (own.row.stack == other.row.stack || name.as_str().is_empty()) {
            return Ok(PlaceRelation::Same);
        }
        let first = self.target_of(own, &self.plan.project).await?;
        let second = self.target_of(other, project).await?;
        let (Some(first), Some(second)) = (first, second) else { return Ok(PlaceRelation::Unknown) };
        // The variables of a provider may lead one target to another place for each stack.
        if first.id == second.id && !plans {
            return Ok(PlaceRelation::Same);
        }
        // Scopes decide if both are known. Otherwise the targets' configurations are compared.
        let here = self.scope_of(&first, true).await?;
        let there = self.scope_of(&second, is_open || first.id == second.id).await?;
        if !here.is_empty() && !there.is_empty() {
            return Ok(if here == there {
                PlaceRelation::Same
            } else if here.is_apart_from(&there) {
                PlaceRelation::Apart
            } else {
                PlaceRelation::Overlapping
            });
        }
        let configs = [config(&first), config(&second)];
        let there = address_of(&configs[1], other.object);
        let written_at = address_of(&configs[0], own.object);
        let mut here = written_at.clone();
        // The delete goes where the variables lead now, and an object from an older release has no record of them.
        if plans
            && deleted.pinned.capabilities.read
            && let Ok(Some(live)) = self.live(deleted).await?
        {
            here = TargetAddress::of_config(&configs[0]).or(TargetAddress::reported_in(&live));
        }
        let is_apart = here.is_apart_from(&there) || addresses_differ(&configs[0], &configs[1], plans);
        match self.declared_relation(&first, &second) {
            Some(PlaceRelation::Apart) if is_open && self.may_overrule(other).await? => {
                return Ok(PlaceRelation::Apart);
            }
            Some(PlaceRelation::Apart) if !is_apart => return Ok(PlaceRelation::Unknown),
            Some(PlaceRelation::Same) if !is_foreign && first.id != second.id => {
                return Ok(PlaceRelation::Same);
            }
            _ => {}
        }
        // Equal configurations of a provider are no evidence if they leave the place to files or other variables.
        let has_credential = configs[0].as_object().is_some_and(|settings| settings.values().any(is_digest));
        let is_complete = !plans || has_credential || !here.is_empty() || own.row.stack == other.row.stack;
        let is_configured_alike = here == there
            && same(&configs[0], &configs[1])
            && (is_complete || self.is_named_by_plugin(own.object).await);
        // A new address may be a second name of the old one. The move of a provider's resource is checked with a read.
        let may_have_overwritten = !plans || other.object.echo.comparable()[EXISTED] == true;
        Ok(if is_apart {
            // One target's variables may only name a tunnel, which is too little to risk a safeguarded object.
            let is_safeguarded = first.id == second.id && !self.may_overrule(other).await?;
            if is_safeguarded || may_have_overwritten && self.may_succeed(own, other) {
                PlaceRelation::Unknown
            } else {
                PlaceRelation::Apart
            }
        } else if !written_at.is_apart_from(&there)
            && (is_configured_alike || plans && here.is_same_as(&there))
        {
            PlaceRelation::Same
        } else {
            PlaceRelation::Unknown
        })
    }

    /// Whether two objects of the plan's project that have the same name are in the same place, and so are one object.
    /// The evidence is, in order: the places that the objects name themselves, their targets' scopes, the targets'
    /// addresses, and a read.
    pub(super) async fn compare_places(
        &self,
        pinned: &PinnedType,
        own: &ComparedObject<'_>,
        other: RowObject<'_>,
        extent: NameExtent,
    ) -> Result<Likeness, StoreError> {
        let is_one_stack = *own.stack == other.row.stack;
        if extent == NameExtent::Everywhere && is_one_stack {
            return Ok(Likeness::Alike);
        }
        let theirs = self.target_of(other, &self.plan.project).await?;
        let (Some(first), Some(second)) = (own.subject.target.as_deref(), theirs.as_ref()) else {
            return Ok(if extent == NameExtent::Everywhere { Likeness::Alike } else { Likeness::Unknown });
        };
        // The target is only declared, and this search may not connect to it. A later search may ask for its scope,
        // which is better evidence than a read.
        let is_unasked = own.endpoint.is_some() && !own.may_connect;
        let named_place = match compare_place_keys(&own.subject.properties, &config(first), other.object) {
            NamedPlace::Compared(likeness) => likeness,
            NamedPlace::Part(part) => match self.scope_of_side(own).await? {
                scope if scope.is_empty() && is_unasked => return Ok(Likeness::Unknown),
                scope if scope.is_empty() => Likeness::Unknown,
                scope if scope.as_str().ends_with(Scope::default().part(&part).as_str()) => Likeness::Alike,
                _ => Likeness::Different,
            },
        };
        if named_place == Likeness::Different {
            return Ok(Likeness::Different);
        }
        let is_one_target = first.id == second.id;
        if is_one_target && is_one_stack {
            return Ok(Likeness::Alike);
        }
        let is_open = self.reaches(other.row).await?;
        let is_path = matches!(extent, NameExtent::Everywhere | NameExtent::Directory);
        if !is_path {
            let there = self.scope_of(second, is_open || is_one_target).await?;
            let here = if is_one_target { there.clone() } else { self.scope_of_side(own).await? };
            if !here.is_empty() && !there.is_empty() {
                let is_shared =
                    here == there || named_place == Likeness::Alike && !here.is_apart_from(&there);
                return Ok(if is_shared { Likeness::Alike } else { Likeness::Different });
            }
            if !there.is_empty() && is_unasked {
                return Ok(Likeness::Unknown);
            }
        }
        let here = config(first);
        let there = config(second);
        let is_interchangeable = same(&here, &there);
        let address = TargetAddress::of_config(&here);
        let their_address = address_of(&there, other.object);
        let is_alike = is_interchangeable || is_one_target || is_path;
        match self.declared_relation(first, second) {
            Some(PlaceRelation::Apart) if self.may_overrule(other).await? => return Ok(Likeness::Different),
            Some(PlaceRelation::Same) if !is_alike => return Ok(Likeness::Alike),
            _ if !is_alike && address.is_apart_from(&their_address) => return Ok(Likeness::Different),
            _ => {}
        }
        let is_alike = is_alike || address.is_same_as(&their_address);
        // The variables, the directory or the machine of each command may still lead elsewhere, so a read decides.
        let reader = match own.endpoint {
            // The path of the other object may start at a directory that only its own target names.
            _ if is_path && is_open => Some(second),
            None if is_open || is_interchangeable => Some(first),
            Some(_) if is_open && is_alike => Some(second),
            _ => None,
        };
        let seen = match reader {
            Some(target) => Some(self.observe_at(pinned, other, Some(target)).await),
            None => None,
        };
        Ok(match seen {
            Some(Observation::Present { properties, .. }) => {
                let variables = TargetAddress::reported_in(&properties.comparable());
                let configured = if is_one_target { TargetAddress::of_config(&there) } else { address };
                let is_apart = !is_path && configured.or(variables).is_apart_from(&their_address);
                if is_apart { Likeness::Different } else { Likeness::Alike }
            }
            Some(Observation::Gone { .. }) => Likeness::Different,
            _ if is_alike => Likeness::Alike,
            _ => Likeness::Unknown,
        })
    }

    /// The scope of a side's target; empty if it is not known.
    pub(super) async fn scope_of_side(&self, side: &ComparedObject<'_>) -> Result<Scope, StoreError> {
        let endpoint = match (side.endpoint, &side.subject.target) {
            (Some(endpoint), _) if side.may_connect => endpoint,
            (None, Some(target)) => return self.scope_of(target, true).await,
            _ => return Ok(Scope::default()),
        };
        let mut known = self.targets.lock().await;
        if let Some(scope) = known.declared_scopes.get(&endpoint.row.label) {
            return Ok(scope.clone());
        }
        let reported = self.observer.scope(&self.plan.project, &self.actor, endpoint, Share::Whole).await;
        let scope = reported.and_then(Result::ok).unwrap_or_default();
        known.declared_scopes.insert(endpoint.row.label.clone(), scope.clone());
        Ok(scope)
    }

    /// Whether the targets of two objects of the plan's project are interchangeable, their secrets included.
    pub(super) async fn have_one_configuration(
        &self,
        own: RowObject<'_>,
        other: RowObject<'_>,
    ) -> Result<bool, StoreError> {
        let project = &self.plan.project;
        Ok(match (self.target_of(own, project).await?, self.target_of(other, project).await?) {
            (Some(first), Some(second)) => same(&config(&first), &config(&second)),
            _ => [own, other].iter().all(|held| held.object.target.name.as_str().is_empty()),
        })
    }

    /// The row of an object's target.
    pub(super) async fn target_of(
        &self,
        held: RowObject<'_>,
        project: &ProjectId,
    ) -> Result<Option<Row>, StoreError> {
        self.target_named(&held.row.stack, &held.object.target.name, project).await
    }

    /// The row of the target that a name means in a stack.
    pub(super) async fn target_named(
        &self,
        stack: &StackId,
        name: &TargetName,
        project: &ProjectId,
    ) -> Result<Option<Row>, StoreError> {
        if name.as_str().is_empty() {
            return Ok(None);
        }
        let reader = self.observer.store.reader();
        let key = (stack.clone(), name.clone());
        let mut known = self.targets.lock().await;
        if let Some(id) = known.rows.get(&key) {
            return reader.row(id).await;
        }
        let mut rows = reader.rows(stack).await?;
        rows.extend(reader.rows(&target_stack(project)).await?);
        let row = target_row(rows.iter().filter(|row| row.current.is_some()), stack, name).cloned();
        known.rows.extend(row.iter().map(|row| (key.clone(), row.id.clone())));
        Ok(row)
    }

    /// The recorded scope of a target, or else the one that its plugin reports if `may_ask`; empty if neither is known.
    pub(super) async fn scope_of(&self, target: &Row, may_ask: bool) -> Result<Scope, StoreError> {
        let key = (target.id.clone(), target.revision);
        let mut known = self.targets.lock().await;
        if let Some(scope) = known.scopes.get(&key) {
            return Ok(scope.clone());
        }
        let reader = self.observer.store.reader();
        let mut scope = ScopeRecord::read_effective(&*reader, target).await?.scope;
        if scope.is_none() {
            if !may_ask {
                // Not remembered: another row of that target may be within reach.
                return Ok(Scope::default());
            }
            let endpoint = target.clone().into();
            let reported =
                self.observer.scope(&self.plan.project, &self.actor, &endpoint, Share::Whole).await;
            scope = reported.and_then(Result::ok);
        }
        Ok(known.scopes.entry(key).or_insert(scope.unwrap_or_default()).clone())
    }
}

/// The evidence in the places that two objects name themselves, such as their regions.
#[derive(Debug, PartialEq, Eq)]
enum NamedPlace {
    /// They are alike if the parts of a scope make no difference, and unknown if they do.
    Compared(Likeness),
    /// Only the other object names its place. They are alike if that is this part of the first one's scope.
    Part(String),
}

/// Compares the place of an outline, at a target with `config`, with the one that an object names.
fn compare_place_keys(own: &Json, config: &Json, other: &Object) -> NamedPlace {
    let theirs = described(other);
    // An identity includes the part of the place, if its object has one.
    let mut is_named = without_id_suffix(other.native_id.as_str()).is_none();
    let mut is_left_to_targets = false;
    let mut part = None;
    for (key, value) in theirs.as_object().into_iter().flatten().filter(|(key, _)| is_place_key(key)) {
        let is_declared = other.sent.at(&Path::of([key.as_str()])).is_some();
        match own.get(key).or_else(|| config.get(key).filter(|default| is_declared && !default.is_null())) {
            Some(named) if same(named, value) => is_named = true,
            Some(_) => return NamedPlace::Compared(Likeness::Different),
            None if !is_declared => is_left_to_targets = true,
            None => part = Some(value.as_str().map_or_else(|| value.to_string(), str::to_owned)),
        }
    }
    let likeness = if is_named && !is_left_to_targets { Likeness::Alike } else { Likeness::Unknown };
    part.map_or(NamedPlace::Compared(likeness), NamedPlace::Part)
}

/// A target's configuration, with its secrets as digests.
pub(super) fn config(target: &Row) -> Json {
    target.as_target().comparable_config()
}

/// The address at which an object was last written, through a target with this configuration.
pub(super) fn address_of(config: &Json, object: &Object) -> TargetAddress {
    TargetAddress::of_config(config).or(TargetAddress::reported_in(&object.echo.comparable()))
}

/// Whether two configurations have different addresses. Unless their provider plans, each setting counts as one.
pub fn addresses_differ(one: &Json, other: &Json, plans: bool) -> bool {
    let spelled = |value: &Json| match value {
        Json::String(text) => Some(usual_spelling(text)),
        Json::Number(number) => Some(number.to_string()),
        _ => None,
    };
    let differs = |(key, value): (&String, &Json)| {
        spelled(value).zip(spelled(&other[key])).is_some_and(|(one, other)| one != other)
    };
    TargetAddress::of_config(one).is_apart_from(&TargetAddress::of_config(other))
        || !plans && one.as_object().into_iter().flatten().any(differs)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn only_an_address_that_both_set_tells_places_apart() {
        let differs =
            |other: Json| addresses_differ(&json!({ "host": "localhost", "user": "a" }), &other, true);
        assert!(differs(json!({ "host": "db.example" })));
        assert!(!differs(json!({ "host": "127.0.0.1", "user": "b" })));
        assert!(!differs(json!({ "port": 5432 })));
    }

    #[test]
    fn the_spellings_of_one_address_do_not_tell_places_apart() {
        let differ = |one, other| addresses_differ(&json!({ "at": one }), &json!({ "at": other }), false);
        for (one, other) in [
            ("https://Example.org:443/", "http://example.org."),
            ("http://[::1]:3000", "127.0.0.1:3000"),
            ("::1", "localhost"),
            ("/srv/a/../b//c/.", "/srv/b/c"),
            ("./out", "out"),
        ] {
            assert!(!differ(one, other), "{one}");
        }
        assert!(differ("localhost:3000", "localhost:3001") && differ("/srv/a", "/srv/b"));
    }
}
