//! The plugin calls of a state edit, such as `state mv`, on the objects of a group. None of the calls changes or stores
//! anything.

use crate::authorise::{AuthorisedCaller, Effects};
use crate::import::Importer;
use crate::shared::provisional_rows::provisional_row;
use formwork_core_model::group::module_call_type;
use formwork_core_model::{
    ErrorCode, Failure, Json, Observation, ProjectId, Row, Secret, SecretSlots, SlotId, Stored, StoredLeaf,
    TargetName, digest_of, read_stored,
};
use formwork_engine::{EditAnswer, EditQuestion, FreshPrivate, ImportQuestion, Share};
use formwork_plugin::{ImportSource, Private};
use formwork_services::error::ControlError;
use std::sync::Arc;

/// The caller of an edit, and the targets of its project.
#[derive(Clone, Copy)]
pub struct EditContext<'a> {
    pub caller: &'a AuthorisedCaller,
    pub project: &'a ProjectId,
    pub targets: &'a [Row],
}

/// An object that has come out of a group, as a plain resource has it.
pub struct ConvertedObject {
    pub object: formwork_core_model::Object,
    pub private: Private,
    /// The secrets among its sent properties.
    pub secrets: SecretSlots,
}

impl Importer {
    /// Checks that the caller may use groups on this server.
    ///
    /// # Errors
    /// `FORBIDDEN`.
    pub async fn check_may_use_groups(
        &self,
        context: EditContext<'_>,
        target: &TargetName,
    ) -> Result<(), ControlError> {
        let type_name = module_call_type();
        self.host.check_host_for_modules(context.caller, context.project, vec![(&type_name, target)]).await
    }

    /// Asks for an edit. `group` is a [provisional row](provisional_row) with the type, the id and the target to ask with; an edit
    /// that needs no target gets none, and so works while that is out of reach.
    ///
    /// # Errors
    /// `FORBIDDEN`, `RATE_LIMITED`.
    pub async fn edit_group(
        &self,
        context: EditContext<'_>,
        group: Row,
        question: EditQuestion<'_>,
    ) -> Result<Result<EditAnswer, Failure>, ControlError> {
        let EditContext { caller, project, targets } = context;
        let mut effects = Effects::default();
        effects.add_use(group.target().map_or("", TargetName::as_str));
        caller.authorise(effects).await?;
        let request = self.locator.observing(caller, project, vec![group], targets, Share::Whole);
        let slot = self.handler_limits.enter(&caller.owner)?;
        // Where a target leads now says nothing about objects that were created when it led elsewhere.
        if let Some(misplaced) = self.engine.misplaced(&request).await.into_values().next() {
            return Ok(Err(misplaced.into_failure()));
        }
        Ok(slot.read_batch(self.engine.edit_group(request, question)).await)
    }

    /// Reads an object that a group has converted, and finds a declaration for it. `resource` is a provisional row for its new
    /// row.
    ///
    /// # Errors
    /// `FORBIDDEN`, `RATE_LIMITED`.
    pub async fn read_converted(
        &self,
        context: EditContext<'_>,
        resource: &Row,
        instance: &Secret<Json>,
    ) -> Result<Result<ConvertedObject, Failure>, ControlError> {
        let EditContext { caller, project, targets } = context;
        let failure = |message: &str| Failure::new(ErrorCode::ValidationFailed, message);
        let gone = || failure("it no longer exists. Apply its call, or remove it from the state");
        // Import the Terraform instance as a plain resource, and have its plugin write a declaration.
        let instance = instance.expose().as_str().and_then(|text| read_stored::<Json>(text).ok());
        let source = ImportSource::TerraformState(Secret::new(instance.unwrap_or_default()));
        let question = ImportQuestion { source, wants_declaration: true, secret_paths: Vec::new() };
        let mut answers = self.import(caller, project, vec![(resource.clone(), question)], targets).await?;
        let found = match answers.remove(&resource.id).unwrap_or(Ok(None)) {
            Ok(Some(found)) => found.answer,
            Ok(None) => return Ok(Err(gone())),
            Err(failure) => return Ok(Err(failure)),
        };
        let (Some(declaration), Some(private)) = (found.declaration, found.private) else {
            return Ok(Err(failure("its plugin gives no declaration for it")));
        };

        // Later reads conceal the values at the secret paths of the sent properties.
        let mut sent = Stored::Plain(declaration.into_exposed());
        let mut secrets = SecretSlots::new();
        for path in &found.secret_paths {
            sent.replace_plain(path, |value| {
                let digest = digest_of(&self.services.key, &value);
                let slot = SlotId::new(digest.short());
                secrets.insert(slot.clone(), Secret::new(value));
                StoredLeaf::Sealed { slot, digest }
            });
        }
        let target = resource.target().cloned().unwrap_or_else(|| "".into());
        let mut row = provisional_row(
            resource.id.clone(),
            &resource.stack,
            &resource.type_name,
            &resource.label,
            &target,
            found.native_id.clone(),
        );
        let Some(mut object) = row.current.take() else { return Ok(Err(gone())) };
        object.sent = sent;
        row.current = Some(object.clone());

        // Read the object too: an import's properties lack the marks by which a read shows that secrets are unchanged.
        let fresh = Arc::new(FreshPrivate::default());
        fresh.insert(&resource.type_name, &target, &found.native_id, private.clone());
        let mut seen =
            self.observer.observe_into(caller, project, vec![row], targets, Share::Whole, &fresh).await?;
        object.echo = match seen.remove(&resource.id) {
            Some(Observation::Present { properties, .. }) => properties,
            Some(Observation::Failed { message, .. }) => return Ok(Err(failure(&message))),
            Some(Observation::Gone { .. }) | None => return Ok(Err(gone())),
        };
        let private = fresh.get(&resource.type_name, &target, &found.native_id).unwrap_or(private);
        Ok(Ok(ConvertedObject { object, private, secrets }))
    }
}
