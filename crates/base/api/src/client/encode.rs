//! Percent-encoding of path segments and queries (RFC 3986 §2).

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

/// Everything but the unreserved characters.
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// A text as one path segment or query component.
pub(crate) fn component(text: &str) -> String {
    let encoded = utf8_percent_encode(text, ENCODED).to_string();
    // Path normalisation would remove a segment that has only dots, such as `..`.
    if encoded.bytes().all(|byte| byte == b'.') { encoded.replace('.', "%2E") } else { encoded }
}

/// Encodes pairs as a query string with its leading `?`. It is empty if there are no pairs.
pub(crate) fn query<'a>(pairs: impl IntoIterator<Item = (&'a str, &'a str)>) -> String {
    let mut text = String::new();
    for (name, value) in pairs {
        text.push(if text.is_empty() { '?' } else { '&' });
        text.push_str(&component(name));
        text.push('=');
        text.push_str(&component(value));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whatever_is_not_plain_is_encoded() {
        assert_eq!(component("form_a-B.9~"), "form_a-B.9~");
        assert_eq!(component("a/b?c#é"), "a%2Fb%3Fc%23%C3%A9");
        assert_eq!(component(".."), "%2E%2E");
        assert_eq!(query([("limit", "5"), ("tag", "a&b=c")]), "?limit=5&tag=a%26b%3Dc");
        assert_eq!(query([]), "");
    }
}
