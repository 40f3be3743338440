//! Finds name conflicts. One arises with a resource whose object has the same name as one that a plan creates, or as
//! one of another type that the plan deletes.
//!
//! A provider's create may overwrite an object of the same name. The safety check looks for its owner where the name and
//! the place are known, and the operation does just before the call where they are not. So does a resumed operation,
//! since another stack may have created the object in the meantime.
//!
//! A safeguard is a deletion policy that retains or protects an object. A claim is a planned create, with the name
//! that it will take.

use super::evidence::has_identity;
use super::names::{
    Name, NameExtent, NamedObject, described, is_named_alike, overlaid, planned_outline, stored_outline,
};
use super::places::ComparedObject;
use super::{OUTSIDER, ObjectToDelete, OwnerSearch, RowObject};
use crate::Endpoint;
use crate::calls::answer::CallNotMade;
use crate::run::driver::StartMode;
use formwork_core_model::{
    Action, Comparison, Condition, DeletionPolicy, ErrorCode, Evidence, Failure, Json, Label, Object,
    Observation, Plan, Planned, ResourceKind, Row, RowId, Sameness, StackId, Step, StepId, TargetName,
    TypeName, same,
};
use formwork_engine_core::{Answer, Call, CallKind, OtherOwner, may_be_shared, namespace_of};
use formwork_rules::is_place_key;
use formwork_store_core::StoreError;
use futures_util::future::BoxFuture;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

/// A resource that has, or is also to create, the object of a create.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NameConflict {
    /// The create.
    pub step: StepId,
    /// The other resource's stack.
    pub stack: StackId,
    /// Its label.
    pub label: Label,
    /// Its fate in the plan.
    pub fate: OwnerFate,
    /// Whether it has the type of the create.
    pub has_same_type: bool,
    /// Whether it has the same object, or only may. It may have a [part](Evidence::Part) of it if it is in the stack of
    /// the create and only an id suggests the name. If that is wrong, the source has the content of both.
    pub comparison: Comparison,
}

impl NameConflict {
    /// Whether it is known to have the object of the create.
    pub fn is_certain(&self) -> bool {
        self.comparison.sameness == Sameness::Same
    }

    /// Whether the create is refused if both are in one place.
    fn is_conflict(&self) -> bool {
        self.fate != OwnerFate::Inherited && self.comparison.evidence != Evidence::Part
    }
}

/// The fate of a conflicting resource in the plan of the create.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OwnerFate {
    /// It keeps its object.
    Remaining,
    /// The plan creates it too.
    New,
    /// The plan removes or replaces it, but retains its object. The create has no safeguard.
    Retained,
    /// The same, but the create has a safeguard too. It only changes the object, as an update would.
    Inherited,
}

/// The targets that a plan creates or changes, as it declares them.
#[derive(Default)]
pub struct DeclaredTargets {
    /// By name.
    pub endpoints: BTreeMap<TargetName, Endpoint>,
    /// Whether their plugins may be asked where they lead.
    pub may_connect: bool,
}

/// The facts about a plan's steps that a search for name conflicts needs.
#[derive(Default)]
pub(super) struct PlannedChanges {
    /// The rows that give up their objects.
    leaving: BTreeSet<RowId>,
    /// The rows whose objects exist, and are deleted or replaced.
    outgoing: BTreeSet<RowId>,
    /// The rows whose objects stay in place if they are given up.
    left_in_place: BTreeSet<RowId>,
    /// The rows for which the source declares a safeguard, which they may not have stored yet.
    safeguarded: BTreeSet<RowId>,
    /// The updates, and the replacements that the run may find unnecessary.
    updates: BTreeMap<RowId, StepId>,
    new_targets: BTreeSet<TargetName>,
    /// The resources that get new objects.
    created: BTreeSet<(StackId, Label)>,
    created_types: BTreeSet<TypeName>,
}

