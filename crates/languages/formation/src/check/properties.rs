//! Checks the properties of one resource against its type's schema: unknown fields, required fields,
//! JSON types and allowed values.

use crate::item::member_node;
use crate::report::Report;
use formwork_core_model::wording::capitalised;
use formwork_core_model::{
    Catalog, Diagnostic, ErrorCode, Expr, ExprLeaf, Json, Kind, Path, PropertySchema, Schema, SourceNode,
    Span, Suggest, TypeName, TypeRules, Visibility, same,
};
use std::collections::HashMap;
use std::sync::Arc;

/// The types that exist, each looked up once.
pub(crate) struct Types<'c> {
    catalog: &'c dyn Catalog,
    known: HashMap<TypeName, Option<Arc<TypeInfo>>>,
    names: Option<Arc<[TypeName]>>,
}

/// The facts about a type that checks need, computed once for all its resources.
pub(crate) struct TypeInfo {
    attributes: Vec<Arc<str>>,
    pub(crate) rules: Arc<dyn TypeRules>,
    pub(crate) schema: Arc<Schema>,
    required: Vec<Arc<str>>,
    allowed: String,
}

impl<'c> Types<'c> {
    pub(crate) fn new(catalog: &'c dyn Catalog) -> Self {
        Self { catalog, known: HashMap::new(), names: None }
    }

    pub(crate) fn get(&mut self, name: &TypeName) -> Option<Arc<TypeInfo>> {
        if let Some(known) = self.known.get(name) {
            return known.clone();
        }
        let info = self.catalog.get(name).map(|rules| Arc::new(TypeInfo::new(rules)));
        self.known.insert(name.clone(), info.clone());
        info
    }

    pub(crate) fn names(&mut self) -> Arc<[TypeName]> {
        self.names.get_or_insert_with(|| self.catalog.names().into()).clone()
    }
}

impl TypeInfo {
    fn new(rules: Arc<dyn TypeRules>) -> Self {
        let schema = rules.schema().clone();
        let required = schema.properties.iter().filter(|(_, property)| is_required(property));
        let required = required.map(|(name, _)| name.clone()).collect();
        let allowed = schema.names().collect::<Vec<_>>().join(", ");
        Self { attributes: attributes(&*rules), rules, schema, required, allowed }
    }

    /// The attributes that references to its objects may name, besides their ids.
    pub(crate) fn attributes(&self) -> impl Iterator<Item = &str> {
        self.attributes.iter().map(|name| &**name)
    }

    /// Whether an attribute is a secret.
    pub(crate) fn visibility_of(&self, attribute: &str) -> Visibility {
        let is_credential =
            self.rules.capabilities().credential_outputs.iter().any(|output| **output == *attribute);
        let is_opaque = self.schema.property(attribute).is_some_and(|property| property.hint.opaque);
        if is_credential || is_opaque { Visibility::Opaque } else { Visibility::Clear }
    }

    /// The title at the start of a sentence. A title of several words is capitalised; a type name is unchanged.
    pub(crate) fn sentence_title(&self) -> String {
        let title = self.rules.title();
        if title.contains(' ') { capitalised(title) } else { title.to_owned() }
    }
}

/// The attributes of a type that a `ref_attr` in properties can name.
pub fn attributes(rules: &dyn TypeRules) -> Vec<Arc<str>> {
    let capabilities = rules.capabilities();
    let mut outputs =
        if returns_all_values(rules) { rules.provider_outputs() } else { capabilities.outputs.clone() };
    outputs.extend(capabilities.credential_outputs.iter().cloned());
    let shown = rules.schema().properties.iter().filter(|(_, property)| !property.hint.write_only);
    outputs.extend(shown.map(|(name, _)| Arc::clone(name)));
    outputs
}

/// Whether a type's provider answers with all of an object's values, so that each can be referred to and be an output.
pub(crate) fn returns_all_values(rules: &dyn TypeRules) -> bool {
    rules.abilities().plans || rules.abilities().data_source
}

/// Whether a declaration must have a property.
pub fn is_required(property: &PropertySchema) -> bool {
    let hint = &property.hint;
    hint.required || hint.required_on_create || hint.required_on_update
}

/// The properties of a resource and where they stand.
pub(crate) struct DeclaredProperties<'a> {
    pub(crate) properties: &'a Expr,
    pub(crate) path: &'a Path,
    pub(crate) node: Option<&'a SourceNode>,
}

/// A property's value, as far as it is known before the deploy.
enum KnownValue<'a> {
    Data(&'a Json),
    Array,
    Object,
    /// A text that must not be shown.
    SecretText,
    /// An expression, whose value is not known now.
    Unknown,
}

impl<'a> From<&'a Expr> for KnownValue<'a> {
    fn from(value: &'a Expr) -> Self {
        match value {
            Expr::Plain(value) => Self::Data(value),
            Expr::Array(_) => Self::Array,
            Expr::Object(_) => Self::Object,
            Expr::Leaf(ExprLeaf::Secret(secret)) if secret.expose().is_string() => Self::SecretText,
            Expr::Leaf(_) => Self::Unknown,
        }
    }
}

/// Checks all properties of a resource against its type's schema.
pub(crate) fn check_properties(
    info: &TypeInfo,
    declared: &DeclaredProperties<'_>,
    report: &mut Report<'_>,
    suggest: &mut Suggest,
) {
    let mut check = Check { info, declared, report, suggest };
    match declared.properties {
        Expr::Plain(Json::Object(members)) => {
            for (index, (name, value)) in members.iter().enumerate() {
                check.property(index, name, &KnownValue::Data(value));
            }
        }
        Expr::Object(members) => {
            for (index, (name, value)) in members.iter().enumerate() {
                check.property(index, name, &value.into());
            }
        }
        _ => {}
    }
    check.required();
}

