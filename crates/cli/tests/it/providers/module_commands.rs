//! `formwork module`, with modules of our own. No test here contacts a public registry.

use crate::common::{Home, Ran, finish};
use formwork_rig::{Program, Terraform, close_environment, has_programs, or_skip};
use formwork_test_server::{Response, Server};
use serde_json::{Value, json};
use std::fs;
use std::process::Command;

const MODULE: &str = r#"
variable "name" {
  description = "The site's name."
  type        = string
}
variable "label" { default = "a" }
variable "class" {
  type    = number
  default = 1
}
variable "token" {
  type      = string
  default   = "unset"
  sensitive = true
}
variable "port_rules" {
  type    = map(object({ from_port = number, note = optional(string, "none"), hosts = optional(set(string)) }))
  default = {}
}
output "type" { value = var.name }
output "token" {
  value     = var.token
  sensitive = true
}
"#;

const FORMA: &str = r#"amends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@formae/terraform.pkl"
import "@modules/site.pkl"

local first = new site.Module {
  label = "first"
  name = "one"
  label_ { a = 1 }
  `class` = 2
  portRules { ["web"] { fromPort = 80; hosts { "a" } } }
}

forma {
  new formae.Stack { label = "demo" }
  new formae.Target { label = "none"; config = new terraform.Providers {} }
  first
  new site.Module { label = "second"; name = first.res.type_; token = first.res.token; nullInputs { "class" } }
}
"#;

/// A machine, whose home directory is also the project's.
struct Machine(Home);

impl Machine {
    fn with_module(text: &str) -> Self {
        let machine = Self(Home::new());
        fs::create_dir(machine.0.path().join("site")).expect("created");
        machine.0.write("site/main.tf", text);
        machine
    }

    fn with_project() -> Self {
        let machine = Self::with_module(MODULE);
        machine.run("init").ok();
        machine.0.write("main.pkl", FORMA);
        machine
    }

    fn run(&self, line: &str) -> Ran {
        let mut command = self.0.command(&line.split(' ').collect::<Vec<_>>());
        close_environment(&mut command, self.0.path());
        let terraform = Terraform::preferring(Program::Terraform).ok();
        command.envs(terraform.map(|terraform| ("FORMWORK_TERRAFORM", terraform.program())));
        finish(command.spawn().expect("it starts"))
    }

    #[track_caller]
    fn fails(&self, line: &str, expected: &str) {
        let ran = self.run(line).exits(1);
        assert!(ran.stderr.contains(expected), "{line}: {}", ran.stderr);
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.0.path().join(name)).expect("it exists")
    }

    fn lock(&self) -> Value {
        serde_json::from_str(&self.read("formwork.lock")).expect("JSON")
    }
}

#[test]
fn the_class_is_typed_and_sends_the_names_of_terraform() {
    let machine = Machine::with_project();
    let added = machine.run("module add ./site").ok().stdout;
    assert!(
        added.starts_with("Added ./site as the module `site`.\n") && added.contains("    name = …\n"),
        "{added}"
    );
    // A change of this value would make every lock file with a module unusable.
    assert_eq!(
        machine.lock()["modules"]["site"]["checksum"],
        "ada8df532890586d59a1b05b768bab56e94292ebfa1c5d35e931214a3a042f2b"
    );
    let class = machine.read(".formwork-schemas/modules/site.pkl");
    insta::assert_snapshot!("class", class);

    let forma = machine.run("eval main.pkl --output-consumer machine").ok().json();
    let [first, second] = [0, 1].map(|index| &forma["Resources"][index]["Properties"]);
    let rules = json!({ "web": { "from_port": 80, "hosts": ["a"] } });
    assert_eq!(
        first["inputs"],
        json!({ "name": "one", "label": { "a": 1 }, "class": 2, "port_rules": rules })
    );
    assert_eq!(second["inputs"]["name"]["$property"], "outputs.type");
    assert_eq!(second["secretInputs"]["token"]["$visibility"], "Opaque");

    machine.0.write(
        "main.pkl",
        FORMA.replace("fromPort = 80; hosts { \"a\" }", "fromPort = null; hosts { null }"),
    );
    let forma = machine.run("eval main.pkl --output-consumer machine").ok().json();
    assert_eq!(
        forma["Resources"][0]["Properties"]["inputs"]["port_rules"],
        json!({ "web": { "from_port": null, "hosts": [null] } })
    );

    for (right, wrong, expected) in [
        ("fromPort = 80; ", "", "must set the attribute `fromPort`, if only to null"),
        ("  name = \"one\"\n", "", "The module call `first` must set `name`.\n --> main.pkl:7:"),
        ("fromPort = 80", "fromPort = \"80\"", "Number"),
        ("nullInputs { \"class\" }", "nullInputs { \"name\" }", "also lists it in `nullInputs`"),
    ] {
        machine.0.write("main.pkl", FORMA.replace(right, wrong));
        machine.fails("eval main.pkl", expected);
    }
    for (wrong, expected) in
        [("zzz = 1", "its inputs: class, label_, name, portRules, token"), ("name = 1", "String")]
    {
        machine
            .0
            .write("main.pkl", FORMA.replace("name = \"one\"", &format!("token = \"hunter2\"; {wrong}")));
        let said = machine.run("eval main.pkl").exits(1).stderr;
        assert!(said.contains(expected) && said.contains("token = \"*******\""), "{said}");
    }
}

