//! The suite passes a plugin that keeps its contracts and names each contract that one breaks.

use async_trait::async_trait;
use formwork_model::{Json, NativeId, OperationErrorCode, TypeName};
use formwork_plugin::{
    CallContext, CreateRequest, DeleteRequest, ListRequest, ListResult, Operation, PluginError,
    ProgressResult, ReadRequest, ReadResult, ResourcePlugin, StatusRequest, UpdateRequest,
};
use formwork_plugin_conformance::conformance::{Case, Contract, Ear, Listener, Verdict, run};
use formwork_plugin_fake_cloud::{FakeCloud, FakeCloudProcess, Kind, Outcome, Rule, Told};
use serde_json::json;
use std::collections::BTreeSet;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;
use tokio::time::Instant;

struct Fixture {
    cloud: FakeCloud,
    plugin: FakeCloudProcess,
    _directory: tempfile::TempDir,
}

impl Fixture {
    /// Creates a cloud that accepts any type.
    fn new() -> Self {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let cloud = FakeCloud::open(directory.path());
        cloud.accept_any_type(true);
        Self { cloud, plugin: FakeCloudProcess::at("Fake", directory.path()), _directory: directory }
    }
}

fn case(kind: &str) -> Case {
    Case::new(kind, json!({"name": "a", "size": 1, "password": "hush"}))
        .update(json!({"name": "a", "size": 2}))
        .siblings(vec![json!({"name": "b"}), json!({"name": "c"})])
        .write_only(&["password"])
        .text("name")
        .patience(Duration::from_secs(60), Duration::from_millis(1))
}

/// A cloud that serves these types and no others.
fn strict(types: &[Kind]) -> Fixture {
    let fixture = Fixture::new();
    for kind in types {
        fixture.cloud.define(kind.clone());
    }
    fixture.cloud.accept_any_type(false);
    fixture
}

fn broken(report: &formwork_plugin_conformance::conformance::Report) -> BTreeSet<Contract> {
    report.broken().map(|finding| finding.contract).collect()
}

#[tokio::test]
async fn the_fake_cloud_keeps_every_contract_and_is_left_empty() {
    let fixture = strict(&[
        Kind::new("Fake::A").tokens().write_only(&["password"]).defaults_to("zone", 1),
        Kind::new("Fake::Slow").polls(3).write_only(&["password"]),
    ]);
    let report = run(&fixture.plugin, &[case("Fake::A").tokens(), case("Fake::Slow")]).await;
    assert!(report.is_conformant(), "{report}");
    let kept = |contract| report.verdicts(contract).filter(|verdict| **verdict == Verdict::Kept).count();
    assert_eq!((kept(Contract::ProgressEnds), kept(Contract::TokenRepeats)), (1, 1));
    for contract in Contract::ALL {
        assert_eq!(report.verdicts(contract).count(), 2, "each type has a verdict on {contract:?}");
    }
    assert_eq!(fixture.cloud.snapshot().objects.len(), 0);
}

#[tokio::test]
async fn a_type_that_replaces_on_update_conforms_and_is_left_empty() {
    let fixture = strict(&[Kind::new("Fake::A").replaces(&["size"]).write_only(&["password"])]);
    let report = run(&fixture.plugin, &[case("Fake::A")]).await;
    assert!(report.is_conformant(), "{report}");
    assert_eq!(fixture.cloud.snapshot().objects.len(), 0);
}

#[tokio::test]
async fn a_token_that_is_claimed_and_not_known_is_found_out() {
    let fixture = strict(&[Kind::new("Fake::A").write_only(&["password"])]);
    let report = run(&fixture.plugin, &[case("Fake::A").tokens()]).await;
    assert_eq!(broken(&report), BTreeSet::from([Contract::TokenRepeats]), "{report}");
    assert_eq!(fixture.cloud.snapshot().objects.len(), 0, "the second object is deleted too");
}

#[tokio::test]
async fn a_create_that_fails_breaks_one_contract_and_the_rest_is_not_tried() {
    let fixture = strict(&[Kind::new("Fake::A").write_only(&["password"])]);
    fixture.cloud.script(Rule::on(Operation::Create).refuse(OperationErrorCode::AccessDenied, "no"));
    let report = run(&fixture.plugin, &[case("Fake::A")]).await;
    assert_eq!(broken(&report), BTreeSet::from([Contract::CreateAnswers]));
    insta::assert_snapshot!(report.to_string());
}

