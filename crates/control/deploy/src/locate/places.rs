//! Finds out which place each target of a request leads to, and compares the scope that its plugin reports with the
//! recorded one. The guard `place` enforces the result.
//!
//! A request that reads does so before its first read, and hands the result to the safety check. The check covers the
//! remaining targets. Each target costs one call, however many resources it has.

use super::Locator;
use super::addresses::TargetUse;
use super::relocations::Relocations;
use super::scopes::ACTOR;
use crate::shared::targets::endpoints::{Endpoints, NewEndpoint};
use crate::shared::targets::is_target_named;
use formwork_core_model::group::may_borrow_target;
use formwork_core_model::{
    Action, Catalog as _, Desired, Failure, InputLeaf, Mode, Observation, Plan, ProjectId, Row, RowId,
    Segment, StackId, Step, TargetAddress, TypeName, is_target_stack,
};
use formwork_engine::progress::{self, Phase};
use formwork_engine::{Endpoint, ScopeRecord, Share, Standing};
use formwork_identity::Principal;
use formwork_plugin::Scope;
use formwork_rules::Law;
use formwork_services::error::ControlError;
use formwork_services::log::Stage;
use formwork_store_core::StoreError;
use futures_util::future::try_join_all;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Where the targets of a request lead, by label.
#[derive(Clone, Debug, Default)]
pub struct Places {
    pub(crate) found: BTreeMap<String, PlaceFinding>,
    /// The targets that the plan points at a place which is not known yet, and that leave no resource behind.
    pub(crate) released: BTreeSet<String>,
    /// The targets that the plan reconfigures in place, as declared, if the caller may connect to them.
    pub(crate) reconfigured: BTreeMap<String, Endpoint>,
    approved: Arrivals,
}

/// The places that a saved plan was made for, where they were not the recorded ones.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Arrivals(BTreeMap<String, Arrival>);

/// Where one target leads.
#[derive(Clone, Debug)]
pub(crate) enum PlaceFinding {
    /// To the place that has its resources, or there is nothing to compare.
    Same,
    /// Its scope could not be fetched.
    Unverified(Failure),
    /// To a place that the operation will record.
    Arrived(Arrival),
    /// To another place, without permission. `recorded` is empty if only addresses were compared.
    Redirected { recorded: Scope, now: Scope, may_readdress: bool },
}

impl PlaceFinding {
    fn arrival(&self) -> Option<&Arrival> {
        if let Self::Arrived(arrival) = self { Some(arrival) } else { None }
    }
}

/// A change to a target's scope record.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Arrival {
    /// The recorded scope. The change is void if the record has another by then.
    pub(crate) from: Option<String>,
    /// The new scope, or the [address](TargetAddress::in_scope) of the plan's stacks; `None` if it is not known.
    pub(crate) to: Option<String>,
    /// Whether only the target's new configuration leads there.
    pub(super) is_reconfigured: bool,
    pub(crate) reason: Reason,
}

/// Why a record may change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Reason {
    /// Nothing is recorded yet.
    First,
    /// The target has no resources.
    Vacant,
    /// The user passed `--take-over`.
    TakenOver,
    /// The configuration changes, and all objects were found with the new one.
    Readdressed,
}

impl Places {
    /// The change to a target's record, if the operation will make one.
    pub(crate) fn arrival(&self, name: &str) -> Option<&Arrival> {
        self.found.get(name)?.arrival()
    }

    /// All such changes, by the labels of their targets.
    fn changes(&self) -> impl Iterator<Item = (&String, &Arrival)> {
        self.found.iter().filter_map(|(name, finding)| Some((name, finding.arrival()?)))
    }

    /// The targets that lead elsewhere with the consent of `--take-over`.
    pub(crate) fn taken_over(&self) -> BTreeSet<String> {
        self.takeovers().map(|(name, _)| name.to_owned()).collect()
    }

