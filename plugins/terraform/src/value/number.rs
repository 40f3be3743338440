//! Numbers of any precision, as canonical decimal text.

use serde_json::Value as Json;
use std::cmp::Ordering;

/// The largest exponent accepted in a number's text. It bounds the canonical form's length.
const LARGEST_EXPONENT: i32 = 4096;

/// A decimal without exponent, leading zeros or trailing zeros; or `inf` or `-inf`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Number(String);

impl Number {
    /// Parses decimal text with an optional sign, fraction and exponent.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let (sign, unsigned) = match text.strip_prefix('-') {
            Some(rest) => ("-", rest),
            None => ("", text.strip_prefix('+').unwrap_or(text)),
        };
        if unsigned.eq_ignore_ascii_case("inf") {
            return Some(Self(format!("{sign}inf")));
        }
        let (mantissa, exponent) = match unsigned.split_once(['e', 'E']) {
            Some((mantissa, exponent)) => (mantissa, exponent.parse::<i32>().ok()?),
            None => (unsigned, 0),
        };
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let digits = format!("{whole}{fraction}");
        let is_decimal = !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit());
        if !is_decimal || !(-LARGEST_EXPONENT..=LARGEST_EXPONENT).contains(&exponent) {
            return None;
        }
        // Move the decimal point by the exponent, and pad with zeros where it lands outside the digits.
        let point = i32::try_from(whole.len()).ok()?.checked_add(exponent)?;
        let padded = match usize::try_from(point) {
            Ok(point) => format!("{digits:0<point$}"),
            Err(_) => "0".repeat(usize::try_from(-point).ok()?) + &digits,
        };
        let (whole, fraction) = padded.split_at(usize::try_from(point).unwrap_or(0));
        Some(Self(match (whole.trim_start_matches('0'), fraction.trim_end_matches('0')) {
            ("", "") => "0".to_owned(),
            (whole, "") => format!("{sign}{whole}"),
            ("", fraction) => format!("{sign}0.{fraction}"),
            (whole, fraction) => format!("{sign}{whole}.{fraction}"),
        }))
    }

    /// The shortest decimal that identifies a float; `None` for NaN.
    pub(crate) fn from_float(float: f64) -> Option<Self> {
        Self::parse(&float.to_string())
    }

    pub(crate) fn as_str(&self) -> &str {
        &self.0
    }

    pub(crate) fn is_infinite(&self) -> bool {
        self.0.ends_with("inf")
    }

    /// The nearest float.
    pub(crate) fn approximate(&self) -> f64 {
        self.0.parse().unwrap_or_default()
    }

    /// A JSON number if that loses no digit, otherwise a string, which providers accept in its place.
    pub(crate) fn to_json(&self) -> Json {
        if let Ok(integer) = self.0.parse::<i64>() {
            return integer.into();
        }
        if let Ok(integer) = self.0.parse::<u64>() {
            return integer.into();
        }
        let float = self.approximate();
        match serde_json::Number::from_f64(float) {
            Some(number) if float.to_string() == self.0 => Json::Number(number),
            _ => Json::String(self.0.clone()),
        }
    }
}

impl Ord for Number {
    fn cmp(&self, other: &Self) -> Ordering {
        self.approximate().total_cmp(&other.approximate()).then_with(|| self.0.cmp(&other.0))
    }
}

impl PartialOrd for Number {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn spellings_of_one_number_are_equal() {
        for (text, canonical) in [
            ("1.0", "1"),
            ("-0.0", "0"),
            ("007.50", "7.5"),
            ("1e3", "1000"),
            ("-1.25E-3", "-0.00125"),
            ("12.5e-1", "1.25"),
            (".5", "0.5"),
            ("+Inf", "inf"),
        ] {
            assert_eq!(Number::parse(text).expect(text).as_str(), canonical);
        }
        for text in ["", "-", ".", "1e", "0x10", "NaN", "1e999999999", "1.2.3", "١"] {
            assert_eq!(Number::parse(text), None, "{text}");
        }
    }

    #[test]
    fn json_loses_no_digit() {
        let json = |text| Number::parse(text).expect("a number").to_json();
        assert_eq!(json("9007199254740993"), json!(9_007_199_254_740_993_i64));
        assert_eq!(json("0.1"), json!(0.1));
        assert_eq!(json("0.12345678901234567890123"), json!("0.12345678901234567890123"));
        assert_eq!(json("123456789012345678901234567890"), json!("123456789012345678901234567890"));
    }
}
