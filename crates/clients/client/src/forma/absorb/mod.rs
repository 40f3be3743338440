//! Writes drift into a project: into the environment's variable files where that works, and otherwise into its modules.

mod guesses;
mod secrets;
mod variable_file;
mod variables;

pub(super) use secrets::secrets_of;
pub use secrets::{conceal_parameters, conceal_secrets};

use super::host::FormaHost;
use super::load::{Evaluated, FormaInput, evaluate_with, host_with_files};
use super::neighbours::Neighbours;
use crate::error::LoadError;
use formwork_absorb::{Absorbed, Drifted, Guard, Obstacle};
use formwork_core_model::SourceFile;
use formwork_forma::Forma;
use variables::VariableFiles;

/// An evaluated forma, with the other users of its files.
#[derive(Clone, Copy)]
pub struct Absorber<'a> {
    /// Its evaluator.
    pub host: &'a FormaHost,
    /// Its declarations.
    pub forma: &'a Forma,
    /// Its file and its variables.
    pub input: FormaInput<'a>,
    /// The other stacks of its project.
    pub neighbours: &'a Neighbours,
}

impl Absorber<'_> {
    /// Makes the edits in memory. `guard` may reject those of modules.
    ///
    /// # Errors
    /// The forma can't be evaluated again.
    pub fn absorb<'d>(self, drifted: &'d [Drifted], guard: Guard<'_>) -> Result<Absorbed<'d>, LoadError> {
        let mut absorbed = formwork_absorb::absorb(&VariableFiles::read(self), drifted, &|_| Ok(()));
        let open: Vec<_> = absorbed.outcomes.iter_mut().filter(|outcome| outcome.refusal.is_some()).collect();
        if open.is_empty() {
            return Ok(absorbed);
        }
        let changes: Vec<_> = open.iter().map(|outcome| outcome.change).collect();
        let in_modules = self.host.absorb_changes(self.forma, drifted, &changes, guard)?;
        for (outcome, mut second) in open.into_iter().zip(in_modules.outcomes) {
            // The obstacle of a variable says more than that the value is no literal.
            if let (Some(first), Some(refusal)) = (outcome.refusal.take(), &mut second.refusal)
                && first.obstacle != Obstacle::Computed
                && !matches!(refusal.obstacle, Obstacle::OtherStacks(_) | Obstacle::Secret)
            {
                refusal.obstacle = first.obstacle;
            }
            *outcome = second;
        }
        absorbed.files.extend(in_modules.files);
        Ok(absorbed)
    }
}

/// Evaluates a forma again, with the edits of an [`Absorber`].
///
/// # Errors
/// [`LoadError`].
pub fn evaluate_edited(
    host: &FormaHost,
    forma: &Forma,
    input: FormaInput<'_>,
    absorbed: &Absorbed<'_>,
) -> Result<Evaluated, LoadError> {
    let drafts: Vec<_> =
        absorbed.files.iter().map(|file| SourceFile::new(file.name.clone(), file.after.as_str())).collect();
    let var_files = host.context().var_files(input.var_files);
    if drafts.iter().all(|draft| !var_files.contains(&draft.name.as_ref().into())) {
        return evaluate_with(host, &[]);
    }
    let edited = host_with_files(host.context(), forma, &input, &var_files, &drafts)?;
    edited.set_drafts(&drafts);
    evaluate_with(&edited, &[])
}
