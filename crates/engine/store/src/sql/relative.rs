//! Rewrites JSON so that the text about unchanged resources is the same in every operation, and cuts it into chunks.
//!
//! Step numbers, sequence numbers and times differ from one operation to the next, but their differences do not. So
//! each whole number becomes `~` and its difference from the last number under the same key. The first number of a key
//! becomes a bare `~` and is kept aside. The operation's id becomes `$`. Neither sign occurs in JSON outside a string.

use std::collections::HashMap;
use std::fmt::Write as _;

/// The most digits of a number that is rewritten. Differences between such numbers cannot overflow.
const DIGITS: usize = 18;

/// The bytes of a chunk: at least, on average beyond that, and at most but for its last record.
const SHORTEST: usize = 4 << 10;
const AVERAGE: u64 = 8 << 10;
const LONGEST: usize = 48 << 10;

/// The tokens of a text: whole strings, numbers with their signs `~` and `@`, and single characters.
pub(super) fn tokens(mut rest: &str) -> impl Iterator<Item = &str> {
    std::iter::from_fn(move || {
        let bytes = rest.as_bytes();
        let length = match bytes.first()? {
            b'"' => string_length(bytes),
            b'0'..=b'9' | b'-' | b'~' | b'@' => {
                let mut length = 1;
                while let Some(b'0'..=b'9' | b'-' | b'+' | b'.' | b'e' | b'E') = bytes.get(length) {
                    length += 1;
                }
                length
            }
            0..=0x7f => 1,
            _ => rest.chars().next()?.len_utf8(),
        };
        let token;
        (token, rest) = rest.split_at(length);
        Some(token)
    })
}

/// The length of the string at the start of `bytes`, with its quotes.
fn string_length(bytes: &[u8]) -> usize {
    let mut at = 1;
    while let Some(found) = bytes.get(at..).and_then(|rest| memchr::memchr2(b'"', b'\\', rest)) {
        at += found;
        if bytes[at] == b'"' {
            return at + 1;
        }
        at += 2;
    }
    bytes.len()
}

/// Calls `each` with every token and the key that it stands under.
fn keyed<'a>(text: &'a str, mut each: impl FnMut(&'a str, &'a str) -> Option<()>) -> Option<()> {
    let mut key = "";
    let mut previous = "";
    for token in tokens(text) {
        if token == ":" {
            key = previous;
        }
        each(key, token)?;
        previous = token;
    }
    Some(())
}

/// A number that is written back exactly as it is spelled.
fn whole_number(token: &str) -> Option<i64> {
    let is_plain =
        token.len() <= DIGITS && (token == "0" || matches!(token.as_bytes().first()?, b'1'..=b'9'));
    if is_plain { token.parse().ok() } else { None }
}

/// The rewritten text, and the first number of each key. `name` is the JSON string that becomes `$`.
pub(super) fn relative(text: &str, name: &str) -> (String, Vec<i64>) {
    // The signs can make the text a little longer.
    let mut out = String::with_capacity(text.len() + text.len() / 8);
    let mut first = Vec::new();
    let mut last = HashMap::new();
    // The tokens since the last one that was rewritten. They are copied together.
    let mut kept = 0..0;
    keyed(text, |key, token| {
        let end = kept.end + token.len();
        let number = whole_number(token);
        if number.is_none() && token != name {
            kept.end = end;
            return Some(());
        }
        out.push_str(&text[kept.clone()]);
        kept = end..end;
        match number.map(|number| (number, last.insert(key, number))) {
            Some((number, Some(before))) => write!(out, "~{}", number - before).ok()?,
            Some((number, None)) => {
                first.push(number);
                out.push('~');
            }
            None => out.push('$'),
        }
        Some(())
    });
    out.push_str(&text[kept]);
    (out, first)
}

