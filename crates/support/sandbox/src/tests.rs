//! Shell commands in sandboxes of the running kernel.

use crate::{Grant, Kernel, Policy, Sandbox, add_to_list};
use std::fs;
use std::os::unix::fs::{MetadataExt as _, chown, symlink};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;

struct Machine {
    home: tempfile::TempDir,
    sandbox: Sandbox,
}

impl Machine {
    fn new() -> Option<Self> {
        if !Kernel::detect().is_ok_and(Kernel::confines_strictly) {
            eprintln!("skipped: it needs the Landlock of Linux 7.1");
            return None;
        }
        let home = tempfile::tempdir().unwrap();
        let at = |path: &str| home.path().join(path);
        for file in [
            "data/key",
            "data/plugins/provider",
            "data/run/own/a",
            "data/run/other/a",
            "work/a",
            "bin/a",
            "old/tls",
            "live/a",
        ] {
            fs::create_dir_all(at(file).parent().unwrap()).unwrap();
            fs::write(at(file), "text").unwrap();
        }
        symlink("../old/tls", at("live/tls")).unwrap();
        let policy = Policy {
            private: vec![at("data"), at("live/tls"), at("config/plugins.json")],
            list: at("data/list"),
            read_only: vec![at("bin")],
            providers: vec![at("data/plugins")],
            homes: Vec::new(),
            runs: at("data/run"),
        };
        let sandbox = Sandbox::new(Arc::new(policy)).writing(&at("data/run/own"));
        Some(Self { home, sandbox })
    }

    fn at(&self, path: &str) -> PathBuf {
        self.home.path().join(path)
    }

    fn allows(&self, script: &str) -> bool {
        let mut shell = Command::new("/bin/sh");
        shell.args(["-ec", script]).env("PATH", "/usr/bin:/bin").current_dir(self.home.path());
        self.sandbox.run(|| shell.output()).unwrap().status.success()
    }

    #[track_caller]
    fn denies(&self, scripts: &[&str]) {
        for script in scripts {
            assert!(!self.allows(script), "{script}");
        }
    }
}

#[test]
fn an_older_kernel_has_more_gaps_and_no_strict_sandbox() {
    let kernels = [1, 5, 8, 9].map(|version| Kernel { version });
    assert_eq!(kernels.map(|kernel| kernel.gaps().len()), [5, 3, 2, 1]);
    assert_eq!(kernels.map(Kernel::confines_strictly), [false, false, false, true]);
}

#[test]
fn a_list_that_root_creates_belongs_to_its_directorys_owner() {
    let data = tempfile::tempdir().unwrap();
    if chown(data.path(), Some(4321), None).is_err() {
        eprintln!("skipped: it needs root");
        return;
    }
    let list = data.path().join("list");
    add_to_list(&list, &data.path().join("backup")).unwrap();
    assert_eq!(list.metadata().unwrap().uid(), 4321);
}

#[test]
fn a_new_file_in_the_home_outdates_a_sandbox() {
    let home = tempfile::tempdir().unwrap();
    fs::File::open(home.path()).unwrap().set_modified(std::time::UNIX_EPOCH).unwrap();
    let policy = Policy {
        private: vec![home.path().join("data")],
        homes: vec![home.path().to_owned()],
        ..Policy::default()
    };
    let revision = Sandbox::new(Arc::new(policy)).revision(None);
    assert!(revision.is_current());
    fs::write(home.path().join("token"), "text").unwrap();
    assert!(!revision.is_current() && revision.has_current_list());
}

#[test]
fn a_backup_is_private_before_its_draft_is_renamed() {
    let home = tempfile::tempdir().unwrap();
    let [list, draft, backup] = ["list", "draft", "backup"].map(|name| home.path().join(name));
    fs::write(&draft, "text").unwrap();
    add_to_list(&list, &draft).unwrap();
    add_to_list(&list, &backup).unwrap();
    let policy = Policy { list, ..Policy::default() };
    assert!(policy.all_private().unwrap().contains(&backup));
    fs::remove_file(draft).unwrap();
    assert!(!policy.all_private().unwrap().contains(&backup));
}

/// A machine with an older kernel leaves these out by the name of the module.
mod with_landlock {
    use super::*;

    #[test]
    fn other_files_can_be_read_and_changed() {
        let Some(machine) = Machine::new() else { return };
        assert!(machine.allows("ls .; cat live/a bin/a data/plugins/provider > work/b; mkdir work/c; ln work/b work/c; mv work/b data/run/own"));
    }

    #[test]
    fn private_files_cannot_be_read_by_any_name() {
        let Some(machine) = Machine::new() else { return };
        fs::hard_link(machine.at("old/tls"), machine.at("old/copy")).unwrap();
        machine.denies(&["cat data/key", "cat live/tls", "cat old/copy", "cat data/run/other/a"]);
        machine.denies(&["ln -s ../data/key work/soft; cat work/soft", "ln data/key work/hard"]);
    }

    #[test]
    fn protected_files_cannot_be_changed_replaced_or_created() {
        let Some(machine) = Machine::new() else { return };
        machine.denies(&[": > data/key", ": > bin/a", ": > data/plugins/provider", "ln bin/a work/hard"]);
        machine.denies(&["mv data moved", "rm live/tls", "mkdir config"]);
    }

    #[test]
    fn the_parent_process_is_out_of_reach() {
        let Some(machine) = Machine::new() else { return };
        assert!(machine.allows("cat /proc/self/environ; kill -0 $$"));
        machine.denies(&["cat /proc/$PPID/environ", ": < /proc/$PPID/mem", "kill -0 $PPID"]);
    }

    #[test]
    fn only_sockets_outside_private_directories_can_be_reached() {
        let Some(machine) = Machine::new() else { return };
        for (path, is_open) in
            [("data/s", false), ("data/run/other/s", false), ("data/run/own/s", true), ("work/s", true)]
        {
            let _listener = UnixListener::bind(machine.at(path)).unwrap();
            assert_eq!(
                machine.sandbox.run(|| UnixStream::connect(machine.at(path))).is_ok(),
                is_open,
                "{path}"
            );
        }
    }

    #[test]
    fn a_listed_file_is_private_for_as_long_as_it_exists() {
        let Some(machine) = Machine::new() else { return };
        let revision = machine.sandbox.revision(None);
        assert!(revision.is_current());
        add_to_list(&machine.at("data/list"), &machine.at("work/a")).unwrap();
        assert!(!revision.is_current());
        machine.denies(&["cat work/a", "mv work/a work/b"]);
        fs::remove_file(machine.at("work/a")).unwrap();
        assert!(machine.allows(": > work/b"));
    }

    #[test]
    fn a_strict_sandbox_has_only_its_own_files_the_providers_and_the_system() {
        let Some(mut machine) = Machine::new() else { return };
        machine.sandbox = machine.sandbox.strict(Grant::default());
        assert!(machine.allows("cat data/plugins/provider > data/run/own/b"));
        machine.denies(&["cat work/a", "ls .", ": > work/b", "cat /proc/$PPID/cmdline"]);
    }

    #[test]
    fn a_grant_opens_no_private_file() {
        let Some(mut machine) = Machine::new() else { return };
        let grant = Grant { read: vec![machine.at("")], write: vec![machine.at("work"), machine.at("data")] };
        machine.sandbox = machine.sandbox.strict(grant);
        assert!(machine.allows("cat live/a > work/b"));
        machine.denies(&["cat data/key", ": > live/a"]);
    }
}
