//! Resolves the target configuration that a plugin receives: it comes from the target's row, with its secrets
//! decrypted.
//!
//! A credential is renewed by reading the data source that supplied it again.

use crate::reads::observe::Observer;
use crate::secrets::inject::fill;
use crate::secrets::redact::OperationRedactor;
use crate::secrets::renew::Renewed;
use crate::terraform::config as terraform;
use formwork_core_model::group::{EDIT, PARCEL, REQUESTED};
use formwork_core_model::reserved::{
    CODE, CONFINED, DECLARED, EPHEMERAL, LEAVES_OBJECTS, PLANNING, TARGET, UNDO,
};
use formwork_core_model::target::{CONFIG, PLUGIN_NAMESPACE};
use formwork_core_model::{
    ErrorCode, Failure, Json, Path, Ref, Row, RowId, Secret, SecretSlots, SlotId, StackId, Stored,
    StoredLeaf, TargetName, TargetRev, is_target_stack,
};
use formwork_engine_core::{SecretFill, SecretPiece};
use formwork_plugin::ResourcePlugin;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// How long an operation uses the credentials of one read of a data source. Such tokens often last 15 minutes.
const RENEW_AFTER: Duration = Duration::from_secs(300);

/// The target that an object is deployed to.
#[derive(Clone, Debug)]
pub(crate) enum TargetLocation {
    /// The object's type has no targets.
    Only,
    /// An existing target.
    Target(Box<StoredTarget>),
    /// A target that does not exist.
    Missing(TargetName),
}

/// A target as recorded in its row.
#[derive(Clone, Debug)]
pub(crate) struct StoredTarget {
    pub(crate) row: RowId,
    pub(crate) name: TargetName,
    pub(crate) sent: Stored,
}

impl TargetLocation {
    /// Locates a target, given the row that has its name.
    pub(crate) fn new(target: &TargetRev, row: Option<&Row>) -> Self {
        if *target == TargetRev::default() {
            return Self::Only;
        }
        match row.and_then(|row| Some((row, row.current.as_ref()?))) {
            Some((row, object)) => Self::Target(Box::new(StoredTarget {
                row: row.id.clone(),
                name: target.name.clone(),
                sent: object.sent.clone(),
            })),
            None => Self::Missing(target.name.clone()),
        }
    }

    /// The location that a target's row describes; [`Only`](Self::Only) without a row.
    pub(crate) fn of_row(row: Option<&Row>) -> Self {
        let Some(row) = row else { return Self::Only };
        Self::new(&TargetRev { name: row.label.as_str().into(), revision: 0 }, Some(row))
    }

    /// Resolves the target's configuration. Secrets come from `known`, which an operation supplies, or else from
    /// the store or from other resources' providers.
    ///
    /// # Errors
    /// The target does not exist, or one of its secrets is unavailable.
    pub(crate) async fn config(&self, observer: &Observer, known: &SecretSlots) -> Result<Config, Failure> {
        self.config_with(observer, known, SecretReferences::Allowed).await
    }

    /// Like [`config`](Self::config), for the target of an object that supplies a secret to another target. Its
    /// configuration may not itself refer to another resource's secret.
    pub(crate) async fn secret_source_config(&self, observer: &Observer) -> Result<Config, Failure> {
        self.config_with(observer, &SecretSlots::new(), SecretReferences::Refused).await
    }

    /// Resolves the configuration: renews its credentials, decrypts its own secrets and, if `references` allows that,
    /// fetches those of other resources.
    fn config_with<'a>(
        &'a self,
        observer: &'a Observer,
        known: &'a SecretSlots,
        references: SecretReferences,
    ) -> BoxFuture<'a, Result<Config, Failure>> {
        Box::pin(async move {
            match self {
                Self::Only => Ok(Config::default()),
                Self::Missing(name) => {
                    let message = format!("the target `{name}` does not exist");
                    Err(Failure::new(ErrorCode::ResourceNotFound, message))
                }
                Self::Target(stored) => {
                    let renewed = observer.renewed(stored).await;
                    let stored = stored.with_shown(&renewed);
                    let mut config = stored.secrets(observer, known).await?;
                    if references == SecretReferences::Allowed {
                        // Boxed because this recurses: the object that supplies the secret is on a target too.
                        Box::pin(stored.fetch_referenced_secrets(observer, &renewed, &mut config)).await?;
                    } else if let Some((path, ..)) = stored.referenced_secrets().first() {
                        return Err(stored.unavailable(&format!(
                        "`{path}` refers to another resource's secret, so resources on this target cannot \
                         supply secrets to other targets"
                    )));
                    }
                    let properties = stored.filled(&config)?;
                    Ok(Config {
                        is_renewed: !renewed.is_empty(),
                        ..Config::new(&stored.name, properties.into_exposed(), config.secrets)
                    })
                }
            }
        })
    }
}

/// Whether a configuration may refer to other resources' secrets.
#[derive(Clone, Copy, PartialEq, Eq)]
enum SecretReferences {
    Allowed,
    Refused,
}

