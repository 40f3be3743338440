//! Which values must not appear in what comes back from outside.

use crate::Record;
use formwork_model::{Json, Path, Secret};
use formwork_secret::{Redactor, for_each_text};

/// Headers that are stored encrypted like all others, but whose values are ordinary words in an answer.
const PLAIN_HEADERS: &str = "accept accept-charset accept-encoding accept-language cache-control content-language content-type prefer user-agent";
/// Words that name a credential.
const WORDS: &str =
    "auth authn authz authorization authorisation authentication bearer jwt key oauth pass passwd";
/// Words that name one also at the end of a longer word (`accesstoken`).
const ENDINGS: &str = "accesskey apikey authcode authkey basicauth cookie credential licensekey passkey passphrase \
                       password privatekey secret secretkey sessionkey token";

/// Whether the name of a header or of a context key suggests a credential: `api_key` does, and `author` does not.
pub(crate) fn is_credential(name: &str) -> bool {
    let (mut spaced, letters) = (String::new(), name.as_bytes());
    for (at, letter) in letters.iter().enumerate() {
        let (before, after) = (at.checked_sub(1).map(|at| &letters[at]), letters.get(at + 1));
        // `apiKey` and `APIKey` are two words each.
        if letter.is_ascii_uppercase() && before.into_iter().chain(after).any(u8::is_ascii_lowercase) {
            spaced.push(' ');
        }
        spaced.push(if letter.is_ascii_alphabetic() { letter.to_ascii_lowercase().into() } else { ' ' });
    }
    let is_one = |word: &str| {
        WORDS.split(' ').any(|known| word == known) || ENDINGS.split(' ').any(|known| word.ends_with(known))
    };
    spaced.split(' ').any(|word| is_one(word) || word.strip_suffix('s').is_some_and(is_one))
}

/// Adds a header's value to the secrets, and also what follows its scheme (`Bearer`).
pub(crate) fn add_credential(secrets: &mut Redactor, value: &str) {
    secrets.add(&Secret::new(value.to_owned()));
    if let Some((_, token)) = value.split_once(' ').filter(|(_, token)| !token.contains(' ')) {
        secrets.add(&Secret::new(token.to_owned()));
    }
}

pub(crate) fn is_plain_header(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    PLAIN_HEADERS.split(' ').any(|plain| plain == name) || name.ends_with("-version")
}

/// The values that a record stores encrypted, given its decrypted properties.
pub(crate) fn sealed_values(record: &Record, opened: &Json) -> Redactor {
    let mut secrets = Redactor::new();
    for path in serde_json::from_value::<Vec<Path>>(record.doc["sealed"].clone()).unwrap_or_default() {
        if !path.pointer().rsplit_once("/headers/").is_some_and(|(_, name)| is_plain_header(name))
            && let Some(value) = path.get(opened)
        {
            for_each_text(value, &mut |text| add_credential(&mut secrets, text));
        }
    }
    secrets
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_whole_words_name_a_credential() {
        let named =
            "Authorization x-api-key apiKey APIKey APIKEY accesstoken oauth2_token clientSecret Cookies auth";
        let ordinary = "author AUTHORITY keyword monkey secretary tokenizer passenger turkey_id sessionId";
        for (names, expected) in [(named, true), (ordinary, false)] {
            for name in names.split(' ') {
                assert_eq!(super::is_credential(name), expected, "{name}");
            }
        }
    }
}
