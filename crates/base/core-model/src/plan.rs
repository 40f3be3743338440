//! Plans: the complete list of steps that an apply will run. Each step concerns one row.
//!
//! A plan is deterministic (same inputs, same bytes), hashed over everything in it, and self-describing: it renders
//! without its source, its schemas or its provider. An apply runs exactly these steps or fails. A decision that is
//! possible only at run time is a [`Condition`]: a step may become a no-op then, but never another action.

use crate::group::{GroupChanges, destroyed_objects, is_unplanned};
use crate::{
    DeletionPolicy, EditRole, Generation, Inputs, Label, Metadata, NativeId, Object, ObjectAction,
    ObjectChange, OnFailure, OperationKind, Ownership, Path, PinnedType, PlanHash, Planned, ProjectId,
    RefPath, Row, RowId, SourceRange, StackId, StackKey, StepId, Stored, TargetRev, TypeName,
    canonical_bytes, same, sha256_hex,
};
use indexmap::IndexMap;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

/// The version of the plan's shape; an operation pins the one it began with.
pub const PLAN_FORMAT: u16 = 1;

/// A whole plan.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Plan {
    /// [`PLAN_FORMAT`] when it was made.
    pub format: u16,
    /// The kind of operation that it is for.
    pub kind: OperationKind,
    /// The project.
    pub project: ProjectId,
    /// The stacks it changes, in id order.
    pub stacks: Vec<PlannedStack>,
    /// The steps; a step's id is its index, and its dependencies have lower ids.
    #[serde(serialize_with = "crate::step_inputs::serialize_whole")]
    pub steps: Vec<Step>,
    /// The rows that the plan was made from, one per step that touches a row.
    pub bases: Vec<BaseRow>,
    /// The types it uses, pinned.
    pub types: BTreeMap<TypeName, PinnedType>,
    /// Its part in a restore, if it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restore: Option<crate::restore::RestoreRole>,
    /// The order between its stacks. The apply of a merged forma always has one, and a destroy may.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub order: Option<crate::StackOrder>,
    /// The local files that its steps send.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub files: Vec<crate::InputFile>,
}

/// A stack in a plan.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PlannedStack {
    /// Its id.
    pub id: StackId,
    /// Its name.
    pub key: StackKey,
    /// The effect of a failed step on the others.
    pub on_failure: OnFailure,
    /// Which fields its declarations own.
    pub ownership: Ownership,
    /// The values to show once all is done.
    #[serde(default, skip_serializing_if = "IndexMap::is_empty")]
    pub outputs: IndexMap<Arc<str>, Inputs>,
    /// Metadata to resolve once all is done.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub metadata: Option<Inputs>,
}

/// A row in a plan: an existing one, or the n-th that the plan creates. Ids of new rows are bound
/// by the journal.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RowRef {
    /// A row that is already in the state.
    Existing(RowId),
    /// The n-th row that the plan creates.
    New(u32),
}

impl RowRef {
    /// The id of an existing row; `None` for a new one.
    pub fn existing(&self) -> Option<&RowId> {
        match self {
            Self::Existing(id) => Some(id),
            Self::New(_) => None,
        }
    }

    /// The row's id in an operation that has `minted` the ids of its new rows.
    pub fn id<'a>(&'a self, minted: &'a [RowId]) -> Option<&'a RowId> {
        match self {
            Self::Existing(id) => Some(id),
            Self::New(number) => minted.get(*number as usize),
        }
    }
}

/// The row that a step found when it was planned; `begin` refuses a plan if any has changed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct BaseRow {
    /// The first step that rests on it.
    pub step: StepId,
    /// The stack.
    pub stack: StackId,
    /// The label.
    pub label: Label,
    /// The row and its revision then; `None`: there was no row that it could be.
    pub row: Option<(RowId, u64)>,
    /// For a new row, the rows that already had this label, tombstones included. Their type or target differs.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub beside: Vec<RowId>,
}

/// A row as [`Plan::first_moved`] sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RowState {
    /// The row.
    pub id: RowId,
    /// Its label.
    pub label: Label,
    /// Its revision.
    pub revision: u64,
}

