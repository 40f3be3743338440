//! The ids of objects, as progress, plans and tables show them.

use formwork_rules::is_place_key;
use serde_json::{Map, Value};

/// The member of an identity that names its account, which the target already implies.
const ACCOUNT: &str = "account_id";

/// The short form of an id. A provider's identity is a JSON object, and is shown without the members that only say where
/// the object is. Any other id stays as it is. The result is not yet safe for a terminal.
pub(crate) fn short(id: &str) -> String {
    let Ok(identity) = serde_json::from_str::<Map<String, Value>>(id) else { return id.to_owned() };
    let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let mut members: Vec<(&str, String)> = (identity.iter())
        .filter(|(_, value)| !value.is_null())
        .map(|(key, value)| (key.as_str(), text(value)))
        .collect();
    let names_object = |key: &str| key != ACCOUNT && !is_place_key(key);
    if members.iter().any(|(key, _)| names_object(key)) {
        members.retain(|(key, _)| names_object(key));
    }
    match members.as_slice() {
        [] => id.to_owned(),
        [(_, value)] => value.clone(),
        _ => members.iter().map(|(key, value)| format!("{key}={value}")).collect::<Vec<_>>().join(" "),
    }
}

/// A sentence with the short form of each id that it has in backticks.
pub(crate) fn shortened_in(sentence: &str) -> String {
    sentence.split('`').map(short).collect::<Vec<_>>().join("`")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_identity_in_a_sentence_is_shortened() {
        let cause = r#"`a` takes over `{"account_id":"1","bucket":"logs"}`"#;
        assert_eq!(shortened_in(cause), "`a` takes over `logs`");
    }

    #[test]
    fn an_identity_is_shown_without_its_place_unless_it_has_nothing_else() {
        assert_eq!(short(r#"{"account_id":"1","bucket":"logs","region":"eu-west-1"}"#), "logs");
        assert_eq!(short(r#"{"account_id":"1","name":"read","role":"app","v":null}"#), "name=read role=app");
        assert_eq!(short(r#"{"account_id":"1","region":"eu-west-1"}"#), "account_id=1 region=eu-west-1");
        for id in ["a.txt", "vpc-1~0123abcd", "{}", "{a}", "[1]", "7", ""] {
            assert_eq!(short(id), id);
        }
    }
}
