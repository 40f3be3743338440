//! The live area of the terminal: the active steps, redrawn below the permanent output.

use crate::ui::text::{columns, fitted, terminal_width};
use owo_colors::{OwoColorize as _, Style};
use std::fmt::Write as _;
use std::io::stderr;

/// The width to assume if the terminal does not report one.
const WIDTH: usize = 80;

/// A line: a styled mark, then text that is already safe for a terminal.
#[derive(Clone, Debug)]
pub(super) struct Line {
    pub(super) mark: &'static str,
    pub(super) style: Style,
    pub(super) text: String,
}

impl Line {
    pub(super) fn plain(text: impl Into<String>) -> Self {
        Self { mark: "", style: Style::new(), text: text.into() }
    }

    fn push_to(&self, out: &mut String, text: &str) {
        if !self.mark.is_empty() {
            let _ = write!(out, "{} ", self.mark.style(self.style));
        }
        out.push_str(text.trim_end());
        out.push('\n');
    }
}

/// The live area, as the width in columns of each drawn line.
#[derive(Debug, Default)]
pub(super) struct Screen {
    drawn: Vec<usize>,
}

impl Screen {
    /// Erases the live area and prints a permanent line.
    pub(super) fn say(&mut self, line: &Line) {
        let mut out = if self.drawn.is_empty() { String::new() } else { self.erasure(width()) };
        line.push_to(&mut out, &line.text);
        crate::ui::write(format_args!("{out}"));
    }

    /// Replaces the live area with these lines. They are truncated to the terminal's width, so that the number of rows
    /// to erase is known.
    pub(super) fn draw(&mut self, lines: &[Line]) {
        let width = width();
        let mut out = self.erasure(width);
        for line in lines {
            // Some terminals wrap as soon as the last column is filled.
            let room =
                width.saturating_sub(1 + if line.mark.is_empty() { 0 } else { columns(line.mark) + 1 });
            let text = fitted(&line.text, room);
            line.push_to(&mut out, &text);
            self.drawn.push(columns(line.mark) + 1 + columns(&text));
        }
        if !out.is_empty() {
            crate::ui::write(format_args!("{out}"));
        }
    }

    /// The escape sequence that erases the live area. If the terminal has become narrower, lines may have wrapped.
    fn erasure(&mut self, width: usize) -> String {
        let rows: usize = self.drawn.drain(..).map(|columns| columns.div_ceil(width).max(1)).sum();
        if rows == 0 { String::new() } else { format!("\u{1b}[{rows}A\u{1b}[J") }
    }
}

fn width() -> usize {
    terminal_width(stderr()).unwrap_or(WIDTH)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_that_a_narrower_terminal_wrapped_are_taken_away_whole() {
        let mut screen = Screen { drawn: vec![70, 10] };
        assert_eq!(screen.erasure(80), "\u{1b}[2A\u{1b}[J");
        screen.drawn = vec![70, 10];
        assert_eq!(screen.erasure(30), "\u{1b}[4A\u{1b}[J");
        assert_eq!(screen.erasure(30), "");
    }
}
