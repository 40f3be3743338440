//! A preview, a submitted review and a run get the same assessment, for random requests in an unchanged world.

use crate::world::{Cloud, World, forma};
use formwork_control::{
    ApplyForma, ControlError, CreateFormation, DestroyForma, DestroySelector, ForgetResources, MoveResource,
    ObservePolicy, PlanFormation, PlannedForma, Proposal, RequestOptions, Requirement, Review, RollBack,
    Submission, TemplateInput, UpdateFormation,
};
use formwork_core_model::{
    Diagnostic, ErrorCode, Failure, Json, NativeId, OnFailure, OperationId, PlanHash, StackId,
};
use formwork_plugin::Scope;
use proptest::prelude::*;
use proptest::sample::{select, subsequence};
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};
use serde_json::json;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Command {
    Apply {
        stack: &'static str,
        value: &'static str,
    },
    /// Gives `db` one resource less: the one that `app` refers to.
    Shrink,
    Destroy(&'static str),
    Move,
    Forget,
    RollBack,
    CreateFormation(&'static str),
    UpdateFormation(&'static str),
    DeleteFormation,
}

#[derive(Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "independent random choices")]
struct Case {
    command: Command,
    guarded: Vec<&'static str>,
    has_drift: bool,
    leads_elsewhere: bool,
    has_stored_rule: bool,
    has_project_rule: bool,
    force: bool,
    cascade: bool,
    take_over: bool,
}

fn cases() -> impl Strategy<Value = Case> {
    let commands = vec![
        Command::Apply { stack: "web", value: "declared" },
        Command::Apply { stack: "web", value: "other" },
        Command::Apply { stack: "web", value: "public" },
        Command::Apply { stack: "new", value: "public" },
        Command::Shrink,
        Command::Destroy("web"),
        Command::Destroy("db"),
        Command::Move,
        Command::Forget,
        Command::RollBack,
        Command::CreateFormation("public"),
        Command::UpdateFormation("other"),
        Command::UpdateFormation("public"),
        Command::DeleteFormation,
    ];
    let guarded = subsequence(vec!["web", "db", "app", "bot"], 0..=2);
    let world = [0.3; 4].map(proptest::bool::weighted);
    (select(commands), guarded, world, any::<[bool; 3]>()).prop_map(|(command, guarded, world, flags)| {
        let [has_drift, leads_elsewhere, has_stored_rule, has_project_rule] = world;
        let [force, cascade, take_over] = flags;
        Case {
            command,
            guarded,
            has_drift,
            leads_elsewhere,
            has_stored_rule,
            has_project_rule,
            force,
            cascade,
            take_over,
        }
    })
}

fn valued(stack: &str, value: &str) -> Json {
    let mut declared = forma(stack, 2);
    declared["Resources"][1]["Properties"]["value"] = value.into();
    declared
}

fn template(description: &str) -> TemplateInput {
    let properties = json!({ "name": "notes", "description": description });
    TemplateInput::Json(json!({ "resources": { "Notes": { "type": "memory", "properties": properties } } }))
}

/// What all three must agree on. The advice to submit a plan is left out, since only a preview has a use for it.
fn findings(hash: PlanHash, warnings: &[Diagnostic], refusals: &[Failure]) -> Json {
    let warnings: Vec<_> = warnings.iter().filter(|warning| !is_about_approval(warning)).collect();
    json!({ "hash": hash, "warnings": warnings, "refusals": refusals })
}

fn is_about_approval(warning: &Diagnostic) -> bool {
    warning.precise_code == Some(ErrorCode::NeedsApproval)
}

#[expect(clippy::needless_pass_by_value, reason = "it renders the plan of a review")]
fn rendered(planned: PlannedForma) -> Json {
    let drift: Vec<_> = planned.drift.iter().map(|drift| &drift.logical_id).collect();
    json!({
        "findings": findings(planned.hash, &planned.warnings, &planned.refusals),
        "of_forma": { "drift": drift, "changed": planned.stacks.changed, "guarded": planned.stacks.guarded },
    })
}

/// A preview of either front end.
struct Previewed {
    rendered: Json,
    warnings: Vec<Diagnostic>,
    refusals: Vec<Failure>,
    has_drift: bool,
    changes_anything: bool,
}

impl From<PlannedForma> for Previewed {
    fn from(planned: PlannedForma) -> Self {
        Self {
            warnings: planned.warnings.clone(),
            refusals: planned.refusals.clone(),
            has_drift: !planned.drift.is_empty(),
            changes_anything: planned.changes_anything(),
            rendered: rendered(planned),
        }
    }
}

impl Previewed {
    fn from_formation(planned: PlannedForma) -> Self {
        Self {
            rendered: json!({ "findings": findings(planned.hash, &planned.warnings, &planned.refusals) }),
            warnings: planned.warnings,
            refusals: planned.refusals,
            has_drift: false,
            changes_anything: true,
        }
    }
}

/// The stacks `web`, `db` and `app` at one target, and the formation `bot`. `app` refers to `db1`.
struct Scene {
    world: World,
    first_of_web: OperationId,
    bot: StackId,
}

impl Scene {
    async fn from_case(case: &Case) -> Self {
        let cloud = Cloud { on_scope: Some(Box::new(|_| Ok(Scope::new("one")))), ..Cloud::default() };
        let world = World::with(cloud, forma("db", 2)).await;
        let control = &world.control;
        let admin = &world.admin;
        let first = control.formae.apply(admin, world.request(valued("web", "first"))).await.unwrap();
        let first_of_web = first.operation.unwrap();
        world.succeeds(&first_of_web).await;
        world.apply(valued("web", "declared")).await.unwrap();
        let mut app = forma("app", 2);
        app["Resources"][1]["Properties"]["uses"]["$stack"] = "db".into();
        app["Resources"][1]["Properties"]["uses"]["$label"] = "db1".into();
        world.apply(app).await.unwrap();
        let bot = control
            .formations
            .create(admin, creation("bot", "first", RequestOptions::default()))
            .await
            .unwrap();
        world.succeeds(&bot.operation).await;

        for stack in &case.guarded {
            control.reviews.require(admin, None, stack, Requirement::default()).await.unwrap();
        }
        if case.has_stored_rule {
            control.rules.store(admin, None, "stored", "public".to_owned()).await.unwrap();
        }
        if case.has_drift {
            world.cloud().objects.get_mut(&NativeId::new("web1")).unwrap()["value"] = "by hand".into();
        }
        if case.leads_elsewhere {
            world.cloud().on_scope = Some(Box::new(|_| Ok(Scope::new("two"))));
        }
        Self { world, first_of_web, bot: bot.formation }
    }

    fn proposal(&self, case: &Case, simulate: bool) -> Proposal {
        let mut project_rules = BTreeMap::new();
        if case.has_project_rule {
            project_rules.insert("sent".to_owned(), "other".to_owned());
        }
        let Case { force, cascade, take_over, .. } = *case;
        let options = RequestOptions {
            force,
            cascade,
            take_over,
            project_rules: project_rules.into(),
            ..RequestOptions::default()
        };
        let project_id = None;
        match case.command {
            Command::Apply { stack, value } => {
                Proposal::Apply(ApplyForma { options, ..self.world.request(valued(stack, value)) })
            }
            Command::Shrink => Proposal::Apply(ApplyForma { options, ..self.world.request(forma("db", 1)) }),
            Command::Destroy(stack) => Proposal::Destroy(DestroyForma {
                project_id,
                what: DestroySelector::Stack(stack.to_owned()),
                simulate,
                options,
            }),
            Command::Move => Proposal::Move(MoveResource {
                project_id,
                source: "web1".to_owned(),
                destination: "db/".to_owned(),
                simulate,
                options,
            }),
            Command::Forget => Proposal::Forget(ForgetResources {
                project_id,
                resources: vec!["web1".to_owned()],
                simulate,
                options,
            }),
            Command::RollBack => Proposal::RollBack(RollBack {
                project_id,
                stack: "web".to_owned(),
                to: self.first_of_web.clone(),
                exclude: Vec::new(),
                force: Vec::new(),
                simulate,
                options,
            }),
            Command::CreateFormation(description) => Proposal::Deploy {
                plan: planning(None, description, options),
                name: Some("second".to_owned()),
            },
            Command::UpdateFormation(description) => {
                Proposal::Deploy { plan: planning(Some(self.bot.clone()), description, options), name: None }
            }
            Command::DeleteFormation => Proposal::DeleteFormation { id: self.bot.clone(), options },
        }
    }

    async fn preview(&self, case: &Case) -> Result<Previewed, ControlError> {
        let control = &self.world.control;
        let admin = &self.world.admin;
        Ok(match self.proposal(case, true) {
            Proposal::Apply(request) => control.formae.plan(admin, &request).await?.into(),
            Proposal::Destroy(request) => control.formae.destroy(admin, &request).await?.planned.into(),
            Proposal::Move(request) => control.state.move_resource(admin, &request).await?.planned.into(),
            Proposal::Forget(request) => {
                control.state.forget_resources(admin, &request).await?.planned.into()
            }
            Proposal::RollBack(request) => control.formae.roll_back(admin, &request).await?.planned.into(),
            Proposal::Rotate(request) => control.formae.rotate(admin, &request).await?.planned.into(),
            Proposal::Deploy { plan, .. } => {
                Previewed::from_formation(control.formations.plan_strictly(admin, plan).await?)
            }
            Proposal::DeleteFormation { id, options } => {
                Previewed::from_formation(control.formations.plan_deletion(admin, &id, &options).await?)
            }
            Proposal::Lift { .. } => unreachable!("no case lifts a requirement"),
        })
    }

    async fn submit(&self, case: &Case) -> Result<Review, ControlError> {
        let submission = Submission {
            proposal: self.proposal(case, false),
            plan_hash: None,
            environment: None,
            source: String::new(),
        };
        self.world.control.reviews.submit(&self.world.admin, submission, rendered).await
    }

    /// The plan that was started. The answer to a formation's deploy has none.
    async fn run(&self, case: &Case) -> Result<Option<PlannedForma>, ControlError> {
        let control = &self.world.control;
        let admin = &self.world.admin;
        let applied = match self.proposal(case, false) {
            Proposal::Apply(request) => control.formae.apply(admin, request).await?,
            Proposal::Destroy(request) => control.formae.destroy(admin, &request).await?,
            Proposal::Move(request) => control.state.move_resource(admin, &request).await?,
            Proposal::Forget(request) => control.state.forget_resources(admin, &request).await?,
            Proposal::RollBack(request) => control.formae.roll_back(admin, &request).await?,
            Proposal::Rotate(request) => control.formae.rotate(admin, &request).await?,
            Proposal::Deploy { plan, name: Some(name) } => {
                let request =
                    CreateFormation { template: plan.template.unwrap(), ..creation(&name, "", plan.options) };
                return control.formations.create(admin, request).await.map(|_| None);
            }
            Proposal::Deploy { plan, name: None } => {
                let request = UpdateFormation {
                    template: plan.template,
                    on_failure: plan.on_failure,
                    options: plan.options,
                    ..UpdateFormation::default()
                };
                return control.formations.update(admin, &self.bot, request).await.map(|_| None);
            }
            Proposal::DeleteFormation { id, options } => {
                return control.formations.delete(admin, &id, &options).await.map(|_| None);
            }
            Proposal::Lift { .. } => unreachable!("no case lifts a requirement"),
        };
        Ok(Some(applied.planned))
    }

    async fn approve_and_apply(&self, review: &Review) {
        let approver = self.world.approver().await;
        let reviews = &self.world.control.reviews;
        reviews.approve(&approver, &review.id, None, None).await.unwrap();
        let applied = reviews.apply(&approver, &review.id, &RequestOptions::default()).await.unwrap();
        self.world.succeeds(&applied.operation.unwrap()).await;
    }
}

fn creation(name: &str, description: &str, options: RequestOptions) -> CreateFormation {
    CreateFormation {
        project_id: None,
        name: name.to_owned(),
        template: template(description),
        metadata: None,
        parameters: None,
        on_failure: OnFailure::Continue,
        options,
    }
}

fn planning(formation_id: Option<StackId>, description: &str, options: RequestOptions) -> PlanFormation {
    PlanFormation {
        project_id: None,
        formation_id,
        template: Some(template(description)),
        revision: None,
        parameters: None,
        observe: ObservePolicy::Live,
        on_failure: OnFailure::Continue,
        options,
    }
}

fn in_full(error: &ControlError) -> Json {
    json!([error.code.as_str(), error.message, error.diagnostics])
}

/// Plays a case, and names how it ended.
async fn play(case: &Case) -> &'static str {
    let scene = Scene::from_case(case).await;
    let previewed = scene.preview(case).await;
    let submitted = scene.submit(case).await;
    let ran = scene.run(case).await;
    let preview = match previewed {
        Ok(preview) => preview,
        Err(error) => {
            let refused = ran.unwrap_err();
            assert_eq!(in_full(&submitted.unwrap_err()), in_full(&refused));
            // A destroy with dependents is refused before it is planned, so it does not get as far as its preview.
            if case.command != Command::Destroy("db") || case.cascade {
                assert_eq!(in_full(&refused), in_full(&error));
            }
            return "invalid";
        }
    };

    let has_dependents =
        preview.warnings.iter().any(|warning| warning.code == ErrorCode::DependentNotDeclared);
    let missing_flag = if has_dependents && !case.cascade {
        Some((ErrorCode::StillReferenced, "dependents"))
    } else if preview.has_drift && !case.force {
        Some((ErrorCode::Drifted, "drift"))
    } else {
        None
    };
    if let Some((code, ending)) = missing_flag {
        assert_eq!([submitted.unwrap_err().code, ran.unwrap_err().code], [code; 2]);
        return ending;
    }
    if let Some(refusal) = preview.refusals.first() {
        let refused = ran.unwrap_err();
        assert_eq!(refused.message, refusal.message);
        assert_eq!(in_full(&submitted.unwrap_err()), in_full(&refused));
        return "rejected";
    }

    let review = if preview.changes_anything {
        let review = submitted.unwrap();
        for (part, expected) in preview.rendered.as_object().unwrap() {
            assert_eq!(review.plan.as_ref().unwrap()[part], *expected, "the review's {part}");
        }
        Some(review)
    } else {
        assert!(submitted.unwrap_err().message.contains("nothing to review"));
        None
    };
    if preview.warnings.iter().any(is_about_approval) {
        assert_eq!(ran.unwrap_err().precise_code, Some(ErrorCode::ApprovalRequired));
        let Some(review) = review else { return "takeover without a change" };
        scene.approve_and_apply(&review).await;
        return if case.leads_elsewhere && case.take_over { "approved takeover" } else { "approved" };
    }
    if let Some(planned) = ran.unwrap() {
        assert_eq!(rendered(planned), preview.rendered, "the run");
    }
    "started"
}

#[test]
fn a_preview_a_review_and_a_run_get_the_same_assessment() {
    let config = Config { cases: 400, failure_persistence: None, ..Config::default() };
    let mut runner = TestRunner::new_with_rng(config, TestRng::deterministic_rng(RngAlgorithm::ChaCha));
    let endings = RefCell::new(BTreeSet::new());
    let result = runner.run(&cases(), |case| {
        let runtime =
            tokio::runtime::Builder::new_current_thread().enable_all().start_paused(true).build().unwrap();
        let ending = runtime.block_on(Box::pin(play(&case)));
        endings.borrow_mut().insert(ending);
        Ok(())
    });
    result.unwrap();
    for ending in ["invalid", "dependents", "drift", "rejected", "approved", "approved takeover", "started"] {
        assert!(endings.borrow().contains(ending), "no case ends as `{ending}`");
    }
}

fn plain(command: Command) -> Case {
    Case {
        command,
        guarded: Vec::new(),
        has_drift: false,
        leads_elsewhere: false,
        has_stored_rule: false,
        has_project_rule: false,
        force: false,
        cascade: false,
        take_over: false,
    }
}

#[tokio::test(start_paused = true)]
async fn the_review_of_a_takeover_names_every_guarded_stack_at_the_target() {
    let change = plain(Command::Apply { stack: "web", value: "other" });
    let case = Case { guarded: vec!["web", "db"], leads_elsewhere: true, take_over: true, ..change };
    let scene = Scene::from_case(&case).await;
    let review = scene.submit(&case).await.unwrap();
    assert_eq!(review.stacks, ["db", "web"]);
    scene.approve_and_apply(&review).await;
}

#[tokio::test(start_paused = true)]
async fn a_takeover_without_another_change_can_be_reviewed() {
    let unchanged = plain(Command::Apply { stack: "web", value: "declared" });
    let case = Case { guarded: vec!["db"], leads_elsewhere: true, take_over: true, ..unchanged.clone() };
    let scene = Scene::from_case(&case).await;
    scene.approve_and_apply(&scene.submit(&case).await.unwrap()).await;
    assert!(!scene.preview(&unchanged).await.unwrap().changes_anything, "the new place is recorded");
}

#[tokio::test(start_paused = true)]
async fn a_review_that_could_never_be_applied_is_refused_at_its_submission() {
    let destroy = plain(Command::Destroy("db"));
    let scene = Scene::from_case(&destroy).await;
    assert_eq!(scene.submit(&destroy).await.unwrap_err().code, ErrorCode::StillReferenced);

    let plan = planning(None, "other", RequestOptions::default());
    let proposal = Proposal::Deploy { plan, name: Some("bot".to_owned()) };
    let submission = Submission { proposal, plan_hash: None, environment: None, source: String::new() };
    let refused = scene.world.control.reviews.submit(&scene.world.admin, submission, rendered).await;
    assert_eq!(refused.unwrap_err().code, ErrorCode::NameConflict);
}
