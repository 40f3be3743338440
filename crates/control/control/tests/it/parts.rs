//! A merged forma: each stack belongs to its own file, and a saved plan keeps which files wait.

use crate::roles::member;
use crate::world::{Cloud, Sealed as _, World, forma};
use formwork_control::{
    ApplyForma, ApplyPlanFile, DestroyForma, DestroySelector, PlannedForma, Proposal, Provenance,
    RequestOptions, RequestSource, Requirement, Review, Submission,
};
use formwork_core_model::{ErrorCode, Json, mask};
use formwork_forma_model::{Forma, Waiting, wire};
use serde_json::json;

/// A forma with its file.
type File = (&'static str, Json);

async fn world() -> World {
    World::with(Cloud::default(), forma("a", 0)).await
}

/// The file of a stack, with a variable of its own.
fn file(name: &'static str, stack: &str, count: usize) -> File {
    let mut declared = forma(stack, count);
    declared["SourceInputs"] = json!({ "Digest": name });
    (name, declared)
}

fn from(file: Option<&str>) -> RequestOptions {
    let source = RequestSource::new(Some("shop".to_owned()), file.map(str::to_owned)).unwrap();
    RequestOptions { source, ..RequestOptions::default() }
}

fn alone(world: &World, (name, declared): File) -> ApplyForma {
    ApplyForma { options: from(Some(name)), ..world.request(declared) }
}

/// The request for some files together, as it arrives at a server.
fn together(world: &World, files: Vec<File>, waiting: &[&str]) -> ApplyForma {
    let read = |(name, declared): File| {
        (name.to_owned(), wire::from_json(declared, &world.project).unwrap(), Vec::new())
    };
    let mut merged = Forma::merge(files.into_iter().map(read).collect()).unwrap();
    for source in waiting {
        merged.waiting.push(Waiting { source: (*source).to_owned(), ..Waiting::default() });
    }
    ApplyForma { options: from(None), ..world.request(wire::write(&merged)) }
}

fn both() -> Vec<File> {
    vec![file("a.pkl", "a", 1), file("b.pkl", "b", 1)]
}

async fn apply(world: &World, request: ApplyForma) -> PlannedForma {
    let applied = world.control.formae.apply(&world.admin, request).await.unwrap();
    if let Some(operation) = &applied.operation {
        world.succeeds(operation).await;
    }
    applied.planned
}

/// Applies some files together, and returns what the history keeps about that.
async fn provenance(world: &World, files: Vec<File>) -> Provenance {
    let applied = world.control.formae.apply(&world.admin, together(world, files, &[])).await.unwrap();
    let record = world.control.operations.record(&world.admin, &applied.operation.unwrap()).await.unwrap();
    world.control.history.provenance(&world.admin, &record).await.unwrap().unwrap()
}

async fn submit(world: &World, request: ApplyForma) -> Review {
    let proposal = Proposal::Apply(request);
    let submission = Submission { proposal, plan_hash: None, environment: None, source: "pr-1".to_owned() };
    world.control.reviews.submit(&world.admin, submission, |_| Json::Null).await.unwrap()
}

#[track_caller]
fn assert_quiet(planned: &PlannedForma) {
    assert!(!planned.changes_anything() && planned.warnings.is_empty(), "{planned:?}");
}

#[tokio::test(start_paused = true)]
async fn files_that_were_applied_together_have_nothing_to_do_alone() {
    let world = world().await;
    let mut files = both();
    files[1].1["Outputs"] = json!({ "port": 5432 });
    apply(&world, together(&world, files.clone(), &[])).await;
    for own in files {
        assert_quiet(&apply(&world, alone(&world, own)).await);
    }
    let stacks = world.control.state.outputs(&world.admin, None).await.unwrap();
    let found: Vec<_> =
        stacks.iter().map(|stack| (stack.source_file.as_deref(), stack.outputs.len())).collect();
    assert_eq!(found, [(Some("a.pkl"), 0), (Some("b.pkl"), 1)]);
}

#[tokio::test(start_paused = true)]
async fn files_that_were_applied_alone_have_nothing_to_do_together() {
    let world = world().await;
    for own in both() {
        apply(&world, alone(&world, own)).await;
    }
    assert_quiet(&apply(&world, together(&world, both(), &[])).await);
}

#[tokio::test(start_paused = true)]
async fn a_file_empties_its_stack_whatever_the_other_files_fill() {
    let world = world().await;
    for own in both() {
        apply(&world, alone(&world, own)).await;
    }
    apply(&world, together(&world, vec![file("a.pkl", "a", 0), file("b.pkl", "b", 2)], &[])).await;
    let objects = world.cloud().objects.clone();
    assert!(objects.len() == 2 && objects.values().all(|object| object["name"] != "a0"), "{objects:?}");
}

#[tokio::test(start_paused = true)]
async fn a_stack_that_its_file_drops_is_named_with_that_file() {
    let world = world().await;
    apply(&world, together(&world, both(), &[])).await;
    let planned =
        apply(&world, together(&world, vec![file("a.pkl", "a", 1), file("b.pkl", "c", 1)], &[])).await;
    let [warning] = planned.warnings.as_slice() else { panic!("{:?}", planned.warnings) };
    assert_eq!(warning.precise_code, Some(ErrorCode::StackLeftBehind));
    assert!(warning.message.contains("`b` was last applied from `b.pkl`"), "{}", warning.message);
}

#[tokio::test(start_paused = true)]
async fn a_stack_that_moves_to_another_of_the_files_is_not_left_behind() {
    let world = world().await;
    apply(&world, together(&world, both(), &[])).await;
    let swapped = || vec![file("a.pkl", "b", 1), file("b.pkl", "a", 1)];
    let planned = apply(&world, together(&world, swapped(), &[])).await;
    let codes: Vec<_> = planned.warnings.iter().map(|warning| warning.precise_code).collect();
    assert_eq!(codes, [Some(ErrorCode::StackAppliedElsewhere); 2]);
    assert_quiet(&apply(&world, together(&world, swapped(), &[])).await);
}

#[tokio::test(start_paused = true)]
async fn the_history_names_the_file_of_a_variable_only_where_the_files_differ() {
    let world = world().await;
    let mut files = both();
    for (name, declared) in &mut files {
        declared["Properties"] = json!({ "large": { "Value": *name == "a.pkl" }, "live": { "Value": true } });
    }
    let about = provenance(&world, files).await;
    assert_eq!(json!(about.variables), json!({ "a.pkl:large": true, "b.pkl:large": false, "live": true }));
    assert_eq!(json!(about.files), json!({ "a": "a.pkl", "b": "b.pkl" }));
}

#[tokio::test(start_paused = true)]
async fn the_history_shows_no_variable_that_is_a_secret_of_an_unchanged_stack() {
    let world = world().await;
    let mut files = both();
    for (_, declared) in &mut files {
        declared["Properties"] = json!({ "password": { "Value": "swordfish" } });
    }
    files[0].1["Properties"]["region"] = json!({ "Value": "north" });
    files[0].1["Resources"][0]["Properties"]["value"] =
        json!({ "$value": "swordfish", "$visibility": "Opaque", "$strategy": "Update" });
    apply(&world, together(&world, files.clone(), &[])).await;
    files[1].1["Resources"][0]["Properties"]["value"] = json!("changed");
    let variables = provenance(&world, files).await.variables;
    assert_eq!(json!(variables), json!({ "password": mask() }));
}

#[tokio::test(start_paused = true)]
async fn a_destroy_keeps_a_target_that_a_file_with_resources_declares() {
    let world = world().await;
    let request = together(&world, vec![file("a.pkl", "a", 0), file("b.pkl", "b", 1)], &[]);
    apply(&world, request.clone()).await;
    let what = DestroySelector::Declared(request.forma);
    let destroy = DestroyForma { project_id: None, what, simulate: true, options: request.options };
    let planned = world.control.formae.destroy(&world.admin, &destroy).await.unwrap().planned;
    assert_eq!(planned.changes.iter().map(|change| &*change.logical_id).collect::<Vec<_>>(), ["b0"]);
    assert_eq!(planned.composition.parts.len(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_plan_file_keeps_the_files_that_wait_in_a_format_of_its_own() {
    let world = world().await;
    let formae = &world.control.formae;
    let request = together(&world, both(), &["c.pkl"]);
    let (planned, text) = formae.seal_plan(&world.admin, &request).await.sealed();
    assert_eq!(planned.composition.waiting_files(), ["c.pkl"]);
    assert_eq!(serde_json::from_str::<Json>(&text).unwrap()["formwork_plan"], 6);
    assert_eq!(formae.show_plan_file(&world.admin, &text).await.unwrap().composition, planned.composition);
    let saved = ApplyPlanFile { project_id: None, text, simulate: false, options: RequestOptions::default() };
    let applied = formae.apply_plan_file(&world.admin, saved).await.unwrap();
    assert_eq!(applied.planned.composition, planned.composition);
}

#[tokio::test(start_paused = true)]
async fn an_applied_review_names_the_files_that_the_plan_which_ran_has_left_out() {
    let world = world().await;
    let reviews = &world.control.reviews;
    let review = submit(&world, together(&world, both(), &["c.pkl"])).await;
    assert_eq!(review.waiting, ["c.pkl"]);
    reviews.approve(&world.approver().await, &review.id, None, None).await.unwrap();
    let source = Proposal::Apply(together(&world, both(), &["c.pkl", "d.pkl"]));
    let applied = reviews.apply_if_same(&world.admin, &review.id, source, &from(None)).await.unwrap();
    assert_eq!(applied.waiting, ["c.pkl", "d.pkl"]);
}

#[tokio::test(start_paused = true)]
async fn a_later_submission_supersedes_the_first_although_it_changes_other_stacks() {
    let world = world().await;
    apply(&world, together(&world, both(), &[])).await;
    let first =
        submit(&world, together(&world, vec![file("a.pkl", "a", 2), file("b.pkl", "b", 1)], &[])).await;
    let elsewhere = submit(&world, together(&world, vec![file("a.pkl", "a-prod", 1)], &[])).await;
    assert!(elsewhere.supersedes.is_empty());
    let second =
        submit(&world, together(&world, vec![file("a.pkl", "a", 1), file("b.pkl", "b", 2)], &[])).await;
    assert_eq!(second.supersedes, [first.id]);
}

#[tokio::test(start_paused = true)]
async fn a_stack_that_will_not_exist_gives_no_outputs() {
    let world = world().await;
    let request = |count: usize| {
        let mut files = vec![file("c.pkl", "c", count), file("b.pkl", "b", 1)];
        files[0].1["Outputs"] = json!({ "port": 5432 });
        files[1].1["Lookups"] =
            json!([{ "Kind": "stack", "Name": "c", "Arguments": null, "Values": { "port": 5432 } }]);
        together(&world, files, &[])
    };
    let never_created = world.control.formae.plan(&world.admin, &request(0)).await.unwrap_err();
    apply(&world, request(1)).await;
    let emptied = world.control.formae.plan(&world.admin, &request(0)).await.unwrap_err();
    for error in [never_created, emptied] {
        assert!(format!("{error:?}").contains("the stack has no resources"), "{error:?}");
    }
}

/// Guards `a` and `b`, and submits a change of both. `b` needs this many approvers.
async fn review_of_two_teams(world: &World, approvers: u32) -> String {
    apply(world, together(world, both(), &[])).await;
    let reviews = &world.control.reviews;
    for (stack, approvers) in [("a", 1), ("b", approvers)] {
        let requirement = Requirement { approvers: Some(approvers), ..Requirement::default() };
        reviews.require(&world.admin, None, stack, requirement).await.unwrap();
    }
    let mut files = both();
    for (_, declared) in &mut files {
        declared["Resources"][0]["Properties"]["value"] = json!("changed");
    }
    let proposal = Proposal::Apply(together(world, files, &[]));
    let submission = Submission { proposal, plan_hash: None, environment: None, source: String::new() };
    let render = |_: PlannedForma| {
        let changes = ["a", "b"].map(|stack| json!({ "stack": stack, "logical_id": format!("{stack}0") }));
        let settings = json!([{ "kind": "output", "stack": "b", "name": "port", "after": 6432 }]);
        let lookups = json!([{ "kind": "stack", "name": "b", "values": { "port": 6432 } }]);
        json!({ "plan": { "changes": changes, "settings": settings, "lookups": lookups, "other": "b0" } })
    };
    reviews.submit(&world.admin, submission, render).await.unwrap().id
}

#[tokio::test(start_paused = true)]
async fn each_guarded_stack_needs_its_own_number_of_its_own_approvers() {
    let world = world().await;
    let (reviews, id) = (&world.control.reviews, review_of_two_teams(&world, 2).await);
    let mut submitter = world.admin.clone();
    submitter.via.login_id = Some("login".to_owned());
    let own = reviews.approve(&submitter, &id, None, None).await.unwrap_err();
    assert!(own.message.starts_with("You submitted this review"), "{own}");
    for (name, role) in [("ann", "approver:a*"), ("abe", "approver:a*"), ("bob", "approver:b*")] {
        let review = reviews.approve(&member(&world, name, role).await, &id, None, None).await.unwrap();
        assert_eq!(review.status.as_str(), "pending");
    }
    let early = reviews.apply(&world.admin, &id, &RequestOptions::default()).await.unwrap_err();
    assert!(early.message.ends_with("Approvals still needed: 1 for `b`."), "{early}");

    let review = reviews.approve(&member(&world, "bea", "approver:b*").await, &id, None, None).await.unwrap();
    assert_eq!(review.status.as_str(), "approved");
    let applied = reviews.apply(&world.admin, &id, &RequestOptions::default()).await.unwrap();
    world.succeeds(&applied.operation.unwrap()).await;
}

#[tokio::test(start_paused = true)]
async fn a_team_reads_only_its_part_of_a_review_and_learns_that_there_is_more() {
    let world = world().await;
    let (reviews, id) = (&world.control.reviews, review_of_two_teams(&world, 1).await);
    let ann = member(&world, "ann", "approver:a*").await;
    let review = reviews.get(&ann, &id).await.unwrap();
    assert_eq!(review.stacks, ["a"]);
    let plan = review.plan.unwrap().to_string();
    assert!(plan.contains("a0") && !plan.contains("b0") && !plan.contains("6432"), "{plan}");
    assert_eq!(
        review.notes,
        [
            "This review also has stacks that you may not see. Only your part of its plan is shown.",
            "Approvals still needed: 1 for `a`, some for stacks that you may not see."
        ]
    );
    let refused = reviews.apply(&ann, &id, &RequestOptions::default()).await.unwrap_err();
    assert_eq!(refused.code, ErrorCode::Forbidden);
    let bob = member(&world, "bob", "approver:b*").await;
    let own = reviews.approve(&bob, &id, Some("6432 is fine".to_owned()), None).await.unwrap();
    assert!(own.approvals[0].comment.is_some());
    assert_eq!(reviews.get(&ann, &id).await.unwrap().approvals[0].comment, None);
    let stranger = member(&world, "cy", "approver:c*").await;
    assert!(reviews.get(&stranger, &id).await.unwrap_err().message.contains("not found"));
}
