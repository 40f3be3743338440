//! A failed apply is undone, or says what is left (INV-41).

mod inputs;
mod pasted;
mod reports;
mod revisions;
mod rollbacks;
mod takeovers;
mod texts;
mod uploads;
mod values;

use crate::Paused;
use crate::effects::{ttl, with};
use crate::world::{Cloud, Sealed as _, World, forma, open_over, rule_engine};
use formwork_control::{
    ApplyForma, ApplyPlanFile, OutsideTypes, PluginTypes, Principal, Proposal, RequestOptions, Requirement,
    RestoreDeletes, RestoreReport, RestoreStatus, Submission,
};
use formwork_core_model::{
    Catalog, ErrorCode, ImmutableRule, Json, Kind, NativeId, OperationErrorCode, OperationId, Path,
    PropertySchema, Schema, Secret, TypeCapabilities, TypeName, TypeRules,
};
use formwork_plugin::{Contents, ContentsRequest, Fate, Operation, PluginError};
use formwork_scripted_plugin::{How, ScriptedPlugin};
use formwork_store::{MemOptions, MemStore};
use serde_json::json;
use std::sync::{Arc, LazyLock};
use std::time::Duration;
use tokio::time::{Instant, sleep};

const THING: &str = "MEM::Test::Thing";

/// A type whose objects are replaced, the new one first, if their name changes.
#[derive(Clone)]
struct Thing(Arc<Schema>, TypeCapabilities);

impl TypeRules for Thing {
    fn schema(&self) -> &Arc<Schema> {
        &self.0
    }

    fn capabilities(&self) -> &TypeCapabilities {
        &self.1
    }

    fn identity(&self) -> &[Path] {
        static NAME: LazyLock<[Path; 1]> = LazyLock::new(|| [Path::of(["name"])]);
        &*NAME
    }

    fn target_namespace(&self) -> Option<&str> {
        Some("MEM")
    }
}

impl Catalog for Thing {
    fn get(&self, name: &TypeName) -> Option<Arc<dyn TypeRules>> {
        (name.as_str() == THING).then(|| Arc::new(self.clone()) as _)
    }

    fn names(&self) -> Vec<TypeName> {
        vec![THING.into()]
    }
}

/// `box` contains an unmanaged object.
#[expect(clippy::unnecessary_wraps, reason = "the scripted plugin asks for this signature")]
fn contents(request: &ContentsRequest) -> Result<Vec<Contents>, PluginError> {
    let mut all = Vec::new();
    for (index, deleted) in request.with_fate(Fate::Deleted) {
        if deleted.native_id.as_ref().is_some_and(|id| id.as_str() == "box") {
            let mut contents = Contents::of(index);
            contents.add_unmanaged("letter".to_owned());
            all.push(contents);
        }
    }
    Ok(all)
}

struct Bench {
    world: World,
    store: Arc<MemStore>,
    clock: Arc<Paused>,
}

impl Bench {
    async fn new() -> Self {
        Self::with_types(types).await
    }

    async fn with_types(types: fn(&Arc<ScriptedPlugin>) -> OutsideTypes) -> Self {
        let clock = Arc::new(Paused(Instant::now()));
        let store = Arc::new(MemStore::new(MemOptions { clock: clock.clone(), ..MemOptions::default() }));
        let cloud = Cloud { id_property: Some("name"), contents: Some(contents), ..Cloud::default() };
        let provider = ScriptedPlugin::new("MEM", cloud);
        let (control, _, project) = open_over("things", store.clone(), clock.clone(), types(&provider)).await;
        // A restore looks its caller up again.
        let token = Secret::new("sk_admin".to_owned());
        control.tokens.admin_token(&token, "here").await.unwrap();
        let admin = control.authentication.authenticate(&token).await.unwrap();
        let admin = Principal { default_project: Some(project.clone()), ..admin };
        Self { world: World { control, admin, project, provider }, store, clock }
    }

    async fn with(forma: Json) -> Self {
        let bench = Self::new().await;
        bench.world.apply(forma).await.unwrap();
        bench
    }

    fn request(&self, forma: Json) -> ApplyForma {
        let options = RequestOptions { restores: true, ..RequestOptions::default() };
        ApplyForma { options, ..self.world.request(forma) }
    }

    /// Makes the next call fail.
    fn refuse(&self, operation: Operation, label: &str) {
        self.world.provider.next(
            operation,
            label,
            How::Refuse(OperationErrorCode::InvalidRequest, "no".to_owned()),
        );
    }

