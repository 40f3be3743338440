//! The secrets in an undo. A value that has become secret stays so. The history has texts, but only digests of secrets, so a changed
//! one keeps its value unless it can be [recovered](Undoer::recover). If it is more than a secret, its resource stays as a whole.

use super::Undoer;
use super::change::{Change, Changes, Reason, StayCause, UndoAction};
use crate::planning::generators::keep_settings;
use formwork_core_model::group::{is_root, is_root_variable};
use formwork_core_model::{
    Catalog as _, Digest, Expr, ExprLeaf, InstanceKey, Json, Path, Planned, PlannedLeaf, ResourceDesired,
    Row, Secret, Segment, Stored, StoredLeaf, TargetRev, digest_of, omitted_secrets, with_value,
};
use formwork_deploy::shared::secrets::kept_secrecy::{
    StatedSecrets, is_secret_at, own_digest, rewritten, sent, with_secret_literals, with_secret_text,
};
use formwork_deploy::shared::secrets::kept_write_only::{keep_present, undeclared_write_only};
use formwork_forma_model::{Annotations, secret, wire};
use formwork_planner::is_placeholder;
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The secrets that were collected before they were replaced, by the hexadecimal form of their digests.
#[derive(Default)]
pub(super) struct EarlierSecrets {
    pub(super) plaintexts: BTreeMap<String, Secret<Json>>,
    /// The declarations of the strings that are built from references, in wire format.
    pub(super) texts: BTreeMap<String, Secret<Json>>,
}

