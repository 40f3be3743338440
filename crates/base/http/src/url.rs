//! Strict parsing of `http:` and `https:` URLs.

use hyper::Uri;
use reqwest::Url;

/// Parses an absolute `http:` or `https:` URL.
///
/// [`Url::parse`] repairs what a browser would repair: it reads `https:host` and `http:///host` as
/// hosts, and drops line breaks. Such text is rejected here.
pub fn parse_url(text: &str) -> Option<Url> {
    if text.contains(|character: char| character.is_whitespace() || character.is_control()) {
        return None;
    }
    let uri: Uri = text.split('#').next()?.parse().ok()?;
    let is_web = matches!(uri.scheme_str()?, "http" | "https") && !uri.host()?.is_empty();
    if is_web { Url::parse(text).ok() } else { None }
}

/// The URL without its user name, password and fragment, none of which is ever sent.
pub(crate) fn without_private_parts(mut url: Url) -> Url {
    // These fail only for URLs that cannot have a login.
    let _ = url.set_username("");
    let _ = url.set_password(None);
    url.set_fragment(None);
    url
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_well_formed_web_urls_are_accepted() {
        for text in ["http://h", "https://Example.com:8443/a?b#c", "http://[::1]:80?a=b", "http://u:p@h/"] {
            assert!(parse_url(text).is_some(), "{text}");
        }
        for text in
            ["", "ftp://h/", "h:80/x", "/x", "http://", "http:///x", "https:h", "http://h:x/", "http://a\nb/"]
        {
            assert_eq!(parse_url(text), None, "{text}");
        }
    }
}
