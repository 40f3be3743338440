//! Hints for Pkl's type errors, which say how to convert a value to the type that its place needs.

use super::{code_at, is_path, split_line, value_place};
use pkl_core::{DetailedError, ErrorCode};
use std::sync::Arc;

/// The classes whose values are written as literals.
pub(super) const SCALARS: [&str; 5] = ["String", "Int", "Float", "Number", "Boolean"];

/// The methods of a `List` that a `Listing` lacks.
const OF_LIST: [&str; 12] = [
    "map",
    "mapIndexed",
    "flatMap",
    "filter",
    "find",
    "take",
    "drop",
    "sort",
    "sortBy",
    "reverse",
    "indexOf",
    "sublist",
];

/// The members of a `Map` that a `Mapping` lacks.
const OF_MAP: [&str; 6] = ["values", "entries", "map", "mapValues", "mapKeys", "filter"];

/// The members of a union as it is written, or else the type itself.
pub(super) fn alternatives(written: &str) -> Vec<&str> {
    let mut depth = 0_i32;
    let separates = |letter: char| {
        match letter {
            '<' | '(' => depth += 1,
            '>' | ')' => depth -= 1,
            _ => {}
        }
        letter == '|' && depth == 0
    };
    written.split(separates).map(|member| member.trim().trim_start_matches('*')).collect()
}

/// The name of a type's class, without its module, arguments and constraints.
pub(super) fn simple_name(written: &str) -> &str {
    let qualified = written.split(['<', '(', '?']).next().unwrap_or_default();
    qualified.rsplit(['#', '.']).next().unwrap_or_default()
}

/// Whether a type is that of the items of `forma { }`, or of a module's list of resources.
pub(super) fn is_listed(wanted: &str) -> bool {
    wanted == "formae#Resource" || wanted.starts_with("formae.Resource | formae.Resolvable | formae.Stack")
}

/// Whether the type that was not met is that of a mapping's keys.
fn is_key_type(error: &DetailedError) -> bool {
    error.trace.first().is_some_and(|frame| {
        let before = split_line(&frame.place).0.trim_end();
        before.ends_with("Mapping<") || before.ends_with("Map<")
    })
}

/// The hint for a value of the class `given`, where the type `wanted` is declared.
pub(super) fn mismatch(error: &DetailedError, wanted: &str, given: &str) -> Option<String> {
    // Pkl points at the whole mapping, so converting the code at that place would not help.
    if is_key_type(error) {
        return Some("a key of this mapping has the wrong type".to_owned());
    }
    let classes: Vec<&str> = alternatives(wanted).into_iter().map(simple_name).collect();
    let code = value_place(error).map_or_default(code_at);
    let takes = |class: &str| classes.contains(&class);
    let is_element = value_place(error).is_some_and(|place| {
        let before = split_line(place).0.trim_end();
        before.is_empty() || before.ends_with(['{', ';'])
    });
    let is_single = SCALARS.contains(&given) || given.contains('#') && !given.ends_with("Resolvable");
    let hint = match given {
        _ if simple_name(wanted).strip_suffix("Resolvable") == Some(simple_name(given)) => {
            "to refer to it, add `.res` after its name"
        }
        _ if is_listed(wanted) => listed(given)?,
        _ if simple_name(given).strip_suffix("Resolvable") == Some(simple_name(wanted)) => {
            "to pass the resource itself, remove `.res`"
        }
        "String" if wanted == "formae#TargetResolvable" => {
            "write `NAME.res` for a `local` target, or `new formae.TargetResolvable { label = \"…\" }`"
        }
        "String" if wanted == "formae#StackResolvable" => {
            "write `NAME.res` for a `local` stack, or `new formae.StackResolvable { label = \"…\" }`"
        }
        "List" | "Set" if takes("Listing") => return Some(converted(&code, ".toListing()")),
        "Map" if takes("Mapping") => return Some(converted(&code, ".toMapping()")),
        "Listing" | "Set" if takes("List") => return Some(converted(&code, ".toList()")),
        "Mapping" if takes("Map") => return Some(converted(&code, ".toMap()")),
        "Dynamic" if takes("Mapping") => return Some(converted(&code, ".toMap().toMapping()")),
        // A conversion would silently drop the properties of one that is no list.
        "Dynamic" if takes("Listing") => "this is a list: declare the value as `new Listing { … }`",
        "List" | "Listing" | "Set" if is_element => "to add each of its items, write `...` before it",
        _ if is_single && takes("Listing") => {
            "this is a list: write `name { value }` in place of `name = value`"
        }
        "Resource" if takes("String") => "for the file's text, add `.text`",
        "Dynamic" if takes("String") => {
            "a string is set with `=`, without braces; for JSON, use `formae.json(…)`"
        }
        "Int" | "Float" | "Boolean" if takes("String") => return Some(as_string(&code)),
        "String" => return unquoted(&code, &classes),
        _ => return None,
    };
    Some(hint.to_owned())
}

