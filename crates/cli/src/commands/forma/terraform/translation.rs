//! Translates the Terraform root module into `main.pkl` and the files beside it.
//!
//! The translation is repeated. Each attempt, a draft, is evaluated and compared with the state. The expressions that
//! fail or differ are recorded as corrections, and the next draft replaces them. A provider may store an argument in a form
//! of its own, so one that differs is replaced only if a plan of the adopted object changes it.

use super::providers::unreadable;
use super::root::Root;
use super::{Import, VERB, console, load_forma, note, targets, workflow, write_main};
use crate::args::VarFiles;
use crate::commands::answer::{get_as, project_query};
use crate::commands::{module, project};
use crate::error::CommandError;
use crate::ui::hint;
use crate::ui::text::counted;
use formwork_api::view::{Change, FormaResult, decode};
use formwork_api::{FormaCommand, StackOutputs, StateEntry};
use formwork_client::lookups::Lookups;
use formwork_core_model::Expr;
use formwork_core_model::wording::first_few;
use formwork_forma::Forma;
use formwork_hcl_import::{
    Corrections, Draft, MAIN, Part, Source, Target, Warning, is_remote_state, translate,
};
use formwork_plugin_terraform::state_file::{ProviderConfig, call_of};
use serde_json::{Map, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Begins the names of the files in which drafts are evaluated.
const DRAFT: &str = ".import-draft.";
/// The maximum number of drafts. Each replaces at least one expression.
const MAX_DRAFTS: usize = 200;
/// The maximum number of problems that one error lists.
const MAX_LISTED: usize = 20;

fn format_problems(problems: &[String]) -> String {
    first_few(problems, MAX_LISTED).iter().map(|line| format!("  {line}\n")).collect::<Vec<_>>().concat()
}

/// A value with null for its references and secrets.
fn plain(value: &Expr) -> Value {
    value.to_json(&|_| Value::Null)
}

/// Compares a draft's forma with the state, and returns whether the next draft will differ.
fn compare(draft: &Draft, forma: &Forma, corrections: &mut Corrections) -> bool {
    let resources = forma
        .resources
        .iter()
        .map(|resource| (resource.label.as_str().to_owned(), plain(&resource.properties)));
    let outputs = forma.stacks.iter().flat_map(|stack| &stack.outputs);
    let outputs = outputs.map(|(name, value)| (name.to_string(), plain(value)));
    let resources_differ = draft.learn_from_values(&resources.collect(), corrections);
    draft.learn_from_outputs(&outputs.collect(), corrections) || resources_differ
}

/// The closing line that counts some warnings by their causes; `None` if there are none.
fn summarise_warnings(warnings: &[Warning]) -> Option<String> {
    let mut causes: BTreeMap<&str, usize> = BTreeMap::new();
    for warning in warnings {
        *causes.entry(warning.cause.name()).or_default() += 1;
    }
    let causes: Vec<String> = causes.iter().map(|(cause, count)| format!("{count} {cause}")).collect();
    (!warnings.is_empty()).then(|| {
        format!(
            "\nThe translation has {} ({}). Review those lines: the code does not follow them.\n\
             To run the `.tf` files unchanged instead, import with `--as-is`.",
            counted(warnings.len(), "warning"),
            causes.join(", ")
        )
    })
}

/// The files of a draft under temporary names, with their imports of each other adjusted. The forma is the first.
fn trial_files(draft: &Draft) -> Vec<Part> {
    let forma = (MAIN, &draft.text);
    let files = std::iter::once(forma).chain(draft.parts.iter().map(|part| (part.name.as_str(), &part.text)));
    let renamed = |(name, text): (&str, &String)| {
        let mut text = text.clone();
        for Part { name, .. } in &draft.parts {
            let stem = name.trim_end_matches(".pkl");
            text = text
                .replace(&format!("import \"{name}\"\n"), &format!("import \"{name}\" as {stem}\n"))
                .replace(&format!("import \"{name}\""), &format!("import \"{DRAFT}{name}\""))
                .replace(&format!("import(\"{name}\")"), &format!("import(\"{DRAFT}{name}\")"));
        }
        Part { name: format!("{DRAFT}{name}"), text }
    };
    files.map(renamed).collect()
}

/// Whether a file is one that a translation writes beside its forma.
fn is_translation(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "pkl")
        && formwork_diagnostics::text::read(path).is_ok_and(|text| text.starts_with("// Translated from "))
}