/// One step: at most one effect.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Step {
    /// Its index.
    pub id: StepId,
    /// The row it is about.
    pub row: RowRef,
    /// The row's stack.
    pub stack: StackId,
    /// The row's label.
    pub label: Label,
    /// The type to call: of the object, for a delete or cleanup.
    pub type_name: TypeName,
    /// The action.
    pub action: Action,
    /// When to do it.
    #[serde(default)]
    pub when: Condition,
    /// The state that must still hold just before.
    #[serde(default)]
    pub guard: Guard,
    /// The properties to send, for a create, update or replace. See [`omit_repeated_inputs`](Self::omit_repeated_inputs).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub inputs: Option<Inputs>,
    /// The current properties, as far as they are comparable, for display.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub before: Option<Stored>,
    /// The planned properties, for display.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after: Option<Planned>,
    /// The changes.
    #[serde(default)]
    pub patch: Patch,
    /// The action of a rollback after it succeeded.
    #[serde(default)]
    pub undo: Undo,
    /// The target to call.
    pub target: TargetRev,
    /// Whether the object is deleted, retained or protected when its resource is removed.
    #[serde(default)]
    pub deletion_policy: DeletionPolicy,
    /// Steps that must have succeeded first, apart from those that it [only follows](Plan::only_follows). Direct ones only.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub after_steps: Vec<StepId>,
    /// All steps of a lower wave of the same stack must have succeeded first: a formation's deletes
    /// and cleanups wait for all its creates and updates without an edge to each.
    #[serde(default)]
    pub wave: u32,
    /// The rows it refers to directly; they become the row's `references`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub references: Vec<RowRef>,
    /// The declaration's annotations and options; they become the row's `metadata`.
    #[serde(default, skip_serializing_if = "Metadata::is_empty")]
    pub metadata: Metadata,
    /// The fields that its declaration owns, if not those that its stack's do. See [`Plan::ownership`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ownership: Option<Ownership>,
    /// Its place in the declaration; deletes run in reverse.
    #[serde(default)]
    pub position: u32,
    /// The reason why the step is in the plan.
    pub cause: Cause,
    /// Where it was declared.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub place: Option<SourceRange>,
    /// The hooks that it runs, if its resource exists to run them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hooks: Option<Box<crate::StepHooks>>,
    /// The secret outputs that its write leaves as they are. They keep their [fingerprints](crate::Object::secret_fingerprint).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unchanged: Vec<Path>,
    /// For a step of a restore or a rollback, the values that the state records in place of those that it sends.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recorded: Option<Box<crate::RecordedValues>>,
    /// For a step of an undo whose plugin is to put back what it has [replaced](crate::reserved::REPLACED): the object's last
    /// response, which is empty for a create. A delete may also have [`IF_EMPTY`](crate::reserved::IF_EMPTY).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub puts_back: Option<Box<crate::Json>>,
    /// The rows whose replacement may change or delete its object, which names them. Once one of them has been written,
    /// the step reads its object again.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rereads_after: Vec<RowRef>,
}

impl Step {
    /// The stack, type and label of its resource.
    pub fn key(&self) -> (StackId, TypeName, Label) {
        (self.stack.clone(), self.type_name.clone(), self.label.clone())
    }

    /// Whether a step changes an object or its record in the state.
    pub fn changes_state(&self) -> bool {
        !matches!(self.action, Action::NoOp | Action::Read)
    }

    /// Whether it changes nothing but the deletion policy in the state. Any other guarded record has inputs.
    pub fn records_only_policy(&self) -> bool {
        self.action == Action::Record && self.guard != Guard::None && !self.has_inputs()
    }

    /// Whether it creates its object again if that was [lost](Condition::Lost).
    pub fn recreates_lost(&self) -> bool {
        self.when == Condition::Lost
    }

    /// Whether its resource may end with another object than it had, and so without its data.
    pub fn may_replace(&self) -> bool {
        self.action == Action::Replace || self.recreates_lost()
    }

