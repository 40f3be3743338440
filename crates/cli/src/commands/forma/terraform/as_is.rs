//! `import terraform --as-is`: adopts a whole state, and writes a forma that points at its root module.

use super::provider_versions::VersionChooser;
use super::source::{DEFAULT_WORKSPACE, Input, selected_workspace};
use super::{
    VERB, apply_command, as_is_environment, connect, environment, incomplete, note, workflow, write_main,
};
use crate::args::{Global, ImportTerraform, VarFiles};
use crate::commands::forma::work::PlanWorkflow;
use crate::commands::forma::{load_forma, lookups, project_flag, quoted_path, sent_code, unfinished_import};
use crate::commands::project;
use crate::commands::root::{self, Backend, Root};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::session::Session;
use crate::ui::hint;
use crate::ui::text::counted;
use formwork_api::FormaMode;
use formwork_client::forma::Evaluated;
use formwork_client::project::lock::Lock;
use formwork_client::state_addresses::initialised_state;
use formwork_forma::extract::write::TerraformInstance;
use formwork_forma::{Adoption, Forma, Resource};
use formwork_hcl_import::MAIN;
use formwork_module_install::Bundle;
use formwork_plugin_terraform::module::instance_of_root;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Imports a root with its state, or else as a new one.
pub(super) async fn import(
    global: &Global,
    arguments: &ImportTerraform,
    input: Option<&Input>,
) -> Result<Exit, CommandError> {
    let out = &arguments.out;
    std::fs::create_dir_all(out).map_err(CommandError::writing(&out))?;
    let root = Root::read(out, arguments.source.as_deref().unwrap_or(Path::new(".")))?;
    let workspace =
        input.map(|input| input.workspace.clone()).or_else(|| selected_workspace(&root.directory));
    let workspace = workspace.unwrap_or_else(|| DEFAULT_WORKSPACE.to_owned());
    let backend = Backend::from_root(&root, &workspace);
    if let Some(backend) = backend.as_ref().filter(|_| input.is_none() && !arguments.new) {
        return Err(CommandError::Argument(format!(
            "{backend} may have objects. Pass it as STATE, as in `terraform state pull | {} {VERB} - …`. If the root is new, \
             pass `--new`",
            hint::program()
        )));
    }
    let bundle = root.fetch(&arguments.var_file, arguments.sources.registry.as_deref()).await?;
    let environment = as_is_environment::open(global, arguments, &root, &workspace)?;
    let import = AsIs { arguments, input, main: out.join(MAIN), root, workspace, backend, environment };
    Box::pin(import.write_project(&bundle)).await?;
    let session = connect(global).await?;
    let outcome = Box::pin(import.adopt(&session, &bundle)).await;
    session.leave().await;
    outcome
}

/// One such import.
struct AsIs<'a> {
    arguments: &'a ImportTerraform,
    input: Option<&'a Input>,
    main: PathBuf,
    root: Root,
    workspace: String,
    backend: Option<Backend>,
    /// The environment that names its stack, workspace and variable files.
    environment: Option<String>,
}

