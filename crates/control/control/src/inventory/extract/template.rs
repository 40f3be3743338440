//! Renders resources as a formation template. Unmanaged resources become imports, and secrets become parameters.

use super::{ExtractInput, blank_resource};
use formwork_core_model::{
    Catalog, DeletionPolicy, Json, Path, Ref, RefPath, RefTarget, Segment, TARGET_TYPE, Tree,
};
use formwork_forma_model::extract::{
    FoundResource, FoundTarget, Loss, Observed, ObservedLeaf, ObservedPart, Report, UNMANAGED,
};
use formwork_formation::{attributes, is_required, literal};
use serde_json::{Map, json};
use std::collections::{BTreeSet, HashMap, HashSet};
use std::convert::Infallible;

/// The most characters of a label that are kept in a name, which leaves room for a number.
const MAX_LABEL_CHARS: usize = 200;

/// The logical ids and parameter names of a template.
pub(super) struct Names {
    taken: HashSet<String>,
    /// The last numeric suffix used for each base name.
    numbers: HashMap<String, u64>,
}

impl Names {
    /// Starts with these names reserved.
    pub(super) fn beside(taken: impl Iterator<Item = String>) -> Self {
        Self { taken: taken.collect(), numbers: HashMap::new() }
    }

    /// Reserves a unique name that is based on the label and is valid in every expression.
    pub(super) fn free(&mut self, label: &str) -> String {
        let words = label.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '-');
        let mut base = words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join("_");
        base.truncate(MAX_LABEL_CHARS);
        if base.is_empty() {
            base.push_str("resource");
        }
        let mut name = base.clone();
        while !self.taken.insert(name.clone()) {
            let number = self.numbers.entry(base.clone()).or_insert(1);
            *number += 1;
            name = format!("{base}_{number}");
        }
        name
    }
}

/// The declaration of a parameter that supplies a secret.
pub(super) fn secret_parameter() -> Json {
    json!({ "type": "string", "no_echo": true, "use_previous_value": true })
}

/// The template of targets and resources.
pub(super) fn from_input(input: &ExtractInput, catalog: &dyn Catalog, reports: &mut Vec<Report>) -> Json {
    let (mut resources, without_target): (Vec<_>, Vec<_>) = input.resources.iter().partition(|resource| {
        !resource.has_target() || input.targets.iter().any(|target| target.label == resource.target)
    });
    let why = "a template declares its targets, and this one can't be read";
    reports.extend(without_target.iter().map(|resource| resource.report(String::new(), Loss::LeftOut, why)));
    let generators = resources
        .extract_if(.., |resource| formwork_core_model::generator::is_generator(&resource.type_name));
    let why = "only a forma can declare a generator";
    reports.extend(generators.map(|generator| generator.report(String::new(), Loss::LeftOut, why)));
    resources.sort_by_key(|resource| (key_of(resource), &resource.target));
    let mut targets: Vec<FoundResource> = input.targets.iter().map(as_resource).collect();
    targets.sort_by(|left, right| left.label.cmp(&right.label));
    // Targets keep their labels: an import is read at the project's target of the same name.
    let mut names = Names::beside(targets.iter().map(|target| target.label.to_string()));
    let mut all: Vec<_> = targets.iter().map(|target| (target.label.to_string(), target)).collect();
    all.extend(resources.into_iter().map(|resource| (names.free(resource.label.as_str()), resource)));
    // A reference by a key that several resources share is ambiguous, so it resolves to none.
    let mut ids = HashMap::new();
    for (id, resource) in &all {
        ids.entry(key_of(resource))
            .and_modify(|taken| *taken = None)
            .or_insert(Some((id.as_str(), *resource)));
    }
    let mut writer = TemplateWriter { catalog, ids, names, parameters: Map::new(), reports };
    let resources: Map<_, _> =
        all.iter().map(|(id, resource)| (id.clone(), writer.resource(resource))).collect();
    if writer.parameters.is_empty() {
        return json!({ "resources": resources });
    }
    json!({ "parameters": writer.parameters, "resources": resources })
}

