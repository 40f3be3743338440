//! Converts an evaluated forma into the planner's desired state.

use crate::Annotations;
use crate::forma::{Forma, Resource, Target};
use formwork_core_model::group::is_group;
use formwork_core_model::{
    Catalog, DeletionPolicy, Desired, Expr, ExprLeaf, Json, Lifecycle, Matching, Mode, OnFailure, Ownership,
    Path, PlanOverrides, ProjectId, ResourceDesired, Secret, StackDesired, StackId, StackKey, TARGET_STACK,
    TARGET_TYPE, sha256_hex, target_stack,
};
use indexmap::IndexMap;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

/// The settings for converting a forma into desired state.
#[derive(Clone, Copy)]
pub struct DesireRequest<'a> {
    /// The project that the forma is applied to.
    pub project: &'a ProjectId,
    /// Whether the forma replaces the contents of its stacks or only patches them.
    pub mode: Mode,
    /// The reaction to a failed step.
    pub on_failure: OnFailure,
    /// The available resource types.
    pub catalog: &'a dyn Catalog,
}

impl fmt::Debug for DesireRequest<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("DesireRequest")
            .field("project", &self.project)
            .field("mode", &self.mode)
            .field("on_failure", &self.on_failure)
            .finish_non_exhaustive()
    }
}

/// Returns the id of a stack. It is derived from the project and label, so a plan can use it before the stack exists.
pub fn stack_id(project: &ProjectId, label: &str) -> StackId {
    StackId::new(format!("stk_{}", &sha256_hex(format!("{project}\n{label}").as_bytes())[..24]))
}

/// Whether a stack belongs to formae. This includes the stack that holds a project's targets.
pub fn is_forma_stack(stack: &StackId) -> bool {
    stack.as_str().starts_with("stk_") || formwork_core_model::is_target_stack(stack)
}

/// Returns the desired state of a forma: each stack that has resources in it, and the project's targets. Declaration
/// order has no meaning, so stacks, resources and targets are sorted by name.
pub fn desired(forma: &Forma, request: &DesireRequest<'_>) -> Desired {
    let mut stacks: BTreeMap<&str, Vec<&Resource>> = BTreeMap::new();
    let mut resources: Vec<&Resource> = forma.resources.iter().collect();
    resources.sort_by_key(|resource| (&resource.type_name, &resource.label, &resource.target));
    for resource in resources {
        stacks.entry(&*resource.stack).or_default().push(resource);
    }
    let declaration = |resource: &Resource| ResourceDesired {
        deletion_policy: forma.safeguards_of(resource).policy(),
        ..resource_desired(resource, request.catalog)
    };
    let reconciles = request.mode == Mode::Reconcile;
    let ownership = if reconciles { Ownership::Full } else { Ownership::Additive };
    // A patch matches a resource on any target. In a reconcile, another target means another resource.
    let matching = if reconciles { Matching::TypeLabelTarget } else { Matching::TypeLabel };
    let stack = |(label, resources): (&str, Vec<&Resource>)| {
        let key = StackKey::new(request.project.clone(), label);
        StackDesired {
            mode: request.mode,
            on_failure: request.on_failure,
            resources: resources.into_iter().map(declaration).collect(),
            ..StackDesired::nothing(stack_id(request.project, label), key, ownership, matching)
        }
    };
    let mut stacks: Vec<StackDesired> = stacks.into_iter().map(stack).collect();
    if !forma.targets.is_empty() {
        stacks.push(targets(forma, request));
    }
    Desired { project: request.project.clone(), stacks, source_map: Arc::clone(&forma.source_map) }
}

/// The desired state of the targets. They belong to the project, so those that the forma does not declare are kept.
fn targets(forma: &Forma, request: &DesireRequest<'_>) -> StackDesired {
    let mut targets: Vec<&Target> = forma.targets.iter().collect();
    targets.sort_by_key(|target| &target.label);
    let key = StackKey::new(request.project.clone(), TARGET_STACK);
    StackDesired {
        mode: Mode::Patch,
        on_failure: request.on_failure,
        resources: targets.into_iter().map(|target| target_desired(target, request.catalog)).collect(),
        ..StackDesired::nothing(target_stack(request.project), key, Ownership::Full, Matching::TypeLabel)
    }
}

/// Converts a target to a resource of the built-in target type, so that it is planned like any other.
fn target_desired(target: &Target, catalog: &dyn Catalog) -> ResourceDesired {
    let mut properties = IndexMap::from([
        (Arc::from("namespace"), Expr::Plain(Json::String(target.namespace.to_string()))),
        (Arc::from("config"), target.config.clone()),
    ]);
    // Discoverable is the default, which is not stored.
    if !target.discoverable {
        properties.insert("discoverable".into(), Expr::Plain(Json::Bool(false)));
    }
    if let Some(reaping) = &target.reaping {
        properties.insert("reaping".into(), Expr::Plain(reaping.clone()));
    }
    if let Some(place) = &target.place {
        properties.insert("place".into(), Expr::Plain(place.as_str().into()));
    }
    let type_name = TARGET_TYPE.into();
    let (properties, annotations) = with_secrets_marked(Expr::object(properties), &type_name, catalog);
    ResourceDesired {
        label: target.label.as_str().into(),
        alias: None,
        properties,
        type_name,
        target: None,
        import: None,
        depends_on: Vec::new(),
        deletion_policy: DeletionPolicy::Delete,
        metadata: annotations.into_metadata(),
        path: target.path.clone(),
        properties_path: target.path.clone(),
        handling: PlanOverrides { unordered: true, ..PlanOverrides::default() },
    }
}

