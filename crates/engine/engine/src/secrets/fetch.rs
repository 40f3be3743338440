//! Fetches a secret of an object from its provider, outside any step's call. A target's configuration can refer to
//! such a secret.

use crate::calls::answer::RawResponse;
use crate::calls::bounded;
use crate::calls::rate::Share;
use crate::concurrency::Requester;
use crate::reads::observe::Observer;
use crate::reads::secret_request;
use crate::targets::{Config, TargetLocation, target_row};
use crate::{Misplaced, ScopeRecord, Standing};
use formwork_core_model::{
    ErrorCode, Failure, Json, Object, Path, Ref, Row, RowId, Secret, Stored, StoredLeaf, TargetRev,
    omits_secret, target_stack,
};
use formwork_plugin::{OperationErrorCode, ResourcePlugin};
use formwork_rules::Law;
use formwork_store_core::StoreError;

/// The timeout of one read, in milliseconds.
const TIMEOUT_MILLIS: u64 = 30_000;

impl Observer {
    /// Resolves a reference to a row's secret: from the ledger if it has the plaintext, or else from the provider.
    ///
    /// # Errors
    /// The secret is unavailable.
    pub(crate) async fn secret_of(&self, id: &RowId, reference: &Ref) -> Result<Secret<Json>, Failure> {
        let row = self.shared.store.reader().row(id).await.map_err(|error| unreadable(&error))?;
        let Some((row, object)) = row.as_ref().and_then(|row| Some((row, row.current.as_ref()?))) else {
            return Err(unavailable(reference, "its resource no longer exists"));
        };
        let Some(path) = reference.path.property() else {
            return Ok(Secret::new(Json::from(object.native_id.as_str())));
        };
        if let Some(value) = held_in_clear(object, &path) {
            return part_of(value, reference);
        }
        let location = self.locate(row, object).await?;
        let choice = self.shared.versions().for_reading(&row.stack).await;
        let properties = choice.scope(self.read_unredacted(row, object, &location, reference)).await?;
        match path.get(&properties) {
            Some(value) if !value.is_null() => part_of(value.clone(), reference),
            _ => match self.stored_write_only(row, object, &path).await? {
                Some(value) => part_of(value.expose().clone(), reference),
                None => Err(unavailable(reference, "its provider does not return it")),
            },
        }
    }

    /// Decrypts the row's stored copy of a write-only secret.
    async fn stored_write_only(
        &self,
        row: &Row,
        object: &Object,
        path: &Path,
    ) -> Result<Option<Secret<Json>>, Failure> {
        let Some(Stored::Leaf(StoredLeaf::Sealed { slot, .. })) = object.sent.at(path) else {
            return Ok(None);
        };
        Ok(self.shared.row_slots(&row.id, |stored| *stored == slot).await?.remove(&slot))
    }

    /// Locates an object's target.
    pub(super) async fn locate(&self, row: &Row, object: &Object) -> Result<TargetLocation, Failure> {
        if object.target == TargetRev::default() {
            return Ok(TargetLocation::Only);
        }
        let reader = self.shared.store.reader();
        let mut rows = reader.rows(&row.stack).await.map_err(|error| unreadable(&error))?;
        rows.extend(reader.rows(&target_stack(&self.project)).await.map_err(|error| unreadable(&error))?);
        Ok(TargetLocation::new(&object.target, target_row(rows.iter(), &row.stack, &object.target.name)))
    }

