//! Static checks of a parsed module that need no imports: misplaced modifiers, missing values, duplicate definitions.
//!
//! The evaluator runs them before it evaluates a module; the formatter does not. They iterate over the tree's flat
//! vectors of nodes, and so don't recurse.

mod modifiers;
mod scope;
mod words;

use modifiers::DeclarationKind;
pub use scope::import_name;

use crate::ast::{
    Ast, Body, BodyId, ClassMember, ExprId, ExprKind, List, MethodId, Module, ModuleBaseKind, ModuleMember,
    Name, ObjectMember, ObjectMemberKind, PropertyId, PropertyValue, TypeId, TypeKind, TypeParameter,
};
use crate::{Diagnostic, DiagnosticCode, Interner, Parsed, Span};

/// Whether a module belongs to the standard library, which may use more of the language.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Origin {
    /// A module of the standard library, which may have external members and type parameters.
    StandardLibrary,
    /// Any other module.
    User,
}

/// Finds the errors of a module that the grammar accepts, in the order in which the language reports them: those of
/// classes, type aliases, properties and methods, and in each class those of properties before those of methods.
/// Returns none for a module with syntax errors, since they would only repeat those.
pub fn check_module(
    source: &str,
    parsed: &Parsed<Module>,
    interner: &Interner,
    origin: Origin,
) -> Vec<Diagnostic> {
    if !parsed.diagnostics.is_empty() {
        return Vec::new();
    }
    let mut checker = Checker::new(source, &parsed.ast, interner, origin);
    checker.check_module(&parsed.root);
    checker.check_bodies();
    checker.check_expressions();
    if origin == Origin::User {
        checker.check_words(&parsed.root);
    }
    let mut diagnostics = checker.diagnostics;
    diagnostics.sort_by_cached_key(|diagnostic| order_in_module(&parsed.ast, &parsed.root, diagnostic.span));
    diagnostics
}

/// The errors of a single expression that the grammar lets pass, in source order. None after syntax errors.
pub fn check_expression(source: &str, parsed: &Parsed<ExprId>, interner: &Interner) -> Vec<Diagnostic> {
    if !parsed.diagnostics.is_empty() {
        return Vec::new();
    }
    let mut checker = Checker::new(source, &parsed.ast, interner, Origin::User);
    checker.check_bodies();
    checker.check_expressions();
    checker.finish()
}

/// The sort key of an error: the kind of module member that contains it (0 for the header), the start of its class,
/// whether it is in a method of that class, and its own start.
fn order_in_module(ast: &Ast, module: &Module, place: Span) -> (u8, u32, bool, u32) {
    let span = |member: &ModuleMember| match *member {
        ModuleMember::Class(class) => ast[class].span,
        ModuleMember::TypeAlias(alias) => ast[alias].span,
        ModuleMember::Property(property) => ast[property].span,
        ModuleMember::Method(method) => ast[method].span,
    };
    let plain = |rank: u8| (rank, 0, false, place.start);
    match last_before(&ast[module.members], place, span) {
        None => plain(0),
        Some(ModuleMember::Class(class)) => {
            let members = ast[*class].body.map_or(List::EMPTY, |body| body.members);
            let span = |member: &ClassMember| match *member {
                ClassMember::Property(property) => ast[property].span,
                ClassMember::Method(method) => ast[method].span,
            };
            let in_method = matches!(last_before(&ast[members], place, span), Some(ClassMember::Method(_)));
            (1, ast[*class].span.start, in_method, place.start)
        }
        Some(ModuleMember::TypeAlias(_)) => plain(2),
        Some(ModuleMember::Property(_)) => plain(3),
        Some(ModuleMember::Method(_)) => plain(4),
    }
}

/// The last member that begins at or before a place; members are in source order.
fn last_before<Member>(members: &[Member], place: Span, span: impl Fn(&Member) -> Span) -> Option<&Member> {
    members[..members.partition_point(|member| span(member).start <= place.start)].last()
}

/// Collects the errors of one syntax tree.
struct Checker<'a> {
    source: &'a str,
    ast: &'a Ast,
    interner: &'a Interner,
    origin: Origin,
    diagnostics: Vec<Diagnostic>,
}

impl<'a> Checker<'a> {
    fn new(source: &'a str, ast: &'a Ast, interner: &'a Interner, origin: Origin) -> Self {
        Self { source, ast, interner, origin, diagnostics: Vec::new() }
    }

    /// Returns the errors in source order.
    fn finish(mut self) -> Vec<Diagnostic> {
        self.diagnostics.sort_by_key(|diagnostic| diagnostic.span.start);
        self.diagnostics
    }

