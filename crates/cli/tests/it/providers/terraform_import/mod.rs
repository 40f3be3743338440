//! `import terraform`, with states that OpenTofu and Terraform write for the `random` and `local` providers.

mod as_is;
mod functions;
mod linked_roots;
mod structure;
mod translated;
mod variables;

use crate::common::{Home, Ran, canary, finish};
use formwork_rig::{Program, Terraform, close_environment, or_skip, output_of};
use serde_json::{Value, json};
use std::fs;

const IMPORT: &str = "import terraform tf/terraform.tfstate --stack site --out site --yes";
/// A secret in a sensitive attribute, and one that a sensitive variable puts into an ordinary attribute.
const SECRETS: [&str; 2] = ["key-from-the-source", "token-from-a-variable"];

/// A home whose directory `tf` has an applied configuration.
struct Applied {
    home: Home,
    terraform: Terraform,
}

impl Applied {
    fn new() -> Option<Self> {
        Self::from_configuration(include_str!("main.tf"))
    }

    fn from_configuration(configuration: &str) -> Option<Self> {
        Self::with(configuration, "")
    }

    fn with(configuration: &str, variables: &str) -> Option<Self> {
        Self::by(Program::OpenTofu, configuration, variables)
    }

    fn by(program: Program, configuration: &str, variables: &str) -> Option<Self> {
        let applied = Self { terraform: or_skip(Terraform::preferring(program))?, home: Home::new() };
        fs::create_dir_all(applied.home.path().join("tf/notes")).expect("created");
        applied.home.write("tf/main.tf", configuration);
        applied.home.write("tf/notes/main.tf", include_str!("notes/main.tf"));
        applied.home.write("tf/terraform.tfvars", variables);
        applied.tofu("init");
        applied.tofu("apply -auto-approve");
        Some(applied)
    }

    fn tofu(&self, arguments: &str) {
        let mut tofu = self.terraform.command(&self.home.path().join("tf")).expect("a command");
        output_of(tofu.args(arguments.split(' '))).expect("it succeeds");
    }

    fn run(&self, arguments: &str) -> Ran {
        let mut command = self.home.command(&arguments.split(' ').collect::<Vec<_>>());
        close_environment(&mut command, self.home.path()).env("FORMWORK_TERRAFORM", self.terraform.program());
        finish(command.spawn().expect("it starts"))
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.home.path().join(name)).expect("it is there")
    }

    /// The changes that a plan of the project has, each as `ACTION LABEL`.
    fn changes(&self) -> Vec<String> {
        let plan = self.run("apply site/main.pkl --simulate --output-consumer machine").ok().json();
        let changes = plan["plan"]["changes"].as_array().expect("changes").iter();
        let named = |change: &Value| {
            ["action", "logical_id"].map(|key| change[key].as_str().expect("text")).join(" ")
        };
        changes.filter(|change| change["action"] != "no-op").map(named).collect()
    }

    fn assert_stores_no_secret(&self) {
        let store =
            fs::read_dir(self.home.data()).expect("it exists").map(|entry| entry.expect("an entry").path());
        for file in store.filter(|path| path.is_file()) {
            assert_eq!(
                canary::found(&SECRETS, &fs::read(&file).expect("read")),
                [""; 0],
                "{}",
                file.display()
            );
        }
    }

    fn adopted(&self) -> usize {
        self.run("state list --output-consumer machine").ok().json().as_array().expect("a list").len()
    }
}

#[test]
fn a_state_becomes_a_project_that_plans_only_its_tainted_object_and_destroys_everything() {
    let Some(applied) = Applied::new() else { return };
    applied.tofu("taint random_id.spare");
    let state = applied.read("tf/terraform.tfstate");

    let first = applied.run(IMPORT).ok();
    let summary =
        "Adopted 11 of 12 resources into the stack `site`. Left out: 1 of a type that is part of Terraform";
    assert!(first.stderr.contains(summary), "{}", first.shown());
    let code = applied.read("site/main.pkl");
    let directory = applied.home.path().canonicalize().expect("it exists").display().to_string();
    insta::assert_snapshot!(code.replace(&directory, "HOME"));
    assert_eq!(applied.changes(), ["replace random_id.spare"]);
    assert_eq!(applied.read("tf/terraform.tfstate"), state);

    applied.run(IMPORT).ok();
    assert_eq!((applied.adopted(), applied.read("site/main.pkl")), (11, code.clone()));
    let other = applied.run(&IMPORT.replace("site", "other")).exits(1);
    assert!(other.stderr.contains("another resource manages it already"), "{}", other.shown());

    // A replacement sends the secrets that the code only keeps.
    applied.home.write(
        "site/main.pkl",
        code.replace("out/key.txt", "out/k.txt").replace("out/token.txt", "out/t.txt"),
    );
    let moved = applied.run("apply site/main.pkl --yes").ok();
    assert_eq!(
        [applied.read("tf/out/k.txt"), applied.read("tf/out/t.txt")],
        [SECRETS[0], &format!("token={}", SECRETS[1])]
    );
    assert_eq!(applied.changes(), [""; 0]);

    assert_eq!(canary::found(&SECRETS, [first.shown(), moved.shown(), code].concat().as_bytes()), [""; 0]);
    applied.assert_stores_no_secret();

    applied.run("destroy site/main.pkl --yes").ok();
    assert_eq!(fs::read_dir(applied.home.path().join("tf/out")).expect("it exists").count(), 0);
}

