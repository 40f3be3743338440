//! Reads the table's text.

use super::{Class, Field, ListType, Shape, Table};
use crate::kinds::{Kind, folder};
use std::ops::RangeInclusive;

/// The longest spelling of a type, which bounds its depth.
const MAX_SHAPE: usize = 200;

/// Parses a table from outside the program. Its names go into Pkl as they are, and every class that it names must
/// exist.
pub(super) fn checked(text: &'static str) -> Result<Table, String> {
    let table = table(text).map_err(|row| {
        let number = text.lines().position(|line| line == row).unwrap_or_default() + 1;
        format!("line {number} is malformed")
    })?;
    let check_exists = |class: &str| {
        if table.classes.contains_key(class) {
            Ok(())
        } else {
            Err(format!("the class {class:?} is missing"))
        }
    };
    table.kinds.iter().try_for_each(|row| check_exists(row.class))?;
    for (name, class) in &table.classes {
        // A class is named `GROUP.Name`, such as `apps.Deployment`.
        let (group, own) = name.split_once('.').unwrap_or_default();
        let is_valid = is_name(group)
            && own.starts_with(|character: char| character.is_ascii_uppercase())
            && own.chars().all(|character| character.is_ascii_alphanumeric());
        if !is_valid {
            return Err(format!("{name:?} is not a valid name of a class"));
        }
        for field in &class.fields {
            if !is_name(field.name) || !has_valid_keys(&field.shape) {
                return Err(format!("the field {:?} of `{name}` has an invalid name or key", field.name));
            }
            if let Shape::Object(class) = field.shape.innermost() {
                check_exists(class)?;
            }
        }
    }
    Ok(table)
}

fn is_name(name: &str) -> bool {
    !name.is_empty()
        && name.chars().all(|character| character.is_ascii_alphanumeric() || matches!(character, '-' | '_'))
}

/// Whether the keys of a keyed list are valid names. Any other shape passes.
fn has_valid_keys(shape: &Shape) -> bool {
    match shape {
        Shape::List(ListType::Map(keys), _) => keys.iter().all(|key| is_name(key)),
        _ => true,
    }
}

/// Parses the table. The error is the first row that is malformed.
pub(super) fn table(text: &'static str) -> Result<Table, &'static str> {
    let mut table = Table::default();
    for line in text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        add_row(&mut table, line).ok_or(line)?;
    }
    Ok(table)
}

/// Adds one line to the table; `None` if it is malformed.
fn add_row(table: &mut Table, line: &'static str) -> Option<()> {
    let mut columns = line.split('\t');
    let mut next = || columns.next();
    match next()? {
        "kind" => {
            let api_version = next()?;
            let kind = next()?;
            let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
            let mut service = folder(group).to_owned();
            service.get_mut(..1)?.make_ascii_uppercase();
            table.kinds.push(Kind {
                type_name: format!("K8S::{service}::{kind}"),
                group,
                version,
                api_version,
                kind,
                plural: next()?,
                namespaced: next()? == "namespaced",
                minors: minors(next()?)?,
                class: next()?,
            });
        }
        "class" => {
            let name = next()?;
            table.classes.insert(name, Class { description: next().unwrap_or_default(), fields: Vec::new() });
        }
        // A field belongs to the class above it.
        "field" => table.classes.last_mut()?.1.fields.push(Field {
            name: next()?,
            minors: minors(next()?)?,
            shape: shape(next().filter(|spelling| spelling.len() <= MAX_SHAPE)?)?,
            required: next()? == "required",
            description: next().unwrap_or_default(),
        }),
        _ => return None,
    }
    Some(())
}

/// Parses `29-34`.
fn minors(text: &str) -> Option<RangeInclusive<u32>> {
    let (first, last) = text.split_once('-')?;
    Some(first.parse().ok()?..=last.parse().ok()?)
}

/// Parses a scalar's name, a class's name, or `map T`, `atomic T`, `set T` or `keyed:a,b T`.
fn shape(text: &'static str) -> Option<Shape> {
    if let Some((outer, inner)) = text.split_once(' ') {
        let inner = Box::new(shape(inner)?);
        return Some(match outer {
            "map" => Shape::Map(inner),
            "atomic" => Shape::List(ListType::Atomic, inner),
            "set" => Shape::List(ListType::Set, inner),
            _ => Shape::List(ListType::Map(outer.strip_prefix("keyed:")?.split(',').collect()), inner),
        });
    }
    Some(match text {
        "string" => Shape::String,
        "bytes" => Shape::Bytes,
        "integer" => Shape::Integer,
        "number" => Shape::Number,
        "boolean" => Shape::Boolean,
        "int-or-string" => Shape::IntOrString,
        "quantity" => Shape::Quantity,
        "any" => Shape::Any,
        class => Shape::Object(class),
    })
}
