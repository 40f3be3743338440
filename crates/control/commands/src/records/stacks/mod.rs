//! Reads and writes the record of a stack: its label, policies, outputs and origin. Its rows are stored separately.
//!
//! The submodules hold the parts of that record, and the changes to them: policies, outputs, origin and
//! what an apply has yet to confirm.

pub mod absent_roots;
pub mod expiry;
pub mod guests;
pub mod origin;
pub mod outputs;
pub mod paused;
pub mod policies;
pub(crate) mod rolled_back;
pub mod root_states;
pub mod secret_outputs;
pub mod settings;
mod unconfirmed_outputs;
mod unconfirmed_safeguards;
pub(crate) mod upstreams;

use super::effects::Author;
use super::former_addresses::InterruptedRenames;
use super::selection::{Owner, covers_stack};
use formwork_access::authorise;
use formwork_access::stacks::stack_request;
use formwork_core_model::restore::RestoreRole;
use formwork_core_model::{
    Action, Desired, Digest, Generation, Json, Label, Mode, OperationKind, Ownership, Plan, PlannedStack,
    ProjectId, Row, RowId, RowRef, StackId, Step, TARGET_STACK, Timestamp, TypeName, digest_of,
    is_target_stack,
};
use formwork_deploy::authorise::AuthorisedCaller;
use formwork_engine::progress::Phase;
use formwork_engine::{Ending, progress};
use formwork_forma_model::{Forma, Safeguards, SourceInputs, Stack, is_forma_stack, stack_id};
use formwork_identity::Principal;
use formwork_planner::ReferenceNames;
use formwork_services::error::ControlError;
use formwork_services::query::{Query, Searchable};
use formwork_services::records::damaged::reported;
use formwork_services::request::environment::EnvironmentName;
use formwork_services::services::{Services, loaded};
use formwork_store_core::{
    Link, ListQuery, ObjectChange, ObjectWrite, Original, Reader, Record, STACK_LABEL_KEY, STACK_TYPE,
    StackFacet, StoreError, StoredObject, StoredRecord, TargetUse, UniqueKey, UnreadableRecord, UseFilter,
};
use futures_util::future::{join, try_join_all};
use guests::GuestVersion;
use secret_outputs::sealed_outputs;
use serde::{Deserialize, Serialize};
use settings::SettingChange;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

/// The object type of the records.
pub const STACK: &str = STACK_TYPE;

/// The link that lists a project's stacks.
fn listed() -> Link {
    Link { field: "live".to_owned(), to: "forma_stacks".to_owned() }
}

/// The stored record of a stack, apart from its rows.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct StackDoc {
    pub label: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    /// Its own policies, and references to those that it shares.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub policies: Vec<Json>,
    /// Whether its policies were restored from a backup, and wait for an operator.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub policies_paused: bool,
    /// Whether the schedules of its generators wait likewise.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub rotations_paused: bool,
    /// When an operator discarded them. No schedule acts on a value that was drawn before.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rotations_discarded_at: Option<Timestamp>,
    /// The caller who last changed its policies, if there were stacks that they could not destroy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) policy_author: Option<Author>,
    /// The named policies of which it is a guest, as they were when it became one.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) guest_of: BTreeMap<String, GuestVersion>,
    /// The id of the project of formae that owns it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) source_project: Option<String>,
    /// The environment of that project which it belongs to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) source_environment: Option<EnvironmentName>,
    /// The forma of the last reconcile that changed it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) source_file: Option<String>,
    /// The keyed digest of the variables of that reconcile.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) source_inputs: Option<Digest>,
    /// The forma of the last such reconcile that declared resources for it. Another may hold only its policies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) resources_file: Option<String>,
    /// Whether its source declares no resources, so that having none is no failure.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_declared_empty: bool,
    /// The resources that another file has added with `--only` or `--exclude`, or moved in with a patch. A destroy of the stack's file leaves them.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) added_by_other_files: BTreeSet<Label>,
    /// The stack that it was before its last rename.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) renamed_from: Option<FormerStack>,
    #[serde(default, skip_serializing_if = "InterruptedRenames::is_empty")]
    pub(crate) interrupted_renames: InterruptedRenames,
    /// The safeguards inherited by resources that other formae add to the stack.
    #[serde(default, skip_serializing_if = "Safeguards::is_unset")]
    pub safeguards: Safeguards,
    /// Those of them that some of its resources may still lack.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) unconfirmed_safeguards: Option<unconfirmed_safeguards::UnconfirmedSafeguards>,
    #[serde(default, skip_serializing_if = "outputs::OutputDeclarations::is_empty")]
    pub outputs: outputs::OutputDeclarations,
    /// The outputs that the running operation declares, if it changes or removes any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) pending_outputs: Option<outputs::OutputDeclarations>,
    /// The names of the outputs that have no value yet, because the apply which added them has not succeeded.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) unconfirmed_outputs: BTreeSet<String>,
    /// The lookups of the last reconcile that changed it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) lookups: Vec<formwork_forma_model::Lookup>,
    /// The Terraform states that its roots have taken the place of.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) root_states: root_states::RecordedStates,
    /// Its earlier lookups of outputs, whose answers some of its resources may still have.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) unconfirmed_lookups: Vec<formwork_forma_model::Lookup>,
    #[serde(default, skip_serializing_if = "super::upstream::TakenValues::is_empty")]
    pub(crate) taken: super::upstream::TakenValues,
    /// The stacks that it comes after by a declared dependency, as of its last apply together with them.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) after: BTreeSet<String>,
    /// The rows whose writes had replaced something when a restore or a rollback was to undo them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) undo_marks: UndoMarks,
    /// The changes that rollbacks have taken back since its whole source was last applied.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) rolled_back: Vec<rolled_back::RolledBack>,
}

