//! The messages and method names of the provider protocols 5 and 6. They differ only in names and in a schema's attributes.

pub(crate) mod messages;
pub(crate) mod opaque;
pub(crate) mod schema;

/// A major version of the provider protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Protocol {
    V5,
    V6,
}

/// A call that a provider answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Method {
    GetSchema,
    GetIdentitySchemas,
    ValidateProvider,
    Configure,
    ValidateResource,
    ValidateDataSource,
    UpgradeState,
    UpgradeIdentity,
    Read,
    Plan,
    Apply,
    Import,
    ReadDataSource,
    List,
    Stop,
}

/// The call that ends a provider's process.
pub(crate) const SHUTDOWN_PATH: &str = "/plugin.GRPCController/Shutdown";
/// The stream of a provider's output after the handshake. Unread, it fills up and blocks the provider.
pub(crate) const STDIO_PATH: &str = "/plugin.GRPCStdio/StreamStdio";

impl Method {
    /// The name of its gRPC method in a version of the protocol.
    pub(crate) fn name(self, protocol: Protocol) -> &'static str {
        let either = |five, six| if protocol == Protocol::V5 { five } else { six };
        match self {
            Self::GetSchema => either("GetSchema", "GetProviderSchema"),
            Self::GetIdentitySchemas => "GetResourceIdentitySchemas",
            Self::ValidateProvider => either("PrepareProviderConfig", "ValidateProviderConfig"),
            Self::Configure => either("Configure", "ConfigureProvider"),
            Self::ValidateResource => either("ValidateResourceTypeConfig", "ValidateResourceConfig"),
            Self::ValidateDataSource => either("ValidateDataSourceConfig", "ValidateDataResourceConfig"),
            Self::UpgradeState => "UpgradeResourceState",
            Self::UpgradeIdentity => "UpgradeResourceIdentity",
            Self::Read => "ReadResource",
            Self::Plan => "PlanResourceChange",
            Self::Apply => "ApplyResourceChange",
            Self::Import => "ImportResourceState",
            Self::ReadDataSource => "ReadDataSource",
            Self::List => "ListResource",
            Self::Stop => either("Stop", "StopProvider"),
        }
    }

    pub(crate) fn path(self, protocol: Protocol) -> String {
        let version = if protocol == Protocol::V5 { 5 } else { 6 };
        format!("/tfplugin{version}.Provider/{}", self.name(protocol))
    }
}
