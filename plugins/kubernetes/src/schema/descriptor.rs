//! Builds the descriptors (the fields and their hints) of the types and of the target configuration, without
//! evaluating Pkl.

use super::Api;
use super::properties::{self, Property, Resource};
use crate::table::Shape;
use formwork_forma_model::extract::{
    ConfigDescriptor, ConfigField, ConfigHint, ConfigSchema, FieldHint, ParentMapping, ResourceDescriptor,
    Schema,
};
use indexmap::IndexMap;

/// The property that identifies an object.
pub(super) const IDENTIFIER: &str = "$.metadata.name";
/// The type of the objects that contain others.
pub(super) const PARENT: &str = "K8S::Core::Namespace";
/// The output that holds a secret's values as text.
pub(crate) const DECODED_DATA: &str = "decodedData";

/// Custom resources are not discovered: their kinds are not known in advance.
pub(super) fn is_discoverable(resource: Resource) -> bool {
    resource.kind().is_some()
}

/// Every type, without its properties and its parent. This does not read the table's classes.
pub fn outlines() -> Vec<ResourceDescriptor> {
    Resource::all().map(outline).collect()
}

/// A type in the tree of a version such as `v1.34`; `None` if that has no such type. Only top-level properties have
/// descriptions.
pub fn describe(type_name: &str, version: &str) -> Option<ResourceDescriptor> {
    let api = Api::built_in(super::minor(version)?);
    let resource =
        Resource::all().find(|resource| resource.type_name() == type_name && resource.is_in(api))?;
    let mut descriptor = ResourceDescriptor {
        module: format!("{version}/{}", resource.module()),
        version: Some(version.to_owned()),
        description: Some(resource.description(api).to_owned()),
        ..outline(resource)
    };
    if resource.has_parent() {
        PARENT.clone_into(&mut descriptor.schema.parent);
        let parent_property = "metadata.name".to_owned();
        let child_property = "metadata.namespace".to_owned();
        descriptor.schema.parent_mappings.push(ParentMapping { parent_property, child_property });
    }
    let properties = resource.properties(api);
    for Property { name, description, required, constant, shape, .. } in &properties {
        let name = (*name).to_owned();
        // The class has a default for a constant, and for the required objects of a namespaced kind.
        if constant.is_some() || *required && matches!(shape, Shape::Object(_)) && resource.is_namespaced() {
            descriptor.defaults.push(name.clone());
        }
        descriptor.descriptions.insert(name.clone(), (*description).to_owned());
        descriptor.names.insert(name.clone(), name);
    }
    add_hints(&mut descriptor, resource, api, "", &properties);
    descriptor.schema.fields = descriptor.schema.hints.keys().cloned().collect();
    Some(descriptor)
}

/// The descriptor of a type, without its properties and its parent.
fn outline(resource: Resource) -> ResourceDescriptor {
    let secret = resource.is_secret().then_some(DECODED_DATA);
    let outputs = secret.into_iter().chain(resource.outputs().iter().map(|(name, _)| *name));
    ResourceDescriptor {
        type_name: resource.type_name().to_owned(),
        module: resource.module(),
        class: resource.class().to_owned(),
        version: None,
        description: None,
        schema: Schema {
            identifier: IDENTIFIER.to_owned(),
            fields: Vec::new(),
            hints: IndexMap::new(),
            discoverable: is_discoverable(resource),
            extractable: true,
            portable: false,
            parent: String::new(),
            parent_mappings: Vec::new(),
        },
        member_hints: IndexMap::new(),
        not_secret: Vec::new(),
        contents: Vec::new(),
        holds_only_secret: None,
        names: IndexMap::new(),
        defaults: Vec::new(),
        outputs: outputs.map(str::to_owned).collect(),
        descriptions: IndexMap::new(),
    }
}

/// Adds the hints of properties, and of everything in them, under a prefix that is empty or ends with a dot.
fn add_hints(
    descriptor: &mut ResourceDescriptor,
    resource: Resource,
    api: Api,
    prefix: &str,
    properties: &[Property],
) {
    for property in properties {
        let path = format!("{prefix}{}", property.name);
        let (update_method, index_field) = property.comparison();
        let names_it = path == "metadata.name" || path == "metadata.namespace" && resource.is_namespaced();
        let hint = FieldHint {
            create_only: resource.is_immutable(&path),
            write_only: property.is_write_only(),
            required: property.required || names_it,
            required_on_create: false,
            required_on_update: false,
            has_provider_default: property.has_provider_default,
            opaque: property.opaque,
            attaches_to: false,
            edge_kind: "default".to_owned(),
            index_field: index_field.to_owned(),
            update_method: update_method.to_owned(),
            format: String::new(),
            co_owned: None,
        };
        // `*` stands for the keys of a map. The hints below a map are kept apart, in `member_hints`.
        let within = format!("{path}.{}", if matches!(property.shape, Shape::Map(_)) { "*." } else { "" });
        let hints =
            if prefix.contains('*') { &mut descriptor.member_hints } else { &mut descriptor.schema.hints };
        hints.insert(path, hint);
        if let Some(class) = property.nested() {
            add_hints(descriptor, resource, api, &within, &properties::of_class(class, api));
        }
    }
}

/// The class `Config` of `target.pkl`.
pub fn config() -> ConfigDescriptor {
    let field = |key: &str, name: Option<&str>, required| {
        (key.to_owned(), ConfigField { name: name.map(str::to_owned), required, kinds: Vec::new() })
    };
    let may_change = |key: &str| (key.to_owned(), ConfigHint { create_only: false });
    ConfigDescriptor {
        module: "target.pkl".to_owned(),
        class: "Config".to_owned(),
        description: Some("A cluster and the version of its API.".to_owned()),
        schema: ConfigSchema { hints: [may_change("ApiVersion"), may_change("Auth")].into() },
        fields: [
            field("Type", None, false),
            field("ApiVersion", Some("kubernetesVersion"), false),
            field("Auth", Some("auth"), false),
        ]
        .into(),
    }
}
