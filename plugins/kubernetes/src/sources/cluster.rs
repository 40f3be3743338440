//! Renders a source for its cluster: with the cluster's version and APIs, and with the CRDs that the same apply
//! installs.

use super::definitions::{self, CRD_TYPE, SeenApis};
use super::release::ReleaseNeeds;
use super::{Rendered, Request};
use crate::capabilities::{CAPABILITIES, Capabilities, Discovery, api_version_of};
use crate::kinds::MINORS;
use crate::object::{group_of, items};
use formwork_core_model::{Diagnostic, ErrorCode, Expr, Json, Path};
use formwork_forma_model::Lookup;
use formwork_forma_model::expansion::{Expansion, SourceCall, TargetAnswer, TargetReader};
use serde::Deserialize as _;
use serde_json::json;
use std::collections::BTreeSet;

/// The renderer of one source, for any capabilities.
pub(super) type Render<'a> = &'a dyn Fn(&Capabilities) -> Result<Rendered, Vec<Diagnostic>>;

/// The facts about its cluster that a source reads. It has no `Debug`, since its texts may hold secrets.
#[derive(Default)]
pub struct Needs {
    pub(crate) reads_version: bool,
    pub(crate) reads_apis: bool,
    /// The version that it is to see in place of the cluster's.
    pub(crate) given_version: Option<String>,
    /// The APIs that it is to see besides the cluster's.
    pub(crate) given_apis: Vec<String>,
    /// The texts that it is rendered from.
    pub(crate) texts: Vec<String>,
    /// The YAML of the CRDs that it has whatever it sees.
    pub(crate) definitions: Vec<String>,
    /// Its release, if it reads that or looks objects up.
    pub(crate) release: Option<ReleaseNeeds>,
}

impl Needs {
    pub(crate) fn mentions(&self, word: &str) -> bool {
        self.texts.iter().any(|text| text.contains(word))
    }
}

/// Renders a source. `expansion` gets the warnings about its cluster, and its interest in CRDs, even if that fails.
pub(super) fn rendered(
    call: &SourceCall<'_>,
    request: &Request<'_>,
    needs: &Needs,
    render: Render<'_>,
    expansion: &mut Expansion,
) -> Result<(Rendered, Capabilities), Vec<Diagnostic>> {
    // The cluster is asked only if the source reads something that its settings do not supply.
    let asks = needs.reads_apis || needs.reads_version && needs.given_version.is_none();
    let facts = match call.expansion_context.reader {
        Some(reader) if asks => ClusterLookup { call, needs, reader }.ask(request.minor),
        _ => ClusterFacts::default(),
    };
    // A destroy has nothing to lose by a guess.
    if request.command != "destroy" {
        expansion.found.extend(facts.warnings);
    }
    let mut capabilities = facts.capabilities.unwrap_or_else(|| Capabilities::assumed(request.minor));
    if let Some(version) = &needs.given_version {
        let malformed =
            || vec![super::error("kubeVersion", format!("`{version}` is not a version of Kubernetes"))];
        capabilities = capabilities.with_version(version).ok_or_else(malformed)?;
    }
    if !needs.reads_apis {
        // The cluster's list would only lengthen Helm's command line.
        capabilities.apis = Capabilities::assumed(request.minor).apis;
        capabilities.is_exact = needs.reads_version && capabilities.has_suffix();
        return Ok((render(&capabilities)?, capabilities));
    }
    // Helm's own list is the best guess for a cluster that is older than the schema.
    capabilities.is_exact |= request.minor >= *MINORS.start();
    // The kinds that the user lists, or that other parts of the forma define, are always visible to the source.
    let mut installed = facts.installed_kinds;
    for entry in &needs.given_apis {
        capabilities.apis.insert(entry.clone());
        installed.retain(|kind| kind != entry && api_version_of(kind) != entry);
    }
    for entry in call.expansion_context.planned.iter().flat_map(definitions::kinds_of) {
        capabilities.add_kind(&entry);
        installed.remove(&entry);
    }
    // Render, repeatedly if necessary, so that the source sees the kinds of its own CRDs.
    let outcome = definitions::settle(&mut capabilities, &installed, &needs.definitions, render);
    expansion.interest = Some(Box::new(SeenApis(capabilities.apis.clone())));
    let rendered = outcome?;
    if request.command != "destroy"
        && let Some(reader) = call.expansion_context.reader
    {
        // Record the CRDs that the source leaves out only because the cluster has them, so that no plan deletes them.
        for name in definitions::omitted_because_installed(&capabilities, &rendered, needs, render) {
            reader.rely_on(call, CRD_TYPE, &name);
        }
    }
    Ok((rendered, capabilities))
}

