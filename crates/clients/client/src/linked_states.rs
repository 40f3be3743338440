//! Links a root's `terraform_remote_state` to the stack into which that state was imported.
//!
//! A link only names the stack. `terraform.pkl` then looks up its outputs like any forma, and refers to the secret ones, so
//! permissions, the order of stacks and drift need to know nothing about links.

use crate::lookups::Lookups;
use crate::roots::RootCode;
use crate::state_addresses::address_of;
use formwork_api::ClientError;
use formwork_core_model::{Diagnostic, ErrorCode, Json, Path};
use formwork_forma::{ImportedRoot, StateQuestion};
use formwork_hcl::{Inputs, LOCAL_BACKEND, StateConfig, StateRead, state_reads};
use serde::Serialize;
use std::collections::BTreeSet;

/// The remedy for a read that is not linked. It needs no server.
const USE_A_LOOKUP: &str =
    "make the value a variable, and set it in the root's `inputs` with `lookup.stack(STACK).outputs.NAME`";

/// A stack whose outputs a root gets in place of a state.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub(crate) struct Link {
    pub(crate) stack: String,
    /// The label of the root there.
    label: String,
    /// The [spellings](StateConfig::spelling) of the state in the code.
    spellings: BTreeSet<String>,
    /// The outputs that the code uses; `None` for all.
    outputs: Option<BTreeSet<String>>,
    types: Json,
}

/// A read that is not linked, although its state may have been imported.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Doubt {
    /// The address of the data source.
    address: String,
    reason: Reason,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Reason {
    /// The caller may not refer to the stack.
    Hidden,
    /// Several stacks have the state. A hidden one has no label.
    Ambiguous(Vec<Option<String>>),
    /// The stack belongs to the forma that is evaluated.
    SameForma(String),
    /// The read's key is not a constant, or that of one of these stacks is not known.
    UnknownKey(Vec<Option<String>>),
    /// The root in this directory has the state, and no stack has that root.
    NoStack(String),
}

/// The outcome of linking one root.
#[derive(Clone, Debug, Default)]
pub(crate) struct Linked {
    pub(crate) links: Vec<Link>,
    pub(crate) doubts: Vec<Doubt>,
}

/// A root with the values that its forma gives it.
pub(crate) struct ReadingRoot<'a> {
    pub(crate) code: &'a RootCode,
    pub(crate) inputs: &'a Inputs,
    pub(crate) workspace: &'a str,
    /// The stacks of its own forma, as far as they are known.
    pub(crate) own_stacks: &'a BTreeSet<String>,
}

impl ReadingRoot<'_> {
    /// Finds the stack of each state that it reads. Without a server, nothing is linked.
    pub(crate) fn link(&self, lookups: &Lookups) -> Result<Linked, ClientError> {
        let mut linked = Linked::default();
        if !lookups.may_link() {
            return Ok(linked);
        }
        for read in state_reads(&self.code.modules, self.inputs, self.workspace) {
            let location = read.config.as_ref().and_then(StateConfig::location);
            let checkout = lookups.checkouts.around(&self.code.directory);
            let backend = read.backend.as_deref().unwrap_or_default();
            let mut question = StateQuestion {
                backend: read.backend.clone(),
                address: location.as_ref().map(|own| address_of(backend, own, &self.code.directory)),
                projects: (backend == LOCAL_BACKEND).then(|| checkout.project_ids()),
                ..StateQuestion::default()
            };
            let mut roots = lookups.imported_roots(&question)?;
            let mut neighbour = None;
            if let Some(address) =
                question.address.clone().filter(|_| !roots.iter().any(|root| root.is_match))
            {
                let workspace = read.config.as_ref().map_or("", |config| &config.workspace);
                (neighbour, question.candidates) = checkout.roots_with_state(&address, workspace);
                if !question.candidates.is_empty() {
                    roots = lookups.imported_roots(&question)?;
                }
            }
            match judge(roots, neighbour, self.own_stacks) {
                Ok(Some(root)) => {
                    lookups.note_if_absent(&root);
                    linked.add(root, read);
                }
                Ok(None) => {}
                Err(reason) => {
                    if let (Reason::NoStack(_), Some(address)) = (&reason, &question.address) {
                        lookups.note_missing_state(address);
                    }
                    linked.doubts.push(Doubt { address: read.address, reason });
                }
            }
        }
        linked.doubts.dedup();
        Ok(linked)
    }
}

