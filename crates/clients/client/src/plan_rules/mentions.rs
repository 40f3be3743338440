//! Finds the property paths that a plan rule mentions, by scanning the tokens of its Pkl text. A *rule* is a Pkl module
//! that checks the changes of a plan.

use formwork_control::rule_engine::Mentions;
use pkl_parser::{TokenKind, tokenize};

/// The most paths that are kept. A rule can compute any number of them.
const MAX_PATHS: usize = 200;

/// The most characters of a computed path that is kept.
const MAX_PATH_LENGTH: usize = 200;

/// A token that is not trivia, with its text.
type Lexeme<'a> = (TokenKind, &'a str);

/// The paths that a rule reads with a literal, and the words of its strings that are not sentences.
pub(super) fn in_text(source: &str) -> Mentions {
    let (tokens, _) = tokenize(source);
    let tokens = tokens.iter().filter(|token| !token.kind.is_trivia());
    let tokens: Vec<Lexeme<'_>> = tokens.map(|token| (token.kind, token.span.text(source))).collect();
    let mut mentions = Mentions::default();
    for at in 0..tokens.len() {
        // Three forms count: a string without spaces, a call such as `.get("a.b")`, and `.after["a"]` or
        // `.before["a"]`.
        match &tokens[at..] {
            [(TokenKind::StringText, text), ..] if !text.contains(' ') => add_words(&mut mentions, text),
            [
                (TokenKind::Dot | TokenKind::QuestionDot, _),
                (_, "get" | "isKnown" | "isSecret"),
                rest @ ..,
            ] => {
                if let Some((path, rest)) = argument(rest, TokenKind::LeftParen, TokenKind::RightParen) {
                    let chained: Vec<String> = [path.to_owned()].into_iter().chain(keys(rest)).collect();
                    add_path(&mut mentions, &chained.join("."));
                }
            }
            [(TokenKind::Dot | TokenKind::QuestionDot, _), (_, "after" | "before"), rest @ ..] => {
                let keys = keys(rest);
                if !keys.is_empty() {
                    mentions.paths.insert(keys);
                }
            }
            _ => {}
        }
    }
    mentions
}

/// Whether a rule reads the properties that a change declares.
pub(super) fn reads_new_values(source: &str) -> bool {
    let (mut tokens, _) = tokenize(source);
    tokens.retain(|token| !token.kind.is_trivia());
    tokens.windows(2).any(|pair| {
        matches!(pair[0].kind, TokenKind::Dot | TokenKind::QuestionDot)
            && matches!(pair[1].span.text(source), "after" | "get" | "isKnown" | "isSecret")
    })
}

/// Adds a path with dots. All indices count as one.
pub(super) fn add_path(mentions: &mut Mentions, path: &str) {
    if mentions.paths.len() < MAX_PATHS && path.len() <= MAX_PATH_LENGTH {
        let key = |key: &str| String::from(if key.parse::<usize>().is_ok() { "0" } else { key });
        mentions.paths.insert(path.split('.').map(key).collect());
        add_words(mentions, path);
    }
}

/// Adds the dot-separated parts of a text that begin with a letter, since the rule may use them as keys.
fn add_words(mentions: &mut Mentions, text: &str) {
    let words = text.split('.').filter(|word| word.starts_with(|first: char| first.is_ascii_alphabetic()));
    mentions.words.extend(words.map(str::to_owned));
}

/// The keys in a chain such as `["a"][0].getOrNull("b")`.
fn keys(mut tokens: &[Lexeme<'_>]) -> Vec<String> {
    let mut keys = Vec::new();
    loop {
        let next = match tokens {
            [(TokenKind::BangBang, _), rest @ ..] => {
                tokens = rest;
                continue;
            }
            [(TokenKind::Dot | TokenKind::QuestionDot, _), (_, "getOrNull" | "containsKey"), rest @ ..] => {
                argument(rest, TokenKind::LeftParen, TokenKind::RightParen)
            }
            _ => argument(tokens, TokenKind::LeftBracket, TokenKind::RightBracket),
        };
        let Some((key, rest)) = next else { return keys };
        keys.push(key.to_owned());
        tokens = rest;
    }
}

/// The literal between two brackets at the start of some tokens, and the tokens after them.
fn argument<'t, 'a>(
    tokens: &'t [Lexeme<'a>],
    open: TokenKind,
    close: TokenKind,
) -> Option<(&'a str, &'t [Lexeme<'a>])> {
    match tokens {
        [(first, _), (TokenKind::Int, text), (last, _), rest @ ..]
        | [
            (first, _),
            (TokenKind::StringStart, _),
            (TokenKind::StringText, text),
            (TokenKind::StringEnd, _),
            (last, _),
            rest @ ..,
        ] if *first == open && *last == close => Some((*text, rest)),
        _ => None,
    }
}