#[test]
fn a_simulated_import_can_be_edited_and_finished_but_never_writes() {
    let Some(applied) = Applied::by(Program::Terraform, include_str!("main.tf"), "") else { return };
    fs::remove_file(applied.home.path().join("tf/out/token.txt")).expect("removed");
    let elsewhere = applied.run(&format!("{IMPORT} --config local.workingDirectory=tf/notes")).exits(1);
    assert!(elsewhere.stderr.contains("`site-local` has none of its objects"), "{}", elsewhere.shown());

    let simulated = applied.run(&format!("{IMPORT} --simulate --exclude module.notes")).ok();
    assert!(simulated.stderr.contains("`local_file.token`: it no longer exists"), "{}", simulated.shown());
    let early = applied.run("apply site --yes").exits(2);
    assert!(early.stderr.contains("would create its objects a second time"), "{}", early.shown());
    assert_eq!(applied.adopted(), 0);

    let code = applied.read("site/main.pkl").replace("out/password.txt", "out/p.txt");
    applied.home.write(
        "site/main.pkl",
        code.replace("\nforma {", "\nforma {\n  (randomPetSite) { label = \"new\" }"),
    );
    let refused = applied.run(IMPORT).exits(1);
    assert!(refused.stderr.contains("would also create `new`"), "{}", refused.shown());
    assert_eq!(applied.adopted(), 0);

    applied.home.write("site/main.pkl", code);
    applied.run(IMPORT).ok();
    assert_eq!(applied.adopted(), 6);
    assert!(!applied.home.path().join("tf/out/p.txt").exists());
    assert_eq!(applied.changes(), ["replace local_sensitive_file.password"]);
}

#[test]
fn a_secret_that_the_provider_repeats_in_another_attribute_stays_secret() {
    let configuration = format!(
        r#"terraform {{
          required_providers {{
            random = {{ source = "registry.terraform.io/hashicorp/random" }}
          }}
        }}
        resource "random_shuffle" "order" {{ input = [sensitive("{}")] }}
        "#,
        SECRETS[1]
    );
    let Some(applied) = Applied::from_configuration(&configuration) else { return };
    let shown = [applied.run(IMPORT).ok().shown(), applied.read("site/main.pkl")].concat();
    assert_eq!((applied.adopted(), canary::found(&SECRETS, shown.as_bytes()).len()), (1, 0), "{shown}");
    applied.assert_stores_no_secret();
}

#[test]
fn an_object_that_opentofu_never_destroys_outlives_a_destroy() {
    let configuration = r#"terraform {
          required_providers {
            local = { source = "registry.terraform.io/hashicorp/local" }
          }
        }
        resource "local_file" "note" {
          count    = 2
          filename = "${count.index}.txt"
          content  = "text"
        }
        "#;
    let Some(applied) = Applied::from_configuration(configuration) else { return };
    // OpenTofu writes this member from version 1.12 on.
    let mut state: Value = serde_json::from_str(&applied.read("tf/terraform.tfstate")).expect("JSON");
    state["resources"][0]["instances"][0]["skip_destroy"] = json!(true);
    applied.home.write("tf/terraform.tfstate", state.to_string());

    applied.run(&format!("{IMPORT} --simulate")).ok();
    let code = applied.read("site/main.pkl");
    assert_eq!(code.matches("retain = true").count(), 1, "{code}");
    applied.home.write("site/main.pkl", code.replace("retain = true", ""));
    let refused = applied.run(IMPORT).exits(1);
    assert!(refused.stderr.contains("`destroy = false` for `local_file.note[0]`,"), "{}", refused.shown());
    assert_eq!(applied.adopted(), 0);

    applied.home.write("site/main.pkl", code);
    applied.run(IMPORT).ok();
    applied.run("destroy site/main.pkl --yes").ok();
    assert_eq!(["tf/0.txt", "tf/1.txt"].map(|file| applied.home.path().join(file).exists()), [true, false]);
}

