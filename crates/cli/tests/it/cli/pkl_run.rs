//! `formwork pkl run`.

use crate::common::Home;

const FEED: &str = r#"
/// Feeds birds.
extends "pkl:Command"
command { name = "feed"; noOp = false; subcommands { import("note.pkl") } }
options: Options
class Options {
  /// How many seeds.
  @Flag { shortName = "s" }
  seeds: Int = 1
  @BooleanFlag
  water: Boolean = true
  @CountedFlag { shortName = "v" }
  verbose: Int
}
output { text = "\(options.seeds) \(options.water) \(options.verbose)\n" }
"#;

const NOTE: &str = r#"
extends "pkl:Command"
options: Options
class Options { @Argument birds: List<String> }
output {
  text = ""
  files { for (bird in options.birds) { ["\(bird).txt"] { text = "\(module.parent!!.options.seeds)" } } }
}
"#;

fn home() -> Home {
    let home = Home::new();
    home.write("feed.pkl", FEED);
    home.write("note.pkl", NOTE);
    home
}

#[test]
fn what_follows_the_module_is_its_command_line() {
    let home = home();
    assert_eq!(home.run(&["pkl", "run", "feed.pkl"]).ok().stdout, "1 true 0\n");
    assert_eq!(
        home.run(&["pkl", "run", "feed.pkl", "-s", "4", "--no-water", "-vv"]).ok().stdout,
        "4 false 2\n"
    );
    let help = home.run(&["pkl", "run", "feed.pkl", "--help"]).ok().stdout;
    assert!(
        ["Feeds birds.", "--seeds", "How many seeds.", "note"].iter().all(|part| help.contains(part)),
        "{help}"
    );
}

#[test]
fn a_subcommand_sees_its_parent_and_writes_files() {
    let home = home();
    home.run(&["pkl", "run", "feed.pkl", "--seeds", "9", "note", "owl", "jay"]).ok();
    assert_eq!(std::fs::read_to_string(home.path().join("jay.txt")).expect("written"), "9");
}

#[test]
fn a_wrong_command_line_is_an_error() {
    let home = home();
    assert!(home.run(&["pkl", "run", "feed.pkl", "--worms"]).exits(1).stderr.contains("--worms"));
    assert!(home.run(&["pkl", "run", "feed.pkl", "--seeds", "many"]).exits(1).stderr.contains("many"));
    home.write("plain.pkl", "x = 1\n");
    assert!(home.run(&["pkl", "run", "plain.pkl"]).exits(1).stderr.contains("pkl:Command"));
}
