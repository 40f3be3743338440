//! Finds the declarations that a name can mean at a place in a module, by Pkl's rules of scope.

use pkl_parser::ast::{
    self, Ast, Body, Class, ClassMember, ExprKind, Import, ModifierKind, ModuleMember, Name, ObjectMember,
    ObjectMemberKind, Parameter, Property,
};
use pkl_parser::{Interner, Parsed, Span, import_name, parse_module};
use std::cmp::Reverse;
use std::sync::Arc;

/// A parsed module.
pub(super) struct Module {
    pub(super) text: Arc<str>,
    pub(super) ast: Ast,
    root: ast::Module,
}

/// A declaration of a name, as seen from one place.
#[derive(Clone, Copy)]
pub(super) struct Binding {
    /// The whole declaration.
    pub(super) span: Span,
    /// The offset of its name.
    pub(super) at: u32,
    pub(super) kind: Kind,
}

impl Binding {
    /// A declaration that is located at its start.
    fn new(span: Span, kind: Kind) -> Self {
        Self { span, at: span.start, kind }
    }
}

/// The kinds of declarations.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Import,
    Variable(Variable),
    Property { holder: Holder, reach: Reach },
}

/// The kinds of variables.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Variable {
    Loop,
    Let,
    MethodParameter,
    FunctionParameter,
}

/// The construct that declares a property.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Holder {
    Module,
    Class,
    Body,
    /// The body in `(parent) { … }`.
    Amendment,
}

/// How a place can read a property when a nearer declaration hides its name.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Reach {
    /// As `module.name`.
    Module,
    /// As `outer.name`.
    Outer,
    /// Only through a `local` that is declared beside it.
    Alias,
    /// Not at all: it is `local`.
    Local,
    /// Not even by another name: a class reads only the `const` properties of its module.
    NotConst,
}

