//! The lines of one change in a plan: its action, properties, settings and causes.

use super::condensed::{self, FieldDifference};
use super::plan_summary::{self, listed_action};
use super::{partial_text, releases};
use formwork_api::view;
use formwork_api::{CauseKind, PlanDiff, PropertyChange, ShownAction};
use formwork_rules::ObjectAddress;
use serde_json::Value;
use std::fmt::Write as _;

/// The keys of the metadata of a forma's resource, and the properties that set them.
const ANNOTATIONS: [(&str, &str); 3] =
    [("Group", "group"), ("ReplaceOrder", "replaceOrder"), ("HoldsOnlySecret", "holdsOnlySecret")];

/// One change of a plan.
pub(super) struct Change<'a>(pub(super) &'a view::Change);

/// The part of an update that a condensed plan shows.
pub(super) struct CondensedUpdate<'a> {
    pub(super) causes: Vec<&'a str>,
    pub(super) fields: Vec<FieldDifference>,
    /// The line that stands for the schemas of a CRD.
    pub(super) summary: Option<String>,
}

impl Change<'_> {
    /// The short form, if it is an update of a Kubernetes object.
    pub(super) fn brief(&self, indent: usize) -> Option<CondensedUpdate<'_>> {
        if self.action() != ShownAction::Update || !self.0.resource_type.starts_with("K8S::") {
            return None;
        }
        let mut properties = self.properties();
        let causes = self.causes(&properties);
        let summary = super::crd::summarise(&self.0.resource_type, &mut properties);
        Some(CondensedUpdate { causes, fields: condensed::fields(&properties, indent), summary })
    }

    pub(super) fn action(&self) -> ShownAction {
        listed_action(self.0)
    }

    pub(super) fn stack(&self) -> Option<&str> {
        plan_summary::stack_of(self.0)
    }

    /// The changes to Formwork's own settings of the resource. A forma's metadata is named as the forma writes it.
    pub(super) fn settings(&self) -> Vec<PropertyChange> {
        let is_annotation = |key: &String| ANNOTATIONS.iter().any(|(known, _)| key == known);
        let is_known =
            |side: &Value| side.as_object().is_some_and(|members| members.keys().all(is_annotation));
        let mut settings = Vec::new();
        for setting in &self.0.details.settings {
            let sides = [setting.before.as_ref(), setting.after.as_ref()];
            if setting.name == "metadata"
                && self.0.stack.is_some()
                && sides.into_iter().flatten().all(is_known)
            {
                for (key, name) in ANNOTATIONS {
                    let [before, after] = sides.map(|side| side.and_then(|members| members.get(key)));
                    if before != after {
                        settings.push(PropertyChange::plain(name, before, after));
                    }
                }
            } else {
                settings.push(releases::in_plain_words(setting.clone()));
            }
        }
        settings
    }

    /// The stack, label and target that a moved resource had before, in words.
    pub(super) fn origin(&self) -> String {
        let old = |what: &&str| {
            let name = self.0.details.moved_from.get(*what)?;
            let is_in_call = ObjectAddress::splits(name).any(|(_, address)| address.is_plausible());
            Some(match *what {
                _ if name.is_empty() => format!("no {what}"),
                "label" if is_in_call => name.clone(),
                _ => format!("{what} {name}"),
            })
        };
        let mut text = ["stack", "label", "target"].iter().filter_map(old).collect::<Vec<_>>().join(", ");
        if let Some(new) = self.0.details.target.as_ref()
            && self.0.details.moved_from.contains_key("target")
        {
            let _ = write!(text, " to {new}");
        }
        text
    }

    /// The properties that it sets. A create without placeholders has only `diff`.
    pub(super) fn properties(&self) -> Vec<PropertyChange> {
        if let Some(properties) = &self.0.details.properties {
            return properties.iter().map(partial_text::merged).collect();
        }
        let Some(PlanDiff { desired, current }) = &self.0.diff else { return Vec::new() };
        // After a failed read the present values are unknown, which does not mean that they are not set.
        let is_unread = self.0.action == "update" && current.is_none();
        if self.0.action == "no-op" || is_unread {
            return Vec::new();
        }
        let current = current.as_ref().unwrap_or(&Value::Null);
        let members = desired.as_object().into_iter().flatten();
        let differing = members.filter(|(name, value)| current.get(*name) != Some(*value));
        differing.map(|(name, value)| PropertyChange::plain(name, current.get(name), Some(value))).collect()
    }

    /// Removes the property that only orders the steps, and returns a sentence in its place.
    pub(super) fn take_dependencies(&self, properties: &mut Vec<PropertyChange>) -> Option<String> {
        let names = &self.0.details.depends_on;
        if names.is_empty() {
            return None;
        }
        properties.remove(properties.iter().position(|property| property.name == "depends_on")?);
        Some(format!("depends on `{}`", names.join("`, `")))
    }

    /// The values that the provider will set, as unknown ones.
    pub(super) fn outputs(&self) -> impl Iterator<Item = PropertyChange> {
        self.0.details.outputs.iter().map(|name| {
            let mut output = PropertyChange::plain(name, None, None);
            output.after = Some(serde_json::json!({ PropertyChange::UNKNOWN: [] }));
            output
        })
    }

    /// The reasons for the change that its other lines do not give.
    pub(super) fn causes(&self, properties: &[PropertyChange]) -> Vec<&str> {
        let is_shown = |kind: CauseKind| match kind {
            CauseKind::New | CauseKind::Setting => true,
            CauseKind::Replacement => {
                properties.iter().any(|property| !property.forces_replacement.is_empty())
            }
            CauseKind::Property => !properties.is_empty(),
            _ => false,
        };
        let links = self.0.cause.iter().filter(|link| !link.kind.is_some_and(is_shown));
        let causes = links.map(|link| link.text.as_str());
        // In a destroy every step has one of these causes. They are a part of the plan's hash, and have no kind of their own.
        let obvious = [format!("`{}` is destroyed", self.0.logical_id), "the stack is deleted".to_owned()];
        let causes = causes.filter(|cause| !releases::names_generated(cause));
        causes.filter(|cause| !obvious.iter().any(|text| text == cause)).collect()
    }
}
