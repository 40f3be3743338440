//! The reasons why a plugin cannot be used. Each is displayed as one sentence.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

/// Why a plugin, or one of its types, can't be used.
#[derive(Clone, Debug, thiserror::Error)]
pub enum Fault {
    /// Its installed files are missing or invalid.
    #[error(transparent)]
    Install(#[from] InstallError),
    /// Its process can't be started.
    #[error(transparent)]
    Launch(#[from] LaunchError),
    /// Its process recently timed out during the handshake, and is not retried yet.
    #[error("{said} (checked {age} s ago; Formwork retries in {left} s, or when the plugin changes)")]
    Silent {
        /// The message of that failure.
        said: String,
        /// The seconds since that failure.
        age: u64,
        /// The seconds until the next attempt.
        left: u64,
    },
    /// Inspecting it failed.
    #[error("it cannot be inspected: {reason}")]
    Unseen {
        /// The cause.
        reason: String,
    },
    /// Its schema declares a type that its process doesn't serve.
    #[error("its schema declares `{type_name}`, which its process does not serve")]
    Unserved {
        /// The type.
        type_name: String,
    },
    /// Its process serves a type that its schema doesn't declare.
    #[error("its process serves `{type_name}`, which its schema does not declare")]
    Undeclared {
        /// The type.
        type_name: String,
    },
    /// Its schema gives a property hint a value that this version of Formwork does not support.
    #[error(
        "its schema sets `{hint}` to `{found}` for `{property}` of `{type_name}`, which this Formwork does \
         not support"
    )]
    UnknownHint {
        /// The type.
        type_name: String,
        /// The property.
        property: String,
        /// The hint's name.
        hint: &'static str,
        /// The unsupported value.
        found: String,
    },
    /// Another plugin serves one of its types.
    #[error(
        "the plugins {} {} serve the type `{type_name}`",
        claimants.join(" and "),
        if claimants.len() == 2 { "both" } else { "all" }
    )]
    Claimed {
        /// The type.
        type_name: String,
        /// The names and versions of the plugins that serve it.
        claimants: Vec<String>,
    },
}

/// A problem with a plugin's installed files.
#[derive(Clone, Debug, thiserror::Error)]
pub enum InstallError {
    /// No version of it is installed.
    #[error("`{}` has no directory named after a version, such as `v0.1.0`", path.display())]
    NoVersion {
        /// The plugin's directory.
        path: PathBuf,
    },
    /// One of its files or directories cannot be read.
    #[error("`{}` cannot be read: {source}", path.display())]
    Read {
        /// The file or directory.
        path: PathBuf,
        /// The cause.
        source: Arc<io::Error>,
    },
    /// The files of a built-in plugin cannot be written anywhere.
    #[error("cannot write its files to `{}`: {source}; set `TMPDIR` to a writable directory", path.display())]
    Unpack {
        /// The last directory that was tried.
        path: PathBuf,
        /// The cause.
        source: Arc<io::Error>,
    },
    /// A file of an indexed plugin is missing or has changed.
    #[error(
        "`{}` is damaged ({reason}); install the provider again with `formwork provider install` or `formwork provider add`",
        path.display()
    )]
    Damaged {
        /// The file.
        path: PathBuf,
        /// A description of the damage.
        reason: Arc<str>,
    },
    /// The host's program lacks the code that serves an indexed plugin.
    #[error("it needs a Formwork that is built with the feature `{server}`")]
    NoServer {
        /// The server's name.
        server: String,
    },
    /// Its executable is missing.
    #[error("its executable `{}` is missing", path.display())]
    NoProgram {
        /// The expected path.
        path: PathBuf,
    },
    /// Its executable is world-writable.
    #[error("its executable `{}` is world-writable (mode {mode:04o})", path.display())]
    OpenProgram {
        /// The executable.
        path: PathBuf,
        /// Its permission bits.
        mode: u32,
    },
    /// Its files are not those of an archive that the project has locked.
    #[error(
        "its files are not those that `formwork.lock` requires; run `formwork plugin install` in the project"
    )]
    NotLocked,
    /// There is no manifest.
    #[error("its manifest `{}` is missing", path.display())]
    NoManifest {
        /// The expected path.
        path: PathBuf,
    },
    /// The manifest can't be evaluated.
    #[error("its manifest `{}` cannot be evaluated: {reason}", path.display())]
    Manifest {
        /// The manifest.
        path: PathBuf,
        /// The cause.
        reason: String,
    },
    /// The manifest's name or version does not match its directory.
    #[error("its manifest says that the {what} is `{declared}`, but its directory says `{found}`")]
    Misplaced {
        /// The field that differs: `name` or `version`.
        what: &'static str,
        /// The value in the manifest.
        declared: String,
        /// The value in the directory's path.
        found: String,
    },
    /// It needs a newer formae.
    #[error("it needs formae {needed} or newer, and this Formwork supports {spoken}")]
    TooNew {
        /// The minimum version that the plugin requires.
        needed: String,
        /// The version that this Formwork supports.
        spoken: &'static str,
    },
    /// There is no schema.
    #[error("it has no schema: `{}` is missing", path.display())]
    NoSchema {
        /// The expected path.
        path: PathBuf,
    },
    /// The schema is too large.
    #[error("its schema has more than {most}")]
    SchemaTooLarge {
        /// The limit that was exceeded, with its unit.
        most: &'static str,
    },
    /// The schema can't be evaluated.
    #[error("its schema cannot be evaluated: {reason}")]
    Schema {
        /// The cause.
        reason: String,
    },
    /// The schema declares a type of another namespace.
    #[error("its schema declares `{type_name}`, but its types begin with `{namespace}::`")]
    ForeignType {
        /// The type.
        type_name: String,
        /// The namespace in the manifest.
        namespace: String,
    },
}

