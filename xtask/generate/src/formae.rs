//! Generates the reference page of `@formae`, the Pkl package that users' files import, from its modules' doc comments.

use crate::{GenerateError, root};
use pkl_parser::ast::{
    Ast, ClassMember, DocComment, Method, Modifier, ModifierKind, ModuleMember, Property, PropertyValue,
    TypeId,
};
use pkl_parser::{Interner, Span, parse_module};
use std::fmt::Write as _;
use std::fs;

/// The modules that people write with, in the order in which the page shows them.
const MODULES: [&str; 2] = ["formae.pkl", "forma.pkl"];
/// The longest default value that is shown, in characters; a longer one is looked up in the module.
const LONGEST_DEFAULT: usize = 60;

/// The page's path in the workspace, and its text.
pub(crate) fn page() -> Result<(String, String), GenerateError> {
    let mut page = String::from(
        "# `@formae` module reference\n\nGenerated from the modules' doc comments (`cargo xtask docs`). For an overview, see \
         [the `@formae` package](formae-package.md).\n",
    );
    for module in MODULES {
        let path = format!("crates/languages/forma/pkl/{module}");
        let read = fs::read_to_string(root().join(&path));
        let source = read.map_err(|source| GenerateError::File { path, source })?;
        let parsed = parse_module(&source, &Interner::new());
        let mut text = PageWriter { source: &source, ast: &parsed.ast, page: &mut page };
        text.module(module, &parsed.root);
    }
    Ok(("docs/reference/formae-modules.md".to_owned(), page))
}

/// Appends the documentation of one parsed module to the page.
struct PageWriter<'a> {
    source: &'a str,
    ast: &'a Ast,
    page: &'a mut String,
}

impl PageWriter<'_> {
    /// Writes a module's section: its classes and type aliases, then its own members.
    fn module(&mut self, file: &str, module: &pkl_parser::ast::Module) {
        let doc = self.doc(module.decl.and_then(|declared| declared.doc));
        let _ = write!(self.page, "\n## `{file}`\n\n{doc}\n");
        let mut properties = Vec::new();
        let mut methods = Vec::new();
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

    /// Writes a class's section.
    fn class(&mut self, id: pkl_parser::ast::ClassId) {
        let class = &self.ast[id];
        if !self.is_shown(class.modifiers) {
            return;
        }
        let above = class.superclass.map(|above| format!(" extends {}", self.text(self.ast[above].span)));
        let name = self.text(class.name.span);
        let doc = self.doc(class.doc);
        let _ = write!(self.page, "\n### `{name}{}`\n\n{doc}\n", above.unwrap_or_default());
        let mut properties = Vec::new();
        let mut methods = Vec::new();
        for member in class.body.map_or(&[][..], |body| &self.ast[body.members]) {
            match *member {
                ClassMember::Property(id) => properties.push(&self.ast[id]),
                ClassMember::Method(id) => methods.push(&self.ast[id]),
            }
        }
        self.members(&properties, &methods);
    }

    /// Writes a type alias's section.
    fn alias(&mut self, id: pkl_parser::ast::TypeAliasId) {
        let alias = &self.ast[id];
        if !self.is_shown(alias.modifiers) {
            return;
        }
        let name = self.text(alias.name.span);
        let doc = self.doc(alias.doc);
        let ty = self.text(self.ast[alias.ty].span);
        let _ = write!(self.page, "\n### `{name}`\n\n{doc}\n\n`{ty}`\n");
    }

    /// Lists the members that other modules may read or set.
    fn members(&mut self, properties: &[&Property], methods: &[&Method]) {
        let mut items = String::new();
        for property in properties.iter().filter(|property| self.is_shown(property.modifiers)) {
            let default = match property.value {
                PropertyValue::Expr(value) => self.default(self.ast[value].span),
                PropertyValue::None | PropertyValue::Bodies(_) => String::new(),
            };
            let name = self.text(property.name.span);
            let ty = self.annotation(property.ty);
            items.push_str(&item(&format!("{name}{ty}{default}"), &self.doc(property.doc)));
        }
        for method in methods.iter().filter(|method| self.is_shown(method.modifiers)) {
            let parameters: Vec<&str> =
                self.ast[method.params].iter().map(|parameter| parameter.span.text(self.source)).collect();
            let name = self.text(method.name.span);
            let result = self.annotation(method.return_type);
            items.push_str(&item(
                &format!("{name}({}){result}", parameters.join(", ")),
                &self.doc(method.doc),
            ));
        }
        if !items.is_empty() {
            let _ = write!(self.page, "\n{items}");
        }
    }

    /// A type annotation with its colon; empty if there is none.
    fn annotation(&self, ty: Option<TypeId>) -> String {
        ty.map_or_default(|ty| format!(": {}", self.text(self.ast[ty].span)))
    }

    /// A default value with its `=`, elided if it is long.
    fn default(&self, value: Span) -> String {
        let text = self.text(value);
        if text.chars().count() <= LONGEST_DEFAULT { format!(" = {text}") } else { " = …".to_owned() }
    }

    /// Whether a member is documented. `local` ones are private, and `fixed` ones are output that a user cannot set.
    fn is_shown(&self, modifiers: pkl_parser::ast::List<Modifier>) -> bool {
        let modifiers = self.ast.modifier_set(modifiers);
        !modifiers.contains(ModifierKind::Local) && !modifiers.contains(ModifierKind::Fixed)
    }

    /// The source of a span, on one line.
    fn text(&self, span: Span) -> String {
        span.text(self.source).split_whitespace().collect::<Vec<_>>().join(" ")
    }

    /// The text of a doc comment; empty if there is none.
    fn doc(&self, doc: Option<DocComment>) -> String {
        doc.map_or_else(String::new, |doc| doc.text(self.source).trim().to_owned())
    }
}

/// A member's line in a list.
fn item(signature: &str, doc: &str) -> String {
    let line = format!("- `{signature}` {}", doc.replace('\n', " "));
    format!("{}\n", line.trim_end())
}
