//! `extract`: generates a forma or a template from existing resources.
//!
//! The server generates the code; this module checks its paths and writes the files.

use super::quoted_path;
use crate::args::{ExtractAs, FormaExtract};
use crate::commands::answer::{query_source, send_request};
use crate::commands::local_plugins::with_plugins;
use crate::commands::unread::Gaps;
use crate::commands::{pkl, project};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::session::Session;
use crate::ui::machine::print;
use crate::ui::text::counted;
use crate::ui::{json, say, text};
use clap::ValueEnum;
use formwork_api::{ExtractAnswer, ExtractReport, ExtractedForma, HttpMethod};
use formwork_client::project::definition::is_project;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Component, Path, PathBuf};

/// Requests the code for the selected resources, and writes it to the destination or else to stdout. Reports what the
/// code could not express.
pub(crate) async fn extract(session: &Session, arguments: &FormaExtract) -> Result<Exit, CommandError> {
    // Check the destination before the server does any work.
    let to_destination =
        |path| Destination::from_path(path, arguments.output_schema, arguments.split.is_some());
    let target = arguments.target.as_deref().map(to_destination).transpose()?;
    let parameters = [
        ("project_id", arguments.project_id.clone()),
        ("query", arguments.query.clone()),
        ("split", arguments.split.as_ref().and_then(name_of)),
        ("new_stack", Some(arguments.stack.as_deref().unwrap_or("main").to_owned())),
        ("output_schema", name_of(&arguments.output_schema)),
        ("schema_location", name_of(&arguments.schema_location)),
        ("secrets", name_of(&arguments.secrets)),
    ];
    let parameters: Vec<_> =
        parameters.iter().filter_map(|(name, value)| Some((*name, value.as_deref()?))).collect();
    let source = query_source(arguments.query.as_deref().unwrap_or_default());
    let answer = send_request(session, HttpMethod::Get, "/extract", &parameters, None, &source).await?;
    note_stack_selects_nothing(arguments);
    let ExtractAnswer { forma: written, provider_versions, .. } = serde_json::from_value(answer.clone())
        .map_err(|error| CommandError::Argument(format!("cannot read the server's response: {error}")))?;
    let message = match target {
        Some(target) => {
            let target =
                Destination { project_id: arguments.project_id.as_ref(), provider_versions, ..target };
            let is_new_project = target.format == ExtractAs::Pkl && !is_project(target.directory);
            let summary = target.write(&written, arguments.yes).await?;
            if is_new_project {
                project::inherit_state(target.directory)?;
            }
            text::lines(&summary)
        }
        None => written.files.iter().map(|file| file.text.as_str()).collect(),
    };
    // Unsafe code fails the command. Resources that could not be read only make the result incomplete.
    let has_unsafe = written.reports.iter().any(is_unsafe);
    let missing = written.reports.iter().filter(|report| report.loss == "unreadable").count();
    let gaps = Gaps { unread: missing as u64, is_busy: false };
    let exit = if has_unsafe { Exit::Failed } else { gaps.exit().unwrap_or(Exit::Done) };
    if let Some(format) = arguments.machine() {
        print(&answer, format)?;
        return Ok(exit);
    }
    json::print_text(&message)?;
    for report in &written.reports {
        say(format_args!("{}", text::lines(&format_report(report))));
    }
    gaps.report("extract");
    if has_unsafe {
        say(format_args!("error: the extracted code is not safe to apply: fix the problems above first"));
    }
    Ok(exit)
}

/// Prints a note if `--stack` may have been meant to select a stack, as it does on other commands.
fn note_stack_selects_nothing(arguments: &FormaExtract) {
    let (Some(stack), None) = (&arguments.stack, &arguments.query) else { return };
    let is_plain = stack.chars().all(|letter| letter.is_alphanumeric() || "-_.".contains(letter));
    let term = if is_plain { format!("stack:{stack}") } else { format!("stack:{stack:?}") };
    say(format_args!(
        "note: here `--stack` only names the stack for unmanaged resources, so other stacks are extracted too. To \
         extract only that stack, pass `--query {}`",
        text::lines(&text::shell_word(&term))
    ));
}

/// Whether a report says that the extract does not evaluate, or that applying it would replace or delete something.
pub(super) fn is_unsafe(report: &ExtractReport) -> bool {
    matches!(report.loss.as_str(), "would-replace" | "would-delete" | "invalid")
}

/// The command-line name of a choice, which the API uses too.
fn name_of(choice: &impl ValueEnum) -> Option<String> {
    choice.to_possible_value().map(|value| value.get_name().to_owned())
}

