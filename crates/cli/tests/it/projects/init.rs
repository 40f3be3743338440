//! `formwork init`: projects that can be shared, with nothing but the binary.

use crate::common::{Home, Ran, finish};
use crate::plugins::real;
use formwork_rig::has_programs;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

const SCHEMAS: &str = ".formwork-schemas";

fn run_in(home: &Home, directory: &str, line: &str) -> Ran {
    let mut command = home.command(&line.split(' ').collect::<Vec<_>>());
    finish(command.current_dir(home.path().join(directory)).spawn().expect("it starts"))
}

fn read(home: &Home, path: &str) -> String {
    fs::read_to_string(home.path().join(path)).expect("it exists")
}

fn edit(home: &Home, path: &str, from: &str, to: &str) {
    let text = read(home, path);
    assert!(text.contains(from), "{text}");
    home.write(path, text.replace(from, to));
}

/// Runs another program offline, with no settings of this machine, and returns its stdout.
fn run_program(program: impl AsRef<Path>, home: &Home, directory: &str, arguments: &[&str]) -> String {
    let ran = Command::new(program.as_ref())
        .args(arguments)
        .current_dir(home.path().join(directory))
        .env_clear()
        .env("HOME", home.path())
        .env("PATH", std::env::var_os("PATH").unwrap_or_default())
        .output()
        .expect("it runs");
    assert!(ran.status.success(), "{}", String::from_utf8_lossy(&ran.stderr));
    String::from_utf8(ran.stdout).expect("UTF-8")
}

/// The files of a project that git would commit.
fn shared_files(home: &Home, directory: &str) -> Vec<String> {
    run_program("git", home, directory, &["init", "--quiet"]);
    let listed = run_program("git", home, directory, &["ls-files", "--others", "--exclude-standard"]);
    listed.lines().map(str::to_owned).collect()
}

fn copy_file(from: &Path, to: &Path) {
    fs::create_dir_all(to.parent().expect("a parent")).expect("created");
    fs::copy(from, to).expect("copied");
}

fn told(home: &Home, ran: &Ran) -> String {
    let home = home.path().canonicalize().expect("it exists");
    format!("{}{}", ran.stdout, ran.stderr).replace(&home.display().to_string(), "[HOME]")
}

#[test]
fn a_new_project_creates_a_file_and_so_does_its_clone() {
    if !has_programs(&["git"]) {
        return;
    }
    let home = Home::new();
    let created = home.run(&["init", "demo"]).ok();
    insta::assert_snapshot!("init_new", told(&home, &created));
    insta::assert_snapshot!("init_main", read(&home, "demo/main.pkl"));
    let applied = run_in(&home, "demo", "apply --yes").ok();
    assert!(!applied.stderr.contains("warning"), "{}", applied.stderr);
    assert_eq!(read(&home, "demo/files/hello.txt"), "Hello from Formwork\n");
    run_in(&home, "demo/files", "plan ../main.pkl --detailed-exitcode").ok();
    assert_eq!(home.run(&["eval", "demo/main.pkl"]).ok().stderr, "");
    home.run(&["pkl", "format", "demo/main.pkl", "--diff-name-only"]).ok();

    let shared = shared_files(&home, "demo");
    let expected = [
        "PklProject",
        "PklProject.deps.json",
        "files/.gitignore",
        "formwork.json",
        "formwork.lock",
        "main.pkl",
    ];
    assert_eq!(shared, expected);
    let other = Home::new();
    let clone = "Mes Documents/café 100%";
    for file in &shared {
        let text = read(&home, &format!("demo/{file}"));
        assert!(!text.contains("formwork.dev") && !text.contains(&*home.path().to_string_lossy()), "{text}");
        copy_file(&home.path().join("demo").join(file), &other.path().join(clone).join(file));
    }
    let main = format!("{clone}/main.pkl");
    let planned = told(&other, &other.run(&["plan", &main]).ok());
    assert!(planned.contains("2 to create") && planned.contains(&format!("{main}:")), "{planned}");
    other.run(&["apply", &main, "--yes"]).ok();
    assert_eq!(read(&other, &format!("{clone}/files/hello.txt")), "Hello from Formwork\n");

    // A copy that brings the created file along plans too.
    let third = Home::new();
    for file in shared.iter().map(String::as_str).chain(["files/hello.txt"]) {
        copy_file(&home.path().join("demo").join(file), &third.path().join("copy").join(file));
    }
    run_in(&third, "copy", "plan").ok();
}

