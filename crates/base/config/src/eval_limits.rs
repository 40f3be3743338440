//! The time and memory limits for evaluating a forma, which is a Pkl file that declares resources.

use crate::{ConfigError, Environment, intervals, name};
use std::time::Duration;

const TIME_SYNTAX: &str = "a duration of at least a second, such as `30s`, `10m` or `2h`";
const MEMORY_SYNTAX: &str = "a size from `64MiB` to `4GiB`, such as `512MiB`";

/// The limits that a user has set. `None` leaves the choice to the next source, or to the default.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct EvalLimits {
    /// The longest that one evaluation may take.
    pub time: Option<Duration>,
    /// The most bytes that one evaluation may use.
    pub memory: Option<u64>,
}

impl EvalLimits {
    /// The default time limit.
    pub const DEFAULT_TIME: Duration = Duration::from_secs(600);
    /// The default memory limit in bytes, which is also the most that the evaluator can address.
    pub const MAX_MEMORY: u64 = 4 << 30;
    /// The lowest memory limit in bytes.
    pub const MIN_MEMORY: u64 = 64 << 20;

    /// Fills in the limits that are not set from the environment.
    ///
    /// # Errors
    /// A variable has an invalid value.
    pub fn or_from(self, environment: &Environment) -> Result<Self, ConfigError> {
        let time = environment.parsed(name::EVAL_TIMEOUT, Self::parse_time)?;
        let memory = environment.parsed(name::EVAL_MEMORY, Self::parse_memory)?;
        Ok(Self { time: self.time.or(time), memory: self.memory.or(memory) })
    }

    /// Parses a duration such as `1h30m`, or a number of seconds.
    ///
    /// # Errors
    /// A description of the valid values.
    pub fn parse_time(text: &str) -> Result<Duration, &'static str> {
        let text = text.trim();
        let unit = if text.parse::<u64>().is_ok() { "s" } else { "" };
        intervals::interval(&format!("{text}{unit}")).flatten().ok_or(TIME_SYNTAX)
    }

    /// Parses `512MiB` or `2GiB` into bytes. `M` and `MB` mean `MiB`, and likewise for `GiB`, in any case.
    ///
    /// # Errors
    /// A description of the valid values.
    pub fn parse_memory(text: &str) -> Result<u64, &'static str> {
        let text = text.trim().to_ascii_lowercase();
        let (count, unit) =
            text.split_at(text.find(|letter: char| !letter.is_ascii_digit()).ok_or(MEMORY_SYNTAX)?);
        let unit: u64 = match unit.trim_start() {
            "m" | "mb" | "mi" | "mib" => 1 << 20,
            "g" | "gb" | "gi" | "gib" => 1 << 30,
            _ => return Err(MEMORY_SYNTAX),
        };
        let bytes = count.parse().ok().and_then(|count| unit.checked_mul(count));
        bytes.filter(|bytes| (Self::MIN_MEMORY..=Self::MAX_MEMORY).contains(bytes)).ok_or(MEMORY_SYNTAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_and_sizes_are_read_with_their_units() {
        for (text, seconds) in [("30", 30), ("30s", 30), (" 10m", 600), ("1h30m", 5_400)] {
            assert_eq!(EvalLimits::parse_time(text), Ok(Duration::from_secs(seconds)), "{text}");
        }
        for (text, bytes) in [("512MiB", 512 << 20), ("64 mb", 64 << 20), ("4G", 4 << 30)] {
            assert_eq!(EvalLimits::parse_memory(text), Ok(bytes), "{text}");
        }
        for text in ["", "0", "off", "1h30", "600000m", "500ms"] {
            assert_eq!(EvalLimits::parse_time(text), Err(TIME_SYNTAX), "{text}");
        }
        for text in ["", "512", "1MiB", "5GiB", "1.5GiB", "99999999999999999GiB"] {
            assert_eq!(EvalLimits::parse_memory(text), Err(MEMORY_SYNTAX), "{text}");
        }
    }

    #[test]
    fn a_flag_wins_over_its_variable() {
        let environment = Environment::from_iter([(name::EVAL_TIMEOUT, "1h"), (name::EVAL_MEMORY, "1GiB")]);
        let flags = EvalLimits { time: Some(Duration::from_secs(5)), memory: None };
        assert_eq!(
            flags.or_from(&environment).expect("valid"),
            EvalLimits { memory: Some(1 << 30), ..flags }
        );
    }
}
