//! The types that a plan rule can name, with their properties: those of the catalog, and those of the objects inside
//! groups.

use formwork_core_model::{
    Catalog as _, Kind, PropertySchema, ResourceKind, Schema, Suggest, TypeName, TypeRules,
};
use formwork_rules::Wildcards;
use formwork_services::services::rule_engine::BuiltInType;
use formwork_services::types::catalog::TypeCatalog;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

/// The properties that the changes of one type can have.
pub(super) struct TypeShape {
    pub(super) schema: Arc<Schema>,
    /// The values that only the provider sets.
    pub(super) outputs: Vec<Arc<str>>,
    pub(super) nesting: Nesting,
    /// Whether it is the type of objects in groups. They have nested attributes that no schema lists.
    pub(super) is_inner: bool,
}

/// The meaning of the keys that a type's schema does not list.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Nesting {
    /// They are the user's data.
    Listed,
    /// They can be fields, since the schema of a very large type lists only its secrets.
    PartlyListed,
    /// Those directly in a property are fields, as in the configuration of a target or the inputs of a group.
    Settings,
}

/// The types of an instance. Their lists are read only if they are needed.
pub struct KnownTypes<'a> {
    catalog: &'a TypeCatalog,
    built_in: &'static [BuiltInType],
    listed: OnceLock<Vec<TypeName>>,
    /// The types of providers, by the [`comparable`] names that their objects have in groups.
    inner: OnceLock<BTreeMap<String, TypeName>>,
}

impl<'a> KnownTypes<'a> {
    pub(super) fn new(catalog: &'a TypeCatalog, built_in: &'static [BuiltInType]) -> Self {
        Self { catalog, built_in, listed: OnceLock::new(), inner: OnceLock::new() }
    }

    pub(super) fn catalog(&self) -> &'a TypeCatalog {
        self.catalog
    }

    /// The names of the types that a name or a pattern selects.
    pub(super) fn matching(&self, pattern: &str) -> Vec<&str> {
        let listed = self.listed().iter().map(TypeName::as_str);
        let built_in = self.built_in.iter().map(|built_in| built_in.name);
        let mut names: Vec<&str> =
            listed.chain(built_in).filter(|name| Wildcards::Star.matches(pattern, name)).collect();
        if !pattern.contains("::") {
            let pattern = comparable(pattern);
            let inner = self.inner().keys().map(String::as_str);
            names.extend(inner.filter(|name| Wildcards::Star.matches(&pattern, name)));
        }
        names
    }

    /// Whether a name or a pattern selects any type.
    pub(super) fn has(&self, pattern: &str) -> bool {
        let is_in_catalog = !pattern.contains('*') && self.catalog.get(&pattern.into()).is_some();
        is_in_catalog || !self.matching(pattern).is_empty()
    }

    /// Whether the objects of a type can have any attributes.
    pub(super) fn is_open(&self, name: &str) -> bool {
        self.built_in.iter().any(|built_in| built_in.name == name && built_in.attributes.is_none())
    }

    /// The shape of a type; `None` if it has no schema, or its plugin is broken.
    pub(super) fn shape(&self, name: &str) -> Option<TypeShape> {
        if let Some(rules) = self.catalog.get(&name.into()) {
            return self.shape_of(&*rules, false);
        }
        if let Some(built_in) = self.built_in.iter().find(|built_in| built_in.name == name) {
            let property = |name: &&str| (Arc::<str>::from(*name), PropertySchema::new(Kind::Any, ""));
            let properties = built_in.attributes?.iter().map(property).collect();
            let schema = Arc::new(Schema { type_name: name.into(), doc: "".into(), properties });
            return Some(TypeShape { schema, outputs: Vec::new(), nesting: Nesting::Listed, is_inner: true });
        }
        self.shape_of(&*self.catalog.get(self.inner().get(&comparable(name))?)?, true)
    }

    /// The type of a namespace whose name ends with a kind, such as `Job`.
    pub(super) fn of_kind(&self, namespace: &str, kind: &str) -> Option<&TypeName> {
        self.listed().iter().find(|name| {
            let mut parts = name.as_str().split("::");
            parts.next() == Some(namespace) && parts.last() == Some(kind)
        })
    }

    /// The name or the pattern that an unknown one may stand for.
    pub(super) fn suggestion(&self, pattern: &str) -> Option<String> {
        let listed = self.listed().iter().map(TypeName::as_str);
        let Some((namespace, rest)) = pattern.split_once("::") else {
            let built_in = self.built_in.iter().map(|built_in| built_in.name);
            let names = listed.chain(built_in).chain(self.inner().keys().map(String::as_str));
            return Suggest::default().nearest(pattern, names).map(str::to_owned);
        };
        // A provider's namespace differs from its name, so the same type in another namespace comes first.
        let mut namespaces: Vec<&str> =
            listed.clone().filter_map(|name| Some(name.split_once("::")?.0)).collect();
        namespaces.dedup();
        let upper = namespace.to_ascii_uppercase();
        let mut elsewhere = namespaces.iter().filter(|other| other.ends_with(&upper));
        let moved =
            elsewhere.find_map(|other| Some(format!("{other}::{rest}")).filter(|name| self.has(name)));
        moved.or_else(|| Suggest::default().nearest(pattern, listed).map(str::to_owned))
    }

    /// Builds the shape of a type from the catalog; `None` if its plugin is unavailable and its schema is empty.
    fn shape_of(&self, rules: &dyn TypeRules, is_inner: bool) -> Option<TypeShape> {
        let schema = Arc::clone(rules.schema());
        if rules.unavailable().is_some() && schema.properties.is_empty() {
            return None;
        }
        let nesting = match self.catalog.kind_of(&schema.type_name) {
            ResourceKind::Target | ResourceKind::Group => Nesting::Settings,
            ResourceKind::ProviderPlanned => Nesting::PartlyListed,
            ResourceKind::Generator | ResourceKind::DataSource | ResourceKind::SchemaPlanned => {
                Nesting::Listed
            }
        };
        let mut outputs = rules.provider_outputs();
        outputs.retain(|name| schema.property(name).is_none());
        Some(TypeShape { schema, outputs, nesting, is_inner })
    }

    /// The names of all types in the catalog, cached.
    fn listed(&self) -> &[TypeName] {
        self.listed.get_or_init(|| self.catalog.names())
    }

    /// Maps the Terraform names of the providers' types, such as `cloud_disk`, to their names in the catalog. Cached.
    fn inner(&self) -> &BTreeMap<String, TypeName> {
        self.inner.get_or_init(|| {
            let mut inner = BTreeMap::new();
            for provider in self.catalog.providers() {
                // A variant of a provider, whose name has a suffix, has the same types.
                let name = provider.address.rsplit('/').next().unwrap_or_default();
                let prefix = name.split('-').next().unwrap_or_default();
                for type_name in self.listed().iter().filter(|type_name| provider.serves(type_name)) {
                    if let Some(name) = inner_name(prefix, type_name.as_str()) {
                        inner.entry(name).or_insert_with(|| type_name.clone());
                    }
                }
            }
            inner
        })
    }
}

