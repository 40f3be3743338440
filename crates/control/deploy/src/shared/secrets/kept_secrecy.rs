//! Keeps earlier declarations that are applied again, as in a rollback, from revealing values that have since become
//! secret. Only an edit of the source lifts secrecy.

use formwork_core_model::{
    Catalog, Desired, Digest, Expr, ExprLeaf, InstanceKey, Json, Part, Path, Ref, RefTarget, Row, Secret,
    Stored, StoredLeaf, digest_of,
};
use formwork_planner::{referred_value, secret_paths};
use formwork_secret::MIN_SECRET_BYTES;

/// The secrets that a stack's source has stated.
pub struct StatedSecrets(Vec<Digest>);

impl StatedSecrets {
    /// Collects the digests of the secrets in the properties that were last sent, apart from references.
    pub fn from_sent<'s>(all_sent: impl IntoIterator<Item = &'s Stored>) -> Self {
        Self(all_sent.into_iter().flat_map(Stored::leaves).filter_map(own_digest).collect())
    }

    /// Whether a value is one of them, and is not public at its path in the `present` properties too.
    pub fn has(&self, value: &Expr, path: &Path, present: Option<&Stored>, key: &InstanceKey) -> bool {
        let Some(plain @ Json::String(text)) = value.as_plain() else { return false };
        text.len() >= MIN_SECRET_BYTES
            && self.0.contains(&digest_of(key, plain))
            && present.and_then(|sent| sent.at(path)).is_none_or(|sent| sent.as_plain() != Some(plain))
    }
}

/// Marks the literals of an earlier template that are secret now, by their paths or by their values. `matched` is from
/// [`formwork_planner::matched_rows`]. `deleted` has the last state of each resource that was deleted, whose secrets
/// count too.
pub fn keep_secrecy(
    desired: &mut Desired,
    rows: &[Row],
    matched: &[Option<usize>],
    deleted: &[Row],
    catalog: &dyn Catalog,
    key: &InstanceKey,
) {
    let stated = StatedSecrets::from_sent(rows.iter().chain(deleted).filter_map(sent));
    if stated.0.is_empty() {
        return;
    }
    let resources = desired.stacks.iter_mut().flat_map(|stack| &mut stack.resources);
    for (resource, row) in resources.zip(matched) {
        let Some(rules) = catalog.get(&resource.type_name) else { continue };
        let present = row.and_then(|row| sent(&rows[row]));
        let present = present.or_else(|| sent(deleted.iter().find(|row| row.label == resource.label)?));
        resource.properties = rewritten(&resource.properties, &Path::root(), &mut |path, value| {
            // A literal that its type makes secret stays a literal, by which the history recognises its parameter.
            if value.as_plain().is_some_and(|plain| secret_paths(&*rules, path, plain) == [Path::root()]) {
                return Some(value.clone());
            }
            if present.is_some_and(|sent| is_secret_at(sent, path)) {
                return Some(if is_public_text(value, rows) {
                    with_secret_text(value)
                } else {
                    with_secret_literals(value)
                });
            }
            let identifies = rules.identity().iter().any(|own| own.contains(path));
            (!identifies && stated.has(value, path, present, key)).then(|| with_secret_literals(value))
        });
    }
}

/// Whether a value is a text with references, and none of its parts is secret.
fn is_public_text(value: &Expr, rows: &[Row]) -> bool {
    let Expr::Leaf(ExprLeaf::Template(parts)) = value else { return false };
    let is_public = |reference: &Ref| {
        let RefTarget::Resource { label, .. } = &reference.to else { return true };
        let row = rows.iter().find(|row| row.label == *label && row.current.is_some());
        row.is_none_or(|row| referred_value(row, reference).is_some())
    };
    parts.iter().all(|part| match part {
        Part::Text(_) => true,
        Part::Ref(reference) => is_public(reference),
        Part::Secret(_) => false,
    })
}

/// The properties that were last sent to a row's object.
pub fn sent(row: &Row) -> Option<&Stored> {
    row.current.as_ref().map(|object| &object.sent)
}

/// The digest of a secret that is not a reference.
pub fn own_digest(leaf: &StoredLeaf) -> Option<Digest> {
    match leaf {
        StoredLeaf::Sealed { digest, .. } | StoredLeaf::Digest(digest) => Some(*digest),
        StoredLeaf::Resolved { .. } | StoredLeaf::Held { .. } => None,
    }
}

/// A text with references, with its literal parts as secrets.
pub fn with_secret_text(value: &Expr) -> Expr {
    let Expr::Leaf(ExprLeaf::Template(parts)) = value else { return value.clone() };
    let part = |part: &Part| match part {
        Part::Text(text) => Part::Secret(Secret::new(Json::from(&**text))),
        other => other.clone(),
    };
    Expr::Leaf(ExprLeaf::Template(parts.iter().map(part).collect()))
}

/// Whether sent properties have a secret at exactly this path.
pub fn is_secret_at(sent: &Stored, path: &Path) -> bool {
    matches!(sent.at(path), Some(Stored::Leaf(leaf)) if leaf.digest().is_some())
}

/// A value whose literals are secret. A reference is as secret as the value that it leads to.
pub fn with_secret_literals(value: &Expr) -> Expr {
    rewritten(value, &Path::root(), &mut |_, value| match value {
        Expr::Plain(plain) if !plain.is_null() => {
            Some(Expr::Leaf(ExprLeaf::Secret(Secret::new(plain.clone()))))
        }
        Expr::Leaf(ExprLeaf::Once(inner)) => {
            Some(Expr::Leaf(ExprLeaf::Once(Box::new(with_secret_literals(inner)))))
        }
        _ => None,
    })
}

/// A value in which the outermost parts for which `replace` has a result are replaced.
pub fn rewritten(value: &Expr, path: &Path, replace: &mut dyn FnMut(&Path, &Expr) -> Option<Expr>) -> Expr {
    if let Some(replaced) = replace(path, value) {
        return replaced;
    }
    if let Some(members) = value.members() {
        let members = members.into_iter();
        return Expr::object(
            members
                .map(|(name, member)| (name.clone(), rewritten(&member, &path.key(name), replace)))
                .collect(),
        );
    }
    let Some(items) = value.items() else { return value.clone() };
    Expr::array(
        items.iter().enumerate().map(|(at, item)| rewritten(item, &path.index(at), replace)).collect(),
    )
}
