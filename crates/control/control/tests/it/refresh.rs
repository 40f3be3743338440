//! Plans that read only the objects which they change, or none.

use crate::MINUTE;
use crate::world::{Cloud, Sealed as _, World, forma};
use formwork_control::{
    ApplyForma, ApplyPlanFile, ControlError, CreateFormation, ObservePolicy, PlanFormation, PlannedForma,
    Proposal, Refresh, RequestOptions, Submission, TemplateInput, UpdateFormation,
};
use formwork_core_model::{ErrorCode, Json, Mode, NativeId, OnFailure, OperationErrorCode, Path};
use formwork_plugin::{Operation, Scope};
use formwork_scripted_plugin::How;
use serde_json::json;
use std::collections::BTreeSet;
use tokio::time::sleep;

/// The stack `a` with four resources, of which `a1` has this value.
fn valued(value: &str) -> Json {
    let mut declared = forma("a", 4);
    declared["Resources"][1]["Properties"]["value"] = value.into();
    declared
}

async fn applied() -> World {
    World::with(Cloud::default(), forma("a", 4)).await
}

fn options(refresh: Refresh) -> RequestOptions {
    RequestOptions { refresh, ..RequestOptions::default() }
}

fn request(world: &World, forma: Json, refresh: Refresh) -> ApplyForma {
    ApplyForma { options: options(refresh), ..world.request(forma) }
}

/// The result of some work, and the labels of the objects that it reads.
async fn reading<T>(world: &World, work: impl Future<Output = T>) -> (T, Vec<String>) {
    let before = world.provider.received().len();
    let result = work.await;
    let reads =
        world.provider.received().into_iter().skip(before).filter(|call| call.operation == Operation::Read);
    (result, Vec::from_iter(reads.map(|call| call.label).collect::<BTreeSet<_>>()))
}

async fn plan(world: &World, request: &ApplyForma) -> (PlannedForma, Vec<String>) {
    reading(world, async { world.control.formae.plan(&world.admin, request).await.unwrap() }).await
}

async fn run(world: &World, request: ApplyForma) -> Result<(), ControlError> {
    if let Some(operation) = world.control.formae.apply(&world.admin, request).await?.operation {
        world.succeeds(&operation).await;
    }
    Ok(())
}

fn drift(world: &World, name: &str) {
    world.cloud().objects.get_mut(&NativeId::from(name)).unwrap()["value"] = "by hand".into();
}

fn live(world: &World, name: &str) -> Json {
    world.cloud().objects[&NativeId::from(name)]["value"].clone()
}

#[tokio::test(start_paused = true)]
async fn changed_reads_the_changes_and_what_they_refer_to() {
    let world = applied().await;
    for (declared, expected) in [
        (forma("a", 4), vec![]),
        (valued("new"), vec!["a0", "a1"]),
        (forma("a", 5), vec!["a0"]),
        (forma("a", 3), vec!["a3"]),
    ] {
        let (all, _) = plan(&world, &world.request(declared.clone())).await;
        let (planned, reads) = plan(&world, &request(&world, declared, Refresh::Changed)).await;
        assert_eq!(reads, expected);
        assert_eq!(planned.refresh.unwrap().unread, 4 - reads.len());
        assert_eq!((planned.hash, all.refresh), (all.hash, None));
    }
}

#[tokio::test(start_paused = true)]
async fn drift_stops_an_apply_only_in_an_object_that_it_reads() {
    for name in ["a0", "a1"] {
        let world = applied().await;
        drift(&world, name);
        let refused = run(&world, request(&world, valued("new"), Refresh::Changed)).await.unwrap_err();
        assert_eq!(refused.code, ErrorCode::Drifted, "{name}");
    }
    let world = applied().await;
    drift(&world, "a3");
    let refused = run(&world, request(&world, forma("a", 3), Refresh::Changed)).await.unwrap_err();
    assert_eq!(refused.code, ErrorCode::Drifted);
    run(&world, request(&world, valued("new"), Refresh::Changed)).await.unwrap();
    assert_eq!([live(&world, "a1"), live(&world, "a3")], ["new", "by hand"]);
}

#[tokio::test(start_paused = true)]
async fn known_drift_is_reported_until_it_is_overwritten_by_name() {
    let world = applied().await;
    drift(&world, "a2");
    world.cloud().objects.remove(&NativeId::from("a3"));
    world.sync().await;
    run(&world, request(&world, valued("new"), Refresh::Changed)).await.unwrap();
    let known = async |refresh| {
        let (planned, _) = plan(&world, &request(&world, valued("new"), refresh)).await;
        let mut known = planned.refresh.unwrap().known_drift;
        assert_eq!(planned.warnings.len(), known.len(), "{:?}", planned.warnings);
        known.sort_by(|one, other| one.label.cmp(&other.label));
        known
            .into_iter()
            .map(|change| (change.label.to_string(), change.is_gone, change.paths))
            .collect::<Vec<_>>()
    };
    let gone = ("a3".to_owned(), true, vec![]);
    for refresh in [Refresh::Changed, Refresh::None] {
        assert_eq!(known(refresh).await, [("a2".to_owned(), false, vec![Path::of(["value"])]), gone.clone()]);
    }

    let mut forced = valued("new");
    forced["Selection"] = json!({ "Force": ["a2"] });
    run(&world, request(&world, forced, Refresh::Changed)).await.unwrap();
    assert_eq!(live(&world, "a2"), "declared");
    assert_eq!(known(Refresh::Changed).await, [gone]);

    let mut forced = request(&world, valued("new"), Refresh::Changed);
    forced.options.force = true;
    run(&world, forced).await.unwrap();
    assert_eq!(live(&world, "a3"), "declared");
}

