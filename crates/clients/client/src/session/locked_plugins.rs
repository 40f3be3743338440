//! Compares a project's lock with the plugins that will run: those that this process loads, or the server's.

use super::Session;
use super::plugins::schema_options;
use crate::context::{Context, Notice};
use crate::error::{SchemaError, SessionError};
use crate::locked_providers::{self, FILE};
use crate::reads::get;
use formwork_api::{ClientError, InstalledPlugin};
use formwork_config::{DataDir, Environment};
use formwork_plugin_host::{InstalledSchema, chosen_below_highest};
use std::collections::BTreeMap;

/// Fails if an installed plugin is not from an archive that the context's project has locked. Such a plugin is never
/// started, so an operation would fail halfway.
pub(super) fn require_locked(context: &Context, data_dir: &DataDir) -> Result<(), SessionError> {
    let Some(root) = context.pkl_project() else { return Ok(()) };
    for (name, archives) in locked_providers::archives_in(&root) {
        let installed = InstalledSchema::named(&schema_options(context, data_dir)?, &[name.as_str()]);
        if let Some(other) = installed.into_iter().find(|schema| !schema.origin.satisfies(&archives)) {
            return Err(SessionError::UnlockedPlugin {
                lock: root.join(FILE),
                name,
                installed: other.version,
            });
        }
    }
    Ok(())
}

/// The locked versions of the plugins of the context's project, apart from providers.
pub(super) fn versions_of(context: &Context) -> BTreeMap<String, String> {
    context.pkl_project().map_or_default(|root| locked_providers::plugin_versions_in(&root))
}

/// Reports each plugin that the lock holds below its highest installed version. Stacks do not record a plugin's
/// version, so the higher one may have written a stack, or begun an operation, that this command reads or resumes.
pub(super) fn note_lower_versions(context: &Context, data_dir: &DataDir) -> Result<(), SessionError> {
    let directories = super::plugins::directories(data_dir)?;
    for (name, locked) in versions_of(context) {
        if let Some(highest) = chosen_below_highest(&directories, &name, &locked) {
            context.notify(Notice::LockedPlugin(&format!(
                "this command runs the locked version {locked} of the plugin `{name}`, also for stacks and \
                 interrupted operations that the installed {highest} may have written; \
                 `formwork init --upgrade` locks that version"
            )));
        }
    }
    Ok(())
}

impl Session {
    /// Reports a plugin that this process does not start because it differs from the lock.
    pub fn note_unlocked_plugin(&self, context: &Context) {
        let Ok(data_dir) = DataDir::locate(&Environment::from_process()) else { return };
        if self.is_embedded()
            && let Err(error) = require_locked(context, &data_dir)
        {
            let hint = error.hint().map_or_default(|hint| format!("; {hint}"));
            context.notify(Notice::LockedPlugin(&format!("{error}{hint}")));
        }
    }

    /// The refusal for a server that runs another build of a plugin than the one whose archives or schema are locked. An
    /// entry with only a version gets a notice instead, since it has never bound a server.
    ///
    /// # Errors
    /// The lock pins a build, and the server does not list its plugins.
    pub async fn refusal_of_server(&self, context: &Context) -> Result<Option<SchemaError>, ClientError> {
        let Some(root) = context.pkl_project().filter(|_| !self.is_embedded()) else { return Ok(None) };
        let archives = locked_providers::archives_in(&root);
        let schemas = locked_providers::schemas_in(&root);
        let is_pinned = |name: &str| archives.contains_key(name) || schemas.contains_key(name);
        let mut versions = versions_of(context);
        // Built-in plugins come with each side's own release of Formwork.
        if let Ok(data_dir) = DataDir::locate(&Environment::from_process()) {
            let built_in = (context.built_in)(&data_dir).plugins;
            versions.retain(|name, _| {
                is_pinned(name) || built_in.iter().all(|plugin| plugin.name != name.as_str())
            });
        }
        if versions.is_empty() {
            return Ok(None);
        }
        let served = match get::<Vec<InstalledPlugin>>(&self.client, "/plugins", &[], None).await {
            Err(_) if archives.is_empty() && schemas.is_empty() => return Ok(None),
            served => served?,
        };
        // A plugin that is turned off, or has no usable directory, is listed without a version. It never runs.
        let served = served.into_iter().filter(|plugin| !plugin.version.is_empty());
        for InstalledPlugin { name, version: running, archive_checksum, schema_digest, .. } in served {
            let Some(locked) = versions.remove(&name) else { continue };
            let has_archive = archives.get(&name).is_none_or(|locked| {
                locked.values().any(|archive| Some(&archive.sha256) == archive_checksum.as_ref())
            });
            let has_schema = schemas.get(&name).is_none_or(|locked| Some(locked) == schema_digest.as_ref());
            if locked == running && has_archive && has_schema {
                continue;
            }
            let is_refused = is_pinned(&name);
            let mismatch = SchemaError::ServerMismatch { lock: root.join(FILE), name, locked, running };
            if is_refused {
                return Ok(Some(mismatch));
            }
            context.notify(Notice::LockedPlugin(&mismatch.to_string()));
        }
        Ok(None)
    }
}
