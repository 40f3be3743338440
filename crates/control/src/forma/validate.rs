//! Checks a forma before anything is changed: against plugins' target schemas, against the id rules of types,
//! and by asking the plugins.

use super::plan::stack_labels;
use super::{FormaPlanner, Formae};
use crate::access::stacks::{PLAN, stack_request};
use crate::{ControlError, Principal, access};
use formwork_forma_model::versions::VERSION_KEYS;
use formwork_forma_model::{DesireRequest, Forma, Target, desired};
use formwork_model::{
    Action, Catalog, CheckContext, ConfigKey, ConfigShape, Desired, Diagnostic, DiagnosticCode, Diagnostics,
    ErrorCode, Expr, Json, Kind, LookupRule, Mode, OnFailure, Path, Plan, ProjectId, ResourceDesired, Row,
    Step, Suggest, is_target_stack, target_stack,
};
use futures_util::future::BoxFuture;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

impl Formae {
    /// Checks a forma against the schemas and rules of its types, without planning it or calling any provider.
    ///
    /// # Errors
    /// `FORBIDDEN`, `VALIDATION_FAILED`.
    pub fn check<'a>(
        &'a self,
        p: &'a Principal,
        project: Option<&'a ProjectId>,
        forma: &'a Arc<Forma>,
    ) -> BoxFuture<'a, Result<(), ControlError>> {
        Box::pin(async move {
            let project = access::project_of(p, project)?;
            for label in stack_labels(forma) {
                access::demand(p, &stack_request(PLAN, &project, &label))?;
            }
            demand_no_repetition(forma)?;
            let targets = self.reader.rows(&target_stack(&project)).await?;
            self.planner.demand_versions(forma, &targets).await?;
            let request = DesireRequest {
                project: &project,
                mode: Mode::Reconcile,
                on_failure: OnFailure::Continue,
                catalog: &*self.catalog,
            };
            self.planner.demand_valid(forma, &desired(forma, &request), &targets)
        })
    }
}

impl FormaPlanner {
    /// Checks that a forma's targets match their plugins' schemas, that its resources follow the rules of their types,
    /// and that no two declare the same object. `targets` are the rows of the project's targets.
    ///
    /// # Errors
    /// Every problem, with its source location.
    pub(super) fn demand_valid(
        &self,
        forma: &Forma,
        desired: &Desired,
        targets: &[Row],
    ) -> Result<(), ControlError> {
        let mut found = Diagnostics::default();
        for target in &forma.targets {
            let shapes = self.catalog.configs(&target.namespace);
            for problem in misconfigured(target, &shapes) {
                let place = forma.source_map.place(&problem.path);
                found.push(problem.at(place));
            }
        }
        let problems = rule_violations(desired, &namespaces(forma, targets), &*self.catalog);
        found.extend(problems.iter().map(|it| it.clone().at(forma.source_map.place(&it.path))));
        found.extend(forma.masks());
        found.extend(declared_twice(desired, &*self.catalog));
        if found.has_errors() { Err(ControlError::invalid_template(&found)) } else { Ok(()) }
    }

    /// Asks the plugins that support validation whether they accept the resources that a plan sends them.
    ///
    /// # Errors
    /// Every rejection, with its source location; or a plugin's failure to validate.
    pub(super) async fn demand_accepted(
        &self,
        p: &Principal,
        desired: &Desired,
        plan: &Plan,
    ) -> Result<(), ControlError> {
        let sends = |step: &&Step| matches!(step.action, Action::Create | Action::Update | Action::Replace);
        let sent: BTreeSet<_> = (plan.steps.iter().filter(sends))
            .map(|step| (&step.stack, &step.type_name, &step.label))
            .collect();
        let asked = desired.stacks.iter().flat_map(|stack| {
            let is_sent = |it: &&ResourceDesired| sent.contains(&(&stack.id, &it.type_name, &it.label));
            stack.resources.iter().filter(|it| it.handling.follows.is_none()).filter(is_sent)
        });
        let asked: Vec<&ResourceDesired> = asked.collect();
        let found = self.deployer.ask_handlers_of(p, desired, asked.into_iter()).await?;
        if found.has_errors() { Err(ControlError::invalid_template(&found)) } else { Ok(()) }
    }
}

/// Rejects a forma that declares something twice. Evaluation does that for Pkl, but a forma may arrive as JSON.
pub(super) fn demand_no_repetition(forma: &Forma) -> Result<(), ControlError> {
    let mut found = Diagnostics::default();
    for (error, first) in forma.repetitions() {
        let place = forma.source_map.place(&error.path);
        found.push(error.at(place).related("first here", forma.source_map.place(first)));
    }
    if found.has_errors() { Err(ControlError::invalid_template(&found)) } else { Ok(()) }
}

