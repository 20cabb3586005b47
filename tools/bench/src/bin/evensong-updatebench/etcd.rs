//! A minimal etcd client for comparison with `Replica`: only `Put` over gRPC.
//!
//! The request has two fields and is encoded by hand, so the benchmark needs no protobuf compiler.

use bytes::Bytes;
use h2::client::{ResponseFuture, SendRequest};
use tokio::runtime::Runtime;

use crate::Result;

pub struct Client {
    runtime: Runtime,
    requests: SendRequest<Bytes>,
    uri: http::Uri,
}

impl Client {
    pub fn connect(address: &str) -> Result<Client> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
        let stream = runtime.block_on(tokio::net::TcpStream::connect(address))?;
        stream.set_nodelay(true)?;
        // h2 closes the connection if too many small DATA frames are unread. Its budget for them is raised, because all
        // pipelined responses may be unread at once.
        let (requests, connection) =
            runtime.block_on(h2::client::Builder::new().data_frame_budget(1 << 24).handshake(stream))?;
        runtime.spawn(connection);
        Ok(Client { runtime, requests, uri: format!("http://{address}/etcdserverpb.KV/Put").parse()? })
    }

    /// Queues a put of `value`. It must be shorter than 128 bytes, so that its length is a single byte in protobuf.
    pub fn put(&self, value: &[u8]) -> Result<ResponseFuture> {
        // A `PutRequest` in protobuf: field 1 is the key "k", and field 2 is the value. Each has a tag and a length.
        let message = [&[0x0a, 1, b'k', 0x12, u8::try_from(value.len())?], value].concat();
        // A gRPC message starts with a flag (0: not compressed) and its length.
        let frame = [&[0][..], &u32::try_from(message.len())?.to_be_bytes(), &message].concat();
        let request =
            http::Request::post(&self.uri).header("content-type", "application/grpc").header("te", "trailers");
        let (response, mut body) = self.requests.clone().send_request(request.body(())?, false)?;
        body.send_data(frame.into(), true)?;
        Ok(response)
    }

    pub fn wait(&self, response: ResponseFuture) -> Result<()> {
        self.runtime.block_on(async {
            let (head, mut body) = response.await?.into_parts();
            while let Some(data) = body.data().await {
                body.flow_control().release_capacity(data?.len())?;
            }
            let trailers = body.trailers().await?.unwrap_or(head.headers);
            match trailers.get("grpc-status") {
                Some(status) if status == "0" => Ok(()),
                _ => Err(format!("etcd has refused a put: {trailers:?}").into()),
            }
        })
    }
}
