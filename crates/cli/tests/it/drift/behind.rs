//! A stack whose upstream was applied alone.

use crate::common::Home;

fn forma(stack: &str, content: &str, more: &str) -> String {
    format!(
        r#"extends "@formae/forma.pkl"
import "@formae/ext/paths.pkl"
import "@formae/formae.pkl"
import "@formae/lookup.pkl"
import "@local/fs.pkl"
import "@local/target.pkl"

forma {{
  new formae.Stack {{ label = "{stack}" }}
  new formae.Target {{ label = "here"; config = new target.Config {{ root = paths.directoryOf(read("PklProject")) }} }}
  new fs.File {{ label = "conf"; path = "{stack}.conf"; content = {content} }}
}}
{more}
"#
    )
}

#[test]
fn a_plan_names_the_consumer_and_drift_reports_it_until_it_is_applied() {
    let home = Home::new();
    home.run(&["project", "init", ".", "--include", "local", "--yes"]).ok();
    let database = |port: &str| forma("database", "\"\"", &format!("outputs {{ port = \"{port}\" }}"));
    home.write("database.pkl", database("5432"));
    home.write("main.pkl", forma("billing", r#"lookup.stack("database").outputs.port"#, ""));
    home.run(&["apply", "database.pkl", "--yes"]).ok();
    home.run(&["apply", "--yes"]).ok();

    home.write("database.pkl", database("6432"));
    let comment = home.run(&["plan", "database.pkl", "--format", "markdown"]).stdout;
    assert!(comment.contains("This plan changes `port` of `database`, used by `billing`"), "{comment}");
    assert!(comment.contains("`formwork apply main.pkl`"), "{comment}");
    home.run(&["apply", "database.pkl", "--yes"]).ok();

    let drift = home.run(&["drift", "main.pkl", "--detailed-exitcode"]);
    assert_eq!(drift.code, Some(10), "{}", drift.stderr);
    assert!(drift.stderr.contains("behind `database`, which has changed `port`"), "{}", drift.stderr);
    home.run(&["apply", "--yes"]).ok();
    home.run(&["drift", "--detailed-exitcode"]).ok();
}

#[test]
fn an_output_that_is_not_applied_yet_stops_neither_a_check_nor_a_destroy_of_all() {
    let home = Home::new();
    home.run(&["project", "init", ".", "--include", "local", "--yes"]).ok();
    home.write("formwork.json", r#"{"id": "estate", "formae": ["database.pkl", "main.pkl", "app*.pkl"]}"#);
    let reading =
        |stack: &str, name: &str| forma(stack, &format!(r#"lookup.stack("database").outputs.{name}"#), "");
    home.write("database.pkl", forma("database", "\"\"", r#"outputs { port = "5432" }"#));
    home.write("main.pkl", reading("billing", "port"));
    home.write("app.pkl", reading("app", "port"));
    home.run(&["apply", "--all", "--yes"]).ok();

    home.write("database.pkl", forma("database", "\"\"", r#"outputs { port = "5432"; host = "db" }"#));
    home.write("main.pkl", reading("billing", "host"));
    home.write("app2.pkl", reading("new", "host"));
    home.write("billing.conf", "by hand");
    let drift = home.run(&["drift", "--all", "--detailed-exitcode"]);
    assert_eq!(drift.code, Some(10), "{}", drift.stderr);
    assert!(drift.stderr.contains("1 changed · 1 stack behind (of 3 checked)"), "{}", drift.stderr);

    // The stack that the file has applied is no longer the one that it names.
    home.write("main.pkl", reading("invoices", "host"));
    let refused = home.run(&["destroy", "--all", "--yes"]);
    assert_eq!(refused.code, Some(1), "{}", refused.stderr);
    assert!(refused.stderr.contains("may be among `billing`"), "{}", refused.stderr);

    home.write("main.pkl", reading("billing", "host"));
    home.write("billing.conf", "5432");
    home.run(&["destroy", "--all", "--yes"]).ok();
    let left = home.run(&["drift"]);
    assert!(left.stderr.contains("(of 0 checked)"), "{}", left.stderr);
}
