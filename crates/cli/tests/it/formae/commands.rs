//! Queries, commands and what can be looked at of formae, through the binary.

use crate::common::{Home, finish, text, wait_for};
use crate::formae::{HEAD, apply, bucket, forma, inventory, names, project};
use crate::plugins::deployed::effects;
use crate::plugins::real;
use formwork_core_model::OperationErrorCode;
use formwork_plugin::Operation;
use formwork_plugin_fake_cloud::{FakeCloud, Pause, Rule};
use serde_json::{Value, json};
use std::fs;

/// Two stacks at one target, `app` with a bucket that refers to one of `site`.
fn two_stacks() -> (Home, FakeCloud) {
    let (home, cloud) = project();
    home.write("main.pkl", forma(&(bucket("one", "size = 1") + &bucket("my bucket", "size = 2"))));
    apply(&home, &[]).ok();
    let other = format!(
        "{HEAD}forma {{\n  new formae.Stack {{ label = \"app\"; policies {{ new formae.TTLPolicy {{ label = \"soon\"; ttl = 1.h }} }} }}\n  \
         new formae.TargetResolvable {{ label = \"here\" }}\n  \
         new storage.Bucket {{\n    label = \"copy\"\n    name = formae.embed(\"copy-of-\\(new storage.BucketResolvable {{ label = \"one\"; stack = \"site\" }}.name)\")\n  }}\n}}\n"
    );
    home.write("app.pkl", other);
    home.run(&["apply", "app.pkl", "--mode", "reconcile", "--yes"]).ok();
    (home, cloud)
}

fn found(home: &Home, of: &str, query: &str) -> Vec<String> {
    let found = home.json(&["inventory", of, "--query", query, "--output-consumer", "machine"]);
    let labels = found.as_array().expect("a list").iter();
    labels.map(|item| item["Label"].as_str().unwrap_or_default().to_owned()).collect()
}

#[test]
fn queries_take_colons_unescaped_and_refuse_what_they_do_not_know() {
    let (home, cloud) = two_stacks();
    let of_type = "type:FAKE::Storage::Bucket";
    assert_eq!(found(&home, "resources", of_type), ["copy", "my bucket", "one"]);
    for (line, part) in [
        (&["inventory", "targets", "--query", "stack:site"][..], "fields: label, namespace, discoverable"),
        (&["inventory", "resources", "--query", "lable:x"], "did you mean `label`?"),
        (&["command", "list", "--query", "managed:perhaps"], "`managed` cannot be `perhaps`"),
        (&["destroy", "--query", "managed:true", "--yes"], "only managed resources"),
        (&["destroy", "--query", "  ", "--yes"], "everything would be destroyed"),
    ] {
        let ran = home.run(line).exits(1);
        assert!(ran.stderr.contains(part), "{line:?}: {}", ran.stderr);
        assert_eq!(ran.stdout, "", "{line:?}");
    }
    insta::assert_snapshot!(
        "invalid_query",
        home.run(&["inventory", "resources", "--query", "stack:site lable:x"]).stderr
    );
    assert_eq!(cloud.snapshot().objects.len(), 3);
    let query = format!("stack:app {of_type}");
    home.run(&["destroy", "--query", &query, "--yes"]).ok();
    assert_eq!(names(&cloud), ["my bucket", "one"]);
}

#[test]
fn what_a_query_finds_is_destroyed_with_what_depends_on_it_if_that_was_said() {
    let (home, cloud) = two_stacks();
    let simulated = home.run(&["destroy", "--query", "label:one", "--simulate"]).ok();
    assert!(
        simulated.stderr.contains("2 to delete"),
        "the one that depends on it goes too: {}",
        simulated.stderr
    );
    let refused = home.run(&["destroy", "--query", "label:one", "--yes"]).exits(1);
    for part in ["outside the query", "copy", "app", "--on-dependents cascade"] {
        assert!(refused.stderr.contains(part), "{part}: {}", refused.stderr);
    }
    let nothing = home.run(&["destroy", "--query", "label:nobody", "--yes"]).ok();
    assert!(nothing.stderr.contains("No changes"), "{}", nothing.stderr);
    assert!(nothing.stderr.contains("note: the query matches no resource\n"), "{}", nothing.stderr);
    assert_eq!(effects(&cloud), 3, "nothing was destroyed");
    home.run(&["destroy", "--query", "label:one", "--yes", "--on-dependents", "cascade"]).ok();
    assert_eq!(names(&cloud), ["my bucket"]);
    assert_eq!(inventory(&home, "stacks").as_array().map(Vec::len), Some(1), "an empty stack is no more");
}

