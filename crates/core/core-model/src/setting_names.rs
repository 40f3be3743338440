//! What the name of a setting suggests: a credential, an address or a path.

use serde::{Deserialize, Serialize};

/// Substrings that mark a configuration key as a credential.
pub const SEALED: [&str; 7] = ["password", "passwd", "secret", "token", "credential", "privatekey", "apikey"];

/// Whether a key of a target's configuration looks like a credential, ignoring case and punctuation.
pub fn is_sealed_in_targets(name: &str) -> bool {
    let letters = name.chars().filter(char::is_ascii_alphanumeric);
    let name: String = letters.map(|letter| letter.to_ascii_lowercase()).collect();
    SEALED.iter().any(|part| name.contains(part))
}

/// The parts of a key's name that say where a target leads, or which server it trusts.
#[rustfmt::skip]
pub const PLACES: [&str; 19] = [
    "address", "authority", "ca_cert", "cacert", "connection", "context", "dir", "dsn", "endpoint", "file", "host",
    "kubeconfig", "path", "project", "region", "root", "server", "subscription", "url",
];

/// The parts of a credential's name, and the ends of a key's: `keyspace` and `key_vault_id` name no credential.
pub const CREDENTIALS: [&str; 7] = ["authorization", "cert", "credential", "jwt", "passw", "secret", "token"];

pub const KEYS: [&str; 5] = ["key", "key_id", "keyid", "key_data", "key_pem"];

/// The endings of the names of credentials. Another secret, such as a URL, may hold an address or a command.
pub const RENEWABLE: [&str; 4] = ["password", "token", "secret", "key"];

/// Parts of names that suggest a secret, where no schema says.
pub const IN_SOURCE: [&str; 9] =
    ["pass", "pw", "secret", "token", "credential", "key", "auth", "private", "phrase"];

pub fn may_be_credential(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    IN_SOURCE.iter().any(|word| name.contains(word))
}

/// The endings of the names of outputs that count as secret. Terraform drops the marks of another state's outputs.
#[rustfmt::skip]
pub const SECRET_ENDINGS: &[&str] = &[
    "access_key", "api_key", "auth", "connection_string", "credentials", "dsn", "key_pem", "kubeconfig", "master_key", "pass",
    "passphrase", "passwd", "password", "private_key", "pw", "pwd", "secret", "secret_key", "secret_string", "token",
];

/// Words that name a credential.
pub const WORDS: &str =
    "auth authn authz authorization authorisation authentication bearer jwt key oauth pass passwd";

/// Words that name one also at the end of a longer word (`accesstoken`).
pub const WORD_ENDINGS: &str = "accesskey apikey authcode authkey basicauth cookie credential licensekey passkey passphrase \
                       password privatekey secret secretkey sessionkey token";

/// Whether the name of a header or of a context key suggests a credential: `api_key` does, and `author` does not.
pub fn has_credential_word(name: &str) -> bool {
    let mut spaced = String::new();
    let letters = name.as_bytes();
    for (at, letter) in letters.iter().enumerate() {
        let before = at.checked_sub(1).map(|at| &letters[at]);
        let after = letters.get(at + 1);
        // `apiKey` and `APIKey` are two words each.
        if letter.is_ascii_uppercase() && before.into_iter().chain(after).any(u8::is_ascii_lowercase) {
            spaced.push(' ');
        }
        spaced.push(if letter.is_ascii_alphabetic() { letter.to_ascii_lowercase().into() } else { ' ' });
    }
    let is_one = |word: &str| {
        WORDS.split(' ').any(|known| word == known)
            || WORD_ENDINGS.split(' ').any(|known| word.ends_with(known))
    };
    spaced.split(' ').any(|word| is_one(word) || word.strip_suffix('s').is_some_and(is_one))
}

/// Whether the name of a variable or a setting suggests a credential.
pub fn mentions_credential(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    name.ends_with("_pass")
        || ["secret", "token", "password", "key", "credentials"].iter().any(|word| name.contains(word))
}

/// Words that make a string in a provider's configuration a secret. Providers often do not mark these.
pub const IN_SCHEMAS: &[&str] = &["credentials", "key", "passphrase", "password", "secret", "token"];

