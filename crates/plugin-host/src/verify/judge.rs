//! The rules for a schema's declarations. Breaking one is an error only if the plugin or the type could not be used.

use super::facts::{ClassFacts, Facts, FieldFacts};
use super::{Findings, Mistake};
use crate::launch::is_of;
use formwork_model::Suggest;
use std::collections::BTreeMap;

/// The shortest name that can be nearly another: of shorter ones too many are, such as `id` and `ip`.
const SHORTEST: usize = 4;
/// The most edits that make a typo. More make another name, as `FirewallArn` is to `FirewallName`.
const MOST_EDITS: usize = 1;

/// Finds what is wrong with what a schema declares. Without a namespace, none is asked for.
pub(super) fn judge(facts: &Facts, namespace: Option<&str>, found: &mut Findings) {
    let known = Known::of(facts);
    let Findings { errors, warnings } = found;
    for class in &facts.classes {
        let mut error = |message: String| _ = errors.insert(class.spot.mistake(message));
        let mut warn = |message: String| _ = warnings.insert(class.spot.mistake(message));
        hints(class, &mut error, &mut warn);
        if let Some(type_name) = &class.type_name {
            named(type_name, namespace, &mut error);
            known.once(class, type_name, &mut warn);
        }
        known.identified(class, &mut warn);
        known.placed(class, &mut warn);
        warnings.extend(class.fields.iter().filter_map(entities));
    }
}

/// Where hints must be and may not be.
fn hints(class: &ClassFacts, error: &mut dyn FnMut(String), warn: &mut dyn FnMut(String)) {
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

/// Whether a type belongs to the plugin. Its shape is the vocabulary's to check.
fn named(type_name: &str, namespace: Option<&str>, wrong: &mut dyn FnMut(String)) {
    if let Some(namespace) = namespace
        && !is_of(type_name, namespace)
    {
        wrong(format!("the type `{type_name}` is not in the manifest's namespace `{namespace}`"));
    }
}

/// An entity set needs what tells its elements apart.
fn entities(field: &FieldFacts) -> Option<Mistake> {
    let hint = field.hint.as_ref()?;
    let key = &field.key;
    let (is_set, index) = (hint.update_method == "EntitySet", hint.index_field.as_str());
    let message = match (is_set, index) {
        (true, "") => {
            format!("`{key}` is an `EntitySet` without an `indexField` to identify its elements")
        }
        (false, "") => return None,
        (false, _) => format!("`{key}` has an `indexField`, which is only valid for an `EntitySet`"),
        (true, _) => {
            let first = index.split('.').next().unwrap_or_default();
            // Of elements of no known class nothing can be said.
            if field.elements.is_empty() || field.elements.iter().any(|element| element == first) {
                return None;
            }
            let near = near(first, field.elements.iter().map(String::as_str));
            format!("the elements of `{key}` have no `{index}`, which its `indexField` names{near}")
        }
    };
    Some(field.spot.mistake(message))
}

/// The types of a schema, with what objects of each carry.
struct Known<'a> {
    by_type: BTreeMap<&'a str, Vec<&'a ClassFacts>>,
    facts: &'a Facts,
}

impl<'a> Known<'a> {
    fn of(facts: &'a Facts) -> Self {
        let mut by_type: BTreeMap<&str, Vec<&ClassFacts>> = BTreeMap::new();
        for class in &facts.classes {
            if let Some(type_name) = &class.type_name {
                by_type.entry(type_name).or_default().push(class);
            }
        }
        Self { by_type, facts }
    }

    /// A type is declared once in each version of the provider's API.
    fn once(&self, class: &ClassFacts, type_name: &str, wrong: &mut dyn FnMut(String)) {
        let claims = self.by_type.get(type_name).into_iter().flatten();
        let first = claims.filter(|other| other.version == class.version).min_by_key(|other| &other.spot);
        if let Some(first) = first.filter(|first| first.spot != class.spot) {
            let (file, line) = (&first.spot.file, first.spot.place.0);
            let other = &first.name;
            wrong(format!("the type `{type_name}` is declared twice: also by `{other}` at {file}:{line}"));
        }
    }

