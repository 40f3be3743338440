//! Selects the roots of a command, and refuses a selection that cannot be run safely.

use crate::estate::{DECLARE_ORDER, DEFINITION, Estate, Writer};
use crate::root::{DEFAULT_WORKSPACE, Root, has_objects, local_state};
use crate::{Failure, invalid};
use formwork_diagnostics::text;
use formwork_hcl::StateConfig;
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The roots that a command asks for, among those at and below the working directory.
#[derive(Clone, Copy, Default)]
pub struct Scope<'a> {
    /// Only the root in the working directory.
    pub is_single: bool,
    /// Only this root and its consumers.
    pub from: Option<&'a Path>,
    /// Only the roots whose files differ from this commit, and their consumers.
    pub since: Option<&'a str>,
}

impl Estate {
    /// Whether Terraform code is at or below the working directory. Imported roots do not count.
    pub fn has_roots(&self) -> bool {
        self.below().any(|at| !self.is_imported(at))
            || self.projects.is_empty()
                && self.others.iter().any(|directory| directory.starts_with(&self.here))
    }

    fn below(&self) -> impl Iterator<Item = usize> {
        (0..self.roots.len()).filter(|at| self.roots[*at].directory.starts_with(&self.here))
    }

    pub(crate) fn is_imported(&self, at: usize) -> bool {
        let directory = &self.roots[at].directory;
        self.projects.iter().any(|(project, roots)| project == directory || roots.contains(directory))
    }

    /// The selected roots, and notes on the others.
    pub fn select(&self, scope: Scope<'_>) -> Result<(BTreeSet<usize>, Vec<String>), Failure> {
        let mut selected: BTreeSet<usize> = self.below().collect();
        let unreadable = self.unreadable.iter().filter(|(path, _)| path.starts_with(&self.here));
        let unreadable: Vec<&Failure> = unreadable.map(|(_, failure)| failure).collect();
        let mut notes =
            Vec::from_iter(unreadable.iter().map(|own| format!("skipped a possible root: {}", own.message)));
        let mut note = |roots: Vec<usize>, reason: &str| {
            notes.extend((!roots.is_empty()).then(|| format!("skipped {}: {reason}", self.listed(roots))));
        };
        if scope.is_single {
            selected = BTreeSet::from([self.find(&self.here)?]);
        } else if let Some(failure) = unreadable.first().filter(|_| scope.from.is_none()) {
            return Err((*failure).clone());
        }
        if selected.is_empty() {
            return Err(invalid(format!("there is no root in or below this directory. {DEFINITION}")));
        }
        note(selected.extract_if(.., |at| self.is_imported(*at)).collect(), "imported into Formwork");
        if let Some(directory) = scope.from {
            let reached = self.with_consumers(BTreeSet::from([self.find(&self.here.join(directory))?]));
            selected.retain(|at| reached.contains(at));
        }
        if let Some(commit) = scope.since {
            let reached = self.with_consumers(self.changed_since(commit)?);
            note(
                selected.extract_if(.., |at| !reached.contains(at)).collect(),
                &format!("unchanged since `{commit}`"),
            );
        }
        let readers: BTreeSet<usize> = selected.iter().flat_map(|at| self.consumers(*at)).collect();
        let is_outside = |at: &usize| scope.is_single || !self.roots[*at].directory.starts_with(&self.here);
        note(
            readers.into_iter().filter(is_outside).collect(),
            "depends on a selected root, but is in another directory",
        );
        // An unused module is not worth a note.
        let others = self
            .others
            .iter()
            .filter_map(|directory| Some(directory.strip_prefix(&self.here).ok()?.display().to_string()));
        let others: Vec<String> =
            others.filter(|path| !path.contains("modules") && !scope.is_single).collect();
        notes.extend(
            (!others.is_empty())
                .then(|| format!("skipped `./{}`: no `backend` block", others.join("`, `./"))),
        );
        for file in scope.since.map_or(Ok(Vec::new()), |commit| self.deleted_backends(commit))? {
            notes.push(format!(
                "the root of `{}` is gone, and its objects stay",
                file.strip_prefix(&self.top).unwrap_or(&file).display()
            ));
        }
        self.check(&selected)?;
        Ok((selected, notes))
    }