    async fn start(&self, forma: Json) -> OperationId {
        self.world
            .control
            .formae
            .apply(&self.world.admin, self.request(forma))
            .await
            .unwrap()
            .operation
            .unwrap()
    }

    async fn report(&self, apply: &OperationId) -> RestoreReport {
        for _ in 0..1_000 {
            let report = self.world.control.instance.restore_report(apply).await.unwrap();
            match report {
                Some(report) if !matches!(report.status, RestoreStatus::Pending | RestoreStatus::Running) => {
                    return report;
                }
                _ => sleep(Duration::from_millis(100)).await,
            }
        }
        panic!("no restore has ended");
    }

    /// The outcomes of an apply's restore, as `label=Outcome`.
    async fn outcomes(&self, apply: &OperationId) -> String {
        let report = self.report(apply).await;
        let outcomes =
            report.resources.iter().map(|resource| format!("{}={:?}", resource.label, resource.outcome));
        report.reason.clone().unwrap_or_else(|| outcomes.collect::<Vec<_>>().join(" "))
    }

    /// Applies a forma with a further resource, whose create fails after those that it waits for. Returns the outcomes.
    async fn fail(&self, forma: Json) -> String {
        self.refuse(Operation::Create, "bad");
        self.outcomes(&self.start(with_bad(forma)).await).await
    }

    /// The objects, as `name=value`.
    fn objects(&self) -> String {
        let objects = self.world.provider.objects();
        let objects =
            objects.iter().map(|(name, object)| format!("{name}={}", object["value"].as_str().unwrap()));
        objects.collect::<Vec<_>>().join(" ")
    }

    async fn assert_applied(&self, forma: Json) {
        let World { control, admin, .. } = &self.world;
        let planned = control.formae.plan(admin, &self.world.request(forma)).await.unwrap();
        assert!(!planned.changes_anything() && planned.drift.is_empty(), "{:#?}", planned.plan);
    }

    /// Ends the process after an apply has failed and before its restore starts, and opens the store again.
    async fn die_before_restore(&mut self, forma: Json) -> OperationId {
        let provider = self.world.provider.clone();
        provider.next(Operation::Update, "slow", How::Slow(Duration::from_secs(5)));
        self.refuse(Operation::Create, "bad");
        let apply = self.start(forma).await;
        provider.saw(Operation::Create, "bad").await;
        sleep(Duration::from_secs(1)).await;
        self.world.control.instance.shutdown(Duration::from_secs(30)).await;
        sleep(Duration::from_secs(1)).await;
        self.world.control =
            open_over("other", self.store.clone(), self.clock.clone(), types(&provider)).await.0;
        let report = self.world.control.instance.restore_report(&apply).await.unwrap();
        assert_eq!(report.unwrap().status, RestoreStatus::Pending);
        apply
    }
}

fn types(provider: &Arc<ScriptedPlugin>) -> OutsideTypes {
    let properties = ["name", "value", "uses", "tier", "source"].map(|name| {
        let mut property = PropertySchema::new(Kind::Any, "");
        property.hint.create_only = name == "name";
        property.hint.has_provider_default = name == "tier";
        (name.into(), property)
    });
    let schema = Schema { type_name: THING.into(), doc: "".into(), properties: properties.into() };
    let capabilities =
        TypeCapabilities { on_immutable: ImmutableRule::Replace, ..TypeCapabilities::of_plugin() };
    let plugins = PluginTypes {
        catalog: Some(Arc::new(Thing(Arc::new(schema), capabilities))),
        served: vec![(provider.clone(), vec![THING.into()])],
        ..PluginTypes::default()
    };
    OutsideTypes { plugins, rules: Some(rule_engine()), ..OutsideTypes::default() }
}

fn resource(stack: &str, label: &str, properties: &Json) -> Json {
    json!({ "Label": label, "Type": THING, "Stack": stack, "Target": "here", "Properties": properties })
}

/// A forma of things, each written as `label=value` or, outside the stack `app`, as `stack/label=value`.
fn things(things: &str) -> Json {
    let mut declared = forma("app", 0);
    for (address, value) in things.split(' ').filter_map(|thing| thing.split_once('=')) {
        let (stack, label) = address.split_once('/').unwrap_or(("app", address));
        let stacks = declared["Stacks"].as_array_mut().unwrap();
        if stacks.iter().all(|known| known["Label"] != stack) {
            stacks.push(json!({ "Label": stack }));
        }
        let thing = resource(stack, label, &json!({ "name": label, "value": value }));
        declared["Resources"].as_array_mut().unwrap().push(thing);
    }
    declared
}

