//! Names, strings and comments in Pkl source.

use formwork_rules::is_invisible;
use std::fmt::Write as _;

pub(super) use pkl_data::identifier::in_source as identifier;

/// The longest description that is kept, in characters.
const LONGEST_DESCRIPTION: usize = 8_000;

/// A string literal.
pub(super) fn string(text: &str) -> String {
    pkl_data::literal::with_code_points(text, is_invisible)
}

/// A provider's description as plain lines, without the characters that could end a comment or hide text.
pub(super) fn description(text: &str) -> String {
    let text: String = text.chars().take(LONGEST_DESCRIPTION).collect();
    let line = |line: &str| line.replace(is_invisible, " ").trim_end().to_owned();
    text.lines().map(line).collect::<Vec<_>>().join("\n").trim().to_owned()
}

/// Appends a doc comment.
pub(super) fn doc_comment(source: &mut String, indent: &str, text: &str) {
    for line in description(text).lines() {
        let _ = writeln!(source, "{indent}///{}{line}", if line.is_empty() { "" } else { " " });
    }
}

/// `cidr_block` as `CidrBlock`.
pub(super) fn pascal_case(key: &str) -> String {
    let words = key.split(|letter: char| !letter.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
    let name: String =
        words.flat_map(|word| [word[..1].to_ascii_uppercase(), word[1..].to_owned()]).collect();
    if name.is_empty() { "Unnamed".to_owned() } else { name }
}

/// `cidr_block` as `cidrBlock`.
pub(crate) fn camel_case(key: &str) -> String {
    let name = pascal_case(key);
    name[..1].to_ascii_lowercase() + &name[1..]
}
