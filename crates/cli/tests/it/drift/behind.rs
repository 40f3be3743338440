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
