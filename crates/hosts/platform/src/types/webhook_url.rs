//! The URLs of webhooks that are credentials: whoever knows one can post to the receiver.

use crate::node::Node;

/// The shortest part of a path that is taken for a token.
const SHORTEST_TOKEN: usize = 20;

/// Whether the URL of a webhook is a secret. A whole reference or parameter says that for itself.
pub(super) fn is_secret(webhook: Node<'_>) -> bool {
    let Some(url) = webhook.member("url") else { return false };
    let text = url.known_text();
    if url.is_expression() && !url.is_formula() && text.is_none() {
        return false;
    }
    // A format that is not known yet may be Slack's.
    let may_be_slack = webhook.member("format").is_some_and(|format| format.text() != Some("json"));
    may_be_slack || text.is_some_and(|text| has_credential(&text))
}

/// An example of the URL that a webhook for commit statuses needs, if its own does not have that form.
pub(super) fn expected_form(webhook: Node<'_>) -> Option<&'static str> {
    let (route, example) = match webhook.member("format")?.text()? {
        "github" => ("/repos/", "https://token:TOKEN@api.github.com/repos/OWNER/NAME"),
        "gitlab" => ("/projects/", "https://token:TOKEN@gitlab.com/api/v4/projects/GROUP%2FNAME"),
        _ => return None,
    };
    let url = webhook.member("url")?;
    let (_, rest) = url.text()?.split_once("://")?;
    let is_complete = rest.split_once('@').is_some_and(|(credential, address)| {
        credential.split_once(':').is_some_and(|(_, token)| !token.is_empty()) && address.contains(route)
    });
    (!is_complete).then_some(example)
}

/// Whether a URL has a user, a query, the host of a service for incoming hooks, or a token in its path.
fn has_credential(url: &str) -> bool {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    let (authority, path) = rest.split_once('/').unwrap_or((rest, ""));
    let host = authority.to_ascii_lowercase();
    let is_of_service =
        ["hooks.slack.com", "hooks.slack-gov.com", "hooks.zapier.com"].contains(&host.as_str());
    authority.contains('@') || rest.contains('?') || is_of_service || path.split('/').any(is_token)
}

/// Whether a part of a path looks random. Words in one case, such as `deployment-notifications`, do not.
fn is_token(segment: &str) -> bool {
    let has = |class: fn(&u8) -> bool| segment.as_bytes().iter().any(class);
    segment.len() >= SHORTEST_TOKEN
        && (has(u8::is_ascii_digit) || (has(u8::is_ascii_lowercase) && has(u8::is_ascii_uppercase)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_url_is_secret_for_slack_and_where_it_carries_a_credential() {
        for (url, format, expected) in [
            ("https://chat.example/a", Some("slack"), true),
            ("https://hooks.slack.com/services/T0/B0/x", None, true),
            ("https://ada:pw@example.com/events", None, true),
            ("https://example.com/events?token=t", Some("json"), true),
            ("https://discord.com/api/webhooks/1/aBcDeFgHiJkLmNoPqRsTuVwX", None, true),
            ("https://example.com/3f2a9c1e-7b4d-4e0a-9c55-0d1e2f3a4b5c", None, true),
            ("https://hooks.example.com/v1/deployment-notifications", Some("json"), false),
            ("http://127.0.0.1:8787", None, false),
        ] {
            assert_eq!(is_secret(Node::Plain(&json!({ "url": url, "format": format }))), expected, "{url}");
        }
    }
}
