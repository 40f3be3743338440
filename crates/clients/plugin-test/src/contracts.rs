//! Builds conformance cases from the resources of scenarios. Each type that a scenario declares is tested by itself,
//! after the resources that it refers to have been created.

use crate::calls;
use crate::resolved::{Objects, hints_of};
use crate::scenarios::ScenarioError;
use crate::served::Served;
use crate::template::{target_config, type_of};
use formwork_core_model::{Catalog, FieldHint, Json, LookupRule, NativeId, TARGET_TYPE, TypeName};
use formwork_formation::fill_references;
use formwork_plugin_conformance::TypeHints;
use formwork_plugin_conformance::conformance::{Case, Contract, Listener, Report, Verdict, run_with_hints};
use formwork_plugin_conformance::lifecycle::{Scenario, resources};
use serde::Deserialize;
use std::collections::BTreeSet;
use std::time::Duration;

/// A resource's `metadata.contracts`, which says how its type is tested.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct Said {
    /// A property that takes any text.
    text: Option<String>,
    /// The properties of further objects, instead of those of the template's other resources of the type.
    siblings: Option<Vec<Json>>,
}

/// A target's `metadata.contracts`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct SaidOfTarget {
    /// The members of its configuration that are secret.
    #[serde(default)]
    secrets: Vec<String>,
}

/// The settings that all attempts share.
pub(crate) struct TrialTools<'a> {
    pub(crate) catalog: &'a dyn Catalog,
    /// How long a call may take.
    pub(crate) patience: Duration,
    /// Searches the output of the plugin's processes for secrets.
    pub(crate) listener: Option<&'a Listener>,
}

/// A resource to try the contracts on.
#[derive(Clone, Debug)]
pub(crate) struct Attempt {
    scenario: String,
    label: String,
    /// The whole template, which has the resources that this one refers to.
    template: Json,
    create: Json,
    update: Option<Json>,
    siblings: Vec<Json>,
    /// The secret members of its target's configuration.
    secret_config: Vec<String>,
    settings: Said,
}

/// Selects the resources to test: the first of each type, and each that has `metadata.contracts`.
///
/// # Errors
/// A `metadata.contracts` is invalid.
pub(crate) fn attempts(scenarios: &[Scenario]) -> Result<Vec<Attempt>, ScenarioError> {
    let mut seen = BTreeSet::new();
    let mut attempts = Vec::new();
    for scenario in scenarios {
        for (label, declaration) in resources(&scenario.create) {
            let settings = read_settings::<Said>(scenario, label, declaration)?;
            let is_new = seen.insert(type_of(declaration).to_owned());
            if is_new || settings.is_some() {
                let secrets = secrets_of_target(scenario, declaration)?;
                let settings = settings.unwrap_or_default();
                attempts.push(Attempt::new(scenario, label, declaration, settings, secrets));
            }
        }
    }
    Ok(attempts)
}

/// Parses a resource's `metadata.contracts`; `None` if it has none.
fn read_settings<S: for<'de> Deserialize<'de>>(
    scenario: &Scenario,
    label: &str,
    declaration: &Json,
) -> Result<Option<S>, ScenarioError> {
    let Some(settings) = declaration.get("metadata").and_then(|metadata| metadata.get("contracts")) else {
        return Ok(None);
    };
    S::deserialize(settings).map(Some).map_err(|source| ScenarioError::Contracts {
        scenario: scenario.name.clone(),
        resource: label.to_owned(),
        source,
    })
}

/// The secret members of the configuration of a resource's target.
fn secrets_of_target(scenario: &Scenario, declaration: &Json) -> Result<Vec<String>, ScenarioError> {
    let Some(name) = declaration.get("target").and_then(Json::as_str) else { return Ok(Vec::new()) };
    let target = scenario.create.get("resources").and_then(|all| all.get(name));
    let settings = target.map(|target| read_settings::<SaidOfTarget>(scenario, name, target)).transpose()?;
    Ok(settings.flatten().unwrap_or_default().secrets)
}

