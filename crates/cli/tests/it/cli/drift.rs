//! `drift`: what was changed out of band, as people see it.

use crate::common::{Home, text};
use crate::golden;

#[test]
fn what_was_changed_by_hand_is_shown_until_a_deploy_heals_it() {
    let home = Home::new();
    home.write(
        "a.yaml",
        "resources:\n  \
         M: { type: memory, properties: { name: one } }\n  \
         T: { type: tool, properties: { name: ask, type: client } }\n",
    );
    let id = text(&home.deploy("s", "a.yaml", &[]), "id").to_owned();
    let drift = ["drift", &id, "--detailed-exitcode"];
    let clean = home.run(&drift).ok();
    assert_eq!(clean.stderr, "Drift   none (of 2 checked)\n");

    let memory = text(&home.all(&["list-memories"])[0], "id").to_owned();
    home.run(&["update-memory", &memory, "--name", "by hand"]).ok();
    let tool = text(&home.all(&["list-tools"])[0], "id").to_owned();
    home.run(&["delete-tool", &tool]).ok();
    golden!("drift", home.run(&drift).exits(10).shown());
    home.run(&["drift", &id]).ok();

    home.run(&["update-formation", "--formation-id", &id]).ok();
    home.run(&drift).ok();
}

#[test]
fn what_was_changed_by_hand_is_absorbed_into_the_template() {
    let home = Home::new();
    let before = "\u{feff}resources:\r\n  # Ours.\r\n  \
                  K: { type: secret, properties: { name: one, value: sk-canary } }  # why\r\n";
    home.write("a.yaml", before);
    let id = text(&home.deploy("s", "a.yaml", &[]), "id").to_owned();
    let secret = text(&home.all(&["list-secrets"])[0], "id").to_owned();
    home.run(&["update-secret", &secret, "--name", "two"]).ok();
    golden!("drift_of_formations", home.run(&["drift"]).ok().stderr);
    let found = home.json(&["drift", &id, "--file", "a.yaml"]);
    assert_eq!(found["resources"][0]["changes"][0]["place"]["line"], 3);
    golden!(
        "drift_absorbed",
        home.run(&["drift", &id, "--absorb", "--file", "a.yaml", "--yes"]).ok().shown()
    );
    let after = std::fs::read_to_string(home.path().join("a.yaml")).expect("it is there");
    assert_eq!(after, before.replace("one", "two"));
    home.redeploy(&id, "a.yaml", &[]);
    home.run(&["drift", "--detailed-exitcode"]).ok();
}

#[test]
fn a_source_that_does_not_fit_is_refused() {
    let home = Home::new();
    home.write("a.yaml", "resources: [");
    for (arguments, code, said) in [
        (&["form_1"][..], 2, "is a template, not a forma"),
        (&["--file", "a.yaml"], 2, "the formation's id"),
        (&["form_1", "--file", "-"], 2, "must name a file"),
        (&["form_1", "--file", "a.yaml"], 1, "not YAML"),
        (&[], 1, "main.pkl"),
    ] {
        let ran = home.run(&[&["drift", "--absorb"], arguments].concat()).exits(code);
        assert!(ran.stderr.contains(said), "{}", ran.stderr);
    }
}
