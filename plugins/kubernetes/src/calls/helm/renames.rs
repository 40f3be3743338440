//! Refuses a plan that gives a release another name, as a new label does if the chart has no `releaseName`. The old
//! release's delete hooks would run, although the chart stays in the forma.

use super::record::Record;
use crate::connection::Session;
use crate::failure::Failure;
use crate::helm::annotations::hooks_of;
use crate::helm::phase::{self, Spec};
use crate::object::{Identity, Type, text};
use crate::sources::UNINSTALL;
use formwork_core_model::Json;
use formwork_plugin::{ContentsRequest, Fate};

/// The deletes that would run a release's delete hooks while its chart is installed in its namespace under another
/// name: each as its index in the request, with the reason to refuse it.
pub(crate) async fn renames(
    session: &Session,
    request: &ContentsRequest,
) -> Result<Vec<(usize, String)>, Failure> {
    let mut refused = Vec::new();
    // The phases (the resources that run a release's hooks) that the plan creates.
    let mut created: Vec<&Json> = Vec::new();
    for object in &request.objects {
        if object.fate == Fate::Remains
            && object.native_id.is_none()
            && phase::is_declared(&object.desired_properties)
        {
            created.push(&object.desired_properties);
        }
    }
    if created.is_empty() {
        return Ok(refused);
    }
    for (index, object) in request.objects.iter().enumerate() {
        let Some(id) = &object.native_id else { continue };
        // A phase that is replaced runs no delete hook.
        if object.fate == Fate::Deleted
            && object.desired_properties.is_null()
            && phase::has_id(&object.resource_type, id)
        {
            let identity = Identity::parse(Type::Custom, id)?;
            let Some(record) = Record::load(session, &identity).await? else { continue };
            if record.is_installed
                && let Some(message) = refusal(&record.spec, &identity.namespace, &created)
            {
                refused.push((index, message));
            }
        }
    }
    Ok(refused)
}

/// Why a phase may not be deleted by a plan that creates these phases.
fn refusal(old: &Spec, namespace: &str, created: &[&Json]) -> Option<String> {
    // The third event is that of the delete. Without delete hooks, a rename is not refused.
    if hooks_of(&old.hooks, old.stage.events()[2]).is_empty() {
        return None;
    }
    let release = old.release.as_str();
    // `chart` is `NAME VERSION`, and only the name is compared.
    let chart = old.chart.split(' ').next();
    let successor = created.iter().find(|properties| {
        text(&properties["metadata"]["namespace"]) == namespace
            && text(&properties["spec"]["chart"]).split(' ').next() == chart
            && text(&properties["spec"]["release"]) != release
    })?;
    Some(format!(
        "the release `{release}` would become `{}`, which uninstalls it and runs its delete hooks. To keep it, set \
         `releaseName = \"{release}\"`. To uninstall it, {UNINSTALL}; then add it again",
        text(&successor["spec"]["release"])
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::helm::phase::Stage;
    use serde_json::json;

    #[test]
    fn another_name_is_refused_if_it_would_run_delete_hooks() {
        let refused = |event: &str, namespace: &str, release: &str, chart: &str| {
            let old = Spec {
                release: "shop".to_owned(),
                stage: Stage::After,
                chart: "web 1.0.0".to_owned(),
                timeout_seconds: 1,
                take_over: None,
                only_definitions: false,
                revision: String::new(),
                rendering: String::new(),
                hooks: vec![json!({"metadata": {"annotations": {"helm.sh/hook": event}}})],
            };
            let new =
                json!({"metadata": {"namespace": namespace}, "spec": {"release": release, "chart": chart}});
            refusal(&old, "a", &[&new])
        };
        let message = refused("pre-delete", "a", "store", "web 2.0.0").unwrap();
        assert!(message.contains("`store`") && message.contains("`releaseName = \"shop\"`"), "{message}");
        assert!(message.contains("destroy --query"), "{message}");
        assert_eq!(refused("post-install", "a", "store", "web 1.0.0"), None);
        assert_eq!(refused("pre-delete", "b", "store", "web 1.0.0"), None);
        assert_eq!(refused("pre-delete", "a", "shop", "web 1.0.0"), None);
        assert_eq!(refused("pre-delete", "a", "store", "db 1.0.0"), None);
    }
}
