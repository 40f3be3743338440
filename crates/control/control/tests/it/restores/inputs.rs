//! An undo leaves a resource alone if one of its earlier inputs is not at hand.

use super::{Bench, THING, things};
use crate::effects::with;
use crate::generators::rollback_to;
use crate::secrecy::secret;
use formwork_control::RollBack;
use formwork_core_model::{ErrorCode, Json, OperationId};
use serde_json::json;
use std::fs;
use std::path::Path;

impl Bench {
    /// Rolls the stack `app` back, and returns the messages that make that incomplete.
    pub(super) async fn left_by_rollback(&self, to: OperationId) -> Vec<String> {
        let request = RollBack { stack: "app".to_owned(), ..rollback_to(to) };
        let applied = self.world.control.formae.roll_back(&self.world.admin, &request).await.unwrap();
        if let Some(operation) = &applied.operation {
            self.world.succeeds(operation).await;
        }
        let warnings = applied.planned.warnings.into_iter();
        let left = warnings.filter(|warning| warning.precise_code == Some(ErrorCode::CannotRollBack));
        left.map(|warning| warning.message).collect()
    }
}

/// Some things, of which the first uses a value.
pub(super) fn using(all: &str, value: Json) -> Json {
    with(things(all), "/Resources/0/Properties/uses", value)
}

fn uploading(all: &str, source: &Path) -> Json {
    using(all, json!({ "source": source }))
}

pub(super) fn reference(label: &str, property: &str) -> Json {
    json!({ "$res": true, "$label": label, "$type": THING, "$stack": "app", "$property": property })
}

#[tokio::test(start_paused = true)]
async fn a_rollback_leaves_a_resource_until_its_file_has_the_earlier_content() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("code/index.py");
    fs::create_dir(folder.path().join("code")).unwrap();
    for source in [file.clone(), folder.path().join("code")] {
        let bench = Bench::new().await;
        fs::write(&file, "good").unwrap();
        let good = bench.succeed(uploading("api=1 other=1", &source)).await;
        fs::write(&file, "bad").unwrap();
        bench.succeed(uploading("api=2 other=2", &source)).await;

        let left = bench.left_by_rollback(good.clone()).await;
        assert!(left.len() == 1 && left[0].starts_with("`api.uses.source` is not rolled back"), "{left:?}");
        assert_eq!(bench.objects(), "api=2 other=1");

        fs::write(&file, "good").unwrap();
        assert_eq!(bench.left_by_rollback(good).await, [""; 0]);
        assert_eq!(bench.objects(), "api=1 other=1");
    }
}

#[tokio::test(start_paused = true)]
async fn another_content_of_a_file_is_no_change_by_itself() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let bench = Bench::with(uploading("api=1", file.path())).await;
    fs::write(file.path(), "edited").unwrap();
    bench.assert_applied(uploading("api=1", file.path())).await;
}

#[tokio::test(start_paused = true)]
async fn a_file_without_a_digest_must_have_the_earlier_checksum() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("api.zip");
    let release = |all, hash: &str| using(all, json!({ "source": file, "source_hash": hash }));
    let bench = Bench::new().await;
    // The MD5 of `a`. The file is missing, so the row gets no digest.
    let good = bench.succeed(release("api=1", "0cc175b9c0f1b6a831c399e269772661")).await;
    fs::write(&file, "b").unwrap();
    bench.succeed(release("api=2", "another")).await;
    assert_eq!(bench.left_by_rollback(good.clone()).await.len(), 1);

    fs::write(&file, "a").unwrap();
    assert_eq!(bench.left_by_rollback(good).await, [""; 0]);
    assert_eq!(bench.objects(), "api=1");
}

#[tokio::test(start_paused = true)]
async fn a_restore_leaves_a_resource_whose_file_has_changed_and_its_plan_says_so() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let bench = Bench::with(uploading("api=1 other=1", file.path())).await;
    fs::write(file.path(), "bad").unwrap();
    let release = uploading("api=2 other=2", file.path());

    let planned =
        bench.world.control.formae.plan(&bench.world.admin, &bench.request(release.clone())).await.unwrap();
    let [warning] = &planned.warnings[..] else { panic!("{:?}", planned.warnings) };
    assert!(warning.message.starts_with("A restore cannot undo the update of `api`"), "{warning:?}");

    assert_eq!(bench.fail(release).await, "api=NotRestored other=Restored");
    assert_eq!(bench.objects(), "api=2 other=1");
}

#[tokio::test(start_paused = true)]
async fn a_text_with_a_secret_stays_with_the_objects_that_it_names() {
    let bench = Bench::new().await;
    let good = bench.succeed(using("url=1 first=1", secret("pg://first:word@host"))).await;
    let release = using("url=2 grant=2 second=2 unused=2", secret("pg://second:word@host"));
    bench.succeed(with(release, "/Resources/1/Properties/uses", reference("second", "name"))).await;

    assert_eq!(
        bench.left_by_rollback(good).await,
        [
            "`url.uses` is not rolled back: it is or contains a secret, so its earlier value is not stored. No change to `url` is undone, not even to `value`",
            "`grant` is not rolled back: it belongs to `second`, which stays",
            "`second` is not rolled back: `url` may still need it",
        ]
    );
    assert_eq!(bench.objects(), "first=1 grant=2 second=2 url=2");
}

