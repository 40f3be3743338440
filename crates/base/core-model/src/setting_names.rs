//! What the name of a setting suggests: a credential, an address or a path. All lists of such names are here.
//!
//! A question whose answer hides or refuses something is broad. One whose answer permits something is narrow. An answer that is marked as frozen is
//! part of stored digests or of generated schemas, and must not change. That goes for `formwork_rules::is_place_key` too.

use formwork_model::{Path, Segment};
use serde::{Deserialize, Serialize};

/// The names of credentials, for every purpose.
const CREDENTIALS: &[&str] = &["passphrase", "passwd", "password", "secret", "token"];
/// Further names, for hiding.
#[rustfmt::skip]
const LIKELY_CREDENTIALS: &[&str] = &[
    "accesskey", "apikey", "authcode", "authkey", "basicauth", "connectionstring", "cookie", "credential", "keypem", "kubeconfig",
    "licensekey", "masterkey", "passkey", "privatekey", "secretkey", "secretstring", "sessionkey",
];
/// Further names for hiding, which may be a part of another word by chance.
#[rustfmt::skip]
const CREDENTIAL_WORDS: &[&str] = &[
    "auth", "authentication", "authn", "authorisation", "authorization", "authz", "bearer", "dsn", "jwt", "oauth", "pass", "pw", "pwd",
];
/// The last words of settings that only describe a credential. `id` is not one: Vault's `secret_id` is a password.
const DESCRIPTIONS: &[&str] = &["algorithm", "file", "name", "path", "ttl", "type", "version"];
/// The last words of settings that hold a method or a path more often than a credential.
const METHODS: &[&str] = &["auth", "authentication", "authn", "authz", "bypass", "kubeconfig", "oauth"];
/// Frozen: the endings of the words that make a provider's setting a secret in its generated schema.
const SECRET_IN_SCHEMAS: &[&str] = &["credentials", "key", "passphrase", "password", "secret", "token"];
/// The last words of properties that hold whatever their owner has put there. `base` is from `base64`.
#[rustfmt::skip]
const CONTENTS: &[&str] = &[
    "arg", "argument", "base", "body", "code", "command", "comment", "config", "content", "data", "description", "env",
    "environment", "input", "json", "parameter", "payload", "record", "script", "text", "value", "variable",
];
/// The last words of variables that only say which credential is meant, or where it is.
const REFERENCES: &[&str] = &["arn", "endpoint", "id", "url"];

/// The words that say which server a target connects to.
#[rustfmt::skip]
const SERVERS: &[&str] = &[
    "addr", "address", "addresses", "connection", "database", "dsn", "endpoint", "endpoints", "host", "hostname", "hosts",
    "kubeconfig", "port", "proxy", "region", "server", "servers", "uri", "url", "urls",
];
/// The parts of names that say where a target leads or which server it trusts, wherever they stand.
#[rustfmt::skip]
const PLACES: &[&str] = &[
    "address", "authority", "ca_cert", "cacert", "connection", "context", "dir", "dsn", "endpoint", "file", "host",
    "kubeconfig", "path", "project", "region", "root", "server", "subscription", "url",
];
/// The settings of targets that choose no place, login, file or program, and are no safeguard as `allowed_account_ids` is.
/// They are in lower case and without separators.
#[rustfmt::skip]
const HARMLESS_SETTINGS: &[&str] = &[
    "addterraformattributionlabel", "apiversion", "connecttimeout", "connecttimeoutseconds", "defaultlabels",
    "defaulttags", "ignoreannotations", "ignorelabels", "ignoretags", "kubernetesversion",
    "locktimeoutseconds", "maxconnections", "maxretries", "requesttimeout", "retrymode",
];
/// The parts of a login that are not secret. `url` is not one: it may hold a password.
const PUBLIC_IN_LOGINS: &[&str] =
    &["database", "dbname", "engine", "host", "hostname", "port", "region", "user", "username"];
