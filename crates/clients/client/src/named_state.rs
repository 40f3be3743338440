//! The server or the database that a `formwork.json` names.
//!
//! **Architecture invariant:** nothing connects to such an address. It is only compared with those that the user has
//! given outside the project, and the connection is made from the user's copy. [`NamedServer`] therefore hides its URL,
//! and a [`SharedDatabase`] becomes a connection string only through the user's list.

use formwork_api::ServerUrl;
use formwork_config::SharedDatabase;
use std::fmt;

/// The characters that would end an address in a suggested command.
const QUOTES: [char; 3] = ['\'', '"', '`'];

/// The place of a project's state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NamedState {
    /// A Formwork server.
    Server(NamedServer),
    /// A PostgreSQL database or a bucket.
    Database(SharedDatabase),
}

/// The address of a server, which can be shown and compared but not connected to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NamedServer(ServerUrl);

impl NamedState {
    /// Parses the `server` of a `formwork.json`.
    ///
    /// # Errors
    /// The problem, as the end of a sentence.
    pub(crate) fn server(url: &str) -> Result<Self, String> {
        if url.contains(['@', '?', '#']) {
            return Err("must be a URL without a user, a password or parameters".to_owned());
        }
        let is_plain = url.starts_with("http") && url.is_ascii() && !url.contains(QUOTES);
        let url = if is_plain { url.parse().ok() } else { None };
        let url = url.ok_or("must be a URL such as `https://formwork.example.com`")?;
        Ok(Self::Server(NamedServer(url)))
    }

    /// Parses the `database` of a `formwork.json`.
    ///
    /// # Errors
    /// The problem, as the end of a sentence.
    pub(crate) fn database(url: &str) -> Result<Self, String> {
        let database = SharedDatabase::parse(url).map_err(|problem| problem.to_string())?;
        if url.contains(QUOTES) {
            return Err("must have its quotes percent-encoded".to_owned());
        }
        Ok(Self::Database(database))
    }

    /// Whether it is the server at this URL.
    pub(crate) fn is_server(&self, url: &str) -> bool {
        matches!(self, Self::Server(NamedServer(own)) if url.parse::<ServerUrl>().is_ok_and(|url| url == *own))
    }
}

impl NamedServer {
    /// A name for its profile: its host and port.
    pub(crate) fn profile_name(&self) -> String {
        let url = self.0.to_string();
        let host = url.split('/').nth(2).unwrap_or_default();
        let words = host.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '.');
        words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join("-")
    }
}

impl fmt::Display for NamedServer {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}

impl fmt::Display for NamedState {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Server(server) => write!(formatter, "the server `{server}`"),
            Self::Database(database) => write!(formatter, "the database `{database}`"),
        }
    }
}