#[test]
fn the_official_pkl_evaluates_and_resolves_a_new_project_offline() {
    let Some(official) = pkl_corpus::named_oracle() else { return };
    let home = Home::new();
    home.run(&["init", "my demo", "--include", "postgres"]).ok();
    let ours = run_in(&home, "my demo", "pkl eval -f json main.pkl").ok().stdout;
    let eval =
        ["eval", "--no-cache", "--allowed-resources", "file:,prop:,env:,projectpackage:", "-f", "json"];
    assert_eq!(run_program(&official, &home, "my demo", &[&eval[..], &["main.pkl"]].concat()), ours);
    assert!(ours.contains("/my demo/files"), "{ours}");

    // The language server resolves every project below the workspace.
    let resolved = read(&home, "my demo/PklProject.deps.json");
    assert!(!resolved.contains("remote"), "{resolved}");
    let copies = ["formae", "local", "postgres"].map(|name| format!("{SCHEMAS}/{name}"));
    let resolve = ["project", "resolve", "--no-cache", ".", &copies[0], &copies[1], &copies[2]];
    run_program(&official, &home, "my demo", &resolve);
    assert_eq!(read(&home, "my demo/PklProject.deps.json"), resolved);
    run_in(&home, "my demo", "plan").ok();
}

#[test]
fn init_restores_schemas_and_overwrites_nothing_else() {
    let home = Home::new();
    fs::create_dir_all(home.path().join("site/.formwork")).expect("created");
    let own = ["site/main.pkl", "site/.gitignore", "site/.formwork/key"];
    for path in own {
        home.write(path, "// mine\n");
    }
    assert!(home.run(&["init", "site"]).ok().stdout.contains("Kept the existing main.pkl"));
    let id = read(&home, "site/formwork.json");
    let schema = format!("site/{SCHEMAS}/local/fs.pkl");
    let project = read(&home, "site/PklProject");
    let expected = read(&home, &schema);
    fs::remove_dir_all(home.path().join("site").join(SCHEMAS)).expect("removed");
    insta::assert_snapshot!("init_restore", told(&home, &run_in(&home, "site", "init").ok()));
    assert_eq!(read(&home, &schema), expected);
    assert_eq!((read(&home, "site/formwork.json"), read(&home, "site/PklProject")), (id, project));

    home.write(&schema, "stale");
    run_in(&home, "site", "pkl eval main.pkl").ok();
    assert_eq!(read(&home, &schema), expected);

    let added = run_in(&home, "site", "init --include postgres").ok();
    insta::assert_snapshot!("init_include", told(&home, &added));
    for file in ["PklProject", "PklProject.deps.json", "formwork.lock"] {
        assert!(read(&home, &format!("site/{file}")).contains("postgres"), "{file}");
    }
    edit(&home, "site/PklProject", "[\"postgres\"]", "// [\"postgres\"]");
    run_in(&home, "site", "init").ok();
    assert!(!read(&home, "site/formwork.lock").contains("postgres"));
    assert!(own.iter().all(|path| read(&home, path) == "// mine\n"));
}

#[test]
fn another_version_of_a_plugin_is_an_error_until_it_is_accepted() {
    let home = Home::new();
    home.run(&["init", "demo"]).ok();
    let lock = read(&home, "demo/formwork.lock");
    edit(&home, "demo/formwork.lock", "0.1.0", "0.0.9");
    insta::assert_snapshot!("init_mismatch", told(&home, &run_in(&home, "demo", "plan").exits(1)));
    assert!(run_in(&home, "demo", "init").exits(1).stderr.contains("init --upgrade"));
    assert!(run_in(&home, "demo", "init --upgrade").ok().stdout.contains("local 0.1.0 (was 0.0.9)"));
    assert_eq!(read(&home, "demo/formwork.lock"), lock);
    run_in(&home, "demo", "plan").ok();

    edit(&home, "demo/PklProject", "/local/", "/elsewhere/");
    let missing = run_in(&home, "demo", "plan").exits(1).stderr;
    assert!(missing.contains("`elsewhere`, which is not installed"), "{missing}");
}

#[test]
fn drift_is_absorbed_in_a_directory_with_spaces_and_accents() {
    let mut home = Home::new();
    home.set("FORMWORK_DATA_DIR", home.path().join("My Data é").display().to_string());
    let main = "café %41/main.pkl";
    home.run(&["init", "café %41"]).ok();
    edit(&home, main, "\\(properties.greeting)", "before");
    home.run(&["apply", main, "--yes"]).ok();
    home.write("café %41/files/hello.txt", "after");
    let absorbed = told(&home, &home.run(&["drift", "--file", main, "--absorb", "--yes"]).ok());
    assert!(absorbed.contains(main) && !absorbed.contains("%20"), "{absorbed}");
    assert!(read(&home, main).contains("content = \"after\""));
}

