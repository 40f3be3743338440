//! Compares a declaration, and its target's `kubernetesVersion`, with the version that the cluster runs.
//!
//! Only what is newer than the cluster is rejected. Whether a newer cluster still accepts a field is left to it.

use crate::connection::Session;
use crate::failure::{Cause, Failure};
use crate::kinds::{self, MINORS};
use crate::object::{Type, manifest_of, text};
use crate::schema;
use crate::table::{Shape, TABLE};
use formwork_core_model::Json;

/// The cluster's minor version. A server that emulates an earlier one serves that one's kinds.
pub(crate) async fn live_minor(session: &Session) -> Result<u32, Failure> {
    let version = session.get("/version").await?;
    let minor = minor_of(&version).ok_or_else(|| {
        Failure::new(
            Cause::Target,
            format!("the server at {} reports no version of Kubernetes 1", session.host()),
        )
    })?;
    *session.caches().minor.lock() = Some(minor);
    Ok(minor)
}

/// The minor version in a response of `/version`.
fn minor_of(version: &Json) -> Option<u32> {
    // Hosted clusters append `+`, and some builds fill in only `gitVersion`.
    let leading =
        |text: &str| text.split(|character: char| !character.is_ascii_digit()).next()?.parse::<u32>().ok();
    let of = |major: &str, minor: &str| {
        if version[major] == "1" { leading(text(&version[minor])) } else { None }
    };
    of("emulationMajor", "emulationMinor")
        .or_else(|| of("major", "minor"))
        .or_else(|| leading(text(&version["gitVersion"]).strip_prefix("v1.")?))
}

/// Rejects properties that need a later version than the cluster's. Returns a warning if the target names a later one.
/// A cluster that does not give its version is not checked.
pub(crate) async fn preflight(
    session: &Session,
    config: &Json,
    of: Type,
    properties: &Json,
) -> Result<Option<String>, Failure> {
    let declared = schema::any_minor(text(&config["ApiVersion"]));
    let need = newest_use(of, properties);
    let Some(highest) = declared.max(need.as_ref().map(|need| need.minor)) else { return Ok(None) };
    // The cached version is enough to accept or to warn. Before a rejection the cluster is asked again, since it may
    // have been upgraded.
    let known = *session.caches().minor.lock();
    let live = match known {
        Some(known) if known >= highest => return Ok(None),
        Some(known) if need.as_ref().is_none_or(|need| need.minor <= known) => known,
        _ => match live_minor(session).await {
            Ok(live) => live,
            Err(_) => return Ok(None),
        },
    };
    if let Some(VersionRequirement { minor, field, subject }) = need.filter(|need| need.minor > live) {
        let message = format!("{subject} needs Kubernetes 1.{minor} or later, but the cluster runs 1.{live}");
        return Err(Failure::invalid(field, message));
    }
    Ok(declared.filter(|declared| *declared > live).map(|declared| {
        format!(
            "the target's `kubernetesVersion` is 1.{declared}, but the cluster runs 1.{live}; set it to the \
             cluster's version, so that newer fields are found without a cluster"
        )
    }))
}

/// A warning if the cluster is older than every built-in version.
pub(crate) async fn untested(session: &Session) -> Option<String> {
    let known = *session.caches().minor.lock();
    let live = match known {
        Some(known) => known,
        None => live_minor(session).await.ok()?,
    };
    schema::untested(live)
}

/// The part of a declaration that came with the latest version.
#[derive(Debug, PartialEq, Eq)]
struct VersionRequirement {
    minor: u32,
    /// Its path, in the server's notation.
    field: String,
    /// Its name in a message.
    subject: String,
}

/// Finds the kind or field of a declaration that needs the latest Kubernetes version; `None` if the oldest supported
/// version has them all.
fn newest_use(of: Type, properties: &Json) -> Option<VersionRequirement> {
    let kind = match of {
        Type::BuiltIn(kind) => kind,
        Type::Custom => kinds::by_manifest(text(&properties["apiVersion"]), text(&properties["kind"]))?,
    };
    let subject = format!("the kind `{}`", kind.kind);
    let mut need = VersionRequirement { minor: *kind.minors.start(), field: "kind".to_owned(), subject };
    walk(&manifest_of(of, properties), &Shape::Object(kind.class), "", &mut need);
    (need.minor > *MINORS.start()).then_some(need)
}

/// Updates `need` with any field below `value` that needs a later version.
fn walk(value: &Json, shape: &Shape, path: &str, need: &mut VersionRequirement) {
    match (shape, value) {
        (Shape::Object(class), Json::Object(members)) => {
            for (name, member) in members.iter().filter(|(_, member)| !member.is_null()) {
                // A field has a row for each shape that it has had, and the first shows when it was introduced.
                let Some(first) = TABLE.classes[*class].fields.iter().find(|field| field.name == name) else {
                    continue;
                };
                let field = if path.is_empty() { name.clone() } else { format!("{path}.{name}") };
                let minor = *first.minors.start();
                if minor > need.minor {
                    *need = VersionRequirement {
                        minor,
                        field: field.clone(),
                        subject: format!("the field `{name}`"),
                    };
                }
                walk(member, &first.shape, &field, need);
            }
        }
        (Shape::List(_, item), Json::Array(items)) => {
            for (index, member) in items.iter().enumerate() {
                walk(member, item, &format!("{path}[{index}]"), need);
            }
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn the_version_is_read_as_distributions_report_it() {
        for (version, minor) in [
            (json!({"major": "1", "minor": "34"}), Some(34)),
            (json!({"major": "1", "minor": "31+", "gitVersion": "v1.31.4-eks-2d5f260"}), Some(31)),
            (json!({"major": "1", "minor": "34", "emulationMajor": "1", "emulationMinor": "32"}), Some(32)),
            (json!({"major": "", "minor": "", "gitVersion": "v1.30.2+k3s1"}), Some(30)),
            (json!({"major": "2", "minor": "0", "gitVersion": "v2.0.0"}), None),
            (json!("ok"), None),
        ] {
            assert_eq!(minor_of(&version), minor, "{version}");
        }
    }

    #[test]
    fn the_newest_kind_or_field_is_found_in_any_class() {
        let need = |of, properties: Json| newest_use(of, &properties).map(|need| (need.minor, need.field));
        let pod = Type::BuiltIn(kinds::by_manifest("v1", "Pod").expect("a kind"));
        let spec =
            json!({"hostnameOverride": null, "volumes": [{"name": "a"}, {"image": {"reference": "b"}}]});
        assert_eq!(need(pod, json!({"spec": spec})), Some((31, "spec.volumes[1].image".to_owned())));
        assert_eq!(need(pod, json!({"spec": {"hostname": "a", "unknown": 1}})), None);
        let class = json!({"apiVersion": "resource.k8s.io/v1", "kind": "DeviceClass"});
        assert_eq!(need(Type::Custom, class), Some((34, "kind".to_owned())));
        assert_eq!(
            need(Type::Custom, json!({"apiVersion": "a.example/v1", "kind": "Pod", "spec": spec})),
            None
        );
    }
}
