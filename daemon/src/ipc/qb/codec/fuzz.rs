//! The fuzz target for the libqb decoders. `make fuzz` runs it under libFuzzer, and the unit tests run it with
//! generated input.

use evensong_proto::{Reply, Request, Status};

use super::{cpg, setup, Action, Codec, Message, SERVICES};

/// Decodes `data` as a handshake, as a zero-copy buffer, and as a request of every service, before and after the client
/// has joined a cpg group.
pub fn run(data: &[u8]) {
    let len = data.len() as u32;
    let in_bounds = |request: &Request, at: u32| request.payload().is_none_or(|payload| at + payload.len() <= len);
    assert!(setup::decode(data).is_none() || data.starts_with(&[0xff; 4]));
    assert!(cpg::decode_buffer(data, len).ok().is_none_or(|request| in_bounds(&request, cpg::BUFFER_PAYLOAD)));
    for (service, _) in SERVICES {
        let (mut codec, mut out) = (Codec::new(service), Message::default());
        // For cpg, these zeros are a valid join request.
        let join = [0; cpg::ARGUMENTS_MAX];
        for data in [data, &join, data] {
            let len = data.len() as u32;
            let decoded = codec.decode(&data[..codec.arguments_len(len)], len);
            assert_eq!(decoded, codec.decode(data, len), "`arguments_len` bytes must suffice for decoding");
            let (Ok((action, response)), Some(id)) = (decoded, data.first_chunk()) else { continue };
            assert_eq!(response.is_some(), codec.is_call(u32::from_ne_bytes(*id)));
            if let Action::Node { request, payload_at } = action {
                assert!(request.service() == service && in_bounds(&request, payload_at));
            }
            if let Some(response) = response {
                codec.encode(&mut out, response, &Reply::from(Err(Status::Ok)));
                assert_eq!(out[8..12], (out.len() as u32).to_ne_bytes());
            }
        }
    }
}