/// Adds the resource `bad`, which refers to all others but `slow`.
fn with_bad(mut forma: Json) -> Json {
    let resources = forma["Resources"].as_array_mut().unwrap();
    let reference = |other: &Json| json!({ "$res": true, "$label": other["Label"], "$type": THING, "$stack": other["Stack"], "$property": "value" });
    let uses: Json = resources.iter().filter(|other| other["Label"] != "slow").map(reference).collect();
    resources.push(resource("app", "bad", &json!({ "name": "bad", "value": "1", "uses": uses })));
    forma
}

#[tokio::test(start_paused = true)]
async fn an_unready_object_returns_before_the_new_ones_are_deleted_and_no_stack_loses_one() {
    let before = things("web=1 db/old=1 db/other=1");
    let bench = Bench::with(before.clone()).await;
    let provider = &bench.world.provider;
    provider.next(Operation::Update, "web", How::NotReady);
    provider.next(Operation::Update, "web", How::Polls(3));
    let after =
        with(things("web=2 claim=1 db/other=1"), "/Stacks/0/Policies", json!([ttl(9_000_000, "abort")]));
    let apply = bench.start(after).await;

    assert_eq!(bench.outcomes(&apply).await, "claim=Deleted web=Restored");
    assert_eq!(bench.report(&apply).await.status, RestoreStatus::Restored);
    assert_eq!(bench.objects(), "old=1 other=1 web=1");
    let calls = provider.received();
    let last = |operation| calls.iter().rposition(|call| call.operation == operation).unwrap();
    assert!(last(Operation::CheckStatus) < last(Operation::Delete));
    assert_eq!(provider.calls(Operation::Delete), 1);
    bench.assert_applied(before).await;
}

