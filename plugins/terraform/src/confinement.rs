//! Starts programs in the sandboxes of the server that runs this plugin. Without a server there are none.

use formwork_sandbox::{Policy, Sandbox};
use parking_lot::Mutex;
use rustix::io::{FdFlags, fcntl_setfd};
use std::fs::File;
use std::io;
use std::sync::{Arc, LazyLock};
use tokio::process::{Child, Command};

static POLICY: LazyLock<Option<Arc<Policy>>> = LazyLock::new(|| {
    let text = std::env::var_os(Policy::VARIABLE)?;
    let policy = serde_json::from_slice(text.as_encoded_bytes()).expect("the host is this same program");
    Some(Arc::new(policy))
});

/// Is held while a confined program starts, so that it inherits no other program's files.
static STARTING: Mutex<()> = Mutex::new(());

/// The server's policy.
pub(crate) fn policy() -> Option<&'static Policy> {
    POLICY.as_deref()
}

/// The sandbox for code that the operator has installed.
pub(crate) fn sandbox() -> Option<Sandbox> {
    POLICY.clone().map(Sandbox::new)
}

/// Starts a program. In a sandbox it cannot open this process's `files`, so it inherits them.
pub(crate) fn spawn(command: &mut Command, sandbox: Option<&Sandbox>, files: &[File]) -> io::Result<Child> {
    let Some(sandbox) = sandbox else { return command.spawn() };
    let runtime = tokio::runtime::Handle::current();
    let set_flags =
        |flags| files.iter().try_for_each(|file| fcntl_setfd(file, flags)).map_err(io::Error::from);
    sandbox.run(|| {
        let _runtime = runtime.enter();
        let _starting = STARTING.lock();
        let child = set_flags(FdFlags::empty()).and_then(|()| command.spawn());
        set_flags(FdFlags::CLOEXEC)?;
        child
    })
}

/// Adds the likely cause to a program's message about a file that it, or a script that it ran, could not use.
pub(crate) fn explained(message: String, script_output: &str, is_strict: bool) -> String {
    if policy().is_none() || !(is_denied_file(&message) || is_denied_file(script_output)) {
        return message;
    }
    let cause = if is_strict {
        "The server confines code that was sent: it can use only its own directory, the system's files, and those that \
         the operator grants to its target"
    } else {
        "The server confines providers and modules: they cannot use Formwork's own files, or create a file directly in \
         a directory above those. Choose another path"
    };
    format!("{}. {cause}", message.trim_end_matches(['.', ' ']))
}

/// Whether a message has the system's text for `EACCES`. A database goes on, as in "permission denied for table".
fn is_denied_file(message: &str) -> bool {
    let message = message.to_ascii_lowercase();
    let mut rests = message.split(": permission denied").skip(1);
    rests.any(|rest| !rest.starts_with(" for ") && !rest.starts_with(" to "))
}
