//! The values that a chart copies with `lookup`. The chart gets a placeholder for each, a word that identifies the
//! value, and only the plugin replaces that word, wherever the chart has put it. No I/O.

use crate::helm::render_context::Address;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use formwork_core_model::{Json, sha256_hex};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_encode};
use serde::{Deserialize, Serialize};
use serde_json::json;
use sha1::{Digest as _, Sha1};
use std::collections::BTreeSet;
use std::sync::LazyLock;

/// The start of a placeholder, and the number of hexadecimal digits that follow it.
pub(crate) const PREFIX: &str = "FormworkCopy";
const DIGITS: usize = 12;
/// The letter that `toYaml` adds to that start.
pub(crate) const IN_YAML: char = 'Y';
/// The functions that print a mark in place of their result: that start, this name, and their argument in base64.
const DEFERRED: [&str; 4] = ["Sha256", "Sha1", "Query", "Trunc"];
/// The texts around the JSON with which `placeholders.tpl` describes a key, a certificate or a hash. Every mark has that end.
pub(super) const MARK_START: &str = "FWMARK";
pub(super) const MARK_END: &str = "FWEND";
/// The characters that Go's `urlquery` escapes.
const QUERY: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// Gives the value of a placeholder; with `None`, the placeholder stays.
pub(crate) type Replace<'a> = &'a mut dyn FnMut(&Occurrence) -> Option<Vec<u8>>;

/// A placeholder within a text.
pub(crate) struct Occurrence {
    /// See [`Source::placeholder`].
    pub(crate) placeholder: String,
    /// The start of its line, if `toYaml` has printed it there without escapes.
    yaml_before: Option<String>,
}

impl Occurrence {
    pub(crate) fn is_in_yaml(&self) -> bool {
        self.yaml_before.is_some()
    }

    /// Whether `toYaml` may have printed this value in another style than its placeholder.
    pub(crate) fn needs_quotes(&self, value: &[u8]) -> bool {
        const KEYWORDS: [&str; 10] = ["true", "false", "yes", "no", "on", "off", "y", "n", "null", "~"];
        let Some(before) = &self.yaml_before else { return false };
        let value = String::from_utf8_lossy(value).to_lowercase();
        let ends_scalar = ["\n", " #", ": "].iter().any(|part| value.contains(part))
            || value.ends_with(':')
            || value.contains('\'') && before.contains('\'');
        let is_other_type = value.starts_with(|first: char| "!\"#%&'*,>@[]`{|} ".contains(first))
            || value.parse::<f64>().is_ok()
            || KEYWORDS.contains(&value.as_str());
        ends_scalar || is_other_type && (before.ends_with(": ") || before.ends_with("- "))
    }
}

/// All that a placeholder shows of its value.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
enum Shape {
    /// Printable ASCII without spaces, commas, quotes and backslashes.
    #[default]
    Word,
    /// Anything that does not start with white space.
    Text,
    Any,
}

impl Shape {
    fn from_value(value: &[u8]) -> Self {
        if value.iter().all(|byte| byte.is_ascii_graphic() && !b",\"'\\".contains(byte)) {
            Self::Word
        } else if value.trim_ascii_start() == value {
            Self::Text
        } else {
            Self::Any
        }
    }

    /// The text before a placeholder's digits. Each layer of escapes doubles the backslashes, and so can be counted.
    fn sign(self) -> &'static str {
        match self {
            Self::Word => "",
            Self::Text => r"X\\",
            Self::Any => r"XW\\",
        }
    }
}

/// The place of a value in the cluster.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Source {
    pub(crate) object: Address,
    /// The JSON pointer of its field.
    pub(crate) pointer: String,
    /// Its position among the field's comma-separated items, and their number. Charts keep lists of passwords so.
    item: usize,
    items: usize,
    #[serde(default)]
    shape: Shape,
}

/// The values that a field is made from.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Copies {
    /// The fingerprint of the rendering. The values are read once for each.
    pub(crate) rendering: String,
    pub(crate) sources: Vec<Source>,
    /// The objects of those sources that the release does not have.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) foreign: BTreeSet<Address>,
    /// The digest of each value as it was read. The plugin adds those that the client has not read.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) digests: Vec<String>,
    /// Whether the field is made from real values, and the ids of those keys among them that have signed it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_derived: bool,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) issuers: BTreeSet<Vec<u8>>,
}

impl Copies {
    /// The copies of these values by a rendering whose objects are at these addresses.
    pub(crate) fn new(rendering: &str, sources: Vec<Source>, addresses: &[Address]) -> Self {
        let mut foreign: BTreeSet<Address> = sources.iter().map(|source| source.object.clone()).collect();
        foreign.retain(|object| !addresses.iter().any(|own| own.is_same_object(object)));
        Self { rendering: rendering.to_owned(), sources, foreign, ..Self::default() }
    }

    /// The sources that have been read, each with its digest.
    pub(crate) fn read(&self) -> impl Iterator<Item = (&Source, &String)> {
        self.sources.iter().zip(&self.digests)
    }
}

