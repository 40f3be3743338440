//! Decides whether a caller may run sent code at a target.
//!
//! Code that was applied at a target counts as installed there. Otherwise nobody without the permission could plan an
//! unchanged stack, or roll it back. At a guarded target, only the code that a stack has now counts: earlier code may
//! never have been reviewed.

use super::CodeUse;
use super::packages::PackageDoc;
use super::uses::{root_checksum, stored_checksums};
use crate::approval::{Requirements, leads_to};
use crate::sent_code::SentCode;
use crate::shared::targets::is_target_named;
use formwork_access::authorise::{AccessRequest, Permit, audit_record, forbidden_all};
use formwork_access::stacks::TARGET_SRN_TYPE;
use formwork_core_model::{ErrorCode, Expr, Place, ProjectId, Row};
use formwork_iam::Srn;
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::host::host_access::SentCodeAccess;
use formwork_services::host::is_limited;
use formwork_store_core::Record as _;
use futures_util::future::BoxFuture;
use std::collections::BTreeSet;

/// An action on a target, and why a request needs it.
#[derive(Clone, Copy)]
pub(super) struct Need {
    pub(super) action: &'static str,
    reason: &'static str,
}

pub(super) const SEND: Need = Need {
    action: "targets:SendCode",
    reason: "the server has not installed this version of a module; only a statement that names the action grants it",
};

pub(super) const SEND_TO_GUARDED: Need = Need {
    action: "targets:SendCodeToGuardedTarget",
    reason: "changes there require approval, and a module's code can use the target's credentials in a plan",
};

const USE_STORED_VALUES: Need =
    Need { action: SEND.action, reason: "a root module's code can read the stored values that it runs with" };

impl SentCode {
    /// Whether this is a server. A command without one takes all values from its caller.
    pub fn is_on_server(&self) -> bool {
        self.modules.is_some()
    }

