//! Commands of Terraform, Pulumi and similar tools that have another name here.

use super::program;
use super::subjects::visible;
use clap::Command;
use clap::builder::StyledStr;
use clap::error::{ContextKind, ContextValue};
use formwork_core_model::Suggest;
use std::ffi::OsString;

/// The words that other tools use, their purpose, and the command that serves it here.
const EQUIVALENTS: &[(&[&str], &str, &str)] = &[
    (&["up", "deploy", "create"], "create or update resources", "apply"),
    (&["preview", "diff", "simulate", "dry-run"], "see what would change", "plan"),
    (&["down", "delete", "teardown"], "delete resources", "destroy"),
    (&["refresh"], "record the live state of managed resources", "sync"),
    (&["taint", "untaint", "replace"], "replace a resource", "apply --replace LABEL"),
    (&["show"], "see a managed resource", "state show LABEL"),
    (&["list", "ls", "resources"], "list managed resources", "state list"),
    (&["adopt"], "find existing resources to import", "discover"),
    (&["new", "get"], "create a project or restore its schemas", "init"),
    (&["check", "lint"], "check a forma or template", "validate"),
    (&["format"], "format source files", "fmt"),
    (&["outputs"], "see a stack's outputs", "output"),
    (&["stack", "stacks"], "list stacks", "inventory stacks"),
    (
        &["workspace", "workspaces", "env", "environment", "environments"],
        "use one of the `environments` in `formwork.json`",
        "plan --environment NAME",
    ),
    (&["providers"], "list providers", "provider list"),
    (&["modules"], "list Terraform modules", "module list"),
    (&["plugins"], "list plugins", "plugin list"),
    (&["install"], "install a plugin", "plugin install PATH"),
    (&["add", "package"], "install a Terraform provider", "provider add NAMESPACE/NAME"),
    (&["console"], "evaluate an expression", "pkl eval -x EXPRESSION FILE"),
    (&["test"], "run Pkl tests", "pkl test"),
    (&["log", "logs"], "list past operations", "history"),
    (&["force-unlock", "unlock"], "stop the operation that locks a stack", "cancel"),
    (&["config"], "save a server and a token", "configure"),
    (&["whoami"], "see who is logged in", "get-current-user"),
    (&["serve"], "run the server", "server start"),
];

/// The same for the subcommands of `terraform providers`, and for those of package managers.
const PROVIDER_EQUIVALENTS: &[(&[&str], &str, &str)] = &[
    (&["lock"], "pin a provider in `formwork.lock`", "provider add NAMESPACE/NAME"),
    (&["mirror"], "install from a mirror", "provider add NAMESPACE/NAME --mirror DIR"),
    (&["schema", "show", "info"], "see a provider's types", "types PLUGIN"),
    (&["init", "get", "restore"], "install the locked providers", "provider install"),
    (&["update"], "change to a newer version", "provider upgrade"),
    (&["rm", "uninstall", "delete"], "uninstall a provider", "provider remove PROVIDER"),
    (&["ls"], "list providers", "provider list"),
];

/// Adds the equivalent command to an error about an unknown one.
pub(super) fn with_tip(mut error: clap::Error, tree: &Command, line: &[OsString]) -> clap::Error {
    let Some(ContextValue::String(unknown)) = error.get(ContextKind::InvalidSubcommand) else { return error };
    let Some(tip) = tip(unknown, tree, line) else { return error };
    error.remove(ContextKind::SuggestedSubcommand);
    error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![StyledStr::from(tip)]));
    error
}

/// The advice for the unknown command `unknown` on this command line, if there is any.
fn tip(unknown: &str, tree: &Command, line: &[OsString]) -> Option<String> {
    let below = line.iter().skip_while(|word| *word != "provider" && *word != "providers").nth(1);
    let of_provider = PROVIDER_EQUIVALENTS
        .iter()
        .find(|(words, ..)| below.is_some_and(|given| words.iter().any(|word| given == word)));
    if let Some((_, purpose, command)) = of_provider
        && program() != "soat"
    {
        return Some(format!("to {purpose}, run `{} {command}`", program()));
    }
    if is_terraform_import(unknown, line) {
        return Some(format!(
            "to import one object, declare it with `formwork {{ importId = \"ID\" }}` and apply. To import a Terraform \
             state, run `{} import terraform`",
            program()
        ));
    }
    // Below a command, as in `plugin show`, the word means something else.
    let mut before = line.iter().skip(1).take_while(|word| *word != unknown);
    if before.any(|word| tree.find_subcommand(word).is_some()) {
        return None;
    }
    if super::help::TOPICS.iter().any(|(topic, ..)| *topic == unknown) {
        return Some(format!("to list these commands, run `{} help {unknown}`", program()));
    }
    // Pulumi selects a stack where Terraform selects a workspace.
    let next = line.iter().skip_while(|word| *word != unknown).nth(1);
    let selects_stack = unknown == "stack" && next.is_some_and(|word| word == "select" || word == "init");
    let unknown = if selects_stack { "workspace" } else { unknown };
    let (_, purpose, command) = EQUIVALENTS.iter().find(|(words, ..)| words.contains(&unknown))?;
    let name = command.split(' ').next()?;
    visible(tree)
        .any(|subcommand| subcommand.get_name() == name)
        .then(|| format!("to {purpose}, run `{} {command}`", program()))
}

/// Whether the line is Terraform's `import ADDRESS ID`. A word that is close to a subcommand is taken for a misspelling.
fn is_terraform_import(unknown: &str, line: &[OsString]) -> bool {
    let mut after = line.iter().skip_while(|word| *word != "import").skip(1);
    let is_id = |word: &OsString| !word.as_encoded_bytes().starts_with(b"-");
    let is_misspelt = Suggest::default().nearest(unknown, ["terraform", "manifests"]).is_some();
    after.next().is_some_and(|word| word == unknown)
        && !is_misspelt
        && (unknown.contains(['.', ':']) || after.next().is_some_and(is_id))
}

#[cfg(test)]
mod tests {
    use crate::args::parse;

    fn error(line: &str) -> String {
        parse(line.split(' ').map(Into::into), |_| Vec::new()).expect_err(line).to_string()
    }

    #[test]
    fn an_unknown_command_is_answered_with_the_right_one() {
        for (line, expected) in [
            ("formwork up --yes", "run `formwork apply`"),
            ("formwork --color never refresh", "run `formwork sync`"),
            ("formwork taint web", "run `formwork apply --replace LABEL`"),
            ("formwork help show", "run `formwork state show LABEL`"),
            ("formwork platform", "run `formwork help platform`"),
            ("formwork providers", "run `formwork provider list`"),
            ("formwork providers schema -json", "run `formwork types PLUGIN`"),
            ("formwork provider lock", "run `formwork provider add NAMESPACE/NAME`"),
            ("formwork import aws_s3_bucket.logs my-logs", "`formwork { importId = \"ID\" }`"),
            ("formwork import logs my-logs", "`formwork { importId = \"ID\" }`"),
            ("formwork import teraform a.tfstate", "'terraform'"),
            ("formwork workspace select dev", "run `formwork plan --environment NAME`"),
            ("formwork stack select dev", "run `formwork plan --environment NAME`"),
            ("formwork stack ls", "run `formwork inventory stacks`"),
            ("formwork aply", "'apply'"),
        ] {
            assert!(error(line).contains(expected), "{line}: {}", error(line));
        }
    }

    #[test]
    fn no_tip_names_a_command_that_does_not_fit() {
        for line in ["formwork plugin show", "soat up"] {
            assert!(!error(line).contains("run `"), "{line}: {}", error(line));
        }
    }
}