fn commands(home: &Home, query: &str) -> Vec<(String, String, String)> {
    let found = home.json(&["command", "list", "--query", query, "--output-consumer", "machine"]);
    let of = |command: &Value| {
        let stacks = command["Stacks"].as_array().expect("stacks").iter();
        let stacks: Vec<&str> = stacks.filter_map(Value::as_str).collect();
        (text(command, "Command").to_owned(), text(command, "State").to_owned(), stacks.join(","))
    };
    found["Commands"].as_array().expect("a list").iter().map(of).collect()
}

fn listed_command(command: &str, state: &str, stack: &str) -> (String, String, String) {
    (command.to_owned(), state.to_owned(), stack.to_owned())
}

#[test]
fn commands_are_listed_and_shown() {
    let (home, cloud) = two_stacks();
    cloud.script(
        Rule::on(Operation::Create)
            .label("three")
            .refuse(OperationErrorCode::InvalidRequest, "no room for three"),
    );
    let broken = bucket("one", "size = 1")
        + &bucket("three", "size = 3")
        + "  new storage.Bucket { label = \"four\"; name = formae.embed(\"after-\\(new storage.BucketResolvable { label = \"three\" }.name)\") }\n";
    home.write("main.pkl", forma(&broken));
    home.run(&["apply", "main.pkl", "--mode", "patch", "--yes"]).exits(1);
    home.run(&["destroy", "--query", "stack:app", "--yes"]).ok();
    assert_eq!(
        commands(&home, "client:me"),
        [
            listed_command("destroy", "Success", "app"),
            listed_command("apply", "Failed", "site"),
            listed_command("apply", "Success", "app"),
            listed_command("apply", "Success", "site"),
        ]
    );
    assert_eq!(commands(&home, "status:Failed stack:s*"), [listed_command("apply", "Failed", "site")]);
    assert_eq!(commands(&home, "client:nobody"), []);
    let newest = home.json(&["command", "list", "--max-results", "1", "--output-consumer", "machine"]);
    assert_eq!((newest["Commands"].as_array().map(Vec::len), &newest["More"]), (Some(1), &json!(true)));
    let shown = home.run(&["command", "list"]).ok().stdout;
    assert!(shown.starts_with("ID ") && shown.contains("Failed"), "{shown}");

    let failed = home.json(&["command", "list", "--query", "status:Failed", "--output-consumer", "machine"]);
    let id = text(&failed["Commands"][0], "CommandId").to_owned();
    let status = home.json(&["command", "status", &id, "--output-consumer", "machine"]);
    let updates = status["Commands"][0]["ResourceUpdates"].as_array().expect("updates");
    let update = |label: &str| updates.iter().find(|update| update["ResourceLabel"] == label).expect(label);
    assert_eq!(update("three")["State"], "Failed");
    assert!(text(update("three"), "ErrorMessage").contains("no room"), "{updates:?}");
    assert_eq!(update("four")["State"], "Rejected");
    assert!(text(update("four"), "ErrorMessage").contains("three"), "a dependent says why: {updates:?}");
    // Followed, it ends as it did; looked at, it was looked at.
    home.run(&["command", "status", &id]).ok();
    let watched = home.run(&["command", "status", &id, "--watch"]).exits(1);
    assert!(watched.stdout.contains("no room"), "{}", watched.stdout);
    let last =
        home.run(&["command", "status", "--output-consumer", "machine", "--output-schema", "yaml"]).ok();
    assert!(last.stdout.contains("Command: destroy"), "the caller's last: {}", last.stdout);
    let missing = home.run(&["command", "status", "op_nothing"]).exits(1);
    assert!(missing.stderr.contains("Command 'op_nothing' not found"), "{}", missing.stderr);
}