    /// The names of some roots, for a message.
    pub fn listed(&self, roots: impl IntoIterator<Item = usize>) -> String {
        roots.into_iter().map(|at| format!("`{}`", self.name(at))).collect::<Vec<_>>().join(", ")
    }

    /// Some roots with all that may depend on them.
    fn with_consumers(&self, mut roots: BTreeSet<usize>) -> BTreeSet<usize> {
        if !roots.is_empty() {
            roots.extend((0..self.roots.len()).filter(|at| !self.unlinked(*at, Writer::Unknown).is_empty()));
        }
        (0..self.roots.len()).filter(|at| !self.graph.with_upstream([*at]).is_disjoint(&roots)).collect()
    }

    /// The roots with a file that differs between a commit and the checkout.
    fn changed_since(&self, commit: &str) -> Result<BTreeSet<usize>, Failure> {
        let mut files =
            self.git(&["diff", "--name-only", "--no-renames", "-z", "--end-of-options", commit, "--"])?;
        files.extend(self.git(&["ls-files", "--others", "--exclude-standard", "-z"])?);
        let is_changed = |root: &Root| {
            let mut used = root.used_paths();
            used.extend(root.modules.values().map(|module| root.directory_of(module)));
            used.extend(self.project_file.clone());
            // A directory does not include the roots inside it, but a submodule includes all that is in it.
            let includes = |path: &Path, file: &Path| {
                let is_between = |other: &Root| {
                    other.directory != path
                        && other.directory.starts_with(path)
                        && file.starts_with(&other.directory)
                };
                path.starts_with(file) || file.starts_with(path) && !self.roots.iter().any(is_between)
            };
            files.iter().any(|file| used.iter().any(|path| includes(path, file)))
        };
        Ok((0..self.roots.len()).filter(|at| is_changed(&self.roots[*at])).collect())
    }

    /// The files below the working directory that had a `backend` block in a commit, and whose directory is no root now.
    fn deleted_backends(&self, commit: &str) -> Result<Vec<PathBuf>, Failure> {
        let search = [
            "diff",
            "--name-only",
            "-z",
            "--diff-filter=D",
            "-Gbackend \"",
            "--end-of-options",
            commit,
            "--",
            "*.tf",
        ];
        let mut files = self.git(&search)?;
        files.retain(|file| {
            file.starts_with(&self.here) && file.parent().is_some_and(|own| self.find(own).is_err())
        });
        Ok(files)
    }

    /// The files that a command of git lists.
    fn git(&self, arguments: &[&str]) -> Result<Vec<PathBuf>, Failure> {
        let mut git = Command::new("git");
        // A repository's configuration could name any program in `core.fsmonitor`.
        git.args(["-c", "core.fsmonitor=false", "--no-optional-locks"])
            .args(arguments)
            .current_dir(&self.top);
        let output = git.output().map_err(|error| invalid(format!("`--since` cannot run git: {error}")))?;
        if !output.status.success() {
            let printed = String::from_utf8_lossy(&output.stderr);
            return Err(invalid(format!(
                "`--since` cannot compare the files: {}. Name a commit that this clone has; a CI job may have to fetch it",
                printed.lines().next().unwrap_or_default()
            )));
        }
        Ok(String::from_utf8_lossy(&output.stdout)
            .split_terminator('\0')
            .map(|name| self.top.join(name))
            .collect())
    }

