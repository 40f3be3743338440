//! A benchmark project of AWS SSM parameters for Formwork or for OpenTofu, with its own stand-in for the service.

use super::chains;
use super::service::{Service, Speed, Traffic};
use crate::TaskError;
use crate::bench::{home, seconds};
use crate::webapp::world::{expect, file_error};
use formwork_rig::{Minio, Project, Terraform};
use std::collections::HashMap;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

const FORMA: &str = r#"extends "@formae/forma.pkl"

import "@formae/formae.pkl"
import "@tfaws/ssm/parameter.pkl"
import "@tfaws/tfaws.pkl"

class Settings { revision: String }

properties: Settings

forma {
  new formae.Stack { label = "many" }
  new formae.Target { label = "aws"; config = new tfaws.Config { region = "us-east-1" } }
PARAMETERS}
"#;
const INDEPENDENT_PKL: &str = r#"  for (n in IntSeq(0, COUNT - 1)) {
    new parameter.Parameter {
      label = "p\(n)"
      name = "/p\(n)"
      type_ = "String"
      insecureValue = if (n == 0) properties.revision else "value \(n)"
    }
  }
"#;
const CONFIGURATION: &str = r#"terraform {
  required_providers {
    aws = { source = "registry.terraform.io/hashicorp/aws" }
  }
}

provider "aws" { region = "us-east-1" }

variable "revision" {}

PARAMETERS"#;
const INDEPENDENT_HCL: &str = r#"resource "aws_ssm_parameter" "p" {
  count          = COUNT
  name           = "/p${count.index}"
  type           = "String"
  insecure_value = count.index == 0 ? var.revision : "value ${count.index}"
}
"#;
const S3_BACKEND: &str = r#"terraform {
  backend "s3" {
    bucket                      = "BUCKET"
    key                         = "tofu/terraform.tfstate"
    region                      = "us-east-1"
    endpoints                   = { s3 = "http://127.0.0.1:PORT" }
    access_key                  = "KEY"
    secret_key                  = "SECRET"
    use_lockfile                = true
    use_path_style              = true
    skip_credentials_validation = true
    skip_metadata_api_check     = true
    skip_requesting_account_id  = true
  }
}
"#;

/// A command that is measured.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Work {
    Create,
    Plan,
    /// A plan of one change, which is not applied.
    PlanChange,
    Change,
    /// An apply of one change that does not read the unchanged parameters.
    ChangeAlone,
    Destroy,
}

impl Work {
    pub(super) fn title(self) -> &'static str {
        match self {
            Self::Create => "create",
            Self::Plan => "unchanged plan",
            Self::PlanChange => "plan of one change",
            Self::Change => "apply of one change",
            Self::ChangeAlone => "apply of one change, without reading the rest",
            Self::Destroy => "destroy",
        }
    }
}

#[derive(Clone, Copy)]
pub(super) struct Measurement {
    pub(super) took: Duration,
    pub(super) traffic: Traffic,
}

enum Tool {
    Formwork(Project),
    Tofu { terraform: Terraform, directory: tempfile::TempDir, parallelism: Option<usize> },
}

pub(super) struct Site {
    tool: Tool,
    service: Service,
    count: usize,
    /// How many changes were applied. It is in the value of the first parameter.
    revision: usize,
}

impl Site {
    /// Sets up a Formwork project that declares `count` parameters.
    pub(super) fn of_formwork(binary: &Path, count: usize) -> Result<Self, TaskError> {
        Self::with_pkl(binary, count, &INDEPENDENT_PKL.replace("COUNT", &count.to_string()), &[])
    }

    /// Sets up the project of [`Self::of_formwork`], with its state in the [`Minio`] at a port.
    pub(super) fn of_formwork_in_bucket(binary: &Path, count: usize, port: u16) -> Result<Self, TaskError> {
        let mut variables = Minio::VARIABLES.map(|(name, value)| (name, value.to_owned())).to_vec();
        variables.push(("FORMWORK_DATABASE_URL", Minio::state_url(port, "formwork")));
        variables.push(("FORMWORK_INSTANCE_KEY", "5f".repeat(32)));
        let parameters = INDEPENDENT_PKL.replace("COUNT", &count.to_string());
        let site = Self::with_pkl(binary, count, &parameters, &variables)?;
        if let Tool::Formwork(project) = &site.tool {
            project.run("init --create-state")?;
        }
        Ok(site)
    }

    /// Sets up a Formwork project and an OpenTofu project that declare the [chains].
    pub(super) fn of_chains(binary: &Path) -> Result<[Self; 2], TaskError> {
        let ours = Self::with_pkl(binary, chains::COUNT, &chains::pkl(), &[])?;
        let theirs = Self::with_hcl(None, chains::COUNT, &chains::hcl())?;
        for name in chains::slow_names() {
            ours.service.delay_writes(name.clone(), chains::SLOW_CREATE);
            theirs.service.delay_writes(name, chains::SLOW_CREATE);
        }
        Ok([ours, theirs])
    }

