//! Renders a diagnostic for people: the message, the location, the source line and a hint.

use crate::clean;
use crate::excerpt::Excerpt;
use formwork_core_model::{Diagnostic, ErrorCode, Severity, SourceMap, SourceRange};
use std::fmt::Write as _;

/// Whether to use colour. The text has the same meaning without it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Color {
    /// Plain text.
    #[default]
    Never,
    /// ANSI colours.
    Always,
}

/// The maximum length of a note, in characters, when the diagnostic also has a hint.
const NOTE_WIDTH: usize = 100;

/// Renders a diagnostic, ending with a newline. The source line is shown if `source` has the file. Its control
/// characters are made visible, and a long line is truncated around the location.
pub fn render_human(diagnostic: &Diagnostic, source: &SourceMap, color: Color) -> String {
    let mut out = Renderer { text: String::new(), color, width: gutter_width(diagnostic) };
    let style = match diagnostic.severity {
        Severity::Error => Style::Error,
        Severity::Warning => Style::Warning,
    };
    let severity = match diagnostic.severity {
        Severity::Error => "error",
        Severity::Warning => "warning",
    };
    out.paint(style, &format!("{severity}[{}]", diagnostic.shown_code()));
    out.paint(Style::Strong, &format!(": {}", clean(&headline(diagnostic))));
    out.text.push('\n');
    let hint = diagnostic.hint.as_deref().map(clean);
    let mut shown = false;
    if let Some(place) = &diagnostic.place {
        shown = out.place("-->", place, source, style, '^', hint.as_deref());
    } else if !diagnostic.path.is_root() {
        out.note(&format!("at: {}", clean(&diagnostic.path.to_string())));
    }
    for related in &diagnostic.related {
        let message = clean(&related.message);
        if !out.place(":::", &related.place, source, Style::Gutter, '-', Some(&message)) {
            out.note(&message);
        }
    }
    // A hint goes beside the underline if there is a source line, and into a note otherwise.
    if !shown && let Some(hint) = hint {
        out.note(&format!("hint: {hint}"));
    }
    for note in &diagnostic.notes {
        let note = clean(note);
        out.note(if diagnostic.hint.is_some() { truncate_list(&note) } else { note }.as_str());
    }
    out.note(&format!("explain: formwork explain {}", diagnostic.shown_code()));
    out.text
}

/// Returns the message without a list that a note repeats. The message includes the list for API clients.
fn headline(diagnostic: &Diagnostic) -> String {
    let message = diagnostic.message.as_str();
    let listed = diagnostic.notes.iter().find_map(|note| {
        let (word, list) = note.split_once(": ")?;
        let word = match word {
            "allowed" => "Allowed",
            "supported" => "Supported",
            _ => return None,
        };
        message.strip_suffix(&format!(". {word}: {list}"))
    });
    let Some(short) = listed else { return message.to_owned() };
    // The API's wording for an unknown property is reworded for people.
    let property = short.strip_prefix("Unknown ").and_then(|rest| rest.split_once(" field '"));
    match (diagnostic.code, property) {
        (ErrorCode::UnknownProperty, Some((title, name))) => {
            format!("`{title}` has no property `{}`", name.strip_suffix('\'').unwrap_or(name))
        }
        _ => short.to_owned(),
    }
}

/// Truncates a long list after one of its items.
fn truncate_list(note: &str) -> String {
    if note.chars().count() <= NOTE_WIDTH {
        return note.to_owned();
    }
    let kept: String = note.chars().take(NOTE_WIDTH).collect();
    match kept.rfind(", ") {
        Some(end) => format!("{}, …", &kept[..end]),
        None => format!("{kept}…"),
    }
}

/// The width of the largest line number that is shown.
fn gutter_width(diagnostic: &Diagnostic) -> usize {
    let places = diagnostic.place.iter().chain(diagnostic.related.iter().map(|related| &related.place));
    places.map(|place| place.line).max().map_or(1, |line| line.to_string().len())
}

#[derive(Clone, Copy)]
enum Style {
    Error,
    Warning,
    Strong,
    Gutter,
}

/// The rendered text so far. `width` is that of the line numbers' gutter.
struct Renderer {
    text: String,
    color: Color,
    width: usize,
}

impl Renderer {
    /// Appends text, in the colour of its style if colour is on.
    fn paint(&mut self, style: Style, text: &str) {
        if self.color == Color::Never {
            self.text.push_str(text);
            return;
        }
        let code = match style {
            Style::Error => "1;31",
            Style::Warning => "1;33",
            Style::Strong => "1",
            Style::Gutter => "1;34",
        };
        // Writing to a string can't fail.
        let _ = write!(self.text, "\u{1b}[{code}m{text}\u{1b}[0m");
    }

    /// Writes a location with its source line underlined. Returns whether the source was available.
    fn place(
        &mut self,
        arrow: &str,
        place: &SourceRange,
        source: &SourceMap,
        style: Style,
        mark: char,
        label: Option<&str>,
    ) -> bool {
        let pad = " ".repeat(self.width);
        self.text.push_str(&pad);
        self.paint(Style::Gutter, arrow);
        let _ = writeln!(self.text, " {}:{}:{}", clean(&place.file), place.line, place.column);
        let Some(file) = source.file(place) else { return false };
        let excerpt = Excerpt::from_line(file.line(place.line), place);
        self.paint(Style::Gutter, &format!("{pad} |"));
        self.text.push('\n');
        self.paint(Style::Gutter, &format!("{:>width$} |", place.line, width = self.width));
        if !excerpt.text.is_empty() {
            let _ = write!(self.text, " {}", excerpt.text);
        }
        self.text.push('\n');
        self.paint(Style::Gutter, &format!("{pad} |"));
        let _ = write!(self.text, " {}", " ".repeat(excerpt.before));
        let marks: String = std::iter::repeat_n(mark, excerpt.marked).collect();
        self.paint(style, &marks);
        if let Some(label) = label {
            self.text.push(' ');
            self.paint(style, label);
        }
        self.text.push('\n');
        true
    }

    /// Appends a line such as `= hint: …`.
    fn note(&mut self, note: &str) {
        let pad = " ".repeat(self.width);
        self.paint(Style::Gutter, &format!("{pad} ="));
        let _ = writeln!(self.text, " {note}");
    }
}
