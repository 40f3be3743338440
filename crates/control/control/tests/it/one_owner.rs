//! No delete is sent for an object that another resource has. The provider's create overwrites an object of the same
//! name, and its type does not say that the name is its id, so only the run shows that two resources have one object.

use crate::world::{Cloud, World, forma};
use formwork_control::{ApplyForma, DestroySelector, ForgetResources, RequestOptions};
use formwork_core_model::{ErrorCode, Event, Json, OnFailure, OperationErrorCode, OperationStatus};
use formwork_plugin::{Operation, Scope};
use formwork_scripted_plugin::How;
use serde_json::json;

/// A forma of one stack and one target, with resources as `(label, name, value)`.
fn declaring(stack: &str, (target, host): (&str, &str), resources: &[(&str, &str, &str)]) -> Json {
    let mut declared = forma(stack, resources.len());
    declared["Targets"] = json!([{ "Label": target, "Namespace": "MEM", "Config": { "Host": host } }]);
    for (at, (label, name, value)) in resources.iter().enumerate() {
        let resource = &mut declared["Resources"][at];
        resource["Label"] = json!(label);
        resource["Target"] = json!(target);
        resource["Properties"] = json!({ "name": name, "value": value });
    }
    declared
}

const HERE: (&str, &str) = ("here", "one");
const OLD: &[(&str, &str, &str)] = &[("old", "x", "1")];

/// The object of [`OLD`] under a new label, and a second resource. The mistaken alias keeps the plan from moving it.
fn relabelled_unnoticed() -> Json {
    let mut declared = declaring("a", HERE, &[("new", "x", "1"), ("bad", "y", "1")]);
    declared["Resources"][0]["Alias"] = json!("misspelt");
    declared
}

/// A cloud in which the first letter of a host names its place.
fn with_scopes() -> Cloud {
    let scope = |config: &Json| Ok(Scope::new(&config["Host"].as_str().unwrap()[..1]));
    Cloud { on_scope: Some(Box::new(scope)), ..Cloud::default() }
}

impl World {
    /// Runs an apply to its end. Returns its status, and the notes and failures of its events.
    async fn run_and_tell(&self, request: ApplyForma) -> (OperationStatus, String) {
        let operation = self.control.formae.apply(&self.admin, request).await.unwrap().operation.unwrap();
        let operations = &self.control.operations;
        operations.wait(&operation).await.unwrap();
        let events = operations.progress(&self.admin, &operation, 0, 100).await.unwrap().1;
        let words = |event: Event| event.note.or(event.failure.map(|failure| failure.message));
        let told: Vec<String> =
            events.into_iter().filter(|event| event.subject.is_some()).filter_map(words).collect();
        (operations.record(&self.admin, &operation).await.unwrap().status, told.join("\n"))
    }

    async fn owners_in_state(&self) -> Vec<String> {
        let entries = self.control.state.entries(&self.admin, None, None, None).await.unwrap();
        entries.iter().map(|entry| format!("{}/{}@{}", entry.stack, entry.label, entry.target)).collect()
    }

    fn deletes(&self) -> usize {
        self.provider.calls(Operation::Delete)
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_label_with_a_new_value_keeps_the_object() {
    let world = World::with(Cloud::default(), declaring("a", HERE, OLD)).await;
    let ran = world.run_and_tell(world.request(declaring("a", HERE, &[("new", "x", "2")]))).await;
    assert_eq!(ran, (OperationStatus::Succeeded, "forgotten, because `new` has the same object".to_owned()));
    assert_eq!((world.deletes(), world.owners_in_state().await), (0, vec!["a/new@here".to_owned()]));
}

#[tokio::test(start_paused = true)]
async fn a_rollback_keeps_an_object_that_an_older_resource_has() {
    let world = World::with(Cloud::default(), declaring("a", HERE, OLD)).await;
    world.provider.next(
        Operation::Create,
        "bad",
        How::Refuse(OperationErrorCode::InvalidRequest, "no".into()),
    );
    let request = world.request(relabelled_unnoticed());
    let (status, told) = world.run_and_tell(ApplyForma { on_failure: OnFailure::RollBack, ..request }).await;
    assert_eq!(status, OperationStatus::Failed);
    assert!(told.contains("forgotten, because `old` has the same object"), "{told}");
    assert_eq!((world.deletes(), world.owners_in_state().await), (0, vec!["a/old@here".to_owned()]));
}

#[tokio::test(start_paused = true)]
async fn the_plan_after_a_failed_apply_says_that_the_old_resource_is_only_forgotten() {
    let world = World::with(Cloud::default(), declaring("a", HERE, OLD)).await;
    world.provider.next(
        Operation::Create,
        "bad",
        How::Refuse(OperationErrorCode::InvalidRequest, "no".into()),
    );
    let edited = relabelled_unnoticed();
    assert_eq!(world.run_and_tell(world.request(edited.clone())).await.0, OperationStatus::Failed);

    let planned = world.control.formae.plan(&world.admin, &world.request(edited.clone())).await.unwrap();
    let warnings: Vec<&str> = planned.warnings.iter().map(|warning| warning.message.as_str()).collect();
    assert_eq!(warnings, ["`old` is only forgotten, and not deleted: `new` has the same object"]);
    world.apply(edited).await.unwrap();
    assert_eq!((world.deletes(), world.provider.names()), (0, vec!["x".to_owned(), "y".to_owned()]));
}

#[tokio::test(start_paused = true)]
async fn only_the_last_of_several_owners_deletes_the_object() {
    let world = World::with(with_scopes(), declaring("a", HERE, OLD)).await;
    world.apply(declaring("b", ("twin", "other"), &[("p", "x", "1"), ("q", "x", "1")])).await.unwrap();
    world.destroy(DestroySelector::Stack("a".to_owned())).await;
    assert_eq!(world.deletes(), 0);
    world.destroy(DestroySelector::Stack("b".to_owned())).await;
    assert_eq!((world.deletes(), world.provider.names().len()), (1, 0));
}

#[tokio::test(start_paused = true)]
async fn the_same_id_in_another_place_is_deleted() {
    for cloud in [with_scopes(), Cloud::default()] {
        let world = World::with(cloud, declaring("dev", HERE, OLD)).await;
        world.apply(declaring("prod", ("far", "two"), OLD)).await.unwrap();
        world.destroy(DestroySelector::Stack("dev".to_owned())).await;
        assert_eq!(world.deletes(), 1);
    }
}

#[tokio::test(start_paused = true)]
async fn in_an_uncertain_place_nothing_is_deleted_or_forgotten_until_the_user_decides() {
    let world = World::with(Cloud::default(), declaring("a", HERE, OLD)).await;
    let moved = declaring("a", ("there", "one.example"), OLD);
    let (status, told) = world.run_and_tell(world.request(moved.clone())).await;
    assert_eq!(status, OperationStatus::Failed);
    assert!(told.contains("`formwork state rm old@here`"), "{told}");
    assert_eq!(world.owners_in_state().await.len(), 2);

    let refused = world.apply(moved.clone()).await.unwrap_err();
    assert_eq!(refused.diagnostics[0].precise_code, Some(ErrorCode::SharedObject));

    let request = ForgetResources {
        project_id: None,
        resources: vec!["old@here".to_owned()],
        simulate: false,
        options: RequestOptions::default(),
    };
    let forgotten = world.control.state.forget_resources(&world.admin, &request).await.unwrap();
    world.succeeds(&forgotten.operation.unwrap()).await;
    world.apply(moved).await.unwrap();
    assert_eq!((world.deletes(), world.owners_in_state().await), (0, vec!["a/old@there".to_owned()]));
}
