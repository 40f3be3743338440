//! One chart's edits and failed upgrades, with both tools.

mod lifecycle;

use super::chart::{Chart, Outcome, RELEASE, Rendering, versions};
use super::hooks::is_hook;
use super::judge::{self, Difference, Live, Renewal, Step};
use super::remedy::Remedies;
use super::side::Side;
use super::values::{Edit, Editor, Values};
use super::{Clusters, Comparison, Failure, MINOR, Report};
use crate::Error;
use crate::kubernetes::objects::Objects;
use crate::project::{Program, Project, Ran};
use formwork_rig::is_step_progress;
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

/// The most renderings that are made to see a field vary. A random order of few items often repeats.
const MOST_SAMPLES: usize = 16;
/// The most edits that are drawn in search of one that changes the rendering.
const MOST_DRAWS: usize = 8;
/// The most edits that are tried as part of one failing upgrade, before it is made without one.
const MOST_FAILING_EDITS: usize = 2;
/// The most instructions that are followed in one step.
const MOST_REMEDIES: usize = 4;
/// The time that Helm gives to each hook, and to the objects to become ready.
const TIMEOUT: &str = "--timeout=120s";

/// Values, with their renderings.
struct Release {
    values: Values,
    samples: Vec<Objects>,
    left_out: BTreeSet<String>,
}

impl Release {
    fn new(values: Values, rendering: Rendering) -> Self {
        Self { values, samples: vec![rendering.objects], left_out: rendering.left_out }
    }
}

pub(super) struct Trial<'a> {
    comparison: Comparison<'a>,
    report: &'a mut Report,
    project: Project<'a>,
    chart: Chart,
    helm: Side<'a>,
    formwork: Side<'a>,
    /// The values that both tools have applied.
    release: Release,
    /// The number of Helm's revision with those values.
    revision: String,
    live: Live,
    remedies: Remedies,
    /// Whether the tools wait for objects to become ready. A random edit can keep a pod from being created.
    waits: bool,
    /// The places that differ after an installation, which are reported only once.
    known: BTreeSet<String>,
}

