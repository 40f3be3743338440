//! Translates the root module into `main.pkl`. Each draft is evaluated and compared with the state, and what fails is
//! replaced in the next one.

use super::root::Root;
use super::{Import, VERB, console, load_forma, note, targets};
use crate::args::VarFiles;
use crate::commands::answer::send_request;
use crate::commands::{module, project};
use crate::error::{CommandError, ModuleError};
use crate::ui::hint;
use formwork_api::view::decode;
use formwork_api::{HttpMethod, StateEntry};
use formwork_client::lookups::Lookups;
use formwork_core_model::{Expr, ExprLeaf};
use formwork_forma::Resource;
use formwork_hcl_import::{Draft, Lessons, Source, Target, translate};
use formwork_module_install::relative_source;
use formwork_plugin_terraform::state_file::{ProviderConfig, call_of};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::sync::Arc;

/// The file in which drafts are evaluated.
const DRAFT: &str = ".import-draft.pkl";
/// The most drafts. Each replaces at least one expression.
const MOST_DRAFTS: usize = 200;
/// The most problems that one error lists.
const MOST_LISTED: usize = 20;

fn listed(problems: &[String]) -> String {
    let mut lines: Vec<String> = problems.iter().take(MOST_LISTED).map(|it| format!("  {it}\n")).collect();
    lines.extend(
        (problems.len() > MOST_LISTED).then(|| format!("  and {} more\n", problems.len() - MOST_LISTED)),
    );
    lines.concat()
}

/// A resource's label, and its properties with null for references and secrets.
fn plain(resource: &Resource) -> (String, Value) {
    let Ok(properties) =
        resource.properties.try_map::<ExprLeaf, Infallible>(&mut |_, _| Ok(Some(Expr::Plain(Value::Null))));
    (resource.label.as_str().to_owned(), properties.and_then(Expr::into_plain).unwrap_or_default())
}

