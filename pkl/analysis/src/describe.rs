//! Describes the name under the cursor, and finds its declaration: an editor's "hover" and "go to definition".

use crate::module::{Occurrence, Role};
use crate::resolve::{Declaration, DeclarationKind, Resolver, Type};
use crate::tree::Node;
use crate::{Module, Sources};
use pkl_parser::Span;
use pkl_parser::ast::{ModifierKind, PropertyValue, TypeId, TypeKind};
use std::rc::Rc;

/// The most characters of a default value that are shown.
const MAX_DEFAULT: usize = 200;
/// The most alternatives or arguments of an inferred type that are shown. Nested aliases multiply them.
const MAX_LISTED: usize = 12;

/// The facts about a declaration that an editor shows on hover and beside a completion.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Description {
    /// Its name and type, as Pkl.
    pub signature: String,
    /// Its doc comment.
    pub documentation: Option<String>,
    /// The source of a property's default value.
    pub default: Option<String>,
    /// Whether it is a property that must be set.
    pub is_required: bool,
    /// Its annotations, and those of the declarations that it overrides.
    pub annotations: Vec<Annotation>,
}

/// An annotation as it is written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Annotation {
    /// The name of its class, without the module.
    pub name: String,
    /// Its properties, each with the source of its value.
    pub properties: Vec<(String, String)>,
}

impl Annotation {
    /// The source of a property's value.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.properties.iter().find(|(own, _)| own == name).map(|(_, value)| value.as_str())
    }
}

/// The place of a declaration.
pub struct Definition {
    /// Its module.
    pub module: Rc<Module>,
    /// Its name; empty for a module without one.
    pub span: Span,
}

/// Describes the name or the address at an offset, and returns its place too.
pub fn describe(sources: &dyn Sources, module: &Rc<Module>, offset: u32) -> Option<(Span, Description)> {
    let resolver = Resolver::new(sources);
    let (span, declaration) = declaration_at(&resolver, module, offset)?;
    let mut chain = resolver.overridden(&declaration);
    chain.insert(0, declaration);
    Some((span, resolver.description(&chain)))
}

/// Finds the declaration of the name or the import address at an offset. For a property that is being set, this is the
/// inherited declaration that gives its type.
pub fn definition(sources: &dyn Sources, module: &Rc<Module>, offset: u32) -> Option<Definition> {
    let resolver = Resolver::new(sources);
    let (span, mut declaration) = declaration_at(&resolver, module, offset)?;
    // The cursor is on the declaration itself, so go to the one that it overrides, if there is one.
    if Rc::ptr_eq(&declaration.module, module) && declaration.span() == span {
        let mut overridden = resolver.overridden(&declaration);
        if !overridden.is_empty() {
            declaration =
                overridden.swap_remove(overridden.iter().position(Declaration::is_typed).unwrap_or(0));
        }
    }
    Some(Definition { span: declaration.span(), module: declaration.module })
}

/// Resolves the name or the import address at an offset. Returns its span, and the declaration that it refers to.
fn declaration_at(resolver: &Resolver<'_>, module: &Rc<Module>, offset: u32) -> Option<(Span, Declaration)> {
    let ast = module.ast();
    // Addresses and the aliases of imports are not nodes of the tree, so `name_at` does not find them.
    if let Some((address, span)) = module.addresses().find(|(_, span)| span.contains(offset)) {
        return Some((span, Declaration::from_node(&resolver.import(module, address)?, Node::Module)));
    }
    let mut aliases = ast[module.root().imports]
        .iter()
        .enumerate()
        .filter_map(|(at, import)| Some((at, import.alias?.span)));
    if let Some((at, span)) = aliases.find(|(_, span)| span.start <= offset && offset <= span.end) {
        return Some((span, Declaration::new(module, DeclarationKind::Import(at))));
    }
    let Occurrence { node, span, role } = module.name_at(offset)?;
    let declaration = match (node, role) {
        (_, Role::Parameter(at)) => Declaration::new(module, DeclarationKind::Parameter(node, at)),
        (Node::Type(id), Role::Part(at)) => {
            let TypeKind::Declared { name, .. } = ast[id].kind else { return None };
            resolver.type_named(module, &ast[name][..=at])?
        }
        (Node::Expr(id), _) => resolver.referent(module, id)?,
        _ => Declaration::from_node(module, node),
    };
    Some((span, declaration))
}

/// Joins source text into one line.
fn on_one_line(source: &str) -> String {
    source.split_whitespace().collect::<Vec<_>>().join(" ")
}

