//! The hints that need only an error's detail and its line, and so also serve a module that cannot be loaded.

use super::{code_at, conversions, hinted, misspelt, own_place, split_line, syntax, top_level};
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

/// The types of HCL and TypeScript, and Pkl's for them.
const TYPES: [(&str, &str); 10] = [
    ("any", "Any"),
    ("Array", "Listing"),
    ("bool", "Boolean"),
    ("Bool", "Boolean"),
    ("boolean", "Boolean"),
    ("int", "Int"),
    ("Integer", "Int"),
    ("number", "Number"),
    ("Record", "Mapping"),
    ("string", "String"),
];

/// Returns the error with a hint, if its detail shows a known mistake.
pub(in crate::lower) fn by_detail(error: &DetailedError) -> Option<DetailedError> {
    if error.advice.is_some() {
        return None;
    }
    let place = own_place(error)?;
    if let Some(Detail::UnknownType { name }) = error.detail() {
        match &**name {
            "list" | "set" => return Some(hinted(error, "write the type as `Listing<String>`")),
            "map" => return Some(hinted(error, "write the type as `Mapping<String, String>`")),
            _ => {}
        }
        if let Some((_, meant)) = TYPES.iter().find(|(known, _)| *known == &**name) {
            return Some(misspelt(error, meant));
        }
        let is_bare_class = split_line(place).0.ends_with("new ") && code_at(place) == **name;
        let hint = format!("a plugin's class is named with its module: see `formwork types {name}`");
        return is_bare_class.then(|| hinted(error, &hint));
    }
    let hint = if error.code == ErrorCode::Syntax {
        syntax::hint(error.detail(), place)?
    } else {
        hint(error, place)?
    };
    let mut explained = hinted(error, &hint);
    if error.code == ErrorCode::Syntax || matches!(error.detail(), Some(Detail::UnknownDependency { .. })) {
        // Their further lines are Pkl's advice, which the hint replaces.
        explained.message.truncate(error.message.find('\n').unwrap_or(error.message.len()));
    }
    Some(explained)
}

/// The hint for an error other than a syntax error or an unknown type, if its detail shows a known mistake.
fn hint(error: &DetailedError, place: &SourcePlace) -> Option<String> {
    let kind = error.code;
    let detail = error.detail()?;
    let code = code_at(place);
    Some(match detail {
        Detail::NonLocalDeclaration | Detail::NonLocalTypedProperty => {
            top_level::needs_extends(detail, place)?
        }
        Detail::UnknownMember { name, owner: None, .. } if kind == ErrorCode::UnknownMethod => {
            format!("write `{}`", FUNCTIONS.iter().find(|(known, _)| *known == &**name)?.1)
        }
        Detail::UnknownMember { owner: None, .. } if split_line(place).1.starts_with("count.index") => {
            "use the index of a loop: `for (index, item in items) { … }`".to_owned()
        }
        Detail::UnknownMember { name, owner: None, .. } => unknown_name(name)?,
        Detail::UnknownMember { name, owner: Some(owner), similar }
            if kind == ErrorCode::UnknownProperty && owner.is_module =>
        {
            top_level::unknown_when_amending(name, &owner.name, similar, place)?
        }
        Detail::UnknownMember { name, owner: Some(owner), .. } => {
            conversions::missing_member(kind, &owner.name, name)?
        }
        Detail::WrongType { expected, actual } => conversions::mismatch(error, expected, actual)?,
        Detail::WrongOperands { operator, operands } if &**operator == "+" => {
            conversions::sum(operands)?.to_owned()
        }
        Detail::MisplacedSpread { from, into } => conversions::spread(from, into)?.to_owned(),
        Detail::MisplacedMember { class, kind: MemberKind::Entry } if &**class != "Listing" => {
            "a block has no keys: write `name = …` in place of `[\"name\"] = …`".to_owned()
        }
        Detail::MisplacedMember { class, kind: MemberKind::Property } => match &**class {
            // Pkl takes a name, and a brace on the next line, for a property.
            "Listing" if place.text.trim() == code => {
                "write `new` before the `{` on the next line".to_owned()
            }
            "Listing"
                if code.starts_with(char::is_uppercase) && syntax::is_block(split_line(place).1, &code) =>
            {
                "write `new` before the name of the class".to_owned()
            }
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
        Detail::UndefinedProperty { name } if &**name == "default" && is_of_entry(error) => {
            "its type has no default to amend: write `= new Dynamic` or `= new Listing` before the `{`"
                .to_owned()
        }
        Detail::UnknownImport { name } => import(name).unwrap_or_else(|| {
            format!("import it at the top of the file; for a plugin's module, see `formwork types {name}`")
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

/// Whether an error is at an entry's key. The frame before that one is the type's, which may be the author's too.
fn is_of_entry(error: &DetailedError) -> bool {
    error.trace.iter().take(2).any(|frame| code_at(&frame.place).starts_with('"'))
}

/// The hint for a name from Terraform or JavaScript, or for a module that is not imported.
fn unknown_name(name: &str) -> Option<String> {
    match name {
        "var" => Some("an input variable is read as `properties.NAME`".to_owned()),
        "process" => Some("an environment variable is read as `read(\"env:NAME\")`".to_owned()),
        "undefined" => Some("for no value, write `null`".to_owned()),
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