    /// `variables` override those of the service, which accepts any key.
    fn with_pkl(
        binary: &Path,
        count: usize,
        parameters: &str,
        variables: &[(&'static str, String)],
    ) -> Result<Self, TaskError> {
        let service = start_service()?;
        let project = Project::new(binary, &["aws"], &[&service.variables(), variables].concat())?;
        project.declare(&FORMA.replace("PARAMETERS", parameters))?;
        Ok(Self { tool: Tool::Formwork(project), service, count, revision: 0 })
    }

    /// Sets up a Formwork project that runs the configuration of [`Self::of_tofu`] as it is.
    pub(super) fn of_root(binary: &Path, count: usize) -> Result<Self, TaskError> {
        let service = start_service()?;
        let mut variables = service.variables().to_vec();
        variables.push(("FORMWORK_TERRAFORM", Terraform::locate()?.program().display().to_string()));
        // The import plans the root, so it needs a value too.
        variables.push(("TF_VAR_revision", "r0".to_owned()));
        let project = Project::new(binary, &["aws"], &variables)?;
        let _ = std::fs::remove_file(project.directory().join("main.pkl"));
        let path = project.directory().join("main.tf");
        let parameters = INDEPENDENT_HCL.replace("COUNT", &count.to_string());
        std::fs::write(&path, CONFIGURATION.replace("PARAMETERS", &parameters)).map_err(file_error(&path))?;
        project.run("import terraform --as-is --source . --stack many --out .")?;
        Ok(Self { tool: Tool::Formwork(project), service, count, revision: 0 })
    }

    /// Sets up an OpenTofu project that declares `count` parameters. Without `parallelism`, its default applies.
    pub(super) fn of_tofu(parallelism: Option<usize>, count: usize) -> Result<Self, TaskError> {
        Self::with_hcl(parallelism, count, &INDEPENDENT_HCL.replace("COUNT", &count.to_string()))
    }

    /// Sets up the project of [`Self::of_tofu`], with its state in the [`Minio`] at a port.
    pub(super) fn of_tofu_in_bucket(count: usize, port: u16) -> Result<Self, TaskError> {
        let [(_, key), (_, secret), _] = Minio::VARIABLES;
        let backend = S3_BACKEND
            .replace("BUCKET", Minio::BUCKET)
            .replace("PORT", &port.to_string())
            .replace("KEY", key)
            .replace("SECRET", secret);
        Self::with_hcl(None, count, &(backend + &INDEPENDENT_HCL.replace("COUNT", &count.to_string())))
    }

    fn with_hcl(parallelism: Option<usize>, count: usize, parameters: &str) -> Result<Self, TaskError> {
        let terraform = Terraform::locate()?;
        let directory = home()?;
        let path = directory.path().join("main.tf");
        let configuration = CONFIGURATION.replace("PARAMETERS", parameters);
        std::fs::write(&path, configuration).map_err(file_error(&path))?;
        expect(0, terraform.tofu(directory.path())?.arg("init"))?;
        let tool = Tool::Tofu { terraform, directory, parallelism };
        Ok(Self { tool, service: start_service()?, count, revision: 0 })
    }

    /// Runs the command for a piece of work, and checks the parameters that it leaves. An unchanged plan must be empty.
    pub(super) fn run(&mut self, work: Work, speed: Speed) -> Result<Measurement, TaskError> {
        if matches!(work, Work::Change | Work::ChangeAlone) {
            self.revision += 1;
        }
        let mut command = self.command(work)?;
        self.service.begin(speed);
        let took = expect(0, &mut command)?.took;
        let traffic = self.service.traffic();
        let title = format!("{}, {} parameters, {}", self.name(), self.count, work.title());
        eprintln!(
            "xtask: {title}: {}, {} requests, {} throttled, {} at once",
            seconds(took),
            traffic.requests,
            traffic.throttled,
            traffic.most_in_flight
        );
        // A time counts only if the command did its work.
        let expected = if work == Work::Destroy { HashMap::new() } else { self.declared_values() };
        let found = self.service.values();
        if found != expected {
            let stderr =
                format!("it left {} parameters for {}, or a wrong value", found.len(), expected.len());
            return Err(TaskError::Failed { command: title, stderr });
        }
        Ok(Measurement { took, traffic })
    }

    fn name(&self) -> String {
        match &self.tool {
            Tool::Formwork(_) => "formwork".to_owned(),
            Tool::Tofu { parallelism: None, .. } => "tofu".to_owned(),
            Tool::Tofu { parallelism: Some(limit), .. } => format!("tofu -parallelism={limit}"),
        }
    }

    /// The value that each parameter should have, by name.
    fn declared_values(&self) -> HashMap<String, String> {
        let mut values: HashMap<String, String> =
            (1..self.count).map(|number| (format!("/p{number}"), format!("value {number}"))).collect();
        values.insert("/p0".to_owned(), format!("r{}", self.revision));
        values
    }

    /// The tool's command for a piece of work, at the current revision.
    fn command(&self, work: Work) -> Result<Command, TaskError> {
        let (ours, theirs) = match work {
            Work::Create | Work::Change => ("apply --yes", "apply -auto-approve"),
            Work::Plan => ("plan --detailed-exitcode", "plan -detailed-exitcode"),
            Work::PlanChange => ("plan", "plan"),
            Work::ChangeAlone => ("apply --yes --refresh changed", "apply -auto-approve -refresh=false"),
            Work::Destroy => ("destroy --yes", "destroy -auto-approve"),
        };
        let variable = format!("revision=r{}", self.revision + usize::from(work == Work::PlanChange));
        match &self.tool {
            Tool::Formwork(project) => Ok(project.command(&format!("{ours} -p {variable}"))),
            Tool::Tofu { terraform, directory, parallelism } => {
                let mut command = terraform.tofu(directory.path())?;
                command.envs(self.service.variables()).args(theirs.split(' '));
                command.args(["-no-color", "-var", &variable]);
                command.args(parallelism.map(|limit| format!("-parallelism={limit}")));
                Ok(command)
            }
        }
    }
}

pub(super) fn start_service() -> Result<Service, TaskError> {
    Service::start().map_err(|source| TaskError::Run { command: "the stand-in for SSM".to_owned(), source })
}
