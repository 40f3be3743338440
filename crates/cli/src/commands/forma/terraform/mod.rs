//! `import terraform`: adopts the objects of a Terraform state, and writes the project that declares them.
//!
//! 1. The state is read, and its providers are found or installed.
//! 2. The server generates `main.pkl`, or the root module is translated into it, unless the directory has one.
//! 3. That forma is applied with the state's instances attached, which makes the server only adopt.
//! 4. It is planned once more, as `formwork plan` would.
//!
//! Every step can be repeated, so the same command finishes an import that was interrupted.

mod adoptions;
mod as_is;
mod as_is_environment;
mod code;
mod console;
mod environment;
mod project_file;
mod provider_versions;
mod providers;
mod public_words;
mod root;
mod source;
mod targets;
mod translation;

use super::options::{RequestOptions, RequestSource};
use super::work::PlanWorkflow;
use super::{extract, load_forma, lookups, project_flag, quoted_path, unfinished_import};
use crate::args::{FormaDecisions, FormaOutput, Global, ImportTerraform, VarFiles};
use crate::commands::answer::post;
use crate::commands::project;
use crate::error::{CommandError, ModuleError};
use crate::exit::Exit;
use crate::session::Session;
use crate::ui::hint;
use crate::ui::prompt::is_attended;
use crate::ui::text::counted;
use crate::ui::{say, text};
use environment::ImportEnvironment;
use formwork_api::view::decode;
use formwork_api::{
    ExtractedForma, FormaCommand, FormaCommandKind, FormaMode, TerraformExtract, TerraformResource,
};
use formwork_client::forma::{Evaluated, request};
use formwork_client::lookups::Lookups;
use formwork_client::project::id::Source;
use formwork_client::session::Need;
use formwork_client::settings::Assignment;
use formwork_forma::Forma;
use formwork_forma::wire::{self, Places};
use formwork_hcl_import::workspace_variable;
use formwork_module_install::relative_source;
use formwork_plugin_terraform::state_file::{DELEGATED_KEY, PUBLIC_WORDS_KEY};
use providers::Providers;
use root::Root;
use source::Input;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use translation::Translation;

const VERB: &str = "import terraform";

pub(crate) async fn import_terraform(
    global: &Global,
    arguments: &ImportTerraform,
) -> Result<Exit, CommandError> {
    let input = arguments.state.is_some().then(|| Input::read(arguments)).transpose()?;
    if (input.is_some() || arguments.new) && !arguments.yes && !arguments.simulate && !is_attended() {
        return Err(CommandError::Argument(format!(
            "cannot ask for confirmation: not a terminal. Pass `--yes` to run `{VERB}`, or `--dry-run` to see the plan"
        )));
    }
    let input = match input {
        Some(input) if !arguments.as_is => input,
        input => return Box::pin(as_is::import(global, arguments, input.as_ref())).await,
    };
    // A session knows only the plugins that were installed before it began.
    let mut root = arguments.source.is_some().then(|| Root::read(arguments, &input)).transpose()?;
    let mut providers = Providers::from_input(&input, arguments).await?;
    let main = arguments.out.join("main.pkl");
    if let Some(root) = &mut root
        && main.symlink_metadata().is_err()
    {
        Box::pin(root.install(arguments, &input, &mut providers)).await?;
    }
    let environment = match &root {
        Some(root) => ImportEnvironment::open(global, arguments, &input, root)?,
        None => None,
    };
    crate::context::use_providers(providers.versions());
    let session = connect(global).await?;
    let import = Import { session: &session, arguments, main, input, providers, root, environment };
    let outcome = Box::pin(import.run()).await;
    session.leave().await;
    outcome
}

/// One run of `import terraform`.
struct Import<'a> {
    session: &'a Session,
    arguments: &'a ImportTerraform,
    /// The path of the project's `main.pkl`.
    main: PathBuf,
    input: Input,
    providers: Providers,
    /// The root module, if `--source` names it.
    root: Option<Root>,
    /// The environment that gets the values of its variables.
    environment: Option<ImportEnvironment>,
}

/// Prints a message on stderr.
fn note(message: &str) {
    say(format_args!("{}", text::lines(message)));
}

