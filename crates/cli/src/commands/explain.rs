//! `explain`: prints the page of an error code. The pages are compiled in.

mod pages;

use crate::args::Explain;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::ui::json;
use formwork_core_model::{ErrorCode, OperationErrorCode, Suggest};

/// The agent runtime's error codes. Their pages are generated from a table in the reference documentation.
const AGENT_ERRORS: &str =
    include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/agent-errors.md"));

/// Prints the page of a code, or without one, every code with its title.
pub(crate) fn run(arguments: &Explain) -> Result<Exit, CommandError> {
    let Some(code) = &arguments.code else {
        let line = |code| format!("{code:<34} {}\n", title(&page(code).unwrap_or_default()));
        json::print_text(&codes().map(line).collect::<String>())?;
        return Ok(Exit::Done);
    };
    json::print_text(&page_of(code)?)?;
    Ok(Exit::Done)
}

/// The page of a code. The error suggests a similar code.
pub(super) fn page_of(code: &str) -> Result<String, CommandError> {
    page(code).ok_or_else(|| {
        let near = Suggest::default().nearest(code, codes()).map(str::to_owned);
        CommandError::UnknownCode { code: code.to_owned(), near }
    })
}

/// The page of a code: a compiled-in file, or else one generated from the table of agent errors.
fn page(code: &str) -> Option<String> {
    let embedded = pages::page(code).or_else(|| pages::provider_page(code));
    embedded.map(with_short_links).or_else(|| agent_page(code))
}

/// Shortens a page's relative links to the manual by dropping their `../docs/` prefix.
fn with_short_links(page: &str) -> String {
    page.replace("](../../../docs/reference/", "](../").replace("](../../../docs/", "](../../")
}

/// All codes: Formwork's own, those of providers, and those of the agent runtime.
pub(crate) fn codes() -> impl Iterator<Item = &'static str> {
    let own = ErrorCode::ALL.iter().map(|code| code.as_str());
    let providers = OperationErrorCode::ALL
        .iter()
        .map(|code| code.as_str())
        .chain([formwork_core_model::Failure::NOT_READY]);
    own.chain(providers).chain(agent_codes())
}

/// A page's title: the text after the code on its first line.
fn title(page: &str) -> &str {
    let line = page.lines().next().unwrap_or_default();
    line.split_once(": ").map_or(line, |(_, title)| title)
}

/// Each code with its HTTP status, its meaning and its remedy.
fn agent_rows() -> impl Iterator<Item = [&'static str; 4]> {
    AGENT_ERRORS.lines().filter_map(|line| {
        let (code, rest) = line.strip_prefix("| `")?.strip_suffix(" |")?.split_once("` | ")?;
        let mut cells = rest.split(" | ");
        Some([code, cells.next()?, cells.next()?, cells.next()?])
    })
}

fn agent_codes() -> impl Iterator<Item = &'static str> {
    agent_rows().map(|[code, ..]| code)
}

/// Builds the Markdown page of a code from its row in the table.
fn agent_page(code: &str) -> Option<String> {
    let [code, status, meaning, remedy] = agent_rows().find(|[known, ..]| *known == code)?;
    let (first, rest) = meaning.split_at_checked(1)?;
    let title = first.to_lowercase() + rest;
    Some(format!("# {code}: {title}\n\nHTTP {status}.\n\n## What to do\n\n{remedy}\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_code_has_a_page_that_names_it() {
        for code in codes() {
            let page = page(code).unwrap_or_else(|| panic!("`{code}` has no page"));
            assert!(
                page.starts_with(&format!("# {code}: ")),
                "the page of `{code}` does not begin with its name"
            );
            assert!(page.lines().count() >= 5, "the page of `{code}` says too little");
        }
    }

    #[test]
    fn the_page_of_a_precise_code_names_the_broader_one() {
        for code in ErrorCode::ALL {
            assert!(page(code.as_str()).is_some_and(|page| page.contains(code.sent_as())), "{code}");
        }
    }

    #[test]
    fn a_misspelt_code_is_recognised() {
        let near = |code| Suggest::default().nearest(code, codes());
        assert_eq!(near("unkown-property"), Some("unknown-property"));
        assert_eq!(near("name_conflict"), Some("NAME_CONFLICT"));
        assert_eq!(near("zzzzzzzz"), None);
    }
}
