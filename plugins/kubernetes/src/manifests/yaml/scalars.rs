//! The values of scalars, as go-yaml 2 resolves them. Each error is the reason why a scalar has none.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value as Json;

/// The value of a scalar without quotes and without a tag.
pub(super) fn plain(text: &str) -> Result<Json, &'static str> {
    Ok(match text {
        "" | "~" | "null" | "Null" | "NULL" => Json::Null,
        "y" | "Y" | "yes" | "Yes" | "YES" | "on" | "On" | "ON" | "true" | "True" | "TRUE" => true.into(),
        "n" | "N" | "no" | "No" | "NO" | "off" | "Off" | "OFF" | "false" | "False" | "FALSE" => false.into(),
        _ if is_not_finite(text) => return Err("JSON cannot hold this number: put it in quotes"),
        _ => number(text).unwrap_or_else(|| text.into()),
    })
}

fn is_not_finite(text: &str) -> bool {
    matches!(text, ".nan" | ".NaN" | ".NAN")
        || matches!(text.strip_prefix(['+', '-']).unwrap_or(text), ".inf" | ".Inf" | ".INF")
}

/// Parses an integer or a float, which may have underscores; `None` if the text is not a number.
fn number(text: &str) -> Option<Json> {
    if !text.starts_with(|first: char| first.is_ascii_digit() || "+-.".contains(first)) {
        return None;
    }
    // After a leading point, an underscore must stand between digits.
    let is_between_digits = |(at, _): (usize, &str)| {
        text[..at].ends_with(|before: char| before.is_ascii_digit())
            && text[at + 1..].starts_with(|after: char| after.is_ascii_digit())
    };
    if text.starts_with('.') && !text.match_indices('_').all(is_between_digits) {
        return None;
    }
    let compact = text.replace('_', "");
    integer(&compact).or_else(|| {
        // Rust also reads the words for infinity, and takes an overflow for that.
        let float = compact.parse::<f64>().ok().filter(|float| float.is_finite())?;
        Some(float.into())
    })
}

/// Parses a decimal, hexadecimal, octal or binary integer. As in YAML 1.1, a leading zero means octal.
fn integer(text: &str) -> Option<Json> {
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
    let (radix, digits) = match unsigned.as_bytes() {
        [b'0', b'x' | b'X', ..] => (16, &unsigned[2..]),
        [b'0', b'o' | b'O', ..] => (8, &unsigned[2..]),
        [b'0', b'b' | b'B', ..] => (2, &unsigned[2..]),
        [b'0', ..] => (8, unsigned),
        _ => (10, unsigned),
    };
    // `from_str_radix` would accept a second sign.
    if digits.starts_with('+') {
        return None;
    }
    let magnitude = u64::from_str_radix(digits, radix).ok()?;
    match text.as_bytes()[0] {
        b'-' => 0_i64.checked_sub_unsigned(magnitude).map(Json::from),
        b'+' => i64::try_from(magnitude).ok().map(Json::from),
        _ => Some(magnitude.into()),
    }
}

/// The name of a tag that YAML itself defines, such as `str` for `!!str`.
pub(super) fn standard_name(tag: &str) -> Option<&str> {
    tag.strip_prefix("!!").or_else(|| tag.strip_prefix("!<tag:yaml.org,2002:")?.strip_suffix('>'))
}

/// The value of a scalar with a tag. An unknown tag leaves it a string.
pub(super) fn tagged(text: &str, tag: &str) -> Result<Json, &'static str> {
    let fits: fn(&Json) -> bool = match standard_name(tag) {
        Some("null") => Json::is_null,
        Some("bool") => Json::is_boolean,
        Some("int") => |value| value.is_i64() || value.is_u64(),
        Some("float") => Json::is_number,
        Some("binary") => {
            let bytes =
                STANDARD.decode(text.replace('\n', "")).map_err(|_| "a `!!binary` value is not base64")?;
            return Ok(String::from_utf8_lossy(&bytes).into());
        }
        _ => return Ok(text.into()),
    };
    plain(text).ok().filter(fits).ok_or("a value does not fit its tag")
}

/// The string that a value becomes as a key, if it can be one.
pub(super) fn key(value: Json) -> Option<String> {
    match value {
        Json::String(text) => Some(text),
        // Go prints it with single precision, and with an exponent of at least two digits.
        Json::Number(number) if number.is_f64() => {
            let float: f32 = number.to_string().parse().ok()?;
            let scientific = format!("{float:e}");
            let (mantissa, exponent) = scientific.split_once('e')?;
            let exponent: i32 = exponent.parse().ok()?;
            Some(if (-4..6).contains(&exponent) {
                float.to_string()
            } else {
                format!("{mantissa}e{exponent:+03}")
            })
        }
        Json::Bool(_) | Json::Number(_) => Some(value.to_string()),
        Json::Null | Json::Array(_) | Json::Object(_) => None,
    }
}