impl Import<'_> {
    /// Writes `main.pkl` unless it exists, then adopts the objects that it declares.
    async fn run(&self) -> Result<Exit, CommandError> {
        let is_new = self.main.symlink_metadata().is_err();
        let lookups =
            lookups::through(self.session, self.arguments.project_id.as_ref(), self.arguments.take_over);
        let mut translation = None;
        match &self.root {
            Some(root) if is_new => translation = Some(self.translate(root, &lookups).await?),
            None if is_new => self.generate().await?,
            _ => {
                note(&format!(
                    "Using the existing {}. To generate it again, delete it and the files that were written with it.",
                    self.main.display()
                ));
            }
        }
        let outcome = Box::pin(self.adopt(is_new, &lookups, translation.as_mut())).await;
        if let Some(count) = translation.as_ref().and_then(Translation::summary) {
            note(&count);
        }
        outcome
    }

    /// The values of the secret variables that the forma declares.
    fn secrets(&self) -> Vec<Assignment> {
        self.root.as_ref().map_or_default(|root| root.secrets(&code::with_imports(&self.main)))
    }

    /// Evaluates the forma. Without an environment for them, it gets the variable files and the workspace directly.
    fn evaluate(&self, lookups: &Lookups) -> Result<Evaluated, CommandError> {
        let mut values = self.secrets();
        let mut files = VarFiles { paths: Vec::new() };
        if let (Some(root), None) = (&self.root, &self.environment) {
            files.paths.clone_from(&self.arguments.var_file);
            let name = workspace_variable(&root.configuration);
            if code::variables(&code::with_imports(&self.main)).contains_key(name.as_str()) {
                values.push(Assignment { name, value: Some(self.input.workspace.clone()) });
            }
        }
        load_forma(&self.main, &files, &values, "apply", "reconcile", lookups)
    }

    /// Adopts the objects that the forma declares, and plans it.
    async fn adopt(
        &self,
        is_new: bool,
        lookups: &Lookups,
        translation: Option<&mut Translation>,
    ) -> Result<Exit, CommandError> {
        let Evaluated { mut forma, mut drawn } = self.evaluate(lookups)?;
        super::sent_code::send(self.session, &forma, self.arguments.project_id.as_deref()).await?;
        // Built before the adoptions are attached, for the final plan.
        let mut plain = apply_command(self.arguments, &forma);
        let (adoptions, tally) = self.adoptions(&forma, is_new)?;
        forma.selection.adopt = adoptions;
        let adopted = workflow(self.arguments, &self.main, self.arguments.simulate)?
            .run(self.session, apply_command(self.arguments, &forma), Arc::clone(&drawn))
            .await;
        if self.arguments.simulate || !matches!(adopted, Ok(Exit::Done)) {
            return incomplete(adopted);
        }
        // From here on, the forma may be applied like any other.
        unfinished_import::end(&self.main)?;
        if let Some(environment) = &self.environment {
            environment.finish()?;
        }
        if let (Some(root), Some(translation)) = (&self.root, translation)
            && Box::pin(self.settle_doubts(root, lookups, translation, &plain)).await?
        {
            let revised = self.evaluate(lookups)?;
            plain = apply_command(self.arguments, &revised.forma);
            drawn = revised.drawn;
            // The stack has recorded the rejected arguments. A plan that changes no object is run, to record the new ones.
            let planned = Box::pin(self.plan_quietly(&plain)).await?;
            if !planned.changes_required {
                plain.plan_hash = planned.plan.plan_hash;
            }
        }
        note(&format!("\n{} Planning {}:", tally.summary(&self.arguments.stack), self.main.display()));
        let work = PlanWorkflow {
            verb: "plan",
            yes: true,
            ..workflow(self.arguments, &self.main, plain.plan_hash.is_none())?
        };
        let planned = work.run(self.session, plain, drawn).await?;
        note(&self.advice(planned == Exit::Changes, &self.secrets()));
        Ok(Exit::Done)
    }

    /// Writes the project. `main.pkl` is written last and atomically, since its presence marks this step as done.
    async fn generate(&self) -> Result<(), CommandError> {
        let arguments = self.arguments;
        let state = &self.input.state;
        let chosen = targets::choose(self.session, arguments, &self.input, &self.providers, None).await?;
        let mut body = TerraformExtract {
            stack: arguments.stack.clone(),
            targets: chosen.new,
            project_id: arguments.project_id.clone(),
            outputs: state.outputs.clone().into_iter().collect(),
            ..Default::default()
        };
        let instances = state.instances.iter().zip(state.dependencies()).zip(&self.providers.types);
        // Each instance is sent with its members that other instances declare, and with its words that are no secret.
        let additions = self
            .providers
            .delegated(state)?
            .into_iter()
            .zip(public_words::by_instance(arguments, &self.input));
        for (((instance, dependencies), type_name), (delegated, public)) in instances.zip(additions) {
            let mut resource = TerraformResource {
                label: instance.address.clone(),
                type_name: type_name.clone(),
                target: chosen.labels[&instance.provider].clone(),
                group: Some(instance.module.clone()).filter(|module| !module.is_empty()),
                dependencies,
                instance: instance.json.expose().clone(),
            };
            if !delegated.is_empty() {
                resource.instance[DELEGATED_KEY] = delegated.into();
            }
            if !resource.dependencies.is_empty() {
                resource.instance[PUBLIC_WORDS_KEY] = public.into_iter().collect();
            }
            body.resources.push(resource);
        }
        note(&format!("Reading {}…", counted(body.resources.len(), "object")));
        let body = serde_json::json!(body);
        let answer = post(self.session, "/extract/terraform", &body).await;
        let written: ExtractedForma =
            decode(&answer.inspect_err(|_| chosen.advice.iter().for_each(|advice| note(advice)))?)?;
        for report in &written.reports {
            note(&extract::format_report(report));
        }
        if written.reports.iter().any(extract::is_unsafe) {
            let message = "cannot generate code for every object; nothing was imported. Leave out those above with `--exclude`";
            return Err(CommandError::Unavailable(message.to_owned()));
        }
        project::provide(&arguments.out, &written.packages, self.providers.pins()).await?;
        let text = written.files.first().map_or_default(|file| file.text.as_str());
        write_main(
            &self.main,
            &code::with_relative_directory(text, &self.input.directory, &self.relative_directory()?),
        )
    }

    /// The directory in which Terraform ran, relative to the project.
    fn relative_directory(&self) -> Result<String, CommandError> {
        let relative =
            relative_source(&self.arguments.out, &self.input.directory).map_err(ModuleError::from)?;
        Ok(relative.trim_end_matches('/').to_owned())
    }

    /// The closing message: the things that a state file cannot provide, and the next steps.
    fn advice(&self, has_changes: bool, secrets: &[Assignment]) -> String {
        let state = &self.input.state;
        let mut lines = vec![String::new()];
        if has_changes {
            lines.push("The changes above were not made. Edit the code until the plan shows only those that you want.".to_owned());
        }
        lines.extend(secrets.iter().map(|Assignment { name, .. }| {
            format!("The variable `{name}` may be secret, and has no value in the code: set `FORMWORK_VAR_{name}`, or pass `--var-file`.")
        }));
        if self.root.is_none() {
            lines.push(
            "A state has no variables, loops, `ignore_changes`, `prevent_destroy` or write-only values: copy them from your HCL."
                .to_owned(),
        );
            if !state.data_sources.is_empty() {
                let count = counted(state.data_sources.len(), "data source");
                lines.push(format!("The code has the current values of {count} as literals."));
            }
            if !state.sensitive_outputs.is_empty() {
                lines.push(format!(
                    "Sensitive outputs are left out: `{}`.",
                    state.sensitive_outputs.join("`, `")
                ));
            }
        }
        lines.push(format!(
            "Terraform still has these objects in its state: do not apply or destroy them with it.\n\n  {} plan {}{}",
            hint::program(),
            quoted_path(&self.main),
            project_flag(self.arguments.project_id.as_ref())
        ));
        lines.join("\n")
    }
}

