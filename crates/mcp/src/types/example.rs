//! Writes the import of a module, and a minimal forma for a type.

use super::catalog::Entry;
use super::resolve::{Field, Kind, Located, Resolver, Shape};
use std::fmt::Write as _;

/// The most levels of nested blocks.
const MAX_DEPTH: usize = 3;
/// The most properties of one block.
const MAX_PROPERTIES: usize = 20;

/// The import of a module. A module's own name, such as `bucket`, would collide with a variable or a property.
pub(super) struct Import<'a> {
    uri: &'a str,
    alias: Option<String>,
}

impl<'a> Import<'a> {
    pub(super) fn of(uri: &'a str) -> Self {
        let mut parts = uri.trim_start_matches('@').rsplit('/');
        let (name, directory) = (pkl_parser::import_name(uri), parts.nth(1).unwrap_or_default());
        let alias = format!("{directory}_{name}").replace(|it: char| !it.is_ascii_alphanumeric(), "_");
        let alias =
            if alias.starts_with(|it: char| it.is_ascii_digit()) { format!("_{alias}") } else { alias };
        Self { uri, alias: (uri != format!("@{name}/{name}.pkl")).then_some(alias) }
    }

    pub(super) fn line(&self) -> String {
        let alias = self.alias.as_ref().map(|it| format!(" as {it}")).unwrap_or_default();
        format!("import \"{}\"{alias}", self.uri)
    }

    /// A class of the module, as a forma names it.
    pub(super) fn class(&self, name: &str) -> String {
        format!("{}.{name}", self.alias.as_deref().unwrap_or_else(|| pkl_parser::import_name(self.uri)))
    }
}

/// A whole forma with one resource of a type. `config` is the class of its target's configuration, if it has a target.
pub(super) fn forma(
    resolver: &Resolver<'_>,
    entry: &Entry,
    class: &Located,
    config: Option<&Located>,
) -> String {
    let import = Import::of(&class.uri);
    let mut text = "extends \"@formae/forma.pkl\"\n\nimport \"@formae/formae.pkl\"\n".to_owned();
    if let Some(config) = config.filter(|it| it.uri != class.uri) {
        let _ = writeln!(text, "{}", Import::of(&config.uri).line());
    }
    let _ = writeln!(text, "{}\n", import.line());
    let mut listed = String::new();
    let mut target = String::new();
    if let Some(config) = config {
        let name = Import::of(&config.uri).class("Config");
        // Such a setting, like a region, says where the target is.
        let body = body(resolver, config, 2, |it| {
            it.is_required() || it.has_hint("createOnly") && it.property.default.is_none()
        });
        let body = if body.is_empty() { body } else { format!("\n{body}  ") };
        let _ = writeln!(
            text,
            "local myTarget = new formae.Target {{\n  label = \"my-target\"\n  config = new {name} {{{body}}}\n}}\n"
        );
        listed.push_str("  myTarget\n");
        target.push_str("  target = myTarget.res\n");
    }
    let (name, body) = (import.class(&entry.class), body(resolver, class, 1, Field::is_required));
    let _ = writeln!(text, "local myResource = new {name} {{\n  label = \"my-resource\"\n{target}{body}}}\n");
    let _ =
        writeln!(text, "forma {{\n  new formae.Stack {{ label = \"my-stack\" }}\n{listed}  myResource\n}}");
    text
}

/// The lines that set some properties of a class.
fn body(resolver: &Resolver<'_>, class: &Located, depth: usize, is_wanted: fn(&Field) -> bool) -> String {
    let (margin, mut text) = ("  ".repeat(depth), String::new());
    for field in resolver.fields(class).into_iter().filter(is_wanted).take(MAX_PROPERTIES) {
        let value = value(resolver, &field.shape, depth);
        let sign = if value.starts_with('{') { "" } else { " =" };
        let _ = writeln!(text, "{margin}{}{sign} {value}", field.property.name);
    }
    text
}

/// A placeholder: an expression, or a body in braces.
fn value(resolver: &Resolver<'_>, shape: &Shape, depth: usize) -> String {
    let element = |arguments: &[Shape]| {
        let value = arguments.last().map(|it| value(resolver, it, depth)).unwrap_or_default();
        if value.starts_with('{') { format!("new {value}") } else { value }
    };
    match shape.alternatives.first() {
        Some(Kind::Block(class)) if depth <= MAX_DEPTH => {
            match body(resolver, class, depth + 1, Field::is_required) {
                body if body.is_empty() => "{}".to_owned(),
                body => format!("{{\n{body}{}}}", "  ".repeat(depth)),
            }
        }
        Some(Kind::Block(_)) => "{}".to_owned(),
        Some(Kind::Collection(name, arguments)) => match name.as_str() {
            "Listing" => format!("{{ {} }}", element(arguments)),
            "Mapping" => format!("{{ [\"key\"] = {} }}", element(arguments)),
            "Map" => format!("Map(\"key\", {})", element(arguments)),
            name => format!("{name}({})", element(arguments)),
        },
        Some(Kind::Plain(text)) if text.starts_with('"') => text.clone(),
        Some(Kind::Plain(text)) => match text.split('(').next().unwrap_or_default() {
            "Boolean" => "false".to_owned(),
            "Dynamic" => "new Dynamic {}".to_owned(),
            "Duration" => "1.min".to_owned(),
            name if name.contains("Int") || name == "Number" || name == "Float" => "1".to_owned(),
            _ => "\"…\"".to_owned(),
        },
        None => "formae.value(\"…\")".to_owned(),
    }
}
