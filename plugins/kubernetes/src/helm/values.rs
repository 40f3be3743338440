//! A chart's `values`, as the text that Helm reads from its standard input.

use super::program::{Helm, HelmError};
use formwork_core_model::{Expr, ExprLeaf, Json, Path, Segment, canonical_bytes, sha256_hex};
use formwork_secret::Redactor;
use std::ffi::OsString;
use std::fmt::Write as _;
use std::path::PathBuf;

/// The least integer that a template prints with an exponent if Helm has read it from a file.
const LARGE: u64 = 1_000_000;

/// The values, with their secrets in the clear. It has no `Debug`.
pub(super) struct Values {
    pub(super) real: String,
    /// The same with other secrets of the same shape; `None` if there are no secrets.
    pub(super) placeholder: Option<String>,
    /// Knows the secrets and their placeholders, which Helm's messages can quote.
    pub(super) secrets: Redactor,
    /// The paths of the secrets.
    secret_paths: Vec<Path>,
}

impl Values {
    /// Serialises the values twice: with their real secrets, and with placeholders. Fails if they have a reference.
    pub(super) fn from_expr(values: &Expr) -> Result<Self, String> {
        let mut secrets = Redactor::new();
        let real = text(&plain(values, &Path::of(["values"]), &mut Json::clone)?);
        let mut conceal = |secret: &Json| {
            let other = shifted(secret);
            secrets.add_json(secret);
            secrets.add_json(&other);
            other
        };
        let placeholder =
            Some(text(&plain(values, &Path::root(), &mut conceal)?)).filter(|other| *other != real);
        // Every leaf is a secret here, since `plain` has rejected the other kinds.
        let mut secret_paths = Vec::new();
        values.for_each_leaf(&mut |path, _| secret_paths.push(path.clone()));
        Ok(Self { real, placeholder, secrets, secret_paths })
    }

    /// Keeps off the command line the parts of a chart's settings that depend on a secret variable.
    pub(super) fn with_secret_settings(mut self, paths: &[Path]) -> Self {
        for path in paths {
            match path.segments() {
                [] => self.secret_paths.push(Path::root()),
                [Segment::Key(setting), rest @ ..] if &**setting == "values" => {
                    self.secret_paths.push(rest.iter().cloned().collect());
                }
                _ => {}
            }
        }
        self
    }

    /// A digest of these values and of the files that they override, without the files' comments.
    pub(super) fn digest(&self, files: &[PathBuf]) -> String {
        let texts: Vec<String> = files.iter().filter_map(|file| std::fs::read_to_string(file).ok()).collect();
        let mut lines: Vec<&str> = texts.iter().flat_map(|text| text.lines()).map(str::trim_end).collect();
        lines.retain(|line| !line.is_empty() && !line.trim_start().starts_with('#'));
        let own: Json = serde_json::from_str(&self.real).unwrap_or_default();
        sha256_hex(&canonical_bytes(&serde_json::json!([lines, own])))
    }

    /// Runs Helm with a text of these values as its input.
    ///
    /// Helm reads each number in that text as a float, and only `--set` gives it an integer. So the large ones that are
    /// not secret are passed that way too, unless the chart takes only floats, as with `printf "%.0f"`.
    pub(super) fn run(&self, helm: &Helm, arguments: &[OsString], text: &str) -> Result<String, HelmError> {
        let mut with_integers = arguments.to_vec();
        let values: Json = serde_json::from_str(text).unwrap_or_default();
        self.add_large_integers(&values, &Path::root(), "", &mut with_integers);
        if with_integers.len() > arguments.len()
            && let Ok(output) = helm.run(&with_integers, Some(text))
            // Go prints this for an integer where the format is that of a float.
            && !output.contains("(int64=")
        {
            return Ok(output);
        }
        helm.run(arguments, Some(text))
    }

    /// Adds a `--set` for each large integer in a value. `name` is its path as that flag spells it.
    fn add_large_integers(&self, value: &Json, path: &Path, name: &str, arguments: &mut Vec<OsString>) {
        match value {
            _ if self.secret_paths.contains(path) => {}
            Json::Number(number)
                if number.as_i64().is_some_and(|integer| integer.unsigned_abs() >= LARGE) =>
            {
                arguments.push(format!("--set={name}={number}").into());
            }
            Json::Array(items) => {
                for (index, item) in items.iter().enumerate() {
                    self.add_large_integers(item, &path.index(index), &format!("{name}[{index}]"), arguments);
                }
            }
            // The flag cannot spell an empty key.
            Json::Object(members) => {
                for (key, member) in members.iter().filter(|(key, _)| !key.is_empty()) {
                    let mut inner = if name.is_empty() { String::new() } else { format!("{name}.") };
                    for letter in key.chars() {
                        if letter.is_ascii_punctuation() {
                            inner.push('\\');
                        }
                        inner.push(letter);
                    }
                    self.add_large_integers(member, &path.key(key.as_str()), &inner, arguments);
                }
            }
            _ => {}
        }
    }
}

