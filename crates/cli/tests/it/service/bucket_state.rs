//! A project whose state is in a bucket, on MinIO.

use crate::common::Home;
use crate::golden;
use crate::projects::named_environments::{project, run, says};
use formwork_rig::{Fault, Front, Minio, TestPostgres, or_skip};
use std::fs;
use std::path::Path;
use std::time::Duration;

/// A machine with the bucket's credentials, and a project that names a state there.
fn machine(url: &str) -> Home {
    let mut home = project(&serde_json::json!({ "id": "site-1", "database": url }).to_string());
    for (name, value) in Minio::VARIABLES {
        home.set(name, value);
    }
    home
}

/// The instance key of the only project database that a machine has used.
fn key_of(home: &Home) -> String {
    let directory = home.data().join("db").read_dir().expect("it exists").next().expect("a database");
    let key = fs::read_to_string(directory.expect("listed").path().join("instance.key"));
    key.expect("a key").trim().to_owned()
}

fn all_bytes(directory: &Path) -> Vec<u8> {
    let contents = |entry: std::io::Result<fs::DirEntry>| {
        let path = entry.expect("listed").path();
        if path.is_dir() { all_bytes(&path) } else { fs::read(path).expect("read") }
    };
    directory.read_dir().expect("listed").flat_map(contents).collect()
}

#[test]
fn a_team_shares_an_encrypted_state_in_two_steps() {
    let Some(minio) = or_skip(Minio::start()) else { return };
    let front = Front::start(minio.port(), Duration::from_millis(30)).expect("it starts");
    let url = Minio::state_url(front.port(), "site");
    let home = machine(&url);
    says(&home, "init --create-state", 1, "which you have not confirmed");
    assert_eq!(front.take_requests().0, [""; 0]);
    home.run(&["configure", "--database", &url]).ok();
    says(&home, "apply --yes", 1, "has no Formwork state");
    says(&home, "init --create-state", 0, "Created an empty state");
    run(&home, "apply --yes -p text=CanaryContent").ok();

    // The limits leave room for the polls that a slow machine adds.
    front.take_requests();
    run(&home, "apply --yes -p text=CanaryChange").ok();
    let (requests, serial) = front.take_requests();
    assert!(serial <= 30, "{requests:#?}");
    let bytes = String::from_utf8_lossy(&all_bytes(&minio.files())).into_owned();
    for text in ["CanaryC", "site-main", "LOCAL::FS::File", "main.txt", &key_of(&home)] {
        assert!(!bytes.contains(text), "the bucket shows `{text}`");
    }

    // A job on a new machine, which may only read.
    let mut job = machine(&url);
    job.set("FORMWORK_DATABASE_URL", &url);
    let forma = fs::read_to_string(home.path().join("site/main.pkl")).expect("written");
    let site = format!("\"{}\"", home.path().join("site").display());
    job.write("site/main.pkl", forma.replace("paths.directoryOf(read(\"PklProject\"))", &site));
    front.script(|line| if line.starts_with("GET") { Fault::None } else { Fault::Refuse(403) });
    says(&job, "init --create-state", 0, "has a state already");
    says(&job, "output text", 1, "FORMWORK_INSTANCE_KEY");
    job.set("FORMWORK_INSTANCE_KEY", key_of(&home));
    says(&job, "output text", 0, "CanaryChange");
    front.take_requests();
    fs::write(home.path().join("site/out/main.txt"), "by hand").expect("written");
    says(&home, "plan --force", 0, "1 to update");
    says(&job, "plan --env new --out saved.plan", 0, "to create");
    says(&job, "plan notes.yaml --stack n -p env=x", 0, "1 to create");
    let (requests, _) = front.take_requests();
    assert!(requests.iter().all(|line| line.starts_with("GET")), "{requests:#?}");

    let errors = [
        "apply --yes".to_owned(),
        format!("FORMWORK_INSTANCE_KEY={} plan", "ab".repeat(32)),
        "AWS_SECRET_ACCESS_KEY=wrong plan".to_owned(),
        format!("FORMWORK_DATABASE_URL={} plan", url.replace("//state", "//absent")),
        format!("FORMWORK_DATABASE_URL={} plan", url.replace("/site", "/stie")),
        "server start".to_owned(),
    ];
    let shown = errors.map(|line| format!("$ {line}\n{}", run(&job, &line).shown())).concat();
    let key = formwork_core_model::InstanceKey::from_hex(&key_of(&home)).expect("a key");
    golden!(
        "bucket errors",
        shown.replace(&front.port().to_string(), "PORT").replace(&key.id().to_string(), "ID")
    );
}

