//! Prints the syntax tree of generated Pkl as text. The layout is left to the formatter.

use super::fragment::multiline;
use super::tree::{ClassName, Code, Member, MemberKind, Piece, Symbol};
use formwork_rules::{is_invisible, is_joiner};
use pkl_data::{identifier, literal};
use std::fmt::Write as _;

pub(super) use pkl_data::identifier::in_source as quoted;

/// Prints expressions, using `name` to resolve symbols.
pub(super) struct Printer<'a> {
    pub(super) out: String,
    pub(super) name: &'a dyn Fn(Symbol) -> String,
    /// Whether a member's string of several lines is written between triple quotes. The formatter indents it.
    pub(super) multiline: bool,
}

impl Printer<'_> {
    /// Prints an expression.
    pub(super) fn code(&mut self, code: &Code) {
        match code {
            Code::Null => self.out.push_str("null"),
            Code::Bool(value) => self.out.push_str(if *value { "true" } else { "false" }),
            Code::Int(value) => self.int(*value),
            Code::Float(value) => {
                // Debug always has a fraction or an exponent, so that it stays a float.
                _ = write!(self.out, "{value:?}");
            }
            Code::Text(text) => self.interpolated(&[Piece::Text(text.clone())]),
            Code::Interpolated(pieces) => self.interpolated(pieces),
            Code::Name(symbol) => {
                let name = (self.name)(*symbol);
                self.out.push_str(&name);
            }
            Code::Member(subject, name) => {
                self.subject(subject);
                self.out.push('.');
                self.out.push_str(&quoted(name));
            }
            Code::Call(subject, name, arguments) => {
                if let Some(subject) = subject {
                    self.subject(subject);
                    self.out.push('.');
                }
                self.out.push_str(&quoted(name));
                self.out.push('(');
                for (index, argument) in arguments.iter().enumerate() {
                    if index > 0 {
                        self.out.push_str(", ");
                    }
                    self.code(argument);
                }
                self.out.push(')');
            }
            Code::Read(uri) => {
                self.out.push_str("read(\"");
                escape(uri, &mut self.out);
                self.out.push_str("\")");
            }
            Code::New(class, members) => self.new_object(class, members),
        }
    }

    fn int(&mut self, value: i64) {
        if value == i64::MIN {
            // Its magnitude does not fit in a Pkl integer literal.
            self.out.push_str("(-9223372036854775807 - 1)");
        } else {
            _ = write!(self.out, "{value}");
        }
    }

    /// Prints the receiver of a member access. A `new` expression needs parentheses there.
    fn subject(&mut self, subject: &Code) {
        let is_made = matches!(subject, Code::New(..));
        if is_made {
            self.out.push('(');
        }
        self.code(subject);
        if is_made {
            self.out.push(')');
        }
    }

    /// Prints a string literal with its interpolations. A JSON document gets `#` delimiters if they can hold it.
    fn interpolated(&mut self, pieces: &[Piece]) {
        let pound = if self.multiline && is_raw_json(pieces) { "#" } else { "" };
        self.out.extend([pound, "\""]);
        for piece in pieces {
            match piece {
                Piece::Text(text) if pound.is_empty() => escape(text, &mut self.out),
                Piece::Text(text) => self.out.push_str(text),
                Piece::Code(code) => {
                    self.out.extend(["\\", pound, "("]);
                    self.code(code);
                    self.out.push(')');
                }
            }
        }
        self.out.extend(["\"", pound]);
    }

    fn new_object(&mut self, class: &ClassName, members: &[Member]) {
        self.out.push_str("new ");
        match class {
            ClassName::Inferred => {}
            ClassName::BuiltIn(name) => {
                self.out.push_str(name);
                self.out.push(' ');
            }
            ClassName::Of(module, name) => {
                let module = (self.name)(*module);
                _ = write!(self.out, "{module}.{} ", quoted(name));
            }
        }
        self.body(members);
    }

    pub(super) fn body(&mut self, members: &[Member]) {
        if members.is_empty() {
            self.out.push_str("{}");
            return;
        }
        self.out.push_str("{\n");
        for member in members {
            self.member(member);
        }
        self.out.push('}');
    }

    pub(super) fn member(&mut self, member: &Member) {
        for note in &member.notes {
            self.note(note);
        }
        match &member.what {
            MemberKind::Property(name, value) => {
                self.out.push_str(&quoted(name));
                self.out.push_str(" = ");
                self.value(value);
            }
            MemberKind::Amended(name, members) => {
                self.out.push_str(&quoted(name));
                self.out.push(' ');
                self.body(members);
            }
            MemberKind::Entry(key, value) => {
                self.key(key);
                self.out.push_str(" = ");
                self.value(value);
            }
            MemberKind::AmendedEntry(key, members) => {
                self.key(key);
                self.out.push(' ');
                self.body(members);
            }
            MemberKind::Element(value) => self.value(value),
            MemberKind::Spread(value) => {
                self.out.push_str("...");
                self.code(value);
            }
            MemberKind::Nothing => return,
        }
        self.out.push('\n');
    }

    /// Prints the value of a member, with a string of several lines between triple quotes.
    fn value(&mut self, value: &Code) {
        match value {
            Code::Text(text) if self.multiline && text.trim().contains('\n') => {
                self.out.push_str("\"\"\"\n");
                for line in text.split('\n') {
                    // Editors remove spaces at the end of a line, so the last one is escaped.
                    let (line, end) = line.strip_suffix(' ').map_or((line, "\n"), |line| (line, "\\u{20}\n"));
                    self.out.push_str(&multiline(line));
                    self.out.push_str(end);
                }
                self.out.push_str("\"\"\"");
            }
            _ => self.code(value),
        }
    }

    /// Prints the key of an entry: `["key"]`.
    fn key(&mut self, key: &str) {
        self.out.push_str("[\"");
        escape(key, &mut self.out);
        self.out.push_str("\"]");
    }

    /// Prints a comment. Line breaks and control characters become spaces, so that it stays on one line.
    pub(super) fn note(&mut self, note: &str) {
        self.out.push_str("// ");
        self.out.extend(note.chars().map(|letter| if is_invisible(letter) { ' ' } else { letter }));
        self.out.push('\n');
    }
}

/// Whether a string is a JSON document that can be written between `#"` and `"#`, where its quotes need no
/// escape.
fn is_raw_json(pieces: &[Piece]) -> bool {
    let is_raw = |text: &str| multiline(text) == text && !text.contains("\"#") && !text.starts_with('#');
    matches!(pieces.first(), Some(Piece::Text(text)) if text.starts_with("{\"") || text.starts_with("[{\""))
        && pieces.iter().all(|piece| if let Piece::Text(text) = piece { is_raw(text) } else { true })
}

/// Appends a string as it is written between quotes, with invisible characters as code points.
pub(super) fn escape(text: &str, out: &mut String) {
    let has_short_escape = |letter| matches!(letter, '\n' | '\r' | '\t');
    literal::push_with_code_points(out, text, |letter| {
        (is_invisible(letter) || is_joiner(letter)) && !has_short_escape(letter)
    });
}

/// Whether a key can be a property name, with backticks if needed. It cannot contain a backtick or a line
/// break.
pub(super) fn is_name(key: &str) -> bool {
    identifier::is_plain_in_source(key)
        || (!key.is_empty()
            && key.chars().all(|letter| {
                letter.is_ascii_alphanumeric()
                    || matches!(letter, '$' | '_' | '-' | '.' | ':' | '/' | ' ' | '@' | '#')
            }))
}