#[test]
fn a_program_reads_one_document_also_when_a_command_fails() {
    let (home, _cloud) = project();
    home.write("main.pkl", forma(&bucket("one", "size = \"big\"")));
    home.write("good.pkl", forma(&bucket("one", "size = 1")));
    home.write("broken.pkl", "extends \"@formae/forma.pkl\"\nforma {\n");
    let machine = ["--output-consumer", "machine"];
    for (line, exit, code) in [
        (&["inventory", "resources", "--query", "nonsense"][..], 1, "VALIDATION_FAILED"),
        (&["sync", "--query", "nonsense"], 1, "VALIDATION_FAILED"),
        (&["discover", "--target", "nothing"], 1, "RESOURCE_NOT_FOUND"),
        (&["command", "status", "op_nothing"], 1, "RESOURCE_NOT_FOUND"),
        (&["command", "status"], 1, "RESOURCE_NOT_FOUND"),
        (&["cancel"], 1, "RESOURCE_NOT_FOUND"),
        (&["eval", "main.pkl"], 1, "VALIDATION_FAILED"),
        (&["apply", "good.pkl", "--mode", "reconcile"], 2, "VALIDATION_FAILED"),
        (&["apply", "--plan", "nothing", "--yes"], 1, "RESOURCE_NOT_FOUND"),
        (&["eval", "nothing.pkl"], 1, "RESOURCE_NOT_FOUND"),
        (&["eval", "broken.pkl"], 1, "VALIDATION_FAILED"),
        (&["eval", "good.pkl", "-p", "nothing=1"], 2, "VALIDATION_FAILED"),
        (&["eval", "good.pkl", "-p", "size"], 2, "VALIDATION_FAILED"),
    ] {
        let ran = home.run(&[line, &machine].concat()).exits(exit);
        assert_eq!(ran.json()["error"]["code"], code, "{line:?}: {}", ran.stdout);
        assert!(!ran.stderr.is_empty(), "people are told, too");
    }
    let bare = home.run(&["eval", "good.pkl", "-p", "size"]).exits(2).stderr;
    assert!(bare.contains("`size` needs a value"), "{bare}");
    for file in ["main.pkl", "broken.pkl"] {
        let details = home.run(&["eval", file, "--output-consumer", "machine"]).json();
        assert!(details["error"]["meta"]["details"][0]["line"].is_u64(), "{details:#}");
    }
    let line = ["apply", "good.pkl", "--mode", "reconcile", "--yes", "--output-consumer", "machine"];
    assert_eq!(home.run(&line).ok().json()["status"], "succeeded");
    assert_eq!(home.run(&line).ok().json()["changes_required"], json!(false));
}

#[test]
fn there_is_no_command_before_the_first() {
    let (home, _cloud) = project();
    let ran = home.run(&["command", "status"]).exits(1);
    assert!(ran.stderr.contains("you have not run any command yet"), "{}", ran.stderr);
    assert_eq!(home.run(&["command", "list"]).ok().stdout, "no commands\n");
    let ran = home.run(&["cancel"]).exits(1);
    assert!(ran.stderr.contains("No command of yours is in progress"), "{}", ran.stderr);
    let ran = home.run(&["cancel", "--force"]).exits(2);
    assert!(ran.stderr.contains("--yes"), "{}", ran.stderr);
}

