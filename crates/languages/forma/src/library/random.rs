//! Generates random numbers and passwords for Pkl programs that call `random/id` and `random/password`.

use serde_json::{Value, json};

use super::CallError;
use super::call::Call;
use formwork_secret::Draw;

const LETTERS_AND_DIGITS: &[u8] = b"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789";
const SPECIAL: &[u8] = b"!@#$%^*()_+-";

/// Generates a random number with `length` decimal digits.
pub(super) fn id(call: &Call, entropy: &mut impl Draw) -> Result<Value, CallError> {
    let length = call.number("length", 1..=18, "a whole number from 1 to 18")?;
    let smallest = 10_u64.pow(u32::try_from(length - 1).expect("at most 17"));
    // A single digit may be zero; a longer number can't begin with it.
    let (first, count) = if length == 1 { (0, 10) } else { (smallest, 9 * smallest) };
    Ok(json!({ "id": first + entropy.below(count) }))
}

/// Generates a random password with `length` characters.
pub(super) fn password(call: &Call, entropy: &mut impl Draw) -> Result<Value, CallError> {
    let length = call.number("length", 8..=1024, "a whole number from 8 to 1024")?;
    let mut alphabet = LETTERS_AND_DIGITS.to_vec();
    if call.boolean("special")? {
        alphabet.extend_from_slice(SPECIAL);
    }
    let password: String = (0..length).map(|_| char::from(alphabet[entropy.place(alphabet.len())])).collect();
    Ok(json!({ "password": password }))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

    use super::*;
    use formwork_secret::SystemDraw;

    fn drawn(length: usize, special: bool) -> String {
        let uri = format!("libext:///random/password?length={length}&special={special}");
        let answer = password(&Call::parse(&uri).unwrap(), &mut SystemDraw).unwrap();
        answer["password"].as_str().unwrap().to_owned()
    }

    #[test]
    fn a_password_has_its_length_and_alphabet() {
        let plain = drawn(1024, false);
        assert_eq!(plain.len(), 1024);
        assert!(plain.bytes().all(|byte| LETTERS_AND_DIGITS.contains(&byte)));
        assert!(drawn(1024, true).bytes().any(|byte| SPECIAL.contains(&byte)));
    }

    #[test]
    fn two_passwords_differ() {
        assert_ne!(drawn(24, false), drawn(24, false));
    }

    /// A source of randomness that returns these numbers in order.
    struct Given(Vec<u64>);

    impl Draw for Given {
        fn next(&mut self) -> u64 {
            self.0.remove(0)
        }
    }

    /// Taking a byte modulo the alphabet's size would favour the first letters, so bytes that cause the bias are
    /// discarded.
    #[test]
    fn no_letter_is_favoured() {
        let uri = "libext:///random/password?length=8&special=false";
        let letters = u64::try_from(LETTERS_AND_DIGITS.len()).unwrap();
        let unfair = u64::MAX;
        assert_ne!(unfair % letters, letters - 1, "the last round of the alphabet is not whole");
        let mut given = Given(vec![unfair, 1, 2, unfair, 3, 4, 5, 6, 7, 8]);
        let answer = password(&Call::parse(uri).unwrap(), &mut given).unwrap();
        assert_eq!(answer["password"].as_str().unwrap().len(), 8);
        assert!(given.0.is_empty(), "both were drawn again: {:?} are left", given.0);

        // The system's random source is unbiased too: no letter is much more frequent than another.
        let mut counts = std::collections::BTreeMap::new();
        for letter in (0..60).flat_map(|_| drawn(1024, false).into_bytes()) {
            *counts.entry(letter).or_insert(0_u32) += 1;
        }
        let least = counts.values().min().unwrap();
        let most = counts.values().max().unwrap();
        assert_eq!(counts.len(), LETTERS_AND_DIGITS.len());
        // About 991 of each are expected; 250 is eight standard deviations.
        assert!(*least > 740 && *most < 1240, "{least} to {most}");
    }

    #[test]
    fn an_id_has_its_length() {
        for length in 2..=18 {
            let call = Call::parse(&format!("libext:///random/id?length={length}")).unwrap();
            let drawn = id(&call, &mut SystemDraw).unwrap()["id"].as_u64().unwrap();
            assert_eq!(drawn.to_string().len(), length);
        }
    }
}
