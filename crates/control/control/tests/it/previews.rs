//! A preview fails for the reasons that its run would.

use crate::MINUTE;
use crate::world::{Cloud, Sealed as _, World, forma};
use formwork_control::{ApplyForma, Decisions, DestroyForma, DestroySelector, PlannedForma, RequestOptions};
use formwork_core_model::{ErrorCode, Json};
use formwork_plugin::Operation;
use formwork_scripted_plugin::How;
use tokio::time::sleep;

fn codes(planned: &PlannedForma) -> Vec<&str> {
    planned.refusals.iter().map(|refusal| refusal.code.as_str()).collect()
}

impl World {
    fn deciding(&self, forma: Json, decisions: &Decisions) -> ApplyForma {
        let options = RequestOptions { decisions: decisions.clone(), ..RequestOptions::default() };
        ApplyForma { options, ..self.request(forma) }
    }

    async fn previewed(&self, forma: Json, decisions: &Decisions) -> PlannedForma {
        self.control.formae.plan(&self.admin, &self.deciding(forma, decisions)).await.unwrap()
    }

    async fn destroy_previewed(&self, stack: &str) -> PlannedForma {
        let what = DestroySelector::Stack(stack.to_owned());
        let options = RequestOptions::default();
        let request = DestroyForma { project_id: None, what, simulate: true, options };
        self.control.formae.destroy(&self.admin, &request).await.unwrap().planned
    }
}

#[tokio::test(start_paused = true)]
async fn a_preview_names_the_operation_that_holds_its_stack() {
    let world = World::with(Cloud::default(), forma("a", 1)).await;
    let formae = &world.control.formae;
    let none = Decisions::new();
    world.provider.next(Operation::Create, "a1", How::Slow(MINUTE / 2));
    let running = formae.apply(&world.admin, world.request(forma("a", 2))).await.unwrap().operation.unwrap();
    sleep(MINUTE / 4).await;

    let refused = formae.apply(&world.admin, world.request(forma("a", 2))).await.unwrap_err();
    let (saved, _) = formae.seal_plan(&world.admin, &world.request(forma("a", 2))).await.sealed();
    for planned in [world.previewed(forma("a", 2), &none).await, world.destroy_previewed("a").await, saved] {
        assert_eq!(codes(&planned), [refused.code.as_str()]);
        let warning = planned.warnings.last().unwrap();
        assert_eq!(warning.precise_code, Some(ErrorCode::UnfinishedOperation));
        assert!(warning.message.contains(running.as_str()), "{warning:?}");
    }
    assert_eq!(codes(&world.previewed(forma("b", 1), &none).await), [""; 0]);

    world.succeeds(&running).await;
    let planned = world.previewed(forma("a", 3), &none).await;
    assert!(planned.refusals.is_empty() && planned.warnings.is_empty(), "{planned:?}");
}

#[tokio::test(start_paused = true)]
async fn a_create_of_unknown_outcome_fails_a_preview_until_it_is_decided() {
    let world = World::with(Cloud::default(), forma("a", 1)).await;
    let formae = &world.control.formae;
    world.provider.next(Operation::Create, "a1", How::Lost);
    let failed = formae.apply(&world.admin, world.request(forma("a", 2))).await.unwrap().operation.unwrap();
    world.control.operations.wait(&failed).await.unwrap();
    sleep(2 * MINUTE).await;

    let adopting = |id: &str| Decisions::from([("a1".to_owned(), Some(id.into()))]);
    for planned in
        [world.previewed(forma("a", 2), &Decisions::new()).await, world.destroy_previewed("a").await]
    {
        assert_eq!(codes(&planned), [ErrorCode::OutcomeUnknown.as_str()]);
        let message = &planned.refusals[0].message;
        assert!(message.contains("--adopt a1=ID") && message.contains("--discard a1"), "{message}");
    }
    // A plan file gets its decisions when it is applied.
    let (saved, _) = formae.seal_plan(&world.admin, &world.request(forma("a", 2))).await.sealed();
    assert_eq!((codes(&saved).len(), saved.warnings[0].code), (0, ErrorCode::OutcomeUnknownDiagnostic));

    let wrong = adopting("nothing");
    let refused = formae.apply(&world.admin, world.deciding(forma("a", 2), &wrong)).await.unwrap_err();
    assert_eq!(world.previewed(forma("a", 2), &wrong).await.refusals[0].message, refused.message);

    let right = adopting("a1");
    let planned = world.previewed(forma("a", 2), &right).await;
    assert!(planned.refusals.is_empty() && planned.warnings.is_empty(), "{planned:?}");
    let applied = formae.apply(&world.admin, world.deciding(forma("a", 2), &right)).await.unwrap();
    world.succeeds(&applied.operation.unwrap()).await;
}
