//! Classifies a removed resource's object by the harm of pairing it wrongly.

use crate::moves::in_clear;
use crate::planning::request_index::RequestIndex;
use formwork_core_model::generator::is_generator;
use formwork_core_model::setting_names::{CREDENTIAL_TYPES, OBJECT_NAMES, RANDOM_VALUE_TYPES};
use formwork_core_model::{
    Json, Object, Path, Stored, TypeRules, group, omits_secret, omitted_secrets, secret_paths_of,
};
use formwork_rules::is_in_id;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ObjectKind {
    /// An equal declaration means the same object.
    Named,
    /// Only its label identifies it.
    Unnamed,
    /// A generated password, key or token.
    Secret,
    /// It has such a secret, and may have data too: a module call, or a database whose id its provider chose.
    WithSecret,
}

impl ObjectKind {
    pub(super) fn has_secret(self) -> bool {
        matches!(self, Self::Secret | Self::WithSecret)
    }
}

impl RequestIndex<'_> {
    pub(super) fn is_generator(&self, row: usize) -> bool {
        is_generator(&self.request.rows[row].type_name)
    }

    pub(super) fn object_kind(&self, row: usize) -> ObjectKind {
        let Some(object) = &self.request.rows[row].current else { return ObjectKind::Unnamed };
        let Some(rules) = self.rules_of(&object.type_name) else { return ObjectKind::Unnamed };
        if group::is_group(&object.type_name, rules.abilities()) {
            let has_secret = omitted_secrets(&object.echo).is_some_and(|secrets| in_clear(secrets).is_none());
            return if has_secret { ObjectKind::WithSecret } else { ObjectKind::Unnamed };
        }
        if self.name_of(row).is_some() || is_named_in_block(object) {
            return ObjectKind::Named;
        }
        // A name that is not a part of the id may not be unique, so it does not pass on a secret.
        match (has_generated_secret(rules, object), name_in(&object.sent).is_some()) {
            (true, false) if is_only_a_credential(object) => ObjectKind::Secret,
            (true, _) => ObjectKind::WithSecret,
            (false, true) => ObjectKind::Named,
            (false, false) if is_random_value(object) || has_nested_secret(object) => ObjectKind::WithSecret,
            (false, false) => ObjectKind::Unnamed,
        }
    }
}

/// Whether an object's type says that it has no data. A cluster has a secret output too.
fn is_only_a_credential(object: &Object) -> bool {
    let name = object.type_name.as_str().to_ascii_lowercase().replace([':', '_'], "");
    CREDENTIAL_TYPES.iter().any(|&ending| name.ends_with(ending))
}

/// A random value often serves as a token, although its provider does not mark it.
fn is_random_value(object: &Object) -> bool {
    RANDOM_VALUE_TYPES.iter().any(|&ending| object.type_name.as_str().ends_with(ending))
}

/// Whether a block of an object has a secret that it was not sent.
fn has_nested_secret(object: &Object) -> bool {
    let sent = secret_paths_of(&object.sent);
    secret_paths_of(&object.echo).iter().any(|path| {
        path.segments().len() > 1
            && object.sent.at(path).is_none()
            && !sent.iter().any(|outer| outer.contains(path))
    })
}

/// Whether an object has a secret output that it was not sent.
fn has_generated_secret(rules: &dyn TypeRules, object: &Object) -> bool {
    rules.capabilities().credential_outputs.iter().any(|name| {
        let path = Path::of([name]);
        let was_sent = object.sent.at(&path).is_some_and(|sent| sent.as_plain() != Some(&Json::Null));
        rules.schema().property(name).is_none() || !was_sent && omits_secret(&object.echo, &path)
    })
}

/// Whether an object's id has the name in one of its blocks, such as `metadata`.
fn is_named_in_block(object: &Object) -> bool {
    let blocks = object.sent.members().unwrap_or_default();
    blocks
        .into_iter()
        .filter_map(|(_, block)| name_in(&block))
        .any(|name| is_in_id(&name, object.native_id.as_str()))
}

fn name_in(properties: &Stored) -> Option<String> {
    OBJECT_NAMES
        .iter()
        .find_map(|&key| Some(in_clear(properties.at(&Path::of([key]))?)?.as_str()?.to_owned()))
}
