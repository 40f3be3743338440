//! Reviews a planned change: warns of the data that it deletes, and rejects it if it would delete a claim that is
//! marked to be kept.

use super::contents::{deletes_claims_when_scaled, scale_down_refusal};
use super::find;
use super::handover::is_stateful_set;
use crate::connection::Session;
use crate::failure::{Cause, Failure};
use crate::object::namespace_use::{NAMESPACE_TYPE, NamespaceUse, is_created_if_missing, users_of};
use crate::object::{Identity, Type};
use formwork_core_model::{Json, Path};
use formwork_plugin::{ChangeKind, Review, ReviewRequest};

/// Whether the review of a change has anything to read.
pub(crate) fn needs_cluster(request: &ReviewRequest) -> bool {
    if request.kind == ChangeKind::Update {
        request
            .desired_properties
            .as_ref()
            .is_some_and(|desired| deletes_claims_when_scaled(desired.expose()))
    } else {
        request.resource_type.as_str() == NAMESPACE_TYPE
    }
}

/// Reviews a change. There is a session if it [needs one](needs_cluster), and the cluster can be reached.
pub(crate) async fn review(session: Option<&Session>, of: Type, request: &ReviewRequest) -> Review {
    if request.kind == ChangeKind::Update {
        // Only an actual refusal counts here. The update repeats the check, and then reports any other failure.
        if let Some(session) = session
            && let Some(desired) = &request.desired_properties
            && let Ok(set) = Identity::parse(of, &request.native_id)
            && let Err(failure) =
                check_claims_stay(session, &set, &request.prior_properties, desired.expose()).await
            && failure.cause == Cause::Invalid
        {
            return Review::default().reject(Path::of(["spec", "replicas"]), failure.message);
        }
        return Review::default();
    }
    let Type::BuiltIn(kind) = of else { return Review::default() };
    let loss = match kind.kind {
        "Namespace" => return review_namespace(session, request).await,
        "CustomResourceDefinition" => "deletes every object of the kind, in all namespaces",
        "PersistentVolumeClaim" => "deletes the volume and its data, unless its reclaim policy is `Retain`",
        _ => return Review::default(),
    };
    Review::default().warn(loss)
}

/// Rejects an update with which a `StatefulSet` loses a marked claim. The update repeats the check, which a restore
/// needs.
pub(crate) async fn check_claims_stay(
    session: &Session,
    identity: &Identity,
    prior: &Json,
    desired: &Json,
) -> Result<(), Failure> {
    if is_stateful_set(identity)
        && deletes_claims_when_scaled(desired)
        && let Some(reason) = scale_down_refusal(session, identity, prior, desired).await?
    {
        return Err(Failure::invalid("spec.replicas", reason));
    }
    Ok(())
}

/// Warns that the delete of a namespace deletes its objects. Whether a shared namespace stays depends on the plan's
/// other deletes, so its warning is conditional, and the result of `list_contents` has the details.
async fn review_namespace(session: Option<&Session>, request: &ReviewRequest) -> Review {
    const LOSS: &str = "deletes every object in the namespace";
    let used = NamespaceUse::of(&request.resource_type, &request.native_id);
    let (Some(session), Some(used)) = (session, used) else { return Review::default().warn(LOSS) };
    let Ok(Some(found)) = find(session, &used.namespace).await else { return Review::default().warn(LOSS) };
    let users = users_of(&found.live);
    match used.user.as_deref() {
        // A user that the namespace does not list never deletes it.
        Some(user) if !users.contains(user) => Review::default(),
        None if users.is_empty() && !is_created_if_missing(&found.live) => Review::default().warn(LOSS),
        _ => Review::default().warn(format!("{LOSS}, unless that is still in use")),
    }
}
