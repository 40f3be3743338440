//! Checks the `resources` section.

use super::{Checker, Labels, check_properties};
use crate::check::properties::{DeclaredProperties, TypeInfo};
use crate::item::Item;
use crate::template::Declaration;
use crate::walk::Walk;
use formwork_core_model::{
    CheckContext, DeletionPolicy, Diagnostic, ErrorCode, Expr, ExprLeaf, Json, Label, NativeId, Path,
    TARGET_TYPE, TypeName, UnknownType,
};
use indexmap::IndexMap;
use std::sync::Arc;

/// The values of `deletion_policy`, which applies when an object is no longer declared.
pub(crate) const DELETION_POLICIES: [&str; 3] = ["delete", "retain", "protect"];
const RESOURCE_KEYS: [&str; 9] = [
    "type",
    "target",
    "properties",
    "depends_on",
    "deletion_policy",
    "metadata",
    "import",
    "alias",
    "ignore_changes",
];
/// The types that SOAT, the agent platform whose API Formwork is compatible with, has added since 0.28.
const LATER_SOAT_TYPES: [&str; 7] =
    ["collection", "decider", "memory_rule", "memory_store", "metadata_schema", "oauth_client", "playbook"];

/// The longest id that can be imported, in bytes.
pub(crate) const MAX_ID_BYTES: usize = 1024;

/// The id in an `import` once parameters have values, or the message for an invalid one.
pub(crate) fn import_id(value: &Expr) -> Result<NativeId, &'static str> {
    match value {
        Expr::Plain(Json::String(id)) if id.is_empty() => Err("`import` must not be empty"),
        Expr::Plain(Json::String(id)) if id.len() > MAX_ID_BYTES => Err("`import` is longer than 1024 bytes"),
        Expr::Plain(Json::String(id)) => Ok(id.as_str().into()),
        Expr::Leaf(ExprLeaf::Secret(_)) => {
            Err("`import` cannot be a secret: remove `no_echo` from the parameter")
        }
        Expr::Leaf(ExprLeaf::KeepPrevious) => {
            Err("`import` has no value: supply the parameter that it refers to")
        }
        _ => Err("`import` must be a string: the id of an existing object"),
    }
}

