//! Says how Pkl writes the things that HCL, YAML and JSON write differently.

use super::split_line;
use pkl_core::{Detail, SourcePlace};

/// The hint for an object in a list that is written as in JSON.
pub(super) const MISSING_NEW: &str = "an item of a list begins with `new`: write `new { … }`";

/// The hint for a syntax error, from its detail and its line.
pub(super) fn hint(detail: Option<&Detail>, place: &SourcePlace) -> Option<String> {
    let expected = match detail {
        Some(Detail::UnexpectedToken { expected }) => expected.as_deref(),
        _ => None,
    };
    let (before, rest) = split_line(place);
    let before = before.trim_end();
    let line = place.text.trim_start();
    let is_local = line.starts_with("local ");
    let is_value = before.ends_with('=');
    let last_name = before.rsplit(|letter: char| !letter.is_alphanumeric()).next().unwrap_or_default();
    let hint = match rest.chars().next() {
        _ if line.starts_with('#') && !line.trim_start_matches('#').starts_with('"') => {
            "a comment starts with `//`"
        }
        _ if rest.starts_with("module \"") => block("module")?,
        _ if before.is_empty() && is_declaration(rest) => "declare a value with `local`",
        _ if matches!(detail, Some(Detail::IncompleteProperty)) => block(rest.split_once(" \"")?.0)?,
        _ if matches!(detail, Some(Detail::DuplicateMember { name }) if &**name == "forma") => {
            "merge the two blocks into one"
        }
        _ if matches!(detail, Some(Detail::DuplicateMember { name }) if is_block(rest, name)) => {
            "write the block once; if it is a list, give it several items: `name { new { … }; new { … } }`"
        }
        _ if before.ends_with("path.") && rest.starts_with("module") => {
            "for the project's directory, write `paths.directoryOf(read(\"PklProject\"))`"
        }
        _ if rest.starts_with("local.") => "write the name alone, without `local.`",
        _ if rest.starts_with("<<") => "a string of several lines is written between two lines with `\"\"\"`",
        _ if expected == Some("else") && rest.starts_with('{') => {
            "to add members only sometimes, write `when (condition) { … }`"
        }
        _ if expected == Some("(") && last_name == "for"
            || expected == Some("in")
            || before.ends_with("for (") =>
        {
            "write `for (item in items) { … }`"
        }
        _ if expected == Some("=") => "a property is set with `=`, not with `:`",
        Some('\'') => "a string is written in double quotes",
        _ if !matches!(detail, Some(Detail::UnexpectedToken { .. })) => return None,
        _ if rest.starts_with("=>") || rest.starts_with("->") => "write a function as `(item) -> …`",
        Some('=') if before.ends_with("==") || before.ends_with("!=") => "compare with `==` or `!=`",
        Some('[') if rest.starts_with("[for ") && !is_local => {
            "write a loop inside the block, without `=`: `name { for (item in items) { … } }`"
        }
        Some('[')
            if rest.starts_with("[]")
                && last_name.starts_with(char::is_alphabetic)
                && before.contains(':') =>
        {
            "write the type as `Listing<…>`"
        }
        Some('[') if is_value && !is_local => "write a list without `=` and commas: `name { first; second }`",
        Some('[') => "write a list as `List(first, second)`",
        Some('{') if is_value && is_local => {
            "write `new Dynamic { … }`, or `new Mapping { [\"key\"] = value }`"
        }
        Some('{') if is_value => "remove the `=`: a block is written `name { … }`",
        Some('{') if before.ends_with('(') => "write `new Dynamic { … }`",
        Some('{') if last_name.starts_with(char::is_uppercase) => "write `new` before the name of the class",
        Some('{') if before.is_empty() || before.ends_with(['{', ';']) => MISSING_NEW,
        Some('{') if before.ends_with(',') => "write `new Dynamic { … }`",
        Some('=' | ':') if before.ends_with('"') => "write an entry as `[\"key\"] = value`",
        Some(',') if expected == Some("}") => "separate members with a new line or `;`",
        Some('?') => "write `if (condition) first else second`",
        _ => return None,
    };
    Some(hint.to_owned())
}

/// Whether code begins with JavaScript's declaration of a variable.
fn is_declaration(code: &str) -> bool {
    let name = code.strip_prefix("let ").or_else(|| code.strip_prefix("var "));
    name.is_some_and(|name| name.starts_with(char::is_alphabetic))
}

/// Whether code begins with `name {`.
pub(super) fn is_block(code: &str, name: &str) -> bool {
    code.strip_prefix(name).is_some_and(|rest| rest.trim_start().starts_with('{'))
}

/// The hint for one of Terraform's top-level blocks.
fn block(keyword: &str) -> Option<&'static str> {
    Some(match keyword {
        "resource" | "data" => "write `new MODULE.Class { label = \"NAME\" … }` inside `forma { }`",
        "variable" => {
            "declare it in a class, `class Settings { name: String }`, and add `properties: Settings`"
        }
        "output" => "write `outputs { name = value }`",
        "provider" => "write `new formae.Target { label = \"NAME\"; config = … }` inside `forma { }`",
        "module" => "`import` the file, and list its resources in `forma { }`",
        _ => return None,
    })
}
