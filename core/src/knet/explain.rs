//! Finds the evidence behind the engine's events, for the debug log.

use super::event::Event;
use super::host::Host;
use super::link::Link;
use super::settings::Settings;
use crate::debug::{LinkEvent, LinkState, MtuLimit};
use crate::time::Instant;

/// The evidence for an `event` that has just happened to one of these `hosts`. Returns `None` if the event's own log
/// line has all the evidence.
pub(super) fn explain(event: Event, hosts: &[Host], settings: &Settings, now: Instant) -> Option<LinkEvent> {
    let host_of = |node| hosts.iter().find(|host| host.node == node);
    match event {
        Event::LinkUp(path) | Event::LinkDown(path) | Event::LinkMtu { path, .. } => {
            let link = host_of(path.node)?.links.iter().find(|link| link.path == path)?;
            Some(explain_link(event, link, settings, now))
        }
        Event::BestLink { path, .. } => explain_choice(host_of(path.node)?, settings),
        Event::ActiveLinks { node, .. } | Event::Unreachable(node) => explain_choice(host_of(node)?, settings),
        _ => None,
    }
}

fn explain_link(event: Event, link: &Link, settings: &Settings, now: Instant) -> LinkEvent {
    let node = link.path.node;
    match event {
        Event::LinkUp(path) => LinkEvent::Up { node, link: path.link, round_trip: link.heartbeat.round_trip() },
        Event::LinkDown(path) => LinkEvent::Down {
            node,
            link: path.link,
            pong: now.since(link.heartbeat.last_pong()),
            ping: link.pinged.map(|at| now.since(at)),
            timeout: link.settings.ping_timeout,
        },
        _ => {
            let mtu = link.pmtu.mtu(settings.mtu);
            LinkEvent::Mtu { node, link: link.path.link, mtu, limit: mtu_limit(link, settings) }
        }
    }
}

/// The states of a peer's links; `None` if there is only one, and so no choice.
fn explain_choice(host: &Host, settings: &Settings) -> Option<LinkEvent> {
    if host.links.len() < 2 {
        return None;
    }
    let links = host.links.iter().map(|link| (link.path.link, link.settings.priority, state(link, settings)));
    Some(LinkEvent::Choice { node: host.node, links: links.collect() })
}

fn state(link: &Link, settings: &Settings) -> LinkState {
    if link.heartbeat.is_failing() {
        LinkState::Failing
    } else if !link.heartbeat.is_up() {
        LinkState::Down
    } else if !link.is_usable(settings) {
        LinkState::MtuTooSmall
    } else if link.quality.is_impaired() {
        LinkState::Impaired
    } else {
        LinkState::Good
    }
}

fn mtu_limit(link: &Link, settings: &Settings) -> MtuLimit {
    if settings.mtu.is_some() {
        MtuLimit::Configured
    } else if !link.pmtu.is_measured() {
        MtuLimit::Unmeasured
    } else if link.pmtu.black_hole().is_some() {
        MtuLimit::LostProbes
    } else {
        MtuLimit::Route
    }
}