impl AsIs<'_> {
    /// Installs the providers, and writes the files of the project that do not exist yet.
    async fn write_project(&self, bundle: &Bundle) -> Result<(), CommandError> {
        let ImportTerraform { out, sources, .. } = self.arguments;
        let pins = root::missing_providers(&self.root, bundle, sources).await?;
        // The state may have objects of a provider that the code no longer names.
        let mut chooser = VersionChooser { lock: Lock::read(out)?.unwrap_or_default().with(&pins), pins };
        let instances = self.input.iter().flat_map(|input| &input.state.instances);
        let mut unnamed: BTreeSet<_> = instances.map(|instance| &instance.provider.source).collect();
        unnamed.retain(|source| !bundle.constraints.keys().any(|named| source.ends_with(named.as_str())));
        for source in unnamed {
            chooser.plugin(source, &self.root.directory, sources).await?;
        }
        crate::context::use_providers(chooser.lock.with(&chooser.pins).provider_versions());
        let names: Vec<String> = chooser.pins.iter().map(|(name, _)| name.clone()).collect();
        project::provide(out, &names, &chooser.pins).await?;
        if self.main.symlink_metadata().is_ok() {
            note(&format!("Using the existing {}.", self.main.display()));
            return Ok(());
        }
        write_main(&self.main, &self.code())
    }

    fn code(&self) -> String {
        let path = Value::from(self.root.source.as_str());
        let stack = Value::from(self.arguments.stack.as_str());
        let default = if self.environment.is_some() {
            String::new()
        } else {
            format!(" = new {{ rootStack = {stack} }}")
        };
        format!(
            r#"extends "@formae/forma.pkl"

import "@formae/formae.pkl"
import "@formae/terraform.pkl"

properties: terraform.RootSettings{default}

local root = new terraform.RootDirectory {{
  path = {path}
  workspace = properties.rootWorkspace
  varFiles = properties.rootVarFiles
}}

forma {{
  new formae.Stack {{ label = properties.rootStack; outputs = root.outputs }}
  new formae.Target {{ label = properties.rootStack; config = root.config }}
  root
}}
"#
        )
    }

    /// Adopts the state, and plans the forma. A root without a state is not planned, since its inputs may not exist yet.
    async fn adopt(&self, session: &Session, bundle: &Bundle) -> Result<Exit, CommandError> {
        let arguments = self.arguments;
        let lookups = lookups::through(session, arguments.project_id.as_ref(), arguments.take_over);
        let lookups = if self.input.is_some() { lookups } else { lookups.unlinked() };
        // An environment names the files, but cannot name a pipe.
        let mut paths = arguments.var_file.clone();
        paths.retain(|path| self.environment.is_none() || formwork_client::files::is_pipe(path));
        let Evaluated { mut forma, drawn } =
            load_forma(&self.main, &VarFiles { paths }, &arguments.property, "apply", "reconcile", &lookups)?;
        let call = self.declared(&forma)?;
        let label = call.label.clone();
        let adoption = self.input.map(|input| self.adoption(call, input)).transpose()?;
        let is_repeated = root::is_managed(session, &forma, call, arguments.project_id.as_deref()).await?;
        sent_code::send(session, &forma, arguments.project_id.as_deref()).await?;
        let plain = apply_command(arguments, &forma);
        for state in forma.root_states.iter_mut().filter(|state| state.stack == arguments.stack) {
            initialised_state(state, &self.root.directory, &self.workspace);
            state.is_new = self.input.is_none() && state.label == label.as_str();
        }
        if self.input.is_some() || self.backend.is_some() && !is_repeated {
            let mut work = workflow(arguments, &self.main, arguments.simulate)?;
            forma.selection.adopt = Vec::from_iter(adoption);
            let mut command = apply_command(arguments, &forma);
            if self.input.is_none() {
                // A patch without resources records only that the root is new.
                let stacks = json!([{ "Label": arguments.stack }]);
                command.forma = Some(json!({ "Stacks": stacks, "RootStates": forma.root_states }));
                command.mode = Some(FormaMode::Patch);
                work.question = "Add this root module?";
            }
            let adopted = work.run(session, command, Arc::clone(&drawn)).await;
            if arguments.simulate || !matches!(adopted, Ok(Exit::Done)) {
                return incomplete(adopted);
            }
        }
        unfinished_import::end(&self.main)?;
        if let Some(name) = &self.environment {
            environment::finish(&arguments.out, name)?;
        }
        if self.input.is_none() {
            note(&format!("\n{}\n{}", self.summary(is_repeated), self.advice(bundle, false)));
            return Ok(Exit::Done);
        }
        note(&format!("\n{} Planning {}:", self.summary(is_repeated), self.main.display()));
        let work = PlanWorkflow { verb: "plan", ..workflow(arguments, &self.main, true)? };
        let planned = work.run(session, plain, drawn).await;
        note(&self.advice(bundle, matches!(planned, Ok(Exit::Changes))));
        planned.map(|_| Exit::Done)
    }

    /// The sentence that says what became of the state.
    fn summary(&self, is_repeated: bool) -> String {
        let stack = &self.arguments.stack;
        match self.input {
            None => format!("The root module belongs to the stack `{stack}`."),
            Some(_) if is_repeated => format!(
                "warning: the stack `{stack}` has this root already, and keeps its own state. To replace that, remove the root \
                 with `{} state rm`, and import again.",
                hint::program()
            ),
            Some(input) => format!("Adopted {} into the stack `{stack}`.", counted(input.total, "resource")),
        }
    }

    /// The root that a forma declares for this import.
    fn declared<'f>(&self, forma: &'f Forma) -> Result<&'f Resource, CommandError> {
        let stack = &self.arguments.stack;
        let is_meant = |call: &&Resource| {
            *call.stack == **stack
                && root::property(call, "source").as_ref() == Some(&self.root.source)
                && root::property(call, "workspace").as_ref() == Some(&self.workspace)
        };
        forma.resources.iter().find(is_meant).ok_or_else(|| {
            CommandError::Unavailable(format!(
                "`{}` exists, and does not declare the root module `{}` with the workspace `{}` in the stack `{stack}`; nothing \
                 was imported. Choose another `--out`",
                self.main.display(),
                self.root.source,
                self.workspace
            ))
        })
    }

    /// The adoption of the state by a root.
    fn adoption(&self, call: &Resource, input: &Input) -> Result<Adoption, CommandError> {
        let state =
            serde_json::from_str(input.text.expose().trim_start_matches('\u{feff}')).map_err(|_| {
                CommandError::Unavailable("the state is not valid JSON; nothing was imported".to_owned())
            })?;
        Ok(Adoption {
            stack: self.arguments.stack.clone(),
            type_name: call.type_name.clone(),
            label: call.label.clone(),
            instance: TerraformInstance::new(instance_of_root(&state).into_exposed()),
        })
    }

    /// The closing message.
    fn advice(&self, bundle: &Bundle, has_changes: bool) -> String {
        let mut lines = vec![String::new()];
        if has_changes {
            lines.push("The changes above were not made.".to_owned());
        }
        let names = bundle.variables.iter().map(|variable| format!("TF_VAR_{}", variable.name));
        let flags = self.arguments.property.iter().map(|flag| format!("-p {}=…", flag.name));
        let set: Vec<String> = names.filter(|name| std::env::var_os(name).is_some()).chain(flags).collect();
        if !set.is_empty() {
            lines.push(format!("Later commands need `{}` too.", set.join("`, `")));
        }
        if let Some(backend) = &self.backend {
            lines.push(backend.retirement());
        } else if self.input.is_some() {
            lines.push("Formwork never writes the old state. Move it to your backups, and do not apply or destroy with it.".to_owned());
        }
        lines.push(format!(
            "Commit the new files, and go on editing the `.tf` files.\n\n  {} plan {}{}",
            hint::program(),
            quoted_path(&self.main),
            project_flag(self.arguments.project_id.as_ref())
        ));
        lines.join("\n")
    }
}