fn properties_of(declaration: &Json) -> Json {
    declaration.get("properties").cloned().unwrap_or_default()
}

impl Attempt {
    /// Derives the test data for a resource: its properties, their updated form, and those of further objects.
    fn new(
        scenario: &Scenario,
        label: &str,
        declaration: &Json,
        settings: Said,
        secret_config: Vec<String>,
    ) -> Self {
        let create = properties_of(declaration);
        let variant = scenario.update.as_ref().and_then(|update| update.get("resources")?.get(label));
        let update = variant.map(properties_of).filter(|update| *update != create);
        let template = &scenario.create;
        let siblings = settings.siblings.clone().unwrap_or_else(|| {
            let dependencies = dependencies(template, label);
            // Another resource of the type can serve as a sibling if it is not a dependency of this one, and needs
            // nothing beyond this one's dependencies.
            let is_free = |other: &str| {
                let all_there =
                    self::dependencies(template, other).iter().all(|need| dependencies.contains(need));
                other != label && !dependencies.iter().any(|need| need == other) && all_there
            };
            let others = resources(template)
                .filter(|(other, sibling)| type_of(sibling) == type_of(declaration) && is_free(other));
            others.map(|(_, sibling)| properties_of(sibling)).collect()
        });
        Self {
            scenario: scenario.name.clone(),
            label: label.to_owned(),
            template: template.clone(),
            create,
            update,
            siblings,
            secret_config,
            settings,
        }
    }

    /// The resource's type.
    pub(crate) fn type_name(&self) -> &str {
        type_of(&self.template["resources"][&self.label])
    }

    /// Creates the resource's dependencies, tests the contracts on it, and deletes the dependencies again.
    pub(crate) async fn run(&self, served: &Served, tools: &TrialTools<'_>, report: &mut Report) {
        let type_name = TypeName::from(self.type_name());
        let mut fixture = Fixture { attempt: self, served, made: Vec::new(), objects: Objects::default() };
        let case = match fixture.prepare().await {
            Ok(()) => self.case(&type_name, tools, &fixture),
            Err(why) => Err(why),
        };
        match case.and_then(|case| Ok((case, served.plugin(&type_name)?))) {
            Ok(((case, hints), plugin)) => run_with_hints(plugin, &case, &hints, report).await,
            Err(why) => {
                // A failed setup is reported as a failure of the first contract.
                let instead = format!("`{}` of `{}` cannot be tested: {why}", self.label, self.scenario);
                report.note(type_name, Contract::CreateAnswers, Verdict::Broken { instead });
            }
        }
        fixture.clear().await;
    }

    /// Builds the conformance case, with references resolved and with the hints of the type's schema.
    fn case(
        &self,
        type_name: &TypeName,
        tools: &TrialTools<'_>,
        fixture: &Fixture<'_>,
    ) -> Result<(Case, TypeHints), String> {
        let rules = tools.catalog.get(type_name).ok_or_else(|| format!("unknown type `{type_name}`"))?;
        let create = fixture.objects.fill(&self.create)?;
        let named = |is: &dyn Fn(&FieldHint) -> bool| -> Vec<String> {
            let properties = rules.schema().properties.iter();
            properties.filter(|(_, property)| is(&property.hint)).map(|(name, _)| name.to_string()).collect()
        };
        // Listing a child type needs the values that identify its parent, which the resource's properties hold.
        let parent = rules.discovery().and_then(|found| found.parent.as_ref());
        let parameter = |parameter: &std::sync::Arc<str>| {
            Some((parameter.to_string(), create.get(&**parameter)?.clone()))
        };
        let list_parameters = parent
            .into_iter()
            .flat_map(|parent| &parent.list_parameters)
            .filter_map(|mapping| parameter(&mapping.parameter))
            .collect();
        let case = Case {
            target_config: fixture.target_config(&self.label)?,
            update: self.update.as_ref().map(|update| fixture.objects.fill(update)).transpose()?,
            siblings: self
                .siblings
                .iter()
                .map(|sibling| fixture.objects.fill(sibling))
                .collect::<Result<_, _>>()?,
            write_only: named(&|hint| hint.write_only),
            opaque: named(&|hint| hint.opaque && !hint.write_only),
            secret_config: self.secret_config.clone(),
            listener: tools.listener.cloned(),
            text: self.settings.text.clone(),
            list_parameters,
            tokens: rules.capabilities().lookup == LookupRule::Token,
            patience: tools.patience,
            ..Case::new(type_name.clone(), create)
        };
        Ok((case, hints_of(&*rules)))
    }
}