impl PlannedChanges {
    /// Sorts the rows of a plan's steps by what happens to their objects.
    fn from_plan(plan: &Plan) -> Self {
        let mut changes = Self::default();
        for step in &plan.steps {
            let creates = matches!(step.action, Action::Create | Action::Replace);
            if creates || matches!(step.action, Action::Adopt { .. }) {
                changes.created_types.insert(step.type_name.clone());
                changes.created.insert((step.stack.clone(), step.label.clone()));
            }
            if step.creates_target() {
                changes.new_targets.insert(step.label.as_str().into());
            }
            let Some(row) = step.row.existing() else { continue };
            let gives_up = creates || matches!(step.action, Action::Delete { .. } | Action::Forget);
            if gives_up && step.when == Condition::Always {
                changes.leaving.insert(row.clone());
            } else if matches!(step.action, Action::Update | Action::Replace) {
                changes.updates.insert(row.clone(), step.id);
            }
            if matches!(step.action, Action::Delete { .. } | Action::Replace) {
                changes.outgoing.insert(row.clone());
            }
            if step.deletion_policy == DeletionPolicy::Delete {
                continue;
            }
            match (&step.action, &step.when) {
                (Action::Forget, _) | (Action::Cleanup { .. }, Condition::Replaced(_)) => {
                    changes.left_in_place.insert(row.clone());
                }
                (Action::Record | Action::Replace, _) => _ = changes.safeguarded.insert(row.clone()),
                _ => {}
            }
        }
        changes
    }

    /// Whether the plan gives a row a new object.
    pub(super) fn creates(&self, row: &Row) -> bool {
        self.created.contains(&(row.stack.clone(), row.label.clone()))
    }

    pub(super) fn creates_any(&self, type_name: &TypeName) -> bool {
        self.created_types.contains(type_name)
    }

    /// Whether the object of a row is free for a create, unless it is retained.
    fn gives_up(&self, row: &RowId, create: &Step) -> bool {
        self.leaving.contains(row) || create.row.existing() == Some(row)
    }

    /// The fate of a row if it conflicts with a create; `None` if its object is free.
    fn fate_of(&self, RowObject { row, object }: RowObject<'_>, create: &Step) -> Option<OwnerFate> {
        if !self.gives_up(&row.id, create) {
            return Some(OwnerFate::Remaining);
        }
        // The objects at a reaped target are left in place too, without a safeguard.
        let has_safeguard =
            object.deletion_policy != DeletionPolicy::Delete || self.safeguarded.contains(&row.id);
        if !has_safeguard || !self.left_in_place.contains(&row.id) {
            None
        } else if create.deletion_policy == DeletionPolicy::Delete {
            Some(OwnerFate::Retained)
        } else {
            Some(OwnerFate::Inherited)
        }
    }
}

/// A create, with the object that it is to make.
struct PlannedCreate<'a> {
    step: &'a Step,
    side: ComparedObject<'a>,
}

/// Whether a step may create an object, and take over an existing one without saying so. One that resolves an earlier
/// create may repeat it.
pub fn may_take_over(plan: &Plan, step: &Step) -> bool {
    matches!(step.action, Action::Create | Action::Replace | Action::Resolve)
        && plan
            .types
            .get(&step.type_name)
            .is_some_and(|pinned| pinned.kind() == ResourceKind::ProviderPlanned && may_be_shared(pinned))
}

