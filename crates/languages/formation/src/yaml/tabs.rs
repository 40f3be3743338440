//! A tab after a colon is valid YAML, but the parser rejects it before a plain scalar.

use super::place::Positions;
use saphyr_parser::{Event, Parser, ScalarStyle};
use std::borrow::Cow;

const TABBED: &str = ":\t";
const SPACED: &str = ": ";

/// Replaces the tab after each key's colon with a space, which moves no position. Strings keep their tabs.
pub(super) fn spaced(text: &str) -> Cow<'_, str> {
    if !text.contains(TABBED) {
        return Cow::Borrowed(text);
    }
    // Only the parser knows where strings are, so it first reads a copy in which all such tabs are replaced.
    let everywhere = text.replace(TABBED, SPACED);
    let positions = Positions::new(&everywhere);
    let mut parser = Parser::new_from_str(&everywhere);
    let mut result = String::with_capacity(text.len());
    while let Some(Ok((event, span))) = parser.next_event() {
        if let Event::Scalar(_, style, ..) = event
            && style != ScalarStyle::Plain
        {
            let span = positions.span(span);
            let is_quoted = matches!(style, ScalarStyle::SingleQuoted | ScalarStyle::DoubleQuoted);
            let span = if is_quoted { positions.scalar(span, style) } else { span };
            let start = (span.start as usize).max(result.len());
            result.push_str(&everywhere[result.len()..start]);
            result.push_str(&text[start..(span.end as usize).max(start)]);
        }
    }
    result.push_str(&everywhere[result.len()..]);
    Cow::Owned(result)
}
