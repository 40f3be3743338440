//! Parses the intervals of a server's background work: syncing managed objects and discovering unmanaged ones.

use formwork_core_model::parse_duration;
use std::time::Duration;

/// How often objects are read to detect drift.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SyncIntervals {
    /// The interval for types that match no pattern; `None` means never.
    pub others: Option<Duration>,
    /// The intervals by pattern: a type name, or a prefix followed by `*`. The first match applies.
    pub by_type: Vec<(String, Option<Duration>)>,
}

impl Default for SyncIntervals {
    fn default() -> Self {
        Self { others: Some(Duration::from_secs(300)), by_type: Vec::new() }
    }
}

impl SyncIntervals {
    /// Reads `5m, AWS::S3::*=1h, ACME::Lock=off`.
    ///
    /// # Errors
    /// A description of the valid values.
    pub(crate) fn parse(text: &str) -> Result<Self, &'static str> {
        let expected = "an interval of at least a second such as `5m`, or `off`, optionally followed by \
                        comma-separated intervals for types, such as `AWS::S3::*=1h`";
        let mut intervals = Self::default();
        for (at, part) in text.split(',').map(str::trim).enumerate() {
            match part.split_once('=') {
                Some((types, every)) if !types.trim().is_empty() => {
                    let every = interval(every.trim()).ok_or(expected)?;
                    intervals.by_type.push((types.trim().to_owned(), every));
                }
                None if at == 0 => intervals.others = interval(part).ok_or(expected)?,
                _ => return Err(expected),
            }
        }
        Ok(intervals)
    }
}

/// Parses the interval of discovery; `None` means never.
pub(crate) fn discovery(text: &str) -> Result<Option<Duration>, &'static str> {
    interval(text.trim()).ok_or("an interval of at least a second such as `10m`, or `off`")
}

/// Parses `off` as `Some(None)`, or a duration from a second to a year. Returns `None` for any other text.
#[expect(clippy::option_option, reason = "outside: whether it could be read; inside: whether it is on")]
pub(crate) fn interval(text: &str) -> Option<Option<Duration>> {
    if text.eq_ignore_ascii_case("off") {
        return Some(None);
    }
    parse_duration(text).filter(|interval| (1..=366 * 86_400).contains(&interval.as_secs())).map(Some)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[expect(clippy::unnecessary_wraps, reason = "it is what is compared with")]
    const fn seconds(count: u64) -> Option<Duration> {
        Some(Duration::from_secs(count))
    }

    #[test]
    fn intervals_are_for_all_types_or_for_some() {
        assert_eq!(SyncIntervals::parse("90s").expect("valid").others, seconds(90));
        assert_eq!(SyncIntervals::parse("Off").expect("valid").others, None);
        let read = SyncIntervals::parse("2h, AWS::S3::*=1d,ACME::Lock = off").expect("valid");
        assert_eq!(read.others, seconds(7_200));
        let by_type = [("AWS::S3::*".to_owned(), seconds(86_400)), ("ACME::Lock".to_owned(), None)];
        assert_eq!(read.by_type, by_type);
        let types_only = SyncIntervals::parse("ACME::Lock=1m").expect("valid");
        assert_eq!(types_only.others, SyncIntervals::default().others);
        assert_eq!(discovery("10m").expect("valid"), seconds(600));
        assert_eq!(discovery("1h30m").expect("valid"), seconds(5_400));
        assert_eq!(discovery("1w").expect("valid"), seconds(604_800));
    }

    #[test]
    fn what_is_no_interval_is_refused() {
        for wrong in [
            "",
            "5",
            "m",
            "0s",
            "-1s",
            "500ms",
            "5m,",
            "5m,6m",
            "=5m",
            "5m, A=",
            "5ü",
            "999999999999999999d",
            "400d",
            "53w",
        ] {
            assert!(SyncIntervals::parse(wrong).is_err(), "{wrong}");
        }
        assert!(discovery("A=5m").is_err());
    }
}