impl Undoer<'_> {
    /// Gives an earlier declaration its secrets, and notes those that keep their values. Returns why the resource must stay, if
    /// one can do neither. `with_texts` has its properties with their stored texts.
    pub(super) fn return_secrets(
        &self,
        resource: &mut ResourceDesired,
        change: &mut Change,
        stated: &StatedSecrets,
        with_texts: &Expr,
    ) -> Option<Reason> {
        // Its earlier object was never written.
        if !change.applied.replacements.is_empty() && !change.has_lost_object() {
            return None;
        }
        let own = own_secrets(&resource.properties, &change.earlier()?.sent);
        change.kept.settings = !change.follows_generator
            && sent(&change.now).is_some_and(|present| keep_settings(resource, present));
        let mut kept = self.keep_secrecy(resource, change, stated);
        if !change.may_be_written() {
            return None;
        }
        for (path, digest) in own {
            if let Some(value) = self.recover(change, &path, digest).or_else(|| text_at(with_texts, &path)) {
                resource.properties = with_value(&resource.properties, &path, Some(value));
            } else if !self.is_still_sent(change, &path, digest) {
                if let Some(text) = self.why_not_kept(change, &path, digest) {
                    return Some(Reason::new(StayCause::Input(path), text));
                }
                kept.push(path);
            }
        }
        keep_versions(resource, &change.opened, &kept);
        change.kept.secrets = kept;
        None
    }

    /// The declaration of the earlier secret that has this path and digest. It is among those that the command has collected.
    fn recover(&self, change: &Change, path: &Path, digest: Digest) -> Option<Expr> {
        let plaintext = |digest: Digest| {
            Some(Expr::Leaf(ExprLeaf::Secret(self.secrets.plaintexts.get(&digest.hex())?.clone())))
        };
        let text =
            || wire::read_value(self.secrets.texts.get(&digest.hex())?.expose().clone(), self.project).ok();
        let before = change.applied.before.as_ref();
        let drifted = before.and_then(|before| drifted_secret(&before.echo, before.live.as_ref()?, path));
        drifted.and_then(plaintext).or_else(text).or_else(|| plaintext(digest))
    }

    /// Whether the last write of a resource, successful or not, had the secret with this digest.
    fn is_still_sent(&self, change: &Change, path: &Path, digest: Digest) -> bool {
        let key = &self.planner.services.key;
        match &change.applied.write {
            Some(write) => is_unchanged(write.after.as_ref(), path, digest, key),
            None => present_digest(change, path, key) == Some(digest),
        }
    }

    /// Why a changed secret cannot simply keep its present value.
    fn why_not_kept(&self, change: &Change, path: &Path, digest: Digest) -> Option<&'static str> {
        let Services { catalog, key, .. } = &*self.planner.services;
        let then = change.then.as_ref()?;
        let object = change.earlier()?;
        if present_digest(change, path, key) == Some(digest) {
            return None;
        }
        if is_root(&then.type_name, &object.sent) && is_root_variable(path) {
            return Some("a root's earlier variables are not stored");
        }
        // In a list, the secret at the same position may belong to another element.
        let has_successor = path.segments().iter().all(|segment| matches!(segment, Segment::Key(_)))
            && sent(&change.now).and_then(|present| secret_at(present, path)).is_some();
        // The objects of a restore group are a plugin's own records, such as the phases of a release. Their secrets are digests.
        let is_record = catalog
            .get(&then.type_name)
            .is_some_and(|rules| rules.restore_group(&object.sent.masked()).is_some());
        // Keeping a secret alone is intended, but keeping a text around it, such as the host in a URL, is not.
        let is_bare =
            change.opened.at(path).and_then(Stored::into_plain).is_some_and(|value| !is_composed(&value));
        // On a target, only a string that is built from references is stored as a bare digest.
        let is_text = !is_record
            && object.target != TargetRev::default()
            && (matches!(object.sent.at(path), Some(Stored::Leaf(StoredLeaf::Digest(_))))
                || !is_bare && !describes_drawn(then, path));
        (!has_successor || is_text)
            .then_some("it is or contains a secret, so its earlier value is not stored")
    }

    /// Marks the values of an earlier declaration that have become secret. Returns the write-only properties that were added
    /// since: they cannot be taken away, and so keep their values.
    fn keep_secrecy(
        &self,
        resource: &mut ResourceDesired,
        change: &Change,
        stated: &StatedSecrets,
    ) -> Vec<Path> {
        let Services { catalog, key, .. } = &*self.planner.services;
        let (Some(earlier), Some(latest)) = (change.earlier(), last_sent(change)) else { return Vec::new() };
        let present = sent(&change.now);
        let rules = catalog.get(&resource.type_name);
        let identity = rules.as_ref().map_or(&[][..], |rules| rules.identity());
        let annotations = present.and(change.now.declared_metadata().annotations());
        let [forms, _] = Annotations::changed_forms([annotations, None]);
        let public_texts = forms.unwrap_or_default();
        let mut has_secret_text = false;
        resource.properties = rewritten(&resource.properties, &Path::root(), &mut |path, value| {
            // Not secret now. It becomes so if it was secret then, or has a present secret's value and does not
            // identify the object.
            if !is_secret_at(latest, path) {
                let unmarked = secret_at(&earlier.sent, path).and_then(|_| latest.at(path)?.into_plain());
                let identifies = identity.iter().any(|own| own.contains(path));
                let is_stated = !identifies && stated.has(value, path, present, key);
                return unmarked.map(Expr::Plain).or_else(|| is_stated.then(|| value.clone())).map(secret);
            }
            let Expr::Leaf(leaf @ (ExprLeaf::Template(_) | ExprLeaf::Formula(..))) = value else {
                return Some(with_secret_literals(value));
            };
            // It is secret through a reference alone. With secret literals, it would look like another text.
            if public_texts.get(path.to_string()).is_some_and(|form| form != "setOnce") {
                return Some(value.clone());
            }
            has_secret_text = true;
            Some(if matches!(leaf, ExprLeaf::Formula(..)) {
                secret(value.clone())
            } else {
                with_secret_text(value)
            })
        });
        if has_secret_text {
            Annotations::drop_secret_texts(resource);
        }
        let (Some(present), Some(rules)) = (present, &rules) else { return Vec::new() };
        let contents = catalog.hints().contents(&resource.type_name);
        let later = undeclared_write_only(&resource.properties, present, &**rules, contents);
        keep_present(&mut resource.properties, &later);
        later.iter().map(|name| Path::of([name])).collect()
    }
}