/// A canceled command is finished and blocks no other, and `cancel` connects to the same server as the other commands.
#[test]
fn what_was_canceled_is_over_and_holds_nobody_up() {
    let (home, cloud) = project();
    let agent = home.agent();
    let second = "  new storage.Bucket { label = \"two\"; name = formae.embed(\"after-\\(new storage.BucketResolvable { label = \"one\" }.name)\") }\n";
    home.write("main.pkl", forma(&(bucket("one", "size = 1") + second)));
    cloud.script(Rule { before: Pause::WhileScripted, ..Rule::on(Operation::Create).label("one") });
    let applying =
        home.command(&["apply", "main.pkl", "--mode", "reconcile", "--yes"]).spawn().expect("it starts");
    wait_for("the first call", || !cloud.snapshot().log.is_empty());

    let running = commands(&home, "status:InProgress");
    assert_eq!(running, [listed_command("apply", "InProgress", "site")]);
    let other = home.run(&["apply", "main.pkl", "--mode", "reconcile", "--yes", "-p", "size=2"]).exits(4);
    assert!(
        other.stderr.contains("formwork history") && other.stderr.contains("--watch"),
        "{}",
        other.stderr
    );

    let canceled = home.json(&["cancel", "--output-consumer", "machine"]);
    let id = canceled["CommandIds"][0].as_str().expect("an id").to_owned();
    assert_eq!(canceled["Forced"], json!(false));
    wait_for("the request to be seen", || {
        commands(&home, "status:InProgress").contains(&listed_command("apply", "Canceling", "site"))
    });
    let status = home.json(&["command", "status", &id, "--output-consumer", "machine"]);
    assert_eq!(status["Commands"][0]["State"], "Canceling", "what is under way is awaited: {status:#}");
    cloud.unscript();
    let ran = finish(applying).exits(1);
    assert!(ran.stderr.contains("CANCELED") || ran.stderr.contains("canceled"), "{}", ran.stderr);
    let status = home.json(&["command", "status", &id, "--output-consumer", "machine"]);
    assert_eq!(status["Commands"][0]["State"], "Canceled", "{status:#}");
    let updates = status["Commands"][0]["ResourceUpdates"].as_array().expect("updates").clone();
    let two = updates.iter().find(|update| update["ResourceLabel"] == "two").expect("two");
    assert_eq!(two["State"], "Canceled", "{updates:?}");
    let over = home.run(&["cancel", &id]).exits(1);
    assert!(over.stderr.contains("in progress"), "{}", over.stderr);
    apply(&home, &[]).ok();
    assert_eq!(names(&cloud), ["after-one", "one"], "what was canceled is in nobody's way");
    drop(agent);
}

/// The suggested command must not apply something else, and must not repeat values that may be secret.
#[test]
fn the_next_command_is_the_one_that_failed() {
    let (home, cloud) = project();
    home.write("main.pkl", forma(&bucket("one", "size = 1")));
    cloud.script(Rule::on(Operation::Create).label("one").refuse(OperationErrorCode::AccessDenied, "no"));
    let plain = apply(&home, &["--force", "--on-failure", "rollback"]).exits(1).stderr;
    let again = "`formwork apply --force --on-failure rollback`";
    assert!(plain.contains(&format!("next: fix the cause, then {again}")), "{plain}");
    let given = apply(&home, &["-p", "size=7"]).exits(1).stderr;
    assert!(given.contains("next: fix the cause, then run the same command again"), "{given}");
    assert!(!given.contains("size=7"), "{given}");
}

#[test]
fn the_flag_of_a_property_has_its_doc_comment() {
    let (home, _cloud) = project();
    home.write("main.pkl", forma(""));
    for command in ["apply", "destroy", "eval"] {
        let help = home.run(&[command, "main.pkl", "--help"]).ok().stdout;
        assert!(help.contains("--size") && help.contains("How large the buckets are"), "{command}: {help}");
    }
}

