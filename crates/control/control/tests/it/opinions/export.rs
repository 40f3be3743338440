//! The rights that an export needs, and the secrets that it is given.

use super::{Scene, forma, to};
use crate::effects::{allow, missing, with};
use crate::world::World;
use formwork_control::{ControlError, Principal, Role};
use formwork_core_model::{ErrorCode, Json, Path};
use formwork_forma_model::export::{Declaration, DeclaredLeaf, Export, Exporter, StackSnapshot};
use formwork_iam::{Layer, Policy, PolicyDocument, Subject};
use serde_json::json;
use std::sync::Arc;

/// An exporter whose notes say which secrets it has.
const SPY: Exporter = |stack: &StackSnapshot| {
    let mut notes = Vec::new();
    if stack.resources[0].current.as_ref().is_some_and(|object| object.private.is_some()) {
        notes.push("private bytes".to_owned());
    }
    let token = stack.targets[0].config.at(&Path::of(["Token"]));
    if let Some(Declaration::Leaf(DeclaredLeaf::Secret { value: Some(token), .. })) = token {
        notes.push(token.expose().as_str().unwrap().to_owned());
    }
    Ok(Export { notes, ..Export::default() })
};

/// A forma whose target has a secret.
fn with_token(resources: &Json) -> Json {
    let token = json!({ "$value": "hush-hush", "$visibility": "Opaque", "$strategy": "Update" });
    with(forma(resources), "/Targets/0/Config/Token", token)
}

impl Scene {
    async fn start_forma(&self, forma: Json) -> formwork_core_model::OperationId {
        let request =
            World::reconciling(formwork_forma_model::wire::from_json(forma, &self.project).unwrap());
        self.control.formae.apply(&self.admin, request).await.unwrap().operation.unwrap()
    }

    async fn export(&self, stack: &str, statements: &[Json]) -> Result<Vec<String>, ControlError> {
        let document = PolicyDocument::parse(&json!({ "statement": statements })).unwrap();
        let layer = Layer::Policies(vec![Policy { id: "p".to_owned(), document: Some(Arc::new(document)) }]);
        let subject = Arc::new(Subject::new(layer));
        let caller = Principal { actor: "leaver".into(), role: Role::User, subject, ..self.admin.clone() };
        Ok(self.control.state.export(&caller, None, stack, Some(SPY)).await?.notes)
    }
}

/// INV-9.
#[tokio::test(start_paused = true)]
async fn an_export_gives_only_the_secrets_that_its_caller_may_read_and_is_audited() {
    let own = json!({ "a": { "name": "a" } });
    let scene = Scene::with(&own).await;
    scene.control.operations.wait(&scene.start_forma(with_token(&own)).await).await.unwrap();
    let borrower = with_token(&json!({ "b": { "name": "b", "key": to("a", "token") } }));
    let borrower = with(with(borrower, "/Stacks/0/Label", "t".into()), "/Resources/0/Stack", "t".into());
    scene.control.operations.wait(&scene.start_forma(borrower).await).await.unwrap();
    scene.calls();

    let lists = allow("stacks:ListStacks", "stack:*");
    let reads = |stack: &str| allow("stack-secrets:ReadStackSecrets", &format!("stack:{stack}"));
    let of_s = ["stack-secrets:ReadStackSecrets stack:s"];
    assert_eq!(
        missing(scene.export("s", &[lists.clone(), allow("stacks:PlanStack", "stack:*")]).await),
        of_s
    );
    assert_eq!(missing(scene.export("t", &[lists.clone(), reads("t")]).await), of_s);
    let one_stack = [allow("stacks:*", "stack:s")];
    assert_eq!(missing(scene.export("s", &one_stack).await), ["targets:UseTarget target:here"]);

    assert_eq!(scene.export("s", &[lists, reads("s")]).await.unwrap(), ["private bytes"]);
    assert_eq!(
        scene.export("t", &[allow("stacks:*", "stack:*")]).await.unwrap(),
        ["private bytes", "hush-hush"]
    );
    assert_eq!(scene.calls(), [""; 0]);

    let log = scene.control.audit_log.entries(&scene.admin, None, 100, 0).await.unwrap().items;
    let allowed = log.iter().rev().filter(|entry| entry.actor == "leaver" && entry.allowed);
    assert_eq!(allowed.map(|entry| entry.subject.as_str()).collect::<Vec<_>>(), ["s", "s", "t"]);
    assert!(!format!("{log:?}").contains("hush-hush"));
}

#[tokio::test(start_paused = true)]
async fn a_stack_is_not_exported_during_an_operation() {
    let scene = Scene::with(&json!({ "a": { "name": "a" } })).await;
    scene.start_forma(forma(&json!({ "a": { "name": "a" }, "b": { "value": "slow" } }))).await;
    let refused = scene.export("s", &[allow("stacks:*", "stack:*")]).await.unwrap_err();
    assert_eq!(refused.code, ErrorCode::OperationInProgress);
}
