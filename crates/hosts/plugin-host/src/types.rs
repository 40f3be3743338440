//! Converts the descriptors of a plugin's types to the [`Schema`]s that the rest of the program uses.
//!
//! A descriptor has a hint for each field that says how to treat it. It has more information than a [`Schema`], such
//! as the identifier and whether the type can be extracted, so it is kept beside the schema
//! ([`PluginTypeRules::descriptor`]).

use crate::built_in::TypeHooks;
use crate::error::Fault;
use crate::hints::constant_default;
use crate::identity;
use formwork_core_model::{
    CheckContext, CoOwned, Diagnostic, Discovery, EdgeKind, ErrorCode, Expr, FieldHint, IndexBy, Kind,
    ListParameter, NativeId, NestedHints, NestedKey, Parent, Path, PropertySchema, Schema, Segment, TextAt,
    Tier, TypeAbilities, TypeCapabilities, TypeName, TypeRules, UpdateMethod,
};
use formwork_forma::Lookup;
use formwork_forma::extract::{FieldHint as HintDescriptor, ParentMapping, ResourceDescriptor};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The rules of one type that a plugin serves.
#[derive(Clone, Debug)]
pub struct PluginTypeRules {
    schema: Arc<Schema>,
    capabilities: TypeCapabilities,
    abilities: TypeAbilities,
    provider_version: Option<String>,
    descriptor: Option<Arc<ResourceDescriptor>>,
    discovery: Option<Discovery>,
    parent: Option<Parent>,
    identity: Vec<Path>,
    not_secret: Vec<Path>,
    unavailable: Option<String>,
    /// The rules that are code. Only a built-in plugin with a generated schema has any.
    hooks: Option<TypeHooks>,
}

impl PluginTypeRules {
    /// Builds the rules of a type from its descriptor and its plugin's capabilities. `label` is the query for
    /// the labels of its objects; `unavailable` is the reason why it cannot be used, if any.
    ///
    /// # Errors
    /// [`Fault::UnknownHint`] if a hint has an unsupported value.
    pub fn new(
        descriptor: Arc<ResourceDescriptor>,
        capabilities: TypeCapabilities,
        label: Option<&str>,
        unavailable: Option<String>,
    ) -> Result<Self, Fault> {
        let schema = schema(&descriptor)?;
        let parent = parent(&descriptor);
        Ok(Self {
            capabilities,
            discovery: descriptor.schema.discoverable.then(|| Discovery { parent: parent.clone() }),
            parent,
            identity: identity::identifying_paths(&descriptor, label),
            not_secret: not_secret(&descriptor),
            descriptor: Some(descriptor),
            unavailable,
            ..Self::from_schema(schema)
        })
    }

    /// The same type, with the optional calls that its plugin implements, and the version of its provider.
    #[must_use]
    pub fn served_by(self, plugin: &dyn formwork_plugin::ResourcePlugin) -> Self {
        let abilities = plugin.abilities(&self.schema.type_name);
        Self { abilities, provider_version: plugin.provider_version(), ..self }
    }

    /// A placeholder for a type that cannot be described, with the reason.
    pub(crate) fn unknown(type_name: TypeName, why: String) -> Self {
        let schema = Schema { type_name, doc: "".into(), properties: indexmap::IndexMap::new() };
        Self { unavailable: Some(why), ..Self::from_schema(schema) }
    }

    /// Rules that know nothing but the schema.
    fn from_schema(schema: Schema) -> Self {
        Self {
            schema: Arc::new(schema),
            capabilities: TypeCapabilities::of_plugin(),
            abilities: TypeAbilities::default(),
            provider_version: None,
            descriptor: None,
            discovery: None,
            parent: None,
            identity: Vec::new(),
            not_secret: Vec::new(),
            hooks: None,
            unavailable: None,
        }
    }

    /// A data source that only sources read. It has no descriptor, and its one property is a message for its plugin.
    pub(crate) fn for_sources(type_name: TypeName) -> Self {
        let properties = [("message".into(), PropertySchema::new(Kind::Any, ""))].into();
        Self::from_schema(Schema { type_name, doc: "".into(), properties })
    }

