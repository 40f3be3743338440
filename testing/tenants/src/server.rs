//! The installed plugins and the Pkl project, which all servers share; and one server.

use crate::api::Routes;
use crate::{Campaign, Error};
use formwork_rig::{Project, Terraform, output_of};
use serde_json::Value;
use std::fs::{self, File};
use std::path::Path;
use std::process::{Child, Stdio};
use std::sync::OnceLock;
use std::time::{Duration, Instant};
use tempfile::TempDir;

const START_LIMIT: Duration = Duration::from_secs(120);

pub(crate) struct Installation<'a> {
    pub(crate) campaign: Campaign<'a>,
    pub(crate) project: Project,
    /// Read from the first server.
    pub(crate) routes: OnceLock<Routes>,
    /// Production's forma as the binary evaluated it, for its schemas.
    pub(crate) evaluated: OnceLock<Value>,
    _plugins: TempDir,
}

impl<'a> Installation<'a> {
    pub(crate) fn new(campaign: Campaign<'a>) -> Result<Self, Error> {
        let plugins = tempfile::tempdir()?;
        let variables = [("FORMWORK_PLUGIN_DIR", plugins.path().display().to_string())];
        let project = Project::new(campaign.formwork, &["local"], &variables)?;
        // The project's own copy of the provider is in its home, where the servers do not look.
        output_of(project.command("provider install --mirror").arg(Terraform::locate()?.mirror()))?;
        project.run("init --include local --include postgres")?;
        // With it, the project would own the stacks that it applies.
        fs::remove_file(project.directory().join("formwork.json"))?;
        Ok(Self { campaign, project, routes: OnceLock::new(), evaluated: OnceLock::new(), _plugins: plugins })
    }
}

/// A running `formwork server start`.
pub(crate) struct Server {
    child: Child,
    pub(crate) address: String,
}

impl Server {
    /// Its data directory is `data` in `home`, and callers may have LOCAL targets in `sites`.
    pub(crate) fn start(installation: &Installation<'_>, home: &Path, sites: &Path) -> Result<Self, Error> {
        let log = home.join("agent.log");
        let child = (installation.project.command("agent start --listen 127.0.0.1:0"))
            .env("FORMWORK_DATA_DIR", home.join("data"))
            .env("FORMWORK_ALLOWED_LOCAL_ROOTS", sites)
            // Both would connect to production in their own right.
            .envs([("FORMWORK_SYNC_INTERVAL", "off"), ("FORMWORK_DISCOVERY_INTERVAL", "off")])
            .envs(installation.campaign.without_law.map(|law| ("FORMWORK_TEST_WITHOUT_LAW", law)))
            .stdout(Stdio::null())
            .stderr(File::create(&log)?)
            .spawn()?;
        let mut server = Self { child, address: String::new() };
        let started = Instant::now();
        loop {
            let printed = fs::read_to_string(&log)?;
            if let Some((address, _)) =
                printed.split_once("listening on http://").and_then(|(_, rest)| rest.split_once('\n'))
            {
                address.clone_into(&mut server.address);
                return Ok(server);
            }
            if server.child.try_wait()?.is_some() || started.elapsed() > START_LIMIT {
                return Err(format!("the server did not start:\n{printed}").into());
            }
            std::thread::sleep(Duration::from_millis(20));
        }
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // Its plugins end with it.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
