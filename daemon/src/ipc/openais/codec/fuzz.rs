//! The fuzz target for the openais decoders. `make fuzz` runs it under libFuzzer, and the unit tests run it with
//! generated input.

use evensong_proto::ids::{GroupName, NodeId};
use evensong_proto::Request;

use super::{cpg, evs, setup, shm, Headers, Library, EVENT_MAX, REQUEST_MAX};

/// Decodes `data` as a handshake and as a request stream of every format. Returns the number of well-formed requests,
/// summed over all formats of evs and cpg.
pub fn run(data: &[u8]) -> usize {
    if let Some(frame) = setup::size(data).ok().and_then(|size| data.get(..size)) {
        assert!(frame.len() <= setup::SETUP_MAX);
        let _any = setup::decode(frame);
    }
    let formats = [(Headers::Packed, false), (Headers::Padded, false), (Headers::Wide, false), (Headers::Wide, true)];
    let streams = formats.map(|(headers, flow_control)| {
        stream(headers, &evs::Evs::new(headers), cpg::Cpg::new(headers, flow_control), EVENT_MAX, data)
    });
    let corosync = |wide, event_max| Library::Corosync { wide, event_max };
    let shared = [Library::Openais, corosync(false, 4096), corosync(true, REQUEST_MAX - 8)].map(|library| {
        let (evs, cpg) = (evs::Evs::shared_memory(library), cpg::Cpg::shared_memory(library));
        stream(Headers::Wide, &evs, cpg, library.event_max(), data)
    });
    transport(data);
    streams.iter().chain(&shared).sum()
}

fn transport(data: &[u8]) {
    // `data` is repeated, because the long handshake of corosync 1 is larger than the fuzzer's inputs.
    let size = shm::Files::size(data);
    let frame = data.repeat(size.div_ceil(data.len().max(1)));
    if let Some(Ok(setup)) = frame.get(..size).map(shm::Files::decode) {
        let valid = |(path, size): (&[u8], u32)| !path.contains(&0) && (8192..=REQUEST_MAX as u32).contains(&size);
        assert!(setup.files.into_iter().all(valid));
    }
    let _any = shm::new_owner(&data[..data.len().min(shm::NOTICE_SIZE)]);
}

fn stream(headers: Headers, evs: &evs::Evs, mut cpg: cpg::Cpg, event_max: usize, mut data: &[u8]) -> usize {
    let group = GroupName::new(b"").expect("a valid name");
    let mut decoded = 0;
    while let Some(frame) = headers.request_size(data).ok().flatten().and_then(|size| data.split_off(..size)) {
        assert!((8..=REQUEST_MAX).contains(&frame.len()));
        if let Ok(Some(shm::ZeroCopy::Map { path, .. })) = shm::ZeroCopy::decode(frame) {
            assert!(path.len() < 128 && !path.contains(&0));
        }
        for call in [evs.decode(frame), cpg.decode(frame)].into_iter().flatten() {
            decoded += 1;
            assert!(call.message < frame.len());
            let (mut reply, mut event) = (Vec::new(), Vec::new());
            headers.status(&mut reply, call.reply, 6);
            assert_eq!(reply.len(), call.reply.size);
            // Every message that a decoder accepts must also fit into a delivery event for the same library.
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
            assert!(event.len() + call.message <= event_max);
        }
    }
    decoded
}
