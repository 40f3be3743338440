//! Tells a text with a secret in it from a secret alone, by its value.

use formwork_core_model::Json;

/// Whether a secret value is evidently composed of several parts: a URL, a connection string, JSON, or several words or lines.
pub(super) fn is_composed(value: &Json) -> bool {
    let is_nested = |value: &Json| value.is_object() || value.is_array();
    let Some(text) = value.as_str().map(str::trim) else { return is_nested(value) };
    let is_pem = text.starts_with("-----BEGIN ") && text.ends_with("-----");
    !is_pem
        && (text.contains("://")
            || text.contains(char::is_whitespace)
            || serde_json::from_str::<Json>(text).is_ok_and(|value| is_nested(&value))
            || is_login(text)
            || has_settings(text))
}

/// Whether a text has the form `user:password@host.domain`.
fn is_login(text: &str) -> bool {
    let Some((login, address)) = text.rsplit_once('@') else { return false };
    let host = address.split([':', '/']).next().unwrap_or_default();
    let is_label = |label: &str| {
        !label.is_empty() && label.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'))
    };
    login.contains(':') && host.contains('.') && host.split('.').all(is_label)
}

/// Whether a text has the form `Server=db;Password=word`.
fn has_settings(text: &str) -> bool {
    let names = text.split(';').filter_map(|part| part.split_once('='));
    names.filter(|(name, _)| name.len() > 2 && name.bytes().all(|byte| byte.is_ascii_alphabetic())).count()
        > 1
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_evident_text_is_composed() {
        let key = "-----BEGIN PRIVATE KEY-----\nYWJj\n-----END PRIVATE KEY-----\n";
        for secret in ["word", "word\n", "p@ss:w0rd", "a:b@C!9", "YWJjZA==", "{x;y=1", "1234", key] {
            assert!(!is_composed(&secret.into()), "{secret}");
        }
        for text in [
            "pg://db",
            "app:word@db.test:5432/shop",
            "A=1\nB=2",
            "two words",
            r#"{"a":1}"#,
            "Server=db;Pwd=word",
        ] {
            assert!(is_composed(&text.into()), "{text}");
        }
    }
}
