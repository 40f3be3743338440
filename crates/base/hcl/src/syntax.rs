//! Parses the valid HCL that the parser rejects, by rewriting it first. Every rewrite keeps the offsets of all tokens.

use crate::tokens::{Step, Token, Within, tokens};
use hcl::edit::expr::Expression;
use hcl::edit::parser::{Error, parse_body, parse_expr};
use hcl::edit::structure::Body;
use hcl::edit::visit_mut::VisitMut;
use hcl::edit::{Span as _, Spanned};
use std::collections::BTreeSet;
use std::ops::Range;

/// Parses a file. Offsets, also that of an error, count each CRLF as one byte.
///
/// # Errors
/// It is not well formed. The error's line and column may be wrong.
pub fn parse_file(source: &str) -> Result<Body, Error> {
    let text = &source.replace("\r\n", "\n");
    // The text is rewritten only if the parser rejects it as it is.
    let mut body = parse_body(text).or_else(|_| parse_body(&without_repeated_keys(&respelled(text))))?;
    if text.contains("<<") {
        let returns = source.match_indices("\r\n").enumerate().map(|(before, (offset, _))| offset - before);
        Heredocs { text, returns: returns.collect() }.visit_body_mut(&mut body);
    }
    Ok(body)
}

/// Restores the white space that Terraform keeps in a heredoc: carriage returns, and the indentation of blank lines.
struct Heredocs<'t> {
    text: &'t str,
    /// The offsets of the line ends that had a carriage return.
    returns: BTreeSet<usize>,
}

impl VisitMut for Heredocs<'_> {
    fn visit_literal_mut(&mut self, literal: &mut Spanned<String>) {
        let Some(span) = literal.span() else { return };
        let mut end = span.start;
        // A quoted string has no line end as it is written, and so stays as it is.
        let mut originals = self.text.get(span).unwrap_or_default().split_inclusive('\n');
        let mut restored = String::new();
        for line in literal.value().split_inclusive('\n') {
            let Some(original) = originals.next().filter(|original| original.ends_with('\n')) else {
                restored.push_str(line);
                continue;
            };
            end += original.len();
            let kept = if original.trim().is_empty() { original } else { line };
            restored.push_str(kept.trim_end_matches('\n'));
            restored.push_str(if self.returns.contains(&(end - 1)) { "\r\n" } else { "\n" });
        }
        *literal.value_mut() = restored;
    }
}

/// A text with two kinds of tokens replaced.
///
/// HCL ignores line ends inside brackets and `for` expressions, but the parser rejects some of them, as in a condition that
/// continues on the next line of `{ for … }`. They become spaces, as do the comments there.
///
/// A number that is too large for a float becomes a name that nothing declares, so that it is never taken for another value.
fn respelled(text: &str) -> String {
    let mut respelled = String::with_capacity(text.len());
    for token in tokens(text) {
        match token.step {
            Step::Gap if token.within == Within::Brackets => respelled += &" ".repeat(token.text.len()),
            Step::Number if token.text.parse().is_ok_and(f64::is_infinite) => {
                respelled += &"_".repeat(token.text.len());
            }
            _ => respelled += token.text,
        }
    }
    respelled
}

/// The items of an open body or object.
#[derive(Default)]
struct Items {
    /// Whether they belong to a body, in which a repeated name is an error.
    is_body: bool,
    /// The offset of the current item.
    start: Option<usize>,
    /// The offset of its `=` or `:`.
    assignment: Option<usize>,
    /// The keys and the places of the earlier items.
    earlier: Vec<(Expression, Range<usize>)>,
}

impl Items {
    /// Records where the current item and its `=` or `:` begin, given a token directly between the braces.
    fn note(&mut self, token: &Token<'_>) {
        if matches!(token.step, Step::Gap) || token.text.trim().is_empty() {
            return;
        }
        self.start.get_or_insert(token.offset);
        if matches!(token.text, "=" | ":") {
            self.assignment.get_or_insert(token.offset);
        }
    }

    /// Ends the current item, and returns the place of the earlier item that has its key.
    fn end(&mut self, text: &str, end: usize) -> Option<Range<usize>> {
        let (start, assignment) = self.start.take().zip(self.assignment.take())?;
        if self.is_body {
            return None;
        }
        let key = parse_expr(text[start..assignment].trim_end()).ok()?;
        if let Some((_, place)) = self.earlier.iter_mut().find(|(other, _)| *other == key) {
            return Some(std::mem::replace(place, start..end));
        }
        self.earlier.push((key, start..end));
        None
    }
}

/// A text with spaces for each item of an object whose key comes again, since the last value counts.
fn without_repeated_keys(text: &str) -> String {
    let mut open = vec![Items { is_body: true, ..Items::default() }];
    let mut bytes = text.as_bytes().to_vec();
    for token in tokens(text) {
        let is_direct = token.within == Within::Lines;
        let is_heredoc_end = matches!((&token.step, token.within), (Step::Close, Within::Heredoc(_)));
        let Some(items) = open.last_mut() else { break };
        if is_direct {
            items.note(&token);
        }
        let after = token.offset + token.text.len();
        let mut repeated = None;
        match token.step {
            Step::Open(inner) => {
                let is_body = items.is_body && inner == Within::Lines && items.assignment.is_none();
                open.push(Items { is_body, ..Items::default() });
            }
            Step::Close => {
                repeated = items.end(text, token.offset);
                open.pop();
                // A heredoc has the line end that ends its item.
                if is_heredoc_end {
                    repeated = open.last_mut().and_then(|outer| outer.end(text, after));
                }
            }
            _ if is_direct && matches!(token.text, "\n" | ",") => repeated = items.end(text, after),
            _ => {}
        }
        // Blank out the overridden item, but keep its line ends.
        for byte in &mut bytes[repeated.unwrap_or_default()] {
            if *byte != b'\n' {
                *byte = b' ';
            }
        }
    }
    String::from_utf8_lossy(&bytes).into_owned()
}