/// Writes [`Copies`] in base64. Entries are secrets, so a name that they spell out would be masked in messages.
pub(super) mod encoded {
    use super::{Copies, STANDARD};
    use base64::Engine as _;
    use serde::de::Error as _;
    use serde::{Deserialize as _, Deserializer, Serialize, Serializer};

    pub(crate) fn serialize<S: Serializer>(
        copies: &impl Serialize,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&STANDARD.encode(serde_json::json!(copies).to_string()))
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Option<Copies>, D::Error> {
        let bytes = STANDARD.decode(String::deserialize(deserializer)?).map_err(D::Error::custom)?;
        serde_json::from_slice(&bytes).map_err(D::Error::custom)
    }
}

impl Source {
    /// The field, as messages name it.
    pub(crate) fn shown(&self) -> String {
        let (object, field) = self.names();
        format!("`{field}` of {} `{object}`", self.object.kind)
    }

    /// Its object as `NAMESPACE/NAME`, and its field with dots.
    pub(crate) fn names(&self) -> (String, String) {
        let Address { namespace, name, .. } = &self.object;
        let field = unescaped_key(&self.pointer.trim_start_matches('/').replace('/', "."));
        let object = if namespace.is_empty() { name.clone() } else { format!("{namespace}/{name}") };
        (object, field)
    }

    /// Whether a value has the shape that the chart was shown.
    pub(crate) fn admits(&self, value: &[u8]) -> bool {
        Shape::from_value(value) <= self.shape
    }

    /// Its placeholder, without the signs between the start and the digits.
    pub(crate) fn placeholder(&self) -> String {
        format!("{PREFIX}{}", &sha256_hex(json!(self).to_string().as_bytes())[..DIGITS])
    }

    /// Its key, if it is in its object's `data`.
    pub(crate) fn key(&self) -> Option<&str> {
        self.pointer.strip_prefix("/data/")
    }

    /// Its value in its live object.
    pub(crate) fn value_in(&self, live: &Json) -> Option<Vec<u8>> {
        self.value_of(live.pointer(&self.pointer)?.as_str()?)
    }

    /// Its value in the text of its field.
    pub(crate) fn value_of(&self, field: &str) -> Option<Vec<u8>> {
        let bytes = contents(&self.object, &self.pointer, field);
        bytes.trim_ascii_end().splitn(self.items, |byte| *byte == b',').nth(self.item).map(<[u8]>::to_vec)
    }
}

/// A key without the escapes that it has in a JSON pointer.
pub(crate) fn unescaped_key(escaped: &str) -> String {
    escaped.replace("~1", "/").replace("~0", "~")
}

pub(crate) fn is_encoded(object: &Address, pointer: &str) -> bool {
    pointer.starts_with(if object.is_of_secret() { "/data/" } else { "/binaryData/" })
}

/// A field's bytes, without the encoding that Kubernetes gives them.
fn contents(object: &Address, pointer: &str, value: &str) -> Vec<u8> {
    if is_encoded(object, pointer) { STANDARD.decode(value).unwrap_or_default() } else { value.into() }
}

/// The text that a chart gets for a field, whose values are added to `sources`. It shows only whether the field is
/// empty, the number of items in a list, the [`Shape`] of each, and the white space at its end.
pub(crate) fn placeholder_for(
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
        for (item, value) in items.iter().enumerate() {
            let shape = Shape::from_value(value);
            let source = Source {
                object: object.clone(),
                pointer: pointer.to_owned(),
                item,
                items: items.len(),
                shape,
            };
            let mut word = source.placeholder();
            word.insert_str(PREFIX.len(), shape.sign());
            words.push(word);
            sources.push(source);
        }
    }
    let text = format!("{}{}", words.join(","), String::from_utf8_lossy(&bytes[body.len()..]));
    if is_encoded(object, pointer) { STANDARD.encode(text) } else { text }
}

/// The texts of which each placeholder and each mark has one, within up to two layers of base64.
pub(crate) static SPELLINGS: LazyLock<Vec<String>> = LazyLock::new(|| {
    // The encoding depends on the position within a group of three bytes.
    let encodings = |text: &str| [0, 1, 2].map(|start| STANDARD.encode(&text[start..start + 9]));
    let mut all = vec![PREFIX.to_owned()];
    for once in encodings(PREFIX) {
        all.extend(encodings(&once));
        all.push(once);
    }
    all
});

/// Whether a text has a placeholder, even one that cannot be replaced.
pub(crate) fn has_placeholder(text: &str) -> bool {
    SPELLINGS.iter().any(|spelling| text.contains(spelling))
}

/// The placeholders that a text is made from, in order and with repeats.
pub(crate) fn placeholders_in(text: &str) -> Vec<String> {
    let mut found = Vec::new();
    replaced(text, &mut |occurrence| {
        found.push(occurrence.placeholder.clone());
        None
    });
    found
}