    fn report(&mut self, code: DiagnosticCode, span: Span, text: &str) {
        self.diagnostics.push(Diagnostic::new(code, span, text));
    }

    /// Checks the module's header and declarations. Object bodies and expressions are checked in passes of their own.
    fn check_module(&mut self, module: &Module) {
        if let Some(decl) = module.decl {
            let amends = decl.base.is_some_and(|base| base.kind == ModuleBaseKind::Amends);
            self.check_modifiers(
                decl.modifiers,
                if amends { DeclarationKind::AmendingModule } else { DeclarationKind::Module },
            );
        }
        self.check_module_names(module);
        for member in &self.ast[module.members] {
            match *member {
                ModuleMember::Property(property) => self.check_property(property),
                ModuleMember::Method(method) => self.check_method(method),
                ModuleMember::Class(class) => self.check_class(class),
                ModuleMember::TypeAlias(alias) => {
                    let alias = self.ast[alias];
                    self.check_modifiers(alias.modifiers, DeclarationKind::TypeAlias);
                    self.check_type_parameter_names(alias.type_params);
                }
            }
        }
    }

    /// Checks a class's modifiers, type parameters, superclass and members.
    fn check_class(&mut self, class: crate::ast::ClassId) {
        let class = self.ast[class];
        self.check_modifiers(class.modifiers, DeclarationKind::Class);
        self.reject_type_parameters(class.type_params);
        self.check_type_parameter_names(class.type_params);
        if let Some(superclass) = class.superclass {
            self.check_superclass(superclass);
        }
        let members = class.body.map_or(List::EMPTY, |body| body.members);
        self.check_class_names(members);
        for member in &self.ast[members] {
            match *member {
                ClassMember::Property(property) => self.check_property(property),
                ClassMember::Method(method) => self.check_method(method),
            }
        }
    }

    /// Reports a supertype that is neither a class's name nor `module`, such as a union.
    fn check_superclass(&mut self, mut ty: TypeId) {
        while let TypeKind::Parenthesized(inner) = self.ast[ty].kind {
            ty = inner;
        }
        let ty = self.ast[ty];
        if !matches!(ty.kind, TypeKind::Declared { .. } | TypeKind::Module | TypeKind::Error) {
            let text = format!("`{}` is not a valid supertype.", ty.span.text(self.source));
            self.report(DiagnosticCode::InvalidSupertype, ty.span, &text);
        }
    }

    /// Checks a property of a module or class: its modifiers, and that they agree with having or lacking a value.
    fn check_property(&mut self, property: PropertyId) {
        let property = self.ast[property];
        let set = self.check_modifiers(property.modifiers, DeclarationKind::Property);
        match property.value {
            PropertyValue::Expr(_) if set.is_abstract() => self.report_abstract_with_body(property.name.span),
            PropertyValue::None if set.is_local() && property.ty.is_some() => {
                self.report(DiagnosticCode::MissingValue, property.name.span, "Missing property value.");
            }
            _ => {}
        }
    }

    /// Checks a method of a module or class: its modifiers, its type parameters, and that it has a body if
    /// it needs one.
    fn check_method(&mut self, method: MethodId) {
        let method = self.ast[method];
        let set = self.check_modifiers(method.modifiers, DeclarationKind::Method);
        self.check_type_parameter_names(method.type_params);
        if self.reject_type_parameters(method.type_params) {
            return;
        }
        if method.body.is_some() {
            if set.is_abstract() {
                self.report_abstract_with_body(method.name.span);
            }
        } else if !set.is_abstract() && !set.is_external() {
            let text = format!("Method `{}` is missing a body.", self.interner.text(method.name.symbol));
            self.report(DiagnosticCode::MissingValue, method.name.span, &text);
        }
    }

    fn report_abstract_with_body(&mut self, span: Span) {
        self.report(DiagnosticCode::NotAllowedHere, span, "Abstract members cannot have a body.");
    }

    /// Reports type parameters outside the standard library, and returns whether it did.
    fn reject_type_parameters(&mut self, params: List<TypeParameter>) -> bool {
        if self.origin != Origin::User {
            return false;
        }
        let Some(first) = self.ast[params].first() else {
            return false;
        };
        let text = "Only standard library members can have type parameters.";
        self.report(DiagnosticCode::NotAllowedHere, first.span, text);
        true
    }

    /// Checks every object body of the tree, and its members.
    fn check_bodies(&mut self) {
        let ast = self.ast;
        let generated = scope::generated_bodies(ast);
        for (index, body) in ast.bodies().iter().enumerate() {
            // The members of a `for` or `when` body may never be created, so duplicates in it are left to
            // the evaluator.
            if !generated.contains(&index) {
                self.check_separators(body);
                self.check_object_names(body);
            }
            for member in &ast[body.members] {
                self.check_object_member(member);
            }
        }
    }

