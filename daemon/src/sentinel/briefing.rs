//! The briefing: the only kind of message from the daemon to its sentinel, the child process that notifies the other
//! nodes of a crash or stall.

use std::time::Duration;

use evensong_proto::cursor::{Order, Reader, Writer};

use crate::net::Route;

/// The datagrams that the sentinel may have to send, and their destinations. Each briefing replaces the previous one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Briefing {
    /// The interval at which `stalled` is repeated. It is the polling interval of the ring's failure detection.
    pub tick: Duration,
    /// The datagram to send after the daemon has exited.
    pub ended: Vec<u8>,
    /// The datagram to send while the daemon's event loop is stalled.
    pub stalled: Vec<u8>,
    /// The source and destination addresses on each link; empty if the ring has no other members.
    pub routes: Vec<Route>,
}

impl Briefing {
    /// Encodes the tick, both datagrams with their lengths, and a line of text for each route.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = Vec::new();
        let mut writer = Writer::new(&mut out, Order::Little);
        writer.u64(self.tick.as_nanos() as u64);
        for datagram in [&self.ended, &self.stalled] {
            writer.count(datagram.len());
            writer.bytes(datagram);
        }
        for Route { dscp, from, to } in &self.routes {
            let to: Vec<String> = to.iter().map(ToString::to_string).collect();
            writer.bytes(format!("{dscp} {from} {}\n", to.join(" ")).as_bytes());
        }
        out
    }

    pub fn decode(bytes: &[u8]) -> Option<Briefing> {
        let mut reader = Reader::new(bytes, Order::Little);
        let tick = Duration::from_nanos(reader.u64("tick").ok()?);
        let mut datagram = || {
            let len = reader.u32("length").ok()?;
            reader.take(len as usize, "datagram").ok().map(<[u8]>::to_vec)
        };
        let (ended, stalled) = (datagram()?, datagram()?);
        let route = |line: &str| {
            let mut words = line.split_whitespace();
            let (dscp, from) = (words.next()?.parse().ok()?, words.next()?.parse().ok()?);
            Some(Route { dscp, from, to: words.map(str::parse).collect::<Result<_, _>>().ok()? })
        };
        let text = std::str::from_utf8(&bytes[reader.position()..]).ok()?;
        Some(Briefing { tick, ended, stalled, routes: text.lines().map(route).collect::<Option<_>>()? })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn encoding_preserves_the_datagrams_and_ipv6_scope_ids() {
        let address = |text: &str| text.parse().expect("an address");
        let routes = vec![
            Route { dscp: 4, from: address("10.0.0.1:5405"), to: vec![address("10.0.0.2:5405"); 2] },
            Route { dscp: 0, from: address("[fe80::1%3]:5406"), to: vec![address("[fe80::2%3]:5406")] },
        ];
        let full = Briefing { tick: Duration::from_millis(40), ended: vec![1, b'\n', 255], stalled: vec![0], routes };
        for briefing in [full.clone(), Briefing::default()] {
            assert_eq!(Briefing::decode(&briefing.encode()), Some(briefing));
        }
        let bytes = full.encode();
        // The tick and the two datagrams with their lengths take 20 bytes, so each shorter prefix is invalid.
        assert!((0..20).all(|len| Briefing::decode(&bytes[..len]).is_none()));
    }
}
