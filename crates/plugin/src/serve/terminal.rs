//! Detaches a plugin's process from the terminal.
//!
//! The host starts a plugin in a background process group. If a member of it used the terminal, such as a credential
//! program that asks for a code, the kernel would stop the whole group. Without a terminal that program fails at once.

use rustix::process::{getpgid, getpgrp, getpid, getppid, setpgid, setsid};

/// Starts a new session, in which the process leads a group with the same id as before. It does nothing unless the
/// process has a terminal and leads its group.
pub(super) fn detach() {
    if getpgrp() != getpid() || std::fs::File::open("/dev/tty").is_err() {
        return;
    }
    // A group's leader cannot start a session, so it joins the host's group first.
    let detached = getpgid(getppid()).and_then(|group| setpgid(None, Some(group))).and_then(|()| setsid());
    if detached.is_err() {
        // Its old group already has other members. The host stops the plugin by that group.
        let _ = setpgid(None, None);
    }
}
