//! Resolves the secrets in the planner's questions: those from declarations, from rows, and from other resources'
//! providers. Each target is resolved once, and each object that supplies secrets is read once.
//!
//! A `SecretSource` is a resource whose secret another one refers to.

use super::AskRequest;
use crate::calls::rate::Share;
use crate::reads::observe::Observer;
use crate::reads::secret_request;
use crate::secrets::computed::{Computed, evaluate};
use crate::secrets::inject::FilledProperties;
use crate::targets::{Config, TargetLocation, target_row};
use formwork_core_model::{
    Digest, ErrorCode, Failure, Formula, Json, NativeId, Operand, PlannedLeaf, Row, RowId, Secret,
    SecretSlots, SlotId, StackId, TargetName, TargetRev, TypeName, as_text,
};
use formwork_planner::{Piece, QuestionTarget, QuestionValue, SecretSource, select_part};
use formwork_plugin::{CallContext, Private, ResourcePlugin};
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::hash::Hash;
use std::sync::Arc;
use tokio::sync::OnceCell;

/// The timeout of one call if the type is unknown, in milliseconds.
const TIMEOUT_MILLIS: u64 = 60_000;

type Cell<V> = Arc<OnceCell<Result<V, Failure>>>;

/// A cache whose entries are each computed once, by the first task that needs them.
struct OnceMap<K, V>(Mutex<HashMap<K, Cell<V>>>);

impl<K: Eq + Hash, V: Clone> OnceMap<K, V> {
    fn new() -> Self {
        Self(Mutex::new(HashMap::new()))
    }

    async fn get(&self, key: K, work: impl Future<Output = Result<V, Failure>>) -> Result<V, Failure> {
        let cell = Arc::clone(self.0.lock().entry(key).or_default());
        cell.get_or_init(|| work).await.clone()
    }
}

/// Resolves and caches the secrets and target configurations for one batch of questions.
pub(super) struct SecretResolver<'a> {
    observer: &'a Observer,
    pub(super) request: AskRequest<'a>,
    rows: HashMap<&'a RowId, &'a Row>,
    targets: Vec<&'a Row>,
    /// Keyed by stack, target name, and whether the configuration is declared rather than stored.
    configs: OnceMap<(StackId, TargetName, bool), Config>,
    /// The unredacted properties of the objects that supply secrets.
    lent: OnceMap<(TypeName, TargetName, NativeId), Arc<Secret<Json>>>,
}

impl<'a> SecretResolver<'a> {
    pub(super) fn new(observer: &'a Observer, request: AskRequest<'a>) -> Self {
        let rows = request.rows.iter().map(|row| (&row.id, row)).collect();
        let targets = request.rows.iter().filter(|row| row.is_target()).collect();
        Self { observer, request, rows, targets, configs: OnceMap::new(), lent: OnceMap::new() }
    }