#[test]
fn a_local_module_is_used_as_it_is_and_only_an_update_locks_it() {
    let machine = Machine::with_project();
    let before = machine.read("formwork.lock");
    machine.run("module add ./site").ok();
    let clone = Machine::with_module(MODULE);
    for name in ["PklProject", "PklProject.deps.json", "formwork.json", "formwork.lock", "main.pkl"] {
        clone.0.write(name, machine.read(name));
    }
    assert!(clone.run("init --upgrade").ok().stdout.contains("modules/site (not installed"));
    clone.run("eval main.pkl").ok();
    clone.run("module install").ok();
    assert_eq!(clone.lock(), machine.lock());

    clone.0.write("site/more.tf", "variable \"more\" { default = 1 }");
    for line in ["eval main.pkl", "module install"] {
        clone.run(line).ok();
        assert!(clone.read(".formwork-schemas/modules/site.pkl").contains("hidden more:"));
        assert_eq!(clone.lock(), machine.lock());
    }
    assert_eq!(clone.run("module list --json").ok().json()[0]["state"], "edited");
    clone.run("module update").ok();
    assert_eq!(clone.run("module list --json").ok().json()[0]["state"], "ok");
    clone.run("eval main.pkl").ok();
    assert!(clone.read(".formwork-schemas/modules/site.pkl").contains("hidden more:"));

    clone.0.write("formwork.lock", "<<<<<<< HEAD");
    clone.fails("init --upgrade", "restore `formwork.lock` from version control");

    machine.fails("module add acme/site/aws", "already has a module `site`");
    machine.fails("module remove sight", "there is no module `sight`");
    machine.run("module remove site").ok();
    assert_eq!(machine.read("formwork.lock"), before);
    assert!(!(machine.read("PklProject") + &machine.read("PklProject.deps.json")).contains("modules"));
}

#[test]
fn the_providers_of_a_module_are_locked_within_its_constraints() {
    let Some(terraform) = or_skip(Terraform::locate()) else { return };
    let requires =
        |version: &str| format!("terraform {{\n required_providers {{\n random = \"{version}\"\n }}\n}}\n");
    let machine = Machine::with_module(&requires(">= 3"));
    let mirror = format!("--mirror {}", terraform.mirror().display());
    machine.run("init").ok();
    machine.run(&format!("module add ./site {mirror}")).ok();
    let lock = machine.lock();
    assert!(lock["plugins"]["tfrandom"]["provider"]["hashes"].is_array(), "{lock}");
    machine.fails("provider remove tfrandom", "the module `site` needs it");
    machine.fails(&format!("provider add hashicorp/random@2.0.0 {mirror}"), "requires hashicorp/random >= 3");
    machine.0.write("site/main.tf", requires("< 3"));
    machine.fails(&format!("module update {mirror}"), "requires hashicorp/random < 3");
    assert_eq!(machine.lock(), lock);
}

#[test]
fn an_upgrade_shows_that_a_tag_has_moved() {
    if !has_programs(&["git"]) {
        return;
    }
    let machine = Machine::with_project();
    let site = machine.0.path().join("site");
    let git = |line: &str| {
        let mut git = Command::new("git");
        git.args(["-c", "user.name=a", "-c", "user.email=a@example.com"]).args(line.split(' '));
        let ran = git.current_dir(&site).output().expect("it runs");
        assert!(ran.status.success(), "{ran:?}");
        String::from_utf8_lossy(&ran.stdout).into_owned()
    };
    let release =
        || ["init", "add .", "commit -m it", "tag -f v1", "rev-parse HEAD"].map(git)[4][..12].to_owned();
    let old = release();
    machine.run(&format!("module add git::file://{}?ref=v1", site.display())).ok();
    machine.0.write("site/more.tf", "variable \"more\" { default = 1 }");
    let new = release();
    let said = machine.run("module upgrade").ok().stdout;
    assert!(said.contains(&format!("commit     {old} → {new}")), "{said}");
}

/// A private registry with `acme/site/any`, which calls `acme/greeting/any`. Each has the versions 1.0.0 and 2.0.0.
fn private_registry() -> Server {
    Server::answering(|request| {
        let has_token = request.header("authorization") == Some("Bearer hunter2");
        match request.target().split('/').collect::<Vec<_>>()[1..] {
            ["files", name, version] if !has_token => Response::ok(release(name, version)),
            _ if !has_token => Response::new(401, ""),
            [".well-known", _] => Response::json(json!({ "modules.v1": "/v1/" }).to_string()),
            [.., "versions"] => {
                let versions = ["1.0.0", "2.0.0"].map(|version| json!({ "version": version }));
                Response::json(json!({ "modules": [{ "versions": versions }] }).to_string())
            }
            [.., name, _, version, "download"] => {
                Response::new(204, "").header("X-Terraform-Get", &format!("/files/{name}/{version}"))
            }
            _ => Response::new(404, ""),
        }
    })
}

