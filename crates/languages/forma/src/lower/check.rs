//! Validates a forma as a whole, as far as possible without the stored state or the live objects.

use super::{ResourceHead, Walk};
use crate::Forma;
use crate::library::RandomValues;
use formwork_core_model::{
    Diagnostic, DiagnosticDetail, ErrorCode, Expr, ExprLeaf, Json, Part, Path, Ref, RefTarget, Segment,
    Suggest,
};
use formwork_forma_model::{Output, wire};
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::Arc;

/// The labels of a forma's stacks, or of its targets.
struct DeclaredLabels<'f> {
    what: &'static str,
    reference: &'static str,
    declared: BTreeSet<&'f str>,
}

impl Walk<'_, '_, '_> {
    /// Finds the stack of the resource that a reference without a stack points to.
    ///
    /// # Errors
    /// The forma has no such resource, or the reference is ambiguous.
    pub(super) fn stack_of(&mut self, type_name: &Arc<str>, label: &Arc<str>) -> Result<Arc<str>, String> {
        let key = (Arc::clone(type_name), Arc::clone(label));
        let found = self.stacks.get(&key).map_or(&[][..], Vec::as_slice);
        let one = match found {
            // The resource may be one of a source that was not expanded, or the item that has an error.
            [] if self.has_unexpanded_source || self.has_failed_item => return Ok(Arc::from("")),
            [] => self.unrendered_in.clone(),
            [(one, _)] => one.clone(),
            several => {
                // Of several matches, prefer the one that sets no stack of its own.
                let mut own = several.iter().filter(|(_, is_default)| *is_default);
                match (own.next(), own.next()) {
                    (Some((one, _)), None) => one.clone(),
                    _ => {
                        return Err(format!(
                            "There are several resources `{label}` of type `{type_name}` in the forma: set \
                             `stack` on the reference"
                        ));
                    }
                }
            }
        };
        match one {
            Some(one) => Ok(one),
            // An earlier error may have hidden the stack. The forma is rejected anyway, so any value will do.
            None if !found.is_empty() && self.found.has_errors() => Ok(Arc::from("")),
            None if !found.is_empty() => Err(format!("The resource `{label}` has no stack")),
            None => {
                self.hints.missing.insert(Arc::clone(label));
                let candidates =
                    self.stacks.keys().filter(|(of, _)| of == type_name).map(|(_, label)| &**label);
                let hint = Suggest::default().hint(label, candidates.collect::<BTreeSet<_>>());
                let hint = hint.map_or_default(|hint| format!(" ({hint})"));
                Err(format!(
                    "There is no resource `{label}` of type `{type_name}` in the forma{hint}: add it to \
                     `forma {{ }}`, or set `stack` if it is in another stack"
                ))
            }
        }
    }

    /// Reports a resource that has no stack or no target.
    pub(super) fn report_unplaced(&mut self, found: &ResourceHead) {
        if self.found.has_errors() {
            // An earlier error may have hidden the stack or target.
            return;
        }
        let stack = found.stack.is_none() && self.default_stack.is_none();
        let (what, reference) =
            if stack { ("stack", "StackResolvable") } else { ("target", "TargetResolvable") };
        let message = format!(
            "The resource `{}` has no {what}: declare one, or name an existing one with a `formae.{reference}`",
            found.label
        );
        self.report(found.span, ErrorCode::MissingProperty, message);
    }

    /// Runs the checks that need the whole forma.
    pub(super) fn check(&mut self, forma: &Forma) {
        let mut suggest = Suggest::default();
        // An item that failed may be the very stack or target that would be reported as missing.
        if !self.has_failed_item {
            self.check_stacks_and_targets(forma, &mut suggest);
        }
        for (diagnostic, first) in forma.repetitions() {
            let first = self.place_of_path(first);
            // Both come from the same code, as in a loop, so pointing at the first would not help.
            if first.is_some() && first == self.place_of_path(&diagnostic.path) {
                let hint = r#"give each its own label, as in `label = "name-\(item)"`; or list it once"#;
                self.push_at(diagnostic.hint(hint));
            } else {
                self.push_at(diagnostic.related("first here", first));
            }
        }
        self.check_output_names(forma);
        self.check_names(forma);
        self.check_aliases(forma);
        if !self.has_failed_item && !self.has_unexpanded_source && self.unrendered_in.is_none() {
            self.check_references(forma, &mut suggest);
        }
        self.check_credentials(forma);
        self.check_random_values(forma);
    }

    /// Rejects two different outputs of a stack that have one name, since only one could be stored.
    fn check_output_names(&mut self, forma: &Forma) {
        let mut seen = HashMap::new();
        for Output { stack, name, value, path } in forma.all_outputs() {
            let Some((other, other_path)) = seen.insert((stack, name), (value, path.clone())) else {
                continue;
            };
            if wire::write_value(other) != wire::write_value(value) {
                let message = format!("The output `{name}` is declared more than once");
                let error = Diagnostic::error(ErrorCode::DuplicateKey, path, message)
                    .refined(ErrorCode::DuplicateDeclaration)
                    .related("first here", self.place_of_path(&other_path));
                self.push_at(error.hint("remove or rename one of the two"));
            }
        }
    }

    /// Warns of random values without `setOnce`, which would change on every apply.
    fn check_random_values(&mut self, forma: &Forma) {
        let Some(drawn) = self.drawn.filter(|drawn| !drawn.is_empty()) else { return };
        for resource in &forma.resources {
            let mut found = Vec::new();
            find_random(&resource.properties, &mut Path::root(), drawn, &mut found);
            let base = formwork_forma_model::properties_path(&resource.path);
            for path in found {
                let message = "This random value changes on every apply";
                let warning = Diagnostic::warning(ErrorCode::UnstableValue, base.join(&path), message);
                self.push_at(warning.hint("add `.setOnce` to keep the first value"));
            }
        }
    }

    /// Reports each resource whose stack or target the forma neither declares nor names as existing.
    fn check_stacks_and_targets(&mut self, forma: &Forma, suggest: &mut Suggest) {
        let stacks = forma.stacks.iter().map(|stack| &*stack.label);
        let declared = stacks.chain(forma.known_stacks.iter().map(|named| &*named.label)).collect();
        let stacks = DeclaredLabels { what: "stack", reference: "StackResolvable", declared };
        let targets = forma.targets.iter().map(|target| target.label.as_str());
        let declared = targets.chain(forma.known_targets.iter().map(|named| &*named.label)).collect();
        let targets = DeclaredLabels { what: "target", reference: "TargetResolvable", declared };
        for resource in &forma.resources {
            if !stacks.declared.contains(&*resource.stack) {
                self.report_undeclared(&stacks, &resource.stack, &resource.path.key("Stack"), suggest);
            }
            // Platform resources have no target.
            let target = resource.target.as_str();
            if !target.is_empty() && !targets.declared.contains(target) {
                self.report_undeclared(&targets, target, &resource.path.key("Target"), suggest);
            }
        }
    }

    /// Reports that the stack or target `used` is not among `places`, and suggests a similar label.
    fn report_undeclared(
        &mut self,
        places: &DeclaredLabels<'_>,
        used: &str,
        path: &Path,
        suggest: &mut Suggest,
    ) {
        let DeclaredLabels { what, reference, declared } = places;
        let message = format!(
            "The {what} `{used}` isn't in the forma: add it to `forma {{ }}`, as a `formae.{reference}` if it exists already"
        );
        let mut diagnostic = Diagnostic::error(ErrorCode::UnknownReference, path.clone(), message);
        if let Some(near) = suggest.nearest(used, declared.iter().copied()) {
            let detail = DiagnosticDetail::MisspeltName { name: used.into(), meant: vec![near.into()] };
            diagnostic = diagnostic.hint(format!("did you mean `{near}`?")).detail(detail);
        }
        self.push_at(diagnostic);
    }

    /// Checks renames: an alias is claimed by only one resource, differs from its label, and is no longer used as a
    /// label.
    fn check_aliases(&mut self, forma: &Forma) {
        let key = |label: &str, resource: &crate::Resource| {
            (resource.stack.clone(), resource.type_name.clone(), Arc::<str>::from(label))
        };
        let labels: HashSet<_> =
            forma.resources.iter().map(|resource| key(resource.label.as_str(), resource)).collect();
        let mut claimed: HashMap<_, &crate::Resource> = HashMap::new();
        for resource in &forma.resources {
            let Some(alias) = &resource.alias else { continue };
            let claim = key(alias.as_str(), resource);
            let problem = if *alias == resource.label {
                Some(format!("The alias of `{alias}` is its own label"))
            } else if labels.contains(&claim) {
                Some(format!("The alias `{alias}` is the label of another resource of this forma"))
            } else {
                claimed
                    .get(&claim)
                    .map(|other| format!("The alias `{alias}` is also that of `{}`", other.label))
            };
            if let Some(problem) = problem {
                let path = resource.path.key("Alias");
                let error = Diagnostic::error(ErrorCode::ConflictingProperties, path, problem);
                self.push_at(error.refined(ErrorCode::AliasConflict));
            }
            claimed.entry(claim).or_insert(resource);
        }
    }

    /// Warns of references into the forma's own stacks that match no declared resource.
    fn check_references(&mut self, forma: &Forma, suggest: &mut Suggest) {
        let own: HashSet<&str> = forma.stacks.iter().map(|stack| &*stack.label).collect();
        let known: HashSet<&str> = forma.known_stacks.iter().map(|stack| &*stack.label).collect();
        let mut labels: BTreeMap<(&str, &str), BTreeSet<&str>> = BTreeMap::new();
        for resource in &forma.resources {
            let key = (&*resource.stack, resource.type_name.as_str());
            labels.entry(key).or_default().insert(resource.label.as_str());
        }
        let configs = forma.targets.iter().map(|target| (&target.config, target.path.key("Config")));
        let properties =
            forma.resources.iter().map(|resource| (&resource.properties, resource.path.key("Properties")));
        let dependency = |resource: &crate::Resource, on: &RefTarget| {
            let path = resource.path.key("DependsOn").key(formwork_core_model::Lifecycle::address(on));
            (Expr::Leaf(ExprLeaf::Ref(Ref::to(on.clone()))), path)
        };
        let mut dependencies = Vec::new();
        for resource in &forma.resources {
            dependencies.extend(resource.lifecycle.depends_on.iter().map(|on| dependency(resource, on)));
        }
        // Search the targets' configurations, the resources' properties and their `dependsOn`.
        for (value, base) in
            configs.chain(properties).chain(dependencies.iter().map(|(on, path)| (on, path.clone())))
        {
            each_reference(value, &base, &mut |path, reference| {
                let RefTarget::Resource { stack: Some(stack), type_name: Some(type_name), label } =
                    &reference.to
                else {
                    return;
                };
                // The resource may already exist in a stack that the forma does not declare, or references as
                // existing.
                let is_elsewhere = !own.contains(&*stack.name) || known.contains(&*stack.name);
                let found = labels.get(&(&*stack.name, type_name.as_str()));
                if is_elsewhere || found.is_some_and(|found| found.contains(label.as_str())) {
                    return;
                }
                let hint = found.and_then(|found| suggest.hint(label.as_str(), found.iter().copied()));
                let message = format!("There is no resource `{label}` of type `{type_name}` in the forma");
                let diagnostic = Diagnostic::warning(ErrorCode::UnknownReference, path.clone(), message);
                self.push_at(diagnostic.hint(hint.unwrap_or_else(|| "add it to `forma { }`".to_owned())));
            });
        }
    }

    /// Rejects a target whose configuration comes from a resource on the same target, or on another target
    /// that is itself configured from a resource. Reaching such a target would take one call for each link in
    /// the chain.
    fn check_credentials(&mut self, forma: &Forma) {
        // For each target, the targets of the resources that its configuration refers to.
        let mut needs: HashMap<&str, Vec<&str>> = HashMap::new();
        for target in &forma.targets {
            each_reference(&target.config, &Path::root(), &mut |_, reference| {
                let RefTarget::Resource { stack: Some(stack), type_name: Some(type_name), label } =
                    &reference.to
                else {
                    return;
                };
                let at = forma.resources.iter().find(|resource| {
                    resource.label == *label
                        && resource.type_name == *type_name
                        && *resource.stack == *stack.name
                });
                let through = at.map(|resource| resource.target.as_str());
                needs.entry(target.label.as_str()).or_default().extend(through);
            });
        }
        for target in &forma.targets {
            let through = needs.get(target.label.as_str()).into_iter().flatten();
            for through in through.copied() {
                let problem = if through == target.label.as_str() {
                    "on this same target".to_owned()
                } else if needs.get(through).is_some_and(|needs| !needs.is_empty()) {
                    format!("on the target `{through}`, whose own configuration also comes from a resource")
                } else {
                    continue;
                };
                let message =
                    format!("The configuration of `{}` comes from a resource {problem}", target.label);
                let path = target.path.key("Config");
                self.push_at(Diagnostic::error(ErrorCode::DependencyCycle, path, message));
            }
        }
    }

    /// Adds a diagnostic at the source location of its path.
    pub(super) fn push_at(&mut self, diagnostic: Diagnostic) {
        let place = self.place_of_path(&diagnostic.path);
        self.push(diagnostic.at(place));
    }

    /// The source location of the declaration at `path`, or of its nearest ancestor that has one.
    fn place_of_path(&self, path: &Path) -> Option<formwork_core_model::SourceRange> {
        let mut segments = path.segments().iter();
        let Segment::Key(kind) = segments.next()? else { return None };
        let list = match &**kind {
            "Outputs" => return self.place(self.nodes.outputs.child(segments.next()?)?.span),
            "Stacks" => &self.nodes.stacks,
            "Targets" => &self.nodes.targets,
            "Policies" => &self.nodes.policies,
            "Resources" => &self.nodes.resources,
            _ => &self.nodes.resolvables,
        };
        let Segment::Index(index) = segments.next()? else { return None };
        self.place(list.get(*index)?.nearest(segments.as_slice()).span)
    }
}

