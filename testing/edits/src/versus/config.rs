//! A configuration as data, and the blocks that both languages write for it.

/// The beginning of the name of a file that holds a generated value.
pub(super) const GENERATED: &str = "generated-";
/// The bucket of all objects. The test creates it.
pub(super) const BUCKET: &str = "versus";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    File,
    SensitiveFile,
    RandomId,
    Password,
    PrivateKey,
    Parameter,
    Topic,
    Object,
    /// The older type for the same S3 object.
    BucketObject,
    LogGroup,
    /// Each log group has one, which is lost with it.
    LogStream,
    /// The data sources. Each belongs to the resource that has its result as a [value](Value::Read).
    FileData,
    PolicyDocument,
}

impl Kind {
    pub(super) const WITHOUT_AWS: [Self; 6] =
        [Self::File, Self::File, Self::SensitiveFile, Self::RandomId, Self::Password, Self::PrivateKey];
    pub(super) const OF_AWS: [Self; 4] = [Self::Parameter, Self::Parameter, Self::Topic, Self::Object];

    pub(super) fn type_name(self) -> &'static str {
        match self {
            Self::File | Self::FileData => "local_file",
            Self::PolicyDocument => "aws_iam_policy_document",
            Self::SensitiveFile => "local_sensitive_file",
            Self::RandomId => "random_id",
            Self::Password => "random_password",
            Self::PrivateKey => "tls_private_key",
            Self::Parameter => "aws_ssm_parameter",
            Self::Topic => "aws_sns_topic",
            Self::Object => "aws_s3_object",
            Self::BucketObject => "aws_s3_bucket_object",
            Self::LogGroup => "aws_cloudwatch_log_group",
            Self::LogStream => "aws_cloudwatch_log_stream",
        }
    }

    pub(super) fn is_data_source(self) -> bool {
        matches!(self, Self::FileData | Self::PolicyDocument)
    }

    /// The attribute with the value that its provider generates. That exists only in a state, so a file shows it.
    pub(super) fn generated_attribute(self) -> Option<&'static str> {
        match self {
            Self::RandomId => Some("hex"),
            Self::Password => Some("result"),
            Self::PrivateKey => Some("private_key_pem"),
            _ => None,
        }
    }

    /// The attribute that others refer to. It has the same value for both tools.
    pub(super) fn referable_attribute(self) -> Option<&'static str> {
        match self {
            Self::File | Self::SensitiveFile => Some("filename"),
            Self::Parameter | Self::Topic => Some("arn"),
            Self::LogGroup => Some("name"),
            _ => None,
        }
    }

    /// The other type that can manage the same object.
    pub(super) fn counterpart(self) -> Option<Self> {
        match self {
            Self::File => Some(Self::SensitiveFile),
            Self::SensitiveFile => Some(Self::File),
            Self::Object => Some(Self::BucketObject),
            Self::BucketObject => Some(Self::Object),
            _ => None,
        }
    }

    fn value_attribute(self) -> &'static str {
        match self {
            Self::File | Self::SensitiveFile | Self::Object | Self::BucketObject => "content",
            Self::RandomId | Self::Password => "keepers",
            Self::PrivateKey => "ecdsa_curve",
            Self::Parameter => "value",
            Self::Topic => "display_name",
            Self::LogGroup => "retention_in_days",
            Self::LogStream => "name",
            Self::FileData => "filename",
            Self::PolicyDocument => "json",
        }
    }
}

/// An object's name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Name {
    pub(super) number: u32,
    /// Whether it ends with the numeric variable.
    pub(super) has_generation: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Value {
    Literal(u32),
    /// The secret variable, followed by this number.
    Secret(u32),
    /// The object's own name.
    OwnName,
    /// An attribute of the resource with this id.
    Reference(u32),
    /// The result of a data source that depends on the resource with this id, and has the number in its arguments.
    Read {
        id: u32,
        number: u32,
    },
}

