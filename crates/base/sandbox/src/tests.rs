//! Shell commands in sandboxes, at each version of Landlock that accepts sent code and that the running kernel has.

use crate::{Grant, Kernel, Policy, Sandbox, add_to_list};
use std::fs;
use std::os::unix::fs::{MetadataExt as _, chown, symlink};
use std::os::unix::net::{UnixListener, UnixStream};
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;

struct Machine {
    home: tempfile::TempDir,
    kernel: Kernel,
    sandbox: Sandbox,
}

impl Machine {
    /// One for each version.
    fn all() -> impl Iterator<Item = Self> {
        let latest = Kernel::detect().map_or(0, Kernel::version);
        if latest < 3 {
            eprintln!("skipped: it needs Landlock 3 (Linux 6.2)");
        }
        (3..=latest).map(Self::new)
    }

    fn new(version: u8) -> Self {
        let home = tempfile::tempdir().unwrap();
        let at = |path: &str| home.path().join(path);
        for file in [
            "data/key",
            "data/plugins/provider",
            "data/run/own/a",
            "data/run/other/a",
            "data/cache/a",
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
            input_copies: None,
            homes: Vec::new(),
            runs: at("data/run"),
            caches: vec![at("data/cache")],
            cache_home: Some(at("data/cache")),
            version_limit: Some(version),
        };
        let sandbox = Sandbox::new(Arc::new(policy)).writing(&at("data/run/own"));
        Self { home, kernel: Kernel { version }, sandbox }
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
            assert!(!self.allows(script), "{script}, with {:?}", self.kernel);
        }
    }
}

#[test]
fn an_older_kernel_has_more_gaps() {
    let kernels = [1, 2, 3, 5, 6, 8, 9].map(|version| Kernel { version });
    assert_eq!(kernels.map(|kernel| kernel.gaps().len()), [5, 4, 3, 3, 2, 2, 1]);
    let first = |can: fn(Kernel) -> bool| kernels.into_iter().find(|kernel| can(*kernel)).unwrap().version;
    assert_eq!(first(Kernel::confines_strictly), 3);
    assert_eq!(first(Kernel::restricts_signals), 6);
    assert_eq!(first(Kernel::restricts_sockets), 9);
}

#[test]
fn a_limit_never_raises_a_version() {
    let limited = [None, Some(3), Some(9)].map(|limit| Kernel { version: 6 }.limited_to(limit).version);
    assert_eq!(limited, [6, 3, 6]);
}