/// A stack that was renamed. The time distinguishes it from a later stack with the same label.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct FormerStack {
    pub(crate) label: String,
    pub(crate) created_at: Timestamp,
}

impl StackDoc {
    /// The project directory and the environment that the stack belongs to.
    pub fn owner(&self) -> Owner {
        let environment = self.source_environment.as_ref().map(ToString::to_string);
        Owner { project: self.source_project.clone(), environment }
    }

    /// The forma of the last reconcile that changed it.
    pub fn source_file(&self) -> Option<&str> {
        self.source_file.as_deref()
    }

    /// The record after a forma is applied. An omitted description is kept. So are the policies of a stack that the
    /// forma does not declare and, in a patch, the policies that it does not name.
    pub(crate) fn declared(label: &str, declared: Option<&Stack>, mode: Mode, before: Option<&Self>) -> Self {
        let before = before.cloned().unwrap_or_default();
        let Some(stack) = declared else { return Self { label: label.to_owned(), ..before } };
        let mut guest_of = before.guest_of.clone();
        guest_of.retain(|label, _| before.shared_policies().any(|used| used == label));
        let own = stack.policies.clone().unwrap_or_default();
        let policies = match mode {
            Mode::Reconcile => own,
            Mode::Patch => attached(before.policies, own),
        };
        Self {
            label: label.to_owned(),
            description: stack.description.clone().or(before.description),
            policies_paused: before.policies_paused && !policies.is_empty(),
            policies,
            guest_of,
            safeguards: match mode {
                Mode::Reconcile => stack.safeguards,
                Mode::Patch => stack.safeguards.or(before.safeguards),
            },
            outputs: if mode == Mode::Patch { before.outputs } else { outputs::OutputDeclarations::new() },
            ..before
        }
    }

    /// Whether it stays without any resource, for the sake of its declared outputs or policies.
    pub(crate) fn outlives_resources(&self) -> bool {
        let outputs = self.pending_outputs.as_ref().unwrap_or(&self.outputs);
        self.is_declared_empty && !(outputs.is_empty() && self.policies.is_empty())
    }

    /// The labels of the named policies that it refers to.
    pub(crate) fn shared_policies(&self) -> impl Iterator<Item = &str> {
        self.policies.iter().filter_map(|policy| policy["$ref"].as_str()?.strip_prefix("policy://"))
    }
}

impl Record for StackDoc {
    const TYPE: &'static str = STACK;

    fn keys(&self) -> Vec<UniqueKey> {
        vec![UniqueKey { key: STACK_LABEL_KEY.to_owned(), value: self.label.clone() }]
    }

    fn links(&self) -> Vec<Link> {
        [vec![listed()], root_states::links(self.root_states.values())].concat()
    }
}

/// Merges `more` into a stack's policies. A stack has one policy of each type, and each shared one once.
fn attached(mut policies: Vec<Json>, more: Vec<Json>) -> Vec<Json> {
    let key = |policy: &Json| [policy.get("$ref").cloned(), policy.get("Type").cloned()];
    for policy in more {
        match policies.iter_mut().find(|known| key(known) == key(&policy)) {
            Some(known) => *known = policy,
            None => policies.push(policy),
        }
    }
    policies
}