/// The outcome of a [`ClusterLookup`].
#[derive(Default)]
struct ClusterFacts {
    /// The cluster's capabilities, unless nothing is known of them.
    capabilities: Option<Capabilities>,
    /// The kinds of the CRDs that the source's stack has, if the source may render any.
    installed_kinds: BTreeSet<String>,
    /// The values of the lookup, if the server has one.
    values: Option<Json>,
    /// Whether the source may render less than it did at the last apply, for lack of an answer.
    is_guess: bool,
    warnings: Vec<Diagnostic>,
}

/// The lookup of a cluster for one source.
struct ClusterLookup<'a> {
    call: &'a SourceCall<'a>,
    needs: &'a Needs,
    reader: &'a dyn TargetReader,
}

impl ClusterLookup<'_> {
    /// Asks the cluster for its version and APIs, or falls back to an earlier answer, and records the answer used.
    fn ask(&self, assumed_minor: u32) -> ClusterFacts {
        let assumed = format!("a new cluster of the version 1.{assumed_minor}");
        let mut facts = match self.reader.capabilities(self.call, CAPABILITIES) {
            TargetAnswer::Values(values) => match Discovery::deserialize(&values) {
                Ok(discovery) if exact_capabilities(&discovery).is_some() => self.complete(discovery),
                _ => self.fall_back("its version and its APIs cannot be read from its answer", &assumed),
            },
            TargetAnswer::Failed(reason) => self.fall_back(&reason, &assumed),
            TargetAnswer::Unsupported if self.applied().is_some() => {
                self.fall_back("the server has refused the lookup", &assumed)
            }
            // The chart has never been rendered for anything else.
            TargetAnswer::Unsupported => {
                let warning = self
                    .warning(&format!("is rendered for {assumed}: the server cannot ask the cluster"))
                    .hint("upgrade and restart the server, or set the chart's `apiVersions`");
                ClusterFacts { warnings: vec![warning], ..ClusterFacts::default() }
            }
        };
        // The assumed capabilities have no custom kinds to hide.
        if facts.capabilities.is_some()
            && self.needs.reads_apis
            && self.needs.mentions("CustomResourceDefinition")
        {
            self.add_installed_kinds(&mut facts);
        }
        if let Some(values) = facts.values.take() {
            self.reader.record(self.call, CAPABILITIES, values, facts.is_guess);
        }
        facts
    }

    /// The cluster's answer as the last apply recorded it.
    fn applied(&self) -> Option<Json> {
        self.reader.applied_capabilities(self.call, CAPABILITIES)
    }

    /// Takes the answer of the last apply, or again none, so that only the user's edits change the rendering.
    fn fall_back(&self, reason: &str, assumed: &str) -> ClusterFacts {
        let applied = self.applied();
        let earlier =
            applied.as_ref().and_then(|values| exact_capabilities(&Discovery::deserialize(values).ok()?));
        let seen = if earlier.is_some() { "the cluster as it was at the last apply" } else { assumed };
        let warning = self
            .warning(&format!("cannot see its cluster, and is rendered for {seen} ({reason})"))
            .hint("if this apply creates the cluster, apply again afterwards");
        // The last apply may have recorded the answer of another stack, which this source did not see.
        let has_guessed = applied.as_ref().is_some_and(|values| {
            items(&values[Lookup::GUESSING_SOURCES]).iter().any(|label| label == self.call.label)
        });
        ClusterFacts {
            is_guess: applied.is_none() || has_guessed && earlier.is_some(),
            capabilities: earlier,
            values: Some(applied.unwrap_or_else(|| json!({}))),
            warnings: vec![warning],
            ..ClusterFacts::default()
        }
    }

    /// Gives the APIs that do not answer the kinds which they had at the last apply.
    fn complete(&self, mut discovery: Discovery) -> ClusterFacts {
        let mut facts = ClusterFacts::default();
        for api_version in &discovery.unavailable {
            let Some(kinds) = discovery.apis.get_mut(api_version).filter(|kinds| kinds.is_empty()) else {
                continue;
            };
            let applied = self.applied();
            let earlier = applied.as_ref().and_then(|values| Discovery::deserialize(values).ok());
            kinds
                .extend(earlier.and_then(|mut earlier| earlier.apis.remove(api_version)).unwrap_or_default());
            if kinds.is_empty() && self.may_test(api_version) {
                let warning = self
                    .warning(&format!("sees no kinds in `{api_version}`, whose server does not answer"))
                    .hint("repair that APIService, or list its kinds in the chart's `apiVersions`");
                facts.warnings.push(warning);
                facts.is_guess |= applied.is_none();
            }
        }
        ClusterFacts { capabilities: exact_capabilities(&discovery), values: Some(json!(discovery)), ..facts }
    }

    /// Adds the kinds of the CRDs that the source's stack has in the state, or a warning if they cannot be listed.
    fn add_installed_kinds(&self, facts: &mut ClusterFacts) {
        let Some(stored) = self.reader.stored(self.call, CRD_TYPE, "") else {
            let warning = self
                .warning(
                    "cannot tell which CRDs it has installed: the resources of its stack cannot be listed",
                )
                .hint("allow the caller `stacks:ListStacks` on the stack");
            facts.warnings.push(warning);
            facts.is_guess = true;
            return;
        };
        for properties in stored {
            facts.installed_kinds.extend(definitions::kinds_of(&Expr::from(properties)));
        }
    }

    /// Whether the source may test for the kinds of an API version, and has not been told them.
    fn may_test(&self, api_version: &str) -> bool {
        let group = group_of(api_version);
        let is_given = self.needs.given_apis.iter().any(|entry| entry.starts_with(api_version));
        self.needs.reads_apis && self.needs.mentions(group) && !is_given
    }

    /// A warning about the chart. `predicate` continues the sentence "The chart `LABEL` …".
    fn warning(&self, predicate: &str) -> Diagnostic {
        let message = format!("The chart `{}` {predicate}", self.call.label);
        Diagnostic::warning(ErrorCode::EvaluationFailed, Path::root(), message)
            .refined(ErrorCode::CapabilitiesAssumed)
    }
}

/// The capabilities of a cluster, to which the renderer may add nothing; `None` if its version is malformed.
fn exact_capabilities(discovery: &Discovery) -> Option<Capabilities> {
    Some(Capabilities { is_exact: true, ..Capabilities::of_cluster(discovery)? })
}

/// Explains the mistakes of objects that were rendered for another version than the one that they are checked against.
pub(super) fn note_versions(mistakes: &mut [Diagnostic], request: &Request<'_>, capabilities: &Capabilities) {
    let seen = capabilities.minor_number();
    if seen > request.minor
        && let Some(last) = mistakes.last_mut()
    {
        last.notes.push(format!(
            "the chart sees the version 1.{seen}, and is checked against 1.{0}: set the target's `kubernetesVersion` to \
             \"1.{seen}\", or the chart's `kubeVersion` to \"1.{0}.0\"",
            request.minor
        ));
    }
}
