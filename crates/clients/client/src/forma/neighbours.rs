//! Finds the neighbours of a forma: the other stacks that an edit of its Pkl modules may change.
//!
//! The state knows the file that each stack was applied from, but not the variables, which may be secret. A stack whose
//! file imports an edited module therefore counts as changed, unless variables can be found with which that file
//! declares all of the stack's resources, and declares them alike before and after the edit.
//!
//! A stack that looks up the forma's outputs counts as changed if one of those changes.

use super::host::FormaHost;
use super::load::{FormaInput, assignments_for, assignments_from, host_with_files};
use super::properties::{assigned, described, parameters};
use super::var_files::{Variables, declared_name};
use crate::context::Context;
use crate::error::FileError;
use crate::project::definition::nearest_project;
use crate::project::id::Source;
use crate::project_file::Project;
use crate::settings::Assignment;
use formwork_absorb::difference;
use formwork_api::{StackOutputs, StateEntry};
use formwork_core_model::{Json, SourceFile};
use formwork_forma::{Forma, LookupKind, wire};
use pkl_core::reader::file_path;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// The most evaluators that are created in the search for variables. Stacks beyond it count as changed.
const MAX_ATTEMPTS: usize = 64;

/// Values of properties, by name.
type Values = BTreeMap<String, String>;

/// A stack in the state.
#[derive(Clone, Debug)]
pub struct AppliedStack {
    /// Its label.
    pub label: String,
    /// The project and the file that it was last applied from.
    pub source: Source,
    /// The environment of that project which it belongs to.
    pub environment: Option<String>,
    /// The type and label of each of its resources.
    pub resources: BTreeSet<(String, String)>,
}

impl AppliedStack {
    /// The stacks that `/outputs` lists, each with its entries of `/state`.
    pub fn from_listings(stacks: Vec<StackOutputs>, entries: &[StateEntry]) -> Vec<Self> {
        let applied = |stack: StackOutputs| {
            let own = entries.iter().filter(|entry| entry.stack == stack.stack);
            let resources = own.map(|entry| (entry.type_name.clone(), entry.label.clone())).collect();
            let source = Source { project: stack.source_project, file: stack.source_file };
            Self { label: stack.stack, source, environment: stack.source_environment, resources }
        };
        stacks.into_iter().map(applied).collect()
    }

    /// The environments of a project that have one of these stacks.
    pub fn environments(stacks: &[Self], project: &Project) -> Vec<String> {
        let own = stacks.iter().filter(|stack| stack.source.project.as_deref() == Some(project.id()));
        own.filter_map(|stack| stack.environment.clone()).collect()
    }

    /// Whether the stack's file declares the same with drafts of a command's variable files. `None` if it cannot be evaluated.
    fn ignores_drafts(
        &self,
        file: &Path,
        context: &Context,
        input: &FormaInput<'_>,
        drafts: &[SourceFile],
    ) -> Option<bool> {
        let declared = parameters(context, file);
        let var_files = context.var_files(input.var_files);
        let [old, new] = [&[], drafts].map(|drafts| {
            let mut given = assignments_for(context, &declared, &var_files, input.properties, drafts).ok()?;
            given.retain(|one| declared.iter().any(|parameter| parameter.flag == one.name));
            Some(given)
        });
        if old == new {
            return Some(true);
        }
        let evaluate = |given: &Option<Vec<Assignment>>| {
            let host = FormaHost::new(context, file, given.as_ref()?, input.command, input.mode).ok()?;
            let forma = host.evaluate_drafts(Vec::new())?;
            // If some of its resources are missing, the stack was applied with flags, under which it may use the variable.
            let own = resources_in(&forma, &self.label);
            let mut document = wire::write(&forma);
            for variables in ["Properties", "SourceInputs", "SensitiveVariables"] {
                document[variables].take();
            }
            (own.is_empty() || own.is_superset(&self.resources)).then_some(document)
        };
        // Two evaluations tell the values that differ in each, such as random ones.
        Some(difference([&evaluate(&old)?, &evaluate(&old)?], &evaluate(&new)?).is_none())
    }
}

