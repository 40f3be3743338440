//! The index of error codes, made from the pages that `formwork explain` prints.

use crate::{GenerateError, root};
use formwork_core_model::ErrorCode;
use std::fmt::Write as _;
use std::fs;

/// The directory with a page for each code.
const PAGES: &str = "crates/cli/explain";

const INTRODUCTION: &str = "\
# Error codes

<!-- Generated from crates/cli/explain by `cargo xtask docs`. -->

`formwork explain CODE` prints the causes of an error and what to do. Codes in lower case are diagnostics about a source
or a plan. The others come from the API or a plugin. See also the [errors of AI agents](agent-errors.md) and the
[exit codes](output.md#exit-codes).

## Codes

";

const PRECISE: &str = "
## Precise codes

A precise code names one cause of the broader code in parentheses. In JSON, `code`, the HTTP status and the exit code are
those of the broader one. The precise one is `precise_code` in a diagnostic, and `meta.precise_code` in an error. Later
versions may add codes, so a script that does not know one should use `code`.

";

/// The page's path in the workspace, and its text.
pub(crate) fn page() -> Result<(String, String), GenerateError> {
    let failed = |source| GenerateError::File { path: PAGES.to_owned(), source };
    let mut pages = Vec::new();
    for entry in fs::read_dir(root().join(PAGES)).map_err(failed)? {
        let entry = entry.map_err(failed)?;
        let text = fs::read_to_string(entry.path()).map_err(failed)?;
        pages.push((entry.file_name().to_string_lossy().into_owned(), text));
    }
    pages.sort();
    Ok(("docs/reference/errors.md".to_owned(), render(&pages)))
}

/// Lists pages, each of which is a file's name and its text.
fn render(pages: &[(String, String)]) -> String {
    let mut broad = String::new();
    let mut precise = String::new();
    for (file, text) in pages {
        let heading = text.lines().next().unwrap_or_default().trim_start_matches("# ");
        let (code, title) = heading.split_once(": ").unwrap_or((heading, ""));
        let link = format!("[`{code}`](../../{PAGES}/{file})");
        // A precise code is one that is sent as another, broader code.
        let _ = match ErrorCode::parse(code).map(ErrorCode::sent_as).filter(|sent| *sent != code) {
            Some(sent) => writeln!(precise, "- {link} (`{sent}`): {title}"),
            None => writeln!(broad, "- {link}: {title}"),
        };
    }
    format!("{INTRODUCTION}{broad}{PRECISE}{precise}")
}

#[cfg(test)]
mod tests {
    use super::render;

    #[test]
    fn a_precise_code_is_listed_apart_with_its_broader_code() {
        let page = |code: &str| (format!("{code}.md"), format!("# {code}: a title\n\nMore.\n"));
        let index = render(&[page("drifted"), page("wrong-cluster")]);
        let (broad, precise) = index.split_once("## Precise codes").expect("two sections");
        assert!(broad.contains("- [`drifted`](../../crates/cli/explain/drifted.md): a title\n"), "{broad}");
        assert!(precise.ends_with("wrong-cluster.md) (`ambiguous-name`): a title\n"), "{precise}");
    }
}
