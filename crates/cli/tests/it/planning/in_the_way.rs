//! Removed objects that are in the way of new ones.

use super::containment::Project;
use crate::common::{Home, Ran};

const FILE: &str = r#"new fs.File { label = "conf"; path = "conf"; content = "one" }"#;

pub(super) fn with_files() -> Home {
    let home = Home::new();
    crate::plugins::real::install(&home, "local");
    home.run(&["project", "init", ".", "--include", "local", "--yes"]).ok();
    home.write("site/other", "");
    home
}

fn apply(home: &Home, resources: &str) -> Ran {
    let forma = format!(
        "amends \"@formae/forma.pkl\"\nimport \"@formae/formae.pkl\"\nimport \"@local/fs.pkl\"\n\
         import \"@local/target.pkl\"\nforma {{\nnew formae.Stack {{ label = \"site\" }}\n\
         new formae.Target {{ label = \"files\"; place = \"here\"; config = new target.Config {{ root = \"{}\" }} }}\n\
         {resources}\n}}\n",
        home.path().join("site").display()
    );
    home.write("main.pkl", forma);
    home.run(&["apply", "main.pkl", "--mode", "reconcile", "--yes"])
}

fn directory(path: &str) -> String {
    format!(
        "new fs.Directory {{ label = \"folder\"; path = \"{path}\" }}\n\
         new fs.File {{ label = \"page\"; content = \"page\"; formwork {{ distinct = true }}\n\
         path = formae.embed(\"\\((new fs.DirectoryResolvable {{ label = \"folder\" }}).path)/page\") }}"
    )
}

#[test]
fn a_path_changes_its_type_in_one_apply() {
    let home = with_files();
    let path = home.path().join("site/conf");
    apply(&home, FILE).ok();
    apply(&home, r#"new fs.Symlink { label = "conf"; path = "conf"; pointsTo = "other" }"#).ok();
    assert!(path.is_symlink());
    apply(&home, &directory("conf")).ok();
    assert!(path.join("page").is_file());
    apply(&home, FILE).ok();
    assert!(path.is_file());
}

#[test]
fn nothing_is_deleted_for_a_successor_that_is_known_to_fail() {
    let home = with_files();
    apply(&home, &directory("conf")).ok();
    home.write("site/conf/unmanaged", "");
    for edit in [&directory("renamed"), FILE] {
        let stderr = apply(&home, edit).exits(1).stderr;
        assert!(stderr.contains("error[unmanaged-contents]"), "{stderr}");
        assert!(home.path().join("site/conf/page").is_file());
    }
}

#[test]
fn a_role_keeps_its_privilege_when_one_kind_of_grant_gives_way_to_the_other() {
    let Some(project) = Project::new() else { return };
    project.server.execute("postgres", "CREATE ROLE reader");
    project.server.execute("postgres", "CREATE TABLE orders (id text)");
    let common = r#"database = "postgres"; schema = "public"; role = "reader"; privileges { "SELECT" }"#;
    let one = format!(
        r#"new database.Grant {{ label = "one"; objectType = "TABLE"; object = "orders"; {common} }}"#
    );
    let all = format!(r#"new database.GrantOnAll {{ label = "all"; objectType = "TABLES"; {common} }}"#);
    let edits: [&[&str]; 7] = [&[&one], &[&all], &[&one], &[&one, &all], &[&one], &[&one, &all], &[&all]];
    for (number, grants) in edits.into_iter().enumerate() {
        project.apply("shop", grants, &[]).ok();
        let may_read =
            project.server.ask("postgres", "SELECT has_table_privilege('reader', 'orders', 'select')::text");
        assert_eq!(may_read, "true", "after edit {number}");
    }
    project.apply("shop", &[&one], &[]).ok();
    project.apply("reports", &[&all], &[]).ok();
    let stderr =
        project.apply("shop", &[r#"new server.Role { label = "r"; name = "r" }"#], &[]).exits(1).stderr;
    assert!(stderr.contains("Cannot delete `one`: it shares its privileges with `all`"), "{stderr}");
}

#[test]
fn a_failed_create_names_the_delete_that_waits_and_the_flag_runs_it_first() {
    let Some(project) = Project::new() else { return };
    let table = |name: &str| {
        format!(
            "new database.Table {{ label = \"{name}\"; database = \"postgres\"; schema = \"public\"; name = \"{name}\"\n\
             columns {{ new {{ name = \"id\"; type = \"integer\" }} }} }}"
        )
    };
    project.apply("shop", &[&table("old")], &[]).ok();
    project.server.execute("postgres", "CREATE SEQUENCE fresh OWNED BY old.id");
    let stderr = project.apply("shop", &[&table("fresh")], &[]).exits(1).stderr;
    let advice = "  deletes that wait for the failed create: `old`\n    \
                  if `fresh` is the same object, keep it by adding `alias = \"old\"`\n    \
                  if an old object is in the way, apply again with `--delete-first old`\n";
    assert!(stderr.contains(advice), "{stderr}");
    assert_eq!(project.server.ask("postgres", "SELECT count(*)::text FROM old"), "0");
    project.apply("shop", &[&table("fresh")], &["--delete-first", "old"]).ok();
}
