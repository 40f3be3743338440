//! Finds the values of a template that are secret or may be meant to be, so that diagnostics can mask them. The
//! template may be invalid, so misspelt and misplaced keys count too.

use super::hidden::Hidden;
use crate::expression::Form;
use crate::item::Item;
use formwork_core_model::setting_names::may_be_credential;
use formwork_core_model::{
    Catalog, Expr, FieldHint, Json, NestedHints, Path, Segment, Suggest, TARGET_TYPE, TypeRules,
};

/// The members of a template that hold no secrets.
const PUBLIC_SECTIONS: [&str; 3] = ["$schema", "outputs", "metadata"];
/// Those of a resource.
const PUBLIC_OF_RESOURCE: [&str; 7] =
    ["type", "target", "depends_on", "deletion_policy", "metadata", "alias", "import"];
/// Those of a secret parameter.
const PUBLIC_OF_PARAMETER: [&str; 7] =
    ["type", "description", "no_echo", "use_previous_value", "pattern", "min_length", "max_length"];

/// Hides every value of a template that may be secret.
pub(super) fn hide(root: Item<'_>, catalog: &dyn Catalog, hidden: &mut Hidden<'_>) {
    let Some(sections) = root.members() else { return hidden.literals(root) };
    let mut search = Search { catalog, hidden, suggest: Suggest::default() };
    for (name, section) in sections {
        match (name.as_str(), section.members()) {
            ("resources", Some(resources)) => {
                for (label, resource) in resources {
                    search.resource(label.as_str(), resource);
                }
            }
            ("parameters", Some(_)) => {}
            (name, _) if PUBLIC_SECTIONS.contains(&name) => {}
            (name, _) => search.misplaced(name, section),
        }
    }
    // These come last, because a parameter is secret too if a secret place uses it.
    for (name, parameter) in members(root.get("parameters")) {
        search.parameter(name.as_str(), parameter);
    }
    search.hidden.anchors(root);
}

struct Search<'s, 't> {
    catalog: &'s dyn Catalog,
    hidden: &'s mut Hidden<'t>,
    suggest: Suggest,
}

impl Search<'_, '_> {
    /// Hides a misplaced member if it is a collection, or its name suggests a secret. It may be a misspelt section, or
    /// a line with the wrong indentation.
    fn misplaced(&mut self, name: &str, item: Item<'_>) {
        if item.value.is_object()
            || item.value.is_array()
            || may_be_credential(name)
            || name == "value"
            || name == "default"
        {
            self.hidden.literals(item);
        }
    }

    /// Hides the values of a parameter that is `no_echo`, even misspelt, or that a secret property uses.
    fn parameter(&mut self, name: &str, parameter: Item<'_>) {
        let is_used_as_secret = self.hidden.uses(name);
        if !parameter.value.is_object() {
            if is_used_as_secret {
                self.hidden.literals(parameter);
            }
            return self.misplaced(name, parameter);
        }
        let is_secret = is_used_as_secret
            || members(Some(parameter)).any(|(key, flag)| {
                *flag.value != Json::Bool(false) && self.suggest.nearest(key.as_str(), ["no_echo"]).is_some()
            })
            || parameter.get("no_echo").is_some_and(|flag| *flag.value != Json::Bool(false));
        for (key, member) in members(Some(parameter)) {
            // An object here is another parameter with too much indentation.
            if member.value.is_object() || is_secret && !PUBLIC_OF_PARAMETER.contains(&key.as_str()) {
                self.hidden.literals(member);
            }
        }
    }

    /// Hides the possible secrets of a resource. If its type is unknown, that is all of its properties.
    fn resource(&mut self, label: &str, resource: Item<'_>) {
        let Some(parts) = resource.members() else { return self.misplaced(label, resource) };
        let type_name = resource.get("type").and_then(|name| name.value.as_str()).unwrap_or_default();
        let rules = self.catalog.get(&type_name.into()).filter(|rules| rules.unavailable().is_none());
        for (name, part) in parts.filter(|(name, _)| !PUBLIC_OF_RESOURCE.contains(&name.as_str())) {
            match (&rules, name.as_str()) {
                (Some(rules), "properties") if part.value.is_object() => self.properties(part, &**rules),
                (Some(rules), "properties") if !has_secrets(&**rules) => self.misplaced("", part),
                // A misspelling of a public key holds no secret.
                (Some(_), name) if self.suggest.nearest(name, PUBLIC_OF_RESOURCE).is_some() => {}
                // This may be a property with too little indentation.
                (Some(rules), name) if name != "properties" && !part.value.is_object() => {
                    self.property(name, part, &**rules);
                }
                _ => self.hidden.literals(part),
            }
        }
    }

