//! Chooses names for declarations: valid for any label, unique, and never shadowed by a property.

use pkl_data::identifier::is_identifier;
use std::collections::BTreeSet;

/// The names that every forma defines, or that the generated text uses for something else.
pub(super) const RESERVED: [&str; 15] = [
    "forma",
    "properties",
    "description",
    "defaultStack",
    "defaultTarget",
    "injected",
    "current",
    "contents",
    "fill",
    "output",
    "outputs",
    "declared",
    "module",
    "formae",
    "read",
];

/// Converts a label to a name in camel case. Falls back to `otherwise` if the label has no usable characters.
pub(super) fn from_label(label: &str, otherwise: &str) -> String {
    let mut name = String::new();
    for word in label.split(|letter| letter == '_' || !is_part(letter)) {
        // A word in capitals, such as `TABLE`, would hide where the next one begins.
        let word = if word.contains(char::is_lowercase) { word.to_owned() } else { word.to_lowercase() };
        let mut letters = word.chars();
        let Some(first) = letters.next() else { continue };
        if name.is_empty() {
            name.extend(first.to_lowercase());
        } else {
            // Digits have no case to mark a word boundary.
            if first.is_numeric() && name.ends_with(char::is_numeric) {
                name.push('_');
            }
            name.extend(first.to_uppercase());
        }
        name.extend(letters);
    }
    // Changing the case of some letters produces combining marks, which are invalid in a name.
    name.retain(is_part);
    if is_identifier(&name) {
        return name;
    }
    // The name is empty or not an identifier, so use `otherwise` in its place or as a prefix.
    let otherwise = if otherwise.is_empty() { "thing" } else { otherwise };
    let mut otherwise: String =
        otherwise.chars().take(1).flat_map(char::to_lowercase).chain(otherwise.chars().skip(1)).collect();
    otherwise.retain(is_part);
    if name.is_empty() {
        return if is_identifier(&otherwise) { otherwise } else { "thing".to_owned() };
    }
    let joined = format!("{otherwise}_{name}");
    if is_identifier(&joined) { joined } else { format!("thing_{name}") }
}

/// Whether a character may occur in a generated name.
fn is_part(letter: char) -> bool {
    // This excludes `$`, which looks like syntax, and characters outside the Basic Multilingual Plane, which
    // Pkl names cannot contain.
    letter == '_'
        || (letter.is_alphanumeric() && letter <= '\u{ffff}' && is_identifier(&format!("aa{letter}")))
}

/// Returns `name`, or a numbered form of it, that is neither taken nor shadowed.
pub(super) fn free(name: String, taken: &BTreeSet<String>, hidden: &BTreeSet<String>) -> String {
    let is_free = |name: &str| !taken.contains(name) && !hidden.contains(name);
    if is_free(&name) { name } else { numbered(&name, &mut 1, is_free) }
}

/// The next free numbered form of a name. `number` is the last one that was tried.
pub(super) fn numbered(name: &str, number: &mut u64, is_free: impl Fn(&str) -> bool) -> String {
    loop {
        *number += 1;
        let numbered = format!("{name}_{number}");
        if is_free(&numbered) {
            return numbered;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_label_makes_a_legal_name() {
        for (label, name) in [
            ("web", "web"),
            ("my-web server", "myWebServer"),
            ("shop/TABLE/sales//shop_reader", "shopTableSalesShopReader"),
            ("API_KEY", "apiKey"),
            ("Web.Server", "webServer"),
            ("10.0.0.0/16", "vpc_10_0_0_0_16"),
            ("", "vpc"),
            ("😀", "vpc"),
            ("日本 語", "日本語"),
            ("class", "vpc_class"),
            ("$unmanaged", "unmanaged"),
            ("İstanbul", "istanbul"),
        ] {
            assert_eq!(from_label(label, "Vpc"), name, "{label}");
            assert!(is_identifier(&from_label(label, "Vpc")), "{label}");
        }
    }
}
