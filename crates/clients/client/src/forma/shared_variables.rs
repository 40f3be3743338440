//! The variables that several formae are given together. A name is a mistake only if none of them knows it.

use super::host::FormaHost;
use super::properties::described;
use super::var_files::Variables;
use crate::context::{Context, Notice};
use crate::error::{AllError, UsageError};
use crate::settings::Assignment;
use formwork_core_model::Suggest;
use formwork_forma::Forma;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

/// The use that the evaluations so far have made of their variables.
#[derive(Default)]
pub(super) struct SharedVariables {
    /// The names that a forma declares or has read.
    known: BTreeSet<String>,
    /// Whether a forma uses a variable, by its file and its key there.
    of_files: BTreeMap<(PathBuf, String), bool>,
    /// The errors for those of them that are typos, unless another forma uses them.
    typos: BTreeMap<(PathBuf, String), UsageError>,
}

impl SharedVariables {
    /// Records one evaluation. It has no `forma` if it has failed.
    pub(super) fn add(
        &mut self,
        host: &FormaHost,
        variables: &Variables<'_>,
        flags: &[Assignment],
        forma: Option<&Forma>,
    ) {
        let declared = forma.map_or_default(|forma| described(forma.properties.clone()));
        self.known.extend(declared.into_iter().map(|parameter| parameter.flag).chain(host.root_variables()));
        let is_used = |name: &str| variables.is_declared(name) || host.asked_for(name);
        self.known.extend(flags.iter().map(|flag| flag.name.clone()).filter(|name| is_used(name)));
        for (name, given) in variables.iter() {
            let Some(file) = given.file else { continue };
            let key = (file.to_owned(), given.key.clone());
            self.typos.extend(variables.misspelt(name, flags).map(|error| (key.clone(), error)));
            *self.of_files.entry(key).or_default() |= is_used(name);
        }
    }

    /// Warns of the unused variables of files, and rejects a typo and an unused flag. Unless every evaluation `is_complete`, a forma
    /// may yet read a name, so only one that resembles a known name counts.
    pub(super) fn check(
        &mut self,
        context: &Context,
        flags: &[Assignment],
        is_complete: bool,
    ) -> Result<(), AllError> {
        let nearest = |name: &str| Suggest::default().nearest(name, self.known.iter().map(String::as_str));
        for (key @ (file, name), _) in self.of_files.iter().filter(|(_, is_used)| !**is_used) {
            if let Some(error) = self.typos.remove(key) {
                return Err(AllError::Whole(Box::new(error.into())));
            }
            let near = nearest(name);
            if is_complete || near.is_some() {
                context.notify(Notice::IgnoredVariable {
                    name,
                    file,
                    reason: "no forma has such a property",
                    near,
                });
            }
        }
        for flag in flags.iter().filter(|flag| !self.known.contains(&flag.name)) {
            let near = nearest(&flag.name).map(str::to_owned);
            if is_complete || near.is_some() {
                return Err(AllError::UnknownProperty { name: flag.name.clone(), near });
            }
        }
        Ok(())
    }
}