/// A stack that a forma names, with its record if it exists.
pub struct NamedStack {
    pub(crate) label: String,
    pub id: StackId,
    pub record: Option<StackRecord>,
    /// For a stack that a rename creates, the record that it starts from.
    pub(crate) inherited: Option<StackDoc>,
    /// The flags that the forma sets to true for it, if `--only` leaves out its declaration.
    pub(crate) added_flags: Safeguards,
}

impl NamedStack {
    /// The time from which its TTL counts; `None` for a new stack.
    pub(crate) fn created_at(&self) -> Option<Timestamp> {
        match &self.record {
            Some(record) => Some(record.created_at),
            None => Some(self.inherited.as_ref()?.renamed_from.as_ref()?.created_at),
        }
    }

    /// The document of its record, if it exists.
    pub(crate) fn doc(&self) -> Option<&StackDoc> {
        self.record.as_ref().map(|record| &record.doc)
    }

    /// The records of those of these stacks that exist.
    pub(crate) fn docs(stacks: &[Self]) -> Vec<StackDoc> {
        stacks.iter().filter_map(Self::doc).cloned().collect()
    }

    /// The write that creates or replaces its record. It fails if the record has changed since it was read.
    pub(crate) fn write(&self, project: &ProjectId, doc: &StackDoc) -> ObjectWrite {
        doc.write(self.id.as_str(), Some(project), self.record.as_ref().map(|record| &record.original))
    }
}

/// Changes to the records of stacks and policies.
#[derive(Default)]
pub(crate) struct RecordChanges {
    pub(crate) writes: Vec<ObjectWrite>,
    /// The same changes, as a plan shows them.
    pub(crate) settings: Vec<SettingChange>,
}

/// The parsed record of an existing stack.
pub struct StackRecord {
    pub id: StackId,
    pub doc: StackDoc,
    /// The time from which its TTL counts.
    pub created_at: Timestamp,
    pub(crate) original: Original,
}

impl StackRecord {
    pub(crate) fn decode(object: StoredObject) -> Result<Self, UnreadableRecord> {
        StackDoc::decode(object).map(Self::from)
    }
}

impl From<StoredRecord<StackDoc>> for StackRecord {
    fn from(StoredRecord { id, doc, created_at, original, .. }: StoredRecord<StackDoc>) -> Self {
        // A rename must not extend a TTL.
        let created_at = doc.renamed_from.as_ref().map_or(created_at, |former| former.created_at);
        Self { id: id.into(), doc, created_at, original }
    }
}

/// The stacks of a project whose label matches the query's `field`, ordered by label. If the query lists exact
/// labels, only those records are read.
pub async fn stack_records(
    services: &Services,
    project: &ProjectId,
    query: &Query,
    field: &str,
) -> Result<Vec<StackRecord>, ControlError> {
    let mut records = match query.only(field) {
        Some(labels) => stacks_named(services, project, labels).await?,
        None => all_stacks(&*services.reader, project).await?,
    };
    records.retain(|record| query.allows(field, &record.doc.label));
    records.sort_by(|left, right| left.doc.label.cmp(&right.doc.label));
    Ok(records)
}

/// The stacks of a project that can be read, ordered by label. The others are logged, so that background work goes on.
pub async fn readable_stacks(
    services: &Services,
    project: &ProjectId,
) -> Result<Vec<StackRecord>, ControlError> {
    Ok(readable(services.reader.objects(&stacks_of(project)).await?.items))
}

/// Those of them that have policies.
pub async fn readable_with_policies(
    services: &Services,
    project: &ProjectId,
) -> Result<Vec<StackRecord>, ControlError> {
    Ok(readable(services.reader.objects(&StackFacet::HasPolicies.query(project)).await?.items))
}

/// Those of them that have, or may have, a resource of one of these types.
pub async fn readable_with_types(
    services: &Services,
    project: &ProjectId,
    types: Vec<TypeName>,
) -> Result<Vec<StackRecord>, ControlError> {
    let uses = services.reader.target_uses(project, UseFilter::Types(types)).await?;
    Ok(readable(records_among(&*services.reader, &uses).await?))
}

/// The records of those of these labels that exist.
pub(crate) async fn stacks_named(
    services: &Services,
    project: &ProjectId,
    labels: Vec<&str>,
) -> Result<Vec<StackRecord>, ControlError> {
    let ids: Vec<String> = labels.into_iter().map(|label| stack_id(project, label).to_string()).collect();
    let objects = services.reader.objects_by_id(&ids).await?.into_values();
    Ok(objects.map(StackRecord::decode).collect::<Result<_, _>>()?)
}

