//! Decides whether two objects are in the same place by comparing their targets.

use super::names::{NameExtent, NamedObject, described};
use super::{ObjectToDelete, OwnerSearch, RowObject};
use crate::calls::rate::Share;
use crate::targets::target_row;
use crate::{Endpoint, ScopeRecord};
use formwork_core_model::{
    Comparison, Evidence, Json, Label, Object, Observation, Path, PinnedType, Place, ProjectId, Row, RowId,
    Sameness, StackId, TargetAddress, TargetName, same, target_stack,
};
use formwork_plugin::{EXISTED, Scope};
use formwork_rules::{is_place_key, without_id_suffix};
use formwork_store_core::StoreError;
use futures_util::future::try_join;
use std::collections::BTreeMap;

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
    records: BTreeMap<(RowId, u64), ScopeRecord>,
    /// Those of the targets that are only declared, by label.
    declared_scopes: BTreeMap<Label, Scope>,
}

impl OwnerSearch {
    /// Compares the place of an object being deleted with that of an object of `project`. `is_open` says whether the
    /// search may connect to that one's target.
    pub(super) async fn compare_targets(
        &self,
        deleted: &ObjectToDelete<'_>,
        other: RowObject<'_>,
        is_open: bool,
        project: &ProjectId,
    ) -> Result<Comparison, StoreError> {
        let own = deleted.held;
        let plans = deleted.pinned.abilities.plans;
        let is_foreign = *project != self.plan.project;
        let is_one_stack = own.row.stack == other.row.stack;
        let name = &own.object.target.name;
        if !is_foreign && *name == other.object.target.name && (is_one_stack || name.as_str().is_empty()) {
            return Ok(Comparison::new(true, Evidence::Settings));
        }
        let (first, second) =
            try_join(self.target_of(own, &self.plan.project), self.target_of(other, project)).await?;
        let Some((first, second)) = first.zip(second) else {
            return Ok(Comparison::unknown(Evidence::Guess));
        };
        let is_one_target = first.id == second.id;
        // The variables of a provider may lead one target to another place for each stack.
        if is_one_target && !plans {
            return Ok(Comparison::new(true, Evidence::Settings));
        }
        let here = self.place_of(&first, own, true).await?;
        let mut there = self.place_of(&second, other, is_open || is_one_target).await?;
        let is_named_apart = matches!((&here.name, &there.name), (Some(one), Some(other)) if one != other);
        if is_foreign || is_named_apart && !(is_open && self.may_overrule(other).await?) {
            there.name = None;
        }
        // Unless their provider plans, each setting counts as a part of the address.
        let found = here.compare(&there, &|_, key| !plans && !key.contains('.'));
        Ok(match (found.sameness, found.evidence) {
            (Sameness::Different, Evidence::Address) => {
                // One target's variables may only name a tunnel, which is too little to risk a safeguarded object.
                let is_safeguarded = is_one_target && !self.may_overrule(other).await?;
                // A new address may be a second name of the old one. A provider's move is checked with a read.
                let may_have_overwritten = !plans || other.object.echo.comparable()[EXISTED] == true;
                let is_open = is_safeguarded || may_have_overwritten && self.may_succeed(own, other);
                if is_open { Comparison::unknown(Evidence::Address) } else { found }
            }
            (_, Evidence::Address | Evidence::Settings) if is_named_apart => {
                Comparison::unknown(Evidence::Name)
            }
            // Only a provider finds its place in files and variables, and it finds one for all objects of a stack.
            (Sameness::Unknown, Evidence::Settings)
                if !plans || is_one_stack || self.is_named_by_plugin(own.object).await =>
            {
                Comparison::new(true, Evidence::Settings)
            }
            _ => found,
        })
    }

