//! The properties of resource classes and nested classes, from which both modules and descriptors are written.

use super::{Api, immutable};
use crate::kinds::{self, CUSTOM_RESOURCE, EXTRA_FIELDS, Kind, ListType, WAIT_FOR_READY};
use crate::table::{Field, Shape};

/// The class of `metadata`.
pub(super) const METADATA: &str = "meta.ObjectMeta";

/// Lists that the server merges by key, but whose order has a meaning.
const ORDERED: [&str; 2] = ["env", "initContainers"];
/// Fields that OpenAPI calls required and the server does not.
const NOT_REQUIRED: [(&str, &str); 4] = [
    ("apps.StatefulSetSpec", "serviceName"),
    ("batch.PodFailurePolicyOnPodConditionsPattern", "status"),
    ("core.HTTPHeader", "value"),
    ("rbac.RoleRef", "apiGroup"),
];
/// The fields that come first in a class, as they do in manifests.
const LEADING: [&str; 9] =
    ["apiVersion", "kind", "metadata", "name", "namespace", "type", "image", "replicas", "selector"];

/// A resource type.
#[derive(Clone, Copy, Debug)]
pub(super) enum Resource {
    BuiltIn(&'static Kind),
    Custom,
}

/// A property of a class.
#[derive(Debug)]
pub(super) struct Property {
    pub(super) name: &'static str,
    pub(super) description: &'static str,
    pub(super) shape: &'static Shape,
    pub(super) required: bool,
    /// The only value that it can have.
    pub(super) constant: Option<&'static str>,
    pub(super) opaque: bool,
    /// Whether an answer has it even if it was not declared.
    pub(super) has_provider_default: bool,
}

impl Resource {
    pub(super) fn all() -> impl Iterator<Item = Self> {
        kinds::all().iter().map(Self::BuiltIn).chain([Self::Custom])
    }

    /// Whether a version has this type.
    pub(super) fn is_in(self, api: Api) -> bool {
        self.kind().is_none_or(|kind| api.table.row(kind).is_some_and(|row| row.minors.contains(&api.minor)))
    }

    pub(super) fn kind(self) -> Option<&'static Kind> {
        match self {
            Self::BuiltIn(kind) => Some(kind),
            Self::Custom => None,
        }
    }

    pub(super) fn type_name(self) -> &'static str {
        self.kind().map_or(CUSTOM_RESOURCE, |kind| &kind.type_name)
    }

    /// The name of its class.
    pub(super) fn class(self) -> &'static str {
        self.kind().map_or("CustomResource", |kind| kind.kind)
    }

    /// The path of its module in a version's tree.
    pub(super) fn module(self) -> String {
        self.kind().map_or_else(|| "custom/CustomResource.pkl".to_owned(), Kind::module)
    }

    pub(super) fn is_namespaced(self) -> bool {
        self.kind().is_some_and(|kind| kind.namespaced)
    }

    /// Whether its objects can be in a namespace, and are then deleted with it.
    pub(super) fn has_parent(self) -> bool {
        self.kind().is_none_or(|kind| kind.namespaced)
    }

    pub(super) fn is_secret(self) -> bool {
        self.class() == "Secret"
    }

    pub(super) fn description(self, api: Api) -> &'static str {
        let custom = "An object of any kind that has no class of its own, such as one that a CRD defines.";
        self.kind().map_or(custom, |kind| api.table.classes[kind.class].description)
    }

    /// The values that only the cluster sets and that a reference can select, with their descriptions.
    pub(super) fn outputs(self) -> &'static [(&'static str, &'static str)] {
        const OUTPUTS: [(&str, &str); 5] = [
            ("uid", "The object's unique id."),
            ("clusterIP", "The service's address in the cluster."),
            ("lbIngressIp", "The IP address of its load balancer."),
            ("lbIngressHostname", "The host name of its load balancer."),
            ("lbIngressUrl", "The URL of its load balancer."),
        ];
        if self.class() == "Service" { &OUTPUTS } else { &OUTPUTS[..1] }
    }

    /// Whether a change at a dotted path replaces the object.
    pub(super) fn is_immutable(self, path: &str) -> bool {
        match self {
            _ if path == "metadata.name" => true,
            Self::Custom => matches!(path, "kind" | "metadata.namespace"),
            Self::BuiltIn(kind) if path == "metadata.namespace" => kind.namespaced,
            Self::BuiltIn(kind) => immutable::paths(kind.kind).contains(&path),
        }
    }

    /// The top-level properties of its class, with `waitForReady` last.
    pub(super) fn properties(self, api: Api) -> Vec<Property> {
        let mut properties = self.kind().map_or_else(custom_properties, |kind| of_class(kind.class, api));
        for property in &mut properties {
            property.constant = self.kind().and_then(|kind| match property.name {
                "apiVersion" => Some(kind.api_version),
                "kind" => Some(kind.kind),
                _ => None,
            });
            property.opaque = self.is_secret() && matches!(property.name, "data" | "stringData");
            property.has_provider_default = self.is_secret() && property.name == "type";
            let description = match property.name {
                "apiVersion" => "The API group and its version.",
                "kind" => "The object's kind.",
                "metadata" => "The object's name, namespace, labels and annotations.",
                _ => continue,
            };
            property.description = description;
            property.required = true;
        }
        let description =
            "Set this to `false` to go on without waiting for the object to become ready or to be deleted.";
        properties.push(Property::new(WAIT_FOR_READY, description, &Shape::Boolean));
        properties
    }
}