    pub(super) fn row(&self, id: Option<&RowId>) -> Option<&'a Row> {
        self.rows.get(id?).copied()
    }

    pub(super) fn context(&self) -> CallContext {
        CallContext { trace: self.request.trace.map(str::to_owned), ..self.observer.context(0) }
    }

    pub(super) fn timeout(&self, type_name: &TypeName) -> u64 {
        self.request.types.get(type_name).map_or(TIMEOUT_MILLIS, |rules| rules.capabilities().timeout_millis)
    }

    /// A target's declared configuration, or else its stored one.
    pub(super) fn config<'s>(
        &'s self,
        stack: &'s StackId,
        target: &'s QuestionTarget,
    ) -> BoxFuture<'s, Result<Config, Failure>> {
        let work = async move {
            if let Some(declared) = &target.declared {
                let (FilledProperties { value, .. }, secrets) = self.open(declared).await?;
                return Ok(Config::new(&target.name, value.into_exposed(), secrets));
            }
            let row = target_row(self.targets.iter().copied(), stack, &target.name);
            let location = TargetLocation::new(&TargetRev { name: target.name.clone(), revision: 0 }, row);
            location.config(self.observer, &SecretSlots::new()).await
        };
        self.configs.get((stack.clone(), target.name.clone(), target.declared.is_some()), work).boxed()
    }

    /// An object's private bytes: those read during this planning, or else the stored ones.
    pub(super) async fn private(
        &self,
        plugin: &dyn ResourcePlugin,
        row: Option<&RowId>,
        type_name: &TypeName,
        target: &TargetName,
        native_id: &NativeId,
    ) -> Result<Option<Private>, Failure> {
        match (self.request.fresh.get(type_name, target, native_id), row) {
            (None, Some(row)) => self.observer.shared.private_of(plugin, row, type_name, native_id).await,
            (fresh, _) => Ok(fresh),
        }
    }

    /// The secrets that were sent for a row before, which a provider may return as old values.
    pub(super) async fn sent_secrets(&self, row: Option<&RowId>) -> Result<SecretSlots, Failure> {
        let Some(row) = self.row(row).filter(|row| !crate::slots::mentioned(row).is_empty()) else {
            return Ok(SecretSlots::new());
        };
        Ok(self.observer.shared.row_slots(&row.id, |_| true).await?)
    }

    /// Fills in the properties' secrets. A secret whose plaintext is unavailable counts as unknown. Also returns the
    /// secrets, and those that they are built from.
    pub(super) async fn open(
        &self,
        value: &QuestionValue,
    ) -> Result<(FilledProperties, SecretSlots), Failure> {
        // The plan has only the digests of secrets. Find the plaintext of each, in the question or else in the row.
        let mut digests: Vec<Digest> = Vec::new();
        value.planned.for_each_leaf(&mut |_, leaf| {
            if let PlannedLeaf::Secret(digest) | PlannedLeaf::Kept(digest) = leaf {
                digests.push(*digest);
            }
        });
        let mut secrets = SecretSlots::new();
        for digest in digests {
            let slot = SlotId::new(digest.short());
            match (value.secrets.iter().find(|(of, _)| *of == digest), &value.row) {
                (Some((_, pieces)), _) => {
                    let joined = self.join(pieces, &slot, &mut secrets).await?;
                    secrets.insert(slot, joined);
                }
                (None, Some(row)) => {
                    secrets.extend(self.observer.shared.row_slots(row, |stored| *stored == slot).await?);
                }
                (None, None) => {}
            }
        }
        Ok((FilledProperties::from_slots(&value.planned, &secrets), secrets))
    }

    /// Joins a secret from its pieces. Pieces from other resources are added to `secrets`, so that they are also
    /// redacted on their own.
    async fn join(
        &self,
        pieces: &[Piece],
        slot: &SlotId,
        secrets: &mut SecretSlots,
    ) -> Result<Secret<Json>, Failure> {
        if let [Piece::Formula(formula), operands @ ..] = pieces {
            let computed = self.compute(formula, operands).await?;
            secrets.insert(SlotId::new(format!("{slot}:traces")), computed.traces);
            return Ok(computed.value);
        }
        let mut values = Vec::with_capacity(pieces.len());
        for (index, piece) in pieces.iter().enumerate() {
            values.push(match piece {
                Piece::Value(value) => value.clone(),
                Piece::Lent(secret_source) => {
                    let value = self.fetch_lent(secret_source).await?.ok_or_else(|| {
                        unavailable(
                            secret_source,
                            &format!("its provider does not return `{}`", secret_source.path),
                        )
                    })?;
                    secrets.insert(SlotId::new(format!("{slot}:{index}")), value.clone());
                    value
                }
                Piece::Formula(_) | Piece::Operand(_) => continue,
            });
        }
        Ok(match <[_; 1]>::try_from(values) {
            Ok([only]) => only,
            Err(values) => {
                Secret::new(Json::String(values.iter().map(|value| as_text(value.expose())).collect()))
            }
        })
    }

    /// Evaluates a formula that has secret operands, and fetches those that other resources hold.
    async fn compute(&self, formula: &Formula, pieces: &[Piece]) -> Result<Computed, Failure> {
        let known = |secret: &Secret<Json>| Operand::Known(secret.expose().clone());
        let mut operands = Vec::with_capacity(pieces.len());
        let mut names = Vec::with_capacity(pieces.len());
        for piece in pieces {
            // The flag says whether the operand is secret.
            operands.push(match piece {
                Piece::Value(value) => (known(value), true),
                Piece::Lent(secret_source) => {
                    (self.fetch_lent(secret_source).await?.as_ref().map_or(Operand::Missing, known), true)
                }
                Piece::Operand(operand) => (operand.clone(), false),
                Piece::Formula(_) => (Operand::Pending, true),
            });
            names.push(if let Piece::Lent(secret_source) = piece {
                Some(format!("{}.{}", secret_source.label, secret_source.path))
            } else {
                None
            });
        }
        evaluate(formula, operands, "a value", &names)
    }

    /// Another resource's secret; `None` if its object has no such value.
    async fn fetch_lent(&self, secret_source: &SecretSource) -> Result<Option<Secret<Json>>, Failure> {
        if let Some(planned) = &secret_source.planned {
            return Ok(select_part(planned.expose().clone(), secret_source.json.as_ref()).map(Secret::new));
        }
        let key =
            (secret_source.type_name.clone(), secret_source.target.clone(), secret_source.native_id.clone());
        let properties = self.lent.get(key, self.read_unredacted(secret_source)).await?;
        let mut value = secret_source.path.get(properties.expose()).filter(|value| !value.is_null()).cloned();
        // A provider never returns a write-only value, so fall back to the copy that the row stores.
        if let (None, Some(row), Some(slot)) = (&value, &secret_source.row, &secret_source.written) {
            value = self
                .observer
                .shared
                .row_slots(row, |stored| stored == slot)
                .await?
                .remove(slot)
                .map(Secret::into_exposed);
        }
        Ok(value.and_then(|value| select_part(value, secret_source.json.as_ref())).map(Secret::new))
    }

    /// Reads an object's properties, including its secrets.
    async fn read_unredacted(&self, secret_source: &SecretSource) -> Result<Arc<Secret<Json>>, Failure> {
        let choice = self.observer.shared.versions().for_reading(&secret_source.stack).await;
        choice.scope(self.read_as_chosen(secret_source)).await
    }

    /// Does the read for [`Self::read_unredacted`], once the provider versions of the secret source's stack are in effect.
    async fn read_as_chosen(&self, secret_source: &SecretSource) -> Result<Arc<Secret<Json>>, Failure> {
        let SecretSource { type_name, native_id, target, stack, .. } = secret_source;
        let plugin = self.observer.shared.registry.require(type_name)?;
        let private =
            self.private(&*plugin, secret_source.row.as_ref(), type_name, target, native_id).await?;
        let config = if plugin.abilities(type_name).data_source {
            Config::default()
        } else {
            // An object that is being imported may be at a target that this plan creates.
            let stored = QuestionTarget { name: target.clone(), declared: None };
            let is_stored = target_row(self.targets.iter().copied(), stack, target)
                .is_some_and(|row| row.current.is_some());
            let declared = self
                .request
                .questions
                .iter()
                .map(|question| &*question.target)
                .find(|declared| !is_stored && declared.name == *target);
            self.config(stack, declared.unwrap_or(&stored)).await?
        };
        let request = secret_request(type_name, native_id, config.for_plugin(&*plugin));
        let client =
            self.observer.client(&*plugin, target, self.context(), self.timeout(type_name), Share::Whole);
        // The provider's error message is dropped, because it may contain the requested secret.
        match client.read_with_private(&request, private.as_ref()).await {
            Ok((Some(shown), _)) => Ok(Arc::new(Secret::new(shown.properties))),
            Ok((None, _)) => Err(unavailable(secret_source, "its object no longer exists")),
            Err(_) => Err(unavailable(secret_source, "it cannot be read")),
        }
    }
}

fn unavailable(secret_source: &SecretSource, why: &str) -> Failure {
    Failure::new(
        ErrorCode::SecretUnavailable,
        format!("a secret of `{}` is needed, but {why}", secret_source.label),
    )
}
