//! Loads, plans and edits the source file that `drift` compares live objects with.
//!
//! The source is a forma, or the template of a formation.

use super::findings::Findings;
use super::sharing::{self, Sharing};
use crate::args::{self, Drift};
use crate::commands::request::{Body, parse_template, template_in, unreadable};
use crate::commands::{forma, template_values};
use crate::context::context;
use crate::error::{CommandError, SourceText};
use crate::session::Session;
use crate::ui::activity::{self, Phase};
use crate::ui::hint;
use crate::ui::text::shell_word;
use formwork_absorb::{Absorbed, Drifted, Guard};
use formwork_api::{Client, HttpMethod};
use formwork_client::context::Context;
use formwork_client::forma::{
    Absorber, Evaluated, FormaHost, FormaInput, Neighbours, conceal_parameters, conceal_secrets, evaluate,
    evaluate_edited,
};
use formwork_core_model::SourceRange;
use formwork_forma::Forma;
use formwork_formation::Document;
use std::path::{Path, PathBuf};

/// A loaded source file, which can be planned and edited.
pub(super) struct Source {
    file: PathBuf,
    parsed: ParsedSource,
}

enum ParsedSource {
    Forma(Box<FormaHost>, Box<Evaluated>),
    Template(SourceText, Document),
}

impl Source {
    /// Loads the source that the arguments name, if any.
    pub(super) fn from_arguments(session: &Session, arguments: &Drift) -> Result<Option<Self>, CommandError> {
        Self::in_context(context(), session, arguments)
    }

    /// Like [`Self::from_arguments`], in a given context, whose observer gets the warnings of the evaluation.
    pub(super) fn in_context(
        context: Context,
        session: &Session,
        arguments: &Drift,
    ) -> Result<Option<Self>, CommandError> {
        let named = arguments.file.clone().or_else(|| arguments.absorb.then(|| args::DEFAULT_FORMA.into()));
        let Some(file) = named else { return Ok(None) };
        let is_forma = file.extension().is_some_and(|extension| extension == "pkl");
        let wrong = |message: &str| Err(CommandError::Argument(message.to_owned()));
        let parsed = match (is_forma, arguments.formation()) {
            (true, Some(_)) => {
                return wrong(
                    "a formation's source is a template, not a forma: pass the template with `--file`",
                );
            }
            (false, None) => {
                return wrong("cannot tell which formation the template belongs to: pass the formation's id");
            }
            _ if file.as_os_str() == "-" => return wrong("`--file` must name a file"),
            (true, None) => ParsedSource::forma(context, session, &file, arguments)?,
            (false, Some(_)) => ParsedSource::template(&file)?,
        };
        Ok(Some(Self { file, parsed }))
    }

    /// The source location of a resource, or of one of its properties.
    pub(super) fn place(
        &self,
        stack: &str,
        type_name: &str,
        label: &str,
        property: Option<&str>,
    ) -> Option<SourceRange> {
        match &self.parsed {
            ParsedSource::Template(_, document) => document.declared_at(label, property),
            ParsedSource::Forma(_, evaluated) => {
                place_in(&evaluated.forma, stack, type_name, label, property)
            }
        }
    }

    /// Whether the source declares resources in a stack. Always true for a template, whose stack has no name.
    fn has_stack(&self, stack: Option<&str>) -> bool {
        let ParsedSource::Forma(_, evaluated) = &self.parsed else { return true };
        evaluated.forma.resources.iter().any(|resource| Some(&*resource.stack) == stack)
    }

    /// The evaluated source, if it is a forma.
    pub(super) fn forma(&self) -> Option<&Forma> {
        if let ParsedSource::Forma(_, evaluated) = &self.parsed { Some(&evaluated.forma) } else { None }
    }

    /// The source's text, if it is a template.
    pub(super) fn template(&self) -> Option<&SourceText> {
        if let ParsedSource::Template(text, _) = &self.parsed { Some(text) } else { None }
    }

