//! The windows of quotas. All are fixed and in UTC: a minute, an hour, a day and a calendar month.

use formwork_model::Timestamp;
use formwork_platform::records::iso;
use jiff::{ToSpan as _, tz::Offset};

/// The names of all windows.
pub(super) const WINDOWS: [&str; 4] = ["rolling_1m", "rolling_1h", "rolling_24h", "calendar_month"];

/// Names the window of this kind that a moment is in: the part of the time that all its moments share.
pub(super) fn key(window: &str, now: Timestamp) -> String {
    let shared = match window {
        "rolling_1m" => "2026-01-31T23:59",
        "rolling_1h" => "2026-01-31T23",
        "rolling_24h" => "2026-01-31",
        _ => "2026-01",
    };
    iso(now).chars().take(shared.len()).collect()
}

/// When the next window of this kind begins.
pub(super) fn resets_at(window: &str, now: Timestamp) -> Timestamp {
    let length = match window {
        "rolling_1m" => 60_000,
        "rolling_1h" => 3_600_000,
        "rolling_24h" => 86_400_000,
        _ => return next_month(now).unwrap_or(now),
    };
    Timestamp((now.0.div_euclid(length) + 1) * length)
}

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
        for (window, end) in WINDOWS.into_iter().zip(ends) {
            let reset = resets_at(window, now);
            assert_eq!(iso(reset), format!("{end}:00.000Z"));
            assert_eq!(key(window, Timestamp(reset.0 - 1)), key(window, now));
            assert_ne!(key(window, reset), key(window, now));
        }
    }
}
