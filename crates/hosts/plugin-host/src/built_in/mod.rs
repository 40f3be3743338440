//! Plugins that are part of the host's own program. They run as child processes and are loaded like installed plugins,
//! from a directory that holds their manifest and schema.

mod generated;
mod unpack;

pub(crate) use generated::Generated;
pub use generated::{AddedTree, GeneratedSchema, TypeHooks};

use crate::error::InstallError;
use crate::installed::{Installed, Located};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tempfile::TempDir;

/// A plugin that is compiled into the host's program.
#[derive(Clone, Copy, Debug)]
pub struct BuiltInPlugin {
    /// The name in its manifest.
    pub name: &'static str,
    /// The version in its manifest.
    pub version: &'static str,
    /// The namespace in its manifest.
    pub namespace: &'static str,
    /// Its manifest and schema: each file's path in the plugin's directory, and its text.
    pub files: &'static [(&'static str, &'static str)],
    /// Set if those files are generated instead.
    pub generated: Option<GeneratedSchema>,
}

/// The built-in plugins of a host. An installed plugin with the same name or namespace hides one. The default is none.
#[derive(Clone, Debug, Default)]
pub struct BuiltInPlugins {
    /// The plugins.
    pub plugins: Vec<BuiltInPlugin>,
    /// The servers of indexed plugins, those generated for Terraform providers. They are run in the same way.
    pub servers: Vec<crate::IndexedServer>,
    /// The program that serves them, when it is run as `PROGRAM SUBCOMMAND NAME`.
    pub program: PathBuf,
    /// The subcommand that serves one.
    pub subcommand: &'static str,
    /// Directories for their files, in order of preference. If none is writable, a temporary one is used.
    pub directories: Vec<PathBuf>,
    /// The directory of installed Terraform modules, for the plugin that runs them.
    pub modules: PathBuf,
}

/// How a built-in plugin differs from an installed one.
#[derive(Clone, Debug)]
pub(crate) struct BuiltIn {
    pub(crate) program: PathBuf,
    pub(crate) subcommand: &'static str,
    /// The directory that caches its evaluated schema.
    pub(crate) cache: PathBuf,
}

impl BuiltInPlugins {
    /// Describes a built-in plugin as if it were installed in `directory`, with its evaluated schema cached in `cache`.
    fn installed(&self, plugin: &BuiltInPlugin, directory: PathBuf, cache: PathBuf) -> Installed {
        Installed {
            name: plugin.name.to_owned(),
            version: plugin.version.to_owned(),
            directory,
            built_in: Some(BuiltIn { program: self.program.clone(), subcommand: self.subcommand, cache }),
        }
    }

    /// Writes a plugin's files unless they already exist, and returns its location. If it needs a temporary directory,
    /// it creates one in `temporary` and adds it to `scratch`.
    pub(crate) fn find(
        &self,
        plugin: &BuiltInPlugin,
        temporary: &Path,
        scratch: &mut Vec<TempDir>,
    ) -> Located {
        let within = |root: &Path| -> io::Result<Installed> {
            let root = std::path::absolute(root)?;
            Ok(self.installed(plugin, unpack::into(&root, plugin)?, root))
        };
        for root in &self.directories {
            match within(root) {
                Ok(installed) => return Ok(installed),
                Err(error) => {
                    let path = root.display();
                    tracing::debug!(plugin = plugin.name, %path, %error, "cannot write a built-in plugin's files");
                }
            }
        }
        // No configured directory is writable. The temporary one lasts for as long as the caller keeps `scratch`.
        let created = tempfile::Builder::new().prefix("formwork-built-in-").tempdir_in(temporary);
        let found = created.and_then(|root| {
            let installed = within(root.path())?;
            scratch.push(root);
            Ok(installed)
        });
        found.map_err(|source| {
            let error = InstallError::Unpack { path: temporary.to_owned(), source: Arc::new(source) };
            (plugin.name.to_owned(), error)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PLUGIN: BuiltInPlugin = BuiltInPlugin {
        name: "demo",
        version: "1.0.0",
        namespace: "DEMO",
        files: &[("formae-plugin.pkl", "name = \"demo\"\n")],
        generated: None,
    };

    #[test]
    fn the_first_writable_directory_is_used_and_then_a_temporary_one() {
        let home = tempfile::tempdir().expect("a directory");
        let blocked = home.path().join("file");
        let cache = home.path().join("cache");
        std::fs::write(&blocked, "").expect("written");
        let mut scratch = Vec::new();
        let mut find = |directories: Vec<PathBuf>, temporary: &Path| {
            BuiltInPlugins { directories, ..BuiltInPlugins::default() }.find(&PLUGIN, temporary, &mut scratch)
        };
        let cached = find(vec![blocked.clone(), cache.clone()], home.path()).expect("it is found");
        assert!(cached.directory.starts_with(&cache) && cached.manifest().is_file());
        let (name, error) = find(vec![blocked.clone()], &blocked).expect_err("nothing is writable");
        assert!(name == "demo" && error.to_string().contains("TMPDIR"), "{error}");
        let temporary = find(vec![blocked.clone()], home.path()).expect("it is found");
        assert!(temporary.manifest().is_file());
        drop(scratch);
        assert!(!temporary.directory.exists());
    }
}
