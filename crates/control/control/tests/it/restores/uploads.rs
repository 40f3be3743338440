//! A file that a provider reads is an input of the plan, and an undo sends the earlier content of an upload.

use super::{Bench, THING, things, types};
use crate::effects::with;
use crate::world::{Sealed as _, World, approving};
use formwork_control::{
    ApplyForma, ApplyPlanFile, ControlError, OutsideTypes, Proposal, RequestOptions, Requirement, Submission,
};
use formwork_core_model::{ErrorCode, InputFile, Json, OperationId, PluginHints, Secret};
use formwork_scripted_plugin::ScriptedPlugin;
use formwork_store::{Record as _, Store as _, StoredFile};
use serde_json::json;
use std::fs;
use std::path::PathBuf;
use std::sync::Arc;
use tempfile::TempDir;

/// Things that upload the file in their `source`.
fn uploading_types(provider: &Arc<ScriptedPlugin>) -> OutsideTypes {
    uploading_from(provider, "source")
}

fn uploading_from(provider: &Arc<ScriptedPlugin>, property: &'static str) -> OutsideTypes {
    provider.cloud().upload_property = Some(property);
    let mut hints = PluginHints::default();
    hints.add_upload(THING.to_owned(), property.to_owned());
    let mut outside = types(provider);
    outside.plugins.hints = Arc::new(hints);
    outside
}

struct Service {
    bench: Bench,
    checkout: TempDir,
}

impl Service {
    async fn new() -> Self {
        Self { bench: Bench::with_types(uploading_types).await, checkout: tempfile::tempdir().unwrap() }
    }

    fn archive(&self) -> PathBuf {
        self.checkout.path().join("api.zip")
    }

    fn build(&self, code: &str) {
        fs::write(self.archive(), code).unwrap();
    }

    /// Builds some code, and returns the forma that releases it.
    fn release(&self, code: &str) -> Json {
        self.build(code);
        with(things(&format!("api={}", code.len())), "/Resources/0/Properties/source", json!(self.archive()))
    }

    /// A forma whose resource only seems to name a local file or folder.
    fn mounting(&self, path: &std::path::Path) -> Json {
        self.build("planned");
        with(things("api=1"), "/Resources/0/Properties/uses", json!({ "source": path }))
    }

    fn running_code(&self) -> String {
        self.bench.world.provider.cloud().uploaded.last().cloned().unwrap_or_default()
    }

    async fn save(&self, forma: Json) -> String {
        let world = &self.bench.world;
        world.control.formae.seal_plan(&world.admin, &world.request(forma)).await.sealed().1
    }

    async fn apply_file(&self, text: &str) -> Result<(), ControlError> {
        let world = &self.bench.world;
        let options = RequestOptions::default();
        let file = ApplyPlanFile { project_id: None, text: text.to_owned(), simulate: false, options };
        let applied = world.control.formae.apply_plan_file(&world.admin, file).await?;
        world.succeeds(&applied.operation.unwrap()).await;
        Ok(())
    }

    /// Shows a plan, replaces the archive, and confirms that plan.
    async fn confirm_after_build(&self, forma: Json) -> Result<(), ControlError> {
        let world = &self.bench.world;
        let shown = world.control.formae.plan(&world.admin, &world.request(forma.clone())).await?;
        self.build("unreviewed");
        let request = ApplyForma { options: approving(shown.hash), ..world.request(forma) };
        world.succeeds(&world.control.formae.apply(&world.admin, request).await?.operation.unwrap()).await;
        Ok(())
    }

    /// The number of stored files that pruning would keep.
    async fn kept_files(&self) -> usize {
        let reader = self.bench.store.reader();
        let mut kept = 0;
        for file in reader.objects(&StoredFile::query()).await.unwrap().items {
            kept += reader.links_to(&file.id, 1).await.unwrap().len();
        }
        kept
    }

    async fn succeed(&self, code: &str) -> OperationId {
        self.bench.succeed(self.release(code)).await
    }
}