    /// A copy of the type that is marked unavailable.
    pub(crate) fn made_unavailable(&self, why: String) -> Self {
        Self { unavailable: Some(why), ..self.clone() }
    }

    /// The same type with the properties and the parent of another descriptor. It is discovered as before.
    pub(crate) fn described_by(&self, descriptor: ResourceDescriptor, hooks: TypeHooks) -> Self {
        let mut rules = Self { hooks: Some(hooks), ..self.clone() };
        match schema(&descriptor) {
            Ok(schema) => rules.schema = Arc::new(schema),
            Err(fault) => rules.unavailable = Some(fault.to_string()),
        }
        rules.parent = parent(&descriptor);
        rules.identity = identity::identifying_paths(&descriptor, None);
        rules.not_secret = not_secret(&descriptor);
        rules.descriptor = Some(Arc::new(descriptor));
        rules
    }

    /// The type's full descriptor; `None` if the schema cannot be read.
    pub fn descriptor(&self) -> Option<&ResourceDescriptor> {
        self.descriptor.as_deref()
    }
}

impl TypeRules for PluginTypeRules {
    fn schema(&self) -> &Arc<Schema> {
        &self.schema
    }

    fn capabilities(&self) -> &TypeCapabilities {
        &self.capabilities
    }

    /// Rejects a declaration of the data source that reveals secrets, since only a lookup of it is authorised.
    fn check(&self, _: &Expr, context: &mut CheckContext<'_>) {
        let type_name = &self.schema.type_name;
        if Lookup::names_values(type_name.as_str()) {
            let message = format!("`{type_name}` cannot be declared: only charts read it");
            context.report(&Path::root(), |path| Diagnostic::error(ErrorCode::InvalidValue, path, message));
        }
    }

    /// The optional calls that the plugin implements for this type.
    fn abilities(&self) -> TypeAbilities {
        self.abilities
    }

    fn provider_version(&self) -> Option<&str> {
        self.provider_version.as_deref()
    }

    /// The first segment of the type's name. Every plugin type requires a target of that namespace.
    fn target_namespace(&self) -> Option<&str> {
        self.schema.type_name.as_str().split_once("::").map(|(namespace, _)| namespace)
    }

    /// How its unmanaged objects are found; `None` unless the schema marks it discoverable.
    fn discovery(&self) -> Option<&Discovery> {
        self.discovery.as_ref()
    }

    /// The parent type that the schema declares. Also set for types that are not discoverable.
    fn parent(&self) -> Option<&Parent> {
        self.parent.as_ref()
    }

    /// Whether the schema allows its objects to be created again on another target.
    fn portable(&self) -> bool {
        self.descriptor().is_some_and(|descriptor| descriptor.schema.portable)
    }

    /// The properties that become part of the native id or the label, and so must not be secret.
    fn identity(&self) -> &[Path] {
        &self.identity
    }

    /// The write-only fields that the schema declares not to be secret.
    fn not_secret(&self) -> &[Path] {
        &self.not_secret
    }

    /// The outputs that references can use: those that the process announces, then the others of the schema.
    fn provider_outputs(&self) -> Vec<Arc<str>> {
        let mut outputs = self.capabilities.outputs.clone();
        for name in self.descriptor().into_iter().flat_map(|descriptor| &descriptor.outputs) {
            if !outputs.iter().any(|known| **known == **name) {
                outputs.push(name.as_str().into());
            }
        }
        outputs
    }

    /// Asks the hooks for an object's place in the order of its target.
    fn tier(&self, properties: TextAt<'_>) -> Option<Tier> {
        (self.hooks?.tier)(&self.schema.type_name, properties)
    }

    /// Asks the hooks whether a create with these properties would produce the object with this id.
    fn declares_id(&self, native_id: &NativeId, properties: TextAt<'_>) -> bool {
        self.hooks.is_some_and(|hooks| (hooks.declares_id)(&self.schema.type_name, native_id, properties))
    }

    /// Asks the hooks for the path of a value that only affects the creation of an object.
    fn create_option(&self) -> Option<Path> {
        (self.hooks?.create_option)(&self.schema.type_name)
    }

