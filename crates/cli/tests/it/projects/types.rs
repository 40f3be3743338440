//! `formwork types`, and the suggestions for wrong imports, with the built-in plugins.

use crate::common::{Home, text};
use std::fmt::Write as _;

#[test]
fn a_type_is_found_by_words_and_described_outside_a_project() {
    let home = Home::new();
    let found = home.json(&["types", "postgres", "role", "--json"]);
    assert_eq!(found["types"][0]["type"], "POSTGRES::Server::Role", "{found}");
    let runs = [&["types", "local"][..], &["types", "LOCAL::FS::File"], &["types", "local", "fiel"]];
    let shown: String = runs.iter().map(|arguments| home.run(arguments).shown()).collect();
    crate::golden!("types", shown);
}

#[test]
fn a_secret_has_its_value_as_an_attribute_and_no_internal_name() {
    let home = Home::new();
    for name in ["LOCAL::Random::Password", "LOCAL::TLS::PrivateKey"] {
        let shown = home.run(&["types", name]).ok().stdout;
        assert!(
            shown.contains("`myResource.res.secretValue`") && !shown.contains("valueProperty"),
            "{shown}"
        );
    }
}

#[test]
fn examples_evaluate_and_a_wrong_import_is_corrected() {
    let home = Home::new();
    home.run(&["init", "site", "--include", "local", "--include", "postgres"]).ok();
    for name in ["LOCAL::FS::File", "POSTGRES::Server::Role", "local.Config"] {
        home.write("site/main.pkl", text(&home.json(&["types", name, "--json"])["description"], "example"));
        home.run(&["eval", "site/main.pkl"]).ok();
    }

    let mut forma = "extends \"@formae/forma.pkl\"\n".to_owned();
    let wrong = [
        ("@local/file.pkl", "file", "did you mean `\"@local/fs.pkl\" as file`?"),
        ("@locl/random.pkl", "random", "did you mean `\"@local/random.pkl\"`?"),
        ("@k8s/target.pkl", "target", "`formwork init --include k8s`"),
        ("@tls/key.pkl", "key", "`formwork provider add hashicorp/tls`"),
        ("parts.pkl", "parts", "did you mean `\"lib/parts.pkl\"`?"),
    ];
    let mut listed = String::new();
    for (address, name, _) in wrong {
        let _ = writeln!(forma, "import \"{address}\"");
        let _ = writeln!(listed, "  {name}.value");
    }
    home.write("site/lib/parts.pkl", "value = 1");
    home.write("site/main.pkl", format!("{forma}forma {{\n{listed}}}\n"));
    let errors = home.run(&["validate", "site/main.pkl"]).exits(1).stderr;
    for (_, _, expected) in wrong {
        assert!(errors.contains(expected), "{expected}\n{errors}");
    }
    assert!(!errors.contains("formwork.invalid"), "{errors}");
}
