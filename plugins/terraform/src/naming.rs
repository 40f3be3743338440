//! Formwork's names for a provider's plugin, types and Pkl modules.
//!
//! Provider `aws` becomes the plugin `tfaws` with the namespace `TFAWS`. Its `aws_s3_bucket_policy` becomes
//! `TFAWS::S3::BucketPolicy` in `s3/bucket_policy.pkl`: the first word after the provider's prefix is the service.

use crate::schema::ProviderSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The key of a declaration's references that only order it. The bridge removes it before calling the provider.
pub const DEPENDS_ON_KEY: &str = "depends_on";
/// The key of a declaration's list of paths whose changes are ignored, such as `"tags.Owner"` or `"rule[0].port"`; the
/// path `"all"` ignores every attribute. The bridge removes it before calling the provider.
pub const LIFECYCLE_KEY: &str = formwork_core_model::Lifecycle::PROPERTY;
/// The key of a target's configuration that names the directory in which the provider runs.
pub const WORKING_DIRECTORY_KEY: &str = "workingDirectory";

/// Whether a type is managed or only read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TypeKind {
    /// A resource type.
    Resource,
    /// A data source.
    DataSource,
}

/// The names of one resource type or data source.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TypeNames {
    /// Whether it is managed or only read.
    pub kind: TypeKind,
    /// The provider's name: `aws_s3_bucket_policy`.
    pub provider_type: String,
    /// Formwork's name: `TFAWS::S3::BucketPolicy`.
    pub type_name: String,
    /// The module's path in the Pkl package: `s3/bucket_policy.pkl`.
    pub module: String,
}

impl TypeNames {
    /// The last part of the type name, which is the Pkl class: `BucketPolicy`.
    pub fn class(&self) -> &str {
        self.type_name.rsplit("::").next().unwrap_or_default()
    }
}

/// The default name of a provider's plugin and Pkl package: `tfaws` for `aws`, `tfgooglebeta` for `google-beta`.
pub fn plugin_name(provider: &str) -> String {
    format!("tf{}", words(provider).concat())
}

/// The namespace of a plugin's types: `TFAWS` for `tfaws`.
pub fn namespace(plugin_name: &str) -> String {
    words(plugin_name).concat().to_ascii_uppercase()
}

/// The names of all of a provider's types, resources first. If two names would differ at most in case, the later one
/// gets a number.
pub fn type_names(namespace: &str, schema: &ProviderSchema) -> Vec<TypeNames> {
    let resources = schema.resources.keys().map(|name| (TypeKind::Resource, name));
    let data_sources = schema.data_sources.keys().map(|name| (TypeKind::DataSource, name));
    let mut taken = BTreeSet::new();
    let mut all = Vec::new();
    for (kind, provider_type) in resources.chain(data_sources) {
        let mut names = names_of(namespace, kind, provider_type, None);
        let mut number = 1;
        while !taken.insert(names.type_name.to_ascii_lowercase()) {
            number += 1;
            names = names_of(namespace, kind, provider_type, Some(number));
        }
        all.push(names);
    }
    all
}

/// Formwork's name for a resource type that needs no number.
pub(crate) fn resource_type_name(namespace: &str, provider_type: &str) -> String {
    names_of(namespace, TypeKind::Resource, provider_type, None).type_name
}

/// The names of one type. `number` is appended to tell it from another with the same name.
fn names_of(namespace: &str, kind: TypeKind, provider_type: &str, number: Option<u32>) -> TypeNames {
    let mut rest = words(provider_type);
    // Drop the provider's prefix, unless it is the only word.
    match rest.len() {
        0 => rest.push("unnamed".to_owned()),
        1 => {}
        _ => drop(rest.remove(0)),
    }
    let service = match kind {
        TypeKind::DataSource => vec!["data".to_owned(), "source".to_owned()],
        TypeKind::Resource if rest.len() == 1 => rest.clone(),
        TypeKind::Resource => vec![rest.remove(0)],
    };
    rest.extend(number.map(|number| number.to_string()));
    TypeNames {
        kind,
        provider_type: provider_type.to_owned(),
        type_name: format!("{namespace}::{}::{}", pascal_case(&service), pascal_case(&rest)),
        module: format!("{}/{}.pkl", service.join("_"), rest.join("_")),
    }
}

/// The lower-case runs of letters and digits. Nothing else of a provider's name reaches a path or an identifier.
fn words(name: &str) -> Vec<String> {
    let runs = name.split(|character: char| !character.is_ascii_alphanumeric());
    runs.filter(|word| !word.is_empty()).map(str::to_ascii_lowercase).collect()
}

/// Joins words into an identifier; one that would begin with a digit begins with `N`.
fn pascal_case(words: &[String]) -> String {
    let joined: String =
        words.iter().flat_map(|word| [word[..1].to_ascii_uppercase(), word[1..].to_owned()]).collect();
    if joined.starts_with(|first: char| first.is_ascii_digit()) { format!("N{joined}") } else { joined }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schema::TypeSchema;

    fn named(resources: &[&str], data_sources: &[&str]) -> Vec<String> {
        let types =
            |names: &[&str]| names.iter().map(|&name| (name.to_owned(), TypeSchema::default())).collect();
        let schema = ProviderSchema {
            resources: types(resources),
            data_sources: types(data_sources),
            ..ProviderSchema::default()
        };
        type_names("TF", &schema)
            .into_iter()
            .map(|names| format!("{} {}", names.type_name, names.module))
            .collect()
    }

    #[test]
    fn the_first_word_is_the_service() {
        assert_eq!(
            named(&["aws_s3_bucket_policy", "aws_vpc"], &["aws_caller_identity", "http"]),
            [
                "TF::S3::BucketPolicy s3/bucket_policy.pkl",
                "TF::Vpc::Vpc vpc/vpc.pkl",
                "TF::DataSource::CallerIdentity data_source/caller_identity.pkl",
                "TF::DataSource::Http data_source/http.pkl",
            ]
        );
        assert_eq!(namespace(&plugin_name("google-beta")), "TFGOOGLEBETA");
    }

    #[test]
    fn odd_names_stay_distinct_and_inside_the_package() {
        assert_eq!(
            named(&["x_../../etc", "x_a_3d", "x_vpc", "x_vpc_vpc"], &[]),
            [
                "TF::Etc::Etc etc/etc.pkl",
                "TF::A::N3d a/3d.pkl",
                "TF::Vpc::Vpc vpc/vpc.pkl",
                "TF::Vpc::Vpc2 vpc/vpc_2.pkl",
            ]
        );
    }
}