/// The secrets of a configuration, and their paths.
#[derive(Default)]
struct ConfigSecrets {
    secrets: SecretSlots,
    fills: Vec<(Path, SlotId)>,
}

/// The configuration of a target.
#[derive(Clone, Debug)]
pub(crate) struct Config {
    value: Secret<Json>,
    /// The target's label; empty without a target.
    name: TargetName,
    /// The target's namespace; empty without a target.
    namespace: Arc<str>,
    /// The secrets in it.
    pub(crate) secrets: SecretSlots,
    /// The redactor for those secrets, shared by all objects on the target.
    pub(crate) redactor: Arc<OperationRedactor>,
    /// Whether it has credentials that a data source has just given.
    is_renewed: bool,
    /// Whether its provider must be confined as code that was sent is.
    pub(crate) is_confined: bool,
}

impl Config {
    /// The configuration among a target's properties.
    pub(crate) fn new(name: &TargetName, mut properties: Json, secrets: SecretSlots) -> Self {
        Self {
            name: name.clone(),
            namespace: properties[PLUGIN_NAMESPACE].as_str().unwrap_or_default().into(),
            is_confined: properties[CONFINED] == true,
            value: Secret::new(properties.get_mut(CONFIG).map_or_default(Json::take)),
            redactor: Arc::new(OperationRedactor::new(&secrets)),
            secrets,
            is_renewed: false,
        }
    }

    /// Returns the configuration for a plugin call, after registering its secrets for redaction from the plugin's
    /// log.
    pub(crate) fn for_plugin(&self, plugin: &dyn ResourcePlugin) -> Secret<Json> {
        for secret in self.secrets.values() {
            plugin.conceal(secret);
        }
        let mut config = terraform::in_form_of(plugin, &self.namespace, self.value.expose());
        if let Some(members) = config.as_object_mut() {
            // Only the engine may set these, and no declaration.
            members.retain(|name, _| {
                ![CODE, TARGET, EDIT, PARCEL, REQUESTED, LEAVES_OBJECTS, DECLARED, EPHEMERAL, PLANNING]
                    .contains(&name.as_str())
                    && name != CONFINED
                    && name != UNDO
            });
        }
        if self.is_confined && terraform::is_confinable(plugin) {
            let mut members = config.as_object().cloned().unwrap_or_default();
            members.insert(CONFINED.to_owned(), self.name.as_str().into());
            config = members.into();
        }
        terraform::add_request(plugin, self.name.as_str(), &mut config);
        Secret::new(config)
    }
}

impl Default for Config {
    /// The empty configuration, for types that have no targets.
    fn default() -> Self {
        Self::new(&"".into(), serde_json::json!({ "config": {} }), SecretSlots::new())
    }
}

impl StoredTarget {
    /// Whether it is the same target with the same configuration.
    pub(crate) fn is(&self, other: &Self) -> bool {
        self.row == other.row && self.sent == other.sent
    }

    /// The target with the renewed values of its references that are not secret.
    fn with_shown(&self, renewed: &Renewed) -> Self {
        let Ok(sent) = self.sent.try_map::<_, Infallible>(&mut |path, leaf| {
            Ok(Some(match (leaf, renewed.get(path)) {
                (StoredLeaf::Resolved { .. }, Some(value)) => Stored::Plain(value.expose().clone()),
                _ => Stored::Leaf(leaf.clone()),
            }))
        });
        Self { row: self.row.clone(), name: self.name.clone(), sent: sent.unwrap_or_default() }
    }

    /// All properties with their secrets, and the paths of those.
    pub(crate) async fn opened(&self, observer: &Observer) -> Result<(Secret<Json>, Vec<Path>), Failure> {
        let mut opened = self.secrets(observer, &SecretSlots::new()).await?;
        self.fetch_referenced_secrets(observer, &Renewed::new(), &mut opened).await?;
        Ok((self.filled(&opened)?, opened.fills.into_iter().map(|(path, _)| path).collect()))
    }

    /// Collects the secrets in the row's slots, from `known` or else from the store.
    async fn secrets(&self, observer: &Observer, known: &SecretSlots) -> Result<ConfigSecrets, Failure> {
        let fills = self.fills()?;
        let mut secrets = SecretSlots::new();
        let mut missing = Vec::new();
        for (_, slot) in &fills {
            match known.get(slot) {
                Some(value) => drop(secrets.insert(slot.clone(), value.clone())),
                None => missing.push(slot.clone()),
            }
        }
        if !missing.is_empty() {
            secrets.extend(observer.shared.row_slots(&self.row, |slot| missing.contains(slot)).await?);
        }
        Ok(ConfigSecrets { secrets, fills })
    }

    /// The configuration's references to other resources' secrets: the path, the source row and the reference.
    fn referenced_secrets(&self) -> Vec<(Path, RowId, Ref)> {
        let mut referenced_secrets = Vec::new();
        self.sent.for_each_leaf(&mut |path, leaf| {
            if let StoredLeaf::Held { reference, row, .. } = leaf {
                referenced_secrets.push((path.clone(), row.clone(), Ref::clone(reference)));
            }
        });
        referenced_secrets
    }

