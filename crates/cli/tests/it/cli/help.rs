//! The commands' help texts. The tests of `args::parsing` have those of the other commands.

use crate::common::Home;
use crate::golden;

#[test]
fn each_family_and_its_main_commands_have_help() {
    let home = Home::new();
    for line in [
        "-h",
        "--help",
        "help formae",
        "help formations",
        "help platform",
        "apply -h",
        "apply --help",
        "create-formation --help",
        "pkl -h",
    ] {
        let arguments: Vec<_> = line.split(' ').collect();
        let ran = home.run(&arguments).ok();
        assert_eq!(ran.stderr, "", "{line}");
        golden!(format!("help {}", line.replace('-', "_")), ran.stdout);
    }
    assert!(!home.data().exists(), "help creates nothing");
}

#[test]
fn called_as_soat_it_answers_to_that_family_alone() {
    let home = Home::called("soat");
    golden!("help of soat", home.run(&["-h"]).ok().stdout);
}

#[test]
fn every_command_is_listed() {
    golden!("list commands", Home::new().run(&["list-commands"]).ok().stdout);
}

#[test]
fn every_shell_completes_every_command() {
    let home = Home::new();
    let commands = home.run(&["list-commands"]).ok().stdout;
    for (shell, mark) in
        [("bash", "complete -F"), ("zsh", "#compdef formwork"), ("fish", "complete -c formwork")]
    {
        let script = home.run(&["completions", shell]).ok().stdout;
        assert!(script.contains(mark), "{shell}");
        for word in commands.lines().chain(["template-file"]) {
            assert!(script.contains(word), "{shell} does not know {word}");
        }
        assert!(!script.contains("output-consumer"), "{shell} offers a hidden flag");
    }
}

#[test]
fn the_version_is_told() {
    let expected = format!("formwork {}\n", env!("CARGO_PKG_VERSION"));
    assert_eq!(Home::new().run(&["--version"]).ok().stdout, expected);
}
