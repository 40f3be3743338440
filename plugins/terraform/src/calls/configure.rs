//! A target's configuration, and starting a provider with it.

use super::CAPABILITIES;
use super::answers::{ResponseReader, encode};
use crate::failure::Failure;
use crate::generate::camel_case;
use crate::installed::Installed;
use crate::naming::WORKING_DIRECTORY_KEY;
use crate::provider::caller::HostOperation;
use crate::provider::pool::{Key, digest};
use crate::provider::writers::WriteLock;
use crate::provider::{Launch, Process, printable};
use crate::schema::{Block, Capabilities, Nesting};
use crate::secrets::Secrets;
use crate::value::Value;
use crate::value::config::from_declaration;
use crate::wire::Method;
use crate::wire::messages::{
    ConfigureRequest, DiagnosticsResponse, Empty, Encoded, ValidateProviderRequest, ValidateProviderResponse,
};
use formwork_core_model::setting_names::mentions_credential;
use formwork_core_model::wording::backticked;
use formwork_model::{Json, Path, Secret};
use sha2::{Digest, Sha256};
use std::ffi::OsString;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

/// The version of Terraform whose behaviour the bridge has. Providers turn features on by it.
const TERRAFORM_VERSION: &str = "1.11.5";
/// The least time that a provider gets to configure itself. That of Azure allows itself as much to register services.
const CONFIGURE_TIMEOUT: Duration = Duration::from_mins(30);
/// The most variables that a warning names.
const MAX_NAMED: usize = 8;

/// A target's configuration, checked against the provider's block.
pub(crate) struct Target {
    /// Equal for configurations that can share a process.
    pub(crate) key: Key,
    pub(crate) config: Value,
    pub(crate) directory: Option<PathBuf>,
    pub(crate) secrets: Secrets,
    /// The host's delivery, if its provider is confined as code that was sent is.
    pub(crate) confinement: Option<Secret<Json>>,
    block: Arc<Block>,
    encoded: Encoded,
}

impl Target {
    /// Parses a target's configuration. `secrets` are those of the provider's environment.
    pub(crate) fn new(block: Arc<Block>, declared: &Json, secrets: Secrets) -> Result<Self, Failure> {
        Self::partly_known(block, declared, &[], secrets).map_err(|failure| {
            Failure::Unavailable(format!("the target's configuration is invalid: {failure}"))
        })
    }

    /// A configuration with `unknown` values, which can only be validated.
    pub(crate) fn partly_known(
        block: Arc<Block>,
        declared: &Json,
        unknown: &[Path],
        mut secrets: Secrets,
    ) -> Result<Self, Failure> {
        // Formwork's own keys have a capital letter, and no provider's key does.
        let ours =
            |key: &str| key == WORKING_DIRECTORY_KEY || key.starts_with(char::is_uppercase) || key == "type";
        let config = from_declaration(&block, declared, unknown, &ours).map_err(Failure::Rejected)?;
        secrets.add_sensitive(&block, &config);
        secrets.add_credentials(&config);
        let directory = declared[WORKING_DIRECTORY_KEY].as_str();
        let encoded = encode(&config, &block.value_type());
        let key = Sha256::new()
            .chain_update(&encoded.msgpack)
            .chain_update(directory.unwrap_or_default())
            .finalize();
        let directory = directory.map(PathBuf::from);
        Ok(Self { key: key.into(), config, directory, secrets, confinement: None, block, encoded })
    }

    /// The same configuration, for a process of its own in the sandbox that a delivery describes.
    pub(crate) fn confined(mut self, mut delivery: Json) -> Self {
        if let Some(members) = delivery.as_object_mut() {
            // A provider needs no module, and outlives the file that has one.
            members.shift_remove("package");
        }
        let granted = delivery["environment"].as_object().into_iter().flatten();
        let environment: Vec<(OsString, OsString)> =
            granted.map(|(name, value)| (name.into(), value.as_str().unwrap_or_default().into())).collect();
        self.secrets.extend(&Secrets::of_environment(&environment));
        let stated = delivery["secret_names"].as_array().into_iter().flatten().filter_map(Json::as_str);
        for name in stated {
            self.secrets.add(delivery["environment"][name].as_str().unwrap_or_default());
        }
        self.key = digest(&[&self.key[..], delivery.to_string().as_bytes()]);
        self.confinement = Some(Secret::new(delivery));
        self
    }