/// The HTTP headers that only describe a request or the wanted response.
#[rustfmt::skip]
const PLAIN_HEADERS: &[&str] = &[
    "accept", "accept-charset", "accept-encoding", "accept-language", "cache-control", "content-encoding", "content-language",
    "content-type", "prefer", "user-agent",
];
/// Frozen: the words that may precede the name of an [`AddressPart`], as in `base_url` and `CONSUL_HTTP_ADDR`.
const QUALIFIERS: &[&str] = &["api", "base", "config", "http", "server", "update"];
/// Frozen: the words in the names of blocks whose hosts are not the target's own.
pub(crate) const OTHER_BLOCKS: &[&str] =
    &["auth", "env", "header", "label", "proxy", "registr", "ssh", "tag"];

/// The properties that name an object, whatever its id is.
pub const OBJECT_NAMES: &[&str] = &["name", "filename", "path"];
/// The properties by which others name an object even if its id is generated, as that of a database instance is.
pub const REFERENCED_NAMES: &[&str] = &["identifier", "name"];
/// The endings of the properties that say whose a credential is, in lower case.
pub const ACCOUNT_NAMES: &[&str] = &["email", "login", "user", "user_name", "username"];
/// The endings of the names of types whose objects are only a credential, in lower case and without separators.
pub const CREDENTIAL_TYPES: &[&str] = &["bytes", "key", "keypair", "password", "secretid", "token"];
/// The endings of the names of types whose objects are a random value that is not marked as a secret.
pub const RANDOM_VALUE_TYPES: &[&str] = &["::Id", "::String", "::Uuid"];

/// The attributes with the path of a file that an object writes.
pub const WRITTEN_PATHS: &[&str] = &["filename", "output_path"];
/// The other attributes in which providers take paths on their own machine. `path` is not one: it is mostly remote.
const READ_PATHS: &[&str] = &["config_path", "config_paths", "source", "source_dir", "working_dir"];
/// The last words of the properties whose file or directory a provider sends.
const SENT_FILES: &[&str] = &["chart", "context", "dockerfile", "file", "filename", "files", "source"];
/// The words that make a path or a directory one of those.
const SENT_PATHS: &[&str] =
    &["archive", "code", "content", "file", "local", "package", "source", "template", "zip"];
/// The words in the names of checksums.
const CHECKSUMS: &[&str] = &["checksum", "digest", "etag", "hash", "md", "sha"];
/// The parts of any name that may hold a path.
const PATH_PARTS: &[&str] = &["chart", "context", "dir", "file", "path", "program", "source"];
/// The words that mark a target's setting as a file or a program.
#[rustfmt::skip]
const FILE_WORDS: &[&str] = &[
    "bundle", "command", "dir", "directory", "exec", "file", "filename", "files", "kubeconfig", "path", "paths", "root",
];

/// The broadest question, for masking source text: whether any part of a name hints at a credential.
pub fn may_be_credential(name: &str) -> bool {
    let name = folded(name);
    let lists = [CREDENTIALS, LIKELY_CREDENTIALS, CREDENTIAL_WORDS, &["key", "phrase", "private"]];
    lists.iter().any(|list| contains_any(&name, list))
}

/// Whether a word of a name suggests a credential: `api_key` has one, and `author` does not.
pub fn has_credential_word(name: &str) -> bool {
    words(name).iter().flat_map(|word| with_singular(word)).any(|word| {
        word == "key"
            || CREDENTIAL_WORDS.contains(&word)
            || ends_with_any(word, CREDENTIALS)
            || ends_with_any(word, LIKELY_CREDENTIALS)
    })
}

/// Whether a name ends like a credential's: `db_password` does, and `secret_arn` does not.
pub fn holds_credential(name: &str) -> bool {
    let lists = [CREDENTIALS, LIKELY_CREDENTIALS, CREDENTIAL_WORDS];
    with_singular(&folded(name)).any(|name| lists.iter().any(|list| ends_with_any(name, list)))
}

/// Whether everything in a provider's variable, setting or block of this name is kept out of messages.
pub fn mentions_credential(name: &str) -> bool {
    let lower = name.to_ascii_lowercase();
    let has_word = contains_any(&lower, CREDENTIALS) || contains_any(&lower, &["credentials", "key"]);
    !is_endpoint(name) && (has_word || lower.ends_with("_pass"))
}

