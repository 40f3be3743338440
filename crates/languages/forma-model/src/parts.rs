//! The parts of a merged forma: what each of its files has contributed, and the files that are left out.

use crate::{Forma, Lookup, Named, Output, SourceInputs};
use formwork_core_model::{Expr, Json, Path, TargetName};
use indexmap::IndexMap;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;

/// One file of a [merged](Forma::merge) forma.
#[derive(Clone, Debug, Default)]
pub struct Part {
    /// The file, as a request for it alone would name its source.
    pub source: String,
    /// Its own project, if it is in one below that of the request, as a separately imported root is.
    pub owner: Option<PartOwner>,
    /// The stacks that it declares, or gives resources or outputs. No other part has one of them.
    pub stacks: Vec<Arc<str>>,
    /// The stacks that it comes after by a declared dependency, or because its outputs refer to them.
    pub after: Vec<Arc<str>>,
    /// The targets that it declares. Other parts may declare them alike.
    pub targets: Vec<TargetName>,
    /// The policies that it declares. Other parts may declare them alike.
    pub policies: Vec<Arc<str>>,
    /// The stacks that it refers to without declaring them.
    pub known_stacks: Vec<Arc<str>>,
    /// Its [`Forma::inputs`].
    pub inputs: Option<SourceInputs>,
    /// Its [`Forma::properties`].
    pub properties: IndexMap<Arc<str>, Json>,
    /// Its lookups. Each is also among the [`Forma::lookups`] of the whole.
    pub lookups: Vec<Lookup>,
    /// Its top-level [`Forma::outputs`].
    pub outputs: IndexMap<Arc<str>, Expr>,
    /// Its [`Forma::output_stack`].
    pub output_stack: Option<Arc<str>>,
    /// Whether its file could not be evaluated. It then only names its stacks, and a destroy takes their resources from the state.
    pub is_unevaluated: bool,
    /// Its path in the source map.
    pub path: Path,
}

/// The source that a request for one [`Part`] alone would name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct PartOwner {
    /// The id of the project.
    pub project: String,
    /// The file, relative to that project.
    pub file: String,
    /// The project's selected environment, if it has any.
    pub environment: Option<String>,
}

impl Part {
    /// Whether a stack belongs to this file.
    pub fn has_stack(&self, label: &str) -> bool {
        self.stacks.iter().any(|own| **own == *label)
    }

    /// Its top-level outputs.
    pub(crate) fn top_level_outputs(&self) -> impl Iterator<Item = Output<'_>> {
        self.outputs.iter().map(|(name, value)| Output {
            stack: self.output_stack.as_deref(),
            name,
            value,
            path: self.path.key("Outputs").key(Arc::clone(name)),
        })
    }
}

/// A forma that is left out of a merged one, because it cannot be evaluated until an output exists; or a
/// chart that is left out, because the plan writes an object that it looks up.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct Waiting {
    /// Its file; `STACK/LABEL` for a chart.
    pub source: String,
    /// Its stacks, as far as they are known.
    pub stacks: Vec<String>,
    /// The outputs that it needs.
    pub waits_for: Vec<Awaited>,
    /// The chart, if it is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub chart: Option<WaitingChart>,
}

/// A chart that a plan leaves as it is. None of its objects is deleted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct WaitingChart {
    /// Its stack.
    pub stack: String,
    /// Its label.
    pub label: String,
    /// The [addresses](crate::Resource::address) of the declared resources that are left out with it.
    pub resources: BTreeSet<String>,
}

/// An output that a forma waits for.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct Awaited {
    /// The stack, or the file of a waiting forma whose stacks are not known.
    pub stack: String,
    /// The output's name; `None` if it waits for the whole stack.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub output: Option<String>,
    /// The label of the resource or the target that a chart waits for.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resource: Option<String>,
}

/// The files of a merged forma, as its plan, a plan file and a review keep them. Empty for a single forma.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct Composition {
    /// The files that are planned, upstream first.
    pub parts: Vec<PartStacks>,
    /// The files that are left out.
    pub waiting: Vec<Waiting>,
}

impl Composition {
    /// Whether it is that of a single forma.
    pub fn is_empty(&self) -> bool {
        self.parts.is_empty() && self.waiting.is_empty()
    }

    /// The files that are left out.
    pub fn waiting_files(&self) -> Vec<String> {
        self.waiting.iter().map(|waiting| waiting.source.clone()).collect()
    }

