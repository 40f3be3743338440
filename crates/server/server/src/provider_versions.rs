//! Reads the versions of providers that a request's lock file names.

use crate::query::Query;
use axum::http::HeaderMap;
use formwork_api::PROVIDERS_HEADER;
use formwork_control::ProviderVersions;

/// The longest version, in bytes.
const LONGEST_VERSION: usize = 128;

/// The versions in a request's headers. They appear in messages, so a text that cannot be a version is left out.
pub(crate) fn read(headers: &HeaderMap) -> ProviderVersions {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b".-+".contains(&byte);
    let mut versions = Query::from_header(headers, PROVIDERS_HEADER).map_or_default(Query::into_values);
    versions
        .retain(|_, version| (1..=LONGEST_VERSION).contains(&version.len()) && version.bytes().all(is_plain));
    versions
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_possible_versions_are_read() {
        let mut headers = HeaderMap::new();
        headers.insert(PROVIDERS_HEADER, "tfa=1.0.0-rc.1%2Bx&tfb=..%2F1&tfc=".parse().expect("a header"));
        assert_eq!(read(&headers), [("tfa".to_owned(), "1.0.0-rc.1+x".to_owned())].into());
    }
}
