//! The values that a Pkl property accepts, from a provider's schema or from the type of a module's variable.

use formwork_core_model::setting_names::is_secret_in_code;
use formwork_plugin_terraform::generate::{self, Level, module::member_names};
use formwork_plugin_terraform::schema::{AttributeKind, Block, NestedBlock, Nesting, Type};
use std::collections::BTreeMap;
use std::rc::Rc;

/// The members of a class, by their names in Terraform.
pub(crate) type Fields = BTreeMap<String, Field>;

/// The type of a Pkl property.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Shape {
    Text,
    Number,
    Bool,
    Any,
    List(Rc<Shape>),
    Set(Rc<Shape>),
    Map(Rc<Shape>),
    Object(Rc<Fields>),
    /// A list of at most one object in Terraform, and that object in Pkl.
    One(Rc<Fields>),
}

/// Whether the configuration must set a member, may set it, or leaves it to the provider.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Setter {
    Required,
    Optional,
    Provider,
}

/// A member of a generated class.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Field {
    /// Its name in Pkl.
    pub(crate) name: String,
    pub(crate) shape: Shape,
    pub(crate) setter: Setter,
    pub(crate) is_secret: bool,
    pub(crate) is_write_only: bool,
}

impl Field {
    pub(crate) fn optional(name: String, shape: Shape) -> Self {
        Self { name, shape, setter: Setter::Optional, is_secret: false, is_write_only: false }
    }
}

/// The members of the class that is generated for a block of a provider's schema.
pub(crate) fn fields(block: &Block, level: Level) -> Fields {
    let keys = block.attributes.keys().chain(block.blocks.keys()).map(String::as_str);
    let inner =
        if matches!(level, Level::Config | Level::InConfig) { Level::InConfig } else { Level::Nested };
    let field = |(key, name): (&str, String)| {
        let Some(attribute) = block.attributes.get(key) else {
            return Some((
                key.to_owned(),
                Field::optional(name, Shape::of_nested(block.blocks.get(key)?, inner)),
            ));
        };
        let shape = match &attribute.kind {
            AttributeKind::Plain(value_type) => Shape::of_type(value_type),
            AttributeKind::Nested(nested) => Shape::of_nested(nested, inner),
        };
        let setter = match (attribute.required, attribute.optional) {
            (true, _) => Setter::Required,
            (false, true) => Setter::Optional,
            (false, false) => Setter::Provider,
        };
        let looks_secret = inner == Level::InConfig && shape == Shape::Text && is_secret_in_code(key);
        if looks_secret && !attribute.is_secret() {
            tracing::debug!(
                target: "formwork::inference",
                setting = ?key,
                "a provider's setting is named like a credential"
            );
        }
        let is_secret = attribute.is_secret() || looks_secret;
        Some((key.to_owned(), Field { name, shape, setter, is_secret, is_write_only: attribute.write_only }))
    };
    generate::names_in_pkl(keys, level).into_iter().filter_map(field).collect()
}

impl Shape {
    /// The shape of a nested block or attribute of a provider's schema.
    fn of_nested(nested: &NestedBlock, level: Level) -> Self {
        let members = Rc::new(fields(&nested.block, level));
        match nested.nesting {
            Nesting::Single | Nesting::Group => Self::Object(members),
            _ if nested.is_one_object() => Self::One(members),
            Nesting::List => Self::List(Self::Object(members).into()),
            Nesting::Set => Self::Set(Self::Object(members).into()),
            Nesting::Map => Self::Map(Self::Object(members).into()),
        }
    }

    /// The shape of a plain attribute of a provider's schema.
    fn of_type(value_type: &Type) -> Self {
        match value_type {
            Type::String => Self::Text,
            Type::Number => Self::Number,
            Type::Bool => Self::Bool,
            Type::Dynamic => Self::Any,
            Type::List(element) => Self::List(Self::of_type(element).into()),
            Type::Set(element) => Self::Set(Self::of_type(element).into()),
            Type::Map(element) => Self::Map(Self::of_type(element).into()),
            Type::Tuple(_) => Self::List(Self::Any.into()),
            Type::Object(types) => {
                let names =
                    generate::names_in_pkl(types.keys().map(String::as_str), Level::Nested).into_iter();
                let field = |(key, name): (&str, String)| {
                    (key.to_owned(), Field::optional(name, Self::of_type(&types[key])))
                };
                Self::Object(Rc::new(names.map(field).collect()))
            }
        }
    }

    /// The shape of a module's input. A set is written as a list.
    pub(crate) fn of_variable(kind: &formwork_hcl::Type) -> Self {
        use formwork_hcl::Type as HclType;
        match kind {
            HclType::Any => Self::Any,
            HclType::String => Self::Text,
            HclType::Number => Self::Number,
            HclType::Bool => Self::Bool,
            HclType::List(element) | HclType::Set(element) => Self::List(Self::of_variable(element).into()),
            HclType::Map(element) => Self::Map(Self::of_variable(element).into()),
            HclType::Tuple(_) => Self::List(Self::Any.into()),
            HclType::Object(members) => {
                let names = member_names(members);
                let field = |member: &formwork_hcl::Member| {
                    let field =
                        Field::optional(names[member.name.as_str()].clone(), Self::of_variable(&member.kind));
                    let setter = if member.is_optional { Setter::Optional } else { Setter::Required };
                    (member.name.clone(), Field { setter, ..field })
                };
                Self::Object(Rc::new(members.iter().map(field).collect()))
            }
        }
    }

    /// Whether the shape, or a member at any depth, passes a test.
    fn any(&self, of_shape: fn(&Self) -> bool, of_field: fn(&Field) -> bool) -> bool {
        of_shape(self)
            || match self {
                Self::List(element) | Self::Set(element) | Self::Map(element) => {
                    element.any(of_shape, of_field)
                }
                Self::Object(fields) | Self::One(fields) => {
                    fields.values().any(|field| of_field(field) || field.shape.any(of_shape, of_field))
                }
                _ => false,
            }
    }

    /// The shape of its elements, as far as it is known.
    pub(crate) fn element(&self) -> Self {
        match self {
            Self::List(element) | Self::Set(element) | Self::Map(element) => Self::clone(element),
            _ => Self::Any,
        }
    }

    /// The members of its objects.
    pub(crate) fn fields(&self) -> Option<&Fields> {
        match self {
            Self::List(element) | Self::Set(element) | Self::Map(element) => element.fields(),
            Self::Object(fields) | Self::One(fields) => Some(fields),
            _ => None,
        }
    }

    /// Whether it has a [`Shape::One`] at any depth, so that a value has another form in Pkl than in Terraform.
    pub(crate) fn has_single_block(&self) -> bool {
        self.any(|shape| matches!(shape, Self::One(_)), |_| false)
    }

    pub(crate) fn has_secret(&self) -> bool {
        self.any(|_| false, |field| field.is_secret)
    }
}