    /// The targets whose resources get another recorded place: they are taken over, or found at a new address.
    pub(crate) fn moved(&self) -> Vec<String> {
        let is_move = |reason| matches!(reason, Reason::TakenOver | Reason::Readdressed);
        self.changes().filter(|(_, arrival)| is_move(arrival.reason)).map(|(name, _)| name.clone()).collect()
    }

    /// Whether a target leads to a place that no read has shown to have its resources.
    pub(crate) fn is_unconfirmed(&self, name: &str) -> bool {
        let Some(arrival) = self.arrival(name) else { return false };
        let has_scope = arrival.to.as_deref().is_some_and(|to| TargetAddress::in_scope(to).is_none());
        arrival.reason == Reason::TakenOver || arrival.reason == Reason::First && has_scope
    }

    /// The targets that are taken over, each with its recorded scope and its new one.
    pub fn takeovers(&self) -> impl Iterator<Item = (&str, [Option<&str>; 2])> {
        let taken = self.changes().filter(|(_, arrival)| arrival.reason == Reason::TakenOver);
        taken.map(|(name, arrival)| (name.as_str(), [arrival.from.as_deref(), arrival.to.as_deref()]))
    }

    /// Makes the operation record the scope of a target that it creates, so that it sends no call to another place.
    pub(crate) fn expect_new(&mut self, name: &str, scope: &str) {
        let to = Some(scope.to_owned());
        let arrival = Arrival { from: None, to, is_reconfigured: false, reason: Reason::First };
        self.found.entry(name.to_owned()).or_insert(PlaceFinding::Arrived(arrival));
    }

    /// The part that a saved plan keeps. Whether a target is vacant is found out again when the plan is applied.
    pub fn arrivals(&self) -> Arrivals {
        let kept = self.changes().filter(|(_, arrival)| arrival.reason != Reason::Vacant);
        Arrivals(kept.map(|(name, arrival)| (name.clone(), arrival.clone())).collect())
    }
}

impl From<Arrivals> for Places {
    fn from(approved: Arrivals) -> Self {
        Self { approved, ..Self::default() }
    }
}

impl Locator {
    /// Checks the targets that planning will read from or ask, each with the configuration that its calls will have.
    ///
    /// # Errors
    /// `VALIDATION_FAILED` for a target that leads elsewhere.
    pub(crate) async fn check_places(
        &self,
        principal: &Principal,
        desired: &Desired,
        rows: &[Row],
        state: &mut Relocations,
    ) -> Result<(), ControlError> {
        if !Law::Place.is_enforced() {
            return Ok(());
        }
        let _timer = crate::shared::timer::Timer::start();
        let _stage = Stage::for_desired("locate", desired);
        let Relocations { moves, confined, .. } = &*state;
        let endpoints = Endpoints { moves, confined, ..Endpoints::new(&self.services, desired, rows) };
        let mut checks = Vec::new();
        let mut reconfigured = BTreeMap::new();
        for (name, (stack, is_used)) in named_targets(desired, rows, state) {
            if let Some(endpoint) = endpoints.declared_in_place(stack, name, state.may_connect) {
                reconfigured.insert(name.to_owned(), endpoint);
            }
            if !state.places.found.contains_key(name) {
                checks.push(self.find_planned(principal, endpoints, state, stack, name, is_used));
            }
        }
        let found = try_join_all(checks).await?;
        state.places.found.extend(found.into_iter().flatten());
        state.places.reconfigured = reconfigured;
        super::redirected::check_none_redirected(&state.places)
    }

