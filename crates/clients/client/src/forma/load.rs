//! Loads a forma from its file, with the values of its properties.

use super::host::FormaHost;
use super::json_file;
use super::properties::{Parameter, described, parameters, require_known, require_values};
use super::shared_variables::SharedVariables;
use super::var_errors::VariableSources;
use super::var_files::Variables;
use crate::context::{Context, Notice};
use crate::error::{LoadError, UsageError};
use crate::roots::GivenVariables;
use crate::session::plugins;
use crate::settings::Assignment;
use formwork_config::{DataDir, Environment};
use formwork_core_model::{SourceFile, SourceMap};
use formwork_forma::{Forma, Invalid, SourceInputs, versions};
use formwork_plugin_host::SchemaPackages;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// A forma's file and the values to evaluate it with.
#[derive(Clone, Copy, Debug)]
pub struct FormaInput<'a> {
    /// The file. It is evaluated in the nearest project above it.
    pub file: &'a Path,
    /// Files with values for its properties. Later files override earlier ones, and all those of the context's environment.
    pub var_files: &'a [PathBuf],
    /// Values for its properties, which override those of the files.
    pub properties: &'a [Assignment],
    /// The value of the property `$cmd`: `apply`, `destroy` or `eval`.
    pub command: &'a str,
    /// The value of the property `$mode`: `reconcile`, `patch` or `none`.
    pub mode: &'a str,
}

/// An evaluated forma.
#[derive(Debug)]
pub struct Evaluated {
    /// Its declarations.
    pub forma: Forma,
    /// Its source files with secrets masked, for excerpts in messages.
    pub drawn: Arc<SourceMap>,
}

impl Evaluated {
    /// The properties that it declares.
    pub fn parameters(&self) -> Vec<Parameter> {
        described(self.forma.properties.clone())
    }
}

/// Reads a JSON forma, or else [evaluates](evaluate) a Pkl module.
///
/// # Errors
/// [`LoadError`].
pub fn load(context: &Context, input: &FormaInput<'_>) -> Result<Evaluated, LoadError> {
    if !json_file::is_json(input.file) {
        return Ok(evaluate(context, input)?.1);
    }
    if !input.var_files.is_empty() {
        return Err(UsageError::VarFileForJson { path: input.file.to_owned() }.into());
    }
    let mut forma = json_file::read(input.file, input.properties)?;
    forma.inputs = Some(SourceInputs::from_forma(&forma, &forma.property_values()));
    Ok(Evaluated { drawn: Arc::new(forma.redacted_source()), forma })
}

/// Evaluates a Pkl forma, and returns its evaluator too. The call blocks, and sends warnings to the observer.
///
/// It restores the project's copies of schemas, and may download packages and schemas.
///
/// # Errors
/// [`LoadError`].
pub fn evaluate(context: &Context, input: &FormaInput<'_>) -> Result<(FormaHost, Evaluated), LoadError> {
    evaluate_among(context, input, None)
}

/// [`load`] for a forma whose variables others are given too, so that it need not know all of them.
pub(super) fn load_shared(
    context: &Context,
    input: &FormaInput<'_>,
    shared: &mut SharedVariables,
) -> Result<Forma, LoadError> {
    if json_file::is_json(input.file) {
        return Ok(load(context, input)?.forma);
    }
    Ok(evaluate_among(context, input, Some(shared))?.1.forma)
}

/// Creates a forma's evaluator as [`evaluate`] does; `None` if that fails.
pub(super) fn host_of(context: &Context, input: &FormaInput<'_>) -> Option<FormaHost> {
    let context = &with_given(context, input);
    Some(host_for(context, input, &context.var_files(input.var_files)).ok()?.0)
}

/// [`evaluate`], which leaves the check for unused variables to `shared` if that is given.
fn evaluate_among(
    context: &Context,
    input: &FormaInput<'_>,
    shared: Option<&mut SharedVariables>,
) -> Result<(FormaHost, Evaluated), LoadError> {
    let FormaInput { file, properties, .. } = *input;
    let context = &with_given(context, input);
    let var_files = context.var_files(input.var_files);
    let (host, mut variables) = host_for(context, input, &var_files)?;
    require_values(context, file, properties)?;
    let result = evaluate_with(&host, if shared.is_some() { &[] } else { properties });
    variables.declare(host.root_variables());
    // Fail if a confinement hid an environment variable that would have set one of the properties.
    variables.check_none_withheld(properties, |name| host.asked_for(name))?;
    // A failed evaluation may not have reached the code that declares or reads a name. A misspelt one may be its cause.
    let reason = "the forma has no such property";
    if let Some(shared) = shared {
        shared.add(&host, &variables, properties, result.as_ref().ok().map(|evaluated| &evaluated.forma));
    } else if result.is_ok() {
        variables.check_spelling(properties, |name| host.asked_for(name))?;
        variables.warn_of_unused(context, reason, |name| host.asked_for(name));
    } else {
        variables.warn_of_misspelt(context, reason, |name| host.asked_for(name));
    }
    let sources = VariableSources { host: &host, variables: &variables, flags: properties };
    let evaluated = result.map_err(|error| sources.explain(error))?;
    Ok((host, evaluated))
}