    /// Whether a change of a create-only property gets a dry run before it is planned as a replacement.
    fn tries_create_only(&self) -> bool {
        self.hooks.is_some_and(|hooks| hooks.tries_create_only)
    }

    /// Asks the hooks for the name of the objects that are restored together after a failed apply.
    fn restore_group(&self, properties: &formwork_core_model::Json) -> Option<String> {
        (self.hooks?.restore_group)(&self.schema.type_name, properties)
    }

    /// Asks the hooks why an update cannot be undone.
    fn one_way_change(&self, before: TextAt<'_>, after: TextAt<'_>) -> Option<String> {
        (self.hooks?.one_way_change)(&self.schema.type_name, before, after)
    }

    /// The hooks of one step of a plan, if the plugin defines any.
    fn hooks(&self, query: &formwork_core_model::HookQuery<'_>) -> Option<formwork_core_model::StepHooks> {
        (self.hooks?.step_hooks)(query)
    }

    /// Asks the hooks for the secrets in a declaration that the schema does not mark.
    fn sensitive(&self, properties: &Expr) -> Vec<Path> {
        self.hooks.map_or_default(|hooks| (hooks.sensitive)(&self.schema.type_name, properties))
    }

    /// The reason why the type cannot be used, if so.
    fn unavailable(&self) -> Option<&str> {
        self.unavailable.as_deref()
    }
}

/// Builds a type's schema from its top-level fields, those that can be set and are not nested in another.
fn schema(descriptor: &ResourceDescriptor) -> Result<Schema, Fault> {
    let top = |key: &&String| descriptor.names.contains_key(*key);
    let mut nested = nested(descriptor)?;
    let property = |key: &String| -> Result<_, Fault> {
        let doc = descriptor.descriptions.get(key).map_or("", String::as_str);
        let mut hint = match descriptor.schema.hints.get(key) {
            Some(described) => hint(descriptor, key, described)?,
            None => NestedKey::plain().hint.clone(),
        };
        // A property with a Pkl default is not required. A Pkl file always has the value, and a YAML or JSON template
        // that omits it leaves it to the provider.
        hint.required &= !descriptor.defaults.contains(key);
        // Descriptors do not include a property's Pkl type, which is checked when the Pkl is evaluated.
        let within = Some(Box::new(nested.remove(key.as_str()).unwrap_or_default()));
        let mut schema = PropertySchema { hint, within, ..PropertySchema::new(Kind::Any, doc) };
        if let Some(default) = constant_default(&descriptor.type_name, key) {
            schema = schema.default(default);
        }
        Ok((Arc::from(key.as_str()), schema))
    };
    let mut schema = Schema {
        type_name: descriptor.type_name.as_str().into(),
        doc: descriptor.description.as_deref().unwrap_or_default().into(),
        properties: descriptor.schema.fields.iter().filter(top).map(property).collect::<Result<_, _>>()?,
    };
    for (key, described) in descriptor.schema.hints.iter().chain(&descriptor.member_hints) {
        // A co-owned collection also has elements of other writers. Record each at its top-level property.
        let Some(ownership) = &described.co_owned else { continue };
        let keys: Vec<String> =
            if top(&key) { vec![key.clone()] } else { key.split('.').map(str::to_owned).collect() };
        if let Some(property) = schema.properties.get_mut(keys[0].as_str()) {
            CoOwned { keys, system_patterns: ownership.system_patterns.clone() }.add_to(property);
        }
    }
    Ok(schema)
}

/// The hints of the fields nested in each property.
fn nested(descriptor: &ResourceDescriptor) -> Result<BTreeMap<&str, NestedHints>, Fault> {
    let mut nested: BTreeMap<&str, NestedHints> = BTreeMap::default();
    for (key, described) in descriptor.schema.hints.iter().chain(&descriptor.member_hints) {
        if let Some((property, rest)) = key.split_once('.') {
            nested.entry(property).or_default().insert(rest.split('.'), hint(descriptor, key, described)?);
        }
    }
    Ok(nested)
}