#[tokio::test(start_paused = true)]
async fn a_failed_first_apply_leaves_nothing() {
    let bench = Bench::new().await;
    assert_eq!(bench.fail(things("web=1")).await, "here=Deleted web=Deleted");
    assert_eq!(bench.objects(), "");
    bench.world.control.projects.delete(&bench.world.admin, &bench.world.project).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_replaced_object_a_label_a_stack_and_a_secret_return() {
    let secret = |value: &str| json!({ "$value": value, "$visibility": "Opaque", "$strategy": "Update" });
    let before =
        with(things("disk=1 first=1 moved=1 key=1"), "/Resources/3/Properties/uses", secret("earlier"));
    let bench = Bench::with(before.clone()).await;
    let mut after =
        with(things("disk=1 first=2 db/moved=2 key=1"), "/Resources/3/Properties/uses", secret("later"));
    after["Resources"][0]["Properties"]["name"] = "larger".into();
    after["Resources"][1]["Label"] = "second".into();
    after["Resources"][1]["Alias"] = "first".into();
    after["Resources"][2]["Alias"] = "app/moved".into();

    assert_eq!(bench.fail(after).await, "disk=Restored first=Restored key=Restored moved=Restored");
    assert_eq!(bench.objects(), "disk=1 first=1 key=1 moved=1");
    assert_eq!(bench.world.provider.created(), 5, "the old disk is not created again");
    assert_eq!(bench.world.provider.objects()[&NativeId::from("key")]["uses"], "earlier");
    bench.assert_applied(before).await;
}

#[tokio::test(start_paused = true)]
async fn a_list_that_has_shifted_gets_its_labels_back() {
    let list = |items: &str| {
        let mut forma = things(items);
        for (index, item) in forma["Resources"].as_array_mut().unwrap().iter_mut().enumerate() {
            item["Label"] = format!("item-{index}").into();
        }
        forma
    };
    let before = list("a=1 b=1 c=1");
    let bench = Bench::with(before.clone()).await;
    for after in ["b=2 c=2", "new=2 a=2 b=2 c=2", "c=2 b=2 a=2"] {
        let outcomes = bench.fail(list(after)).await;
        assert_eq!(bench.objects(), "a=1 b=1 c=1", "{after}: {outcomes}");
        bench.assert_applied(before.clone()).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_default_that_the_apply_has_overridden_returns_if_it_had_a_value() {
    let before = things("given=1 unset=1");
    let bench = Bench::with(before.clone()).await;
    bench.world.provider.cloud().objects.get_mut(&NativeId::from("given")).unwrap()["tier"] = "small".into();
    let mut after = before.clone();
    for thing in after["Resources"].as_array_mut().unwrap() {
        thing["Properties"]["tier"] = "large".into();
    }

    assert_eq!(bench.fail(after).await, "given=Restored unset=NotRestored");
    assert_eq!(bench.world.provider.objects()[&NativeId::from("given")]["tier"], "small");
    bench.assert_applied(before).await;
}

#[tokio::test(start_paused = true)]
async fn the_plan_names_a_delete_that_cannot_wait_and_the_restore_creates_the_object_again() {
    let bench = Bench::with(things("disk=1")).await;
    let mut after = with(things("disk=2"), "/Resources/0/Properties/name", "larger".into());
    after["Resources"][0]["ReplaceOrder"] = "deleteFirst".into();
    let planned =
        bench.world.control.formae.plan(&bench.world.admin, &bench.request(after.clone())).await.unwrap();
    assert_eq!(planned.warnings[0].precise_code, Some(ErrorCode::CannotBeUndone));
    assert!(planned.warnings[0].message.contains("the replacement of `disk`"), "{:?}", planned.warnings);

    assert_eq!(bench.fail(after).await, "disk=Recreated");
    assert_eq!(bench.objects(), "disk=1");
}

#[tokio::test(start_paused = true)]
async fn safeguards_keep_objects_and_those_that_they_name() {
    let bench = Bench::with(things("web=1")).await;
    bench.world.put("found", "1");
    let mut after = things("web=2 safe=1 named=1 found=1 box=1 plain=1");
    after["Resources"][1]["Protect"] = true.into();
    after["Resources"][1]["Properties"]["uses"] = "named".into();
    after["Resources"][3]["ImportId"] = "found".into();

    let outcomes = "box=Kept found=Released named=Kept plain=Deleted safe=Kept web=Restored";
    assert_eq!(bench.fail(after).await, outcomes);
    assert_eq!(bench.objects(), "box=1 found=1 named=1 safe=1 web=1");
}

#[tokio::test(start_paused = true)]
async fn a_refusal_spares_the_other_resources_with_its_label() {
    let bench = Bench::with(things("web=1 db/other=1 cache/more=1")).await;
    let mut after = things("web=2 db/other=1 cache/more=1 db/box=1 cache/claim=1");
    after["Resources"][3]["Label"] = "web".into();
    after["Resources"][4]["Label"] = "web".into();

    bench.fail(after).await;
    assert_eq!(bench.objects(), "box=1 more=1 other=1 web=1");
}

#[tokio::test(start_paused = true)]
async fn an_object_that_does_not_return_keeps_what_it_may_use() {
    let after = with(things("web=2 claim=1 other=2"), "/Resources/0/Properties/uses", "claim".into());

    let failing = Bench::with(things("web=1 other=1")).await;
    failing.world.provider.next(Operation::Update, "web", How::Polls(0));
    failing.refuse(Operation::Update, "web");
    assert_eq!(failing.fail(after.clone()).await, "claim=Kept other=Restored web=NotRestored");
    assert_eq!(failing.objects(), "claim=1 other=1 web=2");

    let ruled = Bench::with(things("web=forbidden other=1")).await;
    ruled.world.control.rules.store(&ruled.world.admin, None, "rule", "forbidden".to_owned()).await.unwrap();
    assert_eq!(ruled.fail(after).await, "claim=Kept other=Restored web=NotRestored");
    assert_eq!(ruled.objects(), "claim=1 other=1 web=2");
}

#[tokio::test(start_paused = true)]
async fn an_apply_whose_last_delete_fails_stays() {
    let bench = Bench::with(things("web=1 old=1")).await;
    bench.refuse(Operation::Delete, "old");
    let apply = bench.start(things("web=2")).await;
    assert_eq!(bench.report(&apply).await.status, RestoreStatus::Skipped);
    assert_eq!(bench.objects(), "old=1 web=2");
}

#[tokio::test(start_paused = true)]
async fn a_cancel_restores_unless_it_is_forced() {
    for (force, status, objects) in
        [(false, RestoreStatus::Restored, "web=1"), (true, RestoreStatus::Skipped, "web=2")]
    {
        let bench = Bench::with(things("web=1")).await;
        let World { control, admin, provider, .. } = &bench.world;
        provider.next(Operation::Update, "web", How::Polls(3));
        let apply = bench.start(with_bad(things("web=2"))).await;
        provider.saw(Operation::Update, "web").await;
        control.operations.cancel(admin, &apply, force).await.unwrap();
        assert_eq!(bench.report(&apply).await.status, status);
        assert_eq!(bench.objects(), objects);
    }
}

#[tokio::test(start_paused = true)]
async fn a_cancel_during_the_last_step_lets_the_apply_succeed() {
    let bench = Bench::with(things("web=1")).await;
    let World { control, admin, provider, .. } = &bench.world;
    provider.next(Operation::Update, "web", How::Slow(Duration::from_secs(5)));
    let apply = bench.start(things("web=2")).await;
    provider.saw(Operation::Update, "web").await;
    control.operations.cancel(admin, &apply, false).await.unwrap();
    bench.world.succeeds(&apply).await;
    assert!(control.instance.restore_report(&apply).await.unwrap().is_none());
    assert_eq!(bench.objects(), "web=2");
}

#[tokio::test(start_paused = true)]
async fn a_restore_that_a_crash_has_left_keeps_others_out_and_overwrites_no_drift() {
    let mut bench = Bench::with(things("web=1 slow=1")).await;
    let apply = bench.die_before_restore(with_bad(things("web=2 slow=2 claim=1"))).await;
    let refused = bench.world.apply(things("web=3 slow=3")).await.unwrap_err();
    assert_eq!(refused.code, ErrorCode::OperationInProgress);

    bench.world.put("slow", "by hand");
    bench.world.control.instance.recover(&|_| false).await.unwrap();
    assert_eq!(bench.outcomes(&apply).await, "claim=Deleted slow=NotRestored web=Restored");
    assert_eq!(bench.objects(), "slow=by hand web=1");
}

#[tokio::test(start_paused = true)]
async fn a_restore_that_nobody_has_confirmed_deletes_nothing() {
    let mut bench = Bench::with(things("web=1 slow=1")).await;
    let after = with(things("web=2 slow=2 claim=1"), "/Resources/0/Properties/name", "larger".into());
    let apply = bench.die_before_restore(with_bad(after)).await;
    let instance = &bench.world.control.instance;
    assert_eq!(instance.interrupted().await.unwrap()[0].record.id, apply);
    assert_eq!(instance.pending_restore(&apply).await.unwrap().deletes.len(), 2);

    bench.world.cloud().refusal = Some(OperationErrorCode::AccessDenied);
    instance.restore(&apply, RestoreDeletes::Confirmed).await.map(drop).expect_err("it is postponed");
    bench.world.cloud().refusal = None;
    instance.restore(&apply, RestoreDeletes::Withheld).await.unwrap();
    assert_eq!(bench.outcomes(&apply).await, "claim=Kept slow=Restored web=Kept");
    assert_eq!(bench.objects(), "claim=1 larger=2 slow=1 web=1");

    bench.world.apply(things("web=1 slow=1")).await.unwrap();
    assert_eq!(bench.objects(), "slow=1 web=1");
    assert_eq!(bench.world.provider.created(), 4, "the old object is not created again");
}

#[tokio::test(start_paused = true)]
async fn a_plan_file_and_a_review_keep_the_restore_and_the_approval_covers_it() {
    let bench = Bench::with(things("web=1")).await;
    let World { control, admin, .. } = &bench.world;
    let after = with_bad(things("web=2"));
    let (planned, text) = control.formae.seal_plan(admin, &bench.request(after.clone())).await.sealed();
    assert_ne!(
        planned.hash,
        control.formae.plan(admin, &bench.world.request(after.clone())).await.unwrap().hash
    );
    bench.refuse(Operation::Create, "bad");
    let file = ApplyPlanFile { project_id: None, text, simulate: false, options: RequestOptions::default() };
    let apply = control.formae.apply_plan_file(admin, file).await.unwrap().operation.unwrap();
    assert_eq!(bench.outcomes(&apply).await, "web=Restored");

    control
        .reviews
        .require(admin, None, "app", Requirement { allow_self: true, ..Requirement::default() })
        .await
        .unwrap();
    let submission = Submission {
        proposal: Proposal::Apply(bench.request(after)),
        plan_hash: None,
        environment: None,
        source: String::new(),
    };
    let review = control.reviews.submit(admin, submission, |_| Json::Null).await.unwrap();
    let approver = bench.world.approver().await;
    control.reviews.approve(&approver, &review.id, None, None).await.unwrap();
    bench.refuse(Operation::Create, "bad");
    let applied = control.reviews.apply(admin, &review.id, &RequestOptions::default()).await.unwrap();
    assert_eq!(bench.outcomes(&applied.operation.unwrap()).await, "web=Restored");
    assert_eq!(bench.objects(), "web=1");
}