#[test]
fn an_object_is_adopted_by_its_providers_import_id() {
    let Some(terraform) = or_skip(Terraform::locate()) else { return };
    let applied = Applied { terraform, home: Home::new() };
    applied
        .run(&format!("provider add hashicorp/random --mirror {}", applied.terraform.mirror().display()))
        .ok();
    applied.run("init site --include tfrandom").ok();
    let forma = |max: u32| {
        format!(
            r#"amends "@formae/forma.pkl"
            import "@formae/formae.pkl"
            import "@tfrandom/integer/integer.pkl"
            import "@tfrandom/tfrandom.pkl"
            local port = new integer.Integer {{ label = "port"; min = 1; max = {max}; formwork {{ importId = "42,1,50" }} }}
            forma {{
              new formae.Stack {{ label = "site"; outputs {{ result = port.res.result }} }}
              new formae.Target {{ label = "random"; config = new tfrandom.Config {{}} }}
              port
            }}"#
        )
    };
    applied.home.write("site/main.pkl", forma(60));
    let refused = applied.run("apply site/main.pkl --yes").exits(1);
    assert!(refused.stderr.contains("would have to replace it"), "{}", refused.shown());

    applied.home.write("site/main.pkl", forma(50));
    applied.run("apply site/main.pkl --yes").ok();
    assert_eq!(
        applied.run("state show port --output-consumer machine").ok().json()["attributes"]["result"],
        42
    );
    assert_eq!(applied.changes(), [""; 0]);
}

#[test]
fn a_state_that_cannot_be_imported_gets_one_error_and_leaves_nothing() {
    let with = |instance: Value| {
        let provider = "provider[\"registry.opentofu.org/acme/widgets\"]";
        let resource = json!({"mode": "managed", "type": "widgets_box", "name": "a", "provider": provider, "instances": [instance]});
        json!({"version": 4, "resources": [resource]}).to_string()
    };
    let valid = with(json!({"attributes": {"token": SECRETS[0]}}));
    // As PowerShell saves the output of `terraform state pull`.
    let utf16: Vec<u8> = format!("\u{feff}{valid}\r\n").encode_utf16().flat_map(u16::to_le_bytes).collect();
    let home = Home::new();
    let mut shown = Vec::new();
    for state in [
        valid.as_bytes()[..valid.len() - 9].to_vec(),
        json!({"encrypted_data": "AA==", "encryption_version": "v0"}).to_string().into(),
        json!({"version": 5}).to_string().into(),
        json!({"version": 4, "resources": []}).to_string().into(),
        with(json!({"attributes": {}, "deposed": "00000001"})).into(),
        utf16,
    ] {
        home.write("terraform.tfstate", state);
        shown.push(
            home.run(&["import", "terraform", "terraform.tfstate", "--stack", "s", "--out", "out", "--yes"])
                .shown(),
        );
    }
    let directory = home.path().canonicalize().expect("it exists").display().to_string();
    insta::assert_snapshot!(shown.concat().replace(&directory, "HOME"));
    assert!(!home.path().join("out").exists() && !home.data().exists());
}

#[test]
fn the_user_and_host_of_a_url_are_written_only_if_the_configuration_has_them_in_the_clear() {
    let (providers, _) = include_str!("edited.tf").split_once("\nvariable").expect("it has variables");
    let resources = r#"
        variable "host" { sensitive = true }
        resource "random_password" "db" { length = 16 }
        resource "local_sensitive_file" "url" {
          for_each = toset(["open", "secret"])
          filename = "out/${each.key}.txt"
          content  = "db://app:${random_password.db.result}@${each.key == "open" ? "replica" : var.host}/shop"
        }
    "#;
    let Some(applied) = Applied::with(&format!("{providers}{resources}"), "host = \"hideout\"\n") else {
        return;
    };
    fs::remove_file(applied.home.path().join("tf/terraform.tfvars")).expect("removed");
    let imported = applied.run(IMPORT).ok();
    let code = applied.read("site/main.pkl");
    assert!(code.contains("@replica/shop") && !code.contains("hideout"), "{code}");
    assert!(imported.stderr.contains("local_sensitive_file.url[\"secret\"]`"), "{}", imported.shown());
}