/// The stacks that share modules with a forma, and that it does not declare.
#[derive(Default)]
pub struct Neighbours {
    sharing: Vec<Neighbour>,
    /// The project's stacks that are applied from other files, each with its file.
    of_other_files: Vec<(AppliedStack, PathBuf)>,
    /// The project's stacks that may look up the forma's outputs.
    readers: Vec<String>,
    /// A second evaluator of the forma, with two evaluations, if it has readers.
    own: Option<Box<(FormaHost, [Forma; 2])>>,
}

struct Neighbour {
    label: String,
    /// The URIs of the shared modules, with their real paths. `None` if its imports are unknown.
    modules: Option<Vec<(String, PathBuf)>>,
    /// `None` if no variables were found that reproduce the stack.
    replay: Option<Replay>,
}

/// An evaluator that declares a stack.
struct Replay {
    host: FormaHost,
    /// `None` for all that it declares.
    stack: Option<String>,
    /// The stack's declarations from two evaluations, which differ in their random values.
    before: [Json; 2],
    /// Whether it looks up the outputs of the edited forma.
    is_reader: bool,
}

impl Neighbours {
    /// Finds the neighbours of a forma among the stacks of the state. The call blocks.
    ///
    /// # Errors
    /// The forma's file or the id of its project cannot be read.
    pub fn find(
        host: &FormaHost,
        forma: &Forma,
        input: &FormaInput<'_>,
        stacks: Vec<AppliedStack>,
    ) -> Result<Self, FileError> {
        let project = Source::of_file(input.file)?.project;
        let read = |source| FileError::Read { path: input.file.to_owned(), source };
        let own_file = std::path::absolute(input.file).map_err(read)?;
        let directory = own_file.parent().unwrap_or(&own_file).canonicalize().map_err(read)?;
        let root = nearest_project(&directory).unwrap_or(directory);
        let editable: BTreeSet<PathBuf> = forma.source_map.files.iter().filter_map(real_path).collect();
        let mut search = VariableSearch { host, forma, input, attempts: 0 };
        let mut imports = BTreeMap::new();
        let mut found = Vec::new();
        let mut of_other_files = Vec::new();
        let mut readers = Vec::new();
        for stack in stacks {
            // Skip the stacks of other projects, and those that this forma declares.
            let is_ours = stack.source.project.is_none() || stack.source.project == project;
            if !is_ours || forma.resources.iter().any(|resource| *resource.stack == *stack.label) {
                continue;
            }
            // The path comes from the server, so nothing outside the project is read.
            let file = stack.source.file.as_ref().map(|file| root.join(file)).filter(|file| file.is_file());
            let is_outside = |file: &PathBuf| {
                !file
                    .parent()
                    .and_then(|parent| parent.canonicalize().ok())
                    .is_some_and(|parent| parent.starts_with(&root))
            };
            if file.as_ref().is_some_and(|file| is_outside(file) || super::is_json(file)) {
                continue;
            }
            // The file is unknown after `state mv`, and missing after it was renamed. It may then be this one.
            let path = file.as_ref().unwrap_or(&own_file);
            if path.canonicalize().ok() != own_file.canonicalize().ok() {
                of_other_files.push((stack.clone(), path.clone()));
            }
            let uris = imports.entry(path.clone()).or_insert_with(|| host.imports_of(path)).clone();
            let may_look_up = forma.all_outputs().next().is_some()
                && uris.as_ref().is_none_or(|uris| uris.iter().any(|uri| uri.contains("/lookup.pkl")));
            let modules = uris.map(|uris| shared_modules(uris, &editable));
            // A stack that is known to import none of the editable modules can change only through the outputs.
            let is_separate = modules.as_ref().is_some_and(Vec::is_empty);
            if is_separate && !may_look_up {
                continue;
            }
            // Look for the variables with which the file declares this stack.
            let (is_declared, replay) = search.replay(path, &stack, file.is_some());
            if file.is_none() && !is_declared {
                continue;
            }
            if may_look_up && replay.as_ref().is_none_or(|replay| replay.is_reader) {
                readers.push(stack.label.clone());
            }
            if !is_separate {
                found.push(Neighbour { label: stack.label, modules, replay });
            }
        }
        let var_files = host.context().var_files(input.var_files);
        let own = if readers.is_empty() { None } else { search.twice_with(&var_files).map(Box::new) };
        Ok(Self { sharing: found, of_other_files, readers, own })
    }

