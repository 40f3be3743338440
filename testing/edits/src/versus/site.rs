//! One tool's directory and emulator, which the test reads and writes without that tool.

use super::account::Account;
use super::config::{GENERATED, Kind};
use super::judge::{Listing, Object};
use crate::Error;
use crate::backend::Variables;
use formwork_rig::Moto;
use std::fs::{self, File};
use std::time::{Duration, UNIX_EPOCH};

/// A file's marker is its modification time, as a number of seconds below this.
const MARKER_LIMIT: u64 = 1_000_000;

pub(super) struct Site {
    directory: tempfile::TempDir,
    account: Option<Account>,
    last_marker: u64,
    /// The objects at the last look.
    pub(super) listing: Listing,
}

impl Site {
    pub(super) fn new(emulator: Option<&Moto>) -> Result<Self, Error> {
        let account = emulator.map(Account::new).transpose()?;
        Ok(Self { directory: tempfile::tempdir()?, account, last_marker: 0, listing: Listing::new() })
    }

    /// The directory of its files.
    pub(super) fn root(&self) -> String {
        self.directory.path().display().to_string()
    }

    pub(super) fn variables(&self) -> Variables {
        self.account.iter().flat_map(|account| account.variables.clone()).collect()
    }

    /// Lists the objects again, and returns the listing before.
    pub(super) fn look(&mut self) -> Result<Listing, Error> {
        let mut listing = self.files()?;
        if let Some(account) = &mut self.account {
            listing.extend(account.list()?);
        }
        for object in listing.values_mut() {
            object.value = object.value.replace(&self.root(), "ROOT");
        }
        Ok(std::mem::replace(&mut self.listing, listing))
    }

    /// Gives an object another value, without its tool.
    pub(super) fn change(&mut self, kind: Kind, name: &str, value: &str) -> Result<(), Error> {
        match (kind, &self.account) {
            (Kind::Parameter, Some(account)) => account.change_parameter(name, value)?,
            (Kind::Topic, Some(account)) => account.change_topic(name, value)?,
            _ => fs::write(self.directory.path().join(name), value)?,
        }
        self.look().map(drop)
    }

    fn files(&mut self) -> Result<Listing, Error> {
        let mut listing = Listing::new();
        for entry in fs::read_dir(self.directory.path())? {
            let entry = entry?;
            let name = entry.file_name().display().to_string();
            let content = fs::read_to_string(entry.path())?;
            if name.starts_with(GENERATED) {
                listing.insert(name, Object { value: String::new(), identity: content });
                continue;
            }
            let mut marker = entry.metadata()?.modified()?.duration_since(UNIX_EPOCH)?.as_secs();
            if marker >= MARKER_LIMIT {
                self.last_marker += 1;
                marker = self.last_marker;
                File::open(entry.path())?.set_modified(UNIX_EPOCH + Duration::from_secs(marker))?;
            }
            listing.insert(name, Object { value: content, identity: marker.to_string() });
        }
        Ok(listing)
    }
}
