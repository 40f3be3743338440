//! Recognises the present time in a chart's output. Two renderings in one second would not show that it changes.

use jiff::{SignedDuration, Timestamp};
use std::time::Duration;

/// How far a rendering's time may be from the present, and how far a time zone from UTC.
const DELAY: SignedDuration = SignedDuration::from_hours(1);
const ZONES: SignedDuration = SignedDuration::from_hours(15);

/// Whether a text has the present month or Unix time, in one of the usual notations.
pub(crate) fn shows_the_time(text: &str) -> bool {
    let now = Timestamp::now();
    let seconds = (now.as_second() / 100_000).to_string();
    // Helm runs in UTC.
    let months = ["%Y-%m-", "%Y%m"].map(|format| now.strftime(format).to_string());
    text.contains(&seconds) || months.iter().any(|month| text.contains(month))
}

/// The wait after which a rendering shows a later second than any that has ended.
pub(crate) fn until_the_next_second() -> Duration {
    let passed = Duration::from_nanos(Timestamp::now().subsec_nanosecond().unsigned_abs().into());
    Duration::from_secs(1).saturating_sub(passed)
}

/// A text without the timestamps that show `now`. Every other number stays, so that a change of it is seen.
pub(crate) fn without_the_time(mut text: &str, now: Timestamp) -> String {
    let mut kept = String::new();
    while let Some(start) = text.find(|it: char| it.is_ascii_digit()) {
        let (before, rest) = text.split_at(start);
        let digits = rest.bytes().take_while(u8::is_ascii_digit).count();
        let stamp = if is_unix_time(&rest[..digits], now) { Some(digits) } else { date_length(rest, now) };
        kept.push_str(before);
        kept.push_str(if stamp.is_some() { "NOW" } else { &rest[..digits] });
        text = &rest[stamp.unwrap_or(digits)..];
    }
    kept + text
}

/// Whether a number is the present Unix time, in seconds or a smaller unit.
fn is_unix_time(digits: &str, now: Timestamp) -> bool {
    let seconds = digits.get(..10).and_then(|it| it.parse::<i64>().ok());
    seconds.is_some_and(|it| (it - now.as_second()).abs() <= DELAY.as_secs())
}

/// The length of the present date at the start of a text, with the time of day that follows it. With a time of day, the
/// date may be that of any time zone.
fn date_length(text: &str, now: Timestamp) -> Option<usize> {
    let length = |time: Timestamp, format: &str, needs_clock: bool| {
        let date = time.strftime(format).to_string();
        let clock = clock_length(text.strip_prefix(&date)?);
        (clock > 0 || !needs_clock).then_some(date.len() + clock)
    };
    let times = [(now, false), (now - DELAY, false), (now - ZONES, true), (now + ZONES, true)];
    times.into_iter().find_map(|(time, needs_clock)| {
        ["%Y-%m-%d", "%Y%m%d"].into_iter().find_map(|format| length(time, format, needs_clock))
    })
}

/// The length of the time of day at the start of a text, with its separator.
fn clock_length(text: &str) -> usize {
    let after_space = usize::from(text.starts_with(' ') && text.as_bytes().get(3) == Some(&b':'));
    let rest = &text[after_space..];
    let end = rest.find(|it: char| !it.is_ascii_digit() && !"T:._-".contains(it)).unwrap_or(rest.len());
    rest[..end].rfind(|it: char| it.is_ascii_digit()).map_or(0, |last| after_space + last + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_timestamps_of_the_present_are_removed() {
        let now: Timestamp = "2026-03-14T20:15:09Z".parse().unwrap();
        let without = |text: &str| without_the_time(text, now);
        assert_eq!(without("port=8080 at=2026-03-14T20:15:08Z size=3"), "port=8080 at=NOWZ size=3");
        assert_eq!(without("2026-03-14 20:15:08.123 +0000, 2026-03-14 8080"), "NOW +0000, NOW 8080");
        assert_eq!(without("v2-20260314201508, 2026-03-15T05:15:08+09:00"), "v2-NOW, NOW+09:00");
        assert_eq!(without(&format!("{0} {0}123 1600000000", now.as_second())), "NOW NOW 1600000000");
        for fixed in ["2026-03-01", "2026-03-15", "id 120260314"] {
            assert_eq!(without(fixed), fixed);
        }
    }
}
