//! `cargo xtask test --suite modules DIR`: four of terraform-aws-modules through their life cycle, against the emulator.
//!
//! `DIR` has checkouts of `terraform-aws-vpc`, `-s3-bucket`, `-security-group` and `-iam`. The emulator's own listing
//! decides what exists.

use crate::process::Process;
use crate::{TaskError, cargo};
use formwork_rig::{Moto, Project, RigError, Terraform, output_of};
use std::path::Path;
use std::time::Instant;

const FORMA: &str = include_str!("main.pkl");
const ACCOUNT: &str = include_str!("account.py");
const APPLY: &str = "apply --yes";
/// The modules, below the directory of checkouts.
const SOURCES: [&str; 4] = [
    "terraform-aws-vpc",
    "terraform-aws-s3-bucket",
    "terraform-aws-security-group",
    "terraform-aws-iam//modules/iam-role",
];
/// An inner resource of each module, which a changed input updates.
const UPDATED: [&str; 4] = [
    "aws_vpc.this[0]",
    "aws_s3_bucket_website_configuration.this[0]",
    "aws_security_group.this_name_prefix[0]",
    "aws_iam_role.this[0]",
];

/// The AWS emulator, and a project that uses it.
struct World {
    moto: Moto,
    project: Project,
    started: Instant,
}

/// Runs the life cycle. Without `--bin` it builds the binary.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let (checkouts, bin) = match arguments {
        [checkouts] => (*checkouts, None),
        [checkouts, "--bin", bin] | ["--bin", bin, checkouts] => (*checkouts, Some(*bin)),
        _ => return Err(TaskError::Usage),
    };
    let unreadable = |source| TaskError::File { path: checkouts.to_owned(), source };
    let checkouts = Path::new(checkouts).canonicalize().map_err(unreadable)?;
    Ok(World::new(&cargo::formwork(bin, cargo::FAST)?, &checkouts)?.run_life_cycle()?)
}

impl World {
    /// Starts the emulator, and installs the modules in a new project.
    fn new(formwork: &Path, checkouts: &Path) -> Result<Self, RigError> {
        let moto = Moto::start()?;
        let terraform = Terraform::locate()?;
        let started = Instant::now();
        let mut variables = moto.variables().to_vec();
        variables.push(("FORMWORK_TERRAFORM", terraform.program().display().to_string()));
        let project = Project::new(formwork, &[], &variables)?;
        for source in SOURCES {
            output_of(
                project.command("module add --mirror").arg(terraform.mirror()).arg(checkouts.join(source)),
            )?;
        }
        Ok(Self { moto, project, started })
    }

    /// Takes the modules through a create, an update, drift, a kill with recovery, and a destroy.
    fn run_life_cycle(&self) -> Result<(), RigError> {
        self.passed("module add");
        self.declare("shop", 1)?;
        self.expect("apply", &listing("shop", 1), &self.project.run(APPLY)?)?;
        self.project.run("plan --detailed-exitcode")?;
        self.passed("an empty plan");

        self.declare("web", 1)?;
        let said = self.project.run(APPLY)?;
        mentions(&said, &UPDATED)?;
        self.expect("a changed input", &listing("web", 1), &said)?;

        // After changes outside Formwork, an apply must stop with exit code 3 and name the drifted resources.
        self.account("drift()")?;
        let said = self.project.run_to(3, APPLY)?;
        mentions(&said, &[UPDATED[0], "aws_s3_bucket_versioning.this[0]", UPDATED[2], UPDATED[3]])?;
        self.passed("apply refuses drift");
        self.expect(
            "apply --force reverts it",
            &listing("web", 1),
            &self.project.run("apply --yes --force")?,
        )?;

        // The second round renames resources and adds a subnet. That apply is killed and run again.
        self.declare("web", 2)?;
        self.kill_an_apply()?;
        self.expect("a kill and recovery", &listing("web", 2), &self.project.run(APPLY)?)?;
        self.project.run("plan --detailed-exitcode")?;
        self.passed("an empty plan");

        self.expect("destroy", "", &self.project.run("destroy --yes")?)?;
        self.project.expect_no_process()
    }

    /// Writes the project's Pkl file with these values for its placeholders.
    fn declare(&self, team: &str, round: u32) -> Result<(), RigError> {
        self.project.declare(&FORMA.replace("TEAM", team).replace("ROUND", &round.to_string()))
    }

    /// Calls a function of `account.py` against the emulator, and returns its output.
    fn account(&self, call: &str) -> Result<String, RigError> {
        self.moto.python(&format!("{ACCOUNT}\n{call}"))
    }

    /// Kills an apply in the middle of the VPC module's run.
    fn kill_an_apply(&self) -> Result<(), RigError> {
        let mut apply = Process::start_quietly(&mut self.project.command(APPLY))?;
        self.account("wait_for_subnet('10.0.2.0/24')")?;
        // Dropping the process on return kills it.
        if apply.is_running()? {
            Ok(())
        } else {
            Err(failed("the apply ended before it could be killed".to_owned()))
        }
    }

    /// Checks the emulator's listing after a step. `said` is the command's output, for the error.
    fn expect(&self, step: &str, expected: &str, said: &str) -> Result<(), RigError> {
        let listed = self.account("listing()")?;
        if listed.trim() != expected {
            return Err(failed(format!(
                "{step}: the emulator has\n{listed}in place of\n{expected}\nafter\n{said}"
            )));
        }
        self.passed(step);
        Ok(())
    }

    /// Prints a step with the time since the start.
    fn passed(&self, step: &str) {
        println!("{:>5} s  {step}", self.started.elapsed().as_secs());
    }
}

/// The objects that the emulator must list, one on each line.
fn listing(team: &str, round: u32) -> String {
    let mut lines = vec![
        format!("bucket assets{round} {team} Enabled"),
        format!("group web{round} {team} True 443:10.0.0.0/16"),
        format!("role app{round} {team} alerts"),
        format!("vpc {team}"),
    ];
    // The VPC has a route table of its own, one for the public subnet, and one for each private subnet.
    let fixed =
        ["gateway", "logs 10.0.1.0/24", "route table", "route table", "subnet 10.0.101.0/24", "topic"];
    lines.extend(fixed.map(str::to_owned));
    lines.extend((1..=round).flat_map(|n| [format!("subnet 10.0.{n}.0/24"), "route table".to_owned()]));
    lines.sort();
    lines.join("\n")
}

/// Checks that a command's output names each of these resources.
fn mentions(said: &str, addresses: &[&str]) -> Result<(), RigError> {
    match addresses.iter().find(|address| !said.contains(**address)) {
        Some(missing) => Err(failed(format!("it does not mention `{missing}`:\n{said}"))),
        None => Ok(()),
    }
}

fn failed(output: String) -> RigError {
    RigError::Failed { program: "formwork".to_owned(), output }
}
