//! `import terraform --source`, which translates the root module.

use super::{Applied, IMPORT, SECRETS};
use crate::common::canary;
use formwork_rig::Program;

const PAGES: &str = "variable \"pages\" {\n";

/// The configuration, applied with a value that only a variable file has.
fn applied() -> Option<Applied> {
    applied_by(Program::OpenTofu)
}

fn applied_by(program: Program) -> Option<Applied> {
    Applied::by(program, include_str!("translated.tf"), "pages = { home = \"Home\", about = \"About\" }\n")
}

#[test]
fn a_root_module_is_translated_with_opentofu() {
    a_root_module_keeps_its_loops_references_guards_and_module_calls(Program::OpenTofu);
}

#[test]
#[ignore = "`cargo xtask release slow-tests` runs it"]
fn slow_a_root_module_is_translated_with_terraform() {
    a_root_module_keeps_its_loops_references_guards_and_module_calls(Program::Terraform);
}

fn a_root_module_keeps_its_loops_references_guards_and_module_calls(program: Program) {
    let Some(applied) = applied_by(program) else { return };
    let imported = applied.run(&format!("{IMPORT} --source tf")).ok();
    assert!(imported.stderr.contains("Adopted 15 of 15 resources"), "{}", imported.shown());
    let code = applied.read("site/main.pkl");
    let directory = applied.home.path().canonicalize().expect("it exists").display().to_string();
    let warnings: Vec<&str> =
        imported.stderr.lines().filter(|line| line.starts_with("warning: main.tf")).collect();
    insta::assert_snapshot!(
        "a_root_module_keeps_its_loops_references_guards_and_module_calls",
        format!("{}\n\n{}", warnings.join("\n"), code.replace(&directory, "HOME"))
    );
    assert!(
        imported.shown().contains("12 unchanged") && !imported.stderr.contains("were not made"),
        "{}",
        imported.shown()
    );
    assert_eq!(canary::found(&SECRETS, [imported.shown(), code].concat().as_bytes()), [""; 0]);
    applied.assert_stores_no_secret();

    applied.run(r#"apply site/main.pkl --yes -p token=token-from-a-variable -p pages={"home":"Start","about":"About"} --only local_file.page["home"]"#).ok();
    assert_eq!(applied.read("tf/out/home.html"), "<h1 class=\"title\">Start</h1>\n<p>${literal}</p>\n");
}

#[test]
fn a_configuration_that_does_not_fit_the_state_adopts_nothing() {
    let Some(applied) = applied() else { return };
    let original = applied.read("tf/main.tf");
    let import = format!("{IMPORT} --source tf");
    applied.home.write("tf/main.tf", original.replace("\"local_file\" \"digest\"", "\"local_file\" \"sum\""));
    let renamed = applied.run(&import).exits(1);
    assert!(
        renamed.stderr.contains(r#"`local_file.digest["home"]` is in the state, but not"#),
        "{}",
        renamed.shown()
    );

    let unset = original
        .replace("sha512(local.name)", "var.unset")
        .replace(PAGES, &format!("variable \"unset\" {{}}\n{PAGES}"));
    applied.home.write("tf/main.tf", unset);
    let refused = applied.run(&import).exits(1);
    assert!(
        refused.stderr.contains("main.tf:74: cannot translate `name` of `module.index`"),
        "{}",
        refused.shown()
    );
    assert!(applied.read("site/main.pkl").contains("name = throw("));
    assert_eq!(applied.adopted(), 0);
}

#[test]
fn an_edited_variable_gives_what_terraform_would_or_is_refused() {
    let Some(applied) = Applied::with(include_str!("edited.tf"), "") else { return };
    applied.run(&format!("{IMPORT} --source tf")).ok();
    applied
        .home
        .write("edit.tfvars", "zones = [\"d\", \"c\", \"d\"]\nsite = { title = \"New\" }\npets = 0\n");
    applied.run("apply site/main.pkl --yes --var-file edit.tfvars").ok();
    assert_eq!(applied.read("tf/out/site.txt"), r#"[["c","d"],80,null,"none"]"#);

    let refused = applied.run(r#"plan site/main.pkl -p names=["x","z"]"#);
    assert!(refused.stderr.contains("`names` has changed, but the value"), "{}", refused.shown());
}

#[test]
fn the_original_code_plans_no_change_with_an_exported_state() {
    let Some(applied) = applied() else { return };
    applied.run(&format!("{IMPORT} --source tf")).ok();
    applied.run("export terraform --stack site --out back").ok();
    applied.tofu("state push -force ../back/original-addresses.tfstate");
    applied.tofu("plan -detailed-exitcode");
}