fn formatted(text: &str) -> String {
    pkl_format::format(text).unwrap_or_else(|_| text.to_owned())
}

/// The formatted text of a draft's file that declares the variables.
fn settings_of(draft: &Draft) -> String {
    let texts = std::iter::once(&draft.text).chain(draft.parts.iter().map(|part| &part.text));
    texts.filter(|text| text.contains("class Settings {")).map(|text| formatted(text)).collect()
}

/// Whether a planned change sets another value for the argument `key`.
fn changes_argument(change: &Change, key: &str) -> bool {
    let mut properties = change.details.properties.iter().flatten();
    change.action != "no-op" && properties.any(|property| property.name == key)
}

/// The inputs of a translation that are gathered once, and its results so far.
pub(super) struct Translation {
    targets: BTreeMap<String, Target>,
    stacks: BTreeMap<String, Map<String, Value>>,
    taken_files: BTreeSet<String>,
    corrections: Corrections,
    /// The warnings that have been printed.
    warnings: Vec<Warning>,
}

impl Translation {
    /// The closing lines about the warnings, if there are any.
    pub(super) fn summary(&self) -> Option<String> {
        summarise_warnings(&self.warnings)
    }
}

impl Import<'_> {
    /// Writes the project. `main.pkl` is written last, since its presence marks this step as done.
    pub(super) async fn translate(
        &self,
        root: &Root,
        lookups: &Lookups,
    ) -> Result<Translation, CommandError> {
        let arguments = self.arguments;
        self.check_stack_has_no_other_resources().await?;
        let targets = self.targets(root).await?;
        std::fs::create_dir_all(&arguments.out).map_err(CommandError::writing(&arguments.out))?;
        let stacks = self.stack_outputs().await?;
        let entries = std::fs::read_dir(&arguments.out).into_iter().flatten().flatten();
        let taken_files = entries.map(|entry| entry.file_name().to_string_lossy().into_owned()).collect();
        let plugins: BTreeSet<String> = targets.values().map(|target| target.plugin.clone()).collect();
        let mut translation = Translation {
            targets,
            stacks,
            taken_files,
            corrections: Corrections::default(),
            warnings: Vec::new(),
        };
        let first = self.draft(root, &translation)?;
        project::provide(&arguments.out, &Vec::from_iter(plugins), self.providers.pins()).await?;
        if !root.locked.is_empty() {
            module::record(&arguments.out, &Vec::from_iter(root.locked.clone()))?;
        }
        let draft = self.improve(root, lookups, &mut translation, first)?;
        for part in &draft.parts {
            let path = self.write_beside(&part.name, &formatted(&part.text))?;
            note(&format!("Wrote {}.", path.display()));
        }
        write_main(&self.main, &formatted(&draft.text))?;
        for name in translation.taken_files.iter().filter(|name| is_translation(&arguments.out.join(name))) {
            note(&format!("`{name}` is from an earlier import, and this one does not use it."));
        }
        // With refusals the files are still written, so that the user can complete them.
        if draft.refusals.is_empty() {
            return Ok(translation);
        }
        Err(CommandError::Unavailable(format!(
            "nothing was imported:\n{}Replace each `throw` in `{}`, and run `{} {VERB}` again. Or import into a new directory with `--as-is`",
            format_problems(&draft.refusals),
            if draft.parts.is_empty() { &self.main } else { &arguments.out }.display(),
            hint::program()
        )))
    }

    /// Plans the adopted objects, and rewrites the code if a provider would change an argument that differs from the
    /// state. Returns whether it did.
    pub(super) async fn settle_doubts(
        &self,
        root: &Root,
        lookups: &Lookups,
        translation: &mut Translation,
        request: &FormaCommand,
    ) -> Result<bool, CommandError> {
        if !translation.corrections.has_doubts() {
            return Ok(false);
        }
        let planned = self.plan_quietly(request).await?;
        let is_changed = |label: &str, key: &str| {
            planned
                .plan
                .changes
                .iter()
                .any(|change| change.logical_id == label && changes_argument(change, key))
        };
        if !translation.corrections.learn_from_plan(is_changed) {
            return Ok(false);
        }
        let next = self.draft(root, translation)?;
        let draft = self.improve(root, lookups, translation, next)?;
        for part in &draft.parts {
            self.write_beside(&part.name, &formatted(&part.text))?;
        }
        self.write_beside(MAIN, &formatted(&draft.text))?;
        Ok(true)
    }

    /// The plan of a request, which is not shown.
    pub(super) async fn plan_quietly(&self, request: &FormaCommand) -> Result<FormaResult, CommandError> {
        let request = FormaCommand { simulate: true, ..request.clone() };
        Ok(decode(
            &workflow(self.arguments, &self.main, true)?
                .submit(self.session, &request, None, &Arc::default())
                .await?,
        )?)
    }

    /// Translates the root module with the corrections so far.
    fn draft(&self, root: &Root, translation: &Translation) -> Result<Draft, CommandError> {
        let source = Source {
            configuration: &root.configuration,
            state: &self.input.state,
            excluded: &self.arguments.exclude,
            stack: &self.arguments.stack,
            variables: root.variables.expose(),
            classes: &root.classes,
            targets: &translation.targets,
            modules: &root.modules,
            directory: &self.input.directory.to_string_lossy(),
            relative_directory: &self.relative_directory()?,
            workspace: &self.input.workspace,
            stacks: &translation.stacks,
            taken_files: &translation.taken_files,
        };
        translate(&source, &translation.corrections).map_err(|problems| {
            CommandError::Unavailable(format!(
                "nothing was imported:\n{}Check `--source`, run `terraform apply` first, or leave objects out with `--exclude`",
                format_problems(&problems)
            ))
        })
    }

    /// Improves a draft until nothing more is learnt, and prints its new warnings. Its questions are expressions for
    /// Terraform's console to evaluate, and its refusals are code that cannot be translated.
    fn improve(
        &self,
        root: &Root,
        lookups: &Lookups,
        translation: &mut Translation,
        mut draft: Draft,
    ) -> Result<Draft, CommandError> {
        for _ in 0..MAX_DRAFTS {
            if let Some(environment) = &self.environment {
                environment.write_values(root, &settings_of(&draft))?;
            }
            let corrections = &mut translation.corrections;
            if !draft.questions.is_empty() {
                corrections.answers.extend(console::ask(root, &self.input, &draft.questions));
            } else if !draft.refusals.is_empty() || !self.learn(root, lookups, &draft, corrections)? {
                break;
            }
            draft = self.draft(root, translation)?;
        }
        draft.warnings.extend(root.workspace_warnings(&self.input));
        for warning in draft.warnings.iter().filter(|warning| !translation.warnings.contains(warning)) {
            note(&format!("warning: {warning}"));
        }
        translation.warnings.clone_from(&draft.warnings);
        if translation.corrections.has_mismatch() {
            note(&format!(
                "hint: if Terraform had other variables, or an edit is not applied, put that right, delete `{}`, and import again",
                self.main.display()
            ));
        }
        if !draft.questions.is_empty() {
            return Err(CommandError::Unavailable(
                "too many expressions cannot be translated; nothing was imported. Try `--as-is`".to_owned(),
            ));
        }
        Ok(draft)
    }

    /// Writes a file beside the forma, and returns its path.
    fn write_beside(&self, name: &str, text: &str) -> Result<PathBuf, CommandError> {
        let path = self.arguments.out.join(name);
        formwork_files::rewrite(&path, text.as_bytes()).map_err(CommandError::writing(&path))?;
        Ok(path)
    }

    /// The outputs of the existing stacks, if the state has read those of another state.
    async fn stack_outputs(&self) -> Result<BTreeMap<String, Map<String, Value>>, CommandError> {
        if !self.input.state.data.iter().any(|instance| is_remote_state(&instance.provider_type)) {
            return Ok(BTreeMap::new());
        }
        let project = project_query(self.arguments.project_id.as_deref());
        let stacks: Vec<StackOutputs> = get_as(self.session, "/outputs", &project).await?;
        let outputs = |StackOutputs { stack, mut outputs, secret, .. }| {
            outputs.extend(secret.into_iter().map(|name| (name, Value::Null)));
            (stack, outputs)
        };
        Ok(stacks.into_iter().map(outputs).collect())
    }

    /// Rejects a stack with resources that the state does not have, since applying the forma would delete them.
    async fn check_stack_has_no_other_resources(&self) -> Result<(), CommandError> {
        let project = project_query(self.arguments.project_id.as_deref());
        let entries: Vec<StateEntry> = get_as(self.session, "/state", &project).await?;
        let state = &self.input.state;
        let addresses = state
            .instances
            .iter()
            .chain(&state.data)
            .map(|instance| call_of(&instance.address).unwrap_or(&instance.address));
        let own: BTreeSet<&str> = addresses.collect();
        // A module call in the configuration is expected even if the state has no objects in it.
        let calls = |label: &str| {
            let name = label.strip_prefix("module.").and_then(|rest| rest.split('[').next());
            self.root.as_ref().zip(name).is_some_and(|(root, name)| root.modules.contains_key(name))
                && call_of(label) == Some(label)
        };
        let is_other = |entry: &&StateEntry| {
            entry.stack == self.arguments.stack && !own.contains(entry.label.as_str()) && !calls(&entry.label)
        };
        match entries.iter().find(is_other) {
            Some(other) => Err(CommandError::Unavailable(format!(
                "cannot import into the stack `{}`: it has other resources, such as `{}`. Choose a new stack",
                other.stack, other.label
            ))),
            None => Ok(()),
        }
    }

    /// Chooses the target of each provider configuration, and describes it for the translator.
    async fn targets(&self, root: &Root) -> Result<BTreeMap<String, Target>, CommandError> {
        let chosen =
            targets::choose(self.session, self.arguments, &self.input, &self.providers, Some(root)).await?;
        let to_target = |(config, label): (&ProviderConfig, &String)| {
            let plugin = self.providers.plugin(config);
            let block = plugin.provider_block().map_err(unreadable)?;
            let new = chosen.new.iter().find(|target| target.label == *label);
            let settings = new.map(|target| target.config.as_object().cloned().unwrap_or_default());
            Ok((
                config.to_string(),
                Target { label: label.clone(), plugin: plugin.settings.plugin.clone(), block, settings },
            ))
        };
        chosen.labels.iter().map(to_target).collect()
    }

    /// Evaluates a draft, records its errors and differences in `corrections`, and returns whether the next draft will be
    /// better. An error that cannot be repaired is shown later, when `main.pkl` is evaluated.
    ///
    /// A lookup (the read of a data source) that fails stops the import. Replacing it with literal values would make
    /// a passing problem, such as missing credentials, permanent.
    fn learn(
        &self,
        root: &Root,
        lookups: &Lookups,
        draft: &Draft,
        corrections: &mut Corrections,
    ) -> Result<bool, CommandError> {
        let files = trial_files(draft);
        let written = files.iter().map(|file| self.write_beside(&file.name, &file.text));
        let paths = written.collect::<Result<Vec<_>, _>>()?;
        let code: String = files.iter().map(|file| file.text.as_str()).collect();
        let secrets = root.secrets(&code);
        let evaluated =
            load_forma(&paths[0], &VarFiles { paths: Vec::new() }, &secrets, "apply", "reconcile", lookups);
        for path in paths {
            std::fs::remove_file(&path).map_err(CommandError::writing(path))?;
        }
        let error = match evaluated {
            Ok(evaluated) => return Ok(compare(draft, &evaluated.forma, corrections)),
            Err(error) => error,
        };
        let CommandError::Forma { diagnostics, .. } = &error else {
            return if draft.has_lookups() { Err(error) } else { Ok(false) };
        };
        // Map each error to its file and line in the draft.
        let places = diagnostics.errors().filter_map(|error| error.place.as_ref());
        let lines: Vec<(String, usize)> = places
            .filter_map(|place| Some((place.file.rsplit_once(DRAFT)?.1.to_owned(), place.line as usize)))
            .collect();
        if let Some(address) = draft.lookup_at(&lines) {
            note(&format!(
                "`{address}` cannot be read, so nothing was imported. Fix the error below, or pass `--exclude {address}` to \
                 use the state's values."
            ));
            return Err(error);
        }
        Ok(draft.learn_from_errors(&lines, corrections))
    }
}
