//! Plans and applies several roots in their order.

use crate::changes::{Change, RootPlan, items};
use crate::estate::Estate;
use crate::order::{Results, in_order};
use crate::planning::{Made, Request};
use crate::program::Program;
use crate::secret_flow::SecretOutputs;
use crate::workspace::Workspace;
use crate::{Failure, failure};
use formwork_api::{OperationEvent, ShownAction};
use formwork_core_model::ErrorCode;
use formwork_plugin_terraform::module::LinkedState;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZero;
use std::path::PathBuf;
use std::time::Duration;
use tokio::sync::{Mutex, watch};

/// The roots that run at once, unless the machine has more processors. Each has its own providers, and so much memory.
const MIN_AT_ONCE: usize = 4;
/// An address that no root has. As the only `-target`, it makes an empty plan.
const NO_OBJECT: &str = "terraform_data.formwork_none";

/// The reason for planning roots.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// To make them match their code.
    Apply,
    /// To delete their objects, consumers first.
    Destroy,
    /// To compare their objects with their states.
    Drift,
}

/// The choices of a command.
pub struct Options {
    /// The reason for its plans.
    pub purpose: Purpose,
    /// The directory for the private directories of all roots.
    pub cache: PathBuf,
    /// The most calls to providers at once, over all roots.
    pub parallelism: Option<usize>,
    /// The time to wait for the lock of a state.
    pub lock_timeout: Duration,
    /// Whether drifted objects are left out.
    pub keeps_drift: bool,
    /// The roots or objects whose drift may be undone; none stands for all.
    pub forced: Option<Vec<String>>,
    /// The number of times that the user has asked to stop.
    pub signals: watch::Receiver<usize>,
}

/// The result of planning a root.
pub enum Planned {
    /// Its plan.
    Plan(Box<RootPlan>),
    /// It can be planned only after the apply of these roots, each perhaps with the name of an output. The text is the error
    /// of an attempt.
    Waits(Vec<(usize, Option<String>)>, Option<String>),
    /// Its error.
    Failed(Failure),
    /// One of its upstreams has failed.
    Skipped,
}

/// The result of applying a root.
pub enum Applied {
    /// It needed no apply.
    Unchanged,
    /// Its plan was applied.
    Finished,
    /// Its error.
    Failed(Failure),
    /// A root before it has failed.
    Skipped,
    /// The user has stopped the command before this root began.
    Stopped,
}

/// Runs the program for the roots of an estate.
pub struct Runner<'a> {
    pub(crate) estate: &'a Estate,
    pub(crate) program: &'a Program,
    pub(crate) options: Options,
    pub(crate) secret_outputs: SecretOutputs<'a>,
    pub(crate) init_turn: Mutex<()>,
}

impl<'a> Runner<'a> {
    /// A runner, which has not started anything.
    pub fn new(estate: &'a Estate, program: &'a Program, options: Options) -> Self {
        Self {
            estate,
            program,
            options,
            secret_outputs: SecretOutputs::from_estate(estate),
            init_turn: Mutex::new(()),
        }
    }

    /// Whether the user has asked to stop.
    pub fn is_stopped(&self) -> bool {
        *self.options.signals.borrow() > 0
    }

    fn at_once(&self) -> usize {
        let processors = std::thread::available_parallelism().map_or(1, NonZero::get);
        processors.max(MIN_AT_ONCE).min(self.options.parallelism.unwrap_or(usize::MAX))
    }

    /// The flags that a plan and an apply have.
    pub(crate) fn common_arguments(&self) -> Vec<String> {
        let timeout = format!("-lock-timeout={}ms", self.options.lock_timeout.as_millis());
        let share = self.options.parallelism.map(|calls| format!("-parallelism={}", calls / self.at_once()));
        let timeout = (!self.options.lock_timeout.is_zero()).then_some(timeout);
        ["-json", "-input=false"].map(str::to_owned).into_iter().chain(timeout).chain(share).collect()
    }

