//! Completes types, with their imports and their required properties.
//!
//! A package may have thousands of modules. Those are offered by their file names, and read once few are left.

use super::cursor::{self, Cursor};
use super::{CompletionContext, Item, ItemKind, TAB_STOP};
use crate::resolve::{Declaration, DeclarationKind, Resolver, Type};
use crate::tree::Node;
use crate::{Description, Module, Sources};
use pkl_parser::ast::{ModifierKind, Name};
use pkl_parser::{TokenKind, import_name, tokenize};
use std::collections::HashMap;
use std::rc::Rc;

/// A package with at most this many modules is always read.
const SMALL_PACKAGE: usize = 12;
/// The modules of the other packages are read if at most this many match the word.
const FEW_MATCHES: usize = 6;
/// The most modules that are offered unread.
const MAX_UNREAD: usize = 150;

/// The addresses that the host has found for the word, each with its position among them.
type Positions<'a> = HashMap<&'a str, usize>;

/// The letters and digits of a name, in lower case.
fn normalised(name: &str) -> String {
    name.chars().filter(|letter| letter.is_alphanumeric()).flat_map(char::to_lowercase).collect()
}

/// Reads a module that was offered [unread](Item::unread) at an offset, and returns the item for its main class.
pub fn finish(sources: &dyn Sources, module: &Rc<Module>, offset: u32, address: &str) -> Option<Item> {
    let Cursor::Name { module: patched, found, word } = cursor::at(module, offset)? else { return None };
    let site = CompletionContext::new(sources, module, patched, word, offset);
    let expected = match found.node {
        Node::Expr(id) => Some(site.resolver.expected(&site.module, id)),
        node => site.instantiation(node),
    };
    let mut items = site.unimported(address, expected.as_ref());
    // The main class is the one named like the file, or else the first with annotations, or else the first.
    let is_named_alike =
        |item: &Item| item.label.rsplit('.').next().map(normalised) == Some(normalised(import_name(address)));
    let main = items.iter().position(is_named_alike);
    let main = main.or_else(|| items.iter().position(|item| !item.description.annotations.is_empty()));
    let item = (!items.is_empty()).then(|| items.swap_remove(main.unwrap_or(0)))?;
    // In an expression, the user has not typed `new` yet.
    Some(if matches!(found.node, Node::Expr(_)) { with_new(item) } else { item })
}

fn with_new(item: Item) -> Item {
    Item { text: format!("new {}", item.text), ..item }
}

