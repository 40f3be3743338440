//! The secrets in a rollback. A value that has become secret stays so. The history has only digests, so a secret that was
//! changed keeps its value, and a changed text with a secret in it is [missing](missing_values).

use super::composed::is_composed;
use super::past::Undone;
use crate::planning::generators::keep_settings;
use crate::undo::source_row;
use formwork_core_model::group::{is_module_call, is_root_variable};
use formwork_core_model::{
    Catalog as _, Diagnostic, Digest, ErrorCode, Expr, ExprLeaf, InstanceKey, Json, Path, ResourceDesired,
    Row, RowId, Segment, Stored, StoredLeaf, TargetRev, digest_of, with_value,
};
use formwork_deploy::shared::secrets::kept_secrecy::{
    StatedSecrets, is_secret_at, own_digest, rewritten, sent, with_secret_literals, with_secret_text,
};
use formwork_deploy::shared::secrets::kept_write_only::{keep_present, undeclared_write_only};
use formwork_forma_model::{Annotations, secret};
use formwork_services::error::ControlError;
use formwork_services::types::catalog::TypeCatalog;
use formwork_store_core::Reader;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The secrets of a stack as they are before a rollback.
pub(crate) struct PresentSecrets {
    /// By the row of the earlier declaration.
    resources: BTreeMap<RowId, SentVersions>,
    stated: StatedSecrets,
}

/// The sent properties of one resource.
struct SentVersions {
    earlier: Stored,
    /// The present ones or, if it was deleted, its last.
    latest: Stored,
    exists: bool,
    /// The present texts with references whose literal parts are public, by path.
    public_texts: Json,
    /// The secret strings that are declared as before, and so follow their references.
    kept_texts: Vec<Path>,
}

impl PresentSecrets {
    /// Collects the earlier and the latest sent properties of the changed resources. `now` has all rows of the stack.
    pub(crate) fn new(undone: &[Undone], now: &[Row]) -> Self {
        let mut resources = BTreeMap::new();
        for resource in undone {
            let Some(then) = &resource.then else { continue };
            let Some(object) = &then.current else { continue };
            let present = resource.now.as_ref().and_then(sent);
            let latest =
                present.or(resource.versions.first().map(|(_, sent)| sent)).unwrap_or(&object.sent).clone();
            let annotations = resource.now.as_ref().and_then(|row| row.declared_metadata().annotations());
            let [forms, _] = Annotations::changed_forms([annotations, None]);
            let versions = SentVersions {
                earlier: object.sent.clone(),
                latest,
                exists: present.is_some(),
                public_texts: forms.unwrap_or_default(),
                kept_texts: kept_texts(then, resource.now.as_ref()),
            };
            resources.insert(then.id.clone(), versions);
        }
        let latest = resources.values().map(|versions| &versions.latest);
        let stated = StatedSecrets::from_sent(now.iter().filter_map(sent).chain(latest));
        Self { resources, stated }
    }

