//! Loading all formae of a project. The server has an empty state, and the tests give the planned outputs.

use super::{Recorder, in_empty_home};
use formwork_client::context::Context;
use formwork_client::forma::Evaluated;
use formwork_client::forma::all::{AllError, AllFormae, AllInput, check_all, load_all, load_all_as_applied};
use formwork_client::lookups::{LookupOptions, Lookups};
use formwork_client::project::Project;
use formwork_client::session::{Need, Session};
use formwork_client::settings::Assignment;
use serde_json::{Value, json};
use std::fs;
use std::path::Path;
use std::sync::Arc;

const DB: &str = r#"lookup.stack("db").outputs"#;

/// Writes `NAME.pkl`, whose stack has that name and a description.
fn declare(name: &str, description: &str) {
    write(
        name,
        &format!(r#"forma {{ new formae.Stack {{ label = "{name}"; description = "\({description})" }} }}"#),
    );
}

fn write(name: &str, body: &str) {
    let head = r#"extends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@formae/lookup.pkl"
"#;
    fs::write(format!("{name}.pkl"), format!("{head}{body}\n")).unwrap();
}

fn context_with(formae: &Value, recorder: Arc<Recorder>) -> Context {
    fs::write("formwork.json", json!({ "id": "estate", "formae": formae }).to_string()).unwrap();
    let mut context = Context::new(recorder);
    context.project = Ok(Project::select(None, None).unwrap().map(Arc::new));
    context
}

/// Loads formae for a plan in which the `port` of `db` is known, and its `host` is not; or else as they were applied.
fn load_for(formae: &Value, input: AllInput<'_>, as_applied: bool) -> Result<AllFormae, AllError> {
    let context = context_with(formae, Arc::default());
    let plan = async |_: Evaluated| {
        let outputs = json!({ "db": { "port": 5432, "host": { "$unknown": 0 } } });
        let planned = json!({ "outputs": outputs, "changed_resources": {}, "changed_targets": [] });
        Ok::<_, AllError>(json!({ "planned_outputs": planned }))
    };
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        let session = Session::connect(&context, Need::Read).await.unwrap();
        let options = LookupOptions { as_applied, ..LookupOptions::default() };
        let lookups = Lookups::through(session.client(), tokio::runtime::Handle::current(), options);
        let loaded = if as_applied {
            load_all_as_applied(&context, input, &lookups).await
        } else {
            load_all(&context, input, &lookups, plan).await
        };
        session.leave().await;
        loaded
    })
}

fn load(formae: &Value) -> Result<AllFormae, AllError> {
    load_for(formae, AllInput::default(), false)
}

/// Each member, with what it waits for.
fn members(all: &AllFormae) -> Vec<String> {
    let mut lines = Vec::new();
    for member in &all.members {
        let mut words = vec![member.source.clone()];
        for awaited in &member.waits_for {
            words.push(format!("{}.{}", awaited.stack, awaited.output.as_deref().unwrap_or("*")));
        }
        lines.push(words.join(" "));
    }
    lines
}

#[test]
fn a_consumer_gets_the_planned_outputs_whatever_the_order_of_the_list() {
    in_empty_home("all_formae::a_consumer_gets_the_planned_outputs_whatever_the_order_of_the_list", || {
        declare("db", "1");
        declare("app", &format!("{DB}.port"));
        declare("job", "1");
        let all = load(&json!([{ "path": "job.pkl", "after": ["app.pkl"] }, "app.pkl", "db.pkl"])).unwrap();
        assert_eq!(members(&all), ["db.pkl", "app.pkl", "job.pkl"]);
        let forma = &all.evaluated.forma;
        assert_eq!(forma.stacks[1].description.as_deref(), Some("5432"));
        assert_eq!(forma.parts[2].after, [Arc::from("app")]);
    });
}