/// Installs LOCAL with a schema that names this host, and returns the schema's `PklProject`.
fn install_local(home: &Home, host: &str) -> PathBuf {
    real::install(home, "local");
    let project = home.data().join("plugins/local/v0.1.0/schema/pkl/PklProject");
    let text = fs::read_to_string(&project).expect("it exists");
    fs::write(&project, text.replace("formwork.invalid", host)).expect("written");
    project
}

#[test]
fn projects_and_plugins_with_former_addresses_work_with_new_ones() {
    let (home, _root) = real::world();
    let installed = install_local(&home, "formwork.dev");
    home.run(&["init", "demo"]).ok();
    assert!(!read(&home, "demo/PklProject.deps.json").contains("formwork.dev"));
    let evaluate = || run_in(&home, "demo", "pkl eval -f json main.pkl").ok().stdout;
    let expected = evaluate();
    fs::remove_dir_all(home.path().join("demo").join(SCHEMAS)).expect("removed");

    let define = |formae: &str, local: &str| {
        let entries = format!("[\"formae\"] {{ uri = \"package://{formae}\" }}\n[\"local\"] {local}");
        home.write("demo/PklProject", format!("amends \"pkl:Project\"\ndependencies {{\n{entries}\n}}\n"));
        run_in(&home, "demo", "pkl project resolve").ok();
    };
    // As the first release wrote it, before and after its plugin is reinstalled.
    define("formwork.dev/pkl/formae@0.89.0", &format!("= import(\"{}\")", installed.display()));
    assert!(read(&home, "demo/PklProject.deps.json").contains("formwork.dev/pkl/local"));
    assert_eq!(evaluate(), expected);
    install_local(&home, "formwork.invalid");
    assert_eq!(evaluate(), expected);
    assert!(run_in(&home, "demo", "init").ok().stdout.contains("nothing to restore"));

    for host in ["formwork.dev", "formwork.invalid"] {
        let formae = "hub.platform.engineering/plugins/pkl/schema/pkl/formae/formae@0.84.0";
        define(formae, &format!("{{ uri = \"package://{host}/pkl/local@0.1.0\" }}"));
        assert_eq!(evaluate(), expected);
    }
    assert!(!home.path().join("demo").join(SCHEMAS).exists());
}

#[test]
fn a_copy_of_a_project_does_not_destroy_the_originals_files() {
    if !has_programs(&["git"]) {
        return;
    }
    let home = Home::new();
    home.run(&["init", "demo"]).ok();
    home.run(&["apply", "demo", "--yes"]).ok();
    for file in shared_files(&home, "demo") {
        copy_file(&home.path().join("demo").join(&file), &home.path().join("copy").join(&file));
    }
    let refused = run_in(&home, "copy", "destroy --yes");
    assert!(refused.stderr.contains("were created with another `config.Root`"), "{}", refused.stderr);
    assert!(home.path().join("demo/files/hello.txt").exists());
    run_in(&home, "copy", "destroy --yes --take-over").ok();
    assert!(!home.path().join("demo/files/hello.txt").exists());
}

#[test]
fn output_shows_another_projects_stack_only_when_it_is_named() {
    let home = Home::new();
    for name in ["a", "b"] {
        home.run(&["init", name]).ok();
    }
    home.write("a/main.pkl", read(&home, "a/main.pkl") + "outputs { only = 1 }\n");
    run_in(&home, "a", "apply --yes").ok();
    assert_eq!(run_in(&home, "a", "output only").ok().stdout, "1\n");
    assert!(run_in(&home, "b", "output only").stderr.contains("there is no output `only`"));
    assert_eq!(run_in(&home, "b", "output only --stack a").ok().stdout, "1\n");
}

#[test]
fn everyday_mistakes_say_what_to_type() {
    let home = Home::new();
    home.run(&["init", "demo"]).ok();
    run_in(&home, "demo", "plan --out saved.plan").ok();
    let forma = "extends \"@formae/forma.pkl\"\nimport \"@formae/formae.pkl\"\nclass P { env: String\n size: Int = 1 }\n\
                 properties: P\nforma { new formae.Stack { label = properties.env } }\n";
    home.write("demo/sized.pkl", forma);
    home.write("demo/V.YAML", "env: a\nsize: many\n");
    home.write("demo/main.tf", "");
    for (line, expected) in [
        ("apply saved.plan", "pass it with `--plan`"),
        ("plan main.tf", "import terraform"),
        ("plan sized.pkl", "pass it with `-p env=VALUE`"),
        ("plan sized.pkl --var-file V.YAML", "the value is set in `V.YAML`"),
        ("plan sized.pkl -p env=a -p size=many", "must be of type Int, but its value is `many`"),
    ] {
        let stderr = run_in(&home, "demo", line).stderr;
        assert!(stderr.contains(expected) && !stderr.contains("properties.pkl"), "{line}: {stderr}");
    }
}
