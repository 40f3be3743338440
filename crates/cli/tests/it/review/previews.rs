//! Previews, progress and history agree with what a run does.

use crate::common::{Home, Ran};
use crate::formae::{apply, bucket, forma, names, project};
use crate::golden;
use formwork_core_model::OperationErrorCode;
use formwork_plugin_fake_cloud::Rule;
use formwork_rig::TestPostgres;

fn run(home: &Home, line: &str) -> Ran {
    home.run(&line.split(' ').collect::<Vec<_>>())
}

#[test]
fn a_plan_fails_on_a_create_of_unknown_outcome() {
    let (home, cloud) = project();
    home.write("main.pkl", forma(&bucket("one", "")));
    cloud.script(Rule::any().label("one").refuse(OperationErrorCode::InternalFailure, "it broke"));
    apply(&home, &[]).exits(1);
    golden!(
        "plan with an unknown outcome",
        run(&home, "plan --format markdown --detailed-exitcode").exits(1).shown()
    );
    let planned = run(&home, "destroy --simulate --output-consumer machine").exits(1).json();
    assert_eq!(planned["plan"]["refusals"][0]["meta"]["unknown_outcome"], "one");
    run(&home, "state rm one --simulate").ok();
}

#[test]
fn an_object_that_stays_is_not_reported_as_deleted() {
    let (home, cloud) = project();
    let others = bucket("removed", "") + &bucket("moved", "");
    home.write(
        "main.pkl",
        forma(&(bucket("kept", "formwork { retain = true }") + &bucket("gone", "") + &others)),
    );
    apply(&home, &[]).ok();
    home.write("main.pkl", forma(&others));
    let progress = apply(&home, &[]).ok().stderr + &run(&home, "state rm removed --yes").ok().stderr;
    for (action, label) in [("forget", "kept"), ("delete", "gone"), ("forget", "removed")] {
        assert!(progress.contains(&format!("✓ {action} FAKE::Storage::Bucket {label}")), "{progress}");
    }
    assert_eq!(names(&cloud), ["kept", "moved", "removed"]);

    run(&home, "state mv moved other --yes").ok();
    let history = run(&home, "history").ok().stdout;
    assert!(
        history.contains("state rm") && history.contains("state mv") && !history.contains("destroy"),
        "{history}"
    );
    let listed = run(&home, "history --output-consumer machine").ok().json();
    let removal = &listed["Commands"][1];
    assert_eq!([&removal["Command"], &removal["StateEdit"]], ["destroy", "state rm"]);
}

#[test]
fn a_templates_targets_and_property_types_are_checked_at_their_lines() {
    let home = Home::new();
    home.write(
        "site.yaml",
        "resources:\n  Here: { type: target, properties: { namespace: LOCAL, config: { root: /srv } } }\n  \
         Index: { type: LOCAL::FS::File, target: Here, properties: { path: a, content: a, owner: \"1000\" } }\n  \
         Pg: { type: target, properties: { namespace: POSTGRES, config: { Host: /run, User: me, Port: \"1\" } } }\n  \
         App: { type: POSTGRES::Server::Role, target: Pg, properties: { name: app, login: maybe } }\n",
    );
    golden!("validate of wrong targets and types", run(&home, "validate site.yaml").exits(1).stderr);
    home.write(
        "site.yaml",
        "resources:\n  Here: { type: target, properties: { namespace: LOCAL, config: { root: /srv } } }\n",
    );
    for line in ["plan site.yaml --stack site", "apply site.yaml --stack site --yes"] {
        let stderr = run(&home, line).exits(1).stderr;
        assert!(stderr.contains("did you mean `Root`?") && stderr.contains("site.yaml:2:"), "{stderr}");
    }
}

