//! An index of the Pkl classes in schema packages, by id and by resource type, for writing existing resources as Pkl.

use super::{FoundResource, PackageShapes};
use crate::extract::{ClassShape, TypeShape};
use crate::versions::{Narrowing, version_order};
use std::collections::{BTreeMap, HashMap};

/// A type that accepts any value.
pub(super) static ANYTHING: TypeShape = TypeShape { alternatives: Vec::new() };

/// A class with the package that has it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Class<'a> {
    pub(super) package: &'a PackageShapes,
    pub(super) shape: &'a ClassShape,
}

/// The known classes.
pub(super) struct Index<'a> {
    by_id: HashMap<&'a str, Class<'a>>,
    /// For each class, the concrete classes among itself and its subclasses.
    concrete: HashMap<&'a str, Vec<Class<'a>>>,
    by_type: HashMap<&'a str, Vec<Class<'a>>>,
    /// The candidate classes for target configurations, by namespace.
    configs: BTreeMap<String, Vec<Class<'a>>>,
}

impl<'a> Index<'a> {
    pub(super) fn new(packages: &'a [PackageShapes]) -> Self {
        let all = || {
            packages
                .iter()
                .flat_map(|package| package.classes.iter().map(move |shape| Class { package, shape }))
        };
        let mut by_id: HashMap<&str, Class<'_>> = HashMap::new();
        for class in all() {
            let known = by_id.entry(class.shape.id.as_str()).or_insert(class);
            // Another package may know the class too, but not how to import it.
            if known.shape.module.is_none() {
                *known = class;
            }
        }
        let mut index =
            Self { by_id, concrete: HashMap::new(), by_type: HashMap::new(), configs: BTreeMap::new() };
        for class in
            all().filter(|class| !class.shape.is_abstract && index.by_id[class.shape.id.as_str()].same(class))
        {
            for ancestor in index.ancestors(class) {
                index.concrete.entry(ancestor).or_default().push(class);
            }
            if let Some(type_name) = &class.shape.type_name {
                index.by_type.entry(type_name).or_default().push(class);
            } else if let Some(namespace) = class.namespace() {
                index.configs.entry(namespace).or_default().push(class);
            }
        }
        for classes in index.by_type.values_mut() {
            classes.sort_by(|left, right| right.version_compared(left));
        }
        index
    }

    /// A class and those that it extends.
    fn ancestors(&self, class: Class<'a>) -> Vec<&'a str> {
        let mut found: Vec<&str> = Vec::new();
        let mut next = Some(class.shape.id.as_str());
        while let Some(id) = next.filter(|id| !found.contains(id)) {
            found.push(id);
            next = self.by_id.get(id).and_then(|class| class.shape.superclass.as_deref());
        }
        found
    }

    /// The concrete classes that an instance of this class can have.
    pub(super) fn concrete(&self, id: &str) -> &[Class<'a>] {
        self.concrete.get(id).map_or(&[], Vec::as_slice)
    }

    /// The classes of a resource type, latest version first.
    pub(super) fn of_type(&self, type_name: &str) -> &[Class<'a>] {
        self.by_type.get(type_name).map_or(&[], Vec::as_slice)
    }

    /// The classes that a resource may be written with. Those for another API version than its target's are
    /// excluded. Without a version, the class that all versions share comes first.
    pub(super) fn of_resource(&self, resource: &FoundResource) -> Vec<Class<'a>> {
        let classes = self.of_type(resource.type_name.as_str()).iter().copied();
        let mut classes: Vec<_> = classes.filter(|class| resource.is_of(class.version())).collect();
        if resource.version.is_none() {
            classes.sort_by_key(|class| class.version().is_some());
        }
        classes
    }

    /// The classes of configurations of a namespace.
    pub(super) fn configs(&self, namespace: &str) -> &[Class<'a>] {
        self.configs.get(&namespace.to_uppercase()).map_or(&[], Vec::as_slice)
    }
}

impl Class<'_> {
    /// Whether both are the same entry of the same package, and not merely equal.
    fn same(&self, other: &Self) -> bool {
        std::ptr::eq(self.shape, other.shape)
    }

    /// The version of the API whose tree has the class's module.
    fn version(&self) -> Option<&str> {
        self.shape.module.as_deref().and_then(Narrowing::version_of)
    }

    /// Compares the API versions of two classes. A class without a version is the lower one.
    fn version_compared(&self, other: &Self) -> std::cmp::Ordering {
        match (self.version(), other.version()) {
            (Some(own), Some(others)) => version_order(own, others),
            (own, others) => own.is_some().cmp(&others.is_some()),
        }
    }

    /// The namespace of a configuration class. A provider's `Config` does not send its namespace, which is
    /// the name of its package.
    fn namespace(&self) -> Option<String> {
        let source = self.shape.sources.iter().find(|source| source.key.eq_ignore_ascii_case("type"));
        let module = self.shape.module.as_deref().and_then(|module| module.strip_suffix(".pkl"));
        let of_provider = module.filter(|name| *name == self.package.name && self.shape.name == "Config");
        source.and_then(|source| source.bare.as_str()).or(of_provider).map(str::to_uppercase)
    }
}
