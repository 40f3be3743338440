//! The lifecycle suite: deploys a template, then checks sync, discovery, update, replacement, deletion outside
//! Formwork and destroy. A [`Deployer`] does the deploying.
//!
//! A [`Scenario`] is a template and two variants of it. What is deployed is compared with what the
//! template says, and each [`Phase`] is reported as kept, broken or not tried.

mod declared;
mod phases;
mod report;

pub use declared::resources;
pub use report::{Phase, PhaseFinding, ScenarioReport};

use async_trait::async_trait;
use formwork_model::{Json, NativeId, TypeName};
use futures_util::future::BoxFuture;
use std::collections::BTreeMap;

/// A template, and what it becomes.
#[derive(Clone, Debug)]
pub struct Scenario {
    /// Its name in reports.
    pub name: String,
    /// The template that everything begins with.
    pub create: Json,
    /// The same resources with other properties, all of which can change in place.
    pub update: Option<Json>,
    /// The same resources with other properties, of which at least one can't change in place.
    pub replace: Option<Json>,
}

/// A resource as it is deployed.
#[derive(Clone, Debug, PartialEq)]
pub struct Deployed {
    /// The type.
    pub type_name: TypeName,
    /// The object.
    pub native_id: NativeId,
    /// Its properties as they were last answered or read; secrets left out.
    pub properties: Json,
}

/// A change that a plan shows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// The resource.
    pub label: String,
    /// The action: `create`, `update`, `replace`, `delete`.
    pub action: String,
    /// Why, and what changes.
    pub detail: String,
}

/// A change to a resource's object that no deploy made.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Drift {
    /// Its object is gone.
    Gone,
    /// Its object is not as it was.
    Changed,
    /// It could not be read.
    Unreadable,
}

/// Deploys and inspects the one formation of a scenario. Errors are messages for the report.
#[async_trait]
pub trait Deployer: Send + Sync {
    /// Makes the formation what the template says.
    async fn deploy(&self, template: &Json) -> Result<(), String>;

    /// The changes that a deploy of the template would make.
    async fn plan(&self, template: &Json) -> Result<Vec<Change>, String>;

    /// The resources that have an object, targets left out, by label.
    async fn resources(&self) -> Result<BTreeMap<String, Deployed>, String>;

    /// The resources that are not as they were, looked at just now.
    async fn drift(&self) -> Result<BTreeMap<String, Drift>, String>;

    /// The objects at the formation's targets that it does not stand for, of the types that are discovered.
    async fn discover(&self) -> Result<Vec<(TypeName, NativeId)>, String>;

    /// Whether no answer shows a property.
    fn is_hidden(&self, type_name: &TypeName, property: &str) -> bool;

    /// Whether a type is discovered.
    fn is_discovered(&self, type_name: &TypeName) -> bool;

    /// Makes the object that a resource of the template would have behind the formation's back; what it refers to is
    /// deployed.
    async fn create_outside(&self, template: &Json, label: &str) -> Result<Deployed, String>;

    /// Deletes an object behind the formation's back; `label` is the resource that says where it is.
    async fn delete_outside(&self, label: &str, object: &Deployed) -> Result<(), String>;

    /// Whether the object is there, asked of its plugin.
    async fn exists(&self, label: &str, deployed: &Deployed) -> Result<bool, String>;

    /// Deletes the formation with all that it made.
    async fn destroy(&self) -> Result<(), String>;
}

/// Takes a scenario through all phases, and deletes what it made.
pub async fn run(deployer: &dyn Deployer, scenario: &Scenario) -> ScenarioReport {
    let mut report = ScenarioReport::new(scenario);
    run_into(deployer, scenario, &mut report).await;
    report
}

/// The same, with each phase in the report as soon as it is over, so that it is there also if nobody waits for the end.
pub async fn run_into(deployer: &dyn Deployer, scenario: &Scenario, report: &mut ScenarioReport) {
    run_into_boxed(deployer, scenario, report).await;
}

/// Compiled here, and not again in each crate that awaits it.
fn run_into_boxed<'a>(
    deployer: &'a dyn Deployer,
    scenario: &'a Scenario,
    report: &'a mut ScenarioReport,
) -> BoxFuture<'a, ()> {
    Box::pin(async move {
        phases::ScenarioRun::new(deployer, scenario, report).run().await;
    })
}