    /// Adds the environments whose stacks are not listed. Each counts as applying the forma with its own variable files.
    #[must_use]
    pub fn with_unlisted_environments(
        mut self,
        unlisted: &[Project],
        host: &FormaHost,
        forma: &Forma,
        input: &FormaInput<'_>,
    ) -> Self {
        let search = VariableSearch { host, forma, input, attempts: 0 };
        for other in unlisted {
            let editable = forma.source_map.files.iter().filter_map(real_path).collect();
            let imports = std::path::absolute(input.file).ok().and_then(|file| host.imports_of(&file));
            let modules = imports.map(|uris| shared_modules(uris, &editable));
            let replay = search.twice_with(other.var_files()).map(|(host, before)| {
                let before = before.map(|forma| declarations(&forma, None));
                Replay { host, stack: None, before, is_reader: false }
            });
            let label = other.environment().unwrap_or_default().to_owned();
            self.sharing.push(Neighbour { label, modules, replay });
        }
        self
    }

    /// The other stacks that are applied from the forma's own file, and so with other variables.
    pub(super) fn of_own_file(&self) -> Vec<&str> {
        let labels = self.sharing.iter().map(|neighbour| neighbour.label.as_str());
        labels.filter(|label| self.of_other_files.iter().all(|(other, _)| other.label != *label)).collect()
    }

    /// A stack of another forma whose code names a variable. It may use that under variables which this command lacks.
    pub(super) fn naming(&self, host: &FormaHost, variable: &str) -> Option<&str> {
        let names = |file: &Path| {
            let flags: Vec<String> =
                parameters(host.context(), file).into_iter().map(|own| own.flag).collect();
            let Some(name) = declared_name(variable, &flags) else { return false };
            let imports =
                host.imports_of(file).unwrap_or_default().into_iter().filter_map(|uri| file_path(&uri));
            let directory = file.parent().and_then(nearest_project).unwrap_or_default();
            // The schemas of plugins are in a hidden directory.
            let is_own = |path: &PathBuf| {
                path.strip_prefix(&directory).is_ok_and(|own| !own.to_string_lossy().starts_with('.'))
            };
            let mut modules = imports.filter(is_own).chain([file.to_owned()]);
            modules.any(|path| {
                crate::files::text(&path).map_or(true, |code| code.contains(&format!("properties.{name}")))
            })
        };
        self.of_other_files.iter().find(|(_, file)| names(file)).map(|(stack, _)| stack.label.as_str())
    }

    /// A stack of another forma that may change if these drafts replace the command's variable files, which it may read too.
    pub(super) fn changed_by_variables(
        &self,
        context: &Context,
        input: &FormaInput<'_>,
        drafts: &[SourceFile],
    ) -> Option<&str> {
        let mut others = self.of_other_files.iter();
        let (stack, _) =
            others.find(|(stack, file)| stack.ignores_drafts(file, context, input, drafts) != Some(true))?;
        Some(&stack.label)
    }

    /// The stacks that are applied from any of these files.
    pub fn applied_from(&self, edited: &[SourceFile]) -> Vec<String> {
        self.sharing
            .iter()
            .filter(|neighbour| neighbour.uses(edited))
            .map(|neighbour| neighbour.label.clone())
            .collect()
    }

    /// The stacks whose declarations may change if these files replace their originals.
    pub fn changed_by(&self, edited: &[SourceFile]) -> Vec<String> {
        let changed = self
            .sharing
            .iter()
            .filter(|neighbour| neighbour.uses(edited) && neighbour.is_unchanged(edited) != Some(true));
        let mut labels: Vec<String> = changed.map(|neighbour| neighbour.label.clone()).collect();
        for reader in self.readers_after(edited).unwrap_or(&self.readers) {
            if !labels.contains(reader) {
                labels.push(reader.clone());
            }
        }
        labels
    }

    /// The stacks that edited modules may change through the outputs. `None` if the forma cannot be evaluated.
    fn readers_after(&self, edited: &[SourceFile]) -> Option<&[String]> {
        if edited.is_empty() {
            return Some(&[]);
        }
        let (host, before) = self.own.as_deref()?;
        host.set_drafts(edited);
        Some(self.changed_readers(before, &host.evaluate().ok()?.0))
    }

