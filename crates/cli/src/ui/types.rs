//! The pages of `types`: the plugins, the matches of a query, and one type.

use super::{table, text};
use formwork_type_catalog::{
    Catalog, DescribedPart, Description, Entry, Note, PackageFiles, PropertyDescription, TypeKind,
};
use std::fmt::Write as _;

/// The width of running text.
const WIDTH: usize = 100;
/// The most columns before the notes of a property. A longer declaration pushes only its own notes further.
const MAX_DECLARATION: usize = 48;

/// The packages that have types.
pub(crate) fn packages(catalog: &Catalog) -> String {
    let mut rows = Vec::new();
    for (name, package) in catalog.packages() {
        let count = catalog.type_count(name);
        let config = if package.config.is_some() { format!("{name}.Config") } else { String::new() };
        if matches!(package.files, PackageFiles::Elsewhere) {
            rows.push([name.clone(), "not searched".to_owned(), config]);
        } else if count > 0 {
            rows.push([name.clone(), count.to_string(), config]);
        }
    }
    let table =
        table::render_or_say(["package", "types", "target settings"], rows, "no plugins are installed");
    format!("{table}\nTo find a type, run `formwork types WORDS`, as in `formwork types file`.\n")
}

/// The first matches of a query.
pub(crate) fn matches(entries: &[&Entry], most: usize) -> String {
    let row = |entry: &&Entry| [entry.familiar_name(), entry.module.clone()];
    let mut page =
        table::render_or_say(["type", "module"], entries.iter().take(most).map(row), "no type matches");
    if entries.len() > most {
        let _ = writeln!(page, "… and {} more: add a word, or pass `--all`", entries.len() - most);
    }
    if let Some(first) = entries.first() {
        let name = text::shell_word(&first.familiar_name());
        let _ =
            writeln!(page, "\nFor the import, the properties and an example, run `formwork types {name}`.");
    }
    text::lines(&page)
}

/// A type or a part of it. `unused_package` is its package, if the project must add that first.
pub(crate) fn description(found: &Description<'_>, unused_package: Option<&str>) -> String {
    let mut page = String::new();
    match found.subject {
        DescribedPart::Property | DescribedPart::Attributes => {
            for property in &found.properties {
                let line = if found.subject == DescribedPart::Property {
                    line(property, 0, 0)
                } else {
                    property.name.clone()
                };
                let _ = write!(page, "{line}\n{}", paragraph(&property.doc, 4));
            }
            return text::lines(&page);
        }
        DescribedPart::Class => page.push_str(&heading(found)),
        DescribedPart::Block => {
            let _ = writeln!(page, "{}", found.class);
        }
    }
    page.push_str(&paragraph(&found.doc, 0));
    if let Some(source) = found.data_source {
        let _ = writeln!(
            page,
            "For the data source of this name, run `formwork types {}`.",
            source.familiar_name()
        );
    }
    let _ = writeln!(page, "\nImport\n  {}", found.import);
    if let Some(package) = unused_package {
        let _ = writeln!(
            page,
            "  This project lacks the plugin. Add it with `formwork init --include {package}`."
        );
    }
    page.push_str(&properties(found));
    if !found.subclasses.is_empty() {
        let _ = write!(page, "\nSubclasses\n{}", paragraph(&found.subclasses.join(", "), 2));
    }
    if let Some(first) = found.attributes.first() {
        let listed = paragraph(&found.attributes.join(", "), 2);
        let _ = write!(page, "\nAttributes, as in `myResource.res.{first}`\n{listed}");
    }
    if let Some(example) = &found.example {
        page.push_str("\nExample\n");
        for line in example.lines() {
            let _ = writeln!(page, "{}", format!("  {line}").trim_end());
        }
    }
    if let Some(config) = found.target_config {
        let _ = writeln!(page, "\nFor the target's settings, run `formwork types {}`.", config.name);
    }
    text::lines(&page)
}