    /// The name of its action for users, to whom the create of a lost object is a replacement.
    pub fn action_name(&self) -> &'static str {
        if self.recreates_lost() { Action::Replace.name() } else { self.action.name() }
    }

    /// Its action on every object that its resource has, if it treats them alike.
    pub fn action_on_all_objects(&self) -> Option<ObjectAction> {
        match self.action {
            Action::Cleanup { .. } if self.deletion_policy == DeletionPolicy::Retain => {
                Some(ObjectAction::Forget)
            }
            Action::Forget => Some(ObjectAction::Forget),
            Action::Rename { .. } => Some(ObjectAction::Move),
            _ if self.deletes_object() || self.may_replace() => Some(ObjectAction::Delete),
            _ => None,
        }
    }

    /// Whether it imports or creates a whole group without listing its objects. Its resource must be a group.
    pub fn brings_unlisted_objects(&self) -> bool {
        matches!(self.action, Action::Adopt { .. }) || is_unplanned(self)
    }

    /// The top-level properties that refer to one of [`rereads_after`](Self::rereads_after).
    pub fn naming_properties(&self) -> Vec<Path> {
        let mut properties = Vec::new();
        let Some(inputs) = &self.inputs else { return properties };
        inputs.for_each_leaf(&mut |path, leaf| {
            if leaf.references().any(|bound| self.rereads_after.contains(&bound.row)) {
                properties.push(path.segments().iter().take(1).cloned().collect());
            }
        });
        properties
    }

    /// Whether it is the step that deletes an object: the row's current one, or a deposed one.
    ///
    /// The object may stay all the same: the step's [condition](Self::when) may not hold, and a cleanup keeps an object
    /// whose [policy](Self::deletion_policy) is to retain. A replacement does not count, because another step deletes
    /// its old object. Neither does an [undo](Self::undo).
    pub fn deletes_object(&self) -> bool {
        matches!(self.action, Action::Delete { .. } | Action::Cleanup { .. })
    }

    /// The operations of its patch. There are none unless the patch is final.
    pub fn patch_operations(&self) -> &[PatchOp] {
        if let Patch::Final(patch) = &self.patch { patch } else { &[] }
    }

    /// Its row among `rows`, unless the row is new.
    pub fn row_in<'r>(&self, rows: &'r [Row]) -> Option<&'r Row> {
        let id = self.row.existing()?;
        rows.iter().find(|row| row.id == *id)
    }

    /// Whether it declares the properties that were last sent to `object`. `None` if they are not all known.
    pub fn declares_as_sent(&self, object: &Object) -> Option<bool> {
        Some(same(&self.after.as_ref()?.comparable()?, &object.sent.comparable()))
    }
}

/// The action of a step.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "do")]
pub enum Action {
    /// Makes the object of a row that has none.
    Create,
    /// Changes the row's object in place.
    Update,
    /// Makes a new object and points the row at it; the old one, if it is still there, becomes
    /// deposed and has a `Cleanup`, or was deleted by a `Delete` before.
    Replace,
    /// Deletes the row's current object. Part of a delete-first replacement if `replacing`.
    Delete {
        /// Whether a `Replace` of the same row follows.
        replacing: bool,
    },
    /// Deletes a deposed object; keeps it if its deletion policy is to retain.
    Cleanup {
        /// Which object; `None`: the one that the step named by the condition deposes.
        native_id: Option<NativeId>,
    },
    /// Drops the row without touching the object (retained, or already gone).
    Forget,
    /// Points the row at an object that exists already.
    Adopt {
        /// Which object.
        native_id: NativeId,
    },
    /// Gives the row another label.
    Rename {
        /// The label it had.
        from: Label,
    },
    /// Reads the object so that others can refer to it.
    Read,
    /// Records observed values, or a change of policy, metadata or order, in the state; no call.
    Record,
    /// Settles an effect of an earlier operation whose outcome is not known.
    Resolve,
    /// Nothing.
    NoOp,
    /// Gives the row the object that a state edit has prepared; no call.
    Edit {
        /// The part that the row has in the edit.
        role: EditRole,
    },
}

impl Action {
    /// Whether it takes a resource out of its stack, as opposed to deleting it for a replacement.
    pub fn is_removal(&self) -> bool {
        matches!(self, Self::Delete { replacing: false } | Self::Forget)
    }

    /// The action's name, as plans show it.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Create => "create",
            Self::Update => "update",
            Self::Replace => "replace",
            Self::Delete { .. } => "delete",
            Self::Cleanup { .. } => "cleanup",
            Self::Forget => "forget",
            Self::Adopt { .. } => "adopt",
            Self::Rename { .. } => "rename",
            Self::Read => "read",
            Self::Record => "record",
            Self::Resolve => "resolve",
            Self::NoOp => "no-op",
            Self::Edit { .. } => "edit",
        }
    }

    /// Whether the step may change something at a provider.
    pub fn has_effect(&self) -> bool {
        matches!(
            self,
            Self::Create
                | Self::Update
                | Self::Replace
                | Self::Delete { .. }
                | Self::Cleanup { .. }
                | Self::Resolve
        )
    }
}

/// When a step is done; otherwise it settles as a no-op.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Condition {
    /// Always.
    #[default]
    Always,
    /// If a reference resolves to something else than what was sent before. An update also runs if its
    /// [new read](Step::rereads_after) differs from the declaration.
    RefChanged(Vec<(StepId, RefPath)>),
    /// If that step replaced its object.
    Replaced(StepId),
    /// If that step's replacement failed because the new object already exists.
    Collided(StepId),
    /// If the object is gone after the replacement of [one that it names](Step::rereads_after).
    Lost,
}

