//! Checks that the checkout in which a saved plan or a review is applied has the code of the plan's roots.

use super::Root;
use super::variables::Variables;
use crate::args::{Command, Static};
use crate::context::context;
use crate::error::{CommandError, ModuleError};
use crate::session::Session;
use crate::ui::hint;
use formwork_api::Review;
use formwork_client::project::modules;
use formwork_core_model::group::{CallView, is_module_call};
use formwork_core_model::{Plan, read_stored};
use formwork_model::MODULE_TYPE;
use formwork_module_install::{Bundle, Store};
use formwork_plugin_terraform::module::checkouts;
use serde::Deserialize;
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

/// The part of a plan file that is needed here. The server authenticates the file.
#[derive(Deserialize)]
struct PlanFile {
    plan: Plan,
    /// The versions of the roots that a destroy deletes.
    #[serde(default)]
    roots: Value,
}

/// Whether this command saves a plan or a review that may be applied on another machine, without a server to keep its code.
static IS_PORTABLE: AtomicBool = AtomicBool::new(false);

/// Notes whether a command saves such a plan.
pub(crate) fn note_saving(session: &Session, command: &Command) {
    let saves = match command {
        Command::Static(Static::Apply(arguments)) => arguments.plan_out.is_some() || arguments.submit,
        Command::Static(Static::Destroy(arguments)) => arguments.plan_out.is_some() || arguments.submit,
        _ => false,
    };
    IS_PORTABLE.store(saves && session.is_embedded(), Ordering::Relaxed);
}

/// The package of the root in a directory, as this command plans it. The job that applies a saved plan must be able to
/// rebuild it, and lacks the logs of this one.
pub(super) fn as_planned(mut bundle: Bundle, root: &Path) -> Bundle {
    if IS_PORTABLE.load(Ordering::Relaxed) {
        bundle.drop_untracked(root);
    }
    bundle
}

/// Refuses a plan that would run a root with other files than those that were planned, and installs the planned version
/// if this machine lacks it. A remote server runs the code that it was sent.
pub(crate) async fn check_checkout(session: &Session, plan_file: &str) -> Result<(), CommandError> {
    if !runs_here(session) {
        return Ok(());
    }
    let Ok(PlanFile { plan, roots }) = read_stored(plan_file) else { return Ok(()) };
    for step in plan.steps.iter().filter(|step| is_module_call(&step.type_name) && step.action.has_effect()) {
        let Some(after) = step.after.as_ref().filter(|after| CallView::new(after).is_root()) else {
            continue;
        };
        let properties = after.masked();
        if let (Some(source), Some(checksum)) =
            (properties["source"].as_str(), CallView::new(after).checksum())
        {
            check_root(source, checksum, "plan").await?;
        }
    }
    check_destroyed(&roots).await
}

/// The same for the review of an apply or a destroy.
pub(crate) async fn check_checkout_of_review(session: &Session, review: &Review) -> Result<(), CommandError> {
    let has_source = matches!(review.command.as_str(), "apply" | "destroy");
    let Some(answer) = review.answer.as_ref().filter(|_| has_source && runs_here(session)) else {
        return Ok(());
    };
    for change in answer["plan"]["changes"].as_array().into_iter().flatten() {
        let declared = &change["diff"]["desired"];
        if change["resource_type"] == MODULE_TYPE
            && (change["action"] != "no-op" || change["shown_action"] == "record")
            && declared["workspace"].is_string()
            && let (Some(source), Some(checksum)) =
                (declared["source"].as_str(), declared["checksum"].as_str())
        {
            check_root(source, checksum, "plan").await?;
        }
    }
    check_destroyed(&answer["roots"]).await
}

/// The same for the roots of a destroy, whose scripts also run in the checkout.
async fn check_destroyed(roots: &Value) -> Result<(), CommandError> {
    for root in roots.as_array().into_iter().flatten() {
        if let (Some(source), Some(checksum)) = (root["source"].as_str(), root["checksum"].as_str()) {
            check_root(source, checksum, "destroy").await?;
        }
    }
    Ok(())
}

