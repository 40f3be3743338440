//! Finds the paths that a root's archives exclude. A copy of the root that lacks those makes the same archives.

use formwork_hcl::hcl::edit::expr::Expression;
use formwork_hcl::{Configuration, NamedPath, lexical};
use formwork_rules::Wildcards;
use std::fs;
use std::path::{Path, PathBuf};

/// The most entries below a path that are compared with the patterns.
const MAX_ENTRIES: usize = 10_000;
/// The most times that a pattern may have `**`.
const MAX_DEEP_WILDCARDS: usize = 4;

/// A block with a `source_dir`.
struct Archive {
    directory: PathBuf,
    excludes: Vec<String>,
}

/// The archives of a root and of its local modules.
#[derive(Default)]
pub(crate) struct Archives(Vec<Archive>);

impl Archives {
    /// Reads them. There are none if the code may list files in another way.
    pub(crate) fn from_modules(root: &Path, modules: &[(PathBuf, Configuration)]) -> Self {
        let mut archives = Vec::new();
        for (module, configuration) in modules {
            for declared in &configuration.blocks {
                let text = declared.block.body.to_string();
                if text.contains("fileset") || text.contains("fileexists") {
                    return Self::default();
                }
                let Some(source) = declared.attribute("source_dir") else { continue };
                let Some(path) = written_path(source).filter(|path| !path.is_partial) else {
                    return Self::default();
                };
                let start = if path.is_in_module { module.as_path() } else { root };
                let patterns = declared.attribute("excludes").and_then(Expression::as_array);
                let patterns = patterns.into_iter().flatten().filter_map(Expression::as_str);
                let patterns = patterns.filter(|pattern| pattern.matches("**").count() <= MAX_DEEP_WILDCARDS);
                archives.push(Archive {
                    directory: lexical(&start.join(&path.start)),
                    excludes: patterns.map(str::to_owned).collect(),
                });
            }
        }
        Self(archives)
    }

    /// Whether a path is in the directory of an archive, and no archive has a file of it.
    pub(crate) fn exclude(&self, path: &Path) -> bool {
        let mut around = self.0.iter().filter(|archive| path.starts_with(&archive.directory)).peekable();
        around.peek().is_some()
            && around.all(|archive| archive.excludes(path))
            && self.0.iter().all(|archive| !archive.directory.starts_with(path))
    }
}

impl Archive {
    /// Whether its patterns match a path, a directory above it, or all files below it.
    fn excludes(&self, top: &Path) -> bool {
        let mut open = vec![top.to_owned()];
        for _ in 0..MAX_ENTRIES {
            let Some(path) = open.pop() else { return true };
            let within = path.strip_prefix(&self.directory).unwrap_or(&path).to_string_lossy();
            let names: Vec<&str> = within.split('/').collect();
            if self.excludes.iter().any(|pattern| begins(&pattern.split('/').collect::<Vec<_>>(), &names)) {
                continue;
            }
            let Ok(entries) = fs::read_dir(&path) else { return false };
            open.extend(entries.flatten().map(|entry| entry.path()));
        }
        false
    }
}

/// The relative path that an expression spells out, wholly or at its start.
pub(crate) fn written_path(expression: &Expression) -> Option<NamedPath> {
    let text = expression.to_string();
    NamedPath::parse(text.trim_start().strip_prefix('"')?.split_once('"')?.0)
}

/// Whether the parts of a pattern match the first names of a path. `**` matches any number of names.
fn begins(pattern: &[&str], names: &[&str]) -> bool {
    match pattern.split_first() {
        None => true,
        Some((&"**", rest)) => (0..=names.len()).any(|skipped| begins(rest, &names[skipped..])),
        Some((part, rest)) => names.split_first().is_some_and(|(name, others)| {
            Wildcards::StarAndQuestionMark.matches(part, name) && begins(rest, others)
        }),
    }
}