/// Whether a string with this key in a provider's configuration is taken for a secret.
pub fn is_secret_in_schemas(key: &str) -> bool {
    key.split('_').any(|word| IN_SCHEMAS.iter().any(|secret| word.ends_with(secret)))
}

pub const IN_EXPORTS: [&str; 6] = ["secret", "token", "password", "passphrase", "credentials", "key"];

/// The words that may precede the name of a part, as in `base_url` and `CONSUL_HTTP_ADDR`.
pub const QUALIFIERS: [&str; 6] = ["api", "base", "config", "http", "server", "update"];

/// The words in the names of blocks whose hosts are not the target's own.
pub const OTHER_BLOCKS: [&str; 8] = ["auth", "env", "header", "label", "proxy", "registr", "ssh", "tag"];

/// A part of an address.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum AddressPart {
    Host,
    Port,
    /// The name under which a file has the rest.
    Context,
    Account,
    Namespace,
    Region,
    /// The databases of a server share some objects, such as its roles.
    Database,
}

impl AddressPart {
    /// The part that a setting or variable of this name holds.
    pub(crate) fn named(name: &str) -> Option<Self> {
        let name = name.to_ascii_lowercase().replace('_', "");
        let unqualified = QUALIFIERS.iter().filter_map(|qualifier| name.strip_prefix(qualifier));
        std::iter::once(&*name).chain(unqualified).find_map(|name| match name {
            "addr" | "address" | "endpoint" | "endpoints" | "host" | "hostname" | "hosts" | "server"
            | "servers" | "uri" | "url" => Some(Self::Host),
            "port" => Some(Self::Port),
            "context" => Some(Self::Context),
            "organization" | "owner" | "project" | "projectid" | "subscriptionid" => Some(Self::Account),
            "namespace" => Some(Self::Namespace),
            "region" => Some(Self::Region),
            "database" | "datacenter" => Some(Self::Database),
            _ => None,
        })
    }
}

/// The keys of an address that many unrelated places have in common.
pub const COMMON_KEYS: [&str; 2] = ["region", "port"];

/// The words in the names of settings that say where a provider connects.
pub const ADDRESS_WORDS: [&str; 20] = [
    "addr",
    "address",
    "addresses",
    "connection",
    "database",
    "dsn",
    "endpoint",
    "endpoints",
    "host",
    "hostname",
    "hosts",
    "kubeconfig",
    "port",
    "proxy",
    "region",
    "server",
    "servers",
    "uri",
    "url",
    "urls",
];

/// The last words of the keys whose values say where to log in and as whom, as a URL does.
pub const ADDRESSING: [&str; 9] =
    ["database", "dbname", "engine", "host", "hostname", "port", "region", "user", "username"];

/// The words in the name of a target's setting that mark it as a file or a program.
pub const FILE_WORDS: [&str; 12] = [
    "bundle",
    "command",
    "dir",
    "directory",
    "exec",
    "file",
    "filename",
    "files",
    "kubeconfig",
    "path",
    "paths",
    "root",
];

/// The attributes in which providers take paths on their own machine. `path` is not one: it is mostly a remote path.
pub const PATHS: [&str; 7] =
    ["filename", "source", "source_dir", "output_path", "config_path", "config_paths", "working_dir"];

pub const PATH_ENDINGS: [&str; 3] = ["_file", "_files", "_filename"];

/// Whether an attribute of this name holds a path on the provider's machine.
pub fn holds_local_path(name: &str) -> bool {
    PATHS.contains(&name) || PATH_ENDINGS.iter().any(|ending| name.ends_with(ending))
}

/// The further attributes that may hold a local path.
pub const MAY_HOLD_PATHS: [&str; 3] = ["program", "chart", "path"];

/// Whether an attribute of this name may hold a local path.
pub fn holds_path(name: &str) -> bool {
    holds_local_path(name) || name.ends_with("_path") || MAY_HOLD_PATHS.contains(&name)
}

/// The attributes with the path of a file that an object writes.
pub const WRITTEN_PATHS: [&str; 2] = ["filename", "output_path"];
