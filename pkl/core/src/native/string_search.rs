//! `String`: finding, replacing and splitting with a text or a regular expression.
//! A function listed in a table implements that Pkl member, given the receiver `this` and type-checked arguments.
//! `tick` enforces the time and memory limits in loops.

use pkl_data::display::excerpt;
use pkl_data::text::{self, Found, Pattern, PatternError, Which};
use pkl_data::tree::Tree;

use super::regex::{limit_exceeded, regex_match};
use super::{Table, args};
use crate::error::{ErrorCode, Failure, Raised, Result};
use crate::value::Value;
use crate::vm::Vm;

pub(super) static METHODS: Table = &[
    ("pkl.base#String.contains", contains),
    ("pkl.base#String.matches", matches),
    ("pkl.base#String.startsWith", starts_with),
    ("pkl.base#String.endsWith", ends_with),
    ("pkl.base#String.indexOf", index_of),
    ("pkl.base#String.indexOfOrNull", index_of_or_null),
    ("pkl.base#String.lastIndexOf", last_index_of),
    ("pkl.base#String.lastIndexOfOrNull", last_index_of_or_null),
    ("pkl.base#String.replaceFirst", |vm, this, args| replace(vm, this, args, Which::First)),
    ("pkl.base#String.replaceLast", |vm, this, args| replace(vm, this, args, Which::Last)),
    ("pkl.base#String.replaceAll", |vm, this, args| replace(vm, this, args, Which::All)),
    ("pkl.base#String.replaceFirstMapped", |vm, this, args| replace_mapped(vm, this, args, Which::First)),
    ("pkl.base#String.replaceLastMapped", |vm, this, args| replace_mapped(vm, this, args, Which::Last)),
    ("pkl.base#String.replaceAllMapped", |vm, this, args| replace_mapped(vm, this, args, Which::All)),
    ("pkl.base#String.split", split),
    ("pkl.base#String.splitLimit", split_limit),
];

/// A `String` or `Regex` argument as a search pattern.
fn pattern<'v>(vm: &'v Vm<'_>, value: Value) -> Pattern<'v> {
    match value {
        Value::String(id) => Pattern::Literal(vm.heap.text(id)),
        Value::Regex(id) => Pattern::Regex(vm.heap.regex(id)),
        other => panic!("the declaration says String|Regex, not {other:?}"),
    }
}

fn contains(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let found =
        pattern(vm, args[0]).find_first(vm.str(this), &mut vm.regex_budget()).map_err(limit_exceeded)?;
    Ok(Value::boolean(found.is_some()))
}

fn matches(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let regex = vm.heap.regex(args::regex(args[0]));
    let found = regex.match_entire(vm.str(this), &mut vm.regex_budget()).map_err(limit_exceeded)?;
    Ok(Value::boolean(found.is_some()))
}

fn starts_with(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let starts = pattern(vm, args[0]).starts(vm.str(this), &mut vm.regex_budget()).map_err(limit_exceeded)?;
    Ok(Value::boolean(starts))
}

fn ends_with(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let ends = pattern(vm, args[0]).ends(vm.str(this), &mut vm.regex_budget()).map_err(limit_exceeded)?;
    Ok(Value::boolean(ends))
}

/// The code point index of the first or last match.
fn position(vm: &Vm<'_>, this: Value, pattern: Value, last: bool) -> Result<Option<Value>> {
    let text = vm.str(this);
    let mut budget = vm.regex_budget();
    let found = if last {
        self::pattern(vm, pattern).find_last(text, &mut budget)
    } else {
        self::pattern(vm, pattern).find_first(text, &mut budget)
    };
    let found = found.map_err(limit_exceeded)?;
    Ok(found.map(|found| args::count(text::index_of_byte(text, found.start()))))
}

/// The error for a pattern that does not occur in the string.
fn not_found(vm: &Vm<'_>, this: Value, pattern: Value) -> Failure {
    let (kind, pattern) = match pattern {
        Value::Regex(id) => ("regex", Tree::Regex(vm.heap.regex(id).pattern().into())),
        other => ("literal", Tree::from(vm.str(other))),
    };
    let message = format!(
        "String does not contain a match for {kind} pattern.\nString : {}\nPattern: {}",
        excerpt(&Tree::from(vm.str(this))),
        excerpt(&pattern)
    );
    Raised::new(ErrorCode::InvalidArgument, message)
}

fn index_of(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    position(vm, this, args[0], false)?.ok_or_else(|| not_found(vm, this, args[0]))
}

fn index_of_or_null(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    Ok(position(vm, this, args[0], false)?.unwrap_or(Value::NULL))
}

fn last_index_of(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    position(vm, this, args[0], true)?.ok_or_else(|| not_found(vm, this, args[0]))
}

fn last_index_of_or_null(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    Ok(position(vm, this, args[0], true)?.unwrap_or(Value::NULL))
}

/// Replaces the first, the last or all matches of the first argument with the second.
fn replace(vm: &mut Vm<'_>, this: Value, args: &[Value], which: Which) -> Result<Value> {
    let replaced = pattern(vm, args[0])
        .replace(which, vm.str(this), vm.str(args[1]), &mut vm.regex_budget())
        .map_err(|error| match error {
            PatternError::Limit(error) => limit_exceeded(error),
            error @ PatternError::Replacement { .. } => {
                Raised::new(ErrorCode::InvalidArgument, error.to_string())
            }
        })?;
    Ok(vm.heap.string(replaced))
}

/// The matches of the first argument in `this`.
fn found(vm: &Vm<'_>, this: Value, pattern: Value, which: Which) -> Result<Vec<Found>> {
    self::pattern(vm, pattern).find(which, vm.str(this), &mut vm.regex_budget()).map_err(limit_exceeded)
}

/// Replaces matches of the first argument with the result of applying the second to each `RegexMatch`.
fn replace_mapped(vm: &mut Vm<'_>, this: Value, args: &[Value], which: Which) -> Result<Value> {
    let Value::String(id) = this else { panic!("the declaration says String, not {this:?}") };
    let text = vm.heap.shared_text(id);
    let mut pieces = Vec::new();
    for found in found(vm, this, args[0], which)? {
        vm.tick()?;
        let argument = regex_match(vm, &text, &found.groups)?;
        let piece = vm.apply(args[1], &[argument])?;
        let piece = vm.expect_text(piece)?;
        // For a single replacement the official evaluator escapes `\` and `$`, and the escapes reach the result.
        let piece = if which == Which::All { piece } else { piece.replace('\\', "\\\\").replace('$', "\\$") };
        pieces.push((found, piece));
    }
    Ok(vm.heap.string(text::splice(&text, &pieces)))
}

/// Splits the string at the pattern's matches into a `List`, of at most `limit` parts if one is given.
fn parts(vm: &mut Vm<'_>, this: Value, pattern: Value, limit: Option<usize>) -> Result<Value> {
    let matches = found(vm, this, pattern, Which::All)?;
    vm.check_count(matches.len())?;
    let parts: Vec<String> =
        text::split(vm.str(this), &matches, limit).into_iter().map(str::to_owned).collect();
    let items = parts.into_iter().map(|part| vm.heap.string(part)).collect();
    Ok(Value::List(vm.heap.add_list(items)))
}

fn split(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    parts(vm, this, args[0], None)
}

fn split_limit(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    parts(vm, this, args[0], Some(usize::try_from(args::int(args[1])).unwrap_or(0)))
}
