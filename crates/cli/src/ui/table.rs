//! Tables on stdout. On a terminal they fit its width: the last column wraps and the others are cut. In a pipe or a
//! file nothing is cut, nor in a table of names that users type.

use super::text;
use serde_json::Value;
use std::borrow::Cow;
use textwrap::{Options, WordSplitter};

/// The number of spaces between columns.
const GAP: usize = 2;
/// No column is narrowed below this width.
const MIN_COLUMN_WIDTH: usize = 8;

/// Items as a table with these columns, or a sentence where there are none.
pub(crate) fn of_items<'v>(
    columns: &[&str],
    items: impl IntoIterator<Item = &'v Value>,
    nothing: &str,
) -> String {
    let cells = |item: &Value| columns.iter().map(|column| cell(&item[*column])).collect();
    let rows: Vec<Vec<String>> = items.into_iter().map(cells).collect();
    if rows.is_empty() { format!("{nothing}\n") } else { of_rows(columns, &rows, room()) }
}

/// Rows as a table, or a sentence if there are none. The cells are made safe for a terminal.
pub(crate) fn render_or_say<const N: usize>(
    columns: [&str; N],
    rows: impl IntoIterator<Item = [String; N]>,
    nothing: &str,
) -> String {
    let rows = cleaned(rows);
    if rows.is_empty() { format!("{nothing}\n") } else { of_rows(&columns, &rows, room()) }
}

/// Like [`render_or_say`], for cells that must stay whole. The columns that do not fit follow below each row, apart from the `usual`
/// values, which are given with their columns.
pub(crate) fn uncut<const N: usize>(
    columns: [&str; N],
    rows: impl IntoIterator<Item = [String; N]>,
    usual: &[(&str, &str)],
    nothing: &str,
) -> String {
    let rows = cleaned(rows);
    match room() {
        _ if rows.is_empty() => format!("{nothing}\n"),
        Some(room) => folded(&columns, &rows, usual, room),
        None => of_rows(&columns, &rows, None),
    }
}

fn cleaned<const N: usize>(rows: impl IntoIterator<Item = [String; N]>) -> Vec<Vec<String>> {
    rows.into_iter().map(|row| row.iter().map(|cell| formwork_diagnostics::clean(cell)).collect()).collect()
}

/// Lays out the leading columns that fit in `room`, and names the other cells on indented lines.
fn folded(columns: &[&str], rows: &[Vec<String>], usual: &[(&str, &str)], room: usize) -> String {
    let widths = widths(columns, rows);
    let fits = |count: &usize| widths[..*count].iter().sum::<usize>() + GAP * (count - 1) <= room;
    let leading = (1..=columns.len()).rfind(fits).unwrap_or(1);
    let starts: Vec<Vec<String>> = rows.iter().map(|row| row[..leading].to_vec()).collect();
    let table = of_rows(&columns[..leading], &starts, None);
    let mut starts = table.lines().map(str::to_owned);
    let mut lines = Vec::from_iter(starts.next());
    for (start, row) in starts.zip(rows) {
        let mut below: Vec<String> = Vec::new();
        for (column, cell) in columns.iter().zip(row).skip(leading) {
            if cell.is_empty() || usual.contains(&(column, cell)) {
                continue;
            }
            let named = format!("{:GAP$}{}: {cell}", "", heading(column).to_lowercase());
            match below.last_mut() {
                Some(line) if text::columns(line) + text::columns(&named) <= room => line.push_str(&named),
                _ => below.push(named),
            }
        }
        lines.push(start);
        lines.extend(below);
    }
    lines.join("\n") + "\n"
}

/// The width that each column needs for its heading and its cells.
fn widths(columns: &[&str], rows: &[Vec<String>]) -> Vec<usize> {
    let width = |(at, column): (usize, &&str)| {
        rows.iter().map(|row| text::columns(&row[at])).fold(text::columns(&heading(column)), usize::max)
    };
    columns.iter().enumerate().map(width).collect()
}

/// The width of the terminal; `None` if stdout is not one.
fn room() -> Option<usize> {
    text::terminal_width(std::io::stdout())
}

/// Lays rows out, in at most `room` columns if there is a limit.
fn of_rows(columns: &[&str], rows: &[Vec<String>], room: Option<usize>) -> String {
    let headings: Vec<String> = columns.iter().copied().map(heading).collect();
    let mut widths = widths(columns, rows);
    if let Some(room) = room {
        narrow(&mut widths, room);
    }
    let mut table = String::new();
    for row in std::iter::once(&headings).chain(rows) {
        let (Some((last, cells)), Some(last_width)) = (row.split_last(), widths.last()) else { continue };
        let mut start = String::new();
        for (cell, width) in cells.iter().zip(&widths) {
            start += &text::padded(&text::fitted(cell, *width), width + GAP);
        }
        for line in wrapped(last, *last_width) {
            table.push_str(format!("{start}{line}").trim_end());
            table.push('\n');
            start = " ".repeat(text::columns(&start));
        }
    }
    table
}