/// Visits each reference of a value with its path, including those embedded in a string or wrapped in `setOnce`.
fn each_reference(value: &Expr, base: &Path, visit: &mut dyn FnMut(&Path, &Ref)) {
    value.for_each_leaf(&mut |path, leaf| {
        let path = &base.join(path);
        match leaf {
            ExprLeaf::Once(inner) => each_reference(inner, path, visit),
            _ => leaf.references().into_iter().for_each(|reference| visit(path, reference)),
        }
    });
}

/// Collects the paths of the random values that are not marked `setOnce`.
fn find_random(value: &Expr, path: &mut Path, drawn: &RandomValues, found: &mut Vec<Path>) {
    match value {
        Expr::Plain(plain) => find_random_in_json(plain, path, drawn, found),
        Expr::Leaf(ExprLeaf::Secret(secret)) => find_random_in_json(secret.expose(), path, drawn, found),
        Expr::Leaf(ExprLeaf::Formula(formula, _)) if drawn.is_in(formula.program()) => {
            found.push(path.clone());
        }
        Expr::Leaf(ExprLeaf::Template(parts) | ExprLeaf::Formula(_, parts)) => {
            let is_random = |part: &Part| match part {
                Part::Text(text) => drawn.is_in(text),
                Part::Secret(secret) => secret.expose().as_str().is_some_and(|text| drawn.is_in(text)),
                Part::Ref(_) => false,
            };
            if parts.iter().any(is_random) {
                found.push(path.clone());
            }
        }
        Expr::Leaf(_) => {}
        Expr::Array(items) => {
            for (index, item) in items.iter().enumerate() {
                path.push(Segment::Index(index));
                find_random(item, path, drawn, found);
                path.pop();
            }
        }
        Expr::Object(members) => {
            for (key, member) in members {
                path.push(Segment::Key(key.clone()));
                find_random(member, path, drawn, found);
                path.pop();
            }
        }
    }
}

/// Collects the paths of the strings in plain data that contain a recorded random value.
fn find_random_in_json(value: &Json, path: &mut Path, drawn: &RandomValues, found: &mut Vec<Path>) {
    match value {
        Json::String(text) if drawn.is_in(text) => found.push(path.clone()),
        Json::Array(items) => {
            for (index, item) in items.iter().enumerate() {
                path.push(Segment::Index(index));
                find_random_in_json(item, path, drawn, found);
                path.pop();
            }
        }
        Json::Object(members) => {
            for (key, member) in members {
                path.push(Segment::Key(key.as_str().into()));
                find_random_in_json(member, path, drawn, found);
                path.pop();
            }
        }
        _ => {}
    }
}