/// The directory or file that an extract is written to.
pub(crate) struct Destination<'a> {
    directory: &'a Path,
    /// The main file, if the user named one.
    file: Option<&'a Path>,
    format: ExtractAs,
    /// The project that the resources are from, if the command names one.
    project_id: Option<&'a String>,
    /// The versions of providers that a new project locks.
    #[cfg_attr(not(feature = "terraform"), expect(dead_code, reason = "there are no providers"))]
    provider_versions: BTreeMap<String, String>,
}

impl<'a> Destination<'a> {
    /// A `.pkl` file, or a directory for `main.pkl`.
    #[cfg(feature = "kubernetes")]
    pub(crate) fn of_pkl(path: &'a Path) -> Result<Self, CommandError> {
        let other = |_| {
            CommandError::Argument(format!("`{}` is neither a `.pkl` file nor a directory", path.display()))
        };
        Self::from_path(path, ExtractAs::Pkl, false).map_err(other)
    }

    #[cfg(feature = "kubernetes")]
    pub(crate) fn directory(&self) -> &Path {
        self.directory
    }

    /// The file that a forma is written to.
    #[cfg(feature = "kubernetes")]
    pub(crate) fn main_file(&self) -> PathBuf {
        self.file.map_or_else(|| self.directory.join("main.pkl"), Path::to_owned)
    }

    /// Interprets `path` as the main file if it has the extension of any output format, and otherwise as a directory.
    fn from_path(path: &'a Path, format: ExtractAs, is_split: bool) -> Result<Self, CommandError> {
        let in_directory = Self {
            directory: path,
            file: None,
            format,
            project_id: None,
            provider_versions: BTreeMap::new(),
        };
        if path.is_dir() || !ExtractAs::value_variants().iter().any(|any| has_extension(path, *any)) {
            return Ok(in_directory);
        }
        if !has_extension(path, format) {
            let path = path.display();
            let ending = extensions(format)[0];
            let message =
                format!("`{path}` does not end in `.{ending}`: choose the format with `--output-schema`");
            return Err(CommandError::Argument(message));
        }
        if is_split {
            return Err(CommandError::Argument("`--split` needs a directory, not a file".to_owned()));
        }
        let directory = path.parent().filter(|parent| !parent.as_os_str().is_empty());
        Ok(Self { directory: directory.unwrap_or(Path::new(".")), file: Some(path), ..in_directory })
    }

    /// Writes the files, and returns the message for the user.
    pub(crate) async fn write(
        &self,
        written: &ExtractedForma,
        overwrite: bool,
    ) -> Result<String, CommandError> {
        let paths = written
            .files
            .iter()
            .map(|file| Ok(self.directory.join(checked_relative_path(&file.path, self.format)?)));
        let mut paths: Vec<PathBuf> = paths.collect::<Result<_, CommandError>>()?;
        // The first file is the main one, and takes the name that the user chose.
        if let (Some(main), Some(named)) = (paths.first_mut(), self.file) {
            named.clone_into(main);
        }
        // Check for existing files before writing anything.
        if let Some(path) = paths.iter().find(|path| !overwrite && path.symlink_metadata().is_ok()) {
            return Err(CommandError::Exists { path: path.clone(), flag: "--yes" });
        }
        fs::create_dir_all(self.directory).map_err(CommandError::writing(self.directory))?;
        let first = if self.format == ExtractAs::Pkl { self.make_project(written).await? } else { None };
        for (path, file) in paths.iter().zip(&written.files) {
            let failed = |source| CommandError::Write { path: path.clone(), source };
            fs::create_dir_all(path.parent().unwrap_or(self.directory)).map_err(failed)?;
            formwork_files::overwrite(path, file.text.as_bytes()).map_err(failed)?;
        }
        let files = counted(paths.len(), "file");
        let next: Vec<String> = first
            .into_iter()
            .chain(paths.first().and_then(|main| self.plan_command(main, written)))
            .collect();
        let next = if next.is_empty() { String::new() } else { format!("\n  {}\n", next.join("\n  ")) };
        Ok(format!("wrote {files} into {}\n{next}", self.directory.display()))
    }