#[test]
fn a_plan_is_saved_with_read_access_although_an_apply_was_interrupted() {
    let Some(minio) = or_skip(Minio::start()) else { return };
    let front = Front::start(minio.port(), Duration::ZERO).expect("it starts");
    let url = Minio::state_url(front.port(), "site");
    let home = machine(&url);
    home.run(&["configure", "--database", &url]).ok();
    run(&home, "init --create-state").ok();
    run(&home, "apply --yes").ok();
    // The credentials stop allowing writes once the operation has begun.
    let mut commits = 0;
    front.script(move |line| {
        commits += usize::from(line.starts_with("PUT") && line.contains("/log/"));
        if line.starts_with("GET") || commits < 2 { Fault::None } else { Fault::Refuse(403) }
    });
    run(&home, "apply --yes -p text=next").exits(1);
    says(&home, "apply --yes -p text=next", 1, "refused to write an object");
    says(&home, "plan --env other --out saved.plan", 0, "1 to create");
}

#[test]
fn a_state_moves_among_sqlite_a_bucket_and_postgresql_and_gets_a_new_key() {
    let Some(minio) = or_skip(Minio::start()) else { return };
    let Some(postgres) = TestPostgres::shared() else { return };
    let url = Minio::state_url(minio.port(), "site");
    let home = machine(&url);
    let named = fs::read(home.path().join("site/formwork.json")).expect("written");
    home.write("site/formwork.json", r#"{"id": "site-1"}"#);
    let forma = fs::read_to_string(home.path().join("site/main.pkl")).expect("written");
    let with_policy =
        "new formae.Stack { policies { new formae.AutoReconcilePolicy { interval = 1.h } }; label";
    home.write("site/main.pkl", forma.replace("new formae.Stack { label", with_policy));
    run(&home, "apply --yes").ok();
    run(&home, "admin backup first.backup").ok();
    home.write("site/formwork.json", named);
    home.run(&["configure", "--database", &url]).ok();
    says(&home, "plan", 1, "admin restore state.backup");
    let restore = format!("admin restore first.backup --key-file {}/instance.key", home.data().display());
    says(&home, &restore, 0, "Restored into `s3://state/site");
    let before = minio.files().join("site/log").read_dir().expect("listed").count();
    says(&home, "list-paused-automation", 0, "site-main");
    run(&home, "plan --detailed-exitcode").ok();
    assert_eq!(
        minio.files().join("site/log").read_dir().expect("listed").count(),
        before,
        "a read has written"
    );
    says(&home, &restore, 1, "not empty");

    let old = key_of(&home);
    says(&home, "admin rotate-key", 0, "Replaced the instance key");
    says(&home, &format!("FORMWORK_INSTANCE_KEY={old} plan"), 1, "a different instance key");
    run(&home, "apply --yes -p text=moved").ok();
    run(&home, "admin prune --older-than 1s").ok();
    run(&home, "admin backup second.backup").ok();
    let there =
        format!("FORMWORK_INSTANCE_KEY={} FORMWORK_DATABASE_URL={}", key_of(&home), postgres.fresh_url());
    run(&home, &format!("{there} admin restore second.backup")).ok();
    run(&home, &format!("{there} plan --detailed-exitcode -p text=moved")).ok();
}