/// The properties of a custom resource, whose `spec` is untyped.
fn custom_properties() -> Vec<Property> {
    vec![
        Property::new("apiVersion", "", &Shape::String),
        Property::new("kind", "", &Shape::String),
        Property::new("metadata", "", &Shape::Object(METADATA)),
        Property::new("spec", "The object's specification.", &Shape::Any),
        Property::new(EXTRA_FIELDS, "The object's other top-level fields, such as `data`.", &Shape::Any),
    ]
}

/// The properties of a class of the table.
pub(super) fn of_class(class: &str, api: Api) -> Vec<Property> {
    let property = |field: &'static Field| {
        // Pkl gives a required object or collection an empty default, so only scalars can be demanded.
        let is_scalar =
            !matches!(field.shape, Shape::Object(_) | Shape::List(..) | Shape::Map(_) | Shape::Any);
        let required = field.required && is_scalar && !NOT_REQUIRED.contains(&(class, field.name));
        Property { required, ..Property::new(field.name, field.description, &field.shape) }
    };
    let mut properties: Vec<Property> = api.table.classes[class].fields_in(api.minor).map(property).collect();
    let rank =
        |property: &Property| LEADING.iter().position(|name| *name == property.name).unwrap_or(LEADING.len());
    properties.sort_by_cached_key(|property| (rank(property), !property.required));
    properties
}

impl Property {
    fn new(name: &'static str, description: &'static str, shape: &'static Shape) -> Self {
        Self {
            name,
            description,
            shape,
            required: false,
            constant: None,
            opaque: false,
            has_provider_default: false,
        }
    }

    /// The class of the objects in its value.
    pub(super) fn nested(&self) -> Option<&'static str> {
        match self.shape.innermost() {
            Shape::Object(class) => Some(class),
            _ => None,
        }
    }

    pub(super) fn is_write_only(&self) -> bool {
        self.name == WAIT_FOR_READY
    }

    /// Its `updateMethod` and `indexField`; each is empty if it has none.
    pub(super) fn comparison(&self) -> (&'static str, &'static str) {
        match self.shape {
            // Lists within a value of unknown structure keep their order.
            Shape::Any => ("Atomic", ""),
            Shape::List(ListType::Atomic, _) => ("Array", ""),
            Shape::List(..) if ORDERED.contains(&self.name) => ("Array", ""),
            Shape::List(ListType::Map(keys), _) if keys.len() == 1 => ("EntitySet", keys[0]),
            Shape::List(..) => ("Set", ""),
            _ => ("", ""),
        }
    }
}