/// The secrets that the resources of an undo have, or had when they were deleted.
pub(super) fn stated(changes: &Changes) -> StatedSecrets {
    StatedSecrets::from_sent(changes.values().filter_map(last_sent))
}

/// The present properties of a resource or, if it was deleted, its last.
fn last_sent(change: &Change) -> Option<&Stored> {
    let last = change.applied.versions.first().map(|(_, sent)| sent);
    sent(&change.now).or(last).or(change.earlier().map(|object| &object.sent))
}

/// Decrypts the present secrets and texts of the changed resources, to see which objects they name.
pub(super) async fn open_present(services: &Services, changes: &mut Changes) -> Result<(), ControlError> {
    for change in changes.values_mut().filter(|change| change.intended != UndoAction::Unchanged) {
        let row = &change.now;
        let texts = row.declared_metadata().texts_slot();
        let mut wanted = Vec::from_iter(texts.clone().map(|slot| (Path::of(["$texts"]), slot)));
        change.opened.for_each_leaf(&mut |path, leaf| match leaf {
            StoredLeaf::Sealed { slot, .. } => wanted.push((path.clone(), slot.clone())),
            StoredLeaf::Digest(_) => change.has_unreadable_text |= texts.is_none(),
            StoredLeaf::Resolved { .. } | StoredLeaf::Held { .. } => {}
        });
        if wanted.is_empty() {
            continue;
        }
        let slots = services.reader.row_slots(&row.id).await?;
        for (path, slot) in wanted {
            let sealed = slots.iter().find(|(name, _)| *name == slot).map(|(_, sealed)| sealed);
            let bytes = sealed.and_then(|sealed| {
                services.key.open(format!("row:{}:{slot}", row.id).as_bytes(), sealed).ok()
            });
            match bytes.and_then(|bytes| serde_json::from_slice::<Json>(bytes.expose()).ok()) {
                Some(value) => change.opened = with_value(&change.opened, &path, Some(Stored::Plain(value))),
                None => change.has_unreadable_text = true,
            }
        }
    }
    Ok(())
}

/// Gives the write-only secrets among the `kept` ones their present versions. With the earlier version, no later apply would send
/// the earlier value.
fn keep_versions(resource: &mut ResourceDesired, present: &Stored, kept: &[Path]) {
    for path in kept {
        let Some(Segment::Key(name)) = path.segments().last() else { continue };
        let mut parent = path.clone();
        parent.pop();
        let version = parent.key(format!("{name}_version").as_str());
        if name.ends_with("_wo")
            && let Some(value) = present.at(&version)
        {
            resource.properties =
                with_value(&resource.properties, &version, Some(Expr::Plain(value.comparable())));
        }
    }
}

/// Whether a secret is in one mapping with a `setOnce` secret, as the record of a chart's generated values is. It stays with that.
fn describes_drawn(row: &Row, path: &Path) -> bool {
    let [forms, _] = Annotations::changed_forms([row.declared_metadata().annotations(), None]);
    let forms = forms.unwrap_or_default();
    let mut parent = path.clone();
    parent.pop();
    let members = sent(row).and_then(|sent| sent.at(&parent)?.members()).unwrap_or_default();
    let is_drawn = |(name, value): (Arc<str>, Stored)| {
        matches!(value, Stored::Leaf(StoredLeaf::Sealed { .. }))
            && forms[parent.key(name).to_string()] == "setOnce"
    };
    !parent.is_root() && members.into_iter().any(is_drawn)
}

/// The digest of a resource's present value at a path, whether that is stored as a secret or in the clear.
fn present_digest(change: &Change, path: &Path, key: &InstanceKey) -> Option<Digest> {
    match sent(&change.now)?.at(path)? {
        Stored::Leaf(leaf) => leaf.digest(),
        value => Some(digest_of(key, value.as_plain()?)),
    }
}

/// The digest of the secret that was sent at a path, unless another resource holds it.
fn secret_at(sent: &Stored, path: &Path) -> Option<Digest> {
    let Stored::Leaf(leaf) = sent.at(path)? else { return None };
    own_digest(&leaf)
}