/// The inverse of [`relative`]; `None` if the text is damaged.
pub(super) fn absolute(text: &str, name: &str, first: &[i64]) -> Option<String> {
    let mut out = String::with_capacity(2 * text.len());
    let mut first = first.iter();
    let mut last: HashMap<&str, i64> = HashMap::new();
    keyed(text, |key, token| {
        let number = match token.strip_prefix('~') {
            Some("") => *first.next()?,
            Some(difference) => last.get(key)?.checked_add(difference.parse().ok()?)?,
            None => {
                out.push_str(if token == "$" { name } else { token });
                return Some(());
            }
        };
        last.insert(key, number);
        write!(out, "{number}").ok()
    })?;
    Some(out)
}

/// Cuts a text after closing braces. Each cut depends only on the few records before it, so a change in one place
/// leaves the chunks elsewhere as they were.
pub(super) fn chunks(text: &str) -> Vec<&str> {
    let mut chunks = Vec::new();
    let mut start = 0;
    let mut piece_start = 0;
    let mut window = 0_u64;
    for end in memchr::memchr_iter(b'}', text.as_bytes()).map(|brace| brace + 1) {
        let piece = &text.as_bytes()[piece_start..end];
        piece_start = end;
        // The shift forgets all but the last 16 pieces.
        window = (window << 4).wrapping_add(u64::from(crc32fast::hash(piece)));
        let chance = (window.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32) % AVERAGE;
        if end - start >= LONGEST || (end - start >= SHORTEST && chance < piece.len() as u64) {
            chunks.push(&text[start..end]);
            start = end;
        }
    }
    chunks.extend(Some(&text[start..]).filter(|rest| !rest.is_empty()));
    chunks
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use serde_json::{Value, json};
    use std::collections::BTreeSet;

    const NAME: &str = "\"op\"";

    fn values() -> impl Strategy<Value = Value> {
        let text = || prop_oneof![Just("op".to_owned()), r#"[a~$@:}"\\0-9é]{0,4}"#];
        let leaf = prop_oneof![
            any::<bool>().prop_map(Value::from),
            any::<u64>().prop_map(Value::from),
            (-9_i64..99).prop_map(Value::from),
            any::<f64>().prop_map(Value::from),
            text().prop_map(Value::from),
        ];
        leaf.prop_recursive(4, 64, 6, move |inner| {
            prop_oneof![
                prop::collection::vec(inner.clone(), 0..6).prop_map(Value::from),
                prop::collection::vec((text(), inner), 0..6)
                    .prop_map(|members| members.into_iter().collect()),
            ]
        })
    }

    proptest! {
        #[test]
        fn any_json_comes_back_as_it_was(value in values()) {
            let text = value.to_string();
            let (rewritten, first) = relative(&text, NAME);
            prop_assert_eq!(chunks(&rewritten).concat(), rewritten.clone());
            prop_assert_eq!(absolute(&rewritten, NAME, &first), Some(text));
        }

        #[test]
        fn damaged_text_never_panics(text in r#"[a~$@:"\\0-9é-]{0,24}"#) {
            prop_assert_eq!(tokens(&text).collect::<String>(), text.clone());
            drop(absolute(&text, NAME, &[i64::MAX]));
        }
    }

    #[test]
    fn an_inserted_record_and_other_numbers_leave_nearly_all_chunks_alone() {
        let list = |labels: Vec<usize>, at: usize| {
            let record = |(step, label)| json!({ "at": at, "step": step + at, "on": { "label": format!("r{label}") } });
            relative(&labels.into_iter().enumerate().map(record).collect::<Value>().to_string(), NAME).0
        };
        let before = list((0..20_000).collect(), 7);
        let after = list((0..20_000).filter(|label| *label != 5_000).collect(), 900);
        let known: BTreeSet<_> = chunks(&before).into_iter().collect();
        let new = chunks(&after).into_iter().filter(|chunk| !known.contains(chunk)).count();
        assert!(known.len() > 40 && new <= 3, "{new} of {}", known.len());
    }
}
