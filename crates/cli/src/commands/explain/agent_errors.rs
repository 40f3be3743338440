//! The agent runtime's error codes. Their pages are generated from a table in the reference documentation.

const TABLE: &str =
    include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/agent-errors.md"));

/// Each code with its HTTP status, its meaning and its remedy.
fn rows() -> impl Iterator<Item = [&'static str; 4]> {
    TABLE.lines().filter_map(|line| {
        let (code, rest) = line.strip_prefix("| `")?.strip_suffix(" |")?.split_once("` | ")?;
        let mut cells = rest.split(" | ");
        Some([code, cells.next()?, cells.next()?, cells.next()?])
    })
}

pub(super) fn codes() -> impl Iterator<Item = &'static str> {
    rows().map(|[code, ..]| code)
}

/// Builds the Markdown page of a code from its row in the table.
pub(super) fn page(code: &str) -> Option<String> {
    let [code, status, meaning, remedy] = rows().find(|[known, ..]| *known == code)?;
    let (first, rest) = meaning.split_at_checked(1)?;
    let title = first.to_lowercase() + rest;
    Some(format!("# {code}: {title}\n\nHTTP {status}.\n\n## What to do\n\n{remedy}\n"))
}
