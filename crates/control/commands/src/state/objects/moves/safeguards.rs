//! Decides which safeguards against deletion (`protect`, `retain`, `prevent_destroy`) moved objects keep. No I/O.

use super::{Destination, ObjectMove};
use crate::state::objects::destination::InGroup;
use formwork_core_model::group::{InnerAction, destroyed_objects};
use formwork_core_model::{DeletionPolicy, Diagnostic, ErrorCode, Object, Path, Row};
use formwork_deploy::assess::guards::modules::prevents_destroy;
use formwork_engine::EditAnswer;
use formwork_rules::ObjectAddress;
use formwork_services::error::ControlError;

impl ObjectMove<'_> {
    /// Rejects a move that would take an object out of the reach of `protect` or `retain`.
    pub(super) fn check_safeguard_kept(&self, row: &Row, group: &Object) -> Result<(), ControlError> {
        if group.deletion_policy != DeletionPolicy::Delete {
            return Ok(());
        }
        let Some(setting) = setting_of(self.object.deletion_policy) else { return Ok(()) };
        Err(self.refusal(&format!(
            "it has `{setting}`, and `{0}` has not. First apply `formwork {{ {setting} = true }}` on `{0}`, or lift it on `{1}`",
            row.label, self.source.1.label
        )))
    }

    /// The deletion policy of a call that the move creates. The plugin carries `destroy = false` over to it.
    pub(super) fn policy_of_new_call(&self, taken: &EditAnswer) -> DeletionPolicy {
        match self.object.deletion_policy {
            DeletionPolicy::Delete if self.prevented(taken).next().is_some() => DeletionPolicy::Protect,
            own => own,
        }
    }

    /// The deletion policy of the plain resource that the move creates.
    pub(super) fn policy_of_resource(&self, taken: &EditAnswer) -> DeletionPolicy {
        let is_kept = |(address, effect): &(&str, InnerAction)| {
            *effect == InnerAction::Forget && taken.edited.removed.iter().any(|removed| removed == address)
        };
        match self.policy_of_new_call(taken) {
            DeletionPolicy::Delete if destroyed_objects(&self.object.echo).iter().any(is_kept) => {
                DeletionPolicy::Retain
            }
            other => other,
        }
    }

    /// The addresses of the moved objects that have `prevent_destroy` in the source's module.
    fn prevented<'t>(&'t self, taken: &'t EditAnswer) -> impl Iterator<Item = &'t String> {
        taken.edited.removed.iter().filter(|address| prevents_destroy(self.object, address))
    }

    /// The warnings of the ways in which the objects could be deleted at their destination.
    pub(super) fn warnings(&self, to: &Destination<'_>, taken: &EditAnswer) -> Vec<Diagnostic> {
        let inherited = |label: &str, policy: DeletionPolicy| {
            if policy == self.object.deletion_policy {
                return None;
            }
            let setting = setting_of(policy)?;
            Some(format!(
                "`{label}` gets `{setting}`, since the module guards `{}`. Declare `formwork {{ {setting} = true }}` on it to keep that",
                self.source_name()
            ))
        };
        let messages = match to {
            Destination::Resource { label, .. } => {
                [None, inherited(label.as_str(), self.policy_of_resource(taken))]
            }
            Destination::Group(InGroup { label, row: None, .. }) => {
                let new = format!(
                    "`{label}` is a new call. Declare it before the next apply, which would delete its objects"
                );
                [Some(new), inherited(label, self.policy_of_new_call(taken))]
            }
            Destination::Group(to) => [None, self.lost_prevention(to, taken)],
        };
        let warning = |message: String| Diagnostic::warning(ErrorCode::InvalidValue, Path::root(), message);
        messages.into_iter().flatten().map(warning).collect()
    }

    /// The warning that an object loses its `prevent_destroy` in an existing call. A refusal would rule out a rename, whose
    /// new version of the module can be applied only after the move.
    fn lost_prevention(&self, to: &InGroup<'_>, taken: &EditAnswer) -> Option<String> {
        let group =
            to.row?.1.current.as_ref().filter(|group| group.deletion_policy == DeletionPolicy::Delete)?;
        let from = self.address.as_ref()?;
        self.prevented(taken).find_map(|old| {
            let new = from.moved(&ObjectAddress::parse(old)?, &to.address)?.to_string();
            (!prevents_destroy(group, &new)).then(|| {
                format!(
                    "`{}/{old}` has `prevent_destroy`, and `{}/{new}` has not. A destroy deletes it until you apply a module that sets that",
                    self.source.1.label, to.label
                )
            })
        })
    }
}

/// The name of a policy's flag in a forma.
fn setting_of(policy: DeletionPolicy) -> Option<&'static str> {
    match policy {
        DeletionPolicy::Delete => None,
        DeletionPolicy::Protect => Some("protect"),
        DeletionPolicy::Retain => Some("retain"),
    }
}
