//! The lifecycle suite: deploys a template, then checks sync, discovery, update, replacement, deletion outside
//! Formwork and destroy. A [`Deployer`] does the deploying.
//!
//! A [`Scenario`] is a template and two variants of it, and a *formation* is its deployment. The deployed objects are
//! compared with the template, and each [`Phase`] is reported as kept, broken or not tried.

mod declared;
mod phases;
mod report;

pub use declared::resources;
pub use report::{Phase, PhaseFinding, ScenarioReport};

use crate::hints::TypeHints;
use async_trait::async_trait;
use formwork_model::{Json, NativeId, TypeName};
use futures_util::future::BoxFuture;
use std::collections::BTreeMap;

/// A template, and its variants.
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
    /// Creates or updates the formation to match the template.
    async fn deploy(&self, template: &Json) -> Result<(), String>;

    /// The changes that a deploy of the template would make.
    async fn plan(&self, template: &Json) -> Result<Vec<Change>, String>;

    /// The resources that have an object, targets left out, by label.
    async fn resources(&self) -> Result<BTreeMap<String, Deployed>, String>;

    /// Reads the live objects, and returns the resources that have drifted.
    async fn drift(&self) -> Result<BTreeMap<String, Drift>, String>;

    /// The unmanaged objects at the formation's targets, of the types that are discoverable.
    async fn discover(&self) -> Result<Vec<(TypeName, NativeId)>, String>;

    /// Whether a property is left out of the plugin's responses.
    fn is_hidden(&self, type_name: &TypeName, property: &str) -> bool;

    /// The hints by which a type's properties are compared. By default there are none.
    fn hints(&self, _type_name: &TypeName) -> Option<TypeHints> {
        None
    }

    /// The properties of each deployed resource with their expressions resolved and their secrets masked, by label. Of a
    /// resource that is left out, only the literal properties are compared.
    async fn resolved(&self) -> Result<BTreeMap<String, Json>, String> {
        Ok(BTreeMap::new())
    }

    /// Whether a type is discovered.
    fn is_discovered(&self, type_name: &TypeName) -> bool;

    /// Creates the object of a resource of the template out of band. The resources that it refers to are deployed.
    async fn create_outside(&self, template: &Json, label: &str) -> Result<Deployed, String>;

    /// Deletes an object out of band, at the target of the resource `label`.
    async fn delete_outside(&self, label: &str, object: &Deployed) -> Result<(), String>;

    /// Asks the plugin whether the object exists.
    async fn exists(&self, label: &str, deployed: &Deployed) -> Result<bool, String>;

    /// Deletes the formation and its objects.
    async fn destroy(&self) -> Result<(), String>;
}

/// Takes a scenario through all phases, and deletes the objects that it created.
pub async fn run(deployer: &dyn Deployer, scenario: &Scenario) -> ScenarioReport {
    let mut report = ScenarioReport::new(scenario);
    run_into(deployer, scenario, &mut report).await;
    report
}

/// Like [`run`], but adds each phase to `report` as it ends, so that the findings survive if the future is dropped.
pub async fn run_into(deployer: &dyn Deployer, scenario: &Scenario, report: &mut ScenarioReport) {
    run_into_boxed(deployer, scenario, report).await;
}

/// The body of [`run_into`], boxed so that it is compiled here and not again in each crate that awaits it.
fn run_into_boxed<'a>(
    deployer: &'a dyn Deployer,
    scenario: &'a Scenario,
    report: &'a mut ScenarioReport,
) -> BoxFuture<'a, ()> {
    Box::pin(async move {
        phases::ScenarioRun::new(deployer, scenario, report).run().await;
    })
}
