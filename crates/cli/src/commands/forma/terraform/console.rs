//! Asks `tofu console` or `terraform console` for the values of expressions.
//!
//! It runs on a private copy of the root module and the state, without the backend. The console takes the values of
//! resources and data sources from the state, and configures no provider.

use super::root::{INSTALLED_MODULES, Root};
use super::source::{DEFAULT_WORKSPACE, Input, STATE, WORKSPACES};
use formwork_diagnostics::text;
use formwork_hcl::Configuration;
use formwork_hcl::hcl::edit::expr::FuncCall;
use formwork_hcl::hcl::edit::parser::{parse_body, parse_expr};
use formwork_hcl::hcl::edit::structure::Body;
use formwork_hcl::hcl::edit::visit_mut::{VisitMut, visit_func_call_mut};
use formwork_hcl_import::ConsoleAnswer;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::fmt::Write as _;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::Path;
use std::process::Command;

const VARIABLES: &str = "formwork.tfvars.json";
const QUESTION: &str = "formwork.question";

/// Evaluates each question, which is an HCL expression. If the console fails, every answer is unknown, with the reason.
pub(super) fn ask(
    root: &Root,
    input: &Input,
    questions: &BTreeSet<String>,
) -> BTreeMap<String, ConsoleAnswer> {
    let printed = if input.directory.join(".terraform").is_dir() {
        run(root, input, questions).map_err(|error| format!("Terraform cannot give its value: {error}"))
    } else {
        Err("Terraform can give its value only after `terraform init`".to_owned())
    };
    // A list is printed with one element on each line.
    let lines: Vec<&str> =
        printed.iter().flat_map(|output| output.lines()).skip_while(|line| *line != "[").skip(1).collect();
    let answer = |(at, question): (usize, &String)| {
        let line = lines.get(at).map_or("", |line| line.trim().trim_end_matches(','));
        (
            question.clone(),
            printed.as_ref().map_or_else(|why| ConsoleAnswer::Unknown(why.clone()), |_| parse(line)),
        )
    };
    questions.iter().enumerate().map(answer).collect()
}

/// Parses one line of the console's list. The value is URL-encoded JSON, so the quoted string contains no escapes.
fn parse(line: &str) -> ConsoleAnswer {
    if line.contains("(sensitive") || line.contains("(ephemeral") {
        return ConsoleAnswer::Secret;
    }
    let encoded =
        line.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')).unwrap_or_default().replace('+', " ");
    let value = serde_json::from_str(&pkl_core::reader::percent_decode(&encoded));
    value.map_or_else(
        |_| ConsoleAnswer::Unknown("Terraform does not know its value".to_owned()),
        ConsoleAnswer::Value,
    )
}

/// Runs the console on a temporary copy, and returns its output: a list with one element for each question.
fn run(root: &Root, input: &Input, questions: &BTreeSet<String>) -> io::Result<String> {
    let scratch = tempfile::Builder::new().permissions(fs::Permissions::from_mode(0o700)).tempdir()?;
    let copy = scratch.path();
    link_files(&input.directory, copy)?;
    fs::write(copy.join("main.tf"), configuration(&root.configuration, questions)?)?;
    fs::write(copy.join(VARIABLES), serde_json::to_string(root.variables.expose())?)?;
    // Put the state where the local backend expects that of the workspace.
    let is_default = input.workspace == DEFAULT_WORKSPACE;
    let name = Path::new(&input.workspace).file_name().unwrap_or_default();
    let states = if is_default { copy.to_owned() } else { copy.join(WORKSPACES).join(name) };
    fs::create_dir_all(&states)?;
    fs::write(states.join(STATE), input.text.expose())?;
    let locals: Vec<String> = (0..questions.len()).map(|at| format!("local.formwork_value_{at}")).collect();
    fs::write(copy.join(QUESTION), format!("[{}]\n", locals.join(", ")))?;
    // Use the program that the user names, or else the first that is installed.
    let named = std::env::var_os("FORMWORK_TERRAFORM").filter(|path| !path.is_empty());
    for program in named.map_or_else(|| vec!["tofu".into(), "terraform".into()], |path| vec![path]) {
        let mut chdir = OsString::from("-chdir=");
        chdir.push(copy);
        let mut command = Command::new(program);
        // Drop the user's settings for extra arguments, the data directory, logging and state encryption.
        for (name, _) in std::env::vars_os() {
            let is_own = ["TF_CLI_ARGS", "TF_DATA_DIR", "TF_LOG", "TF_ENCRYPTION"]
                .iter()
                .any(|prefix| name.to_string_lossy().starts_with(prefix));
            if is_own {
                command.env_remove(name);
            }
        }
        command.arg(chdir).args(["console", "-no-color", &format!("-var-file={VARIABLES}")]);
        command
            .current_dir(&input.directory)
            .env("TF_WORKSPACE", &input.workspace)
            .env("CHECKPOINT_DISABLE", "1");
        let ran = match command.stdin(File::open(copy.join(QUESTION))?).output() {
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            ran => ran?,
        };
        if ran.status.success() {
            // A module's own `abspath` still gives the copy, so an answer with its name counts as unknown.
            let name = copy.file_name().unwrap_or_default().to_string_lossy();
            let printed = String::from_utf8_lossy(&ran.stdout);
            let lines: Vec<&str> =
                printed.lines().map(|line| if line.contains(&*name) { "" } else { line }).collect();
            return Ok(lines.join("\n"));
        }
        // Report only the error's summary line, since its details may quote a secret value.
        let errors = String::from_utf8_lossy(&ran.stderr);
        let summary = errors
            .lines()
            .find_map(|line| line.split_once("Error: "))
            .map_or("it failed", |(_, message)| message);
        return Err(io::Error::other(summary.to_owned()));
    }
    Err(io::Error::other("neither `tofu` nor `terraform` is installed"))
}

