//! Writes the import of a module, and a minimal forma (a Pkl file that declares resources) that uses a type.

use crate::resolve::{Field, Kind, LocatedClass, Resolver, Shape};
use crate::vocabulary::SAMPLES;
use std::fmt::Write as _;

/// The most levels of nested blocks.
const MAX_DEPTH: usize = 3;
/// The most properties of one block.
const MAX_PROPERTIES: usize = 20;

/// The import of a module. A module's own name, such as `bucket`, would collide with a variable or a property.
pub(crate) struct Import<'a> {
    uri: &'a str,
    alias: Option<String>,
}

impl<'a> Import<'a> {
    /// The import of a URI, with the alias `DIRECTORY_NAME`. A package's main module, such as `@aws/aws.pkl`, gets
    /// none.
    pub(crate) fn from_uri(uri: &'a str) -> Self {
        let mut parts = uri.trim_start_matches('@').rsplit('/');
        let name = pkl_parser::import_name(uri);
        let directory = parts.nth(1).unwrap_or_default();
        let alias =
            format!("{directory}_{name}").replace(|letter: char| !letter.is_ascii_alphanumeric(), "_");
        let alias = if alias.starts_with(|letter: char| letter.is_ascii_digit()) {
            format!("_{alias}")
        } else {
            alias
        };
        Self { uri, alias: (uri != format!("@{name}/{name}.pkl")).then_some(alias) }
    }

    /// The `import` clause.
    pub(crate) fn line(&self) -> String {
        let alias = self.alias.as_ref().map_or_default(|alias| format!(" as {alias}"));
        format!("import \"{}\"{alias}", self.uri)
    }

    /// A class of the module, as a forma names it.
    pub(crate) fn class(&self, name: &str) -> String {
        format!("{}.{name}", self.alias.as_deref().unwrap_or_else(|| pkl_parser::import_name(self.uri)))
    }
}

/// A whole forma with one resource, with a target, or with both. `config` is the class of the target's configuration.
pub(crate) fn forma(
    resolver: &Resolver<'_>,
    resource: Option<&LocatedClass>,
    config: Option<&LocatedClass>,
) -> String {
    let mut text = "extends \"@formae/forma.pkl\"\n\nimport \"@formae/formae.pkl\"\n".to_owned();
    let mut modules: Vec<&str> = config.into_iter().chain(resource).map(|class| class.uri.as_str()).collect();
    modules.dedup();
    for uri in modules {
        let _ = writeln!(text, "{}", Import::from_uri(uri).line());
    }
    text.push('\n');
    let mut listed = String::new();
    let mut target = "";
    if let Some(config) = config {
        // A create-only setting without a default, such as a region, says where the target is, so it is shown too.
        let body = body(resolver, config, 2, |field| {
            field.is_required() || field.has_hint("createOnly") && field.property.default.is_none()
        });
        let body = if body.is_empty() { body } else { format!("\n{body}  ") };
        let name = Import::from_uri(&config.uri).class(&config.class().name);
        let _ = writeln!(
            text,
            "local myTarget = new formae.Target {{\n  label = \"my-target\"\n  config = new {name} {{{body}}}\n}}\n"
        );
        listed.push_str("  myTarget\n");
        target = "  target = myTarget.res\n";
    }
    if let Some(class) = resource {
        let name = Import::from_uri(&class.uri).class(&class.class().name);
        let body = body(resolver, class, 1, Field::is_required);
        let _ =
            writeln!(text, "local myResource = new {name} {{\n  label = \"my-resource\"\n{target}{body}}}\n");
        listed.push_str("  myResource\n");
    }
    let _ = writeln!(text, "forma {{\n  new formae.Stack {{ label = \"my-stack\" }}\n{listed}}}");
    text
}

/// How a block or a collection is written, as in `rule { new { … } }`. `None` for a property that is set with `=`.
pub(crate) fn usage(field: &Field) -> Option<String> {
    let body = match field.shape.alternatives.first()? {
        Kind::Plain(_) => return None,
        Kind::Block(_) => "…",
        Kind::Collection(name, _) => match (name.as_str(), field.shape.block().is_some()) {
            ("Listing", true) => "new { … }",
            ("Listing", false) => "…; …",
            ("Mapping", true) => "[\"key\"] { … }",
            ("Mapping", false) => "[\"key\"] = …",
            _ => return None,
        },
    };
    Some(format!("{} {{ {body} }}", field.property.name))
}

/// The lines that set some properties of a class.
fn body(
    resolver: &Resolver<'_>,
    class: &LocatedClass,
    depth: usize,
    is_wanted: fn(&Field) -> bool,
) -> String {
    let margin = "  ".repeat(depth);
    let mut text = String::new();
    for field in resolver.fields(class).into_iter().filter(is_wanted).take(MAX_PROPERTIES) {
        let sample = SAMPLES.iter().find(|(uri, name, _)| *uri == class.uri && *name == field.property.name);
        let value =
            sample.map_or_else(|| value(resolver, &field.shape, depth), |(.., sample)| (*sample).to_owned());
        let sign = if value.starts_with('{') { "" } else { " =" };
        let _ = writeln!(text, "{margin}{}{sign} {value}", field.property.name);
    }
    text
}

/// A placeholder: an expression, or a body in braces.
fn value(resolver: &Resolver<'_>, shape: &Shape, depth: usize) -> String {
    let element = |arguments: &[Shape]| {
        let value = arguments.last().map_or_default(|argument| value(resolver, argument, depth));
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
        Some(Kind::Plain(text)) => plain_value(text),
        None => "formae.value(\"example\")".to_owned(),
    }
}

/// A value of a type such as `Int(isBetween(1, 9))`, which meets the common constraints.
fn plain_value(written: &str) -> String {
    let after = |start: &str| written.split_once(start).map(|(_, rest)| rest);
    match written.split('(').next().unwrap_or_default() {
        "Boolean" => "false".to_owned(),
        "Dynamic" => "new Dynamic {}".to_owned(),
        "Duration" => "1.min".to_owned(),
        name if name.contains("Int") || name == "Number" || name == "Float" => {
            let least = after("isBetween(")
                .or_else(|| after(">= "))
                .and_then(|rest| rest.split([',', ')', ' ']).next());
            least.and_then(|least| least.parse::<i64>().ok()).unwrap_or(1).max(1).to_string()
        }
        _ => {
            let start = after("(startsWith(\"").and_then(|rest| rest.split('"').next());
            format!("\"{}example\"", start.unwrap_or_default())
        }
    }
}
