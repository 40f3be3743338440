//! The files that one program may use.

use crate::paths::{all_but, with_links};
use crate::{Kernel, Policy};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::SystemTime;

/// The system's programs, libraries and public settings. The rest of `/etc` may have secrets, and so may the command
/// lines in `/proc`.
const SYSTEM: &str = "/bin /lib /lib32 /lib64 /nix/store /sbin /usr \
    /etc/alternatives /etc/ca-certificates /etc/crypto-policies /etc/gai.conf /etc/group /etc/host.conf /etc/hosts \
    /etc/ld.so.cache /etc/localtime /etc/mime.types /etc/nsswitch.conf /etc/os-release /etc/passwd /etc/pki/ca-trust \
    /etc/pki/tls/certs /etc/pki/tls/openssl.cnf /etc/protocols /etc/resolv.conf /etc/services /etc/ssl/cert.pem \
    /etc/ssl/certs /etc/ssl/openssl.cnf \
    /dev/random /dev/urandom /dev/zero /proc/cpuinfo /proc/meminfo /proc/stat /sys/devices/system/cpu";

/// The machine's memory. Naming it also makes each entry of `/dev` be judged by itself, which leaves out the disks.
const MEMORY: &str = "/dev/mem";

/// The kernel's settings and the system's libraries, through which root could run code outside the sandbox.
const NEVER_CHANGED: [&str; 5] = ["/proc", "/sys", "/lib", "/lib64", "/usr/lib"];

/// Files and directories that a program may use.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Grant {
    /// Those that it may read and run.
    pub read: Vec<PathBuf>,
    /// Those that it may also change.
    pub write: Vec<PathBuf>,
}

/// The limits of one program, and of all that it starts.
#[derive(Clone, Debug)]
pub struct Sandbox {
    policy: Arc<Policy>,
    /// The operator's grant, if the sandbox is strict. The policy wins over it.
    strict: Option<Grant>,
    /// The program's own files, which win over the policy.
    own: Grant,
}

/// The state of the files from which a sandbox was built. A running program cannot be given another sandbox.
#[derive(Debug)]
pub struct Revision {
    list: (PathBuf, Option<SystemTime>),
    directories: Vec<(PathBuf, Option<SystemTime>)>,
}

impl Revision {
    /// Whether a program that started now would get the same sandbox, as far as that matters.
    pub fn is_current(&self) -> bool {
        self.has_current_list() && self.directories.iter().all(|(path, time)| modified(path) == *time)
    }

    /// Whether no file has become private since.
    pub fn has_current_list(&self) -> bool {
        let (path, time) = &self.list;
        modified(path) == *time
    }
}

fn modified(path: &Path) -> Option<SystemTime> {
    path.metadata().ok()?.modified().ok()
}

impl Sandbox {
    /// A sandbox with every file that the policy does not protect.
    pub fn new(policy: Arc<Policy>) -> Self {
        let own = Grant { read: policy.providers.clone(), write: vec!["/dev/null".into()] };
        Self { policy, strict: None, own }
    }

    /// Narrows it to the system's read-only files, the providers and a grant.
    #[must_use]
    pub fn strict(self, grant: Grant) -> Self {
        Self { strict: Some(grant), ..self }
    }

    /// Whether it is [strict](Self::strict).
    pub fn is_strict(&self) -> bool {
        self.strict.is_some()
    }

    /// Lets the program read and run a file, or those of a directory, even a private one.
    #[must_use]
    pub fn reading(mut self, path: &Path) -> Self {
        self.own.read.push(path.to_owned());
        self
    }

    /// Lets the program read and change a file or a directory, even a private one, and use the sockets there.
    #[must_use]
    pub fn writing(mut self, path: &Path) -> Self {
        self.own.write.push(path.to_owned());
        self
    }

    /// The `XDG_CACHE_HOME` of a program that has `temporary` to itself; `None` if `~/.cache` will do. A strict sandbox's
    /// cache ends with its program, so that no code can leave files for an approved run, or for another target.
    pub fn cache_home(&self, temporary: &Path) -> Option<PathBuf> {
        if self.is_strict() { Some(temporary.join(".cache")) } else { self.policy.cache_home.clone() }
    }