/// The string with references that a declaration has at a path.
pub(super) fn text_at(declared: &Expr, path: &Path) -> Option<Expr> {
    declared
        .at(path)
        .filter(|value| matches!(value, Expr::Leaf(ExprLeaf::Template(_) | ExprLeaf::Formula(..))))
}

/// The secrets of a declaration that was rebuilt from `sent`, and that therefore keeps their present values.
pub(super) fn own_secrets(declared: &Expr, sent: &Stored) -> Vec<(Path, Digest)> {
    let mut secrets = Vec::new();
    declared.for_each_leaf(&mut |path, leaf| {
        if is_placeholder(leaf) {
            secrets.extend(secret_at(sent, path).map(|digest| (path.clone(), digest)));
        }
    });
    secrets
}

/// Whether the properties that a step sends have the secret with this digest at this path.
pub(super) fn is_unchanged(after: Option<&Planned>, path: &Path, digest: Digest, key: &InstanceKey) -> bool {
    match after.and_then(|after| after.at(path)) {
        Some(Planned::Leaf(PlannedLeaf::Secret(sent) | PlannedLeaf::Kept(sent))) => sent == digest,
        Some(Planned::Plain(sent)) => digest_of(key, &sent) == digest,
        _ => false,
    }
}

/// The digest of the secret that a read has at a path, if it is not the one of the last write.
pub(super) fn drifted_secret(echo: &Stored, live: &Stored, path: &Path) -> Option<Digest> {
    read_digest(live, path).filter(|digest| Some(*digest) != read_digest(echo, path))
}

/// The digest by which a response shows the secret at a path, if it does.
pub(super) fn read_digest(response: &Stored, path: &Path) -> Option<Digest> {
    let digest_in = |properties: &Stored| match properties.at(path)? {
        Stored::Leaf(leaf) => leaf.digest(),
        _ => None,
    };
    digest_in(response).or_else(|| digest_in(&omitted_secrets(response)?))
}

/// Whether a secret value is evidently composed of several parts: a URL, a connection string, JSON, or several words or lines.
fn is_composed(value: &Json) -> bool {
    let is_nested = |value: &Json| value.is_object() || value.is_array();
    let Some(text) = value.as_str().map(str::trim) else { return is_nested(value) };
    let is_pem = text.starts_with("-----BEGIN ") && text.ends_with("-----");
    !is_pem
        && (text.contains("://")
            || text.contains(char::is_whitespace)
            || serde_json::from_str::<Json>(text).is_ok_and(|value| is_nested(&value))
            || is_login(text)
            || has_settings(text))
}

/// Whether a text has the form `user:password@host.domain`.
fn is_login(text: &str) -> bool {
    let Some((login, address)) = text.rsplit_once('@') else { return false };
    let host = address.split([':', '/']).next().unwrap_or_default();
    let is_label = |label: &str| {
        !label.is_empty() && label.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'))
    };
    login.contains(':') && host.contains('.') && host.split('.').all(is_label)
}

/// Whether a text has the form `Server=db;Password=word`.
fn has_settings(text: &str) -> bool {
    let names = text.split(';').filter_map(|part| part.split_once('='));
    names.filter(|(name, _)| name.len() > 2 && name.bytes().all(|byte| byte.is_ascii_alphabetic())).count()
        > 1
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_evident_text_is_composed() {
        let key = "-----BEGIN PRIVATE KEY-----\nYWJj\n-----END PRIVATE KEY-----\n";
        for secret in ["word", "word\n", "p@ss:w0rd", "a:b@C!9", "YWJjZA==", "{x;y=1", "1234", key] {
            assert!(!is_composed(&secret.into()), "{secret}");
        }
        for text in [
            "pg://db",
            "app:word@db.test:5432/shop",
            "A=1\nB=2",
            "two words",
            r#"{"a":1}"#,
            "Server=db;Pwd=word",
        ] {
            assert!(is_composed(&text.into()), "{text}");
        }
    }
}
