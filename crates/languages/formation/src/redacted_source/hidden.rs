//! Collects the byte ranges of a template's possible secrets, and masks them before its lines appear in a diagnostic.

use super::BLANK;
use crate::expression::{Form, Token, tokens};
use crate::item::Item;
use formwork_core_model::{Json, Span, as_text};
use std::borrow::Cow;
use std::collections::HashSet;
use std::ops::Range;

/// The values that are hidden in a text.
pub(super) struct Hidden<'t> {
    text: &'t str,
    ranges: Vec<Range<usize>>,
    /// The hidden values that are written as aliases. Their text is at their anchors.
    aliased: HashSet<String>,
    /// The names that hidden expressions use.
    names: HashSet<String>,
}

impl<'t> Hidden<'t> {
    pub(super) fn in_text(text: &'t str) -> Self {
        Self { text, ranges: Vec::new(), aliased: HashSet::new(), names: HashSet::new() }
    }

    /// Hides all texts and numbers in a value, but not the names in its expressions. Its depth is bounded by that of
    /// what can be read.
    pub(super) fn literals(&mut self, item: Item<'_>) {
        match (item.value, Form::from_value(item.value)) {
            (Json::String(_) | Json::Number(_), _) => self.scalar(item),
            (_, Form::Param(name)) => _ = self.names.insert(name.to_owned()),
            (_, Form::Ref(_) | Form::RefAttr(_)) => {}
            (_, Form::Sub(text)) => {
                self.names.extend(tokens(text).into_iter().filter_map(|token| match token {
                    Token::Name(name) => Some(name.to_owned()),
                    Token::Text(_) => None,
                }));
                if let Some(text) = item.get("sub") {
                    self.around_names(text);
                }
            }
            _ => children(item).for_each(|child| self.literals(child)),
        }
    }

    /// Whether a hidden expression uses the parameter of this name.
    pub(super) fn uses(&self, name: &str) -> bool {
        self.names.contains(name)
    }

    /// Hides a string or a number, together with any comment after it.
    fn scalar(&mut self, item: Item<'_>) {
        let mut range = range(item.span());
        if self.may_be_alias(&range) {
            self.aliased.insert(as_text(item.value));
        }
        // In `value: top #secret`, the comment may be meant as a part of the value.
        let rest = self.text.get(range.end..).unwrap_or_default();
        if rest.trim_start_matches([' ', '\t']).starts_with('#') {
            range.end += rest.find('\n').unwrap_or(rest.len());
        }
        self.ranges.push(range);
    }

    /// Hides the text of a `sub`, except for each `${Name}`.
    fn around_names(&mut self, item: Item<'_>) {
        let Range { mut start, end } = range(item.span());
        if self.may_be_alias(&(start..end)) {
            return self.scalar(item);
        }
        for token in tokens(self.text.get(start..end).unwrap_or_default()) {
            let Token::Name(name) = token else { continue };
            let written = format!("${{{name}}}");
            let Some(offset) = self.text[start..end].find(&written) else { break };
            self.ranges.push(start..start + offset);
            start += offset + written.len();
        }
        self.ranges.push(start..end);
    }

    /// Whether a value may be a YAML alias. This is not certain, since a block scalar can begin with `*` too.
    fn may_be_alias(&self, range: &Range<usize>) -> bool {
        self.text.get(range.clone()).is_some_and(|text| text.starts_with('*'))
    }

    /// Hides the values that hidden aliases stand for, wherever they are written.
    pub(super) fn anchors(&mut self, item: Item<'_>) {
        if self.aliased.is_empty() {
            return;
        }
        if (item.value.is_string() || item.value.is_number()) && self.aliased.contains(&as_text(item.value)) {
            self.scalar(item);
        }
        for (name, member) in item.members().into_iter().flatten() {
            if self.aliased.contains(name.as_str()) {
                self.ranges.push(range(member.key_span()));
            }
        }
        children(item).for_each(|child| self.anchors(child));
    }

    /// The text with the hidden parts masked. Every line and column stays where it is.
    pub(super) fn masked(mut self) -> Cow<'t, str> {
        if self.ranges.is_empty() {
            return Cow::Borrowed(self.text);
        }
        self.ranges.sort_unstable_by_key(|range| (range.start, range.end));
        let mut ranges = self.ranges.iter().peekable();
        let mut until = 0;
        let masked = self.text.char_indices().map(|(at, character)| {
            while let Some(range) = ranges.next_if(|range| range.start <= at) {
                until = until.max(range.end);
            }
            let shown = at >= until || character.is_whitespace() || matches!(character, '"' | '\'');
            if shown { character } else { BLANK }
        });
        Cow::Owned(masked.collect())
    }
}

fn range(span: Span) -> Range<usize> {
    span.start as usize..span.end as usize
}

/// The members or elements of a value.
fn children(item: Item<'_>) -> impl Iterator<Item = Item<'_>> {
    let members = item.members().into_iter().flatten().map(|(_, member)| member);
    members.chain(item.elements().map(|(_, element)| element))
}
