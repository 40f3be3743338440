//! The reader behind `terraform.RootDirectory`: `read("tfroot:…")` describes a Terraform root module as its files are now.

use crate::context::Context;
use crate::ephemeral::{description_of, is_input};
use crate::linked_states::{Linked, ReadingRoot};
use crate::roots::{RootDescription, RootRequest, SensitiveVariable, VariableFile};
use crate::state_addresses::own_state;
use formwork_core_model::group::{CallView, is_module_call};
use formwork_core_model::{Diagnostic, ErrorCode, Json};
use formwork_engine::versions::is_older;
use formwork_forma::{Forma, RootState, has_frame};
use formwork_hcl::Inputs;
use parking_lot::Mutex;
use pkl_core::host::{ReadError, Resource, ResourceReader};
use pkl_core::reader::percent_decode;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Question {
    path: String,
    var_files: Vec<PathBuf>,
    /// Set to ask for the root's links, and not for its description.
    link: Option<LinkQuestion>,
}

/// The properties of a root on which the keys of the states that it reads may depend.
#[derive(Deserialize)]
struct LinkQuestion {
    workspace: String,
    /// One that is not a constant is null.
    inputs: BTreeMap<String, Json>,
}

/// The links of one forma's roots.
#[derive(Default)]
struct Links {
    /// The answers so far, by their URIs, each with the root's source and workspace.
    answers: BTreeMap<String, ([String; 2], Result<Linked, String>)>,
    /// The forma's stacks, once a link has led to one of them.
    own_stacks: BTreeSet<String>,
}

/// A root's path and variable files.
type RootKey = (String, Vec<PathBuf>);

/// The reader of one evaluator.
#[derive(Clone)]
pub(crate) struct RootReader {
    context: Context,
    project: PathBuf,
    /// The descriptions so far, since a forma may be evaluated several times.
    answers: Arc<Mutex<BTreeMap<RootKey, Result<RootDescription, String>>>>,
    links: Arc<Mutex<Links>>,
}

impl RootReader {
    pub(crate) fn new(context: &Context, project: PathBuf) -> Self {
        Self { context: context.clone(), project, answers: Arc::default(), links: Arc::default() }
    }

    /// The variables of the roots that were read.
    pub(crate) fn variables(&self) -> BTreeSet<String> {
        let answers = self.answers.lock();
        answers.values().flatten().flat_map(|root| root.variables.iter().cloned()).collect()
    }

    /// Takes the values of ephemeral variables out of a forma, and supplies them to the context's sessions.
    pub(crate) fn take_ephemeral(&self, forma: &mut Forma) -> formwork_core_model::Diagnostics {
        let answers = self.answers.lock();
        let roots: Vec<&RootDescription> = answers.values().flatten().collect();
        crate::ephemeral::take_from(forma, &roots, &self.context.ephemeral)
    }

    /// Lists in a forma the sensitive variables of its roots, the versions of their providers, and the states that they
    /// take the place of. Returns the warnings about the states that they read.
    pub(crate) fn complete(&self, forma: &mut Forma) -> Vec<Diagnostic> {
        let answers = self.answers.lock();
        let links = self.links.lock();
        let roots: Vec<&RootDescription> = answers.values().flatten().collect();
        let mut warnings = Vec::new();
        for root in forma.resources.iter().filter(|resource| is_module_call(&resource.type_name)) {
            let Some(description) = description_of(&root.properties, &roots) else { continue };
            let RootDescription { code, source, providers, sensitive_variables, .. } = description;
            // With this list, a server can use their stored values.
            forma.sensitive_variables.extend(sensitive_variables.iter().map(|secret| SensitiveVariable {
                stack: root.stack.to_string(),
                label: root.label.to_string(),
                is_given: secret.is_given || is_input(&root.properties, &secret.name),
                ..secret.clone()
            }));
            let (Some(workspace), Some(own)) =
                (CallView::new(&root.properties).workspace(), code.modules.get(""))
            else {
                continue;
            };
            for (name, version) in providers {
                let of_stack = forma.stack_providers.entry(root.stack.to_string()).or_default();
                let known = of_stack.entry(name.clone()).or_insert_with(|| version.clone());
                if known != version {
                    let text = format!("One stack's roots lock {name} {known} and {version}. The newer runs");
                    warnings.push(Diagnostic::warning(ErrorCode::InvalidValue, root.path.clone(), text));
                }
                if is_older(known, version) {
                    known.clone_from(version);
                }
            }
            let state = own_state(&own.configuration, &code.inputs, &code.directory, workspace);
            forma.root_states.push(RootState {
                stack: root.stack.to_string(),
                label: root.label.to_string(),
                ..state
            });
            let asked = links.answers.values().filter(|(key, _)| *key == [source.as_str(), workspace]);
            for doubt in asked.flat_map(|(_, linked)| linked).flat_map(|linked| &linked.doubts) {
                let warning = doubt.warning(&root.stack, &root.path);
                warnings.extend(warning.map(|warning| warning.at(forma.source_map.place(&root.path))));
            }
        }
        warnings.dedup_by(|one, other| one.message == other.message);
        warnings
    }