    /// Fetches the other resources' secrets that the configuration refers to, unless they were just `renewed`.
    async fn fetch_referenced_secrets(
        &self,
        observer: &Observer,
        renewed: &Renewed,
        opened: &mut ConfigSecrets,
    ) -> Result<(), Failure> {
        for (number, (path, row, reference)) in self.referenced_secrets().into_iter().enumerate() {
            let value = match renewed.get(&path) {
                Some(value) => Ok(value.clone()),
                None => observer.secret_of(&row, &reference).await,
            };
            let value = value.map_err(|failure| Failure {
                message: format!(
                    "the configuration of the target `{}` is incomplete: {}",
                    self.name, failure.message
                ),
                ..failure
            })?;
            // This name cannot collide with a slot of an operation or a row.
            let slot = SlotId::from(format!("target:{number}"));
            opened.secrets.insert(slot.clone(), value);
            opened.fills.push((path, slot));
        }
        Ok(())
    }

    /// The properties with their secrets.
    fn filled(&self, ConfigSecrets { secrets, fills }: &ConfigSecrets) -> Result<Secret<Json>, Failure> {
        let pieces =
            |(path, slot): (Path, SlotId)| SecretFill { path, pieces: vec![SecretPiece::Slot(slot)] };
        let fills: Vec<_> = fills.iter().cloned().map(pieces).collect();
        fill(&self.sent, &fills, &|slot| secrets.get(slot))
            .map_err(|empty| self.unavailable(&empty.to_string()))
    }

    /// The path and slot of each sealed secret. Fails if a secret is stored only as a digest.
    fn fills(&self) -> Result<Vec<(Path, SlotId)>, Failure> {
        let mut fills = Vec::new();
        let mut lost = None;
        self.sent.for_each_leaf(&mut |path, leaf| match leaf {
            StoredLeaf::Sealed { slot, .. } => fills.push((path.clone(), slot.clone())),
            StoredLeaf::Digest(_) => lost = Some(path.clone()),
            StoredLeaf::Resolved { .. } | StoredLeaf::Held { .. } => {}
        });
        match lost {
            Some(path) => {
                Err(self.unavailable(&format!("`{path}` is a secret that is stored only as a digest")))
            }
            None => Ok(fills),
        }
    }

    fn unavailable(&self, why: &str) -> Failure {
        let message = format!("the configuration of the target `{}` is incomplete: {why}", self.name);
        Failure::new(ErrorCode::SecretUnavailable, message)
    }
}

/// An operation's cache of target configurations. An entry is valid while its target is unchanged. Calls that need one at
/// the same time share it: a data source may give another token each time, and each token starts another provider.
#[derive(Debug, Default)]
pub(crate) struct ConfigCache(Mutex<BTreeMap<RowId, Arc<CacheEntry>>>);

type CacheEntry = tokio::sync::Mutex<Option<(StoredTarget, Config, Instant)>>;

impl ConfigCache {
    /// A target's configuration, as [`TargetLocation::config`] resolves it. `learn` sees each new one before it is used.
    pub(crate) async fn config(
        &self,
        location: &TargetLocation,
        observer: &Observer,
        known: &SecretSlots,
        learn: &(dyn Fn(&Config) + Sync),
    ) -> Result<Config, Failure> {
        let TargetLocation::Target(stored) = location else { return location.config(observer, known).await };
        let entry = {
            let mut all = self.0.lock();
            Arc::clone(all.entry(stored.row.clone()).or_default())
        };
        let mut entry = entry.lock().await;
        // An entry with renewed credentials expires. It is then kept as a fallback in case the renewal fails.
        let earlier = match entry.as_ref().filter(|(of, ..)| of.is(stored)) {
            Some((_, config, at)) if !config.is_renewed || at.elapsed() < RENEW_AFTER => {
                return Ok(config.clone());
            }
            found => found.map(|(_, config, _)| config.clone()),
        };
        let config = match (location.config(observer, known).await, earlier) {
            (Ok(config), _) if config.is_renewed => config,
            // The earlier credentials are newer than the stored ones.
            (_, Some(earlier)) => earlier,
            (resolved, None) => resolved?,
        };
        learn(&config);
        *entry = Some((StoredTarget::clone(stored), config.clone(), Instant::now()));
        Ok(config)
    }
}

/// Finds the row of a named target: the stack's own, or else the project's.
pub(crate) fn target_row<'r>(
    rows: impl Iterator<Item = &'r Row>,
    stack: &StackId,
    name: &TargetName,
) -> Option<&'r Row> {
    let mut shared = None;
    for row in rows {
        if !row.is_target() || row.label.as_str() != name.as_str() {
            continue;
        }
        if row.stack == *stack {
            return Some(row);
        }
        if is_target_stack(&row.stack) {
            shared = Some(row);
        }
    }
    shared
}