    /// Requires the permission to send code to a root's target, for a run with stored values that its caller has not given.
    /// Even the applied code passes those to any host that another variable names.
    ///
    /// # Errors
    /// `FORBIDDEN`.
    pub fn permit_stored_values<'a>(
        &'a self,
        caller: &'a Principal,
        project: &'a ProjectId,
        root: &'a Row,
    ) -> BoxFuture<'a, Result<(), ControlError>> {
        Box::pin(async move {
            let target = root.target().map_or("", |name| name.as_str());
            let properties = Expr::empty_object();
            drop(self.permit(caller, project, USE_STORED_VALUES, target).await?);
            if self.is_guarded(project, &CodeUse::of_root(&root.stack, target, &properties)).await? {
                drop(self.permit(caller, project, SEND_TO_GUARDED, target).await?);
            }
            Ok(())
        })
    }

    /// Checks the uses of sent code. Without a `sender`, only the operator's terms apply.
    pub(crate) async fn check(
        &self,
        sender: Option<&Principal>,
        project: &ProjectId,
        uses: &[CodeUse<'_>],
    ) -> Result<(), ControlError> {
        let is_operator = !sender.is_some_and(is_limited);
        if !is_operator {
            self.check_installed_roots(uses).await?;
        }
        let Some(access) = &self.access else {
            return if is_operator { Ok(()) } else { self.refuse_unaccepted(uses) };
        };
        let mut seen = BTreeSet::new();
        for code in uses {
            let checksum = plain_checksum(code)?;
            if self.is_accepted(checksum) || !seen.insert((checksum, code.stack, code.target)) {
                continue;
            }
            let package =
                PackageDoc::load(&*self.services.reader, &PackageDoc::id(project, checksum)).await?;
            if is_operator && package.is_none() && self.is_unaccepted(checksum) {
                continue;
            }
            // A formation labels its own targets, and so could claim the grants of any other.
            if !self.services.conventions.shares_targets(code.stack) {
                return Err(ControlError::validation(
                    "A template can call only installed modules. Run `formwork module install` on the server.",
                ));
            }
            if package.as_ref().is_some_and(|package| package.doc.applied_at.contains(code.target))
                && (self.is_current(code, checksum).await? || !self.is_guarded(project, code).await?)
            {
                continue;
            }
            if let Some(sender) = sender {
                drop(self.permit(sender, project, SEND, code.target).await?);
                if self.is_guarded(project, code).await? {
                    drop(self.permit(sender, project, SEND_TO_GUARDED, code.target).await?);
                }
            }
            self.check_terms(access).await?;
            if package.is_none() {
                return Err(ControlError::validation(format!(
                    "The server does not have the module with the checksum {checksum:.64}. To send it, run `formwork plan` in a \
                     checkout that has this version. If another server has it installed, run `formwork module install` on this one too."
                )));
            }
        }
        Ok(())
    }

    pub(super) fn is_accepted(&self, checksum: &str) -> bool {
        self.modules.as_ref().is_some_and(|modules| modules.is_accepted(checksum))
    }

    pub(super) fn is_unaccepted(&self, checksum: &str) -> bool {
        self.modules.as_ref().is_some_and(|modules| modules.is_unaccepted(checksum))
    }

    /// Fails for an installed root unless the stack has that version. Its own `provider` blocks get the server's credentials,
    /// so the right to use some target is not enough.
    async fn check_installed_roots(&self, uses: &[CodeUse<'_>]) -> Result<(), ControlError> {
        for code in uses.iter().filter(|code| code.is_root) {
            let checksum = plain_checksum(code)?;
            if !self.is_accepted(checksum) {
                continue;
            }
            let rows = self.services.reader.rows(code.stack).await?;
            let at_target = rows.iter().filter(|row| row.is_at(code.target));
            if !at_target.filter_map(root_checksum).any(|stored| stored == checksum) {
                let message = "This version of the root module is installed on the server, and would run with the server's \
                               credentials. Have an admin apply it to this stack first.";
                return Err(ControlError::new(ErrorCode::Forbidden, message));
            }
        }
        Ok(())
    }

    /// Fails for an edit that the operator has only planned. The plugin would run it like an installed module.
    fn refuse_unaccepted(&self, uses: &[CodeUse<'_>]) -> Result<(), ControlError> {
        let Some(modules) = &self.modules else { return Ok(()) };
        for code in uses {
            let checksum = plain_checksum(code)?;
            if modules.is_unaccepted(checksum) {
                let message = format!(
                    "The server has not installed the module with the checksum {checksum:.64}. Ask its operator to run \
                     `formwork module install` there, in a checkout that has this version."
                );
                return Err(ControlError::new(ErrorCode::Forbidden, message));
            }
        }
        Ok(())
    }

    /// Whether a call's stack has this code at the call's target.
    async fn is_current(&self, code: &CodeUse<'_>, checksum: &str) -> Result<bool, ControlError> {
        let rows = self.services.reader.rows(code.stack).await?;
        let at_target = rows.iter().filter(|row| row.is_at(code.target));
        Ok(stored_checksums(at_target).iter().any(|stored| stored == checksum))
    }

    /// Requires an action on a target, and audits a denial.
    pub(super) async fn permit(
        &self,
        caller: &Principal,
        project: &ProjectId,
        need: Need,
        target: &str,
    ) -> Result<Permit, ControlError> {
        let request = AccessRequest::new(need.action, project, Srn::new(project, TARGET_SRN_TYPE, target));
        let record = audit_record(caller, &request, target, self.services.clock.now());
        if record.allowed {
            return Ok(Permit::implied(record));
        }
        self.store.audit(record).await?;
        Err(forbidden_all(&[(request, need.reason)]))
    }

    /// Fails if the server takes new code from nobody.
    pub(super) async fn check_terms(&self, access: &SentCodeAccess) -> Result<(), ControlError> {
        let requires_approval =
            !access.accepts_unreviewed_code && Requirements::exist(&*self.services.reader).await?;
        let Some(reason) = access.refusal(requires_approval) else { return Ok(()) };
        let message = format!(
            "The server refuses code that is sent, because {reason}. Otherwise its operator must run `formwork module \
             install` there."
        );
        Err(ControlError::new(ErrorCode::Forbidden, message))
    }

    /// Whether a call is in a stack that requires approval, or at a place of one. A target that such a stack shares with
    /// others counts too, since code is not limited to the objects of its own stack.
    pub(super) async fn is_guarded(
        &self,
        project: &ProjectId,
        code: &CodeUse<'_>,
    ) -> Result<bool, ControlError> {
        let required = Requirements::load(&*self.services.reader, project).await?;
        if required.stacks.is_empty() {
            return Ok(false);
        }
        if required.stacks.keys().any(|name| self.services.conventions.stack_id(project, name) == *code.stack)
        {
            return Ok(true);
        }
        let catalog = &self.services.catalog;
        let inventory = self.approvals.place_inventory(project, &required).await?;
        let mut places: Vec<Place> =
            code.declared.iter().map(|config| Place::from_target(config, catalog.hints())).collect();
        if let Some(row) =
            inventory.targets.iter().find(|row| is_target_named(row, code.target) && row.current.is_some())
        {
            places.push(self.approvals.stored_place(row).await?);
        }
        Ok(inventory.places.iter().any(|guarded| {
            guarded.target.label.as_deref() == Some(code.target)
                || !guarded.is_narrow
                    && places.iter().any(|place| leads_to(place, &guarded.target.place, catalog))
        }))
    }
}

fn plain_checksum<'a>(code: &'a CodeUse<'_>) -> Result<&'a str, ControlError> {
    let message = "The `checksum` of a module must be a plain string. Write it out.";
    code.checksum.as_deref().ok_or_else(|| ControlError::validation(message))
}