/// The state that must still hold just before a step's call; otherwise the step fails as drifted, without
/// effect.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Guard {
    /// Nothing.
    #[default]
    None,
    /// The row has no object.
    Absent {
        /// The row's generation.
        generation: Generation,
    },
    /// The object is the one that was planned against.
    Unchanged {
        /// Its id.
        native_id: NativeId,
        /// The row's generation.
        generation: Generation,
        /// The fingerprint of what was observed ([`fingerprint`]); `None` where the type cannot be
        /// read.
        baseline: Option<String>,
    },
}

/// The fingerprint that a [`Guard`] compares: over the comparable form of an observation.
pub fn fingerprint(observed: &Stored) -> String {
    sha256_hex(&canonical_bytes(&observed.comparable()))
}

/// The changes of a step.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Patch {
    /// Nothing in place.
    #[default]
    None,
    /// Exactly this.
    Final(Vec<PatchOp>),
    /// The changes that `planner::diff` finds once the references are known.
    AtRuntime,
}

/// One change of one property.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PatchOp {
    /// Which property.
    pub path: Path,
    /// The old value; `None`: it was absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub before: Option<Stored>,
    /// The new value; `None`: it is removed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after: Option<Planned>,
    /// Whether the change comes from outside (healing drift) rather than from the declaration.
    #[serde(default)]
    pub drift: bool,
    /// Whether it forces a replacement.
    #[serde(default)]
    pub immutable: bool,
    /// Where it was declared.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub place: Option<SourceRange>,
}

impl PatchOp {
    /// A change that is neither drift nor immutable, and has no place in the source.
    pub fn new(path: Path, before: Option<Stored>, after: Option<Planned>) -> Self {
        Self { path, before, after, drift: false, immutable: false, place: None }
    }
}

/// The action of a rollback after a step succeeded. It runs only after a failure under
/// [`OnFailure::RollBack`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Undo {
    /// Nothing: an update keeps its new state.
    #[default]
    Nothing,
    /// Deletes the object that the step created.
    DeleteCreated,
    /// Leaves the object and says so.
    KeepRetained,
    /// Gives up the object that the step adopted, which stays as it is.
    Release,
}

/// Why a step is in a plan: a chain from the effect to the change that started it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Cause(pub Vec<CauseLink>);

/// One link of a [`Cause`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct CauseLink {
    /// The sentence for people: "`vpc.cidr` changed".
    pub text: String,
    /// Its source location.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub place: Option<SourceRange>,
    /// The kind of reason. It is neither hashed nor stored, so a plan that was read back has none.
    #[serde(skip)]
    pub kind: Option<CauseKind>,
}

/// The kind of reason that a [`CauseLink`] gives.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CauseKind {
    /// The resource is declared for the first time.
    New,
    /// The resource's differences cannot be applied in place.
    Replacement,
    /// The declaration adds, changes or removes a property.
    Property,
    /// The declaration changes something that only the state records.
    Setting,
    /// The object was changed or deleted outside Formwork.
    Drift,
    /// A property follows a reference whose value may change.
    Reference,
    /// A reason of the resource that the reference leads to.
    Upstream,
    /// Any other reason, or a kind of a newer server.
    #[serde(other)]
    Other,
}

impl CauseLink {
    /// A link of the kind [`CauseKind::Other`].
    pub fn new(text: impl Into<String>, place: Option<SourceRange>) -> Self {
        Self { text: text.into(), place, kind: Some(CauseKind::Other) }
    }

    /// The same link, of another kind.
    #[must_use]
    pub fn with_kind(self, kind: CauseKind) -> Self {
        Self { kind: Some(kind), ..self }
    }
}

/// The kind is left out, so that a plan equals its stored copy.
impl PartialEq for CauseLink {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text && self.place == other.place
    }
}

impl Cause {
    /// A cause of one link, of the kind [`CauseKind::Other`].
    pub fn new(text: impl Into<String>, place: Option<SourceRange>) -> Self {
        Self(vec![CauseLink::new(text, place)])
    }

    /// The same cause, with every link of this kind.
    #[must_use]
    pub fn with_kind(self, kind: CauseKind) -> Self {
        Self(self.0.into_iter().map(|link| link.with_kind(kind)).collect())
    }
}

