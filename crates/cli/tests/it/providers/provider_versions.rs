//! Two projects with one data directory and different versions of a provider. Both versions are the real `random`, behind
//! a script that records which one was started.

use formwork_rig::{Project, Terraform, or_skip};
use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

const FORMA: &str = r#"amends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@tfrandom/pet/pet.pkl"
import "@tfrandom/tfrandom.pkl"

forma {
  new formae.Stack { label = "NAME" }
  new formae.Target { label = "random"; config = new tfrandom.Config {} }
  new pet.Pet { label = "dog"; length = 2 }
}
"#;

/// A forma whose only use of the provider is inside a module.
const CALL: &str = r#"amends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@modules/pets.pkl"
import "@tfrandom/tfrandom.pkl"

forma {
  new formae.Stack { label = "old" }
  new formae.Target { label = "random"; config = new tfrandom.Config {} }
  new pets.Module { label = "pets" }
}
"#;

/// A home directory with the projects `old` and `new`.
struct Machine(Project);

impl Machine {
    #[track_caller]
    fn run(&self, project: &str, code: i32, line: &str) -> String {
        let ran = self.0.command(line).current_dir(self.0.home().join(project)).output().expect("it runs");
        let said = String::from_utf8_lossy(&[ran.stdout, ran.stderr].concat()).into_owned();
        assert_eq!(ran.status.code(), Some(code), "{line}: {said}");
        said
    }

    /// The versions that a successful command starts.
    #[track_caller]
    fn starts(&self, project: &str, line: &str) -> Vec<String> {
        self.write("started", "");
        self.run(project, 0, line);
        let log = fs::read_to_string(self.0.home().join("started")).expect("read");
        log.lines().map(str::to_owned).collect::<BTreeSet<_>>().into_iter().collect()
    }

    fn write(&self, path: &str, text: &str) {
        let path = self.0.home().join(path);
        fs::create_dir_all(path.parent().expect("a parent")).expect("created");
        fs::write(path, text).expect("written");
    }

    fn add_project(&self, name: &str, version: &str, program: &Path) {
        let script =
            format!("#!/bin/sh\necho {version} >> \"$HOME/started\"\nexec '{}'\n", program.display());
        self.write(version, &script);
        fs::set_permissions(self.0.home().join(version), fs::Permissions::from_mode(0o755)).expect("changed");
        self.run(".", 0, &format!("init {name}"));
        self.run(name, 0, &format!("provider add hashicorp/random@{version} --path ../{version}"));
        self.write(&format!("{name}/main.pkl"), &FORMA.replace("NAME", name));
    }
}

#[test]
fn each_project_runs_its_locked_version_and_none_goes_back() {
    let Some(rig) = or_skip(Terraform::locate()) else { return };
    let Some(random) = or_skip(rig.provider("random")) else { return };
    let variables = [("FORMWORK_TERRAFORM", rig.program().display().to_string())];
    let formwork = Path::new(env!("CARGO_BIN_EXE_formwork"));
    let Some(machine) = or_skip(Project::new(formwork, &[], &variables)).map(Machine) else { return };
    machine.add_project("new", "3.10.0", &random);
    machine.add_project("old", "3.9.0", &random);
    assert_eq!(machine.starts("old", "apply --yes"), ["3.9.0"]);
    machine.run(".", 0, "extract --query stack:old copy/main.pkl");
    assert_eq!(machine.starts("copy", "plan --take-over"), ["3.9.0"]);

    machine.write("old/pets/main.tf", "resource \"random_pet\" \"cat\" {}\n");
    machine.run("old", 0, "module add ./pets");
    machine.write("old/main.pkl", CALL);

    assert_eq!(machine.starts("old", "apply --yes"), ["3.9.0"]);
    assert_eq!(machine.starts("old", "apply --yes ../new/main.pkl"), ["3.10.0"]);
    assert_eq!(machine.starts("new", "drift --stack old"), ["3.9.0"]);
    let refused = machine.run("new", 1, "provider remove random@3.9.0");
    assert!(refused.contains("1 stack uses it"), "{refused}");

    machine.run("new", 0, "provider upgrade random@3.9.0");
    let refused = machine.run("new", 1, "plan");
    assert!(refused.contains("`formwork provider upgrade tfrandom@3.10.0`"), "{refused}");
    machine.run("new", 0, "provider upgrade tfrandom@3.10.0");

    assert_eq!(machine.starts(".", "destroy --query stack:old --yes"), ["3.9.0"]);
    machine.run("old", 0, "module remove pets");
    machine.run("old", 0, "provider remove random");
    machine.run("copy", 0, "provider remove random --force");
    assert_eq!(machine.starts("new", "plan --detailed-exitcode"), ["3.10.0"]);
}
