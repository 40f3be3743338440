//! The desired state: the output of both front ends (Pkl formas and templates), and the planner's input.
//!
//! A *stack* is a group of resources that are applied together.

use crate::{
    DeletionPolicy, EdgeKind, Expr, Label, Matching, Metadata, Mode, NativeId, OnFailure, Ownership, Path,
    ProjectId, RefTarget, ReplaceOrder, Row, RowId, SourceMap, StackId, StackKey, TargetName, TypeName,
};
use indexmap::IndexMap;
use std::sync::Arc;

/// One graph over all the stacks of one request.
#[derive(Clone, Debug)]
pub struct Desired {
    /// The project they belong to.
    pub project: ProjectId,
    /// The stacks; an operation changes these and no others.
    pub stacks: Vec<StackDesired>,
    /// Where everything was declared.
    pub source_map: Arc<SourceMap>,
}

/// The desired state of one stack.
#[derive(Clone, Debug)]
pub struct StackDesired {
    /// The stack's id.
    pub id: StackId,
    /// Its name.
    pub key: StackKey,
    /// Whether undeclared resources are deleted.
    pub mode: Mode,
    /// Which fields the declaration owns.
    pub ownership: Ownership,
    /// The attributes that make a declaration and a row the same resource.
    pub matching: Matching,
    /// The effect of a failed step on the others.
    pub on_failure: OnFailure,
    /// The resources in the order of their declaration; labels are unique per `matching`.
    pub resources: Vec<ResourceDesired>,
    /// Values to show once all is done.
    pub outputs: IndexMap<Arc<str>, Expr>,
    /// Metadata to resolve once all is done.
    pub metadata: Option<Expr>,
    /// The stricter deletion policy that the stack gains with this plan.
    pub gained: GainedSafeguard,
    /// The removed rows whose objects the user wants deleted before any is created.
    pub deleted_first: Vec<RowId>,
}

impl Desired {
    /// The resources of all stacks.
    pub fn resources(&self) -> impl Iterator<Item = &ResourceDesired> + Clone {
        self.stacks.iter().flat_map(|stack| &stack.resources)
    }

    /// The resources of all stacks, to be changed.
    pub fn resources_mut(&mut self) -> impl Iterator<Item = &mut ResourceDesired> {
        self.stacks.iter_mut().flat_map(|stack| &mut stack.resources)
    }
}

impl StackDesired {
    /// An empty stack: planning it removes all of its resources.
    pub fn nothing(id: StackId, key: StackKey, ownership: Ownership, matching: Matching) -> Self {
        Self {
            id,
            key,
            mode: Mode::Reconcile,
            ownership,
            matching,
            on_failure: OnFailure::Continue,
            resources: Vec::new(),
            outputs: IndexMap::new(),
            metadata: None,
            gained: GainedSafeguard::default(),
            deleted_first: Vec::new(),
        }
    }
}

/// The desired state of one resource.
#[derive(Clone, Debug)]
pub struct ResourceDesired {
    /// The author's name for it.
    pub label: Label,
    /// Its previous label. If no row has the current label, it gets the row with this one.
    pub alias: Option<Label>,
    /// Its type.
    pub type_name: TypeName,
    /// Its target; `None` for a type that needs none.
    pub target: Option<TargetName>,
    /// Its properties.
    pub properties: Expr,
    /// The id of an existing object to import instead of creating one.
    pub import: Option<NativeId>,
    /// The resources that must exist first, beside those that its properties refer to.
    pub depends_on: Vec<Dependency>,
    /// Whether its object is deleted, retained or protected when the resource is removed.
    pub deletion_policy: DeletionPolicy,
    /// The declaration's annotations and options, kept on the row.
    pub metadata: Metadata,
    /// The path of the declaration in the source.
    pub path: Path,
    /// The path of its properties in the source.
    pub properties_path: Path,
    /// Overrides of how it is planned; usually none.
    pub handling: PlanOverrides,
}

/// Settings of one resource that override how its type is planned.
#[derive(Clone, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "the overrides are independent")]
pub struct PlanOverrides {
    /// The order of a replacement. `None` uses the type's order.
    pub order: Option<ReplaceOrder>,
    /// Changed properties that cannot be updated in place. If there are any, the resource is replaced delete-first.
    pub fixed: Vec<Path>,
    /// Whether its position among the declarations is ignored, so that reordering them is not a change.
    pub unordered: bool,
    /// Whether the object to import was found by discovery, rather than named in the declaration.
    pub found: bool,
    /// The row that this resource was rebuilt from. Set if the source does not declare it, and it is planned only
    /// because its target or a resource that it refers to changes.
    pub follows: Option<RowId>,
    /// The fields that it owns. `None` uses its stack's setting.
    pub ownership: Option<Ownership>,
    /// For a group, the objects that the user wants replaced or imported.
    pub requested: Option<Arc<crate::group::Requested>>,
    /// For a group, its whole `dependsOn`. Its lifecycle lacks the resources that a text of its properties refers to.
    pub awaited: Vec<RefTarget>,
    /// Whether its object is updated even if nothing differs.
    pub rewrites: bool,
    /// The values that the state records in place of those that are sent. With them, it gets a step even if nothing differs.
    pub recorded: Option<Box<crate::RecordedValues>>,
    /// For a generator, why it draws a new value. It continues a sentence that begins with the label.
    pub draw_reason: Option<Arc<str>>,
    /// For a generator that draws, values like its new ones, by the names of its outputs. Providers plan with them, and no
    /// object gets them.
    pub dummy_value: Option<crate::Secret<crate::Json>>,
    /// Whether its object only stores secrets for others to read. It gets a new generated value after the objects that check it.
    pub publishes: bool,
}

impl PlanOverrides {
    /// Whether the row keeps its recorded position.
    pub fn keeps_position(&self) -> bool {
        self.unordered || self.follows.is_some()
    }
}

/// An explicit dependency.
#[derive(Clone, Debug)]
pub struct Dependency {
    /// The label of the resource that must exist first.
    pub on: Label,
    /// Its effect on the order of steps.
    pub kind: EdgeKind,
    /// Where it was declared.
    pub path: Path,
}

/// The policy that keeps more: `protect` before `retain` before `delete`.
pub fn stricter(one: DeletionPolicy, other: DeletionPolicy) -> DeletionPolicy {
    match (one, other) {
        (DeletionPolicy::Delete, _) | (_, DeletionPolicy::Protect) => other,
        _ => one,
    }
}

/// The safeguard that a stack gains with a plan. Declared resources have it in their own policies.
#[derive(Clone, Debug, Default)]
pub struct GainedSafeguard {
    /// The policy that the rows which the plan removes have at least.
    pub policy: DeletionPolicy,
    /// The rows that the plan leaves out, each with the stricter policy to record for it.
    pub excluded: Vec<(Row, DeletionPolicy)>,
}
