//! `cargo xtask test --suite import-examples DIR`: an example of each of four terraform-aws-modules is applied by `tofu` to the
//! emulator, and imported with `--source`. The plan must be empty, no request may write, and the Pkl must be short.
//!
//! `DIR` has checkouts of `terraform-aws-vpc`, `-s3-bucket`, `-security-group` and `-iam`. They are only read.

use crate::webapp::world::{expect, file_error};
use crate::webapp::{check, without_writes};
use crate::{TaskError, cargo};
use formwork_rig::{Moto, Project, Terraform};
use std::fs;
use std::path::Path;
use std::process::Command;

const PROVIDERS: [&str; 2] = ["aws", "random"];
const APPLY: &str = "apply -auto-approve";
/// The emulator locks only an empty bucket, and gives a bucket its default tags only in a second apply.
const FOR_BUCKETS: [&str; 4] =
    ["init", "apply -auto-approve -target=module.s3_bucket_with_object_lock", APPLY, APPLY];
/// The repositories, each with its example.
const EXAMPLES: [(&str, &str); 4] =
    [("iam", "iam-group"), ("vpc", "simple"), ("s3-bucket", "object"), ("security-group", "http")];

/// Applies, imports and checks each example.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let (checkouts, bin) = match arguments {
        [checkouts] => (*checkouts, None),
        [checkouts, "--bin", bin] | ["--bin", bin, checkouts] => (*checkouts, Some(*bin)),
        _ => return Err(TaskError::Usage),
    };
    let formwork = cargo::formwork(bin, cargo::FAST)?;
    let moto = Moto::with_managed_policies()?;
    let terraform = Terraform::locate()?;
    let mut variables = moto.variables().to_vec();
    variables.push(("FORMWORK_TERRAFORM", terraform.program().display().to_string()));
    let project = Project::new(&formwork, &PROVIDERS, &variables)?;
    let home = project.home();
    // Make `tofu` take its providers from a local mirror.
    let mirror = home.join("mirror");
    let settings = home.join("tofurc");
    link_providers(&terraform, &PROVIDERS, &mirror)?;
    let installation =
        format!("provider_installation {{\nfilesystem_mirror {{ path = \"{}\" }}\n}}\n", mirror.display());
    fs::write(&settings, installation).map_err(file_error(&settings))?;
    for (repository, example) in EXAMPLES {
        // Work on a copy, since `tofu` writes its state beside the source.
        let checkout = Path::new(checkouts).join(format!("terraform-aws-{repository}"));
        expect(0, Command::new("cp").arg("-RL").arg(checkout).arg(home.join(repository)))?;
        let source = home.join(repository).join("examples").join(example);
        let lines = if repository == "s3-bucket" { &FOR_BUCKETS[..] } else { &["init", APPLY][..] };
        for line in lines {
            let mut tofu = terraform.tofu(&source)?;
            expect(
                0,
                tofu.envs(moto.variables()).env("TF_CLI_CONFIG_FILE", &settings).args(line.split(' ')),
            )?;
        }
        let out = home.join(format!("imported-{repository}"));
        // Neither the import nor the plan after it may send a request that writes.
        without_writes(&moto, 0, || {
            let mut import = project.command(&format!("import terraform --stack {repository} --yes"));
            let imported =
                expect(0, import.arg(&source).arg("--source").arg(&source).arg("--out").arg(&out))?;
            for line in imported
                .stderr
                .lines()
                .filter(|line| line.starts_with("warning") || line.starts_with("Adopted"))
            {
                println!("{line}");
            }
            expect(0, project.command("plan --detailed-exitcode").current_dir(&out))
        })?;
        let hcl = code_lines(&source, "tf")?;
        let pkl = code_lines(&out, "pkl")?;
        check(2 * pkl <= 3 * hcl, &format!("{pkl} lines of Pkl are at most 1.5 times {hcl} lines of HCL"))?;
        println!("{repository}/{example}: an empty plan, and {pkl} lines of Pkl for {hcl} of HCL\n");
    }
    Ok(())
}

/// Makes a mirror with providers of the rig under OpenTofu's registry, for modules that name no registry.
pub(crate) fn link_providers(terraform: &Terraform, names: &[&str], mirror: &Path) -> Result<(), TaskError> {
    for name in names {
        let program = terraform.provider(name)?;
        let package = program.parent().unwrap_or(&program);
        let own = package.strip_prefix(terraform.mirror().join("registry.terraform.io")).unwrap_or(package);
        let link = mirror.join("registry.opentofu.org").join(own);
        let created = fs::create_dir_all(link.parent().unwrap_or(mirror));
        created.and_then(|()| std::os::unix::fs::symlink(package, &link)).map_err(file_error(&link))?;
    }
    Ok(())
}

/// The lines in a directory's files with an extension, without blank lines, comments and the descriptions of outputs.
fn code_lines(directory: &Path, extension: &str) -> Result<usize, TaskError> {
    let mut count = 0;
    for entry in fs::read_dir(directory).map_err(file_error(directory))?.flatten() {
        let path = entry.path();
        if path.extension().is_some_and(|found| found == extension) {
            let text = fs::read_to_string(&path).map_err(file_error(&path))?;
            let is_description = |line: &str| path.ends_with("outputs.tf") && line.starts_with("description");
            let is_code =
                |line: &&str| !line.is_empty() && !line.starts_with(['#', '/']) && !is_description(line);
            count += text.lines().map(str::trim).filter(is_code).count();
        }
    }
    Ok(count)
}
