//! Translates formulas, which compute a value from references, into calls of Terraform's functions.
//!
//! Each is written only if it gives the same value there.

use super::syntax::{Expression, Piece, attribute_step};
use super::typed::TypedCode;
use crate::schema::Type;
use formwork_core_model::json::any_scalar;
use formwork_model::{Formula, Function, Json, Segment, Term, as_text};

/// The characters that Terraform's `jsonencode` writes differently.
fn is_respelled(letter: char) -> bool {
    matches!(
        letter,
        '<' | '>' | '&' | '\u{8}' | '\u{c}' | '\u{7f}'..='\u{9f}' | '\u{feff}' | '\u{fffe}' | '\u{ffff}'
    )
}

/// The code of a term; `None` if Terraform has none that gives its value. An operand is `None` if it has no code.
pub(super) fn translated(term: &Term, operands: &[Option<TypedCode>]) -> Option<TypedCode> {
    let (function, terms) = match term {
        Term::Literal(value) => return Some(TypedCode::literal(value)),
        Term::Operand(position) => return operands.get(*position)?.clone(),
        Term::Call(Function::OrElse, terms) => return or_else(terms, operands),
        Term::Call(function, terms) => (*function, terms),
    };
    let arguments: Vec<TypedCode> =
        terms.iter().map(|term| translated(term, operands)).collect::<Option<_>>()?;
    if let (Function::At, [whole, key]) = (function, arguments.as_slice()) {
        return at(whole, key);
    }
    let value = evaluated(
        function,
        arguments.iter().map(|argument| Term::Literal(argument.value.clone())).collect(),
    )?;
    match function {
        Function::Text => joined(arguments, value),
        Function::Array => Some(TypedCode::list(arguments)),
        Function::Object => {
            let member = |pair: &[TypedCode]| match pair {
                [key, member] if !key.is_marked() => Some((key.value.as_str()?.to_owned(), member.clone())),
                _ => None,
            };
            // A key that is a reference would be written as its value.
            let has_plain_keys = terms.iter().step_by(2).all(|key| matches!(key, Term::Literal(_)));
            let members = arguments.chunks(2).map(member).collect::<Option<_>>()?;
            has_plain_keys.then(|| TypedCode::object(members))
        }
        Function::Json if is_encoded_alike(&value) => Some(TypedCode::call("jsonencode", arguments, value)),
        Function::Json | Function::Yaml => document(function, terms.first()?, operands, value),
        _ => call(function, arguments, value),
    }
}

/// The call of the function of Terraform that gives `value` for these arguments.
fn call(function: Function, mut arguments: Vec<TypedCode>, value: Json) -> Option<TypedCode> {
    let subject = arguments.first()?.value.as_str().unwrap_or_default().to_owned();
    let operand = arguments.get(1).map_or_default(|argument| argument.value.clone());
    let pattern = operand.as_str().unwrap_or_default();
    let name = match function {
        Function::Base64 => "base64encode",
        Function::HtmlSafeJson => "jsonencode",
        Function::ParseJson => "jsondecode",
        Function::UrlEncode => "urlencode",
        Function::Md5
        | Function::Sha1
        | Function::Sha256
        | Function::Join
        | Function::Sort
        | Function::Element
        | Function::Concat
        | Function::Flatten => function.name(),
        // `split` of Formwork drops empty parts at the end.
        Function::Split | Function::SplitAll if value.as_array()?.len() == subject.split(pattern).count() => {
            "split"
        }
        // Terraform takes a pattern between slashes for a regular expression.
        Function::ReplaceAll
            if !(pattern.len() > 1 && pattern.starts_with('/') && pattern.ends_with('/')) =>
        {
            "replace"
        }
        Function::ReplaceMatches => {
            let slash = TypedCode::literal(&"/".into());
            let parts = vec![slash.clone(), arguments.get(1)?.clone(), slash];
            arguments[1] = joined(parts, format!("/{pattern}/").into())?;
            "replace"
        }
        Function::FirstMatch => "regex",
        Function::ToUpperCase if subject.is_ascii() => "upper",
        Function::ToLowerCase if subject.is_ascii() => "lower",
        Function::Take | Function::Drop => return take_or_drop(function, arguments, value),
        _ => return None,
    };
    // Terraform takes the separator or pattern first.
    if matches!(name, "split" | "join" | "regex") {
        arguments.reverse();
    }
    if matches!(name, "element" | "concat") {
        arguments = arguments.into_iter().map(TypedCode::ordered).collect();
    }
    let mut result = TypedCode::call(name, arguments, value);
    match name {
        "split" | "sort" => result.kind = Type::List(Box::new(Type::String)),
        "jsondecode" => {}
        _ => result.is_inferred = true,
    }
    Some(result)
}

