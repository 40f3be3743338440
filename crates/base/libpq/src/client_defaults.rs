//! The defaults that libpq takes from the process and the machine: variables, the home directory and the user's name.

use crate::SettingsError;
use formwork_secret::Secret;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

/// The most bytes of a password file, a service file, or a file of certificates or revocations.
const LARGEST_FILE: u64 = 16 << 20;
/// Where Debian's and Red Hat's builds have their sockets. PostgreSQL's own default is `/tmp`.
const PACKAGED_SOCKETS: &str = "/var/run/postgresql";

/// The source of everything that a connection string leaves out.
#[derive(Clone, Debug, Default)]
pub struct ClientDefaults {
    /// The `PG*` variables.
    pub variables: BTreeMap<String, Secret<String>>,
    /// The directory with `.pgpass`, `.pg_service.conf` and `.postgresql`.
    pub home: Option<PathBuf>,
    /// The name of the operating system's user.
    pub user: Option<String>,
    /// The directory of the socket that is used if no host is given.
    pub sockets: String,
}

impl ClientDefaults {
    /// Reads the client defaults of this process.
    pub fn of_process() -> Self {
        let variables = std::env::vars_os().filter_map(|(name, value)| {
            let name = name.into_string().ok().filter(|name| name.starts_with("PG"))?;
            Some((name, Secret::new(value.into_string().ok()?)))
        });
        let accounts = std::fs::read_to_string("/etc/passwd").unwrap_or_default();
        let user = account(&accounts, rustix::process::geteuid().as_raw());
        Self {
            variables: variables.collect(),
            home: std::env::home_dir(),
            user: user.or_else(|| std::env::var("USER").ok()),
            sockets: if Path::new(PACKAGED_SOCKETS).is_dir() { PACKAGED_SOCKETS } else { "/tmp" }.to_owned(),
        }
    }

    pub(crate) fn variable(&self, name: &str) -> Option<&str> {
        self.variables.get(name).map(|value| value.expose().as_str()).filter(|value| !value.is_empty())
    }

    /// A file that was named, or else the one of this name in the home directory.
    pub(crate) fn file(&self, named: Option<&str>, usual: &str) -> Option<PathBuf> {
        named.map(PathBuf::from).or_else(|| Some(self.home.as_ref()?.join(usual)))
    }
}

/// The name of a user in the text of `/etc/passwd`.
fn account(accounts: &str, uid: u32) -> Option<String> {
    accounts.lines().find_map(|line| {
        let mut fields = line.split(':');
        let name = fields.next()?;
        (fields.nth(1)?.parse() == Ok(uid)).then(|| name.to_owned())
    })
}

/// The text of a file; `None` if there is no such file.
pub(crate) fn read(path: &Path) -> Result<Option<Secret<String>>, SettingsError> {
    let mut bytes = Vec::new();
    let failed = |reason| Err(SettingsError::File { path: path.to_owned(), reason });
    match File::open(path).and_then(|file| file.take(LARGEST_FILE + 1).read_to_end(&mut bytes)) {
        Ok(size) if size as u64 > LARGEST_FILE => failed(io::Error::other("it is larger than 16 MiB")),
        Ok(_) => Ok(Some(Secret::new(String::from_utf8_lossy(&bytes).into_owned()))),
        // A home that the user can't enter, as after `su`, has no files for them.
        Err(_) if !path.exists() => Ok(None),
        Err(reason) => failed(reason),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_user_is_found_by_id() {
        let accounts = "root:x:0:0::/root:/bin/sh\nbroken\nana:x:1000:0::/home/ana:/bin/sh\n";
        assert_eq!(
            [0, 1000, 7].map(|uid| account(accounts, uid)),
            [Some("root".into()), Some("ana".into()), None]
        );
    }
}