/// The desired stacks, and those that a forma declares or gives outputs without resources. Of these, a whole reconcile
/// creates the declared ones that have outputs; the others must exist.
pub(crate) async fn known_stacks(
    services: &Services,
    desired: &Desired,
    forma: &Forma,
    mode: Mode,
) -> Result<Vec<NamedStack>, ControlError> {
    let mut known: Vec<NamedStack> = Vec::new();
    for stack in desired.stacks.iter().filter(|stack| !is_target_stack(&stack.id)) {
        known.push(known_stack(services, &desired.project, &stack.key.name).await?);
    }
    let with_outputs = forma.all_outputs().filter_map(|output| output.stack);
    let mut labels: Vec<&str> = forma.stacks.iter().map(|stack| &*stack.label).chain(with_outputs).collect();
    labels.dedup();
    for label in labels {
        if known.iter().all(|known| known.label != label) {
            let without_resources = known_stack(services, &desired.project, label).await?;
            let publishes = forma.all_outputs().any(|output| output.stack == Some(label));
            if without_resources.record.is_some() || publishes && declares_empty(forma, mode, label) {
                known.push(without_resources);
            }
        }
    }
    Ok(known)
}

/// Whether a request reconciles a whole forma that declares a stack without resources.
fn declares_empty(forma: &Forma, mode: Mode, label: &str) -> bool {
    mode == Mode::Reconcile
        && forma.selection.only.is_empty()
        && !forma.leaves_out()
        && forma.stacks.iter().any(|stack| *stack.label == *label)
        && forma.resources.iter().all(|resource| *resource.stack != *label)
}

/// Loads a stack by its label. One that does not exist has no record.
pub async fn known_stack(
    services: &Services,
    project: &ProjectId,
    label: &str,
) -> Result<NamedStack, ControlError> {
    let id = stack_id(project, label);
    let record = loaded::record::<StackDoc>(&*services.reader, id.as_str()).await?.map(StackRecord::from);
    Ok(NamedStack {
        label: label.to_owned(),
        id,
        record,
        inherited: None,
        added_flags: Safeguards::default(),
    })
}

/// Loads several stacks by label, including those that do not exist.
pub(crate) async fn stacks_labelled(
    services: &Services,
    project: &ProjectId,
    labels: &BTreeSet<String>,
) -> Result<Vec<NamedStack>, ControlError> {
    try_join_all(labels.iter().map(|label| known_stack(services, project, label))).await
}

