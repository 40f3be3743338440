//! Reads a Terraform state file, and selects the instances to import.

use super::note;
use crate::args::ImportTerraform;
use crate::error::CommandError;
use formwork_diagnostics::text;
use formwork_plugin_terraform::state_file::{StateFile, selects};
use formwork_secret::Secret;
use std::path::{Path, PathBuf};

/// The name that Terraform gives its state.
pub(super) const STATE: &str = "terraform.tfstate";
/// The directory with the states of the other workspaces.
pub(super) const WORKSPACES: &str = "terraform.tfstate.d";
pub(super) const DEFAULT_WORKSPACE: &str = "default";

/// The part of a state that is imported.
pub(super) struct Input {
    pub(super) state: StateFile,
    /// The number of objects in the whole state.
    pub(super) total: usize,
    /// The addresses of the selected objects whose type is part of Terraform itself. `state` does not have them.
    pub(super) built_in: Vec<String>,
    /// The absolute directory in which Terraform ran.
    pub(super) directory: PathBuf,
    /// The name of the state's workspace.
    pub(super) workspace: String,
    /// The whole state file.
    pub(super) text: Secret<String>,
}

impl Input {
    /// Reads the state from a file, a directory or standard input, and drops the excluded and built-in objects. Also
    /// finds the directory and the workspace that Terraform used.
    pub(super) fn read(arguments: &ImportTerraform) -> Result<Self, CommandError> {
        let given = arguments.state.as_deref().unwrap_or(Path::new(STATE));
        let is_piped = given == Path::new("-");
        let path = if given.is_dir() { given.join(STATE) } else { given.to_owned() };
        let unreadable = |source| CommandError::Read { path: path.clone(), source };
        let read =
            if is_piped { text::read_from(std::io::stdin(), text::MAX_BYTES) } else { text::read(&path) };
        let rejected = |problem: String| {
            CommandError::Unavailable(format!("cannot import `{}`: {problem}", path.display()))
        };
        let text = read.map_err(unreadable)?;
        let mut state = StateFile::parse(&text).map_err(|error| {
            if let Some(hint) = formwork_diagnostics::pasted_text_hint(&text)
                && serde_json::from_str::<serde::de::IgnoredAny>(&text).is_err()
            {
                return rejected(format!("it is not valid JSON: {hint}"));
            }
            rejected(error.to_string())
        })?;
        let total = state.instances.iter().filter(|instance| !instance.is_deposed).count();
        for pattern in &arguments.exclude {
            if !state.instances.iter().chain(&state.data).any(|instance| selects(pattern, &instance.address))
            {
                return Err(CommandError::Argument(format!(
                    "`--exclude {pattern}` matches no resource in the state"
                )));
            }
        }
        state
            .instances
            .retain(|instance| !arguments.exclude.iter().any(|pattern| selects(pattern, &instance.address)));
        if let Some(deposed) = state.instances.iter().find(|instance| instance.is_deposed)
            && !arguments.as_is
        {
            return Err(rejected(format!(
                "`{}` has a deposed object, left by a replacement that did not finish. Run `terraform apply` to delete it, \
                 or leave the resource out with `--exclude`",
                deposed.address
            )));
        }
        let built_in = state.instances.extract_if(.., |instance| instance.provider.is_built_in());
        let built_in: Vec<String> = built_in.map(|instance| instance.address).collect();
        // A translation has its own warning, and a module call adopts all of its objects.
        if arguments.source.is_none() {
            for address in &built_in {
                note(&format!("warning: `{address}` is left out: its type is part of Terraform itself"));
            }
        }
        if state.instances.is_empty() && !arguments.as_is {
            return Err(rejected("it has no resources to import".to_owned()));
        }
        // A pipe, such as `<(terraform state pull)`, has no configuration directory, so use the working directory.
        let directory =
            path.parent().filter(|parent| !is_piped && path.is_file() && *parent != Path::new(""));
        let directory = directory.unwrap_or(Path::new(".")).canonicalize().map_err(unreadable)?;
        // A workspace's state is two levels below the configuration, in `terraform.tfstate.d/NAME`.
        let above = directory.parent().filter(|parent| parent.ends_with(WORKSPACES)).and_then(Path::parent);
        let named = above.and(directory.file_name()).map(|name| name.to_string_lossy().into_owned());
        let directory = match &arguments.source {
            Some(path) => path.canonicalize().map_err(CommandError::reading(&path))?,
            None => above.unwrap_or(&directory).to_owned(),
        };
        // A state that was pulled is that of the selected workspace.
        let selected = || {
            if path.file_name() == Some(STATE.as_ref()) {
                return None;
            }
            selected_workspace(&directory)
        };
        let workspace = named
            .or_else(selected)
            .map_or_else(|| DEFAULT_WORKSPACE.to_owned(), |name| name.trim().to_owned());
        Ok(Self { state, total, built_in, directory, workspace, text: Secret::new(text) })
    }
}

/// The workspace that Terraform would use in a directory, if one is selected.
pub(super) fn selected_workspace(directory: &Path) -> Option<String> {
    let file = || text::read(directory.join(".terraform/environment")).ok();
    let name = std::env::var("TF_WORKSPACE").ok().filter(|name| !name.is_empty()).or_else(file)?;
    Some(name.trim().to_owned())
}
