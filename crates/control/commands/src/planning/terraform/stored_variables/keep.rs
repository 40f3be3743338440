//! Puts stored values into a root's declaration. Nothing here does I/O.
//!
//! A value that is given and equals the stored one is replaced with that too. The result then does not depend on whether it
//! was given, or on whether it came from a file, a flag or the environment.

use super::values::{
    FILES, INPUTS, PUBLIC_ENVIRONMENT, SECRET_ENVIRONMENT, Value, Values, files, literal, mapping, members,
    split,
};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use formwork_core_model::group::variable_file_order;
use formwork_core_model::{Expr, Json};
use formwork_forma_model::{SensitiveVariable, secret};
use indexmap::IndexMap;
use serde_json::Map;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The key of the variable file with the values that shared their files with other variables.
const STORED_FILE: &str = "0:stored.tfvars.json";

/// A declaration with stored values.
pub(super) struct Completed {
    pub(super) properties: Expr,
    /// The names of those that the caller has not given.
    pub(super) omitted: Vec<String>,
}

/// The declaration with the stored value of each sensitive variable that it omits or repeats; `None` if there is none.
pub(super) fn completed(
    declared: &Expr,
    stored: &Expr,
    sensitive: &[&SensitiveVariable],
) -> Option<Completed> {
    let given = Values::from_expr(declared);
    let applied = Values::from_expr(stored);
    let mut kept = BTreeSet::new();
    let mut omitted = Vec::new();
    for SensitiveVariable { name, is_parsed, .. } in sensitive.iter().copied() {
        let Some(old) = applied.get(name).filter(Value::is_known) else { continue };
        match given.get(name) {
            None => omitted.push(name.clone()),
            Some(new) if !given.inputs.contains_key(name) && new.equals(&old, *is_parsed) => {}
            Some(_) => continue,
        }
        kept.insert(name.as_str());
    }
    if kept.is_empty() {
        return None;
    }
    let is_kept = |name: &str| kept.contains(name);
    let mut properties: IndexMap<Arc<str>, Expr> = declared.members()?.into_iter().collect();

    let mut public = mapping(declared, PUBLIC_ENVIRONMENT)?;
    public.retain(|name, _| !is_kept(name));
    set_secret(&mut properties, PUBLIC_ENVIRONMENT, public);
    let mut hidden = mapping(declared, SECRET_ENVIRONMENT)?;
    hidden.retain(|name, _| !is_kept(name));
    for (name, text) in applied.environment.iter().filter(|(name, _)| is_kept(name)) {
        hidden.insert(name.clone(), text.as_str().into());
    }
    set_secret(&mut properties, SECRET_ENVIRONMENT, hidden);

    let mut own_files = without(files(declared)?, &is_kept);
    let all_files = if own_files == without(files(stored)?, &is_kept) {
        mapping(stored, FILES)?
    } else {
        if let Some(whole) = files_of_only(files(stored)?, &is_kept, &own_files) {
            own_files.extend(whole);
        } else {
            let mut values = applied.in_files;
            values.retain(|name, _| is_kept(name));
            own_files.push((STORED_FILE.to_owned(), Json::Object(values).to_string()));
        }
        own_files.into_iter().map(|(key, text)| (key, Json::from(STANDARD.encode(text)))).collect()
    };
    set_secret(&mut properties, FILES, all_files);

    for group in INPUTS {
        let own = members(declared, group)?;
        let mut added = members(stored, group).unwrap_or_default();
        added.retain(|(name, _)| is_kept(name));
        if added.is_empty() {
            continue;
        }
        let all = Expr::object(own.into_iter().chain(added).collect());
        // The secret inputs are one secret, unless they have a reference.
        let whole = literal(&all).filter(|_| group == INPUTS[1]);
        properties.insert(group.into(), whole.map_or(all, |plain| secret(Expr::Plain(plain))));
    }
    Some(Completed { properties: Expr::object(properties), omitted })
}

/// Sets a property that is secret as a whole. An empty one is left out, as the client does.
fn set_secret(properties: &mut IndexMap<Arc<str>, Expr>, name: &str, members: Map<String, Json>) {
    if members.is_empty() {
        properties.shift_remove(name);
    } else {
        properties.insert(name.into(), secret(Expr::Plain(Json::Object(members))));
    }
}

/// The stored files that set the kept variables, so that a plan shows no change of those. Returns `None` if one also sets
/// others, or has the key of one that is `declared`.
fn files_of_only(
    stored: Vec<(String, String)>,
    is_kept: &dyn Fn(&str) -> bool,
    declared: &[(String, String)],
) -> Option<Vec<(String, String)>> {
    let mut found = Vec::new();
    for (key, text) in stored {
        let Some((_, rest)) = split(&key, &text, is_kept).filter(|(values, _)| !values.is_empty()) else {
            continue;
        };
        if rest.is_some() || declared.iter().any(|(own, _)| *own == key) {
            return None;
        }
        found.push((key, text));
    }
    Some(found)
}

/// The files as they would be had they never set the kept variables. Empty ones are dropped, and the others numbered anew.
fn without(files: Vec<(String, String)>, is_kept: &dyn Fn(&str) -> bool) -> Vec<(String, String)> {
    let mut remaining = Vec::new();
    let mut position = 0_u32;
    for (key, text) in files {
        let rest = match split(&key, &text, is_kept) {
            Some((_, Some(rest))) => rest,
            Some((_, None)) => continue,
            None => text,
        };
        let key = match variable_file_order(&key) {
            (Some(1..), _, name) => {
                position += 1;
                format!("{position}:{name}")
            }
            _ => key.clone(),
        };
        remaining.push((key, rest));
    }
    remaining
}