impl Resolver<'_> {
    /// Describes a declaration, given with those that it overrides.
    pub(crate) fn description(&self, chain: &[Declaration]) -> Description {
        let Some(first) = chain.first() else { return Description::default() };
        // Bodies and amending modules only set a property. Its type is declared further up the chain.
        let declared = &chain[..=chain.iter().rposition(Declaration::is_typed).unwrap_or(chain.len() - 1)];
        let is_in_class = |declaration: &&Declaration| {
            let holder = || declaration.node().and_then(|node| declaration.module.parent(node));
            declaration.is_typed() || matches!(holder(), Some(Node::Class(_)))
        };
        let typed = chain.iter().find(|declaration| declaration.is_typed());
        // A default comes from a class or a typed declaration, never from a body that sets the property.
        let default = typed.and_then(|_| declared.iter().filter(is_in_class).find_map(default_of));
        let annotations: Vec<Annotation> = declared.iter().flat_map(annotations_of).collect();
        // A schema's annotation may require a property even though its type allows null.
        let is_marked_required =
            annotations.iter().any(|annotation| annotation.get("required") == Some("true"));
        let is_required = default.is_none()
            && typed.is_some_and(|property| {
                is_marked_required
                    || !property.has(ModifierKind::External)
                        && !self.has_default(&property.module, &self.value_of(property))
            });
        // A property of a view (see `owner_of_view`) falls back on the documentation of the property that it mirrors.
        let owner =
            default.as_ref().filter(|source| source.contains("this")).and_then(|_| owner_of_view(first));
        let mirrored = owner.map(|class| Self::public_declarations(&first.module, class, Some(first.name())));
        let documentation = chain
            .iter()
            .chain(mirrored.iter().flatten())
            .find_map(|declaration| self.documentation(declaration));
        // How a view derives its properties is of no use to its reader.
        let default = if owner.is_none() { default } else { None };
        Description {
            signature: self.signature(typed.unwrap_or(first)),
            documentation,
            default,
            is_required,
            annotations,
        }
    }

    /// Whether a property of a type has a value without being given one. An unknown type is taken to have one.
    fn has_default(&self, from: &Module, of: &Type) -> bool {
        match of {
            Type::Union(members, default) => {
                default.and_then(|at| members.get(at)).is_some_and(|member| self.has_default(from, member))
            }
            Type::Function(..) => false,
            // Abstract and external classes cannot be instantiated, but collections, maps and `Null` have defaults.
            Type::Class(module, Some(id), _) => {
                let modifiers = module.modifiers(Node::Class(*id));
                !modifiers.contains(ModifierKind::Abstract) && !modifiers.contains(ModifierKind::External)
                    || self.is_built_in(from, of, &["Collection", "Map", "Null"])
            }
            _ => true,
        }
    }

    /// The text of a declaration's doc comment. For an import, that of the imported module.
    fn documentation(&self, declaration: &Declaration) -> Option<String> {
        let module = &declaration.module;
        let ast = declaration.module.ast();
        let comment = match declaration.kind {
            DeclarationKind::Import(at) => {
                return self
                    .documentation(&Declaration::from_node(&self.imported(module, at)?, Node::Module));
            }
            DeclarationKind::Node(Node::Module) => module.root().decl?.doc,
            DeclarationKind::Node(Node::Class(id)) => ast[id].doc,
            DeclarationKind::Node(Node::Alias(id)) => ast[id].doc,
            DeclarationKind::Node(Node::Property(id)) => ast[id].doc,
            DeclarationKind::Node(Node::Method(id)) => ast[id].doc,
            _ => None,
        };
        Some(comment?.text(module.text().as_str()).into_owned())
    }

    /// Formats the head of a declaration as one line of Pkl. A type that is not written is inferred.
    pub(crate) fn signature(&self, declaration: &Declaration) -> String {
        let module = &declaration.module;
        let ast = declaration.module.ast();
        let name = module.source(declaration.span());
        let source = |span: Span| on_one_line(module.source(span));
        let with_type = |written: Option<TypeId>| match written {
            Some(id) => format!("{name}: {}", source(ast[id].span)),
            None => format!("{name}: {}", format_type(&self.value_of(declaration), 3)),
        };
        match declaration.kind {
            DeclarationKind::Import(at) => source(ast[module.root().imports][at].span),
            DeclarationKind::Parameter(node, at) => with_type(node.parameters(ast)[at].ty),
            DeclarationKind::Node(Node::Property(id)) => with_type(ast[id].ty),
            DeclarationKind::Node(Node::Alias(id)) => {
                format!("typealias {name} = {}", source(ast[ast[id].ty].span))
            }
            DeclarationKind::Node(Node::Class(id)) => {
                let parent = ast[id].superclass.map(|ty| format!(" extends {}", source(ast[ty].span)));
                format!("class {name}{}", parent.unwrap_or_default())
            }
            DeclarationKind::Node(Node::Method(id)) => {
                let parameters: Vec<String> =
                    ast[ast[id].params].iter().map(|parameter| source(parameter.span)).collect();
                let result = ast[id].return_type.map(|ty| format!(": {}", source(ast[ty].span)));
                format!("function {name}({}){}", parameters.join(", "), result.unwrap_or_default())
            }
            DeclarationKind::Node(_) => format!("module {}", module_name(module)),
        }
    }
}

