//! The hints that need only an error's detail and its line, and so also serve a module that cannot be loaded.

use super::{code_at, hinted, own_place, syntax, top_level};
use pkl_core::{Detail, DetailedError, ErrorCode, MemberKind, SourcePlace};

/// Terraform's functions, and the code that does the same.
const FUNCTIONS: [(&str, &str); 24] = [
    ("base64encode", "formae.base64(text)"),
    ("cidrhost", "network.host(prefix, number)"),
    ("cidrsubnet", "network.subnet(prefix, newBits, number)"),
    ("coalesce", "first ?? second"),
    ("concat", "first + second"),
    ("contains", "list.contains(value)"),
    ("element", "list[index]"),
    ("file", "read(\"path\").text"),
    ("format", "\"text \\(value)\""),
    ("join", "list.join(separator)"),
    ("jsonencode", "formae.json(value)"),
    ("keys", "mapping.keys"),
    ("length", "value.length"),
    ("lookup", "mapping.getOrNull(key) ?? default"),
    ("lower", "text.toLowerCase()"),
    ("merge", "(first) { ...second }"),
    ("range", "IntSeq(first, last)"),
    ("replace", "text.replaceAll(old, new)"),
    ("split", "text.split(separator)"),
    ("templatefile", "\"text \\(value)\""),
    ("toset", "list.toSet()"),
    ("tostring", "value.toString()"),
    ("upper", "text.toUpperCase()"),
    ("yamlencode", "formae.yaml(value)"),
];

/// Returns the error with a hint, if its detail shows a known mistake.
pub(in crate::lower) fn by_detail(error: &DetailedError) -> Option<DetailedError> {
    if error.advice.is_some() {
        return None;
    }
    let place = own_place(error)?;
    let hint = if error.code == ErrorCode::Syntax {
        syntax::hint(error.detail(), place)?
    } else {
        hint(error.code, error.detail()?, place)?
    };
    let mut explained = hinted(error, &hint);
    if error.code == ErrorCode::Syntax || matches!(error.detail(), Some(Detail::UnknownDependency { .. })) {
        // Their further lines are Pkl's advice, which the hint replaces.
        explained.message.truncate(error.message.find('\n').unwrap_or(error.message.len()));
    }
    Some(explained)
}

fn hint(kind: ErrorCode, detail: &Detail, place: &SourcePlace) -> Option<String> {
    let code = code_at(place);
    Some(match detail {
        Detail::NonLocalDeclaration | Detail::NonLocalTypedProperty => {
            top_level::needs_extends(detail, place)?
        }
        Detail::UnknownMember { name, owner: None, .. } if kind == ErrorCode::UnknownMethod => {
            format!("write `{}`", FUNCTIONS.iter().find(|(known, _)| *known == &**name)?.1)
        }
        Detail::UnknownMember { name, owner: None, .. } => unknown_name(name)?,
        Detail::UnknownMember { name, owner: Some(owner), similar }
            if kind == ErrorCode::UnknownProperty && owner.is_module =>
        {
            top_level::unknown_when_amending(name, &owner.name, similar, place)?
        }
        Detail::WrongType { expected, actual } => mismatch(expected, actual)?.to_owned(),
        Detail::MisplacedMember { class, kind: MemberKind::Property } => match &**class {
            "Listing" => {
                format!(
                    "a list has no names: write `local {code} = …`, and then `{code}` on a line of its own"
                )
            }
            "Mapping" => format!("write the key as `[\"{code}\"]`"),
            _ => return None,
        },
        Detail::MisplacedMember { kind: MemberKind::Element, .. } if code.starts_with("new ") => {
            "assign it to a property; or, if it is a resource, list it directly in `forma { }`".to_owned()
        }
        Detail::UndefinedProperty { name } if &**name == "default" && code == "new" => {
            "name its class, as in `new formae.Stack { … }`".to_owned()
        }
        Detail::UnknownImport { name } => import(name).unwrap_or_else(|| {
            format!("import it at the top of the file, as in `import \"@PLUGIN/{name}.pkl\"`")
        }),
        Detail::UnknownDependency { name } if &**name == "modules" => {
            "add the Terraform module with `formwork module add SOURCE`".to_owned()
        }
        Detail::UnknownDependency { name } => format!(
            "add the plugin with `formwork init --include {name}`, or a provider with `formwork provider add NAME`"
        ),
        _ => return None,
    })
}

fn unknown_name(name: &str) -> Option<String> {
    match name {
        "var" => Some("an input variable is read as `properties.NAME`".to_owned()),
        "each" => Some("use the variables of a loop: `for (key, value in items) { … }`".to_owned()),
        _ => import(name),
    }
}

/// The hint for a module of `@formae` that is used without its import.
fn import(name: &str) -> Option<String> {
    let directory = match name {
        "formae" | "platform" | "lookup" => "",
        "paths" | "bcrypt" | "crypto" | "network" => "ext/",
        _ => return None,
    };
    Some(format!("add `import \"@formae/{directory}{name}.pkl\"` at the top of the file"))
}

fn mismatch(wanted: &str, given: &str) -> Option<&'static str> {
    let simple = |class: &str| class.rsplit(['#', '.']).next().unwrap_or_default().to_owned();
    let is_text = wanted == "String" || wanted.starts_with("String |");
    let is_listed = wanted.starts_with("formae.Resource | formae.Resolvable | formae.Stack");
    Some(match (wanted, given) {
        _ if simple(wanted) == format!("{}Resolvable", simple(given)) => {
            "to refer to it, add `.res` after its name"
        }
        (_, "Listing" | "List" | "Set") if is_listed => "to list each of its items, write `...` before it",
        (_, "Mapping") if is_listed => "to list each of its values, write `...NAME.toMap().values`",
        (_, "Map") if is_listed => "to list each of its values, write `...NAME.values`",
        (_, "Null") if is_listed => "to list something only sometimes, write `when (condition) { … }`",
        ("formae#TargetResolvable", "String") => {
            "write `NAME.res` for a `local` target, or `new formae.TargetResolvable { label = \"…\" }`"
        }
        ("formae#StackResolvable", "String") => {
            "write `NAME.res` for a `local` stack, or `new formae.StackResolvable { label = \"…\" }`"
        }
        ("Listing", "List" | "Set") => "add `.toListing()`",
        ("Mapping", "Map") => "add `.toMapping()`",
        (_, "Resource") if is_text => "for the file's text, add `.text`",
        (_, "Dynamic") if is_text => {
            "a string is set with `=`, without braces; for JSON, use `formae.json(…)`"
        }
        _ => return None,
    })
}
