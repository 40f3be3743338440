//! A formation's return to a revision deletes no object that has gained data.

use super::{Bench, THING};
use formwork_control::{
    ControlError, CreateFormation, ObservePolicy, PlanFormation, RequestOptions, TemplateInput,
    UpdateFormation,
};
use formwork_core_model::{ErrorCode, OnFailure, StackId};
use serde_json::json;

/// A template with a thing for each name.
fn template(names: &[&str]) -> TemplateInput {
    let mut resources =
        json!({ "here": { "type": "target", "properties": { "namespace": "MEM", "config": {} } } });
    for name in names {
        resources[name] =
            json!({ "type": THING, "target": "here", "properties": { "name": name, "value": "1" } });
    }
    TemplateInput::Json(json!({ "resources": resources }))
}

fn forcing(ids: &[&str]) -> RequestOptions {
    RequestOptions { forced: ids.iter().map(ToString::to_string).collect(), ..RequestOptions::default() }
}

struct Formation {
    bench: Bench,
    id: StackId,
}

impl Formation {
    /// Its first revision has `web`, and its second adds some things.
    async fn adding(names: &[&str]) -> Self {
        let bench = Bench::new().await;
        let request = CreateFormation {
            project_id: None,
            name: "shop".to_owned(),
            template: template(&["web"]),
            metadata: None,
            parameters: None,
            on_failure: OnFailure::Continue,
            options: RequestOptions::default(),
        };
        let created = bench.world.control.formations.create(&bench.world.admin, request).await.unwrap();
        bench.world.succeeds(&created.operation).await;
        let formation = Self { bench, id: created.formation };
        formation.deploy(&[names, &["web"]].concat()).await;
        formation
    }

    async fn update(&self, request: UpdateFormation) -> Result<(), ControlError> {
        let world = &self.bench.world;
        world
            .succeeds(&world.control.formations.update(&world.admin, &self.id, request).await?.operation)
            .await;
        Ok(())
    }

    async fn deploy(&self, names: &[&str]) {
        self.update(UpdateFormation { template: Some(template(names)), ..UpdateFormation::default() })
            .await
            .unwrap();
    }

    async fn go_back(&self, forced: &[&str]) -> Result<(), ControlError> {
        self.update(UpdateFormation {
            revision: Some(1),
            options: forcing(forced),
            ..UpdateFormation::default()
        })
        .await
    }

    async fn go_back_by_saved_plan(&self, forced: &[&str]) -> Result<(), ControlError> {
        let world = &self.bench.world;
        let request = PlanFormation {
            project_id: None,
            formation_id: Some(self.id.clone()),
            template: None,
            revision: Some(1),
            parameters: None,
            observe: ObservePolicy::Live,
            on_failure: OnFailure::Continue,
            options: forcing(forced),
        };
        let saved = world.control.formations.save_plan(&world.admin, request).await?;
        let options = RequestOptions::default();
        let deploy = world.control.formations.apply_plan(&world.admin, saved.hash, None, &options).await?;
        world.succeeds(&deploy.operation).await;
        Ok(())
    }
}

#[tokio::test(start_paused = true)]
async fn a_return_deletes_an_object_with_data_only_if_it_is_forced_by_its_id() {
    let formation = Formation::adding(&["box", "plain"]).await;
    for forced in [&[][..], &["plain"]] {
        let error = formation.go_back(forced).await.unwrap_err();
        assert_eq!(error.message, "Cannot return to revision 1. Nothing was changed.");
        let [loss] = &error.diagnostics[..] else { panic!("{error:?}") };
        assert_eq!(loss.precise_code, Some(ErrorCode::UnmanagedContents));
        assert_eq!(
            loss.message,
            "Cannot roll back `box`: it has gained data. Deleting `box` also deletes 1 unmanaged object: letter"
        );
        assert_eq!(formation.bench.objects(), "box=1 plain=1 web=1");
    }
    formation.go_back(&["box"]).await.unwrap();
    assert_eq!(formation.bench.objects(), "web=1");
}

#[tokio::test(start_paused = true)]
async fn a_saved_return_deletes_an_object_with_data_only_if_it_was_planned_with_force() {
    let formation = Formation::adding(&["box"]).await;
    let error = formation.go_back_by_saved_plan(&[]).await.unwrap_err();
    assert_eq!(error.diagnostics[0].precise_code, Some(ErrorCode::UnmanagedContents));
    assert_eq!(formation.bench.objects(), "box=1 web=1");
    formation.go_back_by_saved_plan(&["box"]).await.unwrap();
    assert_eq!(formation.bench.objects(), "web=1");
}

#[tokio::test(start_paused = true)]
async fn a_return_deletes_a_new_object_without_data() {
    let formation = Formation::adding(&["plain"]).await;
    formation.go_back(&[]).await.unwrap();
    assert_eq!(formation.bench.objects(), "web=1");
}

#[tokio::test(start_paused = true)]
async fn a_template_deletes_an_object_with_data_that_it_omits() {
    let formation = Formation::adding(&["box"]).await;
    formation.deploy(&["web"]).await;
    assert_eq!(formation.bench.objects(), "web=1");
}
