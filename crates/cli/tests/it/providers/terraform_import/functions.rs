//! The functions, templates, types and validations of a translated root module.

use super::{Applied, IMPORT};
use serde_json::Value;
use std::fmt::Write as _;

/// Expressions, each with a line for the JSON of its value.
const CASES: &str = include_str!("../../../../../languages/forma/tests/formae/ext/hcl_cases.txt");
const PAGE: &str = "${upper(site.title)} by ${pet}\n%{ for name, page in site.pages ~}\n${name}: ${page.size} ${join(\",\", page.tags)}\n%{ endfor ~}\n";

fn cases() -> impl Iterator<Item = (&'static str, &'static str)> {
    CASES.trim_end().split("\n\n").map(|case| case.split_once('\n').expect("two lines"))
}

#[test]
fn functions_give_what_terraform_gives_and_follow_their_files() {
    let Some(applied) = Applied::from_configuration("") else { return };
    let mut configuration = include_str!("functions.tf").to_owned();
    for (number, (expression, _)) in cases().enumerate() {
        let _ = writeln!(configuration, "output \"case{number}\" {{ value = jsonencode({expression}) }}");
    }
    std::fs::create_dir_all(applied.home.path().join("tf/files/inner")).expect("created");
    for (name, text) in [
        ("main.tf", configuration.as_str()),
        ("page.tftpl", PAGE),
        ("settings.yaml", "keepers: {version: 1}\nports: {https: 443, http: 80}\n"),
        ("files/one.txt", "first file"),
        ("files/inner/two words.txt", "second file"),
        ("files/other.md", "third file"),
    ] {
        applied.home.write(&format!("tf/{name}"), text);
    }
    applied.tofu("init");
    applied.tofu("apply -auto-approve");

    let imported = applied.run(&format!("{IMPORT} --source tf")).ok();
    assert!(!imported.stderr.contains("warning: main.tf"), "{}", imported.shown());
    assert_eq!(applied.changes(), [""; 0]);
    assert!(applied.read("site/main.pkl").contains("dependsOn { randomPetPet }"));
    let state: Value = serde_json::from_str(&applied.read("tf/terraform.tfstate")).expect("JSON");
    let forma = applied.run("eval site/main.pkl --output-consumer machine").ok().json();
    for (number, (expression, expected)) in cases().enumerate() {
        let name = format!("case{number}");
        assert_eq!(state["outputs"][&name]["value"], expected, "Terraform: {expression}");
        assert_eq!(forma["Stacks"][0]["Outputs"][&name], expected, "Formwork: {expression}");
    }

    let rejected = applied.run(r#"plan site/main.pkl -p site={"title":"new"}"#).exits(1);
    assert!(rejected.stderr.contains("The title new needs a capital."), "{}", rejected.shown());

    applied.home.write("tf/page.tftpl", format!("{PAGE}%{{ if site.owner == null }}no owner%{{ endif }}"));
    applied.home.write("tf/files/three.txt", "fourth file");
    let mut changes = applied.changes();
    changes.sort();
    assert_eq!(
        changes,
        [
            r#"create local_sensitive_file.copy["files/three.txt"]"#,
            "replace local_file.page",
            "replace random_id.deployment",
        ]
    );
}
