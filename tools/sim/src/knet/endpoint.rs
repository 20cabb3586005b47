//! The knet transport of one simulated daemon. It drives the real protocol engine as `net::knet` does in the daemon.

use std::cmp::Reverse;
use std::collections::VecDeque;
use std::ops::Range;

use bytes::Bytes;
use evensong_core::input::Input;
use evensong_core::knet::session::Session;
use evensong_core::knet::wire::Data;
use evensong_core::knet::{Activation, Engine, Keyring, Kind, Opener, PacketKey, Path, Rejected, Settings};
use evensong_core::output::{CryptoPhase, Salt, SessionStep};
use evensong_core::ring::mutation::Mutation;
use evensong_core::time::{Instant, Span};
use evensong_core::wire::frame::{is_addressed_to, ring_of};
use evensong_proto::ids::{LinkId, NodeId};

use super::{Datagram, Fabric, KnetOptions, SimKey, SimSessionKey};
use crate::options::Options;
use crate::rng::Rng;

/// An engine, its keys, and the datagrams that it has produced.
#[derive(Debug)]
pub struct Endpoint {
    /// The protocol.
    pub engine: Engine,
    /// The number of datagrams that no key could decrypt.
    pub unreadable: u64,
    /// The number of times that the daemon switched to a key that not all members had confirmed.
    pub unconfirmed: u64,
    keys: Keyring<SimKey>,
    session: Session<SimKey>,
    /// The generator of salts for session keys.
    salts: Rng,
    /// A new salt that the node has not received yet.
    salt: Option<Salt>,
    /// False if the self-test has disabled the rule `FreshSalts`. All salts are then zero.
    fresh_salts: bool,
    /// The session key and nonce range of each sent batch that the nonce checker has not yet recorded.
    pub(crate) reservations: Vec<(SimSessionKey, Range<u64>)>,
    opener: Opener<SimKey>,
    /// Phases of a key rotation that are not yet reported to the node.
    phases: VecDeque<CryptoPhase>,
    token_timeout: Span,
    host: usize,
    node: NodeId,
    paths: Vec<Path>,
    /// Sealed data packets that wait to be sent, and their destinations.
    data: VecDeque<(NodeId, Datagram)>,
    /// The datagram payload size that was last reported to the node.
    payload: Option<u32>,
    /// False if the self-test has disabled the rule `Failover`. Data then uses only the link with the highest priority.
    failover: bool,
}

/// A host's knet settings and key, as read from its files.
pub(crate) struct Configuration {
    pub settings: Settings,
    pub key: SimKey,
    pub token_timeout: Span,
}

impl Endpoint {
    pub(crate) fn new(config: Configuration, nonce: u64, host: usize, options: &Options, now: Instant) -> Endpoint {
        let (Configuration { settings, key, token_timeout }, node) = (config, NodeId(options.ids[host]));
        let reverted = options.knet.as_ref().and_then(|knet| knet.reverted);
        Endpoint {
            engine: Engine::new(node, Settings { overhead: key.overhead(), ..settings }, nonce, now),
            unreadable: 0,
            unconfirmed: 0,
            keys: Keyring::new(key),
            session: Session::new(node),
            // `KnetOptions::reverted` models a host that is restored from a snapshot. That host draws the same salts as
            // in a run without the option, and all other hosts get a different seed.
            salts: Rng::new(nonce ^ u64::from(reverted.is_some_and(|reverted| reverted != host)), 24),
            salt: None,
            fresh_salts: options.rule_off != Some(Mutation::FreshSalts),
            reservations: Vec::new(),
            opener: Opener::default(),
            phases: VecDeque::new(),
            token_timeout,
            host,
            node,
            paths: Vec::new(),
            data: VecDeque::new(),
            payload: None,
            failover: options.rule_off != Some(Mutation::Failover),
        }
    }

    /// The keys in use.
    pub fn keys(&self) -> &Keyring<SimKey> {
        &self.keys
    }

    pub(crate) fn reconfigure(&mut self, config: Configuration, now: Instant) {
        self.token_timeout = config.token_timeout;
        self.phases.extend(self.keys.load(config.key, now).then_some(CryptoPhase::Loaded));
        self.configure_engine(config.settings, now);
    }

    fn configure_engine(&mut self, settings: Settings, now: Instant) {
        self.engine.reconfigure(Settings { overhead: self.keys.active().overhead(), ..settings }, now);
    }

    /// Records that all members have reached a phase of a key rotation or, for `Loading`, that one more member has
    /// loaded the new key. If the rotation can now advance, it does so at a later tick.
    pub(crate) fn confirm(&mut self, phase: CryptoPhase, now: Instant) {
        self.keys.confirm(phase, now);
    }

    /// Whether frames are sealed with session keys.
    pub fn uses_session(&mut self) -> bool {
        self.session.is_in_use(&self.engine, &self.keys)
    }