/// Opens the session of an import.
async fn connect(global: &Global) -> Result<Session, CommandError> {
    let mut session = Session::connect(global, Need::Write).await?;
    session.check_profile()?;
    session.report_source(global, None);
    Ok(session)
}

/// Writes `main.pkl`, after marking the import as unfinished so that an ordinary `apply` rejects the file.
fn write_main(main: &Path, text: &str) -> Result<(), CommandError> {
    unfinished_import::begin(main)?;
    formwork_files::rewrite(main, text.as_bytes()).map_err(CommandError::writing(main))?;
    note(&format!("Wrote {}.", main.display()));
    Ok(())
}

/// Ends an import whose adoption was only shown, was declined or has failed.
fn incomplete(adopted: Result<Exit, CommandError>) -> Result<Exit, CommandError> {
    note(&format!("The import is not complete. To complete it, run `{} {VERB}` again.", hint::program()));
    adopted.map(Exit::changes_as_done)
}

/// The request that applies `forma`.
fn apply_command(arguments: &ImportTerraform, forma: &Forma) -> FormaCommand {
    FormaCommand {
        forma: Some(wire::write(forma)),
        places: Some(Places::from_source_map(&forma.source_map).to_json()),
        mode: Some(FormaMode::Reconcile),
        ..request(FormaCommandKind::Apply, arguments.project_id.as_deref())
    }
}

/// The workflow that shows the plan, asks for confirmation and adopts. With `simulate`, it stops after the plan.
fn workflow(
    arguments: &ImportTerraform,
    main: &Path,
    simulate: bool,
) -> Result<PlanWorkflow<'static>, CommandError> {
    static OUTPUT: FormaOutput = FormaOutput::TEXT;
    let source = RequestSource::new(Source::of_file(main)?, None);
    let options = RequestOptions::new(FormaDecisions::NONE, source, arguments.take_over);
    Ok(PlanWorkflow {
        question: "Adopt these objects?",
        simulate,
        yes: arguments.yes,
        ..PlanWorkflow::new(VERB, options, &OUTPUT)
    })
}
