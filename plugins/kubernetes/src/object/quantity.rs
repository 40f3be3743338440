//! Quantities: the server answers `0.5` as `500m` and `1024Mi` as `1Gi`.

use formwork_core_model::{Json, as_text};

/// Whether two values are the same quantity.
pub(super) fn are_equal(one: &Json, other: &Json) -> bool {
    nanos(&as_text(one)).is_some_and(|value| Some(value) == nanos(&as_text(other)))
}

/// Whether two strings are quantities, of which the first is smaller.
pub(crate) fn is_less(one: &str, other: &str) -> bool {
    nanos(one).zip(nanos(other)).is_some_and(|(one, other)| one < other)
}

/// A quantity in billionths, if it is a whole number of them.
fn nanos(text: &str) -> Option<i128> {
    let end = text.find(|c: char| c.is_ascii_alphabetic()).unwrap_or(text.len());
    let (number, suffix) = text.split_at(end);
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let digits: i128 = format!("{whole}{fraction}").parse().ok()?;
    let rank =
        |all: &[&str]| all.iter().position(|known| *known == suffix).and_then(|at| i32::try_from(at).ok());
    // The suffix as powers of two and of ten, in billionths: a decimal unit, a binary unit, or an exponent.
    let (twos, tens) = if let Some(rank) = rank(&["n", "u", "m", "", "k", "M", "G", "T", "P", "E"]) {
        (0, rank * 3)
    } else if let Some(rank) = rank(&["Ki", "Mi", "Gi", "Ti", "Pi", "Ei"]) {
        ((rank + 1) * 10, 9)
    } else {
        (0, suffix.strip_prefix(['e', 'E'])?.parse::<i32>().ok()?.checked_add(9)?)
    };
    let tens = tens.checked_sub(i32::try_from(fraction.len()).ok()?)?;
    let value = digits.checked_mul(1 << twos)?;
    let scale = 10_i128.checked_pow(tens.unsigned_abs())?;
    if tens >= 0 { value.checked_mul(scale) } else { (value % scale == 0).then_some(value / scale) }
}

#[cfg(test)]
mod tests {
    use super::are_equal;
    use serde_json::json;

    #[test]
    fn spellings_of_one_amount_are_equal() {
        for (declared, answered) in [
            (json!("0.5"), "500m"),
            (json!(0.5), "500m"),
            (json!(1000), "1k"),
            (json!("1024Mi"), "1Gi"),
            (json!("0.1Gi"), "107374182400m"),
            (json!("12e6"), "12M"),
            (json!("1E"), "1000P"),
        ] {
            assert!(are_equal(&declared, &json!(answered)), "{declared}");
        }
    }

    #[test]
    fn other_amounts_and_other_text_are_not() {
        for (one, other) in [("1G", "1Gi"), ("1m", "1M"), ("a", "a"), ("", ""), ("1e999", "1e998")] {
            assert!(!are_equal(&json!(one), &json!(other)), "{one}");
        }
    }
}
