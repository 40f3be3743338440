//! Splits HCL just far enough to tell code from strings and comments, and to match brackets.

/// The most values, names and signs that are parsed together. The parser's tree takes about 200 bytes for each value,
/// however short that is written, so a limit on bytes alone does not bound its memory.
pub(crate) const MAX_TOKENS: usize = 2_000_000;

/// The error message for a text that is over the limit on tokens.
pub const TOO_MANY_TOKENS: &str = "it has more than 2,000,000 values, names and signs";

/// The number of values, names and signs in a text. The content of a string, spaces and comments do not count.
pub(crate) fn count(text: &str) -> usize {
    let counts = |token: &Token<'_>| match token.step {
        Step::Open(_) | Step::Number => true,
        Step::Close | Step::Gap => false,
        Step::Other => {
            matches!(token.within, Within::Lines | Within::Brackets) && !token.text.trim().is_empty()
        }
    };
    tokens(text).filter(counts).count()
}

/// Whether a text has too many tokens to be parsed.
pub fn has_too_many_tokens(text: &str) -> bool {
    text.len() > MAX_TOKENS && count(text) > MAX_TOKENS
}

/// The kind of text that is open.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Within<'a> {
    /// A body or an object, in which a line ends an expression.
    Lines,
    /// Other brackets, or an interpolation.
    Brackets,
    /// A string in quotes.
    Quotes,
    /// A heredoc, with the word that ends it.
    Heredoc(&'a str),
}

/// The effect of a token.
#[derive(Debug)]
pub enum Step<'a> {
    /// The start of a bracket, a string, a heredoc or an interpolation.
    Open(Within<'a>),
    /// The end of one of those. That of a heredoc has the line ends before and after its word.
    Close,
    /// A comment or a line end.
    Gap,
    /// A number, without its sign.
    Number,
    /// A name, an escape or any other character.
    Other,
}

/// A piece of a text.
#[derive(Debug)]
pub struct Token<'a> {
    /// The piece itself.
    pub text: &'a str,
    /// Its position, in bytes.
    pub offset: usize,
    /// Its effect.
    pub step: Step<'a>,
    /// The kind of text that is open before it.
    pub within: Within<'a>,
}

/// The tokens of a text, which together are the whole text.
pub fn tokens(text: &str) -> impl Iterator<Item = Token<'_>> {
    let mut open = Vec::new();
    let mut rest = text;
    std::iter::from_fn(move || {
        let first = rest.chars().next()?;
        let within = open.last().copied().unwrap_or(Within::Lines);
        let found = match within {
            Within::Lines | Within::Brackets => in_code(rest),
            Within::Quotes | Within::Heredoc(_) => in_text(rest, within),
        };
        let (step, length) = found.unwrap_or((Step::Other, first.len_utf8()));
        match step {
            Step::Open(inner) => open.push(inner),
            Step::Close => _ = open.pop(),
            Step::Gap | Step::Number | Step::Other => {}
        }
        let offset = text.len() - rest.len();
        let (token, after) = rest.split_at_checked(length).unwrap_or((rest, ""));
        rest = after;
        Some(Token { text: token, offset, step, within })
    })
}

/// The next token of an expression or a body, and its length; `None` for a character without an effect.
fn in_code(rest: &str) -> Option<(Step<'_>, usize)> {
    Some(match rest.as_bytes() {
        [b'<', b'<', ..] => {
            let word = line(&rest[2..]);
            (Step::Open(Within::Heredoc(word.trim_start_matches('-').trim())), word.len() + 2)
        }
        [b'"', ..] => (Step::Open(Within::Quotes), 1),
        [b'{', ..] if !begins_loop(&rest[1..]) => (Step::Open(Within::Lines), 1),
        [b'(' | b'[' | b'{', ..] => (Step::Open(Within::Brackets), 1),
        [b')' | b']' | b'}', ..] => (Step::Close, 1),
        [b'0'..=b'9', ..] => (Step::Number, number(rest)),
        [b'a'..=b'z' | b'A'..=b'Z' | b'_', ..] => {
            let is_in_name = |letter: char| letter.is_alphanumeric() || matches!(letter, '_' | '-');
            (Step::Other, rest.len() - rest.trim_start_matches(is_in_name).len())
        }
        _ => (Step::Gap, gap(rest)?),
    })
}

/// The length of the number that a text begins with.
fn number(text: &str) -> usize {
    let is_digit = |letter: char| letter.is_ascii_digit();
    let mut rest = text.trim_start_matches(is_digit);
    for marks in [&["."][..], &["e", "E", "e+", "E+", "e-", "E-"]] {
        let digits = marks
            .iter()
            .find_map(|mark| rest.strip_prefix(*mark).filter(|after| after.starts_with(is_digit)));
        rest = digits.unwrap_or(rest).trim_start_matches(is_digit);
    }
    text.len() - rest.len()
}

/// The next token of a string or a heredoc, and its length; `None` for a character without an effect.
fn in_text<'a>(rest: &str, within: Within<'_>) -> Option<(Step<'a>, usize)> {
    Some(match (rest.as_bytes(), within) {
        ([b'$', b'$', b'{', ..] | [b'%', b'%', b'{', ..], _) => (Step::Other, 3),
        ([b'$' | b'%', b'{', ..], _) => (Step::Open(Within::Brackets), 2),
        ([b'\\', b'\\' | b'"', ..], Within::Quotes) => (Step::Other, 2),
        ([b'"', ..], Within::Quotes) => (Step::Close, 1),
        // The line end after the word belongs to the heredoc.
        ([b'\n', ..], Within::Heredoc(word)) if line(&rest[1..]).trim() == word => {
            (Step::Close, line(&rest[1..]).len() + 2)
        }
        _ => return None,
    })
}

/// The length of the comment or line end that a text begins with.
fn gap(text: &str) -> Option<usize> {
    match text.as_bytes() {
        [b'\n', ..] => Some(1),
        [b'#', ..] | [b'/', b'/', ..] => Some(line(text).len()),
        [b'/', b'*', ..] => Some(text[2..].find("*/").map_or(text.len(), |at| at + 4)),
        _ => None,
    }
}

/// Whether the text after a brace is a `for` expression, and not an argument or a key of that name.
fn begins_loop(mut text: &str) -> bool {
    while let Some(length) = gap(text.trim_start()) {
        text = &text.trim_start()[length..];
    }
    let after = text.trim_start().strip_prefix("for").filter(|rest| rest.starts_with(char::is_whitespace));
    after.is_some_and(|rest| {
        rest.trim_start().starts_with(|first: char| first.is_alphabetic() || first == '_')
    })
}

/// The first line of a text.
fn line(text: &str) -> &str {
    text.split('\n').next().unwrap_or_default()
}
