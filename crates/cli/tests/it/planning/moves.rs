//! Resources that change their stack, label or target, and targets that change their address, with the LOCAL plugin.

use crate::common::{Home, Ran};
use crate::plugins::real::world;
use std::fs;
use std::os::unix::fs::{MetadataExt as _, symlink};
use std::path::PathBuf;

/// A project with the directories `root` and `other`, and `link`, which leads to `root`.
struct Site {
    home: Home,
    root: PathBuf,
}

impl Site {
    fn new() -> Self {
        let (home, root) = world();
        home.run(&["project", "init", "site", "--include", "local"]).ok();
        fs::create_dir(home.path().join("other")).expect("made");
        symlink(&root, home.path().join("link")).expect("made");
        Self { home, root }
    }

    /// Writes the forma. The first stack and the first target are the defaults.
    fn declare(&self, stacks: &[&str], targets: &[(&str, &str)], resources: &[&str]) {
        let mut lines: Vec<String> =
            stacks.iter().map(|stack| format!("new formae.Stack {{ label = {stack:?} }}")).collect();
        for (label, directory) in targets {
            let root = self.home.path().join(directory).display().to_string();
            lines.push(format!(
                "new formae.Target {{ label = {label:?}; config = new place.Config {{ root = {root:?} }} }}"
            ));
        }
        lines.extend(resources.iter().map(ToString::to_string));
        let imports = "import \"@formae/formae.pkl\"\nimport \"@local/fs.pkl\"\nimport \"@local/random.pkl\"\n\
                       import \"@local/target.pkl\" as place";
        let body = lines.join("\n  ");
        self.home.write(
            "site/main.pkl",
            format!("amends \"@formae/forma.pkl\"\n{imports}\nforma {{\n  {body}\n}}\n"),
        );
    }

    fn run(&self, mode: &str, more: &[&str]) -> Ran {
        self.home.run(&[&["apply", "site/main.pkl", "--mode", mode], more].concat())
    }

    /// Applies, and checks that nothing is left to do. Returns the plan, without what differs between runs.
    fn apply(&self) -> String {
        let plan = self.run("reconcile", &["--simulate"]).ok().stderr;
        self.run("reconcile", &["--yes"]).ok();
        self.run("reconcile", &["--simulate", "--detailed-exitcode"]).ok();
        let varies = |line: &&str| line.starts_with("plan hash:");
        plan.lines().filter(|line| !varies(line)).collect::<Vec<_>>().join("\n")
    }

    /// The inode and the content of a file: both stay as long as nobody writes it.
    fn file(&self, name: &str) -> (u64, String) {
        let path = self.root.join(name);
        (fs::metadata(&path).expect("it exists").ino(), fs::read_to_string(path).expect("it can be read"))
    }

    fn stacks(&self) -> String {
        self.home.run(&["inventory", "stacks"]).ok().stdout
    }
}

const HERE: &[(&str, &str)] = &[("here", "root")];
const DATA: &str = r#"new fs.File { label = "data"; path = "data"; content = "x" }"#;
const PASSWORD: &str = r#"new random.Password { label = "pw"; length = 20 }"#;

