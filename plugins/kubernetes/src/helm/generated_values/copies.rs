//! The values that a chart copies with `lookup`. The chart gets a *stand-in* for each, a word that identifies the
//! value, and only the plugin replaces that word, wherever the chart has put it. No I/O.

use crate::helm::situation::Address;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use formwork_core_model::{Json, sha256_hex};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_encode};
use serde::{Deserialize, Serialize};
use serde_json::json;
use sha1::{Digest as _, Sha1};

/// The start of a stand-in, and the number of hexadecimal digits that follow it.
const PREFIX: &str = "FormworkCopy";
const DIGITS: usize = 12;
/// The starts of the marks that the templates print in place of a function's result, before its argument in base64.
const MARKS: [&str; 4] = ["FWSHA256", "FWSHA1", "FWQUERY", "FWMARK"];
const MARK_END: &str = "FWEND";
/// The characters that Go's `urlquery` escapes.
const QUERY: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// Gives the value of a stand-in; with `None`, the stand-in stays.
pub(crate) type Replace<'a> = &'a mut dyn FnMut(&str) -> Option<Vec<u8>>;

/// The place of a value in the cluster.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Source {
    pub(crate) object: Address,
    /// The JSON pointer of its field.
    pub(crate) pointer: String,
    /// Its position among the field's comma-separated items, and their number. Charts keep lists of passwords so.
    item: usize,
    items: usize,
}

/// The values that a field is made from.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Copies {
    /// The fingerprint of the rendering. The values are read once for each.
    pub(crate) rendering: String,
    pub(crate) sources: Vec<Source>,
    /// The digest of each value as it was read. Only a stored entry has them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) digests: Vec<String>,
}

impl Source {
    pub(crate) fn stand_in(&self) -> String {
        format!("{PREFIX}{}", &sha256_hex(json!(self).to_string().as_bytes())[..DIGITS])
    }

    /// Its key, if it is in its object's `data`.
    pub(crate) fn key(&self) -> Option<&str> {
        self.pointer.strip_prefix("/data/")
    }

    /// Its value in its live object.
    pub(crate) fn value_in(&self, live: &Json) -> Option<Vec<u8>> {
        let bytes = contents(&self.object, &self.pointer, live.pointer(&self.pointer)?.as_str()?);
        bytes.trim_ascii_end().splitn(self.items, |byte| *byte == b',').nth(self.item).map(<[u8]>::to_vec)
    }
}

fn is_encoded(object: &Address, pointer: &str) -> bool {
    pointer.starts_with(if object.is_of_secret() { "/data/" } else { "/binaryData/" })
}

/// A field's bytes, without the encoding that Kubernetes gives them.
fn contents(object: &Address, pointer: &str, value: &str) -> Vec<u8> {
    if is_encoded(object, pointer) { STANDARD.decode(value).unwrap_or_default() } else { value.into() }
}

/// The text that a chart gets for a field, whose values are added to `sources`. It shows only whether the field is
/// empty, the number of items in a list, and the white space at its end.
pub(crate) fn stand_in_for(
    object: &Address,
    pointer: &str,
    value: &str,
    sources: &mut Vec<Source>,
) -> String {
    let bytes = contents(object, pointer, value);
    let body = bytes.trim_ascii_end();
    let mut items: Vec<&[u8]> = body.split(|byte| *byte == b',').collect();
    if items.iter().any(|item| item.is_empty() || !item.iter().all(u8::is_ascii_graphic)) {
        items = vec![body];
    }
    let mut words = Vec::new();
    if !body.is_empty() {
        for item in 0..items.len() {
            let source =
                Source { object: object.clone(), pointer: pointer.to_owned(), item, items: items.len() };
            words.push(source.stand_in());
            sources.push(source);
        }
    }
    let text = format!("{}{}", words.join(","), String::from_utf8_lossy(&bytes[body.len()..]));
    if is_encoded(object, pointer) { STANDARD.encode(text) } else { text }
}

/// A regular expression for the texts that have a stand-in or a mark, as it is or in base64.
pub(crate) fn expression() -> String {
    let mut forms = vec![PREFIX.to_owned(), "FWSHA|FWQUERY".to_owned()];
    // The encoding depends on the position within a group of three bytes.
    forms.extend((0..3).map(|start| STANDARD.encode(&PREFIX[start..start + 9])));
    forms.join("|")
}

/// The stand-ins that a text is made from, in order and with repeats.
pub(crate) fn stand_ins_in(text: &str) -> Vec<String> {
    let mut found = Vec::new();
    replaced(text, &mut |stand_in| {
        found.push(stand_in.to_owned());
        None
    });
    found
}

/// A value with a sample in place of each stand-in. A sample differs from its stand-in in length and in case.
pub(crate) fn with_samples(value: &Json) -> Json {
    match value {
        Json::String(text) => {
            let bytes =
                replaced(text, &mut |stand_in| Some(format!("xSample{}", &stand_in[PREFIX.len()..]).into()));
            String::from_utf8_lossy(&bytes).into_owned().into()
        }
        Json::Array(items) => items.iter().map(with_samples).collect(),
        Json::Object(members) => {
            members.iter().map(|(key, member)| (key.clone(), with_samples(member))).collect()
        }
        other => other.clone(),
    }
}

