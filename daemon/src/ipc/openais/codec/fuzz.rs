//! The fuzz target. `make fuzz` runs it under libFuzzer, the unit tests with generated input.

use evensong_proto::ids::{GroupName, NodeId};
use evensong_proto::Request;

use super::{cpg, evs, setup, Headers, EVENT_MAX, REQUEST_MAX};

/// Decodes `data` as a handshake and as a request stream of every format. Returns the number of
/// well-formed requests.
pub fn run(data: &[u8]) -> usize {
    if let Some(frame) = setup::size(data).ok().and_then(|size| data.get(..size)) {
        assert!(frame.len() <= setup::SETUP_MAX);
        let _any = setup::decode(frame);
    }
    let formats = [(Headers::Packed, false), (Headers::Padded, false), (Headers::Wide, false), (Headers::Wide, true)];
    formats.into_iter().map(|(headers, flow_control)| stream(headers, flow_control, data)).sum()
}

fn stream(headers: Headers, flow_control: bool, mut data: &[u8]) -> usize {
    let (evs, mut cpg) = (evs::Evs::new(headers), cpg::Cpg::new(headers, flow_control));
    let group = GroupName::new(b"").expect("a valid name");
    let mut decoded = 0;
    while let Some(frame) = headers.request_size(data).ok().flatten().and_then(|size| data.split_off(..size)) {
        assert!((8..=REQUEST_MAX).contains(&frame.len()));
        for call in [evs.decode(frame), cpg.decode(frame)].into_iter().flatten() {
            decoded += 1;
            assert!(call.message < frame.len());
            let (mut reply, mut event) = (Vec::new(), Vec::new());
            headers.status(&mut reply, call.reply, 6);
            assert_eq!(reply.len(), call.reply.size);
            // A message that is accepted can be delivered to its sender.
            let (payload, delivered) = match call.request {
                Ok(Request::CpgMcast { payload, .. }) => {
                    (payload, cpg.deliver(&mut event, &group, (NodeId(1), 1), call.message))
                }
                Ok(Request::EvsMcastJoined { payload, .. } | Request::EvsMcastGroups { payload, .. }) => {
                    (payload, evs.deliver(&mut event, NodeId(1), call.message))
                }
                _ => continue,
            };
            assert_eq!((payload.len() as usize, delivered), (call.message, Ok(())));
            assert!(event.len() + call.message <= EVENT_MAX);
        }
    }
    decoded
}
