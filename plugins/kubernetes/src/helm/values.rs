//! A chart's `values`, as the text that Helm reads from its standard input.

use formwork_core_model::{Expr, ExprLeaf, Json, Path};
use formwork_secret::Redactor;
use std::fmt::Write as _;

/// The values, with their secrets in the clear. It has no `Debug`.
pub(super) struct Values {
    pub(super) real: String,
    /// The same with other secrets of the same shape; `None` if there are no secrets.
    pub(super) stand_in: Option<String>,
    /// Knows the secrets and their stand-ins, which Helm's messages can quote.
    pub(super) secrets: Redactor,
}

impl Values {
    pub(super) fn of(values: &Expr) -> Result<Self, String> {
        let mut secrets = Redactor::new();
        let real = text(&plain(values, &Path::of(["values"]), &mut Json::clone)?);
        let mut conceal = |secret: &Json| {
            let other = shifted(secret);
            secrets.add_json(secret);
            secrets.add_json(&other);
            other
        };
        let stand_in = Some(text(&plain(values, &Path::root(), &mut conceal)?)).filter(|it| *it != real);
        Ok(Self { real, stand_in, secrets })
    }
}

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
        Json::String(text) if text.contains(|it: char| it.is_ascii_alphanumeric()) || text.is_empty() => {
            text.chars().map(next).collect::<String>().into()
        }
        Json::String(text) => format!("{text}x").into(),
        Json::Number(number) => number.as_i64().map_or(1, |it| it ^ 1).into(),
        Json::Array(items) => items.iter().map(shifted).collect(),
        Json::Object(members) => members.iter().map(|(key, member)| (key.clone(), shifted(member))).collect(),
        other => other.clone(),
    }
}

/// JSON that is YAML too. YAML rejects some characters and folds others, unless they are escaped, and has no surrogates.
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
    fn a_secret_gets_a_stand_in_and_a_reference_is_rejected() {
        let mut values = Expr::from(json!({"a": "\u{85}😀", "db": {"password": "Zf9!", "host": "h"}}));
        values.replace_plain(&Path::of(["db", "password"]), |it| ExprLeaf::Secret(Secret::new(it)));
        let Values { real, stand_in, .. } = Values::of(&values).unwrap();
        assert_eq!(real, r#"{"a":"\u0085😀","db":{"password":"Zf9!","host":"h"}}"#);
        assert_eq!(stand_in, Some(real.replace("Zf9!", "Ga0!")));
        values.replace_plain(&Path::of(["db", "host"]), |_| ExprLeaf::Ref(Ref::native_id("db")));
        assert!(Values::of(&values).is_err_and(|it| it.starts_with("`values.db.host` is a reference")));
    }
}