/// The provider's own name for one of its resource types: `cloud_disk_snapshot` for `NAMESPACE::Disk::Snapshot`, and
/// `cloud_disk` for `NAMESPACE::Disk::Disk`. That of a data source begins with `data.`.
fn inner_name(prefix: &str, type_name: &str) -> Option<String> {
    let (service, class) = type_name.split_once("::")?.1.split_once("::")?;
    let is_data_source = service == "DataSource";
    let mut name = if is_data_source { format!("data.{prefix}") } else { prefix.to_owned() };
    if is_data_source && class.eq_ignore_ascii_case(prefix) {
        return Some(name);
    }
    for part in [service, class].into_iter().skip(usize::from(is_data_source || service == class)) {
        // A class cannot begin with a digit, so such a word has an `N` in front.
        let digits =
            part.strip_prefix('N').filter(|rest| rest.starts_with(|first: char| first.is_ascii_digit()));
        for letter in digits.unwrap_or(part).chars() {
            if letter.is_ascii_uppercase() {
                name.push('_');
            }
            name.push(letter.to_ascii_lowercase());
        }
    }
    Some(name)
}

/// A provider's name of a type without the underscores before digits, which the name in the catalog does not keep.
fn comparable(name: &str) -> String {
    let mut kept = String::with_capacity(name.len());
    for letter in name.chars() {
        if letter.is_ascii_digit() && kept.ends_with('_') {
            kept.pop();
        }
        kept.push(letter);
    }
    kept
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_name_of_a_providers_type_in_a_group_follows_from_its_name_in_the_catalog() {
        for (type_name, expected) in [
            ("TFCLOUD::S3::BucketAcl", "cloud_s3_bucket_acl"),
            ("TFCLOUD::Vpc::Vpc", "cloud_vpc"),
            ("TFCLOUD::Deployment::V1", "cloud_deployment_v1"),
            ("TFCLOUD::Model::N3d", "cloud_model_3d"),
        ] {
            assert_eq!(inner_name("cloud", type_name), Some(comparable(expected)));
        }
        assert_eq!(inner_name("cloud", "TFCLOUD::DataSource::Vpc").as_deref(), Some("data.cloud_vpc"));
    }
}
