//! The symbolic links of a module's archive.
//!
//! **Architecture invariant:** no link exists until every file has been written, so nothing is written through one.

use crate::archive::refused;
use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Read};
use std::os::unix::fs::symlink;
use std::path::Path;

/// The longest target, in bytes.
const LONGEST_TARGET: u64 = 1024;
/// The most names that are visited to resolve one link. It also ends a loop.
const MAX_STEPS: usize = 256;

/// The targets of links, by the links' paths in the package.
#[derive(Default)]
pub(crate) struct Links(BTreeMap<String, String>);

impl Links {
    /// Notes a link. `name` has no `.` or `..`.
    pub(crate) fn add(&mut self, name: String, target: impl Read) -> io::Result<()> {
        let mut text = String::new();
        let mut target = target.take(LONGEST_TARGET);
        target.read_to_string(&mut text)?;
        if text.is_empty() || target.limit() == 0 {
            return Err(refused(&name, "is a link without a valid target"));
        }
        self.0.insert(name, text);
        Ok(())
    }

    /// Checks all links, and then creates them in the directory that has the archive's files.
    pub(crate) fn create(&self, directory: &Path) -> io::Result<()> {
        for name in self.0.keys() {
            self.check(name)?;
            fs::create_dir_all(directory.join(name.rsplit_once('/').map_or("", |(parent, _)| parent)))?;
        }
        // If another entry lies below a link, a directory of that name exists already and `symlink` fails. This also
        // holds where the file system ignores case.
        for (name, target) in &self.0 {
            symlink(target, directory.join(name)).map_err(|error| match error.kind() {
                io::ErrorKind::AlreadyExists => {
                    refused(name, "is a link that another entry would be written through")
                }
                _ => error,
            })?;
        }
        Ok(())
    }

    /// Follows a link as the system would, and checks that it never leaves the package. Its target need not exist.
    fn check(&self, name: &str) -> io::Result<()> {
        let outside = || refused(name, "is a link that leads out of the package");
        // `reached` is the path resolved so far, and `ahead` has the remaining names, with the next one last.
        let mut reached: Vec<&str> = Vec::new();
        let mut ahead: Vec<&str> = name.rsplit('/').collect();
        for _ in 0..MAX_STEPS {
            match ahead.pop() {
                None => return Ok(()),
                Some("" | ".") => {}
                Some("..") => _ = reached.pop().ok_or_else(outside)?,
                Some(part) => {
                    reached.push(part);
                    if let Some(target) = self.0.get(&reached.join("/")) {
                        if target.starts_with('/') {
                            return Err(outside());
                        }
                        reached.pop();
                        ahead.extend(target.rsplit('/'));
                    }
                }
            }
        }
        Err(refused(name, "is a link in a loop, or in too long a chain"))
    }
}
