//! Completes properties, members and the names in scope.

use super::{CompletionContext, Item, ItemKind, TAB_STOP};
use crate::Description;
use crate::resolve::{Declaration, DeclarationKind, Resolver, Type};
use crate::tree::Node;
use pkl_parser::ast::{ModifierKind, PropertyValue, TypeKind};
use std::collections::HashMap;

/// Groups the declarations of each name, keeping their order. Names that begin with `$` are internal by
/// convention, and are left out.
fn group_by_name(declarations: Vec<Declaration>) -> Vec<Vec<Declaration>> {
    let mut groups = Vec::<Vec<Declaration>>::new();
    let mut places = HashMap::new();
    for declaration in declarations.into_iter().filter(|declaration| !declaration.name().starts_with('$')) {
        let key = (declaration.name().to_owned(), declaration.is_method());
        let at = *places.entry(key).or_insert(groups.len());
        if at == groups.len() {
            groups.push(Vec::new());
        }
        groups[at].push(declaration);
    }
    groups
}

/// Cheaply rules out most optional properties, from syntax alone. A required property has no value, and either a
/// type that is not nullable or an annotation that mentions `required`.
fn may_be_required(property: &Declaration) -> bool {
    let Some(Node::Property(id)) = property.node() else { return false };
    let ast = property.module.ast();
    let is_nullable = ast[id].ty.is_none_or(|ty| matches!(ast[ty].kind, TypeKind::Nullable(_)));
    let has_required_annotation = || {
        ast[ast[id].annotations]
            .iter()
            .any(|annotation| property.module.source(annotation.span).contains("required"))
    };
    matches!(ast[id].value, PropertyValue::None) && (!is_nullable || has_required_annotation())
}

/// A property that a body may set.
pub(super) struct Settable {
    label: String,
    /// The start of its assignment, with a tab stop.
    pub(super) assignment: String,
    /// Its name, as it is written.
    written: String,
    pub(super) description: Description,
}

impl CompletionContext<'_> {
    /// The properties of a type that can be set, the required ones first.
    pub(super) fn settable(&self, of: &Type, only_required: bool) -> Vec<Settable> {
        let resolver = &self.resolver;
        // `None`: members of every name.
        let mut members = resolver.members(&self.module, of, None);
        members.retain(|member| matches!(member.node(), Some(Node::Property(_))));
        let is_read_only = |declaration: &Declaration| {
            [ModifierKind::Fixed, ModifierKind::Const, ModifierKind::External]
                .into_iter()
                .any(|kind| declaration.has(kind))
        };
        let settable = |chain: Vec<Declaration>| {
            let typed = chain.iter().find(|declaration| declaration.is_typed()).unwrap_or(&chain[0]);
            let written = typed.module.source(typed.span()).to_owned();
            let amended = resolver.value_of(typed).amended();
            // An object is amended with `name { }`. Any other value, and a union without a default, needs `name =`.
            let takes_body = !matches!(amended, Type::Union(..))
                && resolver.is_built_in(&self.module, &amended, &["Object"]);
            let assignment = if takes_body {
                format!("{written} {{ {TAB_STOP} }}")
            } else {
                format!("{written} = {TAB_STOP}")
            };
            let mut description = resolver.description(&chain);
            // An amended object may have given it a value.
            description.is_required &= chain[0].is_typed();
            Settable { label: typed.name().to_owned(), assignment, written, description }
        };
        let is_wanted = |chain: &Vec<Declaration>| {
            !chain.iter().any(is_read_only) && (!only_required || may_be_required(&chain[0]))
        };
        let mut found: Vec<_> = group_by_name(members).into_iter().filter(is_wanted).map(settable).collect();
        found.retain(|property| property.description.is_required || !only_required);
        found.sort_by_key(|property| !property.description.is_required);
        found
    }

    /// The inherited properties that a module, a class or a body does not set yet.
    pub(super) fn unset_properties(&self, holder: Node) -> Vec<Item> {
        let own = Resolver::public_declarations(&self.module, holder, None);
        // If the line already goes on with a value or a type, only the name is inserted.
        let has_value = self.following.starts_with(['=', '{', ':']);
        let item = |property: Settable| Item {
            text: if has_value { property.written } else { property.assignment },
            description: property.description,
            ..Item::plain(property.label, ItemKind::Property)
        };
        let inherited = self.settable(&self.resolver.superclass(&self.module, holder, &[]), false);
        inherited
            .into_iter()
            .filter(|property| own.iter().all(|set| set.name() != property.label))
            .map(item)
            .collect()
    }

    /// The members that may follow a dot. Inherited ones come last, even if they are overridden.
    pub(super) fn members_of(&self, of: &Type) -> Vec<Item> {
        let members = self.resolver.members(&self.module, of, None);
        // A name is ranked by its last declaration, which is the one in the most general class.
        let last: HashMap<_, _> =
            members.iter().enumerate().map(|(at, member)| (member.name().to_owned(), at)).collect();
        let mut chains = group_by_name(members);
        chains.sort_by_key(|chain| last.get(chain[0].name()).copied());
        chains.iter().map(|chain| self.reference(chain)).collect()
    }

    /// The names that can be read or called at a node.
    pub(super) fn in_scope(&self, node: Node) -> Vec<Item> {
        // A later declaration of a name is hidden by the first, not overridden.
        group_by_name(self.resolver.visible(&self.module, node))
            .iter()
            .map(|chain| self.reference(&chain[..1]))
            .collect()
    }

    /// Builds the item that reads or calls a chain's first declaration. A method gets parentheses unless they follow.
    pub(super) fn reference(&self, chain: &[Declaration]) -> Item {
        let first = &chain[0];
        let mut text = first.module.source(first.span()).to_owned();
        let kind = match first.kind {
            DeclarationKind::Import(_) => ItemKind::Module,
            DeclarationKind::Parameter(..) => ItemKind::Variable,
            DeclarationKind::Node(Node::Property(_)) => ItemKind::Property,
            DeclarationKind::Node(node @ Node::Method(_)) => {
                if !self.following.starts_with('(') {
                    text.push('(');
                    text.extend(node.parameters(first.module.ast()).first().map(|_| TAB_STOP));
                    text.push(')');
                }
                ItemKind::Method
            }
            DeclarationKind::Node(_) => ItemKind::Class,
        };
        let description = if kind == ItemKind::Module {
            // Its documentation would need the module to be read.
            Description { signature: self.resolver.signature(first), ..Description::default() }
        } else {
            Description { is_required: false, ..self.resolver.description(chain) }
        };
        Item { text, description, ..Item::plain(first.name(), kind) }
    }
}
