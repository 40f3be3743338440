//! Measures plans of Terraform roots on their own backends.
//!
//! Goals: a whole plan takes no longer than Terragrunt's, with at most half its memory. With `--since` and one edited
//! leaf, a plan takes at most 1.3 times as long as `tofu plan` in that leaf.

use super::service::Speed;
use super::site::{Measurement, start_service};
use super::stacks::{Estate, Stack, TOP_VALUE, Tool, compare, three_levels, write};
use super::{RUNS, ratio, time};
use crate::TaskError;
use crate::bench::home;
use crate::webapp::world::expect;
use formwork_rig::{Terraform, close_environment};
use std::path::{Path, PathBuf};
use std::process::Command;

const REMOTE_STATE: &str = r#"
data "terraform_remote_state" "upstream" {
  backend = "local"
  config  = { path = "../UPSTREAM/terraform.tfstate" }
}
"#;
const LINKED_VALUE: &str = "data.terraform_remote_state.upstream.outputs.first";
const EDIT: &str = "resource \"terraform_data\" \"added\" {}\n";
/// The exit codes for a plan with changes.
const OUR_CHANGES: i32 = 10;
const THEIR_CHANGES: i32 = 2;

/// A git repository with a root for each stack, and no file of Formwork.
pub(super) struct Repository {
    binary: PathBuf,
    terraform: Terraform,
    home: tempfile::TempDir,
}

/// Reports the whole plan beside Terragrunt's, and then the plan of an edited leaf beside OpenTofu's.
pub(super) fn measure(binary: &Path, count: usize, speed: Speed) -> Result<String, TaskError> {
    let stacks = three_levels(count);
    let service = start_service()?;
    let repository = Repository { binary: binary.to_owned(), terraform: Terraform::locate()?, home: home()? };
    for stack in &stacks {
        let (value, link) = match &stack.upstream {
            Some(upstream) => (LINKED_VALUE.to_owned(), REMOTE_STATE.replace("UPSTREAM", upstream)),
            None => (format!("\"{TOP_VALUE}\""), String::new()),
        };
        write(&repository.root(stack).join("main.tf"), &(stack.configuration(&service, &value) + &link))?;
        expect(0, &mut repository.tofu(stack, "init")?)?;
    }
    repository.commit()?;

    let estates = [Estate { tool: Tool::Roots(&repository), service }, Estate::of_terragrunt(&stacks)?];
    let table = compare(&estates, &stacks, "roots", speed)?;
    let Some(leaf) = stacks.last() else { return Ok(table) };
    write(&repository.root(leaf).join("added.tf"), EDIT)?;
    let service = &estates[0].service;
    let time_plan = |code: i32, mut command: Command| -> Result<Measurement, TaskError> {
        service.begin(speed);
        command.envs(service.variables());
        Ok(Measurement { took: expect(code, &mut command)?.took, traffic: service.traffic() })
    };
    let mut our_runs = Vec::new();
    let mut their_runs = Vec::new();
    for _ in 0..RUNS {
        our_runs.push(time_plan(
            OUR_CHANGES,
            repository.formwork("plan --all --since HEAD --detailed-exitcode")?,
        )?);
        their_runs.push(time_plan(THEIR_CHANGES, repository.tofu(leaf, "plan -detailed-exitcode")?)?);
    }
    let [ours, theirs] = [our_runs, their_runs].map(|mut runs| {
        runs.sort_by_key(|measurement| measurement.took);
        runs[RUNS / 2]
    });
    Ok(format!(
        "{table}\nAfter an edit of one leaf, `plan --all --since HEAD` takes {}, and `tofu plan` in that leaf {}: {:.2} times as long.\n",
        time(ours),
        time(theirs),
        ratio(theirs, ours)
    ))
}

impl Repository {
    fn directory(&self) -> PathBuf {
        self.home.path().join("repository")
    }

    fn root(&self, stack: &Stack) -> PathBuf {
        self.directory().join(&stack.label)
    }

    fn commit(&self) -> Result<(), TaskError> {
        write(&self.directory().join(".gitignore"), ".terraform/\n*.tfstate*\n")?;
        for line in
            ["init", "add --all", "-c user.name=Bench -c user.email=bench@example.com commit -m Roots"]
        {
            let mut git = Command::new("git");
            close_environment(&mut git, self.home.path()).current_dir(self.directory());
            expect(0, git.args(line.split(' ')))?;
        }
        Ok(())
    }

    fn tofu(&self, stack: &Stack, line: &str) -> Result<Command, TaskError> {
        let mut command = self.terraform.command(self.home.path())?;
        command.current_dir(self.root(stack)).args(line.split(' '));
        Ok(command)
    }

    /// `formwork` with the same variables as the program has by itself.
    pub(super) fn formwork(&self, line: &str) -> Result<Command, TaskError> {
        let program = self.terraform.command(self.home.path())?;
        let mut command = Command::new(&self.binary);
        command.env_clear().envs(program.get_envs().filter_map(|(name, value)| Some((name, value?))));
        command.env("FORMWORK_TERRAFORM", program.get_program());
        command.current_dir(self.directory()).args(line.split(' '));
        Ok(command)
    }
}