/// Whether a setting is the address of a service, which may be one for credentials. AWS names each only after its service.
fn is_endpoint(name: &str) -> bool {
    has_last_word(name, &["endpoint", "secretsmanager"]) || folded(name).starts_with("awsendpointurl")
}

/// Whether a target's setting is stored as a secret, although nothing marks it.
pub fn is_sealed_in_targets(name: &str) -> bool {
    // An address stays readable, since it tells two targets apart.
    let is_likely = holds_credential(name) && !has_last_word(name, METHODS) && !selects_server(name);
    let lower = folded(name);
    let has_word =
        contains_any(&lower, CREDENTIALS) || contains_any(&lower, &["apikey", "credential", "privatekey"]);
    is_likely || has_word && !is_endpoint(name)
}

/// Whether a setting holds an address together with a login, as `dsn` does.
pub fn is_connection_string(name: &str) -> bool {
    holds_credential(name) && !has_last_word(name, METHODS) && selects_server(name)
}

/// Frozen: whether a string in a provider's configuration is a secret in its generated schema.
pub fn is_secret_in_schemas(name: &str) -> bool {
    name.split('_').any(|word| ends_with_any(word, SECRET_IN_SCHEMAS))
}

/// Whether a provider's setting is kept out of the code that an import or an export writes. `key_name` is not.
pub fn is_secret_in_code(name: &str) -> bool {
    holds_credential(name) && !has_last_word(name, METHODS)
        || is_secret_in_schemas(name) && !has_last_word(name, DESCRIPTIONS)
}

/// Whether an existing object's property or variable is kept out of the code that `extract` writes. A property named `key` is
/// seldom a credential, but a variable such as `STRIPE_KEY` usually is.
pub(crate) fn is_secret_in_objects(name: &str) -> bool {
    let lower = name.to_ascii_lowercase();
    let is_variable = name.contains('_') && name == name.to_ascii_uppercase();
    holds_credential(name) && !has_last_word(name, METHODS)
        || is_variable && is_secret_in_code(&lower) && !has_last_word(name, REFERENCES)
}

/// Whether a property holds free-form content, as `user_data` does and `content_type` does not.
pub fn holds_content(name: &str) -> bool {
    words(name).last().is_some_and(|word| with_singular(word).any(|word| CONTENTS.contains(&word)))
}

/// Whether a target's setting holds HTTP headers.
pub fn holds_headers(name: &str) -> bool {
    has_last_word(name, &["header", "headers"])
}

/// Whether a setting changes with each login, unless it [is an address](may_be_address). `key_vault_id` does not.
pub(crate) fn is_part_of_login(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    contains_any(&name, CREDENTIALS)
        || contains_any(&name, &["authorization", "cert", "credential", "jwt"])
        || ends_with_any(&name, &["key", "key_id", "keyid", "key_data", "key_pem"])
}

/// The narrowest question, for permitting a new value: whether a secret is a credential and nothing else. Another secret, such as
/// a URL, may hold an address or a command.
pub fn is_only_credential(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    ends_with_any(&name, CREDENTIALS) || name.ends_with("key")
}

/// Whether any value of a target's setting leaves its credentials going where they went, as with default tags.
pub fn is_harmless_in_targets(name: &str) -> bool {
    HARMLESS_SETTINGS.contains(&folded(name).as_str())
}

/// Whether an HTTP header is known to hold no secret, as `Accept` and `X-GitHub-Api-Version` are. Any other may hold one.
pub fn is_plain_header(name: &str) -> bool {
    let lower = name.to_ascii_lowercase();
    PLAIN_HEADERS.contains(&lower.as_str()) || lower.ends_with("-version") && !has_credential_word(name)
}

/// Whether a path leads to the value of a [plain header](is_plain_header).
pub fn is_plain_header_at(path: &Path) -> bool {
    matches!(path.segments(), [.., Segment::Key(bag), Segment::Key(name)] if &**bag == "headers" && is_plain_header(name))
}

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
    /// Whether it says which server to connect to.
    pub(crate) fn is_of_server(self) -> bool {
        matches!(self, Self::Host | Self::Port | Self::Context)
    }

    /// Frozen: the part that a setting or variable of this name holds.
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