/// The start or the rest of a string or a list.
fn take_or_drop(function: Function, arguments: Vec<TypedCode>, value: Json) -> Option<TypedCode> {
    let Ok([whole, count]) = <[TypedCode; 2]>::try_from(arguments) else { return None };
    let number = |number: i8| TypedCode::literal(&number.into());
    if let Some(text) = whole.value.as_str() {
        // Terraform counts graphemes.
        if !text.is_ascii() {
            return None;
        }
        let (offset, length) =
            if function == Function::Take { (number(0), count) } else { (count, number(-1)) };
        return Some(TypedCode::call("substr", vec![whole, offset, length], value));
    }
    let whole = whole.ordered();
    let length = TypedCode::call("length", vec![whole.clone()], Json::Null);
    let middle = TypedCode::call("min", vec![count, length.clone()], Json::Null);
    let (start, end) = if function == Function::Take { (number(0), middle) } else { (middle, length) };
    Some(TypedCode { is_inferred: true, ..TypedCode::call("slice", vec![whole, start, end], value) })
}

/// The value that Formwork computes for a call with literal arguments; `None` if that fails.
fn evaluated(function: Function, arguments: Vec<Term>) -> Option<Json> {
    Formula::new(Term::Call(function, arguments))?.evaluate(&[]).ok()?
}

/// Whether `jsonencode` writes this document as Formwork does.
fn is_encoded_alike(document: &Json) -> bool {
    let parsed: Json = serde_json::from_str(document.as_str().unwrap_or_default()).unwrap_or_default();
    let differs = |scalar: &Json| match scalar {
        Json::String(text) => text.contains(is_respelled),
        // Formwork writes such a number with an exponent.
        _ => scalar.is_f64() && scalar.as_f64().is_some_and(|float| !(1e-3..1e7).contains(&float.abs())),
    };
    !as_text(document).contains(is_respelled) && !any_scalar(&parsed, &differs)
}

/// The code that selects a member or element of `whole`; `None` if the key is sensitive or selects nothing.
fn at(whole: &TypedCode, key: &TypedCode) -> Option<TypedCode> {
    let segment = match &key.value {
        _ if key.is_marked() => return None,
        Json::String(name) => Segment::Key(name.as_str().into()),
        index => Segment::Index(usize::try_from(index.as_u64()?).ok()?),
    };
    whole.step(&segment)
}

/// A string template of several parts; `None` if Terraform would spell one of them differently.
fn joined(parts: Vec<TypedCode>, value: Json) -> Option<TypedCode> {
    let is_marked = parts.iter().any(TypedCode::is_marked);
    let mut pieces = Vec::new();
    for part in parts {
        if part.is_primitive() {
            pieces.push(part);
            continue;
        }
        let encoded = evaluated(Function::Json, vec![Term::Literal(part.value.clone())])?;
        if !is_encoded_alike(&encoded) || encoded != as_text(&part.value) {
            return None;
        }
        pieces.push(TypedCode::call("jsonencode", vec![part], encoded));
    }
    pieces.retain(|piece| piece.value != "" || !matches!(piece.code, Expression::Template(_)));
    // A template of one value alone is that value, whatever its type.
    Some(match <[TypedCode; 1]>::try_from(pieces) {
        Ok([only]) if only.value.is_string() => only,
        Ok([only]) => TypedCode::call("tostring", vec![only], value),
        Err(pieces) => {
            let code =
                Expression::template(pieces.into_iter().map(|piece| Piece::Value(piece.code)).collect());
            TypedCode::new(code, value).marked_if(is_marked)
        }
    })
}

