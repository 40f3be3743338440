//! Finds names and constant keys that are defined twice in one scope, and derives the name of an import.

use rustc_hash::FxHashSet;

use super::Checker;
use crate::ast::{
    Ast, Body, BodyId, ClassMember, ExprId, ExprKind, Import, List, Module, ModuleMember, Name, ObjectMember,
    ObjectMemberKind, Parameter, TypeParameter, UnaryOp,
};
use crate::{Diagnostic, DiagnosticCode, Span, Symbol, SyntaxDetail};

/// A key of an entry that is known without evaluation.
#[derive(Debug, PartialEq, Eq, Hash)]
enum ConstantKey<'a> {
    Null,
    Bool(bool),
    Int(i64),
    /// The bits of the number, since `f64` cannot be hashed.
    Float(u64),
    String(&'a str),
}

impl Checker<'_> {
    /// Reports duplicate names in a module. Imports, classes, type aliases and properties share one namespace; methods
    /// have their own.
    pub(super) fn check_module_names(&mut self, module: &Module) {
        let ast = self.ast;
        let mut values = FxHashSet::default();
        let mut methods = FxHashSet::default();
        for import in &ast[module.imports] {
            let Some((symbol, span)) = self.imported_name(import) else { continue };
            self.define(&mut values, symbol, span);
        }
        for member in &ast[module.members] {
            match *member {
                ModuleMember::Class(class) => self.define_name(&mut values, ast[class].name),
                ModuleMember::TypeAlias(alias) => self.define_name(&mut values, ast[alias].name),
                ModuleMember::Property(property) => self.define_name(&mut values, ast[property].name),
                ModuleMember::Method(method) => self.define_name(&mut methods, ast[method].name),
            }
        }
    }

    /// The name that an import defines, and the span at which a duplicate is reported.
    fn imported_name(&self, import: &Import) -> Option<(Symbol, Span)> {
        if let Some(alias) = import.alias {
            return Some((alias.symbol, alias.span));
        }
        let name = import_name(self.ast.constant(import.uri)?);
        Some((self.interner.intern(name), import.span))
    }

    /// Reports duplicate properties and duplicate methods of a class.
    pub(super) fn check_class_names(&mut self, members: List<ClassMember>) {
        let ast = self.ast;
        let mut properties = FxHashSet::default();
        let mut methods = FxHashSet::default();
        for member in &ast[members] {
            match *member {
                ClassMember::Property(property) => self.define_name(&mut properties, ast[property].name),
                ClassMember::Method(method) => self.define_name(&mut methods, ast[method].name),
            }
        }
    }

    /// Reports duplicates in an object body. Properties, locals, methods and entry keys each have their own namespace.
    /// Members after a generator are left to the evaluator.
    pub(super) fn check_object_names(&mut self, body: &Body) {
        let ast = self.ast;
        let mut properties = FxHashSet::default();
        let mut locals = FxHashSet::default();
        let mut methods = FxHashSet::default();
        let mut keys = FxHashSet::default();
        // Keys are compared here only if all are constant, and no predicate or generator can affect the entries.
        let keys_are_known = ast[body.members].iter().all(|member| match member.kind {
            ObjectMemberKind::Entry { key, .. } => constant_key(ast, key).is_some(),
            ObjectMemberKind::Predicate { .. } => false,
            _ => !is_generator(member),
        });
        for member in ast[body.members].iter().take_while(|member| !is_generator(member)) {
            match member.kind {
                ObjectMemberKind::Property(property) => {
                    let property = ast[property];
                    let is_local = ast.modifier_set(property.modifiers).is_local();
                    self.define_name(if is_local { &mut locals } else { &mut properties }, property.name);
                }
                ObjectMemberKind::Method(method) => self.define_name(&mut methods, ast[method].name),
                ObjectMemberKind::Entry { key, .. } if keys_are_known => {
                    let Some(constant) = constant_key(ast, key) else { continue };
                    let shown = self.shown_key(&constant, key);
                    if !keys.insert(constant) {
                        self.report_duplicate(ast[key].span, &shown);
                    }
                }
                _ => {}
            }
        }
    }

    /// Reports a `for` generator whose two variables have the same name.
    pub(super) fn check_variable_names(&mut self, variables: List<Parameter>) {
        let mut names = FxHashSet::default();
        for variable in &self.ast[variables] {
            if let Some(name) = variable.name {
                self.define_name(&mut names, name);
            }
        }
    }

    /// Formats an entry's key for an error message.
    fn shown_key(&self, constant: &ConstantKey<'_>, key: ExprId) -> String {
        match constant {
            ConstantKey::Int(value) => value.to_string(),
            ConstantKey::String(text) => format!("{text:?}"),
            _ => self.ast[key].span.text(self.source).to_owned(),
        }
    }

    /// Reports duplicate type parameters.
    pub(super) fn check_type_parameter_names(&mut self, params: List<TypeParameter>) {
        let mut names = FxHashSet::default();
        for param in &self.ast[params] {
            if !names.insert(param.name.symbol) {
                let text = format!("Duplicate type parameter `{}`.", self.interner.text(param.name.symbol));
                self.report(DiagnosticCode::DuplicateDefinition, param.span, &text);
            }
        }
    }

    fn define_name(&mut self, names: &mut FxHashSet<Symbol>, name: Name) {
        self.define(names, name.symbol, name.span);
    }

    /// Adds a name to a namespace, and reports it if it is already there.
    fn define(&mut self, names: &mut FxHashSet<Symbol>, symbol: Symbol, span: Span) {
        if !names.insert(symbol) {
            let shown = self.interner.text(symbol);
            self.report_duplicate(span, &shown);
        }
    }

    fn report_duplicate(&mut self, span: Span, shown: &str) {
        let text = format!("Duplicate definition of member `{shown}`.");
        let detail = Some(SyntaxDetail::DuplicateMember { name: shown.into() });
        self.diagnostics
            .push(Diagnostic { detail, ..Diagnostic::new(DiagnosticCode::DuplicateDefinition, span, &text) });
    }
}

