//! Benchmarks the use cases on a forma of 10,000 resources and 20,000 edges, starting from its JSON text. Uses an
//! in-memory provider and SQLite with durable commits. Prints one line per measurement; run it in release mode.

#[path = "../tests/it/world.rs"]
mod world;

use formwork_core_model::Json;
use formwork_store::{SqliteOptions, SqliteStore, SystemClock};
use std::error::Error;
use std::sync::Arc;
use std::time::Instant;
use world::{Cloud, World, forma};

/// The allocator of the `formwork` binary.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const RESOURCES: usize = 10_000;
const RUNS: usize = 7;

async fn timed<T>(what: &str, work: impl Future<Output = T>) -> T {
    let began = Instant::now();
    let done = work.await;
    println!("{what:<52} {:>6} ms", began.elapsed().as_millis());
    done
}

/// Prints the median time of several plans, each from the text of a forma to the changes that a user sees. Asserts that
/// `changing` resources change.
async fn plans(what: &str, world: &World, forma: &Json, changing: usize) -> Result<(), Box<dyn Error>> {
    let text = serde_json::to_vec(forma)?;
    let mut times = Vec::new();
    for _ in 0..RUNS {
        let began = Instant::now();
        let request = World::reconciling(formwork_forma_model::wire::read(&text, &world.project)?);
        let planned = world.control.formae.plan(&world.admin, &request).await?;
        times.push(began.elapsed());
        assert_eq!(planned.changes.iter().filter(|change| change.action != "no-op").count(), changing);
    }
    times.sort_unstable();
    println!("{what:<52} {:>6} ms", times[RUNS / 2].as_millis());
    Ok(())
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let directory = tempfile::tempdir()?;
    let store = SqliteStore::open(directory.path().join("ledger"), &SqliteOptions::default())?;
    let store = Arc::new(store);
    let world = World::over(store.clone(), Arc::new(SystemClock), Cloud::default()).await;
    let mut blind = World::in_project("other", store, Arc::new(SystemClock), Cloud::default(), false).await;
    blind.project = world.project.clone();
    blind.admin = world.admin.clone();
    let declared = forma("many", RESOURCES);
    let mut changed = declared.clone();
    changed["Resources"][1]["Properties"]["value"] = "changed".into();
    plans("plan, nothing there", &world, &declared, RESOURCES + 1).await?;
    Box::pin(timed("plan and apply", world.apply(declared.clone()))).await?;
    plans("read rows and plan, no observation: nothing changed", &blind, &declared, 0).await?;
    plans("the same, one changed", &blind, &changed, 1).await?;
    plans("read rows and objects, and plan: nothing changed", &world, &declared, 0).await?;
    assert_eq!(timed("sync", world.sync()).await.as_left, RESOURCES);
    for at in 0..RESOURCES {
        world.put(&format!("stray{at}"), "one label for all");
    }
    for what in ["discover as many again", "discover, nothing new"] {
        let all = timed(what, Box::pin(world.control.discovery.discover(&world.admin, None, None))).await?;
        assert_eq!(all.found.len(), RESOURCES);
    }
    Ok(())
}
