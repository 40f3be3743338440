//! Runs the phases of a scenario, a template with which a plugin is tested. Each phase starts from the deployment that
//! the previous one leaves.

use super::declared::{is_mentioned, literal_properties, resources, without};
use super::{Change, Deployed, Deployer, Drift, Phase, PhaseFinding, Scenario, ScenarioReport};
use crate::conformance::Verdict;
use crate::hints::TypeHints;
use formwork_model::{Json, NativeId, TypeName};
use std::collections::BTreeMap;

/// The run of one scenario.
pub(super) struct ScenarioRun<'a> {
    deployer: &'a dyn Deployer,
    scenario: &'a Scenario,
    report: &'a mut ScenarioReport,
    /// Whether the objects had their declared properties. If not, later phases do not report it again.
    matches_declaration: bool,
    /// Whether the objects showed no drift and needed no change. If not, later phases do not report it again.
    is_stable: bool,
}

impl<'a> ScenarioRun<'a> {
    pub(super) fn new(
        deployer: &'a dyn Deployer,
        scenario: &'a Scenario,
        report: &'a mut ScenarioReport,
    ) -> Self {
        Self { deployer, scenario, report, matches_declaration: true, is_stable: true }
    }

    /// Runs all phases, and gives each a finding.
    pub(super) async fn run(mut self) {
        let create = &self.scenario.create;
        let created = Verdict::from(self.deployer.deploy(create).await);
        let is_created = matches!(created, Verdict::Kept);
        self.note(Phase::Create, created);
        if is_created {
            let verified = self.verify(create).await;
            self.matches_declaration = verified.is_ok();
            self.note(Phase::Verify, verified.into());
            // Sync runs before the second plan, which is skipped if the objects drift by themselves.
            let synced = self.sync().await;
            self.is_stable = synced.is_ok();
            self.note(Phase::Sync, synced.into());
            let again = self.check_reapply().await;
            self.note(Phase::ReApply, again);
            let discovered = self.discover().await;
            self.note(Phase::Discover, discovered);
            let updated = self.update().await;
            self.note(Phase::Update, updated);
            let replaced = self.replace().await;
            self.note(Phase::Replace, replaced);
            let made_again = self.check_out_of_band_delete().await.into();
            self.note(Phase::OutOfBandDelete, made_again);
        }
        // Even a failed create may have left objects.
        let destroyed = self.destroy().await.into();
        self.note(Phase::Destroy, destroyed);
        for phase in Phase::ALL {
            if self.report.findings.iter().all(|finding| finding.phase != phase) {
                self.note(phase, Verdict::NotTried { because: "nothing could be created" });
            }
        }
        self.report.findings.sort_by_key(|finding| finding.phase);
    }

    /// Checks that each declared resource has an object with the declared properties.
    async fn verify(&self, template: &Json) -> Result<(), String> {
        let deployed = self.deployer.resources().await?;
        let mut resolved = self.deployer.resolved().await?;
        for (label, declaration) in resources(template) {
            let Some(one) = deployed.get(label) else { return Err(format!("`{label}` has no object")) };
            let hidden = |name: &str| self.deployer.is_hidden(&one.type_name, name);
            let declared = resolved.remove(label).unwrap_or_else(|| literal_properties(declaration));
            let hints = self
                .deployer
                .hints(&one.type_name)
                .unwrap_or_else(|| TypeHints::of_sets(&one.type_name, &[]));
            if let Some(difference) = hints.difference(&declared, &one.properties, &hidden) {
                return Err(format!("of `{label}` {difference}"));
            }
        }
        Ok(())
    }

    /// Checks that deploying the same template again would change nothing.
    async fn check_reapply(&mut self) -> Verdict {
        if !self.is_stable {
            return Verdict::NotTried { because: "it drifts" };
        }
        let again = self.check_plan_is_empty(&self.scenario.create).await;
        self.is_stable = again.is_ok();
        again.into()
    }

    /// Checks that the plan for a template is empty.
    async fn check_plan_is_empty(&self, template: &Json) -> Result<(), String> {
        match self.deployer.plan(template).await?.as_slice() {
            [] => Ok(()),
            changes => Err(format!("it would {}", in_words(changes))),
        }
    }

    /// Checks that no resource shows drift.
    async fn sync(&self) -> Result<(), String> {
        let drift = self.deployer.drift().await?;
        match drift.iter().next() {
            None => Ok(()),
            Some((label, Drift::Gone)) => Err(format!("`{label}` is gone")),
            Some((label, Drift::Changed)) => {
                Err(format!("`{label}` reads differently from what the write returned"))
            }
            Some((label, Drift::Unreadable)) => Err(format!("`{label}` can't be read")),
        }
    }

    /// Checks that discovery finds exactly the unmanaged object. To get one, a declared resource is left out of the
    /// deploy, and its object is created directly.
    async fn discover(&self) -> Verdict {
        let template = &self.scenario.create;
        let labels: Vec<&str> = resources(template).map(|(label, _)| label).collect();
        let deployed = match self.deployer.resources().await {
            Ok(deployed) => deployed,
            Err(instead) => return Verdict::Broken { instead },
        };
        // Choose the last resource that is discoverable, and can be left out because nothing refers to it.
        let is_candidate = |label: &&&str| {
            let is_discovered = |label: &str| {
                deployed.get(label).is_some_and(|resource| self.deployer.is_discovered(&resource.type_name))
            };
            is_discovered(label) && !is_mentioned(template, label)
        };
        let Some(label) = labels.iter().rev().find(is_candidate) else {
            return Verdict::NotTried {
                because: "it has no discoverable resource that no other resource depends on",
            };
        };
        let found = self.check_discovers_unmanaged(template, label).await;
        // Whatever the result, the next phase needs the whole template deployed.
        let again = self.deployer.deploy(template).await;
        found.and(again).into()
    }

