//! Determines whether objects stay the same when their address changes: a resource names another target, or a
//! target gets another configuration. If both addresses have the same scope, only the state changes.
//!
//! Where that cannot be determined and the objects may be at the new address, planning fails. A guess could replace
//! objects that are still declared.

use crate::authorise::AuthorisedCaller;
use crate::locate::relocations::Relocations;
use crate::locate::scopes::{ACTOR, recorded};
use crate::observe::Observer;
use crate::shared::targets::endpoints::{Endpoints, NewEndpoint};
use formwork_core_model::{
    Catalog as _, Desired, Diagnostic, Diagnostics, ErrorCode, Evidence, Json, Observation, OperationKind,
    Place, ProjectId, ResourceDesired, Row, RowId, Sameness, StackId, TargetAddress, TargetName,
    is_target_stack, same,
};
use formwork_engine::progress::{self, Phase};
use formwork_engine::{Endpoint, FreshPrivate, ScopeRecord, Share, Standing};
use formwork_planner::{Imports, KnownStacks, MoveFacts, PlanRequest, Skips, possible_moves};
use formwork_plugin::Scope;
use formwork_services::error::ControlError;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The maximum number of resources that an error lists.
const MAX_LISTED: usize = 10;

type Observations = BTreeMap<RowId, Observation>;

/// Whether two targets that are not known to differ are one place, or else why that is not known.
type Verified = Result<(), String>;

/// Receives the reads that [`Observer::relocate`] makes at new addresses.
pub struct RelocationReads<'a> {
    /// The observations, by row.
    pub observed: &'a mut BTreeMap<RowId, Observation>,
    /// The providers' private bytes.
    pub fresh: &'a Arc<FreshPrivate>,
}

/// One round of checks.
struct RelocationCheck<'a> {
    observer: &'a Observer,
    caller: &'a AuthorisedCaller,
    project: &'a ProjectId,
    endpoints: Endpoints<'a>,
    may_connect: bool,
    take_over: bool,
    fresh: &'a Arc<FreshPrivate>,
}

impl Observer {
    /// Determines which rows move to another target and which targets only change their address; the latter lose
    /// their [`fixed`](formwork_core_model::PlanOverrides::fixed) paths. Objects that were read at their new address
    /// are added to `observed`, because the old one may no longer respond, and their private bytes to `fresh`, because
    /// a provider that plans from the stored ones would miss their drift. Then checks where each target leads.
    ///
    /// # Errors
    /// `VALIDATION_FAILED` if that cannot be determined, or if a target leads elsewhere; `FORBIDDEN`.
    pub async fn relocate(
        &self,
        caller: &AuthorisedCaller,
        desired: &mut Desired,
        rows: &[Row],
        known: &KnownStacks,
        state: &mut Relocations,
        reads: RelocationReads<'_>,
    ) -> Result<(), ControlError> {
        let RelocationReads { observed, fresh } = reads;
        self.admit_targets(caller, desired, rows, state).await?;
        let mut in_place = Vec::new();
        let mut is_open = state.may_matter(desired, rows);
        // Each round's results can change the possible moves, so repeat until none is unchecked.
        while is_open {
            state.moves = possible_moves(&PlanRequest {
                kind: OperationKind::Update,
                desired,
                rows,
                known,
                going: &BTreeSet::new(),
                released: &BTreeSet::new(),
                skips: &Skips::default(),
                moves: &state.facts,
                observations: &BTreeMap::new(),
                imports: &Imports::new(),
                catalog: &*self.services.catalog,
                hints: self.services.catalog.hints(),
                key: &self.services.key,
                incomplete: false,
                watched: &[],
            });
            // A move can give a reference in a target another value.
            self.admit_targets(caller, desired, rows, state).await?;
            let endpoints = Endpoints {
                moves: &state.moves,
                confined: &state.confined,
                ..Endpoints::new(&self.services, desired, rows)
            };
            let project = &desired.project;
            let may_connect = state.may_connect;
            let take_over = state.take_over;
            let check =
                RelocationCheck { observer: self, caller, project, endpoints, may_connect, take_over, fresh };
            is_open = check.check_target_moves(&mut state.facts, observed).await?;
            if !is_open {
                in_place =
                    check.check_address_changes(&state.readdress, &mut state.checked, observed).await?;
                for row in in_place.iter().filter(|row| !state.readdress.contains(row.label.as_str())) {
                    let name = TargetName::from(row.label.as_str());
                    check.note_addresses(&row.stack, &name, &name, &mut state.facts);
                }
            }
        }
        // A target that only changes its address is updated in place, not replaced.
        for stack in &mut desired.stacks {
            for target in stack.resources.iter_mut().filter(|resource| !resource.handling.fixed.is_empty()) {
                if in_place.iter().any(|row| row.stack == stack.id && row.label == target.label) {
                    target.handling.fixed.clear();
                }
            }
        }
        self.locator.check_places(caller, desired, rows, state).await
    }
}