    /// Whether two objects of the plan's project that have the same name are in the same place, and so are one object.
    /// The evidence is, in order: the places that the objects name themselves, their targets, and a read.
    pub(super) async fn compare_places(
        &self,
        pinned: &PinnedType,
        own: &ComparedObject<'_>,
        other: RowObject<'_>,
        extent: NameExtent,
    ) -> Result<Sameness, StoreError> {
        let is_one_stack = *own.stack == other.row.stack;
        if extent == NameExtent::Everywhere && is_one_stack {
            return Ok(Sameness::Same);
        }
        let theirs = self.target_of(other, &self.plan.project).await?;
        let (Some(first), Some(second)) = (own.subject.target.as_deref(), theirs.as_ref()) else {
            return Ok(if extent == NameExtent::Everywhere { Sameness::Same } else { Sameness::Unknown });
        };
        // The target is only declared, and this search may not connect to it. A later search may ask for its scope,
        // which is better evidence than a read.
        let is_unasked = own.endpoint.is_some() && !own.may_connect;
        let named_place = match compare_place_keys(&own.subject.properties, &config(first), other.object) {
            NamedPlace::Compared(sameness) => sameness,
            NamedPlace::Part(part) => match self.place_of_side(own, &self.scope_of_side(own).await?).scope {
                None if is_unasked => return Ok(Sameness::Unknown),
                None => Sameness::Unknown,
                Some(scope) if scope.ends_with(Scope::default().part(&part).as_str()) => Sameness::Same,
                Some(_) => Sameness::Different,
            },
        };
        let is_one_target = first.id == second.id;
        if named_place == Sameness::Different || is_one_target && is_one_stack {
            return Ok(if named_place == Sameness::Different { named_place } else { Sameness::Same });
        }
        let is_open = self.reaches(other.row).await?;
        let is_path = matches!(extent, NameExtent::Everywhere | NameExtent::Directory);
        let mut there = self.place_of(second, other, !is_path && (is_open || is_one_target)).await?;
        let scope = match &there.scope {
            _ if is_path => Scope::default(),
            Some(scope) if is_one_target => Scope::new(scope),
            _ => self.scope_of_side(own).await?,
        };
        let here = self.place_of_side(own, &scope);
        if !is_path && is_unasked && here.scope.is_none() && there.scope.is_some() {
            return Ok(Sameness::Unknown);
        }
        if here.name != there.name && !self.may_overrule(other).await? {
            there.name = None;
        }
        let is_interchangeable = same(&config(first), &config(second));
        let is_alike = is_interchangeable || is_one_target || is_path;
        let found = here.compare(&there, &|_, _| false);
        match (found.proven(), found.evidence) {
            (_, Evidence::Part) if named_place == Sameness::Same => return Ok(Sameness::Same),
            (_, Evidence::Part) | (Sameness::Different, Evidence::Name) => return Ok(Sameness::Different),
            (Sameness::Different, _) if !is_path => return Ok(Sameness::Different),
            (Sameness::Same, Evidence::Scope) => return Ok(Sameness::Same),
            (Sameness::Same, Evidence::Name) if !is_alike => return Ok(Sameness::Same),
            _ => {}
        }
        let is_alike = is_alike || found.sameness == Sameness::Same;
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
                let here = here.with_variables(TargetAddress::reported_in(&properties).unwrap_or_default());
                let is_apart =
                    !is_path && here.compare(&there, &|_, _| false).proven() == Sameness::Different;
                if is_apart { Sameness::Different } else { Sameness::Same }
            }
            Some(Observation::Gone { .. }) => Sameness::Different,
            _ if is_alike => Sameness::Same,
            _ => Sameness::Unknown,
        })
    }

    /// The place of an existing object. Its target's plugin is asked only if no scope is recorded, and `may_ask`.
    pub(super) async fn place_of(
        &self,
        target: &Row,
        held: RowObject<'_>,
        may_ask: bool,
    ) -> Result<Place, StoreError> {
        let RowObject { row, object } = held;
        let record = self.record_of(target, may_ask).await?;
        let variables = record.variables_of(&row.stack, &object.echo).unwrap_or_default();
        let place = self.place_at(target, &record.scope.unwrap_or_default()).with_variables(variables);
        Ok(place.of_object(object.type_name.as_str(), Some(&object.echo), self.shared.registry.hints()))
    }

    /// The place of a side whose target has this scope.
    pub(super) fn place_of_side(&self, side: &ComparedObject<'_>, scope: &Scope) -> Place {
        let place = side.subject.target.as_ref().map(|target| self.place_at(target, scope));
        place.unwrap_or_default().of_object(
            side.subject.type_name.as_str(),
            None,
            self.shared.registry.hints(),
        )
    }

    fn place_at(&self, target: &Row, scope: &Scope) -> Place {
        let mut place = Place::of_row(target, self.shared.registry.hints());
        place.name = self.place_name(target);
        place.with_scope(scope.as_str())
    }

    /// The scope of a side's target; empty if it is not known.
    pub(super) async fn scope_of_side(&self, side: &ComparedObject<'_>) -> Result<Scope, StoreError> {
        let endpoint = match (side.endpoint, &side.subject.target) {
            (Some(endpoint), _) if side.may_connect => endpoint,
            (None, Some(target)) => return Ok(self.record_of(target, true).await?.scope.unwrap_or_default()),
            _ => return Ok(Scope::default()),
        };
        let mut known = self.targets.lock().await;
        if let Some(scope) = known.declared_scopes.get(&endpoint.row.label) {
            return Ok(scope.clone());
        }
        let reported = self.observer.scope(endpoint, Share::Whole).await;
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
        let reader = self.shared.store.reader();
        let key = (stack.clone(), name.clone());
        let mut known = self.targets.lock().await;
        if let Some(id) = known.rows.get(&key).cloned() {
            // Otherwise each of many searches would wait for the round trips of all others.
            drop(known);
            return reader.row(&id).await;
        }
        let (own, shared) = try_join(reader.rows(stack), reader.rows(&target_stack(project))).await?;
        let row =
            target_row(own.iter().chain(&shared).filter(|row| row.current.is_some()), stack, name).cloned();
        known.rows.extend(row.iter().map(|row| (key.clone(), row.id.clone())));
        Ok(row)
    }

    /// The record of a target. If that has no scope and `may_ask`, it gets the answer of the plugin.
    async fn record_of(&self, target: &Row, may_ask: bool) -> Result<ScopeRecord, StoreError> {
        let key = (target.id.clone(), target.revision);
        let mut known = self.targets.lock().await;
        if let Some(record) = known.records.get(&key) {
            return Ok(record.clone());
        }
        let mut record = ScopeRecord::read_effective(&*self.shared.store.reader(), target).await?;
        if record.scope.is_none() {
            if !may_ask {
                // Not remembered: another row of that target may be within reach.
                return Ok(record);
            }
            let endpoint = target.clone().into();
            let reported = self.observer.scope(&endpoint, Share::Whole).await;
            record.scope = reported.and_then(Result::ok);
        }
        Ok(known.records.entry(key).or_insert(record).clone())
    }
}

/// The evidence in the places that two objects name themselves, such as their regions.
#[derive(Debug, PartialEq, Eq)]
enum NamedPlace {
    /// They are the same if the parts of a scope make no difference, and unknown if they do.
    Compared(Sameness),
    /// Only the other object names its place. They are the same if that is this part of the first one's scope.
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
            Some(_) => return NamedPlace::Compared(Sameness::Different),
            None if !is_declared => is_left_to_targets = true,
            None => part = Some(value.as_str().map_or_else(|| value.to_string(), str::to_owned)),
        }
    }
    let sameness = if is_named && !is_left_to_targets { Sameness::Same } else { Sameness::Unknown };
    part.map_or(NamedPlace::Compared(sameness), NamedPlace::Part)
}

/// A target's configuration, with its secrets as digests.
pub(super) fn config(target: &Row) -> Json {
    target.as_target().comparable_config()
}
