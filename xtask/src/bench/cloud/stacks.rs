//! Measures an unchanged plan of many stacks, beside Terragrunt. The goal is 10 times as fast, with less memory.

use super::roots::Repository;
use super::service::{Service, Speed};
use super::site::{Measurement, start_service};
use super::{ratio, time};
use crate::TaskError;
use crate::bench::home;
use crate::bench::process_tree::cost_of;
use crate::webapp::world::{expect, file_error};
use formwork_rig::{Part, Project, Terraform};
use serde_json::{Value, json};
use std::collections::HashMap;
use std::fmt::Write as _;
use std::fs;
use std::path::Path;
use std::process::Command;

const PARAMETERS: usize = 25;
/// Terragrunt takes minutes for each.
const RUNS: usize = 3;
pub(super) const TOP_VALUE: &str = "top";

const FORMA: &str = r#"extends "@formae/forma.pkl"

import "@formae/formae.pkl"
import "@formae/lookup.pkl"
import "@tfaws/ssm/parameter.pkl"
import "@tfaws/tfaws.pkl"

local upstream = UPSTREAM
local parameters = IntSeq(0, COUNT - 1).map((n) -> new parameter.Parameter {
  label = "p\(n)"
  name = "/STACK/p\(n)"
  type_ = "String"
  insecureValue = upstream
})

forma {
  new formae.Stack { label = "STACK" }
  new formae.Target { label = "aws"; config = new tfaws.Config { region = "us-east-1" } }
  ...parameters
}

outputs { first = parameters.first.res.name }
"#;
/// As a proxy, the service gets every request. An `endpoints` block would cost the provider seconds for each plan.
const CONFIGURATION: &str = r#"terraform {
  required_providers {
    aws = { source = "registry.terraform.io/hashicorp/aws" }
  }
  backend "local" {}
}

provider "aws" {
  region                  = "us-east-1"
  access_key              = "test"
  secret_key              = "test"
  skip_metadata_api_check = true
  http_proxy              = "ENDPOINT"
  https_proxy             = "ENDPOINT"
}

resource "aws_ssm_parameter" "p" {
  count          = COUNT
  name           = "/STACK/p${count.index}"
  type           = "String"
  insecure_value = VALUE
}

output "first" { value = aws_ssm_parameter.p[0].name }
"#;
const UNIT: &str = r#"remote_state {
  backend = "local"
  config  = { path = "${get_terragrunt_dir()}/terraform.tfstate" }
}
"#;

/// A stack, whose parameters hold the name of the first parameter of its upstream stack.
pub(super) struct Stack {
    pub(super) label: String,
    pub(super) upstream: Option<String>,
}

pub(super) enum Tool<'a> {
    Formwork(Project),
    Roots(&'a Repository),
    Terragrunt { terraform: Terraform, directory: tempfile::TempDir },
}

/// The stacks under one tool, with its own service.
pub(super) struct Estate<'a> {
    pub(super) tool: Tool<'a>,
    pub(super) service: Service,
}

/// Compares formae with Terragrunt's units.
pub(super) fn measure(binary: &Path, count: usize, speed: Speed) -> Result<String, TaskError> {
    let stacks = three_levels(count);
    let estates = [Estate::of_formwork(binary, &stacks)?, Estate::of_terragrunt(&stacks)?];
    compare(&estates, &stacks, "stacks", speed)
}

