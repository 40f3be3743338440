//! The reference page of the `@formae` package, made from its modules and their doc comments.

use crate::{TaskError, root};
use pkl_parser::ast::{
    Ast, ClassMember, DocComment, Method, Modifier, ModifierKind, ModuleMember, Property, PropertyValue,
};
use pkl_parser::{Interner, Span, parse_module};
use std::fmt::Write as _;
use std::fs;

/// The modules that people write with, in the order in which the page shows them.
const MODULES: [&str; 2] = ["formae.pkl", "forma.pkl"];
/// The longest default value that is shown, in characters; a longer one is looked up in the module.
const LONGEST_DEFAULT: usize = 60;

/// The page's path in the workspace, and its text.
pub(crate) fn page() -> Result<(String, String), TaskError> {
    let mut page = String::from(
        "# `@formae` module reference\n\nGenerated from the modules' doc comments (`cargo xtask docs`). For an overview, see \
         [the `@formae` package](formae-package.md).\n",
    );
    for module in MODULES {
        let path = format!("crates/forma/pkl/{module}");
        let read = fs::read_to_string(root().join(&path));
        let source = read.map_err(|source| TaskError::File { path, source })?;
        let parsed = parse_module(&source, &Interner::new());
        let mut text = Text { source: &source, ast: &parsed.ast, page: &mut page };
        text.module(module, &parsed.root);
    }
    Ok(("docs/reference/formae-modules.md".to_owned(), page))
}

/// A module on its way to the page.
struct Text<'a> {
    source: &'a str,
    ast: &'a Ast,
    page: &'a mut String,
}

impl Text<'_> {
    fn module(&mut self, file: &str, module: &pkl_parser::ast::Module) {
        let doc = self.doc(module.decl.and_then(|declared| declared.doc));
        let _ = write!(self.page, "\n## `{file}`\n\n{doc}\n");
        let (mut properties, mut methods) = (Vec::new(), Vec::new());
        for member in &self.ast[module.members] {
            match *member {
                ModuleMember::Class(id) => self.class(id),
                ModuleMember::TypeAlias(id) => self.alias(id),
                ModuleMember::Property(id) => properties.push(&self.ast[id]),
                ModuleMember::Method(id) => methods.push(&self.ast[id]),
            }
        }
        if properties.iter().any(|property| self.is_shown(property.modifiers))
            || methods.iter().any(|method| self.is_shown(method.modifiers))
        {
            let _ = write!(self.page, "\n### Module members\n");
            self.members(&properties, &methods);
        }
    }

    fn class(&mut self, id: pkl_parser::ast::ClassId) {
        let class = &self.ast[id];
        if !self.is_shown(class.modifiers) {
            return;
        }
        let above = class.superclass.map(|above| format!(" extends {}", self.text(self.ast[above].span)));
        let (name, doc) = (self.text(class.name.span), self.doc(class.doc));
        let _ = write!(self.page, "\n### `{name}{}`\n\n{doc}\n", above.unwrap_or_default());
        let (mut properties, mut methods) = (Vec::new(), Vec::new());
        for member in class.body.map_or(&[][..], |body| &self.ast[body.members]) {
            match *member {
                ClassMember::Property(id) => properties.push(&self.ast[id]),
                ClassMember::Method(id) => methods.push(&self.ast[id]),
            }
        }
        self.members(&properties, &methods);
    }

    fn alias(&mut self, id: pkl_parser::ast::TypeAliasId) {
        let alias = &self.ast[id];
        if !self.is_shown(alias.modifiers) {
            return;
        }
        let (name, doc) = (self.text(alias.name.span), self.doc(alias.doc));
        let ty = self.text(self.ast[alias.ty].span);
        let _ = write!(self.page, "\n### `{name}`\n\n{doc}\n\n`{ty}`\n");
    }

    /// A row for each member that somebody else may read or set.
    fn members(&mut self, properties: &[&Property], methods: &[&Method]) {
        let mut rows = String::new();
        for property in properties.iter().filter(|property| self.is_shown(property.modifiers)) {
            let ty = property.ty.map(|ty| format!("`{}`", self.text(self.ast[ty].span)));
            let default = match property.value {
                PropertyValue::Expr(value) => self.default(self.ast[value].span),
                PropertyValue::None | PropertyValue::Bodies(_) => String::new(),
            };
            let name = self.text(property.name.span);
            let (ty, doc) = (ty.unwrap_or_default(), self.doc(property.doc));
            let _ = writeln!(rows, "| `{name}` | {} | {} | {} |", cell(&ty), cell(&default), cell(&doc));
        }
        for method in methods.iter().filter(|method| self.is_shown(method.modifiers)) {
            let parameters: Vec<&str> =
                self.ast[method.params].iter().map(|parameter| parameter.span.text(self.source)).collect();
            let name = format!("{}({})", self.text(method.name.span), parameters.join(", "));
            let result = method.return_type.map(|ty| format!("`{}`", self.text(self.ast[ty].span)));
            let (result, doc) = (result.unwrap_or_default(), self.doc(method.doc));
            let _ = writeln!(rows, "| `{}` | {} | | {} |", cell(&name), cell(&result), cell(&doc));
        }
        if !rows.is_empty() {
            let _ =
                write!(self.page, "\n| Member | Type | Default | Description |\n|---|---|---|---|\n{rows}");
        }
    }

    fn default(&self, value: Span) -> String {
        let text = self.text(value);
        let is_short = !text.contains('\n') && text.chars().count() <= LONGEST_DEFAULT;
        if is_short { format!("`{text}`") } else { "computed".to_owned() }
    }

    /// Whether something is there for those who write formae and schemas: `fixed` is what is put out.
    fn is_shown(&self, modifiers: pkl_parser::ast::List<Modifier>) -> bool {
        let modifiers = self.ast.modifier_set(modifiers);
        !modifiers.contains(ModifierKind::Local) && !modifiers.contains(ModifierKind::Fixed)
    }

    fn text(&self, span: Span) -> String {
        span.text(self.source).split_whitespace().collect::<Vec<_>>().join(" ")
    }

    fn doc(&self, doc: Option<DocComment>) -> String {
        doc.map_or_else(String::new, |doc| doc.text(self.source).trim().to_owned())
    }
}

/// A text in one cell of a table.
fn cell(text: &str) -> String {
    text.replace('\n', " ").replace('|', "\\|")
}