    /// Reports each member that directly touches the one before it.
    fn check_separators(&mut self, body: &Body) {
        let ast = self.ast;
        for pair in ast[body.members].windows(2) {
            if pair[0].span.end == pair[1].span.start {
                self.report(
                    DiagnosticCode::MissingSeparator,
                    pair[1].span,
                    "Object members must be separated by whitespace, newline, or semicolon.\nObject entries must be \
                     separated by newline or semicolon.",
                );
            }
        }
    }

    /// Checks a property, a method or a `for` generator in an object body. Other members have no rules here.
    fn check_object_member(&mut self, member: &ObjectMember) {
        match member.kind {
            ObjectMemberKind::Property(property) => self.check_object_property(property),
            ObjectMemberKind::Method(method) => self.check_object_method(method),
            ObjectMemberKind::For { variables, body, .. } => {
                self.check_variable_names(variables);
                self.check_generated_members(member.span.start, body);
            }
            _ => {}
        }
    }

    /// Checks the modifiers of a property in an object body, and that only a local one has a type annotation.
    fn check_object_property(&mut self, property: PropertyId) {
        let property = self.ast[property];
        let set = self.check_modifiers(property.modifiers, DeclarationKind::ObjectMember);
        if let Some(ty) = property.ty
            && property.modifiers.is_empty()
            && !set.is_local()
        {
            let span = self.ast[ty].span;
            let text = "A non-local object property cannot have a type annotation.";
            self.report(DiagnosticCode::NotAllowedHere, span, text);
        }
    }

    /// Checks that a method in an object body is local, and has no type parameters.
    fn check_object_method(&mut self, method: MethodId) {
        let method = self.ast[method];
        let set = self.check_modifiers(method.modifiers, DeclarationKind::ObjectMethod);
        if !set.is_local() {
            // Any other modifier has just been reported as invalid, which is enough.
            if set.without_local_and_const().is_empty() {
                let text = "Method needs a `local` modifier because it is defined in an object, not a class.";
                self.report(DiagnosticCode::InvalidModifier, method.name.span, text);
            }
            return;
        }
        self.reject_type_parameters(method.type_params);
    }

    /// Reports properties and methods in the body of a `for` generator, including those in a nested `when`. The error
    /// points at the keyword `for`, which begins at `start`. A nested `for` is checked separately.
    fn check_generated_members(&mut self, start: u32, body: BodyId) {
        let keyword = Span::new(start, start + 3);
        let mut bodies = vec![body];
        while let Some(body) = bodies.pop() {
            for member in &self.ast[self.ast[body].members] {
                let kind = match member.kind {
                    ObjectMemberKind::Property(_) => "properties",
                    ObjectMemberKind::Method(_) => "methods",
                    ObjectMemberKind::When { then, otherwise, .. } => {
                        bodies.push(then);
                        bodies.extend(otherwise);
                        continue;
                    }
                    _ => continue,
                };
                let text =
                    format!("A for-generator cannot generate object {kind} (only entries and elements).");
                self.report(DiagnosticCode::NotAllowedHere, keyword, &text);
            }
        }
    }
}

/// The most parameters of a function literal.
const MAX_FUNCTION_PARAMETERS: usize = 5;

impl Checker<'_> {
    /// Reports each function literal with too many parameters, and each `Map()` with an odd number of arguments.
    fn check_expressions(&mut self) {
        let ast = self.ast;
        for expr in ast.exprs() {
            match expr.kind {
                ExprKind::Function { params, .. } if params.len() > MAX_FUNCTION_PARAMETERS => {
                    let text = "Function literals can have at most five parameters.";
                    self.report(DiagnosticCode::NotAllowedHere, expr.span, text);
                }
                ExprKind::Call { name, args } => self.check_map_arguments(name, args, expr.span),
                _ => {}
            }
        }
    }

    /// Reports a call of `Map` with a key that has no value, unless the module defines its own method of that name.
    fn check_map_arguments(&mut self, name: Name, args: List<ExprId>, span: Span) {
        let is_odd_map_call = args.len() % 2 == 1 && self.interner.get("Map") == Some(name.symbol);
        if is_odd_map_call && !self.ast.methods().iter().any(|method| method.name.symbol == name.symbol) {
            let text = "Number of `Map()` arguments must be a multiple of two: `Map(key1, value1, key2, value2, ..., \
                        keyN, valueN)`";
            self.report(DiagnosticCode::NotAllowedHere, span, text);
        }
    }
}
