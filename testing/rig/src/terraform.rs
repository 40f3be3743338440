//! OpenTofu, HashiCorp's Terraform, and the providers that both use.

use crate::{Part, RigError};
use std::path::{Path, PathBuf};
use std::process::Command;

/// The variable that names the program for every test that works with either.
const PROGRAM_VARIABLE: &str = "FORMWORK_TEST_PROGRAM";

/// A program that runs HCL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Program {
    /// OpenTofu.
    OpenTofu,
    /// HashiCorp's Terraform.
    Terraform,
}

impl Program {
    /// Both programs.
    pub const BOTH: [Self; 2] = [Self::OpenTofu, Self::Terraform];

    /// The name of its binary.
    pub fn name(self) -> &'static str {
        match self {
            Self::OpenTofu => "tofu",
            Self::Terraform => "terraform",
        }
    }
}

/// One of the programs, and the providers.
#[derive(Clone, Debug)]
pub struct Terraform {
    /// The directory of OpenTofu and the providers.
    prefix: PathBuf,
    kind: Program,
    program: PathBuf,
}

impl Terraform {
    /// Finds OpenTofu, unless `FORMWORK_TEST_PROGRAM` names the other program.
    pub fn locate() -> Result<Self, RigError> {
        Self::preferring(Program::OpenTofu)
    }

    /// Finds this program, unless `FORMWORK_TEST_PROGRAM` names the other one.
    pub fn preferring(program: Program) -> Result<Self, RigError> {
        let Some(name) = std::env::var_os(PROGRAM_VARIABLE) else { return Self::exactly(program) };
        let named = Program::BOTH.into_iter().find(|program| name == program.name());
        Self::exactly(named.ok_or_else(|| RigError::Failed {
            program: name.to_string_lossy().into_owned(),
            output: format!("`{PROGRAM_VARIABLE}` must be `tofu` or `terraform`"),
        })?)
    }

    /// Finds this program, for a test of something that only it does.
    pub fn exactly(kind: Program) -> Result<Self, RigError> {
        let prefix = Part::Terraform.locate()?;
        let directory = match kind {
            Program::OpenTofu => prefix.clone(),
            Program::Terraform => Part::HashicorpTerraform.locate()?,
        };
        Ok(Self { prefix, kind, program: directory.join("bin").join(kind.name()) })
    }

    /// The program that was found.
    pub fn kind(&self) -> Program {
        self.kind
    }

    /// The binary of that program.
    pub fn program(&self) -> PathBuf {
        self.program.clone()
    }

    /// A filesystem mirror with the providers, all below `registry.terraform.io/hashicorp`.
    pub fn mirror(&self) -> PathBuf {
        self.prefix.join("plugins")
    }

    /// The mirror that has a provider. `vault` and `dns` are parts of their own.
    pub fn mirror_with(&self, name: &str) -> Result<PathBuf, RigError> {
        match name {
            "vault" | "time" => Ok(Part::Vault.locate()?.join("plugins")),
            "dns" => Ok(Part::Dns.locate()?.join("plugins")),
            _ => Ok(self.mirror()),
        }
    }

    /// The binary of a provider, such as `random`.
    pub fn provider(&self, name: &str) -> Result<PathBuf, RigError> {
        // Below the name are the version, the platform and the file, one of each.
        let mut path = self.mirror_with(name)?.join("registry.terraform.io/hashicorp").join(name);
        while path.is_dir() {
            path = std::fs::read_dir(&path)?.next().ok_or(RigError::NotInstalled(Part::Terraform))??.path();
        }
        if path.exists() { Ok(path) } else { Err(RigError::NotInstalled(Part::Terraform)) }
    }

    /// The program in a closed environment, installing from the mirror only. It runs in `directory`, which is also its home.
    pub fn command(&self, directory: &Path) -> Result<Command, RigError> {
        self.closed_command(&self.program, directory)
    }

    /// The same for `tofu`, whichever program was found.
    pub fn tofu(&self, directory: &Path) -> Result<Command, RigError> {
        self.closed_command(&self.prefix.join("bin/tofu"), directory)
    }

    /// The same for Terragrunt, which runs `tofu`, asks nothing and exports no telemetry. By default its units share a
    /// provider cache in the home.
    pub fn terragrunt(&self, directory: &Path) -> Result<Command, RigError> {
        let mut command =
            self.closed_command(&Part::Terragrunt.locate()?.join("bin/terragrunt"), directory)?;
        command.env("TG_TF_PATH", self.prefix.join("bin/tofu")).envs([
            ("TG_NON_INTERACTIVE", "true"),
            ("TG_TELEMETRY_TRACE_EXPORTER", "none"),
            ("TG_TELEMETRY_METRIC_EXPORTER", "none"),
        ]);
        Ok(command)
    }

    fn closed_command(&self, program: &Path, directory: &Path) -> Result<Command, RigError> {
        let settings = directory.join("rig.tfrc");
        let mirror = self.mirror();
        let installation = format!("filesystem_mirror {{ path = \"{}\" }}", mirror.display());
        std::fs::write(
            &settings,
            format!("disable_checkpoint = true\nprovider_installation {{\n{installation}\n}}\n"),
        )?;
        let mut command = Command::new(program);
        crate::close_environment(&mut command, directory).current_dir(directory);
        command.env("TF_CLI_CONFIG_FILE", settings).env("TF_IN_AUTOMATION", "1").env("TF_INPUT", "0");
        Ok(command)
    }
}