struct Check<'a, 'r, 's> {
    info: &'a TypeInfo,
    declared: &'a DeclaredProperties<'a>,
    report: &'r mut Report<'s>,
    suggest: &'r mut Suggest,
}

impl Check<'_, '_, '_> {
    /// Checks the name, type and value of the property at position `index`.
    fn property(&mut self, index: usize, name: &str, value: &KnownValue<'_>) {
        let Some(property) = self.info.schema.property(name) else { return self.unknown(index, name) };
        if !has_kind(property, value) {
            return self.wrong_type(index, name, property, value);
        }
        if let KnownValue::Data(value) = value
            && !is_allowed(property, value)
        {
            self.report_not_allowed(index, name, property, value);
        }
    }

    /// Reports a property that the schema lacks.
    fn unknown(&mut self, index: usize, name: &str) {
        let Self { info, declared, .. } = *self;
        let title = info.rules.title();
        let allowed = &info.allowed;
        let why = if name == "memory_store_id" {
            " It is a field of a later SOAT than 0.28: write `memory_id`, with the type `memory_entry`."
        } else {
            ""
        };
        let message = format!("Unknown {title} field '{name}'.{why} Allowed: {allowed}");
        let mut diagnostic = Diagnostic::error(ErrorCode::UnknownProperty, declared.path.key(name), message)
            .note(format!("allowed: {allowed}"));
        diagnostic.hint = self.suggest.hint(name, info.schema.names());
        self.report.push(key_span(member_node(declared.node, index, name).1), diagnostic);
    }

    /// Reports a value of the wrong JSON type.
    fn wrong_type(&mut self, index: usize, name: &str, property: &PropertySchema, value: &KnownValue<'_>) {
        let message = format!("`{name}` must be {}", wanted(property));
        let code = ErrorCode::WrongType;
        let mut diagnostic = Diagnostic::error(code, self.declared.path.key(name), message);
        diagnostic.hint = match (property.kind, value) {
            (Kind::String, KnownValue::Data(Json::Number(_) | Json::Bool(_))) => Some("quote it".to_owned()),
            (Kind::String, KnownValue::Data(data)) if **data == formwork_core_model::mask() => Some(
                "this is the mask that is shown in place of a credential: use the real value, or a \
                     parameter"
                    .to_owned(),
            ),
            _ => None,
        };
        let node = member_node(self.declared.node, index, name).1;
        self.report.push(node.map_or_default(|node| node.span), diagnostic);
    }

    /// Reports a value that is not among the allowed ones.
    fn report_not_allowed(&mut self, index: usize, name: &str, property: &PropertySchema, value: &Json) {
        let texts: Vec<String> = property.allowed.iter().map(formwork_core_model::as_text).collect();
        let message = format!("`{name}` must be one of: {}", texts.join(", "));
        let code = ErrorCode::InvalidValue;
        let mut diagnostic = Diagnostic::error(code, self.declared.path.key(name), message);
        let wrong = value.as_str().unwrap_or_default();
        diagnostic.hint = self.suggest.hint(wrong, texts.iter().map(String::as_str));
        let node = member_node(self.declared.node, index, name).1;
        self.report.push(node.map_or_default(|node| node.span), diagnostic);
    }

    /// Reports the required properties that are absent. An explicit null counts as present.
    fn required(&mut self) {
        let Self { info, declared, .. } = *self;
        for name in &info.required {
            let is_there = match declared.properties {
                Expr::Plain(Json::Object(members)) => members.contains_key(&**name),
                Expr::Object(members) => members.contains_key(name),
                _ => false,
            };
            if !is_there {
                let message = format!("`{name}` is required");
                let error =
                    Diagnostic::error(ErrorCode::MissingProperty, declared.path.key(name.clone()), message);
                self.report.push(key_span(declared.node), error);
            }
        }
    }
}

fn key_span(node: Option<&SourceNode>) -> Span {
    node.map_or_default(|node| node.key.unwrap_or(node.span))
}

/// Whether a value has the JSON type of a property. An unknown value passes.
fn has_kind(property: &PropertySchema, value: &KnownValue<'_>) -> bool {
    let kind = property.kind;
    match value {
        KnownValue::Unknown => true,
        KnownValue::Array => matches!(kind, Kind::Array | Kind::Any),
        KnownValue::Object => matches!(kind, Kind::Object | Kind::Any),
        KnownValue::SecretText => matches!(kind, Kind::String | Kind::Any),
        KnownValue::Data(Json::Null) => property.nullable || kind == Kind::Any,
        KnownValue::Data(value) => match kind {
            Kind::String => value.is_string(),
            Kind::Boolean => value.is_boolean(),
            Kind::Integer => is_whole(value),
            Kind::Number => value.is_number(),
            Kind::Array => value.is_array(),
            Kind::Object => value.is_object(),
            Kind::Any => true,
        },
    }
}

/// Whether a value is a whole number, however it is written: `1.0` is `1`.
fn is_whole(value: &Json) -> bool {
    value.is_i64() || value.is_u64() || value.as_f64().is_some_and(|float| float.fract() == 0.0)
}

fn is_allowed(property: &PropertySchema, value: &Json) -> bool {
    property.allowed.is_empty()
        || (value.is_null() && property.nullable)
        || property.allowed.iter().any(|allowed| same(allowed, value))
}

/// The type that a property needs, in words.
fn wanted(property: &PropertySchema) -> String {
    let kind = property.kind.in_words();
    if property.nullable { format!("{kind} or null") } else { kind.to_owned() }
}
