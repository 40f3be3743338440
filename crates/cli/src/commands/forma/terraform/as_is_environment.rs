//! Makes each workspace or set of variable files of a root that runs as it is an environment of one project.
//!
//! An environment's file only names the stack, the workspace and the team's own variable files.

use super::environment::{choose_name, select};
use super::project_file::{ProjectFile, values_file};
use super::source::DEFAULT_WORKSPACE;
use super::unfinished_import;
use crate::args::{Global, ImportTerraform};
use crate::commands::root::Root;
use crate::context;
use crate::error::{CommandError, ModuleError};
use formwork_diagnostics::text;
use formwork_hcl_import::MAIN;
use formwork_module_install::relative_source;
use serde_json::{Map, Value};

/// The properties of `terraform.RootSettings`.
const STACK: &str = "rootStack";
const WORKSPACE: &str = "rootWorkspace";
const VAR_FILES: &str = "rootVarFiles";

/// Selects the import's environment, adds it if it is new, and returns its name. Returns `None` if the import has no
/// values to write: the defaults suffice, or an existing forma has other variables.
pub(super) fn open(
    global: &Global,
    arguments: &ImportTerraform,
    root: &Root,
    workspace: &str,
) -> Result<Option<String>, CommandError> {
    let named = context::named_environment(global.environment.as_deref());
    let main = arguments.out.join(MAIN);
    let code = text::read(&main).unwrap_or_default();
    if main.exists() && !code.contains(STACK) {
        return select(arguments, named.as_deref()).map(|()| None);
    }
    let mut file = ProjectFile::from_directory(&arguments.out)?;
    let stack = Value::from(arguments.stack.as_str());
    let files: Vec<_> =
        arguments.var_file.iter().filter(|path| !formwork_client::files::is_pipe(path)).collect();
    if file.environments().is_empty() {
        let first = stack_in(&code);
        let is_same = first.as_ref().is_none_or(|first| *first == stack) && workspace == DEFAULT_WORKSPACE;
        if is_same && files.is_empty() && named.is_none() {
            file.write()?;
            return select(arguments, None).map(|()| None);
        }
        // The first import needed no environment, and its stack needs one now.
        if let Some(first) = first.filter(|_| !is_same) {
            if first == stack || arguments.out.join(values_file(DEFAULT_WORKSPACE)).exists() {
                return Err(taken(DEFAULT_WORKSPACE));
            } else if unfinished_import::is_marked(&main) {
                unfinished_import::begin(&unfinished_import::in_environment(&main, DEFAULT_WORKSPACE))?;
            }
            file.write_values(DEFAULT_WORKSPACE, Map::from_iter([(STACK.to_owned(), first)]))?;
            file.add_environment(DEFAULT_WORKSPACE);
            file.write()?;
        }
    }

    let has_stack = |name: &String| file.values(name).is_ok_and(|values| values.get(STACK) == Some(&stack));
    let name = choose_name(named, arguments, workspace, &file, has_stack)?;
    let mut values = file.values(&name)?;
    let marked = unfinished_import::in_environment(&main, &name);
    let has_workspace =
        values.get(WORKSPACE).and_then(Value::as_str).unwrap_or(DEFAULT_WORKSPACE) == workspace;
    if values.is_empty() {
        unfinished_import::begin(&marked)?;
    } else if !(unfinished_import::is_marked(&marked) || has_stack(&name) && has_workspace) {
        return Err(taken(&name));
    }
    values.insert(STACK.to_owned(), stack);
    values.insert(WORKSPACE.to_owned(), workspace.into());
    if !files.is_empty() {
        let paths = files.iter().map(|path| relative_source(&root.directory, path));
        values.insert(VAR_FILES.to_owned(), paths.collect::<Result<Value, _>>().map_err(ModuleError::from)?);
    }
    file.write_values(&name, values)?;
    file.add_environment(&name);
    file.write()?;
    select(arguments, Some(&name))?;
    Ok(Some(name))
}

/// The default of the stack in a forma's text.
fn stack_in(code: &str) -> Option<Value> {
    let (_, rest) = code.split_once(&format!("{STACK} ="))?;
    serde_json::Deserializer::from_str(rest).into_iter::<Value>().next()?.ok()
}

fn taken(environment: &str) -> CommandError {
    CommandError::Argument(format!(
        "the environment `{environment}` has another stack or workspace; nothing was imported. Pass `--stack` and \
         `--environment` with new names"
    ))
}
