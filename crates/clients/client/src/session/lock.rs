//! The lock of a data directory. A server or an operator's command holds it alone, and other commands and the console share it.
//! The operating system releases it when a process exits, so it is never stale.

use super::neighbours::{CommandFile, StartTurn, running_command, try_lock};
use crate::error::SessionError;
use formwork_config::{Environment, Settings};
use formwork_core_model::OwnerId;
use rustix::fs::FlockOperation;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fs::{File, OpenOptions};
use std::io::{self, Read as _, Seek as _, Write as _};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::process::Command;

/// The process that holds a data directory's lock.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Holder {
    /// The process id.
    pub pid: u32,
    /// The data directory's random id. It is generated once, and passed from holder to holder in the lock file.
    #[serde(default)]
    pub directory: String,
    /// Milliseconds since the epoch.
    pub since: i64,
    /// Whether it is a long-running agent (`agent start`).
    pub resident: bool,
    /// The version of Formwork.
    pub version: String,
    /// The values of its [`PROFILE_VARIABLES`]. Release 0.5.0 and earlier did not record them.
    #[serde(default)]
    pub profiles: BTreeMap<String, String>,
}

/// The variables that choose an account at a cloud. None holds a secret.
const PROFILE_VARIABLES: [&str; 4] =
    ["AWS_PROFILE", "AWS_DEFAULT_PROFILE", "CLOUDSDK_ACTIVE_CONFIG_NAME", "ARM_SUBSCRIPTION_ID"];

/// The variables that choose a server. They count only if both processes set them, since a target's settings may replace them.
const ADDRESS_VARIABLES: [&str; 3] = ["VAULT_ADDR", "VAULT_NAMESPACE", "CONSUL_HTTP_ADDR"];

/// The profile that a cloud's tools use if its variable is unset.
const DEFAULT_PROFILE: &str = "default";

/// The values of those variables in this process, cut so that they fit into the lock's file. A URL with a login is left out.
pub(super) fn profiles() -> BTreeMap<String, String> {
    let environment = Environment::from_process();
    let value = |name| environment.text(name).ok().flatten();
    let profiles = PROFILE_VARIABLES.map(|name| (name, value(name).unwrap_or(DEFAULT_PROFILE)));
    let addresses =
        ADDRESS_VARIABLES.into_iter().filter_map(|name| Some((name, value(name)?.trim_end_matches('/'))));
    let all = addresses.filter(|(_, address)| !address.contains('@')).chain(profiles);
    all.map(|(name, value)| (name.to_owned(), value.chars().take(128).collect())).collect()
}

impl Holder {
    /// This process, as the agent.
    pub fn resident(since: i64) -> Self {
        Self { resident: true, ..Self::command(since) }
    }

    /// This process, for the duration of one command.
    pub fn command(since: i64) -> Self {
        Self {
            pid: std::process::id(),
            directory: String::new(),
            since,
            resident: false,
            version: env!("CARGO_PKG_VERSION").to_owned(),
            profiles: profiles(),
        }
    }

    /// The owner id of its leases, which is unique to this process. A process id alone is not: two containers that
    /// share a database can have the same one.
    pub(super) fn owner(&self) -> OwnerId {
        let system = rustix::system::uname();
        formwork_engine::owner_id(&self.directory, self.pid, self.since, &system.nodename().to_string_lossy())
    }
}

/// The lock of a data directory, held by this process until it is dropped.
#[derive(Debug)]
pub struct DataLock {
    /// `None` if this process holds the lock alone.
    _command_file: Option<CommandFile>,
    file: File,
    pub(super) holder: Holder,
}