/// Converts the dotted keys of the write-only fields that are not secret to paths.
fn not_secret(descriptor: &ResourceDescriptor) -> Vec<Path> {
    let path = |key: &String| key.split('.').map(|name| Segment::Key(name.into())).collect::<Path>();
    descriptor.not_secret.iter().map(path).collect()
}

/// The parent type, with the mappings by which its children are listed.
fn parent(descriptor: &ResourceDescriptor) -> Option<Parent> {
    let schema = &descriptor.schema;
    (!schema.parent.is_empty()).then(|| Parent {
        type_name: schema.parent.as_str().into(),
        list_parameters: schema.parent_mappings.iter().map(list_parameter).collect(),
    })
}

fn list_parameter(mapping: &ParentMapping) -> ListParameter {
    ListParameter {
        parent_property: mapping.parent_property.as_str().into(),
        parameter: mapping.child_property.as_str().into(),
    }
}

/// Converts the hint of the field `key`. An unknown update method or edge kind is a fault.
fn hint(descriptor: &ResourceDescriptor, key: &str, described: &HintDescriptor) -> Result<FieldHint, Fault> {
    let unknown = |hint, found: &str| Fault::UnknownHint {
        type_name: descriptor.type_name.clone(),
        property: key.to_owned(),
        hint,
        found: crate::escape::shown(found, 80),
    };
    Ok(FieldHint {
        required: described.required,
        required_on_create: described.required_on_create,
        required_on_update: described.required_on_update,
        create_only: described.create_only,
        write_only: described.write_only,
        // An omitted co-owned collection is left to its other writers.
        has_provider_default: described.has_provider_default || described.co_owned.is_some(),
        opaque: described.opaque,
        format: Some(described.format.as_str()).filter(|format| !format.is_empty()).map(Into::into),
        update_method: update_method(described)
            .ok_or_else(|| unknown("updateMethod", &described.update_method))?,
        edge_kind: edge_kind(described).ok_or_else(|| unknown("edgeKind", &described.edge_kind))?,
    })
}

/// The way in which a collection is compared; unordered by default. An entity set without an index field is a
/// plain set.
fn update_method(described: &HintDescriptor) -> Option<UpdateMethod> {
    Some(match described.update_method.as_str() {
        "Array" => UpdateMethod::Array,
        "EntitySet" if described.index_field.is_empty() => UpdateMethod::Set,
        "EntitySet" => {
            let keys = described.index_field.split('.').map(|key| Segment::Key(key.into()));
            UpdateMethod::EntitySet(IndexBy(keys.collect::<Path>()))
        }
        "Atomic" => UpdateMethod::Atomic,
        "Set" | "" => UpdateMethod::Set,
        _ => return None,
    })
}