    /// Fails unless the target of an object that supplies a secret leads to its recorded place. An object of the same
    /// name elsewhere has another secret, which must not be sent in its place.
    pub(super) async fn ensure_expected_place(
        &self,
        plugin: &dyn ResourcePlugin,
        location: &TargetLocation,
        config: &Config,
        row: &Row,
        reference: &Ref,
    ) -> Result<(), Failure> {
        if !Law::Place.is_enforced() {
            return Ok(());
        }
        let TargetLocation::Target(target) = location else { return Ok(()) };
        let record = ScopeRecord::read_stored(&*self.shared.store.reader(), &target.row).await;
        let record = record.map_err(|error| unreadable(&error))?.for_properties(&target.sent);
        let written = record.variables_of_rows([row]);
        if record.scope.is_none() && written.is_empty() {
            return Ok(());
        }
        let _turn = Requester::turn().await;
        let context = self.context(TIMEOUT_MILLIS);
        let now = crate::reads::scope::ask(plugin, &context, config).await;
        match record.check(now, &target.sent, &written, self.shared.registry.hints()) {
            Standing::Same | Standing::Unrecorded(_) => Ok(()),
            Standing::Elsewhere(now) => Err(Misplaced::elsewhere(target.name.as_str(), &now).into_failure()),
            Standing::Unverified(_) => Err(unavailable(reference, "its provider does not respond")),
        }
    }

    /// Reads an object's properties, including its secrets.
    pub(super) async fn read_unredacted(
        &self,
        row: &Row,
        object: &Object,
        location: &TargetLocation,
        reference: &Ref,
    ) -> Result<Json, Failure> {
        let type_name = &object.type_name;
        let plugin = self.shared.registry.require(type_name)?;
        let config = location.secret_source_config(self).await?;
        self.ensure_expected_place(&*plugin, location, &config, row, reference).await?;
        let request = secret_request(type_name, &object.native_id, config.for_plugin(&*plugin));
        let private = self.shared.private_of(&*plugin, &row.id, type_name, &object.native_id).await?;
        let _turn = Requester::turn().await;
        self.shared.rates.bucket(&*plugin).acquire(Share::Whole).await;
        let context = self.context(TIMEOUT_MILLIS);
        // The provider's error message is dropped, because it may contain the requested secret.
        let read = crate::private::read(&*plugin, &context, request, private);
        match crate::private::split(bounded(plugin.namespace(), TIMEOUT_MILLIS, read).await).0 {
            RawResponse::Answer(Ok(answer)) => match answer.error_code {
                None => Ok(answer.resource_properties.unwrap_or_default()),
                Some(OperationErrorCode::NotFound) => {
                    Err(unavailable(reference, "its object no longer exists"))
                }
                Some(code) => Err(unavailable(reference, &format!("its provider returned `{code}`"))),
            },
            RawResponse::Answer(Err(_)) | RawResponse::Deadline => {
                Err(unavailable(reference, "its provider does not respond"))
            }
        }
    }
}

/// A property as the provider last returned it, if the ledger has its plaintext.
fn held_in_clear(object: &Object, path: &Path) -> Option<Json> {
    if omits_secret(&object.echo, path) {
        return None;
    }
    let observed = object.observed.as_ref().map(|(seen, _)| seen);
    let mut answered = std::iter::once(&object.echo).chain(observed);
    answered.find_map(|stored| match stored.at(path)? {
        Stored::Plain(value) if !value.is_null() => Some(value),
        _ => None,
    })
}

/// Selects the part of a value that a reference names. A string value is parsed as JSON first.
pub(super) fn part_of(value: Json, reference: &Ref) -> Result<Secret<Json>, Failure> {
    let Some(part) = &reference.json else { return Ok(Secret::new(value)) };
    let whole = match &value {
        Json::String(text) => serde_json::from_str(text).ok(),
        _ => Some(value),
    };
    let found = whole.and_then(|whole| part.get(&whole).cloned());
    found.map(Secret::new).ok_or_else(|| unavailable(reference, "it has no value at that path"))
}

fn unavailable(reference: &Ref, why: &str) -> Failure {
    let message = format!("the secret `{reference}` is needed, but {why}");
    Failure::new(ErrorCode::SecretUnavailable, message)
}

fn unreadable(error: &StoreError) -> Failure {
    tracing::warn!(%error, "cannot read the ledger rows that hold a target's secrets");
    Failure::new(ErrorCode::InternalError, "the stored resources can't be read")
}
