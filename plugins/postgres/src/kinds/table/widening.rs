//! Decides whether a change of a column's type keeps every value as it is.

/// Whether a column can change its type without any value losing something. Types are as PostgreSQL
/// spells them.
pub(super) fn is_widening(from: &str, to: &str) -> bool {
    let (one, limits) = split_limits(from);
    let (other, wider) = split_limits(to);
    match (&*one, &*other) {
        ("smallint", "integer" | "bigint")
        | ("integer", "bigint")
        | ("real", "double precision")
        | ("character varying", "text")
        | ("cidr", "inet") => true,
        ("smallint" | "integer" | "bigint", "numeric") => match wider[..] {
            [] => true,
            [precision, scale] => precision - scale >= digits(&one),
            _ => false,
        },
        // Neither the digits after the point nor those before it may become fewer.
        ("numeric", "numeric") => match (&limits[..], &wider[..]) {
            (_, []) => true,
            ([precision, scale], [to_precision, to_scale]) => {
                to_scale >= scale && to_precision - to_scale >= precision - scale
            }
            _ => false,
        },
        (one, other) if one == other && has_optional_limit(one) => match (&limits[..], &wider[..]) {
            (_, []) => true,
            ([from], [to]) => to >= from,
            _ => false,
        },
        _ => false,
    }
}

/// How many digits the values of a type of whole numbers have at most.
fn digits(integer: &str) -> i64 {
    match integer {
        "smallint" => 5,
        "integer" => 10,
        _ => 19,
    }
}

/// Whether a type's limit is a length or a precision, and without one there is none.
fn has_optional_limit(name: &str) -> bool {
    matches!(name, "character varying" | "bit varying")
        || name.starts_with("time ")
        || name.starts_with("timestamp ")
}

/// The name of a type without its limits, and the limits: they stand in the middle of
/// `timestamp(3) with time zone`.
fn split_limits(text: &str) -> (String, Vec<i64>) {
    let whole = || (text.to_owned(), Vec::new());
    let Some((before, rest)) = text.split_once('(') else { return whole() };
    let Some((limits, after)) = rest.split_once(')') else { return whole() };
    let numbers: Option<Vec<i64>> = limits.split(',').map(|number| number.trim().parse().ok()).collect();
    match numbers {
        Some(numbers) => (format!("{before}{after}"), numbers),
        None => whole(),
    }
}

#[cfg(test)]
mod tests {
    use super::is_widening;

    #[test]
    fn wider_types_are_known() {
        for (from, to) in [
            ("smallint", "bigint"),
            ("integer", "numeric"),
            ("integer", "numeric(12,2)"),
            ("character varying(10)", "character varying(20)"),
            ("character varying(10)", "character varying"),
            ("character varying(10)", "text"),
            ("numeric(10,2)", "numeric(12,3)"),
            ("timestamp(3) without time zone", "timestamp(6) without time zone"),
            ("timestamp(3) with time zone", "timestamp with time zone"),
        ] {
            assert!(is_widening(from, to), "{from} to {to}");
        }
    }

    #[test]
    fn a_quoted_name_may_have_parentheses_in_any_order() {
        for name in [r#""a)b(c""#, r#"")(""#, r#""a)b"(3)"#] {
            assert!(!is_widening(name, "text") && !is_widening("text", name), "{name}");
        }
    }

    #[test]
    fn nothing_that_may_lose_is_wider() {
        for (from, to) in [
            ("bigint", "integer"),
            ("bigint", "numeric(10,2)"),
            ("text", "character varying(10)"),
            ("character varying", "character varying(10)"),
            ("numeric(10,2)", "numeric(10,3)"),
            ("numeric", "numeric(10,2)"),
            ("timestamp without time zone", "timestamp(3) without time zone"),
            ("timestamp without time zone", "timestamp with time zone"),
            ("integer[]", "bigint[]"),
            ("text", "integer"),
            ("character(3)", "character(5)"),
            ("bigint", "double precision"),
        ] {
            assert!(!is_widening(from, to), "{from} to {to}");
        }
    }
}
