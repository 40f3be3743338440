//! `cargo xtask test --suite checkov`: Checkov must fail the same checks on `plan --terraform-json` as on OpenTofu's plan, for
//! `examples/aws-webapp` in Pkl and as a root.

use super::check;
use super::world::{World, expect};
use crate::TaskError;
use formwork_rig::{Terraform, close_environment};
use serde_json::Value;
use std::process::Command;

const PLAN: &str = "plan --terraform-json plan.json";

/// The checks that Checkov has passed and failed, each as `CHECK ADDRESS`.
struct Verdicts {
    passed: Vec<String>,
    failed: Vec<String>,
}

pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let (checkov, bin) = match arguments {
        [checkov] => (*checkov, None),
        [checkov, "--bin", bin] => (*checkov, Some(*bin)),
        _ => return Err(TaskError::Usage),
    };
    let checkov = std::path::absolute(checkov).map_err(|_| TaskError::Usage)?;
    let world = World::new(&crate::cargo::formwork(bin, crate::cargo::FAST)?)?;
    let judge = |directory: &str| verdicts(&world, Command::new(&checkov), directory);

    expect(0, &mut world.tofu("shop/terraform", "init")?)?;
    expect(0, &mut world.tofu("shop/terraform", "plan -out plan")?)?;
    let mut show = Terraform::locate()?.tofu(&world.path("shop/terraform"))?;
    world.write("tofu/plan.json", &expect(0, show.args(["show", "-json", "plan"]))?.stdout)?;
    let expected = judge("tofu")?;
    println!("OpenTofu: {} checks fail, and {} pass", expected.failed.len(), expected.passed.len());
    check(expected.failed.iter().any(|found| found.starts_with("CKV2_")), "a check of the graph fails")?;

    world.add_provider("aws")?;
    world.add_provider("random")?;
    expect(0, &mut world.formwork("shop", "init --include tfaws --include tfrandom"))?;
    expect(0, &mut world.formwork("shop", PLAN))?;

    world.write("root/main.tf", &world.read("shop/terraform/main.tf")?)?;
    let program = Terraform::locate()?.program();
    for line in ["import terraform --as-is --source . --stack root --out . --yes", PLAN] {
        expect(0, world.formwork("root", line).env("FORMWORK_TERRAFORM", &program))?;
    }

    for (name, directory) in [("Pkl", "shop"), ("root", "root")] {
        let found = judge(directory)?;
        println!("{name}: {} checks fail, and {} pass", found.failed.len(), found.passed.len());
        for (own, wanted) in [(&found.failed, &expected.failed), (&found.passed, &expected.passed)] {
            let differing: Vec<&String> = own
                .iter()
                .chain(wanted)
                .filter(|line| !(own.contains(line) && wanted.contains(line)))
                .collect();
            check(own == wanted, &format!("{name} has OpenTofu's verdicts, but differs in {differing:?}"))?;
        }
    }
    Ok(())
}

/// Runs Checkov on the `plan.json` of a directory. It neither downloads policies nor looks for a newer version.
fn verdicts(world: &World, mut checkov: Command, directory: &str) -> Result<Verdicts, TaskError> {
    close_environment(&mut checkov, &world.path("")).env("CKV_SKIP_PACKAGE_UPDATE_CHECK", "true");
    checkov.current_dir(world.path(directory));
    checkov.args(
        "--file plan.json --framework terraform_plan --skip-download --soft-fail --output json".split(' '),
    );
    let report: Value = serde_json::from_str(&expect(0, &mut checkov)?.stdout).unwrap_or_default();
    let listed = |key: &str| {
        let line = |result: &Value| {
            let [id, address] = ["check_id", "resource"].map(|key| result[key].as_str().unwrap_or_default());
            // The instance `public["a"]` is `public-a` in Pkl.
            format!("{id} {}", address.split(['[', '-']).next().unwrap_or_default())
        };
        let mut lines: Vec<String> =
            report["results"][key].as_array().into_iter().flatten().map(line).collect();
        lines.sort();
        lines
    };
    Ok(Verdicts { passed: listed("passed_checks"), failed: listed("failed_checks") })
}