    /// Finds the other stacks or formations that are applied from the source.
    pub(super) async fn sharing(
        &self,
        session: &Session,
        arguments: &Drift,
    ) -> Result<Sharing, CommandError> {
        Ok(match &self.parsed {
            ParsedSource::Forma(host, evaluated) => {
                let stacks = sharing::stacks(session, arguments).await?;
                let unlisted = sharing::unlisted_environments(&stacks);
                let input = input(&self.file, arguments);
                let neighbours = Neighbours::find(host, &evaluated.forma, &input, stacks)?;
                Sharing::Stacks(neighbours.with_unlisted_environments(
                    &unlisted,
                    host,
                    &evaluated.forma,
                    &input,
                ))
            }
            ParsedSource::Template(_, document) => {
                let id = arguments.formation().unwrap_or_default();
                let mut names = sharing::formations(session, id, &document.value).await?;
                // Another environment may deploy the template to a state that this command does not see.
                if names.is_empty() && session.client_in_environment().is_some() {
                    let unlisted =
                        sharing::unlisted_environments(&sharing::stacks(session, arguments).await?);
                    names.extend(unlisted.iter().filter_map(|other| other.environment()).map(str::to_owned));
                }
                Sharing::Formations(names)
            }
        })
    }

    /// Edits the source in memory to match the drifted resources. Only with `may_share` may that change its other users.
    pub(super) fn absorb<'d>(
        &self,
        drifted: &'d [Drifted],
        arguments: &Drift,
        sharing: &Sharing,
        may_share: bool,
    ) -> Result<Absorbed<'d>, CommandError> {
        let guard: Guard<'_> = &|edited| if may_share { Ok(()) } else { sharing.check(edited) };
        match &self.parsed {
            ParsedSource::Forma(host, evaluated) => {
                let neighbours = if let Sharing::Stacks(neighbours) = sharing {
                    neighbours
                } else {
                    &Neighbours::default()
                };
                let absorber = Absorber {
                    host,
                    forma: &evaluated.forma,
                    input: input(&self.file, arguments),
                    neighbours,
                };
                Ok(absorber.absorb(drifted, guard)?)
            }
            ParsedSource::Template(SourceText { name, text }, _) => {
                formwork_formation::absorb(name, text, drifted, guard)
                    .map_err(|_| unreadable(name, text.as_bytes()))
            }
        }
    }

    /// Finds the drift in the selected stacks that the source lacks, with the edits in `absorbed` if given.
    pub(super) async fn findings(
        &self,
        session: &Session,
        arguments: &Drift,
        absorbed: Option<&Absorbed<'_>>,
    ) -> Result<Findings, CommandError> {
        let mut found = match &self.parsed {
            ParsedSource::Forma(host, evaluated) => {
                let input = input(&self.file, arguments);
                let edited = absorbed
                    .map(|absorbed| evaluate_edited(host, &evaluated.forma, input, absorbed))
                    .transpose()?;
                let mut found =
                    Findings::of_forma(session, arguments, edited.as_ref().unwrap_or(evaluated)).await?;
                found.shows_secret = conceal_secrets(Some(host), &evaluated.forma, &mut found.drifted);
                found
            }
            ParsedSource::Template(SourceText { name, text }, _) => {
                let edited = absorbed.and_then(|absorbed| absorbed.files.first());
                let text = edited.map_or(text, |file| &file.after).clone();
                plan_template(session, arguments, SourceText { name: name.clone(), text }).await?
            }
        };
        found.drifted.retain(|drifted| {
            let stack = drifted.stack.as_deref();
            arguments.stack().map_or_else(|| self.has_stack(stack), |named| stack == Some(named))
        });
        Ok(found)
    }

    /// The command line that applies a forma as it was evaluated.
    pub(super) fn apply_command(&self, arguments: &Drift) -> String {
        let is_default = self.file == Path::new(args::DEFAULT_FORMA);
        let file = if is_default {
            String::new()
        } else {
            format!(" {}", shell_word(&self.file.display().to_string()))
        };
        let variables = hint::variables(&arguments.var_files, &arguments.property);
        format!(
            "{} apply{file}{variables}{}",
            hint::program(),
            forma::project_flag(arguments.project_id.as_ref())
        )
    }

    /// The path of the file that source locations call `name`.
    pub(super) fn path(&self, name: &str) -> PathBuf {
        match self.parsed {
            ParsedSource::Forma(..) => name.into(),
            ParsedSource::Template(..) => self.file.clone(),
        }
    }

    /// The advice to apply the source as it was evaluated.
    pub(super) async fn apply_advice(&self, session: &Session, arguments: &Drift) -> String {
        let program = hint::program();
        let file = shell_word(&self.file.display().to_string());
        let variables = hint::variables(&arguments.var_files, &arguments.property);
        let command = match arguments.formation() {
            None => self.apply_command(arguments),
            Some(id) if variables.is_empty() => {
                format!("{program} update-formation {id} --template-file {file}")
            }
            // Only `apply` takes those flags, and it needs the formation's name.
            Some(id) => {
                let path = format!("/formations/{}", Client::segment(id));
                let answer = session.client().request(HttpMethod::Get, &path, &[], None).await;
                let found = answer.ok().and_then(|answer| answer.body).unwrap_or_default();
                let [name, project] = ["name", "project_id"]
                    .map(|key| found[key].as_str().map_or_else(|| "…".to_owned(), shell_word));
                format!("{program} apply {file} --stack {name}{variables} --project-id {project}")
            }
        };
        hint::run(&command)
    }
}

