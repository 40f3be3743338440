//! The names of events, and the patterns that ask for them.

use formwork_core_model::Json;
use formwork_rules::Wildcards;

/// The event about an audit entry. A pattern must spell out its start.
pub(crate) const AUDIT_ENTRY: &str = "audit.entry_created";
pub(crate) const AUDIT: &str = "audit.";

/// The events that earlier versions accepted in a webhook and did not send.
const ONCE_UNSENT: &str = "agents.created agents.updated agents.deleted audit.entry_created \
    conversations.created conversations.updated conversations.deleted conversations.message.created \
    conversations.message.generated conversations.message.deleted documents.created documents.updated \
    documents.deleted documents.ingested documents.ingest_failed exceptions.created files.created files.updated \
    files.deleted generations.content_purged guardrail.tripwire sessions.created sessions.updated sessions.deleted \
    sessions.tags.updated sessions.generation.started sessions.generation.requires_action \
    sessions.generation.completed tasks.created tasks.transitioned tasks.closed tasks.stalled \
    tasks.approval_failed tasks.automation_retrying tasks.automation_rejected tasks.automation_unrouted \
    traces.content_purged usage.threshold_crossed";

/// The events about stacks.
pub(crate) const OF_STACKS: [&str; 8] = [
    "stacks.operation.succeeded",
    "stacks.operation.failed",
    "stacks.emergency",
    "stacks.drift.detected",
    "stacks.review.submitted",
    "stacks.review.approved",
    "stacks.review.rejected",
    "stacks.review.changed",
];

/// Whether a pattern is about stacks, and matches none of their events. Other names may be an orchestration's own.
pub(crate) fn is_misspelt(pattern: &str) -> bool {
    pattern.starts_with("stacks.") && !OF_STACKS.iter().any(|name| matches(pattern, name))
}

/// Whether a pattern (`*`, `prefix.*` or a name) covers an event's name.
pub(crate) fn matches(pattern: &str, name: &str) -> bool {
    Wildcards::TrailingStar.matches(pattern, name)
}

/// Whether earlier releases accepted this event in a webhook without sending it.
pub(crate) fn was_unsent(name: &str) -> bool {
    ONCE_UNSENT.split(' ').any(|unsent| unsent == name)
}

/// Whether a webhook's properties ask for an event, with a pattern that begins with `start`.
pub(crate) fn asks_for(webhook: &Json, name: &str, start: &str) -> bool {
    let mut patterns = webhook["events"].as_array().into_iter().flatten().filter_map(Json::as_str);
    patterns.any(|pattern| pattern.starts_with(start) && matches(pattern, name))
}

/// The events that a webhook's properties ask for and earlier versions did not send. An encrypted pattern may mean any.
pub(crate) fn once_unsent(webhook: &Json) -> Vec<&'static str> {
    let is_readable = webhook["events"].as_array().is_some_and(|all| all.iter().all(Json::is_string));
    let start = |name: &str| if name == AUDIT_ENTRY { AUDIT } else { "" };
    ONCE_UNSENT.split(' ').filter(|name| !is_readable || asks_for(webhook, name, start(name))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn only_a_pattern_about_stacks_can_be_misspelt() {
        assert!(["stacks.reviews.*", "stacks.review"].into_iter().all(is_misspelt));
        assert!(!["stacks.*", "stacks.emergency", "shop.sold"].into_iter().any(is_misspelt));
    }

    #[test]
    fn a_prefix_ends_at_a_dot() {
        for (pattern, name, expected) in [
            ("*", "a.b", true),
            ("a.b", "a.b", true),
            ("a.*", "a.b.c", true),
            ("a.*", "ab.c", false),
            ("a.*", "a", false),
            ("a", "a.b", false),
        ] {
            assert_eq!(matches(pattern, name), expected, "{pattern} {name}");
        }
    }

    #[test]
    fn only_events_that_were_not_sent_count_as_new() {
        let of = |events: Json| once_unsent(&json!({ "events": events }));
        assert_eq!(of(json!(["agents.*"])), ["agents.created", "agents.updated", "agents.deleted"]);
        assert_eq!(of(json!(["agents.generation.*", "shop.sold"])), [""; 0]);
        assert!(!of(json!(["*"])).contains(&AUDIT_ENTRY));
    }
}
