//! A machine without plugins or data, whose server has both.

use super::Server;
use crate::common::{Home, finish};
use crate::plugins::processes::repository;
use crate::plugins::real::install_from;
use formwork_rig::{Terraform, close_environment, or_skip};
use std::fs;

const PET: &str = r#"amends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@tfrandom/pet/pet.pkl"
import "@tfrandom/tfrandom.pkl"
forma {
  new formae.Stack { label = "demo" }
  new formae.Target { label = "random"; config = new tfrandom.Config {} }
  new pet.Pet { label = "dog"; length = 3 }
}
"#;

#[test]
fn a_client_uses_a_provider_that_only_the_server_has() {
    let Some(program) = or_skip(Terraform::locate().and_then(|rig| rig.provider("random"))) else { return };
    let home = Home::new();
    let program = program.display().to_string();
    let mut add = home.command(&["provider", "add", "hashicorp/random", "--path", &program]);
    finish(close_environment(&mut add, home.path()).spawn().expect("it starts")).ok();
    let server = Server::start(&home, &[], &[]);
    let laptop = server.laptop();
    laptop.run(&["init", "--include", "tfrandom"]).ok();
    laptop.write("main.pkl", PET);
    laptop.run(&["apply", "--yes"]).ok();
    laptop.run(&["plan", "--detailed-exitcode"]).ok();

    // As in a fresh clone.
    fs::remove_dir_all(laptop.path().join(".formwork-schemas")).expect("removed");
    laptop.run(&["plan", "--detailed-exitcode"]).ok();
    let other = server.laptop();
    other.run(&["extract", "code", "--query", "stack:demo"]).ok();
    assert!(fs::read_to_string(other.path().join("code/main.pkl")).expect("written").contains("new pet.Pet"));
    other.run(&["eval", "code/main.pkl"]).ok();
    assert!(!laptop.data().exists() && !other.data().exists());
}

#[test]
fn a_client_lists_and_includes_the_plugins_of_its_server() {
    let home = Home::new();
    install_from(&home, &repository("examples/plugin-tutorial"), "notes");
    let server = Server::start(&home, &[], &[]);
    let laptop = server.laptop();
    let own = laptop.run(&["plugin", "list"]).ok();
    assert!(!own.stdout.contains("notes") && own.stderr.contains("pass `--server`"), "{own:?}");
    assert!(laptop.run(&["plugin", "list", "--server"]).ok().stdout.contains("notes"));
    assert_eq!(laptop.json(&["plugin", "info", "notes", "--server", "--json"])["namespace"], "NOTES");

    for machine in [&home, &laptop] {
        machine.run(&["project", "init", "site", "--include", "notes"]).ok();
    }
    for file in ["main.pkl", "PklProject", "formwork.lock", ".formwork-schemas/notes/PklProject.original"] {
        let read = |machine: &Home| fs::read_to_string(machine.path().join("site").join(file)).expect(file);
        assert_eq!(read(&laptop), read(&home), "{file}");
    }
    let unknown = laptop.run(&["init", "other", "--include", "nowhere"]).exits(1).stderr;
    assert!(unknown.contains("`nowhere`"), "{unknown}");
    let told = laptop.run_with(&["eval", "site/main.pkl"], &[("FORMWORK_TOKEN", "sk_wrong")]).exits(1).stderr;
    assert!(told.contains("cannot be downloaded from the server") && told.contains("UNAUTHORIZED"), "{told}");
}
