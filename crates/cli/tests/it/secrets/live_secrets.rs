//! Existing values that a declaration makes secret, and the attributes of secret files.

use crate::common::{Home, Ran, canary};
use formwork_core_model::sha256_hex;
use std::fs;
use std::sync::LazyLock;

const NEW: &str = "N3wCaNaRyVaLuE";
const OLD: &str = "0ldCaNaRyVaLuE";

fn run(home: &Home, line: &str) -> Ran {
    home.run(&line.split(' ').collect::<Vec<_>>())
}

/// A project whose root has these files.
fn project(files: &[(&str, &str)]) -> Home {
    let home = Home::new();
    run(&home, "init . --include local").ok();
    fs::create_dir_all(home.path().join("files")).expect("it can be created");
    for (name, content) in files {
        home.write(&format!("files/{name}"), *content);
    }
    home
}

fn declare(home: &Home, resources: &str) {
    let forma = format!(
        r#"extends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@local/fs.pkl"
import "@local/random.pkl"; import "@local/target.pkl"
class Settings {{ @formae.Sensitive word: String = "{NEW}" }}
properties: Settings
local secret = properties.word
forma {{
  new formae.Stack {{ label = "s" }}
  new formae.Target {{ label = "t"; config = new target.Config {{ root = "{}" }} }}
{resources}
}}
"#,
        home.path().join("files").display()
    );
    home.write("main.pkl", &forma);
}

fn read(home: &Home, file: &str) -> String {
    fs::read_to_string(home.path().join("files").join(file)).expect("it is there")
}