/// Converts a declared resource to the planner's form, with its secrets marked. The caller sets the deletion policy.
fn resource_desired(resource: &Resource, catalog: &dyn Catalog) -> ResourceDesired {
    let (properties, annotations) =
        with_secrets_marked(resource.properties.clone(), &resource.type_name, catalog);
    let annotations = Annotations {
        group: resource.group.clone(),
        replace_order: resource.replace_order,
        holds_only_secret: resource.holds_only_secret.clone(),
        is_distinct: resource.is_distinct,
        ..annotations
    };
    let mut desired = ResourceDesired {
        label: resource.label.clone(),
        alias: resource.alias.clone(),
        type_name: resource.type_name.clone(),
        target: Some(resource.target.clone()).filter(|target| !target.as_str().is_empty()),
        properties,
        import: resource.import_id.clone(),
        depends_on: Vec::new(),
        deletion_policy: DeletionPolicy::Delete,
        metadata: annotations.into_metadata(),
        path: resource.path.clone(),
        properties_path: properties_path(&resource.path),
        handling: PlanOverrides {
            order: resource.replace_order,
            unordered: true,
            ..PlanOverrides::default()
        },
    };
    if !resource.lifecycle.is_empty() {
        let rules = catalog.get(&resource.type_name);
        let abilities = rules.as_ref().map_or_default(|rules| rules.abilities());
        let is_group = is_group(&resource.type_name, abilities);
        if is_group {
            desired.handling.awaited.clone_from(&resource.lifecycle.depends_on);
        }
        let lifecycle = without_implied(resource.lifecycle.clone(), &desired.properties, is_group);
        desired.set_lifecycle(lifecycle, rules.as_deref());
    }
    desired
}

/// Removes from `dependsOn` the resources that the properties refer to anyway. The remaining dependencies are then
/// known to supply no value, so that their replacement changes nothing.
///
/// The `dependsOn` of a group (a resource that holds many objects) also defers its reads, so a plain reference does not
/// remove an entry there.
fn without_implied(mut lifecycle: Lifecycle, properties: &Expr, is_group: bool) -> Lifecycle {
    for leaf in properties.leaves() {
        let implies = match leaf {
            ExprLeaf::Ref(_) => !is_group,
            ExprLeaf::Template(_) | ExprLeaf::Formula(..) => true,
            ExprLeaf::Once(_) | ExprLeaf::Secret(_) | ExprLeaf::KeepPrevious => false,
        };
        if implies {
            let references = leaf.references();
            lifecycle.depends_on.retain(|on| references.iter().all(|reference| reference.to != *on));
        }
    }
    lifecycle
}

/// Returns the path of a resource's properties in the source map.
pub fn properties_path(resource: &Path) -> Path {
    resource.key("Properties")
}

/// Marks the type's sensitive properties as secret, and returns them with the annotations for the row.
fn with_secrets_marked(
    mut properties: Expr,
    type_name: &formwork_core_model::TypeName,
    catalog: &dyn Catalog,
) -> (Expr, Annotations) {
    let rules = catalog.get(type_name);
    if let Some(rules) = &rules {
        let places = rules.sensitive(&properties);
        mark_secrets(&mut properties, &places);
    }
    let annotations = Annotations::of_properties(&properties, rules.as_ref().map(|rules| &**rules.schema()));
    (properties, annotations)
}

/// Turns the plain values at these paths into secrets.
fn mark_secrets(properties: &mut Expr, places: &[Path]) {
    for place in places {
        properties.replace_plain(place, |value| ExprLeaf::Secret(Secret::new(value)));
    }
}

impl Forma {
    /// Marks credentials in platform resources, such as a tool's headers, as secret so that they are never shown.
    /// Their Pkl schema does not mark them. `catalog` is called only if the forma has such resources. The same goes for a
    /// Kubernetes Secret in the class of custom resources.
    pub fn guard_credentials<C: Catalog>(&mut self, catalog: impl Fn() -> Arc<C>) {
        for resource in self
            .resources
            .iter_mut()
            .filter(|resource| crate::platform::is_platform_type(resource.type_name.as_str()))
        {
            if let Some(rules) = catalog().get(&resource.type_name) {
                let places = rules.sensitive(&resource.properties);
                mark_secrets(&mut resource.properties, &places);
            }
        }
        for resource in &mut self.resources {
            let places = crate::kubernetes::secret_values(&resource.type_name, &resource.properties);
            mark_secrets(&mut resource.properties, &places);
        }
    }
}