/// Stack, type and label.
type Key<'a> = [&'a str; 3];

fn key_of(resource: &FoundResource) -> Key<'_> {
    [resource.managed_stack().unwrap_or(UNMANAGED), resource.type_name.as_str(), resource.label.as_str()]
}

/// In a template a target is a resource.
fn as_resource(target: &FoundTarget) -> FoundResource {
    let namespace = Observed::Plain(json!(target.namespace));
    let properties =
        Observed::object([("namespace".into(), namespace), ("config".into(), target.config.clone())].into());
    FoundResource {
        properties,
        ..blank_resource(target.label.as_str().into(), TARGET_TYPE.into(), "".into())
    }
}

/// Data with the expressions of a template as its leaves.
type Value = Tree<Json>;

struct TemplateWriter<'a> {
    catalog: &'a dyn Catalog,
    /// The resources with their logical ids; `None` for a key that several resources share.
    ids: HashMap<Key<'a>, Option<(&'a str, &'a FoundResource)>>,
    names: Names,
    parameters: Map<String, Json>,
    reports: &'a mut Vec<Report>,
}

/// A resource that is being rendered.
struct Declaration<'a> {
    resource: &'a FoundResource,
    /// The logical ids of its dependencies, and of resources whose references had to be replaced by literals or parameters.
    depends_on: BTreeSet<String>,
}

