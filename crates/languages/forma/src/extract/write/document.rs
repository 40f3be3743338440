//! Converts existing resources to the JSON document of an evaluated forma, for extracts in JSON or YAML instead of Pkl.

use super::labels::{Resource, labelled};
use super::resources::{NOT_EXTRACTABLE, no_schema, omission_report, undeclarable_report};
use super::{ExtractRequest, FoundResource, Loss, Observed, ObservedLeaf, ObservedPart, Report, UNMANAGED};
use crate::extract::{Fields, ResourceDescriptor};
use crate::{Forma, Named, Policy, Stack, Target, TypeSchema, wire};
use formwork_core_model::{Expr, ExprLeaf, Json, Lifecycle, Part, Path, Ref, RefTarget, TypeName};
use indexmap::IndexMap;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::convert::Infallible;
use std::sync::Arc;

/// Returns the resources of extractable types, with only their settable properties, and reports the others.
pub fn declarable(
    resources: Vec<FoundResource>,
    types: &[ResourceDescriptor],
    reports: &mut Vec<Report>,
) -> Vec<FoundResource> {
    // A type that is not extractable has no settable fields.
    let fields = ByType::new(types, |ResourceDescriptor { schema, .. }| {
        schema.extractable.then(|| Fields::from_schema(schema))
    });
    let mut kept = Vec::with_capacity(resources.len());
    for resource in resources {
        match fields.get(&resource) {
            None => reports.push(omission_report(&resource, no_schema(&resource))),
            Some(None) => reports.push(omission_report(&resource, NOT_EXTRACTABLE.to_owned())),
            // A managed resource's properties were declared, so they need no filtering.
            Some(Some(_)) if resource.managed_stack().is_some() => kept.push(resource),
            Some(Some(fields)) => {
                reports.extend(undeclarable_report(&resource));
                kept.push(FoundResource {
                    properties: settable(&resource.properties, "", fields),
                    ..resource
                });
            }
        }
    }
    kept
}

/// Removes from a value the fields that only the provider sets.
fn settable(value: &Observed, field: &str, fields: &Fields) -> Observed {
    if let Some(items) = value.items() {
        return Observed::array(items.iter().map(|item| settable(item, field, fields)).collect());
    }
    if !fields.is_object(field) {
        return value.clone();
    }
    let Some(members) = value.members() else { return value.clone() };
    let kept = members.into_iter().filter_map(|(name, member)| {
        let field = Fields::within(field, &name);
        let is_set = fields.contains(&field) && member.as_plain() != Some(&Json::Null);
        is_set.then(|| (name, settable(&member, &field, fields)))
    });
    Observed::object(kept.collect())
}

/// A map from type name and API version to a value.
struct ByType<'a, T>(HashMap<&'a str, Vec<(Option<&'a str>, T)>>);

impl<'a, T> ByType<'a, T> {
    fn new(types: &'a [ResourceDescriptor], of: impl Fn(&ResourceDescriptor) -> T) -> Self {
        let mut all: HashMap<&str, Vec<_>> = HashMap::new();
        for descriptor in types {
            all.entry(&descriptor.type_name)
                .or_default()
                .push((descriptor.version.as_deref(), of(descriptor)));
        }
        Self(all)
    }

    fn get(&self, resource: &FoundResource) -> Option<&T> {
        let versions = self.0.get(resource.type_name.as_str())?;
        versions.iter().find(|(version, _)| resource.is_of(*version)).map(|(_, value)| value)
    }
}

/// Builds the document of a request whose resources are [`declarable`]. A document cannot take secrets as
/// input, so each secret keeps its current value.
pub fn document(
    request: &ExtractRequest<'_>,
    types: &[ResourceDescriptor],
    reports: &mut Vec<Report>,
) -> Json {
    let schemas = ByType::new(types, |descriptor| {
        let type_name = descriptor.type_name.as_str().into();
        let schema = descriptor.schema.clone();
        Arc::new(TypeSchema {
            type_name,
            schema,
            member_hints: IndexMap::new(),
            not_secret: Vec::new(),
            names: IndexMap::new(),
        })
    });
    let resources = labelled(request.resources.iter(), request.new_stack, reports);
    let adopted = Adopted::from_resources(&resources);
    let mut forma = places(request, &resources, &adopted);
    for Resource { found, stack, label, alias } in &resources {
        report_secrets(found, reports);
        forma.resources.extend(schemas.get(found).map(|schema| crate::Resource {
            safeguards: request.safeguards_of(found),
            import_id: request.import_id_of(found).cloned(),
            lifecycle: adopted.lifecycle(&found.lifecycle),
            label: label.as_str().into(),
            type_name: found.type_name.clone(),
            stack: Arc::clone(stack),
            target: found.target.clone(),
            group: found.group.clone(),
            alias: alias.as_deref().map(Into::into),
            replace_order: found.replace_order,
            holds_only_secret: found.holds_only_secret.clone(),
            is_distinct: found.is_distinct,
            properties: adopted.declared(&found.properties),
            schema: Arc::clone(schema),
            path: Path::root(),
        }));
    }
    wire::masked(&forma)
}

/// Reports each secret in a resource's properties, since the document has only a placeholder for it.
fn report_secrets(resource: &FoundResource, reports: &mut Vec<Report>) {
    resource.properties.for_each_leaf(&mut |path, leaf| {
        let is_secret = match leaf {
            ObservedLeaf::Once(inner) => **inner == Observed::Leaf(ObservedLeaf::Secret),
            leaf => *leaf == ObservedLeaf::Secret,
        };
        if is_secret {
            let message = "it is a secret: the resource keeps its current value";
            reports.push(resource.report(path.to_string(), Loss::Secret { flag: None }, message));
        }
    });
}

/// Builds a forma with the stacks, targets and policies, but no resources.
fn places(request: &ExtractRequest<'_>, resources: &[Resource<'_>], adopted: &Adopted<'_>) -> Forma {
    let mut stacks: BTreeMap<_, _> = resources.iter().map(|resource| (&resource.stack, None)).collect();
    stacks.extend(request.stacks.iter().map(|stack| (&stack.label, Some(stack))));
    let stacks = stacks.into_iter().map(|(label, found)| Stack {
        safeguards: found.map_or_default(|stack| stack.safeguards),
        outputs: found.iter().flat_map(|stack| stack.outputs.clone()).collect(),
        label: Arc::clone(label),
        alias: None,
        description: found.and_then(|stack| stack.description.clone()),
        policies: found.and_then(|stack| stack.policies.clone()),
        path: Path::root(),
    });
    let targets: BTreeMap<_, _> = request.targets.iter().map(|target| (&target.label, target)).collect();
    let named: BTreeSet<_> = resources
        .iter()
        .filter(|resource| resource.found.has_target())
        .map(|resource| &resource.found.target)
        .filter(|name| !targets.contains_key(name))
        .collect();
    let named = named.into_iter().map(|name| Named { label: name.as_str().into(), path: Path::root() });
    let targets = targets.values().map(|target| Target {
        label: target.label.clone(),
        namespace: Arc::clone(&target.namespace),
        config: adopted.declared(&target.config),
        config_schema: None,
        secret_keys: Vec::new(),
        discoverable: target.discoverable,
        reaping: target.reaping.clone(),
        place: target.place.clone(),
        path: Path::root(),
    });
    let policies = request.policies.iter().map(|policy| Policy {
        label: Arc::clone(&policy.label),
        config: policy.config.clone(),
        path: Path::root(),
    });
    Forma {
        stacks: stacks.collect(),
        targets: targets.collect(),
        policies: policies.collect(),
        known_targets: named.collect(),
        ..Forma::default()
    }
}