/// The writes that update stack records to match a forma. `shared` holds the named policies, and `absent` the records of
/// its roots that do not exist.
#[allow(clippy::too_many_arguments, reason = "it has one caller, which reads the records")]
fn record_writes(
    services: &Services,
    forma: &Forma,
    mode: Mode,
    origin: &origin::Origin,
    plan: &Plan,
    known: &[NamedStack],
    shared: &BTreeMap<String, Json>,
    absent: &[StoredRecord<absent_roots::AbsentRoot>],
) -> RecordChanges {
    let mut writes = Vec::new();
    let mut settings = Vec::new();
    let references = ReferenceNames::from_steps(&plan.steps);
    for stack @ NamedStack { label, id, record, inherited, added_flags } in known {
        let declared = forma.stacks.iter().find(|stack| *stack.label == **label);
        let origin = origin.of_stack(forma, label);
        let before = stack.doc().or(inherited.as_ref()).cloned();
        let mut after = StackDoc::declared(label, declared, mode, before.as_ref());
        after.safeguards = added_flags.or(after.safeguards);
        after.outputs.extend(outputs::declared(forma, label));
        after.outputs.extend(sealed_outputs(services, forma, label, id, before.as_ref()));
        let mut before = before.unwrap_or_default();
        // The record is written when the operation begins, so new outputs and safeguards are marked until it
        // succeeds.
        unconfirmed_outputs::mark(forma, &mut before, &mut after);
        unconfirmed_safeguards::mark(forma, mode, plan, id, &mut before, &mut after);
        let place = |member: &str| forma.source_map.place(&declared?.path.key(member));
        // A new origin alone is not a change, so a forma that matches its stack has an empty plan from anywhere.
        let records_origin = mode == Mode::Reconcile
            && (record.is_none()
                || origin.takes_over(&before)
                || plan.steps.iter().any(|step| step.stack == *id && step.action != Action::NoOp)
                || !SettingChange::of_stack(&before, &after, shared, &references, place).is_empty());
        if mode == Mode::Patch
            && plan.steps.iter().any(|step| step.stack == *id && step.action != Action::NoOp)
        {
            super::lookups::keep_capabilities(forma, label, &mut after.lookups);
        }
        if records_origin || record.is_none() || !forma.selection.adopt.is_empty() {
            // A root that is created again still stands for its retired backend.
            for root in absent.iter().map(|record| &record.doc) {
                if root.stack == *label && root.source_project.as_deref() == origin.project() {
                    after.root_states.insert(root.label.clone(), root.state.clone());
                }
            }
            root_states::record(forma, label, &mut after.root_states);
        }
        if records_origin {
            origin.record(&mut after);
            upstreams::record(forma, &mut after);
            after.source_inputs = inputs_digest(services, forma.inputs_of(label));
            after.lookups = super::lookups::kept(forma, label);
            if forma.resources.iter().any(|resource| *resource.stack == **label) {
                after.resources_file.clone_from(&after.source_file);
            } else if origin.takes_over(&before)
                || after.resources_file == after.source_file && after.source_inputs != before.source_inputs
            {
                // Under another owner or with other variables, this file has not declared the resources.
                after.resources_file = None;
            }
            // The other resources are still those of the earlier file.
            let is_partial = !forma.selection.only.is_empty() || !forma.selection.exclude.is_empty();
            if !is_partial {
                after.rolled_back.clear();
            }
            if is_partial && before.resources_file.is_some() && !origin.may_take_over() {
                after.source_file.clone_from(&before.source_file);
                after.resources_file.clone_from(&before.resources_file);
            }
        }
        if declares_empty(forma, mode, label) {
            // A file with only the settings of another file's stack does not bring that into the plan.
            after.is_declared_empty |= record.is_none() || plan.stacks.iter().any(|stack| stack.id == *id);
        } else if mode == Mode::Reconcile && forma.resources.iter().any(|resource| *resource.stack == **label)
        {
            after.is_declared_empty = false;
        }
        let is_own_file = after.resources_file == origin.file;
        for step in plan.steps.iter().filter(|step| step.stack == *id) {
            // What a patch creates has a mark in its row.
            let is_added = records_origin && step.row.existing().is_none()
                || step.move_source().is_some_and(|source| source.stack.is_some());
            if is_own_file && records_origin {
                after.added_by_other_files.remove(&step.label);
            } else if !is_own_file && is_added {
                after.added_by_other_files.insert(step.label.clone());
            }
        }
        after.source_environment = origin.environment_after(mode, &before);
        let changes = SettingChange::of_stack(&before, &after, shared, &references, place);
        let is_same_origin = before.source_file == after.source_file
            && before.source_inputs == after.source_inputs
            && before.resources_file == after.resources_file
            && before.added_by_other_files == after.added_by_other_files;
        let is_same_otherwise = before.lookups == after.lookups
            && before.is_declared_empty == after.is_declared_empty
            && before.after == after.after
            && before.rolled_back == after.rolled_back
            && before.root_states == after.root_states
            && before.unconfirmed_safeguards == after.unconfirmed_safeguards;
        if record.is_some() && changes.is_empty() && is_same_origin && is_same_otherwise {
            continue;
        }
        settings.extend(changes);
        unconfirmed_outputs::hold_back(&before, &mut after);
        writes.push(stack.write(&plan.project, &after));
    }
    RecordChanges { writes, settings }
}

/// The digest of a forma's variables, as the record of a stack keeps it.
pub(crate) fn inputs_digest(services: &Services, inputs: Option<&SourceInputs>) -> Option<Digest> {
    inputs.map(|inputs| digest_of(&services.key, &Json::from(inputs.digest.as_str())))
}

/// The [records](stack_records) that the caller may list, in the environment that it has selected.
pub async fn visible_stacks(
    services: &Services,
    principal: &Principal,
    project: &ProjectId,
    query: &Query,
    field: &str,
) -> Result<Vec<StackRecord>, ControlError> {
    let stacks = stack_records(services, project, query, field).await?;
    listable(principal, project, stacks, &query.only(field).unwrap_or_default())
}

/// Whether the caller has one of some actions on a stack. The audit log gets no denial.
pub(crate) fn may_any(principal: &Principal, actions: &[&str], project: &ProjectId, stack: &str) -> bool {
    actions.iter().any(|action| authorise::may(principal, &stack_request(action, project, stack)))
}

/// The label of a stack or the name of a formation; the id if it has no record.
pub(crate) async fn name_of_stack(services: &Services, stack: &StackId) -> Result<String, ControlError> {
    if is_target_stack(stack) {
        return Ok(TARGET_STACK.to_owned());
    }
    let Some(record) = services.reader.object(stack.as_str()).await? else { return Ok(stack.to_string()) };
    let member = if record.type_name == STACK { "label" } else { "name" };
    let name = record.names().stack().ok_or_else(|| UnreadableRecord::at(&record, member))?;
    Ok(name.to_owned())
}