/// The text that the chart would have printed with the values of its placeholders.
pub(crate) fn replaced(text: &str, replace: Replace<'_>) -> Vec<u8> {
    let is_of_word = |byte: &u8| byte.is_ascii_alphanumeric() || b"+/".contains(byte);
    let bytes = text.as_bytes();
    let mut output = Vec::with_capacity(bytes.len());
    let mut at = 0;
    while at < bytes.len() {
        let mut found = None;
        if bytes[at] == b'F' {
            found =
                of_mark(&text[at..], replace).or_else(|| of_placeholder(&text[..at], &text[at..], replace));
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
    let (name, rest) = if let Some(rest) = text.strip_prefix(MARK_START) {
        (MARK_START, rest)
    } else {
        let named = text.strip_prefix(PREFIX)?.trim_start_matches(IN_YAML);
        DEFERRED.into_iter().find_map(|name| Some((name, named.strip_prefix(name)?)))?
    };
    let (encoded, after) = rest.split_once(MARK_END)?;
    let argument = if name.starts_with("Sha") {
        // A checksum of YAML only has to change with its inputs, so their quotes do not matter.
        within(encoded, &mut |found| {
            replace(&Occurrence { placeholder: found.placeholder.clone(), yaml_before: None })
        })?
    } else {
        within(encoded, replace)?
    };
    let result = match name {
        "Sha256" => sha256_hex(&argument),
        "Sha1" => formwork_secret::hex(&Sha1::digest(&argument)),
        "Query" => percent_encode(&argument, QUERY).to_string().replace("%20", "+"),
        "Trunc" => truncated(std::str::from_utf8(&argument).ok()?)?.to_owned(),
        _ => format!("{name}{}{MARK_END}", STANDARD.encode(argument)),
    };
    Some((text.len() - after.len(), result.into()))
}

/// The result of `trunc` for `LENGTH:TEXT`. A negative length counts from the end.
fn truncated(arguments: &str) -> Option<&str> {
    let (length, text) = arguments.split_once(':')?;
    let length: isize = length.parse().ok()?;
    let kept = length.unsigned_abs().min(text.len());
    if length < 0 { text.get(text.len() - kept..) } else { text.get(..kept) }
}

/// The length of the placeholder that begins a text, and its value, escaped and indented as the placeholder is.
fn of_placeholder(before: &str, text: &str, replace: Replace<'_>) -> Option<(usize, Vec<u8>)> {
    let signed = text.strip_prefix(PREFIX)?;
    let rest = signed.trim_start_matches([IN_YAML, 'X', 'W', '\\']);
    let signs = &signed[..signed.len() - rest.len()];
    let escapes = signs.matches('\\').count().max(2).ilog2() - 1;
    let line = before.rsplit('\n').next().unwrap_or_default();
    let starts_line = line.trim().is_empty();
    let is_in_yaml = signs.contains(IN_YAML) && escapes == 0 && !starts_line;
    let occurrence = Occurrence {
        placeholder: format!("{PREFIX}{}", rest.get(..DIGITS)?),
        yaml_before: is_in_yaml.then(|| line.to_owned()),
    };
    let value = match String::from_utf8(replace(&occurrence)?) {
        Ok(value) if escapes > 0 => (0..escapes).fold(value, |value, _| escaped(&value)).into_bytes(),
        Ok(value) if starts_line => value.replace('\n', &format!("\n{line}")).into_bytes(),
        Ok(value) => value.into_bytes(),
        Err(binary) => binary.into_bytes(),
    };
    Some((PREFIX.len() + signs.len() + DIGITS, value))
}

/// A text as it is between double quotes.
fn escaped(text: &str) -> String {
    let quoted = json!(text).to_string();
    quoted[1..quoted.len() - 1].to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What becomes of a template of the placeholder for a Secret's value.
    fn copied(value: &[u8], template: impl Fn(&str) -> String) -> String {
        let encoded = STANDARD.encode(value);
        let live = json!({"apiVersion": "v1", "kind": "Secret", "data": {"a": encoded}});
        let mut sources = Vec::new();
        let seen = placeholder_for(&Address::from_object(&live), "/data/a", &encoded, &mut sources);
        let text = template(&String::from_utf8(STANDARD.decode(seen).unwrap()).unwrap());
        let mut read = |found: &Occurrence| {
            sources.iter().find(|source| source.placeholder() == found.placeholder)?.value_in(&live)
        };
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
    fn a_value_is_quoted_indented_and_encoded_as_its_placeholder_is() {
        assert_eq!(copied(b"a\"b", |word| json!({ "p": word }).to_string()), r#"{"p":"a\"b"}"#);
        assert_eq!(copied(br"a\b", |word| format!("p=\"{word}\"")), r#"p="a\b""#);
        assert_eq!(copied(b"a\nb\n", |word| format!("key: |\n  {word}")), "key: |\n  a\n  b\n");
        assert_eq!(
            copied(b"p", |word| format!("é Basic {}", STANDARD.encode(format!("u:{word}")))),
            "é Basic dTpw"
        );
        assert_eq!(
            copied(b"a @", |word| format!("u:{PREFIX}Query{}FWEND@h", STANDARD.encode(word))),
            "u:a+%40@h"
        );
        assert_eq!(
            copied(b"p", |word| format!("{PREFIX}Sha256{}FWEND", STANDARD.encode(word))),
            sha256_hex(b"p")
        );
    }
}