/// The unmanaged resources, by the type and label that they were discovered with. An ambiguous key maps to
/// `None`.
struct Adopted<'a>(HashMap<(&'a TypeName, &'a str), Option<&'a Resource<'a>>>);

impl<'a> Adopted<'a> {
    fn from_resources(resources: &'a [Resource<'a>]) -> Self {
        let mut all = HashMap::new();
        for resource in resources.iter().filter(|resource| resource.found.managed_stack().is_none()) {
            let key = (&resource.found.type_name, resource.found.label.as_str());
            all.entry(key).and_modify(|taken| *taken = None).or_insert(Some(resource));
        }
        Self(all)
    }

    /// Rewrites a reference to use the forma's stack and label; `None` if its resource stays unmanaged.
    fn reference(&self, reference: &Ref) -> Option<Ref> {
        let mut reference = reference.clone();
        if let RefTarget::Resource { stack: Some(stack), type_name, label } = &mut reference.to
            && *stack.name == *UNMANAGED
        {
            let resource = (*self.0.get(&(type_name.as_ref()?, label.as_str()))?)?;
            stack.name = Arc::clone(&resource.stack);
            *label = resource.label.as_str().into();
        }
        Some(reference)
    }

    /// The options of a resource, with its dependencies rewritten.
    fn lifecycle(&self, lifecycle: &Lifecycle) -> Lifecycle {
        let references = lifecycle.depends_on.iter().filter_map(|on| self.reference(&Ref::to(on.clone())));
        Lifecycle::new(references.map(|reference| reference.to).collect(), lifecycle.ignore_changes.clone())
    }

    /// Converts an observed value to a declared one, with its references rewritten.
    fn declared(&self, value: &Observed) -> Expr {
        let Ok(declared) = value.try_map(&mut |_, leaf| Ok::<_, Infallible>(self.leaf(leaf)));
        declared.unwrap_or_default()
    }

    /// Converts one leaf. A reference to a resource that stays unmanaged becomes its resolved value, or `None`.
    fn leaf(&self, leaf: &ObservedLeaf) -> Option<Expr> {
        let part = |part: &ObservedPart| match part {
            ObservedPart::Text(text) => Some(Part::Text(Arc::clone(text))),
            ObservedPart::Reference(to) => self.reference(to).map(Part::Ref),
        };
        let (leaf, gave) = match leaf {
            ObservedLeaf::Reference { to, gave } => (self.reference(to).map(ExprLeaf::Ref), gave),
            ObservedLeaf::Template { parts, gave } => {
                (parts.iter().map(part).collect::<Option<_>>().map(ExprLeaf::Template), gave)
            }
            ObservedLeaf::Formula { formula, parts, gave } => {
                let operands = parts.iter().map(part).collect::<Option<_>>();
                (operands.map(|operands| ExprLeaf::Formula(formula.clone(), operands)), gave)
            }
            ObservedLeaf::Secret => (Some(ExprLeaf::KeepPrevious), &None),
            ObservedLeaf::Once(inner) => (Some(ExprLeaf::Once(Box::new(self.declared(inner)))), &None),
        };
        leaf.map(Expr::Leaf).or_else(|| gave.clone().map(Expr::Plain))
    }
}
