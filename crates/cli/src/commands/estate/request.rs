//! The arguments of a command on roots.

use crate::args::{AllFlags, Assignment, Command, FormaDecisions, FormaOutput, Global, Static, VarFiles};
use crate::commands::forma::all;
use crate::error::CommandError;
use crate::ui::hint;
use formwork_api::{FormaMode, OnDependents, OnFailure};
use formwork_client::project::Refresh;
use formwork_estate::{Purpose, Scope, Settings};
use formwork_secret::Secret;
use std::path::Path;

/// The arguments that the commands share.
#[expect(clippy::struct_excessive_bools, reason = "flags of a command line")]
pub(super) struct Request<'a> {
    pub(super) purpose: Purpose,
    pub(super) all: &'a AllFlags,
    pub(super) settings: Settings,
    pub(super) output: &'a FormaOutput,
    pub(super) plan: Option<&'a Path>,
    pub(super) plan_out: Option<&'a Path>,
    pub(super) only_looks: bool,
    pub(super) yes: bool,
    pub(super) detailed_exitcode: bool,
    pub(super) all_properties: bool,
    pub(super) keeps_drift: Option<bool>,
    pub(super) forced: Option<Vec<String>>,
    var_files: &'a VarFiles,
    variables: &'a [Assignment],
}

impl<'a> Request<'a> {
    /// The request of a command that names no source. That may still be about formae.
    pub(super) fn from_command(command: &'a Command) -> Option<Self> {
        let Command::Static(command) = command else { return None };
        Some(match command {
            Static::Apply(apply) if apply.forma.file.is_none() => Self {
                plan: apply.plan.as_deref(),
                plan_out: apply.plan_out.as_deref(),
                only_looks: apply.only_looks(),
                yes: apply.yes,
                detailed_exitcode: apply.detailed_exitcode,
                all_properties: apply.all_properties,
                keeps_drift: apply.keeps_drift(),
                forced: (apply.forces_all() || !apply.forced().is_empty()).then(|| apply.forced().to_vec()),
                ..Self::new(
                    Purpose::Apply,
                    &apply.forma.all,
                    &apply.forma.var_files,
                    &apply.forma.property,
                    &apply.output,
                )
            },
            Static::Destroy(destroy)
                if destroy.forma.file.is_none() && destroy.stack.is_none() && destroy.query.is_none() =>
            {
                Self {
                    plan_out: destroy.plan_out.as_deref(),
                    only_looks: destroy.simulate || destroy.plan_out.is_some(),
                    yes: destroy.yes,
                    ..Self::new(
                        Purpose::Destroy,
                        &destroy.forma.all,
                        &destroy.forma.var_files,
                        &destroy.forma.property,
                        &destroy.output,
                    )
                }
            }
            Static::Drift(drift) if drift.all.is_given() => Self {
                detailed_exitcode: drift.detailed_exitcode,
                keeps_drift: Some(false),
                ..Self::new(Purpose::Drift, &drift.all, &drift.var_files, &drift.property, &drift.output)
            },
            _ => return None,
        })
    }

    fn new(
        purpose: Purpose,
        all: &'a AllFlags,
        var_files: &'a VarFiles,
        variables: &'a [Assignment],
        output: &'a FormaOutput,
    ) -> Self {
        let value = |own: &Assignment| {
            (own.name.clone(), Secret::new(own.value.clone().unwrap_or_else(|| "true".to_owned())))
        };
        let mut settings = Settings {
            workspace: all.workspace.clone(),
            var_files: var_files.paths.clone(),
            variables: variables.iter().map(value).collect(),
            ..Settings::default()
        };
        all.backend_config.iter().for_each(|setting| settings.add_backend(setting));
        Self {
            purpose,
            all,
            settings,
            output,
            plan: None,
            plan_out: None,
            only_looks: true,
            yes: false,
            detailed_exitcode: false,
            all_properties: false,
            keeps_drift: None,
            forced: None,
            var_files,
            variables,
        }
    }