#[tokio::test(start_paused = true)]
async fn a_resource_whose_value_one_that_stays_uses_stays_too() {
    let release = |all, url| using(all, json!({ "url": secret(url), "host": reference("db", "value") }));
    let bench = Bench::new().await;
    let good = bench.succeed(release("web=1 db=1", "pg://one")).await;
    bench.succeed(release("web=2 db=2", "pg://two")).await;
    let left = bench.left_by_rollback(good).await;
    assert_eq!(left[1], "`db` is not rolled back: `web` would have to change with it");
    assert_eq!(bench.objects(), "db=2 web=2");
}

#[tokio::test(start_paused = true)]
async fn a_resource_stays_if_it_would_lose_a_secret_that_it_shares_with_one_that_stays() {
    let file = tempfile::NamedTempFile::new().unwrap();
    // `api` and `role` take their password from `source`, and `other` always takes it from `b`.
    let release = |all, source: &str| {
        let password = |label: &str| {
            let mut password = reference(label, "uses");
            password["$visibility"] = "Opaque".into();
            password
        };
        let api = json!({ "source": file.path(), "password": password(source) });
        let mut forma = things(all);
        let uses = [api, password(source), password("b"), secret("first-word"), secret("second-word")];
        for (at, value) in uses.into_iter().enumerate() {
            forma["Resources"][at]["Properties"]["uses"] = value;
        }
        forma
    };
    for is_restore in [false, true] {
        let bench = Bench::new().await;
        fs::write(file.path(), "good").unwrap();
        let good = bench.succeed(release("api=1 role=1 other=1 a=1 b=1", "a")).await;
        fs::write(file.path(), "bad").unwrap();
        let bad = release("api=2 role=2 other=2 a=1 b=1", "b");
        if is_restore {
            bench.fail(bad).await;
        } else {
            bench.succeed(bad).await;
            let left = bench.left_by_rollback(good).await;
            assert_eq!(left[1..], ["`role` is not rolled back: it shares a secret with `api`, which stays"]);
        }
        assert_eq!(bench.objects(), "a=1 api=2 b=1 other=1 role=2");
        assert_eq!(bench.get("role", "uses"), "second-word");
    }
}

#[tokio::test(start_paused = true)]
async fn references_survive_the_renames_of_two_resources_with_equal_values() {
    let bench =
        Bench::with(using("web=1 a=same b=same", json!([reference("a", "value"), reference("b", "value")])))
            .await;
    let renamed = |all| {
        let mut forma = using(all, json!([reference("x", "value"), reference("y", "value")]));
        for (at, old, new) in [(1, "a", "x"), (2, "b", "y")] {
            forma["Resources"][at]["Alias"] = old.into();
            forma["Resources"][at]["Label"] = new.into();
        }
        forma
    };
    let good = bench.succeed(renamed("web=1 a=same b=same")).await;
    bench.succeed(renamed("web=1 a=2 b=3")).await;

    assert_eq!(bench.left_by_rollback(good).await, [""; 0]);
    assert_eq!(bench.get("web", "uses"), json!(["same", "same"]));
    bench.assert_applied(renamed("web=1 a=same b=same")).await;
}

#[tokio::test(start_paused = true)]
async fn a_checksum_that_follows_a_resource_which_does_not_return_is_named() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let uses = json!({ "source": file.path(), "source_hash": reference("zip", "value") });
    let bench = Bench::new().await;
    let good = bench.succeed(using("api=1 zip=good", uses.clone())).await;
    bench.succeed(using("api=1 zip=bad", uses)).await;

    let request = RollBack { stack: "app".to_owned(), exclude: vec!["zip".to_owned()], ..rollback_to(good) };
    let applied = bench.world.control.formae.roll_back(&bench.world.admin, &request).await.unwrap();
    let warning = &applied.planned.warnings[0];
    assert!(warning.message.starts_with("`api.uses.source` is not rolled back"), "{warning:?}");
}

#[tokio::test(start_paused = true)]
async fn a_file_that_was_sent_again_under_the_same_declaration_is_named() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let bench = Bench::new().await;
    let good = bench.succeed(uploading("api=1", file.path())).await;
    fs::write(file.path(), "bad").unwrap();
    bench.succeed(uploading("api=2", file.path())).await;
    bench.succeed(uploading("api=1", file.path())).await;

    // The earlier content is at hand, but no step would send it.
    fs::write(file.path(), "").unwrap();
    let left = bench.left_by_rollback(good).await;
    assert!(left.len() == 1 && left[0].contains("`--replace api`"), "{left:?}");
}

#[tokio::test(start_paused = true)]
async fn a_bare_secret_keeps_its_value_and_its_version_under_any_name() {
    let release = |all, word, version: u32| {
        using(all, json!({ "content": secret(word), "key_wo": secret(word), "key_wo_version": version }))
    };
    let bench = Bench::new().await;
    let good = bench.succeed(release("db=1", "p@ss:one", 1)).await;
    bench.succeed(release("db=2", "p@ss:two", 2)).await;

    assert_eq!(bench.left_by_rollback(good).await, [""; 0]);
    assert_eq!(bench.objects(), "db=1");
    assert_eq!(
        bench.get("db", "uses"),
        json!({ "content": "p@ss:two", "key_wo": "p@ss:two", "key_wo_version": 2 })
    );
}