#[tokio::test(start_paused = true)]
async fn a_plan_file_uploads_the_planned_bytes_and_leaves_the_checkout_alone() {
    let service = Service::new().await;
    let text = service.save(service.release("reviewed")).await;
    assert!(!text.contains("reviewed") && !text.contains("cmV2aWV3ZWQ"));
    service.build("unreviewed");
    service.apply_file(&text).await.unwrap();
    assert_eq!(service.running_code(), "reviewed");
    assert_eq!(fs::read_to_string(service.archive()).unwrap(), "unreviewed");
}

#[tokio::test(start_paused = true)]
async fn a_plan_file_needs_no_archive_and_leaves_no_copy() {
    let service = Service::new().await;
    let forma = service.release("reviewed");
    let text = service.save(forma.clone()).await;
    fs::remove_file(service.archive()).unwrap();
    service.apply_file(&text).await.unwrap();
    assert_eq!(service.running_code(), "reviewed");
    service.bench.assert_applied(forma).await;

    let calls = service.bench.world.provider.received();
    let copy = calls.iter().find_map(|call| call.properties["$copies"]["source"].as_str()).unwrap();
    assert!(
        copy.ends_with("/api.zip") && !fs::exists(copy).unwrap() && !service.archive().exists(),
        "{copy}"
    );
}

#[tokio::test(start_paused = true)]
async fn a_review_uploads_the_submitted_bytes_and_covers_no_other_build() {
    let service = Service::new().await;
    service.succeed("first").await;
    let World { control, admin, .. } = &service.bench.world;
    let requirement = Requirement { allow_self: true, ..Requirement::default() };
    control.reviews.require(admin, None, "app", requirement).await.unwrap();
    let proposal = Proposal::Apply(service.bench.world.request(service.release("reviewed")));
    let submission =
        Submission { proposal: proposal.clone(), plan_hash: None, environment: None, source: String::new() };
    let review = control.reviews.submit(admin, submission, |_| Json::Null).await.unwrap();
    control.reviews.approve(&service.bench.world.approver().await, &review.id, None, None).await.unwrap();
    service.build("unreviewed");

    let options = RequestOptions::default();
    let error = control.reviews.apply_if_same(admin, &review.id, proposal, &options).await.unwrap_err();
    assert_eq!(error.code, ErrorCode::PlanOutdated);
    let applied = control.reviews.apply(admin, &review.id, &options).await.unwrap();
    service.bench.world.succeeds(&applied.operation.unwrap()).await;
    assert_eq!(service.running_code(), "reviewed");
}

