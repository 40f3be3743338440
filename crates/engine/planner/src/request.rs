//! The planner's inputs and outputs.

use crate::{MoveFacts, Opinions, Question, Skips};
use formwork_core_model::{
    Catalog, Certainty, Desired, Diagnostics, InstanceKey, Json, NativeId, Object, Observation,
    OperationKind, Plan, PlanAttachments, PluginHints, Ref, ResourceDesired, Row, RowId, Schema, SecretSlots,
    StackId, StackKey, Stored, TargetName, TargetRev, Timestamp, TypeName,
};
use std::collections::{BTreeMap, BTreeSet};

/// The inputs of planning.
#[derive(Clone, Copy)]
pub struct PlanRequest<'a> {
    /// The kind of operation to plan.
    pub kind: OperationKind,
    /// The desired state.
    pub desired: &'a Desired,
    /// All rows of the desired stacks, including tombstones, in position order. For the stacks in `known`, at
    /// least the rows that are referred to.
    pub rows: &'a [Row],
    /// Stacks that are referred to but not declared. They change only if a row moves out of them.
    pub known: &'a KnownStacks,
    /// Rows to remove even if their stacks keep undeclared rows, such as the dependents of a deleted
    /// resource.
    pub going: &'a BTreeSet<RowId>,
    /// Rows that only leave the state because the request gives them up. Unlike retained ones, they keep nothing that they use.
    pub released: &'a BTreeSet<RowId>,
    /// The resources and rows that the plan leaves out, which the caller has taken out of the other fields.
    pub skips: &'a Skips,
    /// Which rows may move to another stack or target.
    pub moves: &'a MoveFacts,
    /// The results of reading the rows' objects.
    pub observations: &'a BTreeMap<RowId, Observation>,
    /// The results of looking up the objects that declarations import.
    pub imports: &'a Imports,
    /// The types that exist.
    pub catalog: &'a dyn Catalog,
    /// The hints of their plugins.
    pub hints: &'a PluginHints,
    /// The key for the digests by which secrets are compared.
    pub key: &'a InstanceKey,
    /// Whether the plan is only a preview, for which values may be missing. A property without a value is
    /// then omitted instead of being an error.
    pub incomplete: bool,
    /// References, each with its stack, whose values after the plan the caller wants to know. They do not affect the plan.
    pub watched: &'a [Ref],
}

/// Stacks that a request only refers to, by name.
pub type KnownStacks = BTreeMap<StackKey, StackId>;

/// The lookup result for each object that a declaration imports.
pub type Imports = BTreeMap<ImportKey, Import>;

/// An object to import. The same id on two targets may name two objects.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ImportKey {
    /// Its type.
    pub type_name: TypeName,
    /// Its id.
    pub native_id: NativeId,
    /// Its target; `None` for a type without targets.
    pub target: Option<TargetName>,
}

impl ImportKey {
    /// The object with this id, of a resource's type and on its target.
    pub fn new(resource: &ResourceDesired, native_id: &NativeId) -> Self {
        let ResourceDesired { type_name, target, .. } = resource;
        Self { type_name: type_name.clone(), native_id: native_id.clone(), target: target.clone() }
    }

    /// The object that a resource imports, if it imports one.
    pub fn from_resource(resource: &ResourceDesired) -> Option<Self> {
        Some(Self::new(resource, resource.import.as_ref()?))
    }
}

/// The result of looking up an object that a declaration imports.
#[derive(Clone, Debug)]
pub enum Import {
    /// The object exists and is unmanaged. Holds the row as it will be after the import.
    Free(Box<Row>),
    /// Like `Free`, but the object is adopted unchanged: the declaration is recorded, and any difference from
    /// it is left to the next plan.
    AsItIs(Box<Row>),
    /// An earlier request adopted it as it is, so it is left alone.
    Adopted,
    /// The object does not exist. Holds the end of the error message, which follows the logical id.
    Gone(String),
    /// The object cannot be imported. Holds the end of the error message, which follows the logical id.
    Refused(String),
}

