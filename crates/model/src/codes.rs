//! The codes of the failures that providers report.

/// Declares an enum whose variants each have a fixed spelling.
macro_rules! codes {
    ($(#[$meta:meta])* $name:ident { $($(#[$doc:meta])* $variant:ident = $text:literal,)+ }) => {
        $(#[$meta])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize, serde::Deserialize)]
        pub enum $name {
            $($(#[$doc])* #[serde(rename = $text)] $variant,)+
        }

        impl $name {
            /// All of them, in the order of their declaration.
            pub const ALL: &'static [Self] = &[$(Self::$variant,)+];

            /// The code as it is written.
            pub fn as_str(self) -> &'static str {
                match self { $(Self::$variant => $text,)+ }
            }

            /// The code with this spelling.
            pub fn parse(text: &str) -> Option<Self> {
                Self::ALL.iter().copied().find(|code| code.as_str() == text)
            }
        }

        impl std::fmt::Display for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str(self.as_str())
            }
        }
    };
}

pub(crate) use codes;

codes! {
    /// The code of a failure that a provider reports.
    OperationErrorCode {
        /// The resource does not exist.
        NotFound = "NOT_FOUND",
        /// The resource already exists (create).
        AlreadyExists = "ALREADY_EXISTS",
        /// The parameters are invalid.
        InvalidRequest = "INVALID_REQUEST",
        /// Permission denied.
        AccessDenied = "ACCESS_DENIED",
        /// Rate limited by the provider.
        Throttling = "THROTTLING",
        /// Temporary provider outage.
        ServiceUnavailable = "SERVICE_UNAVAILABLE",
        /// Unexpected error.
        InternalFailure = "INTERNAL_FAILURE",
        /// The resource is not yet ready.
        NotStabilized = "NOT_STABILIZED",
    }
}

impl OperationErrorCode {
    /// Whether the failure may be transient, so that a read-only call is worth retrying.
    pub fn may_pass(self) -> bool {
        match self {
            Self::Throttling | Self::ServiceUnavailable | Self::NotStabilized | Self::InternalFailure => true,
            Self::NotFound | Self::AlreadyExists | Self::InvalidRequest | Self::AccessDenied => false,
        }
    }
}
