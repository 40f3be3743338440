//! The forms of native ids, as far as they show whether two resources have one object.
//!
//! A *native id* is the provider's id of an object.

/// How many hexadecimal digits follow the `~` in an id that a plugin made unique.
pub const ID_SUFFIX_DIGITS: usize = 8;

/// The keys of a provider's configuration, and of its objects, that say where objects are.
const PLACE_KEYS: [&str; 5] = ["host", "port", "project", "region", "subscription_id"];

/// The provider's own id in a native id of the form `ID~DIGITS`; `None` for any other text.
///
/// A plugin whose provider plans appends the digits if that id may be missing or shared. They differ for each create,
/// so two such native ids may still mean one object.
pub fn without_id_suffix(native_id: &str) -> Option<&str> {
    let (id, suffix) = native_id.rsplit_once('~')?;
    (suffix.len() == ID_SUFFIX_DIGITS && suffix.bytes().all(|byte| byte.is_ascii_hexdigit())).then_some(id)
}

/// Whether a provider's key says where objects are.
pub fn is_place_key(key: &str) -> bool {
    PLACE_KEYS.contains(&key)
}

/// Whether a value is all of an id, or a part of it between separators such as `/` and `:`.
pub fn is_in_id(value: &str, id: &str) -> bool {
    let stands_alone = |(at, _): (usize, &str)| {
        !id[..at].ends_with(is_in_word) && !id[at + value.len()..].starts_with(is_in_word)
    };
    !value.is_empty() && value.len() <= id.len() && id.match_indices(value).any(stands_alone)
}

/// Whether a value is all of an id, or its last part.
pub fn ends_id(value: &str, id: &str) -> bool {
    !value.is_empty() && id.strip_suffix(value).is_some_and(|rest| !rest.ends_with(is_in_word))
}

/// Whether a character belongs to a part of an id, rather than separating two parts.
fn is_in_word(character: char) -> bool {
    character.is_alphanumeric() || matches!(character, '-' | '_')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_eight_hexadecimal_digits_are_a_suffix() {
        assert_eq!(["a~b~0123abcd", "~0123abcd"].map(without_id_suffix), [Some("a~b"), Some("")]);
        assert_eq!(["a", "a~0123abc", "a~0123abcx"].map(without_id_suffix), [None; 3]);
    }

    #[test]
    fn a_value_is_in_an_id_only_as_a_whole_part() {
        let id = "arn:aws:ecs:eu-west-1:1:service/shop/web-2";
        assert_eq!(
            ["shop", "web-2", "web", "2", ""].map(|value| is_in_id(value, id)),
            [true, true, false, false, false]
        );
        assert_eq!(
            ["shop", "web-2", id, "2", ""].map(|value| ends_id(value, id)),
            [false, true, true, false, false]
        );
    }
}
