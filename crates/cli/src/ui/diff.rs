//! Line diffs of two texts.

use super::style::Styles;
use formwork_diagnostics::clean;
use owo_colors::OwoColorize as _;
use similar::{ChangeTag, TextDiff};
use std::fmt::Write as _;
use std::time::Duration;

/// The time limit for finding a minimal diff. After that, an approximate one is used.
pub(crate) const DIFF_TIMEOUT: Duration = Duration::from_secs(2);

/// The hunks of a unified diff with `context` lines of context. Each line begins with `margin`.
pub(super) fn hunks(old: &str, new: &str, context: usize, margin: &str, style: Styles) -> String {
    let mut text = String::new();
    let diff = TextDiff::configure().timeout(DIFF_TIMEOUT).diff_lines(old, new);
    for hunk in diff.unified_diff().context_radius(context).iter_hunks() {
        let _ = writeln!(text, "{margin}{}", hunk.header().style(style.quiet));
        for change in hunk.iter_changes() {
            let tone = match change.tag() {
                ChangeTag::Delete => style.error,
                ChangeTag::Insert => style.done,
                ChangeTag::Equal => style.quiet,
            };
            let line = format!("{}{}", change.tag(), clean(change.value().trim_end_matches(['\r', '\n'])));
            let _ = writeln!(text, "{margin}{}", line.style(tone));
        }
    }
    text
}