/// Makes the root module's other files, its providers and its modules available in the copy.
fn link_files(directory: &Path, copy: &Path) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let name = entry?.file_name();
        let text = name.to_string_lossy();
        let is_replaced =
            [".terraform", "terraform.tf", "formwork."].iter().any(|prefix| text.starts_with(prefix))
                || text.contains(".tfvars");
        if text == ".terraform.lock.hcl" {
            fs::copy(directory.join(&name), copy.join(&name))?;
        } else if !is_replaced && !Configuration::is_file(&text) {
            symlink(directory.join(&name), copy.join(&name))?;
        }
    }
    fs::create_dir_all(copy.join(".terraform/modules"))?;
    symlink(directory.join(".terraform/providers"), copy.join(".terraform/providers"))?;
    // Terraform's list of installed modules has relative paths, which must still lead into the original directory.
    let Ok(list) = text::read(directory.join(INSTALLED_MODULES)) else { return Ok(()) };
    let mut list: Value = serde_json::from_str(&list)?;
    let modules = list.get_mut("Modules").and_then(Value::as_array_mut).into_iter().flatten();
    for module in modules.filter(|module| module.is_object() && module["Key"] != "") {
        module["Dir"] =
            directory.join(module["Dir"].as_str().unwrap_or_default()).display().to_string().into();
    }
    fs::write(copy.join(INSTALLED_MODULES), list.to_string())
}

/// The root module without its backend and its outputs, and with a local for each question.
fn configuration(original: &Configuration, questions: &BTreeSet<String>) -> io::Result<String> {
    let mut body = Body::new();
    for declared in
        original.blocks.iter().filter(|declared| !["check", "import", "output"].contains(&declared.kind()))
    {
        let mut block = declared.block.clone();
        if declared.kind() == "terraform" {
            for name in ["backend", "cloud", "encryption"] {
                block.body.remove_blocks(name);
            }
        }
        body.push(block);
    }
    let mut text = format!("{body}\nlocals {{\n");
    for (at, question) in questions.iter().enumerate() {
        let _ = writeln!(text, "formwork_value_{at} = try(urlencode(jsonencode(\n{question}\n)), \"\")");
    }
    // The parser's error is dropped, since it would quote the configuration.
    let mut whole = parse_body(&(text + "}\n")).map_err(|_| io::Error::other("its question is malformed"))?;
    InRootModule.visit_body_mut(&mut whole);
    Ok(whole.to_string())
}

/// Rewrites each `abspath` call to resolve against the original root module (`path.cwd`), not its temporary copy.
struct InRootModule;

impl VisitMut for InRootModule {
    fn visit_func_call_mut(&mut self, call: &mut FuncCall) {
        visit_func_call_mut(self, call);
        if call.name.name.as_str() == "abspath"
            && let Some(path) = call.args.get_mut(0)
            && let Ok(anchored) = parse_expr(&format!(
                "format(\"%s/%s\", substr({path}\n, 0, 1) == \"/\" ? \"\" : path.cwd, {path}\n)"
            ))
        {
            *path = anchored;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::configuration;
    use formwork_hcl::Configuration;

    #[test]
    fn an_absolute_path_starts_at_the_root_module_and_not_at_its_copy() {
        let files =
            [("main.tf".to_owned(), "locals { here = \"${abspath(path.root)}/a\" }\n".to_owned())].into();
        let original = Configuration::parse(&files).expect("HCL");
        let text = configuration(&original, &["abspath(\"b\")".to_owned()].into()).expect("a configuration");
        assert_eq!(text.matches("path.cwd").count(), 2, "{text}");
    }
}
