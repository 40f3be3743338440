//! Reads unmanaged objects again, since discovery stores none of their content.

use super::{ExtractInput, Extractor};
use formwork_commands::records::unmanaged::UnmanagedDoc;
use formwork_commands::records::unmanaged_content::content_paths;
use formwork_core_model::reserved::{REQUIRES, UNDECLARABLE};
use formwork_core_model::{
    Catalog as _, ContentHint, Observation, Path, ProjectId, Row, RowId, Stored, TypeName, credentials,
    secret_paths_of, target_stack, with_value,
};
use formwork_deploy::authorise::{Effects, Purpose};
use formwork_deploy::shared::provisional_rows::provisional_row;
use formwork_engine::FormerSecrets;
use formwork_forma_model::extract::{FoundResource, Loss, Observed, ObservedLeaf, from_stored};
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use std::collections::BTreeMap;

const NOT_ALLOWED: &str =
    "discovery stores none of its content, and reading it needs the right to apply at its target";
const NOT_RETURNED: &str = "its content is secret or too large to declare";
const NOT_READ: &str = "discovery stores none of its content, and its plugin cannot read it";

impl Extractor {
    /// Gives the objects their live properties, and leaves out those that are gone. `discovered` has their records, by their
    /// positions in the input. An object that cannot be read is extracted as it was discovered, if its record is whole.
    pub(super) async fn read_found(
        &self,
        principal: &Principal,
        project: &ProjectId,
        mut discovered: BTreeMap<usize, UnmanagedDoc>,
        former: &FormerSecrets,
        input: &mut ExtractInput,
    ) -> Result<(), ControlError> {
        // A provider that imports is asked for the present declaration instead.
        discovered.retain(|_, doc| !self.services.catalog.abilities_of(&doc.type_name).imports);
        if discovered.is_empty() {
            return Ok(());
        }
        let stack = target_stack(project);
        let id = |position: usize| RowId::from(position.to_string());
        let mut effects = Effects::default();
        let mut probes: Vec<Row> = Vec::new();
        for (position, doc) in &discovered {
            let label = &input.resources[*position].label;
            let native_id = doc.native_id.clone();
            effects.add_use(doc.target.as_str());
            probes.push(provisional_row(
                id(*position),
                &stack,
                &doc.type_name,
                label,
                &doc.target,
                native_id,
            ));
        }
        let caller = self.pipeline.authoriser.authorise(principal, project, Purpose::List, effects).await?;
        let targets = self.services.reader.rows(&stack).await?;
        let mut seen = self.pipeline.observer.observe(&caller, project, &probes, &targets).await?;

        for (position, mut resource) in std::mem::take(&mut input.resources).into_iter().enumerate() {
            let Some(doc) = discovered.get(&position) else {
                input.resources.push(resource);
                continue;
            };
            let contents = self.services.catalog.hints().contents(&doc.type_name);
            let is_whole = doc.withheld.is_empty() && !lacks_required(&doc.properties, contents);
            let (loss, reason) = match seen.remove(&id(position)) {
                Some(Observation::Present { properties, .. }) if lacks_required(&properties, contents) => {
                    (Loss::LeftOut, NOT_RETURNED.to_owned())
                }
                Some(Observation::Present { properties, .. }) => {
                    resource.properties = self.concealed(doc, &properties, former);
                    input.resources.push(resource);
                    continue;
                }
                Some(Observation::Gone { .. }) => (Loss::Gone, "it no longer exists".to_owned()),
                _ if is_whole => {
                    input.resources.push(resource);
                    continue;
                }
                Some(Observation::Failed { message, .. }) => (Loss::Unreadable, message),
                None => (Loss::Unreadable, NOT_READ.to_owned()),
            };
            input.reports.push(resource.report(String::new(), loss, reason));
        }
        Ok(())
    }

    /// Live properties with placeholders for the secrets that the scan found, for those that the project knows, and for a content
    /// that others may not read.
    fn concealed(&self, doc: &UnmanagedDoc, live: &Stored, former: &FormerSecrets) -> Observed {
        let is_withheld = |path: &Path| doc.withheld.keys().any(|name| *path == Path::of([name.as_str()]));
        let mut secrets = secret_paths_of(&doc.properties);
        secrets.retain(|path| !is_withheld(path));
        secrets.extend(doc.withheld.values().flatten().cloned());
        secrets.extend(former.paths(&doc.type_name, &doc.native_id).cloned());
        let values = live.masked();
        secrets.extend(
            former.recognise(&doc.type_name, &values, &self.services.key).into_iter().map(|(path, _)| path),
        );
        for content in self.services.catalog.hints().contents(&doc.type_name) {
            // A plugin lists no content if a directory above the object keeps others out.
            if content.is_private(live) || content.mode.is_some() && lacks(&doc.properties, content) {
                secrets.extend(content.property_paths());
            }
        }
        let mut properties = self.declarable(&doc.type_name, live);
        // A plugin reports these only to a scan.
        for path in [UNDECLARABLE, REQUIRES].map(|name| Path::of([name])) {
            if let Some(value) = doc.properties.at(&path) {
                properties = with_value(&properties, &path, Some(from_stored(&value)));
            }
        }
        for path in &secrets {
            if properties.at(path).is_some() {
                properties = with_value(&properties, path, Some(Observed::Leaf(ObservedLeaf::Secret)));
            }
        }
        properties
    }

    /// A response without the members that its system adds.
    pub(super) fn declarable(&self, type_name: &TypeName, response: &Stored) -> Observed {
        match self.services.catalog.get(type_name) {
            Some(rules) => from_stored(&formwork_planner::without_system_members(rules.schema(), response)),
            None => from_stored(response),
        }
    }

    /// Leaves out the unmanaged objects with content at the targets where the caller may not apply. In the others, each value
    /// that looks like a credential becomes a secret.
    pub(super) async fn guard_content(
        &self,
        principal: &Principal,
        project: &ProjectId,
        input: &mut ExtractInput,
    ) -> Result<(), ControlError> {
        let has_content = |resource: &FoundResource| {
            let contents = self.services.catalog.hints().contents(&resource.type_name);
            resource.stack.is_none() && !content_paths(&resource.properties, contents).is_empty()
        };
        if !input.resources.iter().any(has_content) {
            return Ok(());
        }
        let caller = self
            .pipeline
            .authoriser
            .authorise(principal, project, Purpose::Apply, Effects::default())
            .await?;
        let closed = caller.closed_targets(Purpose::Apply).await?;
        for mut resource in std::mem::take(&mut input.resources) {
            if has_content(&resource) {
                if closed.contains(resource.target.as_str()) {
                    input.reports.push(resource.report(String::new(), Loss::Unreadable, NOT_ALLOWED));
                    continue;
                }
                for path in credentials::in_object(&resource.properties) {
                    resource.properties.replace_plain(&path, |_| ObservedLeaf::Secret);
                }
            }
            input.resources.push(resource);
        }
        Ok(())
    }
}

/// Whether an object cannot be declared, because it lacks a content.
fn lacks_required(properties: &Stored, contents: &[ContentHint]) -> bool {
    contents.iter().any(|content| content.required && lacks(properties, content))
}

fn lacks(properties: &Stored, content: &ContentHint) -> bool {
    content.property_paths().iter().all(|path| properties.at(path).is_none())
}
