//! The secrets in a rollback. A value that has become secret stays so, and a secret that was changed keeps its value,
//! because the history has only digests.

use super::past::Undone;
use crate::deploy::kept_secrecy::{is_secret_at, rewritten, with_secret_literals};
use formwork_core_model::{
    Catalog, Diagnostic, DiagnosticCode, Digest, Expr, ExprLeaf, InstanceKey, Json, Part, Path,
    ResourceDesired, Row, RowId, Secret, Segment, Stored, StoredLeaf, digest_of,
};
use formwork_forma_model::{Annotations, secret};
use std::collections::BTreeMap;

/// The shortest value that is recognised as another resource's secret, in bytes. Shorter ones are equal by chance.
const SHORTEST_TRACED: usize = 6;

/// The secrets of a stack as they are before a rollback.
pub(super) struct PresentSecrets {
    /// By the row of the earlier declaration.
    resources: BTreeMap<RowId, Versions>,
    /// The digests of all secrets that the source has stated.
    digests: Vec<Digest>,
}

/// The sent properties of one resource.
struct Versions {
    earlier: Stored,
    /// The present ones or, if it was deleted, its last.
    latest: Stored,
    exists: bool,
}

impl PresentSecrets {
    pub(super) fn of(undone: &[Undone], now: &[Row]) -> Self {
        let mut resources = BTreeMap::new();
        for resource in undone {
            let Some(then) = &resource.then else { continue };
            let Some(object) = &then.current else { continue };
            let present = resource.now.as_ref().and_then(sent);
            let latest = present.or(resource.last_sent.as_ref()).unwrap_or(&object.sent).clone();
            let versions = Versions { earlier: object.sent.clone(), latest, exists: present.is_some() };
            resources.insert(then.id.clone(), versions);
        }
        let mut digests = Vec::new();
        for properties in
            now.iter().filter_map(sent).chain(resources.values().map(|versions| &versions.latest))
        {
            properties.for_each_leaf(&mut |_, leaf| digests.extend(own_digest(leaf)));
        }
        Self { resources, digests }
    }

    /// Keeps the secrets in the earlier declarations. Returns a warning for each value that is not rolled back.
    pub(super) fn keep(
        &self,
        resources: &mut [ResourceDesired],
        catalog: &dyn Catalog,
        key: &InstanceKey,
    ) -> Vec<Diagnostic> {
        let mut warnings = Vec::new();
        for resource in resources.iter_mut().filter(|resource| resource.handling.follows.is_none()) {
            let [_, Segment::Key(row)] = resource.path.segments() else { continue };
            let Some(versions) = self.resources.get(&RowId::from(&**row)) else { continue };
            let rules = catalog.get(&resource.type_name);
            let identity = rules.as_ref().map_or(&[][..], |rules| rules.identity());
            let mut has_secret_text = false;
            let mut not_undone = Vec::new();
            resource.properties = rewritten(&resource.properties, &Path::root(), &mut |path, value| {
                if !is_secret_at(&versions.latest, path) {
                    let identifies = identity.iter().any(|own| own.contains(path));
                    return versions.unmarked(path).or_else(|| {
                        (!identifies && self.is_secret_elsewhere(versions, path, value, key))
                            .then(|| secret(value.clone()))
                    });
                }
                let is_text = matches!(value, Expr::Leaf(ExprLeaf::Template(_) | ExprLeaf::Formula(..)));
                has_secret_text |= is_text;
                if is_text && !versions.exists {
                    return Some(with_secret_text(value));
                }
                // The digest of a text with references depends on its secret parts, which only the source knows.
                let keeps_present = is_text || versions.earlier_secret(path).is_some();
                if keeps_present && !versions.is_unchanged(path, key) {
                    not_undone.push(path.clone());
                }
                Some(if is_text { present_value() } else { with_secret_literals(value) })
            });
            if has_secret_text {
                Annotations::drop_secret_texts(resource);
            }
            warnings.extend(not_undone.iter().map(|path| not_rolled_back(resource, path)));
        }
        warnings
    }

