//! The words of a field's text, by which its fixed parts are compared beside random ones.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use std::collections::BTreeMap;

/// The characters that end a word, besides white space. A bcrypt hash has none, and base64 only its padding.
const SEPARATORS: &str = ":@=,;\"'&?{}[]()<>";
const MARK: &str = "mark";

/// How often each word occurs.
pub(super) type Words = BTreeMap<String, usize>;

/// The text that only the edit of this number puts into the values.
pub(super) fn mark(number: usize) -> String {
    format!("{MARK}{number}x")
}

/// The words of a text. Each [`mark`] inside a word counts as a word too, also in base64 or in a certificate.
pub(super) fn words(text: &str) -> Words {
    let mut counts = Words::new();
    for word in &tokens(text) {
        let decoded = STANDARD_NO_PAD.decode(word).unwrap_or_default();
        let decoded = String::from_utf8_lossy(&decoded);
        // The short pieces between the slashes of base64 or of a hash could be equal by chance.
        let is_path = !word.starts_with('$') && (word.starts_with("//") || word.contains(['.', '-', '_']));
        let parts = word.split(|letter: char| is_path && "/.-_".contains(letter));
        for found in parts.chain(marks(word)).chain(marks(&decoded)) {
            if !found.is_empty() {
                *counts.entry(found.to_owned()).or_default() += 1;
            }
        }
    }
    counts
}

/// The pieces of a text between its separators, in their order.
pub(super) fn tokens(text: &str) -> Vec<String> {
    let text = join_pem_lines(text);
    let pieces = text.split(|letter: char| letter.is_whitespace() || SEPARATORS.contains(letter));
    pieces.filter(|piece| !piece.is_empty()).map(str::to_owned).collect()
}

fn marks(text: &str) -> impl Iterator<Item = &str> {
    text.match_indices(MARK).filter_map(move |(start, _)| {
        let number = &text[start + MARK.len()..];
        let rest = number.trim_start_matches(|letter: char| letter.is_ascii_digit());
        if rest.len() < number.len() && rest.starts_with('x') {
            Some(&text[start..=text.len() - rest.len()])
        } else {
            None
        }
    })
}

/// The text with the body of each certificate or key as one word.
fn join_pem_lines(text: &str) -> String {
    let mut joined = String::new();
    let mut is_in_body = false;
    for line in text.lines() {
        if is_in_body && !line.contains("-----END") {
            joined.push_str(line.trim());
        } else {
            is_in_body = line.contains("-----BEGIN");
            joined.extend(["\n", line, "\n"]);
        }
    }
    joined
}
