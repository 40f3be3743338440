//! Reads a data source again for the credentials that it gives to a target. The stored ones are those of the last apply,
//! and may have expired since.
//!
//! Only credentials are renewed. A new address or file needs a plan, which checks where the target then leads.

use super::fetch::part_of;
use crate::calls::answer::response_or_error;
use crate::calls::bounded;
use crate::calls::rate::Share;
use crate::concurrency::Requester;
use crate::reads::observe::Observer;
use crate::targets::StoredTarget;
use formwork_core_model::{
    ErrorCode, Failure, Json, Path, Ref, RefTarget, Row, RowId, Secret, SecretSlots, SettingRole, Stored,
    StoredLeaf, same,
};
use formwork_plugin::DataRequest;
use futures_util::future::BoxFuture;
use std::collections::BTreeMap;

/// The timeout of a read, in milliseconds. It may have to start a provider.
const TIMEOUT_MILLIS: u64 = 300_000;
/// The most targets in a row that take their credentials from data sources at one another.
const MAX_DEPTH: u8 = 4;

/// New values, by their paths in a target's properties.
pub(crate) type Renewed = BTreeMap<Path, Secret<Json>>;

/// A value of a target that refers to a resource.
struct Setting {
    path: Path,
    reference: Ref,
    origin: SettingOrigin,
}

enum SettingOrigin {
    /// It is a secret of this row.
    Held(RowId),
    /// It is stored in the clear.
    Shown(Json),
}

impl Setting {
    /// The settings among a target's properties that refer to other resources.
    fn all(sent: &Stored) -> Vec<Self> {
        let mut all = Vec::new();
        sent.for_each_leaf(&mut |path, leaf| {
            let (reference, origin) = match leaf {
                StoredLeaf::Held { reference, row, .. } => (reference, SettingOrigin::Held(row.clone())),
                StoredLeaf::Resolved { reference, sent } => (reference, SettingOrigin::Shown(sent.clone())),
                StoredLeaf::Sealed { .. } | StoredLeaf::Digest(_) => return,
            };
            all.push(Self { path: path.clone(), reference: Ref::clone(reference), origin });
        });
        all
    }

    fn role(&self) -> SettingRole {
        let role = SettingRole::from_path(&self.path, matches!(self.origin, SettingOrigin::Held(_)));
        tracing::debug!(target: "formwork::inference", path = self.path.to_string(), ?role, "judged a setting by its name");
        role
    }

    /// The one of the rows that it refers to; `None` if that is not certain.
    fn source<'r>(&self, rows: &'r [Row]) -> Option<&'r Row> {
        let is_source = |row: &&Row| match (&self.origin, &self.reference.to) {
            (SettingOrigin::Held(id), _) => row.id == *id,
            (SettingOrigin::Shown(_), RefTarget::Resource { type_name, label, .. }) => {
                row.label == *label && type_name.as_ref().is_none_or(|name| *name == row.type_name)
            }
            (SettingOrigin::Shown(_), _) => false,
        };
        let mut found = rows.iter().filter(is_source);
        let first = found.next()?;
        found.next().is_none().then_some(first)
    }
}

impl Observer {
    /// The current credentials that a target takes from data sources. Each is read once, so values that belong together,
    /// such as a key and its secret, stay together. If one cannot be read, the stored values remain: they may still work.
    pub(crate) fn renewed<'s>(&'s self, target: &'s StoredTarget) -> BoxFuture<'s, Renewed> {
        Box::pin(async move {
            let mut renewed = Renewed::new();
            let settings = Setting::all(&target.sent);
            if self.depth >= MAX_DEPTH
                || settings.iter().all(|setting| setting.role() != SettingRole::Credential)
            {
                return renewed;
            }
            let rows = self.referred_rows(target, &settings).await;
            for source in &rows {
                let is_from_source =
                    |setting: &&Setting| setting.source(&rows).is_some_and(|row| row.id == source.id);
                let own: Vec<&Setting> = settings.iter().filter(is_from_source).collect();
                if self
                    .shared
                    .registry
                    .abilities(&source.type_name)
                    .is_none_or(|abilities| !abilities.data_source)
                    || own.iter().all(|setting| setting.role() != SettingRole::Credential)
                {
                    continue;
                }
                match self.current_values(source, &own).await {
                    Ok(values) => renewed.extend(values),
                    Err(failure) => tracing::warn!(
                        "the target `{}` keeps the credentials that `{}` gave it earlier: {}",
                        target.name,
                        source.label,
                        failure.message
                    ),
                }
            }
            renewed
        })
    }