/// The text that the chart would have printed with the values of its stand-ins.
pub(crate) fn replaced(text: &str, replace: Replace<'_>) -> Vec<u8> {
    let is_of_word = |byte: &u8| byte.is_ascii_alphanumeric() || b"+/".contains(byte);
    let bytes = text.as_bytes();
    let mut output = Vec::with_capacity(bytes.len());
    let mut at = 0;
    while at < bytes.len() {
        let mut found = None;
        if bytes[at] == b'F' {
            found = of_mark(&text[at..], replace).or_else(|| of_stand_in(&text[..at], &text[at..], replace));
        }
        if found.is_none() && is_of_word(&bytes[at]) && !bytes[..at].last().is_some_and(is_of_word) {
            let length = bytes[at..].iter().take_while(|byte| is_of_word(byte)).count().next_multiple_of(4);
            let word = text.get(at..at + length).filter(|word| word.len() > PREFIX.len() + DIGITS);
            found = word
                .and_then(|word| within(word, replace))
                .map(|inner| (length, STANDARD.encode(inner).into()));
        }
        if let Some((length, value)) = found {
            output.extend(value);
            at += length;
        } else {
            output.push(bytes[at]);
            at += 1;
        }
    }
    output
}

/// [`replaced`] for the text that a word encodes; `None` if it is not the base64 of a text.
fn within(word: &str, replace: Replace<'_>) -> Option<Vec<u8>> {
    Some(replaced(&String::from_utf8(STANDARD.decode(word).ok()?).ok()?, replace))
}

/// The length of the mark that begins a text, and the result of its function.
fn of_mark(text: &str, replace: Replace<'_>) -> Option<(usize, Vec<u8>)> {
    let mark = MARKS.into_iter().find(|mark| text.starts_with(mark))?;
    let (encoded, _) = text[mark.len()..].split_once(MARK_END)?;
    let argument = within(encoded, replace)?;
    let result = match mark {
        "FWSHA256" => sha256_hex(&argument),
        "FWSHA1" => formwork_secret::hex(&Sha1::digest(&argument)),
        "FWQUERY" => percent_encode(&argument, QUERY).to_string().replace("%20", "+"),
        // It stands for a hash or a key, whose pattern is made from it.
        _ => format!("{mark}{}{MARK_END}", STANDARD.encode(argument)),
    };
    Some((mark.len() + encoded.len() + MARK_END.len(), result.into()))
}

/// The length of the stand-in that begins a text, and its value. `quote` and `indent` leave no trace in a stand-in, so
/// the line before it shows whether the value needs them.
fn of_stand_in(before: &str, text: &str, replace: Replace<'_>) -> Option<(usize, Vec<u8>)> {
    let stand_in = text.get(..PREFIX.len() + DIGITS).filter(|word| word.starts_with(PREFIX))?;
    let line = before.rsplit('\n').next().unwrap_or_default();
    let value = match String::from_utf8(replace(stand_in)?) {
        Ok(value) if line.matches('"').count() % 2 == 1 => {
            let quoted = json!(value).to_string();
            quoted.as_bytes()[1..quoted.len() - 1].to_vec()
        }
        Ok(value) if line.trim().is_empty() => value.replace('\n', &format!("\n{line}")).into_bytes(),
        Ok(value) => value.into_bytes(),
        Err(binary) => binary.into_bytes(),
    };
    Some((stand_in.len(), value))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What becomes of a template of the stand-in for a Secret's value.
    fn copied(value: &[u8], template: impl Fn(&str) -> String) -> String {
        let encoded = STANDARD.encode(value);
        let live = json!({"apiVersion": "v1", "kind": "Secret", "data": {"a": encoded}});
        let mut sources = Vec::new();
        let seen = stand_in_for(&Address::of(&live), "/data/a", &encoded, &mut sources);
        let text = template(&String::from_utf8(STANDARD.decode(seen).unwrap()).unwrap());
        let mut read = |word: &str| sources.iter().find(|source| source.stand_in() == word)?.value_in(&live);
        String::from_utf8(replaced(&text, &mut read)).unwrap()
    }

    #[test]
    fn any_value_is_copied_exactly() {
        for value in [&b""[..], b"a", b"a\"b,c", b",a,", b"two\nlines\n", b"\xff\x00,\n", b" \n"] {
            assert_eq!(copied(value, |word| STANDARD.encode(word)), STANDARD.encode(value));
        }
    }

    #[test]
    fn a_chart_can_take_a_list_apart() {
        assert_eq!(copied(b"one,two", |list| list.split(',').nth(1).unwrap().to_owned()), "two");
    }

    #[test]
    fn a_value_is_quoted_indented_and_encoded_as_its_stand_in_is() {
        assert_eq!(copied(b"a\"b", |word| format!("{{\"p\": \"{word}\"}}")), r#"{"p": "a\"b"}"#);
        assert_eq!(copied(b"a\nb\n", |word| format!("key: |\n  {word}")), "key: |\n  a\n  b\n");
        assert_eq!(
            copied(b"p", |word| format!("é Basic {}", STANDARD.encode(format!("u:{word}")))),
            "é Basic dTpw"
        );
        assert_eq!(copied(b"a @", |word| format!("u:FWQUERY{}FWEND@h", STANDARD.encode(word))), "u:a+%40@h");
        assert_eq!(copied(b"p", |word| format!("FWSHA256{}FWEND", STANDARD.encode(word))), sha256_hex(b"p"));
    }
}