    /// Undoes the links to a forma's own stacks, which it cannot look up. Returns whether it must be evaluated again.
    pub(crate) fn unlink_own_stacks(&self, forma: &Forma) -> bool {
        let mut links = self.links.lock();
        if links.answers.is_empty() {
            return false;
        }
        let own: BTreeSet<String> =
            forma.resources.iter().map(|resource| resource.stack.to_string()).collect();
        let mut all = links.answers.values().flat_map(|(_, linked)| linked).flat_map(|linked| &linked.links);
        let has_own = all.any(|link| own.contains(&link.stack));
        if has_own {
            *links = Links { answers: BTreeMap::new(), own_stacks: own };
        }
        has_own
    }

    /// Why a root could not be read, if one could not.
    pub(crate) fn failure(&self) -> Option<String> {
        let answers = self.answers.lock();
        let links = self.links.lock();
        let of_links = links.answers.values().filter_map(|(_, linked)| linked.as_ref().err());
        answers.values().filter_map(|answer| answer.as_ref().err()).chain(of_links).next().cloned()
    }

    /// The answer to a question, as JSON.
    fn answer(&self, uri: &str) -> Result<Json, String> {
        let question = percent_decode(uri.split_once(':').map_or(uri, |(_, question)| question));
        let Question { path, var_files, link } =
            serde_json::from_str(&question).map_err(|error| error.to_string())?;
        let mut answers = self.answers.lock();
        let described =
            answers.entry((path, var_files)).or_insert_with_key(|(path, files)| self.describe(path, files));
        let root = described.as_ref().map_err(Clone::clone)?;
        let Some(LinkQuestion { workspace, inputs: given }) = link else {
            return Ok(serde_json::json!(root));
        };
        let mut links = self.links.lock();
        let Links { answers: known, own_stacks } = &mut *links;
        let (_, linked) = known.entry(uri.to_owned()).or_insert_with(|| {
            let mut inputs: Inputs = root.code.inputs.clone();
            for (name, value) in given {
                // A string may have a reference in it.
                let is_known = !value.is_null() && !value.as_str().is_some_and(has_frame);
                inputs.insert(name, is_known.then_some(value));
            }
            let reading =
                ReadingRoot { code: &root.code, inputs: &inputs, workspace: &workspace, own_stacks };
            let linked = reading.link(&self.context.lookups).map_err(|error| {
                format!(
                    "Cannot find out whether the states that `{}` reads were imported: {error}",
                    root.source
                )
            });
            ([root.source.clone(), workspace.clone()], linked)
        });
        Ok(serde_json::json!(linked.as_ref().map_err(Clone::clone)?.links))
    }

    fn describe(&self, path: &str, var_files: &[PathBuf]) -> Result<RootDescription, String> {
        let Self { context, project, .. } = self;
        let describe = context.describe_root.ok_or("This program cannot run Terraform root modules.")?;
        let read_values =
            context.read_root_values.ok_or("Only a forma can declare a Terraform root module.")?;
        let declared =
            var_files.iter().map(|file| VariableFile { path: project.join(path).join(file), values: None });
        let mut files: Vec<VariableFile> = declared.collect();
        for path in context.var_files(&context.given.files) {
            let values = read_values(context, &path).map_err(|error| error.to_string())?;
            files.push(VariableFile { path, values });
        }
        let flags = &context.given.flags;
        describe(&RootRequest { confinement: context.confinement.as_ref(), project, path, files, flags })
    }
}

impl ResourceReader for RootReader {
    fn scheme(&self) -> &'static str {
        "tfroot"
    }

    fn is_hierarchical(&self) -> bool {
        false
    }

    fn read(&self, uri: &str) -> Result<Option<Resource>, ReadError> {
        match self.answer(uri) {
            Ok(answer) => Ok(Some(Resource::Bytes(answer.to_string().into_bytes().into()))),
            Err(message) => Err(ReadError::Told { code: pkl_core::ErrorCode::Parse, message, hint: None }),
        }
    }
}
