//! Tables on stdout.

use super::text;
use serde_json::Value;

/// Items as a table with these columns, or a sentence where there are none.
pub(crate) fn of_items<'v>(
    columns: &[&str],
    items: impl IntoIterator<Item = &'v Value>,
    nothing: &str,
) -> String {
    let cells = |item: &Value| columns.iter().map(|column| cell(&item[*column])).collect();
    let rows: Vec<Vec<String>> = items.into_iter().map(cells).collect();
    if rows.is_empty() { format!("{nothing}\n") } else { of_rows(columns, &rows) }
}

/// Rows as a table, or a sentence if there are none. The cells are made safe for a terminal.
pub(crate) fn of<const N: usize>(
    columns: [&str; N],
    rows: impl IntoIterator<Item = [String; N]>,
    nothing: &str,
) -> String {
    let cells = |row: [String; N]| row.iter().map(|cell| formwork_diagnostics::clean(cell)).collect();
    let rows: Vec<Vec<String>> = rows.into_iter().map(cells).collect();
    if rows.is_empty() { format!("{nothing}\n") } else { of_rows(&columns, &rows) }
}

fn of_rows(columns: &[&str], rows: &[Vec<String>]) -> String {
    let heading: Vec<String> = columns.iter().map(|column| column.to_uppercase()).collect();
    let width = |at: usize| {
        std::iter::once(&heading).chain(rows).map(|row| text::columns(&row[at])).max().unwrap_or(0)
    };
    let widths: Vec<usize> = (0..columns.len()).map(width).collect();
    let mut table = String::new();
    for row in std::iter::once(&heading).chain(rows) {
        let cells = row.iter().zip(&widths).map(|(cell, width)| {
            let padding = " ".repeat(width.saturating_sub(text::columns(cell)));
            format!("{cell}{padding}")
        });
        table.push_str(cells.collect::<Vec<_>>().join("  ").trim_end());
        table.push('\n');
    }
    table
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
}