fn release(name: &str, version: &str) -> Vec<u8> {
    let text = if name == "site" {
        format!("module \"inner\" {{\n source = \"acme/greeting/any\"\n version = \"~> {version}\"\n}}\n")
    } else {
        format!("resource \"terraform_data\" \"text\" {{ input = \"Hello from {version}\" }}\n")
    };
    let directory = tempfile::tempdir().expect("a directory");
    fs::write(directory.path().join("main.tf"), text).expect("written");
    Command::new("tar")
        .args(["czf", "-", "main.tf"])
        .current_dir(&directory)
        .output()
        .expect("it runs")
        .stdout
}

#[test]
fn a_private_module_and_the_one_that_it_calls_are_added_run_and_upgraded() {
    let Some(_) = or_skip(Terraform::preferring(Program::Terraform)) else { return };
    let machine = Machine::with_project();
    let server = private_registry();
    let module = |line: &str| format!("module {line} --registry {}", server.url());
    machine.fails(&module("add acme/site/any@1"), "for a private registry, run `tofu login HOST`");
    fs::create_dir(machine.0.path().join(".terraform.d")).expect("created");
    let login = json!({ "credentials": { server.address().to_string(): { "token": "hunter2" } } });
    machine.0.write(".terraform.d/credentials.tfrc.json", login.to_string());
    let (imports, _) = FORMA.split_once("local first").expect("it has a call");
    let forma = r#"forma {
  new formae.Stack { label = "demo" }
  new formae.Target { label = "none"; config = new terraform.Providers {} }
  new site.Module { label = "site" }
}"#;
    machine.0.write("main.pkl", format!("{imports}{forma}"));

    let mut said = Vec::new();
    let mut record = |line: &str, whole: &str| {
        said.push(format!("$ formwork module {line}\n{}", machine.run(whole).ok().stdout));
    };
    record("add acme/site/any@1", &module("add acme/site/any@1"));
    machine.run("apply --yes").ok();
    for line in ["upgrade", "upgrade site@2", "install"] {
        record(line, &module(line));
    }
    let plan = machine.run("plan").ok().stdout;
    assert!(plan.contains(r#""Hello from 1.0.0" → "Hello from 2.0.0""#), "{plan}");
    record("list", "module list");
    let lock = machine.lock()["modules"].clone();
    record("remove site", "module remove site");
    insta::assert_snapshot!("commands", format!("{}\n{lock:#}", said.join("\n")));
}

#[test]
fn a_module_that_was_locked_with_a_private_file_must_be_added_again() {
    let machine = Machine::with_project();
    machine.0.write("site/.env", "PIN=1");
    // Up to 0.4.0, a lock had private files in its checksum, and no member `filtered`.
    machine.0.write("site/.formwork-include", ".env\n");
    machine.run("module add ./site").ok();
    let mut lock = machine.lock();
    lock["modules"]["site"]["local"].as_object_mut().expect("it is local").shift_remove("filtered");
    machine.0.write("formwork.lock", lock.to_string());
    machine.run("eval main.pkl").ok();

    fs::remove_file(machine.0.path().join("site/.formwork-include")).expect("removed");
    machine.fails("eval main.pkl", "run `formwork module add` again");
    let added = machine.run("module add ./site").ok().stderr;
    assert!(added.contains("`./site/.env`"), "{added}");
    machine.run("eval main.pkl").ok();
}

#[test]
fn a_private_file_is_left_out_and_stops_a_module_that_may_read_it() {
    let machine = Machine::with_project();
    machine.0.write("site/keys.tf", r#"locals { key = fileexists("${path.module}/site.key") }"#);
    machine.0.write("site/.env", "PIN=1");
    let added = machine.run("module add ./site").ok().stderr;
    assert!(added.contains("leaves out files that are private or ignored by git: `./site/.env`"), "{added}");
    let lock = machine.lock();
    machine.0.write("site/.env", "PIN=2");
    machine.run("module update").ok();
    assert_eq!(machine.lock(), lock);

    machine.0.write("site/site.key", "key");
    machine.fails("eval main.pkl", "`./site/.formwork-include`");
    insta::assert_snapshot!(machine.run("module update").exits(1).stderr, @"error: the module may read files that are private or ignored by git: `site.key`. To include one, write that path on a line of `./site/.formwork-include`; a plan may then send it to a server. If the module does not read it, write `!` before the path");
    machine.0.write("site/.formwork-include", "site.key\n");
    machine.run("eval main.pkl").ok();
}