/// Converts values to JSON, with `of_secret` of each secret. A reference is an error.
fn plain(value: &Expr, path: &Path, of_secret: &mut dyn FnMut(&Json) -> Json) -> Result<Json, String> {
    match value {
        Expr::Plain(value) => Ok(value.clone()),
        Expr::Leaf(ExprLeaf::Secret(secret)) => Ok(of_secret(secret.expose())),
        Expr::Leaf(ExprLeaf::Once(_) | ExprLeaf::KeepPrevious) => {
            Err(format!("`{path}` is kept in the state, which a chart is rendered without"))
        }
        Expr::Leaf(_) => {
            Err(format!("`{path}` is a reference, whose value is not known when the chart is rendered"))
        }
        Expr::Array(items) => {
            items.iter().enumerate().map(|(at, item)| plain(item, &path.index(at), of_secret)).collect()
        }
        Expr::Object(members) => (members.iter())
            .map(|(key, member)| Ok((key.to_string(), plain(member, &path.key(&**key), of_secret)?)))
            .collect(),
    }
}

/// A value in which each letter and digit is another one of its class, and any other secret is longer.
fn shifted(secret: &Json) -> Json {
    // `a` to `f` rotate among themselves, so that a hexadecimal secret stays hexadecimal.
    let next = |letter: char| match letter {
        'f' => 'a',
        'F' => 'A',
        'z' => 'g',
        'Z' => 'G',
        '9' => '0',
        _ if letter.is_ascii_alphanumeric() => char::from_u32(u32::from(letter) + 1).unwrap_or(letter),
        _ => letter,
    };
    match secret {
        Json::String(text)
            if text.contains(|letter: char| letter.is_ascii_alphanumeric()) || text.is_empty() =>
        {
            text.chars().map(next).collect::<String>().into()
        }
        Json::String(text) => format!("{text}x").into(),
        Json::Number(number) => number.as_i64().map_or(1, |integer| integer ^ 1).into(),
        Json::Array(items) => items.iter().map(shifted).collect(),
        Json::Object(members) => members.iter().map(|(key, member)| (key.clone(), shifted(member))).collect(),
        other => other.clone(),
    }
}

/// JSON that is YAML too. YAML rejects some characters and folds others, unless they are escaped, and has no
/// surrogates.
fn text(values: &Json) -> String {
    let mut text = String::new();
    for letter in values.to_string().chars() {
        match u32::from(letter) {
            code @ 0x7f..=0xffff => _ = write!(text, "\\u{code:04x}"),
            _ => text.push(letter),
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::{Ref, Secret};
    use serde_json::json;

    #[test]
    fn only_large_integers_that_are_not_secret_go_on_the_command_line() {
        let plain = json!({"a.b": [1, {"c": -1_000_000}], "d": 999_999, "e": 1e9, "pin": {"f": 12_345_678}});
        let mut declared = Expr::from(plain.clone());
        declared.replace_plain(&Path::of(["pin"]), |pin| ExprLeaf::Secret(Secret::new(pin)));
        let mut arguments = Vec::new();
        Values::from_expr(&declared).unwrap().add_large_integers(&plain, &Path::root(), "", &mut arguments);
        assert_eq!(arguments, [r"--set=a\.b[1].c=-1000000"]);
    }

    #[test]
    fn a_secret_gets_a_placeholder_and_a_reference_is_rejected() {
        let mut values = Expr::from(json!({"a": "\u{85}😀", "db": {"password": "Zf9!", "host": "h"}}));
        values.replace_plain(&Path::of(["db", "password"]), |value| ExprLeaf::Secret(Secret::new(value)));
        let Values { real, placeholder, .. } = Values::from_expr(&values).unwrap();
        assert_eq!(real, r#"{"a":"\u0085😀","db":{"password":"Zf9!","host":"h"}}"#);
        assert_eq!(placeholder, Some(real.replace("Zf9!", "Ga0!")));
        values.replace_plain(&Path::of(["db", "host"]), |_| ExprLeaf::Ref(Ref::native_id("db")));
        assert!(
            Values::from_expr(&values)
                .is_err_and(|message| message.starts_with("`values.db.host` is a reference"))
        );
    }
}