#[tokio::test(start_paused = true)]
async fn a_new_setting_of_an_unread_resource_does_not_accept_its_drift() {
    let world = applied().await;
    drift(&world, "a2");
    world.sync().await;
    let mut protected = forma("a", 4);
    protected["Resources"][2]["Protect"] = true.into();
    run(&world, request(&world, protected.clone(), Refresh::Changed)).await.unwrap();
    assert_eq!(run(&world, world.request(protected)).await.unwrap_err().code, ErrorCode::Drifted);
}

#[tokio::test(start_paused = true)]
async fn a_stack_is_read_after_another_one_has_taken_its_target_over() {
    let world = applied().await;
    let lead_to =
        |place: &'static str| world.cloud().on_scope = Some(Box::new(move |_| Ok(Scope::new(place))));
    let reads_of = async |stack: &str, count: usize| {
        plan(&world, &request(&world, forma(stack, count), Refresh::Changed)).await.1.len()
    };
    lead_to("one");
    // The place of `a`'s objects is not recorded yet.
    assert_eq!(reads_of("a", 4).await, 4);
    world.apply(forma("b", 2)).await.unwrap();
    assert_eq!([reads_of("a", 4).await, reads_of("b", 2).await], [4, 0]);

    lead_to("two");
    let mut takeover = world.request(forma("a", 4));
    takeover.options.take_over = true;
    run(&world, takeover).await.unwrap();
    assert_eq!([reads_of("a", 4).await, reads_of("b", 2).await], [0, 2]);
    run(&world, request(&world, forma("b", 2), Refresh::Changed)).await.unwrap();
    assert_eq!(reads_of("b", 2).await, 0);
}

#[tokio::test(start_paused = true)]
async fn the_last_read_is_that_of_an_apply_or_a_sync() {
    let world = applied().await;
    let unchanged = request(&world, valued("new"), Refresh::Changed);
    let last_read = async || plan(&world, &unchanged).await.0.refresh.unwrap().last_read.unwrap();
    let (created, _) = last_read().await;
    let minutes = async || <[_; 2]>::from(last_read().await).map(|at| at.since(created) / 60_000);

    sleep(MINUTE).await;
    run(&world, unchanged.clone()).await.unwrap();
    assert_eq!(minutes().await, [0, 1]);
    sleep(MINUTE).await;
    plan(&world, &world.request(valued("new"))).await;
    run(&world, unchanged.clone()).await.unwrap();
    assert_eq!(minutes().await, [0, 1]);
    world.apply(valued("new")).await.unwrap();
    assert_eq!(minutes().await, [2, 2]);
    sleep(MINUTE).await;
    world.sync().await;
    assert_eq!(minutes().await, [3, 3]);
}

#[tokio::test(start_paused = true)]
async fn none_reads_nothing_and_only_previews() {
    let world = applied().await;
    let blind = request(&world, valued("new"), Refresh::None);
    let (planned, reads) = plan(&world, &blind).await;
    assert!(planned.changes_anything() && reads.is_empty(), "{reads:?}");
    assert_eq!(planned.refresh.unwrap().unread, 4);

    let submission = Submission {
        proposal: Proposal::Apply(blind.clone()),
        plan_hash: None,
        environment: None,
        source: String::new(),
    };
    for refused in [
        world.control.formae.seal_plan(&world.admin, &blind).await.unwrap_err(),
        world.control.reviews.submit(&world.admin, submission, |_| Json::Null).await.unwrap_err(),
        run(&world, request(&world, forma("a", 4), Refresh::None)).await.unwrap_err(),
        run(&world, blind).await.unwrap_err(),
    ] {
        assert!(refused.message.contains("`--refresh none`"), "{refused:?}");
    }
    assert_eq!(live(&world, "a1"), "declared");
}

#[tokio::test(start_paused = true)]
async fn a_saved_plan_keeps_its_account_of_the_unread_resources() {
    let world = applied().await;
    let formae = &world.control.formae;
    let changed = request(&world, valued("new"), Refresh::Changed);
    let (planned, text) = formae.seal_plan(&world.admin, &changed).await.sealed();
    assert_eq!(planned.refresh.as_ref().unwrap().unread, 2);
    assert_eq!(formae.show_plan_file(&world.admin, &text).await.unwrap().refresh, planned.refresh);
    let saved = ApplyPlanFile { project_id: None, text, simulate: false, options: RequestOptions::default() };
    let started = formae.apply_plan_file(&world.admin, saved).await.unwrap();
    world.succeeds(&started.operation.unwrap()).await;
    assert_eq!((started.planned.refresh, live(&world, "a1")), (planned.refresh, json!("new")));
}

