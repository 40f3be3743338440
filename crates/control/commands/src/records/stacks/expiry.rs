//! When a TTL policy destroys a stack.

use formwork_core_model::{Json, Timestamp};
use formwork_forma_model::{Lifetime, PolicyView};

/// 2000-01-01, in milliseconds since 1970. An earlier expiry time is assumed to be an error and ignored.
const EARLIEST: i64 = 946_684_800_000;

/// When and how a TTL policy destroys a stack.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Expiry {
    /// The time of expiry.
    pub at: Timestamp,
    /// Whether dependents in other stacks are destroyed too.
    pub cascade: bool,
}

/// The earliest expiry among a stack's TTL policies. A TTL counts from the stack's creation, so applying the stack
/// again never extends it.
pub fn end(policies: &[&Json], created_at: Timestamp) -> Option<Expiry> {
    let ends = policies.iter().copied().map(PolicyView).filter_map(|policy| {
        let at = match policy.lifetime()? {
            Lifetime::Seconds(seconds) => created_at.plus(seconds.saturating_mul(1000)),
            Lifetime::Until(text) => parse_expiry_time(text)?,
        };
        Some(Expiry { at, cascade: policy.cascades() })
    });
    // On a tie, prefer the policy that does not cascade.
    ends.min_by_key(|end| (end.at, end.cascade))
}

fn parse_expiry_time(text: &str) -> Option<Timestamp> {
    let millis = text.parse::<jiff::Timestamp>().ok()?.as_millisecond();
    (millis >= EARLIEST).then_some(Timestamp(millis))
}
