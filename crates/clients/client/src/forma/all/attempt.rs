//! Evaluates one forma among several, as far as the answers to its lookups allow.

use super::AllInput;
use super::files::ListedFile;
use super::graph::Name;
use crate::context::Context;
use crate::error::LoadError;
use crate::forma::load::{host_of, load_shared};
use crate::forma::shared_variables::SharedVariables;
use crate::forma::unchecked::{DUMMY_VALUE, check_with, without_notices};
use crate::forma::unset::with_dummy_values;
use crate::forma::{FormaInput, is_json};
use crate::lookups::{Gate, LookupTrace, Lookups, StackSource, Stop, UnknownOutputs};
use formwork_forma::{Awaited, Forma, wire};
use std::collections::{BTreeMap, BTreeSet};

/// The use that the formae are loaded for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    Apply,
    Destroy,
    Check,
}

/// The end of an evaluation.
pub(super) enum Ending {
    Evaluated(Box<Forma>),
    Failed(Box<LoadError>),
    /// It has reached a stack whose outputs have no source yet.
    Stopped,
    /// It needs values that only an apply gives.
    Waits(Vec<Awaited>),
    /// It needs lookups, which a check does not perform, or values that the check was not given.
    Unchecked,
}

pub(super) struct Attempt {
    pub(super) ending: Ending,
    pub(super) trace: LookupTrace,
}

/// Evaluates the formae of one command.
pub(super) struct Evaluator<'a> {
    pub(super) input: AllInput<'a>,
    pub(super) lookups: Lookups,
    pub(super) purpose: Purpose,
    pub(super) variables: SharedVariables,
    /// The lookups that checks have not performed.
    pub(super) unchecked: BTreeSet<String>,
    /// The variables for which checks have used a dummy value.
    pub(super) unset: BTreeSet<String>,
}

impl<'a> Evaluator<'a> {
    fn input_for<'f>(&self, listed: &'f ListedFile) -> FormaInput<'f>
    where
        'a: 'f,
    {
        let AllInput { var_files, properties, mode, destroys, .. } = self.input;
        let command = if destroys { "destroy" } else { "apply" };
        let input = FormaInput { file: &listed.file, var_files, properties, command, mode };
        // A forma in JSON is evaluated already, so the variables are meant for the others.
        if is_json(&listed.file) { FormaInput { var_files: &[], properties: &[], ..input } } else { input }
    }

    /// The names that a forma declares, if they can be told without its lookups.
    pub(super) fn outline(&self, listed: &ListedFile) -> Option<BTreeSet<Name>> {
        let context = without_notices(&listed.context).with_lookups(&Lookups::failing());
        let found =
            host_of(&context, &self.input_for(listed))?.outline().filter(|found| !found.stacks.is_empty())?;
        let mut names: BTreeSet<Name> = found.stacks.into_iter().map(Name::Stack).collect();
        names.extend(found.targets.into_iter().map(Name::Target));
        names.extend(found.policies.into_iter().map(Name::Policy));
        Some(names)
    }

    /// Evaluates a forma. Without `sources`, all outputs come from the state.
    pub(super) fn attempt(
        &mut self,
        listed: &ListedFile,
        sources: Option<&BTreeMap<String, StackSource>>,
    ) -> Attempt {
        if self.purpose == Purpose::Check {
            return self.check(listed);
        }
        let mut run = |context: &Context, unknowns| self.run(listed, context, sources, unknowns);
        let first = run(&listed.context, UnknownOutputs::Stop);
        if first.trace.stop != Some(Stop::UnknownOutput) {
            return first;
        }
        // Pkl cannot tell which members of a value were read. An output counts as unread if the forma comes out the same
        // without it as with a marker in its place: the first finds a comparison, and the second a loop over all outputs.
        let quiet = without_notices(&listed.context);
        let omitted = run(&quiet, UnknownOutputs::Omit);
        let may_succeed = matches!(&omitted.ending, Ending::Evaluated(_));
        let marked = run(if may_succeed { &listed.context } else { &quiet }, UnknownOutputs::Mark);
        let failure = failure_of(&omitted.ending);
        let is_unread = match (&omitted.ending, &marked.ending) {
            (Ending::Stopped, _) => return omitted,
            (_, Ending::Stopped) => return marked,
            (Ending::Evaluated(without), Ending::Evaluated(with)) => {
                wire::masked(without) == wire::masked(with) && !asks_by_name(with, &marked.trace)
            }
            (Ending::Failed(_), Ending::Failed(_)) => {
                failure == failure_of(&marked.ending) && !failure.contains(DUMMY_VALUE)
            }
            _ => false,
        };
        if is_unread {
            return marked;
        }
        Attempt { ending: Ending::Waits(awaited(&omitted.trace, &failure)), trace: omitted.trace }
    }

    fn run(
        &mut self,
        listed: &ListedFile,
        context: &Context,
        sources: Option<&BTreeMap<String, StackSource>>,
        unknowns: UnknownOutputs,
    ) -> Attempt {
        let gate = Gate::new(sources.cloned(), unknowns);
        let lookups = self.lookups.for_forma(&gate);
        let context = context.clone().with_lookups(&lookups);
        let input = self.input_for(listed);
        let mut loaded = load_shared(&context, &input, &mut self.variables);
        if loaded.as_ref().is_ok_and(|forma| lookups.narrow_to(forma)) {
            loaded = load_shared(&context, &input, &mut self.variables);
        }
        let trace = gate.trace().clone();
        let ending = match loaded {
            _ if trace.stop.is_some() => Ending::Stopped,
            Ok(forma) => Ending::Evaluated(Box::new(forma)),
            Err(error) => Ending::Failed(Box::new(error)),
        };
        Attempt { ending, trace }
    }

    fn check(&mut self, listed: &ListedFile) -> Attempt {
        let gate = Gate::new(None, UnknownOutputs::Stop);
        let lookups = Lookups::standing_in().for_forma(&gate);
        let input = self.input_for(listed);
        let checked = with_dummy_values(&listed.context, &input, |input| {
            let load = |context: &Context| load_shared(context, input, &mut self.variables);
            check_with(&listed.context, input, &lookups, load, false)
        });
        let ending = match checked {
            Ok((checked, unset)) => {
                let (forma, unchecked) = checked.unwrap_or((None, Vec::new()));
                // Labels that are made of dummy values need not fit those of the other formae.
                let forma = forma.filter(|_| unset.is_empty());
                self.unchecked.extend(unchecked);
                self.unset.extend(unset);
                forma.map_or(Ending::Unchecked, |forma| Ending::Evaluated(Box::new(forma)))
            }
            Err(error) => Ending::Failed(Box::new(error)),
        };
        let trace = gate.trace().clone();
        Attempt { ending, trace }
    }
}