impl Checker<'_> {
    /// Checks each resource, and returns those whose type is known.
    pub(super) fn resources(&mut self, section: Item<'_>, labels: &Labels) -> IndexMap<Label, Declaration> {
        let mut declared = IndexMap::with_capacity(labels.len());
        let base = Path::of(["resources"]);
        for (name, item) in section.members().into_iter().flatten() {
            let path = base.key(name.to_arc());
            self.check_chosen_name("a resource", &name, item, &path);
            if let Some(declaration) = self.resource(item, path, labels) {
                declared.insert(Label::new(name.to_arc()), declaration);
            }
        }
        declared
    }

    /// Checks one declaration, except for its `alias`; `None` if it is not an object, or its type is unusable.
    fn resource(&mut self, item: Item<'_>, path: Path, labels: &Labels) -> Option<Declaration> {
        if !item.value.is_object() {
            let message = "Resource declaration must be an object";
            self.error(item.span(), ErrorCode::WrongType, path, message);
            return None;
        }
        let [type_name, target, properties, depends_on, deletion_policy, metadata, import, _, ignore_changes] =
            self.sections("resource", item, &path, &RESOURCE_KEYS);
        let info = self.resource_type(item, type_name, &path);
        let (refers_to, parametrised) = if let Some(properties) = properties {
            let is_unknown_plugin_type = info.is_none()
                && type_name.is_some_and(|item| item.value.as_str().is_some_and(|name| name.contains("::")));
            self.properties(properties, &path, labels, info.as_deref(), is_unknown_plugin_type)
        } else {
            let message = "`properties` is required and must be an object";
            let path = path.key("properties");
            self.error(item.key_span(), ErrorCode::MissingProperty, path, message);
            (Vec::new(), false)
        };
        let depends_on = self.depends_on(depends_on, &path, labels);
        let deletion_policy = self.deletion_policy(deletion_policy, &path);
        if let Some(import) = import {
            self.import(import, &path, labels);
        }
        let ignore_changes = self.ignore_changes(ignore_changes, metadata, &path, info.as_deref());
        let target = self.target(item, target, &path, labels, info.as_deref());
        let type_name = info?.schema.type_name.clone();
        Some(Declaration {
            type_name,
            deletion_policy,
            target,
            depends_on,
            ignore_changes,
            refers_to,
            parametrised,
        })
    }

    /// Looks up a resource's `type`. Returns `None` after reporting one that is missing, unknown or unavailable.
    fn resource_type(
        &mut self,
        item: Item<'_>,
        declared: Option<Item<'_>>,
        path: &Path,
    ) -> Option<Arc<TypeInfo>> {
        let Some(Json::String(name)) = declared.map(|declared| declared.value) else {
            let span = declared.map_or(item.key_span(), Item::span);
            let message = "`type` is required and must be a string";
            self.error(span, ErrorCode::WrongType, path.key("type"), message);
            return None;
        };
        if let Some(info) = self.types.get(&TypeName::from(name.as_str())) {
            let Some(why) = info.rules.unavailable() else { return Some(info) };
            let message = format!("`{name}` cannot be used now: {why}");
            let span = declared.map_or_default(Item::span);
            self.error(span, ErrorCode::TypeUnavailable, path.key("type"), message);
            return None;
        }
        let names = self.types.names();
        let type_name = TypeName::from(name.as_str());
        let diagnostic = match UnknownType::new(&type_name, &names) {
            // All types of a plugin that is not there are one mistake.
            UnknownType::NoPlugin(namespace) if !self.missed.insert(namespace.to_owned()) => return None,
            UnknownType::Unsupported(known) => {
                // Plugins add many types, and a name without a namespace is none of them.
                let plain = known.iter().copied().filter(|name| !name.contains("::") && *name != TARGET_TYPE);
                let list = plain.collect::<Vec<_>>().join(", ");
                let is_later = LATER_SOAT_TYPES.contains(&name.as_str());
                let why = match name.as_str() {
                    "memory_store" => " It is a type of a later SOAT than 0.28: write `memory`.",
                    "memory_rule" => {
                        " It is a type of a later SOAT than 0.28: use an agent's `knowledge_config.extraction`."
                    }
                    _ if is_later => " It is a type of a later SOAT than 0.28.",
                    _ => "",
                };
                let message = format!("Unsupported resource type: {name}.{why} Supported: {list}");
                let mut error = Diagnostic::error(ErrorCode::UnknownType, path.key("type"), message)
                    .note(format!("supported: {list}"));
                // A type with a similar name is another thing, not the right spelling.
                if !is_later {
                    error.hint = self.suggest.hint(name, known);
                }
                error
            }
            why => why.told(&type_name, path.key("type"), &mut self.suggest),
        };
        self.report.push(declared.map_or_default(Item::span), diagnostic);
        None
    }

    /// Checks the properties. Returns the resources that they refer to, and whether they use a parameter.
    fn properties(
        &mut self,
        declared: Item<'_>,
        path: &Path,
        labels: &Labels,
        info: Option<&TypeInfo>,
        is_unknown_plugin_type: bool,
    ) -> (Vec<(Label, Path)>, bool) {
        let path = path.key("properties");
        if !declared.value.is_object() {
            let message = "`properties` is required and must be an object";
            self.error(declared.span(), ErrorCode::WrongType, path.clone(), message);
            if let Some(info) = info {
                let message = format!("{} `properties` must be an object", info.sentence_title());
                self.error(declared.span(), ErrorCode::WrongType, path, message);
            }
            return (Vec::new(), false);
        }
        let mut names = self.names(labels, path.clone());
        // An unknown type of a plugin is reported already, so its `ref_attr`s are not reported as well.
        names.takes_attributes =
            info.map_or(is_unknown_plugin_type, |info| info.rules.target_namespace().is_some());
        let value = Walk::new(&mut names, &path).properties(declared);
        let edges = names.edges;
        let parametrised = names.parametrised;
        if let Some(info) = info {
            let declared = DeclaredProperties { properties: &value, path: &path, node: declared.node };
            check_properties(info, &declared, &mut self.report, &mut self.suggest);
            info.rules.check(&value, &mut CheckContext { base: path, found: self.report.found_mut() });
        }
        (edges, parametrised)
    }

    /// Checks `depends_on`, and returns the resources that it names, each with the path of its entry.
    fn depends_on(&mut self, declared: Option<Item<'_>>, path: &Path, labels: &Labels) -> Vec<(Label, Path)> {
        let Some(declared) = declared else { return Vec::new() };
        let path = path.key("depends_on");
        let Some(entries) = declared.value.as_array() else {
            let message = "`depends_on` must be an array";
            self.error(declared.span(), ErrorCode::WrongType, path, message);
            return Vec::new();
        };
        let mut edges = Vec::with_capacity(entries.len());
        for (index, entry) in declared.elements() {
            match entry.value.as_str() {
                Some(name) if labels.contains_key(name) => edges.push((Label::from(name), path.index(index))),
                Some(name) => {
                    let message = format!("depends_on references unknown resource '{name}'");
                    let mut diagnostic =
                        Diagnostic::error(ErrorCode::UnknownReference, path.clone(), message);
                    diagnostic.hint = self.suggest.hint(name, labels.keys().map(String::as_str));
                    self.report.push(entry.span(), diagnostic);
                }
                None => {
                    let message = "Each depends_on entry must be a string";
                    self.error(entry.span(), ErrorCode::WrongType, path.clone(), message);
                }
            }
        }
        edges
    }

    /// Checks `import`: an id, or an expression over parameters. It cannot refer to a resource, which may not exist
    /// yet.
    fn import(&mut self, declared: Item<'_>, path: &Path, labels: &Labels) {
        let path = path.key("import");
        let mut names = self.names(labels, path.clone());
        let value = Walk::new(&mut names, &path).value(declared);
        let refers = !names.edges.is_empty();
        let message = match value {
            Expr::Leaf(_) if refers => "`import` takes an id or a parameter, not another resource",
            Expr::Leaf(_) => return,
            value => match import_id(&value) {
                Ok(_) => return,
                Err(message) => message,
            },
        };
        self.error(declared.span(), ErrorCode::InvalidValue, path, message);
    }

    /// Reads `deletion_policy`, which is `delete` if it is absent or invalid.
    fn deletion_policy(&mut self, declared: Option<Item<'_>>, path: &Path) -> DeletionPolicy {
        let Some(declared) = declared else { return DeletionPolicy::Delete };
        match declared.value.as_str() {
            Some("delete") => DeletionPolicy::Delete,
            Some("retain") => DeletionPolicy::Retain,
            Some("protect") => DeletionPolicy::Protect,
            other => {
                let message = format!("`deletion_policy` must be one of: {}", DELETION_POLICIES.join(", "));
                let code = ErrorCode::InvalidValue;
                let mut diagnostic = Diagnostic::error(code, path.key("deletion_policy"), message);
                diagnostic.hint = other.and_then(|other| self.suggest.hint(other, DELETION_POLICIES));
                self.report.push(declared.span(), diagnostic);
                DeletionPolicy::Delete
            }
        }
    }
}