    /// The rows that a target refers to, as far as they can be loaded.
    async fn referred_rows(&self, target: &StoredTarget, settings: &[Setting]) -> Vec<Row> {
        let reader = self.shared.store.reader();
        let mut ids = reader.row(&target.row).await.ok().flatten().map_or_default(|row| row.references);
        for setting in settings {
            if let SettingOrigin::Held(id) = &setting.origin {
                ids.push(id.clone());
            }
        }
        ids.sort();
        ids.dedup();
        let mut rows = Vec::new();
        for id in &ids {
            rows.extend(reader.row(id).await.ok().flatten());
        }
        rows
    }

    /// The new values of the credentials among the settings that one data source gives.
    async fn current_values(&self, source: &Row, settings: &[&Setting]) -> Result<Renewed, Failure> {
        let mut renewed = Renewed::new();
        let Some(first) = settings.first() else { return Ok(renewed) };
        let choice = self.shared.versions().for_reading(&source.stack).await;
        let values = choice.scope(self.read_again(source, &first.reference)).await?;
        for setting in settings {
            let Some(path) = setting.reference.path.property() else { continue };
            let value = path.get(values.expose()).filter(|value| !value.is_null()).cloned();
            let now = value.and_then(|value| part_of(value, &setting.reference).ok());
            // Credentials take their new values. Any other setting must be unchanged, or nothing is renewed.
            let before = match (setting.role(), &setting.origin) {
                (SettingRole::Credential | SettingRole::User, _) => {
                    renewed.extend(now.map(|now| (setting.path.clone(), now)));
                    continue;
                }
                (SettingRole::Fixed | SettingRole::SessionName, SettingOrigin::Held(row)) => {
                    self.secret_of(row, &setting.reference).await?
                }
                (SettingRole::Fixed | SettingRole::SessionName, SettingOrigin::Shown(sent)) => {
                    Secret::new(sent.clone())
                }
            };
            if !same(before.expose(), now.as_ref().map_or(&Json::Null, Secret::expose)) {
                return Err(unusable(&format!(
                    "it now also gives another `{}`; apply that first",
                    setting.path
                )));
            }
        }
        Ok(renewed)
    }

    /// Reads a data source with the arguments that it was last applied with.
    async fn read_again(&self, source: &Row, reference: &Ref) -> Result<Secret<Json>, Failure> {
        let object = source.current.as_ref().ok_or_else(|| unusable("it is no longer stored"))?;
        let type_name = &object.type_name;
        let plugin = self.shared.registry.require(type_name)?;
        let further = Self { depth: self.depth + 1, ..self.clone() };
        let location = self.locate(source, object).await?;
        let config = location.config(&further, &SecretSlots::new()).await?;
        self.ensure_expected_place(&*plugin, &location, &config, source, reference).await?;
        // Its arguments are stored like a target's properties.
        let stored = StoredTarget {
            row: source.id.clone(),
            name: source.label.as_str().into(),
            sent: object.sent.clone(),
        };
        let (arguments, secret_paths) = stored.opened(&further).await?;
        let mut request = DataRequest::new(type_name.clone(), config.for_plugin(&*plugin), arguments);
        request.secret_paths = secret_paths;
        let _turn = Requester::turn().await;
        self.shared.rates.bucket(&*plugin).acquire(Share::Whole).await;
        let context = self.context(TIMEOUT_MILLIS);
        let response = bounded(plugin.namespace(), TIMEOUT_MILLIS, plugin.read_data(&context, request)).await;
        // The provider's error message is dropped, because it may contain the credential.
        let result = response_or_error(response).ok().filter(|result| result.problems.is_empty());
        result.map(|result| result.properties).ok_or_else(|| unusable("it cannot be read now"))
    }
}

fn unusable(why: &str) -> Failure {
    Failure::new(ErrorCode::SecretUnavailable, why)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_that_says_where_a_target_leads_is_never_renewed() {
        let of = |key: &str, is_secret| SettingRole::from_path(&Path::of(["config", key]), is_secret);
        for key in ["Host", "Root", "Kubeconfig", "Endpoint", "config_path", "token_file", "sts_region"] {
            assert_eq!([of(key, false), of(key, true)], [SettingRole::Fixed; 2], "{key}");
        }
        for key in ["cluster_ca_certificate", "CertificateAuthority", "connection_string", "uri"] {
            assert_eq!([of(key, false), of(key, true)], [SettingRole::Fixed; 2], "{key}");
        }
        assert_eq!([of("keyspace", false), of("key_vault_id", false)], [SettingRole::Fixed; 2]);
        for key in ["token", "Password", "project_token", "access_key", "client_certificate"] {
            assert_eq!(of(key, false), SettingRole::Credential, "{key}");
        }
        assert_eq!([of("auth", true), of("auth", false)], [SettingRole::Credential, SettingRole::Fixed]);
        assert_eq!([of("username", false), of("Port", false)], [SettingRole::User, SettingRole::Fixed]);
    }
}
