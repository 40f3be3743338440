//! Writes HCL's native syntax, laid out as `tofu fmt` leaves it. All text passes through here, so none of it is ever
//! evaluated.

use formwork_model::Json;
use std::collections::BTreeSet;
use std::fmt::Write as _;

/// The widest list that stays on one line, in characters.
const WIDEST_LIST: usize = 80;
const HEREDOC_END: &str = "EOT";
/// The names that have a meaning of their own as the key of an object.
const KEYWORDS: [&str; 4] = ["for", "null", "true", "false"];

#[derive(Clone)]
pub(super) enum Expression {
    /// Code on one line: a number, a keyword or a traversal.
    Code(String),
    Template(Vec<Piece>),
    List(Vec<Expression>),
    Object(Vec<(String, Expression)>),
    Call(&'static str, Vec<Expression>),
}

#[derive(Clone)]
pub(super) enum Piece {
    Text(String),
    Value(Expression),
}

impl Expression {
    pub(super) fn text(text: &str) -> Self {
        Self::Template(vec![Piece::Text(text.to_owned())])
    }

    pub(super) fn literal(value: &Json) -> Self {
        match value {
            Json::String(text) => Self::text(text),
            Json::Array(items) => Self::List(items.iter().map(Self::literal).collect()),
            Json::Object(members) => Self::Object(
                members.iter().map(|(key, member)| (key.clone(), Self::literal(member))).collect(),
            ),
            Json::Null | Json::Bool(_) | Json::Number(_) => Self::Code(value.to_string()),
        }
    }

    /// A template whose adjacent texts are joined, so that each `${` is seen whole.
    pub(super) fn template(pieces: Vec<Piece>) -> Self {
        let mut joined: Vec<Piece> = Vec::new();
        let flat = pieces.into_iter().flat_map(|piece| match piece {
            Piece::Value(Self::Template(inner)) => inner,
            other => vec![other],
        });
        for piece in flat {
            match (joined.last_mut(), piece) {
                (_, Piece::Text(text)) if text.is_empty() => {}
                (Some(Piece::Text(last)), Piece::Text(text)) => last.push_str(&text),
                (_, piece) => joined.push(piece),
            }
        }
        Self::Template(joined)
    }

    /// The code on one line.
    pub(super) fn inline(&self) -> String {
        let list = |items: &[Self]| items.iter().map(Self::inline).collect::<Vec<_>>().join(", ");
        match self {
            Self::Code(code) => code.clone(),
            Self::Template(pieces) => format!("\"{}\"", template_text(pieces, true)),
            Self::List(items) => format!("[{}]", list(items)),
            Self::Object(members) if members.is_empty() => "{}".to_owned(),
            Self::Object(members) => {
                let members =
                    members.iter().map(|(name, value)| format!("{} = {}", key(name), value.inline()));
                format!("{{ {} }}", members.collect::<Vec<_>>().join(", "))
            }
            Self::Call(function, arguments) => format!("{function}({})", list(arguments)),
        }
    }

    /// The code, whose first line is already indented by `indent`.
    pub(super) fn laid_out(&self, indent: &str) -> String {
        let inner = format!("{indent}  ");
        match self {
            Self::Object(members) if !members.is_empty() => {
                let lines: Vec<_> =
                    members.iter().map(|(name, value)| (key(name), value.laid_out(&inner))).collect();
                format!("{{\n{}{indent}}}", aligned(&lines, &inner))
            }
            Self::List(items) => {
                let lines: Vec<String> = items.iter().map(|item| item.laid_out(&inner)).collect();
                let joined = lines.join(", ");
                if !joined.contains('\n') && (lines.len() < 2 || joined.chars().count() <= WIDEST_LIST) {
                    return format!("[{joined}]");
                }
                format!("[\n{inner}{},\n{indent}]", lines.join(&format!(",\n{inner}")))
            }
            Self::Call(function, arguments) if arguments.len() == 1 => {
                format!("{function}({})", arguments[0].laid_out(indent))
            }
            _ => self.inline(),
        }
    }

