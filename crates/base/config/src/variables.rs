//! The table of every variable and file, with its default and its documentation.

/// An environment variable that Formwork reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Variable {
    /// Its name.
    pub name: &'static str,
    /// The default, which applies if it is unset or empty.
    pub default: &'static str,
    /// Its description on the reference page.
    pub doc: &'static str,
    /// Whether its value must not be shown.
    pub secret: bool,
}

/// A file that Formwork reads or writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FileEntry {
    /// Its path.
    pub path: &'static str,
    /// Its permission bits, if Formwork creates it.
    pub mode: Option<u32>,
    /// Its description on the reference page.
    pub doc: &'static str,
}

macro_rules! variables {
    ($($constant:ident = $name:literal, default $default:literal, $visibility:ident, $doc:literal;)+) => {
        /// The names of the variables in [`VARIABLES`].
        pub mod name {
            $(#[doc = $doc] pub const $constant: &str = $name;)+
        }

        /// Every environment variable that Formwork reads, in the order of the reference page.
        pub const VARIABLES: &[Variable] = &[
            $(Variable {
                name: name::$constant,
                default: $default,
                doc: $doc,
                secret: matches!(Visibility::$visibility, Visibility::Secret),
            },)+
        ];
    };
}

/// Whether a variable's value may be shown.
enum Visibility {
    Public,
    Secret,
}

variables! {
    DATA_DIR = "FORMWORK_DATA_DIR", default "`$XDG_DATA_HOME/formwork`, else `~/.local/share/formwork`", Public,
        "The data directory, which holds the database, the keys and the server's socket.";
    DATABASE_URL = "FORMWORK_DATABASE_URL", default "`formwork.db` in the data directory", Secret,
        "The database that stores the state: the URL of a [bucket](bucket.md), a PostgreSQL connection string (`postgres://…` or `host=… dbname=…`, completed from the `PG*` variables), or the path of a SQLite file.";
    INSTANCE_KEY = "FORMWORK_INSTANCE_KEY", default "the file `instance.key` in the data directory", Secret,
        "The instance key, as 64 hexadecimal digits. Overrides the file.";
    LISTEN = "FORMWORK_LISTEN", default "the Unix socket only", Public,
        "An address and port on which the server listens in addition to its Unix socket.";
    TLS_CERT = "FORMWORK_TLS_CERT", default "no TLS", Public,
        "The PEM certificate chain with which the server serves [HTTPS](../how-to/run-a-server.md#use-tls). `--tls-cert` overrides it.";
    TLS_KEY = "FORMWORK_TLS_KEY", default "no TLS", Public,
        "The path of that certificate's PEM private key. `--tls-key` overrides it.";
    PUBLIC_URL = "FORMWORK_PUBLIC_URL", default "no sign-on", Public,
        "The URL at which browsers and CI jobs reach the server, such as `https://formwork.example.com`. [Sign-on](../how-to/set-up-sign-on.md) needs it.";
    CONSOLE_DIR = "FORMWORK_CONSOLE_DIR", default "the files in the binary", Public,
        "For work on the [console](../how-to/use-the-console.md): the directory from which the server serves its files, such as `crates/server/console/assets`. Anyone who reaches the server can read the files in it.";
    TRUSTED_PROXIES = "FORMWORK_TRUSTED_PROXIES", default "none", Public,
        "Trusted reverse proxies, as comma-separated addresses or networks (`10.0.0.5, fd00::/8`). Only their `Forwarded` and `X-Forwarded-For` headers are used to identify the client when counting failed logins.";
    URL = "FORMWORK_URL", default "the server of the data directory", Public,
        "The server's URL: `http://…`, `https://…` or `unix:/path`.";
    TOKEN = "FORMWORK_TOKEN", default "the admin token of the data directory", Secret,
        "The bearer token to send.";
    ID_TOKEN = "FORMWORK_ID_TOKEN", default "none", Secret,
        "A CI job's OIDC token, whose audience is the server's URL. Without a bearer token, the CLI [exchanges it for a login](../how-to/set-up-sign-on.md#ci-jobs).";
    ACTIONS_TOKEN_URL = "ACTIONS_ID_TOKEN_REQUEST_URL", default "none", Public,
        "Set by GitHub Actions in a job with `id-token: write`. Without a bearer token or `FORMWORK_ID_TOKEN`, the CLI requests the job's token there.";
    ACTIONS_TOKEN = "ACTIONS_ID_TOKEN_REQUEST_TOKEN", default "none", Secret,
        "Set by GitHub Actions: the bearer token for that request.";
    PULL_REQUEST = "FORMWORK_PULL_REQUEST", default "none", Public,
        "The URL of the pull request that a submitted review links to. The CI action sets it, and the next two.";
    PULL_REQUEST_AUTHOR = "FORMWORK_PULL_REQUEST_AUTHOR", default "none", Public,
        "That pull request's author.";
    PULL_REQUEST_COMMIT = "FORMWORK_PULL_REQUEST_COMMIT", default "none", Public,
        "Until that pull request is merged: the commit whose status an approval turns green.";
    CA_CERT = "FORMWORK_CA_CERT", default "the profile's `caCert`, else the system's authorities", Public,
        "A PEM file of the certificate authorities to trust for the server. It affects no other connection.";
    PROFILE = "FORMWORK_PROFILE", default "`default`", Public,
        "The profile to use.";
    ENVIRONMENT = "FORMWORK_ENVIRONMENT", default "none", Public,
        "The [environment](../how-to/environments.md) of the project to use. `--environment` overrides it.";
    VARIABLE = "FORMWORK_VAR_NAME", default "none", Secret,
        "The value of the [input variable](../how-to/input-variables.md) `NAME`. Variable files and `-p` override it.";
    SOAT_BASE_URL = "SOAT_BASE_URL", default "", Public,
        "An alias of `FORMWORK_URL`, for compatibility with [SOAT](soat.md). Each `FORMWORK_` name overrides its alias.";
    SOAT_TOKEN = "SOAT_TOKEN", default "", Secret,
        "An alias of `FORMWORK_TOKEN`.";
    SOAT_PROFILE = "SOAT_PROFILE", default "", Public,
        "An alias of `FORMWORK_PROFILE`.";
    SOAT_ADMIN_USERNAME = "SOAT_ADMIN_USERNAME", default "", Public,
        "An alias of `FORMWORK_ADMIN_USERNAME`.";
    SOAT_ADMIN_PASSWORD = "SOAT_ADMIN_PASSWORD", default "", Secret,
        "An alias of `FORMWORK_ADMIN_PASSWORD`.";
    SOAT_TOOL_CALL_TIMEOUT = "SOAT_TOOL_CALL_TIMEOUT_MS", default "", Public,
        "An alias of `FORMWORK_TOOL_CALL_TIMEOUT_MS`.";
    ADMIN_USERNAME = "FORMWORK_ADMIN_USERNAME", default "no user is created", Public,
        "The name of an admin user that the server creates at startup if there are no users. Requires `FORMWORK_ADMIN_PASSWORD`.";
    ADMIN_PASSWORD = "FORMWORK_ADMIN_PASSWORD", default "no user is created", Secret,
        "The password of that admin: at least 8 characters.";
    JWT_SECRET = "JWT_SECRET", default "a key derived from the instance key", Secret,
        "The key that login tokens are checked with, at least 32 bytes. It must be the same for all processes that share users. Changing it ends all logins.";
    PASSWORD_LOGIN = "FORMWORK_PASSWORD_LOGIN", default "`on`", Public,
        "Whether the server accepts passwords and the logins obtained with them: `on` or `off`. Keys, tokens and [sign-on](../how-to/set-up-sign-on.md) are not affected.";
    RESOURCE_TYPES = "FORMATION_RESOURCE_TYPES_CONFIG", default "the built-in types only", Public,
        "The path of a JSON file that registers custom resource types, read once at startup. Formwork does not start if the file is invalid.";
    PLUGIN_DIR = "FORMWORK_PLUGIN_DIR", default "`plugins` in the data directory", Public,
        "The directory of installed plugins, each at `<name>/v<version>/<name>`. They override system-wide plugins, which are in `../lib/formwork/plugins` relative to the binary's directory.";
    PLUGIN_CONFIG = "FORMWORK_PLUGIN_CONFIG", default "`$XDG_CONFIG_HOME/formwork/plugins.json`, if it exists", Public,
        "The path of the JSON file that configures plugins.";
    ALLOWED_LOCAL_ROOTS = "FORMWORK_ALLOWED_LOCAL_ROOTS", default "none", Public,
        "The directories, separated by commas, at or below which callers who are not admins may put the root of a LOCAL target. See [Protect the server's machine](../how-to/protect-the-host.md).";
    ALLOWED_KUBECONFIGS = "FORMWORK_ALLOWED_KUBECONFIGS", default "none", Public,
        "The kubeconfig files that such callers may name in a K8S target. The entry `default` allows a target that names none, and `in-cluster` the pod's service account.";
    ALLOWED_POSTGRES_SOCKETS = "FORMWORK_ALLOWED_POSTGRES_SOCKETS", default "none", Public,
        "The directories of Unix sockets that such callers may use as the host of a POSTGRES target.";
    ALLOWED_PROVIDERS = "FORMWORK_ALLOWED_PROVIDERS", default "none", Public,
        "The namespaces of the providers and installed plugins for which such callers may configure targets, such as `TFAWS, TFRANDOM`, or `*`.";
    CONFINEMENT = "FORMWORK_CONFINEMENT", default "`auto`", Public,
        "Whether a server confines providers and modules: `auto` where the kernel can, `required` or `off`.";
    PRIVATE_PATHS = "FORMWORK_PRIVATE_PATHS", default "none", Public,
        "Further files and directories, separated by commas, that count as Formwork's own, such as that of backups.";
    SENT_CODE = "FORMWORK_SENT_CODE", default "`off`", Public,
        "Whether permitted callers can send the code of modules to a server: `on` or `off`.";
    ACCEPTED_RISKS = "FORMWORK_ACCEPTED_RISKS", default "none", Public,
        "The [risks of such code](../how-to/protect-the-host.md#check-the-kernel) that you accept, separated by commas: `unreviewed-code`, `host-sockets`, `signals` and `older-plugins`.";
    TERRAFORM = "FORMWORK_TERRAFORM", default "`tofu`, or else `terraform`, on the `PATH`", Public,
        "The program that [runs Terraform modules](terraform-modules.md).";
    NETRC = "NETRC", default "`~/.netrc`", Public,
        "The file with the logins for the archives of plugins and Terraform modules.";
    GH_TOKEN = "GH_TOKEN", default "none", Secret,
        "The token with which `plugin install` gets a [private release](../how-to/plugins.md#a-private-plugin) from GitHub's API.";
    GITHUB_SERVER_URL = "GITHUB_SERVER_URL", default "`https://github.com`", Public,
        "The site of such releases. It counts only together with `GITHUB_API_URL`.";
    GITHUB_API_URL = "GITHUB_API_URL", default "`https://api.github.com`", Public,
        "The API of that site, which alone gets the token.";
    TF_CLI_CONFIG_FILE = "TF_CLI_CONFIG_FILE", default "`~/.tofurc`, `~/.terraformrc` or `$XDG_CONFIG_HOME/opentofu/tofurc`", Public,
        "Terraform's or OpenTofu's CLI configuration, whose mirrors and tokens `formwork provider` uses.";
    TF_PLUGIN_CACHE_DIR = "TF_PLUGIN_CACHE_DIR", default "none", Public,
        "Terraform's plugin cache, which `formwork provider` searches before a registry. Formwork never writes to it.";
    SYNC_INTERVAL = "FORMWORK_SYNC_INTERVAL", default "`5m`", Public,
        "How often the server reads each object to detect drift: a [duration](input-files.md#durations) or `off`, optionally followed by overrides per type, as in `5m, POSTGRES::Database::*=1h, LOCAL::FS::File=off`.";
    DISCOVERY_INTERVAL = "FORMWORK_DISCOVERY_INTERVAL", default "`10m`", Public,
        "How often the server scans targets for unmanaged objects: a duration or `off`.";
    EVAL_TIMEOUT = "FORMWORK_EVAL_TIMEOUT", default "`10m`", Public,
        "The time limit for evaluating a forma, such as `30s` or `2h`. `--eval-timeout` overrides it.";
    EVAL_MEMORY = "FORMWORK_EVAL_MEMORY", default "`4GiB`", Public,
        "The memory limit for evaluating a forma, from `64MiB` to `4GiB`. `--eval-memory` overrides it.";
    EGRESS_ALLOWED_HOSTS = "TOOL_EGRESS_ALLOWED_HOSTS", default "public addresses only", Public,
        "The private hosts that tools, webhooks and AI providers [may reach](tools.md#egress), separated by commas: `host`, `host:port`, `*.suffix` or a network such as `10.0.0.0/8`.";
    TOOL_CALL_TIMEOUT = "FORMWORK_TOOL_CALL_TIMEOUT_MS", default "`300000`", Public,
        "The time limit for one tool call, in milliseconds.";
    OLLAMA_BASE_URL = "OLLAMA_BASE_URL", default "`http://localhost:11434`", Public,
        "The address of `ollama` providers that have no `base_url`. It may be private.";
    HTTPS_PROXY = "HTTPS_PROXY", default "`ALL_PROXY`", Public,
        "The [proxy](../how-to/run-a-server.md#use-an-outbound-proxy) for `https:` requests to a server, a handler or a Pkl package. For this and the next three, the lowercase name is also read and takes precedence.";
    HTTP_PROXY = "HTTP_PROXY", default "`ALL_PROXY`", Public,
        "The proxy for `http:` requests.";
    ALL_PROXY = "ALL_PROXY", default "no proxy", Public,
        "The proxy for both `https:` and `http:` requests.";
    NO_PROXY = "NO_PROXY", default "none", Public,
        "Hosts to reach without a proxy, separated by commas: domains, addresses, networks, or `*`.";
    SSL_CERT_FILE = "SSL_CERT_FILE", default "the system's authorities", Public,
        "A PEM file of the certificate authorities to trust instead of the system's.";
    SSL_CERT_DIR = "SSL_CERT_DIR", default "the system's authorities", Public,
        "Directories of such files, separated by colons.";
    EMBEDDING_PROVIDER = "EMBEDDING_PROVIDER", default "text search", Public,
        "The protocol of the embedding model for [knowledge search](knowledge.md): `ollama` or `openai`.";
    EMBEDDING_MODEL = "EMBEDDING_MODEL", default "none", Public,
        "The embedding model's name. Required with `EMBEDDING_PROVIDER`.";
    EMBEDDING_BASE_URL = "EMBEDDING_BASE_URL", default "Ollama's or OpenAI's address", Public,
        "The embedding server. For `openai` the URL includes `/v1`; for `ollama` it does not.";
    EMBEDDING_API_KEY = "EMBEDDING_API_KEY", default "none", Secret,
        "The bearer token for the embedding server.";
    EMBEDDING_DIMENSIONS = "EMBEDDING_DIMENSIONS", default "the model's", Public,
        "The length that the model's vectors must have.";
    PURGE_DRY_RUN = "PURGE_DRY_RUN", default "`false`", Public,
        "With `1` or `true`, `admin purge-secret-outputs` only reports what it would remove, as with `--dry-run`.";
    LOG = "FORMWORK_LOG", default "`warn`", Public,
        "The log level: `off`, `error`, `warn`, `info`, `debug` or `trace`.";
    PROVIDER_LOG = "FORMWORK_PROVIDER_LOG", default "none", Public,
        "A file to which Terraform providers, modules and roots append their own logs. It may hold secrets.";
    PROVIDER_LOG_LEVEL = "FORMWORK_PROVIDER_LOG_LEVEL", default "`debug`", Public,
        "The level of those logs, as for `TF_LOG`: `off`, `error`, `warn`, `info`, `debug` or `trace`.";
    OTLP_ENDPOINT = "OTEL_EXPORTER_OTLP_ENDPOINT", default "no traces", Public,
        "The base URL of an OTLP collector. Over HTTP, [traces](telemetry.md#traces) are sent to `/v1/traces` below it.";
    OTLP_TRACES_ENDPOINT = "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", default "", Public,
        "The whole URL for traces, which takes precedence. Each of the next four has such an `OTEL_EXPORTER_OTLP_TRACES_` twin too.";
    OTLP_HEADERS = "OTEL_EXPORTER_OTLP_HEADERS", default "none", Public,
        "Headers for the collector, as `name=value,name=value`.";
    OTLP_PROTOCOL = "OTEL_EXPORTER_OTLP_PROTOCOL", default "`http/protobuf`", Public,
        "`http/protobuf` or `grpc`, both uncompressed. `http/json` counts as `http/protobuf`.";
    OTLP_CERTIFICATE = "OTEL_EXPORTER_OTLP_CERTIFICATE", default "the system's authorities", Public,
        "A PEM file of the certificate authorities to trust for the collector.";
    OTLP_TIMEOUT = "OTEL_EXPORTER_OTLP_TIMEOUT", default "10 s for an export, 1 s when a process exits", Public,
        "How long to wait for the collector, in milliseconds.";
    OTEL_TRACES_EXPORTER = "OTEL_TRACES_EXPORTER", default "`otlp`", Public,
        "Any value without `otlp` turns traces off.";
    OTEL_SDK_DISABLED = "OTEL_SDK_DISABLED", default "`false`", Public,
        "`true` turns traces off.";
    TRACEPARENT = "TRACEPARENT", default "a new trace", Public,
        "The W3C trace context that a command's requests belong to.";
    NO_COLOR = "NO_COLOR", default "colour on a terminal", Public,
        "Any value turns colour off.";
    TERM = "TERM", default "", Public,
        "With `dumb` or no value, a command shows no status line while it plans.";
    XDG_DATA_HOME = "XDG_DATA_HOME", default "`~/.local/share`", Public,
        "The XDG base directory that contains the default data directory.";
    XDG_CONFIG_HOME = "XDG_CONFIG_HOME", default "`~/.config`", Public,
        "The XDG base directory that contains the profiles and the plugin configuration.";
    HOME = "HOME", default "", Public,
        "The home directory, on which the default paths are based.";
}

/// Every file that Formwork reads or writes on its own account.
pub const FILES: &[FileEntry] = &[
    FileEntry {
        path: "$FORMWORK_DATA_DIR",
        mode: Some(0o700),
        doc: "The data directory. It is created if it is missing.",
    },
    FileEntry {
        path: "$FORMWORK_DATA_DIR/instance.key",
        mode: Some(0o600),
        doc: "The key that encrypts and digests secrets. The store cannot be used without it.",
    },
    FileEntry {
        path: "$FORMWORK_DATA_DIR/admin.token",
        mode: Some(0o600),
        doc: "The administrator's bearer token, generated randomly for a new data directory.",
    },
    FileEntry {
        path: "$FORMWORK_DATA_DIR/directory.id",
        mode: Some(0o600),
        doc: "The directory's random id, by which a new `admin.token` revokes the one before it.",
    },
    FileEntry {
        path: "$FORMWORK_DATA_DIR/formwork.db",
        mode: Some(0o600),
        doc: "The SQLite database with the state, unless `FORMWORK_DATABASE_URL` is set.",
    },
    FileEntry {
        path: "$FORMWORK_DATA_DIR/formwork.marker",
        mode: Some(0o600),
        doc: "How far `formwork.db` has got, so that an older or missing copy is noticed.",
    },
    FileEntry {
        path: "$FORMWORK_DATA_DIR/postgres.marker",
        mode: Some(0o600),
        doc: "Shows that the directory was used with PostgreSQL or a bucket, so that a missing `FORMWORK_DATABASE_URL` gives a warning.",
    },
    FileEntry {
        path: "$FORMWORK_DATA_DIR/buckets/",
        mode: Some(0o700),
        doc: "The highest entry that this machine has seen of each state in a bucket, so that a lost entry is noticed.",
    },
    FileEntry {
        path: "$FORMWORK_DATA_DIR/agent.lock",
        mode: Some(0o600),
        doc: "The lock that a server holds alone, and that commands without one share. Each of those also has a `command-*.lock`, and a console has `console.lock`.",
    },
    FileEntry {
        path: "$FORMWORK_DATA_DIR/agent.sock",
        mode: Some(0o600),
        doc: "The Unix socket on which the server listens.",
    },
    FileEntry {
        path: "$FORMWORK_DATA_DIR/db",
        mode: Some(0o700),
        doc: "For each database that a `formwork.json` names, a directory with its own key, token, lock and socket.",
    },
    FileEntry {
        path: "$FORMWORK_DATA_DIR/moved",
        mode: None,
        doc: "A file for each project whose stacks in `formwork.db` are ignored, since `formwork init --ignore-local-state`.",
    },
    FileEntry {
        path: "$FORMWORK_DATA_DIR/plugins",
        mode: None,
        doc: "The user's plugins, unless `FORMWORK_PLUGIN_DIR` names another directory.",
    },
    FileEntry {
        path: "$FORMWORK_DATA_DIR/plugin-cache",
        mode: None,
        doc: "A cache of evaluated plugin schemas. It is rebuilt if you delete it.",
    },
    FileEntry {
        path: "$FORMWORK_DATA_DIR/built-in-plugins",
        mode: None,
        doc: "The manifests and schemas of the built-in plugins; rewritten if missing or damaged. Until the data directory exists, they are in `$XDG_CACHE_HOME/formwork/built-in-plugins`.",
    },
    FileEntry {
        path: "$XDG_CONFIG_HOME/formwork/plugins.json",
        mode: None,
        doc: "Plugin configuration: `{\"<name>\": {\"enabled\": …, \"environment\": [\"VARIABLE\", …], \"settings\": {…}, \"rateLimit\": …, \"stopTimeout\": …}}`.",
    },
    FileEntry {
        path: "$XDG_CONFIG_HOME/formwork/config.json",
        mode: None,
        doc: "Profiles: `{\"<name>\": {\"baseUrl\": …, \"token\": …, \"caCert\": …}}`.",
    },
    FileEntry {
        path: "$XDG_CONFIG_HOME/formwork/databases.json",
        mode: Some(0o600),
        doc: "The URLs of the databases that projects may use, as a JSON list. `formwork configure --database` adds one.",
    },
    FileEntry {
        path: "~/.soat/config.json",
        mode: None,
        doc: "Profiles in the same format, read after the file above.",
    },
];

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn every_variable_is_listed_once_with_a_sentence() {
        let names: BTreeSet<_> = VARIABLES.iter().map(|variable| variable.name).collect();
        assert_eq!(names.len(), VARIABLES.len());
        for variable in VARIABLES {
            assert!(variable.doc.ends_with('.'), "{} has no sentence", variable.name);
        }
    }
}