/// A column's name as words in capitals: `NativeID` and `native_id` are `NATIVE ID`.
fn heading(column: &str) -> String {
    let mut words = String::new();
    for letter in column.chars() {
        if letter.is_uppercase() && words.ends_with(char::is_lowercase) {
            words.push(' ');
        }
        words.push(if letter == '_' { ' ' } else { letter });
    }
    words.to_uppercase()
}

/// Narrows the widest columns until the table fits. The first column identifies a row, so it is narrowed last.
fn narrow(widths: &mut [usize], room: usize) {
    let needed = widths.iter().sum::<usize>() + GAP * widths.len().saturating_sub(1);
    for _ in room..needed {
        let candidates = widths.iter_mut().enumerate().filter(|(_, width)| **width > MIN_COLUMN_WIDTH);
        let Some((_, width)) = candidates.max_by_key(|(at, width)| (*at > 0, **width)) else { return };
        *width -= 1;
    }
}

/// Wraps text to a width, at spaces where possible.
pub(super) fn wrapped(text: &str, width: usize) -> Vec<Cow<'_, str>> {
    textwrap::wrap(text, Options::new(width).word_splitter(WordSplitter::NoHyphenation))
}

/// A JSON value as the text of a cell.
pub(super) fn cell(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(cell) => formwork_diagnostics::clean(cell),
        Value::Array(items) => items.iter().map(cell).collect::<Vec<_>>().join(", "),
        other => text::json(other.to_string()),
    }
}

/// Prints the table of [`render_or_say`] as a command's result.
pub(crate) fn print<const N: usize>(
    columns: [&str; N],
    rows: impl IntoIterator<Item = [String; N]>,
    nothing: &str,
) -> std::io::Result<()> {
    super::json::print_text(&render_or_say(columns, rows, nothing))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn columns_are_as_wide_as_their_widest_cell() {
        let found = [
            json!({ "Label": "日本", "Resources": 12 }),
            json!({ "Label": "a", "Resources": 3, "Description": ["d", "e"] }),
        ];
        assert_eq!(
            of_items(&["Label", "Resources", "Description"], &found, "none"),
            "LABEL  RESOURCES  DESCRIPTION\n日本   12\na      3          d, e\n"
        );
        assert_eq!(of_items(&["Label"], [], "none"), "none\n");
    }

    #[test]
    fn headings_are_words() {
        assert_eq!(
            ["NativeID", "deletion_policy", "Label"].map(heading),
            ["NATIVE ID", "DELETION POLICY", "LABEL"]
        );
    }

    #[test]
    fn a_table_is_narrowed_only_where_there_is_a_limit() {
        let row = ["op_0123456789abc", "POSTGRES::Database::Table", "the server closed the connection"];
        let table = |room| of_rows(&["Id", "Type", "Error"], &[row.map(str::to_owned).to_vec()], room);
        assert!(table(None).ends_with(&format!("{}\n", row.join("  "))));
        assert_eq!(table(Some(77)), table(None));
        assert_eq!(
            table(Some(50)).lines().collect::<Vec<_>>(),
            [
                "ID                TYPE             ERROR",
                "op_0123456789abc  POSTGRES::Data…  the server",
                "                                   closed the",
                "                                   connection",
            ]
        );
    }

    #[test]
    fn columns_that_do_not_fit_follow_below_their_rows() {
        let rows =
            [["scans-dev-status", "/aws/lambda/scans-dev-status", "created"], ["key", "k-1", "failed"]];
        let rows = rows.map(|row| row.map(str::to_owned).to_vec());
        let columns = ["label", "id", "status"];
        let table = |room| folded(&columns, &rows, &[("status", "created")], room);
        assert_eq!(table(80), of_rows(&columns, &rows, None));
        assert_eq!(
            table(40).lines().collect::<Vec<_>>(),
            [
                "LABEL",
                "scans-dev-status",
                "  id: /aws/lambda/scans-dev-status",
                "key",
                "  id: k-1  status: failed"
            ]
        );
    }

    #[test]
    fn a_word_that_is_too_long_is_broken_between_characters() {
        assert_eq!(wrapped("日本語 abcdefg", 5), ["日本", "語", "abcde", "fg"]);
    }
}