/// For `name` in `object.view.name`, returns the class of `object`.
///
/// A view is a hidden property whose class mirrors its owner's properties as hidden ones, as `res` does in
/// `bucket.res.arn`. Both classes must be in one module.
fn owner_of_view(property: &Declaration) -> Option<Node> {
    let module = &property.module;
    let ast = property.module.ast();
    if !property.has(ModifierKind::Hidden) {
        return None;
    }
    let view = module.parent(property.node()?)?;
    let Node::Class(id) = view else { return None };
    let name = module.source(ast[id].name.span);
    let is_view = |member: Node| {
        matches!(member, Node::Property(id) if ast[id].ty.is_some_and(|ty| module.source(ast[ty].span) == name))
            && module.modifiers(member).contains(ModifierKind::Hidden)
    };
    let mut classes = module.members(Node::Module).into_iter().filter(|node| matches!(node, Node::Class(_)));
    classes.find(|class| *class != view && module.members(*class).into_iter().any(is_view))
}

/// The name in a module's header, or else the name that an import would give it.
fn module_name(module: &Module) -> String {
    let parts = module.root().decl.map_or(&[][..], |header| &module.ast()[header.name]);
    match (parts.first(), parts.last()) {
        (Some(first), Some(last)) => module.source(first.span.to(last.span)).to_owned(),
        _ => pkl_parser::import_name(module.uri()).to_owned(),
    }
}

/// Formats a type as Pkl, with `…` for everything below a depth.
fn format_type(of: &Type, depth: u8) -> String {
    // Arms that pass on `depth + 1` undo this step: objects and `?` do not count as a level.
    let Some(depth) = depth.checked_sub(1) else { return "…".to_owned() };
    let all = |types: &[Type], separator| {
        let rest = (types.len() > MAX_LISTED).then(|| "…".to_owned());
        let listed = types.iter().take(MAX_LISTED).map(|element| format_type(element, depth));
        listed.chain(rest).collect::<Vec<_>>().join(separator)
    };
    match of {
        Type::Unknown => "unknown".to_owned(),
        Type::Class(module, None, _) => module_name(module),
        Type::Class(module, Some(id), arguments) => {
            let name = module.source(module.ast()[*id].name.span);
            if arguments.iter().any(Type::is_known) {
                format!("{name}<{}>", all(arguments, ", "))
            } else {
                name.to_owned()
            }
        }
        Type::Object(_, _, amended) if amended.is_known() => format_type(amended, depth + 1),
        Type::Object(..) => "Object".to_owned(),
        Type::Literal(text) => text.to_string(),
        Type::Nullable(inner) if matches!(**inner, Type::Union(..)) => {
            format!("({})?", format_type(inner, depth + 1))
        }
        Type::Nullable(inner) => format!("{}?", format_type(inner, depth + 1)),
        Type::Union(members, _) => all(members, " | "),
        Type::Function(parameters, result) => {
            format!("({}) -> {}", all(parameters, ", "), format_type(result, depth))
        }
    }
}

/// The source of a property's value, on one line and cut off after [`MAX_DEFAULT`] characters.
fn default_of(declaration: &Declaration) -> Option<String> {
    let Some(Node::Property(id)) = declaration.node() else { return None };
    let ast = declaration.module.ast();
    let span = match ast[id].value {
        PropertyValue::None => return None,
        PropertyValue::Expr(value) => ast[value].span,
        PropertyValue::Bodies(bodies) => ast[*ast[bodies].first()?].span,
    };
    let source = on_one_line(declaration.module.source(span));
    Some(match source.char_indices().nth(MAX_DEFAULT) {
        Some((end, _)) => format!("{}…", &source[..end]),
        None => source,
    })
}

/// A declaration's own annotations, each with the source text of its properties.
fn annotations_of(declaration: &Declaration) -> Vec<Annotation> {
    let module = &declaration.module;
    let ast = declaration.module.ast();
    let property = |node: Node| {
        let value = default_of(&Declaration::from_node(module, node))?;
        Some((module.word(module.name(node)?.span).to_owned(), value))
    };
    let annotation = |annotation: &pkl_parser::ast::Annotation| {
        let class = module.source(ast[annotation.ty].span).rsplit('.').next().unwrap_or_default();
        let members = annotation.body.map_or_default(|body| module.members(Node::Body(body)));
        Annotation { name: class.to_owned(), properties: members.into_iter().filter_map(property).collect() }
    };
    let Some(node) = declaration.node() else { return Vec::new() };
    node.annotations(ast, module.root()).iter().map(annotation).collect()
}