#[test]
fn a_forma_comes_after_the_stacks_whose_values_its_outputs_pass_on() {
    in_empty_home("all_formae::a_forma_comes_after_the_stacks_whose_values_its_outputs_pass_on", || {
        declare("db", "1");
        let port =
            r#"new formae.Resolvable { stack = "db"; type = "A::B::C"; label = "main"; property = "port" }"#;
        write(
            "relay",
            &format!(r#"forma {{ new formae.Stack {{ label = "relay"; outputs {{ port = {port} }} }} }}"#),
        );
        let all = load(&json!(["relay.pkl", "db.pkl"])).unwrap();
        assert_eq!(all.evaluated.forma.parts[1].after, [Arc::from("db")]);
    });
}

#[test]
fn a_forma_waits_only_if_it_reads_an_unknown_output() {
    in_empty_home("all_formae::a_forma_waits_only_if_it_reads_an_unknown_output", || {
        declare("db", "1");
        let typed = r#"lookup.stack("db").outputsAs(Db)"#;
        for (value, expected) in [
            (format!("{DB}.host"), "app.pkl db.host"),
            (format!("{DB}.host == 1"), "app.pkl db.host"),
            (format!(r#"{DB}.getPropertyOrNull("host") == 1"#), "app.pkl db.host"),
            (format!(r#"{DB}.getPropertyOrNull("port") == 1"#), "app.pkl"),
            (format!(r#"{DB}.getPropertyOrNull("ho" + "st") == 1"#), "app.pkl db.host"),
            (format!("{DB}.toMap().length"), "app.pkl db.host"),
            (format!("{typed}.host"), "app.pkl db.host"),
            (format!("{typed}.port"), "app.pkl"),
        ] {
            let stack = format!(r#"new formae.Stack {{ label = "app"; description = "\({value})" }}"#);
            write("app", &format!("class Db {{ port: Int\n host: String }}\nforma {{ {stack} }}"));
            assert_eq!(members(&load(&json!(["db.pkl", "app.pkl"])).unwrap())[1], expected, "{value}");
        }
        declare("app", &format!("{DB}.prot"));
        assert!(matches!(load(&json!(["db.pkl", "app.pkl"])), Err(AllError::Load { .. })));
    });
}

#[test]
fn a_forma_waits_for_one_whose_stacks_are_not_known() {
    in_empty_home("all_formae::a_forma_waits_for_one_whose_stacks_are_not_known", || {
        declare("db", "1");
        write(
            "hosts",
            &format!("forma {{ for (host in {DB}.host) {{ new formae.Stack {{ label = host }} }} }}"),
        );
        declare("app", r#"lookup.stack("first").outputs.name"#);
        let all = load(&json!(["app.pkl", "db.pkl", "hosts.pkl"])).unwrap();
        assert_eq!(members(&all), ["db.pkl", "hosts.pkl db.host", "app.pkl hosts.pkl.*"]);
        assert_eq!(all.evaluated.forma.waiting[1].stacks, ["app"]);
    });
}

#[test]
fn a_cycle_is_shown() {
    in_empty_home("all_formae::a_cycle_is_shown", || {
        declare("db", r#"lookup.stack("app").outputs.name"#);
        declare("app", &format!("{DB}.port"));
        let Err(AllError::Cycle { links }) = load(&json!(["app.pkl", "db.pkl"])) else { panic!("a cycle") };
        let expected =
            ["`app.pkl` needs the stack `db` of `db.pkl`", "`db.pkl` needs the stack `app` of `app.pkl`"];
        assert_eq!(links, expected);
    });
}

#[test]
fn a_selection_or_a_failure_takes_all_that_is_downstream() {
    in_empty_home("all_formae::a_selection_or_a_failure_takes_all_that_is_downstream", || {
        declare("db", "1");
        declare("other", "1");
        declare("app", &format!("{DB}.port"));
        let formae = json!(["app.pkl", "db.pkl", "other.pkl"]);
        let from = AllInput { from: Some(Path::new("db.pkl")), ..AllInput::default() };
        assert_eq!(members(&load_for(&formae, from, false).unwrap()), ["db.pkl", "app.pkl"]);

        let failed = ["db.pkl".into()];
        let all = load_for(&formae, AllInput { failed: &failed, ..AllInput::default() }, false).unwrap();
        assert_eq!(members(&all), ["other.pkl"]);
        assert_eq!(all.skipped[0].source, "app.pkl");
    });
}

#[test]
fn a_destroy_passes_over_a_consumer_that_was_never_applied() {
    in_empty_home("all_formae::a_destroy_passes_over_a_consumer_that_was_never_applied", || {
        declare("db", "1");
        declare("app", &format!("{DB}.port"));
        let all = load_for(&json!(["app.pkl", "db.pkl"]), AllInput::default(), true).unwrap();
        assert_eq!(members(&all), ["db.pkl", "app.pkl"]);
        assert_eq!(all.evaluated.forma.parts.len(), 1);
    });
}

#[test]
fn a_typo_in_a_shared_file_fails_unless_another_forma_has_that_variable() {
    in_empty_home("all_formae::a_typo_in_a_shared_file_fails_unless_another_forma_has_that_variable", || {
        let forma = fs::read_to_string("main.pkl").unwrap();
        fs::write("main.pkl", forma.replace("name: String", "name: String = \"shop\"")).unwrap();
        fs::write("other.pkl", forma.replace("name", "names")).unwrap();
        fs::write("values.yaml", "names: blog\n").unwrap();
        let check = |listed: &Value| {
            let var_files = ["values.yaml".into()];
            let input = AllInput { var_files: &var_files, ..AllInput::default() };
            check_all(&context_with(listed, Arc::default()), input).map(drop)
        };
        check(&json!(["main.pkl", "other.pkl"])).unwrap();
        let error = check(&json!(["main.pkl"])).unwrap_err().to_string();
        assert!(error.contains("`names` in `values.yaml` is not a variable"), "{error}");
    });
}

#[test]
fn a_variable_is_a_mistake_only_if_no_forma_knows_it() {
    in_empty_home("all_formae::a_variable_is_a_mistake_only_if_no_forma_knows_it", || {
        declare("db", "1");
        fs::write("values.yaml", "name: blog\nsize: 1\n").unwrap();
        let recorder = Arc::new(Recorder::default());
        let context = context_with(&json!(["main.pkl", "db.pkl"]), Arc::clone(&recorder));
        let check = |name: &str| {
            let properties = [Assignment { name: name.to_owned(), value: Some("shop".to_owned()) }];
            let var_files = ["values.yaml".into()];
            check_all(
                &context,
                AllInput { var_files: &var_files, properties: &properties, ..AllInput::default() },
            )
        };
        check("name").unwrap();
        assert_eq!(*recorder.0.lock().unwrap(), ["trace", "ignored size, near None"]);
        let Err(AllError::UnknownProperty { near, .. }) = check("nmae") else { panic!("it is misspelt") };
        assert_eq!(near.as_deref(), Some("name"));
    });
}
