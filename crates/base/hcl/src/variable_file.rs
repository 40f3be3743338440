//! Cuts variables out of a variable file.

use crate::tokens::{Step, Within, tokens};
use crate::{has_too_many_tokens, literal, parse_file};
use hcl::edit::Span as _;
use serde_json::{Map, Value};

/// The deepest nesting of brackets and quotes in a shallow text.
const MAX_DEPTH: usize = 16;

/// The values that were cut out of a file, and its remaining text unless that sets no variable.
pub type SplitFile = (Map<String, Value>, Option<String>);

/// Cuts the variables that `is_taken` accepts out of the file with this name. Returns `None` if the file is malformed, or if
/// one of them is not a literal on lines of its own.
pub fn split_variable_file(name: &str, text: &str, is_taken: &dyn Fn(&str) -> bool) -> Option<SplitFile> {
    if is_json(name) { split_json(text, is_taken) } else { split_hcl(text, is_taken) }
}

/// Whether a file is safe to parse on an ordinary stack, whoever has written it. The parser recurses for each bracket, operator
/// and template, so it may have only the first, and few of those.
pub fn is_shallow(name: &str, text: &str) -> bool {
    // That parser has its own limit.
    if is_json(name) {
        return true;
    }
    let mut depth = 0_usize;
    let mut previous = "";
    for token in tokens(text) {
        let is_code = matches!(token.within, Within::Lines | Within::Brackets);
        let is_allowed = match token.step {
            Step::Open(_) => {
                depth += 1;
                is_code && depth <= MAX_DEPTH
            }
            Step::Close => {
                depth = depth.saturating_sub(1);
                true
            }
            Step::Gap => continue,
            Step::Other if !is_code || token.text.trim().is_empty() => continue,
            Step::Other if token.text == "=" => previous != "=",
            Step::Other if token.text == "-" => ["=", ":", ",", "[", "("].contains(&previous),
            Step::Other | Step::Number => token
                .text
                .starts_with(|first: char| first.is_alphanumeric() || matches!(first, '_' | ':' | ',')),
        };
        if !is_allowed {
            return false;
        }
        previous = token.text;
    }
    true
}

fn is_json(name: &str) -> bool {
    name.rsplit('.').next() == Some("json")
}

fn split_json(text: &str, is_taken: &dyn Fn(&str) -> bool) -> Option<SplitFile> {
    let all: Map<String, Value> = serde_json::from_str(text).ok()?;
    let (values, rest): (Map<String, Value>, Map<String, Value>) =
        all.into_iter().partition(|(name, _)| is_taken(name));
    Some((values, (!rest.is_empty()).then(|| Value::Object(rest).to_string())))
}

/// Removes whole lines, so that the rest is the same whatever the values are.
fn split_hcl(text: &str, is_taken: &dyn Fn(&str) -> bool) -> Option<SplitFile> {
    if has_too_many_tokens(text) {
        return None;
    }
    let body = parse_file(text).ok()?;
    // The parser counts the end of a line as one byte.
    let parsed = text.replace("\r\n", "\n");
    let line_ends: Vec<usize> = parsed.match_indices('\n').map(|(at, _)| at).collect();
    let line_at = |offset: usize| line_ends.partition_point(|end| *end < offset);
    let mut values = Map::new();
    let mut is_cut = vec![false; line_ends.len() + 1];
    let mut others = 0;
    for attribute in body.attributes() {
        if is_taken(attribute.key.as_str()) {
            values.insert(attribute.key.as_str().to_owned(), literal(&attribute.value)?);
            let span = attribute.span()?;
            is_cut.get_mut(line_at(span.start)..=line_at(span.end.saturating_sub(1)))?.fill(true);
        } else {
            others += 1;
        }
    }
    let kept = text.split_inclusive('\n').zip(is_cut).filter(|(_, is_cut)| !*is_cut);
    let rest: String = kept.map(|(line, _)| line).collect();
    let is_intact = body.blocks().next().is_none()
        && parse_file(&rest).is_ok_and(|body| body.attributes().count() == others);
    is_intact.then(|| (values, (others > 0).then_some(rest)))
}