    /// The labels of all stacks that are known, also of the files that are left out.
    pub fn stacks(&self) -> BTreeSet<String> {
        let planned = self.parts.iter().flat_map(|part| &part.stacks);
        planned.chain(self.waiting.iter().flat_map(|waiting| &waiting.stacks)).cloned().collect()
    }
}

/// The file and the stacks of a [`Part`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct PartStacks {
    /// The file.
    pub source: String,
    /// The labels of its stacks.
    pub stacks: Vec<String>,
}

impl Forma {
    /// Its files, with their stacks.
    pub fn composition(&self) -> Composition {
        let stacks = |part: &Part| PartStacks {
            source: part.source.clone(),
            stacks: part.stacks.iter().map(ToString::to_string).collect(),
        };
        Composition { parts: self.parts.iter().map(stacks).collect(), waiting: self.waiting.clone() }
    }

    /// Whether it was [merged](Self::merge) from the formae of a project.
    pub fn is_merged(&self) -> bool {
        !self.parts.is_empty() || self.waiting.iter().any(|waiting| waiting.chart.is_none())
    }

    /// The part that a stack belongs to; `None` in a single forma.
    pub fn part_of(&self, stack: &str) -> Option<&Part> {
        self.parts.iter().find(|part| part.has_stack(stack))
    }

    /// The lookups of the file that a stack belongs to.
    pub fn lookups_of(&self, stack: &str) -> &[Lookup] {
        self.part_of(stack).map_or(&self.lookups, |part| &part.lookups)
    }

    /// The variables of the file that a stack belongs to.
    pub fn inputs_of(&self, stack: &str) -> Option<&SourceInputs> {
        self.part_of(stack).map_or(&self.inputs, |part| &part.inputs).as_ref()
    }

    /// The properties of all its files. Two of them may have one name.
    pub fn all_properties(&self) -> impl Iterator<Item = (&Arc<str>, &Json)> {
        self.properties.iter().chain(self.parts.iter().flat_map(|part| &part.properties))
    }

    /// Whether two stacks belong to one file.
    pub fn is_same_file(&self, stack: &str, other: &str) -> bool {
        self.part_of(stack).is_none_or(|part| part.has_stack(other))
    }

    /// Whether the files that declare a target have no resources.
    pub fn is_declared_without_resources(&self, target: &TargetName) -> bool {
        if self.parts.is_empty() {
            return self.resources.is_empty();
        }
        let has_resources =
            |part: &Part| self.resources.iter().any(|resource| part.has_stack(&resource.stack));
        !self.parts.iter().filter(|part| part.targets.contains(target)).any(has_resources)
    }

    /// Each of its files [alone](Self::alone); itself if it is a single forma.
    pub fn files(&self) -> impl Iterator<Item = Cow<'_, Self>> {
        let single = (!self.is_merged()).then_some(Cow::Borrowed(self));
        single.into_iter().chain(self.parts.iter().map(|part| Cow::Owned(self.alone(part))))
    }

    /// The declarations of one part, as a forma with that part only. Their paths stay those of the whole.
    #[must_use]
    pub fn alone(&self, part: &Part) -> Self {
        let named = |label: &Arc<str>| {
            let known = self.known_stacks.iter().find(|known| known.label == *label);
            known.cloned().unwrap_or_else(|| Named { label: Arc::clone(label), path: part.path.clone() })
        };
        let targets = self.targets.iter().filter(|target| part.targets.contains(&target.label));
        let policies = self.policies.iter().filter(|policy| part.policies.contains(&policy.label));
        Self {
            stacks: self.stacks.iter().filter(|stack| part.has_stack(&stack.label)).cloned().collect(),
            targets: targets.cloned().collect(),
            policies: policies.cloned().collect(),
            resources: self.resources.iter().filter(|own| part.has_stack(&own.stack)).cloned().collect(),
            known_stacks: part.known_stacks.iter().map(named).collect(),
            selection: self.selection.clone(),
            inputs: part.inputs.clone(),
            lookups: part.lookups.clone(),
            root_states: self.root_states.iter().filter(|own| part.has_stack(&own.stack)).cloned().collect(),
            stack_providers: self.stack_providers.clone(),
            parts: vec![part.clone()],
            source_map: Arc::clone(&self.source_map),
            ..Self::default()
        }
    }
}