    /// Hides the properties that the schema or the type's rules mark as secret, and credentials in a target's `config`.
    fn properties(&mut self, properties: Item<'_>, rules: &dyn TypeRules) {
        let properties = unwrapped(properties);
        for (name, member) in members(Some(properties)) {
            self.property(name.as_str(), member, rules);
        }
        for place in rules.sensitive(&Expr::Plain(properties.value.clone())) {
            if let Some(item) = at(properties, &place) {
                self.hidden.literals(item);
            }
        }
        if rules.schema().type_name.as_str() == TARGET_TYPE
            && let Some(config) = properties.get("config")
        {
            self.config(properties.value["namespace"].as_str().unwrap_or_default(), config);
        }
    }

    /// A property. An unknown one is treated as the one that it misspells, and is hidden if there is none and the type
    /// has secrets.
    fn property(&mut self, name: &str, item: Item<'_>, rules: &dyn TypeRules) {
        let schema = rules.schema();
        let known = schema.property(name).map(|_| name);
        let meant = known.or_else(|| self.suggest.nearest(name, schema.names()));
        match meant.and_then(|meant| Some((meant, schema.property(meant)?))) {
            Some((meant, property)) => {
                let within = property.within.as_deref();
                self.hinted(item, &property.hint, within, &Path::of([meant]), rules.not_secret());
            }
            None if has_secrets(rules) => self.hidden.literals(item),
            None => {}
        }
        if known.is_none() {
            self.by_name(name, item);
        }
    }

    /// Hides a value if its hint marks it as secret or write-only, and otherwise searches it with the hints `within`.
    fn hinted(
        &mut self,
        item: Item<'_>,
        hint: &FieldHint,
        within: Option<&NestedHints>,
        path: &Path,
        not_secret: &[Path],
    ) {
        let item = unwrapped(item);
        let is_public = || {
            let is_text = item.value.is_string()
                || matches!(Form::from_value(item.value), Form::Sub(_) | Form::Param(_));
            is_text && not_secret.iter().any(|keys| keys.has_keys_of(path))
        };
        if hint.opaque || hint.write_only && !item.value.is_array() && !is_public() {
            return self.hidden.literals(item);
        }
        for (_, element) in item.elements() {
            self.hinted(element, hint, within, path, not_secret);
        }
        let Some(hints) = within.filter(|hints| hints.has(&is_private)) else { return };
        for (name, member) in members(Some(item)) {
            let name = name.as_str();
            let is_known = hints.named.contains_key(name) || hints.any.is_some();
            let names = hints.named.keys().map(|name| &**name);
            let meant = if is_known { name } else { self.suggest.nearest(name, names).unwrap_or(name) };
            let key = hints.key(meant);
            self.hinted(member, &key.hint, Some(&key.within), &path.key(meant), not_secret);
        }
    }

    /// Hides the unknown and the secret-looking keys of a target's configuration. Its plugin lists the keys, but does
    /// not say which are secret.
    fn config(&mut self, namespace: &str, config: Item<'_>) {
        if !config.value.is_object() {
            return self.hidden.literals(config);
        }
        let shapes = self.catalog.configs(namespace);
        let keys = || shapes.iter().flat_map(|shape| &shape.0).map(|(key, _)| &**key);
        for (name, member) in members(Some(config)) {
            let known = keys().find(|key| *key == name.as_str());
            match known.or_else(|| self.suggest.nearest(name.as_str(), keys())) {
                Some(meant) if !may_be_credential(name.as_str()) => self.by_name(meant, member),
                _ => self.hidden.literals(member),
            }
        }
    }

    /// Hides the values whose names suggest a secret, at any depth, and the URLs that may have a password.
    fn by_name(&mut self, name: &str, item: Item<'_>) {
        let is_login = item.value.as_str().is_some_and(|text| text.contains("://") && text.contains('@'));
        if is_login || may_be_credential(name) {
            return self.hidden.literals(item);
        }
        for (_, element) in item.elements() {
            self.by_name("", element);
        }
        for (name, member) in members(Some(item)) {
            self.by_name(name.as_str(), member);
        }
    }
}

fn members(item: Option<Item<'_>>) -> impl Iterator<Item = (crate::item::Name<'_>, Item<'_>)> {
    item.and_then(Item::members).into_iter().flatten()
}

/// The data in a `literal`, or else the value itself.
fn unwrapped(item: Item<'_>) -> Item<'_> {
    if matches!(Form::from_value(item.value), Form::Literal(_)) {
        item.get("literal").unwrap_or(item)
    } else {
        item
    }
}

fn is_private(hint: &FieldHint) -> bool {
    hint.write_only || hint.opaque
}

/// Whether a type is the target type, or has a secret or write-only property at any depth.
fn has_secrets(rules: &dyn TypeRules) -> bool {
    let schema = rules.schema();
    schema.type_name.as_str() == TARGET_TYPE
        || (schema.properties.values()).any(|property| {
            is_private(&property.hint)
                || property.within.as_ref().is_some_and(|within| within.has(&is_private))
        })
}

/// The item at a path below `item`.
fn at<'a>(item: Item<'a>, path: &Path) -> Option<Item<'a>> {
    path.segments().iter().try_fold(item, |item, segment| match segment {
        Segment::Key(name) => item.get(name),
        Segment::Index(index) => Some(item.element(*index, item.value.get(*index)?)),
    })
}