/// Flags before the file name do not hide the forma's properties. A property named like a flag is passed with `-p`.
#[test]
fn properties_are_found_whatever_stands_before_the_file() {
    let (home, _cloud) = project();
    home.write("other.pkl", "x = 1\n");
    home.write(
        "main.pkl",
        forma(&bucket("one", "size = properties.size"))
            .replace("size: Int = 1", "size: Int = 1\n  yes: String = \"no\""),
    );
    for line in [
        &["eval", "--output-schema", "json", "--output-consumer", "machine", "main.pkl", "--size", "7"][..],
        &["eval", "--size", "7", "main.pkl", "--output-consumer", "machine"],
        &["eval", "--profile", "other.pkl", "main.pkl", "--size", "7", "--output-consumer", "machine"],
    ] {
        let ran = home.run(line).ok();
        assert_eq!(ran.json()["Resources"][0]["Properties"]["size"], json!(7), "{line:?}");
    }
    let ran = home.run(&["apply", "main.pkl", "--mode", "reconcile", "--simulate", "-p", "yes=really"]).ok();
    assert!(ran.stderr.contains("to create"), "{}", ran.stderr);
}

/// A command on a type that no plugin serves fails at once, instead of waiting for a plugin.
#[test]
fn a_type_that_nobody_serves_is_refused_at_once() {
    let (home, cloud) = project();
    home.write("main.pkl", forma(&bucket("one", "size = 1")));
    apply(&home, &[]).ok();
    let place = home.data().join("plugins/fake");
    fs::rename(&place, home.path().join("elsewhere")).expect("moved");
    let refused = apply(&home, &["-p", "size=2"]).exits(1);
    assert!(refused.stderr.contains("FAKE::Storage::Bucket"), "{}", refused.stderr);
    let refused = home.run(&["destroy", "main.pkl", "--yes"]).exits(1);
    assert!(refused.stderr.contains("FAKE::Storage::Bucket"), "{}", refused.stderr);
    fs::rename(home.path().join("elsewhere"), &place).expect("moved back");
    home.run(&["destroy", "main.pkl", "--yes"]).ok();
    assert!(cloud.snapshot().objects.is_empty());
}

/// An unreadable stack is an error; it is not skipped.
#[test]
fn a_stack_that_can_not_be_read_is_not_left_out() {
    let (home, cloud) = two_stacks();
    let ledger = rusqlite::Connection::open(home.data().join("formwork.db")).expect("a database");
    let damaged = ledger.execute("UPDATE rows SET body = '{half' WHERE label = 'copy'", []);
    assert_eq!(damaged.expect("damaged"), 1);
    drop(ledger);
    for line in [
        &["destroy", "main.pkl", "--simulate"][..],
        &["destroy", "--query", "label:one", "--yes"],
        &["apply", "app.pkl", "--mode", "reconcile", "--yes"],
        &["inventory", "resources"],
    ] {
        let ran = home.run(line).exits(1);
        assert!(!ran.stderr.contains("to delete"), "{line:?}: {}", ran.stderr);
    }
    assert_eq!(cloud.snapshot().objects.len(), 3);
}

#[test]
fn the_graph_of_a_forma_is_in_the_order_in_which_it_is_made() {
    let (home, cloud) = project();
    let second = "  new storage.Bucket { label = \"two\"; name = formae.embed(\"after-\\(new storage.BucketResolvable { label = \"one\" }.name)\") }\n";
    home.write("main.pkl", forma(&(second.to_owned() + &bucket("one", "size = 1"))));
    let graph = home.json(&["graph", "main.pkl", "--format", "json"]);
    let labels: Vec<_> =
        graph["nodes"].as_array().expect("nodes").iter().map(|node| text(node, "logical_id")).collect();
    assert_eq!(labels, ["here", "one", "two"]);
    let mut edges: Vec<_> = graph["edges"]
        .as_array()
        .expect("edges")
        .iter()
        .map(|edge| {
            (text(edge, "from").to_owned(), text(edge, "to").to_owned(), text(edge, "kind").to_owned())
        })
        .collect();
    edges.sort();
    let one = "site/FAKE::Storage::Bucket/one";
    let two = "site/FAKE::Storage::Bucket/two";
    let here = "/target/here";
    let expected = [(one, here, "target"), (two, here, "target"), (two, one, "dependency")];
    assert_eq!(edges, expected.map(|(from, to, kind)| (from.to_owned(), to.to_owned(), kind.to_owned())));
    let dot = home.run(&["graph", "main.pkl", "--format", "dot"]).ok().stdout;
    assert!(
        dot.contains("\"site/FAKE::Storage::Bucket/two\" -> \"site/FAKE::Storage::Bucket/one\";"),
        "{dot}"
    );
    let mermaid = home.run(&["graph", "main.pkl"]).ok().stdout;
    assert!(mermaid.contains("n1 -->|target| n0"), "{mermaid}");
    // Applied, it is the same graph.
    apply(&home, &[]).ok();
    assert_eq!(home.json(&["graph", "main.pkl", "--format", "json"]), graph);
    assert_eq!(effects(&cloud), 2);
}