#[tokio::test(start_paused = true)]
async fn a_review_takes_an_upload_from_its_request_or_else_from_the_disk_and_needs_one() {
    let service = Service::new().await;
    service.succeed("first").await;
    let World { control, admin, .. } = &service.bench.world;
    let requirement = Requirement { allow_self: true, ..Requirement::default() };
    control.reviews.require(admin, None, "app", requirement).await.unwrap();
    let approver = service.bench.world.approver().await;
    let submit = async |forma: Json, sent: Option<&str>| {
        let mut request = service.bench.world.request(forma);
        let content = sent.map(|code| Arc::new(Secret::new(code.as_bytes().to_vec())));
        request.options.uploads.extend(content.map(|content| (service.archive(), content)));
        let proposal = Proposal::Apply(request);
        let submission = Submission { proposal, plan_hash: None, environment: None, source: String::new() };
        control.reviews.submit(admin, submission, |_| Json::Null).await
    };
    for (code, sent) in [("on disk", None), ("outdated", Some("newer")), ("gone", Some("sent"))] {
        let forma = service.release(code);
        if code == "gone" {
            fs::remove_file(service.archive()).unwrap();
        }
        let review = submit(forma, sent).await.unwrap();
        control.reviews.approve(&approver, &review.id, None, None).await.unwrap();
        let applied = control.reviews.apply(admin, &review.id, &RequestOptions::default()).await.unwrap();
        service.bench.world.succeeds(&applied.operation.unwrap()).await;
        assert_eq!(service.running_code(), sent.unwrap_or(code));
    }

    let forma = with(things("api=4 new=1"), "/Resources/1/Properties/source", json!(service.archive()));
    let Err(error) = submit(forma, None).await else { panic!("it was submitted") };
    assert!(error.message.contains("which `new` uploads, is missing"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn a_file_on_the_disk_stands_in_for_an_unsent_upload_only_if_it_is_the_same() {
    let service = Service::new().await;
    let world = &service.bench.world;
    let plan = async |on_disk: &str| {
        let mut request = world.request(service.release(on_disk));
        let checksum = formwork_core_model::sha256_hex(b"the client's").into_bytes();
        let name = InputFile::checksum_name(&service.archive());
        request.options.uploads.insert(name, Arc::new(Secret::new(checksum)));
        world.control.formae.plan(&world.admin, &request).await.map(drop)
    };
    plan("the client's").await.unwrap();
    let error = plan("the server's").await.unwrap_err();
    assert!(error.message.contains("the server has another file at that path"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn a_plan_that_is_confirmed_at_a_prompt_uploads_the_bytes_that_it_was_shown_with() {
    let service = Service::new().await;
    service.confirm_after_build(service.release("shown")).await.unwrap();
    assert_eq!(service.running_code(), "shown");
}

#[tokio::test(start_paused = true)]
async fn a_folder_or_a_file_that_is_no_upload_must_be_unchanged() {
    for is_folder in [true, false] {
        let service = Service::new().await;
        let path = if is_folder { service.checkout.path().to_owned() } else { service.archive() };
        let error = service.confirm_after_build(service.mounting(&path)).await.unwrap_err();
        assert_eq!(error.code, ErrorCode::PlanOutdated);

        let text = service.save(service.mounting(&path)).await;
        service.build("another");
        let error = service.apply_file(&text).await.unwrap_err();
        assert_eq!(error.code, ErrorCode::PlanOutdated);
        assert_eq!(
            error.message.replace(path.to_str().unwrap(), "PATH"),
            "`PATH`, which `api` sends, has changed since the plan was made. The plan has only its digest. Put the planned \
             content back, or plan again."
        );
        assert_eq!(service.bench.objects(), "");

        service.build("planned");
        fs::write(service.checkout.path().join("next.plan"), &text).unwrap();
        service.apply_file(&text).await.unwrap();
        assert_eq!(service.bench.get("api", "uses"), json!({ "source": path }));
    }
}

#[tokio::test(start_paused = true)]
async fn a_plan_has_only_the_digest_of_an_upload_above_the_limit() {
    let service = Service::new().await;
    let forma = service.release("large");
    fs::File::options().write(true).open(service.archive()).unwrap().set_len(2 << 30).unwrap();
    let text = service.save(forma).await;
    fs::remove_file(service.archive()).unwrap();
    let error = service.apply_file(&text).await.unwrap_err();
    assert!(error.code == ErrorCode::PlanOutdated && error.message.contains("is missing"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn a_missing_upload_is_refused_before_any_change_until_it_is_built() {
    let service = Service::new().await;
    let forma = with(things("api=1 other=1"), "/Resources/0/Properties/source", json!(service.archive()));
    let text = service.save(forma).await;
    let error = service.apply_file(&text).await.unwrap_err();
    assert!(error.message.contains("which `api` uploads, is missing"), "{error}");
    assert_eq!(service.bench.objects(), "");

    service.build("late");
    service.apply_file(&text).await.unwrap();
    assert_eq!(service.running_code(), "late");
}

#[tokio::test(start_paused = true)]
async fn an_upload_in_the_home_directory_is_left_to_the_provider() {
    // This provider does not read the file.
    let service = Service::new().await;
    service.bench.world.provider.cloud().upload_property = None;
    service.bench.succeed(with(things("api=1"), "/Resources/0/Properties/source", "~/api.zip".into())).await;
    assert_eq!(service.bench.get("api", "source"), "~/api.zip");
}

#[tokio::test(start_paused = true)]
async fn a_listed_upload_is_carried_whatever_its_property_is_called() {
    let bench = Bench::with_types(|provider| uploading_from(provider, "uses")).await;
    let service = Service { bench, checkout: tempfile::tempdir().unwrap() };
    service.build("reviewed");
    let text =
        service.save(with(things("api=1"), "/Resources/0/Properties/uses", json!(service.archive()))).await;
    service.build("unreviewed");
    service.apply_file(&text).await.unwrap();
    assert_eq!(service.running_code(), "reviewed");
}

#[tokio::test(start_paused = true)]
async fn a_file_that_an_earlier_step_may_write_is_no_input() {
    let service = Service::new().await;
    let mut forma = with(things("api=1 build=1"), "/Resources/0/Properties/source", json!(service.archive()));
    forma["Resources"][0]["Properties"]["uses"] =
        json!({ "$res": true, "$label": "build", "$type": THING, "$stack": "app", "$property": "value" });
    forma["Resources"][1]["Properties"]["uses"] = "make api.zip".into();
    service.build("stale");
    let text = service.save(forma).await;
    service.build("built");
    service.apply_file(&text).await.unwrap();
    assert_eq!(service.running_code(), "built");
}

#[tokio::test(start_paused = true)]
async fn an_upload_that_waits_for_an_object_of_its_own_cloud_is_an_input() {
    let service = Service::new().await;
    let mut forma = with(things("api=1 role=1"), "/Resources/0/Properties/source", json!(service.archive()));
    forma["Resources"][0]["DependsOn"] =
        json!([{ "$res": true, "$label": "role", "$type": THING, "$stack": "app" }]);
    service.build("reviewed");
    let text = service.save(forma).await;
    service.build("unreviewed");
    service.apply_file(&text).await.unwrap();
    assert_eq!(service.running_code(), "reviewed");
}

#[tokio::test(start_paused = true)]
async fn a_folder_that_a_container_mounts_may_change() {
    let service = Service::new().await;
    let uses = json!({ "mounts": [{ "source": service.checkout.path() }] });
    let forma = with(things("api=1"), "/Resources/0/Properties/uses", uses.clone());
    service.confirm_after_build(forma).await.unwrap();
    assert_eq!(service.bench.get("api", "uses"), uses);
}

#[tokio::test(start_paused = true)]
async fn a_rollback_uploads_the_earlier_bytes() {
    let service = Service::new().await;
    let good = service.succeed("good").await;
    service.succeed("bad").await;
    assert_eq!(service.bench.left_by_rollback(good).await, [""; 0]);
    assert_eq!(service.running_code(), "good");
    assert_eq!(fs::read_to_string(service.archive()).unwrap(), "bad");
}

#[tokio::test(start_paused = true)]
async fn a_restore_uploads_the_earlier_bytes_and_its_plan_warns_of_nothing() {
    let service = Service::new().await;
    service.succeed("good").await;
    let release = service.release("bad");
    let World { control, admin, .. } = &service.bench.world;
    let planned = control.formae.plan(admin, &service.bench.request(release.clone())).await.unwrap();
    assert!(planned.warnings.is_empty(), "{:?}", planned.warnings);
    assert_eq!(service.bench.fail(release).await, "api=Restored");
    assert_eq!(service.running_code(), "good");
}

#[tokio::test(start_paused = true)]
async fn the_files_of_three_versions_are_kept_however_many_releases_fail() {
    let service = Service::new().await;
    for code in ["1", "22", "333", "4444", "55555"] {
        service.succeed(code).await;
    }
    assert_eq!(service.kept_files().await, 3);

    let running =
        service.bench.store.reader().objects(&StoredFile::query()).await.unwrap().items.pop().unwrap();
    for code in ["666666", "7777777", "88888888"] {
        service.bench.refuse(formwork_plugin::Operation::Update, "api");
        service.bench.report(&service.bench.start(service.release(code)).await).await;
    }
    assert_eq!(service.bench.store.reader().links_to(&running.id, 1).await.unwrap().len(), 1);
}
