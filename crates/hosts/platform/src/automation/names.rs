//! The names of events, and the patterns that ask for them.

use formwork_core_model::Json;
use formwork_rules::Wildcards;

/// The event about an audit entry. A pattern must spell out its start.
pub(crate) const AUDIT_ENTRY: &str = "audit.entry_created";
pub(crate) const AUDIT: &str = "audit.";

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

/// Whether a webhook's properties ask for an event, with a pattern that begins with `start`.
pub(crate) fn asks_for(webhook: &Json, name: &str, start: &str) -> bool {
    let mut patterns = webhook["events"].as_array().into_iter().flatten().filter_map(Json::as_str);
    patterns.any(|pattern| pattern.starts_with(start) && matches(pattern, name))
}

#[cfg(test)]
mod tests {
    use super::*;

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
}