#[test]
fn policies_are_listed_with_their_stacks() {
    let (home, _cloud) = two_stacks();
    let policies = inventory(&home, "policies");
    assert_eq!(policies[0]["Label"], "soon");
    assert_eq!((&policies[0]["Type"], &policies[0]["AttachedStacks"]), (&json!("ttl"), &json!(["app"])));
    assert_eq!(found(&home, "policies", "stack:app type:ttl"), ["soon"]);
    assert_eq!(found(&home, "policies", "-type:ttl"), Vec::<String>::new());
    let shown = home.run(&["inventory", "policies"]).ok().stdout;
    assert!(shown.contains("soon") && shown.contains("app"), "{shown}");
}

#[test]
fn a_new_project_compiles_and_nothing_is_overwritten() {
    let (home, _root) = real::world();
    let made = home.run(&["project", "init", "site"]).ok();
    assert!(made.stdout.contains("local") && made.stdout.contains("postgres"), "{}", made.stdout);
    let evaluated = home.json(&["eval", "site/main.pkl", "--output-consumer", "machine"]);
    assert_eq!(evaluated["Stacks"][0]["Label"], "site");
    assert_eq!(evaluated["Targets"], json!([]), "nobody knows where they are, yet");
    let applied = home.run(&["apply", "site/main.pkl", "--mode", "reconcile", "--yes"]).ok();
    assert!(!applied.stderr.contains("error"), "{}", applied.stderr);
    let project = fs::read_to_string(home.path().join("site/PklProject")).expect("there");
    assert!(!project.contains(&home.path().display().to_string()), "{project}");
    let written = fs::read_to_string(home.path().join("site/main.pkl")).expect("there");
    let root = home.path().display().to_string();
    let local = written.replace("  // new", "  new").replace("  // }", "  }").replace("  //   ", "    ");
    assert!(local.contains("root = …") && local.contains("new local_target.Config"), "{local}");
    let one = home.run(&["project", "init", "filled", "--include", "local"]).ok();
    assert!(one.stdout.contains("local"), "{}", one.stdout);
    let written = fs::read_to_string(home.path().join("filled/main.pkl")).expect("there");
    let filled = written.replace("  // new", "  new").replace("  // }", "  }").replace("  //   ", "    ");
    home.write("filled/main.pkl", filled.replace('…', &format!("{root:?}")));
    home.run(&["apply", "filled/main.pkl", "--mode", "reconcile", "--yes"]).ok();
    home.write("site/main.pkl", "// mine\n");
    for (taken, name) in [("site", "PklProject"), (".", "main.pkl")] {
        home.write("main.pkl", "// mine\n");
        let refused = home.run(&["project", "init", taken]).exits(1);
        assert!(
            refused.stderr.contains(name) && refused.stderr.contains("nothing was written"),
            "{}",
            refused.stderr
        );
    }
    assert_eq!(fs::read_to_string(home.path().join("site/main.pkl")).expect("there"), "// mine\n");
    assert!(!home.path().join("PklProject").exists());
    let made = home.run(&["project", "init", "one", "--include", "local"]).ok();
    assert!(!made.stdout.contains("postgres"), "{}", made.stdout);
    let refused = home.run(&["project", "init", "two", "--include", "locla"]).exits(1);
    assert!(refused.stderr.contains("did you mean `local`?"), "{}", refused.stderr);
    assert!(!home.path().join("two").exists());
}

