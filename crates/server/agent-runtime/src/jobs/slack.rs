//! The body of a delivery for one of Slack's incoming webhooks.

use formwork_model::Json;

/// The most characters of an event's text, before they are escaped.
const MOST_CHARS: usize = 2000;

/// A message about an event. An event about stacks has a summary; any other is only named, since its `data` may be
/// anything. `site` is the server's public URL.
pub(super) fn message(payload: &Json, is_about_stacks: bool, site: Option<&str>) -> Json {
    let field = |name: &str| payload[name].as_str().unwrap_or_default();
    let kind = field("resource_type");
    let id = field("resource_id");
    let mut text = match payload["data"]["summary"].as_str() {
        Some(summary) if is_about_stacks => format!("{summary} [{id}]"),
        _ => format!("{}: {kind} {id}", field("event")),
    };
    // Truncate the text, and keep it on one line.
    text = text
        .chars()
        .take(MOST_CHARS)
        .map(|character| if character.is_control() { ' ' } else { character })
        .collect();
    if let Some(site) = site
        && is_about_stacks
        && kind == "review"
    {
        text = format!("{text}\n{}/ui/reviews/{id}", site.trim_end_matches('/'));
    }
    // These three make links and mentions. The rest of Slack's markup has no escape, so it is turned off.
    let text = text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
    serde_json::json!({ "text": text, "mrkdwn": false, "unfurl_links": false, "unfurl_media": false })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn names_stay_text_and_only_a_real_review_has_a_link() {
        let data = json!({ "summary": "<!channel> &\n*a*" });
        let payload =
            json!({ "event": "e", "resource_type": "review", "resource_id": "review_1", "data": data });
        let sent = message(&payload, true, Some("https://a.example/"));
        assert_eq!(
            sent["text"],
            "&lt;!channel&gt; &amp; *a* [review_1]\nhttps://a.example/ui/reviews/review_1"
        );
        assert_eq!(sent["mrkdwn"], false);
        assert_eq!(message(&payload, false, Some("https://a.example"))["text"], "e: review review_1");
    }
}
