//! Masks possible credentials in a template before its lines appear in a diagnostic, so that error logs do not
//! leak values that the API never returns.

mod hidden;
mod secrets;

use crate::item::Item;
use crate::{Limits, parse};
use formwork_core_model::Catalog;
use hidden::Hidden;
use std::borrow::Cow;

/// The character that replaces each masked character.
const BLANK: char = '*';

/// Returns the template with possible credentials masked, keeping every line and column.
///
/// It masks the literals of secret properties and of `no_echo` parameters, also at their anchors. Where it cannot tell,
/// it masks too: the properties of unknown types, unknown properties of types that have secrets, and members that are
/// out of place. If the template does not parse, it masks everything except keys and punctuation.
pub fn redacted_source<'t>(text: &'t str, catalog: &dyn Catalog) -> Cow<'t, str> {
    // Spans begin after a byte order mark.
    if let Some(unmarked) = text.strip_prefix('\u{feff}') {
        return Cow::Owned(format!("\u{feff}{}", redacted_source(unmarked, catalog)));
    }
    let Ok(document) = parse("template", text.as_bytes(), &Limits::default()) else {
        return Cow::Owned(structure(text));
    };
    let mut hidden = Hidden::in_text(text);
    secrets::hide(Item { value: &document.value, node: Some(&document.source.root) }, catalog, &mut hidden);
    hidden.masked()
}

/// The text with the letters and digits of all but member names blanked: what is wrong with its
/// structure can still be seen.
fn structure(text: &str) -> String {
    let mut shown = String::with_capacity(text.len());
    for line in text.split_inclusive('\n') {
        let mut rest = line;
        while !rest.is_empty() {
            let end = rest.find(STRUCTURAL).unwrap_or(rest.len());
            let (word, after) = rest.split_at(end);
            if is_name(after) {
                shown.push_str(word);
            } else {
                shown
                    .extend(word.chars().map(|letter| if letter.is_alphanumeric() { BLANK } else { letter }));
            }
            let next = after.chars().next().map_or(0, char::len_utf8);
            shown.push_str(&after[..next]);
            rest = &after[next..];
        }
    }
    shown
}

/// The characters that end a name or a value.
const STRUCTURAL: [char; 9] = ['{', '}', '[', ']', ',', '"', '\'', ':', '\n'];

/// Whether the text after a word makes it a member's name: an optional closing quote, and then a colon.
fn is_name(after: &str) -> bool {
    let after = after.strip_prefix(['"', '\'']).unwrap_or(after);
    let Some(value) = after.strip_prefix(':') else { return false };
    value.is_empty() || value.starts_with([' ', '\n', '\r', '\t'])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn of_what_cannot_be_read_the_structure_is_left() {
        let text = "a: \"s3cr3t\nB: { type: secret, \"value\": 's3cr3t, url: http://x:80/ }\n  s3cr3t\n";
        assert_eq!(
            structure(text),
            "a: \"******\nB: { type: ******, \"value\": '******, url: ****://*:**/ }\n  ******\n"
        );
    }
}
