//! Roots: the directories of targets whose objects have relative paths as their ids. If one root is inside another, the
//! same object has a different id under each.

use formwork_core_model::{Place, PluginHints, Row, Setting, TypeName};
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
        Roots::from_place(&Place::of_row(target, hints), hints).known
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

/// The local directories in which a place's objects are kept.
#[derive(Default)]
pub(crate) struct Roots<'h> {
    pub(crate) known: Vec<Root<'h>>,
    /// Whether the path of one is secret, or known only during the run.
    pub(crate) has_unknown: bool,
}

impl<'h> Roots<'h> {
    /// Whether a test holds for one of these known roots and one of the others.
    pub(crate) fn any_pair(&self, others: &Roots<'_>, test: impl Fn(&Root<'_>, &Root<'_>) -> bool) -> bool {
        self.known.iter().any(|own| others.known.iter().any(|other| test(own, other)))
    }

    /// The directories that the settings of a place name as roots.
    pub(crate) fn from_place(place: &Place, hints: &'h PluginHints) -> Self {
        let mut roots = Self::default();
        let Some(namespace) = &place.namespace else { return roots };
        for setting in hints.host_settings(namespace).iter().filter(|setting| !setting.root_of.is_empty()) {
            match place.setting(&setting.key) {
                Some(Setting::Text(path)) => roots.known.push(Root::new(path, &setting.root_of)),
                Some(_) => roots.has_unknown = true,
                None => {}
            }
        }
        roots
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