    /// Applies a step of the session key protocol. `capable` is false if the daemon emulates a release without session
    /// keys.
    pub(crate) fn step_session(&mut self, step: SessionStep, capable: bool) {
        if step == SessionStep::End && capable {
            self.salt = Some(std::array::from_fn(|_| if self.fresh_salts { self.salts.below(256) as u8 } else { 0 }));
        }
        self.session.apply(step);
    }

    pub(crate) fn deadline(&self) -> Option<Instant> {
        self.engine.deadline().into_iter().chain(self.keys.deadline()).min()
    }

    pub(crate) fn tick(&mut self, now: Instant) {
        self.rotate(now);
        self.engine.tick(now);
    }

    fn rotate(&mut self, now: Instant) {
        let Some(activation) = self.keys.tick(self.token_timeout, now) else { return };
        self.unconfirmed += u64::from(activation == Activation::TimedOut);
        self.phases.push_back(CryptoPhase::Activated);
        self.configure_engine(self.engine.settings().clone(), now);
    }

    pub(crate) fn send(&mut self, to: NodeId, frame: &Bytes, now: Instant) {
        let (to, frames) = ((to, ring_of(frame)), (frame.clone().into(), 0));
        let sent = self.session.send((&mut self.engine, &self.keys), to, frames, now, &mut self.paths);
        let Some((batch, sealer)) = sent else { return };
        self.reservations
            .extend(sealer.iter().map(|sealer| sealer.reservation()).map(|(key, counters)| (*key, counters)));
        let settings = self.engine.settings();
        if !self.failover {
            let preferred = settings.links.iter().min_by_key(|link| Reverse(link.priority)).map(|link| link.number);
            self.paths.retain(|path| Some(path.link) == preferred);
        }
        for path in &self.paths {
            for (index, (header, payload)) in batch.packets().enumerate() {
                let size = self.keys.active().overhead().sealed_len(header.len() + payload.len());
                let datagram = Datagram::with(self.host, path.link.0, size, |out| match &sealer {
                    Some(sealer) => sealer.seal(index, &header, payload, out),
                    None => self.keys.active().seal([(header, payload)], out),
                });
                self.data.push_back((path.node, datagram));
            }
        }
    }

    /// Builds the datagrams, one per link, for a frame from the daemon's [sentinel](crate::sentinel).
    pub(crate) fn seal_detached(&self, frame: &[u8]) -> Vec<Bytes> {
        let (header, links) = (Data::DETACHED.header(self.node), &self.engine.settings().links);
        links.iter().map(|link| Datagram::new(self.host, link.number.0, &header, frame, self.keys.active()).0).collect()
    }

    /// Handles a received datagram, and returns the frame if the datagram completes one.
    pub(crate) fn receive(
        &mut self,
        datagram: &Datagram,
        file: &KnetOptions,
        now: Instant,
    ) -> Result<Option<Bytes>, Rejected> {
        let (link, from) = (LinkId(datagram.link() as u8), file.address(datagram.sender(), datagram.link()));
        self.session.on_reception(now);
        self.opener.open(&self.keys, &mut self.session, datagram.sealed(), datagram.sealed().len());
        let received = self.opener.packets().next().expect("one datagram").and_then(|packet| {
            let frame = self.engine.receive_opened(link, from, packet, now)?;
            let frame = frame.filter(|frame| is_addressed_to(frame.bytes, self.node));
            Ok((frame.map(|frame| Bytes::copy_from_slice(frame.bytes)), packet.has_next_key))
        });
        self.unreadable += u64::from(matches!(received, Err(Rejected::Format)));
        let (frame, has_next_key) = received?;
        // A peer already sends with the new key, which counts as confirmation that all members have loaded it.
        if has_next_key {
            self.confirm(CryptoPhase::Loaded, now);
            self.rotate(now);
        }
        Ok(frame)
    }

    /// The next datagram to send, and its destination.
    pub(crate) fn poll(&mut self, fabric: &Fabric, now: Instant) -> Option<(NodeId, Datagram)> {
        if let Some(data) = self.data.pop_front() {
            return Some(data);
        }
        loop {
            let control = self.engine.poll_control()?;
            let datagram = Datagram::new(self.host, control.path.link.0, &control.packet, &[], self.keys.active());
            match fabric.refuses(&datagram) {
                Some(mtu) if control.kind == Kind::Probe => self.engine.too_big(control.path, mtu, now),
                _ => return Some((control.path.node, datagram)),
            }
        }
    }

    /// The next input for the node: a salt, progress in a key rotation, or a new maximum size of unfragmented frames.
    pub(crate) fn poll_input(&mut self) -> Option<Input> {
        let salt = self.salt.take().map(Box::new).map(Input::Salt);
        salt.or_else(|| self.phases.pop_front().map(Input::Crypto)).or_else(|| {
            let old = std::mem::replace(&mut self.payload, self.engine.datagram_payload());
            self.payload.filter(|_| self.payload != old).map(Input::DatagramPayload)
        })
    }
}
