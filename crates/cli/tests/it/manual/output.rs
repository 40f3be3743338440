//! Compares the output that a page shows with the output of its commands.
//!
//! The shown lines must be printed in the same order, but a page may leave out lines. `…` matches any text. Spacing is
//! ignored, and so is text that differs between runs.

use super::page::{STEP, ShownOutput};
use regex_lite::Regex;
use std::sync::LazyLock;

static DIFFERS_BETWEEN_RUNS: LazyLock<Regex> = LazyLock::new(|| {
    let time = r"\d{4}-\d\d-\d\d([T ]\d\d:\d\d(:\d\d(\.\d+)?)?Z?)?";
    let id = r"\b[a-z]+_[0-9A-Za-z]{16,}\b";
    let hash = r"\b[0-9a-f]{8,}\b";
    let address = r"127\.0\.0\.1:\d+";
    Regex::new(&[time, id, hash, address].join("|")).expect("the patterns are valid")
});

/// A step's line has its duration only if the step was slow, so durations are removed and not masked.
static DURATION: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"\b(\d+m ?)?\d+(\.\d+)? ?(ms|s)\b").expect("the pattern is valid"));

/// The first shown line that its step did not print. `printed` is the output of the whole script.
pub(super) fn first_missing<'a>(shown: &'a ShownOutput, printed: &str) -> Option<&'a str> {
    let start = format!("{STEP}{}", shown.step);
    let from_start = printed.lines().skip_while(|line| *line != start).skip(1);
    let mut remaining = from_start.take_while(|line| !line.starts_with(STEP)).map(normalise);
    for line in shown.lines.iter().filter(|line| !matches!(line.trim(), "" | "…")) {
        let parts: Vec<String> = normalise(line).split('…').map(regex_lite::escape).collect();
        let pattern = Regex::new(&format!("^{}$", parts.join(".*"))).expect("the text is escaped");
        if !remaining.any(|candidate| pattern.is_match(&candidate)) {
            return Some(line);
        }
    }
    None
}

fn normalise(line: &str) -> String {
    let masked = DIFFERS_BETWEEN_RUNS.replace_all(line, "#");
    DURATION.replace_all(&masked, "").split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn shown_lines_are_printed_in_order_by_their_own_step() {
    let printed = "@@step 1\n+ create   page (file)\nnoise\ndone in 1.5s\n\n@@step 7\nNo changes\n";
    let missing = |lines: &[&str]| {
        let shown = ShownOutput { step: 1, lines: lines.iter().map(|&line| line.to_owned()).collect() };
        first_missing(&shown, printed).map(str::to_owned)
    };
    assert_eq!(missing(&["+ create page (…)", "…", "", "done in 0.1s"]), None);
    assert_eq!(missing(&["noise  0.3s"]), None);
    assert_eq!(missing(&["done in 0.1s", "noise"]).as_deref(), Some("noise"));
    assert_eq!(missing(&["+ create page"]).as_deref(), Some("+ create page"));
    assert_eq!(missing(&["No changes"]).as_deref(), Some("No changes"));
}
