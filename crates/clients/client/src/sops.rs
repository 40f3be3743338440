//! Recognises what SOPS has encrypted, so that ciphertext is never deployed as a value. Formwork does not decrypt.

use crate::files;
use formwork_rules::shell_word;
use serde_json::Value;
use std::path::Path;

/// The start of every encrypted value. A file's `mac` is one, even if none of its variables is encrypted.
const CIPHERTEXT: &str = "ENC[AES256_GCM,";

/// A format in which SOPS writes an encrypted file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Store {
    Yaml,
    Json,
    Dotenv,
    Ini,
    /// Any other file, encrypted whole into the `data` of a JSON document.
    Binary,
}

impl Store {
    /// The format that SOPS assumes for a file's name.
    fn of_name(path: &Path) -> Self {
        match path.to_string_lossy().rsplit_once('.').map(|(_, ending)| ending) {
            Some("yaml" | "yml") => Self::Yaml,
            Some("json") => Self::Json,
            Some("env") => Self::Dotenv,
            Some("ini") => Self::Ini,
            _ => Self::Binary,
        }
    }

    /// The format of an encrypted file, told by its metadata; `None` if it has none.
    fn of_text(path: &Path, text: &str) -> Option<Self> {
        if !text.contains(CIPHERTEXT) {
            return None;
        }
        if let Ok(Value::Object(members)) = serde_json::from_str(text) {
            members.get("sops")?.get("mac").filter(|mac| is_ciphertext(mac))?;
            let is_whole = members.len() == 2 && members.get("data").is_some_and(Value::is_string);
            return Some(if is_whole && Self::of_name(path) != Self::Json {
                Self::Binary
            } else {
                Self::Json
            });
        }
        let has_mac_after = |heading: &str, separator: char| {
            let mut section = text.lines().skip_while(|line| line.trim_end() != heading);
            section.any(|line| sets_ciphertext(line.trim_start(), "mac", separator))
        };
        if has_mac_after("sops:", ':') {
            Some(Self::Yaml)
        } else if has_mac_after("[sops]", '=') {
            Some(Self::Ini)
        } else {
            text.lines().any(|line| sets_ciphertext(line, "sops_mac", '=')).then_some(Self::Dotenv)
        }
    }

    /// Its name for `--input-type`.
    fn name(self) -> &'static str {
        match self {
            Self::Yaml => "yaml",
            Self::Json => "json",
            Self::Dotenv => "dotenv",
            Self::Ini => "ini",
            Self::Binary => "binary",
        }
    }
}

/// Whether a line gives `key` an encrypted value.
fn sets_ciphertext(line: &str, key: &str, separator: char) -> bool {
    let value = line.strip_prefix(key).and_then(|rest| rest.trim_start().strip_prefix(separator));
    value.is_some_and(|value| value.trim_start_matches([' ', '"', '\'']).starts_with(CIPHERTEXT))
}

fn is_ciphertext(value: &Value) -> bool {
    value.as_str().is_some_and(|text| text.starts_with(CIPHERTEXT) && text.ends_with(']'))
}

/// Whether a value, or a part of it, is ciphertext. A whole encrypted document with its metadata is meant as it is.
pub(crate) fn has_stray_ciphertext(value: &Value) -> bool {
    match value {
        Value::Array(items) => items.iter().any(has_stray_ciphertext),
        Value::Object(members) => !members.contains_key("sops") && members.values().any(has_stray_ciphertext),
        value => is_ciphertext(value),
    }
}

/// The command that writes a file's variables to its standard output; `None` unless SOPS has encrypted `text`.
pub fn decrypt_command(path: &Path, text: &str) -> Option<String> {
    let store = Store::of_text(path, text)?;
    let mut words = vec!["sops -d".to_owned()];
    let is_misnamed = store != Store::of_name(path);
    if is_misnamed {
        words.push(format!("--input-type {}", store.name()));
    }
    if store == Store::Ini {
        // INI is not a format of variable files, so its first section is converted.
        let first =
            text.lines().map(str::trim).find(|line| !line.is_empty() && !line.starts_with([';', '#']));
        let section = first.and_then(|line| line.strip_prefix('[')?.strip_suffix(']')).unwrap_or("DEFAULT");
        words.push(format!("--output-type json --extract {}", shell_word(&format!("[\"{section}\"]"))));
    } else if is_misnamed {
        words.push(format!("--output-type {}", store.name()));
    }
    words.push(if files::is_pipe(path) { "FILE".to_owned() } else { shell_word(&path.to_string_lossy()) });
    Some(words.join(" "))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    const ENC: &str = "ENC[AES256_GCM,data:YQ==,iv:YQ==,tag:YQ==,type:str]";

    fn command(name: &str, text: &str) -> Option<String> {
        decrypt_command(Path::new(name), &text.replace('@', ENC))
    }

    #[test]
    fn every_store_is_recognised_under_any_name() {
        let yaml = "plain: 1\nsops:\n    age: []\n    mac: @\n";
        let whole = r#"{"data": "@", "sops": {"mac": "@"}}"#;
        for (name, text, flags) in [
            ("a.yaml", yaml, ""),
            ("a.yaml.enc", yaml, "--input-type yaml --output-type yaml "),
            ("a.json", whole, ""),
            ("a.tfvars", whole, ""),
            (".env.prod", whole, ""),
            ("a.tfvars", r#"{"a": "@", "sops": {"mac": "@"}}"#, "--input-type json --output-type json "),
            (".env", "A=@\nsops_mac=@\n", ""),
            ("a.ini", "[app]\na = @\n\n[sops]\nmac    = @\n", r#"--output-type json --extract '["app"]' "#),
        ] {
            assert_eq!(command(name, text), Some(format!("sops -d {flags}{name}")));
        }
    }

    #[test]
    fn a_file_that_only_mentions_sops_or_embeds_a_document_is_plain() {
        for text in [
            "sops: true\n",
            "sops:\n  version: 3.9.0\n  mac: none\n# key: @\n",
            r#"{"sops": {"mac": "00:11"}, "note": "like @"}"#,
            "sops_mac=none\nsops_version=3\n",
            "manifest: |\n  key: @\n  sops:\n    mac: @\n",
        ] {
            assert_eq!(command("a.yaml", text), None, "{text}");
        }
    }

    #[test]
    fn ciphertext_is_stray_without_its_metadata() {
        assert!(has_stray_ciphertext(&json!({ "users": [{ "password": ENC }] })));
        assert!(!has_stray_ciphertext(&json!({ "password": ENC, "sops": { "mac": ENC } })));
        assert!(!has_stray_ciphertext(&json!(format!("key: {ENC}"))));
    }
}