    pub(super) fn verb(&self) -> &'static str {
        if self.purpose == Purpose::Destroy { "destroy" } else { "apply" }
    }

    pub(super) fn scope(&self) -> Scope<'_> {
        Scope {
            is_single: !self.all.is_given(),
            from: self.all.from.as_deref(),
            since: self.all.since.as_deref(),
        }
    }

    /// The suggested command that applies the same roots.
    pub(super) fn apply_command(&self) -> String {
        let workspace = self
            .settings
            .workspace
            .as_deref()
            .map_or_default(|name| format!(" --workspace {}", crate::ui::text::shell_word(name)));
        // A backend's settings may be secret.
        let backend = if self.all.backend_config.is_empty() { "" } else { " --backend-config …" };
        all::apply_command(self.all.from.as_deref(), self.var_files, self.variables, None)
            + &workspace
            + backend
    }

    /// Rejects the arguments that roots cannot follow while they keep their own states.
    pub(super) fn check(&self, global: &Global, command: &Command) -> Result<(), CommandError> {
        let usage = |message: &str| Err(CommandError::Argument(message.to_owned()));
        if self.purpose == Purpose::Destroy && self.all.since.is_some() {
            return usage(
                "`destroy` does not take `--since`. Run it in the directory of the roots to destroy, or pass `--from`",
            );
        } else if self.output.terraform_json.is_some() {
            return usage(
                "`--terraform-json` cannot join these roots. Use `--json`, or run `tofu show -json` for each",
            );
        } else if self.detailed_exitcode && !self.only_looks {
            return usage("`--detailed-exitcode` requires `--dry-run` or `--plan-out`");
        }
        let decides = |decisions: &FormaDecisions| {
            [("--adopt", !decisions.adopt.is_empty()), ("--discard", !decisions.discard.is_empty())]
        };
        let mut flags = vec![
            ("--message", global.message.is_some()),
            ("--emergency", global.emergency.is_some()),
            ("rules/", !crate::commands::rules::to_send(command)?.is_empty()),
        ];
        match command {
            Command::Static(Static::Apply(apply)) => {
                flags.extend(decides(&apply.decisions).into_iter().chain([
                    ("--submit", apply.submit),
                    ("--review", apply.review.is_some()),
                    ("--stack", apply.stack.is_some()),
                    ("--mode patch", apply.mode() == FormaMode::Patch),
                    ("--refresh", apply.refresh().is_some_and(|which| which != Refresh::All)),
                    ("--replace", !apply.replace.is_empty()),
                    ("--delete-first", !apply.delete_first.is_empty()),
                    ("--only", !apply.only.is_empty()),
                    ("--exclude", !apply.exclude.is_empty()),
                    ("--readdress", !apply.readdress.is_empty()),
                    ("--update-adopted", apply.update_adopted),
                    ("--on-failure", apply.restores() || apply.on_failure() != OnFailure::Keep),
                    ("--on-dependents", apply.on_dependents() != OnDependents::Abort),
                    ("--take-over", apply.take_over),
                    ("--project-id", apply.project_id.is_some()),
                ]));
            }
            Command::Static(Static::Destroy(destroy)) => {
                flags.extend(decides(&destroy.decisions).into_iter().chain([
                    ("--submit", destroy.submit),
                    ("--only", !destroy.only.is_empty()),
                    ("--on-dependents", destroy.on_dependents() != OnDependents::Abort),
                    ("--take-over", destroy.take_over),
                    ("--project-id", destroy.project_id.is_some()),
                ]));
            }
            Command::Static(Static::Drift(drift)) => flags.push(("--project-id", drift.project_id.is_some())),
            _ => {}
        }
        let Some((flag, _)) = flags.into_iter().find(|(_, is_given)| *is_given) else { return Ok(()) };
        usage(&format!(
            "`{flag}` needs Formwork's state, and these roots keep their own. Leave it out, or import each root with `tofu \
             state pull | {} import terraform - --as-is --source . --stack NAME --out .`",
            hint::program_for_new_project()
        ))
    }
}
