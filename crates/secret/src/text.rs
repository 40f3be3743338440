//! Decides whether a text holds a secret. To remove one in any encoding, use a [`Redactor`](crate::Redactor).

/// The shortest secret that is searched for in other values, in bytes. Shorter ones occur by chance.
pub const MIN_SECRET_BYTES: usize = 6;
/// The text that replaces a secret.
pub const REDACTED: &str = "(secret)";
/// The length from which the value of a variable is recognised within a longer text, in bytes.
const MIN_VARIABLE_BYTES: usize = 4;
/// The length from which a run of letters is not taken for a word, in bytes.
const LONG_WORD_BYTES: usize = 16;

/// Whether a text contains a secret that is too long to be there by chance.
pub fn repeats_secret(text: &str, secret: &str) -> bool {
    secret.len() >= MIN_SECRET_BYTES && text.contains(secret)
}

/// Whether a text is the value of a variable, or seems to be made from it.
pub fn repeats_variable(text: &str, value: &str) -> bool {
    text == value || value.len() >= MIN_VARIABLE_BYTES && text.contains(value)
}

/// Whether a part of a secret could be a word of a language, which public texts have too.
pub fn may_be_word(part: &str) -> bool {
    part.len() < LONG_WORD_BYTES && part.chars().all(char::is_alphabetic)
}

/// Whether a text has a private key in PEM form.
pub fn has_private_key(text: &str) -> bool {
    text.contains("PRIVATE KEY-----")
}

/// Whether a text shows by its form alone that it has a secret: a private key, or a URL with a password.
pub fn has_secret_form(text: &str) -> bool {
    let authorities = text.split("://").skip(1).filter_map(|rest| rest.split('/').next());
    let mut logins = authorities.filter_map(|authority| authority.rsplit_once('@'));
    has_private_key(text) || logins.any(|(login, _)| login.contains(':'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_is_found_in_any_url_of_a_text() {
        assert!(has_secret_form("https://a.example/,https://ada:pin@b.example/"));
        assert!(!has_secret_form("ssh://git@a.example:22/team@home"));
    }
}
