//! Random manual edits, which `drift` must report; see [`Comparison::edit_by_hand`].

use crate::TaskError;
use crate::campaign_options::CampaignOptions;
use formwork_edits::versus::{BACK_ENDS, Comparison};
use std::path::PathBuf;
use std::time::Instant;

/// The share of the edits that must be reported, in percent.
const LEAST_SHARE: usize = 95;

/// Shares the edits among the back ends. Without `--bin` it builds the binary.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let mut edits = 100_usize;
    let mut plugin_dir = None;
    let mut back_ends = BACK_ENDS.to_vec();
    let options = CampaignOptions::parse(arguments, &[], |flag, value| {
        match flag {
            "--edits" => edits = value.parse().ok()?,
            "--plugin-dir" => plugin_dir = Some(value),
            "--backend" => back_ends = vec![BACK_ENDS.into_iter().find(|name| *name == value)?],
            _ => return None,
        }
        Some(())
    });
    let options = options.ok_or(TaskError::Usage)?;
    let formwork = options.formwork()?;
    let scratch = tempfile::tempdir().map_err(failed)?;
    let plugins = plugin_dir.map_or_else(|| scratch.path().join("plugins"), PathBuf::from);
    let plugins = std::path::absolute(plugins).map_err(failed)?;
    let comparison = Comparison { formwork: &formwork, plugins: &plugins, jobs: 1 };

    let started = Instant::now();
    let each = edits.div_ceil(back_ends.len());
    let mut reported = 0;
    let mut faults = Vec::new();
    for name in &back_ends {
        let findings = comparison.edit_by_hand(name, options.first_seed, each).map_err(failed)?;
        println!(
            "{name}: `drift` reports {} of {each} edits, and its peer {}, at {:.0?}",
            findings.reported,
            findings.reported_by_peer,
            started.elapsed()
        );
        for edit in &findings.missed_by_both {
            println!("  neither reports `{edit}`");
        }
        reported += findings.reported;
        faults.extend(findings.faults.iter().map(|fault| format!("{name}: {fault}")));
    }
    let made = each * back_ends.len();
    println!("`drift` reports {reported} of {made} edits");
    if reported * 100 < made * LEAST_SHARE {
        faults.push(format!("that is less than {LEAST_SHARE}%"));
    }
    if faults.is_empty() { Ok(()) } else { Err(failed(faults.join("\n"))) }
}

fn failed(reason: impl Into<formwork_edits::Error>) -> TaskError {
    TaskError::Failed { command: "sweep drift".to_owned(), stderr: reason.into().to_string() }
}