impl OwnerSearch {
    /// For each of the plan's creates, a resource that has its object and keeps or retains it, if there is one.
    ///
    /// # Errors
    /// The store fails.
    pub fn find_name_conflicts<'a>(
        &'a self,
        declared: &'a DeclaredTargets,
    ) -> BoxFuture<'a, Result<Vec<NameConflict>, StoreError>> {
        Box::pin(async move {
            let mut found = Vec::new();
            for (namespace, claims) in &self.claims(declared, |step| step.when == Condition::Always).await? {
                found.extend(self.name_conflicts(namespace, claims).await?);
            }
            Ok(found)
        })
    }

    /// The first of the plan's creates whose object has a path that starts in the command's directory.
    ///
    /// # Errors
    /// The store fails.
    pub fn find_relative_create<'a>(
        &'a self,
        declared: &'a DeclaredTargets,
    ) -> BoxFuture<'a, Result<Option<StepId>, StoreError>> {
        Box::pin(async move {
            for claims in self.claims(declared, |_| true).await?.values() {
                let subjects: Vec<&NamedObject> = claims.iter().map(|claim| &claim.side.subject).collect();
                for (claim, names) in claims.iter().zip(self.names_of(&subjects).await) {
                    if names.iter().any(|name| name.extent == NameExtent::Directory) {
                        return Ok(Some(claim.step.id));
                    }
                }
            }
            Ok(None)
        })
    }

    /// Some of the plan's creates, by namespace.
    async fn claims<'a>(
        &'a self,
        declared: &'a DeclaredTargets,
        is_wanted: fn(&Step) -> bool,
    ) -> Result<BTreeMap<&'a str, Vec<PlannedCreate<'a>>>, StoreError> {
        let mut targets = BTreeMap::new();
        let mut by_namespace: BTreeMap<&str, Vec<PlannedCreate<'_>>> = BTreeMap::new();
        for step in &self.plan.steps {
            if !is_wanted(step) || !may_take_over(&self.plan, step) {
                continue;
            }
            let Some(after) = &step.after else { continue };
            let key = (&step.stack, &step.target.name);
            let endpoint = declared.endpoints.get(&step.target.name);
            let target = match (targets.get(&key), endpoint) {
                (Some(known), _) => Option::clone(known),
                (None, Some(endpoint)) => Some(Arc::new(endpoint.row.clone())),
                (None, None) => self.target_named(key.0, key.1, &self.plan.project).await?.map(Arc::new),
            };
            targets.insert(key, target.clone());
            let subject =
                NamedObject { type_name: step.type_name.clone(), properties: planned_outline(after), target };
            let side =
                ComparedObject { stack: &step.stack, subject, endpoint, may_connect: declared.may_connect };
            by_namespace.entry(namespace_of(&step.type_name)).or_default().push(PlannedCreate { step, side });
        }
        Ok(by_namespace)
    }

    /// Whether the rows that [`find_name_conflicts`](Self::find_name_conflicts) has read include a group, whose objects it does not
    /// compare.
    pub fn has_seen_group(&self) -> bool {
        let index = self.names();
        index.types.iter().chain(&index.other_types).any(|type_name| self.shared.registry.is_group(type_name))
    }

    /// The check before a call, if that is a create whose name or place the plan did not know, or which was planned before
    /// an interruption. If the call must not be made, the check gives the answer that takes its place.
    pub(crate) fn before_create(
        self: &Arc<Self>,
        call: &Call,
        start_mode: StartMode,
    ) -> Option<BoxFuture<'static, Option<Answer>>> {
        let CallKind::Create { properties, .. } = &call.kind else { return None };
        let step = self.plan.step(call.id.step).filter(|step| may_take_over(&self.plan, step))?;
        let attempt = call.id.attempt;
        let was_named = step.when == Condition::Always && step.after.as_ref().is_some_and(Planned::is_known);
        let was_checked = attempt > 1 || was_named && !self.changes().new_targets.contains(&step.target.name);
        if was_checked && start_mode == StartMode::Start && step.action != Action::Resolve {
            return None;
        }
        let has_receipts =
            self.plan.types.get(&step.type_name).is_some_and(|pinned| pinned.abilities.receipts);
        let token = call.token;
        let this = Arc::clone(self);
        let step = step.id;
        let properties = stored_outline(properties);
        Some(Box::pin(async move {
            let step = &this.plan.steps[step.index()];
            let not_made = match this.name_conflict_now(step, properties, was_named).await {
                Ok(None) => return None,
                Ok(Some(name_conflict)) if attempt <= 1 => {
                    CallNotMade::Refused(this.refusal(step, &name_conflict, "was not created"))
                }
                // The first attempt may have been sent, and a read may have found its object. A poll by its token gets
                // its outcome and sends nothing.
                Ok(Some(_)) if attempt == 2 && has_receipts => {
                    return Some(Answer::InProgress { request_id: token.to_string(), native_id: None });
                }
                // A refusal would also settle the earlier attempts, whose outcome is unknown.
                Ok(Some(name_conflict)) => {
                    CallNotMade::Unasked(this.refusal(step, &name_conflict, "was not sent again"))
                }
                Err(error) => {
                    let message = format!("cannot find out whether another resource has the object: {error}");
                    CallNotMade::Unsent(Failure::new(ErrorCode::InternalError, message))
                }
            };
            Some(not_made.into())
        }))
    }

    /// Looks for a resource whose object a create would certainly overwrite, now that the create's properties are
    /// resolved. `was_named` is whether the plan already knew all of them.
    async fn name_conflict_now(
        &self,
        step: &Step,
        properties: Json,
        was_named: bool,
    ) -> Result<Option<NameConflict>, StoreError> {
        let has_older_objects = self.loaded().await?;
        // The safety check has compared it with the plan's other creates.
        if was_named && !has_older_objects {
            return Ok(None);
        }
        let target =
            self.target_named(&step.stack, &step.target.name, &self.plan.project).await?.map(Arc::new);
        let subject = NamedObject { type_name: step.type_name.clone(), properties, target };
        let claim = PlannedCreate {
            step,
            side: ComparedObject { stack: &step.stack, subject, endpoint: None, may_connect: true },
        };
        let found = self.name_conflicts(namespace_of(&step.type_name), &[claim]).await?;
        Ok(found.into_iter().find(|name_conflict| name_conflict.is_certain() && name_conflict.is_conflict()))
    }

    /// The failure of a create that would overwrite another resource's object. A resource outside the plan's stacks is not
    /// named.
    fn refusal(&self, step: &Step, name_conflict: &NameConflict, consequence: &str) -> Failure {
        let owner = if self.has_stack(&name_conflict.stack) {
            format!("`{}`", name_conflict.label)
        } else {
            OUTSIDER.to_owned()
        };
        let object = if name_conflict.fate == OwnerFate::Retained { "retained object" } else { "object" };
        let code = ErrorCode::SharedObject.as_str().to_owned();
        let message = format!(
            "`{}` {consequence}, because it would overwrite the {object} of {owner}. Give it another name, or see \
             `formwork explain {code}`.",
            step.label
        );
        Failure { code, message, meta: None }
    }

    /// The name conflicts of some creates of one namespace.
    async fn name_conflicts(
        &self,
        namespace: &str,
        claims: &[PlannedCreate<'_>],
    ) -> Result<Vec<NameConflict>, StoreError> {
        self.loaded().await?;
        self.complete_names(namespace).await?;
        let subjects: Vec<&NamedObject> = claims.iter().map(|claim| &claim.side.subject).collect();
        let all_names = self.names_of(&subjects).await;
        let changes = self.changes();
        let mut claimed: HashMap<&str, Vec<&PlannedCreate<'_>>> = HashMap::new();
        let mut found = Vec::new();
        for (claim, names) in claims.iter().zip(&all_names) {
            let mut name_conflicts = Vec::new();
            for name in names {
                let rows = self.names().rows(name);
                for row in &rows {
                    if changes.gives_up(row, claim.step) && !changes.left_in_place.contains(row) {
                        continue;
                    }
                    name_conflicts.extend(self.existing_name_conflict(claim, name, row).await?);
                }
                // Only an object's id shows which of its properties make up a derived name.
                if name.extent != NameExtent::Derived {
                    let earlier = claimed.entry(&name.key).or_default();
                    for other in &*earlier {
                        name_conflicts.extend(self.new_name_conflict(claim, name, other).await?);
                    }
                    earlier.push(claim);
                }
            }
            // Report one name conflict for each create: a conflict before an inherited object, and a certain one first.
            let severity_order =
                |name_conflict: &NameConflict| (!name_conflict.is_conflict(), !name_conflict.is_certain());
            found.extend(name_conflicts.into_iter().min_by_key(severity_order));
        }
        Ok(found)
    }

    /// A row as a conflict with a create, unless their objects differ.
    async fn existing_name_conflict(
        &self,
        claim: &PlannedCreate<'_>,
        name: &Name,
        id: &RowId,
    ) -> Result<Option<NameConflict>, StoreError> {
        let PlannedCreate { step, side } = claim;
        let Some(row) = self.shared.store.reader().row(id).await? else { return Ok(None) };
        let Some(object) = &row.current else { return Ok(None) };
        let Some(pinned) = self.plan.types.get(&step.type_name) else { return Ok(None) };
        let other = RowObject { row: &row, object };
        let changes = self.changes();
        let Some(fate) = changes.fate_of(other, step) else { return Ok(None) };
        if self.is_declared_distinct(step.metadata.is_distinct(), other).await? {
            return Ok(None);
        }
        // Compare with the other object as it will be after the plan's own update of it.
        let mut properties = described(object);
        // A create that repeats a resource has the same content and so is harmless, unless that resource's object is
        // retained: the new resource could later delete it.
        let mut repeats = fate != OwnerFate::Retained && is_repetition(claim, &row, object);
        if fate == OwnerFate::Remaining
            && let Some(update) = changes.updates.get(id).and_then(|update| self.plan.step(*update))
            && let Some(after) = &update.after
        {
            properties = overlaid(properties, planned_outline(after));
            repeats |= update.action == Action::Replace && declare_the_same(step, update);
        }
        if repeats
            || name.extent == NameExtent::Derived && !is_named_alike(pinned, &side.subject.properties, object)
        {
            return Ok(None);
        }
        let Some(extent) = self.extent_of_name(other, properties, name).await? else { return Ok(None) };
        let mut sameness = self.compare_places(pinned, side, other, name.extent).await?;
        tracing::debug!(
            target: "formwork::inference",
            created = %step.label, other = %row.label, ?sameness,
            "compared the places of two objects with one name"
        );
        // Another stack's relative path was read in this command's directory. If the plan replaces or deletes a file
        // there, the read has found that one.
        if sameness == Sameness::Same
            && extent == NameExtent::Directory
            && !self.has_stack(&row.stack)
            && self.names().rows(name).iter().any(|holder| changes.outgoing.contains(holder))
        {
            sameness = Sameness::Unknown;
        }
        if sameness == Sameness::Different || fate == OwnerFate::Inherited && sameness == Sameness::Unknown {
            return Ok(None);
        }
        let is_sibling = name.extent == NameExtent::Derived
            && !has_identity(object)
            && row.stack == step.stack
            && row.declared_metadata().lifecycle().ignore_changes.is_empty();
        // A plan also forgets a retained object that is gone already.
        if fate != OwnerFate::Remaining
            && matches!(self.observe(pinned, other, other).await?, Observation::Gone { .. })
        {
            return Ok(None);
        }
        let comparison = if fate == OwnerFate::Remaining && is_sibling && self.may_overrule(other).await? {
            Comparison::unknown(Evidence::Part)
        } else {
            Comparison { sameness, evidence: Evidence::Name }
        };
        Ok(Some(NameConflict {
            step: step.id,
            stack: row.stack.clone(),
            label: row.label.clone(),
            fate,
            has_same_type: object.type_name == step.type_name,
            comparison,
        }))
    }

    /// An earlier create of the plan as a conflict with another, unless their objects differ.
    async fn new_name_conflict(
        &self,
        claim: &PlannedCreate<'_>,
        name: &Name,
        other: &PlannedCreate<'_>,
    ) -> Result<Option<NameConflict>, StoreError> {
        let [own, theirs] = [claim, other].map(|claim| &claim.side.subject.properties);
        let has_same_type = claim.step.type_name == other.step.type_name;
        let keys = [own, theirs].into_iter().filter_map(Json::as_object).flat_map(serde_json::Map::keys);
        let is_elsewhere =
            keys.filter(|key| is_place_key(key)).any(|key| own[key].is_null() || own[key] != theirs[key]);
        if claim.step.row == other.step.row || declare_the_same(claim.step, other.step) || is_elsewhere {
            return Ok(None);
        }
        let names = [claim, other].map(|claim| self.place_name(claim.side.subject.target.as_ref()?));
        let is_apart = matches!(names, [Some(one), Some(other)] if one != other);
        let steps = [claim.step, other.step];
        let is_distinct = is_apart || steps.iter().any(|step| step.metadata.is_distinct());
        if is_distinct && steps.iter().all(|step| step.deletion_policy == DeletionPolicy::Delete) {
            return Ok(None);
        }
        let mut sameness = Sameness::Same;
        if name.extent == NameExtent::Place && claim.step.target.name != other.step.target.name {
            let here = self.place_of_side(&claim.side, &self.scope_of_side(&claim.side).await?);
            let there = self.place_of_side(&other.side, &self.scope_of_side(&other.side).await?);
            let places = here.compare(&there, &|_, _| false);
            sameness = places.proven();
            if sameness == Sameness::Different || places.evidence == Evidence::Part {
                return Ok(None);
            }
        }
        Ok(Some(NameConflict {
            step: claim.step.id,
            stack: other.step.stack.clone(),
            label: other.step.label.clone(),
            fate: OwnerFate::New,
            has_same_type,
            comparison: Comparison { sameness, evidence: Evidence::Name },
        }))
    }

    /// The rows of other types that have an object being deleted. A resource that has several objects is deleted unless all of
    /// them have such an owner.
    pub(super) async fn owners_of_other_types(
        &self,
        deleted: &ObjectToDelete<'_>,
    ) -> Result<Vec<OtherOwner>, StoreError> {
        let own = deleted.held;
        let type_name = &own.object.type_name;
        let namespace = namespace_of(type_name);
        self.loaded().await?;
        let has_others =
            self.names().types.iter().any(|other| other != type_name && namespace_of(other) == namespace);
        if !has_others {
            return Ok(Vec::new());
        }
        self.complete_names(namespace).await?;
        let subject = self.subject(own, described(own.object)).await?;
        let names = self.names_of(&[&subject]).await.pop().unwrap_or_default();
        let side = ComparedObject { stack: &own.row.stack, subject, endpoint: None, may_connect: true };
        let reader = self.shared.store.reader();
        let mut owners = Vec::new();
        for name in names.iter().filter(|name| name.extent != NameExtent::Derived) {
            let earlier = owners.len();
            let rows = self.names().rows(name);
            for id in rows {
                let Some(row) = reader.row(&id).await? else { continue };
                let Some(object) = row.current.as_ref().filter(|object| object.type_name != *type_name)
                else {
                    continue;
                };
                let other = RowObject { row: &row, object };
                if self.extent_of_name(other, described(object), name).await?.is_none()
                    || row.id != own.row.id
                        && self.is_declared_distinct(self.is_distinct(own.row), other).await?
                {
                    continue;
                }
                let sameness = self.compare_places(deleted.pinned, &side, other, name.extent).await?;
                tracing::debug!(
                    target: "formwork::inference",
                    deleted = %own.row.label, other = %row.label, ?sameness,
                    "compared the places of two objects with one name and different types"
                );
                if sameness != Sameness::Different {
                    let record = reader.object(row.stack.as_str()).await?;
                    owners.push(self.other_owner(own, other, record.as_ref(), sameness == Sameness::Same));
                }
            }
            if owners.len() == earlier {
                return Ok(Vec::new());
            }
        }
        Ok(owners)
    }

    /// The extent of a name for an object with these properties; `None` if it has other names. The index also has the
    /// names that it had earlier.
    async fn extent_of_name(
        &self,
        held: RowObject<'_>,
        properties: Json,
        name: &Name,
    ) -> Result<Option<NameExtent>, StoreError> {
        let subject = self.subject(held, properties).await?;
        let names = self.names_of(&[&subject]).await;
        Ok(names.iter().flatten().find(|own| own.key == name.key).map(|own| own.extent))
    }

    /// Describes a row's object, with these properties and its target, for computing its names.
    async fn subject(&self, held: RowObject<'_>, properties: Json) -> Result<NamedObject, StoreError> {
        let target = self.target_of(held, &self.plan.project).await?.map(Arc::new);
        Ok(NamedObject { type_name: held.object.type_name.clone(), properties, target })
    }

    /// Whether a stack is one of the plan's.
    fn has_stack(&self, id: &StackId) -> bool {
        self.plan.stacks.iter().any(|stack| stack.id == *id)
    }

    pub(super) fn changes(&self) -> &PlannedChanges {
        self.changes.get_or_init(|| PlannedChanges::from_plan(&self.plan))
    }
}

/// Whether two steps repeat one declaration within a stack.
fn declare_the_same(one: &Step, other: &Step) -> bool {
    one.type_name == other.type_name && one.stack == other.stack && one.after == other.after
}

/// Whether a create only repeats a resource of its own stack, as two records that validate one certificate do. It then
/// overwrites nothing, and only the last of the two deletes the object.
fn is_repetition(PlannedCreate { step, side }: &PlannedCreate<'_>, row: &Row, object: &Object) -> bool {
    let declared = || step.after.as_ref().and_then(Planned::comparable);
    row.stack == step.stack
        && object.type_name == step.type_name
        && object.deletion_policy != DeletionPolicy::Protect
        && same(&side.subject.properties, &stored_outline(&object.sent))
        && declared().is_none_or(|declared| same(&declared, &object.sent.comparable()))
}