/// The namespace of each target that a forma declares or may refer to.
fn namespaces<'a>(forma: &'a Forma, targets: &'a [Row]) -> BTreeMap<&'a str, String> {
    let stored = targets.iter().filter_map(|row| {
        let namespace = row.current.as_ref()?.sent.at(&Path::of(["namespace"]))?.into_plain()?;
        Some((row.label.as_str(), namespace.as_str()?.to_owned()))
    });
    stored.chain(forma.targets.iter().map(|it| (it.label.as_str(), it.namespace.to_string()))).collect()
}

/// Checks resources against the rules of their types, as for a template.
fn rule_violations(
    desired: &Desired,
    namespaces: &BTreeMap<&str, String>,
    catalog: &dyn Catalog,
) -> Diagnostics {
    let mut found = Diagnostics::default();
    let mut told = BTreeSet::new();
    for resource in desired.stacks.iter().flat_map(|stack| &stack.resources) {
        let Some(rules) = catalog.get(&resource.type_name) else { continue };
        if let Some(why) = rules.unavailable() {
            if told.insert(why.to_owned()) {
                let message = format!("`{}` cannot be used now: {why}", resource.type_name);
                found.push(Diagnostic::error(
                    DiagnosticCode::TypeUnavailable,
                    resource.path.clone(),
                    message,
                ));
            }
            continue;
        }
        found.extend(misplaced(resource, rules.target_namespace(), namespaces));
        let base = resource.properties_path.clone();
        rules.check(&resource.properties, &mut CheckContext { base, found: &mut found });
    }
    found
}

/// The error for a resource whose target does not suit its type. A target of another namespace would give its plugin
/// another plugin's credentials.
fn misplaced(
    resource: &ResourceDesired,
    needs: Option<&str>,
    namespaces: &BTreeMap<&str, String>,
) -> Option<Diagnostic> {
    let ResourceDesired { label, type_name, target, path, .. } = resource;
    let error = |message| Diagnostic::error(DiagnosticCode::InvalidValue, path.key("Target"), message);
    let Some(needs) = needs else {
        let message =
            || format!("`{label}` has a target, but a resource of type `{type_name}` does not accept one");
        return target.is_some().then(|| error(message()).hint("leave `target` out"));
    };
    let but = match target {
        None => "it has none".to_owned(),
        Some(target) => {
            // The planner reports a target that does not exist.
            let has = namespaces.get(target.as_str()).filter(|has| !has.eq_ignore_ascii_case(needs))?;
            format!("`{target}` is a target of `{has}`")
        }
    };
    let hint = match namespaces.iter().find(|(_, has)| has.eq_ignore_ascii_case(needs)) {
        Some((fitting, _)) => {
            format!("set its `target` to `{fitting}`: the default is the forma's first target")
        }
        None => format!("declare a target of `{needs}`"),
    };
    Some(error(format!("`{label}` needs a target of `{needs}`, but {but}")).hint(hint))
}

/// The errors in a target's configuration: none if it matches one of the shapes, otherwise its differences from the
/// closest shape.
fn misconfigured(target: &Target, shapes: &[ConfigShape]) -> Vec<Diagnostic> {
    let Some(members) = target.config.members() else { return Vec::new() };
    let problems = shapes.iter().map(|shape| shape_mismatches(target, &members, shape));
    problems.min_by_key(Vec::len).unwrap_or_default()
}

fn shape_mismatches(target: &Target, members: &[(Arc<str>, Expr)], shape: &ConfigShape) -> Vec<Diagnostic> {
    let ConfigShape(keys) = shape;
    let at = target.path.key("Config");
    let names = || keys.iter().map(|(name, _)| &**name);
    let of_target = format!("of the target `{}`, by the schema of `{}`", target.label, target.namespace);
    let mut found = Vec::new();
    for (name, value) in members {
        if VERSION_KEYS.contains(&&**name) && !names().any(|known| known == &**name) {
            continue;
        }
        let path = at.key(name.clone());
        let Some((_, key)) = keys.iter().find(|(known, _)| known == name) else {
            let message = format!("There is no `{name}` in the configuration {of_target}");
            let unknown = Diagnostic::error(DiagnosticCode::UnknownProperty, path, message);
            found.push(match Suggest::default().nearest(name, names()) {
                Some(near) => unknown.hint(format!("did you mean `{near}`?")),
                None => unknown.note(format!("known: {}", names().collect::<Vec<_>>().join(", "))),
            });
            continue;
        };
        if let Expr::Plain(value) = value
            && !fits(value, key)
        {
            let kinds: Vec<&str> = key.kinds.iter().map(|kind| kind.in_words()).collect();
            let message = format!("`{name}` must be {} in the configuration {of_target}", kinds.join(" or "));
            found.push(Diagnostic::error(DiagnosticCode::WrongType, path, message));
        }
    }
    for (name, key) in keys {
        let is_set =
            members.iter().any(|(set, value)| set == name && !matches!(value, Expr::Plain(Json::Null)));
        if key.required && !is_set {
            let message = format!("`{name}` is missing in the configuration {of_target}");
            found.push(Diagnostic::error(DiagnosticCode::MissingProperty, at.clone(), message));
        }
    }
    found
}