/// A target's configuration is what its plugin's schema says, also where Pkl has no class to say so.
#[test]
fn a_wrong_configuration_is_refused_at_its_place() {
    let (home, _root) = real::world();
    let forma = |config: &str| {
        format!(
            "amends \"@formae/forma.pkl\"\nimport \"@formae/formae.pkl\"\nforma {{\n  new formae.Stack {{ label = \"s\" }}\n  \
             new formae.Target {{\n    label = \"t\"\n    namespace = \"LOCAL\"\n    config = new Dynamic {{\n{config}\n    }}\n  }}\n}}\n"
        )
    };
    home.run(&["project", "init", "p", "--include", "local"]).ok();
    for (config, line, says) in [
        ("Type = \"LOCAL\"", 8, "`Root` is missing"),
        ("Root = \"/tmp\"\nroot = \"/tmp\"", 10, "did you mean `Root`?"),
        ("Root = 1", 9, "`Root` must be a string"),
    ] {
        home.write("p/main.pkl", forma(config));
        let refused = home.run(&["apply", "p/main.pkl", "--mode", "reconcile", "--simulate"]).exits(1);
        assert!(refused.stderr.contains(says), "{}", refused.stderr);
        assert!(refused.stderr.contains(&format!("main.pkl:{line}")), "{}", refused.stderr);
    }
    home.write("p/main.pkl", forma("Root = \"/tmp\""));
    home.run(&["apply", "p/main.pkl", "--mode", "reconcile", "--simulate"]).ok();
}

/// A change that LOCAL is certain to reject fails before anything is applied.
#[test]
fn what_a_plugin_refuses_for_certain_is_no_plan() {
    let (home, _root) = real::world();
    home.run(&["project", "init", "p", "--include", "local"]).ok();
    let root = home.path().join("place");
    fs::create_dir(&root).expect("made");
    let forma = |resources: &str| {
        format!(
            "amends \"@formae/forma.pkl\"\nimport \"@formae/formae.pkl\"\nimport \"@local/fs.pkl\"\nimport \"@local/target.pkl\"\n\
             forma {{\n  new formae.Stack {{ label = \"s\" }}\n  \
             new formae.Target {{ label = \"t\"; config = new target.Config {{ root = {:?} }} }}\n{resources}\n}}\n",
            root.display().to_string()
        )
    };
    let simulate = ["apply", "p/main.pkl", "--mode", "reconcile", "--simulate"];
    for (resources, says) in [
        ("new fs.File { label = \"a\"; path = \".formwork/a\"; content = \"\" }", ".formwork"),
        ("new fs.File { label = \"a\"; path = \"/a\"; content = \"\" }", "path"),
        (
            "new fs.File { label = \"a\"; path = \"x\"; content = \"\" }\nnew fs.File { label = \"b\"; path = \"x\"; content = \"\" }",
            "`b` and `a` are the same object",
        ),
    ] {
        home.write("p/main.pkl", forma(resources));
        let refused = home.run(&simulate).exits(1);
        assert!(refused.stderr.contains(says) && refused.stderr.contains("main.pkl:8"), "{}", refused.stderr);
    }
    home.write("p/main.pkl", forma("new fs.File { label = \"a\"; path = \"x\"; content = \"\" }"));
    home.run(&["apply", "p/main.pkl", "--mode", "reconcile", "--yes"]).ok();
    // Targets go when nothing else is declared, and what lives there only if that is asked for.
    home.write("p/targets.pkl", forma("").replace("new formae.Stack { label = \"s\" }", ""));
    let refused = home.run(&["destroy", "p/targets.pkl", "--yes"]).exits(1);
    assert!(refused.stderr.contains("cascade"), "{}", refused.stderr);
    assert!(root.join("x").exists());
    home.run(&["destroy", "p/targets.pkl", "--on-dependents", "cascade", "--yes"]).ok();
    assert!(!root.join("x").exists());
    let targets = home.json(&["inventory", "targets", "--output-consumer", "machine"]);
    assert!(!targets.to_string().contains("LOCAL"), "{targets}");
}
