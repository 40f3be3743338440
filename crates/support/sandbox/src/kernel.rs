//! The parts of a sandbox that a kernel can enforce.

/// The version of Landlock that restricts connections to Unix sockets.
const RESTRICTS_SOCKETS: u8 = 9;

/// Each gap, after the version of Landlock that closes it.
const GAPS: [(u8, &str); 4] = [
    (2, "before Linux 5.19, they cannot rename or link any file into another directory"),
    (3, "before Linux 6.2, they can truncate Formwork's files"),
    (6, "before Linux 6.12, they can send signals to the server"),
    (
        RESTRICTS_SOCKETS,
        "before Linux 7.1, they can connect to the sockets of the server and of older plugins",
    ),
];

/// The gap of every version.
const METADATA: &str = "they can see the names of Formwork's files, and change their modes and times";

/// A kernel that has Landlock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Kernel {
    /// The version of Landlock, as far as this program knows it.
    pub(crate) version: u8,
}

impl Kernel {
    /// The running kernel.
    ///
    /// # Errors
    /// The reason why it cannot confine programs, as a clause.
    pub fn detect() -> Result<Self, &'static str> {
        #[cfg(target_os = "linux")]
        return crate::linux::version().map(|version| Self { version });
        #[cfg(not(target_os = "linux"))]
        Err("confinement needs Linux")
    }

    /// Clauses that say where confined programs are not treated as their sandbox asks.
    pub fn gaps(self) -> Vec<&'static str> {
        let open = GAPS.into_iter().filter(|(closed_by, _)| self.version < *closed_by);
        open.map(|(_, gap)| gap).chain([METADATA]).collect()
    }

    /// Whether it can enforce a [strict](crate::Sandbox::strict) sandbox. An older plugin or a local database may serve
    /// anybody who can reach its socket, so that takes control over sockets.
    pub fn confines_strictly(self) -> bool {
        self.version >= RESTRICTS_SOCKETS
    }
}
