//! Repositories in temporary directories. Those that run use the real program, with `terraform_data` for objects.

mod edits;
mod links;
mod runs;

use crate::{Estate, Failure, Scope, Settings};
use formwork_client::context::{Context, Notice, Observer};
use formwork_client::project::Project;
use formwork_hcl::Dialect;
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;

struct Quiet;

impl Observer for Quiet {
    fn notice(&self, _: Notice<'_>) {}
}

struct Repository {
    home: tempfile::TempDir,
}

impl Repository {
    fn new() -> Self {
        let this = Self { home: tempfile::tempdir().unwrap() };
        this.write(".gitignore", ".terraform/\n");
        this.git(&["init", "-q"]);
        this
    }

    fn path(&self, name: &str) -> PathBuf {
        self.home.path().canonicalize().unwrap().join("repo").join(name).components().collect()
    }

    fn write(&self, name: &str, text: &str) {
        let path = self.path(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }

    fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.path(name)).unwrap()
    }

    fn edit(&self, name: &str, old: &str, new: &str) {
        assert!(self.read(name).contains(old), "{old}");
        self.write(name, &self.read(name).replace(old, new));
    }

    /// Writes a root whose state is beside the repository.
    fn root(&self, name: &str, code: &str) {
        let backend =
            format!("terraform {{\n  backend \"local\" {{ path = \"../../{name}.tfstate\" }}\n}}\n");
        self.write(&format!("{name}/main.tf"), &(backend + code + "\n"));
    }

    fn git(&self, arguments: &[&str]) -> String {
        let mut git = Command::new("git");
        git.env_clear().env("PATH", std::env::var_os("PATH").unwrap()).current_dir(self.path(""));
        let output = git
            .args(["-c", "user.name=test", "-c", "user.email=test@example.invalid"])
            .args(arguments)
            .output()
            .unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    fn commit(&self) {
        self.git(&["add", "-A"]);
        self.git(&["commit", "-qm", "edit"]);
    }

    fn estate_in(&self, directory: &str, settings: &Settings) -> Result<Estate, Failure> {
        let mut context = Context::new(Arc::new(Quiet));
        context.project = Project::select(Some(&self.path(directory)), None).map(|found| found.map(Arc::new));
        Estate::read(&context, &self.path(directory), settings, Dialect::OpenTofu)
    }

    fn estate(&self) -> Estate {
        self.estate_in("", &Settings::default()).unwrap()
    }

    /// The names of the selected roots, or the error.
    fn selected(&self, scope: Scope<'_>) -> String {
        let estate = self.estate();
        estate.select(scope).map_or_else(|error| error.message, |(roots, _)| estate.listed(roots))
    }
}

/// A data source for the state of a root.
fn reads(name: &str) -> String {
    format!(
        "data \"terraform_remote_state\" \"{name}\" {{\n  backend = \"local\"\n  config = {{ path = \"../../{name}.tfstate\" }}\n}}\n"
    )
}
