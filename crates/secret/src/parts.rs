//! Finds the confidential parts of a longer secret.

use crate::text::may_be_word;

/// The shortest part of a secret that is searched for, in bytes.
const SHORTEST_PART: usize = 8;

/// The parts of a secret string that may be secrets themselves, such as the password of a URL. Ordinary words, the names
/// of settings and addresses are left out, since plain values share them.
pub fn confidential_parts(secret: &str) -> Vec<&str> {
    let is_border = |letter: char| letter.is_whitespace() || "\"'`<>()[]{},;:=@&?#/\\".contains(letter);
    let mut parts = Vec::new();
    let mut end = 0;
    // A URL's password is followed by its host, port and database.
    let mut follows_password = false;
    for piece in secret.split_inclusive(is_border) {
        let is_introduced = secret[..end].ends_with(':') && piece.ends_with('@');
        let after = &secret[end + piece.trim_end_matches(is_border).len()..];
        end += piece.len();
        let part = piece.trim_matches(|letter: char| !letter.is_alphanumeric());
        let is_name = is_in_one_case(part) && !part.contains(char::is_numeric);
        let is_word = is_name && may_be_word(part);
        let is_key = is_name && after.trim_start_matches(['"', '\'', ' ']).starts_with([':', '=']);
        let is_address = !part.contains(char::is_uppercase)
            && (part.contains('.') || is_region(part) || (follows_password && !piece.ends_with('@')));
        follows_password = is_introduced || (follows_password && piece.ends_with([':', '/']));
        if part.len() >= SHORTEST_PART && (is_introduced || !(is_word || is_key || is_address)) {
            parts.push(part);
        }
    }
    parts
}

/// Whether a text has the form of `eu-west-1` or `us-gov-east-1`.
fn is_region(text: &str) -> bool {
    let words: Vec<&str> = text.split('-').collect();
    let [area, names @ .., number] = &words[..] else { return false };
    area.len() == 2 && names.iter().all(|name| may_be_word(name)) && number.parse::<u8>().is_ok()
}

/// Whether the letters after the first are all in lower case, or all in upper case.
fn is_in_one_case(text: &str) -> bool {
    !text.chars().skip(1).any(char::is_uppercase) || !text.contains(char::is_lowercase)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_confidential_part_of_a_longer_secret_is_searched_for() {
        for (secret, part) in [
            ("user/first-token", "first-token"),
            ("postgresql://app:sunshine@db.example.com:5432/customers", "sunshine"),
            ("REGION=eu-west-1 DB=postgres://app:sunshine@orders-db:5432/orders-prod", "sunshine"),
            ("https://app:pw@orders-db/orders-prod?key=first-token", "first-token"),
            ("https://example.com/hooks/first-token", "first-token"),
            ("max_connections = 10\nAPI_TOKEN=qZxWvUtS", "qZxWvUtS"),
            (r#"{"client_secret":"größe-4711"}"#, "größe-4711"),
        ] {
            assert_eq!(confidential_parts(secret), [part]);
        }
    }
}