impl TemplateWriter<'_> {
    /// The entry of one resource in the template.
    fn resource(&mut self, resource: &FoundResource) -> Json {
        let named =
            resource.lifecycle.depends_on.iter().filter_map(|on| self.id(&Ref::to(on.clone()), resource));
        let mut declaration = Declaration { resource, depends_on: named.collect() };
        let members = self
            .value(&resource.properties, &Path::root(), &mut declaration)
            .and_then(|value| value.members());
        let mut properties: Map<_, _> = members
            .into_iter()
            .flatten()
            .map(|(name, value)| (name.to_string(), to_template(value)))
            .collect();
        let rules = self.catalog.get(&resource.type_name);
        for (name, property) in rules.iter().flat_map(|rules| &rules.schema().properties) {
            // A required property that cannot be read back must be supplied as a parameter.
            let is_unread = property.hint.write_only || property.hint.opaque;
            if is_unread && is_required(property) && !properties.contains_key(&**name) {
                properties.insert(name.to_string(), self.parameter(resource, &Path::of([name])));
            }
        }
        let mut written = json!({ "type": resource.type_name });
        if resource.has_target() {
            written["target"] = json!(resource.target);
        }
        if let (Some(id), None) = (&resource.native_id, resource.managed_stack()) {
            written["import"] = json!(id);
        }
        if !declaration.depends_on.is_empty() {
            written["depends_on"] = json!(declaration.depends_on);
        }
        if !resource.lifecycle.ignore_changes.is_empty() {
            written["ignore_changes"] =
                resource.lifecycle.ignore_changes.iter().map(ToString::to_string).collect();
        }
        if resource.deletion_policy != DeletionPolicy::Delete {
            written["deletion_policy"] = json!(resource.deletion_policy);
        }
        written["properties"] = properties.into();
        written
    }

    /// Converts each secret and reference in a value to an expression. `at` is the value's path in the resource.
    fn value(&mut self, value: &Observed, at: &Path, of: &mut Declaration<'_>) -> Option<Value> {
        let Ok(value) =
            value.try_map(&mut |path, leaf| Ok::<_, Infallible>(self.leaf(leaf, &at.join(path), of)));
        value
    }

    /// Converts a secret or a reference to an expression. A reference that a template cannot express becomes the value
    /// that it `gave`, or a parameter if that is unknown.
    fn leaf(&mut self, leaf: &ObservedLeaf, at: &Path, of: &mut Declaration<'_>) -> Option<Value> {
        let gave = match leaf {
            ObservedLeaf::Once(inner) => return self.value(inner, at, of),
            ObservedLeaf::Secret => &None,
            ObservedLeaf::Reference { to, gave } => {
                if let Some(expression) = self.reference(to, gave.as_ref(), of.resource) {
                    return Some(Value::Leaf(expression));
                }
                of.depends_on.extend(self.id(to, of.resource));
                gave
            }
            ObservedLeaf::Template { parts, gave } | ObservedLeaf::Formula { parts, gave, .. } => {
                of.depends_on.extend(parts.iter().filter_map(|part| match part {
                    ObservedPart::Reference(to) => self.id(to, of.resource),
                    ObservedPart::Text(_) => None,
                }));
                gave
            }
        };
        let Some(gave) = gave else { return Some(Value::Leaf(self.parameter(of.resource, at))) };
        let why = "the template cannot express its reference, so the value is written instead";
        self.reports.push(of.resource.report(at.to_string(), Loss::Untyped, why));
        Some(Value::Plain(gave.clone()))
    }

    /// The resource that a reference points to, with its logical id, if it is in the template.
    fn find<'s>(
        &'s self,
        reference: &'s Ref,
        from: &'s FoundResource,
    ) -> Option<(&'s str, &'s FoundResource)> {
        let RefTarget::Resource { stack, type_name, label } = &reference.to else { return None };
        let stack = stack.as_ref().map_or(key_of(from)[0], |stack| &stack.name);
        *self.ids.get(&[stack, type_name.as_ref()?.as_str(), label.as_str()])?
    }

    /// The logical id of the resource that a reference points to, if it is in the template.
    fn id(&self, reference: &Ref, from: &FoundResource) -> Option<String> {
        self.find(reference, from).map(|(id, _)| id.to_owned())
    }

    /// A reference as a `ref_attr`, or as a `ref` if it resolved to the provider's id; `None` if neither fits.
    fn reference(&self, reference: &Ref, gave: Option<&Json>, from: &FoundResource) -> Option<Json> {
        if reference.json.is_some() {
            return None;
        }
        let (id, to) = self.find(reference, from)?;
        if let RefPath::Property(path) = &reference.path
            && let [Segment::Key(name)] = path.segments()
            && from.has_target()
            && attributes(&*self.catalog.get(&to.type_name)?).contains(name)
        {
            return Some(json!({ "ref_attr": format!("{id}.{name}") }));
        }
        (gave?.as_str()? == to.native_id.as_ref()?.as_str()).then(|| json!({ "ref": id }))
    }

    /// Declares a parameter for a secret, and returns the expression that uses it.
    fn parameter(&mut self, resource: &FoundResource, at: &Path) -> Json {
        let name = self.names.free(&format!("{}_{at}", resource.label));
        self.parameters.insert(name.clone(), secret_parameter());
        let why = format!("it is a secret: give it as the parameter `{name}`");
        self.reports.push(resource.report(at.to_string(), Loss::Secret { flag: Some(name.clone()) }, why));
        json!({ "param": name })
    }
}

/// Converts a value to template syntax, escaping data that looks like an expression.
fn to_template(value: Value) -> Json {
    match value {
        Value::Plain(data) => literal(data),
        Value::Leaf(expression) => expression,
        Value::Array(items) => items.into_iter().map(to_template).collect(),
        Value::Object(members) => {
            members.into_iter().map(|(key, member)| (key.to_string(), to_template(member))).collect()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_label_makes_a_name_of_its_own() {
        let mut names = Names::beside(["here".to_owned()].into_iter());
        let made = ["here", "a.b", "a b", "a_b_2", "", "😀", "${x}"].map(|label| names.free(label));
        assert_eq!(made, ["here_2", "a_b", "a_b_2", "a_b_2_2", "resource", "resource_2", "x"]);
        assert_eq!(names.free(&"x".repeat(1000)).len(), MAX_LABEL_CHARS);
    }

    #[test]
    fn data_that_looks_like_an_expression_stays_data() {
        let value =
            Value::array(vec![Value::Plain(json!({ "ref": "x" })), Value::Leaf(json!({ "param": "y" }))]);
        assert_eq!(to_template(value), json!([{ "literal": { "ref": "x" } }, { "param": "y" }]));
    }
}