/// The context with the input's variables, which a Terraform root module reads too.
fn with_given(context: &Context, input: &FormaInput<'_>) -> Context {
    let given = GivenVariables { files: input.var_files.to_vec(), flags: input.properties.to_vec() };
    Context { given, ..context.clone() }
}

/// Creates a forma's evaluator, with the values of the environment, of `var_files` and of the input's flags.
fn host_for<'a>(
    context: &Context,
    input: &FormaInput<'_>,
    var_files: &'a [PathBuf],
) -> Result<(FormaHost, Variables<'a>), LoadError> {
    let FormaInput { file, properties, command, mode, .. } = *input;
    let has_collection = properties
        .iter()
        .filter_map(|property| property.value.as_ref())
        .any(|value| value.contains(['[', '{']));
    // Learning the properties' types takes an extra evaluation, so it is done only if a value may need converting.
    let needs_types = !var_files.is_empty() || has_collection || Variables::are_in_environment();
    let declared = if needs_types { parameters(context, file) } else { Vec::new() };
    let names = declared.iter().map(|parameter| parameter.flag.clone()).collect();
    let variables = Variables::from_environment(context, names)?.with_files(context, var_files)?;
    let all = variables.assignments(&declared, properties)?;
    Ok((FormaHost::new(context, file, &all, command, mode)?, variables))
}

/// The values that the environment, `var_files` and the flags give the properties of an evaluated forma. `drafts` take the
/// place of the files that have their names.
pub(super) fn assignments_from(
    context: &Context,
    forma: &Forma,
    var_files: &[PathBuf],
    flags: &[Assignment],
    drafts: &[SourceFile],
) -> Result<Vec<Assignment>, LoadError> {
    assignments_for(context, &described(forma.properties.clone()), var_files, flags, drafts)
}

/// Creates another evaluator of an evaluated forma, with the values of [`assignments_from`].
pub(super) fn host_with_files(
    context: &Context,
    forma: &Forma,
    input: &FormaInput<'_>,
    var_files: &[PathBuf],
    drafts: &[SourceFile],
) -> Result<FormaHost, LoadError> {
    let given = assignments_from(context, forma, var_files, input.properties, drafts)?;
    Ok(FormaHost::new(context, input.file, &given, input.command, input.mode)?)
}

/// Like [`assignments_from`], for a forma of which only the properties are known.
pub(super) fn assignments_for(
    context: &Context,
    declared: &[Parameter],
    var_files: &[PathBuf],
    flags: &[Assignment],
    drafts: &[SourceFile],
) -> Result<Vec<Assignment>, LoadError> {
    let names = declared.iter().map(|parameter| parameter.flag.clone()).collect();
    let variables = Variables::from_environment(context, names)?.with_drafts(context, var_files, drafts)?;
    Ok(variables.assignments(declared, flags)?)
}

/// Evaluates the forma, checks that it knows each of `properties` and fits the project's own schema packages, and sends
/// its warnings to the observer.
pub(super) fn evaluate_with(host: &FormaHost, properties: &[Assignment]) -> Result<Evaluated, LoadError> {
    let (mut forma, warnings) = host.evaluate().map_err(|error| host.failure(error))?;
    for given in properties {
        require_known(host, &forma, given)?;
    }
    host.check_against_own_packages(&mut forma)?;
    let drawn = Arc::new(forma.redacted_source());
    if warnings.iter().next().is_some() {
        host.context().notify(Notice::Warnings { diagnostics: &warnings, map: &drawn });
    }
    Ok(Evaluated { forma, drawn })
}

/// Checks a forma against the schema versions of its own targets, as far as this machine's plugins know them.
///
/// # Errors
/// It uses a type or a property that such a version lacks, or the plugins cannot be listed.
pub fn check_versions(context: &Context, forma: &Forma) -> Result<(), LoadError> {
    // Evaluating needs no data directory, and without one nothing is installed.
    let Ok(data_dir) = DataDir::locate(&Environment::from_process()) else { return Ok(()) };
    let schemas = SchemaPackages::versioned(&plugins::schema_options(context, &data_dir)?);
    let found = versions::check(forma, versions::Configs::new(), &schemas).map_err(UsageError::Versions)?;
    if found.has_errors() {
        Err(Invalid { found, source_map: forma.redacted_source() }.into())
    } else {
        Ok(())
    }
}
