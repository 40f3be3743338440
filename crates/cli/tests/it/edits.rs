//! One sequence of everyday edits against each real back end (`formwork-edits`). `cargo xtask sweep edits` and
//! `cargo xtask sweep versus` play 200 each.

use formwork_edits::versus::{self, Comparison};
use formwork_edits::versus_helm::{self, Clusters, Failure};
use formwork_edits::{Campaign, Report, Servers, Undos};
use formwork_rig::{Cluster, Part, Terraform, TestPostgres, or_skip};
use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Mutex;

fn assert_passes(servers: Servers<'_>, seeds: &[u64]) {
    assert_passes_with(servers, seeds, None);
}

fn assert_passes_with(servers: Servers<'_>, seeds: &[u64], only_undos: Option<Undos>) {
    let plugins = tempfile::tempdir().expect("a directory");
    let reports = Mutex::new(Vec::new());
    let formwork = Path::new(env!("CARGO_BIN_EXE_formwork"));
    let campaign =
        Campaign { formwork, servers, plugins: plugins.path(), without_law: None, only_undos, jobs: 2 };
    let keep = |report: Report| {
        reports.lock().expect("no job panics").push(report);
        ControlFlow::Continue(())
    };
    campaign.run(seeds, &keep).unwrap_or_else(|error| panic!("{error}"));
    let reports = reports.into_inner().expect("no job panics");
    assert_eq!(reports.len(), seeds.len());
    for report in reports {
        assert!(report.faults.is_empty() && report.restores.all > 0, "{report}");
    }
}

#[test]
fn everyday_edits_of_files_lose_nothing() {
    // Seeds 51 and 75 found a killed create whose name a known object also had.
    assert_passes(Servers::Local, &[1, 51, 75]);
}

#[test]
fn restores_and_rollbacks_of_files_name_exactly_their_differences() {
    if or_skip(Terraform::locate()).is_some() {
        assert_passes_with(Servers::Local, &[1], Some(Undos { restores: 5, rollbacks: 3 }));
    }
}

#[test]
#[ignore = "`cargo xtask release slow-tests` runs it"]
fn slow_everyday_edits_on_postgresql_lose_nothing() {
    // Other tests connect to every database of the shared server, which would block a drop.
    let (Ok(home), Ok(other)) = (TestPostgres::start(), TestPostgres::start()) else {
        return eprintln!("skipped: PostgreSQL did not start");
    };
    assert_passes(Servers::Postgres([home.directory(), other.directory()]), &[1]);
}

#[test]
#[ignore = "`cargo xtask release slow-tests` runs it"]
fn slow_everyday_edits_on_kubernetes_lose_nothing() {
    let (Some(home), Some(other)) = (Cluster::shared(34), Cluster::shared(30)) else { return };
    assert_passes(Servers::Kubernetes([home, other]), &[1]);
}

#[test]
#[ignore = "`cargo xtask release slow-tests` runs it"]
fn slow_the_same_edits_end_as_well_as_with_opentofu() {
    if or_skip(Terraform::locate()).is_none() {
        return;
    }
    let plugins = tempfile::tempdir().expect("a directory");
    let formwork = Path::new(env!("CARGO_BIN_EXE_formwork"));
    let check = |report: versus::Report| {
        assert!(report.faults.is_empty() && report.compared > 1, "{report}");
        ControlFlow::Continue(())
    };
    let comparison = Comparison { formwork, plugins: plugins.path(), jobs: 2 };
    comparison.run(&[1], &check).unwrap_or_else(|error| panic!("{error}"));
}

#[test]
#[ignore = "`cargo xtask release slow-tests` runs it"]
fn slow_a_charts_edits_and_failed_upgrades_end_as_with_helm() {
    let (Some(cluster), Some(_)) = (Cluster::shared(34), or_skip(Part::Helm(3).locate())) else { return };
    let comparison = versus_helm::Comparison {
        formwork: Path::new(env!("CARGO_BIN_EXE_formwork")),
        clusters: Clusters::Shared { cluster, helm: "versus-helm", formwork: "versus-formwork" },
        helm_version: 3,
        seed: 1,
        edits: 5,
        failures: &[Failure::PostUpgradeHook],
        log: &|line| println!("{line}"),
    };
    let report = comparison.run(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../../testing/edits/chart"));
    assert!(report.faults.is_empty() && report.leftovers.is_empty(), "{report}");
    assert!(report.edits == 5 && report.changed == 5 && report.restores == 1, "{report}");
    // One edit changes the certificate's host, and the next changes it back.
    assert_eq!(report.refusals.len(), 2, "{report}");
    assert!(report.refusals.iter().all(|refusal| refusal.contains("`data.tls.crt`")), "{report}");
}

#[test]
#[ignore = "`cargo xtask release slow-tests` runs it"]
fn slow_a_charts_next_version_and_its_removal_end_as_with_helm() {
    let (Some(cluster), Some(_)) = (Cluster::shared(34), or_skip(Part::Helm(4).locate())) else { return };
    let comparison = versus_helm::Comparison {
        formwork: Path::new(env!("CARGO_BIN_EXE_formwork")),
        clusters: Clusters::Shared { cluster, helm: "versions-helm", formwork: "versions-formwork" },
        helm_version: 4,
        seed: 1,
        edits: 0,
        failures: &[],
        log: &|line| println!("{line}"),
    };
    let report =
        comparison.run(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../../testing/edits/chart-versions"));
    assert!(
        report.faults.is_empty() && report.refusals.is_empty() && report.deliberate.is_empty(),
        "{report}"
    );
    assert!(report.upgrades == 1 && report.uninstalls == 1 && report.hooks == 2, "{report}");
    assert!(report.kept_values == 1 && report.kept_claims == 1, "{report}");
}