/// A file that holds the password of a stack.
fn copy_of(stack: &str, label: &str) -> String {
    let password = format!("new random.PasswordResolvable {{ label = {label:?}; stack = {stack:?} }}");
    format!(r#"new fs.File {{ label = "copy"; path = "copy"; content = ({password}).secretValue }}"#)
}

fn with(resource: &str, more: &str) -> String {
    format!("{}; {more} }}", resource.strip_suffix(" }").expect("a resource"))
}

#[test]
fn resources_move_to_another_stack_and_the_emptied_stack_goes() {
    let site = Site::new();
    site.declare(&["first", "second"], HERE, &[DATA, PASSWORD, &copy_of("first", "pw")]);
    site.apply();
    let before = (site.file("data"), site.file("copy"));

    site.declare(
        &["second", "first"],
        HERE,
        &[&DATA.replace("l = \"data", "l = \"renamed"), PASSWORD, &copy_of("second", "pw")],
    );
    insta::assert_snapshot!("moves_between_stacks", site.apply());
    assert_eq!((site.file("data"), site.file("copy")), before);
    assert!(site.stacks().contains("second") && !site.stacks().contains("first"), "{}", site.stacks());
}

#[test]
fn a_list_that_shifts_keeps_the_objects_that_are_still_declared() {
    let site = Site::new();
    let declare = |paths: &[&str]| {
        let file =
            |(at, path)| format!(r#"new fs.File {{ label = "item-{at}"; path = "{path}"; content = "x" }}"#);
        let files: Vec<String> = paths.iter().enumerate().map(file).collect();
        site.declare(&["app"], HERE, &files.iter().map(String::as_str).collect::<Vec<_>>());
    };
    declare(&["a", "b", "c"]);
    site.apply();
    let before = (site.file("b"), site.file("c"));

    declare(&["b", "c"]);
    let refused = site.run("patch", &["--yes"]).exits(1).stderr;
    assert!(
        refused.contains("Replacing `item-1` would delete `b`, which `item-0` now declares"),
        "{refused}"
    );
    insta::assert_snapshot!("moves_in_a_list", site.apply());
    assert!(!site.root.join("a").exists());
    declare(&["new", "c", "b"]);
    site.apply();
    assert_eq!((site.file("b"), site.file("c")), before);
}

#[test]
fn state_mv_through_an_agent_keeps_a_secret_and_the_file_that_holds_it() {
    let site = Site::new();
    site.declare(&["app"], HERE, &[PASSWORD, &copy_of("app", "pw")]);
    site.apply();
    let before = site.file("copy");
    let _agent = site.home.agent();

    let unconfirmed = site.home.run(&["state", "mv", "pw", "vault/key"]);
    assert!(unconfirmed.code != Some(0) && unconfirmed.stderr.contains("--yes"), "{}", unconfirmed.stderr);
    let plan = site.home.run(&["state", "mv", "pw", "vault/key", "--simulate"]).ok().stderr;
    let plan: Vec<&str> =
        plan.lines().filter(|line| !line.contains("site-") && !line.contains("hash")).collect();
    insta::assert_snapshot!("state_mv", plan.join("\n"));
    site.home.run(&["state", "mv", "pw", "vault/key", "--yes"]).ok();
    let taken = site.home.run(&["state", "mv", "vault/key", "vault/", "--yes"]).exits(1).stderr;
    assert!(taken.contains("to itself"), "{taken}");

    site.home.run(&["extract", "out"]).ok();
    site.home
        .run(&["apply", "out/main.pkl", "--mode", "reconcile", "--simulate", "--detailed-exitcode"])
        .ok();
    let key =
        with(&PASSWORD.replace("pw", "key"), r#"stack = new formae.StackResolvable { label = "vault" }"#);
    site.declare(&["app", "vault"], HERE, &[&key, &copy_of("vault", "key")]);
    site.run("reconcile", &["--simulate", "--detailed-exitcode"]).ok();
    // The file is written again from the password, which is still the same.
    fs::remove_file(site.root.join("copy")).expect("removed");
    site.run("reconcile", &["--yes", "--force"]).ok();
    assert_eq!(site.file("copy").1, before.1);
}

#[test]
fn a_stack_outside_the_forma_gives_up_only_what_an_alias_names() {
    let site = Site::new();
    site.declare(&["first"], HERE, &[DATA, PASSWORD, &copy_of("first", "pw")]);
    site.apply();
    let before = (site.file("data"), site.file("copy"));

    site.declare(&["second"], HERE, &[DATA]);
    let failed = site.run("reconcile", &["--yes"]).exits(1).stderr;
    assert!(failed.contains("add `alias = \"first/data\"`"), "{failed}");
    assert!(failed.contains("add `alias = \"first\"` to the stack"), "{failed}");

    site.declare(
        &["second"],
        HERE,
        &[&with(DATA, r#"alias = "first/data""#), &with(PASSWORD, r#"alias = "first/pw""#)],
    );
    site.apply();
    // The file that stayed behind refers to the password in its new stack.
    let extracted = site.home.run(&["extract", "--query", "stack:first"]).ok().stdout;
    assert!(extracted.contains("\"second\""), "{extracted}");
    site.declare(&["first"], HERE, &[&copy_of("second", "pw")]);
    site.run("reconcile", &["--simulate", "--detailed-exitcode"]).ok();
    assert_eq!((site.file("data"), site.file("copy")), before);
}

#[test]
fn a_target_is_readdressed_only_if_its_objects_are_at_the_new_address() {
    let site = Site::new();
    site.declare(&["app"], HERE, &[DATA]);
    site.apply();
    site.declare(&["app"], &[("here", "other")], &[DATA]);
    let readdress = || site.run("reconcile", &["--yes", "--readdress", "here"]);
    let refused = readdress().exits(1).stderr;
    assert!(refused.contains("not all of its resources are at the new address"), "{refused}");

    fs::hard_link(site.root.join("data"), site.home.path().join("other/data")).expect("linked");
    readdress().ok();
    assert_eq!(site.file("data").1, "x", "nothing is deleted at the old address");
    site.run("reconcile", &["--simulate", "--detailed-exitcode"]).ok();
}

#[test]
fn a_renamed_target_and_a_new_address_of_the_same_place_change_no_object() {
    let site = Site::new();
    let resources = [DATA, PASSWORD, &copy_of("app", "pw")];
    site.declare(&["app"], &[("old", "link")], &resources);
    site.apply();
    let before = (site.file("data"), site.file("copy"));

    // The old address no longer answers.
    fs::rename(site.home.path().join("link"), site.home.path().join("new-link")).expect("renamed");
    site.declare(&["app"], &[("old", "new-link")], &resources);
    let plan = site.apply();
    assert!(!plan.contains("replace") && plan.contains("Target `old` gets another address"), "{plan}");

    site.declare(&["app"], &[("new", "root")], &resources);
    let plan = site.apply().replace(&site.home.path().display().to_string(), "<home>");
    insta::assert_snapshot!("moves_between_targets", plan);
    assert_eq!((site.file("data"), site.file("copy")), before);

    site.declare(&[], &[("old", "new-link")], &[]);
    // The file no longer declares `app`, which the destroy leaves.
    site.home.run(&["destroy", "site/main.pkl", "--yes"]).exits(1);
    assert_eq!(site.file("data"), before.0, "nothing depends on the old target");
}

#[test]
fn an_address_that_cannot_be_checked_replaces_nothing() {
    let site = Site::new();
    site.declare(&["app"], HERE, &[DATA]);
    site.apply();
    for target in ["here", "renamed"] {
        site.declare(&["app"], &[(target, "missing")], &[DATA]);
        let rejected = site.run("reconcile", &["--yes"]).exits(1).stderr;
        assert!(
            rejected.contains("Cannot tell whether") && rejected.contains("site/main.pkl:"),
            "{rejected}"
        );
        assert_eq!(site.file("data").1, "x");
    }
}

#[test]
fn the_result_counts_a_moved_resource_once() {
    let site = Site::new();
    let page = r#"new fs.File { label = "page"; path = "page"; content = "" }"#;
    site.declare(&["first"], &[("files", "root")], &[page]);
    site.apply();
    let renamed = r#"new formae.Stack { label = "second"; alias = "first" }"#;
    site.declare(&[], &[("files", "root")], &[renamed, page]);
    let said = site.run("reconcile", &["--yes", "--progress", "plain"]).ok().stderr;
    assert!(said.contains(" 1 done\n"), "{said}");
}

#[test]
fn renaming_a_stack_and_its_target_changes_no_dependencies() {
    let site = Site::new();
    let folder = r#"local folder = new fs.Directory { label = "folder"; path = "folder" }"#;
    let page =
        r#"new fs.File { label = "page"; path = formae.embed("\(folder.res.path)/page"); content = "" }"#;
    site.declare(&["first"], &[("old", "root")], &[folder, "folder", page]);
    site.apply();
    let renamed = r#"new formae.Stack { label = "second"; alias = "first" }"#;
    site.declare(&[], &[("new", "root")], &[renamed, folder, "folder", page]);
    let plan = site.apply();
    assert!(
        plan.contains("2 to move") && !plan.contains("dependencies") && !plan.contains("to update"),
        "{plan}"
    );
}
