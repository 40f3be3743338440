//! `--json`, `--dry-run` and `--stack` on stacks and formations alike, and the answers to misspelt names.

use crate::common::{Home, text};
use std::io::Read as _;

const FORMA: &str = r#"extends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@local/fs.pkl"
import "@local/target.pkl"
forma {
  new formae.Stack { label = "site" }
  new formae.Target { label = "disk"; config = new target.Config { root = read("env:HOME") } }
  new fs.File { label = "a"; path = "a.txt"; content = "A" }
}
"#;

fn run(home: &Home, line: &str) -> crate::common::Ran {
    home.run(&line.split(' ').collect::<Vec<_>>())
}

/// A project with the stack `site` and the formation `pages`, which have one file each.
pub(super) fn both() -> Home {
    let home = Home::new();
    run(&home, "init").ok();
    home.write("main.pkl", FORMA);
    let template = format!(
        "resources:\n  Disk: {{ type: target, properties: {{ namespace: LOCAL, config: {{ Root: {} }} }} }}\n  \
         B: {{ type: LOCAL::FS::File, target: Disk, properties: {{ path: b.txt, content: B }} }}\n",
        home.path().display()
    );
    home.write("pages.yaml", template);
    run(&home, "apply --yes --on-failure continue").ok();
    run(&home, "apply pages.yaml --stack pages --yes").ok();
    home
}

#[test]
fn one_spelling_serves_stacks_and_formations() {
    let home = both();
    let count = |line: &str| run(&home, line).ok().json().as_array().expect("a list").len();
    assert_eq!([count("state list --json"), count("state list --json --formations")], [1, 3]);
    assert_eq!([count("inventory stacks --json"), count("inventory stacks --json --formations")], [1, 2]);
    assert_eq!(count("inventory resources --json --formations --stack pages"), 2);
    for line in ["state list", "inventory resources", "inventory stacks"] {
        let table = run(&home, line).ok().stdout;
        assert!(table.contains("site") && table.contains("pages"), "{table}");
    }
    for (stack, label) in [("site", "a"), ("pages", "B")] {
        assert_eq!(
            text(&run(&home, &format!("state show {label} --stack {stack} --json")).ok().json(), "stack"),
            stack
        );
        assert_eq!(run(&home, &format!("drift --stack {stack} --json")).ok().json()["drifted"], false);
        let file = home.path().join(format!("{}.txt", label.to_lowercase()));
        run(&home, &format!("destroy --stack {stack} --dry-run --yes")).ok();
        assert!(file.exists());
        run(&home, &format!("destroy --stack {stack} --yes")).ok();
        assert!(!file.exists());
    }
    assert!(run(&home, "eval --json").ok().json().is_object());
    assert!(run(&home, "graph --json").ok().json().is_object());
    assert_eq!(
        run(&home, "get-formation --stack pages --json").exits(1).json()["error"]["code"],
        "RESOURCE_NOT_FOUND"
    );
}

#[test]
fn a_misspelt_or_ambiguous_name_gets_advice_in_words() {
    let home = both();
    let lines = [
        "history sitee",
        "state list --stack page",
        "inventory resources --stack sitee",
        "drift sitee",
        "discover --target disc",
        "destroy --stack sitee --yes",
        "destroy --stack * --yes",
        "destroy main.pkl --stack site --yes",
    ];
    let shown: String = lines.iter().map(|line| run(&home, line).shown()).collect();
    crate::golden!("misspelt_names", shown);
    home.write("empty.yaml", "resources:\n  M: { type: memory, properties: { name: m } }\n");
    run(&home, "apply empty.yaml --stack site --yes").ok();
    assert!(run(&home, "destroy --stack site --yes").stderr.contains("both named site"));
    assert!(home.path().join("a.txt").exists());
}

#[test]
fn stack_never_selects_another_stack_than_the_one_it_names() {
    let home = both();
    for line in ["destroy --stack site -p a=b --yes", "cancel --stack pages --query stack:site"] {
        assert!(run(&home, line).exits(2).stderr.contains("`--stack`"), "{line}");
    }
}