    /// Deploys the template without `label`, creates that object out of band, and checks that discovery finds it and
    /// no managed object.
    async fn check_discovers_unmanaged(&self, template: &Json, label: &str) -> Result<(), String> {
        self.deployer.deploy(&without(template, label)).await?;
        let before = self.deployer.discover().await?;
        let other = self.deployer.create_outside(template, label).await?;
        // These two errors are held back until the unmanaged object has been deleted.
        let found = self.deployer.discover().await;
        let managed = self.deployer.resources().await;
        self.deployer.delete_outside(label, &other).await?;
        let found = found?;
        let managed = managed?;
        let is_of = |one: &Deployed, discovered: &(TypeName, NativeId)| {
            let (kind, id) = discovered;
            one.type_name == *kind && one.native_id == *id
        };
        if let Some((label, one)) =
            managed.iter().find(|(_, one)| found.iter().any(|object| is_of(one, object)))
        {
            return Err(format!("`{}` of `{label}` is reported as unmanaged", one.native_id));
        }
        // Creating it may also have created objects of other types, which are ignored.
        let mut new = found.iter().filter(|one| one.0 == other.type_name && !before.contains(one));
        match (new.next(), new.next()) {
            (Some(one), None) if is_of(&other, one) => Ok(()),
            (None, _) => {
                Err(format!("`{}`, which was created outside Formwork, is not found", other.native_id))
            }
            (Some((_, id)), None) => Err(format!("`{id}` is found instead of `{}`", other.native_id)),
            (Some(_), Some((_, id))) => Err(format!("`{id}` is found besides `{}`", other.native_id)),
        }
    }

    /// Checks that the scenario's update variant changes the objects in place.
    async fn update(&self) -> Verdict {
        let Some(template) = &self.scenario.update else {
            return Verdict::NotTried { because: "the scenario has no update" };
        };
        self.change(template, false).await.into()
    }

    /// Checks that the scenario's replacement variant replaces an object.
    async fn replace(&self) -> Verdict {
        let Some(template) = &self.scenario.replace else {
            return Verdict::NotTried { because: "the scenario has no replacement" };
        };
        self.change(template, true).await.into()
    }

    /// Deploys a variant: all in place, or at least one of the objects by replacing it. A replaced object
    /// may have the id of the old one, where the declaration chooses it.
    async fn change(&self, template: &Json, replaces: bool) -> Result<(), String> {
        let before = self.deployer.resources().await?;
        let plan = self.deployer.plan(template).await?;
        if plan.is_empty() {
            return Err("the plan shows no change".to_owned());
        }
        // A replacement must plan at least one `replace`, and an update nothing but `update`s.
        let in_place = plan.iter().all(|change| change.action == "update");
        if replaces != plan.iter().any(|change| change.action == "replace") || in_place == replaces {
            return Err(format!("the plan is to {}", in_words(&plan)));
        }
        self.deployer.deploy(template).await?;
        if !replaces && let Some(label) = changed(&before, &self.deployer.resources().await?) {
            return Err(format!("`{label}` is now a different object"));
        }
        self.check_deployed(template).await
    }

    /// Repeats the checks that the objects match the template and that a new plan is empty, unless they failed earlier.
    async fn check_deployed(&self, template: &Json) -> Result<(), String> {
        if self.matches_declaration {
            self.verify(template).await?;
        }
        if self.is_stable {
            self.check_plan_is_empty(template).await?;
        }
        Ok(())
    }

    /// Deletes the last declared resource out of band, and checks that this shows as drift and that a deploy repairs
    /// it.
    async fn check_out_of_band_delete(&self) -> Result<(), String> {
        let template = &self.scenario.create;
        self.deployer.deploy(template).await?;
        let labels: Vec<&str> = resources(template).map(|(label, _)| label).collect();
        let Some(last) = labels.last() else { return Ok(()) };
        let deployed = self.deployer.resources().await?;
        let object = deployed.get(*last).ok_or_else(|| format!("`{last}` has no object"))?;
        self.deployer.delete_outside(last, object).await?;
        match self.deployer.drift().await?.get(*last) {
            Some(Drift::Gone) => {}
            Some(_) => return Err(format!("`{last}` is reported as changed, not as deleted")),
            None => return Err(format!("the deletion of `{last}` is not detected")),
        }
        self.deployer.deploy(template).await?;
        self.check_deployed(template).await
    }

    /// Destroys the deployment, and checks with the plugin that every object is gone.
    async fn destroy(&self) -> Result<(), String> {
        let deployed = self.deployer.resources().await.unwrap_or_default();
        self.deployer.destroy().await?;
        for (label, one) in &deployed {
            if self.deployer.exists(label, one).await? {
                return Err(format!("`{}` of `{label}` still exists", one.native_id));
            }
        }
        Ok(())
    }

    /// Adds a phase's outcome to the report.
    fn note(&mut self, phase: Phase, verdict: Verdict) {
        self.report.findings.push(PhaseFinding { phase, verdict });
    }
}

/// The label of the first resource whose native id has changed.
fn changed<'d>(
    before: &'d BTreeMap<String, Deployed>,
    after: &BTreeMap<String, Deployed>,
) -> Option<&'d String> {
    let another = |(label, one): &(&String, &Deployed)| {
        after.get(*label).is_some_and(|now| now.native_id != one.native_id)
    };
    before.iter().find(another).map(|(label, _)| label)
}

/// Lists planned changes for a message.
fn in_words(changes: &[Change]) -> String {
    let change = |change: &Change| format!("{} `{}` ({})", change.action, change.label, change.detail);
    changes.iter().map(change).collect::<Vec<_>>().join(", ")
}
