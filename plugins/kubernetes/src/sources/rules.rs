//! The rules of a source, which select objects and patch them, leave them out or set their options.

use super::leaves::{Leaves, is_marker};
use super::objects::Object;
use super::{Request, patch};
use crate::object::{group_of, text};
use formwork_core_model::{Diagnostic, ErrorCode, Json, Path, PathPattern, ReplaceOrder, Selector, Suggest};
use formwork_rules::Wildcards;
use indexmap::IndexMap;
use serde::Deserialize;
use std::collections::BTreeSet;

const TO_KEEP: &str = "to keep an object that is left out, apply `retain = true` first, and then replace that with `omit = true`";

/// `sources.Rule`.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
struct Rule {
    api_group: Option<String>,
    kind: Option<String>,
    name: Option<String>,
    namespace: Option<String>,
    labels: IndexMap<String, String>,
    omit: bool,
    protect: Option<bool>,
    retain: Option<bool>,
    adopt: Option<bool>,
    wait_for_ready: Option<bool>,
    replace_order: Option<String>,
    ignore_changes: Vec<String>,
    alias: Option<String>,
    remove: Vec<String>,
    merge: Option<Json>,
    set: IndexMap<String, Json>,
}

/// Applies the rules of a source to its objects, in order. Returns the mistakes in them.
pub(super) fn apply(objects: &mut [Object], request: &Request<'_>, leaves: &mut Leaves) -> Vec<Diagnostic> {
    let rules = request.settings.at(&Path::of(["rules"])).map_or_default(|value| leaves.hide(value));
    let mut mistakes = Vec::new();
    for (index, rule) in rules.as_array().into_iter().flatten().enumerate() {
        let rule = Rule::deserialize(rule).map_err(|_| error(&[], "This is not a `sources.Rule`"));
        if let Err(mistake) = rule.and_then(|rule| rule.apply(objects, request.label)) {
            let path = Path::of(["rules"]).index(index).join(&mistake.path);
            mistakes.push(Diagnostic { path, ..mistake });
        }
    }
    mistakes
}

/// An error at some keys of a rule.
fn error(keys: &[&str], message: impl Into<String>) -> Diagnostic {
    let path = keys.iter().fold(Path::root(), |path, key| path.key(*key));
    Diagnostic::error(ErrorCode::InvalidValue, path, message)
}

fn matches(pattern: &str, text: &str) -> bool {
    Wildcards::StarAndQuestionMark.matches(pattern, text)
}

/// Parses a path pattern that a rule has in the property `property`.
fn parsed(property: &str, path: &str) -> Result<PathPattern, Diagnostic> {
    path.parse().map_err(|problem| error(&[property], format!("`{path}` in `{property}` {problem}")))
}

/// The values of an object that [`Rule::selectors`] are compared with.
fn selected_by(object: &Json) -> [&str; 4] {
    let metadata = &object["metadata"];
    let group = group_of(text(&object["apiVersion"]));
    [text(&object["kind"]), group, text(&metadata["namespace"]), text(&metadata["name"])]
}