    /// The configuration as the provider gets it.
    pub(crate) fn encoded(&self) -> &[u8] {
        &self.encoded.msgpack
    }

    /// The lock on an operation's writes here; `None` for a provider without settings, which reaches no service.
    pub(crate) fn write_lock(&self, operation: &HostOperation, address: &str) -> Option<WriteLock> {
        (!self.block.attributes.is_empty()).then(|| WriteLock::new(operation, address, self.encoded()))
    }

    /// Starts the provider and configures it. `withheld` names the variables that it does not get.
    pub(crate) async fn start(
        self: Arc<Self>,
        launch: Launch,
        installed: Arc<Installed>,
        withheld: Vec<String>,
        limit: Duration,
    ) -> Result<Arc<Process>, Failure> {
        let process = Self::start_process(&launch, installed.index.capabilities, limit).await?;
        let mut warnings = Vec::new();
        if let Err(failure) = self.configure(self.answers(&process, &mut warnings), limit).await {
            process.shut_down().await;
            if let Some(advice) = self.empty_list_advice(&failure) {
                let message =
                    format!("the provider `{}` rejects the target's configuration: {advice}", launch.name);
                return Err(Failure::Unavailable(message));
            }
            return Err(Failure::Unavailable(match failure {
                Failure::Rejected(_) if self.confinement.is_some() => {
                    format!("the provider `{}` rejects the target's configuration: {failure}", launch.name)
                }
                Failure::Rejected(_) => {
                    let reason = failure.to_string();
                    // Every user who may plan sees the error, so the names of the server's variables go only to the
                    // log.
                    let missed = missed_variables(installed.settings.provider_name(), &withheld, &reason);
                    if !missed.is_empty() {
                        tracing::warn!(
                            "these variables are set, but `{}` does not get them: {missed}",
                            launch.name
                        );
                    }
                    format!(
                        "the provider `{}` rejects the target's configuration: {}. It gets only some environment variables; \
                         to pass another, run `formwork provider add {} --env NAME`. It cannot prompt for a password or a \
                         code, so log in first",
                        launch.name,
                        reason.trim_end_matches('.'),
                        installed.settings.address
                    )
                }
                Failure::Unavailable(message) | Failure::Broken(message) => message,
            }));
        }
        for warning in warnings {
            tracing::warn!("{warning}");
        }
        Ok(Arc::new(process))
    }

    /// Starts a provider that is ready to validate, and to be configured.
    pub(crate) async fn start_process(
        launch: &Launch,
        capabilities: Capabilities,
        limit: Duration,
    ) -> Result<Process, Failure> {
        let process =
            Process::start(launch).await.map_err(|error| Failure::Unavailable(error.to_string()))?;
        // Some providers need this call before any other. Its response is not used.
        if !capabilities.get_provider_schema_optional
            && let Err(error) = process.call::<_, Empty>(Method::GetSchema, Empty {}, Some(limit)).await
        {
            process.shut_down().await;
            let redacted = Secrets::of_environment(&launch.environment).redact(&error.to_string());
            return Err(Failure::Unavailable(printable(&redacted)));
        }
        Ok(process)
    }