    /// Whether objects of a class have a property: as a field's key, as a member, or as an output that references
    /// can name. An accessor such as `potId` stands for the output `PotId`, so its case does not count.
    fn carries(&self, class: &ClassFacts, property: &str) -> bool {
        let accessors = class.type_name.as_ref().and_then(|type_name| self.facts.references.get(type_name));
        keys(class).any(|key| key == property)
            || class.members.contains(property)
            || accessors.into_iter().flatten().any(|accessor| accessor.eq_ignore_ascii_case(property))
    }

    /// The identifier is a property of the object, by name or JSONPath.
    fn identified(&self, class: &ClassFacts, wrong: &mut dyn FnMut(String)) {
        let Some(identifier) = class.identifier.as_deref().filter(|_| class.knows_fields) else { return };
        let path = identifier.strip_prefix('$').unwrap_or(identifier);
        let path = path.strip_prefix('.').unwrap_or(path);
        let first = path.split(['.', '[']).next().unwrap_or_default();
        // A path that begins with a selector is not looked into.
        if (path.starts_with('[') || self.carries(class, first)) && !path.is_empty() {
            return;
        }
        let name = &class.name;
        if path.is_empty() {
            return wrong(format!("`{name}` has no `{identifier}`, which its `identifier` names"));
        }
        if let Some(near) = misspelt(first, keys(class)) {
            wrong(format!("`{name}` has no `{identifier}`, which its `identifier` names{near}"));
        }
    }

    /// The parent is a type of the schema, and both ends of what refers to it are there.
    fn placed(&self, class: &ClassFacts, wrong: &mut dyn FnMut(String)) {
        let pairs =
            class.parent_refs.iter().map(|(parents, childs)| (parents.as_str(), Some(childs.as_str())));
        let older = class.list_params.iter().map(|parents| (parents.as_str(), None));
        let Some(parent) = &class.parent else {
            if !class.parent_refs.is_empty() || !class.list_params.is_empty() {
                let name = &class.name;
                wrong(format!("`{name}` refers to properties of its parent, but declares no `parent`"));
            }
            return;
        };
        let Some(parents) = self.by_type.get(parent.as_str()) else {
            let near = near(parent, self.by_type.keys().copied());
            return wrong(format!("the parent `{parent}` is not a type in this schema{near}"));
        };
        for (parents_property, childs_property) in pairs.chain(older) {
            let holds = |class: &ClassFacts, property: &str| {
                let first = property.split('.').next().unwrap_or_default();
                !class.knows_fields || self.carries(class, property) || self.carries(class, first)
            };
            if !parents.iter().any(|class| holds(class, parents_property))
                && let Some(near) = misspelt(parents_property, parents.iter().flat_map(|class| keys(class)))
            {
                wrong(format!("the parent `{parent}` has no property `{parents_property}`{near}"));
            }
            if let Some(property) = childs_property.filter(|property| !holds(class, property)) {
                let name = &class.name;
                wrong(format!("`{name}` has no property `{property}` to hold its parent's value"));
            }
        }
    }
}

/// The keys under which a class's fields are sent to the plugin.
fn keys(class: &ClassFacts) -> impl Iterator<Item = &str> {
    class.fields.iter().map(|field| field.key.as_str())
}

/// What a name should be that nothing declares. Only one that is nearly another is taken for wrong: the provider may
/// answer with more than can be declared, and nothing says what.
fn misspelt<'a>(wanted: &str, known: impl Iterator<Item = &'a str>) -> Option<String> {
    let near = near(wanted, known.filter(|known| strsim::damerau_levenshtein(wanted, known) <= MOST_EDITS));
    (wanted.chars().count() >= SHORTEST && !near.is_empty()).then_some(near)
}

fn near<'a>(wanted: &str, known: impl Iterator<Item = &'a str>) -> String {
    let near = Suggest::default().nearest(wanted, known);
    near.map(|near| format!(": did you mean `{near}`?")).unwrap_or_default()
}
