//! The gRPC call `Announce`, which opens the handshake with a plugin's process. The request carries the name, version,
//! namespace and types that the host expects.

use crate::key::KeyedChannel;
use formwork_plugin::wire::{LARGEST_MESSAGE, pb};
use hyper::http::uri::PathAndQuery;
use tonic::{Request, Response, Status};

/// The protocol's `AnnounceRequest` with all its fields. The generated [`pb::AnnounceRequest`] has only the first two,
/// because a new public field would break Rust code that builds one.
#[derive(prost::Message)]
pub(crate) struct AnnounceRequest {
    #[prost(uint32, tag = "1")]
    pub(crate) protocol: u32,
    #[prost(string, tag = "2")]
    pub(crate) host_version: String,
    #[prost(string, tag = "3")]
    pub(crate) name: String,
    #[prost(string, tag = "4")]
    pub(crate) version: String,
    #[prost(string, tag = "5")]
    pub(crate) namespace: String,
    #[prost(string, repeated, tag = "6")]
    pub(crate) types: Vec<String>,
}

impl AnnounceRequest {
    /// Sends the request, and returns the process's description of itself.
    pub(crate) async fn send(self, channel: KeyedChannel) -> Result<Response<pb::Announcement>, Status> {
        let mut client = tonic::client::Grpc::new(channel).max_decoding_message_size(LARGEST_MESSAGE);
        client.ready().await.map_err(|error| Status::from_error(error.into()))?;
        let path = PathAndQuery::from_static("/formwork.plugin.v1.Plugin/Announce");
        let codec = tonic_prost::ProstCodec::<Self, pb::Announcement>::default();
        client.unary(Request::new(self), path, codec).await
    }
}
