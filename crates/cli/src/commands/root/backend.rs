//! The place where Terraform kept a root's state. Formwork never writes it, and does not create its objects a second time.

use super::Root;
use crate::args::FormaApply;
use crate::commands::answer::{get_as, post, project_query};
use crate::context::context;
use crate::error::CommandError;
use crate::session::Session;
use crate::ui::text::shell_word;
use crate::ui::{hint, notice};
use formwork_api::StateEntry;
use formwork_client::project::definition::nearest_project;
use formwork_diagnostics::text;
use formwork_forma::{Forma, Resource, StateQuestion};
use formwork_hcl::TopLevelBlock;
use formwork_model::MODULE_TYPE;
use formwork_plugin_terraform::state_file::StateFile;
use serde_json::json;
use std::fmt;
use std::path::{Path, PathBuf};

/// The place of a root's state outside Formwork.
pub(crate) enum Backend {
    /// A `backend` or `cloud` block in a file.
    Block { keyword: &'static str, file: String },
    /// A state with objects, in the root's directory.
    File(PathBuf),
}

impl Backend {
    /// The backend of a root's workspace, if it has one.
    pub(crate) fn from_root(root: &Root, workspace: &str) -> Option<Self> {
        let in_block = |settings: &TopLevelBlock| {
            let has = |keyword: &&str| {
                settings.block.body.has_blocks(keyword) || settings.attribute(keyword).is_some()
            };
            Some(Self::Block {
                keyword: ["backend", "cloud"].into_iter().find(has)?,
                file: settings.file.clone(),
            })
        };
        root.configuration.of_kind("terraform").find_map(in_block).or_else(|| {
            let directory = if workspace == "default" {
                PathBuf::new()
            } else {
                Path::new("terraform.tfstate.d").join(workspace)
            };
            let file = directory.join("terraform.tfstate");
            let text = text::read(root.directory.join(&file)).ok()?;
            let is_empty = text.trim().is_empty()
                || StateFile::parse(&text).is_ok_and(|state| state.instances.is_empty());
            (!is_empty).then_some(Self::File(file))
        })
    }

    /// The advice on retiring it.
    pub(crate) fn retirement(&self) -> String {
        let steps = match self {
            Self::Block { .. } => {
                "make its state read-only, import the roots that read it, and delete the block"
            }
            Self::File(_) => "move the file to your backups",
        };
        format!(
            "Formwork never writes {self}. To retire that backend, stop every job that applies this root with Terraform, \
             then {steps}. Do not run `terraform destroy`."
        )
    }
}

impl fmt::Display for Backend {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Block { keyword, file } => write!(f, "the state of the `{keyword}` block in `{file}`"),
            Self::File(path) => write!(f, "the state in `{}`", path.display()),
        }
    }
}

/// Refuses to create a root that has a backend, and warns of the settings for Terraform that a root does not follow.
///
/// The server's refusal is not enough: it needs the plugin's answer, which a root with an unknown target lacks. A remote
/// server also cannot see a state file.
pub(crate) async fn check_backends(
    session: &Session,
    arguments: &FormaApply,
    file: &Path,
    forma: &Forma,
) -> Result<(), CommandError> {
    let only_plans = arguments.simulate && !arguments.submit && arguments.plan_out.is_none();
    check_workspaces(forma, only_plans)?;
    for call in forma.resources.iter().filter(|resource| resource.type_name.as_str() == MODULE_TYPE) {
        let (Some(workspace), Some(source)) = (property(call, "workspace"), property(call, "source")) else {
            continue;
        };
        let project = std::path::absolute(file).ok().and_then(|file| nearest_project(file.parent()?));
        let Some(project) = project.filter(|project| project.join(&source).is_dir()) else { continue };
        let root = Root::read(&project, &project.join(&source))?;
        warn_of_selection(&root, &workspace)?;
        let Some(backend) = Backend::from_root(&root, &workspace) else { continue };
        let stack = &call.stack;
        let project_id = arguments.project_id.as_deref();
        if is_managed(session, forma, call, project_id).await?
            || is_absent(session, forma, call, project_id).await?
        {
            if matches!(backend, Backend::Block { .. }) {
                notice::warn(&format!(
                    "{backend} is not read or written. Delete the block once that backend is retired"
                ));
            }
            continue;
        }
        let [source, out] = [&root.directory, &project].map(|path| {
            let relative = formwork_module_install::relative_source(Path::new("."), path);
            shell_word(&relative.unwrap_or_else(|_| path.display().to_string()))
        });
        let message = format!(
            "the stack `{stack}` does not have this root module, so an apply would create again the objects in {backend}. Import \
             it with `{} import terraform STATE --as-is --source {source} --stack {} --out {out}`. If the root is new, pass \
             `--new` in place of STATE",
            hint::program(),
            shell_word(stack),
        );
        if !only_plans {
            return Err(CommandError::Unavailable(message));
        }
        notice::warn(&message);
    }
    Ok(())
}