/// Whether a member is a spread, `when` or `for`, and so yields a number of members that only evaluation can tell.
fn is_generator(member: &ObjectMember) -> bool {
    matches!(
        member.kind,
        ObjectMemberKind::Spread { .. } | ObjectMemberKind::When { .. } | ObjectMemberKind::For { .. }
    )
}

/// The indices in [`Ast::bodies`] of the bodies of `when` and `for`, whose members may be created many times or never.
pub(super) fn generated_bodies(ast: &Ast) -> FxHashSet<usize> {
    let members = ast.bodies().iter().flat_map(|body| &ast[body.members]);
    let bodies = members.flat_map(|member| match member.kind {
        ObjectMemberKind::When { then, otherwise, .. } => [Some(then), otherwise],
        ObjectMemberKind::For { body, .. } => [Some(body), None],
        _ => [None, None],
    });
    bodies.flatten().map(BodyId::index).collect()
}

/// The value of a key that is a literal, possibly negated or in parentheses.
fn constant_key(ast: &Ast, mut key: ExprId) -> Option<ConstantKey<'_>> {
    while let ExprKind::Parenthesized(inner) = ast[key].kind {
        key = inner;
    }
    match ast[key].kind {
        ExprKind::Null => Some(ConstantKey::Null),
        ExprKind::Bool(value) => Some(ConstantKey::Bool(value)),
        ExprKind::Int(value) => Some(ConstantKey::Int(value)),
        ExprKind::Float(value) => Some(ConstantKey::Float(value.to_bits())),
        ExprKind::String(string) => ast.constant(string).map(ConstantKey::String),
        ExprKind::Unary { op: UnaryOp::Negate, operand } => match ast[operand].kind {
            ExprKind::Int(value) => Some(ConstantKey::Int(value.wrapping_neg())),
            ExprKind::Float(value) => Some(ConstantKey::Float((-value).to_bits())),
            _ => None,
        },
        _ => None,
    }
}

/// The name that an import without alias gives to the module at an address: the last part of its path,
/// without the ending.
pub fn import_name(uri: &str) -> &str {
    if let Some(name) = uri.strip_prefix("pkl:") {
        return name.rsplit('.').next().unwrap_or(name);
    }
    // A package's URI has the module's path in its fragment. The fragment of a web address is not part of the path.
    let is_web = uri.starts_with("https:") || uri.starts_with("http:");
    let path = match uri.split_once('#') {
        Some((_, fragment)) if !is_web => fragment,
        Some((before, _)) => before,
        None => uri,
    };
    let path = path.split('?').next().unwrap_or(path);
    let file = path.rsplit('/').next().unwrap_or(path);
    file.rsplit_once('.').map_or(file, |(stem, _)| stem)
}

#[cfg(test)]
mod tests {
    use super::import_name;

    #[test]
    fn an_import_is_named_by_the_last_part_of_its_path() {
        for (uri, name) in [
            ("pkl:math", "math"),
            ("pkl:x.y", "y"),
            ("bird.pkl", "bird"),
            ("../birds/great.auk.pkl", "great.auk"),
            ("birds/dodo", "dodo"),
            ("birds/*.pkl", "*"),
            ("https://example.com/a/b.pkl?c=d.e/f", "b"),
            ("https://example.com/a/b.pkl#/c.pkl", "b"),
            ("package://example.com/birds@1.0.0#/a/dodo.pkl", "dodo"),
            ("@birds/dodo.pkl", "dodo"),
            ("zoo:animal", "zoo:animal"),
            (".pkl", ""),
            ("a/", ""),
        ] {
            assert_eq!(import_name(uri), name, "{uri}");
        }
    }
}
