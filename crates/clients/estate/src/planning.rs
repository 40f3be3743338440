//! Makes one plan of one root, with the real outputs of its upstreams or with substitutes.

use crate::changes::{self, Reader, RootPlan, items, module_key};
use crate::masking::{collect, collect_likely};
use crate::runner::{Purpose, Runner};
use crate::secret_flow::{Flow, Paths, read_address};
use crate::workspace::{MIRROR, Report, Workspace};
use crate::{Failure, at_path, drift, mirror};
use formwork_hcl::REMOTE_STATE;
use formwork_plugin_terraform::module::{LinkedState, OVERRIDE_FILE, overrides};
use formwork_secret::{Redactor, Secret};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

/// The program's exit code for a plan with changes.
const HAS_CHANGES: i32 = 2;

/// Parts of the errors that an `init` may remove.
const NEEDS_INIT: [&str; 4] =
    ["tofu init", "terraform init", "Required plugins", "Failed to load plugin schemas"];

/// The options of one plan.
#[derive(Clone, Copy, Default)]
pub(crate) struct Request<'a> {
    /// The states that stand for those of its upstreams.
    pub(crate) substitutes: &'a [LinkedState],
    /// The secrets that its upstreams have had until now.
    pub(crate) old_secrets: &'a [Secret<String>],
    pub(crate) limits: &'a [String],
    /// Whether the values of a plan without changes are needed too.
    pub(crate) reads_all: bool,
}

/// A plan that the program has made, and has saved in the workspace.
pub(crate) struct Made {
    pub(crate) plan: RootPlan,
    pub(crate) entries: BTreeMap<String, Value>,
    /// All secrets that a message may repeat.
    pub(crate) secrets: Redactor,
    /// The error, if it has failed.
    pub(crate) failure: Option<Failure>,
    /// Whether each error is a provider's, and not one of the code.
    pub(crate) is_providers_failure: bool,
}

impl Runner<'_> {
    /// Runs a step, after an `init` if the workspace needs one.
    async fn initialised<T>(
        &self,
        workspace: &Workspace<'_>,
        step: impl AsyncFn() -> Result<(T, Report), Failure>,
    ) -> Result<(T, Report), Failure> {
        if workspace.is_initialised() {
            let (value, report) = step().await?;
            if !NEEDS_INIT.iter().any(|text| report.says(text)) {
                return Ok((value, report));
            }
        }
        // Other programs corrupt a shared cache of providers if they write it at once.
        let turn = if self.program.is_opentofu(10) { None } else { Some(self.init_turn.lock().await) };
        let report = workspace.initialise().await?;
        drop(turn);
        report.check("initialise", workspace.root)?;
        step().await
    }

    /// The state of a root; null if it has none.
    pub(crate) async fn state(&self, workspace: &Workspace<'_>) -> Result<Value, Failure> {
        let (state, report) =
            self.initialised(workspace, async || workspace.document(&["state", "pull"], None).await).await?;
        report.check("read the state of", workspace.root)?;
        Ok(state)
    }

    /// Plans a root.
    pub(crate) async fn make_plan(
        &self,
        at: usize,
        workspace: &Workspace<'_>,
        request: Request<'_>,
    ) -> Result<Made, Failure> {
        let root = workspace.root;
        let file = workspace.plan_file();
        let mut arguments = Vec::from_iter(mirrored(workspace, request.substitutes)?);
        arguments.extend(["plan", "-detailed-exitcode", &format!("-out={file}")].map(str::to_owned));
        arguments.extend(self.common_arguments().into_iter().chain(workspace.variables()?));
        arguments.extend((self.options.purpose == Purpose::Destroy).then(|| "-destroy".to_owned()));
        let limit = if self.program.is_opentofu(9) { "-exclude" } else { "-target" };
        arguments.extend(request.limits.iter().map(|address| format!("{limit}={address}")));
        let step = async || {
            let mut seen = Seen::default();
            let report = workspace.run(&arguments, |line| seen.add(line)).await?;
            Ok((seen, report))
        };
        let (seen, mut report) = self.initialised(workspace, step).await?;

        // Even a plan that has failed is saved, and has the secrets that a message or a key may repeat.
        let has_keys =
            !self.secret_outputs.is_empty() && seen.objects.keys().any(|address| address.contains('"'));
        let may_repeat =
            !seen.reads.is_empty() && (has_keys || !report.warnings(root, &Redactor::new()).is_empty());
        let mut document = Value::Null;
        if (report.code != Some(0) || request.reads_all || may_repeat) && std::path::Path::new(&file).exists()
        {
            let shown;
            (document, shown) = workspace.document(&["show", "-json"], Some(&file)).await?;
            if shown.code != Some(0) && report.errors().next().is_none() {
                report = Report { code: None, ..shown };
            }
        }
        let entries = changes::entries(&mut document);
        let mut reader = self.reader(at, workspace, &document, &entries).await?;
        request.old_secrets.iter().for_each(|secret| reader.secrets.add(secret));
        let mut secrets = root.with_credentials(reader.secrets.clone());
        for entry in entries.values().filter(|entry| entry["change"]["actions"][0] != "no-op") {
            collect_of(entry, &reader.marked_parts(entry), &mut secrets);
        }
        let changes: Vec<_> = entries
            .values()
            .filter_map(|entry| reader.change(entry).transpose())
            .collect::<Result<_, _>>()?;
        let is_unchanged = |address: &String| {
            entries.get(address).map_or(document.is_null(), |own| {
                own["change"]["actions"][0] == "no-op" && own["previous_address"].is_null()
            })
        };
        let unchanged = seen.objects.into_iter().filter(|(address, _)| is_unchanged(address));
        let plan = RootPlan {
            name: root.name.clone(),
            unchanged: unchanged
                .map(|(address, kind)| (reader.secrets.redact(&address).into_owned(), kind))
                .collect(),
            drift: drift::find(&document, &entries, &reader, &self.estate.top),
            edited: drift::edited(&document, &entries)
                .iter()
                .map(|address| reader.secrets.redact(address).into_owned())
                .collect(),
            warnings: report.warnings(root, &secrets),
            unresolved: self.estate.hidden_reads(at, &seen.reads),
            limits: request.limits.to_vec(),
            digest: String::new(),
            outputs: changes::planned_outputs(&document),
            old_secrets: reader.old_secrets(&entries),
            changes,
        };
        let failure =
            (!matches!(report.code, Some(0 | HAS_CHANGES))).then(|| report.failure("plan", root, &secrets));
        let is_providers_failure = report.code == Some(1)
            && report.errors().all(|error| {
                error["address"].is_string() || error["summary"] == "Unable to find remote state"
            });
        Ok(Made { plan, entries, secrets, failure, is_providers_failure })
    }

    /// Finds the secrets of a plan: the sensitive variables, and the sensitive outputs that it reads or has read before.
    async fn reader<'w>(
        &self,
        at: usize,
        workspace: &Workspace<'w>,
        plan: &Value,
        entries: &BTreeMap<String, Value>,
    ) -> Result<Reader<'w>, Failure> {
        let root = workspace.root;
        let mut reader = Reader { root, flow: Flow::default(), secrets: root.sensitive_values() };
        let has_unlinked_reads = self.estate.links(at).count() < reads_in(plan).len().max(root.reads.len());
        if !plan.is_null() && (has_unlinked_reads || !self.secret_outputs.is_empty()) {
            reader.flow = self.secret_outputs.flow(at, &workspace.modules());
            let mut add = |module: &Value, read: &Value, outputs: &Value| {
                let key = module_key(module.as_str().unwrap_or_default());
                let address = read_address(&key, read["name"].as_str().unwrap_or_default());
                collect(outputs, &self.secret_outputs.read_by(at, &address), &mut reader.secrets);
                if has_unlinked_reads {
                    collect_likely(outputs, &mut reader.secrets);
                }
            };
            for (module, read) in reads_in(plan) {
                add(module, read, &read["values"]["outputs"]);
            }
            // An object may still have a secret that its upstream no longer has.
            let has_old_values = |entry: &Value| {
                entry["change"]["actions"][0] != "no-op" && entry["change"]["before"].is_object()
            };
            if entries.values().any(has_old_values) || !plan["resource_drift"].is_null() {
                for read in reads(&self.state(workspace).await?) {
                    items(&read["instances"])
                        .for_each(|own| add(&read["module"], read, &own["attributes"]["outputs"]["value"]));
                }
            }
        }
        // Its `output` is a copy of its `input`, without the marks.
        for entry in entries.values().filter(|entry| entry["type"] == "terraform_data") {
            collect_of(entry, &reader.marked_parts(entry), &mut reader.secrets);
        }
        Ok(reader)
    }
}