    /// A text of several lines as an indented heredoc; `None` if that would not give exactly the same text.
    fn heredoc(&self, indent: &str) -> Option<String> {
        let Self::Template(pieces) = self else { return None };
        let Some(Piece::Text(last)) = pieces.last() else { return None };
        let is_unsafe = |piece: &Piece| match piece {
            Piece::Text(text) => {
                text.contains(|letter: char| letter != '\n' && is_invisible(letter))
                    || ["$${", "%%{"].iter().any(|doubled| text.contains(doubled))
                    || text.ends_with('$')
            }
            Piece::Value(_) => false,
        };
        let text = template_text(pieces, false);
        let lines: Vec<&str> = text.lines().collect();
        let is_lost = |line: &&str| line.trim() == HEREDOC_END || !line.is_empty() && line.trim().is_empty();
        // The least indentation is removed from all lines, so one line must have none of its own.
        let has_margin =
            lines.first().is_some_and(|line| line.starts_with(|first: char| first.is_ascii_graphic()));
        if lines.len() < 2 || !has_margin || pieces.iter().any(is_unsafe) || lines.iter().any(is_lost) {
            return None;
        }
        let mut code = format!("<<-{HEREDOC_END}\n");
        for line in lines {
            if !line.is_empty() {
                let _ = write!(code, "{indent}  {line}");
            }
            code.push('\n');
        }
        let _ = write!(code, "{indent}{HEREDOC_END}");
        Some(if last.ends_with('\n') { code } else { format!("chomp({code}\n{indent})") })
    }
}

/// Whether a character must be escaped: a control character, a line separator or a bidirectional control.
fn is_invisible(letter: char) -> bool {
    letter.is_control() || matches!(letter, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}' | '\u{feff}')
}

/// The inside of a quoted template, or of a heredoc, which has no backslash escapes.
fn template_text(pieces: &[Piece], is_quoted: bool) -> String {
    let mut code = String::new();
    for (position, piece) in pieces.iter().enumerate() {
        let text = match piece {
            Piece::Text(text) => text,
            Piece::Value(value) => {
                let _ = write!(code, "${{{}}}", value.inline());
                continue;
            }
        };
        let precedes_value = position + 1 < pieces.len();
        for (offset, letter) in text.char_indices() {
            let rest = &text[offset + letter.len_utf8()..];
            // Such a sign would be read as the first half of an escape.
            let joins_escape = || {
                let after_run = rest.trim_start_matches(letter);
                after_run.starts_with('{') || letter == '$' && after_run.is_empty() && precedes_value
            };
            match letter {
                '$' | '%' if rest.starts_with('{') => code.extend([letter, letter]),
                _ if !is_quoted => code.push(letter),
                '"' | '\\' => code.extend(['\\', letter]),
                '\n' => code.push_str("\\n"),
                '\r' => code.push_str("\\r"),
                '\t' => code.push_str("\\t"),
                _ if is_invisible(letter) || matches!(letter, '$' | '%') && joins_escape() => {
                    let _ = write!(code, "\\u{:04x}", u32::from(letter));
                }
                _ => code.push(letter),
            }
        }
    }
    code
}

/// A string literal.
pub(super) fn quoted(text: &str) -> String {
    Expression::text(text).inline()
}

pub(super) fn is_identifier(name: &str) -> bool {
    name.starts_with(|first: char| first.is_ascii_alphabetic() || first == '_')
        && name.chars().all(is_in_identifier)
}

fn is_in_identifier(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || matches!(letter, '_' | '-')
}

/// An object's key, in quotes unless it is an identifier other than a keyword.
fn key(name: &str) -> String {
    if is_identifier(name) && !KEYWORDS.contains(&name) { name.to_owned() } else { quoted(name) }
}

/// The step of a traversal that selects an attribute.
pub(super) fn attribute_step(name: &str) -> String {
    if is_identifier(name) { format!(".{name}") } else { format!("[{}]", quoted(name)) }
}

/// Assignments, with the equals signs of adjacent single lines below each other.
pub(super) fn aligned(assignments: &[(String, String)], indent: &str) -> String {
    let mut code = String::new();
    let is_single = |assignment: &(String, String)| !assignment.1.contains('\n');
    for run in assignments.chunk_by(|above, below| is_single(above) && is_single(below)) {
        let width = run.iter().map(|(name, _)| name.chars().count()).max().unwrap_or_default();
        for (name, value) in run {
            let _ = writeln!(code, "{indent}{name:width$} = {value}");
        }
    }
    code
}

/// The contents of a block.
#[derive(Clone, Default)]
pub(super) struct Body {
    /// Terraform's own arguments, which come first.
    pub(super) leading: Vec<(String, Expression)>,
    pub(super) attributes: Vec<(String, Expression)>,
    /// The nested blocks, each with the code before its brace.
    pub(super) blocks: Vec<(String, Body)>,
    /// Terraform's own arguments that come last.
    pub(super) trailing: Vec<(String, Expression)>,
}

impl Body {
    pub(super) fn set(&mut self, name: &str, value: Expression) {
        self.attributes.push((name.to_owned(), value));
    }

    pub(super) fn is_empty(&self) -> bool {
        self.leading.is_empty()
            && self.attributes.is_empty()
            && self.blocks.is_empty()
            && self.trailing.is_empty()
    }

    /// The whole block, with a final line break.
    pub(super) fn block(&self, header: &str, indent: &str) -> String {
        if self.is_empty() {
            return format!("{indent}{header} {{}}\n");
        }
        let inner = format!("{indent}  ");
        let mut parts = paragraphs(&self.leading, &inner);
        parts.extend(paragraphs(&self.attributes, &inner));
        parts.extend(self.blocks.iter().map(|(header, body)| body.block(header, &inner)));
        parts.extend(paragraphs(&self.trailing, &inner));
        format!("{indent}{header} {{\n{}{indent}}}\n", parts.join("\n"))
    }
}

/// One paragraph with the arguments that fit on a line, and one for each other.
fn paragraphs(attributes: &[(String, Expression)], indent: &str) -> Vec<String> {
    let code = |value: &Expression| value.heredoc(indent).unwrap_or_else(|| value.laid_out(indent));
    let assignments = attributes.iter().map(|(name, value)| (name.clone(), code(value)));
    let (long, short): (Vec<_>, Vec<_>) = assignments.partition(|(_, code)| code.contains('\n'));
    let mut all = vec![aligned(&short, indent)];
    all.extend(long.chunks(1).map(|assignment| aligned(assignment, indent)));
    all.retain(|paragraph| !paragraph.is_empty());
    all
}

/// The names that are taken, each with its scope, such as a resource type.
#[derive(Default)]
pub(super) struct Names(BTreeSet<(String, String)>);

impl Names {
    /// Reserves and returns an identifier that resembles `wanted`, and is unique in `scope`.
    pub(super) fn claim(&mut self, scope: &str, wanted: &str) -> String {
        let words = wanted.split(|letter| !is_in_identifier(letter)).filter(|word| !word.is_empty());
        let mut base = words.collect::<Vec<_>>().join("_");
        if !is_identifier(&base) {
            base.insert(0, '_');
        }
        let mut name = base.clone();
        let mut number = 1;
        while !self.0.insert((scope.to_owned(), name.clone())) {
            number += 1;
            name = format!("{base}_{number}");
        }
        name
    }
}