/// Whether a value has a kind that the key accepts. Null passes: a missing value is reported separately.
fn fits(value: &Json, key: &ConfigKey) -> bool {
    let is = |kind: &Kind| match kind {
        Kind::String => value.is_string(),
        Kind::Boolean => value.is_boolean(),
        Kind::Integer => value.is_i64() || value.is_u64(),
        Kind::Number => value.is_number(),
        Kind::Array => value.is_array(),
        Kind::Object => value.is_object(),
        Kind::Any => true,
    };
    value.is_null() || key.kinds.is_empty() || key.kinds.iter().any(is)
}

/// Errors for resources that declare the same object: their type has user-chosen ids, and they have the same id on the
/// same target.
fn declared_twice(desired: &Desired, catalog: &dyn Catalog) -> Vec<Diagnostic> {
    let mut first: BTreeMap<_, &ResourceDesired> = BTreeMap::new();
    let mut found = Vec::new();
    let stacks = desired.stacks.iter().filter(|stack| !is_target_stack(&stack.id));
    for resource in stacks.flat_map(|stack| &stack.resources) {
        let Some(rules) = catalog.get(&resource.type_name) else { continue };
        let LookupRule::ByNativeId(path) = &rules.capabilities().lookup else { continue };
        let Some(Expr::Plain(Json::String(id))) = resource.properties.at(path) else { continue };
        let key = (&resource.type_name, &resource.target, id);
        let Some(other) = first.get(&key) else {
            first.insert(key, resource);
            continue;
        };
        let place =
            |resource: &ResourceDesired| desired.source_map.place(&resource.properties_path.join(path));
        let message = format!(
            "`{}` and `{}` are the same object: both have the {path} `{}`",
            resource.label, other.label, key.2
        );
        let twice = Diagnostic::error(
            DiagnosticCode::ConflictingProperties,
            resource.properties_path.join(path),
            message,
        )
        .refined(ErrorCode::DuplicateObject);
        found.push(twice.at(place(resource)).related(format!("`{}` has it here", other.label), place(other)));
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn shape(keys: &[(&str, bool, Kind)]) -> ConfigShape {
        let key = |(name, required, kind): &(&str, bool, Kind)| {
            (Arc::from(*name), ConfigKey { required: *required, kinds: vec![*kind] })
        };
        ConfigShape(keys.iter().map(key).collect())
    }

    fn problems(config: Json) -> Vec<(DiagnosticCode, String)> {
        let target = Target {
            label: "t".into(),
            namespace: "CLOUD".into(),
            config: Expr::Plain(config),
            config_schema: None,
            secret_keys: Vec::new(),
            discoverable: true,
            reaping: None,
            path: Path::of(["Targets"]).index(0),
        };
        let shapes = [
            shape(&[("Region", true, Kind::String), ("Port", false, Kind::Integer)]),
            shape(&[("Socket", true, Kind::String)]),
        ];
        let found = misconfigured(&target, &shapes);
        assert_eq!(misconfigured(&target, &[]), [], "nothing is known of it");
        found.into_iter().map(|it| (it.code, it.path.to_string())).collect()
    }

    #[test]
    fn a_configuration_is_one_of_those_that_there_can_be() {
        for good in [
            json!({ "Region": "north", "Port": 1 }),
            json!({ "Region": "north", "Port": null }),
            json!({ "Region": "north", "apiVersion": "v1" }),
            json!({ "Socket": "/run" }),
        ] {
            assert_eq!(problems(good.clone()), [], "{good}");
        }
        for (bad, code, place) in [
            (json!({ "Port": 1 }), DiagnosticCode::MissingProperty, "Targets[0].Config"),
            (json!({ "Region": null }), DiagnosticCode::MissingProperty, "Targets[0].Config"),
            (
                json!({ "Region": "a", "region": "b" }),
                DiagnosticCode::UnknownProperty,
                "Targets[0].Config.region",
            ),
            (json!({ "Region": "a", "Port": "1" }), DiagnosticCode::WrongType, "Targets[0].Config.Port"),
            (json!({ "Socket": 1 }), DiagnosticCode::WrongType, "Targets[0].Config.Socket"),
        ] {
            assert_eq!(problems(bad.clone()), [(code, place.to_owned())], "{bad}");
        }
    }
}
