//! The rules for a schema's declarations. Breaking one is an error only if the plugin or the type could not be used.

use super::facts::{ClassFacts, Facts, FieldFacts};
use super::{Findings, Mistake};
use crate::launch::is_in_namespace;
use formwork_core_model::Suggest;
use std::collections::BTreeMap;

/// The shortest name that is checked for typos. Shorter ones are too often similar, such as `id` and `ip`.
const SHORTEST: usize = 4;
/// The maximum edit distance of a typo. Names that differ more are distinct, such as `FirewallArn` and
/// `FirewallName`.
const MAX_EDITS: usize = 1;

/// Checks a schema's declarations. If `namespace` is `None`, the types' namespaces are not checked.
pub(super) fn judge(facts: &Facts, namespace: Option<&str>, found: &mut Findings) {
    let known = ClassIndex::from_facts(facts);
    let Findings { errors, warnings } = found;
    for class in &facts.classes {
        let mut error = |message: String| _ = errors.insert(class.location.mistake(message));
        let mut warn = |message: String| _ = warnings.insert(class.location.mistake(message));
        check_hints(class, &mut error, &mut warn);
        if let Some(type_name) = &class.type_name {
            check_namespace(type_name, namespace, &mut error);
            known.check_unique(class, type_name, &mut warn);
        }
        known.check_identifier(class, &mut warn);
        known.check_parent(class, &mut warn);
        warnings.extend(class.fields.iter().filter_map(check_index_field));
    }
}

/// Checks that resource classes have a `ResourceHint` and that other classes do not.
fn check_hints(class: &ClassFacts, error: &mut dyn FnMut(String), warn: &mut dyn FnMut(String)) {
    let name = &class.name;
    match (class.is_resource, class.is_annotated) {
        // An open class without a hint is a base for others.
        (true, false) if !class.is_open => warn(format!(
            "the resource class `{name}` has no `ResourceHint`: give it one, or make it `abstract`"
        )),
        (false, true) => {
            error(format!("the class `{name}` has a `ResourceHint`, but does not extend `formae.Resource`"));
        }
        _ => {}
    }
}

/// Checks that a type is in the plugin's namespace. The `@formae` package checks the name's syntax.
fn check_namespace(type_name: &str, namespace: Option<&str>, report: &mut dyn FnMut(String)) {
    if let Some(namespace) = namespace
        && !is_in_namespace(type_name, namespace)
    {
        report(format!("the type `{type_name}` is not in the manifest's namespace `{namespace}`"));
    }
}

/// Checks that an entity set has a valid `indexField`, and that no other field has one.
fn check_index_field(field: &FieldFacts) -> Option<Mistake> {
    let hint = field.hint.as_ref()?;
    let key = &field.key;
    let is_set = hint.update_method == "EntitySet";
    let index = hint.index_field.as_str();
    let message = match (is_set, index) {
        (true, "") => {
            format!("`{key}` is an `EntitySet` without an `indexField` to identify its elements")
        }
        (false, "") => return None,
        (false, _) => format!("`{key}` has an `indexField`, which is only valid for an `EntitySet`"),
        (true, _) => {
            let first = index.split('.').next().unwrap_or_default();
            // If the class of the elements is unknown, the index cannot be checked.
            if field.elements.is_empty() || field.elements.iter().any(|element| element == first) {
                return None;
            }
            let near = suggestion(first, field.elements.iter().map(String::as_str));
            format!("the elements of `{key}` have no `{index}`, which its `indexField` names{near}")
        }
    };
    Some(field.location.mistake(message))
}

/// A schema's classes, indexed by the type that they declare.
struct ClassIndex<'a> {
    by_type: BTreeMap<&'a str, Vec<&'a ClassFacts>>,
    facts: &'a Facts,
}

impl<'a> ClassIndex<'a> {
    fn from_facts(facts: &'a Facts) -> Self {
        let mut by_type: BTreeMap<&str, Vec<&ClassFacts>> = BTreeMap::new();
        for class in &facts.classes {
            if let Some(type_name) = &class.type_name {
                by_type.entry(type_name).or_default().push(class);
            }
        }
        Self { by_type, facts }
    }

    /// Checks that a type is declared only once in each version of the provider's API.
    fn check_unique(&self, class: &ClassFacts, type_name: &str, report: &mut dyn FnMut(String)) {
        // Every declaration but the earliest is reported.
        let claims = self.by_type.get(type_name).into_iter().flatten();
        let first = claims.filter(|other| other.version == class.version).min_by_key(|other| &other.location);
        if let Some(first) = first.filter(|first| first.location != class.location) {
            let file = &first.location.file;
            let line = first.location.place.0;
            let other = &first.name;
            report(format!("the type `{type_name}` is declared twice: also by `{other}` at {file}:{line}"));
        }
    }

