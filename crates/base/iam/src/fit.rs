//! Three-valued matching, for resources whose id or tags are not known yet.

/// Whether a pattern or a condition matches. `Maybe` counts against the caller: it triggers a `Deny` but not an
/// `Allow`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Fit {
    /// It does not.
    No,
    /// It depends on something that is not known yet.
    Maybe,
    /// It does.
    Yes,
}

impl From<bool> for Fit {
    fn from(fits: bool) -> Self {
        if fits { Self::Yes } else { Self::No }
    }
}

/// All of them must fit.
pub(crate) fn all(fits: impl IntoIterator<Item = Fit>) -> Fit {
    fits.into_iter().min().unwrap_or(Fit::Yes)
}

/// One of them must fit.
pub(crate) fn any(fits: impl IntoIterator<Item = Fit>) -> Fit {
    fits.into_iter().max().unwrap_or(Fit::No)
}