    /// Checks a target of a request that is being planned; `None` if it needs no check.
    async fn find_planned(
        &self,
        principal: &Principal,
        endpoints: Endpoints<'_>,
        state: &Relocations,
        stack: &StackId,
        name: &str,
        is_used: bool,
    ) -> Result<Option<(String, PlaceFinding)>, ControlError> {
        let project = &endpoints.desired.project;
        let declaration = endpoints.declaration(stack, name).map(|(_, declared)| declared);
        let declared = endpoints.declared_in_place(stack, name, state.may_connect);
        let Some(target) = endpoints.stored(stack, name) else {
            // Resources that move to a new target make no call there, so the engine would not record its scope.
            let is_moved_to =
                state.moves.iter().any(|moved| moved.target.as_ref().is_some_and(|to| to.as_str() == name));
            if !is_moved_to {
                return Ok(None);
            }
            let Some(endpoint) = declared else { return Ok(None) };
            let to = self.scope(project, &endpoint).await.ok().as_ref().and_then(known);
            let arrival = Arrival { from: None, to, is_reconfigured: false, reason: Reason::First };
            return Ok(Some((name.to_owned(), PlaceFinding::Arrived(arrival))));
        };
        let is_changed = !matches!(endpoints.after_plan(stack, name), NewEndpoint::Stored(_));
        let in_place = declaration.filter(|declaration| declaration.handling.fixed.is_empty());
        if declared.is_none() && !is_used || declaration.is_none() && target.is_reaped() {
            return Ok(None);
        }
        let stacks = endpoints.desired.stacks.iter().map(|stack| &stack.id);
        let moving = moving_rows(state);
        let staying = endpoints.rows.iter().filter(|row| !moving.contains(&row.id));
        let place = in_place.map(|declaration| self.declared_place(declaration));
        let mut used = TargetUse::new(target, stacks, staying, place);
        // A row that arrives from another stack brings its address along.
        let arriving: BTreeSet<&RowId> =
            state.moves.iter().filter(|moved| moved.target.is_none()).map(|moved| &moved.row).collect();
        used.rows.extend(endpoints.rows.iter().filter(|row| arriving.contains(&row.id) && row.is_at(name)));
        let record = self.scope_record(target, state.take_over).await?;
        let borrower = only_borrower(endpoints, name);
        let mut finding =
            self.find_through(project, target, &record, declared.as_ref(), borrower, &used).await?;
        // Another place is accepted if all objects are found there, or with `--take-over`.
        if let PlaceFinding::Redirected { recorded, now, .. } = &finding {
            let is_readdressed = match &declared {
                // A create-only key changes, and the objects were read at the new address already.
                Some(_) if state.readdress.contains(name) && state.checked.contains(&target.id) => true,
                Some(endpoint) if state.readdress.contains(name) || is_renamed(recorded, now) => {
                    let rows = self.resources_at(project, target).await?;
                    self.has_all_objects(principal, project, rows, endpoint).await?
                }
                // Only the provider's variables have changed, which concerns no other stack.
                None if state.readdress.contains(name) && recorded.is_empty() && !is_changed => {
                    let rows =
                        used.rows.iter().copied().filter(|row| !self.is_data_source(row)).cloned().collect();
                    self.has_all_objects(principal, project, rows, &target.clone().into()).await?
                }
                _ => false,
            };
            if is_readdressed || state.take_over {
                let reason = if is_readdressed { Reason::Readdressed } else { Reason::TakenOver };
                finding = arrived(&record, known(now), declared.is_some(), reason);
            }
        }
        Ok(Some((name.to_owned(), finding)))
    }

