//! The ids under which processes hold leases.

use formwork_core_model::OwnerId;

/// The id of a process that has served a data directory since a time, on a host.
pub fn owner_id(directory: &str, pid: u32, since: i64, host: &str) -> OwnerId {
    OwnerId::from(format!("{directory}/{pid}@{since} {host}"))
}

/// The host and the process of an owner, for people. An id without a host is shown whole.
pub fn server_of(owner: &OwnerId) -> String {
    let parts = || {
        let (process, host) = owner.as_str().split_once(' ')?;
        let (pid, _) = process.split_once('/')?.1.split_once('@')?;
        Some(format!("{host} (process {pid})"))
    };
    parts().unwrap_or_else(|| owner.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_owner_is_shown_by_its_host_and_process() {
        assert_eq!(server_of(&owner_id("d1", 42, 7, "web-2")), "web-2 (process 42)");
        assert_eq!(server_of(&"d1/42@7".into()), "d1/42@7");
    }
}
