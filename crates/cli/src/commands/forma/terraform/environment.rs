//! Makes each workspace or set of variable files of a translated root module an environment of one project.
//!
//! The code has only the configuration's own defaults. An environment's file has the other values, and the stack's label.

use super::project_file::{ProjectFile, values_file};
use super::root::Root;
use super::source::{DEFAULT_WORKSPACE, Input};
use super::{code, note, unfinished_import};
use crate::args::{Global, ImportTerraform};
use crate::context::{self, context};
use crate::error::CommandError;
use crate::ui::hint;
use formwork_hcl_import::{MAIN, given_values, stack_variable, workspace_variable};
use serde_json::{Map, Value};
use std::path::{Path, PathBuf};

/// The longest name of an environment, in bytes.
const MAX_NAME_BYTES: usize = 60;

/// The environment that an import fills.
pub(super) struct ImportEnvironment {
    name: String,
    directory: PathBuf,
    /// The values of its variables, among them some that the code may not declare.
    values: Map<String, Value>,
}

/// A text with only the characters that an environment's name may have.
pub(super) fn plain_name(text: &str) -> String {
    let name = text.replace(|letter: char| !letter.is_ascii_alphanumeric() && !"_.".contains(letter), "-");
    name.trim_start_matches(['-', '_', '.']).chars().take(MAX_NAME_BYTES).collect()
}

/// The name of the import's environment: the one that the user has `named`, else the one that has the stack, else a new one.
pub(super) fn choose_name(
    named: Option<String>,
    arguments: &ImportTerraform,
    workspace: &str,
    file: &ProjectFile,
    has_stack: impl Fn(&String) -> bool,
) -> Result<String, CommandError> {
    let name = named
        .or_else(|| file.environments().into_iter().find(has_stack))
        .or_else(|| new_name(arguments, workspace, file));
    name.filter(|name| !name.is_empty() && *name == plain_name(name)).ok_or_else(|| {
        let message = "the stack needs an environment. Pass `--environment NAME`, with a name of letters, digits, `-`, `_` and `.`";
        CommandError::Argument(message.to_owned())
    })
}

/// A free name for a new environment: that of the workspace, of the last variable file, or of the stack.
fn new_name(arguments: &ImportTerraform, workspace: &str, file: &ProjectFile) -> Option<String> {
    // Only the user knows in which state such a project keeps the stack.
    if file.has_separate_states() {
        return None;
    }
    let last = arguments.var_file.iter().rfind(|path| !formwork_client::files::is_pipe(path));
    let stem = last.and_then(|path| path.file_name()?.to_str()?.split('.').next());
    let wish = match stem {
        Some(stem) if workspace == DEFAULT_WORKSPACE && stem != "terraform" => stem,
        _ => workspace,
    };
    let is_free = |name: &String| {
        !name.is_empty()
            && !file.environments().contains(name)
            && !arguments.out.join(values_file(name)).exists()
    };
    [plain_name(wish), plain_name(&arguments.stack)].into_iter().find(is_free)
}

/// Makes the rest of the command use the project in `--out`.
pub(super) fn select(arguments: &ImportTerraform, environment: Option<&str>) -> Result<(), CommandError> {
    context::set_project(Some(&arguments.out), environment);
    if let Some(project) = context().project()? {
        project.require_environment()?;
        hint::set_environment(project.environment());
    }
    Ok(())
}