#[test]
fn a_flag_that_limits_a_destroy_never_sets_a_variable() {
    let home = both();
    let variables =
        "class P { stack: String = \"lamp\"; dryRun: Boolean = false; only: String = \"\" }\nproperties: P\n";
    home.write("main.pkl", format!("{FORMA}{variables}"));
    for (flags, remedies) in [
        ("--stack pages", ["-p stack=VALUE", "--formwork-stack"]),
        ("--dry-run", ["-p dryRun=VALUE", "--formwork-dry-run"]),
        ("--only a", ["-p only=VALUE", "--formwork-only"]),
    ] {
        let stderr = run(&home, &format!("destroy {flags} --yes")).exits(2).stderr;
        assert!(remedies.iter().all(|remedy| stderr.contains(remedy)), "{stderr}");
    }
    assert!(run(&home, "destroy --help").ok().stdout.contains("--formwork-dry-run"));
    run(&home, "destroy --formwork-stack pages --yes").ok();
    assert_eq!(["a.txt", "b.txt"].map(|name| home.path().join(name).exists()), [true, false]);
}

#[test]
fn a_flag_is_no_clash_where_only_one_meaning_is_possible() {
    let home = both();
    let other =
        FORMA.replace(r#""site""#, "properties.stack").replace(r#""a""#, r#""c""#).replace("a.txt", "c.txt");
    home.write("main.pkl", format!("{other}class P {{ stack: String }}\nproperties: P\n"));
    run(&home, "apply --stack lamp --yes").ok();
    run(&home, "destroy main.pkl --stack lamp --yes").ok();
    assert_eq!(["a.txt", "c.txt"].map(|name| home.path().join(name).exists()), [true, false]);

    // `destroy --stack` uses no forma, so no variable is meant.
    home.write("main.pkl", format!("{FORMA}class P {{ dryRun: Boolean = false }}\nproperties: P\n"));
    run(&home, "destroy --stack site --dry-run --yes").ok();
    assert!(home.path().join("a.txt").exists());
}

#[test]
fn a_formation_s_resource_is_found_by_any_form_of_its_address() {
    let home = both();
    for address in ["B", "pages/B", "pages/LOCAL::FS::File/B"] {
        let entry = run(&home, &format!("state show {address} --json")).ok().json();
        assert_eq!([&entry["stack"], &entry["properties"]["content"]], ["pages", "B"], "{address}");
    }
    assert!(run(&home, "state show site/B").exits(1).stderr.contains("no resource `site/B`"));
    for line in ["blame B --stack pages --no-refresh", "blame a --stack site --no-refresh"] {
        assert!(run(&home, line).ok().stdout.contains("content"), "{line}");
    }
    run(&home, "blame a --stack pages").exits(1);
    home.write("m.yaml", "resources:\n  B: { type: memory, properties: { name: m } }\n");
    run(&home, "apply m.yaml --stack other --yes").ok();
    assert!(run(&home, "state show B").exits(2).stderr.contains("Pass `--stack` with one of"));
}

#[test]
fn no_flag_is_silently_given_another_meaning() {
    let home = both();
    for command in ["sync", "inventory stacks", "review list", "command list", "cancel", "output", "blame a"]
    {
        let stderr = run(&home, &format!("{command} --stack sitee")).stderr;
        assert_eq!(stderr.matches("Did you mean `site`?").count(), 1, "{command}: {stderr}");
    }
    let extracted = run(&home, "extract --stack site --output-schema yaml --json").ok();
    assert!(extracted.stderr.contains("only that stack, pass `--query "), "{}", extracted.stderr);
    assert_eq!(
        std::path::Path::new(text(&extracted.json()["files"][0], "path")).extension(),
        Some("yaml".as_ref())
    );
    let released =
        run(&home, "extract --query stack:site --output-schema yaml --output-consumer machine").ok();
    assert!(!released.stdout.starts_with('{') && !released.stderr.contains("note:"), "{}", released.shown());
    assert_eq!(run(&home, "state list --json --nonsense").exits(2).stdout, "");

    home.write("a.txt", "by hand");
    let preview = run(&home, "drift --absorb --dry-run --yes --detailed-exitcode").exits(10);
    assert!(preview.stderr.contains("by hand") && preview.stderr.contains("nothing was written"));
    assert_eq!(std::fs::read_to_string(home.path().join("main.pkl")).expect("read"), FORMA);
}

#[test]
fn a_rejection_is_json_only_where_a_script_may_read_it() {
    let home = Home::new();
    assert!(run(&home, "get-project proj_none").exits(1).stderr.contains(r#""status": 404"#));
    let (mut screen, terminal) = crate::common::terminal();
    let mut command = home.command(&["get-project", "proj_none"]);
    assert_eq!(command.stderr(terminal).status().expect("it runs").code(), Some(1));
    drop(command);
    let mut shown = Vec::new();
    // Reading ends with an error once the terminal is closed.
    let _ = screen.read_to_end(&mut shown);
    let shown = String::from_utf8_lossy(&shown);
    assert!(shown.contains("RESOURCE_NOT_FOUND") && !shown.contains('{'), "{shown}");
}
