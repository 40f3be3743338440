//! `oidc-provider`, a certified OpenID provider, with an imitation of GitHub's runner and a browser for its pages.

use crate::server::{Servers, free_ports, listens, with_retry};
use crate::{Part, RigError};
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use std::process::Command;

const SCRIPTS: [(&str, &str); 3] = [
    ("provider.mjs", include_str!("provider.mjs")),
    ("browser.mjs", include_str!("browser.mjs")),
    ("job_token.mjs", include_str!("job_token.mjs")),
];
/// Where Debian installs it.
pub(crate) const CHROMIUM: &str = "/usr/bin/chromium";
/// Starts [`CHROMIUM`] with options that save processor time.
pub(crate) const CHROMIUM_LAUNCHER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/chromium.sh");

/// A provider at which any name signs in with any password. It stops when this is dropped.
#[derive(Debug)]
pub struct OpenIdProvider {
    servers: Servers,
    node: PathBuf,
    port: u16,
    settings: Value,
}

impl OpenIdProvider {
    /// The id of its one client.
    pub const CLIENT_ID: &str = "formwork";
    /// That client's secret. It has characters that must be escaped.
    pub const CLIENT_SECRET: &str = "canary+client/secret%";

    /// Starts one whose client is the agent with this public URL.
    pub fn start(agent: &str) -> Result<Self, RigError> {
        let prefix = Part::SignOn.locate()?;
        with_retry(|| {
            let [port] = free_ports()?;
            let mut servers = Servers::new()?;
            std::os::unix::fs::symlink(
                prefix.join("node_modules"),
                servers.directory().join("node_modules"),
            )?;
            for (name, text) in SCRIPTS.into_iter().chain([("settings.json", "{}")]) {
                std::fs::write(servers.directory().join(name), text)?;
            }
            let arguments = format!("provider.mjs {port} {agent}/auth/callback {}", Self::CLIENT_SECRET);
            servers.start(&prefix, "node", &arguments)?;
            servers.wait_until(|| listens(port))?;
            Ok(Self { servers, node: prefix.join("bin/node"), port, settings: json!({}) })
        })
    }

    /// The same, if there is a browser for [`browse`](Self::browse).
    pub fn start_with_browser(agent: &str) -> Result<Self, RigError> {
        if Path::new(CHROMIUM).exists() { Self::start(agent) } else { Err(RigError::NoBrowser) }
    }

    /// The issuer of people.
    pub fn issuer(&self) -> String {
        format!("http://127.0.0.1:{}", self.port)
    }

    /// The issuer of CI jobs.
    pub fn job_issuer(&self) -> String {
        format!("{}/ci", self.issuer())
    }

    /// The variables that GitHub gives a job with the permission `id-token: write`.
    pub fn runner_variables(&self) -> [(&'static str, String); 2] {
        [
            ("ACTIONS_ID_TOKEN_REQUEST_URL", format!("{}/runner?api-version=2.0", self.job_issuer())),
            ("ACTIONS_ID_TOKEN_REQUEST_TOKEN", "runner".to_owned()),
        ]
    }

    /// Changes one of the settings that `provider.mjs` describes. Call it only between requests.
    pub fn set(&mut self, name: &str, value: Value) -> Result<(), RigError> {
        self.settings[name] = value;
        Ok(std::fs::write(self.servers.directory().join("settings.json"), self.settings.to_string())?)
    }

    /// A job's token, as `@actions/core` gets it from the runner.
    pub fn job_token(&self, audience: &str) -> Result<String, RigError> {
        let printed =
            crate::output_of(self.node().envs(self.runner_variables()).args(["job_token.mjs", audience]))?;
        Ok(printed.lines().last().unwrap_or_default().to_owned())
    }

    /// Signs `ada` in with Chromium, confirms a terminal's code and signs out. Returns the text of the agent's pages.
    pub fn browse(&self, agent: &str, user_code: &str) -> Result<String, RigError> {
        crate::output_of(self.node().args(["browser.mjs", CHROMIUM_LAUNCHER, agent, user_code]))
    }

    fn node(&self) -> Command {
        let mut node = Command::new(&self.node);
        crate::close_environment(&mut node, self.servers.directory()).current_dir(self.servers.directory());
        node
    }
}
