//! One daemon's transport: drives the engine as `net::knet` does in the real daemon.

use std::cmp::Reverse;
use std::collections::VecDeque;

use bytes::Bytes;
use evensong_core::knet::{Engine, Kind, Path, Rejected};
use evensong_core::ring::mutation::Mutation;
use evensong_core::time::Instant;
use evensong_core::wire::frame::is_addressed_to;
use evensong_proto::ids::{LinkId, NodeId};

use super::{Datagram, Fabric, KnetOptions};
use crate::options::Options;

/// An engine and the datagrams that it has produced.
#[derive(Debug)]
pub struct Endpoint {
    /// The protocol.
    pub engine: Engine,
    host: usize,
    node: NodeId,
    paths: Vec<Path>,
    data: VecDeque<(NodeId, Datagram)>,
    /// The payload size that the node was last told.
    payload: Option<u32>,
    failover: bool,
}

impl Endpoint {
    pub(crate) fn new(engine: Engine, host: usize, options: &Options) -> Endpoint {
        let failover = options.rule_off != Some(Mutation::Failover);
        Endpoint {
            engine,
            host,
            node: NodeId(options.ids[host]),
            paths: Vec::new(),
            data: VecDeque::new(),
            payload: None,
            failover,
        }
    }

    pub(crate) fn send(&mut self, to: NodeId, frame: &Bytes, now: Instant) {
        let Some(batch) = self.engine.send(to, frame.clone().into(), 0, now, &mut self.paths) else { return };
        let settings = self.engine.settings();
        if !self.failover {
            let preferred = settings.links.iter().min_by_key(|link| Reverse(link.priority)).map(|link| link.number);
            self.paths.retain(|path| Some(path.link) == preferred);
        }
        for path in &self.paths {
            for (header, payload) in batch.packets() {
                let datagram = Datagram::new(self.host, path.link.0, &header, payload, settings.overhead);
                self.data.push_back((path.node, datagram));
            }
        }
    }

    /// The frame that a datagram completes.
    pub(crate) fn receive(
        &mut self,
        datagram: &Datagram,
        file: &KnetOptions,
        now: Instant,
    ) -> Result<Option<Bytes>, Rejected> {
        let from = file.address(datagram.sender(), datagram.link());
        let frame = self.engine.receive(LinkId(datagram.link() as u8), from, datagram.packet(), now)?;
        Ok(frame
            .filter(|frame| is_addressed_to(frame.bytes, self.node))
            .map(|frame| Bytes::copy_from_slice(frame.bytes)))
    }

    /// The next datagram to send, and its destination.
    pub(crate) fn poll(&mut self, fabric: &Fabric, now: Instant) -> Option<(NodeId, Datagram)> {
        if let Some(data) = self.data.pop_front() {
            return Some(data);
        }
        loop {
            let (control, overhead) = (self.engine.poll_control()?, self.engine.settings().overhead);
            let datagram = Datagram::new(self.host, control.path.link.0, &control.packet, &[], overhead);
            match fabric.refuses(&datagram) {
                Some(mtu) if control.kind == Kind::Probe => self.engine.too_big(control.path, mtu, now),
                _ => return Some((control.path.node, datagram)),
            }
        }
    }

    /// The size of the largest unfragmented frame, if it has changed.
    pub(crate) fn new_payload(&mut self) -> Option<u32> {
        let old = std::mem::replace(&mut self.payload, self.engine.datagram_payload());
        self.payload.filter(|_| self.payload != old)
    }
}
