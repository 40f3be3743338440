//! The library as a program other than the CLI uses it.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod all_formae;

use formwork_client::context::{Context, Notice, Observer};
use formwork_client::error::{LoadError, UsageError};
use formwork_client::forma::{self, Evaluated, FormaInput};
use formwork_client::pkl::Confinement;
use formwork_client::session::{Need, Session};
use formwork_client::settings::Assignment;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, Mutex};

const FORMA: &str = r#"extends "@formae/forma.pkl"

import "@formae/formae.pkl"

class Props {
  name: String
}

properties: Props

forma {
  new formae.Stack { label = trace(properties.name) }
}
"#;

const PROJECT: &str = r#"amends "pkl:Project"

dependencies {
  ["formae"] = import(".formwork-schemas/formae/PklProject")
}
"#;

/// The variable that marks the child process of [`in_empty_home`].
const CHILD: &str = "CLIENT_TEST_CHILD";

/// Runs a test in a child process whose home and working directory are a new project. The library reads the process's
/// environment, and must not find the developer's profiles, data or caches there.
fn in_empty_home(name: &str, test: impl FnOnce()) {
    if std::env::var_os(CHILD).is_some() {
        return test();
    }
    let home = tempfile::tempdir().unwrap();
    fs::write(home.path().join("PklProject"), PROJECT).unwrap();
    fs::write(home.path().join("main.pkl"), FORMA).unwrap();
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args(["--exact", name, "--nocapture"]).current_dir(&home);
    let output = command.env_clear().env("HOME", home.path()).env(CHILD, "1").output().unwrap();
    assert_eq!(String::from_utf8_lossy(&output.stderr), "", "the test passes and the library prints nothing");
    assert!(String::from_utf8_lossy(&output.stdout).contains("ok. 1 passed"), "{output:?}");
}

/// An observer that keeps a line for each notice.
#[derive(Default)]
struct Recorder(Mutex<Vec<String>>);

impl Observer for Recorder {
    fn notice(&self, notice: Notice<'_>) {
        self.0.lock().unwrap().push(match notice {
            Notice::Trace(_) => "trace".to_owned(),
            Notice::IgnoredVariable { name, near, .. } => format!("ignored {name}, near {near:?}"),
            other => format!("{other:?}"),
        });
    }
}

fn load(context: &Context, var_files: &[PathBuf], properties: &[&str]) -> Result<Evaluated, LoadError> {
    let set = |name: &&str| Assignment { name: (*name).to_owned(), value: Some("shop".to_owned()) };
    let properties: Vec<Assignment> = properties.iter().map(set).collect();
    let file = Path::new("main.pkl");
    let input = FormaInput { file, var_files, properties: &properties, command: "apply", mode: "reconcile" };
    forma::load(context, &input)
}