impl Import {
    /// An unmanaged object with these properties. `row` is the existing row with the resource's label, if
    /// any.
    pub fn free(
        resource: &ResourceDesired,
        native_id: &NativeId,
        row: Option<&Row>,
        properties: Stored,
        at: Timestamp,
    ) -> Self {
        let new = || Row::new("".into(), "".into(), resource.label.clone(), resource.type_name.clone(), 0);
        let name = resource.target.clone().unwrap_or_else(|| TargetName::from(""));
        let object = Object {
            native_id: native_id.clone(),
            type_name: resource.type_name.clone(),
            target: TargetRev { name, revision: 0 },
            deletion_policy: resource.deletion_policy,
            sent: properties.clone(),
            echo: properties.clone(),
            observed: Some((properties, at)),
            drifted_since: None,
            kept_marks: BTreeMap::new(),
            unset: Vec::new(),
            dropped: Vec::new(),
            certainty: Certainty::Certain,
        };
        let row = row.cloned().unwrap_or_else(new);
        Self::Free(Box::new(Row { current: Some(object), deposed: Vec::new(), intent: None, ..row }))
    }

    /// The same import, in which no member of a collection that others also write to, such as labels, counts as
    /// sent. Others may have added any of those members.
    #[must_use]
    pub fn claiming_no_members(mut self, schema: &Schema) -> Self {
        if let Self::Free(row) = &mut self
            && let Some(object) = &mut row.current
        {
            object.sent = crate::without_foreign(schema, &object.echo, &[]).into_owned();
        }
        self
    }

    /// Makes a free object one that is adopted [as it is](Self::AsItIs), with this certainty.
    #[must_use]
    pub fn as_it_is(self, certainty: Certainty) -> Self {
        let Self::Free(mut row) = self else { return self };
        row.current = row.current.map(|object| Object { certainty, ..object });
        Self::AsItIs(row)
    }
}

/// The result of planning: the plan, and related data that must not be stored in it.
#[derive(Debug)]
pub struct PlanOutput {
    /// The plan.
    pub plan: Plan,
    /// The plaintext of each secret slot in the plan's inputs.
    pub secrets: SecretSlots,
    /// The other facts that the operation needs.
    pub attachments: PlanAttachments,
    /// Warnings for the user.
    pub warnings: Diagnostics,
    /// The facts that plugins have reported about its resources.
    pub findings: crate::PluginFindings,
    /// The strings that can be shown in part, in the order of their rows.
    pub partial_texts: Vec<crate::PartialText>,
    /// The values that providers plan beyond the declarations, for steps without a patch, in the order of their rows.
    pub provider_values: Vec<crate::ProviderValue>,
    /// The values of the [watched](PlanRequest::watched) references to declared resources.
    pub watched: Vec<(Ref, WatchedValue)>,
    /// The reports in the answers that the plan relies on, by row.
    pub reports: Vec<(formwork_core_model::RowRef, crate::Report)>,
    /// The rows whose [drift](crate::RowSkip::Drifted) cannot be kept: the plan changes them, or its changes refer to their
    /// deleted objects or drifted values.
    pub needed_drift: BTreeSet<RowId>,
}

/// The value that a reference will have once a plan has run.
#[derive(Clone, Debug, PartialEq)]
pub enum WatchedValue {
    /// This one.
    Known(Json),
    /// This one, which its resource is declared with. A reference to it is still unknown in the plan.
    Expected(Json),
    /// A secret.
    Secret,
    /// Only the run can tell.
    Unknown,
}

/// The result of one round of planning.
#[derive(Debug)]
pub struct Round {
    /// The plan, or the errors that prevent it. It is final only if there are no questions.
    pub result: Result<PlanOutput, Diagnostics>,
    /// The questions that providers must answer before the next round.
    pub questions: Vec<Question>,
}

/// [`plan`] with the answers of providers. A resource whose question has no answer is assumed to stay as it is.
pub fn plan_with(request: &PlanRequest<'_>, opinions: &Opinions) -> Round {
    let mut questions = Vec::new();
    let result = crate::planning::make(request, opinions, &mut questions);
    if let Ok(planning) = &result {
        debug_assert_eq!(crate::check(&planning.plan), Ok(()), "a plan keeps its own promises");
    }
    Round { result, questions }
}

/// Builds the complete plan, deterministically. No provider is consulted, so use [`plan_with`] for a plan
/// that will be applied to plugin types.
///
/// A plan can be made for every stored state. If a type rejects changes to an immutable property, such a change
/// is only a warning here and fails when the plan runs, because the provider decides.
///
/// # Errors
/// The errors that prevent a plan, along with any warnings: unknown or circular references, unknown types,
/// protected resources that would be deleted, and kept secrets whose plaintext is unavailable.
pub fn plan(request: &PlanRequest<'_>) -> Result<PlanOutput, Diagnostics> {
    plan_with(request, &Opinions::default()).result
}