    /// Keeps the secrets in the earlier declarations. Returns a warning for each value that is not rolled back.
    pub(crate) fn keep(
        &self,
        resources: &mut [ResourceDesired],
        catalog: &TypeCatalog,
        key: &InstanceKey,
    ) -> Vec<Diagnostic> {
        let mut warnings = Vec::new();
        for resource in resources.iter_mut().filter(|resource| resource.handling.follows.is_none()) {
            // A declaration that was rebuilt from a row has the path `rows.ID`.
            let [_, Segment::Key(row)] = resource.path.segments() else { continue };
            let Some(versions) = self.resources.get(&RowId::from(&**row)) else { continue };
            if versions.exists && keep_settings(resource, &versions.latest) {
                warnings.push(settings_not_rolled_back(resource));
            }
            let rules = catalog.get(&resource.type_name);
            let identity = rules.as_ref().map_or(&[][..], |rules| rules.identity());
            let mut has_secret_text = false;
            let mut not_undone = Vec::new();
            let present = versions.exists.then_some(&versions.latest);
            resource.properties = rewritten(&resource.properties, &Path::root(), &mut |path, value| {
                // Not secret now. It becomes so if it was secret then, or has a present secret's value and does not
                // identify the object.
                if !is_secret_at(&versions.latest, path) {
                    let identifies = identity.iter().any(|own| own.contains(path));
                    return versions.unmarked(path).or_else(|| {
                        (!identifies && self.stated.has(value, path, present, key))
                            .then(|| secret(value.clone()))
                    });
                }
                if let Expr::Leaf(leaf @ (ExprLeaf::Template(_) | ExprLeaf::Formula(..))) = value {
                    // It is secret through a reference alone. With secret literals, it would look like another text.
                    if versions.public_texts.get(path.to_string()).is_some_and(|form| form != "setOnce") {
                        return Some(value.clone());
                    }
                    has_secret_text = true;
                    let is_formula = matches!(leaf, ExprLeaf::Formula(..));
                    return Some(if is_formula { secret(value.clone()) } else { with_secret_text(value) });
                }
                if versions.earlier_secret(path).is_some()
                    && !versions.is_unchanged(path, key)
                    && !versions.kept_texts.contains(path)
                {
                    not_undone.push(path.clone());
                }
                Some(with_secret_literals(value))
            });
            if has_secret_text {
                Annotations::drop_secret_texts(resource);
            }
            // A write-only property that was added since cannot be taken away, so it keeps its value.
            if let (Some(present), Some(rules)) = (present, &rules) {
                let contents = catalog.hints().contents(&resource.type_name);
                let later = undeclared_write_only(&resource.properties, present, &**rules, contents);
                keep_present(&mut resource.properties, &later);
                not_undone.extend(later.iter().map(|name| Path::of([name])));
            }
            warnings.extend(not_undone.iter().map(|path| not_rolled_back(resource, path)));
        }
        warnings
    }

    /// [Keeps the versions](keep_versions) of the changed secrets that [`keep`](Self::keep) has kept.
    pub(super) fn keep_versions(&self, resources: &mut [ResourceDesired], key: &InstanceKey) {
        for resource in resources.iter_mut().filter(|resource| resource.handling.follows.is_none()) {
            let Some(versions) = source_row(resource).and_then(|row| self.resources.get(&row)) else {
                continue;
            };
            let mut kept = Vec::new();
            versions.latest.for_each_leaf(&mut |path, _| {
                let is_added = versions.earlier.at(path).is_none() && resource.properties.at(path).is_some();
                let is_changed = versions.earlier_secret(path).is_some() && !versions.is_unchanged(path, key);
                if (is_added || is_changed) && !versions.kept_texts.contains(path) {
                    kept.push(path.clone());
                }
            });
            keep_versions(resource, &versions.latest, &kept);
        }
    }
}

impl SentVersions {
    /// The digest of the secret that was at a path before, if there was one.
    fn earlier_secret(&self, path: &Path) -> Option<Digest> {
        let Stored::Leaf(leaf) = self.earlier.at(path)? else { return None };
        own_digest(&leaf)
    }

    /// An earlier secret that is plain now. [`missing_values`] has checked that the value is the same.
    fn unmarked(&self, path: &Path) -> Option<Expr> {
        self.earlier_secret(path)?;
        Some(secret(Expr::Plain(self.latest.at(path)?.into_plain()?)))
    }

    fn is_unchanged(&self, path: &Path, key: &InstanceKey) -> bool {
        digest_at(&self.earlier, path, key) == digest_at(&self.latest, path, key)
    }
}

/// The secrets of the earlier row that can neither be sent again nor keep their present values, each with the reason. `opened` has
/// the plaintexts of the present ones, as far as they are known.
pub(crate) fn missing_values(
    then: &Row,
    now: Option<&Row>,
    opened: &Stored,
    catalog: &TypeCatalog,
    key: &InstanceKey,
) -> Vec<(Path, &'static str)> {
    let Some(object) = &then.current else { return Vec::new() };
    let present = now.and_then(sent);
    let kept_texts = kept_texts(then, now);
    // The objects of a restore group are a plugin's own records, such as the phases of a release. Their secrets are digests.
    let is_record = catalog
        .get(&then.type_name)
        .is_some_and(|rules| rules.restore_group(&object.sent.masked()).is_some());
    let mut missing = Vec::new();
    object.sent.for_each_leaf(&mut |path, leaf| {
        let Some(digest) = own_digest(leaf) else { return };
        if present.and_then(|present| digest_at(present, path, key)) == Some(digest) || kept_texts.contains(path) {
            return;
        }
        // In a list, the secret at the same position may belong to another element.
        let has_successor = path.segments().iter().all(|segment| matches!(segment, Segment::Key(_)))
            && matches!(present.and_then(|present| present.at(path)), Some(Stored::Leaf(leaf)) if own_digest(&leaf).is_some());
        // On a target, only a string that is built from references is stored as a bare digest.
        let is_text = !is_record && object.target != TargetRev::default()
            && (matches!(leaf, StoredLeaf::Digest(_)) || !is_bare(path, opened) && !describes_drawn(then, path));
        if is_module_call(&then.type_name) && is_root_variable(path) {
            missing.push((path.clone(), "a root's earlier variables are not stored"));
        } else if !has_successor || is_text {
            missing.push((path.clone(), "it is or contains a secret, so its earlier value is not stored"));
        }
    });
    missing
}