/// A document in Formwork's own spelling: a template with `jsonencode` for each computed value, which YAML reads too.
fn document(
    function: Function,
    root: &Term,
    operands: &[Option<TypedCode>],
    value: Json,
) -> Option<TypedCode> {
    // Render the document with a numbered placeholder for each computed value, then put the code of each in its place.
    let mut computed = Vec::new();
    let outline = evaluated(function, vec![with_placeholders(root, &mut computed)])?;
    let mut parts = Vec::new();
    let mut spelled = String::new();
    for (position, piece) in outline.as_str()?.split(PLACEHOLDER).enumerate() {
        let part = if position % 2 == 0 {
            // The quotes belong to the placeholders on either side.
            let piece = if position > 0 { piece.strip_prefix('"')? } else { piece };
            let is_last = position / 2 == computed.len();
            TypedCode::literal(&Json::from(if is_last { piece } else { piece.strip_suffix('"')? }))
        } else {
            let inner = translated(computed.get(piece.parse::<usize>().ok()?)?, operands)?;
            let encoded = evaluated(Function::Json, vec![Term::Literal(inner.value.clone())])?;
            if is_encoded_alike(&encoded) {
                TypedCode::call("jsonencode", vec![inner], encoded)
            } else {
                // Formwork writes these characters as they are.
                let plain = Json::from(format!("\"{}\"", inner.value.as_str()?));
                let quote = TypedCode::literal(&"\"".into());
                joined(vec![quote.clone(), inner, quote], plain)?
            }
        };
        spelled.push_str(part.value.as_str()?);
        parts.push(part);
    }
    if value == spelled { joined(parts, value) } else { None }
}

/// A character of a private use area, which encloses the number of a computed value in a document's outline.
const PLACEHOLDER: char = '\u{e000}';

/// Replaces each computed part of a term by a numbered placeholder, and appends that part to `computed`.
fn with_placeholders(term: &Term, computed: &mut Vec<Term>) -> Term {
    match term {
        Term::Literal(_) => term.clone(),
        Term::Call(function @ (Function::Array | Function::Object), arguments) => Term::Call(
            *function,
            arguments.iter().map(|argument| with_placeholders(argument, computed)).collect(),
        ),
        _ => {
            computed.push(term.clone());
            Term::Literal(format!("{PLACEHOLDER}{}{PLACEHOLDER}", computed.len() - 1).into())
        }
    }
}

/// Translates a fallback: into `try` for a missing value, or into `coalesce` for null. `coalesce` also skips an empty
/// string, so that cannot be its fallback.
fn or_else(terms: &[Term], operands: &[Option<TypedCode>]) -> Option<TypedCode> {
    let [first, fallback] = terms else { return None };
    let fallback = translated(fallback, operands)?;
    let (first, chosen) = match (translated(first, operands), first) {
        (Some(first), _) if first.value.is_null() => {
            if !fallback.is_primitive()
                || fallback.value == ""
                || first.kind != fallback.kind && first.kind != Type::Dynamic
            {
                return None;
            }
            let value = fallback.value.clone();
            return Some(TypedCode::call("coalesce", vec![first, fallback], value));
        }
        (Some(first), _) => (first.code.clone(), first),
        (None, Term::Call(Function::At, selection)) => (missing_part(selection, operands)?, fallback.clone()),
        (None, _) => return None,
    };
    Some(TypedCode { code: Expression::Call("try", vec![first, fallback.code]), ..chosen })
}

/// The code of a member or an element that its value does not have.
fn missing_part(selection: &[Term], operands: &[Option<TypedCode>]) -> Option<Expression> {
    let [whole, Term::Literal(key)] = selection else { return None };
    let whole = translated(whole, operands)?;
    let step = match (&whole.value, key) {
        (Json::Object(members), Json::String(name)) if !members.contains_key(name) => attribute_step(name),
        (Json::Array(items), _) if usize::try_from(key.as_u64()?).ok()? >= items.len() => format!("[{key}]"),
        (Json::Null, _) => format!("[{}]", Expression::literal(key).inline()),
        _ => return None,
    };
    Some(Expression::Code(whole.code.inline() + &step))
}