/// The first line of a type's page: its Terraform name if it has one, its kind and its name.
fn heading(found: &Description<'_>) -> String {
    let Some(entry) = found.entry else { return format!("{}\n", found.class) };
    let kind = match entry.kind {
        TypeKind::Resource => "resource",
        TypeKind::DataSource => "data source",
        TypeKind::TargetConfig => "target settings",
    };
    match &entry.terraform {
        Some(terraform) => format!("{terraform}   {kind}   {}\n", entry.name),
        None => format!("{}   {kind}\n", entry.name),
    }
}

/// The section that lists the properties, nested blocks included, with their notes and descriptions.
fn properties(found: &Description<'_>) -> String {
    let mut rows = Vec::new();
    flatten(&found.properties, 2, &mut rows);
    let widths = rows.iter().map(|(indent, property)| indent + text::columns(&declaration(property)));
    let column = widths.filter(|width| *width <= MAX_DECLARATION).max().unwrap_or(0);
    let is_resource = found.subject == DescribedPart::Class
        && found.entry.is_some_and(|entry| entry.kind != TypeKind::TargetConfig);
    let common = if is_resource { ", besides `label`, `target` and `stack`" } else { "" };
    let mut section = format!("\nProperties of {}{common}\n", found.class);
    for (indent, property) in &rows {
        let _ = writeln!(section, "{}", line(property, *indent, column));
        if !property.doc.is_empty() {
            let indent = indent + 4;
            let _ = writeln!(
                section,
                "{:indent$}{}",
                "",
                text::fitted(&property.doc, WIDTH.saturating_sub(indent))
            );
        }
    }
    let is_closed = |property: &PropertyDescription| {
        property.notes.contains(&Note::Block)
            && !property.notes.contains(&Note::Deprecated)
            && property.properties.is_empty()
    };
    if rows.is_empty() {
        section.push_str("  none\n");
    } else if rows.iter().any(|(_, property)| is_closed(property)) {
        section.push_str("  Some blocks are too large to list here. To open one, add `--path NAME`, or `--path NAME.INNER`.\n");
    }
    section
}

/// Lists properties with their indentation, each followed by those of its block.
fn flatten<'d>(
    properties: &'d [PropertyDescription],
    indent: usize,
    rows: &mut Vec<(usize, &'d PropertyDescription)>,
) {
    for property in properties {
        rows.push((indent, property));
        flatten(&property.properties, indent + 2, rows);
    }
}

/// A property as `name: Type = default`, on one line.
fn declaration(property: &PropertyDescription) -> String {
    let default = property.default.as_ref().map_or_default(|source| format!(" = {source}"));
    let whole = format!("{}: {}{default}", property.name, property.type_text);
    // A constraint or a default may span lines in its source.
    whole.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// A property's declaration, and from a column on its notes.
fn line(property: &PropertyDescription, indent: usize, column: usize) -> String {
    let words = |note: &Note| match note {
        Note::Required => Some("required"),
        Note::CreateOnly => Some("a change replaces it"),
        Note::WriteOnly => Some("write-only"),
        Note::Secret => Some("secret"),
        Note::Deprecated => Some("deprecated"),
        Note::Block | Note::NoReferences => None,
    };
    let mut notes: Vec<String> = property.notes.iter().filter_map(words).map(str::to_owned).collect();
    notes.extend(property.usage.as_ref().map(|usage| format!("write `{usage}`")));
    let start = format!("{:indent$}{}", "", declaration(property));
    format!("{start:column$}   {}", notes.join("; ")).trim_end().to_owned()
}

/// A text in indented lines, each with its line end.
fn paragraph(text: &str, indent: usize) -> String {
    let lines = table::wrapped(text, WIDTH - indent).into_iter().filter(|line| !line.is_empty());
    lines.fold(String::new(), |mut paragraph, line| {
        let _ = writeln!(paragraph, "{:indent$}{line}", "");
        paragraph
    })
}