/// Creates the stacks with each tool, and reports the median time and the peak memory of its plans. The table calls them `noun`.
pub(super) fn compare(
    estates: &[Estate<'_>; 2],
    stacks: &[Stack],
    noun: &str,
    speed: Speed,
) -> Result<String, TaskError> {
    for estate in estates {
        estate.create(stacks)?;
    }
    // The tools take turns, so that a busy machine slows both.
    let mut runs = [Vec::new(), Vec::new()];
    for _ in 0..RUNS {
        for (estate, own) in estates.iter().zip(&mut runs) {
            own.push(estate.time_plan(speed)?);
        }
    }
    let medians = runs.map(|mut own| {
        own.sort_by_key(|measurement| measurement.took);
        own[RUNS / 2]
    });
    let mut table = format!(
        "| {} {noun} of {PARAMETERS} parameters, {} ms | time | times as long | peak memory | requests |\n|---|---|---|---|---|\n",
        stacks.len(),
        speed.latency.as_millis()
    );
    for (estate, median) in estates.iter().zip(medians) {
        let memory = cost_of(estate.plan()?)?.proportional;
        let _ = writeln!(
            table,
            "| `{}` | {} | {:.1} | {memory} MB | {} |",
            estate.title(),
            time(median),
            ratio(medians[0], median),
            median.traffic.requests
        );
    }
    Ok(table)
}

/// One stack at the top, a fifth of them below it, and the others below those.
pub(super) fn three_levels(count: usize) -> Vec<Stack> {
    let middle = (count / 5).max(1);
    let upstream_of = |number: usize| match number {
        0 => None,
        _ if number <= middle => Some(0),
        _ => Some(1 + number % middle),
    };
    let label = |number: usize| format!("s{number}");
    (0..count)
        .map(|number| Stack { label: label(number), upstream: upstream_of(number).map(label) })
        .collect()
}

impl Stack {
    fn fill(&self, template: &str) -> String {
        template.replace("STACK", &self.label).replace("COUNT", &PARAMETERS.to_string())
    }

    fn forma(&self) -> String {
        let upstream = match &self.upstream {
            Some(upstream) => format!("lookup.stack(\"{upstream}\").outputs.first"),
            None => format!("\"{TOP_VALUE}\""),
        };
        self.fill(FORMA).replace("UPSTREAM", &upstream)
    }

    /// Its Terraform code, in which the parameters have the value of an expression.
    pub(super) fn configuration(&self, service: &Service, value: &str) -> String {
        self.fill(CONFIGURATION).replace("ENDPOINT", &service.url()).replace("VALUE", value)
    }

    fn unit(&self) -> String {
        match &self.upstream {
            Some(upstream) => format!(
                "{UNIT}dependency \"upstream\" {{ config_path = \"../{upstream}\" }}\n\
                 inputs = {{ upstream = dependency.upstream.outputs.first }}\n"
            ),
            None => format!("{UNIT}inputs = {{ upstream = \"{TOP_VALUE}\" }}\n"),
        }
    }

    /// The names and values of its parameters.
    fn parameters(&self) -> impl Iterator<Item = (String, String)> {
        let value = match &self.upstream {
            Some(upstream) => format!("/{upstream}/p0"),
            None => TOP_VALUE.to_owned(),
        };
        (0..PARAMETERS).map(move |number| (format!("/{}/p{number}", self.label), value.clone()))
    }
}

impl Estate<'_> {
    fn of_formwork(binary: &Path, stacks: &[Stack]) -> Result<Self, TaskError> {
        let service = start_service()?;
        let project = Project::new(binary, &["aws"], &service.variables())?;
        for stack in stacks {
            write(&project.directory().join(format!("stacks/{}.pkl", stack.label)), &stack.forma())?;
        }
        let path = project.directory().join("formwork.json");
        let text = fs::read_to_string(&path).map_err(file_error(&path))?;
        let mut settings: Value =
            serde_json::from_str(&text).map_err(|error| file_error(&path)(error.into()))?;
        settings["formae"] = json!(["stacks/*.pkl"]);
        write(&path, &settings.to_string())?;
        Ok(Self { tool: Tool::Formwork(project), service })
    }

    pub(super) fn of_terragrunt(stacks: &[Stack]) -> Result<Self, TaskError> {
        Part::Terragrunt.install()?;
        let directory = home()?;
        let service = start_service()?;
        for stack in stacks {
            let unit = directory.path().join(&stack.label);
            write(&unit.join("main.tf"), &stack.configuration(&service, "var.upstream"))?;
            write(&unit.join("variables.tf"), "variable \"upstream\" { type = string }\n")?;
            write(&unit.join("terragrunt.hcl"), &stack.unit())?;
        }
        let tool = Tool::Terragrunt { terraform: Terraform::locate()?, directory };
        Ok(Self { tool, service })
    }

    /// Applies the stacks without latency, and checks their parameters. That also fills Terragrunt's caches.
    fn create(&self, stacks: &[Stack]) -> Result<(), TaskError> {
        // Units that install a provider into the shared cache at the same time can remove each other's copy.
        expect(0, &mut self.command("apply --all --yes", "run --all --parallelism 1 apply")?)?;
        let declared: HashMap<String, String> = stacks.iter().flat_map(Stack::parameters).collect();
        let found = self.service.values();
        if found != declared {
            let stderr =
                format!("it left {} parameters for {}, or a wrong value", found.len(), declared.len());
            return Err(TaskError::Failed { command: format!("the apply before {}", self.title()), stderr });
        }
        Ok(())
    }

    /// Times a plan, which must be empty and read every parameter.
    fn time_plan(&self, speed: Speed) -> Result<Measurement, TaskError> {
        self.service.begin(speed);
        let took = expect(0, &mut self.plan()?)?.took;
        let measurement = Measurement { took, traffic: self.service.traffic() };
        eprintln!("xtask: {}: {}", self.title(), time(measurement));
        if self.service.fewest_reads() == 0 {
            let stderr = "it did not read every parameter".to_owned();
            return Err(TaskError::Failed { command: self.title().to_owned(), stderr });
        }
        Ok(measurement)
    }

    fn title(&self) -> &'static str {
        match self.tool {
            Tool::Formwork(_) | Tool::Roots(_) => "formwork plan --all",
            Tool::Terragrunt { .. } => "terragrunt run --all plan",
        }
    }

    fn plan(&self) -> Result<Command, TaskError> {
        self.command("plan --all --detailed-exitcode", "run --all -- plan -detailed-exitcode")
    }

    fn command(&self, ours: &str, theirs: &str) -> Result<Command, TaskError> {
        match &self.tool {
            Tool::Formwork(project) => Ok(project.command(ours)),
            Tool::Roots(repository) => {
                let mut command = repository.formwork(ours)?;
                command.envs(self.service.variables());
                Ok(command)
            }
            Tool::Terragrunt { terraform, directory } => {
                let mut command = terraform.terragrunt(directory.path())?;
                command.envs(self.service.variables()).args(theirs.split(' '));
                Ok(command)
            }
        }
    }
}

/// Writes a file, and creates its directory.
pub(super) fn write(path: &Path, text: &str) -> Result<(), TaskError> {
    if let Some(directory) = path.parent() {
        fs::create_dir_all(directory).map_err(file_error(directory))?;
    }
    fs::write(path, text).map_err(file_error(path))
}