/// The source location of a forma's resource, or of one of its properties.
pub(super) fn place_in(
    forma: &Forma,
    stack: &str,
    type_name: &str,
    label: &str,
    property: Option<&str>,
) -> Option<SourceRange> {
    let resource = forma.resources.iter().find(|resource| {
        resource.label.as_str() == label
            && resource.type_name.as_str() == type_name
            && *resource.stack == *stack
    });
    forma.declared_at(resource?, property)
}

/// The inputs that evaluate the forma as `apply` would.
fn input<'a>(file: &'a Path, arguments: &'a Drift) -> FormaInput<'a> {
    FormaInput {
        file,
        var_files: &arguments.var_files.paths,
        properties: &arguments.property,
        command: "apply",
        mode: "reconcile",
    }
}

impl ParsedSource {
    /// Evaluates a forma. Fails if it declares nothing in the stack that the arguments select.
    fn forma(
        context: Context,
        session: &Session,
        file: &Path,
        arguments: &Drift,
    ) -> Result<Self, CommandError> {
        let lookups = forma::lookups::through(session, arguments.project_id.as_ref(), false);
        let _phase = activity::enter(Phase::Evaluating);
        let (host, evaluated) = evaluate(&context.with_lookups(&lookups), &input(file, arguments))?;
        if let Some(stack) = arguments.stack()
            && evaluated.forma.resources.iter().all(|resource| *resource.stack != *stack)
        {
            let message = format!("`{}` declares no resources in the stack `{stack}`", file.display());
            return Err(CommandError::Argument(message));
        }
        Ok(Self::Forma(Box::new(host), Box::new(evaluated)))
    }

    /// Reads and parses a template.
    fn template(file: &Path) -> Result<Self, CommandError> {
        let source = template_in(file)?;
        let document = parse_template(&source)?;
        Ok(Self::Template(source, document))
    }
}

/// Plans `template` for the formation that the arguments name, and finds the drift that it lacks.
async fn plan_template(
    session: &Session,
    arguments: &Drift,
    template: SourceText,
) -> Result<Findings, CommandError> {
    let declared = template_values::template_value(&template);
    let body = Body::default()
        .with("formation_id", arguments.formation())
        .with("template", Some(template.text.as_str()))
        .with(
            "parameters",
            template_values::template_parameters(&template, &arguments.var_files, &arguments.property)?,
        )
        .build();
    let client = session.client().clone().with_timeout(None);
    let query = session.in_environment(&[]);
    let answer = client.request(HttpMethod::Post, "/formations/plan", &query, Some(&body)).await;
    let answer = answer.map_err(|error| CommandError::from(error).in_source(Some(template)))?;
    let mut found = Findings::of_plan(answer.body.unwrap_or_default())?;
    found.shows_secret = conceal_parameters(&declared, &body["parameters"], &mut found.drifted);
    Ok(found)
}