/// Whether a forma's text may get an unknown output with `getPropertyOrNull` or `getOrNull`, or as a property of the type
/// `Any`. A comparison of the result is false both without the output and with its marker.
fn asks_by_name(forma: &Forma, trace: &LookupTrace) -> bool {
    let names: Vec<&str> = trace.unknown.iter().filter_map(|awaited| awaited.output.as_deref()).collect();
    let may_name = |argument: &str| {
        let literal = argument.strip_prefix('"').and_then(|rest| rest.split_once("\")"));
        literal.is_none_or(|(name, _)| name.contains(['\\', '"']) || names.contains(&name))
    };
    forma.source_map.files.iter().any(|file| {
        let mut arguments =
            ["getPropertyOrNull(", "getOrNull("].into_iter().flat_map(|call| file.text.split(call).skip(1));
        arguments.any(may_name) || names.iter().any(|name| file.text.contains(&format!("{name}: Any")))
    })
}

/// The text of an evaluation's errors; empty if it has none.
fn failure_of(ending: &Ending) -> String {
    let Ending::Failed(error) = ending else { return String::new() };
    let LoadError::Invalid { diagnostics, .. } = &**error else { return format!("{error:?}") };
    diagnostics
        .errors()
        .flat_map(|error| std::iter::once(&error.message).chain(&error.notes))
        .cloned()
        .collect()
}

/// The unknown outputs that an evaluation's `failure` names, or else all that it was given.
fn awaited(trace: &LookupTrace, failure: &str) -> Vec<Awaited> {
    let is_named = |awaited: &&Awaited| {
        awaited.output.as_ref().is_some_and(|name| failure.contains(&format!("`{name}`")))
    };
    let named: Vec<Awaited> = trace.unknown.iter().filter(is_named).cloned().collect();
    if named.is_empty() { trace.unknown.iter().cloned().collect() } else { named }
}