    /// Adds the targets of a plan's steps that are not checked yet, and those that the plan releases.
    pub(crate) async fn complete_places(
        &self,
        plan: &Plan,
        rows: &[Row],
        take_over: bool,
        places: &mut Places,
    ) -> Result<(), ControlError> {
        let mut used = BTreeSet::new();
        let mut changed = BTreeMap::new();
        for step in &plan.steps {
            if !step.is_target() {
                used.insert(step.target.name.as_str());
            } else if step.reconfigures_target() {
                changed.insert(step.label.as_str(), step);
            }
        }
        let mut approved = std::mem::take(&mut places.approved.0);
        let mut checks = Vec::new();
        for target in rows.iter().filter(|row| is_target_named(row, row.label.as_str())) {
            let name = target.label.as_str();
            let step = changed.get(target.label.as_str());
            if let Some(step) = step
                && self.is_released(plan, step, target).await?
            {
                places.released.insert(name.to_owned());
            }
            let arrival = approved.remove(name);
            let is_used = used.contains(name) && (!target.is_reaped() || step.is_some());
            if !places.found.contains_key(name) && (is_used || arrival.is_some()) {
                let declared = step
                    .filter(|step| step.action == Action::Update)
                    .and_then(|step| self.planned_place(step));
                let used =
                    TargetUse::new(target, plan.stacks.iter().map(|stack| &stack.id), rows.iter(), declared);
                checks.push(self.find_stored(&plan.project, target, used, take_over, arrival));
            }
        }
        places.found.extend(try_join_all(checks).await?);
        // The rest are targets that the plan creates.
        places
            .found
            .extend(approved.into_iter().map(|(name, arrival)| (name, PlaceFinding::Arrived(arrival))));
        Ok(())
    }

    /// A target's record. A damaged one is an error, unless a takeover replaces it.
    async fn scope_record(&self, target: &Row, take_over: bool) -> Result<ScopeRecord, StoreError> {
        if take_over {
            ScopeRecord::read_for_replacement(&*self.services.reader, target).await
        } else {
            ScopeRecord::read_effective(&*self.services.reader, target).await
        }
    }

    /// Checks a target with its stored configuration. `approved` is the place that a saved plan was made for.
    async fn find_stored(
        &self,
        project: &ProjectId,
        target: &Row,
        used: TargetUse<'_>,
        take_over: bool,
        approved: Option<Arrival>,
    ) -> Result<(String, PlaceFinding), ControlError> {
        let name = target.label.to_string();
        let record = self.scope_record(target, take_over).await?;
        let approved = approved.filter(|arrival| arrival.from == record.scope.as_ref().and_then(known));
        let finding = match approved {
            // The engine compares the target with this scope before its first call.
            Some(arrival) if arrival.is_reconfigured || arrival.from.is_none() => {
                PlaceFinding::Arrived(arrival)
            }
            None if record.scope.is_none() && !used.has_address(&record) => PlaceFinding::Same,
            approved => match self.find_through(project, target, &record, None, None, &used).await? {
                PlaceFinding::Redirected { now, .. }
                    if take_over || approved.as_ref().is_some_and(|arrival| arrival.to == known(&now)) =>
                {
                    arrived(&record, known(&now), false, Reason::TakenOver)
                }
                finding => finding,
            },
        };
        Ok((name, finding))
    }

    /// Compares a target's record with the place that its declared configuration, or else its stored one, leads to.
    pub(crate) async fn find(
        &self,
        project: &ProjectId,
        target: &Row,
        record: &ScopeRecord,
        declared: Option<&Endpoint>,
    ) -> Result<PlaceFinding, ControlError> {
        self.find_through(project, target, record, declared, None, &TargetUse::default()).await
    }

