//! Code completion: lists the names, keywords, strings and import addresses that fit at the cursor.

mod cursor;
mod members;
mod types;

use crate::module::{Occurrence, Role};
use crate::resolve::{Resolver, Type};
use crate::text::saturating_u32;
use crate::tree::Node;
use crate::{Description, Module, Sources};
use cursor::Cursor;
use pkl_parser::Span;
use pkl_parser::ast::{ExprId, ExprKind, ModifierKind, ObjectMemberKind, TypeKind};
use std::collections::HashSet;
use std::rc::Rc;

pub use types::finish;

/// Marks the places in [`Item::text`] at which the user goes on typing.
pub const TAB_STOP: char = '\u{1}';

/// The keywords that are offered in an expression.
const IN_EXPRESSION: [&str; 12] =
    ["new", "if", "let", "true", "false", "null", "this", "outer", "module", "read", "import", "throw"];
/// The keywords that are offered in an object's body. The first is also offered in place of a property's name.
const IN_BODY: [&str; 3] = ["local", "when", "for"];
/// The keywords that are offered at the top level of a module.
const IN_MODULE: [&str; 9] =
    ["local", "hidden", "const", "function", "class", "typealias", "import", "amends", "extends"];

/// The completions at a position.
#[derive(Clone, Debug, Default)]
pub struct Completion {
    /// The text that an item replaces.
    pub replaced: Span,
    /// The items, the likeliest first.
    pub items: Vec<Item>,
    /// Whether typing more of the word may bring other items.
    pub is_partial: bool,
}

/// One thing that can be typed.
#[derive(Clone, Debug)]
pub struct Item {
    /// Its name.
    pub label: String,
    /// Its kind.
    pub kind: ItemKind,
    /// The text to insert, with [`TAB_STOP`]s. Its further lines are not indented to the cursor's line.
    pub text: String,
    /// Its declaration.
    pub description: Description,
    /// An import clause that it needs, with the offset at which that is inserted.
    pub import: Option<(u32, String)>,
    /// The address of its module, if that has not been read. [`finish`] then makes a better item.
    pub unread: Option<String>,
    /// Whether [`Sources::search`] returned its module for the typed word. The label may then differ from that word.
    pub is_found: bool,
}

/// The kinds of items.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names say it")]
pub enum ItemKind {
    Property,
    Variable,
    Method,
    Class,
    Module,
    Choice,
    Keyword,
    File,
    Directory,
}

impl Item {
    /// An item that inserts its label, and has no description or import.
    fn plain(label: impl Into<String>, kind: ItemKind) -> Self {
        let label = label.into();
        Self {
            text: label.clone(),
            label,
            kind,
            description: Description::default(),
            import: None,
            unread: None,
            is_found: false,
        }
    }
}

/// The word that is being typed, and the module around it.
struct CompletionContext<'a> {
    resolver: Resolver<'a>,
    /// The module, with a placeholder for the word.
    module: Rc<Module>,
    /// The part of the word before the cursor.
    typed: &'a str,
    /// The rest of the line after the word, without leading blanks.
    following: &'a str,
}

/// Completes the word at an offset.
pub fn complete(sources: &dyn Sources, module: &Rc<Module>, offset: u32) -> Completion {
    let mut completion = match cursor::at(module, offset) {
        None => Completion::default(),
        Some(Cursor::String { module, start, content }) => {
            complete_string(sources, &module, start, content, offset)
        }
        Some(Cursor::Name { module: patched, found, word }) => {
            let (items, is_partial) =
                CompletionContext::new(sources, module, patched, word, offset).items(found);
            Completion { replaced: word, items, is_partial }
        }
    };
    // Remove duplicates, keeping the likeliest. A method and a property may share a name.
    let mut seen = HashSet::new();
    completion
        .items
        .retain(|item| seen.insert((item.label.clone(), item.kind == ItemKind::Method, item.import.clone())));
    completion
}

/// Completes an import address, or else the string literals that the expected type allows.
fn complete_string(
    sources: &dyn Sources,
    module: &Rc<Module>,
    start: u32,
    content: Span,
    offset: u32,
) -> Completion {
    // In an import, list the directory that has been typed so far. Only the part after it is replaced.
    if module.addresses().any(|(_, span)| span.start == start) {
        let typed = module.source(Span::new(content.start, offset));
        let directory = &typed[..typed.rfind(['/', ':']).map_or(0, |at| at + 1)];
        let item = |entry: String| {
            let kind = if entry.ends_with(['/', ':']) { ItemKind::Directory } else { ItemKind::File };
            Item::plain(entry, kind)
        };
        let items = sources.list(module.uri(), directory).into_iter().map(item).collect();
        let replaced = Span::new(content.start + saturating_u32(directory.len()), content.end);
        return Completion { replaced, items, is_partial: false };
    }
    let expected = module.string_at(start).map(|id| Resolver::new(sources).expected(module, id));
    // The cursor is already between quotes, so the literal's own delimiters are removed.
    let bare = |literal: String| Item::plain(literal.trim_matches('#').trim_matches('"'), ItemKind::Choice);
    let items = choices(&expected.unwrap_or_default()).into_iter().map(bare).collect();
    Completion { replaced: content, items, is_partial: false }
}

