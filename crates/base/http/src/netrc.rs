//! The logins in a `.netrc` file.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use formwork_secret::Secret;
use reqwest::Url;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read as _};
use std::path::Path;

/// The most bytes that are read.
const MAX_FILE_BYTES: u64 = 1 << 20;

/// Logins as base64 of `USER:PASSWORD`, by `HOST` or `HOST:PORT`.
///
/// The `default` entry is left out: any module could name a server of its own, and would be sent that login.
#[derive(Clone, Debug, Default)]
pub struct Netrc(BTreeMap<String, Secret<String>>);

/// One entry of the file.
#[derive(Default)]
struct Entry<'a> {
    machine: Option<&'a str>,
    login: &'a str,
    password: &'a str,
}

impl Netrc {
    /// Reads a file.
    ///
    /// # Errors
    /// It cannot be read.
    pub fn read(path: &Path) -> io::Result<Self> {
        let mut content = Vec::new();
        File::open(path)?.take(MAX_FILE_BYTES).read_to_end(&mut content)?;
        Ok(Self::parse(&String::from_utf8_lossy(&content)))
    }

    /// Parses a file's text. The first entry for a machine counts.
    pub fn parse(text: &str) -> Self {
        let mut logins = BTreeMap::new();
        for entry in entries(text) {
            if let Some(machine) = entry.machine
                && !(entry.login.is_empty() && entry.password.is_empty())
            {
                let login = STANDARD.encode(format!("{}:{}", entry.login, entry.password));
                logins.entry(machine.to_ascii_lowercase()).or_insert_with(|| Secret::new(login));
            }
        }
        Self(logins)
    }

    /// The login for a URL's host and port. As in Terraform, an entry without a port is for the default port only.
    pub fn login(&self, url: &Url) -> Option<&Secret<String>> {
        let host = url.host_str()?;
        let with_port = self.0.get(&format!("{host}:{}", url.port_or_known_default()?));
        if url.port().is_some() { with_port } else { with_port.or_else(|| self.0.get(host)) }
    }
}

/// Splits a file into its `machine` and `default` entries, skipping comments and macros.
fn entries(text: &str) -> Vec<Entry<'_>> {
    let mut entries: Vec<Entry<'_>> = Vec::new();
    // The keyword whose value comes next, which may be on the next line.
    let mut keyword = None;
    let mut is_in_macro = false;
    for line in text.lines() {
        if is_in_macro {
            is_in_macro = !line.trim().is_empty();
            continue;
        }
        for word in line.split_whitespace() {
            match (keyword.take(), entries.last_mut()) {
                (Some("machine"), _) => entries.push(Entry { machine: Some(word), ..Entry::default() }),
                (Some("login"), Some(entry)) => entry.login = word,
                (Some("password"), Some(entry)) => entry.password = word,
                (Some(_), _) => {}
                (None, _) => match word {
                    "machine" | "login" | "password" | "account" => keyword = Some(word),
                    "default" => entries.push(Entry::default()),
                    "macdef" => {
                        is_in_macro = true;
                        break;
                    }
                    _ if word.starts_with('#') => break,
                    _ => {}
                },
            }
        }
    }
    entries
}
