//! Checks for the knet transport: redundant links hide a link failure from the ring, each node learns the true state
//! and MTU of its links, and every key rotation completes.

use evensong_core::knet::{LinkStatus, PacketKey, CONFIRM_TIMEOUT};

use super::{wrong, Checked, Property};
use crate::knet::Knet;
use crate::world::World;

const MILLI: u64 = 1_000_000;
/// The time for one path MTU search: 14 probe sizes, each lost four times at 50 ms intervals, plus a margin for slow
/// paths.
const SEARCH: u64 = 4000 * MILLI;

/// Checks that the membership never changes once all nodes have formed a ring.
#[derive(Clone, Copy, Debug, Default)]
pub struct Failover {
    /// The number of configurations when that ring was first seen.
    formed: Option<usize>,
}

impl Failover {
    /// Whether the ring has formed, so that faults may begin.
    pub fn is_armed(&self) -> bool {
        self.formed.is_some()
    }

    /// Records the first ring of all running nodes. Once it has formed, any membership change is a violation.
    pub fn check(&mut self, world: &World) -> Checked {
        let (missing, configs) = (world.missing_ring(), world.checker.configs.len());
        if self.formed.is_some_and(|formed| formed != configs || missing.is_some()) {
            let text = missing.unwrap_or_else(|| "a new ring has formed".to_owned());
            // Such a link is noticed at once only while large frames are sent, and otherwise by the periodic search.
            if world.knet.as_ref().is_some_and(|knet| knet.fabric.has_undersized_link()) {
                return wrong(Property::PathMtu, format!("a link's MTU is below the minimum, and {text}"));
            }
            return wrong(Property::Failover, format!("every pair of nodes had a working link, but {text}"));
        }
        self.formed = missing.is_none().then_some(configs);
        Ok(())
    }
}

/// Runs the simulation until all nodes have only the latest key. The message that completes the rotation may have to
/// wait for a ring to form.
fn finish_rotation(world: &mut World) -> Checked {
    let Some(knet) = &world.knet else { return Ok(()) };
    let reloaded = world.now.max(knet.rollout.ends_at());
    let limit = reloaded + CONFIRM_TIMEOUT.0 + crate::run::bound(world).0;
    while world.wrong.is_none() {
        let Some(text) = world.knet.as_ref().and_then(|knet| knet.rollout.unfinished(world)) else { break };
        if world.now >= limit || world.events >= world.events_end {
            return wrong(Property::KeyRotation, text);
        }
        world.run_until(world.now + 100 * MILLI);
    }
    world.wrong.clone().map_or(Ok(()), Err)
}

/// The longest time after the faults for which a cut link counts as up. Its last pong may wait in a queue for a token
/// timeout. The link then lasts for the ping timeout and two round trips, each of at most a ping timeout.
fn time_to_go_down(world: &World, knet: &Knet) -> u64 {
    let token = world.totem.token;
    let time = token.0 + 3 * knet.file.ping_timeout(token).0;
    // The margin covers a slow clock and the delay of the link itself.
    time + time / 50
}

/// Runs the simulation after the faults until the key rotation is complete and all nodes know the state and MTU of
/// their links. The time limit for the MTU covers two searches: one that the faults disturbed may have to end before
/// the next finds the right MTU.
pub fn converge(world: &mut World) -> Checked {
    finish_rotation(world)?;
    let Some(knet) = &world.knet else { return Ok(()) };
    let state_by = world.now + 2 * world.totem.token.0 + SEARCH;
    let down_by = world.now + time_to_go_down(world, knet);
    let mtu_by = state_by + knet.file.pmtud_interval.0 + SEARCH;
    loop {
        let Err(wrong) = check(world) else { return Ok(()) };
        let limit = match wrong.property {
            Property::LinkState => state_by.max(down_by),
            Property::PathMtu => mtu_by,
            _ => 0,
        };
        if world.now >= limit || world.wrong.is_some() || world.events >= world.events_end {
            return Err(world.wrong.clone().unwrap_or(wrong));
        }
        world.run_until(world.now + 100 * MILLI);
    }
}

/// Compares every node's view of its links with the state of the simulated links. In a run with redundant links, no
/// node may have received a datagram that it could not decrypt, or switched to a key that not all members had
/// confirmed.
pub fn check(world: &World) -> Checked {
    let Some(knet) = &world.knet else { return Ok(()) };
    knet.failover.clone().check(world)?;
    for (at, host) in world.hosts.iter().enumerate() {
        let Some(endpoint) = host.daemon.as_ref().and_then(|daemon| daemon.knet.as_ref()) else { continue };
        if knet.file.redundant && endpoint.unreadable + endpoint.unconfirmed > 0 {
            let text = format!(
                "node {} could not decrypt {} datagrams, and switched to {} keys without confirmation",
                host.id.0, endpoint.unreadable, endpoint.unconfirmed
            );
            return wrong(Property::KeyRotation, text);
        }
        let (known, configured) = (endpoint.engine.links().count(), knet.file.configured().count());
        if known != configured * (world.hosts.len() - 1) {
            let text = format!("node {} has {known} links instead of {configured} per peer", host.id.0);
            return wrong(Property::LinkState, text);
        }
        endpoint.engine.links().try_for_each(|status| check_link(world, knet, at, status))?;
    }
    Ok(())
}

fn check_link(world: &World, knet: &Knet, at: usize, status: LinkStatus) -> Checked {
    let (peer, link) =
        (world.host_of(status.path.node).expect("a peer must be a host"), usize::from(status.path.link.0));
    let [out, back] = [(at, peer), (peer, at)].map(|(from, to)| knet.fabric.mtu(from, to, link, world.now));
    let spec = &knet.file.links[link];
    // A link that carries packets both ways, but whose MTU is below the minimum, may be reported as up or as down.
    let answers = world.hosts[peer].daemon.is_some() && out > 0 && back > 0;
    let works = answers && out >= spec.minimum_mtu();
    let mtu = knet.rollout.latest().overhead().data_mtu(out, spec.ipv6);
    let fail =
        |property, truth: &str| wrong(property, format!("node {} has {status:?}, but {truth}", world.hosts[at].id.0));
    match status.connected {
        true if !answers => fail(Property::LinkState, "the link is down"),
        false if works => fail(Property::LinkState, "the link works"),
        true if status.mtu != mtu => fail(Property::PathMtu, &format!("the actual data MTU is {mtu} bytes")),
        _ => Ok(()),
    }
}
