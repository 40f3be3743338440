//! `import terraform --source` of a root module with several files, data sources and another state.

use super::{Applied, IMPORT};
use std::fs;

const PROVIDERS: &str = r#"terraform {
  required_providers {
    local = { source = "registry.terraform.io/hashicorp/local" }
  }
}
"#;

const NETWORK: &str = r#"
resource "local_file" "network" {
  filename = "network.txt"
  content  = "up"
}
output "zones" { value = ["a"] }
"#;

const DATA: &str = r#"
data "local_file" "code" { filename = "${path.module}/handler.py" }
data "local_file" "pages" { filename = "${path.module}/pages.txt" }
data "terraform_remote_state" "network" {
  backend = "local"
  config  = { path = "../tf/terraform.tfstate" }
}
"#;

const SITE: &str = r#"
resource "local_file" "deployed" {
  filename = "${path.module}/deployed.txt"
  content  = data.local_file.code.content_sha256
}
resource "local_file" "page" {
  for_each = toset([data.local_file.pages.content])
  filename = "${each.key}.html"
  content  = "${var.title} ${terraform.workspace} ${basename(abspath(path.root))}"
}
resource "local_file" "zone" {
  for_each = toset(data.terraform_remote_state.network.outputs.zones)
  filename = "${each.key}.zone"
  content  = each.key
}
"#;

#[test]
fn a_project_follows_data_sources_and_other_stacks_in_any_checkout() {
    let Some(applied) = Applied::from_configuration(&format!("{PROVIDERS}{NETWORK}")) else { return };
    let home = applied.home.path();
    applied.run(&format!("{} --source tf", IMPORT.replace("site", "network"))).ok();
    for (name, text) in [
        ("versions.tf", PROVIDERS),
        ("variables.tf", "variable \"title\" { default = \"Shop\" }\n"),
        ("data.tf", DATA),
        ("site.tf", SITE),
        ("handler.py", "one"),
        ("pages.txt", "home"),
    ] {
        applied.home.write(&format!("web/{name}"), text);
    }
    applied.tofu("-chdir=../web init");
    applied.tofu("-chdir=../web apply -auto-approve");
    let sources = format!("--mirror {} --registry http://127.0.0.1:1", applied.terraform.mirror().display());
    let imported = applied
        .run(&format!("import terraform web --source web --stack site --out site --yes {sources}"))
        .ok();
    assert!(!imported.stderr.contains("warning: "), "{}", imported.shown());

    fs::create_dir(home.join("clone")).expect("created");
    for name in ["site", "web"] {
        fs::rename(home.join(name), home.join("clone").join(name)).expect("moved");
    }
    let planned = applied.run("plan clone/site/main.pkl --detailed-exitcode").ok();
    assert!(planned.stderr.contains("`site-local` was applied from another checkout"), "{}", planned.shown());

    applied.home.write("clone/web/handler.py", "two");
    applied.home.write("clone/web/pages.txt", "start");
    let deployed = applied.read("clone/web/deployed.txt");
    applied.run("apply clone/site/main.pkl --yes -p title=Store -p workspace=next").ok();
    assert_ne!(applied.read("clone/web/deployed.txt"), deployed);
    assert_eq!(applied.read("clone/web/start.html"), "Store next web");
    assert!(!home.join("clone/web/home.html").exists());
    assert!(applied.read("clone/site/data.pkl").contains("lookup.stack(\"network\")"));
}
