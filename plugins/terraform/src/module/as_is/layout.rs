//! Lays out a root's workspace like its own directory after `init`, so that `path.module` has its usual values.
//!
//! The configuration files come from the package. All other entries are links into the working directory and its parents.

use super::linked_states::{self, OVERRIDE_FILE};
use super::{AsIs, addresses, backend};
use crate::module::call::is_identifier;
use crate::module::caller;
use crate::module::manifest::{Call, Manifest};
use crate::module::rewrite::Rewritten;
use crate::module::root::{Module, Root};
use crate::module::sent_text::SentEdits;
use crate::module::workspace::{Workspace, link_entries};
use formwork_hcl::{Configuration, REMOTE_STATE};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Component, Path, PathBuf};
use std::{fs, io};

/// The directory into which `init` fetches modules.
pub(super) const FETCHED: &str = ".terraform/modules";
/// The variable with more of OpenTofu's `encryption` block.
const ENCRYPTION: &str = "TF_ENCRYPTION";
/// The name in a workspace of each directory whose real name the package lacks.
const LEVEL: &str = ".terraform-level";
/// The most parents of the working directory that are linked for the paths in a configuration.
const MAX_LEVELS: usize = 8;

/// The place of the root below a run's directory, with room for each `../` that it uses.
pub(in crate::module) fn nesting(module: &Module) -> PathBuf {
    let inner: PathBuf = Path::new(&module.manifest.directory).iter().skip(1).collect();
    let used = (1..=MAX_LEVELS).take_while(|levels| module.mentions(&[&"../".repeat(*levels)])).count();
    let linked = module.manifest.calls.iter().filter_map(|call| call.real_path.as_deref());
    let used = linked.map(|path| path.iter().filter(|name| *name == "..").count()).fold(used, usize::max);
    let mut path: PathBuf =
        std::iter::repeat_n(LEVEL, 1 + used.saturating_sub(inner.iter().count())).collect();
    path.extend(&inner);
    path
}

pub(super) fn is_remote(call: &Call) -> bool {
    !["./", "../", ".\\", "..\\"].iter().any(|start| call.source.starts_with(start))
}

/// A path without `.`, and with `..` only at its start.
pub(in crate::module) fn cleaned(path: &Path) -> PathBuf {
    let mut plain = PathBuf::new();
    for part in path.components().filter(|part| *part != Component::CurDir) {
        if part == Component::ParentDir && plain.file_name().is_some() {
            plain.pop();
        } else {
            plain.push(part);
        }
    }
    plain
}

/// The `path.module` of the root and of each call, by its key. That of the root is empty.
pub fn module_paths(manifest: &Manifest) -> BTreeMap<&str, PathBuf> {
    let mut paths = BTreeMap::from([("", PathBuf::new())]);
    // A manifest lists each call after its caller.
    for call in &manifest.calls {
        let path = if is_remote(call) {
            let inner = call.directory.split_once('/').unwrap_or_default().1;
            Path::new(FETCHED).join(&call.key).join(inner)
        } else if let Some(real) = &call.real_path {
            real.clone()
        } else {
            let caller = call.key.rsplit_once('.').unwrap_or_default().0;
            paths.get(caller).cloned().unwrap_or_default().join(call.source.replace('\\', "/"))
        };
        paths.insert(call.key.as_str(), cleaned(&path));
    }
    paths
}

/// Gives each local module that is behind a symbolic link its real path, as `init` does.
pub(in crate::module) fn follow_links(manifest: &mut Manifest, checkout: &Path) {
    let Ok(checkout) = checkout.canonicalize() else { return };
    let written: Vec<PathBuf> = {
        let paths = module_paths(manifest);
        manifest.calls.iter().map(|call| checkout.join(&paths[call.key.as_str()])).collect()
    };
    for (call, written) in manifest.calls.iter_mut().zip(written) {
        let Ok(real) = written.canonicalize() else { continue };
        if call.directory.starts_with("main/") && real != cleaned(&written) {
            let mut levels = checkout.ancestors().enumerate();
            call.real_path = levels.find_map(|(up, above)| {
                Some(Path::new(&"../".repeat(up)).join(real.strip_prefix(above).ok()?))
            });
        }
    }
}

