//! The lines of progress that `formwork` prints without a terminal.

/// Whether a line reports a running or finished step. The status lines of a slow plan or apply have the same mark as a
/// running step, but a time or fixed words follow it.
pub fn is_step_progress(line: &str) -> bool {
    let is_status = |text: &str| {
        text.starts_with(|first: char| first.is_ascii_digit())
            || text.starts_with("still running")
            || text.starts_with("waiting for ")
    };
    line.starts_with('✓') || line.strip_prefix("… ").is_some_and(|text| !is_status(text))
}