#[test]
fn the_plan_of_a_formation_fails_if_its_deploy_or_deletion_would() {
    let home = Home::new();
    let planned = home
        .run(&["plan-formation", "--template", "resources: { Bot: { type: agent, properties: {} } }"])
        .exits(1);
    assert!(planned.stderr.contains("error: VALIDATION_FAILED: 'Bot' names no"), "{}", planned.stderr);

    let provider = "{ type: ai_provider, properties: { name: p, provider: openai, default_model: m } }";
    home.write(
        "t.yaml",
        format!("resources: {{ Provider: {provider} }}\noutputs: {{ id: {{ ref: Provider }} }}"),
    );
    run(&home, "apply t.yaml --stack t --yes").ok();
    run(
        &home,
        &format!("create-agent --ai-provider-id {}", run(&home, "output id --stack t").ok().stdout.trim()),
    )
    .ok();
    for flag in ["--simulate", "--yes"] {
        let stderr = run(&home, &format!("destroy --stack t {flag}")).exits(1).stderr;
        assert!(stderr.contains("FORMATION_DELETE_FAILED"), "{stderr}");
    }

    // The formation stays active, but a command whose planned delete fails is no success.
    home.write("t.yaml", "resources: { Notes: { type: memory, properties: { name: notes } } }");
    for line in ["plan t.yaml --stack t", "apply t.yaml --stack t --yes"] {
        let stderr = run(&home, line).exits(1).stderr;
        assert!(stderr.contains("Cannot delete `Provider`"), "{stderr}");
    }
    assert_eq!(run(&home, "update-formation --formation-id t").exits(1).json()["status"], "active");
}

/// A table with a foreign key to itself, and a grant, a foreign key and a publication that refer to it.
fn library(host: &str, schema: &str, name: &str) -> String {
    format!(
        r#"amends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@postgres/database.pkl"
import "@postgres/postgres.pkl"
local function key(table) = new database.ForeignKey {{
  name = "of"; columns {{ "id" }}; referencedSchema = "public"; referencedTable = table; referencedColumns {{ "id" }}
}}
local books = new database.Table {{
  label = "books"; database = "postgres"; schema = "{schema}"; name = "{name}"
  columns {{ new {{ name = "id"; type = "integer" }} }}; primaryKey {{ columns {{ "id" }} }}
  foreignKeys {{ key("{name}") }}
}}
forma {{
  new formae.Stack {{ label = "library" }}
  new formae.Target {{ label = "pg"; config = new postgres.Config {{ host = "{host}"; user = "postgres" }} }}
  books
  new database.Table {{
    label = "loans"; database = "postgres"; schema = "public"; name = "loans"
    columns {{ new {{ name = "id"; type = "integer" }} }}; foreignKeys {{ key(books.res.name) }}
  }}
  new database.Grant {{
    label = "read"; database = "postgres"; objectType = "TABLE"; schema = books.res.schema; object = books.res.name
    role = "public"; privileges {{ "SELECT" }}
  }}
  new database.Publication {{
    label = "feed"; database = "postgres"; name = "feed"; tables {{ new {{ schema = "public"; name = books.res.name }} }}
  }}
}}
"#
    )
}

#[test]
fn a_table_is_renamed_with_its_rows_and_the_resources_that_refer_to_it() {
    let Ok(server) = TestPostgres::start_copy().inspect_err(|reason| eprintln!("skipped: {reason}")) else {
        return;
    };
    let home = Home::new();
    run(&home, "project init . --include postgres --yes").ok();
    let declare = |schema, name| {
        home.write("main.pkl", library(&server.directory().display().to_string(), schema, name));
    };
    declare("public", "books");
    apply(&home, &[]).ok();
    server.execute("postgres", "INSERT INTO books VALUES (1); INSERT INTO loans VALUES (1)");

    declare("public", "titles");
    let shown = apply(&home, &[]).ok().stderr;
    assert!(shown.contains("3 to update · 1 to replace"), "{shown}");
    let facts = "SELECT concat_ws(' ', count(*), has_table_privilege('public', 'titles', 'SELECT'), \
        (SELECT tablename FROM pg_publication_tables), to_regclass('books')) FROM titles JOIN loans USING (id)";
    assert_eq!(server.ask("postgres", facts), "1 t titles");
    run(&home, "plan --detailed-exitcode").ok();

    for (schema, name, error) in
        [("public", "loans", "already exists"), ("other", "titles", "immutable-property")]
    {
        declare(schema, name);
        let stderr = run(&home, "plan").exits(1).stderr;
        assert!(stderr.contains(error), "{stderr}");
    }
}
