//! Hands the code that callers have sent from the store to the plugin that runs it, with its target's grants.

use super::plugins::{self, MODULE_RUNNER};
use super::sandbox::{ServerSandbox, create_private};
use crate::error::SessionError;
use formwork_config::{Settings, TargetGrant};
use formwork_control::{Control, InstalledModules, SentCode};
use formwork_core_model::{Json, ProjectId, sha256_hex};
use formwork_plugin_host::{CodeRequest, CodeSupply, Delivery, DeliveryFuture};
use formwork_sandbox::Grant;
use formwork_secret::Secret;
use std::collections::BTreeMap;
use std::io::{self, Write as _};
use std::path::PathBuf;
use std::sync::{Arc, Weak};
use tempfile::NamedTempFile;

/// The directory with the packages of the requests that are under way.
const IN_TRANSIT: &str = "in-transit";

/// The endings of the variables that name a place. Such a value is part of most ids, and a plan would hide them all.
const PLACES: [&str; 6] = ["PROFILE", "PROJECT", "REGION", "SUBSCRIPTION_ID", "TENANT_ID", "ZONE"];

/// Whether a variable among a grant's `values` is masked.
fn is_masked(name: &str) -> bool {
    !PLACES.iter().any(|place| name.ends_with(place))
}

/// The sent code of one server.
pub(super) struct StoredCode {
    /// It is weak because it owns the plugins, through the engine.
    packages: Weak<SentCode>,
    installed: InstalledModules,
    /// The parent of the targets' own directories.
    directory: PathBuf,
    /// The reason why the server runs no sent code.
    obstacle: Option<String>,
    /// Whether it has strict sandboxes. A state that sent code wrote needs one even while the code itself is refused.
    confines_strictly: bool,
    grants: BTreeMap<String, TargetGrant>,
    default_project: ProjectId,
}

impl StoredCode {
    pub(super) fn new(
        control: &Control,
        settings: &Settings,
        sandbox: &ServerSandbox,
    ) -> Result<Self, SessionError> {
        let directory = sandbox.data.join("sent-code");
        // A server that was killed may have left some.
        let _ = std::fs::remove_dir_all(directory.join(IN_TRANSIT));
        if sandbox.sent_code.is_some() {
            create_private(&directory.join(IN_TRANSIT))?;
        }
        let runner = plugins::settings(&settings.data_dir)?.plugins.remove(MODULE_RUNNER);
        let grants = runner.unwrap_or_default().grants;
        for (target, grant) in &grants {
            for path in grant.read.iter().chain(&grant.write).filter(|path| !path.exists()) {
                tracing::warn!(
                    "the target `{target}` is granted `{}`, which does not exist. Create it",
                    path.display()
                );
            }
        }
        Ok(Self {
            packages: Arc::downgrade(&control.sent_code),
            installed: sandbox.modules.clone(),
            directory,
            obstacle: match &sandbox.sent_code {
                Some(access) => access.refusal(false),
                None => Some("`FORMWORK_SENT_CODE` is off".to_owned()),
            },
            confines_strictly: sandbox.confines_sent_code(),
            grants,
            default_project: control.projects.default_id().clone(),
        })
    }

    /// For a command or a console, which refuses sent code. It could otherwise run a checkout's copy of that code
    /// unconfined, or destroy a call without its provisioners.
    pub(super) fn without_server(control: &Control, installed: InstalledModules) -> Self {
        Self {
            packages: Arc::downgrade(&control.sent_code),
            installed,
            directory: PathBuf::new(),
            obstacle: Some(
                "no server is running to confine it (`formwork server start` starts one)".to_owned(),
            ),
            confines_strictly: false,
            grants: BTreeMap::new(),
            default_project: control.projects.default_id().clone(),
        }
    }

    /// The grant to a target: `TENANT_ID/LABEL`, or in the default tenant its label alone.
    fn grant(&self, project: &ProjectId, target: &str) -> TargetGrant {
        let mut grant = self.grants.get(&format!("{project}/{target}"));
        if *project == self.default_project && !target.contains('/') {
            grant = grant.or(self.grants.get(target));
        }
        grant.cloned().unwrap_or_default()
    }

    /// The package with a checksum, unless that module is installed.
    async fn package(&self, project: &ProjectId, checksum: &str) -> Result<Option<Secret<Vec<u8>>>, String> {
        if self.installed.is_accepted(checksum) {
            return Ok(None);
        }
        let packages = self.packages.upgrade().ok_or("the server is stopping")?;
        packages.open(project, checksum).await.map_err(|error| error.message)
    }

    /// Writes a package to a file, since it can be larger than a message to a plugin.
    fn write(&self, package: &Secret<Vec<u8>>) -> io::Result<NamedTempFile> {
        let directory = self.directory.join(IN_TRANSIT);
        create_private(&directory).map_err(io::Error::other)?;
        let mut file = NamedTempFile::new_in(directory)?;
        file.write_all(package.expose())?;
        Ok(file)
    }
}

impl CodeSupply for StoredCode {
    fn deliver<'a>(&'a self, request: CodeRequest<'a>) -> DeliveryFuture<'a> {
        Box::pin(async move {
            let CodeRequest { project, target, checksum, stored_checksum, has_attempted_sent_code } = request;
            let package = self.package(project, checksum).await?;
            let has_sent_state = match stored_checksum {
                Some(stored) if package.is_none() && !has_attempted_sent_code => {
                    self.package(project, stored).await?.is_some()
                }
                _ => has_attempted_sent_code,
            };
            match (&package, &self.obstacle) {
                (Some(_), Some(obstacle)) => {
                    return Err(format!(
                        "the module {checksum:.12} was sent by a caller, and cannot run because {obstacle}. If you trust it, run `formwork \
                         module install` on the server, in a checkout that has this version"
                    ));
                }
                (None, _) if !self.confines_strictly || !has_sent_state => return Ok(None),
                _ => {}
            }
            let package = package.map(|package| self.write(&package)).transpose();
            let package = package.map_err(|error| format!("cannot write the module's code: {error}"))?;
            let TargetGrant { mut environment, values, read, write } = self.grant(project, target);
            let secret_names: Vec<String> = values.keys().filter(|name| is_masked(name)).cloned().collect();
            environment.extend(values);
            let environment: Json =
                environment.into_iter().map(|(name, value)| (name, value.into_exposed())).collect();
            let own = &sha256_hex(format!("{project}/{target}").as_bytes())[..32];
            let description = serde_json::json!({
                "checksum": checksum,
                "package": package.as_ref().map(NamedTempFile::path),
                "directory": self.directory.join(own),
                "environment": environment,
                "secret_names": secret_names,
                "grant": Grant { read, write },
            });
            Ok(Some(Delivery { description: Secret::new(description), package }))
        })
    }
}
