//! Another stack creates an object while the operation that was to create it is interrupted.

use super::provider::{PLAIN, Stall};
use super::{Scene, plugins, site};
use crate::world::open;
use formwork_core_model::{Json, OperationId};
use serde_json::json;
use std::time::Duration;

impl Scene {
    /// Starts an apply, and replaces the process while its first create hangs.
    async fn interrupt(&mut self, forma: Json, stall: Stall) -> OperationId {
        self.disk.files().stall = Some(stall);
        let operation = self.start(forma).await;
        tokio::time::sleep(Duration::from_secs(1)).await;
        self.world.control.instance.shutdown(Duration::ZERO).await;
        self.disk.files().stall = None;
        self.world.control =
            open("unused", self.store.clone(), self.clock.clone(), plugins(&self.disk)).await.0;
        operation
    }

    async fn resume(&self) {
        assert_eq!(self.world.control.instance.recover(&|_| true).await.unwrap().len(), 1);
    }

    async fn add_y_to_prod(&self) {
        let files = [(PLAIN, "ledger", "x", "live"), (PLAIN, "added", "y", "live")];
        self.world.apply(site("prod", "one", &files)).await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn a_resumed_operation_starts_no_create_of_an_object_that_has_got_an_owner() {
    let mut scene = Scene::new().await;
    let files = [(PLAIN, "base", "b", "test"), (PLAIN, "slow", "s", "test"), (PLAIN, "own", "y", "test")];
    scene.world.apply(site("dev", "one", &files[..1])).await.unwrap();
    let mut dev = site("dev", "one", &files);
    dev["Resources"][2]["DependsOn"] =
        json!([{ "$res": true, "$label": "slow", "$type": PLAIN, "$stack": "dev" }]);
    let operation = scene.interrupt(dev, Stall::BeforeWrite).await;
    scene.add_y_to_prod().await;

    scene.resume().await;
    let failure = scene.failure(&operation).await;
    assert!(failure.contains("`own` was not created, because it would overwrite"), "{failure}");
    assert_eq!(scene.values(), json!({ "one/b": "test", "one/s": "test", "one/x": "live", "one/y": "live" }));
}

#[tokio::test(start_paused = true)]
async fn a_create_in_flight_is_not_repeated_once_its_object_has_an_owner() {
    let mut scene = Scene::new().await;
    let files = [(PLAIN, "base", "b", "test"), (PLAIN, "own", "y", "test")];
    let base = site("dev", "one", &files[..1]);
    scene.world.apply(base.clone()).await.unwrap();
    let operation = scene.interrupt(site("dev", "one", &files), Stall::BeforeWrite).await;
    scene.add_y_to_prod().await;

    scene.resume().await;
    let failure = scene.failure(&operation).await;
    assert!(failure.contains("`own` was not sent again, because it would overwrite"), "{failure}");
    // Removing the resource first tries to resolve its create.
    assert!(scene.failure(&scene.start(base).await).await.contains("is not known"));
    assert_eq!(scene.values(), json!({ "one/b": "test", "one/x": "live", "one/y": "live" }));
}

#[tokio::test(start_paused = true)]
async fn a_create_that_was_sent_does_not_take_its_own_object_for_that_of_another() {
    let mut scene = Scene::new().await;
    let files = [(PLAIN, "base", "b", "1"), (PLAIN, "config", "./c", "1")];
    scene.world.apply(site("first", "two", &files[1..])).await.unwrap();
    scene.disk.files().directory = "elsewhere/";
    scene.world.apply(site("second", "two", &files[..1])).await.unwrap();
    let operation = scene.interrupt(site("second", "two", &files), Stall::AfterWrite).await;

    scene.resume().await;
    scene.world.succeeds(&operation).await;
    assert_eq!(scene.values()["elsewhere/two/./c"], "1");
}
