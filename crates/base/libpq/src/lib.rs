//! Connects to PostgreSQL by libpq's rules: connection strings, variables, password files and TLS.
//!
//! ```text
//! connection string ─► service file ─► PG* variables ─► defaults ─► Settings ─► connect
//! ```
//!
//! The state store uses all of it. The POSTGRES plugin, whose targets say everything themselves, uses [`Tls`].
//!
//! **Architecture invariant:** no error quotes a value from a connection string that does not parse, since a misplaced
//! quote or space makes a password part of any other value. A setting that would protect the connection and is not
//! implemented is an error, never ignored.

mod client_defaults;
mod connect;
mod conninfo;
mod error;
mod keywords;
mod open_logins;
mod passfile;
mod service;
mod settings;
mod shared;
mod tls;

pub use client_defaults::ClientDefaults;
pub use connect::{Connected, connect};
pub use error::{ConnectError, SettingsError, is_lost};
pub use keywords::is_keyword;
pub use open_logins::{Logins, OpenLogin, find_open_login};
pub use settings::Settings;
pub use shared::{SharingError, check_shared, place_of};
pub use tls::{Authorities, Rejection, Tls, TlsError, TlsOptions, Trust, tls_error};
