//! Rejects the expressions on which the recursive HCL parser could overflow its stack, before it sees them.
//!
//! Only brackets may nest in a variables file, so every template is rejected here at its first character, and so is
//! every operator that is not part of a short calculation with numbers.

/// The maximum nesting depth of a value.
pub(super) const MAX_DEPTH: usize = 100;

/// The most operators in one calculation.
const MAX_OPERATORS: usize = 16;

/// A part of the text that must not be parsed.
pub(super) struct Rejected<'t> {
    /// Its position, in bytes.
    pub(super) at: usize,
    /// The variable that it belongs to.
    pub(super) variable: &'t str,
    /// The kind of expression; `None` if brackets are nested too deeply.
    pub(super) what: Option<&'static str>,
}

/// Checks a text whose lines end with line feeds. Syntax errors are left to the parser.
pub(super) fn screen(text: &str) -> Result<(), Rejected<'_>> {
    let mut at = 0;
    let mut depth = 0_usize;
    let mut previous = '\n';
    let mut word = "";
    let mut variable = "";
    let mut operators = 0;
    while let Some(first) = text[at..].chars().next() {
        let rest = &text[at..];
        let rejected = move |what| Rejected { at, variable, what };
        let template = || rejected(Some("a template"));
        if let Some(length) = blank(rest) {
            at += length;
            continue;
        }
        let mut length = first.len_utf8();
        if "=:,".contains(first) {
            operators = 0;
        }
        let has_operands = || {
            let next = rest[1..].trim_start_matches(' ');
            (previous.is_ascii_digit() || previous == ')')
                && next.starts_with(|character: char| character.is_ascii_digit() || character == '(')
        };
        match first {
            '"' => length = quoted(rest).ok_or_else(template)?,
            '<' if rest.starts_with("<<") => length = heredoc(rest).ok_or_else(template)?,
            '[' | '{' | '(' if depth == MAX_DEPTH => return Err(rejected(None)),
            '[' | '{' | '(' => depth += 1,
            ']' | '}' | ')' => depth = depth.saturating_sub(1),
            '=' if depth == 0 && previous != '=' => variable = word,
            // A minus in this position is a sign, not an operator.
            '-' if "=:,[({".contains(previous) => {}
            '+' | '-' | '*' | '/' if operators < MAX_OPERATORS && has_operands() => operators += 1,
            '0'..='9' => length = number(rest),
            // Before the first variable, the parser stops at once and has the better message.
            _ if variable.is_empty() && !is_in_word(first) => {}
            '?' => return Err(rejected(Some("a condition"))),
            '=' if previous == '=' => return Err(rejected(Some("an operation"))),
            '-' | '+' | '*' | '/' | '%' | '!' | '<' | '>' | '&' | '|' => {
                return Err(rejected(Some("an operation")));
            }
            _ if is_in_word(first) => {
                length =
                    rest.find(|character| !is_in_word(character) && character != '-').unwrap_or(rest.len());
                word = &rest[..length];
            }
            _ => {}
        }
        at += length;
        previous = first;
    }
    Ok(())
}

fn is_in_word(character: char) -> bool {
    character.is_alphanumeric() || character == '_'
}

/// The length of the white space or comment at the start, if there is one.
fn blank(rest: &str) -> Option<usize> {
    if rest.starts_with('#') || rest.starts_with("//") {
        Some(rest.find('\n').unwrap_or(rest.len()))
    } else if let Some(comment) = rest.strip_prefix("/*") {
        Some(comment.find("*/").map_or(rest.len(), |end| end + 4))
    } else {
        rest.starts_with([' ', '\t', '\n']).then_some(1)
    }
}

/// The length of the number at the start, with the sign of its exponent.
fn number(rest: &str) -> usize {
    let is_part = |(at, character): &(usize, char)| {
        character.is_ascii_digit()
            || ".eE".contains(*character)
            || "+-".contains(*character) && rest[..*at].ends_with(['e', 'E'])
    };
    rest.char_indices().take_while(is_part).count()
}

/// The length of the quoted string at the start; `None` if it is a template.
fn quoted(rest: &str) -> Option<usize> {
    let mut characters = rest.char_indices().skip(1);
    let mut end = rest.len();
    while let Some((at, character)) = characters.next() {
        if character == '\\' {
            characters.next();
        } else if character == '"' {
            end = at + 1;
            break;
        }
    }
    is_literal(&rest[..end]).then_some(end)
}

/// The length of the heredoc at the start; `None` if it is a template.
fn heredoc(rest: &str) -> Option<usize> {
    let mut lines = rest.split_inclusive('\n');
    let opening = lines.next().unwrap_or_default();
    let delimiter = opening.trim_start_matches(['<', '-']).trim_end();
    let mut end = opening.len();
    for line in lines {
        end += line.len();
        let after = line.trim_start_matches([' ', '\t']).strip_prefix(delimiter);
        if let Some(after) =
            after.filter(|after| !after.starts_with(|character| is_in_word(character) || character == '-'))
        {
            end -= after.len();
            break;
        }
    }
    is_literal(&rest[..end]).then_some(end)
}

/// Whether each `${` and `%{` is escaped by doubling its first character.
fn is_literal(text: &str) -> bool {
    [("${", '$'), ("%{", '%')]
        .into_iter()
        .all(|(marker, escape)| text.match_indices(marker).all(|(at, _)| text[..at].ends_with(escape)))
}
