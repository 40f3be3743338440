//! Two guarded stacks share a place, and each updates its own objects with the approval of its own team.

use crate::Paused;
use crate::effects::{site, with};
use crate::roles::member;
use crate::world::{Cloud, World, forma};
use formwork_control::{
    ControlError, DestroyForma, DestroySelector, Principal, Proposal, RequestOptions, Requirement, Review,
    Submission,
};
use formwork_core_model::{ErrorCode, Json};
use formwork_store::{DomainTx, ListQuery, MemOptions, MemStore, ObjectChange, Store};
use serde_json::json;
use std::sync::Arc;

/// A stack at the target of `account`.
fn in_account(stack: &str, count: usize) -> Json {
    let mut forma = with(forma(stack, count), "/Targets", site("account")["Targets"].clone());
    for resource in forma["Resources"].as_array_mut().unwrap() {
        resource["Target"] = "account".into();
    }
    forma
}

fn updated_web() -> Json {
    with(in_account("web", 1), "/Resources/0/Properties/value", "changed".into())
}

struct Teams {
    world: World,
    store: Arc<MemStore>,
    web_approver: Principal,
}

impl Teams {
    /// `uses` is a property of the resource of `api`.
    async fn new(uses: Json, of_web: Requirement) -> Self {
        let clock = Arc::new(Paused(tokio::time::Instant::now()));
        let store = Arc::new(MemStore::new(MemOptions { clock: clock.clone(), ..MemOptions::default() }));
        let world = World::over(store.clone(), clock, Cloud::default()).await;
        world.apply(in_account("web", 1)).await.unwrap();
        world.apply(with(in_account("api", 1), "/Resources/0/Properties/uses", uses)).await.unwrap();
        for (stack, requirement) in [("web", of_web), ("api", Requirement::default())] {
            world.control.reviews.require(&world.admin, None, stack, requirement).await.unwrap();
        }
        let web_approver = member(&world, "lead", "approver:web*").await;
        Self { world, store, web_approver }
    }

    async fn independent() -> Self {
        Self::new("nothing".into(), Requirement::default()).await
    }

    async fn submit(&self, proposal: Proposal) -> Review {
        let submission = Submission { proposal, plan_hash: None, environment: None, source: String::new() };
        self.world.control.reviews.submit(&self.world.admin, submission, |_| Json::Null).await.unwrap()
    }

    /// Has the approver of `web` approve a forma's plan.
    async fn approve(&self, forma: Json) -> Result<Review, ControlError> {
        let review = self.submit(Proposal::Apply(self.world.request(forma))).await;
        self.world.control.reviews.approve(&self.web_approver, &review.id, None, None).await
    }

    /// The message with which that fails.
    async fn refusal(&self, forma: Json) -> String {
        let error = self.approve(forma).await.unwrap_err();
        assert_eq!(error.code, ErrorCode::Forbidden, "{error}");
        error.message
    }

    async fn apply(&self, review: &Review) -> Review {
        let options = RequestOptions::default();
        self.world.control.reviews.apply(&self.world.admin, &review.id, &options).await.unwrap()
    }
}

#[tokio::test(start_paused = true)]
async fn a_stacks_own_approver_suffices_for_an_update_but_not_for_a_create_or_a_delete() {
    let teams = Teams::independent().await;
    let direct = teams.world.apply(updated_web()).await.unwrap_err();
    assert!(direct.message.starts_with("Approval is required to change `web`."), "{direct}");

    let with_create = with(in_account("web", 2), "/Resources/0/Properties/value", "changed".into());
    assert_eq!(
        teams.refusal(with_create).await,
        "Forbidden: this also needs `stacks:ApprovePlan` on `api`, which requires approval. `web0` would change the same \
         place, through the target `account`. Ask someone who may approve both `api` and `web`."
    );
    let what = DestroySelector::Stack("web".to_owned());
    let destroy =
        DestroyForma { project_id: None, what, simulate: false, options: RequestOptions::default() };
    assert_eq!(teams.submit(Proposal::Destroy(destroy)).await.stacks, ["api", "web"]);

    // The approver may apply no stack, and the target is also that of `api`.
    let id = teams.approve(updated_web()).await.unwrap().id;
    let options = RequestOptions::default();
    let applied = teams.world.control.reviews.apply(&teams.web_approver, &id, &options).await.unwrap();
    teams.world.succeeds(&applied.operation.unwrap()).await;
    assert!(teams.world.cloud().objects.values().any(|object| object["value"] == "changed"));
}

#[tokio::test(start_paused = true)]
async fn an_object_that_another_guarded_stack_refers_to_or_names_needs_its_approval_too() {
    let reference = json!({ "$res": true, "$label": "web0", "$type": "MEM::Test::Thing", "$stack": "web", "$property": "uses" });
    for uses in [reference, "web0".into()] {
        let refusal = Teams::new(uses, Requirement::default()).await.refusal(updated_web()).await;
        assert!(
            refusal.contains("on `api`, which requires approval. One of its resources uses `web0`."),
            "{refusal}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn self_approval_does_not_extend_to_the_place_of_a_stack_that_forbids_it() {
    let teams =
        Teams::new("nothing".into(), Requirement { allow_self: true, ..Requirement::default() }).await;
    let refusal = teams.refusal(updated_web()).await;
    assert!(refusal.contains("a stack that allows self-approval"), "{refusal}");
}

#[tokio::test(start_paused = true)]
async fn the_requirement_of_an_earlier_release_covers_updates_until_its_approvers_relax_it() {
    let teams = Teams::independent().await;
    let query = ListQuery::of_type("approval_requirements");
    let object = teams.store.reader().objects(&query).await.unwrap().items.remove(0);
    let doc = with(object.doc, "/stacks/api", json!({ "allow_self": false }));
    let change =
        ObjectChange { id: object.id, expected_version: None, doc, keys: Vec::new(), links: Vec::new() };
    let job = Box::new(|tx: &mut dyn DomainTx| tx.update(change).map(|_| Json::Null));
    teams.store.domain(None, None, job).await.unwrap();

    let reviews = &teams.world.control.reviews;
    let relaxed = Requirement { allow_own_updates: Some(true), ..Requirement::default() };
    reviews.require(&teams.world.admin, None, "api", Requirement::default()).await.unwrap();
    let weakening = reviews.require(&teams.world.admin, None, "api", relaxed).await.unwrap_err();
    assert_eq!(weakening.precise_code, Some(ErrorCode::ApprovalRequired));
    let refusal = teams.refusal(updated_web()).await;
    assert!(refusal.contains("on `api`") && refusal.contains("--allow-own-updates"), "{refusal}");

    let lift = Proposal::Lift { project_id: None, stack: "api".to_owned(), remaining: Some(relaxed) };
    let lift = teams.submit(lift).await;
    reviews.approve(&teams.world.approver().await, &lift.id, None, None).await.unwrap();
    teams.apply(&lift).await;
    teams.approve(updated_web()).await.unwrap();

    // Tightening it again needs no review.
    let strict = Requirement { allow_own_updates: Some(false), ..Requirement::default() };
    reviews.require(&teams.world.admin, None, "api", strict).await.unwrap();
    assert!(teams.refusal(updated_web()).await.contains("on `api`"));
}
