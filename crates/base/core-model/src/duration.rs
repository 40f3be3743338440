//! Durations in flags, environment variables, annotations and orchestrations.

use jiff::{Span, SpanRelativeTo};
use std::time::Duration;

/// Parses a duration such as `500ms`, `1h30m`, `1.5d` or `PT5S`. A day has 24 hours; months and years have no fixed length,
/// and are rejected. The caller checks the range.
pub fn parse_duration(text: &str) -> Option<Duration> {
    let text = text.trim();
    // `jiff` has no fractions of a day.
    if let Some(days) = text.strip_suffix('d').and_then(|days| days.parse::<f64>().ok()) {
        return Duration::try_from_secs_f64(days * 86_400.0).ok();
    }
    let span: Span = text.parse().ok()?;
    span.to_duration(SpanRelativeTo::days_are_24_hours()).ok()?.try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_unit_has_its_length() {
        for (text, seconds) in [
            ("0s", 0),
            ("90s", 90),
            ("15m", 900),
            ("2h", 7_200),
            ("1d", 86_400),
            ("2w", 1_209_600),
            ("+05m", 300),
        ] {
            assert_eq!(parse_duration(text), Some(Duration::from_secs(seconds)), "{text}");
        }
    }

    #[test]
    fn a_duration_may_have_several_units_or_a_fraction_or_be_iso() {
        for (text, millis) in [
            ("500ms", 500),
            ("0.5s", 500),
            ("1h30m", 5_400_000),
            ("1.5h", 5_400_000),
            ("1d12h", 129_600_000),
            ("1.5d", 129_600_000),
            ("PT1M5S", 65_000),
        ] {
            assert_eq!(parse_duration(text), Some(Duration::from_millis(millis)), "{text}");
        }
    }

    #[test]
    fn anything_else_is_rejected() {
        for text in ["", "5", "m", "soon", "-1s", "-1d", "5M", "1mo", "P1M", "5ü", "999999999999999999d"] {
            assert_eq!(parse_duration(text), None, "{text}");
        }
    }
}