fn words(ran: &Ran) -> String {
    ran.shown().split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Asserts that neither secret nor its checksum is in the text or, if given, in the state.
fn assert_hidden(shown: &str, stored: Option<&Home>) {
    static SUMS: LazyLock<[String; 2]> =
        LazyLock::new(|| [NEW, OLD].map(|secret| sha256_hex(secret.as_bytes())));
    let canaries = [NEW, OLD, SUMS[0].as_str(), SUMS[1].as_str()];
    assert_eq!(canary::found(&canaries, shown.as_bytes()), Vec::<&str>::new(), "{shown}");
    if let Some(home) = stored {
        assert_eq!(canary::in_files(&canaries, &home.data()), Vec::<String>::new());
    }
}

#[test]
fn an_import_conceals_the_live_value_of_a_secret_and_its_checksum() {
    let home = project(&[("same", NEW), ("other", OLD), ("marked", NEW), ("linked", OLD)]);
    declare(
        &home,
        r#"local same = new fs.File { label = "same"; path = "same"; content = secret; formwork { importId = "same" } }
same
new fs.File { label = "other"; path = "other"; content = secret; formwork { importId = "other" } }
new fs.File { label = "marked"; path = "marked"; secretContent = secret; formwork { importId = "marked" } }
new fs.File { label = "linked"; path = "linked"; content = same.res.sha256; formwork { importId = "linked" } }"#,
    );
    let mut shown = run(&home, "plan --json").ok().shown();
    shown += &run(&home, "apply --yes").ok().shown();
    shown += &run(&home, "plan --detailed-exitcode").ok().shown();
    shown += &run(&home, "state show same --json").ok().shown();
    assert_eq!(["same", "other", "marked"].map(|name| read(&home, name)), [NEW; 3]);
    assert_eq!(read(&home, "linked"), sha256_hex(NEW.as_bytes()));
    assert_hidden(&shown, Some(&home));
}

#[test]
fn a_template_imports_a_secret_file_and_warns_of_an_output_of_its_checksum() {
    let home = project(&[("sec", OLD)]);
    let target = format!(
        "parameters:\n  Word: {{ type: string, no_echo: true }}\nresources:\n  \
         Here: {{ type: target, properties: {{ namespace: LOCAL, config: {{ Root: {}/files }} }} }}\n",
        home.path().display()
    );
    let file = "  Sec: { type: LOCAL::FS::File, target: Here, import: sec, properties: { path: sec, content: { param: Word } } }\n\
                outputs:\n  Sum: { ref_attr: Sec.sha256 }\n  Where: { ref_attr: Sec.path }\n";
    let arguments = format!("t.yaml --stack f -p Word={NEW}");
    home.write("t.yaml", &target);
    run(&home, &format!("apply {arguments} --yes")).ok();
    home.write("t.yaml", target + file);
    let mut shown = run(&home, &format!("plan {arguments} --json")).ok().shown();
    let applied = words(&run(&home, &format!("apply {arguments} --yes")).ok());
    assert_eq!(applied.matches("which is secret, so it will be left out").count(), 1, "{applied}");
    shown += &applied;
    assert_eq!(read(&home, "sec"), NEW);
    assert_hidden(&shown, Some(&home));
}

#[test]
fn a_value_is_concealed_from_the_plan_that_makes_it_secret_until_it_is_plain_again() {
    let home = project(&[]);
    let file = |content: &str| {
        declare(
            &home,
            &format!(r#"new fs.File {{ label = "a"; path = "a"; content = {content}; mode = "0644" }}"#),
        );
    };
    file(&format!("\"{NEW}\""));
    run(&home, "apply --yes").ok();
    file("secret");
    let mut shown = run(&home, "plan --json").ok().shown();
    shown += &run(&home, "apply --yes").ok().shown();
    assert_hidden(&shown, None);
    let removal = words(&run(&home, "state rm a --simulate").ok());
    assert!(removal.contains("has secret content, which discovery can show"), "{removal}");

    file("\"plain\"");
    run(&home, "apply --yes").ok();
    run(&home, "plan --detailed-exitcode").ok();
    let state = run(&home, "state show a --json").ok().shown();
    assert!(state.contains(&sha256_hex(b"plain")), "{state}");
    assert!(!words(&run(&home, "state rm a --simulate").ok()).contains("has secret content"));
}

#[test]
fn a_reference_to_what_a_secret_file_never_reports_fails_the_plan() {
    let home = project(&[]);
    for value in ["a.res.sha256", r#"formae.embed("n \(a.res.size)")"#] {
        declare(
            &home,
            &format!(
                r#"local a = new fs.File {{ label = "a"; path = "a"; secretContent = secret }}
a
new fs.File {{ label = "b"; path = "b"; content = {value} }}"#
            ),
        );
        let shown = words(&run(&home, "plan").exits(1));
        assert!(
            shown.contains("a file with `secretContent` never reports") && shown.contains("main.pkl:13"),
            "{shown}"
        );
    }
}

#[test]
fn marking_replaces_nothing_and_a_rollback_does_not_undo_it() {
    let home = project(&[]);
    let resources = |word: &str| {
        format!(
            r#"local a = new fs.File {{ label = "a"; path = "a"; content = {word} }}
local own = new random.Password {{ label = "own"; length = 20; keepers {{ ["word"] = {word}; ["text"] = formae.embed("\({word}) \(a.res.path)") }} }}
local next = new random.Password {{ label = "next"; length = 20; keepers {{ ["sum"] = a.res.sha256; ["text"] = formae.embed("v-\(a.res.content)") }} }}
a; own; next
new fs.File {{ label = "b"; path = "b"; secretContent = own.res.secretValue }}
new fs.File {{ label = "c"; path = "c"; secretContent = next.res.secretValue }}"#
        )
    };
    declare(&home, &resources(&format!("\"{NEW}\"")));
    let first = run(&home, "apply --yes --json").ok().json();
    let first = crate::common::text(&first, "id");
    let passwords = ["b", "c"].map(|name| read(&home, name));

    declare(&home, &resources("secret"));
    let mut shown = run(&home, "apply --yes").ok().shown();
    shown += &run(&home, "plan --detailed-exitcode").ok().shown();
    shown += &run(&home, &format!("rollback --stack s --to {first} --yes")).ok().shown();
    shown += &run(&home, &format!("history {first}")).ok().shown();
    for label in ["a", "own", "next"] {
        shown += &run(&home, &format!("state show {label} --json")).ok().shown();
    }
    assert_hidden(&shown, None);
    assert_eq!(["b", "c"].map(|name| read(&home, name)), passwords);

    home.write("files/b", "");
    assert!(run(&home, "apply --yes").exits(3).shown().contains("secretContent"));
    run(&home, "apply --yes --force=b").ok();
    assert_eq!(read(&home, "b"), passwords[0]);
}

#[test]
fn an_old_revision_does_not_make_a_secret_parameter_public() {
    let home = project(&[]);
    let template = |no_echo: bool| {
        format!(
            "parameters:\n  Word: {{ type: string, no_echo: {no_echo} }}\nresources:\n  \
             Here: {{ type: target, properties: {{ namespace: LOCAL, config: {{ Root: {}/files }} }} }}\n  \
             Sec: {{ type: LOCAL::FS::File, target: Here, properties: {{ path: sec, content: {{ param: Word }} }} }}\n",
            home.path().display()
        )
    };
    for no_echo in [false, true] {
        home.write("t.yaml", template(no_echo));
        run(&home, &format!("apply t.yaml --stack f -p Word={NEW} --yes")).ok();
    }
    let mut shown =
        run(&home, &format!("update-formation --formation-id f --revision 1 --parameter Word={NEW}"))
            .ok()
            .shown();
    shown += &run(&home, "list-formation-revisions --formation-id f --json").ok().shown();
    shown += &run(&home, "state show f/Sec --json").ok().shown();
    assert_hidden(&shown, None);
}

#[test]
fn eval_masks_a_variable_that_only_a_secret_uses() {
    let home = project(&[]);
    declare(&home, r#"new fs.File { label = "a"; path = "a"; secretContent = "key=\(properties.word)" }"#);
    let source = fs::read_to_string(home.path().join("main.pkl")).expect("it is there");
    home.write("main.pkl", source.replace("@formae.Sensitive", ""));
    assert_hidden(&run(&home, &format!("eval main.pkl -p word={OLD}")).ok().shown().replace(NEW, ""), None);
}
