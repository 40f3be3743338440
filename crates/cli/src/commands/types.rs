//! `types`: searches the types of the project and of the installed plugins, and describes one.

use super::answer::print_output;
use crate::args::Types;
use crate::context::context;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::ui::{json, notice, types as page};
use formwork_client::types::{self, AvailableTypes};
use formwork_type_catalog::{Catalog, DescribeError, Description, Entry, Matches, Nesting};
use serde_json::{Value, json};

/// The maximum number of matches that are listed without `--all`. Later ones are rarely the wanted one.
const MAX_LISTED: usize = 20;
/// The maximum number of types that an error suggests.
const MAX_SUGGESTED: usize = 5;

/// Lists the packages if there is no query, describes a type if the query identifies one, and else lists the matches.
pub(super) fn run(arguments: &Types) -> Result<Exit, CommandError> {
    let directory = std::env::current_dir().map_err(CommandError::reading("."))?;
    let available = types::available(&context(), &directory)?;
    if let Some(Err(error)) = &available.project {
        let reason = error.to_string();
        notice::warn(&format!(
            "only the installed plugins are searched, because the project cannot be loaded: {}",
            reason.lines().next().unwrap_or_default()
        ));
    }
    let catalog = &available.catalog;
    let query = arguments.query.join(" ");
    let query = query.trim();
    if query.is_empty() {
        return print(arguments, &document(catalog, &[], None), &page::packages(catalog));
    }
    let matches = catalog.search(query);
    if let Some(name) = single_name(arguments, catalog, query, &matches) {
        let path = arguments.path.as_deref().unwrap_or_default();
        let description =
            catalog.describe(&name, path, Nesting::Open).map_err(|error| failure(&name, error))?;
        let text = page::description(&description, unused_package(&available, &description));
        let entries: Vec<&Entry> = description.entry.into_iter().collect();
        return print(arguments, &document(catalog, &entries, Some(&description)), &text);
    }
    if !matches.has_all_words {
        return Err(no_match(query, &matches));
    }
    if arguments.path.is_some() {
        let message =
            format!("`--path` needs one type, but `{query}` matches several, such as {}", names(&matches));
        return Err(CommandError::Argument(message));
    }
    let most = if arguments.all { usize::MAX } else { MAX_LISTED };
    print(arguments, &document(catalog, &matches.entries, None), &page::matches(&matches.entries, most))
}

/// The name to describe, if the query leaves no choice.
fn single_name(arguments: &Types, catalog: &Catalog, query: &str, matches: &Matches<'_>) -> Option<String> {
    if arguments.all {
        return None;
    }
    let names_class = query.starts_with('@') && query.contains('#');
    if names_class || catalog.named(query).is_some() {
        return Some(query.to_owned());
    }
    match matches.entries[..] {
        [only] if matches.has_all_words => Some(only.name.clone()),
        _ => None,
    }
}

/// The package of a type, if the current project does not depend on it.
fn unused_package<'c>(available: &AvailableTypes, description: &Description<'c>) -> Option<&'c str> {
    let package = description.entry?.package.as_str();
    let used = available.project.as_ref()?.as_ref().ok()?;
    (!used.contains_key(package)).then_some(package)
}

/// The machine output, which has the same members for every query.
fn document(catalog: &Catalog, entries: &[&Entry], description: Option<&Description<'_>>) -> Value {
    let package = |name: &String| json!({ "name": name, "types": catalog.type_count(name) });
    let packages: Vec<Value> = catalog.packages().keys().map(package).collect();
    json!({ "types": entries, "description": description, "packages": packages })
}

fn print(arguments: &Types, document: &Value, text: &str) -> Result<Exit, CommandError> {
    print_output(&arguments.output, document, || json::print_text(text))?;
    Ok(Exit::Done)
}

/// The first few matches as a quoted list, for an error message.
fn names(matches: &Matches<'_>) -> String {
    let names: Vec<String> =
        matches.entries.iter().take(MAX_SUGGESTED).map(|entry| entry.familiar_name()).collect();
    format!("`{}`", names.join("`, `"))
}

/// The error for a query that matches nothing, with the nearest types.
fn no_match(query: &str, nearest: &Matches<'_>) -> CommandError {
    let near =
        if nearest.entries.is_empty() { String::new() } else { format!(" The nearest: {}.", names(nearest)) };
    CommandError::Unavailable(format!(
        "no installed type matches `{query}`.{near} `formwork types` lists the installed plugins, and `formwork provider \
         add NAMESPACE/NAME` adds a provider"
    ))
}

/// Words the reason that a type, or the `--path` in it, cannot be described.
fn failure(type_name: &str, error: DescribeError) -> CommandError {
    match error {
        DescribeError::UnknownType => {
            CommandError::Unavailable(format!("no installed schema has the class `{type_name}`"))
        }
        DescribeError::UnknownProperty { class, name, near } => {
            let advice = near.map_or_else(
                || "leave out `--path` to list the properties".to_owned(),
                |near| format!("did you mean `{near}`?"),
            );
            CommandError::Unavailable(format!("`{class}` has no property `{name}`: {advice}"))
        }
        DescribeError::NotABlock { name } => {
            CommandError::Argument(format!("`{name}` is not a block, so `--path` must end with it"))
        }
    }
}
