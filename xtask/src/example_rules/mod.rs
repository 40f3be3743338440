//! Each rule of `examples/rules` must reject a plan that breaks it, and pass one that does not. The plans are made with the
//! real plugins and providers under their default names, directly and in a module. A *forma* is a Pkl file of
//! resources.

use crate::k8s_project::file_error;
use crate::{TaskError, cargo, root};
use formwork_rig::{Cluster, Moto, NetworkPostgres, Project, Terraform};
use std::fs;
use std::path::Path;

/// The trial of one rule.
struct Example {
    rule: &'static str,
    /// A forma in this folder, whose word `VARIANT` selects its resources. The rule must pass the variant `good`.
    forma: &'static str,
    /// The module in `modules` that it calls.
    module: &'static str,
    /// Whether the variant `existing` is applied first.
    needs_objects: bool,
    /// The variants that break the rule, each with the subjects that it must reject.
    violations: &'static [(&'static str, &'static [&'static str])],
    /// Whether it needs the AWS provider or a cluster.
    is_slow: bool,
}

const EXAMPLES: [Example; 6] = [
    Example {
        rule: "no-world-writable-files",
        forma: "files",
        module: "files",
        needs_objects: false,
        violations: &[("bad", &["`plugin`", "`directory`", "`provider`", "`call/local_file.this[0]`"])],
        is_slow: false,
    },
    Example {
        rule: "few-deletes",
        forma: "deletes",
        module: "files",
        needs_objects: true,
        violations: &[("direct", &["the plan"]), ("module", &["the plan"])],
        is_slow: false,
    },
    Example {
        rule: "no-superusers",
        forma: "roles",
        module: "roles",
        needs_objects: false,
        violations: &[("bad", &["`plugin`", "`provider`", "`call/postgresql_role.this`"])],
        is_slow: false,
    },
    Example {
        rule: "keep-production-data",
        forma: "databases",
        module: "databases",
        needs_objects: true,
        violations: &[("bad", &["`plugin`", "`provider`", "`call/postgresql_database.this`"])],
        is_slow: false,
    },
    Example {
        rule: "no-public-buckets",
        forma: "buckets",
        module: "buckets",
        needs_objects: false,
        violations: &[("bad", &["`inline`", "`provider`", "`granted`", "`call/aws_s3_bucket_acl.this`"])],
        is_slow: true,
    },
    Example {
        rule: "pinned-images",
        forma: "images",
        module: "images",
        needs_objects: false,
        violations: &[("bad", &["`plugin`", "`provider`", "`call/kubernetes_deployment_v1.this`"])],
        is_slow: true,
    },
];

/// A project, and the values of the placeholders in its Pkl files, such as `PORT`.
struct Trial {
    project: Project,
    words: Vec<(&'static str, String)>,
}

/// Runs the trials; with `--quick`, only those that are not slow.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let (is_quick, bin) = match arguments {
        [] => (false, None),
        ["--quick"] => (true, None),
        ["--bin", bin] => (false, Some(*bin)),
        ["--quick", "--bin", bin] | ["--bin", bin, "--quick"] => (true, Some(*bin)),
        _ => return Err(TaskError::Usage),
    };
    let folder = root().join("examples/rules");
    if folder.read_dir().map_err(|source| file_error(&folder, source))?.count() != EXAMPLES.len() {
        return Err(failed(format!("a rule in examples/rules has no trial in {}", file!())));
    }
    let formwork = cargo::formwork(bin, cargo::FAST)?;
    let postgres = start_postgres()?;
    let servers = if is_quick { None } else { Some((Moto::start()?, Cluster::start(34)?)) };

    // Only the slow trials need the AWS emulator and the cluster.
    let mut providers = vec!["local", "postgresql"];
    let mut variables = vec![("FORMWORK_TERRAFORM", Terraform::locate()?.program().display().to_string())];
    let mut words = vec![("PORT", postgres.port().to_string())];
    if let Some((moto, cluster)) = &servers {
        providers.extend(["aws", "kubernetes"]);
        variables.extend(moto.variables());
        let kubeconfig = ("KUBECONFIG", cluster.kubeconfig().display().to_string());
        variables.push(kubeconfig.clone());
        words.push(kubeconfig);
    }
    let project = Project::new(&formwork, &providers, &variables)?;
    project.run(if is_quick {
        "init --include postgres"
    } else {
        "init --include postgres --include k8s"
    })?;
    let disk = project.home().join("disk");
    for directory in [&disk, &project.directory().join("rules")] {
        fs::create_dir(directory).map_err(|source| file_error(directory, source))?;
    }
    words.push(("ROOT", disk.display().to_string()));

    let trial = Trial { project, words };
    for example in EXAMPLES.iter().filter(|example| !(is_quick && example.is_slow)) {
        trial.check(example)?;
        println!("ok  {}", example.rule);
    }
    Ok(())
}