/// The hint to call a conversion on some code. After an operator, it would convert only the last operand.
fn converted(code: &str, call: &str) -> String {
    let has_operator = [" + ", " ?? ", " else "].iter().any(|operator| code.contains(operator));
    if has_operator { format!("write `(…){call}` around the value") } else { format!("add `{call}`") }
}

/// The hint for a collection or a null that is listed where a single resource is expected.
fn listed(given: &str) -> Option<&'static str> {
    Some(match given {
        "Listing" | "List" | "Set" => "to list each of its items, write `...` before it",
        "Mapping" | "Dynamic" => "to list each of its values, write `...NAME.toMap().values`",
        "Map" => "to list each of its values, write `...NAME.values`",
        "Null" => "to list something only sometimes, write `when (condition) { … }`",
        _ => return None,
    })
}

/// The hint for a number or a Boolean where a string is needed.
fn as_string(code: &str) -> String {
    if code.parse::<f64>().is_ok() || code.parse::<bool>().is_ok() {
        format!("a string is needed: write `\"{code}\"`")
    } else if is_path(code) {
        format!("a string is needed: write `\"\\({code})\"`")
    } else {
        r#"a string is needed: write `"\(…)"` around the value"#.to_owned()
    }
}

/// The hint for a number or a boolean in quotes. It does not repeat the text, which may be masked in the excerpt.
fn unquoted(code: &str, classes: &[&str]) -> Option<String> {
    let text = code.strip_prefix('"')?.strip_suffix('"')?;
    let fits = |class: &&str| match *class {
        "Int" => text.parse::<i64>().is_ok(),
        "Number" => text.parse::<f64>().is_ok_and(f64::is_finite),
        "Boolean" => text.parse::<bool>().is_ok(),
        _ => false,
    };
    classes.iter().any(fits).then(|| "remove the `\"` around it".to_owned())
}

/// The hint for a value of the class `from` that is spread into an object of the class `into`.
pub(super) fn spread(from: &str, into: &str) -> Option<&'static str> {
    Some(match (from, into) {
        ("Map", "Listing") => "to list its values, add `.values`",
        ("Mapping" | "Dynamic", "Listing") => "to list its values, add `.toMap().values`",
        ("Dynamic", "Mapping") => "to use its names as keys, add `.toMap()`",
        ("List" | "Set" | "Listing", "Mapping") => {
            "give each item a key: `for (item in items) { [key] = value }`"
        }
        _ => return None,
    })
}

/// The hint for a `+` between values of these classes.
pub(super) fn sum(operands: &[Arc<str>]) -> Option<&'static str> {
    let [left, right] = operands else { return None };
    Some(match (&**left, &**right) {
        ("Listing", "Listing" | "List") | ("Mapping", "Mapping" | "Map") | ("Dynamic", "Dynamic") => {
            "to join them, write `(first) { ...second }`"
        }
        ("String", "Int" | "Float" | "Boolean") => {
            "to put a value into a string, write `\\(…)` inside the quotes"
        }
        _ => return None,
    })
}

/// The hint for a member that one of Pkl's classes has only after a conversion, or under another name.
pub(super) fn missing_member(code: ErrorCode, class: &str, name: &str) -> Option<String> {
    match class {
        "Listing" if OF_LIST.contains(&name) => Some(format!("write `.toList().{name}`")),
        "Mapping" if OF_MAP.contains(&name) => Some(format!("write `.toMap().{name}`")),
        "Mapping" | "Map" if code == ErrorCode::UnknownProperty => {
            Some(format!("for the entry with this key, write `[\"{name}\"]` in place of `.{name}`"))
        }
        "String" if matches!(name, "opaque" | "setOnce") => {
            Some(format!("wrap the string first: `formae.value(…).{name}`"))
        }
        _ => None,
    }
}