/// `STACK/LABEL` in backticks, for a message; `None` if the caller may not see the row.
pub(crate) async fn visible_name(
    services: &Services,
    caller: &AuthorisedCaller,
    row: &Row,
) -> Result<Option<String>, ControlError> {
    if !caller.sees_row(row).await? {
        return Ok(None);
    }
    Ok(Some(format!("`{}/{}`", name_of_stack(services, &row.stack).await?, row.label)))
}

/// The number of live rows in each of some stacks, from the index of targets. A stack is left out if only its rows can tell,
/// or if one of its entries `needs_rows`.
pub async fn counted_rows(
    services: &Services,
    project: &ProjectId,
    stacks: Vec<StackId>,
    needs_rows: impl Fn(&TargetUse) -> bool,
) -> Result<BTreeMap<StackId, usize>, ControlError> {
    let mut counts: BTreeMap<StackId, usize> = stacks.iter().map(|stack| (stack.clone(), 0)).collect();
    let mut types = BTreeSet::new();
    for used in services.reader.target_uses(project, UseFilter::Stacks(stacks)).await? {
        // A row that is moving between two targets has an entry at each.
        let is_at_several = !types.insert((used.stack.clone(), used.at.type_name.clone()));
        if is_at_several || used.is_unknown() || needs_rows(&used) {
            counts.remove(&used.stack);
        } else if let Some(count) = counts.get_mut(&used.stack) {
            *count += used.rows;
        }
    }
    Ok(counts)
}

/// The label of each of these stacks with its rows, which are read at once.
pub async fn stacks_with_rows(
    services: &Services,
    stacks: Vec<StackRecord>,
) -> Result<Vec<(String, Vec<Row>)>, ControlError> {
    let ids: Vec<StackId> = stacks.iter().map(|stack| stack.id.clone()).collect();
    let mut rows = services.reader.rows_of_stacks(&ids).await?.into_iter().peekable();
    let mut all = Vec::new();
    for stack in stacks {
        let own = std::iter::from_fn(|| rows.next_if(|row| row.stack == stack.id)).collect();
        all.push((stack.doc.label, own));
    }
    Ok(all)
}

/// The rows of all of a project's stacks, by label.
pub(crate) async fn stack_rows(
    services: &Services,
    project: &ProjectId,
) -> Result<Vec<(String, Vec<Row>)>, ControlError> {
    let _phase = progress::enter(Phase::LoadingState);
    // Dependents of a destroyed resource may be in any stack.
    let query = Query::default();
    let (stacks, targets) =
        join(stack_records(services, project, &query, "stack"), services.targets(project)).await;
    let mut all = stacks_with_rows(services, stacks?).await?;
    all.push((TARGET_STACK.to_owned(), targets?.rows.clone()));
    Ok(all)
}

/// Keeps the stacks that the caller may list, in the environment that it has selected. `named` are those that its request
/// names.
///
/// # Errors
/// `VALIDATION_FAILED` if one of those belongs to another environment.
pub fn listable(
    principal: &Principal,
    project: &ProjectId,
    stacks: Vec<StackRecord>,
    named: &[&str],
) -> Result<Vec<StackRecord>, ControlError> {
    let may = |label: &str| authorise::may(principal, &stack_request("stacks:ListStacks", project, label));
    let mut visible = Vec::new();
    for stack in stacks {
        if may(&stack.doc.label) && covers_stack(principal, &stack.doc, named)? {
            visible.push(stack);
        }
    }
    Ok(visible)
}

/// The write that deletes a stack's record, if the ending operation leaves the stack empty and was meant to.
pub async fn emptied(
    reader: &dyn Reader,
    planned: &PlannedStack,
    record: &StoredObject,
    ending: &Ending<'_>,
) -> Result<Option<ObjectWrite>, StoreError> {
    let stack = &planned.id;
    // A row may have moved out, or not have moved in.
    let remains = |row: &Row| row.is_live() && row.stack == *stack;
    let steps = ending.plan.steps.iter().filter(|step| step.stack == *stack);
    if steps.filter_map(|step| (ending.rows)(&step.row)).any(remains)
        || is_still_declared(planned, record, ending)
    {
        return Ok(None);
    }
    for row in reader.rows(stack).await? {
        let as_left = (ending.rows)(&RowRef::Existing(row.id.clone()));
        if remains(as_left.unwrap_or(&row)) {
            return Ok(None);
        }
    }
    Ok(Some(ObjectWrite::Delete { id: stack.to_string() }))
}