/// Whether roots run in this machine's checkouts.
fn runs_here(session: &Session) -> bool {
    session.is_embedded() || session.address().is_none()
}

/// Checks one root. `verb` is the command that has made the plan.
async fn check_root(source: &str, checksum: &str, verb: &str) -> Result<(), CommandError> {
    let directory = modules::store()?;
    let store = Store::new(directory.clone(), modules::CLASS_FILE);
    let installed = store.intact(checksum);
    // A root can run any program, so an assistant's request installs none.
    if installed.is_none() && context().confinement.is_some() {
        return Ok(());
    }
    // Outside a checkout, the root runs where it was planned. If that is gone too, it runs in a copy of its package.
    let planned_in = installed.as_ref().and_then(|_| checkouts::recorded(&directory, checksum));
    let is_clone = |own: &PathBuf| {
        planned_in.as_ref().is_none_or(|other| !other.is_dir() || checkouts::are_of_one_project(own, other))
            || checkouts::was_seen_in(&directory, checksum, own)
    };
    let has_root = |project: &PathBuf| project.join(source).is_dir();
    let mut projects: Vec<PathBuf> =
        super::projects().into_iter().filter(is_clone).filter(has_root).collect();
    if projects.is_empty() {
        projects.extend(planned_in.filter(has_root));
    }
    // Roots that were imported separately all have the source `.`, so any of them may be meant.
    let mut refusal = None;
    let mut is_found = false;
    for project in &projects {
        match check_in(project, source, checksum, verb).await {
            Ok(()) => is_found = true,
            // The listing project is the least likely, and comes first.
            Err(error) => refusal = Some(error),
        }
    }
    refusal.filter(|_| !is_found).map_or(Ok(()), Err)
}

/// Checks one root in one project, and records that it runs there.
async fn check_in(project: &Path, source: &str, checksum: &str, verb: &str) -> Result<(), CommandError> {
    let directory = modules::store()?;
    let store = Store::new(directory.clone(), modules::CLASS_FILE);
    let installed = store.intact(checksum);
    let again = format!("Check out the commit that was planned, or run `{} {verb}` again", hint::program());
    if let Some(planned) = installed {
        if let Some(file) = planned.difference_from(&project.join(source)) {
            return Err(CommandError::Unavailable(format!(
                "the plan was made for other code: `{file}` of the root module `{source}` differs in `{}`. {again}",
                project.display()
            )));
        }
    } else {
        let Some(planned) = packaged(project, source, checksum).await? else {
            return Err(CommandError::Unavailable(format!(
                "the plan was made for other code: the files or the remote modules of the root module `{source}` differ in \
                 `{}`. {again}, without uncommitted files in the root's directory. If the plan's variables name files, \
                 first run `{} validate` here with those variables",
                project.display(),
                hint::program()
            )));
        };
        store.install_unaccepted(&planned).map_err(ModuleError::from)?;
    }
    checkouts::record(&directory, checksum, project).map_err(CommandError::writing(directory.join(checksum)))
}

/// The version of a root that has this checksum, if its checkout has that.
async fn packaged(project: &Path, source: &str, checksum: &str) -> Result<Option<Bundle>, CommandError> {
    let root = Root::read(project, &project.join(source))?;
    let var_files = context().of_project_at(project).var_files(&[]);
    let mut options =
        root.options(&Variables::of_files(&root, &environment_files(&root, &var_files))?, true)?;
    // The plan took the environment's own files as variables, so its package lacks them.
    options.excluded.extend(var_files.iter().filter_map(|path| path.canonicalize().ok()));
    Ok(root.bundle(options, None).await?.0.narrowed_to(checksum, &root.directory))
}

/// The variable files that the selected environment names for a root. Their values may name files of its package.
fn environment_files(root: &Root, var_files: &[PathBuf]) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for path in var_files {
        let text = formwork_client::variable_text::read(&context(), path).unwrap_or_default();
        let values: Value = serde_json::from_str(&text).unwrap_or_default();
        let named = values["rootVarFiles"].as_array().into_iter().flatten().filter_map(Value::as_str);
        files.extend(named.map(|name| root.directory.join(name)).filter(|file| file.is_file()));
    }
    files
}
