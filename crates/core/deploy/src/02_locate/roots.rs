//! Roots: the directories of targets whose objects have relative paths as their ids. If one root is inside another, the
//! same object has a different id under each.

use formwork_core_model::target::PLUGIN_NAMESPACE;
use formwork_core_model::target_config::{Config, keys_of};
use formwork_core_model::{PluginHints, Row, TypeName};
use formwork_rules::Wildcards;
use std::collections::BTreeSet;
use std::path::{Component, Path, PathBuf};

/// The most links that are followed in one path, as in Linux.
const MAX_LINKS: u32 = 40;

/// A directory of a target in which objects are found by their paths.
pub struct Root<'h> {
    /// Its path, with links resolved. It need not exist.
    pub directory: PathBuf,
    /// The directories and links that lead there, and itself. A change of any of them can change where the target
    /// leads.
    pub(crate) route: BTreeSet<PathBuf>,
    /// The patterns of the types whose native ids are relative to it.
    types: &'h [String],
}

impl<'h> Root<'h> {
    /// Resolves a path, and records every directory and link on the way.
    pub(crate) fn new(path: &str, types: &'h [String]) -> Self {
        let mut root = Self { directory: PathBuf::new(), route: BTreeSet::new(), types };
        let mut links_left = MAX_LINKS;
        root.follow(Path::new(path), &mut links_left);
        // A file system that ignores case has its own spelling.
        if let Ok(directory) = root.directory.canonicalize() {
            root.route.extend(directory.ancestors().map(Path::to_owned));
            root.directory = directory;
        }
        root
    }

    /// The roots of a stored target.
    pub fn all_of(target: &Row, hints: &'h PluginHints) -> Vec<Self> {
        let Some(object) = &target.current else { return Vec::new() };
        let config = Config::stored(&object.sent);
        let Some(namespace) = config.text(&[PLUGIN_NAMESPACE]) else { return Vec::new() };
        let settings = hints.host_settings(&namespace).iter().filter(|setting| !setting.root_of.is_empty());
        let roots = settings
            .filter_map(|setting| Some(Self::new(&config.text(&keys_of(&setting.key))?, &setting.root_of)));
        roots.collect()
    }

    /// Whether the native ids of a type are relative to it.
    pub fn holds(&self, type_name: &TypeName) -> bool {
        self.types.iter().any(|pattern| Wildcards::TrailingStar.matches(pattern, type_name.as_str()))
    }

    /// The path of the object with a native id. An object may itself be a link, so none is followed.
    pub fn path_of(&self, native_id: &str) -> PathBuf {
        let mut path = self.directory.clone();
        for component in Path::new(native_id).components() {
            match component {
                Component::CurDir => {}
                Component::ParentDir => _ = path.pop(),
                component => path.push(component),
            }
        }
        path
    }

    /// Walks a path from `self.directory`, resolving links and adding each entry that it passes to the route.
    fn follow(&mut self, path: &Path, links_left: &mut u32) {
        for component in path.components() {
            match component {
                Component::Prefix(_) | Component::RootDir => self.directory.push(component),
                Component::CurDir => {}
                Component::ParentDir => _ = self.directory.pop(),
                Component::Normal(name) => {
                    self.directory.push(name);
                    self.route.insert(self.directory.clone());
                    if *links_left > 0
                        && let Ok(destination) = std::fs::read_link(&self.directory)
                    {
                        *links_left -= 1;
                        self.directory.pop();
                        self.follow(&destination, links_left);
                    }
                }
            }
        }
    }
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;
    use std::os::unix::fs::symlink;

    #[test]
    fn a_root_knows_every_link_on_its_way_even_one_that_leads_nowhere_yet() {
        let folder = tempfile::tempdir().expect("a folder");
        let base = folder.path().canonicalize().expect("it exists");
        std::fs::create_dir(base.join("dev")).expect("it is created");
        symlink("../second", base.join("dev/first")).expect("it is linked");
        symlink(base.join("later"), base.join("second")).expect("it is linked");
        symlink("loop", base.join("loop")).expect("it is linked");

        let root = Root::new(&format!("{}/./dev//first/www", base.display()), &[]);
        assert_eq!(root.directory, base.join("later/www"));
        for passed in ["dev", "dev/first", "second", "later", "later/www"] {
            assert!(root.route.contains(&base.join(passed)), "{passed}");
        }
        assert_eq!(root.path_of("a/../../b"), base.join("later/b"));
        assert_eq!(Root::new(&format!("{}/loop", base.display()), &[]).directory, base.join("loop"));
    }
}
