//! A forma of 10,000 resources and 20,000 edges through the use cases, from its JSON on: a provider in memory, SQLite with
//! durable commits. Prints one line per measurement; run it in release.

#[path = "../tests/upkeep/world.rs"]
mod world;

use formwork_store::{SqliteOptions, SqliteStore, SystemClock};
use std::error::Error;
use std::sync::Arc;
use std::time::Instant;
use world::{Cloud, World, forma};

/// As in the program.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const RESOURCES: usize = 10_000;

async fn timed<T>(what: &str, work: impl Future<Output = T>) -> T {
    let began = Instant::now();
    let done = work.await;
    println!("{what:<52} {:>6} ms", began.elapsed().as_millis());
    done
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let directory = tempfile::tempdir()?;
    let store = SqliteStore::open(directory.path().join("ledger"), &SqliteOptions::default())?;
    let store = Arc::new(store);
    let world = World::over(store.clone(), Arc::new(SystemClock), Cloud::default()).await;
    let plan = async |forma| world.control.plan_forma(&world.admin, &world.request(forma)).await;
    let mut declared = forma("many", RESOURCES);
    timed("plan, nothing there", plan(declared.clone())).await?;
    timed("plan and apply", world.apply(declared.clone())).await?;
    let blind = World::in_project(
        "other",
        store,
        Arc::new(SystemClock),
        Cloud { is_write_only: true, ..Cloud::default() },
    )
    .await;
    let unobserved = async |forma| blind.control.plan_forma(&world.admin, &world.request(forma)).await;
    timed("read rows and plan, no observation: nothing changed", unobserved(declared.clone())).await?;
    timed("read rows and objects, and plan: nothing changed", plan(declared.clone())).await?;
    declared["Resources"][1]["Properties"]["value"] = "changed".into();
    timed("the same, one changed", plan(declared)).await?;
    assert_eq!(timed("sync", world.sync()).await.as_left, RESOURCES);
    for at in 0..RESOURCES {
        world.put(&format!("stray{at}"), "one label for all");
    }
    for what in ["discover as many again", "discover, nothing new"] {
        let all = timed(what, Box::pin(world.control.discover_found(&world.admin, None, None))).await?;
        assert_eq!(all.found.len(), RESOURCES);
    }
    Ok(())
}