impl Trial<'_> {
    pub(super) fn run(
        comparison: Comparison<'_>,
        directory: &Path,
        report: &mut Report,
    ) -> Result<(), Error> {
        let plugins = tempfile::tempdir()?;
        let project =
            Project::new(Program { path: comparison.formwork, plugins: plugins.path(), without_law: None })?;
        project.init(&["k8s"])?;
        let versions = versions(directory)?;
        let (first, later) = versions.split_first().ok_or("the directory has no chart")?;
        let chart = Chart::copy(first, project.file("chart"), comparison.helm_version)?;
        report.chart = chart.title()?;
        let file = directory.with_extension("yaml");
        let values = Values::new(if file.exists() { chart.read_yaml(&file)? } else { Value::Null });
        let (helm, formwork) = match comparison.clusters {
            Clusters::Own { helm, formwork } => (Side::own(helm)?, Side::own(formwork)?),
            Clusters::Shared { cluster, helm, formwork } => {
                (Side::shared(cluster, helm)?, Side::shared(cluster, formwork)?)
            }
        };
        let rendering = chart.render(&values, helm.namespace)?;
        let mut trial = Trial {
            comparison,
            report,
            project,
            chart,
            helm,
            formwork,
            release: Release::new(values, rendering),
            revision: String::new(),
            live: Live::default(),
            remedies: Remedies::default(),
            waits: false,
            known: BTreeSet::new(),
        };
        let played = trial
            .play_lifecycle(later)
            .and_then(|()| trial.fail_upgrades())
            .and_then(|()| trial.make_edits());
        played.and(trial.clear())
    }

    fn make_edits(&mut self) -> Result<(), Error> {
        if self.comparison.edits == 0 {
            return Ok(());
        }
        self.install()?;
        let mut editor = self.chart.editor(self.comparison.seed)?;
        while self.report.edits < self.comparison.edits {
            if self.report.rejected > 10 + 3 * self.comparison.edits {
                return Err("Helm rejects too many edits".into());
            }
            let (edit, release) = self.draw(&mut editor)?;
            self.make_edit(&edit, release)?;
        }
        Ok(())
    }

    /// An edit that Helm can render, if possible one that changes the rendering.
    fn draw(&mut self, editor: &mut Editor) -> Result<(Edit, Release), Error> {
        while self.release.samples.len() < 2 {
            self.sample()?;
        }
        let mut inert = None;
        for draws in 1..=10 * MOST_DRAWS {
            let edit = editor.draw(&self.release.values).ok_or("the chart has no value to edit")?;
            if let Ok(rendering) = self.chart.render(&edit.values, self.helm.namespace) {
                let samples = &self.release.samples;
                let shows = edit.mark.as_ref().is_none_or(|mark| {
                    rendering.objects.values().any(|object| judge::has_word(object, mark))
                        || !judge::differences(&samples[0], &rendering.objects, samples).is_empty()
                });
                let release = Release::new(edit.values.clone(), rendering);
                if shows {
                    return Ok((edit, release));
                }
                inert = Some((edit, release));
            }
            if draws >= MOST_DRAWS && inert.is_some() {
                break;
            }
        }
        inert.ok_or_else(|| "Helm can render no edit".into())
    }

    fn make_edit(&mut self, edit: &Edit, release: Release) -> Result<(), Error> {
        let upgraded = self.chart.upgrade(&self.helm, &release.values, TIMEOUT)?;
        if !upgraded.succeeded {
            self.report.rejected += 1;
            self.log(&format!("{}: Helm rejects it", edit.description));
            return self.take_back();
        }
        self.report.edits += 1;
        let number = self.report.edits;
        let title = format!("edit {number}, {}", edit.description);
        let (applied, renewal) = self.apply_as_told(&title, &release)?;
        let context =
            format!("The values before: {}\n{}", self.release.values.to_json(), transcript(&applied));
        if applied.exit_code != Some(0) {
            self.fault(&title, &format!("Formwork fails, and gives no instruction that works.\n{context}"));
            return self.install();
        }
        self.release = release;
        self.revision = revision_of(&upgraded)?;
        let before = self.live.formwork.clone();
        let differences = self.compare(edit.value.as_str(), renewal)?;
        self.report.changed += usize::from(before != self.live.formwork);
        if !differences.is_empty() {
            return self.explain(&title, &differences, &context);
        }
        self.log(&format!("{title}: equal"));
        self.expect_empty_plan(&title)
    }

    /// Applies a step that Helm has made, and follows the instructions of refusals. A refusal changes no object.
    fn apply_as_told(&mut self, title: &str, release: &Release) -> Result<(Ran, Renewal), Error> {
        let mut applied = self.run_formwork(release, "apply --yes")?;
        let mut errors = Vec::new();
        while applied.exit_code != Some(0)
            && errors.len() < MOST_REMEDIES
            && self.formwork.objects()? == self.live.formwork
        {
            let error = error_of(&applied);
            let has_instruction = self.remedies.follow(&error);
            errors.push(error);
            if !has_instruction {
                break;
            }
            applied = self.run_formwork(release, "apply --yes")?;
        }
        if errors.is_empty() {
            return Ok((applied, Renewal::Never));
        }
        self.log(&format!("{title}: refused"));
        self.report.refusals.push(format!("{title}\n{}", errors.join("\n")));
        Ok((applied, Renewal::AsWithHelm))
    }

    /// Reports differences, and starts over with the same values. That also shows whether Helm's own upgrade was wrong.
    fn explain(&mut self, title: &str, differences: &[Difference], context: &str) -> Result<(), Error> {
        let upgraded = self.live.formwork.clone();
        let installed = self.install();
        let from_fresh = judge::differences(&self.live.helm, &upgraded, &self.release.samples);
        let is_leftover = installed.is_ok()
            && from_fresh.iter().all(|difference| self.known.contains(&difference.place))
            && !differences.iter().any(|difference| difference.has_history);
        if is_leftover {
            self.log(&format!("{title}: a leftover of Helm"));
            self.report.leftovers.push(format!("{title}\n{}", lines(differences)));
        } else {
            self.fault(title, &format!("{}\n{context}", lines(differences)));
        }
        installed
    }

    /// Undoes an edit that Helm has begun and then rejected.
    fn take_back(&mut self) -> Result<(), Error> {
        // A rollback can fail, and it leaves the objects of the upgrade's hooks.
        if self.chart.roll_back(&self.helm, &self.revision)?.succeeded
            && self.compare(None, Renewal::Never)?.is_empty()
        {
            return Ok(());
        }
        self.install()
    }

    fn fail_upgrades(&mut self) -> Result<(), Error> {
        if self.comparison.failures.is_empty() {
            return Ok(());
        }
        let mut editor = self.chart.editor(self.comparison.seed.wrapping_add(1))?;
        self.chart.add_failure(None)?;
        self.waits = true;
        self.release.samples.clear();
        let mut is_installed = false;
        for &failure in self.comparison.failures {
            for attempt in 0..=MOST_FAILING_EDITS {
                if !is_installed {
                    self.install()?;
                }
                let edit = if attempt < MOST_FAILING_EDITS { Some(self.draw(&mut editor)?) } else { None };
                let verdict = self.fail_upgrade(failure, edit.as_ref())?;
                is_installed = verdict == Verdict::Equal;
                if verdict != Verdict::OtherCause {
                    break;
                }
            }
        }
        self.waits = false;
        self.release.samples.clear();
        self.chart.remove_failure()
    }

    fn fail_upgrade(&mut self, failure: Failure, edit: Option<&(Edit, Release)>) -> Result<Verdict, Error> {
        let description = edit.map_or("no edit", |(edit, _)| edit.description.as_str());
        let title = format!("failed upgrade ({}), {description}", failure.name());
        let release = edit.map_or(&self.release, |(_, release)| release);
        let (timeout, cause) = match failure {
            Failure::UnreadyWorkload => ("--timeout=30s", "deadline exceeded"),
            _ => (TIMEOUT, "versus-failure"),
        };
        self.chart.add_failure(Some(failure))?;
        let Outcome { output, .. } =
            self.chart.upgrade(&self.helm, &release.values, &format!("--atomic {timeout}"))?;
        let applied = if output.contains("has been rolled back") && output.contains(cause) {
            // A restore must also bring back a value that the upgrade generated again.
            let regenerate = r#"regenerate { ["versus-changed"] = "1" }"#;
            self.declare(release, if failure == Failure::PostUpgradeHook { regenerate } else { "" })?;
            Some(self.run_declared("apply --yes --on-failure restore")?)
        } else {
            None
        };
        self.chart.add_failure(None)?;
        let has_begun = |ran: &Ran| ran.lines.iter().any(|line| is_step_progress(line));
        if edit.is_some() && !applied.as_ref().is_some_and(has_begun) {
            let reason = applied.as_ref().map_or(output, error_of);
            self.log(&format!("{title}: not compared: {:.300}", reason.replace('\n', " ")));
            return Ok(Verdict::OtherCause);
        }
        let applied = applied.ok_or_else(|| format!("{title}: Helm does not roll back: {output}"))?;
        let before = self.live.formwork.clone();
        let mut differences = self.compare(None, Renewal::Never)?;
        // Helm's rollback leaves a hook's object as the failed upgrade wrote it, and Formwork restores it.
        for (key, hook) in
            self.live.formwork.iter().filter(|(key, object)| key.kind != "Job" && is_hook(object))
        {
            let rendered = self.release.samples.first().and_then(|sample| sample.get(key));
            if before.get(key).or(rendered) == Some(hook) {
                differences.retain(|difference| !difference.place.starts_with(&format!("{key} /")));
            }
        }
        // Helm's rollback leaves a workload the service account that the upgrade gave it.
        let is_leftover = |difference: &Difference| {
            difference.place.contains("serviceAccount")
                && before.iter().any(|(key, object)| {
                    difference.place.starts_with(&format!("{key} "))
                        && self.live.formwork.get(key) == Some(object)
                })
        };
        let leftovers: Vec<Difference> =
            differences.extract_if(.., |difference| is_leftover(difference)).collect();
        // Helm deletes the objects of a failed upgrade that a safeguard of Formwork keeps.
        let kept: Vec<String> = (self.live.formwork.iter())
            .filter(|(key, object)| {
                !self.live.helm.contains_key(*key)
                    && object["metadata"]["annotations"]["helm.sh/resource-policy"] == "keep"
            })
            .map(|(key, _)| format!("{key} "))
            .collect();
        differences.retain(|difference| !kept.contains(&difference.place));
        // A pod may have written to a new claim, so only the next apply deletes it.
        let claims: Vec<String> = (self.live.formwork.keys())
            .filter(|key| key.kind == "PersistentVolumeClaim" && !self.live.helm.contains_key(*key))
            .map(|key| format!("{key} "))
            .collect();
        let has_claims =
            differences.extract_if(.., |difference| claims.contains(&difference.place)).count() > 0;
        let is_reported = applied.printed("restore: everything is restored") == kept.is_empty()
            && (!has_claims || !kept.is_empty() || applied.printed("it may have gained data"));
        if applied.exit_code != Some(1) || !is_reported || !differences.is_empty() {
            self.fault(&title, &format!("{}\n{}", lines(&differences), transcript(&applied)));
            return Ok(Verdict::Fault);
        }
        if has_claims {
            let applied = self.run_formwork(&self.release, "apply --yes")?;
            self.live = self.list()?;
            let stays = |place: &String| claims.contains(place) && !kept.contains(place);
            if self.live.formwork.keys().any(|key| stays(&format!("{key} "))) {
                self.fault(&title, &format!("The next apply leaves a claim.\n{}", transcript(&applied)));
                return Ok(Verdict::Fault);
            }
        }
        if !leftovers.is_empty() {
            self.log(&format!("{title}: a leftover of Helm"));
            self.report.leftovers.push(format!("{title}\n{}", lines(&leftovers)));
            self.expect_empty_plan(&title)?;
            return Ok(Verdict::Leftover);
        }
        self.log(&format!("{title}: equal"));
        self.report.restores += 1;
        self.known.extend(kept);
        self.expect_empty_plan(&title)?;
        Ok(Verdict::Equal)
    }

    /// Installs the release with both tools, in place of anything that is there.
    fn install(&mut self) -> Result<(), Error> {
        self.clear()?;
        self.project.reset()?;
        self.known.clear();
        self.remedies = Remedies::default();
        let flags = if self.waits { format!("{TIMEOUT} --wait") } else { TIMEOUT.to_owned() };
        let installed = self.chart.upgrade(&self.helm, &self.release.values, &flags)?;
        self.revision = revision_of(&installed)?;
        let applied = self.run_formwork(&self.release, "apply --yes")?;
        let values = format!("The values: {}", self.release.values.to_json());
        if applied.exit_code != Some(0) {
            return Err(
                format!("Formwork cannot install the chart.\n{values}\n{}", transcript(&applied)).into()
            );
        }
        self.helm.discover()?;
        self.formwork.discover()?;
        let differences = self.compare(None, Renewal::Never)?;
        if differences.is_empty() {
            self.log(&format!("installed {} objects: equal", self.live.helm.len()));
        } else {
            self.fault("the installation", &format!("{}\n{values}", lines(&differences)));
            self.known.extend(differences.into_iter().map(|difference| difference.place));
        }
        self.expect_no_drift("the installation")
    }

    fn clear(&mut self) -> Result<(), Error> {
        self.live = Live::default();
        self.helm.start_clearing()?;
        self.formwork.start_clearing()?;
        self.helm.finish_clearing()?;
        self.formwork.finish_clearing()
    }

    /// Lists both sides, and judges the step that led there.
    fn compare(&mut self, edited: Option<&str>, renewal: Renewal) -> Result<Vec<Difference>, Error> {
        let before = std::mem::take(&mut self.live);
        self.live = self.list()?;
        loop {
            let step =
                Step { before: &before, after: &self.live, samples: &self.release.samples, edited, renewal };
            let mut differences = step.differences();
            differences.retain(|difference| !self.known.contains(&difference.place));
            if differences.is_empty() || self.release.samples.len() >= MOST_SAMPLES {
                return Ok(differences);
            }
            if self.release.samples.len() == MOST_SAMPLES / 2 {
                // A finished Job may be about to expire, and a field with the time varies only by the second.
                std::thread::sleep(Duration::from_secs(1));
                self.live = self.list()?;
            }
            self.sample()?;
        }
    }

    fn list(&self) -> Result<Live, Error> {
        Ok(Live { helm: self.helm.objects()?, formwork: self.formwork.objects()? })
    }

    fn sample(&mut self) -> Result<(), Error> {
        let rendering = self.chart.render(&self.release.values, self.helm.namespace)?;
        self.release.samples.push(rendering.objects);
        Ok(())
    }

    fn expect_empty_plan(&mut self, title: &str) -> Result<(), Error> {
        let planned = self.run_formwork(&self.release, "plan --detailed-exitcode")?;
        if planned.exit_code != Some(0) {
            let values = self.release.values.to_json();
            self.fault(
                title,
                &format!("The next plan is not empty.\nThe values: {values}\n{}", transcript(&planned)),
            );
        }
        self.expect_no_drift(title)
    }

    fn expect_no_drift(&mut self, title: &str) -> Result<(), Error> {
        let checked = self.run_declared("drift --detailed-exitcode")?;
        if checked.exit_code != Some(0) {
            self.fault(title, &format!("`drift` is not green.\n{}", transcript(&checked)));
        }
        Ok(())
    }

    fn run_formwork(&self, release: &Release, line: &str) -> Result<Ran, Error> {
        self.declare(release, &self.remedies.properties())?;
        self.run_declared(line)
    }

    /// Writes the forma, with further properties of the chart.
    fn declare(&self, release: &Release, properties: &str) -> Result<(), Error> {
        let mut rules: Vec<String> =
            release.left_out.iter().map(|kind| format!("new {{ kind = \"{kind}\"; omit = true }}")).collect();
        if !self.waits {
            rules.push("new { waitForReady = false }".to_owned());
        }
        rules.extend(self.remedies.rules.iter().cloned());
        self.write_forma(&format!(
            r#"new helm.Chart {{
    label = "{RELEASE}"
    chart = "./chart"
    namespace = "{namespace}"
    createNamespace = true
    values = {values}
    rules {{ {rules} }}
    {properties}
  }}"#,
            namespace = self.formwork.namespace,
            values = release.values.to_pkl(),
            rules = rules.join("; ")
        ))
    }

    fn write_forma(&self, chart: &str) -> Result<(), Error> {
        let name = self.formwork.neighbour();
        let neighbour = format!("apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}}}\n");
        std::fs::write(self.project.file("neighbour.yaml"), neighbour)?;
        let forma = format!(
            r#"amends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@k8s/helm.pkl"
import "@k8s/sources.pkl"
import "@k8s/v1.{MINOR}/k8s.pkl"

forma {{
  new formae.Stack {{ label = "versus" }}
  new formae.Target {{ label = "cluster"; config = new k8s.Config {{}} }}
  new sources.Manifests {{ label = "neighbour"; path = "neighbour.yaml"; namespace = "default" }}
  {chart}
}}
"#
        );
        Ok(std::fs::write(self.project.file("main.pkl"), forma)?)
    }

    fn run_declared(&self, line: &str) -> Result<Ran, Error> {
        let kubeconfig = self.formwork.cluster.kubeconfig().display().to_string();
        let variables = vec![("PATH", self.chart.path.clone()), ("KUBECONFIG", kubeconfig)];
        Ok(self.project.run(line, &variables, None)?)
    }

    fn fault(&mut self, title: &str, details: &str) {
        self.log(&format!("{title}: FAULT"));
        self.report.faults.push(format!("{title}\n{details}"));
    }

    fn log(&self, line: &str) {
        (self.comparison.log)(&format!("{}: {line}", self.report.chart));
    }
}

/// The result of a failing upgrade.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Verdict {
    Equal,
    Fault,
    /// The clusters differ only because Helm's rollback is incomplete.
    Leftover,
    /// Its random edit made Helm fail in another way, or Formwork refuse it.
    OtherCause,
}

fn revision_of(outcome: &Outcome) -> Result<String, Error> {
    let revision = outcome.output.lines().find_map(|line| line.strip_prefix("REVISION: "));
    Ok(revision.ok_or_else(|| format!("Helm made no revision: {}", outcome.output))?.to_owned())
}

fn transcript(ran: &Ran) -> String {
    ran.transcript().collect::<Vec<_>>().join("\n")
}

fn lines(differences: &[Difference]) -> String {
    differences.iter().take(20).map(ToString::to_string).collect::<Vec<_>>().join("\n")
}

/// A command's output from its first error on.
fn error_of(ran: &Ran) -> String {
    let rest = ran.lines.iter().skip_while(|line| !line.to_lowercase().starts_with("error"));
    rest.map(String::as_str).collect::<Vec<_>>().join("\n")
}
