//! The laws that a test build can switch off, to show that the random tests find their faults.

/// A safety law of `docs/concepts/guarantees.md`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Law {
    /// No delete is sent for an object that a remaining resource also has.
    OneOwner,
    /// A delete includes the objects that go with it.
    Contents,
    /// A target still leads to the place that has its resources.
    Place,
    /// An object that could not be read, or is not ready, is not reported as unchanged.
    Unread,
    /// A request is authorised for everything that it reads, connects to, changes or schedules.
    Effects,
}

impl Law {
    /// The laws of the safety check, which `cargo xtask sweep edits` tests. [`Effects`](Self::Effects) is left out: it
    /// is about authorisation, and the random tests with several tenants cover it.
    pub const ALL: [Self; 4] = [Self::OneOwner, Self::Contents, Self::Place, Self::Unread];

    /// The law's name in `FORMWORK_TEST_WITHOUT_LAW`.
    pub fn name(self) -> &'static str {
        match self {
            Self::OneOwner => "one-owner",
            Self::Contents => "contents",
            Self::Place => "place",
            Self::Unread => "unread",
            Self::Effects => "effects",
        }
    }

    /// Always true, unless `FORMWORK_TEST_LAW_SWITCHES` was set during the build and `FORMWORK_TEST_WITHOUT_LAW` names
    /// this law. A Cargo feature would reach every build with `--all-features`.
    pub fn is_enforced(self) -> bool {
        option_env!("FORMWORK_TEST_LAW_SWITCHES").is_none()
            || std::env::var_os("FORMWORK_TEST_WITHOUT_LAW").is_none_or(|name| name != self.name())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_law_is_enforced_and_has_its_own_name() {
        assert!(Law::ALL.into_iter().all(Law::is_enforced));
        assert_eq!(Law::ALL.map(Law::name), ["one-owner", "contents", "place", "unread"]);
    }
}