    /// The revision for a program that is about to start in a directory.
    pub fn revision(&self, directory: Option<&Path>) -> Revision {
        // Beside a protected path, a program can use only the entries that existed at its start.
        let closed =
            directory.filter(|directory| !self.is_strict() && self.policy.obstacle_in(directory).is_some());
        let mut watched: Vec<PathBuf> = closed.into_iter().map(Path::to_owned).collect();
        if !self.is_strict() {
            // Tokens and settings are replaced in these. Other ancestors, such as `/tmp`, change too often.
            let usual = self
                .policy
                .homes
                .iter()
                .filter_map(|home| home.canonicalize().ok())
                .chain([PathBuf::from("/etc")]);
            let private = with_links(&self.policy.all_private().unwrap_or_default());
            watched.extend(
                usual.filter(|above| private.iter().any(|path| path != above && path.starts_with(above))),
            );
        }
        let with_time = |path: &PathBuf| (path.clone(), modified(path));
        Revision { list: with_time(&self.policy.list), directories: watched.iter().map(with_time).collect() }
    }

    /// Does some work on a new thread that is in the sandbox. The processes that it starts stay there.
    ///
    /// # Errors
    /// The sandbox cannot be entered, or the work fails.
    pub fn run<T: Send>(&self, work: impl FnOnce() -> io::Result<T> + Send) -> io::Result<T> {
        let confined = || {
            self.enter().map_err(|error| io::Error::other(format!("cannot confine it: {error}")))?;
            work()
        };
        std::thread::scope(|scope| {
            let thread = std::thread::Builder::new().spawn_scoped(scope, confined)?;
            thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        })
    }

    /// The directories that the program may read whole, by their real paths and by those that they were given with.
    ///
    /// # Errors
    /// The list of private files cannot be read.
    pub fn readable_directories(&self) -> io::Result<BTreeSet<PathBuf>> {
        let Grant { read, write } = self.allowed()?;
        let mut all: BTreeSet<PathBuf> = read.into_iter().chain(write).filter(|path| path.is_dir()).collect();
        for grant in self.strict.iter().chain([&self.own]) {
            for given in grant.read.iter().chain(&grant.write) {
                if given.canonicalize().is_ok_and(|real| all.contains(&real)) {
                    all.insert(given.clone());
                }
            }
        }
        Ok(all)
    }

    /// Confines the calling thread.
    fn enter(&self) -> io::Result<()> {
        let kernel = Kernel::detect().map_err(io::Error::other)?.limited_to(self.policy.version_limit);
        if self.is_strict() && !kernel.confines_strictly() {
            return Err(io::Error::other("it needs Landlock 3 (Linux 6.2)"));
        }
        enter(kernel, &self.allowed()?, self.is_strict())
    }

    /// The real paths that the program may use.
    fn allowed(&self) -> io::Result<Grant> {
        let policy = &self.policy;
        let mut private = policy.all_private()?;
        private.push(MEMORY.into());
        let mut unchangeable = [&private[..], &policy.read_only, &policy.providers].concat();
        unchangeable.extend(NEVER_CHANGED.map(PathBuf::from));

        let everything = Grant { read: Vec::new(), write: vec!["/".into()] };
        let granted = self.strict.as_ref().unwrap_or(&everything);
        let mut read = all_but(&[&granted.read[..], &granted.write].concat(), &private);
        let mut write = all_but(&granted.write, &unchangeable);
        if self.is_strict() {
            let system: Vec<PathBuf> = SYSTEM.split_whitespace().map(PathBuf::from).collect();
            let is_in_system = |home: &&PathBuf| {
                home.ancestors().skip(1).any(|above| system.iter().any(|root| root == above))
            };
            private.extend(policy.homes.iter().filter(is_in_system).cloned());
            read.extend(all_but(&system, &private));
        } else {
            // These are not resolved, since a link would open its target.
            write.extend(policy.caches.iter().cloned());
            read.extend(policy.input_copies.clone());
        }
        read.extend(self.own.read.iter().filter_map(|path| path.canonicalize().ok()));
        write.extend(self.own.write.iter().filter_map(|path| path.canonicalize().ok()));
        Ok(Grant { read, write })
    }
}

#[cfg(target_os = "linux")]
use crate::linux::enter;

#[cfg(not(target_os = "linux"))]
fn enter(_kernel: Kernel, _allowed: &Grant, _is_strict: bool) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}