/// Whether a value is known to be a secret and nothing else. Keeping that is intended, but keeping a text around it, such as the
/// host in a URL, is not.
fn is_bare(path: &Path, opened: &Stored) -> bool {
    opened.at(path).and_then(Stored::into_plain).is_some_and(|value| !is_composed(&value))
}

/// Gives the write-only secrets among the `kept` ones their present versions. With the earlier version, no later apply would send
/// the earlier value.
pub(crate) fn keep_versions(resource: &mut ResourceDesired, present: &Stored, kept: &[Path]) {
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

/// A row's properties with its secrets and its texts in the clear, and whether that is all of them: some are stored only as digests.
pub(crate) async fn opened(
    reader: &dyn Reader,
    key: &InstanceKey,
    row: &Row,
) -> Result<(Stored, bool), ControlError> {
    let mut properties = sent(row).cloned().unwrap_or_default();
    let texts = row.declared_metadata().texts_slot();
    let mut wanted = Vec::from_iter(texts.clone().map(|slot| (Path::of(["$texts"]), slot)));
    let mut is_complete = true;
    properties.for_each_leaf(&mut |path, leaf| match leaf {
        StoredLeaf::Sealed { slot, .. } => wanted.push((path.clone(), slot.clone())),
        StoredLeaf::Digest(_) => is_complete &= texts.is_some(),
        StoredLeaf::Resolved { .. } | StoredLeaf::Held { .. } => {}
    });
    if !wanted.is_empty() {
        let slots = reader.row_slots(&row.id).await?;
        for (path, slot) in wanted {
            let sealed = slots.iter().find(|(name, _)| *name == slot).map(|(_, sealed)| sealed);
            let bytes =
                sealed.and_then(|sealed| key.open(format!("row:{}:{slot}", row.id).as_bytes(), sealed).ok());
            match bytes.and_then(|bytes| serde_json::from_slice::<Json>(bytes.expose()).ok()) {
                Some(value) => properties = with_value(&properties, &path, Some(Stored::Plain(value))),
                None => is_complete = false,
            }
        }
    }
    Ok((properties, is_complete))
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

/// The paths of the secret strings that are built from references and are declared alike in both rows.
fn kept_texts(then: &Row, now: Option<&Row>) -> Vec<Path> {
    now.map(|now| then.texts_kept_by(now.declared_metadata())).unwrap_or_default()
}

/// The digest of the value at a path, whether it is stored as a secret or in the clear.
fn digest_at(sent: &Stored, path: &Path, key: &InstanceKey) -> Option<Digest> {
    match sent.at(path)? {
        Stored::Leaf(leaf) => leaf.digest(),
        value => Some(digest_of(key, value.as_plain()?)),
    }
}

fn not_rolled_back(resource: &ResourceDesired, path: &Path) -> Diagnostic {
    let label = resource.label.as_str();
    let message = format!("The secret `{label}.{path}` is not rolled back: it keeps its present value");
    Diagnostic::warning(ErrorCode::SecretUnavailableDiagnostic, Path::of(["resources", label]), message)
        .hint("to return to its earlier value, apply the source of that operation with that secret")
}

fn settings_not_rolled_back(generator: &ResourceDesired) -> Diagnostic {
    let label = generator.label.as_str();
    let message =
        format!("The generator `{label}` is not rolled back: it keeps its present value and settings");
    Diagnostic::warning(ErrorCode::SecretUnavailableDiagnostic, Path::of(["resources", label]), message)
        .hint("to draw a new value with its earlier settings, apply the source of that operation")
}
