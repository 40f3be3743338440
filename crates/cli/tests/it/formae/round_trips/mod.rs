//! Random worlds come back: what is extracted from them applies without a change.
//!
//! `FORMWORK_WORLDS=100` tries that many of each kind; `FORMWORK_SEED` is the first.

mod worlds;

use crate::common::{Home, text};
use crate::plugins::real::install;
use formwork_metamorphic::{Shuffle, Site, pair};
use formwork_rig::TestPostgres;
use formwork_sim::Chance;
use std::fs;
use std::path::PathBuf;

/// The secret of the fake cloud's target.
const TOKEN: &str = "canary-token";

fn seeds() -> impl Iterator<Item = u64> {
    let number = |name| std::env::var(name).ok().and_then(|value| value.parse().ok()).unwrap_or(1);
    let first: u64 = number("FORMWORK_SEED");
    (first..first + number("FORMWORK_WORLDS")).inspect(|seed| eprintln!("FORMWORK_SEED={seed}"))
}

/// A home with a plugin and the project `site`, and an empty directory.
fn home(plugin: &str) -> (Home, PathBuf) {
    let mut home = Home::new();
    home.set("TMPDIR", home.path().display().to_string());
    home.set("FORMWORK_LOG", "warn");
    install(&home, plugin);
    home.run(&["project", "init", "site"]).ok();
    let root = home.path().join("root");
    fs::create_dir(&root).expect("made");
    (home, root)
}

fn apply(home: &Home, file: &str) -> String {
    home.run(&["apply", file, "--mode", "reconcile", "--yes"]).ok().shown()
}

/// Every step of a forma's plan is a no-op.
pub(crate) fn assert_unchanged(home: &Home, file: &str, more: &[&str]) {
    let ran = home
        .run(&[&["apply", file, "--mode", "reconcile", "--simulate", "--detailed-exitcode"], more].concat());
    let forma = fs::read_to_string(home.path().join(file)).expect("it is there");
    assert_eq!(ran.code, Some(0), "{forma}\n{}", ran.shown());
}

/// Extracts all there is, with nothing left out and no secret; answers the names of the secrets that are asked for.
fn extract(home: &Home, arguments: &[&str]) -> Vec<String> {
    let written =
        home.json(&[&["extract", "--secrets", "keep", "--output-consumer", "machine"], arguments].concat());
    assert!(!written.to_string().contains("canary"), "{written:#}");
    let reports = written["reports"].as_array().expect("reports");
    assert!(reports.iter().all(|report| report["loss"] == "secret"), "{reports:#?}");
    reports.iter().filter_map(|report| Some(report["property"].as_str()?.to_owned())).collect()
}

/// Checks that the applied resources, extracted into one file or several, plan no changes.
fn applied_comes_back(home: &Home, seed: u64) {
    let layouts: [&[&str]; 3] = [&["again"], &["again", "--split", "type"], &["again", "--split", "stack"]];
    extract(home, layouts[(seed % 3) as usize]);
    assert_unchanged(home, "again/main.pkl", &[]);
}

/// Checks that a target's unmanaged objects are discovered, extracted and adopted without changing `state`.
fn found_comes_back(home: &Home, seed: u64, module: &str, config: &str, state: impl Fn() -> String) {
    let forma = format!(
        "amends \"@formae/forma.pkl\"\nimport \"@formae/formae.pkl\"\nimport \"{module}\" as place\n\
         forma {{ new formae.Target {{ label = \"here\"; config = new place.Config {{ {config} }} }} }}"
    );
    home.write("site/main.pkl", forma);
    let before = state();
    apply(home, "site/main.pkl");
    home.run(&["discover"]).ok();
    let found =
        home.json(&["inventory", "resources", "--query", "managed:false", "--output-consumer", "machine"]);
    let found = found.as_array().expect("a list").len();
    template_adopts(home);
    assert_eq!(state(), before);
    home.run(&["discover"]).ok();
    extract(home, &["found"]);
    let told = apply(home, "found/main.pkl");
    assert!(told.contains(&format!("  {found} to adopt")), "{found}: {told}");
    assert_eq!(state(), before, "{told}");
    assert_unchanged(home, "found/main.pkl", &[]);
    applied_comes_back(home, seed);
}

/// The template of what was found adopts it and then plans to nothing. Its formation lets all go again.
fn template_adopts(home: &Home) {
    // A template must give a service its password, which is a change.
    let secrets = extract(
        home,
        &["found.yaml", "--output-schema", "formation", "--query", "-type:FAKE::Test::Service"],
    );
    let template = fs::read_to_string(home.path().join("found.yaml")).expect("it is there");
    home.write("found.yaml", template.replace("\n    import:", "\n    deletion_policy: retain\n    import:"));
    let given: Vec<String> = secrets.iter().map(|name| format!("--parameter={name}={TOKEN}")).collect();
    let made = home.deploy("found", "found.yaml", &given.iter().map(String::as_str).collect::<Vec<_>>());
    let changes = home.changes(text(&made, "id"), "found.yaml");
    assert!(changes.iter().all(|(_, action)| action == "no-op"), "{changes:?}\n{template}");
    home.run(&["delete-formation", "--formation-id", text(&made, "id")]).ok();
}

#[test]
fn random_formae_on_the_fake_cloud_come_back() {
    for seed in seeds() {
        let (home, root) = home("fake-cloud");
        let site = Site { directory: &root.to_string_lossy(), canary: "canary" };
        let pair = pair(seed);
        for declaration in [&pair.first, &pair.second] {
            home.write("site/main.pkl", formwork_metamorphic::text(declaration, site, Shuffle::Nothing));
            apply(&home, "site/main.pkl");
        }
        applied_comes_back(&home, seed);
    }
}

#[test]
fn random_objects_of_the_fake_cloud_come_back() {
    for seed in seeds() {
        let (home, root) = home("fake-cloud");
        worlds::fill_cloud(&mut Chance::new(seed), &root);
        let config = format!("directory = \"{}\"; token = \"{TOKEN}\"", root.display());
        found_comes_back(&home, seed, "@fake-cloud/target.pkl", &config, || worlds::cloud(&root));
    }
}

#[test]
fn random_files_come_back() {
    for seed in seeds() {
        let (home, root) = home("local");
        worlds::fill_directory(&mut Chance::new(seed), &root);
        let config = format!("root = \"{}\"", root.display());
        found_comes_back(&home, seed, "@local/target.pkl", &config, || worlds::directory(&root));
    }
}

#[test]
fn random_databases_come_back() {
    for seed in seeds() {
        let server = match TestPostgres::start_copy() {
            Ok(server) => server,
            Err(reason) => return eprintln!("skipped: {reason}"),
        };
        let (home, _) = home("postgres");
        worlds::fill_server(&mut Chance::new(seed), &server);
        let config = format!("host = \"{}\"; user = \"postgres\"", server.directory().display());
        found_comes_back(&home, seed, "@postgres/postgres.pkl", &config, || worlds::server(&server));
    }
}