/// The root to link to; `None` if the state is Terraform's. `neighbour` is the checkout's root with that state.
fn judge(
    mut roots: Vec<ImportedRoot>,
    neighbour: Option<String>,
    own_stacks: &BTreeSet<String>,
) -> Result<Option<ImportedRoot>, Reason> {
    let stacks: Vec<Option<String>> = roots.iter().map(|root| root.stack.clone()).collect();
    if !roots.iter().any(|root| root.is_match) {
        return match neighbour {
            Some(directory) => Err(Reason::NoStack(directory)),
            None if roots.is_empty() => Ok(None),
            None => Err(Reason::UnknownKey(stacks)),
        };
    }
    match &stacks[..] {
        [None] => Err(Reason::Hidden),
        [Some(stack)] if own_stacks.contains(stack) => Err(Reason::SameForma(stack.clone())),
        [Some(_)] => Ok(roots.pop()),
        _ => Err(Reason::Ambiguous(stacks)),
    }
}

impl Linked {
    fn add(&mut self, root: ImportedRoot, read: StateRead) {
        let stack = root.stack.unwrap_or_default();
        let spellings: BTreeSet<String> = read.config.iter().map(StateConfig::spelling).collect();
        let Some(link) = self.links.iter_mut().find(|link| link.stack == stack) else {
            self.links.push(Link {
                stack,
                label: root.label,
                spellings,
                outputs: read.outputs,
                types: root.output_types,
            });
            return;
        };
        link.spellings.extend(spellings);
        link.outputs = link.outputs.take().zip(read.outputs).map(|(known, more)| &known | &more);
    }
}

impl Doubt {
    /// The warning for the root of a stack; `None` if nothing but that root could have the state.
    pub(crate) fn warning(&self, own_stack: &str, path: &Path) -> Option<Diagnostic> {
        let (problem, hint) = match &self.reason {
            Reason::Hidden => (
                "a state that was imported into a stack which you may not read".to_owned(),
                "ask for `stacks:ListStacks` on that stack before you apply".to_owned(),
            ),
            Reason::Ambiguous(stacks) => {
                (format!("a state that was imported more than once, into {}", listed(stacks)), USE_A_LOOKUP.to_owned())
            }
            Reason::SameForma(stack) => (
                format!("a state that was imported into `{stack}`, a stack of the same forma"),
                "make the value a variable, and set it in the root's `inputs` from the other root's `outputs`".to_owned(),
            ),
            Reason::UnknownKey(stacks) => {
                let others: Vec<_> = stacks.iter().filter(|stack| stack.as_deref() != Some(own_stack)).cloned().collect();
                if others.is_empty() {
                    return None;
                }
                (
                    format!("a state that may have been imported, as into {}: one of the keys is not a constant", listed(&others)),
                    format!("if it was, build the key from literals, variables and locals; or {USE_A_LOOKUP}"),
                )
            }
            Reason::NoStack(directory) => (
                format!("the state of `{directory}`, a root that Formwork runs but that has no stack here"),
                format!("apply that root first, which `--all` does if it lists both; or {USE_A_LOOKUP}"),
            ),
        };
        let message = format!("`{}` may get outdated values. It reads {problem}", self.address);
        Some(Diagnostic::warning(ErrorCode::UnknownReference, path.clone(), message).hint(hint))
    }
}

fn listed(stacks: &[Option<String>]) -> String {
    let name =
        |stack: &Option<String>| stack.as_ref().map_or("a hidden stack".to_owned(), |own| format!("`{own}`"));
    stacks.iter().map(name).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn root(stack: Option<&str>, is_match: bool) -> ImportedRoot {
        ImportedRoot { stack: stack.map(str::to_owned), is_match, ..ImportedRoot::default() }
    }

    fn warning(roots: Vec<ImportedRoot>) -> Option<String> {
        let reason = judge(roots, None, &["app".to_owned()].into()).err()?;
        Some(Doubt { address: "data.a.b".to_owned(), reason }.warning("app", &Path::root())?.message)
    }

    #[test]
    fn only_a_single_match_is_linked() {
        let net = root(Some("net"), true);
        assert_eq!(judge(vec![net.clone()], None, &BTreeSet::new()), Ok(Some(net.clone())));
        for (roots, expected) in [
            (vec![net, root(None, true)], "more than once, into `net`, a hidden stack"),
            (vec![root(None, true)], "which you may not read"),
            (vec![root(Some("app"), true)], "a stack of the same forma"),
            (
                vec![root(Some("app"), false), root(Some("net"), false)],
                "may have been imported, as into `net`:",
            ),
        ] {
            let message = warning(roots).expect(expected);
            assert!(message.contains(expected), "{message}");
        }
    }

    #[test]
    fn a_state_that_no_other_stack_can_have_gets_no_warning() {
        assert_eq!(warning(Vec::new()), None);
        assert_eq!(warning(vec![root(Some("app"), false)]), None);
    }
}