/// The strings that a type allows, as they are written.
fn choices(expected: &Type) -> Vec<String> {
    let literal = |alternative: &Type| {
        if let Type::Literal(text) = alternative { Some(text.to_string()) } else { None }
    };
    expected.alternatives().into_iter().filter_map(literal).collect()
}

fn keywords(words: &[&str]) -> Vec<Item> {
    words.iter().map(|word| Item::plain(*word, ItemKind::Keyword)).collect()
}

impl<'a> CompletionContext<'a> {
    /// Splits the line at the word. `original` is the user's text, and `module` is its copy with the placeholder.
    fn new(
        sources: &'a dyn Sources,
        original: &'a Module,
        module: Rc<Module>,
        word: Span,
        offset: u32,
    ) -> Self {
        let rest = original.source(Span::new(word.end, original.text().span().end));
        Self {
            resolver: Resolver::new(sources),
            module,
            typed: original.source(Span::new(word.start, offset)),
            following: rest.lines().next().unwrap_or_default().trim_start(),
        }
    }

    /// Returns the items for a name, and whether typing more of it may bring others.
    fn items(&self, found: Occurrence) -> (Vec<Item>, bool) {
        let module = &self.module;
        let ast = self.module.ast();
        let parent = module.parent(found.node);
        let items = match (found.node, found.role, parent) {
            // A part of a type's dotted name.
            (Node::Type(id), Role::Part(at), _) => {
                let TypeKind::Declared { name, .. } = ast[id].kind else { return (Vec::new(), false) };
                return self.types(&ast[name][..at], self.instantiation(found.node).as_ref());
            }
            // The name of a property that is being set. A local property has a new name, so nothing is offered.
            (Node::Property(_), Role::Own, Some(holder))
                if !module.modifiers(found.node).contains(ModifierKind::Local) =>
            {
                let words = if holder == Node::Module { &IN_MODULE[..] } else { &IN_BODY[..1] };
                [self.unset_properties(holder), keywords(words)].concat()
            }
            // A name that an expression reads or calls.
            (Node::Expr(id), Role::Own, _) => match ast[id].kind {
                ExprKind::Member { receiver, .. } => {
                    self.members_of(&self.resolver.type_of(module, receiver))
                }
                ExprKind::SuperMember { .. } => self.members_of(&self.resolver.super_at(module, found.node)),
                _ => return self.at_bare_name(id, parent),
            },
            _ => Vec::new(),
        };
        (items, false)
    }

    /// Completes an unqualified name. In a body it may be a half-typed property, which parses as an element.
    fn at_bare_name(&self, id: ExprId, parent: Option<Node>) -> (Vec<Item>, bool) {
        let module = &self.module;
        let resolver = &self.resolver;
        let expected = resolver.expected(module, id);
        let values = || {
            let choices = choices(&expected).into_iter().map(|choice| Item::plain(choice, ItemKind::Choice));
            choices.chain(self.in_scope(Node::Expr(id))).chain(keywords(&IN_EXPRESSION)).collect::<Vec<_>>()
        };
        let (Some(Node::Member(body, _)), Some(ObjectMemberKind::Element(_))) =
            (parent, parent.and_then(|node| node.member(module.ast())))
        else {
            return (values(), false);
        };
        let amended = resolver.amended_by(module, module.object_body(body));
        let properties = self.unset_properties(Node::Body(body));
        // Only a `Listing` or a `Dynamic` has elements. In any other object the word must begin a member.
        if amended.is_known() && !resolver.is_built_in(module, &amended, &["Listing", "Dynamic"]) {
            return ([properties, keywords(&IN_BODY)].concat(), false);
        }
        let (objects, is_partial) =
            if expected.is_known() { self.new_objects(&expected) } else { (Vec::new(), false) };
        // Rank the items: properties, values, new objects, methods and keywords, and `default` last of all.
        let (hidden, properties): (Vec<_>, Vec<_>) =
            properties.into_iter().partition(|property| property.label == "default");
        let is_value =
            |item: &Item| matches!(item.kind, ItemKind::Choice | ItemKind::Property | ItemKind::Variable);
        let (values, others): (Vec<_>, Vec<_>) = values().into_iter().partition(is_value);
        (
            [properties, values, objects, others, keywords(&IN_BODY), hidden].into_iter().flatten().collect(),
            is_partial,
        )
    }

    /// If a type's node is the class in `new Class {}`, returns the type that the context expects of that object.
    fn instantiation(&self, node: Node) -> Option<Type> {
        let Node::Expr(id) = self.module.parent(node)? else { return None };
        matches!(self.module.ast()[id].kind, ExprKind::New { .. })
            .then(|| self.resolver.expected(&self.module, id))
    }
}