/// The labels of a resource's direct and indirect dependencies, in an order in which they can be created.
fn dependencies(template: &Json, label: &str) -> Vec<String> {
    let mut dependencies = Vec::new();
    gather(template, label, &mut BTreeSet::from([label.to_owned()]), &mut dependencies);
    dependencies
}

/// Appends the dependencies of `label` that are not in `seen`, depth first.
fn gather(template: &Json, label: &str, seen: &mut BTreeSet<String>, dependencies: &mut Vec<String>) {
    for name in referred(template, label) {
        if seen.insert(name.clone()) {
            gather(template, &name, seen, dependencies);
            dependencies.push(name);
        }
    }
}

/// The labels that a resource names: in its properties, as its target, and in `depends_on`.
pub(crate) fn referred(template: &Json, label: &str) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    let Some(declaration) = template.get("resources").and_then(|all| all.get(label)) else { return names };
    let first = declaration.get("depends_on").and_then(Json::as_array).into_iter().flatten();
    let named = declaration.get("target").into_iter().chain(first).filter_map(Json::as_str);
    names.extend(named.map(str::to_owned));
    // Each reference resolves to null, because an unresolved one would end the walk early.
    let _ = fill_references(&properties_of(declaration), &mut |name| {
        // Unless it is a label, it is `Label.attribute`.
        let attribute = name.split_once('.').filter(|_| template["resources"].get(name).is_none());
        names.insert(attribute.map_or(name, |(label, _)| label).to_owned());
        Some(Json::Null)
    });
    names
}

/// The objects that the tested resource refers to. They exist while it is tested.
struct Fixture<'a> {
    attempt: &'a Attempt,
    served: &'a Served,
    /// Label and id, in the order in which they were made.
    made: Vec<(String, NativeId)>,
    objects: Objects,
}

impl Fixture<'_> {
    /// Creates the dependencies in order. Targets are only configuration, and are skipped.
    async fn prepare(&mut self) -> Result<(), String> {
        for label in dependencies(&self.attempt.template, &self.attempt.label) {
            let Some(declaration) = self.attempt.template["resources"].get(&label) else { continue };
            let type_name = TypeName::from(type_of(declaration));
            if type_name.as_str() == TARGET_TYPE {
                continue;
            }
            let properties = self.objects.fill(&properties_of(declaration))?;
            let target_config = self.target_config(&label)?;
            let made = calls::create(self.served.calls(&type_name, &target_config)?, &properties).await;
            // An object that a failed create left behind is deleted as well.
            self.made.extend(made.left.map(|native_id| (label.clone(), native_id)));
            let native_id = made.failed.map_err(|why| format!("`{label}`: {why}"))?;
            let calls = self.served.calls(&type_name, &target_config)?;
            self.objects.add(&label, calls, &native_id, [properties, made.shown]).await;
        }
        Ok(())
    }

    /// The configuration of a resource's target, with references resolved; empty if it has none.
    fn target_config(&self, label: &str) -> Result<Json, String> {
        self.objects.fill(&target_config(&self.attempt.template, label))
    }

    /// Deletes the objects in the reverse order of their creation.
    async fn clear(&mut self) {
        while let Some((label, native_id)) = self.made.pop() {
            let type_name = TypeName::from(type_of(&self.attempt.template["resources"][&label]));
            let Ok(config) = self.target_config(&label) else { continue };
            let Ok(calls) = self.served.calls(&type_name, &config) else { continue };
            // A failure is ignored here: the contracts of the object's own type report it.
            let _ = calls::delete(calls, &native_id).await;
        }
    }
}