/// Starts a PostgreSQL server that trusts connections from loopback.
fn start_postgres() -> Result<NetworkPostgres, TaskError> {
    let mut server =
        NetworkPostgres::create().ok_or_else(|| failed("PostgreSQL cannot be started".to_owned()))?;
    let started =
        server.configure("host all postgres 127.0.0.1/32 trust", None, None).and_then(|()| server.start());
    started.map_err(|source| TaskError::Run { command: "postgres".to_owned(), source })?;
    Ok(server)
}

impl Trial {
    /// Installs one rule, checks that it rejects each violation and passes the good variant, and removes it.
    fn check(&self, example: &Example) -> Result<(), TaskError> {
        let Example { rule, module, .. } = example;
        let directory = self.project.directory().join("modules").join(module);
        // Several examples may share a module.
        if !directory.exists() {
            fs::create_dir_all(&directory).map_err(|source| file_error(&directory, source))?;
            copy(&format!("xtask/src/example_rules/modules/{module}/main.tf"), &directory.join("main.tf"))?;
            self.project.run(&format!("module add ./modules/{module}"))?;
        }
        let installed = self.project.directory().join(format!("rules/{rule}.pkl"));
        copy(&format!("examples/rules/{rule}.pkl"), &installed)?;
        if example.needs_objects {
            self.declare(example, "existing")?;
            self.project.run("apply --yes")?;
        }
        for (variant, subjects) in example.violations {
            self.declare(example, variant)?;
            let output = self.project.run_to(1, "plan")?;
            let is_rejected = |subject: &str| output.contains(&format!("`{rule}` rejects {subject}"));
            if let Some(missed) = subjects.iter().find(|subject| !is_rejected(subject)) {
                return Err(failed(format!("`{rule}` does not reject {missed}:\n{output}")));
            }
        }
        self.declare(example, "good")?;
        let output = self.project.run("plan")?;
        // The rule must have run, on at least one change, without a warning.
        if !output.contains("1 rule checked")
            || output.contains("checked 0 changes")
            || output.contains("The rule")
        {
            return Err(failed(format!("`{rule}` does not check a good plan without a warning:\n{output}")));
        }
        fs::remove_file(&installed).map_err(|source| file_error(&installed, source))
    }

    /// Makes a variant of the example's forma the project's source.
    fn declare(&self, example: &Example, variant: &str) -> Result<(), TaskError> {
        let path = root().join(format!("xtask/src/example_rules/{}.pkl", example.forma));
        let mut forma = fs::read_to_string(&path).map_err(|source| file_error(&path, source))?;
        forma = forma.replace("VARIANT", variant);
        for (word, text) in &self.words {
            forma = forma.replace(word, text);
        }
        Ok(self.project.declare(&forma)?)
    }
}

/// Copies a file of the repository.
fn copy(from: &str, to: &Path) -> Result<(), TaskError> {
    fs::copy(root().join(from), to).map(drop).map_err(|source| file_error(to, source))
}

fn failed(stderr: String) -> TaskError {
    TaskError::Failed { command: "example-rules".to_owned(), stderr }
}