    /// Whether a string is a secret at another path or in another resource, and is not public here too.
    fn is_secret_elsewhere(&self, versions: &Versions, path: &Path, value: &Expr, key: &InstanceKey) -> bool {
        let Some(plain @ Json::String(text)) = value.as_plain() else { return false };
        let is_public =
            versions.exists && versions.latest.at(path).is_some_and(|sent| sent.as_plain() == Some(plain));
        text.len() >= SHORTEST_TRACED && !is_public && self.digests.contains(&digest_of(key, plain))
    }
}

impl Versions {
    fn earlier_secret(&self, path: &Path) -> Option<Digest> {
        let Stored::Leaf(leaf) = self.earlier.at(path)? else { return None };
        own_digest(&leaf)
    }

    /// An earlier secret that is plain now. [`lost_secret`] has checked that the value is the same.
    fn unmarked(&self, path: &Path) -> Option<Expr> {
        self.earlier_secret(path)?;
        Some(secret(Expr::Plain(self.latest.at(path)?.into_plain()?)))
    }

    fn is_unchanged(&self, path: &Path, key: &InstanceKey) -> bool {
        digest_at(&self.earlier, path, key) == digest_at(&self.latest, path, key)
    }
}

/// Why a secret of the earlier row can neither be sent again nor keep its present value.
pub(super) fn lost_secret(then: &Row, now: Option<&Row>, key: &InstanceKey) -> Option<String> {
    let present = now.and_then(sent);
    let mut lost = None;
    sent(then)?.for_each_leaf(&mut |path, leaf| {
        let Some(digest) = own_digest(leaf) else { return };
        let is_unchanged = present.and_then(|present| digest_at(present, path, key)) == Some(digest);
        // In a list, the secret at the same position may belong to another element.
        let has_successor = path.segments().iter().all(|segment| matches!(segment, Segment::Key(_)))
            && matches!(present.and_then(|present| present.at(path)), Some(Stored::Leaf(leaf)) if own_digest(&leaf).is_some());
        if !is_unchanged && !has_successor {
            lost.get_or_insert_with(|| format!("the earlier value of its secret `{path}` is not stored"));
        }
    });
    lost
}

fn sent(row: &Row) -> Option<&Stored> {
    row.current.as_ref().map(|object| &object.sent)
}

/// The digest of a secret that is not a reference.
fn own_digest(leaf: &StoredLeaf) -> Option<Digest> {
    match leaf {
        StoredLeaf::Sealed { digest, .. } | StoredLeaf::Digest(digest) => Some(*digest),
        StoredLeaf::Resolved { .. } | StoredLeaf::Held { .. } => None,
    }
}

fn digest_at(sent: &Stored, path: &Path, key: &InstanceKey) -> Option<Digest> {
    match sent.at(path)? {
        Stored::Leaf(leaf) => leaf.digest(),
        value => Some(digest_of(key, value.as_plain()?)),
    }
}

fn present_value() -> Expr {
    Expr::Leaf(ExprLeaf::Once(Box::new(Expr::Leaf(ExprLeaf::KeepPrevious))))
}

/// A text with references, with its literal parts as secrets.
fn with_secret_text(value: &Expr) -> Expr {
    let Expr::Leaf(ExprLeaf::Template(parts)) = value else { return secret(value.clone()) };
    let part = |part: &Part| match part {
        Part::Text(text) => Part::Secret(Secret::new(Json::from(&**text))),
        other => other.clone(),
    };
    Expr::Leaf(ExprLeaf::Template(parts.iter().map(part).collect()))
}

fn not_rolled_back(resource: &ResourceDesired, path: &Path) -> Diagnostic {
    let label = resource.label.as_str();
    let message = format!("The secret `{label}.{path}` is not rolled back: it keeps its present value");
    Diagnostic::warning(DiagnosticCode::SecretUnavailable, Path::of(["resources", label]), message)
        .hint("to return to its earlier value, apply the source of that operation with that secret")
}