impl Import<'_> {
    /// Writes the project. `main.pkl` is written last, since its presence marks this step as done.
    pub(super) async fn translate(&self, root: &Root) -> Result<(), CommandError> {
        let arguments = self.arguments;
        self.demand_own_stack().await?;
        let targets = self.targets(root).await?;
        std::fs::create_dir_all(&arguments.out)
            .map_err(|source| CommandError::Write { path: arguments.out.clone(), source })?;
        let relative = relative_source(&arguments.out, &self.input.directory).map_err(ModuleError::from)?;
        let source = Source {
            configuration: &root.configuration,
            state: &self.input.state,
            excluded: &arguments.exclude,
            stack: &arguments.stack,
            variables: root.variables.expose(),
            classes: &root.classes,
            targets: &targets,
            modules: &root.modules,
            directory: &self.input.directory.to_string_lossy(),
            relative_directory: relative.trim_end_matches('/'),
            workspace: &self.input.workspace,
        };
        let next = |lessons: &Lessons| {
            translate(&source, lessons).map_err(|problems| {
                CommandError::Nothing(format!(
                    "nothing was imported:\n{}Check `--source`, run `terraform apply` first, or leave objects out with `--exclude`",
                    listed(&problems)
                ))
            })
        };
        let mut lessons = Lessons::default();
        let mut draft = next(&lessons)?;
        let plugins: BTreeSet<String> = targets.values().map(|it| it.plugin.clone()).collect();
        project::provide(&arguments.out, &Vec::from_iter(plugins)).await?;
        if !root.locked.is_empty() {
            module::record(&arguments.out, &Vec::from_iter(root.locked.clone()))?;
        }
        for _ in 0..MOST_DRAFTS {
            if !draft.questions.is_empty() {
                lessons.answers.extend(console::ask(root, &self.input, &draft.questions));
            } else if !draft.refusals.is_empty() || !self.learn(root, &draft, &mut lessons)? {
                break;
            }
            draft = next(&lessons)?;
        }
        for warning in &draft.warnings {
            note(&format!("warning: {warning}"));
        }
        if lessons.has_mismatch() {
            note(&format!(
                "hint: if Terraform had other variables, or an edit is not applied, put that right, delete `{}`, and import again",
                self.main.display()
            ));
        }
        if !draft.questions.is_empty() {
            return Err(CommandError::Nothing(
                "too many expressions cannot be translated; nothing was imported".to_owned(),
            ));
        }
        self.write_main(&pkl_format::format(&draft.text).unwrap_or_else(|_| draft.text.clone()))?;
        if draft.refusals.is_empty() {
            return Ok(());
        }
        Err(CommandError::Nothing(format!(
            "nothing was imported:\n{}Replace each `throw` in `{}`, and run `{} {VERB}` again",
            listed(&draft.refusals),
            self.main.display(),
            hint::program()
        )))
    }

    /// Rejects a stack with resources that the state does not have, since applying the forma would delete them.
    async fn demand_own_stack(&self) -> Result<(), CommandError> {
        let project = Vec::from_iter(self.arguments.project_id.as_deref().map(|id| ("project_id", id)));
        let entries: Vec<StateEntry> = decode(
            &send_request(self.session, HttpMethod::Get, "/state", &project, None, &Arc::default()).await?,
        )?;
        let state = &self.input.state;
        let addresses =
            state.instances.iter().chain(&state.data).map(|it| call_of(&it.address).unwrap_or(&it.address));
        let own: BTreeSet<&str> = addresses.collect();
        let calls = |label: &str| {
            let name = label.strip_prefix("module.").and_then(|rest| rest.split('[').next());
            self.root.as_ref().zip(name).is_some_and(|(root, name)| root.modules.contains_key(name))
                && call_of(label) == Some(label)
        };
        let is_other = |it: &&StateEntry| {
            it.stack == self.arguments.stack && !own.contains(it.label.as_str()) && !calls(&it.label)
        };
        match entries.iter().find(is_other) {
            Some(other) => Err(CommandError::Nothing(format!(
                "cannot import into the stack `{}`: it has other resources, such as `{}`. Choose a new stack",
                other.stack, other.label
            ))),
            None => Ok(()),
        }
    }

    async fn targets(&self, root: &Root) -> Result<BTreeMap<String, Target>, CommandError> {
        let chosen =
            targets::choose(self.session, self.arguments, &self.input, &self.providers, Some(root)).await?;
        let target = |(config, label): (&ProviderConfig, &String)| {
            let plugin = self.providers.plugin(config);
            let block = plugin.provider_block().map_err(|error| CommandError::Nothing(error.to_string()))?;
            let new = chosen.new.iter().find(|it| it.label == *label);
            let settings = new.map(|it| it.config.as_object().cloned().unwrap_or_default());
            Ok((
                config.to_string(),
                Target { label: label.clone(), plugin: plugin.settings.plugin.clone(), block, settings },
            ))
        };
        chosen.labels.iter().map(target).collect()
    }

    /// Evaluates a draft, and returns whether the next one will be better. An error that it cannot repair is shown later,
    /// when `main.pkl` is evaluated.
    fn learn(&self, root: &Root, draft: &Draft, lessons: &mut Lessons) -> Result<bool, CommandError> {
        let path = self.arguments.out.join(DRAFT);
        let unwritable = |source| CommandError::Write { path: path.clone(), source };
        formwork_files::rewrite(&path, draft.text.as_bytes()).map_err(unwritable)?;
        let given = (&VarFiles { paths: Vec::new() }, &root.secrets(&draft.text)[..]);
        let evaluated = load_forma(&path, given, "apply", "reconcile", &Lookups::default());
        std::fs::remove_file(&path).map_err(unwritable)?;
        Ok(match evaluated {
            Ok(evaluated) => {
                draft.learn_from_values(&evaluated.forma.resources.iter().map(plain).collect(), lessons)
            }
            Err(CommandError::Forma { diagnostics, .. }) => {
                let places = diagnostics.errors().filter_map(|it| it.place.as_ref());
                let lines = places.filter(|it| it.file.ends_with(DRAFT)).map(|it| it.line as usize);
                draft.learn_from_errors(&lines.collect::<Vec<_>>(), lessons)
            }
            Err(_) => false,
        })
    }
}