#[test]
fn a_forma_is_evaluated_and_its_notices_reach_the_observer() {
    in_empty_home("a_forma_is_evaluated_and_its_notices_reach_the_observer", || {
        fs::write("values.yaml", "name: blog\nnames: unused\n").unwrap();
        let recorder = Arc::new(Recorder::default());
        let evaluated = load(&Context::new(recorder.clone()), &["values.yaml".into()], &[]).unwrap();
        assert_eq!(formwork_forma::wire::write(&evaluated.forma)["Stacks"][0]["Label"], "blog");
        assert_eq!(*recorder.0.lock().unwrap(), ["trace", r#"ignored names, near Some("name")"#]);
    });
}

#[test]
fn a_typo_in_a_variable_file_fails_only_if_its_variable_gets_no_value() {
    in_empty_home("a_typo_in_a_variable_file_fails_only_if_its_variable_gets_no_value", || {
        let declared = "name: String = \"shop\"\n  maxSize: Int = 1";
        fs::write("main.pkl", FORMA.replace("name: String", declared)).unwrap();
        let context = Context::new(Arc::new(Recorder::default()));
        let with = |text: &str, flags: &[&str]| {
            fs::write("values.yaml", text).unwrap();
            load(&context, &["values.yaml".into()], flags).map(drop).map_err(|error| error.to_string())
        };
        let error = with("nmae: blog\n", &[]).unwrap_err();
        assert!(
            error.contains("`nmae` in `values.yaml` is not a variable, and `name` gets no value"),
            "{error}"
        );
        assert_eq!(with("nmae: blog\n", &["name"]), Ok(()));
        assert_eq!(with("nmae: blog\nname: blog\n", &[]), Ok(()));
        assert_eq!(with("minSize: 1\nregion: eu\n", &[]), Ok(()));
    });
}

#[test]
fn errors_come_back_as_data() {
    in_empty_home("errors_come_back_as_data", || {
        let context = Context::new(Arc::new(Recorder::default()));
        let Err(LoadError::Usage(UsageError::UnknownProperty { name, known })) =
            load(&context, &[], &["name", "nmae"])
        else {
            panic!("the misspelt property is rejected");
        };
        assert_eq!((name.as_str(), known), ("nmae", vec!["name".to_owned()]));

        fs::write("main.pkl", FORMA.replace("trace(properties.name)", "7")).unwrap();
        let Err(LoadError::Invalid { diagnostics, .. }) = load(&context, &[], &["name"]) else {
            panic!("a number is not a label");
        };
        let place = diagnostics.errors().next().unwrap().place.as_ref().unwrap();
        assert_eq!((&*place.file, place.line), ("main.pkl", 12));
    });
}

#[test]
fn a_check_excuses_only_the_errors_that_a_lookup_may_cause() {
    in_empty_home("a_check_excuses_only_the_errors_that_a_lookup_may_cause", || {
        let context = Context::new(Arc::new(Recorder::default()));
        let file = Path::new("main.pkl");
        let input = FormaInput { file, var_files: &[], properties: &[], command: "apply", mode: "reconcile" };
        let head = r#"extends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@formae/lookup.pkl"
class Outputs { zones: List<String> }
local zones = lookup.stack("net").outputsAs(Outputs).zones
local each = new Listing { for (zone in zones) { new formae.Stack { label = zone } } }
"#;
        for (items, is_valid) in [
            ("new formae.Stack { label = zones.first }", true),
            ("new formae.Stack { label = zones.join(\"-\") }", true),
            ("...each; ...Map(1, 2)", false),
            ("...each; new formae.Stack { label = read(\"missing.txt\").text }", false),
            ("...each; new formae.Stack { label = \"a\" + 1 }", false),
            ("...each; new formae.PasswordGenerator { label = \"p\"; length = 1 }", false),
            ("new formae.Stack { label = zones.first }; new formae.Stack { label = List().first }", false),
        ] {
            fs::write(file, format!("{head}forma {{ {items} }}\n")).unwrap();
            let checked = forma::check(&context, &input);
            assert_eq!(checked.is_ok(), is_valid, "{items}: {checked:?}");
        }
    });
}

#[test]
fn a_session_plans_a_forma_without_an_agent() {
    in_empty_home("a_session_plans_a_forma_without_an_agent", || {
        let context = Context::new(Arc::new(Recorder::default()));
        let evaluated = load(&context, &[], &["name"]).unwrap();
        tokio::runtime::Runtime::new().unwrap().block_on(async {
            let session = Session::connect(&context, Need::Read).await.unwrap();
            assert!(session.is_embedded() && session.keeps_nothing());
            let plan = forma::plan(session.client(), &evaluated, None).await.unwrap();
            assert!(plan.is_object(), "{plan}");
            session.leave().await;
        });
    });
}

#[test]
fn a_confined_forma_reads_only_its_project_and_the_listed_variables() {
    in_empty_home("a_confined_forma_reads_only_its_project_and_the_listed_variables", || {
        let outside = tempfile::tempdir().unwrap();
        let secret = outside.path().join("secret.pkl");
        fs::write(&secret, "value = \"canary\"").unwrap();
        let outside = outside.path().display();
        let widened = format!("evaluatorSettings {{ rootDir = \"/\"; modulePath {{ \"{outside}\" }} }}");
        fs::write("PklProject", format!("{PROJECT}{widened}")).unwrap();
        assert!(Command::new("/usr/bin/mkfifo").arg("pipe").status().unwrap().success());
        let mut context = Context::new(Arc::new(Recorder::default()));
        context.confinement =
            Some(Confinement::new(vec![CHILD.to_owned()], std::time::Duration::from_secs(60)));
        let label = |expression: &str| {
            fs::write("main.pkl", FORMA.replace("trace(properties.name)", expression)).unwrap();
            match load(&context, &[], &["name"]) {
                Ok(evaluated) => evaluated.forma.stacks[0].label.to_string(),
                Err(LoadError::Invalid { diagnostics, .. }) => {
                    diagnostics.iter().next().unwrap().message.clone()
                }
                Err(error) => error.to_string(),
            }
        };
        assert_eq!(label(&format!("\"v\" + read(\"env:{CHILD}\")")), "v1");
        assert_eq!(label("read*(\"env:*\").keys.join(\"\").drop(4)"), CHILD);
        for refused in ["read?(\"env:HOME\") ?? \"x\"", &format!("import(\"{}\").value", secret.display())] {
            let message = label(refused);
            let Err(LoadError::Invalid { diagnostics, .. }) = load(&context, &[], &["name"]) else {
                panic!("{message}");
            };
            assert!(diagnostics.iter().next().unwrap().is_refusal(), "{message}");
        }
        assert!(label("import(\"modulepath:/secret.pkl\").value").starts_with("Cannot find module"));
        assert!(label("read(\"pipe\").text").starts_with("I/O error"));
        std::os::unix::fs::symlink("/dev/zero", "PklProject.deps.json").unwrap();
        assert!(label("\"x\"").ends_with("PklProject.deps.json`"));
    });
}
