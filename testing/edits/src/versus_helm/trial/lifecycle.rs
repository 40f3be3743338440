//! A release from its installation, through the upgrades to each later version, to its removal.

use super::{Release, TIMEOUT, Trial, lines, revision_of, transcript};
use crate::Error;
use crate::kubernetes::objects::{Key, Objects};
use crate::versus_helm::generated::Kept;
use crate::versus_helm::hooks::{self, Moment};
use crate::versus_helm::judge;
use crate::versus_helm::side::Claims;
use crate::versus_helm::values::Values;
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The kinds of hooks that Helm's uninstall leaves behind, and Formwork's deliberately deletes.
const SPENT_HOOKS: [&str; 8] =
    ["Job", "Pod", "ConfigMap", "ServiceAccount", "Role", "RoleBinding", "ClusterRole", "ClusterRoleBinding"];
/// The most seconds that controllers get to create or delete claims.
const SETTLING_SECONDS: usize = 10;

/// Both clusters before a step.
struct Start {
    helm: Moment,
    formwork: Moment,
    helm_claims: Claims,
    formwork_claims: Claims,
}

impl Trial<'_> {
    /// Starts with the present version of the chart, and leaves the last one in its place.
    pub(super) fn play_lifecycle(&mut self, later_versions: &[PathBuf]) -> Result<(), Error> {
        // A StatefulSet has all its claims only once it is ready.
        self.waits = true;
        let start = self.start()?;
        self.install()?;
        self.finish("the installation", &start)?;
        for version in later_versions {
            self.upgrade_to(version)?;
        }
        self.uninstall()?;
        self.waits = false;
        Ok(())
    }

    fn upgrade_to(&mut self, version: &Path) -> Result<(), Error> {
        self.chart.replace(version)?;
        let title = format!("the upgrade to {}", self.chart.title()?);
        let file = PathBuf::from(format!("{}.yaml", version.display()));
        let values = if file.exists() {
            Values::new(self.chart.read_yaml(&file)?)
        } else {
            self.release.values.clone()
        };
        let rendering = self.chart.render(&values, self.helm.namespace)?;
        let release = Release::new(values, rendering);
        let start = self.start()?;
        let upgraded = self.chart.upgrade(&self.helm, &release.values, &format!("{TIMEOUT} --wait"))?;
        self.revision = revision_of(&upgraded)?;
        let (applied, renewal) = self.apply_as_told(&title, &release)?;
        if applied.exit_code != Some(0) {
            return Err(format!("{title} fails only with Formwork.\n{}", transcript(&applied)).into());
        }
        self.release = release;
        self.report.upgrades += 1;
        self.helm.discover()?;
        self.formwork.discover()?;
        let before = self.live.clone();
        let differences = self.compare(None, renewal)?;
        if !differences.is_empty() {
            self.fault(&title, &format!("{}\n{}", lines(&differences), transcript(&applied)));
        }
        let kept = Kept::between(&before, &self.live);
        self.report.kept_values += kept.both.len();
        for place in kept.only_formwork {
            self.report.deliberate.push(format!("{title}: only Formwork keeps the value of {place}"));
        }
        self.expect_no_drift(&title)?;
        self.finish(&title, &start)
    }

    fn uninstall(&mut self) -> Result<(), Error> {
        let title = "the uninstall";
        let start = self.start()?;
        let uninstalled = self.chart.uninstall(&self.helm)?;
        if !uninstalled.succeeded {
            return Err(format!("Helm cannot uninstall the chart: {}", uninstalled.output).into());
        }
        self.write_forma("")?;
        let applied = self.run_declared("apply --yes")?;
        if applied.exit_code != Some(0) {
            return Err(format!("{title} fails only with Formwork.\n{}", transcript(&applied)).into());
        }
        self.report.uninstalls += 1;
        self.finish(title, &start)?;
        self.helm.discover()?;
        self.formwork.discover()?;
        let mut left = self.list()?;
        left.helm.retain(|key, object| {
            let is_spent = is_spent_hook(key, object) && !left.formwork.contains_key(key);
            if is_spent {
                self.report.deliberate.push(format!("{title}: only Helm leaves the hook {key}"));
            }
            !is_spent
        });
        let differences = judge::differences(&left.helm, &left.formwork, &self.release.samples);
        if !differences.is_empty() {
            self.fault(title, &format!("{}\n{}", lines(&differences), transcript(&applied)));
        }
        self.report.kept_claims += self.formwork.claims()?.len();
        Ok(())
    }

    fn start(&self) -> Result<Start, Error> {
        Ok(Start {
            helm: Moment::now(&self.helm)?,
            formwork: Moment::now(&self.formwork)?,
            helm_claims: self.helm.claims()?,
            formwork_claims: self.formwork.claims()?,
        })
    }

    /// Makes the checks that all steps share.
    fn finish(&mut self, title: &str, start: &Start) -> Result<(), Error> {
        self.compare_hooks(title, start)?;
        self.compare_claims(title, start)?;
        let planned = self.run_declared("plan --detailed-exitcode")?;
        if planned.exit_code != Some(0) {
            self.fault(title, &format!("The next plan is not empty.\n{}", transcript(&planned)));
        }
        self.log(&format!("{title}: compared"));
        Ok(())
    }

    fn compare_hooks(&mut self, title: &str, start: &Start) -> Result<(), Error> {
        let helm = hooks::created_since(&self.helm, start.helm)?;
        let formwork = hooks::created_since(&self.formwork, start.formwork)?;
        let helm_order: Vec<String> = helm.iter().map(|(key, _)| key.to_string()).collect();
        let formwork_order: Vec<String> = formwork.iter().map(|(key, _)| key.to_string()).collect();
        if helm_order != formwork_order {
            self.fault(
                title,
                &format!("Helm ran the hooks {helm_order:?}, and Formwork {formwork_order:?}."),
            );
            return Ok(());
        }
        self.report.hooks += helm.len();
        if helm != formwork {
            // The hooks may have the only generated fields, which no comparison has needed samples for.
            self.sample()?;
        }
        let differences = judge::differences(
            &Objects::from_iter(helm),
            &Objects::from_iter(formwork),
            &self.release.samples,
        );
        if !differences.is_empty() {
            self.fault(title, &format!("The hooks differ.\n{}", lines(&differences)));
        }
        Ok(())
    }

    fn compare_claims(&mut self, title: &str, start: &Start) -> Result<(), Error> {
        let mut difference = String::new();
        for _ in 0..SETTLING_SECONDS {
            let helm = describe_claims(&start.helm_claims, &self.helm.claims()?);
            let formwork = describe_claims(&start.formwork_claims, &self.formwork.claims()?);
            if helm == formwork {
                return Ok(());
            }
            difference = format!("Helm has the claims {helm:?}, and Formwork {formwork:?}.");
            std::thread::sleep(Duration::from_secs(1));
        }
        self.fault(title, &difference);
        Ok(())
    }
}

fn is_spent_hook(key: &Key, object: &Value) -> bool {
    hooks::is_hook(object)
        && SPENT_HOOKS.contains(&key.kind.as_str())
        && object["metadata"]["annotations"]["helm.sh/resource-policy"] != "keep"
}

/// Each claim's name, and whether it is new: one that was created again under its name has lost its data.
fn describe_claims(before: &Claims, after: &Claims) -> Vec<String> {
    let mut described = Vec::new();
    for (name, uid) in after {
        let age = if before.get(name) == Some(uid) { "kept" } else { "new" };
        described.push(format!("{name} ({age})"));
    }
    described
}