/// Whether a stack is still wanted, even if the ending operation leaves it without resources.
fn is_still_declared(stack: &PlannedStack, record: &StoredObject, ending: &Ending<'_>) -> bool {
    let plan = ending.plan;
    let own: Vec<&Step> = plan.steps.iter().filter(|step| step.stack == stack.id).collect();
    // A rename is repeated only if its new stack does not exist.
    let has_not_arrived = |step: &&Step| (ending.rows)(&step.row).is_some_and(|row| row.stack != stack.id);
    if plan.kind == OperationKind::Delete || own.iter().any(has_not_arrived) {
        return false;
    }
    let doc = StackDoc::from_document(&record.id, &record.doc).unwrap_or_default();
    let renames_it =
        |change: &SettingChange| change.kind == "label" && change.before == Some(doc.label.as_str().into());
    if doc.is_declared_empty && !SettingChange::of_plan(plan).iter().any(renames_it) {
        return doc.outlives_resources() || !ending.has_finished(&stack.id);
    }
    let moves_out =
        |step: &Step| step.move_source().is_some_and(|source| source.stack == Some(&*stack.key.name));
    let creates =
        |step: &&Step| matches!(step.action, Action::Create | Action::Replace | Action::Adopt { .. });
    let changes_only_settings = own.is_empty() && stack.metadata.is_some();
    // A restore has cleared the settings of a stack that its apply created. Any other was there before.
    let is_restored = matches!(plan.restore, Some(RestoreRole::Restore { .. }))
        && (!doc.policies.is_empty() || !doc.outputs.is_empty());
    own.iter().any(creates) || (changes_only_settings || is_restored) && !plan.steps.iter().any(moves_out)
}

/// The write that confirms the outputs, flags and renames of a stack, given as its record, as far as the ending operation does.
pub async fn confirmed(
    reader: &dyn Reader,
    stack: StoredObject,
    ending: &Ending<'_>,
) -> Result<Option<ObjectWrite>, StoreError> {
    // A damaged record must not keep an operation from ending.
    let Some(mut record) = reported(StackRecord::decode(stack)) else { return Ok(None) };
    let has_outputs = unconfirmed_outputs::confirm(&record.id, &mut record.doc, ending);
    let has_flags = unconfirmed_safeguards::confirm(reader, &record.id, &mut record.doc, ending).await?;
    let has_renames = record_renames(&record.id, &mut record.doc, ending);
    let has_answers = super::upstream::confirm(&record.id, &mut record.doc, ending);
    if !has_outputs && !has_flags && !has_renames && !has_answers {
        return Ok(None);
    }
    let change = policies::rewrite(reader, &ending.plan.project, &record).await?;
    Ok(Some(ObjectWrite::Update(ObjectChange { expected_version: None, ..change })))
}

/// The records of all stacks, in one query. With pages, a stack deleted in between would cause another to be
/// skipped.
pub(crate) async fn all_stacks(
    reader: &dyn Reader,
    project: &ProjectId,
) -> Result<Vec<StackRecord>, ControlError> {
    Ok(StackDoc::list(reader, &stacks_of(project)).await?.map(StackRecord::from).items)
}

/// The records of the stacks that have a facet, ordered by label. The others are not read.
pub(crate) async fn stacks_with(
    reader: &dyn Reader,
    project: &ProjectId,
    facet: StackFacet<'_>,
) -> Result<Vec<StackRecord>, ControlError> {
    let mut records = StackDoc::list(reader, &facet.query(project)).await?.map(StackRecord::from).items;
    records.sort_by(|left, right| left.doc.label.cmp(&right.doc.label));
    Ok(records)
}

/// The undecoded records of the stacks among some entries of the index of targets.
pub(crate) async fn records_among(
    reader: &dyn Reader,
    uses: &[TargetUse],
) -> Result<Vec<StoredObject>, StoreError> {
    let ids: Vec<String> =
        uses.iter().filter(|used| is_forma_stack(&used.stack)).map(|used| used.stack.to_string()).collect();
    Ok(reader.objects_by_id(&ids).await?.into_values().collect())
}

/// The records that can be decoded, ordered by label. The others are logged.
fn readable(objects: Vec<StoredObject>) -> Vec<StackRecord> {
    let mut records: Vec<_> = objects.into_iter().map(StackRecord::decode).filter_map(reported).collect();
    records.sort_by(|left, right| left.doc.label.cmp(&right.doc.label));
    records
}

fn stacks_of(project: &ProjectId) -> ListQuery {
    StackDoc::query().in_project(project).linked(listed())
}