    /// Fails unless each of these roots has a state of its own that is the one in use, and they can be ordered.
    pub fn check(&self, selected: &BTreeSet<usize>) -> Result<(), Failure> {
        let is_root = |directory: &PathBuf| self.roots.iter().any(|root| root.directory == *directory);
        if let Some((project, _)) =
            self.projects.iter().find(|(path, roots)| roots.is_empty() && !is_root(path))
        {
            return Err(invalid(format!(
                "a root may have been imported into the project in `{}`, so no root is run on its own backend. List the \
                 project's formae in formwork.json, or move it out of this repository",
                project.display()
            )));
        }
        for &at in selected {
            let name = self.name(at);
            if let Some(imported) =
                self.graph.with_upstream([at]).into_iter().find(|own| self.is_imported(*own))
            {
                return Err(invalid(format!(
                    "`{name}` would use the old state of `{}`, which was imported into Formwork. Import it too, with \
                     `formwork import terraform --as-is`",
                    self.name(imported)
                )));
            }
            if let Some(twin) = self.twins(at).next() {
                return Err(invalid(format!(
                    "`{name}` and `{}` have the same state. Pass `--workspace`, or give each its own: in `--backend-config`, `{{root}}` stands \
                     for a root's path",
                    self.name(twin)
                )));
            }
            check_checkout(&self.roots[at])?;
        }
        // Only cycles and their consumers remain.
        let mut rest = selected.clone();
        while let Some(free) = rest.iter().copied().find(|at| self.graph.upstream(*at).is_disjoint(&rest)) {
            rest.remove(&free);
        }
        if rest.is_empty() {
            return Ok(());
        }
        Err(invalid(format!(
            "{} read each other's states, so they have no order. Run the command in each directory, without `--all`",
            self.listed(self.graph.cycle(&rest).into_iter().map(|(at, ..)| at))
        )))
    }

    /// The notes on the states that a root reads and that no root writes.
    pub fn outside_reads(&self, at: usize) -> impl Iterator<Item = String> {
        let note = move |address| {
            format!("`{address}` in `{}` reads a state that none of the roots writes", self.name(at))
        };
        self.unlinked(at, Writer::Outside).into_iter().map(note)
    }

    /// The problems of a root's reads that may concern any other root.
    pub fn unresolved_reads(&self, at: usize) -> impl Iterator<Item = String> {
        let reason = "its settings, or those of a backend, are not constants";
        self.unlinked(at, Writer::Unknown)
            .into_iter()
            .map(move |address| self.unresolved(at, address, reason))
    }

    /// The same for the reads that a plan has made, and that the root's local code lacks.
    pub(crate) fn hidden_reads(&self, at: usize, seen: &BTreeSet<String>) -> Vec<String> {
        let is_hidden = |address: &&String| {
            !self.after.contains_key(&at) && self.roots[at].reads.iter().all(|read| read.address != **address)
        };
        seen.iter()
            .filter(is_hidden)
            .map(|address| self.unresolved(at, address, "it is in a remote module"))
            .collect()
    }

    fn unresolved(&self, at: usize, address: &str, reason: &str) -> String {
        format!(
            "it is not known which root `{address}` in `{}` reads, since {reason}. {DECLARE_ORDER}",
            self.name(at)
        )
    }
}

/// Fails if the program, run by hand in a root's directory, would use another state than the command, which names none.
fn check_checkout(root: &Root) -> Result<(), Failure> {
    let name = &root.name;
    let read = |file: &str| text::read(root.directory.join(".terraform").join(file)).unwrap_or_default();
    if root.lacks_backend_file && root.backend.is_some() {
        return Err(invalid(format!(
            "`{name}` lacks the backend file of this environment, so its state may be another's. Add that file, even if it is empty"
        )));
    }
    let workspace = read("environment");
    if root.workspace.is_none() && !["", DEFAULT_WORKSPACE].contains(&workspace.trim()) {
        return Err(invalid(format!(
            "`{name}` has the workspace `{0}` selected. Pass `--workspace {0}` or `--workspace {DEFAULT_WORKSPACE}`",
            workspace.trim()
        )));
    }
    let initialised: Value = serde_json::from_str(&read("terraform.tfstate")).unwrap_or_default();
    let (backend, settings) = (root.backend_type(), &initialised["backend"]["config"]);
    let config = StateConfig::new(backend, root.workspace(), |setting| Some(settings[setting].clone()));
    if root.backend_files.is_empty()
        && root.backend_values.is_empty()
        && initialised["backend"]["type"] == backend
        && config.and_then(|config| root.locate(&config)) != root.state()
    {
        return Err(invalid(format!(
            "`{name}` was initialised for another state than its code names. Pass the same settings with \
             `--backend-config`, or run `init` there again"
        )));
    }
    let local = local_state(&root.directory, root.workspace.as_deref());
    if local != root.state() && local.as_ref().is_some_and(has_objects) {
        return Err(invalid(format!(
            "`{name}` has a local state beside its backend. Run `init -migrate-state` there, or remove that file"
        )));
    }
    Ok(())
}