impl ImportEnvironment {
    /// Selects the import's environment, and adds it if it is new. Returns `None` if the import has no values to write:
    /// the defaults suffice, the code takes no stack's label, or the environment is complete.
    pub(super) fn open(
        global: &Global,
        arguments: &ImportTerraform,
        input: &Input,
        root: &Root,
    ) -> Result<Option<Self>, CommandError> {
        let named = context::named_environment(global.environment.as_deref());
        let main = arguments.out.join(MAIN);
        let code = code::with_imports(&main);
        let variable = stack_variable(&root.configuration);
        let declaration = code::variables(&code).get(variable.as_str()).copied();
        if main.exists() && declaration.is_none() {
            return select(arguments, named.as_deref()).map(|()| None);
        }
        let mut file = ProjectFile::from_directory(&arguments.out)?;
        let stack = Value::from(arguments.stack.as_str());
        // The first import needed no environment, and its stack needs one now.
        if let Some((_, default)) = declaration.and_then(|rest| rest.split_once('='))
            && let Ok(first) = serde_json::from_str::<Value>(default)
            && first != stack
            && file.environments().is_empty()
        {
            if unfinished_import::is_marked(&main) {
                unfinished_import::begin(&unfinished_import::in_environment(&main, DEFAULT_WORKSPACE))?;
            }
            let mut values = file.values(DEFAULT_WORKSPACE)?;
            values.insert(variable.clone(), first);
            file.write_values(DEFAULT_WORKSPACE, values)?;
            file.add_environment(DEFAULT_WORKSPACE);
            note("The project's first stack gets the environment `default`, which its next apply records.");
        }
        let given = given_values(&root.configuration, root.variables.expose());
        let has_only_defaults =
            given.is_empty() && arguments.var_file.is_empty() && input.workspace == DEFAULT_WORKSPACE;
        if has_only_defaults && named.is_none() && file.environments().is_empty() {
            if context().project()?.is_some() {
                file.write()?;
            }
            return select(arguments, None).map(|()| None);
        }

        let has_stack =
            |name: &String| file.values(name).is_ok_and(|values| values.get(&variable) == Some(&stack));
        let name = choose_name(named, arguments, &input.workspace, &file, has_stack)?;
        let mut values = file.values(&name)?;
        let marked = unfinished_import::in_environment(&main, &name);
        if !values.is_empty() && !unfinished_import::is_marked(&marked) {
            if values.get(&variable) != Some(&stack) {
                return Err(CommandError::Argument(format!(
                    "`{}` has the values of another stack; nothing was imported. Pass `--environment` with a new name",
                    arguments.out.join(values_file(&name)).display()
                )));
            }
            if main.exists() {
                return select(arguments, Some(&name)).map(|()| None);
            }
        }
        if main.exists() {
            values.extend(root.remote_values.expose().as_object().cloned().unwrap_or_default());
        } else {
            values.clear();
            file.write_values(&name, Map::from_iter([(variable.clone(), stack.clone())]))?;
        }
        values.insert(variable, stack);
        values.insert(workspace_variable(&root.configuration), input.workspace.as_str().into());
        values.extend(given);
        let this = Self { name, directory: arguments.out.clone(), values };
        unfinished_import::begin(&marked)?;
        file.add_environment(&this.name);
        file.write()?;
        if main.exists() {
            this.write_values(root, &code)?;
        }
        select(arguments, Some(&this.name))?;
        Ok(Some(this))
    }

    /// Writes the values of the variables that some formatted code declares, except for the secret ones.
    pub(super) fn write_values(&self, root: &Root, code: &str) -> Result<(), CommandError> {
        let declared = code::variables(code);
        let secrets = root.secrets(code);
        let mut values = self.values.clone();
        values.retain(|name, _| {
            declared.contains_key(name.as_str()) && secrets.iter().all(|secret| secret.name != *name)
        });
        ProjectFile::from_directory(&self.directory)?.write_values(&self.name, values)
    }

    pub(super) fn finish(&self) -> Result<(), CommandError> {
        finish(&self.directory, &self.name)
    }
}

/// Allows the environment to be applied. The second environment ends the first one's role as the default.
pub(super) fn finish(directory: &Path, name: &str) -> Result<(), CommandError> {
    let path = directory.join(values_file(name));
    note(&format!("The environment `{name}` has its variables in {}.", path.display()));
    let mut file = ProjectFile::from_directory(directory)?;
    if let [first, second] = &file.environments()[..]
        && file.remove_default()
    {
        file.write()?;
        note(&format!(
            "From now on, pass `--environment {first}` or `--environment {second}` to each command."
        ));
    }
    unfinished_import::end(&unfinished_import::in_environment(&directory.join(MAIN), name))
}