#[tokio::test(start_paused = true)]
async fn a_call_that_never_ends_is_given_up() {
    let fixture = strict(&[Kind::new("Fake::A").polls(u32::MAX)]);
    let case = case("Fake::A").patience(Duration::from_secs(120), Duration::from_secs(7));
    let began = Instant::now();
    let report = run(&fixture.plugin, &[case]).await;
    assert_eq!(broken(&report), BTreeSet::from([Contract::ProgressEnds]), "{report}");
    assert!(began.elapsed() < Duration::from_mins(20), "its patience is for all polls together");
    assert_eq!(fixture.cloud.snapshot().objects.len(), 0, "what it made on the way is deleted");
}

#[tokio::test]
async fn what_a_broken_call_made_is_deleted() {
    let told = Told { code: OperationErrorCode::InternalFailure, message: "boom".to_owned() };
    let half = Rule { outcome: Outcome::Half(told), ..Rule::on(Operation::Create) };
    for (rule, how) in [(Some(half), How::Conforms), (None, How::NoProperties), (None, How::ServesAnything)] {
        let fixture = if how == How::ServesAnything { Fixture::new() } else { strict(&[fake()]) };
        if let Some(rule) = rule {
            fixture.cloud.script(rule);
        }
        let listener = listener();
        let report = run(&Broken::new(&fixture, how, &listener), &[sensitive().overheard(&listener)]).await;
        assert!(!report.is_conformant());
        let left = fixture.cloud.snapshot().objects;
        // Nobody can delete an object of a type that the suite made up.
        let ours = left.values().filter(|object| object.type_name == "Fake::A").count();
        assert_eq!(ours, 0, "{report}");
    }
}

fn fake() -> Kind {
    Kind::new("Fake::A").write_only(&["password"])
}

/// A case with a target that is reached with a secret.
fn with_a_key(listener: &Listener) -> Case {
    let case = case("Fake::A").overheard(listener).secret_config(&["key"]);
    Case { create: json!({"name": "a"}), ..case }.at(json!({"region": "here", "key": "a key"}))
}

/// Hears at once, as what is written here is.
fn listener() -> Listener {
    Listener::hearing_within(Duration::ZERO)
}

/// A case with a property that only a read shows which asks for it.
fn sensitive() -> Case {
    let mut case = case("Fake::A").opaque(&["key"]);
    case.create["key"] = json!("much secret");
    case
}

/// A plugin that breaks one contract on its way to a good one.
struct Broken {
    inner: FakeCloudProcess,
    how: How,
    reading: AtomicUsize,
    left: AtomicBool,
    updated: AtomicBool,
    /// What it writes is heard here.
    output: Mutex<Ear>,
}

impl Broken {
    fn new(fixture: &Fixture, how: How, listener: &Listener) -> Self {
        let left = AtomicBool::new(false);
        let updated = AtomicBool::new(false);
        let inner = fixture.plugin.clone();
        let output = Mutex::new(listener.ear());
        Self { inner, how, reading: AtomicUsize::new(0), left, updated, output }
    }

    fn write(&self, line: &str) {
        let mut output = self.output.lock().expect("nobody panicked");
        output.hear(line.as_bytes());
        output.hear(b"\n");
    }

    fn how_serves(&self, kind: &TypeName) -> bool {
        self.how == How::ServesAnything || kind.as_str() == "Fake::A"
    }

    async fn is_there(&self, context: &CallContext, request: &UpdateRequest) -> Result<bool, PluginError> {
        let read = ReadRequest {
            resource_type: request.resource_type.clone(),
            native_id: request.native_id.clone(),
            target_config: request.target_config.clone(),
            redact_sensitive: false,
            prior_properties: None,
        };
        Ok(self.inner.read(context, read).await?.error_code.is_none())
    }
}

/// A read under way.
struct Reading<'a>(&'a AtomicUsize);

impl<'a> Reading<'a> {
    fn begin(count: &'a AtomicUsize) -> Self {
        count.fetch_add(1, Ordering::SeqCst);
        Self(count)
    }

