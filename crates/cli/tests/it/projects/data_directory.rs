//! Several projects on one data directory.

use crate::common::{Home, Ran, finish};
use crate::plugins::real;
use std::fs;
use std::path::{Path, PathBuf};

/// A project of `project init`, with its target filled in and one file. Returns that file's path.
fn project(home: &Home, root: &Path, directory: &str) -> PathBuf {
    home.run(&["project", "init", directory, "--include", "local"]).ok();
    let name = directory.replace('/', "-");
    let root = root.join(&name);
    fs::create_dir(&root).expect("made");
    let main = format!("{directory}/main.pkl");
    let written = fs::read_to_string(home.path().join(&main)).expect("there");
    let written = written.replace("  // new", "  new").replace("  // }", "  }").replace("  //   ", "    ");
    let file = format!("new local_fs.File {{ label = \"{name}\"; path = \"conf\"; content = \"x\" }}");
    let written = written.replace('…', &format!("{:?}", root.display().to_string()));
    home.write(&main, written.replace("// Resources go here.", &file));
    root.join("conf")
}

fn run_in(home: &Home, directory: &str, line: &str) -> Ran {
    let mut command = home.command(&line.split(' ').collect::<Vec<_>>());
    finish(command.current_dir(home.path().join(directory)).spawn().expect("it starts"))
}

const APPLY: &str = "apply main.pkl --mode reconcile --yes";
const PLAN: &str = "apply main.pkl --mode reconcile --simulate --detailed-exitcode";

#[test]
fn new_projects_share_neither_stacks_nor_targets() {
    let (home, root) = real::world();
    let files = ["billing", "blog"].map(|directory| project(&home, &root, directory));
    for directory in ["billing", "blog"] {
        let applied = run_in(&home, directory, APPLY).ok();
        assert!(!applied.stderr.contains("warning"), "{}", applied.stderr);
    }
    assert!(files.iter().all(|file| file.exists()));
    let stacks = home.json(&["inventory", "stacks", "--output-consumer", "machine"]);
    assert_eq!([&stacks[0]["Label"], &stacks[1]["Label"]], ["billing", "blog"]);
    // A clone elsewhere is the same project.
    fs::rename(home.path().join("blog"), home.path().join("clone")).expect("moved");
    let planned = run_in(&home, "clone", PLAN).ok();
    assert!(!planned.stderr.contains("warning"), "{}", planned.stderr);
}

#[test]
fn a_stack_of_another_project_is_rejected_until_it_is_taken_over() {
    let (home, root) = real::world();
    let first = project(&home, &root, "a/site");
    let second = project(&home, &root, "b/site");
    let main = fs::read_to_string(home.path().join("b/site/main.pkl")).expect("there");
    home.write("b/site/main.pkl", main.replace("site-local", "second"));
    run_in(&home, "a/site", APPLY).ok();
    for line in [
        APPLY,
        PLAN,
        "apply main.pkl --mode reconcile --force --plan-out plan",
        "destroy main.pkl --yes",
        "destroy --query stack:site --yes",
        "state mv a-site other --yes",
        "state rm a-site --yes",
    ] {
        let refused = run_in(&home, "b/site", line).exits(1).stderr;
        assert!(
            refused.contains("belongs to the project `site-") && refused.contains("--take-over"),
            "{refused}"
        );
        assert_eq!(refused.contains("--> main.pkl:"), line.contains("main.pkl"), "{refused}");
        assert!(first.exists() && !second.exists(), "{line}");
    }
    let taken = run_in(&home, "b/site", &format!("{APPLY} --take-over")).ok().stderr;
    assert!(taken.contains("~ project"), "{taken}");
    assert!(!first.exists() && second.exists());
    run_in(&home, "b/site", PLAN).ok();
    run_in(&home, "a/site", APPLY).exits(1);
    run_in(&home, "a/site", "destroy --query stack:site --yes --take-over").ok();
    assert!(!second.exists());
    run_in(&home, "a/site", APPLY).ok();
}

#[test]
fn a_project_without_an_id_is_warned_of_another_file_and_can_get_an_id() {
    let (home, root) = real::world();
    project(&home, &root, "site");
    fs::remove_file(home.path().join("site/formwork.json")).expect("removed");
    run_in(&home, "site", APPLY).ok();
    assert!(!run_in(&home, "site", PLAN).ok().stderr.contains("warning"));
    fs::copy(home.path().join("site/main.pkl"), home.path().join("site/other.pkl")).expect("copied");
    let other = |line: &str| run_in(&home, "site", &line.replace("main.pkl", "other.pkl")).ok().stderr;
    let warned = other(PLAN);
    assert!(
        warned.contains("last applied from another file") && warned.contains("/site/main.pkl`"),
        "{warned}"
    );

    let main = fs::read_to_string(home.path().join("site/main.pkl")).expect("there");
    home.write("site/other.pkl", main.replace("content = \"x\"", "content = \"y\""));
    other(APPLY);
    assert!(!other(PLAN).contains("warning"), "the file is recorded with a change");

    home.write("site/formwork.json", r#"{"id": "site-1"}"#);
    assert!(!other(PLAN).contains("+ project"), "an id alone is no change");
    let claimed = other(&format!("{APPLY} --take-over"));
    assert!(claimed.contains("+ project") && claimed.contains("site-1"), "{claimed}");
    assert!(!other(PLAN).contains("warning"));
}