/// Whether a setting is recognised as a part of a target's address.
pub fn is_in_address(name: &str) -> bool {
    AddressPart::named(name).is_some()
}

/// Whether a provider may connect elsewhere without this setting.
pub fn selects_server(name: &str) -> bool {
    AddressPart::named(name).is_some() || words(name).iter().any(|word| SERVERS.contains(&word.as_str()))
}

/// Whether a reviewer needs a target's setting to see where a change goes, and as whom.
pub fn shows_destination(name: &str) -> bool {
    may_be_address(name) || has_last_word(name, &["arn", "profile", "role"])
}

/// Whether a new value of this setting may lead a target elsewhere, or make it trust another server.
pub(crate) fn may_be_address(name: &str) -> bool {
    let lower = name.to_ascii_lowercase();
    AddressPart::named(name).is_some()
        || has_last_word(name, SERVERS)
        || lower.ends_with("uri")
        || contains_any(&lower, PLACES) && !ends_with_any(&lower, CREDENTIALS)
}

/// Whether many unrelated places have the same value for this part of an address.
pub(crate) fn is_common_in_addresses(name: &str) -> bool {
    matches!(name.to_ascii_lowercase().as_str(), "port" | "region")
}

/// Whether a word says only where to log in or as whom, so that its value may be shown beside a secret.
pub fn is_public_in_logins(word: &str) -> bool {
    PUBLIC_IN_LOGINS.contains(&word.to_ascii_lowercase().as_str())
}

/// Whether an attribute holds a path on the provider's machine.
pub fn holds_local_path(name: &str) -> bool {
    WRITTEN_PATHS.contains(&name)
        || READ_PATHS.contains(&name)
        || ends_with_any(name, &["_file", "_files", "_filename"])
}

/// Whether a property may name a local file or directory whose content is sent. That counts only if there is such a file.
pub fn may_name_sent_file(name: &str) -> bool {
    match words(name).as_slice() {
        [.., kind, last] if ["path", "dir", "directory"].contains(&last.as_str()) => {
            SENT_PATHS.contains(&kind.as_str())
        }
        _ => has_last_word(name, SENT_FILES),
    }
}

/// Whether a property holds a checksum, as `source_code_hash` and `content_md5` do.
pub fn holds_checksum(name: &str) -> bool {
    has_last_word(name, CHECKSUMS)
}

/// Whether an attribute holds a path, which may be remote.
pub fn holds_path(name: &str) -> bool {
    holds_local_path(name) || name.ends_with("_path") || matches!(name, "chart" | "path" | "program")
}

/// Whether any part of a name hints at a path. That counts only if there is such a file.
pub fn may_hold_path(name: &str) -> bool {
    contains_any(name, PATH_PARTS)
}

/// Whether a target's setting names a file or a program.
pub fn names_file_or_program(name: &str) -> bool {
    words(name).iter().any(|word| FILE_WORDS.contains(&word.as_str()))
}

/// The words of a name, in lower case. `api_key`, `apiKey` and `APIKey` have two each.
fn words(name: &str) -> Vec<String> {
    let mut spaced = String::new();
    let letters = name.as_bytes();
    for (at, letter) in letters.iter().enumerate() {
        let before = at.checked_sub(1).map(|at| &letters[at]);
        let after = letters.get(at + 1);
        if letter.is_ascii_uppercase() && before.into_iter().chain(after).any(u8::is_ascii_lowercase) {
            spaced.push(' ');
        }
        spaced.push(if letter.is_ascii_alphabetic() { letter.to_ascii_lowercase().into() } else { ' ' });
    }
    spaced.split_whitespace().map(str::to_owned).collect()
}

/// A name in lower case and without punctuation.
pub(crate) fn folded(name: &str) -> String {
    name.chars().filter(char::is_ascii_alphanumeric).map(|letter| letter.to_ascii_lowercase()).collect()
}