    /// A reader for the responses to calls about this configuration.
    fn answers<'a>(&'a self, process: &'a Process, warnings: &'a mut Vec<String>) -> ResponseReader<'a> {
        ResponseReader { process, block: &self.block, secrets: &self.secrets, copies: None, warnings }
    }

    /// Has the provider check the configuration, without using it.
    pub(crate) async fn validate(&self, process: &Process, limit: Duration) -> Result<(), Failure> {
        let checked = self.check(&mut self.answers(process, &mut Vec::new()), limit).await;
        checked.map_err(|failure| self.empty_list_advice(&failure).map_or(failure, Failure::rejected))
    }

    /// The rejection with the code to write, if it asks for a list of blocks that has none. `features {}` is one block in
    /// HCL, and an empty list in Pkl.
    fn empty_list_advice(&self, failure: &Failure) -> Option<String> {
        let Failure::Rejected(_) = failure else { return None };
        let reason = failure.to_string();
        let (key, _) = self.block.blocks.iter().find(|(key, nested)| {
            let is_list = !nested.is_one_object() && nested.nesting != Nesting::Map;
            let is_named = reason.contains(&format!("`{key}`")) || reason.contains(&format!("\"{key}\""));
            is_list && is_named && self.config.get(key).objects(nested.nesting).is_empty()
        })?;
        let name = camel_case(key);
        Some(format!(
            "{}. `{name}` is a list of blocks, and has none: write `{name} {{ new {{}} }}`",
            reason.trim_end_matches('.')
        ))
    }

    /// Sends the configuration to the provider's validation call.
    async fn check(&self, answers: &mut ResponseReader<'_>, limit: Duration) -> Result<(), Failure> {
        let request = ValidateProviderRequest { config: Some(self.encoded.clone()) };
        let call = answers.process.call::<_, ValidateProviderResponse>(
            Method::ValidateProvider,
            request,
            Some(limit),
        );
        let validated = call.await.map_err(|error| answers.broken(&error))?;
        answers.check(&validated.diagnostics)
    }

    /// Has the provider validate the configuration, and then configure itself with it.
    async fn configure(&self, mut answers: ResponseReader<'_>, limit: Duration) -> Result<(), Failure> {
        let process = answers.process;
        self.check(&mut answers, limit).await?;
        let request = ConfigureRequest {
            terraform_version: TERRAFORM_VERSION.to_owned(),
            config: Some(self.encoded.clone()),
            capabilities: CAPABILITIES,
        };
        let configured = process
            .call::<_, DiagnosticsResponse>(Method::Configure, request, Some(limit.max(CONFIGURE_TIMEOUT)))
            .await;
        let configured = configured.map_err(|error| answers.broken(&error))?;
        answers.check(&configured.diagnostics)
    }
}

/// Names the withheld variables that a provider may have missed: those in its error, or else those that are named after it
/// or look like credentials.
fn missed_variables(provider: &str, withheld: &[String], reason: &str) -> String {
    let words: Vec<&str> =
        reason.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_').collect();
    let mut missed: Vec<&String> =
        withheld.iter().filter(|name| name.len() > 1 && words.contains(&name.as_str())).collect();
    if missed.is_empty() {
        let own = provider.to_ascii_uppercase().replace('-', "_");
        missed.extend(withheld.iter().filter(|name| name.contains(&own) || mentions_credential(name)));
    }
    printable(&backticked(missed.iter().take(MAX_NAMED)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rejection_that_names_an_empty_list_of_blocks_says_how_to_add_one() {
        let list = crate::schema::NestedBlock {
            nesting: Nesting::List,
            block: Block::default(),
            min_items: 0,
            max_items: 0,
        };
        let block = Arc::new(Block { blocks: [("features".to_owned(), list)].into(), ..Block::default() });
        let advice = |features: Json, reason: &str| {
            let declared = serde_json::json!({ "features": features });
            let target = Target::new(Arc::clone(&block), &declared, Secrets::default()).expect("valid");
            target.empty_list_advice(&Failure::rejected(reason))
        };
        let missing = "The argument \"features\" is required.";
        assert!(
            advice(serde_json::json!([]), missing).expect("advice").ends_with("write `features { new {} }`")
        );
        assert_eq!(advice(serde_json::json!([{}]), missing), None);
        assert_eq!(advice(serde_json::json!([]), "No login."), None);
    }

    #[test]
    fn the_variables_in_an_error_come_before_those_that_look_relevant() {
        let withheld = ["EDITOR", "FAKE_ZONE", "LOGIN", "OTHER_TOKEN"].map(str::to_owned);
        assert_eq!(missed_variables("fake", &withheld, "No login."), "`FAKE_ZONE`, `OTHER_TOKEN`");
        assert_eq!(missed_variables("fake", &withheld, "Set LOGIN."), "`LOGIN`");
    }
}
