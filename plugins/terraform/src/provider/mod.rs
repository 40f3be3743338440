//! A provider's process: starting it, calling it and ending it.

pub(crate) mod caller;
mod connection;
pub(crate) mod loans;
mod log;
pub(crate) mod orphans;
mod output;
pub(crate) mod pool;
mod process;
pub(crate) mod run_limits;
mod tls;
pub(crate) mod usage;
pub(crate) mod writers;

pub(crate) use log::ProviderLog;
pub(crate) use process::{ChangeRegistration, Process, SocketDirectory};

use crate::confinement;
use crate::schema::ProviderSchema;
use crate::wire::Method;
use crate::wire::messages::{Diagnostic, Empty};
use crate::wire::schema::{IdentitySchemasResponse, SchemaResponse, provider_schema};
use formwork_core_model::shortened;
use formwork_sandbox::Sandbox;
use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

/// The largest message in either direction, in bytes.
const LARGEST_MESSAGE: usize = 64 * 1024 * 1024;
/// How long a provider may take to send its schema.
const SCHEMA_TIMEOUT: Duration = Duration::from_secs(300);

/// How to start a provider.
#[derive(Clone)]
pub struct Launch {
    /// The provider's program.
    pub binary: PathBuf,
    /// The provider's name: `aws`.
    pub name: String,
    /// The provider's whole environment, apart from the protocol's variables.
    pub environment: Vec<(OsString, OsString)>,
    /// The directory in which it runs; by default that of this process.
    pub directory: Option<PathBuf>,
    /// How long it may take to print its handshake.
    pub start_timeout: Duration,
    /// How many applies it runs at once, and how many other calls.
    pub parallelism: usize,
    /// Where to record the process, so that it can be ended if this one dies.
    pub(crate) records: Option<PathBuf>,
    /// The process group that it joins; by default that of this process.
    pub(crate) process_group: Option<i32>,
    /// Its sandbox, on a server that confines providers.
    pub(crate) sandbox: Option<Sandbox>,
}

impl Launch {
    /// Starts `binary` with an empty environment.
    pub fn new(binary: impl Into<PathBuf>, name: impl Into<String>) -> Self {
        Self {
            binary: binary.into(),
            name: name.into(),
            environment: Vec::new(),
            directory: None,
            start_timeout: Duration::from_secs(60),
            parallelism: 10,
            records: None,
            process_group: None,
            sandbox: confinement::sandbox(),
        }
    }
}

/// Leaves out the environment, which holds credentials.
impl std::fmt::Debug for Launch {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Launch").field("binary", &self.binary).finish_non_exhaustive()
    }
}

/// A provider cannot be started, or did not answer a call.
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ProviderError {
    /// The process did not become a provider.
    #[error("cannot start the provider `{name}`: {reason}")]
    Start {
        /// The provider.
        name: String,
        /// Why.
        reason: String,
    },
    /// The process ended during a call, a message exceeds the limit, or the answer breaks the protocol or is a bare gRPC error.
    #[error("the provider `{name}` {problem}")]
    Failed {
        /// The provider.
        name: String,
        /// The rest of the sentence, which names the call.
        problem: String,
    },
    /// The call was not answered in time.
    #[error("the provider `{name}` did not answer {call} within {seconds} s")]
    Timeout {
        /// The provider.
        name: String,
        /// The call.
        call: &'static str,
        /// How long it had.
        seconds: u64,
    },
    /// The provider does not have the call.
    #[error("the provider `{name}` does not support {call}")]
    Unsupported {
        /// The provider.
        name: String,
        /// The call.
        call: &'static str,
    },
}

/// Starts a provider, asks for its schema and ends it. The provider is not configured, so it contacts nothing.
pub async fn fetch_schema(launch: &Launch) -> Result<ProviderSchema, ProviderError> {
    let process = Process::start(launch).await?;
    let schema = ask_for_schema(&process).await;
    process.shut_down().await;
    schema
}

/// Fetches and joins a running provider's schema and, if it has that call, the schemas of its identities.
async fn ask_for_schema(process: &Process) -> Result<ProviderSchema, ProviderError> {
    let limit = Some(SCHEMA_TIMEOUT);
    let response: SchemaResponse = process.call(Method::GetSchema, Empty {}, limit).await?;
    let identities = match process.call(Method::GetIdentitySchemas, Empty {}, limit).await {
        Err(ProviderError::Unsupported { .. }) => IdentitySchemasResponse::default(),
        other => other?,
    };
    if let Some(error) =
        response.diagnostics.iter().chain(&identities.diagnostics).find(|found| found.is_error())
    {
        return Err(process.invalid(Method::GetSchema, printable(&error.text())));
    }
    provider_schema(process.protocol(), response, identities)
        .map_err(|error| process.invalid(Method::GetSchema, printable(&error.0)))
}

impl Diagnostic {
    /// Anything but a warning counts as an error.
    pub(crate) fn is_error(&self) -> bool {
        self.severity != 2
    }

    /// Its summary and its detail as one message.
    pub(crate) fn text(&self) -> String {
        let text = match (self.summary.trim(), self.detail.trim()) {
            (text, "") | ("", text) => text.to_owned(),
            (summary, detail) => format!("{}: {detail}", summary.trim_end_matches(['.', ':'])),
        };
        confinement::explained(text, "", false)
    }
}

/// A provider's text as one line of bounded length, without control characters. Redact it first: a secret that is cut or
/// respaced is no longer recognised.
pub(crate) fn printable(text: &str) -> String {
    const LONGEST: usize = 2000;
    let words = text.split(|character: char| character.is_whitespace() || character.is_control());
    let line = words.filter(|word| !word.is_empty()).take(LONGEST).collect::<Vec<_>>().join(" ");
    shortened(&line, LONGEST)
}