    /// Like [`find`](Self::find), and compares addresses too. With a `borrower`, that type's plugin is asked.
    async fn find_through(
        &self,
        project: &ProjectId,
        target: &Row,
        record: &ScopeRecord,
        declared: Option<&Endpoint>,
        borrower: Option<&TypeName>,
        used: &TargetUse<'_>,
    ) -> Result<PlaceFinding, ControlError> {
        let stored = Endpoint::from(target.clone());
        let is_reconfigured = declared.is_some();
        let actor = ACTOR.into();
        let standing =
            self.engine.standing(project, &actor, declared.unwrap_or(&stored), record, borrower).await;
        let (recorded, now) = match (&record.scope, standing) {
            (_, Standing::Unrecorded(now)) => {
                return match TargetAddress::in_scope(now.as_str()) {
                    Some(variables) => self.find_address(project, target, record, &variables, used).await,
                    None => Ok(arrived(record, known(&now), is_reconfigured, Reason::First)),
                };
            }
            // The scope of a target for modules is that of its first provider.
            (Some(_), Standing::Same)
                if used.declared.as_ref().is_some_and(|place| place.nested.len() > 1) =>
            {
                let found =
                    self.find_address(project, target, record, &TargetAddress::default(), used).await?;
                let is_redirected = matches!(found, PlaceFinding::Redirected { .. });
                return Ok(if is_redirected { found } else { PlaceFinding::Same });
            }
            (None, _) | (_, Standing::Same) => return Ok(PlaceFinding::Same),
            (Some(recorded), Standing::Elsewhere(now)) => (recorded.clone(), Ok(now)),
            (Some(recorded), Standing::Unverified(failure)) => (recorded.clone(), Err(failure)),
        };
        // A target without resources may lead anywhere.
        if self.resources_at(project, target).await?.is_empty() {
            return Ok(arrived(record, now.ok().as_ref().and_then(known), is_reconfigured, Reason::Vacant));
        }
        let may_readdress = is_reconfigured && is_target_stack(&target.stack);
        Ok(now.map_or_else(PlaceFinding::Unverified, |now| PlaceFinding::Redirected {
            recorded,
            now,
            may_readdress,
        }))
    }

    /// Whether a step may point its target at any place: it replaces the target, the target has no resources, or its
    /// address is that of an object which the plan creates.
    async fn is_released(&self, plan: &Plan, step: &Step, target: &Row) -> Result<bool, ControlError> {
        let catalog = &self.services.catalog;
        let namespace = target.as_target().namespace().unwrap_or_default();
        let mut is_rebuilt = step.action == Action::Replace;
        if let Some(inputs) = &step.inputs {
            inputs.for_each_leaf(&mut |path, leaf| {
                let (InputLeaf::Ref(bound), [_, Segment::Key(key), ..]) = (leaf, path.segments()) else {
                    return;
                };
                let creates = |other: &Step| {
                    other.row == bound.row && matches!(other.action, Action::Create | Action::Replace)
                };
                let is_object = |other: &Step| {
                    catalog.get(&other.type_name).is_some_and(|rules| !rules.abilities().data_source)
                };
                is_rebuilt |= !catalog.config_may_change(namespace, key)
                    && plan.steps.iter().any(|other| creates(other) && is_object(other));
            });
        }
        Ok(is_rebuilt || self.resources_at(&plan.project, target).await?.is_empty())
    }

    /// Whether the objects of these rows of a target are all found through an endpoint.
    async fn has_all_objects(
        &self,
        principal: &Principal,
        project: &ProjectId,
        mut rows: Vec<Row>,
        endpoint: &Endpoint,
    ) -> Result<bool, ControlError> {
        rows.retain(|row| row.is_at(endpoint.row.label.as_str()));
        let request = self.observing(principal, project, rows, &[], Share::Whole);
        // The objects may be of any stack, so their number is not shown to the caller.
        let seen = progress::during(Phase::Checking, self.engine.observe_at(request, endpoint, None)).await;
        Ok(seen.values().all(|seen| matches!(seen, Observation::Present { .. })))
    }

    /// The rows of all stacks that have, or may have, an object at a target.
    pub(crate) async fn resources_at(
        &self,
        project: &ProjectId,
        target: &Row,
    ) -> Result<Vec<Row>, ControlError> {
        let stacks = if is_target_stack(&target.stack) {
            self.stacks_at(project, vec![target.label.as_str().into()]).await?
        } else {
            vec![target.stack.clone()]
        };
        let mut found = self.services.reader.rows_of_stacks(&stacks).await?;
        found.retain(|row| {
            targets_of(row).any(|name| name == target.label.as_str()) && !self.is_data_source(row)
        });
        Ok(found)
    }