impl CompletionContext<'_> {
    /// Lists the types that may follow the leading parts `before` of a dotted name, and returns whether typing more
    /// may bring others. `expected` is given after `new`, and restricts the list to classes that fit it.
    pub(super) fn types(&self, before: &[Name], expected: Option<&Type>) -> (Vec<Item>, bool) {
        let module = &self.module;
        let resolver = &self.resolver;
        // The order is: types of this module, classes of imports, the imports themselves, `pkl:base`, and
        // unimported types.
        let (imports, named): (Vec<_>, Vec<_>) = resolver
            .types_after(module, before, None)
            .into_iter()
            .partition(|declaration| declaration.node().is_none());
        let (built_in, named): (Vec<_>, Vec<_>) =
            named.into_iter().partition(|declaration| declaration.module.uri() == "pkl:base");
        let mut items: Vec<Item> =
            named.iter().filter_map(|declaration| self.class(declaration, "", expected)).collect();
        let built_in = built_in.iter().filter_map(|declaration| self.class(declaration, "", expected));
        // After `module.`, only the types of that module can follow.
        if !before.is_empty() {
            return (items.into_iter().chain(built_in).collect(), false);
        }
        let packages = resolver.sources.packages(module.uri());
        let addresses: Vec<&str> = packages.iter().flatten().map(String::as_str).collect();
        let found: Positions<'_> =
            resolver.sources.search(self.typed, &addresses).into_iter().zip(0..).collect();
        for import in &imports {
            let DeclarationKind::Import(at) = import.kind else { continue };
            let classes =
                resolver.imported(module, at).map_or_default(|imported| resolver.types_of(&imported, None));
            let qualifier = format!("{}.", module.source(import.span()));
            let address = module.ast().constant(module.ast()[module.root().imports][at].uri);
            let is_found = address.is_some_and(|address| found.contains_key(address));
            let classes = classes.iter().filter_map(|class| self.class(class, &qualifier, expected));
            items.extend(classes.map(|item| Item { is_found, ..item }));
        }
        items.extend(imports.into_iter().map(|import| self.reference(&[import])).chain(built_in));
        let is_partial = self.add_unimported(&packages, &found, expected, &mut items);
        (items, is_partial)
    }

    /// The objects that can be added to a listing.
    pub(super) fn new_objects(&self, expected: &Type) -> (Vec<Item>, bool) {
        if !self.resolver.is_built_in(&self.module, &expected.amended(), &["Object"]) {
            return (Vec::new(), false);
        }
        let (items, is_partial) = self.types(&[], Some(expected));
        let is_object = |item: &Item| item.kind == ItemKind::Class || item.unread.is_some();
        (items.into_iter().filter(is_object).map(with_new).collect(), is_partial)
    }

    /// Builds the item for a class or an alias, with `qualifier` (such as `sqs.`) before its name. If a type is
    /// `expected`, the item follows `new`: returns `None` unless the class can be instantiated and fits that type.
    fn class(&self, declaration: &Declaration, qualifier: &str, expected: Option<&Type>) -> Option<Item> {
        let mut text = format!("{qualifier}{}", declaration.module.source(declaration.span()));
        if let Some(expected) = expected {
            let instance = self.resolver.instance(declaration, Rc::default());
            let is_object = self.resolver.is_built_in(&self.module, &instance, &["Object"]);
            if declaration.has(ModifierKind::Abstract)
                || !is_object
                || matches!(instance, Type::Union(..))
                || !self.resolver.fits(&self.module, &instance, expected)
            {
                return None;
            }
            // Unless the user has already written on, insert a body with the required properties.
            if !self.following.starts_with(['{', '.', '<']) {
                let lines: Vec<String> =
                    self.settable(&instance, true).into_iter().map(|property| property.assignment).collect();
                let lines = if lines.is_empty() { TAB_STOP.to_string() } else { lines.join("\n  ") };
                text = format!("{text} {{\n  {lines}\n}}");
            }
        }
        let description = self.resolver.description(std::slice::from_ref(declaration));
        Some(Item {
            text,
            description,
            ..Item::plain(format!("{qualifier}{}", declaration.name()), ItemKind::Class)
        })
    }

    /// Adds the types of the modules that are not imported yet, and returns whether typing more may bring others.
    fn add_unimported(
        &self,
        packages: &[Vec<String>],
        found: &Positions<'_>,
        expected: Option<&Type>,
        items: &mut Vec<Item>,
    ) -> bool {
        let imported: Vec<&str> = self.module.addresses().map(|(address, _)| address).collect();
        let read = |address: &str| -> Vec<Item> {
            let is_found = found.contains_key(address);
            self.unimported(address, expected).into_iter().map(|item| Item { is_found, ..item }).collect()
        };
        let typed = normalised(self.typed);
        // Read small packages whole. Of the large ones, collect the modules that match the word.
        let mut matches = Vec::new();
        for package in packages {
            for address in package.iter().filter(|address| !imported.contains(&address.as_str())) {
                let position = found.get(address.as_str()).copied();
                if package.len() <= SMALL_PACKAGE {
                    items.extend(read(address));
                } else if position.is_some() || normalised(address.trim_end_matches(".pkl")).contains(&typed)
                {
                    let name = normalised(import_name(address));
                    // `false` sorts first: exact names, then prefixes, then small packages and short addresses.
                    let by_spelling =
                        (name != typed, !name.starts_with(&typed), package.len(), address.len());
                    matches.push((position.unwrap_or(usize::MAX), by_spelling, address));
                }
            }
        }
        matches.sort_unstable();
        let is_few = matches.len() <= FEW_MATCHES;
        // Read only the best matches. The others are offered by their file names.
        for (at, (position, (has_other_name, ..), address)) in
            matches.into_iter().take(MAX_UNREAD).enumerate()
        {
            let is_leading_exact_match = !has_other_name && at < FEW_MATCHES;
            if is_few || position == 0 || is_leading_exact_match {
                items.extend(read(address));
                continue;
            }
            let (name, import) = self.import(address);
            let signature = format!("import \"{address}\"");
            items.push(Item {
                text: format!("{name}."),
                description: Description { signature, ..Description::default() },
                import: Some(import),
                unread: Some(address.clone()),
                is_found: position != usize::MAX,
                ..Item::plain(address.trim_start_matches('@').trim_end_matches(".pkl"), ItemKind::Module)
            });
        }
        !found.is_empty() || packages.iter().any(|package| package.len() > SMALL_PACKAGE)
    }

    /// The types of a module, each with the clause that imports it.
    fn unimported(&self, address: &str, expected: Option<&Type>) -> Vec<Item> {
        let Some(module) = self.resolver.import(&self.module, address) else { return Vec::new() };
        let (name, import) = self.import(address);
        let item = |class: &Declaration| {
            let mut item = self.class(class, &format!("{name}."), expected)?;
            item.description.signature = format!("{} // {address}", item.description.signature);
            Some(Item { import: Some(import.clone()), ..item })
        };
        self.resolver.types_of(&module, None).iter().filter_map(item).collect()
    }

    /// Plans the import of a module. Returns an unused name for it, and the clause with the offset to insert it at.
    fn import(&self, address: &str) -> (String, (u32, String)) {
        let module = &self.module;
        let ast = self.module.ast();
        // The name must be a single identifier, so no keyword, that this module does not declare yet.
        let is_free = |name: &String| {
            let (tokens, _) = tokenize(name);
            tokens.first().is_some_and(|token| {
                token.kind == TokenKind::Identifier && token.span.len() as usize == name.len()
            }) && Resolver::declared_in(module, Node::Module, Some(name)).is_empty()
        };
        // Try ever longer endings of the path: `queue`, then `sqs_queue`, and so on.
        let path = address.trim_start_matches('@').trim_end_matches(".pkl");
        let starts = path.rmatch_indices('/').map(|(at, _)| at + 1).chain([0]);
        let plain = |text: &str| text.replace(|letter: char| !letter.is_alphanumeric(), "_");
        let name =
            starts.map(|at| plain(&path[at..])).find(is_free).unwrap_or_else(|| format!("_{}", plain(path)));
        let alias = if name == import_name(address) { String::new() } else { format!(" as {name}") };
        let clause = format!("import \"{address}\"{alias}");
        let imports = &ast[module.root().imports];
        // Packages come before the project's own files, and each group is sorted.
        let is_later = |other: &str| {
            !other.starts_with('@') && !other.contains(':') || other.starts_with('@') && other > address
        };
        let earlier =
            imports.iter().take_while(|import| !ast.constant(import.uri).is_some_and(is_later)).last();
        let line_end = |offset: u32| {
            let text = module.text();
            text.offset(crate::Position { column: u32::MAX, ..text.position(offset) })
        };
        // Insert after the preceding import, or else before the first, or else after the header, or else at the top.
        let insertion = match (earlier, imports.first(), module.root().decl) {
            (Some(earlier), ..) => (line_end(earlier.span.end), format!("\n{clause}")),
            (None, Some(first), _) => (first.span.start, format!("{clause}\n")),
            (None, None, Some(header)) => (line_end(header.span.end), format!("\n\n{clause}")),
            (None, None, None) => (module.text().offset_of_place(1, 1), format!("{clause}\n\n")),
        };
        (name, insertion)
    }
}