    fn are_many(&self) -> bool {
        self.0.load(Ordering::SeqCst) > 1
    }
}

impl Drop for Reading<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::SeqCst);
    }
}

fn redact(properties: &mut Option<Json>) {
    if let Some(Json::Object(members)) = properties {
        members.remove("key");
    }
}

#[derive(Clone, Copy, PartialEq)]
enum How {
    Conforms,
    NoProperties,
    ForgetsWhatWasMade,
    UpdatesInSilence,
    DeletesAndDenies,
    ShowsWhatIsSensitive,
    ShowsWhatIsToBeRedacted,
    NoNativeId,
    ForgetsUpdates,
    EndlessPages,
    RepeatsPages,
    NotFoundAsError,
    DeleteOfNothingFails,
    UpdateOfNothingSucceeds,
    NoRequestId,
    AnotherId,
    ShowsSecrets,
    ServesAnything,
    FailsToReach,
    CutsLongTexts,
    LosesLetters,
    CantReadAtOnce,
    DiesOfLeavers,
    WritesWhatItCreates,
    WritesWhatItUpdates,
    WritesWhatItConnectsWith,
}

#[async_trait]
impl ResourcePlugin for Broken {
    fn namespace(&self) -> &str {
        self.inner.namespace()
    }

    async fn create(
        &self,
        context: &CallContext,
        request: CreateRequest,
    ) -> Result<ProgressResult, PluginError> {
        let kind = request.resource_type.clone();
        let properties = request.properties.expose().clone();
        match self.how {
            How::WritesWhatItCreates => self.write(&format!("DEBUG create {properties}")),
            How::WritesWhatItConnectsWith => {
                self.write(&format!("INFO connecting with {:?}", request.target_config.expose()));
            }
            _ => {}
        }
        if !self.how_serves(&kind) {
            return Ok(ProgressResult::failure(
                Operation::Create,
                OperationErrorCode::InvalidRequest,
                "no type",
            ));
        }
        if !request.target_config.expose().is_object() {
            let code = match self.how {
                How::FailsToReach => OperationErrorCode::ServiceUnavailable,
                _ => OperationErrorCode::InvalidRequest,
            };
            return Ok(ProgressResult::failure(Operation::Create, code, "no configuration"));
        }
        let mut result = self.inner.create(context, request).await?;
        if self.how != How::ShowsWhatIsSensitive {
            redact(&mut result.resource_properties);
        }
        match self.how {
            How::ShowsSecrets => result.resource_properties = Some(properties),
            How::NoProperties => result.resource_properties = None,
            How::NoNativeId => result.native_id = None,
            How::NoRequestId => {
                result = ProgressResult {
                    request_id: None,
                    ..ProgressResult::in_progress(Operation::Create, "", None)
                };
            }
            _ => {}
        }
        Ok(result)
    }

    async fn read(&self, context: &CallContext, request: ReadRequest) -> Result<ReadResult, PluginError> {
        let kind = request.resource_type.clone();
        let id = request.native_id.clone();
        if !self.how_serves(&kind) {
            return Ok(ReadResult::absent(kind, id));
        }
        if self.how == How::DiesOfLeavers && self.left.swap(false, Ordering::SeqCst) {
            return Err(PluginError::Lost { namespace: "Fake".into(), reason: "it died".into() });
        }
        let reading = Reading::begin(&self.reading);
        if self.how == How::CantReadAtOnce {
            tokio::time::sleep(Duration::from_millis(5)).await;
            if reading.are_many() {
                return Err(PluginError::Lost { namespace: "Fake".into(), reason: "too many".into() });
            }
        }
        let redacted = request.redact_sensitive;
        let mut result = self.inner.read(context, request).await?;
        if redacted && self.how != How::ShowsWhatIsToBeRedacted {
            redact(&mut result.resource_properties);
        }
        if self.how == How::ForgetsWhatWasMade
            && !self.updated.load(Ordering::SeqCst)
            && let Some(shown) = &mut result.resource_properties
        {
            shown["size"] = json!(99);
        }
        let text = result.resource_properties.as_mut().and_then(|shown| shown.get_mut("name"));
        if let Some(Json::String(text)) = text {
            match self.how {
                How::CutsLongTexts => *text = text.chars().take(1000).collect(),
                How::LosesLetters => text.retain(|letter| letter.is_ascii()),
                _ => {}
            }
        }
        if self.how == How::AnotherId && result.error_code.is_none() {
            result.native_id = format!("{id}-{id}").as_str().into();
        }
        if self.how == How::NotFoundAsError && result.error_code.is_some() {
            return Err(PluginError::Nonsense { namespace: "Fake".into(), reason: "not found".into() });
        }
        Ok(result)
    }

