//! Loads the formae that a project lists, and merges them into one.
//!
//! The file that declares a stack is known only once it is evaluated. So an evaluation ends at a lookup that cannot be
//! answered yet, and is repeated when the formae upstream are evaluated and planned.
//!
//! | file | job |
//! |---|---|
//! | `files.rs` | the listed files, each with its context |
//! | `attempt.rs` | evaluate one forma, and find out whether it reads an unknown output |
//! | `graph.rs` | which forma declares the names that another one needs; cycles |
//! | `planned.rs` | the planned outputs and changes so far |
//! | `root_inputs.rs` | the references that must be known before a root is planned |
//! | `assembly.rs` | the order of evaluations and plans, and who waits |

mod assembly;
mod attempt;
mod files;
mod graph;
mod planned;
mod root_inputs;

pub use crate::error::AllError;
pub use graph::{Graph, Link, Name};

use super::Evaluated;
use crate::context::{BoxFuture, Context};
use crate::lookups::Lookups;
use crate::settings::Assignment;
use assembly::{Assembly, Step};
use attempt::Purpose;
use formwork_api::ApiError;
use formwork_core_model::ErrorCode;
use formwork_forma::{Awaited, Description, Waiting};
use serde_json::Value;
use std::path::{Path, PathBuf};

/// The query parameter with which a simulated apply returns only its planned outputs.
pub const OUTPUTS_QUERY: (&str, &str) = ("planned_outputs", "true");

/// The values to evaluate a project's formae with, and the selection among them.
#[derive(Clone, Copy, Debug, Default)]
pub struct AllInput<'a> {
    /// Files with values for their properties, which override those of the environment.
    pub var_files: &'a [PathBuf],
    /// Values for their properties. Each must be known to at least one forma.
    pub properties: &'a [Assignment],
    /// The value of the property `$mode`.
    pub mode: &'a str,
    /// Whether they are to be destroyed. Those that all environments have in common are then [skipped](AllFormae::skipped).
    pub destroys: bool,
    /// Selects only this forma and those downstream of it.
    pub from: Option<&'a Path>,
    /// The formae that are applied already. They are left out, and their outputs come from the state.
    pub done: &'a [PathBuf],
    /// The formae whose apply has failed. They are left out with all that is downstream of them.
    pub failed: &'a [PathBuf],
    /// The formae that wait, because a chart of one that they depend on does.
    pub behind_charts: &'a [Waiting],
}

/// One of the selected formae.
#[derive(Clone, Debug)]
pub struct Member {
    /// Its file, as seen from the working directory.
    pub file: PathBuf,
    /// Its path in the project, by which a plan names it.
    pub source: String,
    /// The labels of its stacks, as far as they are known.
    pub stacks: Vec<String>,
    /// The sources of the formae that it depends on directly.
    pub upstream: Vec<String>,
    /// The outputs or stacks that it waits for; empty unless it waits.
    pub waits_for: Vec<Awaited>,
    /// The message to show before it is applied.
    pub description: Option<Description>,
}

/// The selected formae of a project.
#[derive(Debug)]
pub struct AllFormae {
    /// Those that can be planned, merged into one that also lists those that wait.
    pub evaluated: Evaluated,
    /// Both kinds, upstream first.
    pub members: Vec<Member>,
    /// Those that are downstream of a [failed](AllInput::failed) one, or that a [destroy](AllInput::destroys) spares.
    pub skipped: Vec<Member>,
}

/// The formae of a project in which no error was found.
#[derive(Debug)]
pub struct CheckedAll {
    /// Those that can be evaluated without their lookups, merged; `None` if there are none.
    pub evaluated: Option<Evaluated>,
    /// All that were selected, upstream first.
    pub members: Vec<Member>,
    /// The lookups that were not performed, as messages name them.
    pub unchecked: Vec<String>,
    /// The required variables that have no value.
    pub unset: Vec<String>,
}

/// The files that the context's project lists, as seen from the working directory. None is evaluated.
///
/// # Errors
/// There is no such list, or it is invalid.
pub fn listed_files(context: &Context) -> Result<Vec<PathBuf>, AllError> {
    Ok(files::listed(context)?.into_iter().map(|listed| listed.file).collect())
}

/// Loads the formae for a plan, in which each gets the planned outputs of those upstream. Evaluating blocks.
///
/// `plan` simulates the apply of some of them with [`OUTPUTS_QUERY`], and returns the response. It need not read their
/// objects, since the plan of the whole [rejects](is_outdated_lookup) an output that drift has changed.
///
/// # Errors
/// [`AllError`], or that of `plan`.
pub async fn load_all<E: From<AllError>>(
    context: &Context,
    input: AllInput<'_>,
    lookups: &Lookups,
    mut plan: impl AsyncFnMut(Evaluated) -> Result<Value, E>,
) -> Result<AllFormae, E> {
    let mut assembly = Assembly::new(context, input, lookups, Purpose::Apply)?;
    while let Some(upstream) = until_plan(&mut assembly).await? {
        assembly.add_plan(&plan(*upstream).await?)?;
    }
    Ok(assembly.finish()?.0)
}

/// Loads the formae with the answers that their stacks were last applied with, which `lookups` must prefer. One that fails
/// after a lookup is a member without a part if it was never applied, and else its part only names its stacks. Evaluating blocks.
///
/// # Errors
/// [`AllError`].
pub fn load_all_as_applied<'a>(
    context: &'a Context,
    input: AllInput<'a>,
    lookups: &'a Lookups,
) -> BoxFuture<'a, Result<AllFormae, AllError>> {
    Box::pin(async move {
        let mut assembly = Assembly::new(context, input, lookups, Purpose::Destroy)?;
        until_plan(&mut assembly).await?;
        assembly.check_absent()?;
        Ok(assembly.finish()?.0)
    })
}

/// Loads the formae without any lookup, as [`check`](super::check) does for one. The call blocks.
///
/// # Errors
/// One has an error that does not depend on a lookup, or they do not fit each other.
pub fn check_all(context: &Context, input: AllInput<'_>) -> Result<CheckedAll, AllError> {
    let mut assembly = Assembly::new(context, input, &Lookups::default(), Purpose::Check)?;
    assembly.advance()?;
    assembly.warn_of_unchecked();
    let unset = assembly.unset();
    let (AllFormae { evaluated, members, .. }, unchecked) = assembly.finish()?;
    Ok(CheckedAll { evaluated: evaluated.forma.is_merged().then_some(evaluated), members, unchecked, unset })
}

/// Whether a plan was rejected because it changes a value that a lookup was answered with.
pub fn is_outdated_lookup(error: &ApiError) -> bool {
    let mut found = error.body.known_meta().details.into_iter().map(crate::lookups::diagnostic);
    found.any(|diagnostic| diagnostic.precise_code == Some(ErrorCode::LookupTooEarly))
}

/// Advances until some formae must be planned, and returns them; `None` once all are loaded.
fn until_plan<'s>(assembly: &'s mut Assembly<'_>) -> BoxFuture<'s, Result<Option<Box<Evaluated>>, AllError>> {
    Box::pin(async move {
        loop {
            match assembly.advance()? {
                Step::Plan(upstream) => return Ok(Some(upstream)),
                Step::ListStacks => {
                    let listing = assembly.list_stacks();
                    assembly.add_stacks(listing.await?);
                }
                Step::Done => return Ok(None),
            }
        }
    })
}
