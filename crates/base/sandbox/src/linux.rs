//! The system calls that confine a thread.

use crate::{Grant, Kernel};
use caps::{CapSet, Capability};
use landlock::{
    ABI, Access as _, AccessFs, BitFlags, CompatLevel, Compatible as _, LandlockStatus, PathBeneath,
    RestrictSelf, Ruleset, RulesetAttr as _, RulesetCreatedAttr as _, RulesetError, RulesetStatus, Scope,
};
use rustix::fs::{FileType, Mode, OFlags};
use rustix::process::DumpableBehavior;
use std::io;
use std::os::fd::OwnedFd;
use std::path::Path;

/// The latest version of Landlock whose rights are handled.
const HANDLED: ABI = ABI::V9;

/// The capabilities that root keeps outside a strict sandbox, for managing other users' files. Landlock still applies
/// to those. Others lead around it: `CAP_PERFMON`, for example, opens the environment of any process.
const KEPT: [Capability; 6] = [
    Capability::CAP_CHOWN,
    Capability::CAP_DAC_OVERRIDE,
    Capability::CAP_FOWNER,
    Capability::CAP_FSETID,
    Capability::CAP_SETGID,
    Capability::CAP_SETUID,
];

/// The kernel's version of Landlock, or the reason why it has none.
pub(crate) fn version() -> Result<u8, &'static str> {
    // Without a flag, this only asks.
    match RestrictSelf::default().no_new_privs(false).apply().map(|status| status.landlock) {
        Ok(LandlockStatus::Available { effective_abi, .. }) => Ok(effective_abi as u8),
        Ok(LandlockStatus::NotEnabled) => Err("Landlock is missing from the kernel's parameter `lsm`"),
        _ => Err("the kernel has no Landlock, or a filter of system calls blocks it"),
    }
}

/// Confines the calling thread for good, with all that a kernel can enforce.
pub(crate) fn enter(kernel: Kernel, allowed: &Grant, is_strict: bool) -> io::Result<()> {
    let abi = ABI::from(i32::from(kernel.version)).min(HANDLED);
    // The thread shares the sandbox with its children, which could otherwise read this process's memory through it.
    rustix::process::set_dumpable_behavior(DumpableBehavior::NotDumpable)?;
    if restrict(abi, allowed, is_strict).map_err(io::Error::other)? == RulesetStatus::NotEnforced {
        return Err(io::ErrorKind::Unsupported.into());
    }
    // Landlock has set `no_new_privs`, so no program gets them back.
    for set in [CapSet::Effective, CapSet::Inheritable, CapSet::Permitted] {
        let mut held = caps::read(None, set).map_err(io::Error::other)?;
        if !held.is_empty() {
            held.retain(|capability| !is_strict && KEPT.contains(capability));
            caps::set(None, set, &held).map_err(io::Error::other)?;
        }
    }
    Ok(())
}

fn restrict(abi: ABI, allowed: &Grant, is_strict: bool) -> Result<RulesetStatus, RulesetError> {
    let (level, scopes) = if is_strict {
        (CompatLevel::HardRequirement, Scope::Signal | Scope::AbstractUnixSocket)
    } else {
        (CompatLevel::BestEffort, Scope::Signal.into())
    };
    let all = AccessFs::from_all(abi);
    let mut ruleset = Ruleset::default().set_compatibility(level).handle_access(all)?;
    let scopes = scopes & Scope::from_all(abi);
    if !scopes.is_empty() {
        ruleset = ruleset.scope(scopes)?;
    }

    let writing = all & !(AccessFs::MakeBlock | AccessFs::MakeChar);
    let readable = allowed.read.iter().filter_map(|path| rule(path, AccessFs::from_read(abi)));
    let writable = allowed.write.iter().filter_map(|path| rule(path, writing));
    // `fileset` takes a directory that it cannot list for an empty one, and a plan would then delete objects.
    let listable = if is_strict { None } else { rule(Path::new("/"), AccessFs::ReadDir.into()) };
    let rules = readable.chain(writable).chain(listable).map(Ok::<_, RulesetError>);
    Ok(ruleset.create()?.add_rules(rules)?.restrict_self()?.ruleset)
}

/// The rule for a real path; `None` if that is gone, or has become a link.
fn rule(path: &Path, access: BitFlags<AccessFs>) -> Option<PathBeneath<OwnedFd>> {
    let file =
        rustix::fs::open(path, OFlags::PATH | OFlags::NOFOLLOW | OFlags::CLOEXEC, Mode::empty()).ok()?;
    match FileType::from_raw_mode(rustix::fs::fstat(&file).ok()?.st_mode) {
        FileType::Symlink => None,
        FileType::Directory => Some(PathBeneath::new(file, access)),
        _ => Some(PathBeneath::new(file, access & AccessFs::from_file(HANDLED))),
    }
}
