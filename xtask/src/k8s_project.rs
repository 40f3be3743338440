//! A cluster and a Formwork project that uses it, for the tasks that run the K8S plugin.

use crate::{TaskError, cargo};
use formwork_rig::{Cluster, close_environment, output_of};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// The version of the cluster and of the schema.
const MINOR: u8 = 34;

pub(crate) struct Project {
    pub(crate) cluster: Cluster,
    home: tempfile::TempDir,
    formwork: PathBuf,
}

impl Project {
    /// Starts a cluster. `bin` is the directory with `formwork`; without one, that is built with a Cargo profile.
    pub(crate) fn new(bin: Option<&str>, profile: &str) -> Result<Self, TaskError> {
        let formwork = cargo::formwork(bin, profile)?;
        let home = tempfile::tempdir().map_err(|source| file_error(&std::env::temp_dir(), source))?;
        let project = Self { cluster: Cluster::start(MINOR)?, home, formwork };
        project.run("project init . --include k8s")?;
        Ok(project)
    }

    /// Writes `main.pkl` with the stack `s`, a target and these resources. `modules` are schema modules to import.
    pub(crate) fn declare(&self, modules: &[&str], resources: &str) -> Result<(), TaskError> {
        let imports: Vec<String> =
            modules.iter().map(|module| format!("@k8s/v1.{MINOR}/{module}.pkl")).collect();
        self.declare_with(&imports, resources)
    }

    /// Like [`declare`](Self::declare), with the whole address of each import.
    pub(crate) fn declare_with(&self, imports: &[String], resources: &str) -> Result<(), TaskError> {
        let own = [format!("@k8s/v1.{MINOR}/k8s.pkl")];
        let imports: Vec<String> =
            own.iter().chain(imports).map(|address| format!("import \"{address}\"")).collect();
        let forma = format!(
            "amends \"@formae/forma.pkl\"\nimport \"@formae/formae.pkl\"\n{}\nforma {{\n\
             new formae.Stack {{ label = \"s\" }}\n\
             new formae.Target {{ label = \"cluster\"; config = new k8s.Config {{ kubernetesVersion = \"1.{MINOR}\" }} }}\n\
             {resources}\n}}\n",
            imports.join("\n")
        );
        let path = self.home.path().join("main.pkl");
        std::fs::write(&path, forma).map_err(|source| file_error(&path, source))
    }

    /// `formwork` with arguments that are separated by spaces.
    pub(crate) fn command(&self, line: &str) -> Command {
        let mut command = Command::new(&self.formwork);
        close_environment(&mut command, self.home.path()).env("KUBECONFIG", self.cluster.kubeconfig());
        command.args(line.split(' ')).current_dir(self.home.path()).stdin(Stdio::null());
        command
    }

    /// Runs a command that must succeed.
    pub(crate) fn run(&self, line: &str) -> Result<String, TaskError> {
        Ok(output_of(&mut self.command(line))?)
    }
}

pub(crate) fn file_error(path: &Path, source: std::io::Error) -> TaskError {
    TaskError::File { path: path.display().to_string(), source }
}