    /// Checks a stored target, if it has a record to compare with.
    pub(crate) async fn find_recorded(
        &self,
        project: &ProjectId,
        target: &Row,
    ) -> Result<PlaceFinding, ControlError> {
        let record = ScopeRecord::read_effective(&*self.services.reader, target).await?;
        if record.scope.is_none() || !Law::Place.is_enforced() {
            return Ok(PlaceFinding::Same);
        }
        self.find(project, target, &record, None).await
    }
}

/// The targets that a request names, each with a stack that sees it and with whether resources use it. A resource
/// that moves does not use its old target.
fn named_targets<'a>(
    desired: &'a Desired,
    rows: &'a [Row],
    state: &Relocations,
) -> BTreeMap<&'a str, (&'a StackId, bool)> {
    let mut named = BTreeMap::new();
    let mut read = BTreeSet::new();
    for stack in &desired.stacks {
        for resource in &stack.resources {
            if resource.is_target() {
                named.entry(resource.label.as_str()).or_insert((&stack.id, false));
            } else if let Some(target) = &resource.target {
                named.insert(target.as_str(), (&stack.id, true));
            }
        }
        if stack.mode == Mode::Reconcile
            || stack.resources.iter().any(|resource| resource.handling.follows.is_none())
        {
            read.insert(&stack.id);
        }
    }
    let moving = moving_rows(state);
    for row in rows.iter().filter(|row| read.contains(&row.stack) && !moving.contains(&row.id)) {
        named.extend(targets_of(row).map(|name| (name, (&row.stack, true))));
    }
    named.remove("");
    named
}

/// The rows that move to another target.
fn moving_rows(state: &Relocations) -> BTreeSet<&RowId> {
    state.moves.iter().filter(|moved| moved.target.is_some()).map(|moved| &moved.row).collect()
}

/// The type of a target's resources, if all are of one type that only borrows the target (as calls of Terraform
/// modules do), and one of them exists. That type's plugin is then asked for the scope. The plan has no other use for
/// the target's own plugin, whose provider would hold hundreds of megabytes until the command ends.
fn only_borrower<'a>(endpoints: Endpoints<'a>, name: &str) -> Option<&'a TypeName> {
    let stored = || endpoints.rows.iter().filter(|row| targets_of(row).any(|target| target == name));
    let type_name = &stored().next()?.type_name;
    let resources = endpoints.desired.resources();
    let mut declared =
        resources.filter(|resource| resource.target.as_ref().is_some_and(|target| target.as_str() == name));
    let is_alone = may_borrow_target(type_name)
        && stored().all(|row| row.type_name == *type_name && row.current.is_some())
        && declared.all(|resource| resource.type_name == *type_name);
    is_alone.then_some(type_name)
}

/// The targets of a row's objects and of its open call.
fn targets_of(row: &Row) -> impl Iterator<Item = &str> {
    let objects = row.current.iter().chain(&row.deposed).map(|object| &object.target);
    objects.chain(row.intent.iter().map(|intent| &intent.target)).map(|target| target.name.as_str())
}

/// The finding that a target's recorded scope will change to `to`.
pub(super) fn arrived(
    record: &ScopeRecord,
    to: Option<String>,
    is_reconfigured: bool,
    reason: Reason,
) -> PlaceFinding {
    let from = record.scope.as_ref().and_then(known);
    PlaceFinding::Arrived(Arrival { from, to, is_reconfigured, reason })
}

/// The text of a scope that is not empty.
pub(crate) fn known(scope: &Scope) -> Option<String> {
    (!scope.is_empty()).then(|| scope.to_string())
}

/// Whether one scope is the other with a name after a `/`, which a configuration gives to a copy of a server. A common
/// beginning is not enough: a plugin may write its scopes as `cloud/account`.
fn is_renamed(old: &Scope, new: &Scope) -> bool {
    let names_copy = |copy: &Scope, server: &Scope| {
        !server.is_empty()
            && copy.as_str().rsplit_once('/').is_some_and(|(prefix, _)| prefix == server.as_str())
    };
    names_copy(old, new) || names_copy(new, old)
}
