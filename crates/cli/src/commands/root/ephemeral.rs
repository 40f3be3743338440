//! The values of ephemeral variables. No state, plan file or review has them, so each command supplies them anew.

use super::Root;
use super::variables::{PREFIXES, Variables};
use crate::args::{Command, FormaApply, Static};
use crate::context::context;
use crate::error::CommandError;
use crate::session::Session;
use crate::ui::say;
use formwork_client::project::lock::Lock;
use formwork_core_model::group::{EPHEMERAL_INPUTS, EphemeralValues};
use formwork_secret::Secret;
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::Path;

/// Supplies the environment's values for the roots that a command may run without evaluating their source. Those of variable
/// files stay out, since the stack may be another project's.
pub(crate) fn supply(session: &Session, command: &Command) {
    let Command::Static(command) = command else { return };
    if session.is_embedded() {
        context().ephemeral.supply(of_environment(|_| true));
        return;
    }
    // A server gets only those that a root of this project declares, and none for work on all of its stacks.
    let may_run_root = match command {
        Static::Drift(arguments) => arguments.stack().is_some() || arguments.all.is_given(),
        Static::Review(command) => !command.only_reads(),
        Static::State(command) => !command.only_reads(),
        Static::Apply(_) | Static::Destroy(_) | Static::Rollback(_) | Static::Rotate(_) => true,
        _ => false,
    };
    if may_run_root {
        let roots = super::projects().into_iter().flat_map(|project| roots_of(&project));
        for (source, names) in by_source(roots.map(|(source, own)| (source, own.ephemeral_names()))) {
            let values = of_environment(|name| names.iter().any(|own| own == name));
            context().ephemeral.supply(EphemeralValues { source: Some(source), ..values });
        }
    }
}

/// The names of the variables for each source. Roots that were imported separately all have the source `.`.
fn by_source(roots: impl Iterator<Item = (String, Vec<String>)>) -> BTreeMap<String, Vec<String>> {
    let mut all: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for (source, names) in roots {
        all.entry(source).or_default().extend(names);
    }
    all
}

/// Supplies the values for a saved plan, from the environment and from `--var-file` and `--property`.
pub(crate) fn supply_for_plan(plan: &str, arguments: &FormaApply) -> Result<(), CommandError> {
    let given = &arguments.forma;
    let mut names = Vec::new();
    if plan.contains(EPHEMERAL_INPUTS) {
        add_names(&serde_json::from_str(plan).unwrap_or_default(), &mut names);
    }
    // The plan of a destroy has no declaration.
    let roots = context().pkl_project().map_or_default(|project| roots_of(&project));
    let below: Vec<_> = super::projects().iter().skip(1).flat_map(|project| roots_of(project)).collect();
    names.extend(roots.iter().chain(&below).flat_map(|(_, variables)| variables.ephemeral_names()));
    let other = given.property.iter().find(|flag| !names.contains(&flag.name));
    if other.is_some() || names.is_empty() && !given.var_files.paths.is_empty() {
        let flag = other.map_or_else(|| "--var-file".to_owned(), |flag| format!("--property {}", flag.name));
        return Err(CommandError::Argument(format!(
            "a saved plan takes only the ephemeral variables of a root module. Leave out `{flag}`, or plan again"
        )));
    }
    if names.is_empty() {
        return Ok(());
    }
    let mut flags = EphemeralValues::default();
    for path in context().var_files(&given.var_files.paths) {
        let (values, has_others) = of_file(&path, &names)?;
        if has_others && given.var_files.paths.contains(&path) {
            say(format_args!(
                "note: only ephemeral variables are taken from `{}`; the plan has the others",
                path.display()
            ));
        }
        flags.extend(values);
    }
    for flag in &given.property {
        flags.values.remove(&flag.name);
        flags.environment.insert(flag.name.clone(), flag.value.as_deref().unwrap_or("true").to_owned());
    }
    let environment = of_environment(|name| names.iter().any(|own| own == name));
    let of_roots = roots
        .into_iter()
        .map(|(source, variables)| EphemeralValues { source: Some(source), ..variables.ephemeral });
    for mut values in std::iter::once(environment).chain(of_roots) {
        values.extend(flags.clone());
        context().ephemeral.supply(values);
    }
    Ok(())
}