/// The path in the package of a configuration file that the program names.
pub(in crate::module) fn in_package(manifest: &Manifest, file: &str) -> Option<PathBuf> {
    let file = Path::new(file);
    let (key, _) =
        module_paths(manifest).into_iter().find(|(_, path)| Some(path.as_path()) == file.parent())?;
    Some(Path::new(directory_of(manifest, key)).join(file.file_name()?))
}

fn directory_of<'m>(manifest: &'m Manifest, key: &str) -> &'m str {
    manifest.calls.iter().find(|call| call.key == key).map_or(&manifest.directory, |call| &call.directory)
}

/// Fails if the name of a call, which becomes that of a directory, is not an identifier.
pub(super) fn check_names(manifest: &Manifest) -> io::Result<()> {
    if manifest.calls.iter().all(|call| call.key.split('.').all(is_identifier)) {
        return Ok(());
    }
    Err(io::Error::other("the name of a `module` block is not an identifier"))
}

/// The list of installed modules that `init` would write.
fn records(manifest: &Manifest) -> String {
    let paths = module_paths(manifest);
    let mut records = vec![json!({ "Key": "", "Source": "", "Dir": "." })];
    for call in &manifest.calls {
        let mut record = json!({ "Key": call.key, "Source": call.source, "Dir": paths[call.key.as_str()] });
        if let Some(version) = &call.version {
            record["Version"] = version.trim_start_matches('v').into();
        }
        records.push(record);
    }
    json!({ "Modules": records }).to_string()
}

impl AsIs {
    /// Writes the root, its modules and its variables to a workspace.
    pub(in crate::module) fn install(
        &self,
        root: &Root,
        module: &Module,
        workspace: &mut Workspace,
    ) -> io::Result<()> {
        let path = workspace.path().to_owned();
        fs::write(path.join(FETCHED).join("modules.json"), records(&module.manifest))?;
        fs::write(path.join(".terraform/environment"), &self.workspace)?;
        // The keys stay only for other states, since a key provider may need credentials of its own.
        let encryption = caller::variable(ENCRYPTION).filter(|_| root.sent.is_none());
        let keeps_keys = module.mentions(&[backend::OTHER_STATES])
            || encryption.as_ref().is_some_and(|text| text.contains(backend::OTHER_STATES));
        if let Some(text) = encryption.filter(|_| keeps_keys) {
            workspace.environment.push((ENCRYPTION.into(), backend::only_keys(&text).into()));
        }
        let directories = write_configuration(root, module, &path, keeps_keys, self)?;
        for link in &self.links {
            workspace.write_secret_file(&link.file, link.text.as_bytes())?;
        }

        let mut added = root.configuration.clone();
        addresses::unwrap_imports(&mut added);
        workspace.write_secret_file("formwork-imports.tf.json", added.to_string().as_bytes())?;
        for file in &self.variables.files {
            workspace.write_secret_file(&file.name, file.text.as_bytes())?;
        }
        let variables = self.variables.environment.iter();
        workspace.environment.extend(variables.map(|(name, value)| (name.into(), value.into())));

        // Links come last, so that nothing is written through one.
        for relative in directories.iter().filter(|relative| !Path::new(FETCHED).starts_with(relative)) {
            let real = cleaned(&root.directory.join(relative));
            if self.copy.as_ref().is_none_or(|copy| real.starts_with(&copy.path)) {
                link_entries(&root.directory.join(relative), &path.join(relative));
                // `terraform_remote_state` may read the state of a root in a parent directory.
                let state = relative.join("terraform.tfstate");
                let _ = std::os::unix::fs::symlink(root.directory.join(&state), path.join(&state));
            }
        }
        link_entries(&root.directory, &path);
        Ok(())
    }
}

