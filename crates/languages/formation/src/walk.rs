//! Converts a value of a template to an [`Expr`], resolving the `ref`, `param` and `sub` expressions in it.
//!
//! Checking and lowering both use it, each with its own [`NameResolver`], so they interpret a template alike.

use crate::expression::{Form, Token, scan};
use crate::item::Item;
use formwork_core_model::{
    Children, Expr, ExprLeaf, Json, Label, Part, Path, Ref, RefPath, RefTarget, Secret, Segment, SourceNode,
    Span, Visibility,
};
use std::sync::Arc;

/// The value of a parameter.
#[derive(Clone)]
pub(crate) enum Value {
    Text(Arc<str>),
    Secret(Secret<Json>),
    /// Unknown, so the previous value is kept.
    Unresolved,
}

/// The parameter or resource that a name in a `sub` refers to.
pub(crate) enum NameBinding {
    Parameter(Value),
    Resource(Label),
    Nothing,
}

/// The location of an expression in the template.
pub(crate) struct ExpressionSite<'w> {
    pub(crate) trail: &'w Path,
    pub(crate) node: Option<&'w SourceNode>,
}

impl ExpressionSite<'_> {
    pub(crate) fn path(&self) -> Path {
        self.trail.clone()
    }

    pub(crate) fn span(&self) -> Span {
        self.node.map_or_default(|node| node.span)
    }

    /// The span of the expression's text, where it is known, not of the object around it.
    pub(crate) fn text_span(&self) -> Span {
        let Some(SourceNode { children: Children::Object(members), .. }) = self.node else {
            return self.span();
        };
        members.first().map_or_else(|| self.span(), |(_, member)| member.span)
    }
}

