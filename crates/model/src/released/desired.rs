//! The desired state: the output of both front ends (Pkl formas and templates), and the planner's input.

use crate::{
    DeletionPolicy, EdgeKind, Expr, Json, Label, Matching, Mode, NativeId, OnFailure, Ownership, Path,
    ProjectId, ReplaceOrder, RowId, SourceMap, StackId, StackKey, TargetName, TypeName,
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
    /// The attributes by which a declaration is matched with a row.
    pub matching: Matching,
    /// The effect of a failed step on the others.
    pub on_failure: OnFailure,
    /// The resources in the order of their declaration; labels are unique per `matching`.
    pub resources: Vec<ResourceDesired>,
    /// Values to show once all is done.
    pub outputs: IndexMap<Arc<str>, Expr>,
    /// Metadata to resolve once all is done.
    pub metadata: Option<Expr>,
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
    /// The resources that must exist first, besides those that its properties refer to.
    pub depends_on: Vec<Dependency>,
    /// Whether its object is deleted, retained or protected when the resource is removed.
    pub deletion_policy: DeletionPolicy,
    /// The declaration's own annotations, kept on the row.
    pub metadata: Option<Json>,
    /// The path of the declaration in the source.
    pub path: Path,
    /// The path of its properties in the source.
    pub properties_path: Path,
    /// Overrides of how it is planned; usually none.
    pub handling: PlanOverrides,
}

/// Settings of one resource that override how its type is planned.
#[derive(Clone, Debug, Default)]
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