/// Why a plugin's process can't be started.
#[derive(Clone, Debug, thiserror::Error)]
pub enum LaunchError {
    /// The operating system failed to spawn it.
    #[error("`{}` cannot be started: {source}", path.display())]
    Spawn {
        /// The program.
        path: PathBuf,
        /// The cause.
        source: Arc<io::Error>,
    },
    /// The private directory for its socket cannot be created.
    #[error("cannot create a directory for its socket: {reason}")]
    Socket {
        /// The cause.
        reason: String,
    },
    /// It exited before completing the handshake.
    #[error("its process exited before the handshake ({how}){stderr_tail}")]
    Ended {
        /// Its exit status.
        how: String,
        /// The last lines of its standard error, formatted as a suffix of the message.
        stderr_tail: String,
    },
    /// It did not complete the handshake in time.
    #[error("its process did not complete the handshake within {millis} ms{stderr_tail}")]
    Silent {
        /// The timeout, in milliseconds.
        millis: u64,
        /// The last lines of its standard error, formatted as a suffix of the message.
        stderr_tail: String,
    },
    /// Its handshake is invalid.
    #[error("its process sent an invalid handshake: {reason}")]
    Nonsense {
        /// The cause.
        reason: String,
    },
    /// It uses another version of the protocol.
    #[error(
        "its process uses version {theirs} of the plugin protocol, and this Formwork uses version {ours}: {}",
        if theirs < ours { "rebuild it with a newer SDK" } else { "use a newer `formwork`" }
    )]
    Protocol {
        /// The plugin's protocol version.
        theirs: u32,
        /// The host's protocol version.
        ours: u32,
    },
    /// It isn't the process that was started.
    #[error("the process on its socket is not the one that was started: the token does not match")]
    Token,
    /// It serves a different namespace from the one in its manifest.
    #[error("its process serves the namespace `{announced}`, but its manifest says `{declared}`")]
    Namespace {
        /// The namespace that the process announced.
        announced: String,
        /// The namespace in the manifest.
        declared: String,
    },
    /// It announces a name or version that differs from its manifest's, so the executable does not belong to
    /// that manifest.
    #[error("its process reports its {what} as `{announced}`, but its manifest says `{declared}`")]
    Identity {
        /// The field that differs: `name` or `version`.
        what: &'static str,
        /// The value that the process announced.
        announced: String,
        /// The value in the manifest.
        declared: String,
    },
    /// It describes a type differently than in its first handshake.
    #[error(
        "its process describes `{type_name}` differently than when it was first inspected; install it as a \
         new version"
    )]
    Changed {
        /// The type.
        type_name: String,
    },
    /// It serves a type of another namespace.
    #[error("its process serves `{type_name}`, but its types begin with `{namespace}::`")]
    ForeignType {
        /// The type.
        type_name: String,
        /// The plugin's namespace.
        namespace: String,
    },
    /// It announces the same type twice.
    #[error("its process serves `{type_name}` twice")]
    Twice {
        /// The type.
        type_name: String,
    },
    /// The host is shutting down and starts no more plugins.
    #[error("Formwork is shutting down")]
    Stopping,
}
