//! A plan on stdout, as text or as a comment for a pull request.

use super::plan_summary::Summary;
use super::style::Styles;
use super::text::terminal_width;
use super::{json, plan, plan_stacks, wrap};
use crate::args::PlanFormat;
use anstream::adapter::strip_str;
use formwork_api::Detail;
use formwork_api::view::FormaResult;
use formwork_diagnostics::clean;
use owo_colors::Style;
use std::fmt::Write as _;
use std::io;

/// The maximum sizes of the plan in a comment and of its warnings. GitHub rejects more than 65,536 characters in all.
const PLAN_BYTES: usize = 54_000;
const WARNING_BYTES: usize = 10_000;
/// The part of the plan's size that its summary may take.
const SUMMARY_BYTES: usize = 4_000;
/// The part that the lines for its stacks may take.
const STACK_BYTES: usize = 12_000;

/// Prints a plan with its drift: on stdout in a format, or else on stderr. Returns whether it changes anything.
pub(crate) fn show(
    planned: &FormaResult,
    options: plan::Options<'_>,
    format: Option<PlanFormat>,
) -> io::Result<bool> {
    let changed = match format {
        Some(format) => print(planned, options, format)?,
        None => plan::print_changes(&planned.plan, options),
    };
    plan::print_unlisted_notes(&planned.plan);
    super::inventory::print_drift(&planned.drift);
    if format.is_none() {
        plan::print_summary(&planned.plan);
    }
    Ok(changed)
}

/// Prints a plan and returns whether it changes anything.
///
/// # Errors
/// Stdout cannot be written.
pub(crate) fn print(
    planned: &FormaResult,
    options: plan::Options<'_>,
    format: PlanFormat,
) -> io::Result<bool> {
    let screen = match format {
        PlanFormat::Text => terminal_width(io::stdout()),
        PlanFormat::Markdown => None,
    };
    let (text, changed) = plan::render(&planned.plan, options, Styles::new(), screen);
    let is_coloured = anstream::AutoStream::choice(&io::stdout()) != anstream::ColorChoice::Never;
    let summary = Summary::from_plan(&planned.plan);
    let closing = || wrap::lines(&summary.closing(Styles::new()), screen);
    json::print_text(&match format {
        PlanFormat::Text if is_coloured => text + &closing(),
        PlanFormat::Text => strip_str(&(text + &closing())).to_string(),
        PlanFormat::Markdown => markdown(planned, &summary, &strip_str(&text).to_string()),
    })?;
    Ok(changed)
}

/// The comment. Everything that a user or a provider wrote is inside a code block, where Markdown, HTML and mentions
/// have no effect; outside there are only fixed words and counts.
fn markdown(planned: &FormaResult, summary: &Summary<'_>, text: &str) -> String {
    let counts = if summary.is_empty() { "No changes".to_owned() } else { summary.counts(Style::new()) };
    let mut comment = format!("<!-- formwork-plan -->\n### Formwork plan: {counts}\n");
    // A comment is read from the top, and a long one is cut, so the objects at risk come first.
    let risks: Vec<String> = (summary.risk_lines().iter())
        .map(|line| format!("{} {}", if line.deletes { '-' } else { '!' }, line.text))
        .collect();
    if !risks.is_empty() {
        comment += &code_block("diff", &risks, SUMMARY_BYTES);
    }
    let stacks = plan_stacks::aligned(&plan_stacks::lines(&planned.plan, summary, Styles::new()));
    let stacks: Vec<String> = stacks.iter().map(|line| strip_str(line).to_string()).collect();
    if !stacks.is_empty() {
        comment += &code_block("text", &stacks, STACK_BYTES);
    }
    // With its symbol in the first column, a create is green and a delete is red.
    let lines: Vec<&str> =
        text.lines().map(|line| line.strip_prefix("  ").unwrap_or(line.trim_start())).collect();
    let room = PLAN_BYTES.saturating_sub(comment.len());
    comment += &code_block("diff", &lines, room);
    // A long text is cut before this line.
    if let Some(checks) = plan::rule_checks(&planned.plan).filter(|line| !comment.contains(line.as_str())) {
        let _ = writeln!(comment, "\n{checks}");
    }
    let refusals = planned
        .plan
        .refusals
        .iter()
        .map(|refusal| format!("apply would fail: {}: {}", refusal.code, refusal.message));
    let drift = planned.drift.iter().zip(plan::drift_names(planned)).map(|(drifted, name)| {
        format!(
            "drift: {} {} ({}); apply overwrites it only with --force={}",
            drifted.resource_type,
            drifted.logical_id,
            drifted.status,
            super::text::shell_word(&name)
        )
    });
    // The text has this line near its end, which may be cut.
    let unread = super::unread::render(planned.plan.refresh.as_ref());
    let unread =
        Some(unread.trim().to_owned()).filter(|line| !line.is_empty() && !comment.contains(line.as_str()));
    let others = refusals.chain(drift).chain(planned.plan.warnings.iter().map(warning));
    let warnings: Vec<String> = unread.into_iter().chain(others).map(|line| clean(&line)).collect();
    if !warnings.is_empty() {
        comment += "\n#### Warnings\n";
        comment += &code_block("text", &warnings, WARNING_BYTES);
    }
    comment
}

fn warning(detail: &Detail) -> String {
    // The merge of the pull request does not apply the users of its changes, so the comment says how to.
    if let Some(hint) = &detail.hint
        && detail.precise_code() == Some(formwork_core_model::ErrorCode::OutputsInUse.as_str())
    {
        return format!("{}; {hint}", detail.message);
    }
    match (&detail.file, detail.line) {
        (Some(file), Some(line)) => format!("{file}:{line}: {}", detail.message),
        _ => detail.message.clone(),
    }
}

/// As many lines as fit in `limit` bytes, in a fence that is longer than any run of backticks in them.
fn code_block(language: &str, lines: &[impl AsRef<str>], limit: usize) -> String {
    let mut body = String::new();
    let mut fence = 3;
    let mut shown = 0;
    for line in lines.iter().map(AsRef::<str>::as_ref) {
        let needed = line.split(|letter| letter != '`').map(|run| run.len() + 1).fold(fence, usize::max);
        if body.len() + line.len() + 2 * needed > limit {
            break;
        }
        let _ = writeln!(body, "{line}");
        fence = needed;
        shown += 1;
    }
    let fence = "`".repeat(fence);
    let mut block = format!("\n{fence}{language}\n{body}{fence}\n");
    if shown < lines.len() {
        let rest = lines.len() - shown;
        let _ = writeln!(
            block,
            "\n**Too long for a comment: {rest} more lines.** `formwork plan` prints all of them."
        );
    }
    block
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_line_can_close_its_fence() {
        assert_eq!(code_block("text", &["a `b`"], 100), "\n```text\na `b`\n```\n");
        assert_eq!(code_block("text", &["`````", "@all"], 100), "\n``````text\n`````\n@all\n``````\n");
    }

    #[test]
    fn a_block_that_is_cut_is_closed_and_says_so() {
        let ticks = "`".repeat(40);
        let block = code_block("diff", &["one", &ticks, "three"], 100);
        assert!(
            block.starts_with("\n```diff\none\n```\n\n**Too long for a comment: 2 more lines.**"),
            "{block}"
        );
    }
}