    /// The stacks that look up the forma's outputs, if those differ from two evaluations without the edits.
    pub(super) fn changed_readers(&self, before: &[Forma; 2], edited: &Forma) -> &[String] {
        let is_same = self.readers.is_empty()
            || difference(before.each_ref().map(outputs).each_ref(), &outputs(edited)).is_none();
        if is_same { &[] } else { self.readers.as_slice() }
    }
}

impl Neighbour {
    /// Whether the stack's forma imports one of these files. It counts as doing so if its imports are unknown.
    fn uses(&self, edited: &[SourceFile]) -> bool {
        edited.iter().filter_map(real_path).any(|path| {
            self.modules.as_ref().is_none_or(|modules| modules.iter().any(|(_, real)| *real == path))
        })
    }

    /// Whether the stack's declarations stay the same with the edits. `None` if that cannot be determined, or the
    /// edited source is invalid for this stack.
    fn is_unchanged(&self, edited: &[SourceFile]) -> Option<bool> {
        let Replay { host, stack, before, .. } = self.replay.as_ref()?;
        let drafts = self.modules.as_ref()?.iter().filter_map(|(uri, real)| {
            let file = edited.iter().find(|file| real_path(file).as_ref() == Some(real))?;
            Some((uri.clone(), file.text.clone()))
        });
        let after = declarations(&host.evaluate_drafts(drafts.collect())?, stack.as_deref());
        Some(difference(before.each_ref(), &after).is_none())
    }
}

/// The search for the variables of other stacks. It starts from those of the running command.
struct VariableSearch<'a> {
    host: &'a FormaHost,
    forma: &'a Forma,
    input: &'a FormaInput<'a>,
    attempts: usize,
}

impl VariableSearch<'_> {
    /// Evaluates `file` with guessed variables until it declares all of the stack's resources. Returns whether the file
    /// can declare the stack at all, and that evaluator if one was found. `is_from` says that the stack is known to
    /// come from this file; otherwise it is evaluated only if the label suggests another environment.
    fn replay(&mut self, file: &Path, stack: &AppliedStack, is_from: bool) -> (bool, Option<Replay>) {
        let given = self.given();
        let mut candidates = self.of_environments(&stack.label);
        candidates.extend(self.guesses(&given, &stack.label));
        if is_from {
            candidates.extend([given, Values::new()]);
            candidates.dedup();
        }
        let mut is_declared = false;
        for values in candidates {
            if self.attempts == MAX_ATTEMPTS {
                return (true, None);
            }
            self.attempts += 1;
            let given = assigned(values);
            let FormaInput { command, mode, .. } = *self.input;
            let Ok(host) = FormaHost::new(self.host.context(), file, &given, command, mode) else { continue };
            let Some(forma) = host.evaluate_drafts(Vec::new()) else { continue };
            let own = resources_in(&forma, &stack.label);
            is_declared |= !own.is_empty();
            if !own.is_empty()
                && own.is_superset(&stack.resources)
                && let Some(again) = host.evaluate_drafts(Vec::new())
            {
                let before = [&forma, &again].map(|evaluated| declarations(evaluated, Some(&stack.label)));
                let is_reader = forma.lookups.iter().any(|lookup| {
                    lookup.kind == LookupKind::Stack
                        && self.forma.all_outputs().any(|output| output.stack == Some(lookup.name.as_str()))
                });
                return (true, Some(Replay { host, stack: Some(stack.label.clone()), before, is_reader }));
            }
        }
        (is_declared, None)
    }

    /// A new evaluator of the running command's forma with these variable files, and two evaluations.
    fn twice_with(&self, var_files: &[PathBuf]) -> Option<(FormaHost, [Forma; 2])> {
        let host = host_with_files(self.host.context(), self.forma, self.input, var_files, &[]).ok()?;
        let before = [host.evaluate_drafts(Vec::new())?, host.evaluate_drafts(Vec::new())?];
        Some((host, before))
    }

    /// The variables of the project's other environments whose names are in a stack's label.
    fn of_environments(&self, label: &str) -> Vec<Values> {
        let context = self.host.context();
        let mut others = context.project().ok().flatten().map_or_default(Project::other_environments);
        others.retain(|other| other.environment().is_some_and(|name| label.contains(name)));
        let values = |other: &Project| {
            let given =
                assignments_from(context, self.forma, other.var_files(), self.input.properties, &[]).ok()?;
            Some(given.into_iter().filter_map(|given| Some((given.name, given.value?))).collect())
        };
        others.iter().filter_map(values).collect()
    }

    /// The properties that the running command has set.
    fn given(&self) -> Values {
        let variables = self.host.variables().into_iter();
        variables.filter_map(|(name, value)| Some((name.strip_prefix("prop:")?.to_owned(), value))).collect()
    }

    /// The variables that turn one of the forma's stack labels into `label`: `env = "prod"` for `site-prod`, if
    /// `env = "dev"` gives `site-dev`. A variable file `dev.yaml` then suggests `prod.yaml`.
    fn guesses(&self, given: &Values, label: &str) -> Vec<Values> {
        let mut current = self.forma.property_values();
        current.extend(given.clone());
        let names: Vec<String> = current.keys().cloned().collect();
        let declared = described(self.forma.properties.clone());
        let var_files = self.host.context().var_files(self.input.var_files);
        let mut guesses = Vec::new();
        for (name, old) in &current {
            for new in self.forma.stacks.iter().filter_map(|own| substitute(&own.label, old, label)) {
                let files = var_files.iter().map(|path| path.to_string_lossy().replace(old.as_str(), new));
                let files: Vec<PathBuf> = files.map(PathBuf::from).collect();
                let mut values = given.clone();
                // A guess must not open a pipe.
                if files != var_files
                    && files
                        .iter()
                        .zip(&var_files)
                        .all(|(new, old)| new == old || !crate::files::is_pipe(new))
                    && let Ok(read) = Variables::new(names.clone()).with_files(self.host.context(), &files)
                    && let Ok(read) = read.assignments(&declared, &[])
                {
                    values.extend(
                        read.into_iter().filter_map(|assignment| Some((assignment.name, assignment.value?))),
                    );
                }
                values.insert(name.clone(), new.to_owned());
                guesses.push(values);
            }
        }
        guesses
    }
}

