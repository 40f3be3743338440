//! Secrets that only a provider holds and that a call for another resource needs. They are fetched just before the
//! call and are never stored.

use crate::calls::Calls;
use crate::calls::answer::{CallNotMade, RawResponse};
use crate::calls::rate::Share;
use crate::reads::secret_request;
use crate::targets::TargetLocation;
use formwork_core_model::{
    ErrorCode, Failure, Json, OperationErrorCode, Secret, SecretSlots, SlotId, StackId, TargetRev, Timestamp,
};
use formwork_engine_core::{Call, CallKind, SecretFill, SecretOutput, SecretPiece};
use formwork_planner::select_part;
use std::collections::BTreeMap;

/// The targets of the objects whose secrets a call needs.
pub(crate) type SecretSources = BTreeMap<(StackId, TargetRev), TargetLocation>;

/// The secrets of other objects that a call needs.
pub(crate) fn outputs(call: &Call) -> impl Iterator<Item = &SecretOutput> {
    let secrets = match &call.kind {
        CallKind::Create { secrets, .. } | CallKind::Update { secrets, .. } => secrets.as_slice(),
        CallKind::Delete { .. } => &[],
    };
    outputs_in(secrets)
}

/// The secrets of other objects among the pieces of some secrets.
pub(crate) fn outputs_in(secrets: &[SecretFill]) -> impl Iterator<Item = &SecretOutput> {
    secrets.iter().flat_map(|fill| &fill.pieces).filter_map(|piece| match piece {
        SecretPiece::Output(output) => Some(&**output),
        _ => None,
    })
}

impl Calls {
    /// Fetches the provider-held secrets in `fills` into `slots`, which belong to this call only, and returns the
    /// fills with those pieces pointing to the slots.
    ///
    /// # Errors
    /// [`CallNotMade`]: one of the secrets is unavailable.
    pub(crate) async fn fetch_secrets(
        &self,
        fills: Vec<SecretFill>,
        sources: &SecretSources,
        not_after: Timestamp,
        slots: &mut SecretSlots,
    ) -> Result<Vec<SecretFill>, CallNotMade> {
        let mut asked = Vec::with_capacity(fills.len());
        for (index, mut fill) in fills.into_iter().enumerate() {
            let is_formula = matches!(fill.pieces.first(), Some(SecretPiece::Formula(_)));
            for (part, piece) in fill.pieces.iter_mut().enumerate() {
                let SecretPiece::Output(output) = piece else { continue };
                let choice = self.shared.versions().for_reading(&output.stack).await;
                let value = match choice.scope(self.fetch_secret(output, sources, not_after)).await? {
                    Ok(value) => value,
                    // The formula may have a default.
                    Err(_) if is_formula => {
                        *piece = SecretPiece::Operand(formwork_core_model::Operand::Missing);
                        continue;
                    }
                    Err(why) => return Err(refused(output, why)),
                };
                // This name cannot collide with a slot of an operation or a row.
                let slot = SlotId::from(format!("call:{index}:{part}"));
                slots.insert(slot.clone(), value);
                *piece = SecretPiece::Slot(slot);
            }
            asked.push(fill);
        }
        Ok(asked)
    }

    /// Reads another resource's object with its secrets, and selects the wanted one. The inner error says why an object
    /// that was read has no such value.
    async fn fetch_secret(
        &self,
        output: &SecretOutput,
        sources: &SecretSources,
        not_after: Timestamp,
    ) -> Result<Result<Secret<Json>, &'static str>, CallNotMade> {
        let plugin = self.shared.registry.require(&output.type_name).map_err(CallNotMade::Refused)?;
        let location = sources.get(&(output.stack.clone(), output.target.clone()));
        let location = location.ok_or_else(|| refused(output, "its target is unknown"))?;
        let target_config = self.target_config(&*plugin, location).await.map_err(CallNotMade::Refused)?;
        let request = secret_request(&output.type_name, &output.native_id, target_config);
        let private = self.private_of(&*plugin, &output.row, &output.type_name, &output.native_id).await?;
        self.shared.rates.bucket(&*plugin).acquire(Share::Whole).await;
        let context = self.context(not_after);
        // The provider's error message is dropped, because it may contain the requested secret.
        let answer = match self.read_raw(&*plugin, &context, request, private).await.0 {
            RawResponse::Answer(Ok(answer)) => answer,
            RawResponse::Answer(Err(_)) | RawResponse::Deadline => {
                return Err(CallNotMade::Unsent(failure(output, "its provider does not respond")));
            }
        };
        match answer.error_code {
            None => {}
            Some(OperationErrorCode::NotFound) => return Err(refused(output, "its object no longer exists")),
            Some(code) if code.may_pass() => {
                return Err(CallNotMade::Unsent(failure(output, &format!("its provider returned `{code}`"))));
            }
            Some(code) => return Err(refused(output, &format!("its provider returned `{code}`"))),
        }
        let properties = answer.resource_properties.unwrap_or_default();
        let returned = output.path.get(&properties).filter(|value| !value.is_null());
        // A provider never returns a write-only value, so fall back to the copy that the row stores.
        let sealed = match &output.sealed {
            Some((row, slot)) if returned.is_none() => {
                let opened = self.shared.row_slots(row, |stored| stored == slot).await;
                opened.map_err(|error| CallNotMade::Unsent(error.into()))?.remove(slot)
            }
            _ => None,
        };
        match returned.or(sealed.as_ref().map(Secret::expose)) {
            Some(value) => {
                // The plugin has seen this secret, so it must be redacted from the plugin's log too.
                plugin.conceal(&Secret::new(value.clone()));
                let part = select_part(value.clone(), output.json.as_ref()).map(Secret::new);
                Ok(part.inspect(|secret| plugin.conceal(secret)).ok_or("it has no value at that path"))
            }
            None => Ok(Err("its provider does not return it")),
        }
    }
}

fn refused(output: &SecretOutput, why: &str) -> CallNotMade {
    CallNotMade::Refused(failure(output, why))
}

fn failure(output: &SecretOutput, why: &str) -> Failure {
    let message = format!("the secret `{}` of `{}` is needed, but {why}", output.path, output.label);
    Failure::new(ErrorCode::SecretUnavailable, message)
}
