//! `drift --absorb`: plans, edits the source in memory, plans again, asks for confirmation and writes the edits.

use super::choices::Choices;
use super::findings::Findings;
use super::sharing::Sharing;
use super::source::Source;
use crate::args::Drift;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::session::Session;
use crate::ui::prompt::{answers_yes, is_attended};
use crate::ui::{absorb as shown, error, plan, say};
use formwork_absorb::EditedFile;
use formwork_api::view::{Plan, decode};
use formwork_core_model::{Severity, SourceFile};
use formwork_diagnostics::text;
#[cfg(feature = "mcp")]
use serde_json::Value;
use std::path::PathBuf;
use std::{fs, io};

pub(super) async fn run(session: &Session, arguments: &Drift, source: &Source) -> Result<Exit, CommandError> {
    let (found, sharing) = plan_unedited(session, arguments, source).await?;
    // `--yes` accepts only the edits of this stack. Edits that also change other stacks need `--include-shared`, or a
    // person who answers the prompt.
    let may_share = arguments.include_shared || (!arguments.yes && is_attended());
    let absorbed = source.absorb(&found.drifted, arguments, &sharing, may_share)?;
    let edited: Vec<_> =
        absorbed.files.iter().map(|file| SourceFile::new(file.name.clone(), file.after.as_str())).collect();
    let changed = sharing.changed_by(&edited);
    let choices = source.forma().map(|forma| Choices::new(forma, source.apply_command(arguments), &absorbed));
    shown::print(&absorbed, &|outcome| choices.iter().flat_map(|choices| choices.lines(outcome)).collect());
    shown::print_sharing(&absorbed, &sharing.applied_from(&edited), &changed);
    let is_edited = !absorbed.files.is_empty();
    let mut remains = !found.drifted.is_empty();
    if is_edited {
        // Plan the edited source first, so that edits which break it are never written.
        let left = source.findings(session, arguments, Some(&absorbed)).await?;
        let planned = left.plan.inspect_err(|_| {
            say(format_args!("\ndrift: nothing was written, because the edited source cannot be planned"));
        })?;
        crate::commands::unread::reject_blind_plan(&decode::<Plan>(&planned)?.warnings)?;
        remains = !left.drifted.is_empty();
        if !arguments.simulate {
            if !confirm_edits(arguments)? {
                say(format_args!("drift: nothing was written"));
                return Ok(Exit::Failed);
            }
            write(&absorbed.files.iter().map(|file| (source.path(&file.name), file)).collect::<Vec<_>>())?;
        }
        if !left.shows_secret {
            say(format_args!(""));
            plan::print(
                &decode(&planned)?,
                plan::Options { source: source.template(), all_properties: false },
            );
        }
    }
    match (is_edited, remains) {
        (true, _) if arguments.simulate => {
            say(format_args!("\ndrift: nothing was written; to write the edits, leave out `--dry-run`"));
        }
        (true, false) => {
            let advice = source.apply_advice(session, arguments).await;
            say(format_args!("\ndrift: written; to record the changes, {advice}"));
        }
        (true, true) => {
            say(format_args!("\ndrift: written in part; make the remaining edits by hand before you apply"));
        }
        (false, _) => {}
    }
    super::print_if_piped(arguments, &shown::document(&absorbed, remains, &changed))?;
    Ok(match (remains, is_edited && arguments.detailed_exitcode) {
        (true, _) => Exit::Drifted,
        (false, true) => Exit::Changes,
        (false, false) => Exit::Done,
    })
}

/// Finds the drift that the source lacks, and the source's other users.
async fn plan_unedited(
    session: &Session,
    arguments: &Drift,
    source: &Source,
) -> Result<(Findings, Sharing), CommandError> {
    let found = source.findings(session, arguments, None).await?;
    match found.plan {
        Ok(ref planned) => {
            let warnings = decode::<Plan>(planned)?.warnings;
            error::print_details(&warnings, Severity::Warning, source.template());
            // The drift of a resource that could not be read is unknown.
            crate::commands::unread::reject_blind_plan(&warnings)?;
        }
        Err(refusal) if found.drifted.is_empty() => return Err(refusal),
        Err(_) => {}
    }
    let sharing = if found.drifted.is_empty() {
        Sharing::Formations(Vec::new())
    } else {
        source.sharing(session, arguments).await?
    };
    Ok((found, sharing))
}

/// The machine output of an absorb that writes nothing, with its `edits`. Edits that would change another stack are
/// left out.
#[cfg(feature = "mcp")]
pub(super) async fn proposed(
    session: &Session,
    arguments: &Drift,
    source: &Source,
) -> Result<Value, CommandError> {
    let (found, sharing) = plan_unedited(session, arguments, source).await?;
    let absorbed = source.absorb(&found.drifted, arguments, &sharing, false)?;
    let mut remains = !found.drifted.is_empty();
    if !absorbed.files.is_empty() {
        let left = source.findings(session, arguments, Some(&absorbed)).await?;
        left.plan?;
        remains = !left.drifted.is_empty();
    }
    let mut document = shown::document(&absorbed, remains, &[]);
    document["edits"] = absorbed.files.iter().flat_map(shown::edits).collect();
    Ok(document)
}

/// Whether the user agrees to write the edits, by `--yes` or at a prompt. Fails if neither is possible.
fn confirm_edits(arguments: &Drift) -> Result<bool, CommandError> {
    if !arguments.yes && !is_attended() {
        let message =
            "cannot ask for confirmation: not a terminal. Pass `--yes` to let `--absorb` write the edits";
        return Err(CommandError::Argument(message.to_owned()));
    }
    Ok(arguments.yes || answers_yes("Write these edits?")?)
}

/// Writes each file atomically. Writes none if any is read-only or has changed since it was read.
fn write(files: &[(PathBuf, &EditedFile)]) -> Result<(), CommandError> {
    let encode = |path: &PathBuf, file: &EditedFile| {
        if fs::metadata(path)?.permissions().readonly() {
            return Err(io::Error::other("it is read-only"));
        }
        let original = fs::read(path)?;
        if text::decode(&original)? != file.before {
            return Err(io::Error::other("it has changed since it was read"));
        }
        Ok(text::encode_like(&file.after, &original))
    };
    let mut encoded = Vec::with_capacity(files.len());
    for (path, file) in files {
        encoded.push(encode(path, file).map_err(CommandError::writing(&path))?);
    }
    for ((path, _), bytes) in files.iter().zip(encoded) {
        formwork_files::rewrite(path, &bytes).map_err(CommandError::writing(&path))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_file_is_written_if_one_was_changed_meanwhile() {
        let directory = tempfile::tempdir().unwrap();
        let edit = EditedFile {
            name: "".into(),
            before: "old".into(),
            after: "new".into(),
            shown: Default::default(),
        };
        let files = ["old", "other"].map(|text| {
            fs::write(directory.path().join(text), text).unwrap();
            (directory.path().join(text), &edit)
        });
        assert!(matches!(write(&files), Err(CommandError::Write { path, .. }) if path.ends_with("other")));
        assert_eq!(files.map(|(path, _)| fs::read_to_string(path).unwrap()), ["old", "other"]);
    }
}