impl DataLock {
    /// Takes the lock for this process alone. If it is held, returns the id of a process that holds it, if one is known.
    ///
    /// # Errors
    /// The file can't be opened or written.
    pub fn take(path: &Path, holder: Holder) -> io::Result<Result<Self, Option<u32>>> {
        let Some(mut file) = open_locked(path, FlockOperation::NonBlockingLockExclusive)? else {
            let pid = current(path)?.map(|holder| holder.pid);
            return Ok(Err(pid.or_else(|| running_command(path.parent()?))));
        };
        let directory = directory_id(&mut file).unwrap_or_else(new_directory_id);
        let holder = Holder { directory, ..holder };
        write_holder(&mut file, &holder)?;
        Ok(Ok(Self { _command_file: None, file, holder }))
    }

    /// Shares the lock with the other commands. Returns `None` if a process holds it alone.
    pub(super) fn share(path: &Path, mut holder: Holder, turn: &StartTurn) -> io::Result<Option<Self>> {
        let Some(mut file) = open_locked(path, FlockOperation::NonBlockingLockShared)? else {
            return Ok(None);
        };
        if let Some(directory) = directory_id(&mut file) {
            holder.directory = directory;
        } else {
            holder.directory = new_directory_id();
            write_holder(&mut file, &holder)?;
        }
        let command_file = loop {
            match CommandFile::create(path.parent().unwrap_or(path), holder.pid, holder.since, turn) {
                // Commands in two containers can have the same process id.
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => holder.since += 1,
                created => break created?,
            }
        };
        Ok(Some(Self { _command_file: Some(command_file), file, holder }))
    }

    /// Makes the holder's directory id depend on the running kernel and on the lock's inode. A copy of the directory
    /// would otherwise have the same id, although its lock says nothing about the original's process, which may be
    /// using the same store.
    pub(super) fn bind_to_inode(&mut self) {
        let host_name = || rustix::system::uname().nodename().to_string_lossy().into_owned();
        let machine = boot_id().unwrap_or_else(host_name);
        // Without an inode, no earlier holder counts as dead.
        let inode = self.file.metadata().map(|about| format!("{} {}", about.dev(), about.ino()));
        let inode = inode.unwrap_or_else(|_| self.holder.owner().to_string());
        let place = format!("{} {machine} {inode}", self.holder.directory);
        self.holder.directory = formwork_core_model::sha256_hex(place.as_bytes()).chars().take(24).collect();
    }
}

/// The random id that the kernel chose when it started. Unlike a laptop's host name, it does not change with the network.
fn boot_id() -> Option<String> {
    if !cfg!(target_os = "macos") {
        return std::fs::read_to_string("/proc/sys/kernel/random/boot_id").ok();
    }
    let output = Command::new("/usr/sbin/sysctl").args(["-n", "kern.bootsessionuuid"]).output().ok()?;
    let id = String::from_utf8(output.stdout).ok()?;
    (output.status.success() && !id.trim().is_empty()).then_some(id)
}

/// Opens the lock's file and locks it. Returns `None` if another process is in the way.
fn open_locked(path: &Path, operation: FlockOperation) -> io::Result<Option<File>> {
    let file =
        OpenOptions::new().read(true).write(true).create(true).truncate(false).mode(0o600).open(path)?;
    Ok(try_lock(&file, operation)?.then_some(file))
}

/// The directory's id, as an earlier holder has left it in the lock file.
fn directory_id(file: &mut File) -> Option<String> {
    read_holder(file).map(|holder| holder.directory).filter(|directory| !directory.is_empty())
}

fn new_directory_id() -> String {
    formwork_secret::hex(&formwork_secret::random_bytes::<12>())
}

fn write_holder(file: &mut File, holder: &Holder) -> io::Result<()> {
    let text = serde_json::to_vec(holder)?;
    file.set_len(0)?;
    file.rewind()?;
    file.write_all(&text)?;
    file.flush()
}

/// The process that holds a data directory's lock alone, if any.
///
/// # Errors
/// The file can't be opened.
pub fn current(path: &Path) -> io::Result<Option<Holder>> {
    let mut file = match OpenOptions::new().read(true).open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        opened => opened?,
    };
    // The file outlives its holder, so its content counts only while it is locked.
    let is_free = try_lock(&file, FlockOperation::NonBlockingLockShared)?;
    Ok(if is_free { None } else { read_holder(&mut file) })
}