/// The values that a variable file in any format has for these variables, and whether it has others.
fn of_file(path: &Path, names: &[String]) -> Result<(EphemeralValues, bool), CommandError> {
    let Some(all) = formwork_client::forma::values_for_root(&context(), path)? else {
        let text = formwork_client::variable_text::read(&context(), path)?;
        let (values, rest) = split_file(path, Secret::new(text), names)?;
        return Ok((values, rest.is_some()));
    };
    let count = all.len();
    let mut taken = EphemeralValues::default();
    taken.values.extend(all.into_iter().filter(|(name, _)| names.contains(name)));
    let has_others = taken.values.len() < count;
    Ok((taken, has_others))
}

/// Adds the names of the ephemeral variables that a plan's roots were given.
fn add_names(plan: &Value, names: &mut Vec<String>) {
    match plan {
        Value::Array(items) => items.iter().for_each(|item| add_names(item, names)),
        Value::Object(members) => {
            if let Some(listed) = members.get(EPHEMERAL_INPUTS) {
                formwork_secret::for_each_text(listed, &mut |name| names.push(name.to_owned()));
            }
            members.values().for_each(|member| add_names(member, names));
        }
        _ => {}
    }
}

/// The values that the environment has for the variables that are `wanted`.
fn of_environment(wanted: impl Fn(&str) -> bool) -> EphemeralValues {
    let mut values = EphemeralValues::default();
    for prefix in PREFIXES {
        for (key, value) in std::env::vars_os() {
            let name = key.to_str().and_then(|key| key.strip_prefix(prefix)).filter(|name| wanted(name));
            values.environment.extend(name.map(str::to_owned).zip(value.into_string().ok()));
        }
    }
    values
}

/// The source and the variables of each root of a project. One that cannot be read has none, which its run reports.
fn roots_of(project: &Path) -> Vec<(String, Variables)> {
    let lock = Lock::read(project).ok().flatten().unwrap_or_default();
    let read = |source: &String| {
        let root = Root::read(project, &project.join(source)).ok()?;
        let variables = Variables::of_files(&root, &[]).ok()?;
        Some((root.source, variables))
    };
    lock.roots().iter().filter_map(read).collect()
}

/// Cuts the variables with these names out of a variable file. Returns their values, and the rest unless it has lost all.
pub(super) fn split_file(
    path: &Path,
    text: Secret<String>,
    names: &[String],
) -> Result<(EphemeralValues, Option<Secret<String>>), CommandError> {
    let mut taken = EphemeralValues::default();
    let Some(name) = names.iter().find(|name| text.expose().contains(name.as_str())) else {
        return Ok((taken, Some(text)));
    };
    let is_taken = |own: &str| names.iter().any(|name| name == own);
    let split = formwork_hcl::split_variable_file(&path.to_string_lossy(), text.expose(), &is_taken);
    let (values, rest) = split.ok_or_else(|| {
        CommandError::Unavailable(format!(
            "cannot keep the ephemeral variable `{name}` in `{}` from being stored. Write the file in Terraform's syntax, \
             with literal values on their own lines",
            path.display()
        ))
    })?;
    if values.is_empty() {
        return Ok((taken, Some(text)));
    }
    taken.values.extend(values);
    Ok((taken, rest.map(Secret::new)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn split(name: &str, text: &str) -> Option<(Value, Option<String>)> {
        let (taken, rest) =
            split_file(Path::new(name), Secret::new(text.to_owned()), &["token".to_owned()]).ok()?;
        Some((json!(taken.values), rest.map(Secret::into_exposed)))
    }

    #[test]
    fn a_root_does_not_displace_another_with_the_same_source() {
        let roots = [(".", "a"), ("db", "b"), (".", "c")]
            .map(|(source, name)| (source.to_owned(), vec![name.to_owned()]));
        assert_eq!(json!(by_source(roots.into_iter())), json!({ ".": ["a", "c"], "db": ["b"] }));
    }

    #[test]
    fn a_file_loses_its_ephemeral_values_and_nothing_else() {
        let rest = |text: &str| Some(text.to_owned());
        assert_eq!(
            split("a.tfvars", "a = 1\r\ntoken = {\r\n  key = \"x\"\r\n} # old\r\nb = 2\r\n"),
            Some((json!({ "token": { "key": "x" } }), rest("a = 1\r\nb = 2\r\n")))
        );
        assert_eq!(
            split("a.tfvars", "token = <<E\nx\nE\nb = 2\n"),
            Some((json!({ "token": "x\n" }), rest("b = 2\n")))
        );
        assert_eq!(split("a.tfvars.json", r#"{"token": "x"}"#), Some((json!({ "token": "x" }), None)));
        assert_eq!(split("a.tfvars", "no_token = 1\n"), Some((json!({}), rest("no_token = 1\n"))));
        assert_eq!(split("a.tfvars", "token = upper(\"x\")\n"), None);
    }
}
