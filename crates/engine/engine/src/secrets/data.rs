//! Conceals the secrets among a data source's values.
//!
//! A data source may return what another resource was sent. Which values are secret must not depend on whether it is read
//! while planning or in an operation, nor on the calls that this process has made. So the stored rows decide.

use crate::calls::answer::{QueryError, too_deep_message};
use crate::secrets::redact::OperationRedactor;
use crate::secrets::to_digests::{Secrecy, SecretPlaces, conceal};
use crate::shared::Shared;
use crate::slots::{RowSlotsError, mentioned};
use formwork_core_model::{
    Desired, Digest, Expr, ExprLeaf, Failure, INPUT_DEPTH, Json, Part, Planned, Row, RowId, Stored,
    canonical_bytes, depth, digest_of, sha256_hex,
};
use formwork_plugin::{DataResult, Private};
use formwork_secret::for_each_text;

/// The facts that decide which values of a data source are secret.
pub(crate) struct DataSecrecy<'a> {
    pub(crate) shared: &'a Shared,
    /// The secrets that the request or the operation knows.
    pub(crate) redactor: OperationRedactor,
    /// Its arguments.
    pub(crate) declared: Option<&'a Planned>,
    /// Its own row, unless it is new.
    pub(crate) row: Option<&'a RowId>,
    /// The rows that it depends on.
    pub(crate) dependencies: &'a [RowId],
}

impl DataSecrecy<'_> {
    /// Returns the values in stored form, and the complete values as the data source's private bytes.
    ///
    /// # Errors
    /// They are nested too deeply, or the rows cannot be read.
    pub(crate) async fn conceal(mut self, result: &DataResult) -> Result<(Stored, Private), Failure> {
        let values = result.properties.expose();
        if depth(values) > INPUT_DEPTH {
            return Err(QueryError::Malformed(too_deep_message()).failure(&self.redactor));
        }
        let digests = self.learn_from_dependencies().await?;
        let mut places: SecretPlaces = result.secret_paths.iter().cloned().collect();
        // A value that was secret at the last read stays secret while it is unchanged.
        let own = self.load(self.row).await?;
        if let Some(object) = own.as_ref().and_then(|row| row.current.as_ref()) {
            object.echo.for_each_leaf(&mut |path, leaf| {
                if path
                    .get(values)
                    .is_some_and(|value| leaf.digest() == Some(digest_of(&self.shared.key, value)))
                {
                    places.insert(path.clone());
                }
            });
        }
        // The plaintext of a value that is known only by its digest also finds its other spellings, such as Base64.
        let mut found = Vec::new();
        for_each_text(values, &mut |text| {
            if self.secrecy(&places).has_secret(text) || self.has_digest(text, &digests) {
                found.push(text);
            }
        });
        for text in found {
            self.redactor.add(&Json::from(text));
        }
        let stored = conceal(values.clone(), &[], self.secrecy(&places));
        Ok((stored, Private::new(values.to_string().into_bytes())))
    }

    fn secrecy<'s>(&'s self, places: &'s SecretPlaces) -> Secrecy<'s> {
        Secrecy { places, redactor: &self.redactor, declared: self.declared, key: &self.shared.key }
    }

    /// Adds the secrets that the dependencies keep to the redactor, and returns the digests of all their secrets.
    async fn learn_from_dependencies(&mut self) -> Result<Vec<Digest>, RowSlotsError> {
        let mut digests = Vec::new();
        for id in self.dependencies {
            let Some(row) = self.load(Some(id)).await? else { continue };
            for stored in row.current.iter().flat_map(|object| [&object.sent, &object.echo]) {
                stored.for_each_leaf(&mut |_, leaf| digests.extend(leaf.digest()));
            }
            if !mentioned(&row).is_empty() {
                for secret in self.shared.row_slots(id, |_| true).await?.values() {
                    self.redactor.add(secret.expose());
                }
            }
        }
        Ok(digests)
    }

    /// Whether a string has one of the digests, as itself or as the digest of an omitted secret.
    fn has_digest(&self, text: &str, digests: &[Digest]) -> bool {
        if digests.is_empty() {
            return false;
        }
        let value = Json::from(text);
        let secret_digest = Json::from(sha256_hex(&canonical_bytes(&value)));
        [value, secret_digest].iter().any(|form| digests.contains(&digest_of(&self.shared.key, form)))
    }

    async fn load(&self, id: Option<&RowId>) -> Result<Option<Row>, RowSlotsError> {
        let Some(id) = id else { return Ok(None) };
        self.shared.store.reader().row(id).await.map_err(|error| {
            tracing::warn!(%error, row = %id, "cannot tell which values of a data source are secret");
            RowSlotsError::Unread
        })
    }
}

/// Adds the values that a source marks as secret to a redactor.
pub(crate) fn add_declared(desired: &Desired, redactor: &mut OperationRedactor) {
    for resource in desired.stacks.iter().flat_map(|stack| &stack.resources) {
        add_marked(&resource.properties, redactor);
    }
}

/// Adds the secrets in one declared value to a redactor.
fn add_marked(value: &Expr, redactor: &mut OperationRedactor) {
    value.for_each_leaf(&mut |_, leaf| match leaf {
        ExprLeaf::Secret(secret) => redactor.add(secret.expose()),
        ExprLeaf::Once(inner) => add_marked(inner, redactor),
        ExprLeaf::Template(parts) | ExprLeaf::Formula(_, parts) => {
            for part in parts {
                if let Part::Secret(secret) = part {
                    redactor.add(secret.expose());
                }
            }
        }
        ExprLeaf::Ref(_) | ExprLeaf::KeepPrevious => {}
    });
}
