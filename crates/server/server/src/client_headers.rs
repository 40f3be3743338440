//! Reads the headers in which a client describes its request: where it comes from, the environment that it is limited to, and
//! the versions of providers that its lock file names.

use crate::failure::ApiFailure;
use crate::query::Query;
use axum::http::{HeaderMap, Uri};
use formwork_api::{ENVIRONMENT_HEADER, MAX_SOURCE_TEXT, PROVIDERS_HEADER, SOURCE_HEADER};
use formwork_control::{ClientReport, EnvironmentName, EnvironmentSelection, ProviderVersions, PullRequest};

/// The longest version, in bytes.
const LONGEST_VERSION: usize = 128;

/// Where a request comes from: the host, the commit, the file and so on.
/// A malformed report counts as none, since no permission depends on it.
pub(crate) fn report(headers: &HeaderMap) -> Option<ClientReport> {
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

/// The selection in a request's headers.
///
/// # Errors
/// It is malformed. Ignoring it would make the request cover every environment.
pub(crate) fn environment_selection(headers: &HeaderMap) -> Result<Option<EnvironmentSelection>, ApiFailure> {
    let Some(header) = headers.get(ENVIRONMENT_HEADER) else { return Ok(None) };
    let selection = header.to_str().ok().and_then(parse_selection).ok_or_else(|| {
        ApiFailure::validation(format!(
            "The header `{ENVIRONMENT_HEADER}` must be a query such as `project=shop&environment=dev`"
        ))
    })?;
    Ok(Some(selection))
}

/// Parses the header, which has the syntax of a query string and must name a valid environment.
fn parse_selection(header: &str) -> Option<EnvironmentSelection> {
    let uri: Uri = format!("/?{header}").parse().ok()?;
    let values = Query::parse_any(&uri).ok()?;
    let environment = values.text("environment").filter(|name| EnvironmentName::problem(name).is_none())?;
    Some(EnvironmentSelection {
        project: values.text("project").map(str::to_owned),
        environment: environment.to_owned(),
        named: values.text("named").map(str::to_owned),
    })
}

/// The versions in a request's headers. They appear in messages, so a text that cannot be a version is left out.
pub(crate) fn provider_versions(headers: &HeaderMap) -> ProviderVersions {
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
    fn a_report_is_bounded_and_its_commit_is_a_hash() {
        let of = |value: &str| {
            let mut headers = HeaderMap::new();
            headers.insert(SOURCE_HEADER, value.parse().expect("a header"));
            report(&headers)
        };
        let found =
            of(&format!("commit=main&dirty=true&later=1&message=%C3%A9{}", "a".repeat(900))).expect("valid");
        assert_eq!((found.commit, found.dirty), (None, Some(true)));
        assert_eq!(found.message.map(|message| message.chars().count()), Some(MAX_SOURCE_TEXT));
        assert_eq!(of("message=%00"), None);
        assert_eq!(of("commit_url=javascript:a/commit/1a2b"), Some(ClientReport::default()));
    }

    #[test]
    fn a_selection_needs_a_valid_environment() {
        let selection = parse_selection("project=shop&environment=dev&named=a%2Fb").expect("valid");
        assert_eq!(selection.environment, "dev");
        assert_eq!(selection.named.as_deref(), Some("a/b"));
        for header in ["", "dev", "project=shop", "environment=-x", "environment=a&environment=b"] {
            assert_eq!(parse_selection(header), None, "{header}");
        }
    }

    #[test]
    fn only_possible_versions_are_read() {
        let mut headers = HeaderMap::new();
        headers.insert(PROVIDERS_HEADER, "tfa=1.0.0-rc.1%2Bx&tfb=..%2F1&tfc=".parse().expect("a header"));
        assert_eq!(provider_versions(&headers), [("tfa".to_owned(), "1.0.0-rc.1+x".to_owned())].into());
    }
}
