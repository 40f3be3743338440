//! The provider types whose objects contain others. The protocol has no containment, so it is listed here for a few types.

/// A kind of container. Types have their provider's names, and one that ends with `_` is a prefix.
pub(crate) struct ContainerKind {
    pub(crate) types: &'static [&'static str],
    /// The member of a container's identity that has its name. Without an identity, its `id` is the name.
    pub(crate) name: &'static str,
    /// A JSON pointer to the property that has its name.
    pub(crate) name_property: &'static str,
    /// The types of its contents.
    pub(crate) contents: &'static [&'static str],
    /// The member of their identities that names the container.
    pub(crate) member: &'static str,
    /// A JSON pointer to the property that does.
    pub(crate) property: &'static str,
    /// The container's name in the `id` of an object of a type.
    pub(crate) in_id: for<'a> fn(&str, &'a str) -> Option<&'a str>,
}

pub(crate) const CONTAINER_KINDS: &[ContainerKind] = &[
    ContainerKind {
        types: &["aws_s3_bucket"],
        name: "bucket",
        name_property: "/bucket",
        contents: &["aws_s3_object", "aws_s3_object_", "aws_s3_bucket_"],
        member: "bucket",
        property: "/bucket",
        in_id: bucket_in_id,
    },
    ContainerKind {
        types: &["kubernetes_namespace", "kubernetes_namespace_v1"],
        name: "name",
        name_property: "/metadata/name",
        contents: &["kubernetes_"],
        member: "namespace",
        property: "/metadata/namespace",
        in_id: |_, id| Some(id.split_once('/')?.0),
    },
    ContainerKind {
        types: &["postgresql_database"],
        name: "name",
        name_property: "/name",
        contents: &[
            "postgresql_schema",
            "postgresql_extension",
            "postgresql_function",
            "postgresql_publication",
        ],
        member: "database",
        property: "/database",
        in_id: |_, id| Some(id.split_once('.')?.0),
    },
];

fn bucket_in_id<'a>(provider_type: &str, id: &'a str) -> Option<&'a str> {
    // Before version 6, an object's `id` is only its key.
    if provider_type.split('_').any(|word| word == "object") { None } else { id.split([',', ':']).next() }
}
