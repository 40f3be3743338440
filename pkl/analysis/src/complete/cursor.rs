//! Finds what is being typed. Unfinished code loses its context in the parser, so a name is put at the cursor first.

use crate::Module;
use crate::module::{Occurrence, without_bom};
use crate::text::saturating_u32;
use pkl_parser::{Span, TokenKind, tokenize};
use std::rc::Rc;

/// The name that stands in for the word at the cursor while the module is parsed.
const PLACEHOLDER: &str = "completedHere";

/// The texts that may have to follow the placeholder for it to parse.
const ENDINGS: [&str; 5] = ["", " = 0", ")", ")\"", " {}"];

/// The syntactic position of the cursor, with the module in which that position was found.
pub(super) enum Cursor {
    /// In a name. The module has the placeholder in place of the word.
    Name { module: Rc<Module>, found: Occurrence, word: Span },
    /// In a string without escapes, which begins at `start`. In the module it is closed.
    String { module: Rc<Module>, start: u32, content: Span },
}

fn is_in_name(letter: char) -> bool {
    letter.is_alphanumeric() || matches!(letter, '_' | '$' | '`')
}

/// Parses a copy of the module in which a span is replaced.
fn parse_with_replacement(module: &Module, span: Span, with: &str) -> Rc<Module> {
    let text = module.text().as_str();
    Module::parse(module.uri(), [&text[..span.start as usize], with, &text[span.end as usize..]].concat())
}

/// Finds the name or string at an offset. Returns `None` where nothing can be completed, such as in a comment.
pub(super) fn at(module: &Rc<Module>, offset: u32) -> Option<Cursor> {
    let text = module.text().as_str();
    let (before, after) = text.split_at_checked(offset as usize)?;
    let (tokens, _) = tokenize(&without_bom(text));
    // The last token that starts before the cursor tells whether the cursor is in a string, a comment or code.
    let next = tokens.partition_point(|token| token.span.start < offset);
    let kind = |at: usize| tokens.get(at).map(|token| token.kind);
    if let Some(last) = next.checked_sub(1) {
        match tokens[last].kind {
            TokenKind::BlockComment if offset == tokens[last].span.end => {}
            TokenKind::StringEnd if offset == tokens[last].span.end => return None,
            TokenKind::StringStart | TokenKind::StringText => {
                // Only a string's first run of text is completed: none after an escape or an interpolation.
                let opening =
                    if kind(last) == Some(TokenKind::StringText) { last.checked_sub(1)? } else { last };
                let Span { start, end } = tokens[opening].span;
                if kind(opening) != Some(TokenKind::StringStart) || offset < end {
                    return None;
                }
                let closing = opening + 1 + usize::from(kind(opening + 1) == Some(TokenKind::StringText));
                return Some(if kind(closing) == Some(TokenKind::StringEnd) {
                    let content = Span::new(end, tokens[closing].span.start);
                    Cursor::String { module: Rc::clone(module), start, content }
                } else {
                    // The string is still open: close it so that the module parses.
                    let module = parse_with_replacement(module, Span::empty(offset), "\"");
                    Cursor::String { module, start, content: Span::new(end, offset) }
                });
            }
            TokenKind::LineComment
            | TokenKind::BlockComment
            | TokenKind::DocComment
            | TokenKind::Shebang
            | TokenKind::StringNewline
            | TokenKind::StringEscape
            | TokenKind::UnicodeEscape
            | TokenKind::InterpolationEnd
            | TokenKind::Int
            | TokenKind::Float => return None,
            _ => {}
        }
    }
    // The word extends to both sides of the cursor, and may be empty.
    let start = saturating_u32(before.trim_end_matches(is_in_name).len());
    let word = Span::new(start, saturating_u32(text.len() - after.trim_start_matches(is_in_name).len()));
    // Take the first ending with which the parser keeps the placeholder as a name in the tree.
    ENDINGS.iter().find_map(|ending| {
        let module = parse_with_replacement(module, word, &format!("{PLACEHOLDER}{ending}"));
        let found = module.name_at(start + 1).filter(|name| name.span.start == start)?;
        Some(Cursor::Name { module, found, word })
    })
}