#[tokio::test(start_paused = true)]
async fn a_patch_reads_only_its_own_resources() {
    let world = applied().await;
    let patch = ApplyForma { mode: Mode::Patch, ..request(&world, forma("a", 1), Refresh::All) };
    let (result, reads) = reading(&world, run(&world, patch)).await;
    result.unwrap();
    assert_eq!(reads, ["a0"]);
}

#[tokio::test(start_paused = true)]
async fn a_patch_keeps_the_live_value_of_a_property_that_it_omits() {
    let world = applied().await;
    world.cloud().objects.get_mut(&NativeId::from("a0")).unwrap()["uses"] = "by hand".into();
    let mut patch = forma("a", 1);
    patch["Resources"][0]["Properties"] = json!({ "name": "a0", "value": "new" });
    let patch = ApplyForma { mode: Mode::Patch, ..request(&world, patch, Refresh::Changed) };
    let (result, reads) = reading(&world, run(&world, patch)).await;
    result.unwrap();
    assert_eq!(reads, ["a0"]);
    let object = world.cloud().objects[&NativeId::from("a0")].clone();
    assert_eq!([&object["value"], &object["uses"]], ["new", "by hand"]);
}

#[tokio::test(start_paused = true)]
async fn a_resource_whose_last_step_failed_is_read() {
    let world = applied().await;
    let refusal = How::Refuse(OperationErrorCode::InvalidRequest, "no".to_owned());
    world.provider.next(Operation::Update, "a1", refusal);
    let failing = world.control.formae.apply(&world.admin, world.request(valued("new"))).await.unwrap();
    world.control.operations.wait(&failing.operation.unwrap()).await.unwrap();
    let (_, reads) = plan(&world, &request(&world, forma("a", 4), Refresh::Changed)).await;
    assert!(reads.contains(&"a1".to_owned()) && !reads.contains(&"a2".to_owned()), "{reads:?}");
}

#[tokio::test(start_paused = true)]
async fn a_template_reads_only_its_changes_although_the_others_get_new_positions() {
    let world = applied().await;
    let template = |things: &[(&str, &str)]| {
        let mut all =
            json!({ "here": { "type": "target", "properties": { "namespace": "MEM", "config": {} } } });
        for (name, value) in things {
            let properties = json!({ "name": name, "value": value });
            all[*name] = json!({ "type": "MEM::Test::Thing", "target": "here", "properties": properties });
        }
        TemplateInput::Json(json!({ "resources": all }))
    };
    let formations = &world.control.formations;
    let creation = CreateFormation {
        project_id: None,
        name: "site".to_owned(),
        template: template(&[("x", "1"), ("y", "1"), ("z", "1")]),
        metadata: None,
        parameters: None,
        on_failure: OnFailure::Continue,
        options: RequestOptions::default(),
    };
    let created = formations.create(&world.admin, creation).await.unwrap();
    world.succeeds(&created.operation).await;

    let edited = template(&[("w", "1"), ("x", "1"), ("y", "2"), ("z", "1")]);
    let planning = |options| PlanFormation {
        project_id: None,
        formation_id: Some(created.formation.clone()),
        template: Some(edited.clone()),
        revision: None,
        parameters: None,
        observe: ObservePolicy::Live,
        on_failure: OnFailure::Continue,
        options,
    };
    let forced = RequestOptions { refresh_resources: vec!["z".to_owned()], ..options(Refresh::Changed) };
    for (options, expected) in
        [(options(Refresh::None), vec![]), (options(Refresh::Changed), vec!["y"]), (forced, vec!["y", "z"])]
    {
        let (planned, reads) = reading(&world, formations.plan(&world.admin, planning(options))).await;
        assert_eq!(reads, expected);
        assert_eq!(planned.unwrap().refresh.unwrap().unread, 3 - reads.len());
    }
    assert!(formations.save_plan(&world.admin, planning(options(Refresh::None))).await.is_err());

    let update = |refresh| UpdateFormation {
        template: Some(edited.clone()),
        options: options(refresh),
        ..UpdateFormation::default()
    };
    assert!(formations.update(&world.admin, &created.formation, update(Refresh::None)).await.is_err());
    drift(&world, "x");
    world.sync().await;
    let deploy = formations.update(&world.admin, &created.formation, update(Refresh::Changed)).await.unwrap();
    world.succeeds(&deploy.operation).await;
    assert_eq!([live(&world, "x"), live(&world, "y")], ["by hand", "2"]);
    let planned = formations.plan(&world.admin, planning(options(Refresh::Changed))).await.unwrap();
    assert_eq!(planned.refresh.unwrap().known_drift.len(), 1);
}