impl Plan {
    /// The hash that a person approves: over everything in the plan, conditions and undos included.
    pub fn hash(&self) -> PlanHash {
        use sha2::{Digest as _, Sha256};
        // `files` has the digests that count. Stored hashes do not cover those that steps pass on to their rows.
        // Pasted secrets are marked only when the confirmed plan starts.
        if self.steps.iter().any(|step| !step.metadata.files.is_empty() || !step.pasted().is_empty()) {
            let mut shown = self.clone();
            for step in &mut shown.steps {
                step.metadata.files.clear();
                if let Some(recorded) = step.recorded.as_mut().filter(|recorded| !recorded.pasted.is_empty())
                {
                    recorded.pasted.clear();
                    step.recorded.take_if(|recorded| **recorded == crate::RecordedValues::default());
                }
            }
            return shown.hash();
        }
        // Buffered: a serialiser writes token by token, and a hasher likes blocks.
        let mut hasher = std::io::BufWriter::with_capacity(64 << 10, HashWriter(Sha256::new()));
        if serde_json::to_writer(&mut hasher, self).is_err() {
            unreachable!("a plan has string keys only, and a hasher takes every byte");
        }
        let Ok(hasher) = hasher.into_inner() else { unreachable!("a hasher takes every byte") };
        PlanHash(hasher.0.finalize().into())
    }

    /// The stack with this id.
    pub fn stack(&self, id: &StackId) -> Option<&PlannedStack> {
        self.stacks.iter().find(|stack| stack.id == *id)
    }

    /// The step with this id.
    pub fn step(&self, id: StepId) -> Option<&Step> {
        self.steps.get(id.index())
    }

    /// Whether a step is an update without planned changes, which only undoes the effects of another replacement.
    pub fn only_repairs(&self, step: &Step) -> bool {
        !step.rereads_after.is_empty()
            && step.action == Action::Update
            && step.when != Condition::Always
            && step.patch == Patch::AtRuntime
            && (self.abilities(&step.type_name).plans || step.after.as_ref().is_some_and(Planned::is_known))
    }

    /// Whether a later step creates the object of this one again if it was lost.
    pub fn has_recreation(&self, step: &Step) -> bool {
        let mut later = self.steps.iter().skip(step.id.index() + 1);
        !step.rereads_after.is_empty() && later.any(|other| other.row == step.row && other.recreates_lost())
    }

    /// Whether a step is no change of its own to users and rules, because another replacement of its resource covers it.
    pub fn is_covered_by_replacement(&self, step: &Step) -> bool {
        match step.when {
            Condition::Collided(_) => true,
            Condition::Lost => {
                let mut earlier = step.after_steps.iter().filter_map(|id| self.step(*id));
                earlier.any(|other| other.row == step.row && other.action == Action::Replace)
            }
            Condition::RefChanged(_) => self.only_repairs(step) && self.has_recreation(step),
            Condition::Always | Condition::Replaced(_) => false,
        }
    }

    /// The changes of a step's objects: its own, those that share the fate of their group, and those that it lists.
    ///
    /// A step does not name the second kind, so they are taken from `existing`, a response for its row. Only the last kind
    /// has changes of attributes. Those of the resource's own object are the step's patch.
    pub fn object_changes<'a>(&self, step: &'a Step, existing: Option<&'a Stored>) -> Vec<ObjectChange<'a>> {
        let mut all = Vec::from_iter(self.own_action(step).map(|action| ObjectChange::new("", action)));
        let Some(group) = GroupChanges::from_step(self, step) else { return all };
        if let Some((whole, existing)) = step.action_on_all_objects().zip(existing) {
            for (address, on_destroy) in destroyed_objects(existing) {
                let action = match (whole, on_destroy) {
                    (ObjectAction::Delete, _) => on_destroy,
                    (_, ObjectAction::Invoke) => continue,
                    _ => whole,
                };
                let successor = group.objects.iter().find(|listed| listed.address == address);
                let declaration = successor.and_then(|listed| listed.declaration.clone());
                all.push(ObjectChange {
                    follows_group: true,
                    declaration,
                    ..ObjectChange::new(address, action)
                });
            }
        }
        all.extend(group.objects);
        all
    }