/// The names that one construct declares.
enum Scope<'m> {
    Object(Vec<&'m Property>, Holder),
    Variables(&'m [Parameter], Variable),
}

impl Module {
    pub(super) fn parse(text: Arc<str>) -> Self {
        let Parsed { ast, root, .. } = parse_module(&text, &Interner::new());
        Self { text, ast, root }
    }

    /// The text of a name, without backticks.
    pub(super) fn name(&self, name: Name) -> &str {
        name.span.text(&self.text).trim_matches('`')
    }

    /// The properties of the module itself.
    pub(super) fn top_level(&self) -> impl Iterator<Item = &Property> {
        self.ast[self.root.members].iter().filter_map(|member| match member {
            ModuleMember::Property(id) => Some(&self.ast[*id]),
            _ => None,
        })
    }

    /// The properties that a class declares.
    pub(super) fn properties_of(&self, class: &Class) -> impl Iterator<Item = &Property> {
        let members = class.body.into_iter().flat_map(|body| &self.ast[body.members]);
        members.filter_map(|member| match member {
            ClassMember::Property(id) => Some(&self.ast[*id]),
            ClassMember::Method(_) => None,
        })
    }

    /// The names of the modules that it imports.
    pub(super) fn imports(&self) -> impl Iterator<Item = &str> {
        self.ast[self.root.imports].iter().filter_map(|import| self.name_of_import(import))
    }

    fn name_of_import(&self, import: &Import) -> Option<&str> {
        import.alias.map(|alias| self.name(alias)).or_else(|| self.ast.constant(import.uri).map(import_name))
    }

    /// The properties whose code contains an offset, the innermost first.
    pub(super) fn properties_around(&self, at: u32) -> Vec<&Property> {
        let mut around: Vec<&Property> =
            self.ast.properties().iter().filter(|property| property.span.contains(at)).collect();
        around.sort_by_key(|property| property.span.len());
        around
    }

    /// The offset of a line and a column, both counted from 1.
    pub(super) fn offset(&self, line: u32, column: u32) -> u32 {
        let before = self.text.split_inclusive('\n').take((line as usize).saturating_sub(1));
        let start: usize = before.map(str::len).sum();
        let letters = self.text[start..].chars().take((column as usize).saturating_sub(1));
        u32::try_from(start + letters.map(char::len_utf8).sum::<usize>()).unwrap_or(u32::MAX)
    }

    /// The line of an offset, counted from 1.
    pub(super) fn line(&self, offset: u32) -> usize {
        Span::new(0, offset).text(&self.text).matches('\n').count() + 1
    }

    /// The names that are read without a receiver within a span.
    pub(super) fn names_in(&self, span: Span) -> impl Iterator<Item = Name> {
        self.ast.exprs().iter().filter_map(move |expr| match expr.kind {
            ExprKind::Name(name) if span.contains(name.span.start) => Some(name),
            _ => None,
        })
    }

    /// The declarations of a name that are in scope at an offset. The first is the one that the name means there.
    pub(super) fn bindings(&self, name: &str, at: u32) -> Vec<Binding> {
        let mut found = Vec::new();
        // The number of enclosing objects that have been passed, going outwards.
        let mut level = 0;
        let mut is_in_function = false;
        let mut is_in_class = false;
        for scope in self.scopes(at) {
            match scope {
                Scope::Variables(variables, kind) => {
                    // In these, `outer` is the innermost object itself.
                    is_in_function |=
                        level == 0 && matches!(kind, Variable::Let | Variable::FunctionParameter);
                    let named = variables
                        .iter()
                        .filter_map(|parameter| parameter.name)
                        .find(|variable| self.name(*variable) == name);
                    found.extend(named.map(|variable| Binding::new(variable.span, Kind::Variable(kind))));
                }
                Scope::Object(properties, holder) => {
                    for property in properties.into_iter().filter(|property| self.name(property.name) == name)
                    {
                        let modifiers = self.ast.modifier_set(property.modifiers);
                        let reach = match holder {
                            _ if is_in_class && !modifiers.contains(ModifierKind::Const) => Reach::NotConst,
                            _ if modifiers.contains(ModifierKind::Local) => Reach::Local,
                            Holder::Module => Reach::Module,
                            _ if level == 1 && !is_in_function => Reach::Outer,
                            _ => Reach::Alias,
                        };
                        let kind = Kind::Property { holder, reach };
                        found.push(Binding { span: property.span, at: property.name.span.start, kind });
                    }
                    level += 1;
                    is_in_class |= holder == Holder::Class;
                }
            }
        }
        let import =
            self.ast[self.root.imports].iter().find(|import| self.name_of_import(import) == Some(name));
        found.extend(import.map(|import| Binding::new(import.span, Kind::Import)));
        found
    }

    /// The scopes around an offset, the innermost first.
    fn scopes(&self, at: u32) -> Vec<Scope<'_>> {
        let ast = &self.ast;
        let mut scopes = self.body_scopes(at);
        for expr in ast.exprs().iter().filter(|expr| expr.span.contains(at)) {
            let (variables, body, kind) = match expr.kind {
                ExprKind::Let { variable, body, .. } => (variable, body, Variable::Let),
                ExprKind::Function { params, body } => (params, body, Variable::FunctionParameter),
                _ => continue,
            };
            scopes.push((ast[body].span, Scope::Variables(&ast[variables], kind)));
        }
        for method in ast.methods().iter().filter(|method| method.span.contains(at)) {
            scopes.push((method.span, Scope::Variables(&ast[method.params], Variable::MethodParameter)));
        }
        for class in ast.classes() {
            let Some(body) = class.body.filter(|body| body.span.contains(at)) else { continue };
            scopes.push((body.span, Scope::Object(self.properties_of(class).collect(), Holder::Class)));
        }
        scopes.retain(|(span, _)| span.contains(at));
        scopes.sort_by_key(|(span, _)| (span.start, Reverse(span.end)));
        let module = Scope::Object(self.top_level().collect(), Holder::Module);
        scopes.into_iter().rev().map(|(_, scope)| scope).chain([module]).collect()
    }

    /// The scopes that object bodies and their loops open around an offset.
    fn body_scopes(&self, at: u32) -> Vec<(Span, Scope<'_>)> {
        let ast = &self.ast;
        let mut bodies: Vec<&Body> = ast.bodies().iter().filter(|body| body.span.contains(at)).collect();
        bodies.sort_by_key(|body| body.span.start);
        let mut scopes = Vec::new();
        let mut objects = Vec::new();
        // The body of a `for` or `when` adds to the object around it.
        let mut is_generator = false;
        for body in bodies {
            if !std::mem::take(&mut is_generator) {
                scopes.push((body.span, Scope::Variables(&ast[body.params], Variable::MethodParameter)));
                objects.push(body);
            }
            let Some(member) = ast[body.members].iter().find(|member| member.span.contains(at)) else {
                continue;
            };
            let header = match member.kind {
                ObjectMemberKind::For { variables, iterable, body } => {
                    scopes.push((ast[body].span, Scope::Variables(&ast[variables], Variable::Loop)));
                    is_generator = ast[body].span.contains(at);
                    iterable
                }
                ObjectMemberKind::When { condition, .. } => {
                    is_generator = !ast[condition].span.contains(at);
                    condition
                }
                ObjectMemberKind::Entry { key: header, .. }
                | ObjectMemberKind::Predicate { condition: header, .. }
                | ObjectMemberKind::Spread { value: header, .. } => header,
                _ => continue,
            };
            // Keys, conditions and iterated values do not see the properties of their own object.
            if ast[header].span.contains(at) {
                objects.pop();
            }
        }
        for body in objects {
            let before = Span::new(0, body.span.start).text(&self.text).trim_end();
            let holder = if before.ends_with(')') { Holder::Amendment } else { Holder::Body };
            let mut properties = Vec::new();
            self.collect_properties(&ast[body.members], &mut properties);
            scopes.push((body.span, Scope::Object(properties, holder)));
        }
        scopes
    }

    /// Adds the properties among a body's members to `found`, including those in the branches of `when`.
    fn collect_properties<'m>(&'m self, members: &[ObjectMember], found: &mut Vec<&'m Property>) {
        for member in members {
            match member.kind {
                ObjectMemberKind::Property(id) => found.push(&self.ast[id]),
                ObjectMemberKind::When { then, otherwise, .. } => {
                    for branch in std::iter::once(then).chain(otherwise) {
                        self.collect_properties(&self.ast[self.ast[branch].members], found);
                    }
                }
                _ => {}
            }
        }
    }
}

/// The names of the properties that a module sets inside a `when`.
pub(crate) fn conditional_names(text: &Arc<str>) -> Vec<String> {
    let module = Module::parse(Arc::clone(text));
    let mut properties = Vec::new();
    let members = module.ast.bodies().iter().flat_map(|body| &module.ast[body.members]);
    for member in members.filter(|member| matches!(member.kind, ObjectMemberKind::When { .. })) {
        module.collect_properties(std::slice::from_ref(member), &mut properties);
    }
    properties.iter().map(|property| module.name(property.name).to_owned()).collect()
}