    async fn update(
        &self,
        context: &CallContext,
        request: UpdateRequest,
    ) -> Result<ProgressResult, PluginError> {
        let id = request.native_id.clone();
        let desired = request.desired_properties.expose().clone();
        if self.how == How::WritesWhatItUpdates {
            self.write(&format!("DEBUG update {desired}"));
        }
        if self.how == How::DiesOfLeavers {
            self.left.store(true, Ordering::SeqCst);
            tokio::time::sleep(Duration::from_millis(5)).await;
            self.left.store(false, Ordering::SeqCst);
        }
        if self.how == How::ForgetsUpdates && self.is_there(context, &request).await? {
            return Ok(ProgressResult::success(Operation::Update, id, desired));
        }
        let mut result = self.inner.update(context, request).await?;
        self.updated.store(true, Ordering::SeqCst);
        redact(&mut result.resource_properties);
        if self.how == How::UpdatesInSilence {
            result.resource_properties = None;
        }
        if self.how == How::UpdateOfNothingSucceeds && result.error_code.is_some() {
            return Ok(ProgressResult::success(Operation::Update, id, desired));
        }
        Ok(result)
    }

    async fn delete(
        &self,
        context: &CallContext,
        request: DeleteRequest,
    ) -> Result<ProgressResult, PluginError> {
        let read = ReadRequest {
            resource_type: request.resource_type.clone(),
            native_id: request.native_id.clone(),
            target_config: request.target_config.clone(),
            redact_sensitive: false,
            prior_properties: None,
        };
        let is_gone = self.inner.read(context, read).await?.error_code.is_some();
        if self.how == How::DeleteOfNothingFails && is_gone {
            return Ok(ProgressResult::failure(Operation::Delete, OperationErrorCode::NotFound, "gone"));
        }
        let deleted = self.inner.delete(context, request).await?;
        if self.how == How::DeletesAndDenies && !is_gone {
            let code = OperationErrorCode::InternalFailure;
            let message = "no";
            return Ok(ProgressResult::failure(Operation::Delete, code, message));
        }
        Ok(deleted)
    }

    async fn status(
        &self,
        context: &CallContext,
        request: StatusRequest,
    ) -> Result<ProgressResult, PluginError> {
        self.inner.status(context, request).await
    }

    async fn list(&self, context: &CallContext, request: ListRequest) -> Result<ListResult, PluginError> {
        // The token of a page is the last id of the page before it.
        let listed_before = request.page_token.clone();
        let mut page = self.inner.list(context, request).await?;
        match self.how {
            How::EndlessPages => {
                page = ListResult::page(Vec::new(), Some("more".into()));
            }
            How::RepeatsPages => page.native_ids.extend(listed_before.as_deref().map(NativeId::from)),
            _ => {}
        }
        Ok(page)
    }
}

#[tokio::test]
async fn a_plugin_that_tells_what_is_sensitive_to_who_asks_for_it_conforms() {
    let listener = listener();
    let fixture = strict(&[fake()]);
    let plugin = Broken::new(&fixture, How::Conforms, &listener);
    let report = run(&plugin, &[sensitive().overheard(&listener)]).await;
    assert!(report.is_conformant(), "{report}");
    let kept = |contract| report.verdicts(contract).collect::<Vec<_>>() == [&Verdict::Kept];
    assert!(kept(Contract::RedactsWhenAsked) && kept(Contract::SecretsAreNotWritten), "{report}");
    let report = run(&plugin, &[with_a_key(&listener)]).await;
    assert!(report.is_conformant(), "{report}");
    let secrecy: Vec<_> = report.verdicts(Contract::SecretsAreNotWritten).collect();
    assert_eq!(secrecy, [&Verdict::Kept]);
}