/// The kind of dependency that a reference in the field creates; `None` for an unknown name.
fn edge_kind(described: &HintDescriptor) -> Option<EdgeKind> {
    Some(match described.edge_kind.as_str() {
        "attachesTo" => EdgeKind::AttachesTo,
        "runtimeDependency" => EdgeKind::RuntimeDependency,
        "default" | "" if described.attaches_to => EdgeKind::AttachesTo,
        "default" | "" => EdgeKind::Dependency,
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    #[test]
    fn the_data_source_that_reveals_secrets_cannot_be_declared() {
        for (name, is_rejected) in [("K8S::Target::Outline", false), ("K8S::Target::Values", true)] {
            let mut found = formwork_core_model::Diagnostics::default();
            let mut context = CheckContext { base: Path::root(), found: &mut found };
            PluginTypeRules::for_sources(name.into()).check(&Expr::empty_object(), &mut context);
            assert_eq!(found.has_errors(), is_rejected);
        }
    }

    /// A descriptor with these fields and hints. Each hint lists only the keys that differ from the defaults.
    #[expect(clippy::needless_pass_by_value, reason = "callers write the values out")]
    fn descriptor(fields: Value, hints: Value, member_hints: Value) -> ResourceDescriptor {
        let names: Value = (fields.as_array().into_iter().flatten().filter_map(Value::as_str))
            .filter(|field| !field.contains('.'))
            .map(|field| (field.to_owned(), json!(field.to_lowercase())))
            .collect::<serde_json::Map<_, _>>()
            .into();
        let described = json!({
            "Type": "T::Test::Thing", "Module": "thing.pkl", "Class": "Thing",
            "Schema": {
                "Identifier": "Name", "Fields": fields, "Hints": filled(hints), "Discoverable": true,
                "Extractable": true, "Portable": false, "Parent": "", "ParentMappings": [],
            },
            "MemberHints": filled(member_hints), "Names": names, "Descriptions": {}, "Defaults": [],
        });
        serde_json::from_value(described).expect("the descriptor is sound")
    }

    fn filled(mut hints: Value) -> Value {
        for hint in hints.as_object_mut().into_iter().flat_map(|hints| hints.values_mut()) {
            let mut whole = json!({
                "CreateOnly": false, "WriteOnly": false, "Required": false, "RequiredOnCreate": false,
                "RequiredOnUpdate": false, "HasProviderDefault": false, "Opaque": false, "AttachesTo": false,
                "EdgeKind": "default", "IndexField": "", "UpdateMethod": "", "Format": "",
            });
            for (name, value) in hint.as_object().into_iter().flatten() {
                whole[name] = value.clone();
            }
            *hint = whole;
        }
        hints
    }

    #[test]
    fn a_collection_of_which_nothing_is_said_is_unordered() {
        let described = descriptor(
            json!(["Plain", "Ordered", "Set", "Keyed", "Unkeyed", "Whole"]),
            json!({
                "Plain": {},
                "Ordered": {"UpdateMethod": "Array"},
                "Set": {"UpdateMethod": "Set"},
                "Keyed": {"UpdateMethod": "EntitySet", "IndexField": "a.b"},
                "Unkeyed": {"UpdateMethod": "EntitySet"},
                "Whole": {"UpdateMethod": "Atomic"},
            }),
            json!({}),
        );
        let found = schema(&described).expect("it is sound");
        let method = |name: &str| &found.property(name).expect("it is a property").hint.update_method;
        assert_eq!(*method("Plain"), UpdateMethod::Set);
        assert_eq!(*method("Ordered"), UpdateMethod::Array);
        assert_eq!(*method("Set"), UpdateMethod::Set);
        assert_eq!(*method("Keyed"), UpdateMethod::EntitySet(IndexBy(Path::of(["a", "b"]))));
        assert_eq!(*method("Unkeyed"), UpdateMethod::Set);
        assert_eq!(*method("Whole"), UpdateMethod::Atomic);
    }

    #[test]
    fn a_hint_that_nobody_knows_is_a_fault() {
        for (hint, place) in [
            (json!({ "A": { "UpdateMethod": "Sorted" } }), json!({})),
            (json!({ "A": {} }), json!({ "A.*": { "EdgeKind": "owns" } })),
        ] {
            let fault = schema(&descriptor(json!(["A"]), hint, place)).expect_err("it is unknown");
            let told = fault.to_string();
            assert!(told.contains("`Sorted`") || told.contains("`owns`"), "{told}");
            assert!(told.contains("T::Test::Thing") && told.contains("`A"), "{told}");
        }
    }

    #[test]
    fn nested_hints_are_found_by_their_names_and_those_of_mappings_under_any_key() {
        let described = descriptor(
            json!(["Rules", "Rules.Status", "Rules.Ports", "Zones"]),
            json!({
                "Rules": {}, "Rules.Status": {"CreateOnly": true}, "Rules.Ports": {"UpdateMethod": "Array"},
                "Zones": {},
            }),
            json!({"Zones.*": {"HasProviderDefault": true}, "Zones.*.Key": {"WriteOnly": true}}),
        );
        let found = schema(&described).expect("it is sound");
        let within = |name: &str| found.property(name).and_then(|property| property.within.as_deref());
        let rules = within("Rules").expect("it has hints within");
        assert!(rules.key("Status").hint.create_only);
        assert_eq!(rules.key("Ports").hint.update_method, UpdateMethod::Array);
        assert_eq!(rules.key("Other"), NestedKey::plain());
        let zone = within("Zones").expect("it has hints within").key("eu");
        assert!(zone.hint.has_provider_default && zone.within.key("Key").hint.write_only);
    }
}
