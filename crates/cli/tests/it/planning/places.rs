//! A target whose unchanged configuration leads elsewhere: the LOCAL plugin, with a root that is a link.

use crate::common::{Home, Ran};
use crate::golden;
use crate::plugins::real::world;
use serde_json::json;
use std::fs;

/// Points the link `current` at a directory, which is created if necessary.
fn switch_to(home: &Home, directory: &str) {
    fs::create_dir_all(home.path().join(directory)).expect("made");
    let _ = fs::remove_file(home.path().join("current"));
    std::os::unix::fs::symlink(directory, home.path().join("current")).expect("linked");
}

fn run(home: &Home, line: &str) -> Ran {
    home.run(&line.split(' ').collect::<Vec<_>>())
}

fn assert_refused(home: &Home, line: &str) {
    let ran = run(home, line);
    let shown = ran.stdout + &ran.stderr;
    assert!(ran.code != Some(0) && shown.contains("now leads to another cluster"), "{line}: {shown}");
}

#[test]
fn a_forma_is_neither_compared_with_nor_applied_to_another_place() {
    let (home, _) = world();
    run(&home, "project init . --include local").ok();
    let source = format!(
        r#"amends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@local/fs.pkl"
import "@local/target.pkl"
forma {{
  new formae.Stack {{ label = "app" }}
  new formae.Target {{ label = "here"; config = new target.Config {{ root = "{}/current" }} }}
  new fs.File {{ label = "data"; path = "data"; content = "x" }}
}}
"#,
        home.path().display()
    );
    home.write("main.pkl", &source);
    switch_to(&home, "one");
    run(&home, "apply --yes").ok();

    switch_to(&home, "two");
    golden!("wrong_place", run(&home, "plan").exits(1).stderr);
    for line in ["drift --absorb --yes", "sync", "discover", "apply --yes --force"] {
        assert_refused(&home, line);
    }
    assert_eq!(fs::read_to_string(home.path().join("main.pkl")).expect("read"), source);
    assert!(!home.path().join("two/data").exists());

    // A root that was created again is the same place.
    fs::remove_dir_all(home.path().join("one")).expect("removed");
    switch_to(&home, "one");
    run(&home, "apply --yes --force").ok();
    assert!(home.path().join("one/data").exists());
}

#[test]
fn a_template_and_its_saved_plan_take_over_a_place_only_with_the_flag() {
    let (home, _) = world();
    let config = json!({ "Root": home.path().join("current") });
    let resources = json!({
        "Here": { "type": "target", "properties": { "namespace": "LOCAL", "config": config } },
        "Data": { "type": "LOCAL::FS::File", "target": "Here", "properties": { "path": "data", "content": "x" } },
    });
    home.write("t.json", json!({ "resources": resources }).to_string());
    switch_to(&home, "one");
    run(&home, "apply t.json --stack site --yes").ok();

    switch_to(&home, "two");
    assert_refused(&home, "apply t.json --stack site --yes --force");
    run(&home, "apply t.json --stack site --force --take-over --plan-out saved").ok();
    run(&home, "apply --plan saved --yes").ok();
    assert!(home.path().join("two/data").exists());

    switch_to(&home, "one");
    assert_refused(&home, "destroy --stack site --yes");
    run(&home, "destroy --stack site --yes --take-over").ok();
    assert!(!home.path().join("one/data").exists());
}
