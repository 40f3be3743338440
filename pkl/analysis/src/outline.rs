//! Builds the outline that an editor shows for a module: a tree of its classes, properties, methods and objects.

use crate::Module;
use crate::tree::Node;
use pkl_parser::Span;
use pkl_parser::ast::{ExprKind, ObjectMemberKind, PropertyValue};

/// How deep the outline goes, and how deep the tree is searched for it.
const MAX_DEPTH: usize = 48;

/// An entry of the outline.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Symbol {
    /// Its name; for an element, its class.
    pub name: String,
    /// Its type; for an element, the first string that it sets.
    pub detail: Option<String>,
    /// Its kind.
    pub kind: SymbolKind,
    /// The span of the whole declaration.
    pub span: Span,
    /// The span of its name.
    pub name_span: Span,
    /// The entries within it.
    pub children: Vec<Self>,
}

/// The kinds of entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SymbolKind {
    /// A class or a type alias.
    Type,
    /// A property.
    Property,
    /// A method.
    Method,
    /// An entry or an element of an object.
    Object,
}

/// The classes, properties, methods and objects of a module.
pub fn outline(module: &Module) -> Vec<Symbol> {
    symbols_below(module, Node::Module, 0)
}

/// Collects the outline entries under a node. A child without an entry of its own is replaced by the entries below it.
fn symbols_below(module: &Module, node: Node, depth: usize) -> Vec<Symbol> {
    let is_searched =
        |child: &Node| depth < MAX_DEPTH && !matches!(child, Node::Annotation(..) | Node::Type(_));
    let mut symbols = Vec::new();
    for child in module.children(node).into_iter().filter(is_searched) {
        let children = symbols_below(module, child, depth + 1);
        // Editors reject an entry without a name.
        match symbol(module, child).filter(|entry| !entry.name.trim().is_empty()) {
            Some(symbol) => symbols.push(Symbol { children, ..symbol }),
            None => symbols.extend(children),
        }
    }
    symbols
}

/// The outline entry for a node, without its children. Returns `None` for a node that the outline does not show.
fn symbol(module: &Module, node: Node) -> Option<Symbol> {
    let ast = module.ast();
    let first_string = |member: Node| {
        let Node::Property(id) = member else { return None };
        let PropertyValue::Expr(value) = ast[id].value else { return None };
        matches!(ast[value].kind, ExprKind::String(_)).then_some(ast[value].span)
    };
    let (kind, span, name_span, detail) = match node {
        Node::Class(id) => (SymbolKind::Type, ast[id].span, ast[id].name.span, None),
        Node::Alias(id) => (SymbolKind::Type, ast[id].span, ast[id].name.span, None),
        Node::Method(id) => (SymbolKind::Method, ast[id].span, ast[id].name.span, None),
        Node::Property(id) => {
            let written = ast[id].ty.map(|written| ast[written].span);
            (SymbolKind::Property, ast[id].span, ast[id].name.span, written)
        }
        Node::Member(body, at) => {
            let member = ast[ast[body].members][at];
            match member.kind {
                ObjectMemberKind::Entry { key, .. } => (SymbolKind::Object, member.span, ast[key].span, None),
                ObjectMemberKind::Element(value) => {
                    let ExprKind::New { ty, body } = ast[value].kind else { return None };
                    // An element without a class is named by the keyword `new`.
                    let keyword = Span::new(member.span.start, member.span.start + 3);
                    let detail = module.members(Node::Body(body)).into_iter().find_map(first_string);
                    (SymbolKind::Object, member.span, ty.map_or(keyword, |written| ast[written].span), detail)
                }
                _ => return None,
            }
        }
        _ => return None,
    };
    let line = |span| module.source(span).lines().next().unwrap_or_default().to_owned();
    let name = line(name_span);
    let detail = detail.map(line);
    Some(Symbol { name, detail, kind, span: span.to(name_span), name_span, children: Vec::new() })
}