impl Value {
    /// The id of the resource that it depends on.
    pub(super) fn dependency(self) -> Option<u32> {
        match self {
            Self::Reference(id) | Self::Read { id, .. } => Some(id),
            Self::Literal(_) | Self::Secret(_) | Self::OwnName => None,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Resource {
    /// It stays the same through every edit, and appears in no source.
    pub(super) id: u32,
    pub(super) label: String,
    pub(super) kind: Kind,
    pub(super) name: Name,
    pub(super) value: Value,
    pub(super) options: Options,
}

/// The options that are not attributes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Options {
    /// The earlier label, for an `alias` or a `moved` block.
    pub(super) moved_from: Option<String>,
    pub(super) is_protected: bool,
    pub(super) ignores_value: bool,
    pub(super) creates_first: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Config {
    /// A resource refers only to those before it.
    pub(super) resources: Vec<Resource>,
    /// The value of the numeric variable.
    pub(super) generation: u32,
}

/// A resource as a source file has it.
pub(super) struct Block {
    pub(super) kind: Kind,
    pub(super) label: String,
    pub(super) attributes: Vec<(&'static str, Expression)>,
    pub(super) options: Options,
    /// The attribute that [`Options::ignores_value`] means, or the result of a data source.
    pub(super) value_attribute: &'static str,
}

#[derive(PartialEq)]
pub(super) enum Expression {
    /// A string, perhaps followed by the numeric variable.
    Text {
        text: String,
        ends_with_generation: bool,
    },
    /// The secret variable, followed by this number.
    Secret(u32),
    Number(u32),
    /// A map with this one entry.
    Keepers(u32),
    /// A policy's statement that allows the action with this number on a resource.
    Statement(u32, Box<Self>),
    /// A list of this one dependency.
    Dependency {
        kind: Kind,
        label: String,
    },
    Reference {
        kind: Kind,
        label: String,
        attribute: &'static str,
    },
}

impl Expression {
    fn text(text: impl Into<String>) -> Self {
        Self::Text { text: text.into(), ends_with_generation: false }
    }
}

impl Config {
    pub(super) fn get(&self, id: u32) -> Option<&Resource> {
        self.resources.iter().find(|resource| resource.id == id)
    }

    /// The name of a resource's object in a listing.
    pub(super) fn listed_name(&self, resource: &Resource) -> String {
        let generation =
            if resource.name.has_generation { self.generation.to_string() } else { String::new() };
        format!("{}{generation}", stem(resource))
    }

    /// The blocks, whose files are in `root`.
    pub(super) fn blocks(&self, root: &str) -> Vec<Block> {
        let mut blocks = Vec::new();
        for resource in &self.resources {
            let Resource { kind, label, options, .. } = resource;
            if let Value::Read { id, number } = resource.value {
                blocks.push(self.data_source(resource, id, number));
            }
            blocks.push(Block {
                kind: *kind,
                label: label.clone(),
                attributes: self.attributes(resource, root),
                options: options.clone(),
                value_attribute: kind.value_attribute(),
            });
            if *kind == Kind::LogGroup {
                let moved_from = options.moved_from.as_ref().map(|old| format!("{old}_stream"));
                blocks.push(Block {
                    kind: Kind::LogStream,
                    label: format!("{label}_stream"),
                    attributes: vec![
                        ("log_group_name", self.reference(resource.id)),
                        ("name", Expression::text("main")),
                    ],
                    options: Options { moved_from, ..Options::default() },
                    value_attribute: Kind::LogStream.value_attribute(),
                });
            }
            if let Some(attribute) = kind.generated_attribute() {
                let content = Expression::Reference { kind: *kind, label: label.clone(), attribute };
                let moved_from = options.moved_from.as_ref().map(|old| format!("{old}_file"));
                blocks.push(Block {
                    kind: Kind::SensitiveFile,
                    label: format!("{label}_file"),
                    attributes: vec![
                        ("filename", name_in(&format!("{root}/"), resource)),
                        ("content", content),
                    ],
                    options: Options { moved_from, ..Options::default() },
                    value_attribute: "content",
                });
            }
        }
        blocks
    }

    fn attributes(&self, resource: &Resource, root: &str) -> Vec<(&'static str, Expression)> {
        let mut attributes = match resource.kind {
            Kind::File | Kind::SensitiveFile => vec![("filename", name_in(&format!("{root}/"), resource))],
            Kind::RandomId => vec![("byte_length", Expression::Number(8))],
            Kind::Password => vec![("length", Expression::Number(20))],
            Kind::PrivateKey => vec![("algorithm", Expression::text("ECDSA"))],
            Kind::Parameter => vec![("name", name_in("/", resource)), ("type", Expression::text("String"))],
            Kind::FileData | Kind::PolicyDocument | Kind::LogStream => {
                unreachable!("it belongs to another resource")
            }
            Kind::Topic | Kind::LogGroup => vec![("name", name_in("", resource))],
            Kind::Object | Kind::BucketObject => {
                vec![("bucket", Expression::text(BUCKET)), ("key", name_in("", resource))]
            }
        };
        attributes.push((resource.kind.value_attribute(), self.value(resource)));
        attributes
    }

    pub(super) fn value(&self, resource: &Resource) -> Expression {
        match (resource.kind, resource.value) {
            (Kind::RandomId | Kind::Password, Value::Literal(number)) => Expression::Keepers(number),
            (Kind::PrivateKey, Value::Literal(number)) => {
                Expression::text(["P256", "P384"][number as usize % 2])
            }
            (Kind::LogGroup, Value::Literal(number)) => Expression::Number([1, 3, 5, 7][number as usize % 4]),
            (_, Value::Literal(number)) => Expression::text(format!("value-{number}")),
            (_, Value::Secret(number)) => Expression::Secret(number),
            (_, Value::OwnName) => name_in("", resource),
            (_, Value::Reference(id)) => self.reference(id),
            (_, Value::Read { id, number }) => {
                let Block { kind, label, value_attribute, .. } = self.data_source(resource, id, number);
                Expression::Reference { kind, label, attribute: value_attribute }
            }
        }
    }

    fn reference(&self, id: u32) -> Expression {
        let Resource { kind, label, .. } = self.get(id).expect("an edit keeps what is referred to");
        let attribute = kind.referable_attribute().expect("an edit refers only to such kinds");
        Expression::Reference { kind: *kind, label: label.clone(), attribute }
    }

    /// The data source of a resource's value. It is read during any apply that changes the resource with this id.
    fn data_source(&self, user: &Resource, id: u32, number: u32) -> Block {
        let Resource { kind, label, .. } = self.get(id).expect("an edit keeps what is referred to");
        let (kind, attributes) = if Kind::OF_AWS.contains(kind) {
            (
                Kind::PolicyDocument,
                vec![("statement", Expression::Statement(number, self.reference(id).into()))],
            )
        } else {
            // A managed file may hold the secret, so the arguments differ only in their spelling of an empty one.
            let filename = Expression::text(format!("/dev/{}null", "./".repeat(number as usize % 5)));
            let dependency = Expression::Dependency { kind: *kind, label: label.clone() };
            (Kind::FileData, vec![("filename", filename), ("depends_on", dependency)])
        };
        // The id is unknown until the read, and then always the same.
        let uses_id = kind == Kind::FileData && number.is_multiple_of(4);
        let value_attribute = if uses_id { "id" } else { kind.value_attribute() };
        Block {
            kind,
            label: format!("{}_data", user.label),
            attributes,
            options: Options::default(),
            value_attribute,
        }
    }
}

/// A name without the numeric variable.
fn stem(resource: &Resource) -> String {
    let prefix = if resource.kind.generated_attribute().is_some() { GENERATED } else { "object-" };
    let suffix = if resource.name.has_generation { "-v" } else { "" };
    format!("{prefix}{}{suffix}", resource.name.number)
}

fn name_in(directory: &str, resource: &Resource) -> Expression {
    Expression::Text {
        text: format!("{directory}{}", stem(resource)),
        ends_with_generation: resource.name.has_generation,
    }
}