/// The type and label of each resource that a forma declares in a stack.
fn resources_in(forma: &Forma, stack: &str) -> BTreeSet<(String, String)> {
    let own = forma.resources.iter().filter(|resource| *resource.stack == *stack);
    own.map(|resource| (resource.type_name.to_string(), resource.label.to_string())).collect()
}

/// The text that `other` has where `label` has `value`, if the rest is equal.
fn substitute<'a>(label: &str, value: &str, other: &'a str) -> Option<&'a str> {
    if value.is_empty() {
        return None;
    }
    label
        .match_indices(value)
        .find_map(|(at, _)| other.strip_prefix(&label[..at])?.strip_suffix(&label[at + value.len()..]))
}

/// The canonical path of a source file, with links resolved.
fn real_path(file: &SourceFile) -> Option<PathBuf> {
    Path::new(&*file.name).canonicalize().ok()
}

/// The imported modules that are among the `editable` files, each with its URI and its canonical path.
fn shared_modules(uris: Vec<String>, editable: &BTreeSet<PathBuf>) -> Vec<(String, PathBuf)> {
    let shared = |uri: String| {
        let real = file_path(&uri)?.canonicalize().ok()?;
        editable.contains(&real).then_some((uri, real))
    };
    uris.into_iter().filter_map(shared).collect()
}

/// The targets of a forma and the resources of one or all of its stacks, with their secrets.
fn declarations(forma: &Forma, stack: Option<&str>) -> Json {
    let mut document = wire::write(forma);
    if let Some(resources) = document["Resources"].as_array_mut() {
        resources.retain(|resource| stack.is_none_or(|stack| resource["Stack"] == stack));
    }
    ["Targets", "Resources"].into_iter().map(|key| document[key].take()).collect()
}

/// The outputs of a forma and of its stacks.
fn outputs(forma: &Forma) -> Json {
    let document = wire::write(forma);
    let stacks = document["Stacks"].as_array().into_iter().flatten();
    stacks.chain([&document]).map(|owner| owner["Outputs"].clone()).collect()
}

#[cfg(test)]
mod tests {
    use super::substitute;

    #[test]
    fn another_label_gives_the_other_value_of_a_variable() {
        assert_eq!(substitute("site-dev", "dev", "site-prod"), Some("prod"));
        assert_eq!(substitute("dev-devices", "dev", "prod-devices"), Some("prod"));
        assert_eq!(substitute("site-dev", "dev", "shop-prod"), None);
        assert_eq!(substitute("site", "", "site-prod"), None);
    }
}