/// Resolves the names that a walk finds in expressions.
pub(crate) trait NameResolver {
    /// The value of a parameter that stands alone; an unknown one is `Unresolved`.
    fn parameter(&mut self, name: &str, spot: &ExpressionSite<'_>) -> Value;
    /// The resource that a `ref` names.
    fn resource(&mut self, name: &str, spot: &ExpressionSite<'_>) -> Option<Label>;
    /// Resolves a name in a `sub`. A parameter takes precedence over a resource.
    fn resolve_name(&mut self, name: &str, spot: &ExpressionSite<'_>) -> NameBinding;
    /// The reference of a `ref_attr`; `None` if it is invalid or not allowed here.
    fn attribute(&mut self, text: &str, spot: &ExpressionSite<'_>) -> Option<Ref>;
    /// A `${` in the text of a `sub` that begins no name.
    fn on_stray_brace(&mut self, spot: &ExpressionSite<'_>);
}

/// A walk through one part of the template.
pub(crate) struct Walk<'n, N> {
    names: &'n mut N,
    trail: Path,
}

impl<'n, N: NameResolver> Walk<'n, N> {
    /// A walk that begins at a path.
    pub(crate) fn new(names: &'n mut N, start: &Path) -> Self {
        Self { names, trail: start.clone() }
    }

    /// Converts an object that is never itself an expression, such as `properties` or `metadata`.
    pub(crate) fn properties(&mut self, item: Item<'_>) -> Expr {
        self.data(item).unwrap_or_else(|| Expr::Plain(item.value.clone()))
    }

    /// Converts any value, resolving the expressions in it.
    pub(crate) fn value(&mut self, item: Item<'_>) -> Expr {
        self.changed(item).unwrap_or_else(|| Expr::Plain(item.value.clone()))
    }

    /// The expression that a value becomes; `None` if it is data as it stands, so that large
    /// literal parts are copied once, by whoever holds them.
    fn changed(&mut self, item: Item<'_>) -> Option<Expr> {
        let spot = ExpressionSite { trail: &self.trail, node: item.node };
        let reference = match Form::from_value(item.value) {
            Form::Data => return self.data(item),
            Form::Plain => return None,
            Form::Literal(inner) => return Some(Expr::Plain(inner.clone())),
            Form::Param(name) => return Some(value_expr(self.names.parameter(name, &spot))),
            Form::Sub(text) => return Some(self.sub(text, item.node)),
            Form::Ref(name) => self.names.resource(name, &spot).map(Ref::native_id),
            Form::RefAttr(text) => self.names.attribute(text, &spot),
        };
        Some(Expr::Leaf(reference.map_or(ExprLeaf::KeepPrevious, ExprLeaf::Ref)))
    }

    /// Converts the members of an array or object; `None` if none of them has an expression.
    fn data(&mut self, item: Item<'_>) -> Option<Expr> {
        match item.value {
            Json::Array(items) => self.array(item, items),
            Json::Object(_) => self.object(item),
            _ => None,
        }
    }

    /// Converts an array; `None` if it has no expression.
    fn array(&mut self, array: Item<'_>, items: &[Json]) -> Option<Expr> {
        let mut changes = Vec::new();
        for (index, value) in items.iter().enumerate().filter(|(_, value)| is_container(value)) {
            self.trail.push(Segment::Index(index));
            changes.extend(self.changed(array.element(index, value)).map(|changed| (index, changed)));
            self.trail.pop();
        }
        if changes.is_empty() {
            return None;
        }
        let mut changes = changes.into_iter().peekable();
        let all =
            items.iter().enumerate().map(|(index, value)| match changes.next_if(|(at, _)| *at == index) {
                Some((_, changed)) => changed,
                None => Expr::Plain(value.clone()),
            });
        Some(Expr::array(all.collect()))
    }

    /// Converts an object; `None` if it has no expression.
    fn object(&mut self, object: Item<'_>) -> Option<Expr> {
        let mut changes = Vec::new();
        let members = object.members()?.enumerate();
        for (index, (name, member)) in members.filter(|(_, (_, member))| is_container(member.value)) {
            self.trail.push(Segment::Key(name.to_arc()));
            changes.extend(self.changed(member).map(|changed| (index, changed)));
            self.trail.pop();
        }
        if changes.is_empty() {
            return None;
        }
        let mut changes = changes.into_iter().peekable();
        let all = object.members()?.enumerate().map(|(index, (name, member))| {
            let value = match changes.next_if(|(at, _)| *at == index) {
                Some((_, changed)) => changed,
                None => Expr::Plain(member.value.clone()),
            };
            (name.to_arc(), value)
        });
        Some(Expr::object(all.collect()))
    }

    /// The value of a `sub`. One unresolved parameter makes the whole unresolved: there are no
    /// half texts.
    fn sub(&mut self, text: &str, node: Option<&SourceNode>) -> Expr {
        let mut parts: Vec<Part> = Vec::new();
        let mut unresolved = false;
        let (tokens, has_stray) = scan(text);
        if has_stray {
            self.names.on_stray_brace(&ExpressionSite { trail: &self.trail, node });
        }
        for token in tokens {
            let name = match token {
                Token::Text(text) => {
                    parts.push(Part::Text(text.into()));
                    continue;
                }
                Token::Name(name) => name,
            };
            match self.names.resolve_name(name, &ExpressionSite { trail: &self.trail, node }) {
                NameBinding::Parameter(Value::Text(text)) => parts.push(Part::Text(text)),
                NameBinding::Parameter(Value::Secret(secret)) => parts.push(Part::Secret(secret)),
                NameBinding::Resource(label) => parts.push(Part::Ref(Ref::native_id(label))),
                NameBinding::Parameter(Value::Unresolved) | NameBinding::Nothing => unresolved = true,
            }
        }
        if unresolved {
            return Expr::Leaf(ExprLeaf::KeepPrevious);
        }
        joined(parts)
    }
}

/// A reference to a named output of a resource, as `ref_attr` writes it.
pub(crate) fn output_ref(label: Label, attribute: &str, visibility: Visibility) -> Ref {
    Ref {
        to: RefTarget::Resource { stack: None, type_name: None, label },
        path: RefPath::Output(attribute.into()),
        json: None,
        visibility,
    }
}

/// Whether an expression can stand in a value, or it be one.
fn is_container(value: &Json) -> bool {
    value.is_array() || value.is_object()
}

/// Converts a parameter's value. An unresolved one keeps the previous value of its property.
fn value_expr(value: Value) -> Expr {
    match value {
        Value::Text(text) => Expr::Plain(Json::from(&*text)),
        Value::Secret(secret) => Expr::Leaf(ExprLeaf::Secret(secret)),
        Value::Unresolved => Expr::Leaf(ExprLeaf::KeepPrevious),
    }
}

/// The parts of a text as one value: a template if a reference is among them, else a text, which
/// is secret if any part is.
fn joined(parts: Vec<Part>) -> Expr {
    if parts.iter().any(|part| matches!(part, Part::Ref(_))) {
        return Expr::Leaf(ExprLeaf::Template(merged(parts)));
    }
    let secret = parts.iter().any(|part| matches!(part, Part::Secret(_)));
    let mut text = String::new();
    for part in &parts {
        match part {
            Part::Text(piece) => text.push_str(piece),
            Part::Secret(secret) => text.push_str(&formwork_core_model::as_text(secret.expose())),
            Part::Ref(_) => {}
        }
    }
    if secret {
        return Expr::Leaf(ExprLeaf::Secret(Secret::new(Json::String(text))));
    }
    Expr::Plain(Json::String(text))
}

/// The parts with neighbouring texts made one.
fn merged(parts: Vec<Part>) -> Vec<Part> {
    let mut out: Vec<Part> = Vec::with_capacity(parts.len());
    for part in parts {
        if let (Some(Part::Text(last)), Part::Text(next)) = (out.last_mut(), &part) {
            *last = format!("{last}{next}").into();
        } else {
            out.push(part);
        }
    }
    out
}