/// Writes the configuration files around the root's directory `path`. Returns all directories there, relative to it.
fn write_configuration(
    root: &Root,
    module: &Module,
    path: &Path,
    keeps_keys: bool,
    as_is: &AsIs,
) -> io::Result<BTreeSet<PathBuf>> {
    let levels = nesting(module).iter().count() - 1;
    let top = cleaned(&path.join("../".repeat(levels)));
    let edits = SentEdits { places: None, checked_path: root.checked_path.clone() };
    let mut directories: BTreeSet<PathBuf> = (1..=levels).map(|up| "../".repeat(up).into()).collect();
    let mut written = BTreeSet::new();
    for (key, relative) in module_paths(&module.manifest) {
        let to = cleaned(&path.join(&relative));
        if !to.starts_with(&top) {
            return Err(io::Error::other(format!("the module `{key}` is outside the root's package")));
        }
        directories.extend(relative.ancestors().map(Path::to_owned));
        if !written.insert(to.clone()) {
            continue;
        }
        fs::create_dir_all(&to)?;
        let from = module.files.join(directory_of(&module.manifest, key));
        for source in module.sources.iter().filter(|source| source.directory == from) {
            let mut text = source.rewritten().map_or_else(|| source.text.clone(), |rewritten| rewritten.text);
            if key.is_empty() {
                text = backend::removed(&source.name, &text, keeps_keys);
            }
            if edits.checked_path.is_some() {
                text = edits.of_file(&source.name, &text);
            }
            fs::write(to.join(&source.name), text)?;
        }
        let mut sources = module.sources.iter().filter(|source| source.directory == from);
        if !as_is.links.is_empty() && sources.any(|source| source.text.contains(REMOTE_STATE)) {
            let configuration = Configuration::read_as(&from, as_is.dialect).map_err(io::Error::other)?;
            let text = linked_states::overrides(&configuration, &as_is.links);
            let text = Rewritten::from_text(OVERRIDE_FILE, &text).map_or(text, |rewritten| rewritten.text);
            fs::write(to.join(OVERRIDE_FILE), edits.of_file(OVERRIDE_FILE, &text))?;
        }
    }
    Ok(directories)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_module_behind_a_link_has_its_real_path() {
        let top = tempfile::tempdir().expect("a directory");
        for directory in ["prod/plain", "shared/modules/app"] {
            fs::create_dir_all(top.path().join(directory)).expect("created");
        }
        std::os::unix::fs::symlink("../shared/modules/app", top.path().join("prod/app")).expect("linked");
        let calls = json!([
            { "key": "app", "source": "./app", "directory": "main/app" },
            { "key": "plain", "source": "./plain", "directory": "main/plain" },
        ]);
        let mut manifest =
            serde_json::from_value(json!({ "directory": "main", "calls": calls })).expect("valid");
        follow_links(&mut manifest, &top.path().join("prod"));
        let expected = ["", "../shared/modules/app", "plain"];
        assert_eq!(module_paths(&manifest).into_values().collect::<Vec<_>>(), expected.map(PathBuf::from));
    }

    #[test]
    fn each_module_has_the_path_that_init_gives_it() {
        let calls = json!([
            { "key": "a", "source": "../modules/a", "directory": "main/modules/a" },
            { "key": "a.b", "source": "acme/iam/aws//modules/b", "directory": "1/modules/b" },
            { "key": "a.b.c", "source": "../c/", "directory": "1/modules/c" },
        ]);
        let manifest =
            serde_json::from_value(json!({ "directory": "main/prod", "calls": calls })).expect("valid");
        let expected =
            ["", "../modules/a", ".terraform/modules/a.b/modules/b", ".terraform/modules/a.b/modules/c"];
        assert_eq!(module_paths(&manifest).into_values().collect::<Vec<_>>(), expected.map(PathBuf::from));
        assert_eq!(in_package(&manifest, "../modules/a/x.tf"), Some("main/modules/a/x.tf".into()));
    }
}
