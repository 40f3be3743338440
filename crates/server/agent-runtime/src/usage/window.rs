//! The metrics and windows of quotas and usage thresholds. All windows are fixed and in UTC: a minute, an hour, a day
//! and a calendar month.

use formwork_model::Timestamp;
use formwork_platform::records::iso;
use jiff::{ToSpan as _, tz::Offset};
use serde::{Deserialize, Serialize};

/// The quantity that a quota or threshold counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Metric {
    Requests,
    Tokens,
    CostUsd,
}

/// The period over which usage is counted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Window {
    #[serde(rename = "rolling_1m")]
    Minute,
    #[serde(rename = "rolling_1h")]
    Hour,
    #[serde(rename = "rolling_24h")]
    Day,
    #[serde(rename = "calendar_month")]
    Month,
}

impl Window {
    pub(super) const ALL: [Self; 4] = [Self::Minute, Self::Hour, Self::Day, Self::Month];

    /// Identifies the window that contains `now`, by the prefix of the ISO 8601 time that all its moments share.
    pub(super) fn key(self, now: Timestamp) -> String {
        // Only the lengths of these examples matter.
        let shared = match self {
            Self::Minute => "2026-01-31T23:59",
            Self::Hour => "2026-01-31T23",
            Self::Day => "2026-01-31",
            Self::Month => "2026-01",
        };
        iso(now).chars().take(shared.len()).collect()
    }

    /// When the next window begins.
    pub(super) fn resets_at(self, now: Timestamp) -> Timestamp {
        let length = match self {
            Self::Minute => 60_000,
            Self::Hour => 3_600_000,
            Self::Day => 86_400_000,
            Self::Month => return next_month(now).unwrap_or(now),
        };
        Timestamp((now.0.div_euclid(length) + 1) * length)
    }
}

/// The start of the next calendar month, in UTC.
fn next_month(now: Timestamp) -> Option<Timestamp> {
    let today = Offset::UTC.to_datetime(jiff::Timestamp::from_millisecond(now.0).ok()?).date();
    let first = today.first_of_month().checked_add(1.month()).ok()?;
    Some(Timestamp(Offset::UTC.to_timestamp(first.at(0, 0, 0, 0)).ok()?.as_millisecond()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_window_keeps_its_key_until_it_resets() {
        let now =
            Timestamp("2026-12-30T22:58:07Z".parse::<jiff::Timestamp>().expect("a time").as_millisecond());
        let ends = ["2026-12-30T22:59", "2026-12-30T23:00", "2026-12-31T00:00", "2027-01-01T00:00"];
        for (window, end) in Window::ALL.into_iter().zip(ends) {
            let reset = window.resets_at(now);
            assert_eq!(iso(reset), format!("{end}:00.000Z"));
            assert_eq!(window.key(Timestamp(reset.0 - 1)), window.key(now));
            assert_ne!(window.key(reset), window.key(now));
        }
    }
}