    /// Whether objects of a class have a property: as a field's key, as a member, or as an output that references
    /// can name. An accessor such as `potId` stands for the output `PotId`, so its case does not count.
    fn has_property(&self, class: &ClassFacts, property: &str) -> bool {
        let accessors = class.type_name.as_ref().and_then(|type_name| self.facts.references.get(type_name));
        keys(class).any(|key| key == property)
            || class.members.contains(property)
            || accessors.into_iter().flatten().any(|accessor| accessor.eq_ignore_ascii_case(property))
    }

    /// Checks that the identifier, a name or a JSONPath, is neither empty nor a misspelling of a property.
    fn check_identifier(&self, class: &ClassFacts, report: &mut dyn FnMut(String)) {
        if !class.knows_fields {
            return;
        }
        let Some(identifier) = class.identifier.as_deref() else { return };
        let path = identifier.strip_prefix('$').unwrap_or(identifier);
        let path = path.strip_prefix('.').unwrap_or(path);
        let first = path.split(['.', '[']).next().unwrap_or_default();
        // A path that begins with a selector is not checked.
        if (path.starts_with('[') || self.has_property(class, first)) && !path.is_empty() {
            return;
        }
        let name = &class.name;
        if path.is_empty() {
            return report(format!("`{name}` has no `{identifier}`, which its `identifier` names"));
        }
        if let Some(near) = misspelt(first, keys(class)) {
            report(format!("`{name}` has no `{identifier}`, which its `identifier` names{near}"));
        }
    }

    /// Checks that the parent is a type in the schema, and that the properties on both sides of each mapping
    /// exist.
    fn check_parent(&self, class: &ClassFacts, report: &mut dyn FnMut(String)) {
        // A mapping pairs a property of the parent with one of the child. The older `listParam` names only the first.
        let pairs =
            class.parent_refs.iter().map(|(parents, childs)| (parents.as_str(), Some(childs.as_str())));
        let older = class.list_params.iter().map(|parents| (parents.as_str(), None));
        let Some(parent) = &class.parent else {
            if !class.parent_refs.is_empty() || !class.list_params.is_empty() {
                let name = &class.name;
                report(format!("`{name}` refers to properties of its parent, but declares no `parent`"));
            }
            return;
        };
        let Some(parents) = self.by_type.get(parent.as_str()) else {
            let near = suggestion(parent, self.by_type.keys().copied());
            return report(format!("the parent `{parent}` is not a type in this schema{near}"));
        };
        for (parents_property, childs_property) in pairs.chain(older) {
            // A class whose fields could not be evaluated gets the benefit of the doubt.
            let holds = |class: &ClassFacts, property: &str| {
                let first = property.split('.').next().unwrap_or_default();
                !class.knows_fields || self.has_property(class, property) || self.has_property(class, first)
            };
            if !parents.iter().any(|class| holds(class, parents_property))
                && let Some(near) = misspelt(parents_property, parents.iter().flat_map(|class| keys(class)))
            {
                report(format!("the parent `{parent}` has no property `{parents_property}`{near}"));
            }
            if let Some(property) = childs_property.filter(|property| !holds(class, property)) {
                let name = &class.name;
                report(format!("`{name}` has no property `{property}` to hold its parent's value"));
            }
        }
    }
}

/// The keys under which a class's fields are sent to the plugin.
fn keys(class: &ClassFacts) -> impl Iterator<Item = &str> {
    class.fields.iter().map(|field| field.key.as_str())
}

/// Suggests a correction for an undeclared name. Only a near match is reported, because the provider
/// may return properties that the schema does not list.
fn misspelt<'a>(wanted: &str, known: impl Iterator<Item = &'a str>) -> Option<String> {
    let near =
        suggestion(wanted, known.filter(|known| strsim::damerau_levenshtein(wanted, known) <= MAX_EDITS));
    (wanted.chars().count() >= SHORTEST && !near.is_empty()).then_some(near)
}

/// A "did you mean" suffix for a message; empty if no known name is similar.
fn suggestion<'a>(wanted: &str, known: impl Iterator<Item = &'a str>) -> String {
    let near = Suggest::default().nearest(wanted, known);
    near.map_or_default(|near| format!(": did you mean `{near}`?"))
}