impl Rule {
    /// The rule's patterns for kind, group, namespace and name, each with the name of its property.
    fn selectors(&self) -> [(&'static str, Option<&String>); 4] {
        [
            ("kind", self.kind.as_ref()),
            ("apiGroup", self.api_group.as_ref()),
            ("namespace", self.namespace.as_ref()),
            ("name", self.name.as_ref()),
        ]
    }

    /// Whether the rule changes manifests.
    fn patches(&self) -> bool {
        self.merge.is_some() || !self.remove.is_empty() || !self.set.is_empty()
    }

    fn sets_options(&self) -> bool {
        [self.protect, self.retain, self.adopt, self.wait_for_ready].iter().any(Option::is_some)
            || self.replace_order.is_some()
            || self.alias.is_some()
            || !self.ignore_changes.is_empty()
    }

    /// Checks the rule, selects its objects, and then sets their options and patches them.
    fn apply(&self, objects: &mut [Object], source: &str) -> Result<(), Diagnostic> {
        if self.omit && (self.patches() || self.sets_options()) {
            return Err(error(&["omit"], "A rule that leaves objects out can do nothing else").hint(TO_KEEP));
        }
        let mut selected = self.select(objects, source)?;
        // The `retain` or `protect` of an omitted object would never reach the state, so it would be deleted anyway.
        let is_guarded = |object: &Object| object.is_retained_by_rule || object.options.protect == Some(true);
        if let Some(object) = selected.iter().find(|object| self.omit && is_guarded(object)) {
            let verb = if object.is_retained_by_rule { "retains" } else { "protects" };
            let message = format!("This rule leaves out {object}, which an earlier rule {verb}");
            return Err(error(&["omit"], message)
                .hint(TO_KEEP)
                .note("if that rule is meant only for other objects, move this one before it"));
        }
        if self.alias.is_some() && selected.len() > 1 {
            let message = format!("A rule with `alias` must select one object, not {}", selected.len());
            return Err(error(&["alias"], message));
        }
        for object in &mut selected {
            self.set_options(object)?;
        }
        if self.patches() { self.patch(&mut selected) } else { Ok(()) }
    }

    /// Narrows the objects down by each selector in turn, so that an error can name the one that fails.
    fn select<'o>(&self, objects: &'o mut [Object], source: &str) -> Result<Vec<&'o mut Object>, Diagnostic> {
        let mut selected: Vec<&mut Object> = objects.iter_mut().filter(|object| !object.is_omitted).collect();
        let mut tried = Vec::new();
        let nothing = |property: &str, tried: &[String]| {
            let with =
                if tried.is_empty() { String::new() } else { format!(" with {}", tried.join(" and ")) };
            error(
                &[property],
                format!("This rule selects nothing: the source `{source}` has no object{with}"),
            )
        };
        for (at, (property, pattern)) in self.selectors().into_iter().enumerate() {
            let Some(pattern) = pattern else { continue };
            tried.push(format!("the {property} `{pattern}`"));
            // The values before this selector is applied, for the suggestion if it matches none.
            let known: BTreeSet<String> =
                selected.iter().map(|object| selected_by(&object.manifest)[at].to_owned()).collect();
            selected.retain(|object| matches(pattern, selected_by(&object.manifest)[at]));
            if selected.is_empty() {
                let near = Suggest::default().hint(pattern, known.iter().map(String::as_str));
                let known: Vec<&str> =
                    known.iter().map(String::as_str).filter(|value| !value.is_empty()).collect();
                let mistake =
                    nothing(property, &tried).hint(near.as_deref().unwrap_or("correct or remove it"));
                return Err(if known.is_empty() {
                    mistake
                } else {
                    mistake.note(format!("found: {}", known.join(", ")))
                });
            }
        }
        for (key, pattern) in &self.labels {
            tried.push(format!("the label `{key}={pattern}`"));
            let has = |labels: &Json| {
                // A marker stands for a secret or a reference, which no pattern matches.
                labels[key].as_str().is_some_and(|value| !is_marker(value) && matches(pattern, value))
            };
            selected.retain(|object| has(&object.manifest["metadata"]["labels"]));
        }
        if selected.is_empty() {
            Err(nothing("labels", &tried).hint("correct or remove it"))
        } else {
            Ok(selected)
        }
    }

    /// Gives an object the options that the rule sets. Fails if an `ignoreChanges` path is not a field of its kind.
    fn set_options(&self, object: &mut Object) -> Result<(), Diagnostic> {
        object.is_omitted = self.omit;
        object.is_retained_by_rule = self.retain.unwrap_or(object.is_retained_by_rule);
        for path in &self.ignore_changes {
            let pattern = parsed("ignoreChanges", if path == PathPattern::ALL { "*" } else { path })?;
            // A key may name an element of a list, so only the names before the first one are checked.
            let steps = pattern.selectors().iter().take_while(|step| !matches!(step, Selector::Key(_)));
            let steps = steps.filter(|step| step.position().is_none());
            let names: Vec<&str> = steps
                .filter_map(|step| if let Selector::Name(name) = step { Some(&**name) } else { None })
                .collect();
            if object.kind().is_some_and(|kind| !names.is_empty() && !kind.has_field(&names)) {
                let message = format!("`{path}` in `ignoreChanges` is not a field of {object}");
                return Err(error(&["ignoreChanges"], message));
            }
            object.options.ignore_changes.push(pattern);
        }
        let options = &mut object.options;
        options.protect = self.protect.or(options.protect);
        options.retain = self.retain.or(options.retain);
        options.adopt = self.adopt.or(options.adopt);
        options.wait_for_ready = self.wait_for_ready.or(options.wait_for_ready);
        options.alias = self.alias.clone().or(options.alias.take());
        options.replace_order = match self.replace_order.as_deref() {
            Some("createFirst") => Some(ReplaceOrder::CreateFirst),
            Some(_) => Some(ReplaceOrder::DeleteFirst),
            None => options.replace_order,
        };
        Ok(())
    }

    /// Patches the objects. A mistake that an object did not have before is the rule's, and not its file's.
    fn patch(&self, objects: &mut [&mut Object]) -> Result<(), Diagnostic> {
        let before: Vec<Vec<String>> = objects.iter().map(|object| object.mistakes()).collect();
        for path in &self.remove {
            change_each(objects, "remove", path, patch::remove)?;
        }
        if let Some(changes) = &self.merge {
            if !changes.is_object() {
                return Err(error(&["merge"], "`merge` must have fields, such as `spec { }`"));
            }
            for object in objects.iter_mut() {
                let kind = object.kind();
                patch::merge(&mut object.manifest, changes, kind, &mut Vec::new())
                    .map_err(|message| error(&["merge"], message))?;
            }
        }
        for (path, value) in &self.set {
            change_each(objects, "set", path, |manifest, steps| patch::set(manifest, steps, value))?;
        }
        for (object, before) in objects.iter().zip(before) {
            // Removing an element moves the others' mistakes to new paths.
            let after =
                Some(object.mistakes()).filter(|after| after.len() > before.len()).unwrap_or_default();
            if let Some(mistake) = after.iter().find(|mistake| !before.contains(mistake)) {
                return Err(error(&[], format!("This rule breaks {object}: {mistake}")));
            }
        }
        Ok(())
    }
}

/// Makes a change at a path in every object. It must find that path in at least one.
fn change_each(
    objects: &mut [&mut Object],
    property: &str,
    path: &str,
    change: impl Fn(&mut Json, &[Selector]) -> bool,
) -> Result<(), Diagnostic> {
    let pattern = parsed(property, path)?;
    if path.ends_with('*') || path.ends_with("[*]") {
        let message = format!("`{path}` in `{property}` ends with a wildcard: name the whole list or object");
        return Err(error(&[property, path], message));
    }
    let mut is_found = false;
    for object in objects {
        is_found |= change(&mut object.manifest, pattern.selectors());
    }
    let message = format!("`{path}` in `{property}` is not in any object that the rule selects");
    if is_found { Ok(()) } else { Err(error(&[property, path], message).hint("correct or remove it")) }
}