#[test]
fn a_strict_sandbox_does_no_work_before_version_3() {
    let machine = Machine::new(2);
    let error = machine.sandbox.strict(Grant::default()).run(|| Ok(())).unwrap_err();
    assert!(error.to_string().starts_with("cannot confine it"), "{error}");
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

    /// Root has other capabilities, so it runs the tests of this module again as `nobody`.
    #[test]
    fn the_tests_pass_as_an_ordinary_user() {
        const NOBODY: u32 = 65534;
        let temporary = tempfile::tempdir().unwrap();
        if !cfg!(target_os = "linux") || temporary.path().metadata().unwrap().uid() != 0 {
            return;
        }
        chown(temporary.path(), Some(NOBODY), Some(NOBODY)).unwrap();
        // That user may be unable to enter the build's directory.
        let mut tests = Command::new("/proc/self/exe");
        tests.arg("with_landlock::").env("TMPDIR", temporary.path()).current_dir(temporary.path());
        let ran = tests.uid(NOBODY).gid(NOBODY).output().unwrap();
        let said = String::from_utf8_lossy(&ran.stdout);
        assert!(ran.status.success() && said.contains("a_grant_opens_no_private_file ... ok"), "{said}");
    }

    #[test]
    fn other_files_can_be_read_and_changed() {
        for machine in Machine::all() {
            assert!(machine.allows("ls .; cat live/a bin/a data/plugins/provider > work/b; mkdir work/c; ln work/b work/c; mv work/b data/run/own"));
        }
    }

    #[test]
    fn private_files_cannot_be_read_by_any_name() {
        for machine in Machine::all() {
            fs::hard_link(machine.at("old/tls"), machine.at("old/copy")).unwrap();
            machine.denies(&["cat data/key", "cat live/tls", "cat old/copy", "cat data/run/other/a"]);
            machine.denies(&["ln -s ../data/key work/soft; cat work/soft", "ln data/key work/hard"]);
        }
    }

    #[test]
    fn protected_files_cannot_be_changed_replaced_or_created() {
        for machine in Machine::all() {
            machine.denies(&[": > data/key", ": > bin/a", ": > data/plugins/provider", "ln bin/a work/hard"]);
            machine.denies(&["mv data moved", "rm live/tls", "mkdir config"]);
        }
    }

    #[test]
    fn the_parent_process_is_out_of_reach_except_for_signals_before_version_6() {
        for mut machine in Machine::all() {
            assert!(machine.allows("cat /proc/self/environ; kill -0 $$"));
            for sandbox in [machine.sandbox.clone(), machine.sandbox.clone().strict(Grant::default())] {
                machine.sandbox = sandbox;
                machine.denies(&["cat /proc/$PPID/environ", ": < /proc/$PPID/mem"]);
                assert_eq!(machine.allows("kill -0 $PPID"), !machine.kernel.restricts_signals());
            }
        }
    }

    #[test]
    fn sockets_in_private_directories_can_be_reached_only_before_version_9() {
        for machine in Machine::all() {
            let strict = machine.sandbox.clone().strict(Grant::default());
            let gap = !machine.kernel.restricts_sockets();
            for (path, expected) in [
                ("data/s", [gap, gap]),
                ("data/run/other/s", [gap, gap]),
                ("data/run/own/s", [true, true]),
                ("work/s", [true, gap]),
            ] {
                let _listener = UnixListener::bind(machine.at(path)).unwrap();
                let connects =
                    |sandbox: &Sandbox| sandbox.run(|| UnixStream::connect(machine.at(path))).is_ok();
                assert_eq!(
                    [&machine.sandbox, &strict].map(connects),
                    expected,
                    "{path}, {:?}",
                    machine.kernel
                );
            }
        }
    }

    #[test]
    fn a_listed_file_is_private_for_as_long_as_it_exists() {
        for machine in Machine::all() {
            let revision = machine.sandbox.revision(None);
            assert!(revision.is_current());
            add_to_list(&machine.at("data/list"), &machine.at("work/a")).unwrap();
            assert!(!revision.is_current());
            machine.denies(&["cat work/a", "mv work/a work/b"]);
            fs::remove_file(machine.at("work/a")).unwrap();
            assert!(machine.allows(": > work/b"));
        }
    }

    #[test]
    fn a_strict_sandbox_has_only_its_own_files_the_providers_and_the_system() {
        for mut machine in Machine::all() {
            machine.sandbox = machine.sandbox.strict(Grant::default());
            assert!(machine.allows("cat data/plugins/provider > data/run/own/b"));
            machine.denies(&["cat work/a", "ls .", ": > work/b", "cat /proc/$PPID/cmdline"]);
            machine.denies(&[": > data/key", "cat data/run/other/a"]);
        }
    }

    #[test]
    fn a_strict_sandbox_shares_no_cache() {
        for mut machine in Machine::all() {
            let own = machine.at("data/run/own");
            assert_eq!(machine.sandbox.cache_home(&own), Some(machine.at("data/cache")));
            assert!(machine.allows("mkdir data/cache/helm; cat data/cache/a > data/cache/helm/index"));
            machine.denies(&["mv data/cache work/moved"]);
            machine.sandbox = machine.sandbox.strict(Grant::default());
            assert_eq!(machine.sandbox.cache_home(&own), Some(own.join(".cache")));
            machine.denies(&["cat data/cache/a", ": > data/cache/b"]);
        }
    }

    #[test]
    fn a_grant_opens_no_private_file() {
        for mut machine in Machine::all() {
            let write = vec![machine.at("work"), machine.at("data")];
            let grant = Grant { read: vec![machine.at("")], write };
            machine.sandbox = machine.sandbox.strict(grant);
            assert!(machine.allows("cat live/a > work/b"));
            machine.denies(&["cat data/key", ": > live/a"]);
        }
    }
}
