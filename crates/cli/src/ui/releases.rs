//! The lines of a plan that speak of Helm releases. They stand for the resources in which Formwork keeps a release's
//! record and its generated values.

use super::style::Styles;
use formwork_api::view::{Change, Plan};
use formwork_api::{PropertyChange, ShownAction};
use formwork_diagnostics::clean;
use indexmap::IndexMap;
use owo_colors::OwoColorize as _;
use serde_json::Value;
use std::fmt::Write as _;

const PHASE_TYPE: &str = "K8S::Custom::Resource";
const SECRET_TYPE: &str = "K8S::Core::Secret";
const KEEPS: &str = "keeps the generated values";
/// The starts of the plugin's warnings about a value that changes.
const CHANGES: [&str; 3] = ["regenerates ", "generates ", "changes "];

/// The release of a change, as `NAMESPACE/NAME`, if that creates, updates or deletes such a resource. The object decides,
/// since an author can give any resource any label.
pub(super) fn of_bookkeeping(change: &Change) -> Option<String> {
    let is_routine = matches!(
        change.effect.shown_action,
        ShownAction::Create | ShownAction::Update | ShownAction::Delete | ShownAction::NoOp
    );
    if !is_routine || ![PHASE_TYPE, SECRET_TYPE].contains(&change.resource_type.as_str()) {
        return None;
    }
    let id = change.physical_resource_id.clone().or_else(|| declared_id(change))?;
    if change.resource_type == PHASE_TYPE {
        return Some(id.strip_prefix("helm.formwork/v1/Phase/")?.rsplit_once('.')?.0.to_owned());
    }
    let (namespace, name) = id.strip_suffix(".generated")?.split_once("/formwork.helm.")?;
    Some(format!("{namespace}/{name}"))
}

/// The id that a create gives its object.
fn declared_id(change: &Change) -> Option<String> {
    let desired = &change.diff.as_ref()?.desired;
    let metadata = &desired["metadata"];
    let id = format!("{}/{}", metadata["namespace"].as_str()?, metadata["name"].as_str()?);
    if change.resource_type == SECRET_TYPE {
        return Some(id);
    }
    Some(format!("{}/{}/{id}", desired["apiVersion"].as_str()?, desired["kind"].as_str()?))
}

/// Whether a reference or a cause names the Secret of a release's generated values.
pub(super) fn names_generated(text: &str) -> bool {
    text.split_once("/formwork.helm.").is_some_and(|(_, rest)| rest.contains(".generated"))
}

/// The change of a setting, with plain words for a dependency on that Secret.
pub(super) fn in_plain_words(mut setting: PropertyChange) -> PropertyChange {
    let sides = setting.before.iter_mut().chain(&mut setting.after);
    for name in sides.filter_map(Value::as_array_mut).flatten() {
        if name.as_str().is_some_and(names_generated) {
            *name = "the release's generated values".into();
        }
    }
    setting
}

/// Whether the text of a plan shows a change only in the line of its release.
pub(super) fn is_summed_up(change: &Change) -> bool {
    change.effect.shown_action != ShownAction::NoOp && of_bookkeeping(change).is_some()
}

/// A line for each release whose record or generated values are written, with the plugin's remarks on those.
pub(super) fn render(planned: &Plan, style: Styles) -> String {
    let mut releases: IndexMap<String, Vec<&Change>> = IndexMap::new();
    for change in &planned.changes {
        if let Some(release) = of_bookkeeping(change) {
            releases.entry(release).or_default().push(change);
        }
    }
    releases.retain(|_, changes| changes.iter().any(|change| is_summed_up(change)));
    let mut text = if releases.is_empty() { String::new() } else { "\nHelm releases:\n".to_owned() };
    for (release, changes) in releases {
        let _ = writeln!(text, "  {}   {}", clean(&release), summary(planned, &changes));
        for warning in changes.iter().flat_map(|change| &change.details.warnings) {
            let _ = writeln!(text, "      {}", clean(&format!("warning: {warning}")).style(style.warning));
        }
    }
    text
}

/// The event of a release, and the fate of its generated values as far as the plan knows it.
fn summary(planned: &Plan, changes: &[&Change]) -> String {
    let (secrets, phases): (Vec<&Change>, Vec<&Change>) =
        changes.iter().partition(|change| change.resource_type == SECRET_TYPE);
    let are_all = |action: ShownAction| {
        !phases.is_empty() && phases.iter().all(|phase| phase.effect.shown_action == action)
    };
    if are_all(ShownAction::Delete) {
        return "uninstall".to_owned();
    }
    let event = if are_all(ShownAction::Create) { "install" } else { "upgrade" };
    let Some(secret) = secrets.first() else { return event.to_owned() };
    let label = &secret.logical_id;
    let is_warned = |start: &str| {
        let start = format!("`{label}`: {start}");
        planned.warnings.iter().any(|warning| warning.message.starts_with(&start))
    };
    // A field follows its value unless the plugin's dry run has found that to stay.
    let value = format!("{label}.decodedData");
    let is_followed = || {
        let updates =
            planned.changes.iter().filter(|change| change.effect.shown_action != ShownAction::Create);
        let mut properties = updates.flat_map(|change| change.details.properties.iter().flatten());
        properties
            .any(|property| property.after.as_ref().is_some_and(|after| after.to_string().contains(&value)))
    };
    let values = match secret.effect.shown_action {
        ShownAction::Create => "stores its generated values",
        ShownAction::Delete => "has no generated values any more",
        _ if CHANGES.into_iter().any(is_warned) => "changes generated values",
        _ if is_warned(KEEPS) || !is_followed() => KEEPS,
        _ => "may change generated values",
    };
    format!("{event} · {values}")
}

#[cfg(test)]
mod tests {
    use super::super::plan;
    use super::*;
    use anstream::adapter::strip_str;
    use serde_json::json;

    fn update(resource_type: &str, id: &str) -> Value {
        json!({ "logical_id": id, "resource_type": resource_type, "action": "update", "physical_resource_id": id })
    }

    #[test]
    fn a_release_says_whether_its_passwords_change_in_place_of_its_bookkeeping() {
        let value = "s/shop/formwork.helm.db.generated.decodedData.16b7";
        let mut user = update(SECRET_TYPE, "shop/db");
        user["cause"] = json!([{ "text": format!("`shop/db.data` follows `{value}`") }]);
        user["properties"] =
            json!([{ "name": "root", "before": { "$secret": 0 }, "after": { "$unknown": [value] } }]);
        user["settings"] = json!([{ "name": "dependencies", "after": ["shop/formwork.helm.db.generated"] }]);
        let changes = [
            update(PHASE_TYPE, "helm.formwork/v1/Phase/shop/web.before"),
            update(SECRET_TYPE, "shop/formwork.helm.web.generated"),
            update(SECRET_TYPE, "shop/formwork.helm.db.generated"),
            user,
        ];
        let message = "`shop/formwork.helm.db.generated`: regenerates `data.root` of Secret `db`";
        let planned = json!({ "changes": changes, "warnings": [{ "path": "", "message": message }] });
        let planned: Plan = crate::ui::sample_plan(&planned);
        let (text, _) = plan::render(&planned, plan::Options::default(), Styles::new(), None);
        let text = strip_str(&text).to_string();
        assert!(text.starts_with("Plan   1 to update\n") && !text.contains("formwork"), "{text}");
        insta::assert_snapshot!(strip_str(&render(&planned, Styles::new())).to_string().trim(), @r"
        Helm releases:
          shop/web   upgrade · keeps the generated values
          shop/db   upgrade · changes generated values
        ");
    }
}