/// Whether Formwork has destroyed a root, or was told that it is new. Its backend then has no objects.
async fn is_absent(
    session: &Session,
    forma: &Forma,
    call: &Resource,
    project_id: Option<&str>,
) -> Result<bool, CommandError> {
    let own =
        forma.root_states.iter().find(|own| *own.stack == *call.stack && own.label == call.label.as_str());
    let question = StateQuestion { declared: own.cloned(), ..StateQuestion::default() };
    let body =
        json!({ "project_id": project_id, "kind": StateQuestion::KIND, "name": "", "arguments": question });
    let answer = post(session, "/lookups", &body).await?;
    Ok(answer["roots"][0]["is_match"] == true)
}

/// Warns if `workspace select` chose another workspace, unless the user has chosen among environments.
fn warn_of_selection(root: &Root, workspace: &str) -> Result<(), CommandError> {
    let Ok(selected) = text::read(root.directory.join(".terraform/environment")) else { return Ok(()) };
    let selected = selected.trim();
    if selected != workspace && context().project()?.is_none_or(|project| project.environments().len() <= 1) {
        notice::warn(&format!(
            "the workspace is `{workspace}`, although Terraform has `{selected}` selected. To use that one, import it and pass `--environment`"
        ));
    }
    Ok(())
}

/// Refuses to change one workspace while `TF_WORKSPACE` names another, unless the user has chosen among environments.
pub(crate) fn check_workspaces(forma: &Forma, only_plans: bool) -> Result<(), CommandError> {
    let named = std::env::var("TF_WORKSPACE").unwrap_or_default();
    let calls = forma.resources.iter().filter(|resource| resource.type_name.as_str() == MODULE_TYPE);
    let mut workspaces = calls.filter_map(|call| property(call, "workspace"));
    let Some(other) = workspaces.find(|own| !named.is_empty() && *own != named) else { return Ok(()) };
    let message = format!(
        "`TF_WORKSPACE` does not choose the workspace, which is `{other}`. Unset it, or import that workspace and pass `--environment`"
    );
    if only_plans || context().project()?.is_some_and(|project| project.environments().len() > 1) {
        notice::warn(&message);
        return Ok(());
    }
    Err(CommandError::Argument(message))
}

/// A property of a call that is a plain string.
pub(crate) fn property(call: &Resource, name: &str) -> Option<String> {
    let value = call.properties.at(&formwork_core_model::Path::of([name]))?;
    Some(value.as_plain()?.as_str()?.to_owned())
}

/// Whether the state has a root, also under an alias.
pub(crate) async fn is_managed(
    session: &Session,
    forma: &Forma,
    call: &Resource,
    project_id: Option<&str>,
) -> Result<bool, CommandError> {
    let query = project_query(project_id);
    let entries: Vec<StateEntry> = get_as(session, "/state", &query).await?;
    let former =
        forma.stacks.iter().find(|stack| stack.label == call.stack).and_then(|stack| stack.alias.as_deref());
    let is_alias = |name: &str| call.alias.as_ref().is_some_and(|alias| alias.as_str() == name);
    Ok(entries.iter().filter(|entry| entry.type_name == MODULE_TYPE).any(
        |StateEntry { stack, label, .. }| {
            let is_in_stack = **stack == *call.stack || Some(stack.as_str()) == former;
            is_in_stack && (label == call.label.as_str() || is_alias(label))
                || is_alias(&format!("{stack}/{label}"))
        },
    ))
}