/// Adds the secret parts of an object, before and after its change.
fn collect_of(entry: &Value, parts: &Paths, secrets: &mut Redactor) {
    for side in ["before", "after"] {
        collect(&entry["change"][side], parts, secrets);
    }
}

/// The `terraform_remote_state` that a plan has read, each after the address of its module.
fn reads_in(plan: &Value) -> Vec<(&Value, &Value)> {
    let mut found = Vec::new();
    let mut modules = vec![&plan["prior_state"]["values"]["root_module"]];
    while let Some(module) = modules.pop() {
        found.extend(reads(module).map(|read| (&module["address"], read)));
        modules.extend(items(&module["child_modules"]));
    }
    found
}

/// The `terraform_remote_state` among the resources of a state, or of a module in a plan.
fn reads(holder: &Value) -> impl Iterator<Item = &Value> {
    items(&holder["resources"]).filter(|own| own["type"] == REMOTE_STATE)
}

/// Builds a mirror in which a root reads some substitutes, if there are any. Returns the flag that runs the program there.
fn mirrored(workspace: &Workspace<'_>, substitutes: &[LinkedState]) -> Result<Option<String>, Failure> {
    let (root, top) = (workspace.root, workspace.scratch.join(MIRROR));
    if substitutes.is_empty() {
        return Ok(None);
    }
    if !top.exists() {
        let mut own: BTreeMap<PathBuf, String> =
            substitutes.iter().map(|state| (root.directory.join(&state.file), state.text.clone())).collect();
        for module in root.modules.values().filter(|own| own.configuration.remote_states().next().is_some()) {
            own.insert(
                root.directory_of(module).join(OVERRIDE_FILE),
                overrides(&module.configuration, substitutes),
            );
        }
        mirror::build(&top, root, &own, |_| false).map_err(at_path(&top))?;
    }
    Ok(Some(format!("-chdir={}", mirror::inside(&top, &root.directory).display())))
}

/// The objects and the states that a plan has read.
#[derive(Default)]
struct Seen {
    /// The type of each object, by its address.
    objects: BTreeMap<String, String>,
    /// The addresses of the reads, without keys.
    reads: BTreeSet<String>,
}

impl Seen {
    fn add(&mut self, line: &[u8]) {
        let event: Value = serde_json::from_slice(line).unwrap_or_default();
        let text = |name: &str| event["hook"]["resource"][name].as_str().unwrap_or_default();
        if text("resource_type") == REMOTE_STATE {
            self.reads.insert(read_address(&module_key(text("module")), text("resource_name")));
        } else if event["type"] == "refresh_start" {
            self.objects.insert(text("addr").to_owned(), text("resource_type").to_owned());
        }
    }
}
