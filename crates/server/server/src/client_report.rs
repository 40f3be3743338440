//! Reads the header in which a client reports where its request comes from: the host, the commit, the file and so on.

use crate::query::Query;
use axum::http::HeaderMap;
use formwork_api::{MAX_SOURCE_TEXT, SOURCE_HEADER};
use formwork_control::{ClientReport, PullRequest};

/// The report in a request's headers. A malformed one counts as none, since no permission depends on it.
pub(crate) fn read(headers: &HeaderMap) -> Option<ClientReport> {
    // The header has the syntax of a query string.
    let values = Query::from_header(headers, SOURCE_HEADER)?;
    let text =
        |name: &str| values.text(name).map(|text| text.chars().take(MAX_SOURCE_TEXT).collect::<String>());
    let commit = |name: &str| {
        text(name).filter(|hash| hash.len() <= 64 && hash.bytes().all(|byte| byte.is_ascii_hexdigit()))
    };
    let pull_request = text("pull_request").filter(|url| ClientReport::is_plain_url(url)).map(|url| {
        Box::new(PullRequest {
            url,
            author: text("pull_request_author"),
            commit: commit("pull_request_commit"),
        })
    });
    Some(ClientReport {
        host: text("host"),
        account: text("account"),
        commit: commit("commit"),
        pull_request,
        commit_url: text("commit_url").filter(|url| ClientReport::is_commit_url(url)),
        dirty: values.text("dirty").and_then(|flag| flag.parse().ok()),
        file: text("file"),
        message: text("message"),
        mcp_client: text("mcp_client"),
        project: text("project"),
        environment: text("environment"),
        invocation: text("invocation"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_is_bounded_and_its_commit_is_a_hash() {
        let of = |value: &str| {
            let mut headers = HeaderMap::new();
            headers.insert(SOURCE_HEADER, value.parse().expect("a header"));
            read(&headers)
        };
        let report =
            of(&format!("commit=main&dirty=true&later=1&message=%C3%A9{}", "a".repeat(900))).expect("valid");
        assert_eq!((report.commit, report.dirty), (None, Some(true)));
        assert_eq!(report.message.map(|message| message.chars().count()), Some(MAX_SOURCE_TEXT));
        assert_eq!(of("message=%00"), None);
        assert_eq!(of("commit_url=javascript:a/commit/1a2b"), Some(ClientReport::default()));
    }
}