/// The ids of the stacks of a project, ordered by label.
pub(crate) async fn stack_ids(
    reader: &dyn Reader,
    project: &ProjectId,
) -> Result<Vec<StackId>, ControlError> {
    let mut records = all_stacks(reader, project).await?;
    records.sort_by(|left, right| left.doc.label.cmp(&right.doc.label));
    Ok(records.into_iter().map(|record| record.id).collect())
}

impl Searchable for StackRecord {
    fn values(&self, field: &str) -> Vec<Cow<'_, str>> {
        match field {
            "label" => vec![Cow::Borrowed(&*self.doc.label)],
            "policy" => self.doc.policies.iter().filter_map(policies::label_of).map(Cow::Owned).collect(),
            _ => Vec::new(),
        }
    }
}

/// The stacks that a plan changes, by label.
pub(crate) fn labels_of(plan: &Plan) -> BTreeSet<String> {
    let names = plan.stacks.iter().map(|stack| &*stack.key.name);
    names.filter(|name| *name != TARGET_STACK).map(str::to_owned).collect()
}

/// The marked rows of a stack. A mark holds until the row's next write, which changes its generation.
pub(crate) type UndoMarks = BTreeMap<RowId, Generation>;

/// The labels of the stacks that a forma declares or has resources in.
pub(crate) fn stack_labels(forma: &Forma) -> BTreeSet<String> {
    let used = forma.resources.iter().map(|resource| resource.stack.to_string());
    used.chain(forma.stacks.iter().map(|stack| stack.label.to_string())).collect()
}

/// Updates the interrupted renames of a stack when an operation ends. Returns whether `doc` has changed.
pub(crate) fn record_renames(stack: &StackId, doc: &mut StackDoc, ending: &Ending<'_>) -> bool {
    // Auto-reconcile, a cascade and a state edit plan from the rows, and so say nothing about the source.
    let is_reconciled =
        ending.plan.stacks.iter().any(|planned| planned.id == *stack && planned.ownership == Ownership::Full);
    doc.interrupted_renames.update(stack, ending, is_reconciled)
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::Path;
    use serde_json::json;

    fn stack(description: Option<&str>, policies: Option<Vec<Json>>) -> Stack {
        Stack {
            label: "s".into(),
            alias: None,
            description: description.map(str::to_owned),
            policies,
            safeguards: Safeguards::default(),
            outputs: indexmap::IndexMap::new(),
            path: Path::root(),
        }
    }

    fn ttl(seconds: u32) -> Json {
        json!({ "Type": "ttl", "TTLSeconds": seconds, "OnDependents": "abort" })
    }

    fn before() -> StackDoc {
        StackDoc {
            label: "s".to_owned(),
            description: Some("what it is for".to_owned()),
            policies: vec![ttl(60), json!({ "$ref": "policy://nightly" })],
            ..StackDoc::default()
        }
    }

    #[test]
    fn a_description_that_is_not_given_stays() {
        for mode in [Mode::Reconcile, Mode::Patch] {
            let after = StackDoc::declared("s", Some(&stack(None, None)), mode, Some(&before()));
            assert_eq!(after.description.as_deref(), Some("what it is for"));
            let other = stack(Some("other"), None);
            let after = StackDoc::declared("s", Some(&other), mode, Some(&before()));
            assert_eq!(after.description.as_deref(), Some("other"));
            assert_eq!(StackDoc::declared("s", None, mode, Some(&before())), before());
        }
    }

    #[test]
    fn policies_that_are_as_declared_are_no_change() {
        let declared = stack(None, Some(before().policies));
        for mode in [Mode::Reconcile, Mode::Patch] {
            assert_eq!(StackDoc::declared("s", Some(&declared), mode, Some(&before())), before());
        }
    }

    #[test]
    fn a_patch_detaches_no_policy() {
        let declared = stack(None, Some(vec![ttl(5), json!({ "Type": "auto-reconcile" })]));
        let patched = StackDoc::declared("s", Some(&declared), Mode::Patch, Some(&before()));
        let nightly = json!({ "$ref": "policy://nightly" });
        assert_eq!(patched.policies, [ttl(5), nightly, json!({ "Type": "auto-reconcile" })]);
        let nothing = StackDoc::declared("s", Some(&stack(None, None)), Mode::Patch, Some(&before()));
        assert_eq!(nothing.policies, before().policies);
        let reconciled = StackDoc::declared("s", Some(&declared), Mode::Reconcile, Some(&before()));
        assert_eq!(reconciled.policies, [ttl(5), json!({ "Type": "auto-reconcile" })]);
        let none = StackDoc::declared("s", Some(&stack(None, None)), Mode::Reconcile, Some(&before()));
        assert_eq!(none.policies, Vec::<Json>::new());
    }
}
