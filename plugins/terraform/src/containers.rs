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
    /// The container's name in any of the values that stand for it, such as an ARN.
    pub(crate) plain_name: fn(&str) -> &str,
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
        plain_name: |name| name,
    },
    ContainerKind {
        types: &["kubernetes_namespace", "kubernetes_namespace_v1"],
        name: "name",
        name_property: "/metadata/name",
        contents: &["kubernetes_"],
        member: "namespace",
        property: "/metadata/namespace",
        in_id: |_, id| Some(id.split_once('/')?.0),
        plain_name: |name| name,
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
        plain_name: |name| name,
    },
    ContainerKind {
        types: &["aws_dynamodb_table"],
        name: "name",
        name_property: "/name",
        contents: &["aws_dynamodb_table_item"],
        member: "table_name",
        property: "/table_name",
        in_id: |_, id| id.split(['|', ',']).next(),
        plain_name: |table| table.rsplit_once(":table/").map_or(table, |(_, name)| name),
    },
    ContainerKind {
        types: &["aws_secretsmanager_secret"],
        name: "arn",
        name_property: "/name",
        contents: &["aws_secretsmanager_secret_version"],
        member: "secret_id",
        property: "/secret_id",
        in_id: |_, id| id.split('|').next(),
        plain_name: secret_name,
    },
];

/// The name of a secret, which its ARN has before a dash and six random characters.
fn secret_name(secret: &str) -> &str {
    let in_arn = secret.split_once(":secret:").and_then(|(_, rest)| rest.rsplit_once('-'));
    in_arn.map_or(secret, |(name, _)| name)
}

/// The bucket's name at the start of the `id` of a bucket's setting; `None` for an S3 object.
fn bucket_in_id<'a>(provider_type: &str, id: &'a str) -> Option<&'a str> {
    // Before version 6, an object's `id` is only its key.
    if provider_type.split('_').any(|word| word == "object") { None } else { id.split([',', ':']).next() }
}