    /// Makes the directory a project if it is not one. Returns the command that the user must still run, if any.
    async fn make_project(&self, written: &ExtractedForma) -> Result<Option<String>, CommandError> {
        if is_project(self.directory) {
            let installed = pkl::dependencies(self.directory)?;
            let missing_packages: Vec<&str> = written
                .packages
                .iter()
                .filter(|package| !installed.contains(package))
                .map(String::as_str)
                .collect();
            let add = format!(
                "formwork init {} --include {}",
                quoted_path(self.directory),
                missing_packages.join(" --include ")
            );
            return Ok((!missing_packages.is_empty()).then_some(add));
        }
        // The new project depends on published packages if the server names any, and otherwise on local ones.
        if !written.published.is_empty() {
            project::make_remote(self.directory, &written.published)?;
            for (name, uri) in &written.published {
                if formwork_client::addresses::is_installed(uri) {
                    say(format_args!(
                        "note: `{}` has no published package, so its address stands for the installed plugin",
                        formwork_diagnostics::clean(name)
                    ));
                }
            }
            return Ok(Some(format!("formwork pkl project resolve {}", quoted_path(self.directory))));
        }
        #[cfg(feature = "terraform")]
        let pinned = crate::commands::provider::entries(&self.provider_versions)?;
        #[cfg(not(feature = "terraform"))]
        let pinned = Vec::new();
        with_plugins(|plugins| project::make(self.directory, plugins.all(), &written.packages, &pinned))
            .await?;
        Ok(None)
    }

    /// The command line that plans the extracted code, and the secrets that it needs.
    fn plan_command(&self, main: &Path, written: &ExtractedForma) -> Option<String> {
        let program = crate::ui::hint::program();
        let project = super::project_flag(self.project_id);
        let command = match self.format {
            ExtractAs::Pkl => format!("{program} plan {}{project}", quoted_path(main)),
            ExtractAs::Formation => {
                format!("{program} plan-formation --template-file {}{project}", quoted_path(main))
            }
            ExtractAs::Json | ExtractAs::Yaml => return None,
        };
        let asked: BTreeSet<&str> =
            written.reports.iter().filter_map(|report| report.property.as_deref()).collect();
        if asked.is_empty() {
            return Some(command);
        }
        // Other users of the machine can see a command line, and the shell's history keeps it.
        let (flags, file, separator) = if self.format == ExtractAs::Pkl {
            ("--var-file".to_owned(), "secrets.yaml", ": ")
        } else {
            let parameters: Vec<String> = asked.iter().map(|name| format!("--parameter {name}")).collect();
            (format!("{} --env-file", parameters.join(" ")), "secrets.env", "=")
        };
        let entries: Vec<String> = asked.iter().map(|name| format!("  {name}{separator}\"…\"")).collect();
        Some(format!(
            "{command} {flags} {file}\n\nFirst put these into {file}, and do not commit that file:\n\n{}",
            entries.join("\n")
        ))
    }
}

/// The file extensions of a format, the usual one first.
fn extensions(format: ExtractAs) -> &'static [&'static str] {
    match format {
        ExtractAs::Pkl => &["pkl"],
        ExtractAs::Json => &["json"],
        ExtractAs::Yaml | ExtractAs::Formation => &["yaml", "yml"],
    }
}

fn has_extension(path: &Path, format: ExtractAs) -> bool {
    path.extension().is_some_and(|own| extensions(format).iter().any(|ending| own == *ending))
}

/// Checks that a path stays inside the destination directory. It comes from a server, so it is untrusted.
fn checked_relative_path(path: &str, format: ExtractAs) -> Result<PathBuf, CommandError> {
    let path = PathBuf::from(path);
    let is_within = path.components().all(|part| matches!(part, Component::Normal(_)));
    // Other tools act on JSON and YAML files in certain directories, so only Pkl may go in a subdirectory.
    let is_expected = format == ExtractAs::Pkl || path.components().count() == 1;
    if is_within && is_expected && has_extension(&path, format) {
        return Ok(path);
    }
    let message = format!("refusing to write the file `{}` from the server's response", path.display());
    Err(CommandError::Argument(message))
}

/// Formats a problem of the extract as one line: its kind, the resource, the property and the message.
pub(super) fn format_report(report: &ExtractReport) -> String {
    let ExtractReport { label, type_name, path, loss, message, .. } = report;
    let kind = type_name.as_deref().map_or_default(|name| format!("{name} "));
    let property = path.as_deref().map_or_default(|path| format!(", `{path}`"));
    format!("{loss}: {kind}`{label}`{property}: {message}")
}

#[cfg(test)]
mod tests {
    use super::{ExtractAs, checked_relative_path};

    #[test]
    fn no_file_leads_out() {
        for path in ["main.pkl", "stacks/net.pkl"] {
            assert!(checked_relative_path(path, ExtractAs::Pkl).is_ok(), "{path}");
        }
        for path in ["../main.pkl", "/etc/main.pkl", "a/../../b.pkl", "", "run.sh", "./main.pkl/.."] {
            assert!(checked_relative_path(path, ExtractAs::Pkl).is_err(), "{path}");
        }
        assert!(checked_relative_path(".ci/run.yaml", ExtractAs::Yaml).is_err());
    }
}