#[tokio::test]
async fn that_no_secret_is_written_is_tried_where_there_is_one_and_somebody_listens() {
    let listener = listener();
    let fixture = strict(&[fake()]);
    let plugin = Broken::new(&fixture, How::WritesWhatItCreates, &listener);
    let public = Case { write_only: Vec::new(), ..Case::new("Fake::A", json!({"name": "a"})) };
    for (case, why) in [
        (public.overheard(&listener), "neither the case nor its target has a secret"),
        (sensitive(), "the plugin's output is not captured"),
    ] {
        let report = run(&plugin, &[case]).await;
        assert!(report.is_conformant(), "{report}");
        let verdicts: Vec<_> = report.verdicts(Contract::SecretsAreNotWritten).collect();
        assert_eq!(verdicts, [&Verdict::NotTried { because: why }]);
    }
}

#[tokio::test]
async fn a_plugin_that_writes_what_it_connects_with_is_found_out() {
    let listener = listener();
    let fixture = strict(&[fake()]);
    let plugin = Broken::new(&fixture, How::WritesWhatItConnectsWith, &listener);
    let report = run(&plugin, &[with_a_key(&listener)]).await;
    assert_eq!(broken(&report), BTreeSet::from([Contract::SecretsAreNotWritten]), "{report}");
    let told = report.to_string();
    assert!(told.contains("INFO connecting with") && !told.contains("Canary"), "{told}");
}

#[tokio::test(start_paused = true)]
async fn each_broken_contract_is_named() {
    // A token that is claimed and not known has a test of its own.
    let mut named = BTreeSet::from([Contract::TokenRepeats]);
    for (how, contract) in [
        (How::NoNativeId, Contract::CreateAnswers),
        (How::NoProperties, Contract::CreateAnswers),
        (How::ForgetsWhatWasMade, Contract::ReadAfterCreate),
        (How::UpdatesInSilence, Contract::UpdateAnswers),
        (How::ForgetsUpdates, Contract::ReadAfterUpdate),
        (How::EndlessPages, Contract::ListIsComplete),
        (How::RepeatsPages, Contract::ListIsComplete),
        (How::DeletesAndDenies, Contract::DeleteAnswers),
        (How::NotFoundAsError, Contract::NotFoundIsACode),
        (How::DeleteOfNothingFails, Contract::DeleteIsIdempotent),
        (How::UpdateOfNothingSucceeds, Contract::UpdateOfNothingFails),
        (How::NoRequestId, Contract::ProgressEnds),
        (How::AnotherId, Contract::NativeIdIsStable),
        (How::ShowsSecrets, Contract::WriteOnlyStaysAway),
        (How::ShowsWhatIsSensitive, Contract::WriteOnlyStaysAway),
        (How::ShowsWhatIsToBeRedacted, Contract::RedactsWhenAsked),
        (How::ServesAnything, Contract::UnknownTypeFails),
        (How::FailsToReach, Contract::WrongTargetFails),
        (How::CutsLongTexts, Contract::LargeIsKeptOrRefused),
        (How::LosesLetters, Contract::UnicodeIsKeptOrRefused),
        (How::CantReadAtOnce, Contract::ReadsSideBySide),
        (How::DiesOfLeavers, Contract::GivenUpCallsLeaveItAble),
        (How::WritesWhatItCreates, Contract::SecretsAreNotWritten),
        (How::WritesWhatItUpdates, Contract::SecretsAreNotWritten),
    ] {
        let mut fixture = strict(&[fake()]);
        if how == How::ServesAnything {
            fixture = Fixture::new();
            fixture.cloud.define(fake());
        }
        let listener = listener();
        let mut case = sensitive().overheard(&listener);
        if how == How::WritesWhatItUpdates {
            case.update = Some(json!({"name": "a", "size": 2, "key": "another"}));
        }
        let report = run(&Broken::new(&fixture, how, &listener), &[case]).await;
        assert_eq!(broken(&report), BTreeSet::from([contract]), "{report}");
        named.insert(contract);
    }
    assert_eq!(named, BTreeSet::from(Contract::ALL));
}