    pub(crate) fn open(&self, at: usize) -> Result<Workspace<'a>, Failure> {
        Workspace::open(
            &self.estate.roots[at],
            self.program,
            &self.options.cache,
            self.options.signals.clone(),
        )
    }

    /// The roots that come directly before one.
    pub fn before(&self, at: usize) -> BTreeSet<usize> {
        match self.options.purpose {
            Purpose::Apply => self.estate.graph.upstream(at),
            Purpose::Destroy => self.estate.consumers(at),
            Purpose::Drift => BTreeSet::new(),
        }
    }

    /// Plans some roots, each with the planned outputs of those that it reads.
    pub async fn plan(&self, roots: &BTreeSet<usize>) -> Vec<(usize, Planned)> {
        let work = async |at, earlier| self.plan_root(at, &earlier).await.unwrap_or_else(Planned::Failed);
        in_order(roots, |at| self.before(at), self.at_once(), work).await
    }

    async fn plan_root(&self, at: usize, earlier: &Results<Planned>) -> Result<Planned, Failure> {
        let mut awaited = Vec::new();
        let mut substitutes = Vec::new();
        let mut creating = Vec::new();
        let mut old_secrets = Vec::new();
        for (&other, planned) in earlier {
            match &**planned {
                Planned::Failed(_) | Planned::Skipped => return Ok(Planned::Skipped),
                Planned::Waits(..) => awaited.push((other, None)),
                Planned::Plan(plan) if plan.changes.is_empty() || self.options.purpose != Purpose::Apply => {}
                Planned::Plan(_) if self.estate.after.get(&at).is_some_and(|all| all.contains(&other)) => {
                    awaited.push((other, None));
                }
                Planned::Plan(plan) => {
                    let unknown = plan
                        .outputs
                        .iter()
                        .filter(|(name, value)| value.is_none() && self.uses(at, other, name));
                    awaited.extend(unknown.map(|(name, _)| (other, Some(name.clone()))));
                    substitutes.extend(self.substitute(at, other, plan));
                    old_secrets.extend(plan.old_secrets.iter().cloned());
                    let creates = |own: &Change| {
                        own.output().is_none()
                            && matches!(own.action, ShownAction::Create | ShownAction::Replace)
                    };
                    creating.extend(plan.changes.iter().any(creates).then_some((other, None)));
                }
            }
        }
        if !awaited.is_empty() {
            return Ok(Planned::Waits(awaited, None));
        }
        let workspace = self.open(at)?;
        if self.options.purpose == Purpose::Destroy && is_empty(&self.state(&workspace).await?) {
            return Ok(Planned::Plan(Box::new(RootPlan {
                name: workspace.root.name.clone(),
                ..RootPlan::default()
            })));
        }
        let request = Request {
            substitutes: &substitutes,
            old_secrets: &old_secrets,
            limits: &[],
            reads_all: self.options.purpose == Purpose::Drift,
        };
        let made = self.make_plan(at, &workspace, request).await?;
        match made.failure {
            // A provider may need an object whose name is known before it exists.
            Some(error) if made.is_providers_failure && !creating.is_empty() => {
                Ok(Planned::Waits(creating, Some(error.message)))
            }
            Some(_) if self.options.purpose == Purpose::Drift && is_empty(&self.state(&workspace).await?) => {
                Ok(Planned::Waits(Vec::new(), None))
            }
            Some(error) => Err(error),
            None if self.options.purpose == Purpose::Destroy => {
                self.estate.check_backends_remain(at, &made.entries)?;
                Ok(Planned::Plan(Box::new(made.plan)))
            }
            None => Ok(Planned::Plan(Box::new(self.settle_drift(at, &workspace, request, made.plan).await?))),
        }
    }

    /// Whether a root may use an output of another.
    fn uses(&self, at: usize, upstream: usize, output: &str) -> bool {
        let mut reads = self.estate.links(at).filter(|(writer, _)| *writer == upstream);
        reads.any(|(_, read)| read.outputs.as_ref().is_none_or(|used| used.contains(output)))
    }

    /// The state that stands for an upstream's; `None` if the real one exists, and has the same values for this root.
    fn substitute(&self, at: usize, upstream: usize, plan: &RootPlan) -> Option<LinkedState> {
        let mut changed = plan.changes.iter().filter_map(Change::output);
        if !plan.unchanged.is_empty() && !changed.any(|name| self.uses(at, upstream, name)) {
            return None;
        }
        let known = plan.outputs.iter().filter_map(|(name, own)| {
            Some((name.clone(), serde_json::from_str(own.as_ref()?.expose()).ok()?))
        });
        let reads = self.estate.links(at).filter(|(writer, _)| *writer == upstream);
        let spellings = reads.filter_map(|(_, read)| Some(read.config.as_ref()?.spelling()));
        Some(LinkedState::new(upstream, spellings.collect(), &known.collect()))
    }

    /// Marks the drift that is forced, and plans again without the objects that are kept as they are. The program leaves
    /// out their dependents too. If one of those is edited, nothing is kept, and the drift stops the apply.
    async fn settle_drift(
        &self,
        at: usize,
        workspace: &Workspace<'_>,
        request: Request<'_>,
        mut plan: RootPlan,
    ) -> Result<RootPlan, Failure> {
        self.mark_forced(&mut plan);
        let kept = plan.drift.iter().filter(|drift| {
            self.options.keeps_drift && drift.stops() && !plan.edited.contains(&drift.address)
        });
        let mut limits: Vec<String> = kept.map(|drift| drift.address.clone()).collect();
        if limits.is_empty() {
            return Ok(plan);
        }
        if !self.program.is_opentofu(9) {
            let others =
                plan.changes.iter().filter(|own| own.output().is_none() && !limits.contains(&own.address));
            limits = others.map(|own| own.address.clone()).chain([NO_OBJECT.to_owned()]).collect();
        }
        let Made { plan: mut rest, failure, .. } =
            self.make_plan(at, workspace, Request { limits: &limits, ..request }).await?;
        failure.map_or(Ok(()), Err)?;
        self.mark_forced(&mut rest);
        let left_out =
            plan.changes.iter().filter(|own| rest.changes.iter().all(|other| other.address != own.address));
        let names: Vec<&str> = left_out.map(|own| own.address.as_str()).collect();
        if let Some(name) = names.iter().find(|name| plan.edited.contains(**name)) {
            let warning =
                format!("the edit of `{name}` depends on drift, so `--on-drift keep` keeps nothing");
            plan.warnings.push(warning);
            return Ok(plan);
        }
        if !names.is_empty() {
            rest.warnings
                .push(format!("`--on-drift keep` leaves out the changes of `{}`", names.join("`, `")));
        }
        Ok(rest)
    }

    fn mark_forced(&self, plan: &mut RootPlan) {
        let Some(forced) = &self.options.forced else { return };
        for drift in &mut plan.drift {
            let (root, address) = (&plan.name, &drift.address);
            let names = [
                root.clone(),
                address.clone(),
                format!("{root}/{address}"),
                format!("{root}/{}/{address}", drift.type_name),
            ];
            drift.is_forced = forced.is_empty() || names.iter().any(|name| forced.contains(name));
        }
    }

    /// Plans each root again on its real backend, and applies that plan if it is the one that was shown.
    pub async fn apply(
        &self,
        plans: &[RootPlan],
        on_step: &dyn Fn(OperationEvent),
    ) -> Result<Vec<(usize, Applied)>, Failure> {
        let shown: BTreeMap<usize, &RootPlan> = plans
            .iter()
            .map(|plan| Ok((self.estate.named(&plan.name)?, plan)))
            .collect::<Result<_, Failure>>()?;
        let work = async |at, earlier: Results<Applied>| {
            let is_blocked =
                earlier.values().any(|own| !matches!(**own, Applied::Finished | Applied::Unchanged));
            // An unchanged consumer records the new outputs, and may turn out to depend on more than those.
            let follows = self.options.purpose == Purpose::Apply
                && earlier.values().any(|own| matches!(**own, Applied::Finished));
            if shown[&at].changes.is_empty() && !follows && !is_blocked {
                Applied::Unchanged
            } else if self.is_stopped() {
                Applied::Stopped
            } else if is_blocked {
                Applied::Skipped
            } else {
                self.apply_root(at, shown[&at], on_step).await.unwrap_or_else(Applied::Failed)
            }
        };
        Ok(in_order(&shown.keys().copied().collect(), |at| self.before(at), self.at_once(), work).await)
    }

    async fn apply_root(
        &self,
        at: usize,
        shown: &RootPlan,
        on_step: &dyn Fn(OperationEvent),
    ) -> Result<Applied, Failure> {
        let workspace = self.open(at)?;
        let request =
            Request { limits: &shown.limits, reads_all: !shown.changes.is_empty(), ..Request::default() };
        let made = self.make_plan(at, &workspace, request).await;
        if self.is_stopped() {
            return Ok(Applied::Stopped);
        }
        let Made { plan, entries, secrets, failure: error, .. } = made?;
        error.map_or(Ok(()), Err)?;
        if let Some(difference) = shown.difference(&plan, &entries) {
            return Err(failure(
                ErrorCode::PlanOutdated,
                format!("`{}` was not applied: {difference}", shown.name),
            ));
        }
        let outcome = if plan.changes.is_empty() { Applied::Unchanged } else { Applied::Finished };
        drop((plan, entries));
        let mut arguments = [vec!["apply".to_owned()], self.common_arguments()].concat();
        if workspace.root.needs_variables_to_apply() {
            arguments.extend(workspace.variables()?);
        }
        arguments.push(workspace.plan_file());
        let mut failed_updates = Vec::new();
        let on_line = |line: &[u8]| {
            let event: Value = serde_json::from_slice(line).unwrap_or_default();
            if event["type"] == "apply_errored" && event["hook"]["action"] == "update" {
                failed_updates.extend(
                    event["hook"]["resource"]["addr"].as_str().map(|address| format!("-target={address}")),
                );
            }
            step(&shown.name, &event, &|text| secrets.redact(text).into_owned())
                .into_iter()
                .for_each(on_step);
        };
        let report = workspace.run(&arguments, on_line).await?;
        if report.code == Some(0) {
            return Ok(outcome);
        }
        let mut error = report.failure("apply", workspace.root, &secrets);
        if !failed_updates.is_empty() && !self.refresh(&workspace, failed_updates).await {
            error.message += "\nIts state may have values that were not applied. If the next apply stops at them as drift, pass `--force`";
        }
        Err(error)
    }

    /// Reads some objects into the state. After a failed update, many providers store the planned values, so that the real ones
    /// would look like drift. Returns whether that has worked.
    async fn refresh(&self, workspace: &Workspace<'_>, targets: Vec<String>) -> bool {
        let Ok(variables) = workspace.variables() else { return false };
        let command = ["apply", "-refresh-only", "-auto-approve"].map(str::to_owned).to_vec();
        let arguments = [command, self.common_arguments(), variables, targets].concat();
        workspace.run(&arguments, |_| {}).await.is_ok_and(|report| report.code == Some(0))
    }
}

/// Whether a state has nothing to destroy.
pub(crate) fn is_empty(state: &Value) -> bool {
    !has_objects(state) && state["outputs"].as_object().is_none_or(serde_json::Map::is_empty)
}

pub(crate) fn has_objects(state: &Value) -> bool {
    items(&state["resources"])
        .any(|own| own["mode"] == "managed" && items(&own["instances"]).next().is_some())
}

/// The progress event for a line that an apply prints, if that is about the change of an object.
fn step(root: &str, event: &Value, redact: &dyn Fn(&str) -> String) -> Option<OperationEvent> {
    let status = match event["type"].as_str()? {
        "apply_start" => "started",
        "apply_complete" => "succeeded",
        "apply_errored" => "failed",
        _ => return None,
    };
    let (hook, object) = (&event["hook"], &event["hook"]["resource"]);
    let step = json!({
        "sequence": 0, "timestamp": event["@timestamp"], "operation_id": "", "formation_id": "", "status": status,
        "logical_id": format!("{root}/{}", redact(object["addr"].as_str()?)), "resource_type": object["resource_type"],
        "action": hook["action"].as_str().filter(|action| ["create", "update", "delete"].contains(action))?,
    });
    serde_json::from_value(step).ok()
}
