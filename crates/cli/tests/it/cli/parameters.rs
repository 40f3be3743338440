//! Every way to pass parameter values on the command line.

use crate::common::{Home, Ran, text};
use serde_json::{Value, json};

const TEMPLATE: &str = "\
parameters:
  Url: { type: string, default: 'https://default' }
  Key: { type: string, default: none }
  FROM_ENV: { type: string, default: none }
resources:
  M: { type: memory, properties: { name: { param: Key }, description: { sub: '${Url}/x' } } }
outputs:
  url: { param: Url }
";

fn resolved(more: &[&str], environment: &[(&str, &str)]) -> Value {
    let home = Home::new();
    home.write("a.yaml", TEMPLATE);
    home.write(".env", "APP_URL=from-file\nBOTH=file\nFROM_ENV='quoted # text'\n");
    let arguments = [&["create-formation", "--name", "s", "--template-file", "a.yaml"], more].concat();
    let formation = home.run_with(&arguments, environment).ok().json();
    assert_eq!(formation["outputs"]["url"], formation["resolved_parameters"]["Url"]);
    formation["resolved_parameters"].clone()
}

#[test]
fn each_form_of_a_parameter_takes_its_value_from_where_it_says() {
    let environment = [("SHELL_URL", "from-shell"), ("BOTH", "shell")];
    assert_eq!(
        resolved(&["--parameter", "Url=$SHELL_URL", "--parameter", "Key=a=b c"], &environment),
        json!({"Url": "from-shell", "Key": "a=b c", "FROM_ENV": "none"})
    );
    assert_eq!(
        resolved(
            &[
                "--env-file",
                ".env",
                "--parameter",
                "Url=@APP_URL",
                "--parameter",
                "FROM_ENV",
                "--parameter",
                "Key=${BOTH}"
            ],
            &environment
        ),
        json!({"Url": "from-file", "Key": "file", "FROM_ENV": "quoted # text"}),
        "the file wins over the environment"
    );
    assert_eq!(
        resolved(&["--parameter", "Url=@NOWHERE", "--parameter", "FROM_ENV"], &environment),
        json!({"Url": "https://default", "Key": "none", "FROM_ENV": "none"}),
        "what is not set is left out"
    );
    assert_eq!(
        resolved(&["--parameters", r#"{"Url": "u", "Key": "k"}"#], &[]),
        json!({"Url": "u", "Key": "k", "FROM_ENV": "none"})
    );
}

#[test]
fn what_is_required_and_what_is_not_declared_is_said() {
    let home = Home::new();
    home.write("a.yaml", "parameters:\n  Need: { type: string }\nresources:\n  M: { type: memory, properties: { name: { param: Need } } }\n");
    let create = ["create-formation", "--name", "s", "--template-file", "a.yaml"];
    let missing = home.run(&create).exits(1);
    assert!(missing.stderr.contains("FORMATION_MISSING_PARAMETERS"), "{}", missing.stderr);
    let unset = home.run(&[&create[..], &["--parameter", "Need=@NOWHERE"]].concat()).exits(1);
    assert!(unset.stderr.contains("FORMATION_MISSING_PARAMETERS"), "{}", unset.stderr);
    home.run(&["validate-formation", "--template-file", "a.yaml"]).exits(0);
    home.run(&["validate-formation", "--template-file", "a.yaml", "--parameters", "{}"]).exits(1);
    assert_eq!(home.json(&["list-formations"])["total"], 0);
}

#[test]
fn a_stored_secret_is_kept_when_its_parameter_is_left_out_and_rotated_when_given() {
    let home = Home::new();
    home.write(
        "a.yaml",
        "parameters:\n  Key: { type: string, no_echo: true, use_previous_value: true }\nresources:\n  S: { type: secret, properties: { name: s, value: { param: Key } } }\n",
    );
    home.run(&["create-formation", "--name", "s", "--template-file", "a.yaml"]).exits(1);
    let formation = home.deploy("s", "a.yaml", &["--parameter", "Key=first"]);
    let id = text(&formation, "id");
    let action = |more: &[&str]| {
        home.redeploy(id, "a.yaml", more);
        home.last_events(id).remove(0).1
    };
    let before = home.objects();
    assert_eq!(action(&[]), "no-op");
    assert_eq!(action(&["--parameter", "Key=first"]), "no-op");
    assert_eq!(home.objects(), before);
    assert_eq!(action(&["--parameter", "Key=second"]), "update");
    assert_eq!(action(&["--parameter", "Key"]), "no-op");
}

#[test]
fn a_secret_that_nobody_holds_is_asked_for_when_its_resource_must_be_created() {
    let home = Home::new();
    let secrets = |labels: &[&str]| {
        let declare = |label: &&str| {
            format!("  {label}: {{ type: secret, properties: {{ name: {label}, value: {{ param: Key }} }} }}")
        };
        let declared = labels.iter().map(declare).collect::<Vec<_>>().join("\n");
        home.write(
            "a.yaml",
            format!(
                "parameters:\n  Key: {{ type: string, no_echo: true, use_previous_value: true }}\nresources:\n{declared}\n"
            ),
        );
    };
    secrets(&["Old"]);
    let id = text(&home.deploy("s", "a.yaml", &["--parameter", "Key=k"]), "id").to_owned();
    home.redeploy(&id, "a.yaml", &[]);
    secrets(&["Old", "New"]);
    let arguments = ["--formation-id", &id, "--template-file", "a.yaml"];
    for command in ["plan-formation", "update-formation"] {
        let refused = home.run(&[&[command], &arguments[..]].concat()).exits(1);
        for part in ["error[secret-unavailable]", "a.yaml:5:", "`New.value`", "supply the value"] {
            assert!(refused.stderr.contains(part), "{command}, {part}: {}", refused.stderr);
        }
    }
    home.redeploy(&id, "a.yaml", &["--parameter", "Key=k"]);
    // Deleted outside, it must be created again too.
    let deleted = home.all(&["list-secrets"]).into_iter().find(|secret| secret["name"] == "New");
    home.run(&["delete-secret", text(&deleted.expect("it was made"), "id")]).ok();
    let refused = home.run(&[&["plan-formation"], &arguments[..]].concat()).exits(1);
    assert!(refused.stderr.contains("error[secret-unavailable]"), "{}", refused.stderr);
}

/// Creates the formation `s` with `Url=prod`, and the other fields of that parameter.
fn deployed_with_url(fields: &str) -> Home {
    let home = Home::new();
    let memory = "{ type: memory, properties: { name: m, description: { param: Url } } }";
    home.write("a.yaml", format!("parameters:\n  Url: {{ {fields} }}\nresources:\n  M: {memory}\n"));
    home.deploy("s", "a.yaml", &["--parameter", "Url=prod"]);
    home
}

fn update(home: &Home, flags: &str) -> Ran {
    let line = format!("update-formation --formation-id s {flags}");
    home.run(&line.split_whitespace().collect::<Vec<_>>())
}

fn url_after(home: &Home, flags: &str) -> Value {
    update(home, flags).ok().json()["resolved_parameters"]["Url"].clone()
}

#[test]
fn a_return_to_a_revision_has_its_parameters_unless_others_are_passed() {
    let home = deployed_with_url("default: staging");
    assert_eq!(url_after(&home, "--parameter Url=second"), "second");
    assert_eq!(url_after(&home, "--revision 1"), "prod");
    assert_eq!(url_after(&home, "--revision 2 --parameter Url=third"), "third");
}

#[test]
fn a_default_that_replaces_a_passed_value_is_a_warning_once() {
    for flags in ["--metadata {}", "--template-file a.yaml"] {
        let home = deployed_with_url("default: staging");
        let warning = "Parameter 'Url' gets its default, in place of the value that was passed before";
        assert!(update(&home, flags).ok().stderr.contains(warning));
        assert!(!update(&home, flags).ok().stderr.contains("warning"));
    }
}

#[test]
fn a_default_beside_use_previous_value_is_a_warning() {
    let home = deployed_with_url("default: staging, use_previous_value: true");
    for ran in [home.run(&["validate", "a.yaml"]), update(&home, "")] {
        assert!(ran.ok().stderr.contains("`use_previous_value` has no effect"));
    }
}

#[test]
fn an_update_warns_of_a_sub_that_keeps_its_whole_text() {
    let home = deployed_with_url("use_previous_value: true");
    let memory = "{ type: memory, properties: { name: m, description: { sub: 'at ${Url}' } } }";
    home.write(
        "a.yaml",
        format!("parameters:\n  Url: {{ use_previous_value: true }}\nresources:\n  M: {memory}\n"),
    );
    assert!(update(&home, "--template-file a.yaml").ok().stderr.contains("lacks a parameter"));
}