/// The lock that a console holds alone, beside its share of the data directory's lock.
pub(super) fn console_lock(directory: &Path) -> PathBuf {
    directory.join("console.lock")
}

/// The process that serves the console of a data directory without being its server, if any.
///
/// # Errors
/// The lock's file can't be opened.
pub fn open_console(settings: &Settings) -> Result<Option<Holder>, SessionError> {
    let path = console_lock(settings.data_dir.path());
    current(&path).map_err(|source| SessionError::Lock { path, source })
}

fn read_holder(file: &mut File) -> Option<Holder> {
    let mut text = String::new();
    file.rewind().ok()?;
    file.take(4096).read_to_string(&mut text).ok()?;
    serde_json::from_str(&text).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::session::neighbours::DirectoryNeighbours;
    use formwork_engine::Neighbours as _;

    async fn share(directory: &Path, since: i64) -> Option<DataLock> {
        let turn = StartTurn::take(directory).await.expect("it opens").expect("it is free");
        DataLock::share(&directory.join("agent.lock"), Holder::command(since), &turn).expect("writable")
    }

    fn neighbours(directory: &Path, holder: &Holder) -> DirectoryNeighbours {
        DirectoryNeighbours { directory: directory.to_owned(), own: holder.owner() }
    }

    #[tokio::test]
    async fn commands_share_a_directory_and_see_which_of_them_still_run() {
        let directory = tempfile::tempdir().expect("a directory");
        let directory = directory.path();
        let server = DataLock::take(&directory.join("agent.lock"), Holder::resident(1));
        let server = server.expect("writable").expect("free").holder.owner();
        let first = share(directory, 2).await.expect("it is free");
        let second = share(directory, 2).await.expect("it is shared");
        let seen = neighbours(directory, &second.holder);
        let first_owner = first.holder.owner();
        assert_eq!(seen.is_running(&first_owner), Some(true));
        drop(first);
        assert_eq!(seen.is_running(&first_owner), Some(false));
        assert_eq!(seen.is_running(&server), Some(false));
        let elsewhere = Holder { directory: "other".to_owned(), ..second.holder.clone() };
        assert_eq!(seen.is_running(&elsewhere.owner()), None);
    }

    #[test]
    fn the_system_has_a_boot_id_that_stays_the_same() {
        let id = boot_id().expect("Linux and macOS have one");
        assert_eq!(id.trim().len(), 36, "{id}");
        assert_eq!(boot_id(), Some(id));
    }

    #[test]
    fn a_copy_of_a_directory_does_not_take_the_original_for_dead() {
        let directory = tempfile::tempdir().expect("a directory");
        let [original, copy] = ["original", "copy"].map(|name| directory.path().join(name));
        let take = |path, since| {
            let mut lock = DataLock::take(path, Holder::resident(since)).expect("writable").expect("free");
            lock.bind_to_inode();
            lock.holder
        };
        let first = take(&original, 1).owner();
        std::fs::copy(&original, &copy).expect("a copy");
        assert_eq!(neighbours(directory.path(), &take(&copy, 2)).is_running(&first), None);
        assert_eq!(neighbours(directory.path(), &take(&original, 3)).is_running(&first), Some(false));
    }

    #[tokio::test]
    async fn a_server_and_commands_exclude_each_other() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("agent.lock");
        let take = || DataLock::take(&path, Holder::resident(1)).expect("writable");
        let server = take().expect("free");
        assert_eq!(take().map(drop), Err(Some(std::process::id())));
        assert_eq!(current(&path).expect("readable"), Some(server.holder.clone()));
        assert!(share(directory.path(), 2).await.is_none());
        drop(server);

        let command = share(directory.path(), 2).await.expect("it is free");
        assert_eq!(current(&path).expect("readable"), None, "a command serves nobody");
        assert_eq!(take().map(drop), Err(Some(std::process::id())));
        drop(command);
        assert!(take().is_ok());
    }
}