    /// The action of a step on its resource's own object; `None` if it has none, or is only a part of a replacement.
    pub fn own_action(&self, step: &Step) -> Option<ObjectAction> {
        match step.action {
            _ if self.is_covered_by_replacement(step) => None,
            _ if step.recreates_lost() => Some(ObjectAction::Replace),
            Action::Create => Some(ObjectAction::Create),
            Action::Update => Some(ObjectAction::Update),
            Action::Replace => Some(ObjectAction::Replace),
            Action::Adopt { .. } => Some(ObjectAction::Adopt),
            Action::Delete { replacing: false } => Some(ObjectAction::Delete),
            Action::Forget => Some(ObjectAction::Forget),
            Action::Cleanup { .. } if self.is_left_over(step) => step.action_on_all_objects(),
            // A data source is read either while planning or during the apply.
            Action::Read | Action::Record if self.is_data_source(&step.type_name) && step.after.is_some() => {
                Some(ObjectAction::Read)
            }
            Action::Delete { replacing: true }
            | Action::Cleanup { .. }
            | Action::Read
            | Action::Record
            | Action::Resolve
            | Action::NoOp
            | Action::Edit { role: EditRole::Follows } => None,
            Action::Rename { .. } | Action::Edit { .. } => Some(ObjectAction::Move),
        }
    }

    /// Whether a cleanup is left over from an earlier operation, and is not part of a replacement in this plan.
    pub fn is_left_over(&self, cleanup: &Step) -> bool {
        match cleanup.when {
            Condition::Always => true,
            Condition::Replaced(on) => self.step(on).is_some_and(|step| step.action == Action::Resolve),
            _ => false,
        }
    }

    /// The fields that the declaration of a step owns.
    pub fn ownership(&self, step: &Step) -> Ownership {
        let of_stack = || Some(self.stacks.iter().find(|stack| stack.id == step.stack)?.ownership);
        step.ownership.or_else(of_stack).unwrap_or_default()
    }

    /// Detects a stale plan: returns the first step whose row has changed since it was planned.
    ///
    /// `rows` returns the current rows of a stack. Tombstones (the rows of deleted resources) count, because a
    /// plan that missed one would create a second row for the same resource.
    ///
    /// # Errors
    /// Those of `rows`.
    pub fn first_moved<E>(
        &self,
        mut rows: impl FnMut(&StackId) -> Result<Vec<RowState>, E>,
    ) -> Result<Option<StepId>, E> {
        // The revision of each row of a stack, and the rows with each label.
        type StackIndex = (BTreeMap<RowId, u64>, BTreeMap<Label, Vec<RowId>>);
        let mut stacks: BTreeMap<&StackId, StackIndex> = BTreeMap::new();
        let mut first: Option<StepId> = None;
        for base in &self.bases {
            let (revisions, labels) = match stacks.entry(&base.stack) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(unknown) => {
                    let rows = rows(&base.stack)?;
                    let mut labels: BTreeMap<Label, Vec<RowId>> = BTreeMap::new();
                    for row in &rows {
                        labels.entry(row.label.clone()).or_default().push(row.id.clone());
                    }
                    let revisions = rows.into_iter().map(|row| (row.id, row.revision)).collect();
                    unknown.insert((revisions, labels))
                }
            };
            // An existing row must have the same revision. For a new row, no other may have taken its label since.
            let holds = match &base.row {
                Some((row, revision)) => revisions.get(row) == Some(revision),
                None => labels.get(&base.label).into_iter().flatten().all(|row| base.beside.contains(row)),
            };
            if !holds {
                first = Some(first.map_or(base.step, |step| step.min(base.step)));
            }
        }
        Ok(first)
    }

    /// Whether `step` waits for `on`, one of its [`after_steps`](Step::after_steps), only because both are
    /// writes that their types order by tier.
    ///
    /// Such a step does not depend on `on`: it starts once the provider has accepted `on`, or `on` has ended in
    /// any way.
    pub fn only_follows(&self, step: &Step, on: &Step) -> bool {
        let is_tiered_write = |step: &Step| {
            matches!(step.action, Action::Create | Action::Update | Action::Replace)
                && self.types.get(&step.type_name).is_some_and(|pinned| pinned.has_tiers)
        };
        is_tiered_write(step)
            && is_tiered_write(on)
            && step.stack == on.stack
            && step.row != on.row
            && !step.references.contains(&on.row)
    }

    /// Whether carrying it out would do nothing: no step has an effect or changes the state.
    pub fn is_no_op(&self) -> bool {
        !self.steps.iter().any(Step::changes_state)
    }
}

/// Feeds written bytes to a hasher, so that a plan is hashed without holding its JSON in memory.
struct HashWriter(sha2::Sha256);

impl std::io::Write for HashWriter {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        use sha2::Digest as _;
        self.0.update(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}
