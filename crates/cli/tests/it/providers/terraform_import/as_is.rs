//! `import terraform --as-is`, after which the `.tf` files stay the source.

use super::{Applied, IMPORT, SECRETS};
use crate::common::canary;

fn applied() -> Option<Applied> {
    Applied::with(include_str!("as_is.tf"), &format!("size = 2\ntoken = \"{}\"\n", SECRETS[1]))
}

#[test]
fn a_root_is_its_own_project_and_an_edit_needs_no_other_command() {
    let Some(applied) = applied() else { return };
    let own =
        || ["tf/main.tf", "tf/terraform.tfstate", "tf/.terraform.lock.hcl"].map(|name| applied.read(name));
    let before = own();
    let imported = applied.run("import terraform tf --as-is --source tf --stack site --out tf --yes").ok();
    assert!(imported.shown().contains("No changes"), "{}", imported.shown());

    applied.home.write("tf/notes/main.tf", "variable \"all\" {}\noutput \"first\" { value = var.all[0] }\n");
    applied.home.write(
        "tf/more.tf",
        "variable \"names\" { type = list(string) }\nmodule \"notes\" {\n  source = \"./notes\"\n  all = var.names\n}\n\
         output \"first\" { value = module.notes.first }\n",
    );
    let edited = applied.run(r#"apply tf/main.pkl --yes -p names=["ada"] -p size=3"#).ok();
    assert_eq!(applied.run("output first --stack site").ok().stdout.trim(), "ada");
    assert_eq!(applied.run("output size --stack site").ok().stdout.trim(), "3");
    assert_eq!(canary::found(&SECRETS, [imported.shown(), edited.shown()].concat().as_bytes()), [""; 0]);
    applied.assert_stores_no_secret();

    let again =
        applied.run("import terraform tf --as-is --source tf --stack site --out tf --yes -p names=[1]").ok();
    assert!(again.stderr.contains("keeps its own state"), "{}", again.shown());

    applied.run("destroy tf/main.pkl --yes").ok();
    assert_eq!((applied.adopted(), own()), (0, before));
}

#[test]
fn a_second_workspace_becomes_an_environment_that_follows_its_variable_file() {
    let Some(applied) = applied() else { return };
    applied.run(&format!("{IMPORT} --as-is --source tf")).ok();
    applied.home.write("tf/prod.tfvars", "size = 4\n");
    applied.tofu("workspace new prod");
    applied.tofu("apply -auto-approve -var-file prod.tfvars");
    applied.run("import terraform tf/terraform.tfstate.d/prod --as-is --source tf --stack prod --out site --var-file tf/prod.tfvars --yes").ok();
    let plan = |name: &str| applied.run(&format!("plan site/main.pkl --environment {name}")).ok().stdout;
    assert!(plan("prod").contains("No changes"));

    applied.home.write("tf/prod.tfvars", "size = 5\n");
    assert!(plan("prod").contains("4 → 5"));
    // The first stack has yet to record its environment.
    assert!(plan("default").contains("site   1 setting to change · 1 unchanged"));
}

#[test]
fn a_root_with_a_backend_is_applied_only_once_it_is_said_to_be_new() {
    let Some(applied) = applied() else { return };
    applied.home.write("tf/backend.tf", "terraform {\n  backend \"local\" { path = \"old.tfstate\" }\n}\n");
    let import = "import terraform --as-is --source tf --stack site --out site --yes";
    assert!(applied.run(import).exits(2).stderr.contains("--new"));
    assert!(applied.run(&format!("{import} --new")).ok().stderr.contains("To retire"));

    let refused = applied.run("apply site/main.pkl --yes -p rootStack=other").exits(1);
    assert!(refused.stderr.contains("would create again"), "{}", refused.shown());
    applied.run("apply site/main.pkl --yes").ok();
    assert!(!applied.home.path().join("tf/old.tfstate").exists());
}

#[test]
fn a_root_without_providers_runs_on_a_machine_that_has_none() {
    let Some(applied) = Applied::from_configuration("resource \"terraform_data\" \"one\" {}\n") else {
        return;
    };
    let imported = applied.run(&format!("{IMPORT} --as-is --source tf")).ok();
    assert!(imported.shown().contains("No changes"), "{}", imported.shown());

    // Another machine with the same state has not installed the root yet.
    std::fs::remove_dir_all(applied.home.data().join("modules")).expect("removed");
    applied.run("plan site/main.pkl --detailed-exitcode").ok();
}

#[test]
#[ignore = "`cargo xtask release slow-tests` runs it"]
fn slow_an_edit_repairs_applied_code_that_no_longer_plans() {
    let main = r#"
terraform {
  required_providers {
    local = { source = "registry.terraform.io/hashicorp/local" }
  }
}
resource "local_file" "page" {
  filename = "page"
  content  = "x"
}
"#;
    let Some(applied) = Applied::from_configuration(main) else { return };
    applied.run(&format!("{IMPORT} --as-is --source tf")).ok();
    let code =
        "resource \"terraform_data\" \"new\" {}\noutput \"id\" { value = tobool(terraform_data.new.id) }\n";
    applied.home.write("tf/more.tf", code);
    applied.run("apply site/main.pkl --yes").exits(1);
    assert!(applied.run("plan site/main.pkl").exits(1).stderr.contains("more.tf"));

    applied.home.write("tf/more.tf", code.replace("tobool", "upper"));
    applied.home.write(
        "tf/data.tf",
        format!(
            "data \"local_file\" \"input\" {{ filename = \"{}/input\" }}\n",
            applied.home.path().display()
        ),
    );
    applied.home.write("input", "x");
    applied.run("apply site/main.pkl --yes").ok();

    // A data source that has lost its object fails the read, as in `tofu`. The repaired code reads the objects.
    let remove = |name: &str| std::fs::remove_file(applied.home.path().join(name)).expect("removed");
    remove("input");
    let unread = applied.run("drift").exits(1);
    assert!(unread.shown().contains("data.tf"), "{}", unread.shown());
    remove("tf/data.tf");
    let drift = || applied.run("drift --file site/main.pkl --detailed-exitcode");
    drift().ok();
    remove("tf/page");
    drift().exits(10);

    applied.home.write("tf/page", "x");
    applied.run("apply site/main.pkl --yes").ok();
    applied.run("plan site/main.pkl --detailed-exitcode").ok();
}
