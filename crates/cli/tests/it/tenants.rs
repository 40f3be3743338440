//! A few seeds of the non-interference test (`formwork-tenants`). `cargo xtask sweep tenants` plays 1,000.

use formwork_rig::{Terraform, TestPostgres, or_skip};
use formwork_tenants::{Campaign, Report, Tally};
use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Mutex;

/// Also fails if the server has a route that the test neither uses nor lists.
#[test]
fn limited_callers_neither_affect_nor_see_production() {
    let (Some(postgres), Some(_)) = (TestPostgres::shared(), or_skip(Terraform::locate())) else { return };
    let campaign = Campaign {
        formwork: Path::new(env!("CARGO_BIN_EXE_formwork")),
        postgres: &postgres.directory().join(".s.PGSQL.5432"),
        without_law: None,
        jobs: 1,
    };
    // Number 0 uses the command line, 3 and 7 end with the stories, 12 has an approved review, and 50 once found a fault.
    let seeds = [0, 3, 7, 12, 50];
    let reports = Mutex::new(Vec::new());
    let keep = |report: Report| {
        let passed = report.fault.is_none();
        reports.lock().expect("no job panics").push(report);
        if passed { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    };
    campaign.run(&seeds, &keep).unwrap_or_else(|error| panic!("{error}"));
    let mut tally = Tally::default();
    for report in reports.into_inner().expect("no job panics") {
        assert!(report.fault.is_none(), "{report}");
        tally.add(&report.tally);
    }
    assert!(tally.allowed > seeds.len() && tally.is_balanced(), "{tally}");
    assert!(tally.unreviewed > seeds.len() && tally.reviewed > 0, "{tally}");
}
