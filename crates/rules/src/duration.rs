//! Durations in flags, environment variables and annotations.

use std::time::Duration;

/// Each unit and its length in seconds.
const UNITS: [(char, u64); 5] = [('s', 1), ('m', 60), ('h', 3_600), ('d', 86_400), ('w', 7 * 86_400)];

/// Parses a whole number followed by `s`, `m`, `h`, `d` or `w`, such as `90d`. The caller checks the range.
pub fn parse_duration(text: &str) -> Option<Duration> {
    let (count, seconds) =
        UNITS.into_iter().find_map(|(unit, seconds)| Some((text.strip_suffix(unit)?, seconds)))?;
    count.parse::<u64>().ok()?.checked_mul(seconds).map(Duration::from_secs)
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
    fn anything_else_is_rejected() {
        for text in ["", "5", "m", "-1s", "1.5h", "500ms", "1h30m", "5M", " 5m", "5ü", "999999999999999999d"]
        {
            assert_eq!(parse_duration(text), None, "{text}");
        }
    }
}
