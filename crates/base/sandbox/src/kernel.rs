//! The parts of a sandbox that a kernel can enforce.

/// The version of Landlock that restricts truncation. Before it, a program could empty the state's database.
const RESTRICTS_TRUNCATION: u8 = 3;
/// The one that restricts signals.
const RESTRICTS_SIGNALS: u8 = 6;
/// The one that restricts connections to Unix sockets.
const RESTRICTS_SOCKETS: u8 = 9;

/// Each gap, after the version of Landlock that closes it.
const GAPS: [(u8, &str); 4] = [
    (2, "before Linux 5.19, they cannot rename or link any file into another directory"),
    (RESTRICTS_TRUNCATION, "before Linux 6.2, they can truncate Formwork's files"),
    (RESTRICTS_SIGNALS, "before Linux 6.12, they can send signals to the server"),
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

    /// Its version of Landlock.
    pub fn version(self) -> u8 {
        self.version
    }

    /// The same kernel without the features of later versions than `limit`, for a test.
    #[must_use]
    pub fn limited_to(self, limit: Option<u8>) -> Self {
        Self { version: limit.map_or(self.version, |limit| limit.min(self.version)) }
    }

    /// Whether it can enforce the files of a [strict](crate::Sandbox::strict) sandbox. Signals and sockets may stay open.
    pub fn confines_strictly(self) -> bool {
        self.version >= RESTRICTS_TRUNCATION
    }

    /// Whether a program can signal only the processes of its own sandbox.
    pub fn restricts_signals(self) -> bool {
        self.version >= RESTRICTS_SIGNALS
    }

    /// Whether a program can connect only to the Unix sockets in directories that it may write to.
    pub fn restricts_sockets(self) -> bool {
        self.version >= RESTRICTS_SOCKETS
    }
}
