//! Who sees the objects of a call, how they are named, and who approves their changes.

use super::{BUCKET, GROUP_TYPES, SINGLE, Server};
use formwork_control::{
    BlameQuery, CommandQuery, HistoryFilter, Proposal, Requirement, ResourceFilter, Submission,
};
use formwork_core_model::{ErrorCode, Json};
use formwork_model::module_call::MODULE_TYPE;
use serde_json::json;

#[tokio::test(start_paused = true)]
async fn objects_are_shown_only_to_those_who_may_plan_their_stack() {
    let server = Server::allowing(MODULE_TYPE, &["*"]).await;
    let control = &server.control;
    let reader = server.developer_with(&[json!({ "effect": "Deny", "action": ["stacks:PlanStack"] })]);
    let search =
        ResourceFilter { objects: true, search: Some(BUCKET.to_owned()), ..ResourceFilter::default() };
    let call = BlameQuery { address: "a".to_owned(), ..BlameQuery::default() };
    let object = BlameQuery { address: format!("a/{BUCKET}"), ..BlameQuery::default() };
    let filter = HistoryFilter { resource: Some(object.address.clone()), ..HistoryFilter::default() };
    for (principal, count, refusal) in [(&server.admin, 1, None), (&reader, 0, Some(ErrorCode::Forbidden))] {
        assert_eq!(control.state.entries(principal, None, None, None).await.unwrap()[0].objects.len(), count);
        assert_eq!(control.overview.resources(principal, &search, 10, 0).await.unwrap().total, count);
        assert_eq!(control.history.blame(principal, &call).await.unwrap().objects.len(), count);
        assert_eq!(control.history.blame(principal, &object).await.err().map(|error| error.code), refusal);
        let history = control.history.commands(principal, &CommandQuery::default(), &filter, 10).await;
        assert_eq!(history.err().map(|error| error.code), refusal);
    }
}

#[tokio::test(start_paused = true)]
async fn an_address_needs_its_call_only_if_several_have_it() {
    let server = Server::allowing(MODULE_TYPE, &["*"]).await;
    let state = &server.control.state;
    let found = state.entries(&server.admin, None, None, Some(BUCKET)).await.unwrap();
    assert_eq!(found[0].label, format!("a/{BUCKET}"));
    server.apply(&server.admin, ("b", "other"), &[]).await.unwrap();
    let error = state.entries(&server.admin, None, None, Some(BUCKET)).await.unwrap_err();
    assert!(error.message.contains("`a/a/cloud_bucket.this`, `b/b/cloud_bucket.this`"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn a_review_counts_the_objects_of_a_call() {
    let server = Server::allowing(MODULE_TYPE, &["*"]).await;
    let proposal = Proposal::Apply(server.request(("a", "other")));
    let submission = Submission { proposal, plan_hash: None, environment: None, source: String::new() };

    let review = server.control.reviews.submit(&server.admin, submission, |_| Json::Null).await.unwrap();

    assert_eq!(json!(review.changes), json!({ "replace": 1, "update": 1 }));
}

#[tokio::test(start_paused = true)]
async fn a_status_lists_objects_only_for_those_who_may_plan_their_stack() {
    let server = Server::allowing(MODULE_TYPE, &["*"]).await;
    let control = &server.control;
    let denied = json!({ "effect": "Deny", "action": ["stacks:PlanStack", "stacks:ApplyStack"] });
    let reader = server.developer_with(&[denied]);
    let id = control.overview.stacks(&server.admin, None).await.unwrap().remove(0).last_operation.unwrap().id;
    let id = formwork_core_model::OperationId::from(id);
    for (principal, expected) in [(&server.admin, vec![BUCKET]), (&reader, Vec::new())] {
        let updates = control.operations.command(principal, &id).await.unwrap().updates.unwrap();
        let listed = updates.iter().filter(|update| update.is_listed);
        assert_eq!(listed.filter_map(|update| update.address.as_deref()).collect::<Vec<_>>(), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn a_guarded_stack_that_names_an_object_of_a_call_approves_a_change_of_its_safeguard() {
    for (used, expected) in [("bucket-1", &["a", "b"][..]), ("unrelated", &["a"])] {
        let mut server = Server::allowing(MODULE_TYPE, &["*"]).await;
        server.apply(&server.admin, ("a", "identified"), &[]).await.unwrap();
        let mut protected = server.forma(("a", "identified"));
        protected["Resources"][0]["Protect"] = true.into();
        server.type_name = SINGLE;
        server.apply(&server.admin, ("b", used), &[]).await.unwrap();
        let reviews = &server.control.reviews;
        for stack in ["a", "b"] {
            reviews.require(&server.admin, None, stack, Requirement::default()).await.unwrap();
        }

        let proposal = Proposal::Apply(server.request_of(protected));
        let submission = Submission { proposal, plan_hash: None, environment: None, source: String::new() };
        let review = reviews.submit(&server.admin, submission, |_| Json::Null).await.unwrap();

        assert_eq!(review.stacks, expected, "{used}");
    }
}

#[tokio::test(start_paused = true)]
async fn every_kind_of_group_shows_its_objects_without_the_marks_for_the_planner() {
    for type_name in GROUP_TYPES {
        let server = Server::allowing(type_name, &["*"]).await;
        server.apply(&server.admin, ("a", "sealed"), &[]).await.unwrap();
        let shown = server.control.state.entries(&server.admin, None, None, Some("a")).await.unwrap();
        let expected = json!({ "resources": { BUCKET: { "name": "sealed" } } });
        assert_eq!(shown[0].attributes, Some(expected), "{type_name}");
    }
}