impl RelocationCheck<'_> {
    /// Checks the moves to another target that are not checked yet, and returns whether there were any.
    async fn check_target_moves(
        &self,
        facts: &mut MoveFacts,
        observed: &mut Observations,
    ) -> Result<bool, ControlError> {
        let unchecked = self.endpoints.moves.iter().filter_map(|moved| {
            let target = moved.target.as_ref()?;
            (!facts.reachable.contains_key(&(moved.row.clone(), target.clone())))
                .then_some((&moved.row, target))
        });
        let unchecked: BTreeMap<&RowId, &TargetName> = unchecked.collect();
        let mut groups: BTreeMap<(&StackId, &TargetName, &TargetName), Vec<&Row>> = BTreeMap::new();
        for row in self.endpoints.rows {
            if let Some((old, new)) = row.target().zip(unchecked.get(&row.id)) {
                groups.entry((&row.stack, old, *new)).or_default().push(row);
            }
        }
        for ((stack, old, new), rows) in &groups {
            let seen = self.reachable(stack, old, new, rows).await?;
            for row in rows {
                let observation = seen.as_ref().map(|seen| seen.get(&row.id));
                // A row without an observation has no object that could be read.
                let is_there = matches!(observation, Some(None | Some(Observation::Present { .. })));
                facts.reachable.insert((row.id.clone(), (*new).clone()), is_there);
            }
            if seen.is_some() {
                self.note_addresses(stack, old, new, facts);
            }
            observed.extend(seen.into_iter().flatten());
        }
        Ok(!groups.is_empty())
    }

    /// Records the create-only keys in which a stored target differs from a new one with the same scope, so that
    /// the plan can warn about them.
    fn note_addresses(&self, stack: &StackId, old: &TargetName, new: &TargetName, facts: &mut MoveFacts) {
        let (NewEndpoint::Stored(after) | NewEndpoint::Declared(after)) =
            self.endpoints.after_plan(stack, new.as_str())
        else {
            return;
        };
        let Some(before) = self.endpoints.stored(stack, old.as_str()) else { return };
        let namespace = before.as_target().namespace().unwrap_or_default();
        let configs = [before, &after.row].map(|row| row.as_target().comparable_config());
        let keys: BTreeSet<&String> =
            configs.iter().filter_map(Json::as_object).flat_map(|config| config.keys()).collect();
        let is_address = |key: &&String| {
            !same(&configs[0][*key], &configs[1][*key])
                && !self.observer.services.catalog.config_may_change(namespace, key)
        };
        let keys: Vec<String> = keys.into_iter().filter(is_address).cloned().collect();
        if !keys.is_empty() {
            facts.other_addresses.insert((old.clone(), new.clone()), keys);
        }
    }

    /// Reads the rows' objects through the new target; `None` unless it has the same scope as the old one.
    async fn reachable(
        &self,
        stack: &StackId,
        old: &TargetName,
        new: &TargetName,
        rows: &[&Row],
    ) -> Result<Option<Observations>, ControlError> {
        let target = self.endpoints.after_plan(stack, new.as_str());
        let stored = self.endpoints.stored(stack, old.as_str());
        let compared = match stored {
            Some(old_target) => self.compare(old_target, &target, rows).await?,
            // A state edit leaves a row without a target only if its provider has no settings, and so only one place.
            None if old.as_str().is_empty() => {
                self.connect(&target).await?.map(|endpoint| (endpoint, Ok(())))
            }
            None => None,
        };
        let Some((endpoint, verified)) = compared else { return Ok(None) };
        let seen = self.read(endpoint, rows).await;
        let (why, doubtful) = match &verified {
            Ok(()) => ("a read failed", listed(rows, &seen, Observation::is_failed)),
            Err(why) => (why.as_str(), self.doubtful(stored, rows, &seen).await),
        };
        if doubtful.is_empty() {
            return Ok(verified.is_ok().then_some(seen));
        }
        let message =
            format!("Cannot tell whether the resources of target `{old}` are also on target `{new}`: {why}");
        let hint = format!(
            "make both targets reachable; if only the address changed, keep the label `{old}` and pass `--readdress {old}`. \
             If their plugin reports no scope, say with `place` on both whether they are one place"
        );
        let declared = self.endpoints.declaration(stack, new.as_str()).map(|(_, declared)| declared);
        Err(self.error(declared, message, doubtful, hint))
    }

    /// Checks the targets that would be replaced, and returns the rows of those that only change their address.
    async fn check_address_changes(
        &self,
        readdress: &BTreeSet<String>,
        checked: &mut BTreeSet<RowId>,
        observed: &mut Observations,
    ) -> Result<Vec<Row>, ControlError> {
        let mut in_place = Vec::new();
        for stack in &self.endpoints.desired.stacks {
            let is_replaced =
                |resource: &&ResourceDesired| resource.is_target() && !resource.handling.fixed.is_empty();
            for declared in stack.resources.iter().filter(is_replaced) {
                let Some(old) = self.endpoints.stored(&stack.id, declared.label.as_str()) else { continue };
                if !checked.insert(old.id.clone()) {
                    continue;
                }
                let is_asserted = readdress.contains(declared.label.as_str());
                if let Some(seen) = self.at_new_address(old, declared, is_asserted).await? {
                    let loaded: BTreeSet<&RowId> = self.endpoints.rows.iter().map(|row| &row.id).collect();
                    observed.extend(seen.into_iter().filter(|(row, _)| loaded.contains(row)));
                    in_place.push(old.clone());
                }
            }
        }
        Ok(in_place)
    }

    /// Reads a target's objects at its new address; `None` if that address does not lead to them.
    async fn at_new_address(
        &self,
        old: &Row,
        declared: &ResourceDesired,
        is_asserted: bool,
    ) -> Result<Option<Observations>, ControlError> {
        let name = old.label.as_str();
        let all = if is_target_stack(&old.stack) {
            self.observer.locator.rows_at(self.project, old).await?
        } else {
            let is_there = |row: &&Row| row.is_at(name);
            self.endpoints.rows.iter().filter(is_there).cloned().collect()
        };
        let leaving = self.endpoints.moves.iter().filter(|moved| moved.target.is_some());
        let leaving: BTreeSet<&RowId> = leaving.map(|moved| &moved.row).collect();
        let rows: Vec<&Row> = all.iter().filter(|row| !leaving.contains(&row.id)).collect();
        let target = self.endpoints.after_plan(&old.stack, name);
        if is_asserted {
            return self.verify_readdress(declared, &target, &rows).await.map(Some);
        }
        if rows.is_empty() {
            return Ok(None);
        }
        let Some((endpoint, verified)) = self.compare(old, &target, &rows).await? else { return Ok(None) };
        let seen = self.read_to_check(endpoint, &rows).await;
        let Err(why) = verified else { return Ok(Some(seen)) };
        let doubtful = self.doubtful(Some(old), &rows, &seen).await;
        if doubtful.is_empty() {
            return Ok(None);
        }
        let message =
            format!("Cannot tell whether the new address of target `{name}` leads to its resources: {why}");
        let hint = format!(
            "make both addresses reachable, or pass `--readdress {name}` if the resources are at the new one. If those \
             are other objects, apply with a `place` on the target, and then change both"
        );
        Err(self.error(Some(declared), message, doubtful, hint))
    }

    /// Reads the objects at a new address that the user asserted, and fails unless all of them are there.
    async fn verify_readdress(
        &self,
        declared: &ResourceDesired,
        target: &NewEndpoint,
        rows: &[&Row],
    ) -> Result<Observations, ControlError> {
        let name = &declared.label;
        let Some(endpoint) = self.connect(target).await? else {
            let message = format!(
                "Cannot readdress target `{name}`: its configuration refers to resources that do not exist yet"
            );
            return Err(self.error(Some(declared), message, Vec::new(), "create them first".to_owned()));
        };
        let seen = self.read_to_check(endpoint, rows).await;
        let missing = listed(rows, &seen, |seen| seen.is_gone() || seen.is_failed());
        if missing.is_empty() {
            return Ok(seen);
        }
        let message =
            format!("Cannot readdress target `{name}`: not all of its resources are at the new address");
        let hint =
            "check the address; restore the missing objects there, or remove them from the state".to_owned();
        Err(self.error(Some(declared), message, missing, hint))
    }

    /// Compares the scope of a stored target with that of a new one. Returns `None` if the places differ, or there is
    /// nothing to connect to.
    async fn compare<'e>(
        &self,
        old: &Row,
        new: &'e NewEndpoint,
        rows: &[&Row],
    ) -> Result<Option<(&'e Endpoint, Verified)>, ControlError> {
        let observer = self.observer;
        let old_endpoint = Endpoint::from(old.clone());
        let recorded = recorded(&*observer.services.reader, &old.id).await?;
        let first = match &recorded {
            Some(scope) => Ok(scope.clone()),
            None => observer.locator.scope(self.project, &old_endpoint).await,
        };
        // Without a scope for the old target, only the configurations can be compared.
        if first.as_ref().map_or(old.is_reaped(), Scope::is_empty) {
            let variables = self.variables(old, new, rows).await?;
            let Some(verified) = self.compare_configs(old, new, rows, variables) else { return Ok(None) };
            return Ok(self.connect(new).await?.map(|endpoint| (endpoint, verified)));
        }
        let Some(endpoint) = self.connect(new).await? else { return Ok(None) };
        let verified = match (first, observer.locator.scope(self.project, endpoint).await) {
            (_, Ok(new)) if new.is_empty() => None,
            (_, Err(failure)) => Some(Err(format!("the new address failed: {}", failure.message))),
            (Err(failure), Ok(_)) => Some(Err(format!("the old address failed: {}", failure.message))),
            (Ok(old), Ok(new)) if old == new => Some(Ok(())),
            // The user accepts that the server behind the old address was rebuilt since its scope was recorded.
            (Ok(_), Ok(new)) if self.take_over && recorded.is_some() && !old.is_reaped() => {
                (observer.locator.scope(self.project, &old_endpoint).await == Ok(new)).then_some(Ok(()))
            }
            (Ok(_), Ok(_)) => None,
        };
        Ok(verified.map(|verified| (endpoint, verified)))
    }

    /// The addresses in a provider's variables when some rows were written, and at their new target.
    async fn variables(
        &self,
        old: &Row,
        new: &NewEndpoint,
        rows: &[&Row],
    ) -> Result<[TargetAddress; 2], ControlError> {
        let record = ScopeRecord::read_effective(&*self.observer.services.reader, old).await?;
        let Some(written) = record.variables_of_rows(rows.iter().copied()).pop_last() else {
            return Ok(Default::default());
        };
        let Some(endpoint) = self.connect(new).await? else { return Ok(Default::default()) };
        let unrecorded = ScopeRecord::default();
        let engine = &self.observer.engine;
        let now = match engine.standing(self.project, &ACTOR.into(), endpoint, &unrecorded, None).await {
            Standing::Unrecorded(now) => TargetAddress::in_scope(now.as_str()),
            _ => None,
        };
        Ok([written, now.unwrap_or_default()])
    }

    /// Compares two targets whose plugin reports no scope; `None` if they are different places.
    fn compare_configs(
        &self,
        old: &Row,
        new: &NewEndpoint,
        rows: &[&Row],
        variables: [TargetAddress; 2],
    ) -> Option<Verified> {
        let (NewEndpoint::Stored(new) | NewEndpoint::Declared(new)) = new else { return None };
        // Without reads, a move could not be verified.
        if old.is_reaped() || !rows.iter().any(|row| self.observer.locator.can_be_read(row)) {
            return None;
        }
        let catalog = &self.observer.services.catalog;
        let [mut before, mut after] = [old, &new.row].map(|target| Place::of_row(target, catalog.hints()));
        [before.variables, after.variables] = variables;
        after.name = self.place_of(&new.row).map(str::to_owned);
        if old.label != new.row.label {
            before.name = self.place_of(old).map(str::to_owned);
        }
        let plans = rows.iter().any(|row| catalog.abilities_of(&row.type_name).plans);
        let found = before.compare(&after, &|_, key| !plans && !key.contains('.'));
        match (found.proven(), found.evidence) {
            (Sameness::Same, _) | (_, Evidence::Settings) => Some(Ok(())),
            // A provider's create may overwrite, so a read has to show that another address is another place.
            (Sameness::Different, _) | (_, Evidence::Part) if !plans || found.evidence == Evidence::Name => {
                None
            }
            _ => Some(Err(
                "their plugin reports no scope, and two configurations can lead to one place".to_owned()
            )),
        }
    }

    /// The `place` of a target, as it is declared or else stored.
    fn place_of<'r>(&'r self, target: &'r Row) -> Option<&'r str> {
        match self.endpoints.declaration(&target.stack, target.label.as_str()) {
            Some((_, declared)) => declared.as_target().place(),
            None => target.as_target().place(),
        }
    }

    /// Lists the rows whose objects may be at both the old target and the new one, where they were `seen`. Some providers
    /// answer the read of a missing object with an empty one, so a declared text that only the old target shows counts.
    async fn doubtful(&self, old: Option<&Row>, rows: &[&Row], seen: &Observations) -> Vec<String> {
        let blank: Vec<Row> =
            rows.iter().filter(|row| lacks_text(row, seen) == Some(true)).map(|row| (*row).clone()).collect();
        let mut at_old = Observations::new();
        if let Some(old) = old
            && !blank.is_empty()
        {
            let request =
                self.observer.locator.observing(self.caller, self.project, blank, &[], Share::Whole);
            let endpoint = Endpoint::from(old.clone());
            at_old =
                progress::during(Phase::Checking, self.observer.engine.observe_at(request, &endpoint, None))
                    .await;
        }
        let rows: Vec<&Row> =
            rows.iter().copied().filter(|row| lacks_text(row, &at_old) != Some(false)).collect();
        listed(&rows, seen, |seen| !seen.is_gone())
    }

    /// The endpoint of a target, if it is known. Fails if it is only declared and the caller may not connect to it.
    async fn connect<'e>(&self, target: &'e NewEndpoint) -> Result<Option<&'e Endpoint>, ControlError> {
        match target {
            NewEndpoint::Unknown => Ok(None),
            NewEndpoint::Declared(endpoint)
                if !self.may_connect && !self.endpoints.is_open_to_planners(endpoint) =>
            {
                Err(self.caller.refusal_to_connect(endpoint.row.label.as_str()).await?)
            }
            NewEndpoint::Stored(endpoint) | NewEndpoint::Declared(endpoint) => Ok(Some(endpoint)),
        }
    }

    /// [`read`](Self::read) for objects that may be of any stack, so that their number is not shown to the caller.
    async fn read_to_check(&self, endpoint: &Endpoint, rows: &[&Row]) -> Observations {
        let _phase = progress::enter(Phase::Checking);
        self.read(endpoint, rows).await
    }

    /// Reads the objects of these rows through an endpoint, which need not be that of their stored target.
    async fn read(&self, endpoint: &Endpoint, rows: &[&Row]) -> Observations {
        let rows = rows.iter().map(|row| (*row).clone()).collect();
        let request = self.observer.locator.observing(self.caller, self.project, rows, &[], Share::Whole);
        self.observer.engine.locate_at(request, endpoint, Some(Arc::clone(self.fresh))).await
    }

    /// The error for a move that cannot be verified, located at the target's declaration.
    fn error(
        &self,
        target: Option<&ResourceDesired>,
        message: String,
        notes: Vec<String>,
        hint: String,
    ) -> ControlError {
        let path = target.map_or_default(|target| target.path.clone());
        let place = self.endpoints.desired.source_map.place(&path);
        let mut error = Diagnostic::error(ErrorCode::UnreadableResource, path, message).at(place).hint(hint);
        error.notes = notes;
        let mut found = Diagnostics::default();
        found.push(error.refined(ErrorCode::MoveNotVerified));
        ControlError::invalid_template(&found)
    }
}

/// Whether a read shows an empty text where a row declares one; `None` unless it has found an object.
fn lacks_text(row: &Row, seen: &Observations) -> Option<bool> {
    let Observation::Present { properties, .. } = seen.get(&row.id)? else { return None };
    let live = properties.comparable();
    let declared = row.current.as_ref()?.sent.comparable();
    Some(declared.as_object()?.iter().any(|(key, value)| value.is_string() && value != "" && live[key] == ""))
}

/// One line for each row whose observation is `wanted`, up to [`MAX_LISTED`].
fn listed(rows: &[&Row], seen: &Observations, wanted: impl Fn(&Observation) -> bool) -> Vec<String> {
    let line = |row: &&Row| {
        let outcome = match seen.get(&row.id).filter(|seen| wanted(seen))? {
            Observation::Present { .. } => "exists there".to_owned(),
            Observation::Gone { .. } => "does not exist there".to_owned(),
            Observation::Failed { message, .. } => format!("could not be read there: {message}"),
        };
        Some(format!("`{}` ({}) {outcome}", row.label, row.type_name))
    };
    rows.iter().filter_map(line).take(MAX_LISTED).collect()
}