fn with_singular(word: &str) -> impl Iterator<Item = &str> {
    std::iter::once(word).chain(word.strip_suffix('s'))
}

fn has_last_word(name: &str, list: &[&str]) -> bool {
    words(name).last().is_some_and(|word| list.contains(&word.as_str()))
}

fn contains_any(name: &str, parts: &[&str]) -> bool {
    parts.iter().any(|part| name.contains(part))
}

fn ends_with_any(name: &str, endings: &[&str]) -> bool {
    endings.iter().any(|ending| name.ends_with(ending))
}

/// The purpose of a setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SettingRole {
    /// It may expire, and be renewed.
    Credential,
    /// A user name is renewed only together with a credential.
    User,
    /// It only names the caller in the service's log.
    SessionName,
    /// Any other.
    Fixed,
}

impl SettingRole {
    /// Guesses from the last key of a path whether a setting is a credential, and so may be renewed.
    pub fn from_path(path: &Path, is_secret: bool) -> Self {
        let key = path.segments().iter().rev().find_map(|segment| match segment {
            Segment::Key(key) => Some(&**key),
            Segment::Index(_) => None,
        });
        let key = key.unwrap_or_default();
        let lower = key.to_ascii_lowercase();
        if lower.ends_with("session_name") || lower.ends_with("sessionname") {
            Self::SessionName
        } else if may_be_address(key) {
            Self::Fixed
        } else if is_secret || is_part_of_login(key) {
            Self::Credential
        } else if lower.contains("user") {
            Self::User
        } else {
            Self::Fixed
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(question: fn(&str) -> bool, accepted: &str, rejected: &str) {
        for (names, expected) in [(accepted, true), (rejected, false)] {
            for name in names.split(' ') {
                assert_eq!(question(name), expected, "{name}");
            }
        }
    }

    #[test]
    fn all_questions_agree_on_the_usual_credentials() {
        for question in [
            may_be_credential,
            has_credential_word,
            holds_credential,
            mentions_credential,
            is_sealed_in_targets,
            is_secret_in_code,
            is_part_of_login,
            is_only_credential,
        ] {
            check(question, "passphrase db_passwd Password clientSecret VAULT_TOKEN api_key", "host user");
        }
    }

    #[test]
    fn a_secret_that_may_hold_an_address_is_hidden_but_not_renewed() {
        let names = "dsn connection_string";
        check(is_secret_in_code, names, "region auth kubeconfig proxy_bypass");
        check(is_sealed_in_targets, "jwt db_pass Authorization", "Auth Kubeconfig");
        check(is_only_credential, "token", names);
        check(is_connection_string, names, "host kubeconfig connection_limit");
        check(
            may_be_address,
            "dsn vault_addr https_proxy namespace",
            "proxy_password root_passphrase database_user",
        );
    }

    #[test]
    fn the_endpoint_of_a_service_for_secrets_is_no_secret() {
        for question in [is_sealed_in_targets, mentions_credential] {
            check(
                question,
                "endpoint_token",
                "secretsmanager secret_manager_custom_endpoint AWS_ENDPOINT_URL_SECRETS_MANAGER",
            );
        }
    }

    #[test]
    fn only_headers_that_describe_a_request_are_plain() {
        check(
            is_plain_header,
            "Content-Type accept X-GitHub-Api-Version",
            "Authorization Cookie X-Signature X-Tenant X-Token-Version",
        );
    }

    #[test]
    fn only_whole_words_name_a_credential() {
        check(
            has_credential_word,
            "Authorization x-api-key apiKey APIKey APIKEY accesstoken oauth2_token clientSecret Cookies auth",
            "author AUTHORITY keyword monkey secretary tokenizer passenger turkey_id sessionId",
        );
    }

    #[test]
    fn the_description_of_a_credential_is_written_into_code_but_schemas_stay_as_released() {
        check(is_secret_in_code, "key_secret secret_id client_key", "key_name key_algorithm token_file");
        check(is_secret_in_schemas, "key_secret key_name key_algorithm", "passwd dsn");
    }
}
