//! Reviews a planned change: warns of the data that it deletes, and rejects it if it would delete a claim that is
//! marked to be kept, or shrink one.

use super::contents::{deletes_claims_when_scaled, scale_down};
use super::find;
use super::handover::is_stateful_set;
use crate::connection::Session;
use crate::failure::{Cause, Failure};
use crate::object::claims::{CLAIM_TYPE, shrink_refusal, size_path};
use crate::object::{Identity, Type};
use formwork_core_model::{Json, Path};
use formwork_plugin::{ChangeKind, Review, ReviewRequest};

/// Whether the review of a change has anything to read.
pub(crate) fn needs_cluster(request: &ReviewRequest) -> bool {
    request.kind == ChangeKind::Update
        && request.desired_properties.as_ref().is_some_and(|desired| {
            request.resource_type.as_str() == CLAIM_TYPE || deletes_claims_when_scaled(desired.expose())
        })
}

/// Reviews a change. There is a session if it [needs one](needs_cluster), and the cluster can be reached.
pub(crate) async fn review(session: Option<&Session>, of: Type, request: &ReviewRequest) -> Review {
    if request.kind == ChangeKind::Update {
        // Only an actual refusal counts here. The update repeats the check, and then reports any other failure.
        if let Some(session) = session
            && let Some(desired) = &request.desired_properties
            && let Ok(identity) = Identity::parse(of, &request.native_id)
        {
            // A restore has no dry runs, and a failed return of a claim would hold back that of its workload.
            if request.resource_type.as_str() == CLAIM_TYPE
                && let Ok(Some(found)) = find(session, &identity).await
                && let Some(reason) = shrink_refusal(&found.live, desired.expose())
            {
                return Review::default().reject(size_path(), reason);
            }
            return match check_claims_stay(session, &identity, &request.prior_properties, desired.expose())
                .await
            {
                Ok(Some(warning)) => Review::default().warn(warning),
                Err(failure) if failure.cause == Cause::Invalid => {
                    Review::default().reject(Path::of(["spec", "replicas"]), failure.message)
                }
                _ => Review::default(),
            };
        }
        return Review::default();
    }
    let Type::BuiltIn(kind) = of else { return Review::default() };
    let loss = match kind.kind {
        // If the namespace stays, the answer of `list_contents` replaces this.
        "Namespace" => "deletes every object in the namespace",
        "CustomResourceDefinition" => "deletes every object of the kind, in all namespaces",
        "PersistentVolumeClaim" => "deletes the volume and its data, unless its reclaim policy is `Retain`",
        _ => return Review::default(),
    };
    Review::default().warn(loss)
}

/// Rejects an update with which a `StatefulSet` loses a marked claim, and returns the warning about any others. The
/// update repeats the check, which a restore needs.
pub(crate) async fn check_claims_stay(
    session: &Session,
    identity: &Identity,
    prior: &Json,
    desired: &Json,
) -> Result<Option<String>, Failure> {
    if is_stateful_set(identity) && deletes_claims_when_scaled(desired) {
        scale_down(session, identity, prior, desired).await
    } else {
        Ok(None)
    }
}
